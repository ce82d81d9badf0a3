"""Runs strategies without a cluster, with the turns and the views of a fault-free simulated run."""

import dataclasses
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple, TypeVar

import numpy as np
import pandas as pd

from .. import _native
from .._errors import StudyError, warn
from .._frames import to_epoch, to_times
from .._study import Config, Study
from .decisions import Charges, Orders, decide, to_charges, to_orders
from .history import History
from .site import horizons, sites_of
from .view import MILLION, BatteryStrategy, Strategy, Turn, View, check_options

_F = TypeVar("_F", bound=Callable[[View], Any])

_BILLS = ["from_community_wh", "to_community_wh", "from_grid_wh", "to_grid_wh", "bill"]
# The columns of the extension's tables, after the epoch and the member.
_TABLES = (
    ["energy_wh", "price"],
    ["fill_wh", "payment", "imbalance_wh", "imbalance_payment", "net_wh", "load_wh", *_BILLS],
    ["charged_wh", "stored_wh", "clipped"],
)
_MONEY = ("price", "payment", "imbalance_payment", "bill")
_CUTS = ["unserved_wh", "curtailed_wh"]
_DARKNESS = (
    "`welfare` compares different unserved energy than without a market, and counts darkness as a gain; "
    "read it together with `welfare.extra_unserved_wh`"
)
_SAME_BIDS = (
    "`seed` only seeds `view.random`, so the members without an agent draw the same bids with every seed; "
    "also set `bid_seed`, to the same number or to a fixed one"
)


class Welfare(NamedTuple):
    """What the market is worth in the currency, compared with having none: `total` is the sum of the next three.

    `unspent_wh` is the energy that `stored_value` counts at the feed-in price, because the meter values end.
    `extra_unserved_wh` is how much more energy the lines leave unserved than without a market. Nobody pays for it.
    """

    total: float
    saved: float
    kept: float
    stored_value: float
    unspent_wh: int
    extra_unserved_wh: int


@dataclasses.dataclass(frozen=True, eq=False, repr=False)
class Backtest:
    """The results of all members, with or without an agent."""

    orders: pd.DataFrame
    """A row for each order."""
    fills: pd.DataFrame
    """A row for each member and epoch, with its fill, imbalance, meter value and bill."""
    batteries: pd.DataFrame
    """A row for each battery and epoch."""
    bills: pd.DataFrame
    """A row for each member, with its totals and the number of its clipped decisions."""
    welfare: Welfare
    """The community's welfare, and its parts."""

    def __repr__(self) -> str:
        return self.bills.to_string(index=False, max_rows=30)


def _minutes(name: str, text: object, step: int) -> int:
    found = re.fullmatch(r"(\d{1,4}) ?([mh])", text) if isinstance(text, str) else None
    minutes = int(found[1]) * (60 if found[2] == "h" else 1) if found else -1
    if not 0 <= minutes <= 24 * 60 or minutes % step:
        raise ValueError(f"{name} is {text!r}; expected a multiple of {step}m up to a day, such as '15m' or '1h'")
    return minutes


def _columns(names: list[str], table: bytearray) -> dict[str, Any]:
    rows = np.frombuffer(table, np.int64).reshape(-1, len(names) + 2)
    return dict(zip(["epoch", "member", *names], rows.T, strict=True))


