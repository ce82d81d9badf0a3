"""What a member's views contain, which is the same in the simulator and without a cluster."""

import datetime
import math
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from .contracts import Agreement
from .view import MILLION, NO_BATTERY, Battery, Turn, terms_in_view

_EPOCH_SECONDS = 900
# A view shows an imbalance once its seal has been due for this many epochs. That leaves the cluster time to seal,
# even at a scenario's shortest `quarter_hour`.
_SEALING = Fraction(5, 4)


class Horizon(NamedTuple):
    """The newest epochs whose meter value, fill and imbalance a view shows, relative to the view's epoch."""

    metered: int
    cleared: int
    settled: int


def horizons(gate_minutes: int, grace_epochs: int, lead: float) -> dict[Turn, Horizon]:
    """Defines a view's content by epoch, so that it doesn't depend on how quickly a healthy cluster answers."""
    gate = Fraction(gate_minutes, 15)

    def at(time: Fraction) -> Horizon:
        return Horizon(math.floor(time) - 1, math.floor(time + gate), math.floor(time - _SEALING) - 1 - grace_epochs)

    return {"orders": at(-gate - Fraction(str(lead))), "battery": at(Fraction(0))}


class Site:
    """What a member knows without the network: the time, its tariff, its agreements, its meter and its batteries."""

    def __init__(self, own: dict[str, Any], by_epoch: dict[int, dict[str, Any]], seed: object, history: int) -> None:
        self.member: str = own["asset"]
        self.trading = range(*own["trading"])
        self.has_agreements: bool = own["has_agreements"]
        # The net draw with and without the batteries, in each epoch from `first_value` on.
        self.values: list[int] = [net for net, _ in own["past"]]
        self.loads: list[int] = [load for _, load in own["past"]]
        # What the lines cut in the same epochs. Without lines, these stay empty.
        self.has_lines: bool = own["past_cuts"] is not None
        self.unserved: list[int] = []
        self.curtailed: list[int] = []
        self.add_cuts(own["past_cuts"] or ())
        self.first_value = min(by_epoch) - len(self.values)
        self.limits = {
            battery["name"]: (battery["capacity"], battery["power"], battery["efficiency"] / MILLION)
            for battery in own["batteries"]
        }
        self.seed, self._by_epoch, self._history = seed, by_epoch, history
        self._batteries: dict[str, Battery] = {}
        self._battery = NO_BATTERY
        self._agreements = [Agreement(described, self.member) for described in own["ppas"]]
        self._deliveries: dict[int, dict[str, int]] = {}
        self._delivering = [one for one in self._agreements if one.contract]
        for epoch, row in enumerate(zip(*(one.past for one in self._delivering), strict=True), self.first_value):
            self._record(epoch, (one.sign * energy for one, energy in zip(self._delivering, row, strict=True)))

    def _record(self, epoch: int, received: Iterable[int]) -> None:
        pairs = zip(self._delivering, received, strict=True)
        self._deliveries[epoch] = {one.name: energy for one, energy in pairs if epoch in one.epochs}

    def set_deliveries(self, epoch: int, delivered: Sequence[int]) -> None:
        """Records an epoch of a backtest, given what each of the community's agreements delivered."""
        self._record(epoch, (one.sign * delivered[one.index] for one in self._delivering))

    def set_sealed_deliveries(self, epoch: int, received: Mapping[str, int]) -> None:
        """Records an epoch of a cluster, given what the member received by contract id."""
        by_contract = {contract.rpartition(" / ")[2]: energy for contract, energy in received.items()}
        self._record(epoch, (by_contract.get(one.contract, 0) for one in self._delivering))

    def recent_deliveries(self, settled: int) -> dict[int, dict[str, int]]:
        """Returns the history of deliveries up to the epoch `settled`."""
        shown = range(settled + 1 - self._history, settled + 1) if self._deliveries else ()
        return {at: self._deliveries[at].copy() for at in shown if self._deliveries.get(at)}

    def add_cuts(self, cuts: Iterable[Sequence[int]]) -> None:
        """Records the unserved and the curtailed energy of the next epochs."""
        for unserved, curtailed in cuts:
            self.unserved.append(unserved)
            self.curtailed.append(curtailed)

    def set_batteries(self, states: Iterable[Sequence[Any]]) -> None:
        for (name, limits), state in zip(self.limits.items(), states, strict=True):
            self._batteries[name] = Battery(*limits, *state)
        self._battery = next(iter(self._batteries.values()), NO_BATTERY)

    def fields(self, turn: Turn, epoch: int) -> dict[str, Any]:
        """Returns the fields of a view, except for its histories and its generator."""
        fields = self._by_epoch[epoch].copy()
        fields["member"], fields["turn"] = self.member, turn
        fields["batteries"], fields["battery"] = self._batteries.copy(), self._battery
        fields["ppas"] = {one.name: one.terms(epoch) for one in self._agreements if epoch in one.epochs}
        return fields

    def recent(self, series: list[int], metered: int) -> dict[int, int]:
        """Returns the history of a series like `values`, up to the epoch `metered`."""
        stop = max(metered + 1 - self.first_value, 0)
        start = max(stop - self._history, 0)
        return dict(enumerate(series[start:stop], self.first_value + start))


def sites_of(description: dict[str, Any], seed: object, history: int) -> list[Site]:
    """Returns the sites in a description from the simulator or the extension."""
    epochs, terms = range(*description["epochs"]), terms_in_view(description["terms"])
    times = [
        datetime.datetime.fromtimestamp(epoch * _EPOCH_SECONDS, datetime.timezone(datetime.timedelta(seconds=offset)))
        for epoch, offset in zip(epochs, description["utc_offsets"], strict=True)
    ]

    def fields(epoch: int, time: datetime.datetime, prices: list[int]) -> dict[str, Any]:
        buy, sell, fee = (price / MILLION for price in prices)
        return terms | {"epoch": epoch, "time": time, "buy_price": buy, "sell_price": sell, "grid_fee": fee}

    tariffs = {
        tariff: {row[0]: fields(*row) for row in zip(epochs, times, description["tariffs"][tariff], strict=True)}
        for tariff in {own["tariff"] for own in description["members"]}
    }
    return [Site(own, tariffs[own["tariff"]], seed, history) for own in description["members"]]
