"""Runs a trading strategy in a cluster's market, real or simulated.

A strategy is a function from a `View` to orders. `run` calls it before each gate, and places what it returns.
Energy is in watt-hours, prices are in the currency per kWh, and payments in the currency.
"""

import dataclasses
import logging
import math
import numbers
import os
import sys
from collections.abc import Callable, Iterable
from random import Random
from typing import Any, Literal

from . import _environment
from ._client import Client, ClientError, NoAnswer, Refused

__all__ = ["Fill", "Order", "Strategy", "View", "bid", "offer", "run"]

_log = logging.getLogger(__name__)
_MILLION = 1_000_000
_PAUSE_MS = 50
# Refusals that say nothing about the request: the node is busy or full, or the clocks have moved.
_TRANSIENT_STATUSES = (408, 429, 503, 507)
_TRANSIENT_CODES = ("expired", "beyond_horizon")


@dataclasses.dataclass(frozen=True)
class Order:
    """A divisible limit order. Its energy is rounded to watt-hours, and an order of 0 is left out."""

    side: Literal["bid", "offer"]
    energy: float
    price: float

    def __post_init__(self) -> None:
        if self.side not in ("bid", "offer"):
            raise ValueError(f"side is {self.side!r}; expected 'bid' or 'offer'")
        if not isinstance(self.energy, numbers.Real) or not 0 <= float(self.energy) < math.inf:
            raise ValueError(f"energy is {self.energy!r}; expected 0 or more watt-hours, also in an offer")
        if not isinstance(self.price, numbers.Real) or not math.isfinite(self.price):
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


