"""Hosts for tests of the network: each is a folder with an address of its own, in a private network namespace."""

import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# These addresses are reserved for documentation, and the namespace has no route to any other network.
SUBNET = "192.0.2"
TIMEOUT_S = 120
IPV4 = 0x0800
PLANTED_NAME = "flat-okafor"
PLANTED_WH = 7_654_321


def address(number: int) -> str:
    return f"{SUBNET}.{number}"


def name(number: int) -> str:
    """The DNS name of a host, as in the guides."""
    return f"node{number}.example.org"


def enter_namespace() -> None:
    """Runs this script again in a network of its own, in which all hosts' addresses and names are local."""
    if os.environ.get("GRIDSEAL_TEST_NAMESPACE") is None:
        unshare = ["unshare", "--net", "--mount"]
        if os.geteuid() != 0:
            as_user = [*unshare, "--map-root-user"]
            is_allowed = subprocess.run([*as_user, "true"], check=False).returncode == 0
            unshare = as_user if is_allowed else ["sudo", "--non-interactive", *unshare]
        os.execvp(unshare[0], [*unshare, "env", "GRIDSEAL_TEST_NAMESPACE=1", sys.executable, "-B", *sys.argv])

    # Unwind on SIGTERM too, so that no node is left running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{address(1)}/24", "dev", "lo"], check=True)
    with tempfile.NamedTemporaryFile("w") as names:
        names.write("127.0.0.1 localhost\n" + "".join(f"{address(n)} {name(n)}\n" for n in range(1, 10)))
        names.flush()
        subprocess.run(["mount", "--bind", names.name, "/etc/hosts"], check=True)


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.05)


def guides_cluster_file() -> str:
    """The cluster file of the guide for one operator."""
    guide = (ROOT / "docs/guides/operating.md").read_text()
    return guide.split("```toml\n")[1].split("```")[0]


class Host:
    """A folder in which one build of `gridseal` runs."""

    def __init__(self, folder: Path, program: Path) -> None:
        folder.mkdir()
        self.folder = folder
        self.program = program
        self.node: subprocess.Popen[bytes] | None = None

    def attempt(self, line: str, stdin: str = "") -> tuple[int, str]:
        """Runs a command, and returns its exit code and all that it has printed."""
        done = self._run(line, stdin)
        return done.returncode, done.stdout + done.stderr

    def run(self, line: str, stdin: str = "") -> str:
        """Runs a command that must succeed, and returns its standard output."""
        done = self._run(line, stdin)
        assert done.returncode == 0, f"on {self.folder.name}, `{line}`: {done.stdout}{done.stderr}"
        return done.stdout

    def _run(self, line: str, stdin: str) -> subprocess.CompletedProcess[str]:
        env = {key: value for key, value in os.environ.items() if not key.startswith("GRIDSEAL_")} | {"TZ": "UTC"}
        command = [str(self.program), *shlex.split(line)]
        return subprocess.run(command, cwd=self.folder, env=env, input=stdin, capture_output=True, text=True, check=False)

    def start(self) -> None:
        with (self.folder / "node.log").open("ab") as log:
            self.node = subprocess.Popen([self.program, "node"], cwd=self.folder, stdout=log, stderr=log)

    def stop(self) -> None:
        assert self.node is not None
        self.node.terminate()
        assert self.node.wait(TIMEOUT_S) == 0, f"the node on {self.folder.name} has failed"
        self.node = None

    def write(self, file: str, text: str) -> None:
        (self.folder / file).write_text(text)

    def edit_cluster_file(self, old: str, new: str) -> None:
        text = (self.folder / "cluster.toml").read_text()
        assert old in text, text
        self.write("cluster.toml", text.replace(old, new))

    def send(self, other: "Host", *files: str) -> None:
        """Copies files to the same paths on another host, atomically and with their modes."""
        for file in files:
            target = other.folder / file
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(self.folder / file, target.with_name("arriving"))
            target.with_name("arriving").replace(target)

    def send_node_keys(self, other: "Host", node: int) -> None:
        """Copies the files that all nodes share, and the folder of one node."""
        shared = [file for file in (self.folder / "data").iterdir() if file.is_file() and file.name != "admin.key"]
        own = (self.folder / f"data/node-{node}").iterdir()
        self.send(other, "cluster.toml", *(str(file.relative_to(self.folder)) for file in (*shared, *own)))


def files_for(printed: str, node: int | None) -> list[str]:
    """The files that the table of `keys init` or `keys certificates` assigns to a node, or with None to a client."""
    places = ("every node and every client", f"only node {node},")
    return [row.split()[0] for row in printed.splitlines() if any(place in row for place in places)]


@contextmanager
def site() -> Iterator[Callable[[str, Path], Host]]:
    """Gives a function that sets up a host. In the end all nodes are killed, and the folders stay only after a failure."""
    top = Path(tempfile.mkdtemp(prefix="gridseal-hosts-"))
    hosts: list[Host] = []

    def new_host(folder: str, program: Path) -> Host:
        hosts.append(Host(top / folder, program))
        return hosts[-1]

    try:
        yield new_host
    except BaseException:
        print(f"The hosts' files and logs are in {top}", file=sys.stderr)
        raise
    finally:
        for node in filter(None, (host.node for host in hosts)):
            node.kill()
            node.wait()
    shutil.rmtree(top)


class Wire:
    """Records the TCP payloads that go to or from the hosts' addresses, by connection and direction."""

    END = b"the end of the recording"

    def __init__(self) -> None:
        self.streams: dict[bytes, bytearray] = {}
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(IPV4))
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 20)
        self.socket.bind(("lo", IPV4))
        self.recorder = threading.Thread(target=self._record, daemon=True)
        self.recorder.start()

    def _record(self) -> None:
        subnet = socket.inet_aton(address(0))[:3]
        while not (packet := self.socket.recv(1 << 17)).endswith(self.END):
            source, destination = packet[12:16], packet[16:20]
            if packet[9] == socket.IPPROTO_TCP and subnet in (source[:3], destination[:3]):
                segment = packet[(packet[0] & 15) * 4 :]
                stream = self.streams.setdefault(source + destination + segment[:4], bytearray())
                stream += segment[(segment[12] >> 4) * 4 :]

    def finish(self, token: str) -> set[str]:
        """Ends the recording, and returns which of the planted name, the value and any token were readable, and where."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as marker:
            while self.recorder.is_alive():
                marker.sendto(self.END, (address(1), 9))
                self.recorder.join(0.1)
        self.socket.close()

        binary = [wh.to_bytes(8, "big", signed=True) for wh in (PLANTED_WH, -PLANTED_WH)]
        forms = {
            "name": [PLANTED_NAME.encode()],
            "value": [str(PLANTED_WH).encode(), *binary],
            "token": [token.encode(), b"Bearer "],
        }
        found = set()
        for link, port in (("clients", 3000), ("peers", 4000)):
            streams = [stream for key, stream in self.streams.items() if port.to_bytes(2, "big") in (key[8:10], key[10:12])]
            assert any(streams), f"no traffic of {link} was recorded"
            for what, patterns in forms.items():
                if any(pattern in stream for stream in streams for pattern in patterns):
                    found.add(f"{what} of {link}")
        return found
