//! Compares the market of a run with that of a fault-free run of the same agents and seed.

use std::collections::BTreeMap;

use checkers::history::Outcome;
use checkers::history::market::OrderRequest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use study::{BatteryStep, Bills, Replay, Seals, Sites, Welfare};

use super::clearings::{Clearing, Fill, Position};
use super::{ID, Market};
use crate::community::Scenario;

/// An auction is late if it clears more than this many seconds after its gate, on the community's clock.
const LATE_S: u64 = 120;
/// Energy that is worth about a cent.
const NOTICEABLE_WH: i64 = 30;

/// A result of both runs.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Both<T> {
    pub(crate) fault_free: T,
    pub(crate) with_faults: T,
}

impl<T> Both<T> {
    pub(crate) fn map<'a, U>(&'a self, convert: impl Fn(&'a T) -> U) -> Both<U> {
        Both {
            fault_free: convert(&self.fault_free),
            with_faults: convert(&self.with_faults),
        }
    }
}

/// What the comparison needs of a run.
pub(crate) struct Run<'a> {
    /// By epoch.
    pub(crate) clearings: Vec<&'a Clearing>,
    /// By the newest seals.
    pub(crate) bills: Bills,
    welfare: Welfare,
    /// By member, in a study with lines: the unserved and the curtailed watt-hours.
    pub(crate) cuts: Option<Vec<[i64; 2]>>,
    /// What the members would owe for the run's own meter values without any fill.
    owed_without_fills: i64,
    /// The largest gains from trade that those meter values allow.
    attainable_gains: i64,
}

impl<'a> Run<'a> {
    /// `replay` is the study's, `sites` have taken the run's decisions, and `seals` are the newest.
    pub(crate) fn new(
        replay: &Replay,
        sites: &Sites,
        clearings: Vec<&'a Clearing>,
        seals: &[Seals],
    ) -> Result<Self, String> {
        let fills = clearings
            .iter()
            .map(|clearing| clearing.fills(|position| position.last));
        let bills = replay.bills_with_fills(seals, &Vec::from_iter(fills))?;

        let auctions = clearings.iter().map(|clearing| {
            let imbalances = clearing
                .positions
                .iter()
                .map(|position| position.last.imbalance_wh);
            (clearing.surplus, imbalances.collect())
        });
        let saved = replay.bills_without_market()?.owed() - bills.owed();

        Ok(Run {
            welfare: Welfare::new(replay, sites, saved, auctions).map_err(|error| error.to_string())?,
            cuts: sites.cuts(replay),
            owed_without_fills: replay.bills_with_fills(seals, &[])?.owed(),
            attainable_gains: replay.attainable_gains(seals)?,
            clearings,
            bills,
        })
    }
}

/// The first decision of an agent that differs between the runs although no fault had begun.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Divergence {
    /// The indices of the quarter-hour and the member.
    pub(crate) quarter: usize,
    pub(crate) member: usize,
}

impl Divergence {
    fn find(scenario: &Scenario, market: &Market, runs: &Both<Run>) -> Option<Self> {
        let clock = &scenario.clock;
        let fault_ms = scenario.first_fault_ms();

        for (quarter, epoch) in clock.epochs().enumerate() {
            let ordered_before_faults = market.gate_ms(clock, epoch) <= fault_ms;
            let decided_before_faults = clock.start_ms(epoch) + clock.decision_ms() <= fault_ms;
            for member in (0..scenario.nodes.len()).filter(|member| market.has_program[*member]) {
                let positions = runs.map(|run| &run.clearings[quarter].positions[member]);
                let orders_differ = positions.fault_free.orders != positions.with_faults.orders;
                let batteries_differ = positions.fault_free.batteries != positions.with_faults.batteries;
                if (ordered_before_faults && orders_differ) || (decided_before_faults && batteries_differ) {
                    return Some(Divergence { quarter, member });
                }
            }
        }
        None
    }
}

