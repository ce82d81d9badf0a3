"""A client's clock and randomness: the system's, or the simulator's if this process is one of a scenario's programs."""

import contextlib
import http.client
import json
import math
import os
import secrets
import time


def now_ms() -> int:
    """Milliseconds since the Unix epoch."""
    simulated = _ask_simulator("GET", "/sim/now")
    return time.time_ns() // 1_000_000 if simulated is None else int(json.loads(simulated)["now"])


def sleep(seconds: float) -> None:
    # Rounding first keeps 0.07 s from becoming 71 ms.
    if _ask_simulator("POST", f"/sim/sleep?ms={math.ceil(round(seconds * 1000, 6))}") is None:
        time.sleep(seconds)


def new_key() -> str:
    """An idempotency key that no other call has."""
    return _ask_simulator("GET", "/sim/nonce") or secrets.token_hex(16)


def _ask_simulator(method: str, path: str) -> str | None:
    """Returns the body of the simulator's response, or None outside the simulator."""
    address = os.environ.get("GRIDSEAL_SIM")
    if not address or "GRIDSEAL_NODES" not in os.environ:
        return None
    # No timeout: it would be in real time.
    with contextlib.closing(http.client.HTTPConnection(address, timeout=None)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        body = response.read().decode()
    if response.status != 200:
        raise ValueError(f"the simulator refused {path}: {body}")
    return body
