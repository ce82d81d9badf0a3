"""A backtest as a PettingZoo environment, and the adapter that runs a policy trained in it as a strategy."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeAlias

import numpy as np
from gymnasium.spaces import Box
from numpy.typing import ArrayLike, NDArray
from pettingzoo import ParallelEnv

from .._errors import StudyError, warn
from .._study import Config, Study
from .backtest import Backtest, Session, Setting
from .decisions import decide, to_charges, to_orders
from .view import MILLION, Turn, View, bid, offer

Vector: TypeAlias = NDArray[np.float64]
Infos: TypeAlias = dict[str, dict[str, Any]]
Observe: TypeAlias = Callable[[View], ArrayLike]


def features(view: View) -> list[float]:
    """The default observation. Energy is in kWh.

    It has whether this is a turn for the battery, the hour, the weekday, the last load, the supplier's two prices, the
    last auction's price, whether the epoch's fill is known, that fill, and the first battery's `stored`, `min_charge`
    and `max_charge`.
    """
    fill, battery = view.fills.get(view.epoch), view.battery
    time = [view.turn == "battery", view.time.hour + view.time.minute / 60, view.time.weekday()]
    prices = [view.buy_price, view.sell_price, next(reversed(view.prices.values()), 0)]
    energy = [fill.energy if fill else 0, battery.stored, battery.min_charge, battery.max_charge]
    return [*time, view.last_load / 1000, *prices, fill is not None, *(wh / 1000 for wh in energy)]


def _observation(view: View, observe: Observe, observe_ppas: bool) -> Vector:
    observation = np.asarray(observe(view), np.float64)
    if not observe_ppas:
        return observation
    delivered = sum(next(reversed(view.deliveries.values()), {}).values())
    return np.append(observation, [delivered / 1000, view.after_ppas(view.last_load) / 1000])


def _decision(action: Any, view: View, order_wh: float) -> Any:
    """Converts a vector from the action space. Anything else is taken to be a strategy's decision."""
    if not isinstance(action, np.ndarray):
        return action
    if action.shape != (3,) or not np.isfinite(action).all():
        raise ValueError(f"the action is {action!r}; expected three finite numbers: energy, price and charge")
    energy, price, charge = np.clip(action, -1, 1).tolist()
    if view.turn == "battery":
        return charge * view.battery.power
    limit = view.min_price + (price + 1) / 2 * (view.max_price - view.min_price)
    return (bid if energy > 0 else offer)(min(abs(energy) * order_wh, view.max_energy), limit)


def as_strategy(
    policy: Callable[[Vector], ArrayLike],
    *,
    observe: Observe = features,
    order_wh: float = 2500,
    observe_ppas: bool = False,
) -> Callable[[View], Any]:
    """Turns a policy from `AgentEnv` into a strategy for both orders and batteries. Pass the environment's options."""
    return lambda view: _decision(np.asarray(policy(_observation(view, observe, observe_ppas))), view, order_wh)


