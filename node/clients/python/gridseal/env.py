"""A community's market as a PettingZoo environment, in which members operate their batteries and place orders.

`MarketEnv` steps through a study, and shows the coming quarter-hour's load. `AgentEnv` has the views, the gate and the
imbalance of a cluster's market, so that a policy trained in it also runs in the simulator. `SingleAgentEnv` presents
either as a Gymnasium environment.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from . import _native, _replay
from ._convert import StrPath
from ._errors import StudyError, warn
from ._frames import to_epoch, to_times
from ._study import Study

try:
    from gymnasium.spaces import Box
    from pettingzoo import ParallelEnv

    from ._trading.environment import AgentEnv, Infos, Vector, as_strategy, features
    from ._trading.single_agent import SingleAgentEnv
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        "gridseal.env needs the extra `agents`: pip install gymnasium pettingzoo", name=error.name
    ) from error

__all__ = ["AgentEnv", "MarketEnv", "SingleAgentEnv", "as_strategy", "features"]

PPA_FIELDS = ("seller", "buyer", "delivery", "price", "at_most_wh")


class MarketEnv(ParallelEnv[str, Vector, ArrayLike]):
    """One step is a quarter-hour, and a reward the negative of the bill.

    A copy or an unpickled environment starts before its first episode.

    Args:
        study: The community. Its variants and sweep are ignored.
        agents: The members who act; by default all who have a battery, or all if there is a `[market]`. The others
            follow the configuration.
        episode_steps: The length of an episode, which then starts at a random midnight; by default the whole period.
        observe_ppas: Whether observations end with what the agent's agreements deliver in the coming quarter-hour.

    Attributes:
        observation_fields: By agent, the names of the numbers in an observation.
        action_fields: By agent, the names of the numbers in an action.
        ppas: By agent, the terms of its agreements.
        state_space: A `Box` for `state`.
    """

    render_mode = None

    def __init__(
        self,
        study: Study,
        agents: Sequence[str] | None = None,
        episode_steps: int | None = None,
        observe_ppas: bool = False,
    ) -> None:
        if not isinstance(study, Study):
            raise TypeError(f"expected a gridseal.Study, not {type(study).__name__}")
        self.metadata = {"name": "gridseal_market_v0", "render_modes": []}
        self._study = study
        with study._files() as files:
            self._market = _native.Market(study._source, files, agents, observe_ppas)
        warn([*dict.fromkeys(study._supplied.assumed), *self._market.warnings()])
        self._period = self._window = range(*self._market.period())
        self._episode_steps = None if episode_steps is None else self._length(episode_steps)
        self._observe_ppas, self._random = observe_ppas, np.random.default_rng()
        # The steps that begin a local day, and the first.
        self._day_starts = np.flatnonzero(np.diff(to_times(self._period, study._supplied.zone).day, prepend=0))
        self.agents = []
        self.observation_fields: dict[str, list[str]] = {}
        self.action_fields: dict[str, list[str]] = {}
        self.observation_spaces, self.action_spaces = {}, {}
        self._info_fields: dict[str, list[str]] = {}
        state: list[tuple[str, float, float]] = []
        for agent, actions, observed, settled in self._market.agents():
            self.action_fields[agent], self.action_spaces[agent] = _space(actions)
            self.observation_fields[agent], self.observation_spaces[agent] = _space(observed)
            self._info_fields[agent] = settled
            state += observed
        _, self.state_space = _space(state)
        self.possible_agents = list(self.action_fields)
        self.ppas: dict[str, list[dict[str, Any]]] = {agent: [] for agent in self.possible_agents}
        for terms in self._market.agreements():
            for party in self.ppas.keys() & terms[:2]:
                self.ppas[party].append(dict(zip(PPA_FIELDS, terms, strict=True)))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._study, self.possible_agents, self._episode_steps, self._observe_ppas)

    def observation_space(self, agent: str) -> Any:
        """A `Box` for `observation_fields`. Its bounds hold while all actions are within their spaces."""
        return self.observation_spaces[agent]

    def action_space(self, agent: str) -> Any:
        """A `Box` with the useful range of `action_fields`. Orders outside it are placed as they are."""
        return self.action_spaces[agent]

    def reset(self, seed: int | None = None, options: dict[str, Any] | None = None) -> tuple[dict[str, Vector], Infos]:
        """Starts an episode. `options` may have its `start`, a time or a step's number, and its number of `steps`.

        With a length but no start, it starts at a midnight drawn from `seed`. Nothing else is random.
        """
        if seed is not None:
            self._random = np.random.default_rng(seed)
        start, steps = (options or {}).get("start"), (options or {}).get("steps", self._episode_steps)
        length = None if steps is None else self._length(steps)
        if start is None:
            latest = len(self._period) - length if length else 0
            start = self._random.choice(self._day_starts[self._day_starts <= latest])
        first = max(to_epoch("start", start, self._period.start, self._study._supplied.zone), 0)
        window = range(first, first + length if length else self._period.stop)
        self._market.reset(window.start, window.stop)
        self._window = window
        self.agents = list(self.possible_agents)
        return _split(self._market.observe(), self.observation_fields), {agent: {} for agent in self.agents}

    def _length(self, steps: object) -> int:
        if not isinstance(steps, int | np.integer) or not 0 < steps <= len(self._period):
            raise StudyError(f"an episode can't have {steps!r} steps; expected 1 to {len(self._period)}")
        return int(steps)

    @property
    def window(self) -> tuple[pd.Timestamp, pd.Timestamp]:
        """The start and the end of the episode."""
        times = to_times([self._window.start, self._window.stop], self._study._supplied.zone)
        return times[0], times[1]

    def state(self) -> Vector:
        """All agents' observations, in the order of `possible_agents`."""
        return np.frombuffer(self._market.observe(), np.float64)

    def step(
        self, actions: Mapping[str, ArrayLike]
    ) -> tuple[dict[str, Vector], dict[str, float], dict[str, bool], dict[str, bool], Infos]:
        """Trades a quarter-hour. After a `StudyError`, nothing has changed."""
        if not self.agents:
            raise StudyError("no episode is running; call `reset`")
        for agent in actions:
            if agent not in self.action_fields:
                raise StudyError(f"{agent!r} has an action, but is no agent; see `possible_agents`")
        vectors = [self._vector(agent, actions) for agent in self.action_fields]
        settled = _split(self._market.step(np.concatenate(vectors)), self._info_fields)
        infos = {
            agent: dict(zip(fields, settled[agent].tolist(), strict=True))
            for agent, fields in self._info_fields.items()
        }
        is_finished = self._market.is_finished()
        if is_finished:
            self.agents = []
        observations = _split(self._market.observe(), self.observation_fields)
        rewards = {agent: -info["bill"] for agent, info in infos.items()}
        is_truncated = is_finished and self._window != self._period
        terminations = dict.fromkeys(infos, is_finished and not is_truncated)
        return observations, rewards, terminations, dict.fromkeys(infos, is_truncated), infos

    def _vector(self, agent: str, actions: Mapping[str, ArrayLike]) -> Vector:
        fields = self.action_fields[agent]
        try:
            vector = np.asarray(actions[agent], np.float64)
            if vector.shape == (len(fields),):
                return vector
        except (KeyError, TypeError, ValueError):
            pass
        raise StudyError(f"the action of {agent} is {actions.get(agent)!r}; expected [{', '.join(fields)}]")

    @property
    def bills(self) -> dict[str, float]:
        """Every member's bill in this episode so far."""
        return dict(self._market.bills())

    def save(self, folder: StrPath) -> Path:
        """Saves a finished episode in a new or empty folder, and returns the community file that replays it."""
        return _replay.save(self._market, self._study, Path(folder))


def _space(fields: list[tuple[str, float, float]]) -> tuple[list[str], Any]:
    names, low, high = zip(*fields, strict=True)
    return list(names), Box(np.array(low), np.array(high), dtype=np.float64)


def _split(buffer: bytearray, fields: dict[str, list[str]]) -> dict[str, Vector]:
    numbers, start, vectors = np.frombuffer(buffer, np.float64), 0, {}
    for agent, names in fields.items():
        vectors[agent] = numbers[start : start + len(names)]
        start += len(names)
    return vectors
