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

    @property
    def last_value(self) -> int:
        """The newest of `values`, or 0 before the first."""
        return next(reversed(self.values.values()), 0)

    @property
    def last_load(self) -> int:
        """The newest of `loads`, or 0 before the first."""
        return next(reversed(self.loads.values()), 0)


Strategy = Callable[[View], Iterable[Order] | Order | None]
BatteryStrategy = Callable[[View], Mapping[str, float | None] | float | None]


def generator(seed: object, member: str, epoch: int, turn: Turn) -> Random:
    """Returns the generator for one decision. Without a seed it is unpredictable."""
    return Random(None if seed is None else f"{seed} {member} {epoch}{' battery' if turn == 'battery' else ''}")


def terms_in_view(terms: Mapping[str, Any]) -> dict[str, Any]:
    """Converts a market's terms to the fields of a view."""
    prices = ("min_price", "max_price", "imbalance_buy", "imbalance_sell")
    return {name: terms[name] / MILLION for name in prices} | {"max_energy": terms["max_energy"]}


def check_options(lead: float, history: int) -> None:
    if not 0 < lead <= 1:
        raise ValueError(f"lead is {lead}; expected more than 0 and at most 1 epoch")
    if not 1 <= history <= 1000:
        raise ValueError(f"history is {history}; expected 1 to 1000 epochs")