class AgentEnv(ParallelEnv[str, Vector, Any]):
    """The market of `agent.backtest`, one turn per step. Turns for orders alternate with turns for batteries.

    An observation is `observe(view)`, and the agent's info has the `view` itself. An action is either what a strategy
    would return, or a NumPy array of three numbers from -1 to 1: the energy to buy as a part of `order_wh`, the limit
    between the market's lowest and highest price, and the charge as a part of the first battery's power. The reward
    is the negative of an epoch's bill, and comes with that epoch's turn for batteries.

    With `observe_ppas`, an observation ends with two more numbers, in kWh: the newest known delivery of the member's
    agreements together, and what they would leave of its last load.

    The other arguments are those of `agent.backtest`. A copy starts before its first episode.
    """

    render_mode = None

    def __init__(
        self,
        study: Study | Config,
        members: str | Iterable[str] = "*",
        variant: str | None = None,
        gate: str = "15m",
        grace: str = "15m",
        lead: float = 0.5,
        history: int = 96,
        observe: Observe = features,
        order_wh: float = 2500,
        observe_ppas: bool = False,
        bid_seed: int | None = None,
    ) -> None:
        if not 0 < order_wh < np.inf:
            raise ValueError(f"order_wh is {order_wh}; expected the watt-hours of the largest order")
        self.metadata = {"name": "gridseal_agents_v0", "render_modes": []}
        self._setting = Setting(study, variant, gate, grace, lead, history)
        warn(self._setting.warnings)
        self._members, self._observe, self._order_wh = self._setting.members(members), observe, order_wh
        self.possible_agents = [self._setting.names[member] for member in self._members]
        self._observe_ppas, self._bid_seed = observe_ppas, bid_seed
        timing = (gate, grace, lead, history)
        self._arguments = (study, self.possible_agents, variant, *timing, observe, order_wh, observe_ppas, bid_seed)
        # This episode only gives the observations' shape. The user's first one has the seed 0.
        self._seed = -2
        first, _ = self.reset(options={"end": 1})
        self.observation_spaces = {name: Box(-np.inf, np.inf, seen.shape, np.float64) for name, seen in first.items()}
        self.action_spaces = {name: Box(-1, 1, (3,), np.float64) for name in first}
        self.agents = []

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self._arguments

    def observation_space(self, agent: str) -> Any:
        """An unbounded `Box` with the shape of what `observe` returns."""
        return self.observation_spaces[agent]

    def action_space(self, agent: str) -> Any:
        """A `Box` for the energy, the price and the charge."""
        return self.action_spaces[agent]

    def reset(self, seed: int | None = None, options: dict[str, Any] | None = None) -> tuple[dict[str, Vector], Infos]:
        """Starts an episode. `options` may have its `start`, `end` and `bid_seed`, and `seed` seeds `view.random`.

        Without a seed, an episode has the next after that of the previous episode.
        """
        options = options or {}
        epochs = self._setting.window(options.get("start"), options.get("end"))
        chosen = self._seed + 1 if seed is None else seed
        session = Session(self._setting, self._members, epochs, chosen, options.get("bid_seed", self._bid_seed))
        warn([] if seed is None else session.seed_warnings)
        self._epochs, self._seed, self._session = epochs, chosen, session
        self._turns: Iterator[tuple[Turn, int]] = self._session.turns()
        self.agents = list(self.possible_agents)
        return self._next_turn()

    def _next_turn(self) -> tuple[dict[str, Vector], Infos]:
        """After the last turn, the views stay the same."""
        self._turn = next(self._turns, None)
        if self._turn is None:
            self.agents = []
        else:
            self._views = self._session.views(*self._turn, range(len(self._members)))
        views = dict(zip(self.possible_agents, self._views.values(), strict=True))
        observations = {name: _observation(view, self._observe, self._observe_ppas) for name, view in views.items()}
        return observations, {name: {"view": view} for name, view in views.items()}

    def step(
        self, actions: Mapping[str, Any]
    ) -> tuple[dict[str, Vector], dict[str, float], dict[str, bool], dict[str, bool], Infos]:
        """Takes a turn, and ignores the agents that have nothing to decide. An invalid action changes nothing."""
        if not self.agents or self._turn is None:
            raise StudyError("no episode is running; call `reset`")
        names, (turn, epoch), session = self.possible_agents, self._turn, self._session
        if wrong := actions.keys() ^ set(names):
            raise StudyError(f"expected one action for each of `possible_agents`; check {sorted(wrong)[:20]}")

        def decided(agent: int, check: Callable[[Any, View], Any]) -> Any:
            return decide(
                lambda view: _decision(actions[names[agent]], view, self._order_wh), self._views[agent], check
            )

        if turn == "orders":
            session.clear({agent: decided(agent, to_orders) for agent in session.traders(epoch)})
            bills = [0] * len(names)
        else:
            bills = session.deliver({agent: decided(agent, to_charges) for agent in session.owners})
        observations, infos = self._next_turn()
        rewards = {name: -bill / MILLION for name, bill in zip(names, bills, strict=True)}
        # A learner gives a terminal state no value, which would be wrong while the meter values go on.
        is_truncated = not self.agents and self._epochs.stop < self._setting.period.stop
        terminations = dict.fromkeys(names, not self.agents and not is_truncated)
        return observations, rewards, terminations, dict.fromkeys(names, is_truncated), infos

    def results(self) -> Backtest:
        """The tables of a finished episode."""
        if self._turn is not None:
            raise StudyError("only a finished episode has results")
        return self._session.results()
