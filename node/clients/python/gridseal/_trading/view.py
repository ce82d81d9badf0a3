"""What a strategy sees, and what it returns."""

import dataclasses
import datetime
import math
import numbers
from collections.abc import Callable, Iterable, Mapping
from random import Random
from typing import Any, Literal, NamedTuple, TypeAlias

MILLION = 1_000_000
Turn: TypeAlias = Literal["orders", "battery"]

# The built-in types come first because checking an abstract class is slow.
_REAL = (float, int, numbers.Real)
_UNIX_EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)


@dataclasses.dataclass(frozen=True)
class Order:
    """A divisible limit order. Its energy is rounded to watt-hours, and an order of 0 is left out."""

    side: Literal["bid", "offer"]
    energy: float
    price: float

    def __post_init__(self) -> None:
        if self.side not in ("bid", "offer"):
            raise ValueError(f"side is {self.side!r}; expected 'bid' or 'offer'")
        if not isinstance(self.energy, _REAL) or not 0 <= float(self.energy) < math.inf:
            raise ValueError(f"energy is {self.energy!r}; expected 0 or more watt-hours, also in an offer")
        if not isinstance(self.price, _REAL) or not math.isfinite(self.price):
            raise ValueError(f"price is {self.price!r}; expected the currency per kWh, such as 0.25")


def bid(energy: float, price: float) -> Order:
    """An order to buy up to `energy`, at `price` or less."""
    return Order("bid", energy, price)


def offer(energy: float, price: float) -> Order:
    """An order to sell up to `energy`, at `price` or more."""
    return Order("offer", energy, price)


@dataclasses.dataclass(frozen=True)
class Fill:
    """A member's result in one auction. Energy that it sold and money that it receives are negative.

    `imbalance` is the part of `energy` that its meter doesn't back. It is None until the epoch is sealed.
    """

    energy: int
    payment: float
    imbalance: int | None
    imbalance_payment: float | None


class Battery(NamedTuple):
    """A battery or a car, before the next epoch for which nothing has been decided. Energy is in watt-hours.

    `power` is the most energy at its terminals in one epoch, and `efficiency` applies in each direction. In that next
    epoch it can charge from `min_charge`, which is negative if it can discharge, to `max_charge`.
    """

    capacity: int
    power: int
    efficiency: float
    stored: int
    min_charge: int
    max_charge: int
    plugged_in: bool


NO_BATTERY = Battery(0, 0, 1.0, 0, 0, 0, False)


class Ppa(NamedTuple):
    """The terms of a power purchase agreement in one epoch. It is served before the market.

    `delivery` is "matched", "as_available", "firm" or "cfd". It delivers up to `at_most` watt-hours, and up to `share`
    of the seller's production. Either is None if there is no such limit.
    """

    seller: str
    buyer: str
    delivery: str
    price: float
    at_most: int | None
    share: float | None


def _most_delivered(ppa: Ppa, is_buyer: bool, load: float) -> float:
    """Returns the limit that the terms and one party's own net draw put on a delivery."""
    if ppa.delivery == "cfd":
        return 0
    cap = math.inf if ppa.at_most is None else ppa.at_most
    if ppa.delivery == "firm" or (ppa.delivery == "as_available" and is_buyer):
        return cap
    return min(cap, max(load if is_buyer else -load, 0))


