"""Measures a month of a jointly founded cluster, whose parties each import their own meter file when they have it.

A server and two homes found the cluster, which seals by itself. The server's roof sells to the homes' meters. After the
three imports, the seller corrects one price from its start. Each step lasts until the bills are final, and they must
equal this script's own sums. It needs Linux, and uses the `gridseal` on the PATH unless `--program` names another.
"""

import argparse
import json
import os
import random
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from pathlib import Path

SELLER = "roof"
HOMES = ("north", "south")
PARTIES = (SELLER, *HOMES)
ROOF = f"{SELLER}/panels"
EPOCHS_A_DAY = 96
CORRECTION_WINDOW = timedelta(days=90)


def owner(meter: str) -> str:
    return meter.partition("/")[0]


def ppa_of(meter: str) -> str:
    return meter.replace("/", "-")


class Cluster:
    """Three parties, each with a directory, a node and a key for its own assets."""

    def __init__(self, program: str, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.nodes: list[subprocess.Popen[bytes]] = []

    def run(self, party: str, command: str, may_wait: bool = False) -> str:
        """Runs a command in a party's directory. With `may_wait`, it may fail because it awaits the others' consent."""
        words = [self.program, *command.split()]
        done = subprocess.run(words, cwd=self.folder / party, capture_output=True, text=True, check=False)
        if done.returncode != 0 and not may_wait:
            sys.exit(f"{party}: gridseal {command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def sign(self, party: str, command: str, may_wait: bool = False) -> str:
        return self.run(party, f"{command} --key work.key", may_wait)

    def found(self) -> None:
        with ExitStack() as held:
            listeners = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2 * len(PARTIES))]
            ports = [listener.getsockname()[1] for listener in listeners]

        for party in PARTIES:
            (self.folder / party).mkdir()
            place = "--host localhost" if party == SELLER else "--dial-out"
            card = self.run(party, f"keys card --name {party} {place} --api-port {ports.pop()} --peer-port {ports.pop()}")
            (self.folder / f"{party}.card").write_text(card)

        cards = " ".join(f"../{party}.card" for party in PARTIES)
        for party in PARTIES:
            self.run(party, f"keys genesis --epoch-minutes 15 --zone UTC {cards}")
            with (self.folder / party / "node.log").open("w") as log:
                self.nodes.append(subprocess.Popen([self.program, "node"], cwd=self.folder / party, stderr=log))
        self.run(SELLER, "status --wait")

        for party in PARTIES:
            key = self.run(party, "keys new work.key").strip()
            for role in ("operator", "metering"):
                for admin in PARTIES[:2]:
                    self.run(admin, f"call access.grant key={key} role={role} scope={party}/ --key data/admin.key")

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()
            node.wait()

    def approve_pending(self) -> None:
        for party in PARTIES:
            for action in json.loads(self.sign(party, "pending --json"))["actions"]:
                self.sign(party, f"approve {action['digest']}", may_wait=True)

    def cpu_seconds(self) -> float:
        ticks = 0
        for node in self.nodes:
            fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
            ticks += int(fields[11]) + int(fields[12])
        return ticks / os.sysconf("SC_CLK_TCK")

    def peak_memory_mib(self) -> int:
        """The most memory that any node has had so far."""
        statuses = "".join(Path(f"/proc/{node.pid}/status").read_text() for node in self.nodes)
        peaks_kib = re.findall(r"^VmHWM:\s*(\d+)", statuses, re.MULTILINE)
        return max(map(int, peaks_kib)) // 1024

    def log_entries(self) -> int:
        return int(json.loads(self.sign(SELLER, "call cluster.status"))["applied"])

    def archive_files(self) -> int:
        return len(list((self.folder / SELLER).rglob("*.parquet")))


