"""An environment with one agent, in Gymnasium's interface."""

from typing import Any

import gymnasium
from pettingzoo import ParallelEnv

from .._errors import StudyError
from .environment import Vector


class SingleAgentEnv(gymnasium.Env[Vector, Any]):
    """Presents an `AgentEnv` or a `MarketEnv` that has one agent as a Gymnasium environment.

    Attributes:
        parallel_env: The wrapped environment, which has the results.
    """

    def __init__(self, env: ParallelEnv[str, Vector, Any]) -> None:
        if len(env.possible_agents) != 1:
            raise StudyError(f"the environment has the agents {env.possible_agents[:20]}; expected exactly one")
        self.parallel_env, self._agent = env, env.possible_agents[0]
        self.observation_space, self.action_space = env.observation_space(self._agent), env.action_space(self._agent)

    def reset(self, *, seed: int | None = None, options: dict[str, Any] | None = None) -> tuple[Vector, dict[str, Any]]:
        """Starts an episode, with the seed and the options of the wrapped environment."""
        super().reset(seed=seed)
        observations, infos = self.parallel_env.reset(seed=seed, options=options)
        return observations[self._agent], infos[self._agent]

    def step(self, action: Any) -> tuple[Vector, float, bool, bool, dict[str, Any]]:
        """Takes a step of the wrapped environment."""
        agent = self._agent
        observations, rewards, terminations, truncations, infos = self.parallel_env.step({agent: action})
        return observations[agent], rewards[agent], terminations[agent], truncations[agent], infos[agent]
