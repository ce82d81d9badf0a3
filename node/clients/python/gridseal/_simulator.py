"""Runs the program `gridseal-sim`."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from ._errors import StudyError
from ._scenario import Prepared

PROGRAM = "gridseal-sim"
# With these exit codes, a run has passed or failed, and its result is on standard output.
VERDICTS = (0, 1)
# The exit code for invalid input.
REFUSED = 2
# The leader of the simulator's process group. Its input closes when Python dies, even by SIGKILL. It then ends the group,
# and removes the temporary folder.
GUARD = 'trap "" HUP INT TERM; read _; kill -s TERM 0; rm -rf -- "$1"; kill -s KILL 0'


def run(command: str, scenario: Prepared, options: list[str], temporary: Path) -> tuple[dict[str, Any], list[str]]:
    """Returns the JSON object and the warnings of a command. It keeps its own temporary files in `temporary`."""
    arguments = [_find_program(), command, "--json", "--json-errors", *options, "--", scenario.argument]
    # A notebook's environment is often not activated, and an agent's `python3` must have this package.
    path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
    environment = os.environ | {"PATH": path, "TMPDIR": str(temporary)}

    # With standard output in a file, only one pipe can fill up.
    output = temporary / "output.json"
    progress = ""
    with _guarded_group(temporary) as group, output.open("wb") as stdout:
        process = subprocess.Popen(
            arguments,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            env=environment,
            encoding="utf-8",
            errors="replace",
            process_group=group,
        )
        with process:
            try:
                for line in map(scenario.explain, process.stderr or ()):
                    print(line, end="", file=sys.stderr, flush=True)
                    progress += line
                process.wait()
            except BaseException:
                _kill(group)
                process.wait()
                raise

    last_line = output.read_text(encoding="utf-8").rstrip().rpartition("\n")[2]
    if process.returncode in VERDICTS and last_line:
        result = json.loads(last_line)
        return result, [*scenario.warnings, *result.get("warnings", [])]
    if process.returncode != REFUSED:
        raise StudyError(f"{PROGRAM} ended with status {process.returncode} and no result")

    if last_line:
        refusal = json.loads(last_line)
        raise StudyError(scenario.explain(refusal.get("error", progress), refusal.get("places")))
    # An invalid option ends the program before it knows of `--json-errors`, and before any progress.
    raise StudyError(progress.removeprefix("error: ").partition("\n\n")[0].strip())


@contextmanager
def _guarded_group(temporary: Path) -> Iterator[int]:
    """Yields a process group in which a sweep and its runs stop with one signal, and which doesn't outlive Python."""
    command = ["/bin/sh", "-c", GUARD, "gridseal-guard", str(temporary)]
    silent = subprocess.DEVNULL
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=silent, stderr=silent, process_group=0) as guard:
        try:
            yield guard.pid
        finally:
            # The guard must be gone before its input closes, because the results in the folder are still needed.
            _kill(guard.pid)
            guard.wait()


def _kill(group: int) -> None:
    # macOS refuses a signal to a group that has only zombies.
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal.SIGKILL)


def _find_program() -> str:
    """The program that was installed with this package, or else the one on the PATH."""
    found = shutil.which(PROGRAM, path=sysconfig.get_path("scripts")) or shutil.which(PROGRAM)
    if found is None:
        raise StudyError(f"the program {PROGRAM} is not on the PATH; it is installed with the package's wheel")
    return found
