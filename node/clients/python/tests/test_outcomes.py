"""Which outcome `gridseal.Client` reports for a write, against scripted servers."""

import contextlib
import http.server
import json
import socket
import threading
import time

import pytest

import gridseal

NOW = {"gridseal-now": "1"}
DONE = 200, NOW, '{"index": 7}'
DROPPED = None
NO_ROUTE = 404, {}, "no route"


def refusal(status, code, headers=None):
    return status, NOW | (headers or {}), json.dumps({"error": {"code": code, "message": code}, "now": 1})


@contextlib.contextmanager
def serve(*script):
    """Answers each call with the script's next step, and repeats the last one. Yields the address."""
    steps = iter(script)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.reply(*DONE)

        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            if step := next(steps, script[-1]):
                self.reply(*step)

        def reply(self, status, headers, body):
            self.send_response(status)
            for name, value in (headers | {"content-length": str(len(body))}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body.encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def write(nodes, patience=20):
    return gridseal.Client(nodes, patience=patience).call("asset.upsert", assetId="a")


@pytest.mark.parametrize("fault", [DROPPED, (200, {}, "<h1>Please sign in</h1>"), (200, {}, "{}"), (503, {}, "")])
def test_only_a_node_settles_an_unknown_outcome(fault):
    with serve(fault, NO_ROUTE, DONE) as node:
        assert write(node) == {"index": 7}
    with serve(fault, NO_ROUTE) as node, pytest.raises(gridseal.NoAnswer, match="may have taken effect"):
        write(node, patience=1)


def test_only_a_refusal_that_follows_the_lookup_of_the_key_is_final():
    with serve(DROPPED, refusal(409, "gate_closed")) as node, pytest.raises(gridseal.Refused):
        write(node)
    for early in refusal(507, "low_resources"), refusal(404, "unknown_action"):
        with serve(DROPPED, early) as node, pytest.raises(gridseal.NoAnswer):
            write(node)


def test_a_stopped_node_does_not_hide_a_refusal():
    with socket.socket() as stopped, serve(refusal(507, "low_resources")) as node:
        stopped.bind(("127.0.0.1", 0))
        with pytest.raises(gridseal.Refused) as refused:
            write([f"127.0.0.1:{stopped.getsockname()[1]}", node])
    assert refused.value.code == "low_resources"


def test_the_error_of_a_proxy_may_have_any_shape():
    with serve((403, {}, '{"error": "sign in"}')) as proxy, pytest.raises(gridseal.Forbidden):
        write(proxy)


def test_a_redirect_names_its_target():
    with serve((302, {"location": "/login"}, "")) as proxy, pytest.raises(gridseal.Refused, match="/login"):
        write(proxy)


def test_retry_after_on_a_503_is_honoured():
    with serve(refusal(503, "no_leader", {"retry-after": "1"}), DONE) as node:
        started = time.monotonic()
        assert write(node) == {"index": 7}
        assert time.monotonic() - started >= 1
