"""Strategies that the tests run with and without a cluster. As a scenario's program, it saves every view."""

import copy
import pickle
import runpy
from pathlib import Path

from gridseal import agent

EXAMPLES = Path(__file__).parents[4] / "sim/programs/agents"
learning, zero_intelligence = (
    runpy.run_path(EXAMPLES / f"{name}.py")[name] for name in ("learning", "zero_intelligence")
)


def arbitrage(view):
    """Orders on both sides, and more than its battery can always back."""
    return [agent.bid(view.battery.max_charge + 70, 0.1), agent.offer(view.battery.stored / 3 + 2500, 0.13)]


def back_the_fill(view):
    fill = view.fills.get(view.epoch)
    return None if view.epoch % 5 == 0 else (fill.energy if fill else 0) - view.last_load + view.random.randrange(9)


def trade(view):
    if view.batteries:
        return arbitrage(view)
    return learning(view) if int(view.member[-2:]) % 2 else zero_intelligence(view)


def fields(view):
    return vars(copy.copy(view)) | {
        "random": hash(view.random.getstate()[1]),
        "last": (view.last_value, view.last_load),
    }


def recording(strategy, views):
    def record(view):
        views.setdefault(view.member, []).append(fields(view))
        return strategy(view)

    return record


def main(**options):
    views = {}
    agent.run(recording(trade, views), battery=recording(back_the_fill, views), **options)
    # The run with faults comes first.
    if not (file := Path("views.pickle")).exists():
        file.write_bytes(pickle.dumps(views))
