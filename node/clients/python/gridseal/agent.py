"""Runs a trading strategy in a cluster's market, real or simulated, or without a cluster.

A strategy is a function from a `View` to orders. `run` calls it before each gate, and places what it returns. A second
function may operate the member's batteries. `backtest` gives the results of a fault-free simulated run in one call.
Energy is in watt-hours, prices are in the currency per kWh, and payments in the currency.
"""

from __future__ import annotations

import contextlib
import logging
import math
import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from . import _environment
from ._client import Client, ClientError
from ._errors import warn
from ._trading import simulated
from ._trading.links import ClientLink
from ._trading.trader import Notes, Settings, Trader
from ._trading.view import Battery, BatteryStrategy, Fill, Order, Ppa, Strategy, View, bid, check_options, offer

if TYPE_CHECKING:
    from ._study import Config, Study
    from ._trading.backtest import Backtest

__all__ = ["Battery", "BatteryStrategy", "Fill", "Order", "Ppa", "Strategy", "View", "backtest", "bid", "offer", "run"]


class _Default(int):
    """A default value that can be told from the same number as an argument."""


_NO_SEED = _Default(0)


def run(
    strategy: Strategy,
    *,
    battery: BatteryStrategy | None = None,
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

    In the simulator it acts for all members of its `[[program]]`, and calls `battery` at the start of each epoch for
    those that have one. That function returns the watt-hours to charge, or to discharge if negative. With `battery` or
    several members, the simulator's own connections take the place of `client`. A real cluster only takes orders.
    """
    check_options(lead, history)
    for function in [strategy] if battery is None else [strategy, battery]:
        if not callable(function):
            raise TypeError(f"a strategy is {function!r}; expected one function, which may look at `view.member`")
    if auctions is not None and auctions < 1:
        raise ValueError(f"auctions is {auctions}; expected 1 or more")
    market = market or os.environ.get("GRIDSEAL_MARKET")
    notes = Notes(is_live=not _environment.is_simulated())
    if market and simulated.has_members():
        settings = Settings(strategy, market, auctions or math.inf, lead, history, notes)
        with contextlib.closing(notes):
            simulated.run(settings, battery, member or None, client)
        return
    member = member or os.environ.get("GRIDSEAL_MEMBER")
    if not member:
        raise ValueError("no member; set GRIDSEAL_MEMBER to its asset, or `member` in the scenario's [[program]]")
    if battery is not None:
        logging.getLogger(__name__).warning("%s only places orders; `battery` needs a scenario or a backtest", member)
    client = client or Client()
    settings = Settings(strategy, market or _only_market(client), auctions or math.inf, lead, history, notes)
    with contextlib.closing(notes):
        ClientLink.run(Trader(ClientLink(client), settings, member).trade())


def backtest(
    study: Study | Config,
    strategy: Strategy | Mapping[str, Strategy],
    *,
    battery: BatteryStrategy | Mapping[str, BatteryStrategy] | None = None,
    members: str | Iterable[str] = "*",
    variant: str | None = None,
    start: Any = None,
    end: Any = None,
    seed: int = _NO_SEED,
    bid_seed: int | None = None,
    gate: str = "15m",
    grace: str = "15m",
    lead: float = 0.5,
    history: int = 96,
) -> Backtest:
    """Runs strategies without a cluster, and returns `orders`, `fills`, `batteries`, `bills` and the `welfare`.

    They equal those of a fault-free scenario with the same `variant`, seeds, `gate` and `grace`, in which `run` has
    the same `lead` and `history`.

    Args:
        study: A `Study`, or the configuration of one.
        strategy: Places the orders. A dictionary assigns strategies to members' names or patterns.
        battery: Operates the agents' batteries, and may be such a dictionary too.
        members: The names or patterns of the agents. The other members bid as the variant says.
        start: A local time, or the number of a quarter-hour in the meter values; by default their start.
        end: The end of the last quarter-hour, likewise.
        seed: Seeds `view.random`.
        bid_seed: Replaces the seed in the variant's `bids = { random = SEED }`, which the other members draw from.
    """
    # Agents in a cluster don't need pandas.
    from ._trading import backtest as offline

    setting = offline.Setting(study, variant, gate, grace, lead, history)
    warn(setting.warnings)
    strategies: dict[int, Strategy] = setting.assign(strategy, setting.members(members))
    if not strategies:
        raise ValueError("`strategy` is empty; expected a function, or functions by members' names or patterns")
    batteries: dict[int, BatteryStrategy] = {} if battery is None else setting.assign(battery, strategies)
    session = offline.Session(setting, list(strategies), setting.window(start, end), seed, bid_seed)
    warn([] if seed is _NO_SEED else session.seed_warnings)
    return offline.run(session, strategies, batteries)


def _only_market(client: Client) -> str:
    markets = [str(market["marketId"]) for market in client.call("market.list")]
    if not markets:
        raise ClientError("the cluster has no market; call market.open, or start `gridseal up --market`")
    if len(markets) > 1:
        raise ClientError(f"the cluster has several markets; set GRIDSEAL_MARKET to one of {markets[:20]}")
    return markets[0]
