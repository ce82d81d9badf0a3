"""A call that waits for a bill says so."""

import logging
import os

from gridseal import _workers


def test_a_bill_that_takes_long_is_announced_and_arrives(tmp_path, monkeypatch):
    # This worker responds only once there has been a notice.
    signal = tmp_path / "signal"
    os.mkfifo(signal)
    script = """read -r _ < "$0"; echo '{"exit_code": 0, "message": "", "body": 7}'"""
    settings = _workers.Settings("test", ("timeout", "60", "sh", "-c", script, str(signal)), "", "", None)
    notices = []

    def notice(text, *values):
        if not notices:
            signal.write_text("\n")
        notices.append(text % values)

    monkeypatch.setattr(_workers, "_NOTICE_S", 0.01)
    monkeypatch.setattr(logging.getLogger("gridseal"), "warning", notice)

    assert _workers.call(settings, "balancing.bill", "", "{}").body == 7
    assert notices[0].startswith("Still waiting for balancing.bill")