@dataclasses.dataclass(frozen=True)
class View:
    """What a member knows when it decides for `epoch`. Histories are by epoch, oldest first, and may have gaps.

    `values` has its net draw, negative if it fed in. `fills` has the auctions in which it took part, and `prices`
    those with any trade. `missed` lists the epochs whose gate it missed. In the simulator, `random` depends only on
    the seed, the member and the epoch, so that a fault doesn't shift later draws.

    `time` is the local start of `epoch`. `buy_price` and `sell_price` are the supplier's at that time, and `grid_fee`
    is due on energy from the market. `loads` is like `values`, but without the batteries. `battery` is the first of
    `batteries`, or one without capacity. A real cluster knows neither tariffs nor batteries, so the supplier's prices
    are the market's limits there, and `loads` equals `values`.

    `ppas` has the member's agreements that are valid in `epoch`, by name. `deliveries` has what each agreement
    delivered to it in the epochs that are sealed, negative if it sold.

    In a community with lines, `unserved` and `curtailed` have what the member lost in the epochs of `values`, which
    like `loads` show what was left after those cuts.
    """

    member: str
    epoch: int
    values: dict[int, int]
    fills: dict[int, Fill]
    prices: dict[int, float]
    missed: list[int]
    min_price: float
    max_price: float
    max_energy: int
    imbalance_buy: float
    imbalance_sell: float
    random: Random
    turn: Turn = "orders"
    time: datetime.datetime = _UNIX_EPOCH
    buy_price: float = 0.0
    sell_price: float = 0.0
    grid_fee: float = 0.0
    loads: dict[int, int] = dataclasses.field(default_factory=dict)
    batteries: dict[str, Battery] = dataclasses.field(default_factory=dict)
    battery: Battery = NO_BATTERY
    ppas: dict[str, Ppa] = dataclasses.field(default_factory=dict)
    deliveries: dict[int, dict[str, int]] = dataclasses.field(default_factory=dict)
    unserved: dict[int, int] = dataclasses.field(default_factory=dict)
    curtailed: dict[int, int] = dataclasses.field(default_factory=dict)

    @property
    def last_value(self) -> int:
        """The newest of `values`, or 0 before the first."""
        return next(reversed(self.values.values()), 0)

    @property
    def last_load(self) -> int:
        """The newest of `loads`, or 0 before the first."""
        return next(reversed(self.loads.values()), 0)

    def after_ppas(self, load: float) -> float:
        """What the agreements would leave for the market if the meter showed the net draw `load` in `epoch`.

        The other parties' meters are unknown. An agreement whose newest delivery was less than its terms and this
        member's meter allowed is expected to deliver no more than that again, and any other as much as they allow.
        """
        if not self.ppas:
            return load
        newest = max(self.deliveries, default=self.epoch)
        delivered, earlier_load = self.deliveries.get(newest, {}), self.values.get(newest, self.last_value)
        # Firm agreements are served first.
        for name, ppa in sorted(self.ppas.items(), key=lambda item: item[1].delivery != "firm"):
            is_buyer = ppa.buyer == self.member
            energy = _most_delivered(ppa, is_buyer, load)
            if name in delivered:
                if abs(delivered[name]) < _most_delivered(ppa, is_buyer, earlier_load):
                    energy = min(energy, abs(delivered[name]))
                earlier_load -= delivered[name]
            if energy < math.inf:
                load -= energy if is_buyer else -energy
        return load


Strategy = Callable[[View], Iterable[Order] | Order | None]
BatteryStrategy = Callable[[View], Mapping[str, float | None] | float | None]


class _ComparableRandom(Random):
    """Equal to a generator that would draw the same numbers, so that views with the same content are equal."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Random) and self.getstate() == other.getstate()

    def __hash__(self) -> int:
        # The state changes with every draw.
        return 0


def generator(seed: object, member: str, epoch: int, turn: Turn) -> Random:
    """Returns the generator for one decision. Without a seed it is unpredictable."""
    suffix = " battery" if turn == "battery" else ""
    return _ComparableRandom(None if seed is None else f"{seed} {member} {epoch}{suffix}")


def terms_in_view(terms: Mapping[str, Any]) -> dict[str, Any]:
    """Converts a market's terms to the fields of a view."""
    prices = ("min_price", "max_price", "imbalance_buy", "imbalance_sell")
    return {name: terms[name] / MILLION for name in prices} | {"max_energy": terms["max_energy"]}


def check_options(lead: float, history: int) -> None:
    if not 0 < lead <= 1:
        raise ValueError(f"lead is {lead}; expected more than 0 and at most 1 epoch")
    if not 1 <= history <= 1000:
        raise ValueError(f"history is {history}; expected 1 to 1000 epochs")
