"""A trader's clock and its connection to the cluster.

Traders are coroutines, so that one thread serves many members in a reproducible order. They don't use `asyncio`, whose
timers run in real time.
"""

import heapq
import itertools
import json
import math
import types
from collections.abc import Coroutine, Generator, Iterable
from typing import Any, NamedTuple, Protocol, TypeAlias

from .. import _environment
from .._client import Client, NoAnswer, refusal

Task: TypeAlias = Coroutine[Any, Any, None]

_NEVER = 2**63


class Link(Protocol):
    """Times are Unix milliseconds on the member's own clock."""

    def now(self) -> int: ...

    async def sleep_until(self, time: float) -> None: ...

    async def call(self, action: str, params: dict[str, Any]) -> Any: ...


class ClientLink:
    """Calls through a `Client`. It blocks, so it serves a single task."""

    def __init__(self, client: Client) -> None:
        self.client = client

    def now(self) -> int:
        return _environment.now_ms()

    async def sleep_until(self, time: float) -> None:
        _environment.sleep(max(time - self.now(), 0) / 1000)

    async def call(self, action: str, params: dict[str, Any]) -> Any:
        return self.client.call(action, **params)

    @staticmethod
    def run(task: Task) -> None:
        """Runs a task to its end, which takes one step since nothing suspends it."""
        next(task.__await__(), None)


class _Call(NamedTuple):
    channel: int
    node: str
    action: str
    params: dict[str, Any]


@types.coroutine
def _wait_for(event: _Call | int) -> Generator[_Call | int, Any, Any]:
    return (yield event)


class Exchange:
    """Runs tasks in the simulator's virtual time, and overlaps their calls through `POST /sim/exchange`."""

    def __init__(self) -> None:
        self.now = _environment.now_ms()
        self._timers: list[tuple[int, int, Task]] = []
        self._order = itertools.count()
        # By channel: the tasks that await its response.
        self._waiting: dict[int, list[Task]] = {}
        # Members that ask the same node the same thing at the same moment share the request.
        self._unsent: dict[tuple[str, str, str], _Call] = {}

    async def sleep_until(self, time: float) -> None:
        if time > self.now:
            await _wait_for(math.ceil(time))

    def run(self, tasks: Iterable[Task]) -> None:
        """Returns when all tasks have ended, or raises the first error."""
        for task in tasks:
            self._resume(task, None)
        while self._timers or self._waiting:
            calls = [{"channel": c.channel, "action": c.action, "params": c.params} for c in self._unsent.values()]
            self._unsent.clear()
            until = self._timers[0][0] if self._timers else _NEVER
            answer = _environment.post("/sim/exchange", {"calls": calls, "until": until})
            self.now = answer["now"]
            for result in answer["results"]:
                response = result["status"], json.loads(result["body"] or "null")
                for task in self._waiting.pop(result["channel"]):
                    self._resume(task, response)
            while self._timers and self._timers[0][0] <= self.now:
                self._resume(heapq.heappop(self._timers)[2], None)

    def _resume(self, task: Task, value: object) -> None:
        try:
            event = task.send(value)
        except StopIteration:
            return
        if isinstance(event, _Call):
            call = self._unsent.setdefault((event.node, event.action, repr(event.params)), event)
            self._waiting.setdefault(call.channel, []).append(task)
        else:
            heapq.heappush(self._timers, (event, next(self._order), task))


class Channel(NamedTuple):
    """One of the exchange's connections to a member's node."""

    exchange: Exchange
    number: int
    node: str

    def now(self) -> int:
        return self.exchange.now

    async def sleep_until(self, time: float) -> None:
        await self.exchange.sleep_until(time)

    async def call(self, action: str, params: dict[str, Any]) -> Any:
        status, body = await _wait_for(_Call(self.number, self.node, action, params))
        if status == 200:
            return body
        if status is None:
            raise NoAnswer(f"node {self.node} didn't answer {action}")
        message = f"node {self.node} answered {action} with {status}: {body['error']['message']}"
        raise NoAnswer(message) if status >= 500 else refusal(message, status, body)
