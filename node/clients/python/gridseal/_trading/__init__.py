"""The implementation of `gridseal.agent`.

`view` defines what a strategy sees and returns, `decisions` calls it, and `site` and `contracts` fill its views.
`trader` acts for one member through a link from `links`, and `simulated` runs a scenario's members. `backtest`,
`environment` and `single_agent` need no cluster, and only they may import NumPy or pandas. `history` holds their
results.
"""
