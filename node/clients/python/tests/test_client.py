"""`gridseal.Client` against a real node that accepts only signed writes."""

import concurrent.futures
import datetime
import http.server
import multiprocessing
import socket
import ssl
import subprocess
import threading
import types

import numpy as np
import pytest

import gridseal
from gridseal import _workers


def free_address():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{listener.getsockname()[1]}"


def found(folder, command):
    api, file, data = free_address(), folder / "cluster.toml", folder / "data"
    file.write_text(f'development = false\n[[node]]\nid = 1\napi = "{api}"\npeer = "{free_address()}"\n')
    command("keys", "init", "--cluster", file, "--data", data).check_returncode()
    return api, file, data


@pytest.fixture(scope="module")
def node(tmp_path_factory, command):
    folder = tmp_path_factory.mktemp("cluster")
    api, file, data = found(folder, command)
    with subprocess.Popen(["gridseal", "node", "--id", "1", "--cluster", file, "--data", data]) as process:
        try:
            admin = gridseal.Client(api, key=data / "admin.key", patience=60)
            admin.call("access.list")

            def holder(role, scope):
                key = folder / f"{role}-{scope}"
                public = command("keys", "new", key).stdout.strip()
                admin.call("access.grant", key=public, role=role, scope=scope)
                return gridseal.Client(api, key=key, genesis=data / "genesis.json")

            yield types.SimpleNamespace(api=api, data=data, admin=admin, holder=holder)
        finally:
            process.kill()


def test_a_repeated_write_acts_once_and_a_dead_node_is_skipped(node):
    client = gridseal.Client([free_address(), f"http://{node.api}"], key=node.data / "gateway.key")
    rows = [{"meterId": "Zähler", "epoch": np.int64(7), "consumption": np.float64(5), "label": "x"}]
    first = client.batch("balancing.addSettlements", rows, idempotency_key="once")
    assert first["accepted"] == 1
    assert client.batch("balancing.addSettlements", rows, idempotency_key="once") == first
    statements = client.call("balancing.journal", assetId="Zähler", epoch=7)["statements"]
    assert [statement["energy"] for statement in statements] == [5]


def test_refusals_have_types(node):
    value = {"meterId": "other", "epoch": 1, "drawn": 1, "label": "x"}
    with pytest.raises(gridseal.Forbidden, match="--key") as refusal:
        gridseal.Client(node.api).call("balancing.setSettlement", **value)
    assert refusal.value.code == "unsigned_refused"
    with pytest.raises(gridseal.Forbidden) as refusal:
        node.holder("metering", "mine").call("balancing.setSettlement", **value)
    assert (refusal.value.code, refusal.value.details["scope"]) == ("missing_role", "other")
    with pytest.raises(gridseal.Invalid) as refusal:
        node.admin.batch("balancing.setSettlements", [value, value | {"drawn": "much"}])
    assert refusal.value.details["field"] == "[1].drawn"
    with pytest.raises(gridseal.NotFound):
        node.admin.call("asset.get", assetId="other")
    with pytest.raises(ValueError, match="time zone"):
        node.admin.call("metering.updateReading", meterId="m", reading=1, time=datetime.datetime.fromisoformat("2026-01-01"))


def test_a_refused_bill_has_its_causes(node):
    client = gridseal.Client(node.api, key=node.data / "gateway.key")
    terms = {"direction": "to", "delivery": "matched", "energy": 9, "price": 200_000, "valid_from": 90, "valid_until": 90}
    client.call("contract.add", assetId="weir", partnerId="mill", **terms)
    period = {"assetId": "mill", "from": 90, "to": 90}

    with pytest.raises(gridseal.Refused) as refusal:
        client.call("balancing.bill", **period)
    assert {(cause["name"], cause["meter"]) for cause in refusal.value.causes} == {("missing-values", "mill"), ("missing-values", "weir")}
    assert client.call("balancing.bill", accept=["missing-values"], **period)["bill"]["final"]


def test_a_write_that_waits_for_the_other_side_raises(node):
    seller, buyer = node.holder("operator", "seller"), node.holder("operator", "buyer")
    buyer.call("asset.upsert", assetId="buyer")
    offer = seller.call("contract.propose", assetId="seller", partnerId="buyer", direction="to", energy=9)
    buyer.call("contract.confirm", contractId=offer["contractId"], terms=offer["terms"])
    cancel = {"contractId": offer["contractId"], "valid_from": datetime.date(2020, 1, 1)}
    with pytest.raises(gridseal.Pending, match="not in effect") as pending:
        seller.call("contract.cancel", **cancel)
    assert pending.value.parties == ["buyer"]
    assert buyer.call("contract.cancel", **cancel)["status"] == "cancelled"


