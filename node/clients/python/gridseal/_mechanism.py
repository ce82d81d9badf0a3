"""What a mechanism gets and returns in each quarter-hour."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypeAlias

import pandas as pd

from ._frames import EPOCH_SECONDS, is_frame, pandas_zone
from ._named_trades import TradeReader


class Trade(NamedTuple):
    """A firm delivery of whole watt-hours. `price` and `fee` are in the currency per kWh."""

    seller: str
    buyer: str
    energy_wh: float
    price: float
    fee: float | None = None
    """The buyer's grid fee before VAT, in place of `grid_community`."""


@dataclass(slots=True)
class Quarter:
    """A quarter-hour after batteries and agreements. Its dictionaries are by member, and a mechanism may change them.

    Energy is in watt-hours, and prices are in the currency per kWh, with VAT.
    """

    time_zone: str
    variant: str
    epoch: int
    needs: dict[str, int]
    """Only of the members who have a need."""
    surpluses: dict[str, int]
    """Only of the members who have a surplus."""
    buy: dict[str, float]
    """The supplier's price with grid fees."""
    sell: dict[str, float]
    """What the supplier pays."""
    fee: dict[str, float]
    """The grid fee on energy from members."""
    vat: dict[str, float] = field(default_factory=dict)
    """The VAT rate in `buy` and `fee`, such as 0.2. A trade's own fee is before VAT: the usual one is `fee / (1 + vat)`."""

    @property
    def time(self) -> pd.Timestamp:
        """The start, in the community's time zone."""
        return pd.Timestamp(self.epoch * EPOCH_SECONDS, unit="s", tz=self.time_zone)


Mechanism: TypeAlias = Callable[[Quarter], Any]


def adapt(
    mechanism: Mechanism, name: str, zone: str | None, warnings: list[str]
) -> tuple[Callable[..., Any], Callable[..., Any]]:
    """Returns the functions that the extension calls: for a quarter-hour's trades, and to read one by its names."""
    local_zone = pandas_zone(zone)
    reader = TradeReader(name, local_zone, warnings)

    def call(variant: str, epoch: int, *fields: Any) -> Any:
        reader.variant, reader.epoch = variant, epoch
        trades = mechanism(Quarter(local_zone, variant, epoch, *fields))
        if trades is None:
            raise TypeError("it returned None; return [] if there are no trades")
        return trades if isinstance(trades, list) or not is_frame(trades) else reader.read(trades)

    return call, reader.read
