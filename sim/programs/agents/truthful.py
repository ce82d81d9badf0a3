"""Expects its last meter value again, and orders it at the prices that make trading as good as the supplier."""

from gridseal import agent

BUY, SELL = 0.26, 0.07  # per kWh; BUY is the supplier's price, less the grid fee on local energy


def truthful(view: agent.View) -> list[agent.Order]:
    need = view.after_ppas(view.last_value)
    return [agent.bid(need, BUY) if need > 0 else agent.offer(-need, SELL)]


if __name__ == "__main__":
    agent.run(truthful)