/// The whole period. Money is in millionths of the currency, and prices are per kWh.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Totals {
    pub(crate) volume_wh: Both<i64>,
    /// Weighted by volume.
    pub(crate) mean_price: Both<Option<i64>>,
    /// Both directions added up.
    pub(crate) imbalance_wh: Both<i64>,
    /// The sum of the next three.
    pub(crate) welfare: Both<i64>,
    /// What the members save against having no market.
    pub(crate) saved: Both<i64>,
    /// What the market keeps.
    pub(crate) kept: Both<i64>,
    /// How much more the batteries' charge at the end is worth than without a market.
    pub(crate) stored_value: Both<i64>,
    /// The energy in that which counts at the feed-in price, because the meter values end.
    pub(crate) unspent_wh: Both<i64>,
    /// In a study with lines: the energy that they could not supply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unserved_wh: Option<Both<i64>>,
    /// How much more energy is unserved than in the run without a market that the welfare compares with.
    #[serde(default)]
    pub(crate) extra_unserved_wh: Both<i64>,
    /// Allocative efficiency in millionths: the realised share of the gains from trade that the run's meter
    /// values allow, if any.
    pub(crate) efficiency: Both<Option<i64>>,
    /// The agents' decisions that exceeded a battery's limits.
    pub(crate) clipped_decisions: Both<u64>,
    /// What all batteries hold at the end. `None` without batteries.
    pub(crate) final_stored_wh: Both<Option<i64>>,
    /// Present if the agents aren't repeatable.
    pub(crate) divergence: Option<Divergence>,
    /// The auctions that trade only without faults.
    pub(crate) missed_auctions: u64,
    pub(crate) late_auctions: u64,
    /// The late auctions that cleared after their delivery had begun.
    pub(crate) cleared_after_start: u64,
    /// The orders that were filled although no request for them was acknowledged.
    pub(crate) unanswered_orders: u64,
    /// The largest difference between a fault-free bill and the study's, unless programs place orders.
    pub(crate) difference_from_study: Option<u64>,
}

/// One member in one auction.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Participation {
    #[serde(flatten)]
    pub(crate) fill: Both<Fill>,
    /// Its orders in the book, as `market.setOrders` takes them.
    #[serde(skip)]
    pub(crate) orders: Both<Vec<Value>>,
    pub(crate) batteries: Both<Vec<BatteryStep>>,
    /// Whether it had orders to place, and none reached the book.
    pub(crate) missed: bool,
    /// Whether it has a fill from orders that were never acknowledged.
    pub(crate) unanswered: bool,
}

impl Participation {
    /// `sent` has the member's requests for this auction in the run with faults.
    fn new(positions: Both<&Position>, sent: &[&OrderRequest], is_repeatable: bool) -> Self {
        let position = positions.with_faults;
        // An agent that can't read the market sends nothing, so the fault-free run shows whether it would
        // have.
        let has_orders = (is_repeatable && !positions.fault_free.orders.is_empty())
            || sent.iter().any(|request| !request.placed.orders.is_empty());
        let is_answered = sent
            .iter()
            .any(|request| request.placed.revision == position.revision && request.outcome == Outcome::Done);

        Participation {
            fill: positions.map(|position| position.last),
            orders: positions.map(|position| position.orders.clone()),
            batteries: positions.map(|position| position.batteries.clone()),
            missed: has_orders && position.revision == 0,
            unanswered: position.last.fill_wh != 0 && !is_answered,
        }
    }
}

/// One quarter-hour's auction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Auction {
    pub(crate) volume_wh: Both<i64>,
    pub(crate) price: Both<Option<i64>>,
    /// The seconds from the gate to the clearing, on the community's clock.
    pub(crate) delay_s: Option<u64>,
    /// By member. A sweep doesn't read them, since it keeps all runs in memory.
    #[serde(skip_deserializing)]
    pub(crate) members: Vec<Participation>,
}

impl Auction {
    /// Returns what all batteries hold after the quarter-hour.
    pub(crate) fn stored_wh(&self) -> Both<i64> {
        let stored = |steps: &Vec<BatteryStep>| steps.iter().map(|step| step.stored_wh).sum::<i64>();
        let members = || self.members.iter().map(|member| member.batteries.map(stored));
        Both {
            fault_free: members().map(|wh| wh.fault_free).sum(),
            with_faults: members().map(|wh| wh.with_faults).sum(),
        }
    }
}

/// Compares each auction. `requests` are those of the run with faults.
pub(crate) fn auctions(
    scenario: &Scenario,
    market: &Market,
    runs: &Both<Run>,
    requests: &[OrderRequest],
) -> Vec<Auction> {
    let clock = &scenario.clock;
    let replay = &scenario.replay;

    let mut by_list: BTreeMap<(u64, String), Vec<&OrderRequest>> = BTreeMap::new();
    for request in requests.iter().filter(|request| request.placed.market == ID) {
        let key = (request.placed.epoch, request.placed.asset.clone());
        by_list.entry(key).or_default().push(request);
    }
    let is_repeatable = Divergence::find(scenario, market, runs).is_none();

    let mut auctions = Vec::new();
    for (quarter, epoch) in clock.epochs().enumerate() {
        let clearings = runs.map(|run| run.clearings[quarter]);
        let members = (0..scenario.nodes.len()).map(|member| {
            let positions = clearings.map(|clearing| &clearing.positions[member]);
            let sent = by_list.get(&(epoch, replay.member_asset(member)));
            Participation::new(positions, sent.map_or(&[], Vec::as_slice), is_repeatable)
        });
        let gate_ms = market.gate_ms(clock, epoch);
        let cleared_ms = clearings.with_faults.cleared_ms;

        auctions.push(Auction {
            volume_wh: clearings.map(|clearing| clearing.volume),
            price: clearings.map(|clearing| clearing.price),
            delay_s: cleared_ms.map(|at_ms| clock.seconds_between(gate_ms, at_ms)),
            members: members.collect(),
        });
    }
    auctions
}

