"""Uses a cluster in every way that carries the planted name, the value or a token between hosts."""

import json
import ssl
import time
import tomllib
import urllib.request
from typing import Any

from hosts import PLANTED_NAME, PLANTED_WH, Host, Wire, wait_until

FORWARDER = f"""epoch_seconds = 900
[[meter]]
id = "{PLANTED_NAME}-roof"
topic = "roof"
unit = "kWh"
max_kw = 30
time = "time"
registers = [{{ direction = "fed-in", path = "total" }}]
"""


def grant_roles(client: Host, admins: list[Host]) -> None:
    """Gives the client a key, `work.key`, that may book and read everything."""
    public = client.run("keys new work.key")
    for admin in admins:
        admin.write("work.pub", public)
        admin.run("role grant operator,metering,auditor --to work.pub --on '*'")


def node_urls(client: Host) -> list[str]:
    """The nodes of the client's cluster file that other hosts can call."""
    nodes = tomllib.loads((client.folder / "cluster.toml").read_text())["node"]
    apis = [node["api"] for node in nodes if "dial-out" not in node["api"]]
    return [api if "://" in api else f"http://{api}" for api in apis]


def get(client: Host, url: str, token: str = "") -> Any:
    """Fetches a URL as a browser or Prometheus does, and trusts only the client's `certificates.pem`."""
    bundle = client.folder / "certificates.pem"
    context = ssl.create_default_context(cafile=bundle if bundle.exists() else None)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    headers = {"authorization": f"Bearer {token}"} if token else {}
    with opener.open(urllib.request.Request(url, headers=headers), timeout=30) as response:
        return response.read().decode()


def await_survey(client: Host, url: str, token: str) -> None:
    """For the web page, a node asks all others with a token of its own. On a busy machine, some may respond too late."""

    def is_complete() -> bool:
        survey = json.loads(get(client, f"{url}/api/cluster/nodes", token))
        return all(node.get("status") for node in survey["nodes"])

    wait_until(f"{url} has the status of all nodes", is_complete)


def readable_on_the_wire(client: Host, label: str) -> set[str]:
    """Books and reads through every node, and returns what a listener between the hosts could read."""
    wire = Wire()
    epoch = int(time.time()) // 900 - 1
    token = client.run("token --key work.key").strip()

    value = f"meterId={PLANTED_NAME} epoch={epoch} drawn={PLANTED_WH}Wh label={label}"
    client.run(f"call balancing.setSettlement {value} --key work.key")
    client.write("forward.toml", FORWARDER)
    readings = [json.dumps({"time": (epoch + step) * 900, "total": 100 + step}) for step in (0, 1)]
    client.run("forward --stdin --key work.key", "".join(f"roof {reading}\n" for reading in readings))

    for url in node_urls(client):
        journal = get(client, f"{url}/api/balancing/journal?assetId={PLANTED_NAME}&epoch={epoch}", token)
        assert str(PLANTED_WH) in journal, journal
        assert "gridseal_" in get(client, f"{url}/metrics")
        assert "<html" in get(client, f"{url}/")
        await_survey(client, url, token)

    return wire.finish(token)
