"""A client of a cluster's API. The `gridseal` program parses, signs and retries, so both always agree on what is signed."""

import datetime
import json
import math
import os
import secrets
import shutil
import sys
import sysconfig
import weakref
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from . import _environment, _workers

_UNIX_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)


class ClientError(Exception):
    """A call failed. The message is that of the command line."""


class Refused(ClientError):
    """The call was refused and had no effect. `code` is stable, and `details` has the error's other fields, such as `field`."""

    def __init__(self, message: str, status: int = 0, details: Mapping[str, Any] | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.details = dict(details or {})
        self.code: str = self.details.get("code", "")

    @property
    def causes(self) -> list[dict[str, Any]]:
        """Why a bill was refused: each has its `name`, its facts, a `message` and `remedies`. Empty for other refusals."""
        return list(self.details.get("causes", []))


class Forbidden(Refused):
    """The key or token is missing or unknown, or lacks a role."""


class NotFound(Refused):
    """There is no such action, asset or contract."""


class Invalid(Refused):
    """A parameter is missing, unknown or invalid, or the request is too large."""


class Pending(ClientError):
    """The write is signed, but not in effect until the operators of `parties`, or else `admins` more admins, sign `digest`."""

    def __init__(self, message: str, digest: str = "", parties: Iterable[str] = (), admins: int = 0) -> None:
        super().__init__(message)
        self.digest = digest
        self.parties = list(parties)
        self.admins = admins


class NoAnswer(ClientError):
    """No node answered. A write may have taken effect; repeating it with `idempotency_key` applies it once."""

    def __init__(self, message: str, idempotency_key: str = "") -> None:
        super().__init__(message)
        self.idempotency_key = idempotency_key


_BY_STATUS: dict[int, type[Refused]] = {401: Forbidden, 403: Forbidden, 404: NotFound}
_BY_STATUS |= dict.fromkeys((400, 413, 415, 422), Invalid)


def refusal(message: str, status: int, response: object) -> Refused:
    """Returns the error for a node's response."""
    details = response.get("error") if isinstance(response, dict) else None
    return _BY_STATUS.get(status, Refused)(message, status, details if isinstance(details, dict) else None)


class Client:
    """Calls the nodes at `urls` in turn, for up to `patience` seconds per call, and keeps its connections.

    Without `urls` it calls the simulator's nodes if it runs in a scenario, and otherwise those of the cluster file.
    With a `key` file it signs writes on this machine, and only for the cluster of `genesis`. A `token` only reads.
    `ca` is a PEM file with certificates to trust for `https://` addresses, besides the system's.
    With a key or a token it calls other hosts only at such addresses, unless `accept` has "plain-text", as for a VPN.
    """

    def __init__(
        self,
        urls: str | Iterable[str] | None = None,
        *,
        key: str | os.PathLike[str] | None = None,
        genesis: str | os.PathLike[str] | None = None,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
        patience: float = 20,
        accept: str | Iterable[str] = (),
    ) -> None:
        nodes = [urls] if isinstance(urls, str) else [] if urls is None else list(urls)
        if urls is not None and not nodes:
            raise ValueError("urls is empty; expected at least one node, as host:port")
        if key is not None and token is not None:
            raise ValueError("pass a key or a token, not both: a key makes its own tokens")
        accepted = {accept} if isinstance(accept, str) else set(accept)
        if not accepted <= {"plain-text"}:
            raise ValueError(f'accept is {sorted(accepted)}; a client can accept only "plain-text"')
        if not 0 <= patience < 2**32:
            raise ValueError(f"patience is {patience}; expected a number of seconds")
        command = [_program(), "call", "--pipe", f"--patience={math.ceil(patience)}"]
        command += [f"--node={node}" for node in nodes]
        command += [f"--accept={name}" for name in accepted]
        if genesis is not None:
            command.append(f"--genesis={Path(genesis).absolute()}")
        if ca is not None:
            command.append(f"--ca={Path(ca).absolute()}")
        self._command = tuple(command)
        self._credentials: tuple[str, str] | None = None
        if key is not None:
            self._credentials = str(Path(key).absolute()), ""
        elif token is not None:
            self._credentials = "", token
        self._epoch_ms: int | None = None
        self._id = secrets.token_hex(16)
        weakref.finalize(self, _workers.stop, self._id)

    def call(self, action: str, /, *, idempotency_key: str | None = None, **params: Any) -> Any:
        """Calls `service.action` and returns its response. A write that returns has taken effect."""
        return self._send(action, params, idempotency_key)

    def batch(self, action: str, items: Iterable[Mapping[str, Any]], *, idempotency_key: str | None = None) -> Any:
        """Calls an action that takes a list, such as `balancing.setSettlements`. All items take effect, or none."""
        return self._send(action, [dict(item) for item in items], idempotency_key)

    def now(self) -> datetime.datetime:
        """The time in UTC: this machine's, or the virtual time in the simulator."""
        return _UNIX_EPOCH + datetime.timedelta(milliseconds=_environment.now_ms())

    def sleep(self, seconds: float) -> None:
        """Waits on the clock of `now`."""
        if not 0 <= seconds < math.inf:
            raise ValueError(f"seconds is {seconds}; expected a finite number, 0 or more")
        _environment.sleep(seconds)

    def epoch(self) -> int:
        """The cluster's epoch at the time `now`."""
        length_ms = self._epoch_length_ms()
        return _environment.now_ms() // length_ms

    def wait_for_epoch(self, epoch: int) -> None:
        """Sleeps until `epoch` has begun."""
        start_ms = epoch * self._epoch_length_ms()
        while (remaining_ms := start_ms - _environment.now_ms()) > 0:
            _environment.sleep(remaining_ms / 1000)

    def _epoch_length_ms(self) -> int:
        if self._epoch_ms is None:
            self._epoch_ms = int(self.call("cluster.genesis")["epoch_ms"])
        return self._epoch_ms

    def _send(self, action: str, body: object, idempotency_key: str | None) -> Any:
        text = json.dumps(body, allow_nan=False, default=_plain)
        once = _environment.new_key() if idempotency_key is None else str(idempotency_key)
        inherited = os.environ.get("GRIDSEAL_KEY", ""), os.environ.get("GRIDSEAL_TOKEN", "")
        key, token = self._credentials or inherited
        settings = _workers.Settings(self._id, self._command, key, token, _workers.file_version(key))
        exit_code, message, status, response = _workers.call(settings, action, once, text)
        if exit_code == _workers.NO_ANSWER:
            raise NoAnswer(message, once)
        if not status:
            raise ClientError(message)
        if exit_code:
            raise refusal(message, status, response)
        if isinstance(response, dict) and response.keys() >= {"pending", "missing"} and "assetId" not in response:
            missing = response["missing"]
            raise Pending(message, response["pending"], missing["parties"], missing["admins"])
        return response


def _plain(value: object) -> object:
    """Converts what `json` doesn't know."""
    if isinstance(value, datetime.datetime) and value.tzinfo is None:
        raise ValueError(f"{value} has no time zone")
    if isinstance(value, datetime.date):
        return value.isoformat()
    # Only a program that has imported NumPy can have its values.
    if (np := sys.modules.get("numpy")) and isinstance(value, (np.integer, np.floating, np.bool_)):
        return value.item()
    raise TypeError(f"a parameter can't be of type {type(value).__name__}")


def _program() -> str:
    """The program that was installed with this package, or else the one on the PATH."""
    found = shutil.which("gridseal", path=sysconfig.get_path("scripts")) or shutil.which("gridseal")
    if found is None:
        raise ClientError("the gridseal program is not on the PATH; it is installed with the package's wheel")
    return found
