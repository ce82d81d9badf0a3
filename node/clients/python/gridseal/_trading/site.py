"""Builds a member's views, in the same way in the simulator and without a cluster."""

import datetime
import math
from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from .view import MILLION, NO_BATTERY, Battery, Fill, SeededView, Turn, View, terms_in_view

_EPOCH_SECONDS = 900
# A view shows an imbalance once its seal has been due for this many epochs. The leader looks for due epochs every two
# seconds, which is a whole epoch at a scenario's shortest `quarter_hour`.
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
    """What a member knows without the network: the time, its tariff, its meter and its batteries."""

    def __init__(self, own: dict[str, Any], by_epoch: dict[int, dict[str, Any]], seed: object, history: int) -> None:
        self.member: str = own["asset"]
        self.trading = range(*own["trading"])
        self.has_agreements: bool = own["has_agreements"]
        # By epoch: the net draw, with and without the batteries.
        self.readings: dict[int, Sequence[int]] = dict(enumerate(own["past"], min(by_epoch) - len(own["past"])))
        self.limits = {
            battery["name"]: (battery["capacity"], battery["power"], battery["efficiency"] / MILLION)
            for battery in own["batteries"]
        }
        self._by_epoch, self._seed, self._history = by_epoch, seed, history
        self._batteries: dict[str, Battery] = {}
        self._battery = NO_BATTERY
        self._values: dict[int, int] = {}
        self._loads: dict[int, int] = {}
        self._next_value = min(by_epoch) - len(own["past"])

    def set_batteries(self, states: Iterable[Sequence[Any]]) -> None:
        for (name, limits), state in zip(self.limits.items(), states, strict=True):
            self._batteries[name] = Battery(*limits, *state)
        self._battery = next(iter(self._batteries.values()), NO_BATTERY)

    def view(
        self, turn: Turn, epoch: int, metered: int, fills: dict[int, Fill], prices: dict[int, float], missed: list[int]
    ) -> View:
        """Returns a view with the meter values up to the epoch `metered`. It takes over the other arguments."""
        values, loads = self._values, self._loads
        while (due := self._next_value) <= metered and due in self.readings:
            values[due], loads[due] = self.readings[due]
            if len(values) > self._history:
                del values[due - self._history], loads[due - self._history]
            self._next_value += 1
        fields = self._by_epoch[epoch].copy()
        fields["member"], fields["turn"], fields["_seed"] = self.member, turn, self._seed
        fields["values"], fields["loads"] = values.copy(), loads.copy()
        fields["fills"], fields["prices"], fields["missed"] = fills, prices, missed
        fields["batteries"], fields["battery"] = self._batteries.copy(), self._battery
        # A frozen dataclass's constructor would take longer than the rest of a turn.
        view = object.__new__(SeededView)
        object.__setattr__(view, "__dict__", fields)
        return view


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
