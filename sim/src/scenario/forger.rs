//! Adds a node that forges its snapshots to some generated cases, from a random stream of its own.

use server::byzantine::{ByzantineConfig, Misbehaviour};

use super::RunSpec;
use crate::faults::{Ending, Fault, Order, Step};
use crate::support::rng::{PerMillion, Rng};

impl RunSpec {
    /// Makes a node a forger in half of the seeds that start with certified snapshots and have no other
    /// faulty node. The forger then takes the lead, and purges its log while another node is down.
    pub(crate) fn with_forger(mut self) -> RunSpec {
        let rng = &mut Rng::fork(self.seed, "forger");
        let is_eligible = self.nodes >= 3
            && self.rules >= ledger::checkpoint::RULES
            && self.corrupt.is_empty()
            && self.plan().at_risk().is_empty();
        if !is_eligible || rng.chance(PerMillion::percent(50)) {
            return self;
        }

        let forger = rng.within(1..=self.nodes);
        let what = *rng.pick(Misbehaviour::FORGERIES);
        self.corrupt.insert(forger, ByzantineConfig { from: 0, what });
        let victim = (forger + rng.below(self.nodes - 1)) % self.nodes + 1;

        // The first attempt precedes the generated faults, which often spoil the second.
        for at_ms in [500, rng.within(5_000..=self.duration_ms)] {
            if at_ms + 1_100 < self.duration_ms {
                self.steps.extend([
                    (at_ms, Step::Order(Order::Transfer { node: forger })),
                    (at_ms + 400, Step::Inject(Fault::crash(victim, None))),
                    (at_ms + 600, Step::Order(Order::Snapshot { node: forger })),
                    (at_ms + 1_100, Step::End(Ending::Start { node: victim })),
                ]);
            }
        }

        self.steps = self.plan().steps;
        self
    }

    /// Whether a node forges the snapshots that it sends.
    pub(crate) fn is_forger(&self, node: u64) -> bool {
        self.corrupt
            .get(&node)
            .is_some_and(|how| how.what.forges_snapshots())
    }
}