def test_another_cluster_a_missing_key_and_silence_are_told_apart(node, tmp_path, command):
    other = found(tmp_path, command)[2] / "genesis.json"
    with pytest.raises(gridseal.ClientError, match="belongs to cluster"):
        gridseal.Client(node.api, key=node.data / "admin.key", genesis=other).call("asset.upsert", assetId="a")
    with pytest.raises(gridseal.ClientError, match="nothing-here"):
        gridseal.Client(node.api, key=tmp_path / "nothing-here").call("asset.upsert", assetId="a")
    with pytest.raises(gridseal.NoAnswer) as silence:
        gridseal.Client(free_address(), patience=0).call("asset.upsert", assetId="a")
    assert silence.value.idempotency_key


def test_a_token_goes_to_another_host_in_plain_text_only_if_that_is_accepted():
    # As a client's address this means the same machine, but it doesn't count as loopback.
    address = free_address().replace("127.0.0.1", "0.0.0.0")
    with pytest.raises(gridseal.ClientError, match="plain-text") as refusal:
        gridseal.Client(address, token="secret").call("asset.find")
    assert not isinstance(refusal.value, gridseal.NoAnswer)
    with pytest.raises(gridseal.NoAnswer, match="refused"):
        gridseal.Client(address, token="secret", accept=["plain-text"], patience=0).call("asset.find")
    with pytest.raises(ValueError, match="plain-text"):
        gridseal.Client(address, accept=["missing-values"])


def test_a_502_of_a_tls_1_2_proxy_is_an_unknown_outcome(tmp_path):
    class BadGateway(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            self.send_error(502)

    make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=proxy"
    make += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    subprocess.run(make.split(), cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    tls.load_cert_chain(tmp_path / "cert", tmp_path / "key")
    with http.server.HTTPServer(("127.0.0.1", 0), BadGateway) as proxy:
        proxy.socket = tls.wrap_socket(proxy.socket, server_side=True)
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        client = gridseal.Client(f"https://127.0.0.1:{proxy.server_port}", ca=tmp_path / "cert", patience=0)
        with pytest.raises(gridseal.NoAnswer, match=r"502.*may have taken effect"):
            client.call("asset.upsert", assetId="a")


def test_calls_reuse_connections():
    class Echo(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            body = str(self.client_address[1]).encode()
            self.send_response(200)
            self.send_header("gridseal-now", "1")
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        client = gridseal.Client(f"127.0.0.1:{server.server_port}")
        # A call may open another connection if the last one isn't back in the pool yet.
        assert len({client.call("asset.find") for _ in range(20)}) < 10
        server.shutdown()


def echo(client, name):
    client.call("asset.upsert", assetId=name)
    return client.call("asset.get", assetId=name)["assetId"]


def test_a_used_client_works_in_threads_forks_and_copies(node):
    client = gridseal.Client(node.api, key=node.data / "gateway.key")
    names = [f"shared-{n}" for n in range(20)]
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        assert list(threads.map(echo, [client] * 20, names)) == names
    with multiprocessing.get_context("fork").Pool(2) as processes:
        assert processes.starmap(echo, [(client, name) for name in names]) == names
    assert echo(client, "after") == "after"


def test_a_dead_worker_is_replaced_and_none_outlives_its_client(node):
    client = gridseal.Client(node.api, key=node.data / "gateway.key")
    echo(client, "before")
    first = _workers._idle[-1].process
    first.kill()
    first.wait()
    assert echo(client, "after") == "after"
    second = _workers._idle[-1].process
    del client
    assert second.returncode is not None


def test_a_replaced_key_file_signs_the_next_call(node, tmp_path, command):
    key = tmp_path / "current.key"
    key.write_bytes((node.data / "gateway.key").read_bytes())
    key.chmod(0o600)
    client = gridseal.Client(node.api, key=key)
    echo(client, "with-the-old-key")
    command("keys", "new", tmp_path / "new.key").check_returncode()
    (tmp_path / "new.key").replace(key)
    with pytest.raises(gridseal.Forbidden):
        client.call("asset.upsert", assetId="with-the-old-key")


def test_the_clock_is_the_machines_outside_the_simulator(node):
    before = datetime.datetime.now(datetime.UTC) - datetime.timedelta(milliseconds=1)
    epoch, now = node.admin.epoch(), node.admin.now()
    assert before <= now <= datetime.datetime.now(datetime.UTC)
    epoch_s = node.admin.call("cluster.genesis")["epoch_ms"] / 1000
    assert before.timestamp() // epoch_s <= epoch <= now.timestamp() // epoch_s
    with pytest.raises(ValueError, match="seconds is -1"):
        node.admin.sleep(-1)
