"""The implementation of `gridseal.agent`.

`view` defines what a strategy sees and returns, `decisions` calls it, and `site` fills its views. `trader` acts for
one member through a link from `links`, `simulated` runs a scenario's members, and `backtest` and `environment` need
no cluster. Only those two may import NumPy or pandas. `history` holds their results.
"""
