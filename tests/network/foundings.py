"""Founds a cluster in each documented way on several hosts, and searches the traffic between them for its data.

usage: foundings.py GRIDSEAL
"""

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from hosts import (
    Host,
    address,
    enter_namespace,
    files_for,
    guides_cluster_file,
    name,
    site,
)
from use import grant_roles, readable_on_the_wire

NODES = (1, 2, 3)
EVERYTHING = {"name of clients", "value of clients", "token of clients", "name of peers", "value of peers"}

# A way of founding gets three hosts and a client, starts the nodes, and returns a majority of the admins.
Founding = Callable[[list[Host], Host], list[Host]]


def by_one_operator(hosts: list[Host], client: Host, cluster_file: str) -> list[Host]:
    """The client's machine is also the admin's."""
    client.write("cluster.toml", cluster_file)
    code, printed = client.attempt("keys init")
    assert code == 0, printed

    for node, host in zip(NODES, hosts, strict=True):
        client.send_node_keys(host, node)
        client.send(host, *files_for(printed, node))
        host.start()
    return [client]


def by_the_guide(hosts: list[Host], client: Host) -> list[Host]:
    return by_one_operator(hosts, client, guides_cluster_file())


def with_own_certificates(hosts: list[Host], client: Host) -> list[Host]:
    names = ",".join(f"DNS:{name(node)}" for node in NODES)
    make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout site.key -out certificates.pem"
    make += f" -subj /CN=site -addext basicConstraints=CA:FALSE -addext subjectAltName={names}"
    subprocess.run(make.split(), cwd=client.folder, check=True, capture_output=True)
    for host in hosts:
        client.send(host, "site.key", "certificates.pem")

    own = 'https_cert = "certificates.pem"\nhttps_key = "site.key"\napi = "https://'
    text = guides_cluster_file().replace('api = "', own) + '[tls]\nca = "certificates.pem"\n'
    return by_one_operator(hosts, client, text)


def accepting_plain_text(hosts: list[Host], client: Host) -> list[Host]:
    text = 'accept = ["plain-text"]\n' + guides_cluster_file() + '[tls]\npeers = "off"\n'
    return by_one_operator(hosts, client, text)


def with_cards(hosts: list[Host], client: Host, options: list[str]) -> list[Host]:
    cards = [f"party{node}.card" for node in NODES]
    for node, host, option in zip(NODES, hosts, options, strict=True):
        card = host.run(f"keys card --name party{node} {option}")
        for other in hosts:
            other.write(f"party{node}.card", card)

    for host in hosts:
        host.run(f"keys genesis --epoch-minutes 15 {' '.join(cards)}")
        host.start()
    hosts[0].send(client, "cluster.toml", "certificates.pem", "data/genesis.json")
    return hosts[:2]


def jointly(hosts: list[Host], client: Host) -> list[Host]:
    return with_cards(hosts, client, [f"--host {address(node)}" for node in NODES])


def with_two_homes(hosts: list[Host], client: Host) -> list[Host]:
    # The homes listen on loopback, which they share here.
    homes = [f"--dial-out --api-port {3000 + node} --peer-port {4000 + node}" for node in NODES[1:]]
    return with_cards(hosts, client, [f"--host {address(1)}", *homes])


# The last row shows that the search finds what is there.
FOUNDINGS: list[tuple[Founding, set[str]]] = [
    (by_the_guide, set()),
    (with_own_certificates, set()),
    (jointly, set()),
    (with_two_homes, set()),
    (accepting_plain_text, EVERYTHING),
]


def main() -> None:
    enter_namespace()
    program = Path(sys.argv[1]).resolve()

    for found, expected in FOUNDINGS:
        with site() as new_host:
            client = new_host("client", program)
            admins = found([new_host(f"host{node}", program) for node in NODES], client)
            admins[0].run("status --wait")
            grant_roles(client, admins)

            readable = readable_on_the_wire(client, "grid")
            assert readable == expected, f"{found.__name__}: {sorted(readable)}"
            print(f"{found.__name__}: readable between the hosts: {', '.join(sorted(readable)) or 'nothing'}", flush=True)


if __name__ == "__main__":
    main()
