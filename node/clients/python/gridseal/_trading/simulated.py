"""Runs a strategy for the members of a scenario's `[[program]]`, with their meters and batteries."""

import contextlib
import itertools
import os
from collections.abc import Iterator
from typing import Any

from .. import _environment
from .._client import Client
from .decisions import Charges, decide, to_charges
from .links import Channel, ClientLink, Exchange, Link, Task
from .site import Site, horizons, sites_of
from .trader import PAUSE_MS, Settings, Trader, Unavailable, decode
from .view import MILLION, BatteryStrategy, Fill, Turn, View, generator


def has_members() -> bool:
    """Whether this process is a scenario's program with a `member`."""
    return _environment.is_simulated() and "GRIDSEAL_MEMBER_NODES" in os.environ


class Sites:
    """The sites of the program's members. The simulator serves them without the network."""

    def __init__(self, settings: Settings) -> None:
        description = _environment.post("/sim/site", {"do": "describe"})
        self.all = sites_of(description, os.environ["GRIDSEAL_SEED"], settings.history)
        self.epochs = range(*description["epochs"])
        self.epoch_ms: int = description["epoch_ms"]
        self.gate_ms: int = description["gate_minutes"] * self.epoch_ms // 15
        self.horizons = horizons(description["gate_minutes"], description["grace_epochs"], settings.lead)
        self._decision_ms: int = description["decision_ms"]
        self._unread = self.epochs.start
        self._read_in: tuple[int, bool] | None = None

    def decision_at(self, epoch: int) -> int:
        """The last moment at which the batteries take a decision for an epoch."""
        return epoch * self.epoch_ms + self._decision_ms

    def refresh(self, now: int) -> None:
        """Reads the meters, which change when an epoch ends, and the batteries, which change after each decision."""
        epoch = now // self.epoch_ms
        if self._read_in == (phase := (epoch, now > self.decision_at(epoch))):
            return
        states = _environment.post("/sim/site", {"do": "read", "from": self._unread})
        for site, state in zip(self.all, states, strict=True):
            site.values += [net for net, _ in state["values"]]
            site.loads += [load for _, load in state["values"]]
            site.add_cuts(state.get("cuts", ()))
            site.set_batteries(state["batteries"])
        self._read_in, self._unread = phase, self._unread + len(states[0]["values"])


