"""A community's market as a PettingZoo environment, in which members operate their batteries and place orders."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np
from numpy.typing import ArrayLike, NDArray

from . import _native, _replay
from ._convert import StrPath
from ._errors import StudyError, warn
from ._study import Study

try:
    from gymnasium.spaces import Box
    from pettingzoo import ParallelEnv
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        "gridseal.env needs the extra `agents`: pip install gymnasium pettingzoo", name=error.name
    ) from error

__all__ = ["MarketEnv"]

Vector: TypeAlias = NDArray[np.float64]
Infos: TypeAlias = dict[str, dict[str, Any]]


class MarketEnv(ParallelEnv[str, Vector, ArrayLike]):
    """One step is a quarter-hour, one episode the period of the meter values, and a reward the negative of the bill.

    A copy or an unpickled environment starts before its first episode.

    Args:
        study: The community. Its variants and sweep are ignored.
        agents: The members who act; by default all who have a battery, or all if there is a `[market]`. The others
            follow the configuration.

    Attributes:
        observation_fields: By agent, the names of the numbers in an observation.
        action_fields: By agent, the names of the numbers in an action.
    """

    render_mode = None

    def __init__(self, study: Study, agents: Sequence[str] | None = None) -> None:
        if not isinstance(study, Study):
            raise TypeError(f"expected a gridseal.Study, not {type(study).__name__}")
        self.metadata = {"name": "gridseal_market_v0", "render_modes": []}
        self._study = study
        with study._errors():
            self._market = _native.Market(study._source, agents)
        warn(self._market.gaps())
        self.agents = []
        self.observation_fields: dict[str, list[str]] = {}
        self.action_fields: dict[str, list[str]] = {}
        self.observation_spaces, self.action_spaces = {}, {}
        self._info_fields: dict[str, list[str]] = {}
        for agent, actions, observed, settled in self._market.agents():
            names, low, high = zip(*actions, strict=True)
            self.action_fields[agent], self.observation_fields[agent] = list(names), observed
            self._info_fields[agent] = settled
            self.action_spaces[agent] = Box(np.array(low), np.array(high), dtype=np.float64)
            self.observation_spaces[agent] = Box(-np.inf, np.inf, (len(observed),), np.float64)
        self.possible_agents = list(self.action_fields)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._study, self.possible_agents)

    def observation_space(self, agent: str) -> Any:
        """A `Box` for `observation_fields`."""
        return self.observation_spaces[agent]

    def action_space(self, agent: str) -> Any:
        """A `Box` with the useful range of `action_fields`. Orders outside it are placed as they are."""
        return self.action_spaces[agent]

    def reset(self, seed: int | None = None, options: dict[str, Any] | None = None) -> tuple[dict[str, Vector], Infos]:
        """Starts an episode. The market draws no random numbers, so `seed` has no effect; nor have `options`."""
        self._market.reset()
        self.agents = list(self.possible_agents)
        return _split(self._market.observe(), self.observation_fields), {agent: {} for agent in self.agents}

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
        return observations, rewards, dict.fromkeys(infos, is_finished), dict.fromkeys(infos, False), infos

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


def _split(buffer: bytearray, fields: dict[str, list[str]]) -> dict[str, Vector]:
    numbers, start, vectors = np.frombuffer(buffer, np.float64), 0, {}
    for agent, names in fields.items():
        vectors[agent] = numbers[start : start + len(names)]
        start += len(names)
    return vectors