@dataclasses.dataclass(frozen=True)
class View:
    """What a member knows when it orders for `epoch`. The dictionaries are by epoch, oldest first, and may have gaps.

    `values` has its net draw, negative if it fed in. `fills` has the auctions in which it took part, and `prices`
    those with any trade. `missed` lists the epochs whose gate it missed. In the simulator, `random` depends only on
    the seed, the member and the epoch, so that a fault doesn't shift later draws.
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

    @property
    def last_value(self) -> int:
        """The newest of `values`, or 0 before the first."""
        return next(reversed(self.values.values()), 0)


Strategy = Callable[[View], Iterable[Order] | Order | None]


def run(
    strategy: Strategy,
    *,
    member: str | None = None,
    market: str | None = None,
    client: Client | None = None,
    auctions: int | None = None,
    lead: float = 0.5,
    history: int = 96,
) -> None:
    """Trades for the asset `member` until the market closes, the scenario ends, or `auctions` gates have come.

    `member` and `market` default to $GRIDSEAL_MEMBER and $GRIDSEAL_MARKET, or the only market. The strategy is called
    at most once for each epoch, `lead` epochs before its gate, and sees up to `history` epochs. Missed gates are logged
    as warnings, and a terminal also shows each turn. Invalid orders raise `Refused`, and a cluster that is unreachable
    at the start raises `NoAnswer`.
    """
    member = member or os.environ.get("GRIDSEAL_MEMBER")
    if not member:
        raise ValueError("no member; set GRIDSEAL_MEMBER to its asset, or `member` in the scenario's [[program]]")
    if not 0 < lead <= 1:
        raise ValueError(f"lead is {lead}; expected more than 0 and at most 1 epoch")
    if not 1 <= history <= 1000:
        raise ValueError(f"history is {history}; expected 1 to 1000 epochs")
    if auctions is not None and auctions < 1:
        raise ValueError(f"auctions is {auctions}; expected 1 or more")
    client = client or Client()
    market = market or os.environ.get("GRIDSEAL_MARKET") or _only_market(client)
    _Agent(client, market, member, history).trade(strategy, lead, auctions or math.inf)


def _only_market(client: Client) -> str:
    markets = [str(market["marketId"]) for market in client.call("market.list")]
    if not markets:
        raise ClientError("the cluster has no market; call market.open, or start `gridseal up --market`")
    if len(markets) > 1:
        raise ClientError(f"the cluster has several markets; set GRIDSEAL_MARKET to one of {markets[:20]}")
    return markets[0]


def _encode(result: Iterable[Order] | Order | None) -> list[dict[str, Any]]:
    orders = [] if result is None else list(result) if isinstance(result, Iterable) else [result]
    if not all(isinstance(order, Order) for order in orders):
        raise TypeError(f"the strategy returned {orders!r}; expected orders from bid() and offer()")
    return [
        {"side": order.side, "energy": energy, "price": round(float(order.price) * _MILLION)}
        for order in orders
        if (energy := round(order.energy))
    ]


def _decode(row: dict[str, Any]) -> Fill:
    energy, payment = row["bought"] - row["sold"], row["payment"] / _MILLION
    if not row["sealed"]:
        return Fill(energy, payment, None, None)
    return Fill(energy, payment, row["imbalance"] * (-1 if energy < 0 else 1), row["imbalance_payment"] / _MILLION)


def _describe(view: View, orders: list[dict[str, Any]]) -> str:
    placed = ", ".join(f"{order['side']} {order['energy']} Wh at {order['price'] / _MILLION}" for order in orders)
    line = f"{view.member}, epoch {view.epoch}: {placed or 'no orders'}"
    if fill := view.fills.get(view.epoch - 1):
        line += f"; previous fill {fill.energy} Wh, payment {fill.payment:.4f}"
    return line


class _Unavailable(Exception):
    """The cluster served no attempt before the deadline."""


class _Agent:
    """One member in one market. Its times are Unix milliseconds on the cluster's clock."""

    def __init__(self, client: Client, market: str, member: str, history: int) -> None:
        self.client, self.market, self.member, self.history = client, market, member, history
        self.ids = {"marketId": market, "assetId": member}
        self.clock_offset = 0
        self.missed: list[int] = []
        # By epoch: the revision of orders that may or may not be in the book.
        self.unknown: dict[int, int] = {}
        self.metered_zeros: set[int] = set()

    def trade(self, strategy: Strategy, lead: float, auctions: float) -> None:
        state = self.client.call("market.get", marketId=self.market)
        if state["terms"] is None:
            raise ClientError(f"the market {self.market!r} is closed")
        epoch_ms = state["epoch_ms"]
        last = float(os.environ.get("GRIDSEAL_LAST_EPOCH", "inf"))
        handled: int | None = None
        while state["terms"] is not None:
            self.clock_offset = state["clock"] - _environment.now_ms()
            wake_at = self.now() + epoch_ms / 10
            if state["open"]:
                epoch, gate_at = state["open"][0]["epoch"], state["open"][0]["gate_at"]
                if handled is None:
                    handled, last = epoch - 1, min(last, epoch + auctions - 1)
                self.miss(range(handled + 1, int(min(epoch, last + 1))), "the gate passed while the agent was cut off or busy")
                if handled < epoch <= last:
                    self.sleep_until(gate_at - lead * epoch_ms)
                    self.take_turn(strategy, epoch, gate_at, state["terms"])
                handled, wake_at = max(handled, epoch), gate_at
            if handled is not None and handled >= last and not self.unknown:
                return
            self.sleep_until(wake_at + _PAUSE_MS)
            try:
                self.look_up_unknown((last + 1) * epoch_ms)
                state = self.call((last + 1) * epoch_ms, "market.get", marketId=self.market)
            except _Unavailable as error:
                _log.warning("%s ends without contact to the cluster: %s", self.member, error)
                return

    def take_turn(self, strategy: Strategy, epoch: int, gate_at: int, terms: dict[str, Any]) -> None:
        try:
            view = self.view(epoch, gate_at, terms)
        except _Unavailable as error:
            self.miss([epoch], str(error))
            return
        orders = _encode(strategy(view)) if self.now() < gate_at else []
        # With the time as their revision, a restarted agent's orders replace its earlier ones.
        revision = self.now()
        if revision >= gate_at:
            self.miss([epoch], "the gate passed before the orders were ready")
            return
        try:
            response = self.call(gate_at, "market.setOrders", **self.ids, epoch=epoch, revision=revision, orders=orders)
        except (_Unavailable, Refused) as error:
            if isinstance(error, Refused) and error.code not in ("gate_closed", "stale_revision"):
                error.add_note(
                    f"The market takes {view.min_price} to {view.max_price} per kWh, and up to {view.max_energy} Wh. "
                    f"The orders for epoch {epoch}, with prices in millionths: {orders}"
                )
                raise
            # Even after a refusal, an earlier attempt may have taken effect.
            self.unknown[epoch] = revision
            _log.warning("%s has no confirmation for epoch %d: %s", self.member, epoch, error)
        else:
            if sys.stderr and sys.stderr.isatty():
                print(_describe(view, orders), file=sys.stderr)
            if "note" in response:
                _log.warning("%s, epoch %d: %s", self.member, epoch, response["note"])

    def look_up_unknown(self, deadline: float) -> None:
        for epoch, revision in list(self.unknown.items()):
            found = self.call(deadline, "market.orders", **self.ids, epoch=epoch)
            if found["revision"] == revision:
                _log.warning("%s is bound by its unconfirmed orders for epoch %d", self.member, epoch)
            elif found["state"] == "open":
                continue
            else:
                self.miss([epoch], "the book has another revision" if found["revision"] else "its orders didn't arrive")
            del self.unknown[epoch]

    def view(self, epoch: int, deadline: int, terms: dict[str, Any]) -> View:
        clearings = self.call(deadline, "market.fills", **self.ids, limit=self.history)[::-1]
        seed = os.environ.get("GRIDSEAL_SEED")
        return View(
            member=self.member,
            epoch=epoch,
            values=self.values(epoch, deadline),
            fills={row["epoch"]: _decode(row) for row in clearings if row["revision"]},
            prices={row["epoch"]: row["price"] / _MILLION for row in clearings if row["price"] is not None},
            missed=self.missed.copy(),
            min_price=terms["min_price"] / _MILLION,
            max_price=terms["max_price"] / _MILLION,
            max_energy=terms["max_energy"],
            imbalance_buy=terms["imbalance_buy"] / _MILLION,
            imbalance_sell=terms["imbalance_sell"] / _MILLION,
            random=Random(None if seed is None else f"{seed} {self.member} {epoch}"),
        )

    def values(self, before: int, deadline: int) -> dict[int, int]:
        course = self.call(deadline, "balancing.course", assetId=self.member, before=before, limit=self.history)
        values = {row["epoch"]: row["got"] - row["gave"] for row in reversed(course) if "got" in row}
        self.metered_zeros &= values.keys()
        # The course also shows 0 if only a contract is booked, or the meters are below the member and it isn't sealed.
        for epoch in [epoch for epoch, value in values.items() if value == 0 and epoch not in self.metered_zeros]:
            journal = self.call(deadline, "balancing.journal", assetId=self.member, epoch=epoch)
            metered = [(n, row["meter"]) for n, row in enumerate(journal["statements"]) if row["kind"] == "metered"]
            if metered and all(meter == self.member or n < journal["watermark"] for n, meter in metered):
                self.metered_zeros.add(epoch)
            else:
                del values[epoch]
        return values

    def call(self, deadline: float, action: str, /, **params: Any) -> Any:
        """Repeats a call until the deadline. That is safe for orders, because their revision stays the same."""
        has_warned = False
        while True:
            try:
                return self.client.call(action, **params)
            except (NoAnswer, Refused) as error:
                if isinstance(error, Refused) and not (
                    error.status in _TRANSIENT_STATUSES or error.code in _TRANSIENT_CODES
                ):
                    raise
                if self.now() + _PAUSE_MS >= deadline:
                    raise _Unavailable(error) from error
                if not has_warned:
                    _log.warning("%s keeps trying: %s", self.member, error)
                    has_warned = True
            self.sleep_until(self.now() + _PAUSE_MS)

    def miss(self, epochs: range | list[int], why: str) -> None:
        if epochs:
            self.missed = sorted([*self.missed, *epochs[-self.history :]])[-self.history :]
            which = f"epoch {epochs[0]}" if len(epochs) == 1 else f"epochs {epochs[0]} to {epochs[-1]}"
            _log.warning("%s missed %s: %s", self.member, which, why)

    def now(self) -> int:
        return _environment.now_ms() + self.clock_offset

    def sleep_until(self, time: float) -> None:
        _environment.sleep(max(time - self.now(), 0) / 1000)
