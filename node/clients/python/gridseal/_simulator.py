"""Runs the program `gridseal-sim`."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import sysconfig
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ._errors import StudyError
from ._scenario import Prepared

PROGRAM = "gridseal-sim"
# The program labels its errors and warnings on standard error. All other lines there are progress.
ERROR_LABELS = (f"{PROGRAM}: ", "error: ")
WARNING_LABEL = "warning: "
# With these exit codes, a run has passed or failed, and its result is on standard output.
VERDICTS = (0, 1)


@dataclass
class Messages:
    """What the program wrote to standard error, apart from its progress."""

    warnings: list[str] = field(default_factory=list)
    error_lines: list[str] = field(default_factory=list)


def run(command: str, scenario: Prepared, options: list[str], temporary: Path) -> tuple[dict[str, Any], list[str]]:
    """Returns the JSON object and the warnings of a command. It keeps its own temporary files in `temporary`."""
    arguments = [_find_program(), command, "--json", *options, "--", scenario.argument]
    # A notebook's environment is often not activated, and an agent's `python3` must have this package.
    path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
    environment = os.environ | {"PATH": path, "TMPDIR": str(temporary)}

    # With standard output in a file, only one pipe can fill up. In a session of their own, a sweep and its runs stop
    # with one signal.
    output = temporary / "output.json"
    with output.open("wb") as stdout:
        process = subprocess.Popen(
            arguments,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            env=environment,
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        )
    with process:
        try:
            messages = _relay_progress(map(scenario.explain, process.stderr or ()))
            process.wait()
        except BaseException:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            raise

    lines = output.read_text(encoding="utf-8").rstrip().split("\n")
    if process.returncode not in VERDICTS or not lines[-1]:
        message = "".join(messages.error_lines).strip()
        raise StudyError(message or f"{PROGRAM} ended with status {process.returncode} and no result")
    return json.loads(lines[-1]), [*scenario.warnings, *messages.warnings]


def _relay_progress(lines: Iterable[str]) -> Messages:
    """Shows each line of progress as it comes, and returns the other lines."""
    messages = Messages()
    for line in lines:
        if messages.error_lines:
            # An error is the last message, and may have several lines.
            messages.error_lines.append(line)
        elif line.startswith(ERROR_LABELS):
            messages.error_lines.append(line.partition(": ")[2])
        elif line.startswith(WARNING_LABEL):
            messages.warnings.append(line.removeprefix(WARNING_LABEL).rstrip())
        else:
            print(line, end="", file=sys.stderr, flush=True)
    return messages


def _find_program() -> str:
    """The program that was installed with this package, or else the one on the PATH."""
    found = shutil.which(PROGRAM, path=sysconfig.get_path("scripts")) or shutil.which(PROGRAM)
    if found is None:
        raise StudyError(f"the program {PROGRAM} is not on the PATH; it is installed with the package's wheel")
    return found
