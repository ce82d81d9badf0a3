"""Learns the price by adaptive expectations, and concedes a cent more for each recent auction without a fill."""

from gridseal import agent

BUY, SELL = 0.26, 0.07  # per kWh; BUY is the supplier's price, less the grid fee on local energy
RATE = 0.3


def learning(view: agent.View) -> list[agent.Order]:
    need, expected = view.after_ppas(view.last_value), (BUY + SELL) / 2
    for price in view.prices.values():
        expected += RATE * (price - expected)
    margin = 0.01 * (1 + sum(fill.energy == 0 for fill in list(view.fills.values())[-4:]))
    limit = min(BUY, max(SELL, expected + margin if need > 0 else expected - margin))
    return [agent.bid(need, limit) if need > 0 else agent.offer(-need, limit)]


if __name__ == "__main__":
    agent.run(learning)
