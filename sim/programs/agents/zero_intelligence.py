"""A budget-constrained zero-intelligence trader: its limit is random, but never worse than the supplier's price."""

from gridseal import agent

BUY, SELL = 0.26, 0.07  # per kWh; BUY is the supplier's price, less the grid fee on local energy


def zero_intelligence(view: agent.View) -> list[agent.Order]:
    need, limit = view.after_ppas(view.last_value), view.random.uniform(SELL, BUY)
    return [agent.bid(need, limit) if need > 0 else agent.offer(-need, limit)]


if __name__ == "__main__":
    agent.run(zero_intelligence)