class Setting:
    """A study's variant, and the settings that a scenario and `agent.run` would add."""

    def __init__(
        self, study: Study | Config, variant: str | None, gate: str, grace: str, lead: float, history: int
    ) -> None:
        check_options(lead, history)
        if lead < 0.1:
            raise ValueError(f"lead is {lead}; expected at least 0.1, since later orders may miss a cluster's gate")
        self.horizons = horizons(_minutes("gate", gate, 1), _minutes("grace", grace, 15) // 15, lead)
        study = study if isinstance(study, Study) else Study(study)
        if study._supplied.mechanisms:
            raise StudyError("agents can't trade in a study that has a function as `trades`; use a [market]")
        with study._files() as files:
            self.study = _native.FinishedStudy(study._source, files)
        variants = self.study.variants()
        if variant is not None and variant not in variants:
            raise StudyError(f"unknown variant {variant!r}; expected one of {variants[:20]}")
        # As in a scenario, the default is the first variant after the baseline.
        self.variant = min(1, len(variants) - 1) if variant is None else variants.index(variant)
        self.names = self.study.members(self.variant)
        self.period, self.zone, self.history = range(*self.study.period()), study._supplied.zone, history
        self.warnings = [*dict.fromkeys(study._supplied.assumed), *self.study.warnings()]

    def members(self, patterns: str | Iterable[str]) -> list[int]:
        """Returns the members that match any of these names and patterns."""
        found: set[int] = set()
        for pattern in [patterns] if isinstance(patterns, str) else patterns:
            if not (matching := self.study.members_matching(self.variant, pattern)):
                raise StudyError(f"unknown member {pattern!r}; expected one of {self.names[:20]}, or a pattern with *")
            found.update(matching)
        if not found:
            raise StudyError("there are no agents; expected members' names, or '*' for all")
        return sorted(found)

    def assign(self, strategies: _F | Mapping[str, _F], members: Iterable[int]) -> dict[int, _F]:
        """Returns the strategy of each of `members` that has one."""
        if not isinstance(strategies, Mapping):
            return dict.fromkeys(members, strategies)
        assigned: dict[int, _F] = {}
        for pattern, strategy in strategies.items():
            if not (matching := sorted(set(self.members(pattern)).intersection(members))):
                raise StudyError(
                    f"{pattern!r} matches no agent; an agent is in `members` and has a strategy for orders"
                )
            for member in matching:
                if member in assigned:
                    raise StudyError(f"{self.names[member]!r} has two strategies; make the patterns disjoint")
                assigned[member] = strategy
        return dict(sorted(assigned.items()))

    def window(self, start: Any, end: Any) -> range:
        """Returns the epochs from `start` up to `end`, which default to those of the meter values."""
        first = self.period.start if start is None else to_epoch("start", start, self.period.start, self.zone)
        stop = self.period.stop if end is None else to_epoch("end", end, self.period.start, self.zone)
        if not self.period.start <= first < stop <= self.period.stop:
            times = to_times([self.period.start, self.period.stop], self.zone)
            raise StudyError(
                f"`start` must be before `end`, and both within the meter values, {times[0]} to {times[1]}"
            )
        return range(first, stop)


class Session:
    """One pass through a period. Agents are numbered by their position in `members`."""

    def __init__(self, setting: Setting, members: list[int], epochs: range, seed: int, bid_seed: int | None) -> None:
        # The generators are seeded with text, in which 7.0 differs from a scenario's 7.
        for name, value in {"seed": seed, "bid_seed": 0 if bid_seed is None else bid_seed}.items():
            if isinstance(value, bool) or not isinstance(value, (int, np.integer)):
                raise TypeError(f"{name} is {value!r}; expected an integer, as in a scenario")
        if bid_seed is not None and not 0 <= bid_seed < 2**64:
            raise ValueError(f"bid_seed is {bid_seed}; expected 0 to 2**64 - 1")
        self._setting, self._members, self._epochs = setting, members, epochs
        self._market = setting.study.backtest(setting.variant, epochs.start, epochs.stop, members, bid_seed)
        has_bidders = self._market.has_random_bids() and len(members) < len(setting.names)
        # What somebody who chose `seed` must know.
        self.seed_warnings = [_SAME_BIDS] if has_bidders and bid_seed is None else []
        description = json.loads(self._market.describe())
        self.sites = sites_of(description, seed, setting.history)
        self.owners = [agent for agent, site in enumerate(self.sites) if site.limits]
        self._parties = [site for site in self.sites if site.has_agreements]
        self._has_lines = any(site.has_lines for site in self.sites)
        self._battery_names: list[list[str]] = description["battery_names"]
        self._history = History(self.sites, epochs, setting.history)
        self._read_batteries()

    def turns(self) -> Iterator[tuple[Turn, int]]:
        """Yields the turns in the order of time. The caller ends each with `clear` or `deliver`."""
        ahead = -self._setting.horizons["orders"].metered - 1
        for now in range(self._epochs.start - ahead, self._epochs.stop):
            if now in self._epochs:
                yield "battery", now
            if now + ahead in self._epochs:
                yield "orders", now + ahead

    def views(self, turn: Turn, epoch: int, agents: Iterable[int]) -> dict[int, View]:
        return self._history.views(turn, epoch, self._setting.horizons[turn], agents)

    def traders(self, epoch: int) -> list[int]:
        """The agents whose `from` and `until` include an epoch."""
        return [agent for agent, site in enumerate(self.sites) if epoch in site.trading]

    def clear(self, orders: Mapping[int, Orders]) -> None:
        self._history.cleared.append(self._market.clear([orders.get(agent, ()) for agent in range(len(self.sites))]))

    def deliver(self, charges: Mapping[int, Charges]) -> list[int]:
        """Returns each agent's bill for the epoch, in millionths."""
        results = self._market.deliver({self._members[agent]: own for agent, own in charges.items()})
        epoch = self._epochs[len(self._history.delivered)]
        self._history.delivered.append(results)
        if self._parties:
            delivered = self._market.agreements(epoch)
            for site in self._parties:
                site.set_deliveries(epoch, delivered)
        if self._has_lines:
            cuts = self._market.cuts(epoch)
            for site, member in zip(self.sites, self._members, strict=True):
                site.add_cuts([cuts[member]])
        for site, result in zip(self.sites, results, strict=True):
            site.values.append(result[0])
            site.loads.append(result[1])
        self._read_batteries()
        return [result[-1] for result in results]

    def _read_batteries(self) -> None:
        if self.owners:
            states = self._market.batteries()
            for agent in self.owners:
                self.sites[agent].set_batteries(states[agent])

    def results(self) -> Backtest:
        """Returns the tables, after the last turn."""
        orders, fills, batteries = map(_columns, _TABLES, self._market.tables())
        members = np.arange(len(self._setting.names))
        bills: dict[str, Any] = {"member": members, "agent": np.isin(members, self._members)}
        if self._has_lines:
            cuts = np.concatenate([self._market.cuts(epoch) for epoch in self._epochs])
            fills |= dict(zip(_CUTS, cuts.T, strict=True))
        bills |= {name: fills[name].reshape(-1, len(members)).sum(axis=0) for name in _BILLS + _CUTS if name in fills}
        batteries["clipped"] = batteries["clipped"] > 0
        bills["clipped"] = np.bincount(batteries["member"][batteries["clipped"]], minlength=len(members))
        batteries["battery"] = [name for names in self._battery_names for name in names] * len(self._epochs)
        energy, price = orders.pop("energy_wh"), orders.pop("price")
        orders |= {
            "side": pd.Index(["bid", "offer"]).take((energy < 0).astype(int)),
            "energy_wh": abs(energy),
            "price": price,
        }
        (total, saved, kept, stored_value), energies = self._market.welfare()
        welfare = Welfare(total / MILLION, saved / MILLION, kept / MILLION, stored_value / MILLION, *energies)
        warn([_DARKNESS] if welfare.extra_unserved_wh else [])
        return Backtest(self._frame(orders), self._frame(fills), self._frame(batteries), self._frame(bills), welfare)

    def _frame(self, columns: dict[str, Any]) -> pd.DataFrame:
        columns = {name: values / MILLION if name in _MONEY else values for name, values in columns.items()}
        columns["member"] = pd.Index(self._setting.names).take(columns["member"])
        if "epoch" in columns:
            columns["time"] = to_times(columns["epoch"], self._setting.zone)
        return pd.DataFrame(columns)


def run(session: Session, strategies: dict[int, Strategy], batteries: dict[int, BatteryStrategy]) -> Backtest:
    """Runs a session of these members with their strategies."""
    members, ordering = list(strategies), list(strategies.values())
    operating = {agent: batteries[members[agent]] for agent in session.owners if members[agent] in batteries}
    for turn, epoch in session.turns():
        if turn == "orders":
            views = session.views(turn, epoch, session.traders(epoch)).items()
            session.clear({agent: decide(ordering[agent], view, to_orders) for agent, view in views})
        else:
            views = session.views(turn, epoch, operating).items()
            session.deliver({agent: decide(operating[agent], view, to_charges) for agent, view in views})
    return session.results()