class Month:
    """The meter values, the prices, and what the parties have imported so far."""

    def __init__(self, cluster: Cluster, days: int, meters: int) -> None:
        self.cluster = cluster
        today = datetime.now(UTC).replace(hour=0, minute=0, second=0, microsecond=0)
        # Yesterday's last epochs may still be in their grace period.
        last_day = today - timedelta(days=2)
        self.start = last_day - timedelta(days=days - 1)
        self.period = f"--from {self.start:%F} --to {last_day:%F}"

        draw = random.Random(1)
        epochs = range(EPOCHS_A_DAY * days)
        buyers = [f"{HOMES[number % len(HOMES)]}/m{number}" for number in range(meters - 1)]
        self.energy_wh = {meter: [draw.randrange(20, 320) for _ in epochs] for meter in buyers}
        self.energy_wh[ROOF] = [draw.randrange(300 * len(buyers)) for _ in epochs]
        self.cents_per_kwh = dict.fromkeys(buyers, 15)
        self.imported: set[str] = set()

    def agree(self) -> None:
        for meter in self.energy_wh:
            self.cluster.sign(owner(meter), f"call asset.upsert assetId={meter}")
        for meter, cents in self.cents_per_kwh.items():
            terms = f"--energy 5kWh --price {cents}ct --from {self.start:%F}"
            self.cluster.sign(SELLER, f"ppa add {ppa_of(meter)} --seller {ROOF} --buyer {meter} {terms}")
            self.cluster.sign(owner(meter), f"approve {ppa_of(meter)}", may_wait=True)
            self.cluster.approve_pending()

    def import_file(self, party: str) -> None:
        rows = [f"meter,start,{'Feed-in' if party == SELLER else 'Consumption'} (Wh)"]
        for meter, values in self.energy_wh.items():
            if owner(meter) == party:
                times = (self.start + timedelta(minutes=15 * epoch) for epoch in range(len(values)))
                rows += (f"{meter},{at:%FT%H:%MZ},{value}" for at, value in zip(times, values, strict=True))
        (self.cluster.folder / party / "values.csv").write_text("\n".join(rows) + "\n")

        if self.start < datetime.now(UTC) - CORRECTION_WINDOW:
            # The first attempt only asks for the others' consent.
            self.cluster.sign(party, "import values.csv", may_wait=True)
            self.cluster.approve_pending()
        self.cluster.sign(party, "import values.csv")
        self.imported.add(party)

    def correct_price(self) -> None:
        meter = next(iter(self.cents_per_kwh))
        self.cents_per_kwh[meter] += 2
        change = f"ppa change {ppa_of(meter)} --price {self.cents_per_kwh[meter]}ct --from start"
        self.cluster.sign(SELLER, change, may_wait=True)
        self.cluster.approve_pending()

    def check_bill(self) -> None:
        """Waits for the seller's final bill. The roof serves its buyers in the order of their PPAs."""
        expected = Decimal(0)
        for epoch, left_wh in enumerate(self.energy_wh[ROOF]):
            for meter, cents in self.cents_per_kwh.items():
                delivered_wh = min(left_wh, self.energy_wh[meter][epoch]) if owner(meter) in self.imported else 0
                left_wh -= delivered_wh
                expected += Decimal(delivered_wh * cents) / 100_000

        accept = "" if self.imported == set(PARTIES) else "--accept missing-values"
        bill = self.cluster.sign(SELLER, f"bill {ROOF} {self.period} --wait --timeout 3600 {accept}")
        amounts = [Decimal(amount) for amount in re.findall(r"\d+\.\d+", bill)]
        if expected != 0 and expected not in amounts:
            sys.exit(f"the bill doesn't have the amount {expected}:\n{bill}")


def measure(month: Month) -> None:
    cluster = month.cluster
    steps: dict[str, Callable[[], None]] = {f"import {party}": partial(month.import_file, party) for party in PARTIES}
    steps["correct a price"] = month.correct_price

    print(f"{'step':16}{'seconds':>9}{'CPU-s':>8}{'log entries':>13}{'archive files':>15}{'peak MiB':>10}")
    for name, step in steps.items():
        began = time.monotonic()
        cpu_before = cluster.cpu_seconds()
        entries_before = cluster.log_entries()
        step()
        month.check_bill()

        seconds = time.monotonic() - began
        cpu = cluster.cpu_seconds() - cpu_before
        entries = cluster.log_entries() - entries_before
        sizes = f"{cluster.archive_files():15}{cluster.peak_memory_mib():10}"
        print(f"{name:16}{seconds:9.1f}{cpu:8.1f}{entries:13}{sizes}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", default="gridseal", help="the build to measure")
    parser.add_argument("--days", type=int, default=30, help="the length of the period")
    parser.add_argument("--meters", type=int, default=3, help="the roof and its buyers")
    options = parser.parse_args()
    if options.days < 1 or options.meters < len(PARTIES):
        parser.error(f"expected at least 1 day and {len(PARTIES)} meters")
    program = shutil.which(options.program)
    if program is None:
        parser.error(f"there is no program {options.program}; build it, or name it with --program")

    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(os.path.abspath(program), Path(folder))
        try:
            cluster.found()
            month = Month(cluster, options.days, options.meters)
            month.agree()
            measure(month)
        finally:
            cluster.stop()


if __name__ == "__main__":
    main()
