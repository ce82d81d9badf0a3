"""A backtest's results so far, and views that read them on demand.

Copying every history into every view would take most of a backtest's time. Results are only ever appended, so a view
has the same content whenever it is read.
"""

import dataclasses
from collections.abc import Iterable
from functools import cached_property
from random import Random
from typing import Any

from .site import Horizon, Site
from .view import MILLION, Fill, Turn, View, generator


class History:
    """The extension's results, in lists by epoch from the period's first on. Agents are positions in `sites`."""

    def __init__(self, sites: list[Site], epochs: range, length: int) -> None:
        self.sites, self._epochs, self._length = sites, epochs, length
        self.cleared: list[tuple[int | None, list[tuple[int, int]]]] = []
        self.delivered: list[list[tuple[int, int, int, int, int]]] = []
        self._settled: list[list[Fill]] = [[] for _ in sites]
        self._prices: tuple[int, dict[int, float]] | None = None

    def views(self, turn: Turn, epoch: int, horizon: Horizon, agents: Iterable[int]) -> dict[int, View]:
        views: dict[int, View] = {}
        for agent in agents:
            site = self.sites[agent]
            fields = site.fields(turn, epoch)
            fields["missed"], fields["_source"] = [], (self, agent, horizon)
            if (newest := epoch + horizon.metered - site.first_value) >= 0:
                fields["last_value"], fields["last_load"] = site.values[newest], site.loads[newest]
            views[agent] = view = object.__new__(LazyView)
            object.__setattr__(view, "__dict__", fields)
        return views

    def _shown(self, within: range, cleared: int) -> range:
        """Returns the positions of the auctions in a history that ends with the epoch `cleared`."""
        start = max(within.start, cleared + 1 - self._length)
        return range(start - self._epochs.start, max(start, min(within.stop, cleared + 1)) - self._epochs.start)

    def prices(self, cleared: int) -> dict[int, float]:
        if self._prices is None or self._prices[0] != cleared:
            prices = ((self._epochs[at], self.cleared[at][0]) for at in self._shown(self._epochs, cleared))
            self._prices = cleared, {epoch: price / MILLION for epoch, price in prices if price is not None}
        return self._prices[1].copy()

    def fills(self, agent: int, cleared: int, settled: int) -> dict[int, Fill]:
        shown, known = self._shown(self.sites[agent].trading, cleared), self._settled[agent]
        settled_count = max(settled + 1 - self._epochs.start, 0)
        for at in range(len(known), settled_count):
            (energy, payment), (_, _, imbalance, owed, _) = self.cleared[at][1][agent], self.delivered[at][agent]
            known.append(Fill(energy, payment / MILLION, imbalance, owed / MILLION))
        fills = known[shown.start : min(settled_count, shown.stop)]
        for at in shown[len(fills) :]:
            energy, payment = self.cleared[at][1][agent]
            fills.append(Fill(energy, payment / MILLION, None, None))
        return dict(enumerate(fills, self._epochs.start + shown.start))


class LazyView(View):
    """A view that builds its histories and its generator on first use. A copy is an ordinary `View`."""

    _source: tuple[History, int, Horizon]

    def __reduce__(self) -> tuple[Any, ...]:
        return View, tuple(getattr(self, field.name) for field in dataclasses.fields(View))

    @cached_property
    def values(self) -> dict[int, int]:
        history, agent, horizon = self._source
        return history.sites[agent].recent(history.sites[agent].values, self.epoch + horizon.metered)

    @cached_property
    def loads(self) -> dict[int, int]:
        history, agent, horizon = self._source
        return history.sites[agent].recent(history.sites[agent].loads, self.epoch + horizon.metered)

    @cached_property
    def unserved(self) -> dict[int, int]:
        history, agent, horizon = self._source
        return history.sites[agent].recent(history.sites[agent].unserved, self.epoch + horizon.metered)

    @cached_property
    def curtailed(self) -> dict[int, int]:
        history, agent, horizon = self._source
        return history.sites[agent].recent(history.sites[agent].curtailed, self.epoch + horizon.metered)

    @cached_property
    def fills(self) -> dict[int, Fill]:
        history, agent, horizon = self._source
        return history.fills(agent, self.epoch + horizon.cleared, self.epoch + horizon.settled)

    @cached_property
    def prices(self) -> dict[int, float]:
        history, _, horizon = self._source
        return history.prices(self.epoch + horizon.cleared)

    @cached_property
    def deliveries(self) -> dict[int, dict[str, int]]:
        history, agent, horizon = self._source
        return history.sites[agent].recent_deliveries(self.epoch + horizon.settled)

    @cached_property
    def random(self) -> Random:
        history, agent, _ = self._source
        return generator(history.sites[agent].seed, self.member, self.epoch, self.turn)

    # Unlike the properties that they override, these two can be set in advance.
    @cached_property
    def last_value(self) -> int:
        return super().last_value

    @cached_property
    def last_load(self) -> int:
        return super().last_load