impl Run<'_> {
    fn volume_wh(&self) -> i64 {
        self.clearings.iter().map(|clearing| clearing.volume).sum()
    }

    fn positions(&self) -> impl Iterator<Item = &Position> {
        self.clearings.iter().flat_map(|clearing| &clearing.positions)
    }

    fn imbalance_wh(&self) -> i64 {
        self.positions()
            .map(|position| position.last.imbalance_wh.abs())
            .sum()
    }

    fn unserved_wh(&self) -> i64 {
        self.cuts.iter().flatten().map(|[unserved, _]| unserved).sum()
    }

    fn clipped_decisions(&self) -> u64 {
        let steps = self.positions().flat_map(|position| &position.batteries);
        steps.filter(|step| step.clipped).count() as u64
    }

    fn final_stored_wh(&self) -> Option<i64> {
        let positions = self.clearings.last()?.positions.iter();
        let steps = positions.flat_map(|position| &position.batteries);
        steps
            .map(|step| step.stored_wh)
            .reduce(|sum, stored| sum + stored)
    }

    fn efficiency(&self) -> Option<i64> {
        let gains = self.owed_without_fills - self.bills.owed() + self.welfare.kept;
        let share = (i128::from(gains) * 1_000_000).checked_div(self.attainable_gains.into())?;
        share.try_into().ok()
    }

    fn mean_price(&self) -> Option<i64> {
        let value =
            |clearing: &&Clearing| i128::from(clearing.volume) * i128::from(clearing.price.unwrap_or(0));
        let total: i128 = self.clearings.iter().map(value).sum();
        total.checked_div(self.volume_wh().into())?.try_into().ok()
    }
}

impl Totals {
    pub(crate) fn new(scenario: &Scenario, market: &Market, runs: &Both<Run>, auctions: &[Auction]) -> Self {
        let later_than = |seconds: u64| {
            auctions
                .iter()
                .filter(|auction| auction.delay_s > Some(seconds))
                .count() as u64
        };
        let volumes = auctions.iter().map(|auction| auction.volume_wh);
        let members = auctions.iter().flat_map(|auction| &auction.members);
        let has_lines = runs.with_faults.cuts.is_some();

        // Programs place other orders than the study's, so their bills aren't comparable.
        let mut difference_from_study = None;
        if !market.has_program.contains(&true) {
            let in_study = &scenario.replay.bills_in_study().members;
            let bills = in_study.iter().zip(&runs.fault_free.bills.members);
            difference_from_study = bills.map(|(a, b)| a.amount.abs_diff(b.amount)).max();
        }

        Totals {
            volume_wh: runs.map(Run::volume_wh),
            mean_price: runs.map(Run::mean_price),
            imbalance_wh: runs.map(Run::imbalance_wh),
            welfare: runs.map(|run| run.welfare.total()),
            saved: runs.map(|run| run.welfare.saved),
            kept: runs.map(|run| run.welfare.kept),
            stored_value: runs.map(|run| run.welfare.stored_value),
            unspent_wh: runs.map(|run| run.welfare.unspent_wh),
            unserved_wh: has_lines.then(|| runs.map(Run::unserved_wh)),
            extra_unserved_wh: runs.map(|run| run.welfare.extra_unserved_wh),
            efficiency: runs.map(Run::efficiency),
            clipped_decisions: runs.map(Run::clipped_decisions),
            final_stored_wh: runs.map(Run::final_stored_wh),
            divergence: Divergence::find(scenario, market, runs),
            missed_auctions: volumes
                .filter(|wh| wh.fault_free > 0 && wh.with_faults == 0)
                .count() as u64,
            late_auctions: later_than(LATE_S),
            cleared_after_start: later_than(LATE_S.max(market.gate_minutes * 60)),
            unanswered_orders: members.filter(|member| member.unanswered).count() as u64,
            difference_from_study,
        }
    }

    /// Whether the end of the meter values affects the welfare. Rounding alone can leave a few watt-hours in
    /// the batteries.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.unspent_wh.fault_free.max(self.unspent_wh.with_faults) >= NOTICEABLE_WH
    }

    /// Returns the counters that expectations can name.
    pub(crate) fn counters(&self) -> [(&'static str, u64); 3] {
        [
            ("missed auctions", self.missed_auctions),
            ("late auctions", self.late_auctions),
            ("unanswered orders", self.unanswered_orders),
        ]
    }
}
