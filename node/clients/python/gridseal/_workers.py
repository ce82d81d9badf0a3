"""Long-lived `gridseal call --pipe` processes. Each keeps its connections, and makes one call at a time.

Idle workers are kept here and not in their client, so that a client can be pickled, and shared between threads. The list needs no
lock: the thread that removes a worker from it owns that worker.
"""

import atexit
import contextlib
import json
import logging
import os
import select
import subprocess
from typing import Any, NamedTuple

# Each worker is a process and three file descriptors. The least recently used ones are stopped.
_MAX_IDLE = 64
REFUSED = 1
USAGE = 2
NO_ANSWER = 3
# The calls on which a node may work for minutes, and the seconds between the notices that it still does.
_LONG_READS = ("balancing.bill", "balancing.diagnosis")
_NOTICE_S = 15.0


class Settings(NamedTuple):
    """What a worker is started with. It serves only calls with equal settings."""

    owner: str
    command: tuple[str, ...]
    key: str
    token: str
    key_version: tuple[int, int] | None


def file_version(path: str) -> tuple[int, int] | None:
    """A value that changes when the file is replaced or rewritten. A worker reads its key file only once."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns


class Result(NamedTuple):
    """The outcome of a call, as `gridseal call` reports it. `status` is 0 if there was no response."""

    exit_code: int
    message: str
    status: int = 0
    body: Any = None


class _Worker:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        # Other users can see a process's arguments, but not its environment.
        environment = os.environ | {"GRIDSEAL_KEY": settings.key, "GRIDSEAL_TOKEN": settings.token}
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(settings.command, env=environment, stdin=pipe, stdout=pipe, stderr=pipe)

    def exchange(self, action: str, request: bytes) -> Result:
        process = self.process
        assert process.stdin and process.stdout and process.stderr
        # A process that rejects its settings exits without reading.
        with contextlib.suppress(BrokenPipeError):
            process.stdin.write(request)
            process.stdin.flush()

        if action in _LONG_READS:
            _wait_with_notices(process.stdout.fileno(), action)

        line = process.stdout.readline()
        if line.endswith(b"\n"):
            return Result(**json.loads(line))
        message = process.stderr.read().decode(errors="replace").strip().removeprefix("gridseal: ")
        code = process.wait()
        if code in (REFUSED, USAGE):
            return Result(code, message)
        # A process that was killed may have sent the write.
        ending = f"signal {-code}" if code < 0 else f"exit code {code}"
        return Result(NO_ANSWER, message or f"gridseal ended with {ending}")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        self.close_pipes()

    def close_pipes(self) -> None:
        for pipe in filter(None, (self.process.stdin, self.process.stdout, self.process.stderr)):
            with contextlib.suppress(BrokenPipeError):
                pipe.close()


def _wait_with_notices(pipe: int, action: str) -> None:
    """Waits until the pipe has data or is closed."""
    poller = select.poll()
    poller.register(pipe, select.POLLIN)

    waited = 0.0
    while not poller.poll(_NOTICE_S * 1000):
        waited += _NOTICE_S
        logging.getLogger("gridseal").warning("Still waiting for %s, after %.0f s", action, waited)


_idle: list[_Worker] = []


def call(settings: Settings, action: str, idempotency_key: str, body: str) -> Result:
    """Makes a call in an idle worker, or in a new one. `body` is JSON on one line."""
    header = json.dumps({"action": action, "idempotency_key": idempotency_key})
    worker = _take(settings) or _Worker(settings)
    try:
        result = worker.exchange(action, f"{header}\n{body}\n".encode())
    except BaseException:
        # After an interrupt, the next call would read this one's response.
        worker.stop()
        raise
    if result.status in (0, 401):
        # The cluster may have been replaced, which only a new process notices.
        worker.stop()
    else:
        _idle.append(worker)
        for oldest in filter(_claim, _idle[:-_MAX_IDLE]):
            oldest.stop()
    return result


def stop(owner: str | None = None) -> None:
    """Stops the idle workers of one client, or of all."""
    for worker in _idle.copy():
        if owner in (None, worker.settings.owner) and _claim(worker):
            worker.stop()


def _take(settings: Settings) -> _Worker | None:
    for worker in _idle[::-1]:
        if worker.settings == settings and _claim(worker):
            if worker.process.poll() is None:
                return worker
            worker.close_pipes()
    return None


def _claim(worker: _Worker) -> bool:
    try:
        _idle.remove(worker)
    except ValueError:
        return False
    return True


def _disown() -> None:
    """Leaves the workers to the parent of a forked process."""
    while _idle:
        worker = _idle.pop()
        worker.close_pipes()
        # Finding no such child, `subprocess` forgets the process.
        worker.process.poll()


atexit.register(stop)
os.register_at_fork(after_in_child=_disown)
