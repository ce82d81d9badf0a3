"""Upgrades a production cluster of the previous release on three hosts, by the guide's steps and under writes.

Then it adds a node, moves another and renews all certificates, by the guides. No write may fail, and at no stage may anything be
readable without a key or between the hosts.

usage: upgrade.py OLD NEW
"""

import json
import shutil
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from hosts import (
    Host,
    enter_namespace,
    files_for,
    guides_cluster_file,
    name,
    site,
    wait_until,
)
from use import grant_roles, node_urls, readable_on_the_wire


class Writer:
    """A client that books one watt-hour after the other. Each command must succeed at its first call."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.epoch = int(time.time()) // 900
        self.booked_wh = 0
        self.stopping = threading.Event()
        self.work = ThreadPoolExecutor(1).submit(self._write)

    def _write(self) -> None:
        value = f"meterId=steady epoch={self.epoch} consumption=1Wh label=grid"
        while not self.stopping.wait(0.1):
            self.host.run(f"call balancing.addSettlement {value} --key work.key")
            self.booked_wh += 1

    def await_more(self) -> None:
        """Waits until a write has begun and ended."""
        goal = self.booked_wh + 2
        wait_until("more values are booked", lambda: self.booked_wh >= goal or self.work.done())
        if self.work.done():
            self.work.result()

    def finish(self) -> None:
        self.stopping.set()
        self.work.result()
        balance = self.host.run(f"call balancing.balance assetId=steady epoch={self.epoch} --key work.key")
        assert json.loads(balance)["in"] == self.booked_wh, f"{self.booked_wh} Wh were booked: {balance}"


def upgrade(admin: Host, hosts: dict[int, Host], writer: Writer, new: Path) -> None:
    """The nodes come first, so clients of the old build must work with nodes of both."""
    hosts[1].run("backup before")

    for node, host in hosts.items():
        host.stop()
        host.program = new
        host.start()
        admin.run("status --wait")
        writer.await_more()
        check_private_and_encrypted(writer.host, f"upgraded-{node}")

    for host in (admin, writer.host):
        host.program = new
    admin.run("status --wait")
    writer.await_more()
    hosts[1].run("backup after")


def distribute(admin: Host, printed: str, hosts: dict[int, Host], client: Host) -> None:
    """Copies the public files, and then each node's own."""
    for host in (client, *hosts.values()):
        admin.send(host, *files_for(printed, None))
    for node, host in hosts.items():
        admin.send(host, *files_for(printed, node))


def add_node(admin: Host, hosts: dict[int, Host], client: Host, new_host: Host) -> None:
    key = json.loads(new_host.run("keys new --id 4 --json"))["x"]
    section = f'[[node]]\nid = 4\napi = "{name(4)}:3000"\npeer = "{name(4)}:4000"\ngenesis = false\n'
    admin.write("cluster.toml", (admin.folder / "cluster.toml").read_text() + section)
    hosts[4] = new_host
    distribute(admin, admin.run("keys certificates"), hosts, client)

    admin.run(f"member add --id 4 --peer {name(4)}:4000 --key {key}")
    admin.send(new_host, "data/genesis.json", "data/peers.key", "data/gateway.key")
    new_host.start()
    admin.run("status --wait")
    admin.run("member promote --id 4")
    admin.run("status --wait")


def move_node(admin: Host, hosts: dict[int, Host], client: Host, new_host: Host) -> None:
    hosts[2].stop()
    shutil.copytree(hosts[2].folder, new_host.folder, dirs_exist_ok=True)
    hosts[2] = new_host

    admin.edit_cluster_file(name(2), name(5))
    distribute(admin, admin.run("keys certificates"), hosts, client)
    new_host.start()
    admin.run(f"member address --id 2 --peer {name(5)}:4000")
    admin.run("status --wait")


def renew(admin: Host, hosts: dict[int, Host], writer: Writer) -> None:
    printed = admin.run("keys certificates --renew")
    admin.send(writer.host, *files_for(printed, None))
    writer.await_more()

    distribute(admin, printed, hosts, writer.host)
    for host in hosts.values():
        log = host.folder / "node.log"
        wait_until("the node has switched", lambda log=log: "reloaded the HTTPS certificate" in log.read_text())
    admin.run("status --wait")


def check_private_and_encrypted(client: Host, label: str) -> None:
    assert readable_on_the_wire(client, label) == set()
    for url in node_urls(client):
        code, refusal = client.attempt(f"call asset.find --node {url} --ca certificates.pem")
        assert code == 1 and "token_missing" in refusal, refusal


def run(new_host: Callable[[str, Path], Host], old: Path, new: Path) -> None:
    admin = new_host("admin", old)
    client = new_host("client", old)
    hosts = {node: new_host(f"host{node}", old) for node in (1, 2, 3)}
    admin.write("cluster.toml", guides_cluster_file())
    admin.run("keys init")
    for node, host in hosts.items():
        admin.send_node_keys(host, node)
        admin.send(host, "certificates.pem")
        host.start()
    admin.send(client, "cluster.toml", "certificates.pem", "data/genesis.json")
    admin.run("status --wait")

    grant_roles(client, [admin])
    check_private_and_encrypted(client, "before")

    writer = Writer(client)
    try:
        writer.await_more()
        upgrade(admin, hosts, writer, new)
        print(f"  upgraded under {writer.booked_wh} writes, and private and encrypted throughout", flush=True)

        add_node(admin, hosts, client, new_host("host4", new))
        move_node(admin, hosts, client, new_host("host5", new))
        renew(admin, hosts, writer)
        check_private_and_encrypted(client, "changed")
        writer.finish()
        print(f"  a node was added, one moved and all certificates renewed; all {writer.booked_wh} writes count once", flush=True)
    finally:
        writer.stopping.set()


def main() -> None:
    enter_namespace()
    old, new = (Path(program).resolve() for program in sys.argv[1:])

    print("A production cluster on three hosts:", flush=True)
    with site() as new_host:
        run(new_host, old, new)


if __name__ == "__main__":
    main()