class SiteTrader(Trader):
    """A trader that has a site, and remembers what it has learnt from its node."""

    def __init__(self, link: Link, settings: Settings, sites: Sites, site: Site) -> None:
        super().__init__(link, settings, site.member, site.trading)
        self.sites, self.site = sites, site
        self.fills: dict[int, Fill] = {}
        self.prices: dict[int, float] = {}
        # The fills before this epoch can't change any more.
        self.final_until = sites.epochs.start
        # By epoch: how many seals it had when its deliveries were read.
        self.seal_counts: dict[int, int] = {}

    async def first_state(self) -> Any:
        return await self.market_state(self.sites.epochs.stop * self.sites.epoch_ms)

    async def view(self, epoch: int, deadline: int, terms: dict[str, Any]) -> View:
        # The view has the batteries as the decision for the current epoch leaves them, unless the gate comes too soon.
        decided_at = self.sites.decision_at(self.link.now() // self.sites.epoch_ms) + 1
        if self.site.limits and decided_at + self.clock_offset + PAUSE_MS < deadline:
            await self.link.sleep_until(decided_at)
        await self.learn(self.link, deadline)
        return self.known("orders", epoch)

    async def learn(self, link: Link, deadline: float) -> None:
        """Reads the fills and the deliveries that are new or may have been corrected."""
        params = self.ids | {"from": self.final_until, "limit": min(self.settings.history + 1, 1000)}
        is_final = not self.site.has_agreements
        for row in reversed(await self.call(deadline, "market.fills", params, link)):
            if (epoch := row["epoch"]) < self.final_until:
                continue
            if row["price"] is not None:
                self.prices[epoch] = row["price"] / MILLION
            if row["revision"]:
                self.fills[epoch] = decode(row)
                is_final = is_final and self.agrees_with_meter(epoch)
            if is_final:
                self.final_until = epoch + 1
        if self.site.has_agreements:
            await self.learn_deliveries(link, deadline)

    async def learn_deliveries(self, link: Link, deadline: float) -> None:
        """Balances are large, so it reads only those of epochs that have new seals, such as after a late value."""
        limit = min(self.settings.history - self.sites.horizons["battery"].settled, 1000)
        params = {"before": self.now() // self.sites.epoch_ms, "limit": limit}
        counts = {
            row["epoch"]: row.get("seals", 0) for row in await self.call(deadline, "balancing.epochs", params, link)
        }
        changed = [
            at for at, count in counts.items() if at in self.sites.epochs and count > self.seal_counts.get(at, 0)
        ]
        if changed:
            for epoch, received in (
                await self.deliveries(range(min(changed), max(changed) + 1), deadline, link)
            ).items():
                self.site.set_sealed_deliveries(epoch, received)
            self.seal_counts |= counts

    def agrees_with_meter(self, epoch: int) -> bool:
        """Whether a fill was settled by the site's meter value. Without agreements, no correction can follow."""
        if (index := epoch - self.site.first_value) >= len(self.site.values):
            return False
        fill, net = self.fills[epoch], self.site.values[index]
        return fill.imbalance == fill.energy - max(min(net, 0), min(fill.energy, max(net, 0)))

    def known(self, turn: Turn, epoch: int) -> View:
        """Returns what the site has learnt, but nothing beyond the turn's horizon."""
        self.sites.refresh(self.link.now())
        metered, cleared, settled = (epoch + offset for offset in self.sites.horizons[turn])
        shown = range(max(cleared + 1 - self.settings.history, self.sites.epochs.start), cleared + 1)
        fills = {at: self.fills[at] for at in shown if at in self.fills}
        for at in fills.keys() & range(settled + 1, cleared + 1):
            fills[at] = Fill(fills[at].energy, fills[at].payment, None, None)
        return View(
            **self.site.fields(turn, epoch),
            values=self.site.recent(self.site.values, metered),
            loads=self.site.recent(self.site.loads, metered),
            unserved=self.site.recent(self.site.unserved, metered),
            curtailed=self.site.recent(self.site.curtailed, metered),
            fills=fills,
            prices={at: self.prices[at] for at in shown if at in self.prices},
            deliveries=self.site.recent_deliveries(settled),
            missed=self.missed.copy(),
            random=generator(self.site.seed, self.member, epoch, turn),
        )

    async def listen(self, link: Link) -> None:
        """Asks for the fills after each gate and before each decision on the batteries."""
        sites = self.sites
        starts = [epoch * sites.epoch_ms for epoch in range(sites.epochs.start, sites.epochs.stop + 1)]
        for moment, following in itertools.pairwise(sorted({*starts, *(at - sites.gate_ms for at in starts)})):
            if moment > self.last * sites.epoch_ms:
                return
            cleared = (moment + sites.gate_ms) // sites.epoch_ms
            # The clearing may take a little while, so it asks again at growing intervals.
            delay_ms = PAUSE_MS
            while max(moment + delay_ms, link.now()) < following:
                await link.sleep_until(moment + delay_ms)
                with contextlib.suppress(Unavailable):
                    await self.learn(link, following + self.clock_offset)
                if cleared in self.fills or cleared not in self.trading:
                    break
                delay_ms *= 2


async def _operate(exchange: Exchange, sites: Sites, owners: list[SiteTrader], strategy: BatteryStrategy) -> None:
    """Decides on the batteries at the start of each epoch. It never waits for the network."""
    for epoch in [epoch for epoch in sites.epochs if sites.decision_at(epoch) >= exchange.now]:
        if all(epoch > owner.last for owner in owners):
            return
        await exchange.sleep_until(sites.decision_at(epoch))
        charges: dict[Site, Charges] = {site: [None] * len(site.limits) for site in sites.all}
        for owner in owners:
            charges[owner.site] = decide(strategy, owner.known("battery", epoch), to_charges)
        _environment.post("/sim/site", {"do": "operate", "epoch": epoch, "charge": list(charges.values())})


def run(settings: Settings, battery: BatteryStrategy | None, member: str | None, client: Client | None) -> None:
    """Runs all of the program's members, or only `member`."""
    sites, nodes = Sites(settings), os.environ["GRIDSEAL_MEMBER_NODES"].split()
    chosen = {index: site for index, site in enumerate(sites.all) if member in (None, site.member)}
    if not chosen:
        raise ValueError(f"member is {member!r}; expected one that `member` names in the scenario's [[program]]")
    # A program with a `site` has the addresses of all nodes, between which a client fails over.
    needs_client = client or os.environ.get("GRIDSEAL_KEY") or len(os.environ["GRIDSEAL_NODES"].split()) > 1
    if needs_client and len(sites.all) == 1 and battery is None:
        ClientLink.run(SiteTrader(ClientLink(client or Client()), settings, sites, sites.all[0]).trade())
        return
    exchange = Exchange()

    def tasks() -> Iterator[Task]:
        owners = []
        for index, site in chosen.items():
            trader = SiteTrader(Channel(exchange, 2 * index, nodes[index]), settings, sites, site)
            yield trader.trade()
            if battery is not None and site.limits:
                owners.append(trader)
                yield trader.listen(Channel(exchange, 2 * index + 1, nodes[index]))
        if battery is not None:
            yield _operate(exchange, sites, owners, battery)

    exchange.run(tasks())
