"""A client's clock and randomness: the system's, or the simulator's if this process is one of a scenario's programs."""

import json
import math
import os
import secrets
import socket
import time
from typing import Any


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


def is_simulated() -> bool:
    return bool(os.environ.get("GRIDSEAL_SIM")) and "GRIDSEAL_NODES" in os.environ


def post(path: str, body: object) -> Any:
    """Exchanges JSON with the simulator."""
    return json.loads(_ask_simulator("POST", path, json.dumps(body)) or "null")


def _ask_simulator(method: str, path: str, content: str = "") -> str | None:
    """Returns the body of the simulator's response, or None outside the simulator. `content` is ASCII."""
    if not is_simulated():
        return None
    host, _, port = os.environ["GRIDSEAL_SIM"].rpartition(":")
    # A run makes thousands of these calls, and `http.client` takes several times as long. An HTTP/1.0 response ends
    # with its connection. There is no timeout, because it would be in real time.
    with socket.socket() as connection:
        connection.settimeout(None)
        connection.connect((host, int(port)))
        connection.sendall(f"{method} {path} HTTP/1.0\r\nContent-Length: {len(content)}\r\n\r\n{content}".encode())
        response = b"".join(iter(lambda: connection.recv(1 << 16), b""))
    head, _, body = response.decode().partition("\r\n\r\n")
    if head.split(maxsplit=2)[1:2] != ["200"]:
        raise ValueError(f"the simulator refused {path}: {body}")
    return body
