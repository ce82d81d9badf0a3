"""Upgrades a production cluster of release 0.12.0 on three hosts without TLS, by the changelog's steps and under writes.

Then it adds a node, moves another and renews all certificates, by the guides. No write may fail, and in the end nothing may be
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

PREFERRED = 'peers = "preferred"\n'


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


def await_node(admin: Host, node: int) -> str:
    """Waits until a node has caught up, and returns its status. That may fail only for the line that is yet to be deleted."""
    code, printed = admin.attempt(f"status --wait --node https://{name(node)}:3000 --ca certificates.pem")
    assert code == 0 or (code == 1 and PREFERRED.strip() in printed), printed
    return printed


def upgrade(admin: Host, hosts: dict[int, Host], writer: Writer, new: Path) -> None:
    admin.program = new
    printed = admin.run("keys certificates")

    for node in sorted(hosts, reverse=True):
        host = hosts[node]
        host.stop()
        host.program = new
        # Without its new files, the node says what to do.
        code, refusal = host.attempt("node")
        assert code == 1 and "keys certificates" in refusal, refusal
        admin.send(host, *files_for(printed, node))
        host.start()

        asks_to_delete = PREFERRED.strip() in await_node(admin, node).replace('tls.peers = "preferred"', "")
        assert not asks_to_delete or node == 1, f"node {node} asks for that while others lack TLS"
        writer.await_more()
        if node == max(hosts):
            admin.send(writer.host, *files_for(printed, None))
            writer.await_more()
    writer.host.program = new

    wait_until("all nodes ask to delete the line", lambda: admin.attempt("status")[1].count("delete the line") == len(hosts))
    assert admin.attempt("status")[0] == 1
    admin.edit_cluster_file(PREFERRED, "")
    for node, host in hosts.items():
        host.stop()
        admin.send(host, "cluster.toml")
        host.start()
        await_node(admin, node)
        writer.await_more()
    admin.run("status --wait")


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
        host.start()
    admin.send(client, "cluster.toml", "data/genesis.json")
    wait_until("the cluster is healthy", lambda: admin.attempt("status")[0] == 0)

    grant_roles(client, [admin])
    assert {"name of clients", "name of peers"} <= readable_on_the_wire(client, "before")
    client.run("call asset.find")

    writer = Writer(client)
    try:
        writer.await_more()
        upgrade(admin, hosts, writer, new)
        check_private_and_encrypted(client, "upgraded")
        print(f"  upgraded under {writer.booked_wh} writes, and now private and encrypted", flush=True)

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

    print("A production cluster on three hosts without TLS:", flush=True)
    with site() as new_host:
        run(new_host, old, new)


if __name__ == "__main__":
    main()
