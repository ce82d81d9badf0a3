//! A run's setting and costs in words.

use formatting::counted;

use super::costs::{Costs, MemberCosts};
use super::market::comparison::Totals;
use super::tables::{exact, kwh, minutes, money};
use super::{Scenario, clock, compression};

/// What follows the statement that the agents aren't repeatable.
pub(crate) const UNREPEATABLE_ADVICE: &str = "The effect of the faults is therefore unknown. \
    Draw random numbers from `view.random`, and keep no state between runs.";

/// What follows the statement that the meter values end too early.
pub(crate) const CUT_SHORT_ADVICE: &str = "`stored_value` counts the rest at the feed-in price, which is usually less than it would save. \
    Choose an earlier day, or add meter values.";

/// Describes what was simulated.
pub(crate) fn setting(scenario: &Scenario) -> String {
    let market = scenario.market.as_ref().map_or_else(String::new, |market| {
        format!("; the cluster's market, gate {}m", market.gate_minutes)
    });
    format!(
        "{}, {}; {}; {}, grace period {}{market}",
        scenario.replay.community().name,
        scenario.variant,
        scenario.period,
        counted(scenario.case.nodes, "node"),
        clock::grace(scenario.grace_epochs)
    )
}

/// Returns a few sentences that summarize who paid what.
pub(super) fn summary(costs: &Costs) -> Vec<String> {
    let members = &costs.members;
    let currency = &costs.currency;
    let total = |amount_of: &dyn Fn(&MemberCosts) -> i64| {
        let count = members.iter().filter(|member| amount_of(member) != 0).count();
        (
            counted(count as u64, "member"),
            members.iter().map(amount_of).sum::<i64>(),
        )
    };
    let sides = |amount_of: fn(&MemberCosts) -> i64| {
        [1, -1].map(|sign| {
            let (who, amount) = total(&|member| (sign * amount_of(member)).max(0));
            (who, format!("{} {currency}", money(amount, currency)))
        })
    };
    let [fault_free_kwh, first_kwh, final_kwh] = costs.traded_wh.map(kwh);
    let (who, late) = total(&|member| member.late_values.cast_signed());
    let mut lines = vec![match late {
        0 => "Every value was in its quarter-hour's first seal.".to_owned(),
        _ => format!(
            "{} of {who} ({} kWh) came after the first seal.",
            counted(late.unsigned_abs(), "value"),
            kwh(members.iter().map(|member| member.late_wh).sum())
        ),
    }];
    let (who, missed) = total(&|member| member.missed_bids.cast_signed());
    if missed > 0 {
        lines.push(format!(
            "{} of {who} missed the auction's gate.",
            counted(missed.unsigned_abs(), "bid")
        ));
    }
    if costs.is_repeatable()
        && members
            .iter()
            .any(|member| member.first_seal != member.fault_free)
    {
        let [(over, more), (under, less)] = sides(MemberCosts::first_seal_loss);
        lines.push(format!(
            "The first seals billed {over} {more} too much and {under} {less} too little."
        ));
        lines.push(format!(
            "They show {first_kwh} kWh traded among members, instead of {fault_free_kwh} kWh."
        ));
    }
    let [(losers, lost), (winners, won)] = sides(MemberCosts::loss);
    lines.push(
        match (
            unrepeatable(costs),
            members.iter().all(|member| member.loss() == 0),
        ) {
            (Some(caveat), _) => caveat,
            (None, true) if costs.has_fixed_trades => {
                "In the end, every bill equals the fault-free one, but faults can't touch the trades."
                    .to_owned()
            }
            (None, true) if costs.has_firm_agreements => {
                "In the end, every bill equals the fault-free one, but faults can't touch the PPAs."
                    .to_owned()
            }
            (None, true) => "In the end, every bill equals the fault-free one.".to_owned(),
            (None, false) => {
                format!("In the end, the faults cost {losers} {lost} and saved {winners} {won}.")
            }
        },
    );
    if costs.is_repeatable() && members.iter().any(|member| member.loss() != 0) {
        let net_loss = money(members.iter().map(MemberCosts::loss).sum(), currency);
        lines.push(format!(
            "The community's net loss is {net_loss} {currency}. Its members traded {final_kwh} kWh, against {fault_free_kwh} kWh without faults."
        ));
    }
    lines.extend(compressed(costs));
    lines.extend(unserved_summary(costs));
    let longest = members.iter().map(|member| member.longest_wait_s).max();
    lines.push(format!(
        "The longest wait for a certificate was {} min.",
        minutes(longest.unwrap_or(0))
    ));
    lines.extend(
        costs
            .market
            .iter()
            .flat_map(|totals| market_summary(totals, costs)),
    );
    lines
}

/// Returns those sentences of the [`summary`] that say why a figure may mislead.
pub(super) fn caveats(costs: &Costs) -> Vec<String> {
    let mut lines = Vec::from_iter(unrepeatable(costs));
    lines.extend(compressed(costs));
    lines.extend(unserved_summary(costs));
    lines.extend(market_caveats(costs));
    lines
}

fn unrepeatable(costs: &Costs) -> Option<String> {
    let first = costs.market?.divergence?;
    Some(format!(
        "The agents aren't repeatable: before any fault, {:?} decided differently for {} in the two runs. {UNREPEATABLE_ADVICE}",
        costs.members[first.member].name, costs.quarters[first.quarter].start
    ))
}

fn compressed(costs: &Costs) -> Option<String> {
    costs.depends_on_quarter_hour.then(|| {
        format!(
            "The cluster lost its majority or sealed late, so this result depends on `quarter_hour`. {}",
            compression::ADVICE
        )
    })
}

fn market_caveats(costs: &Costs) -> Vec<String> {
    let mut lines = Vec::new();
    if costs.market.is_some_and(|totals| totals.is_cut_short()) {
        lines.push(format!(
            "The meter values end before the batteries have the charge that they would have without a market. {CUT_SHORT_ADVICE}"
        ));
    }
    let idle = |name| format!("The program of {name:?} placed no order, even without faults.");
    lines.extend(costs.idle_agents.iter().map(idle));
    lines
}

/// Returns what a reader of the bills and the welfare must know about unserved energy.
fn unserved_summary(costs: &Costs) -> Vec<String> {
    let unserved = || costs.members.iter().filter_map(|member| member.unserved_wh);
    let with_faults: i64 = unserved().map(|wh| wh.with_faults).sum();
    let mut lines = Vec::new();
    if unserved().any(|wh| wh.fault_free != wh.with_faults) {
        lines.push(format!(
            "The bills compare different unserved energy, which nobody pays for: {} kWh with faults, and {} kWh without.",
            kwh(with_faults),
            kwh(unserved().map(|wh| wh.fault_free).sum())
        ));
    } else if with_faults > 0 {
        lines.push(format!(
            "The lines left {} kWh unserved, with and without faults.",
            kwh(with_faults)
        ));
    }
    let extra = costs.market.map(|totals| totals.extra_unserved_wh);
    if extra.is_some_and(|wh| wh.fault_free != 0 || wh.with_faults != 0) {
        lines.push("The welfare compares different unserved energy than without a market, and counts darkness as a gain.".to_owned());
    }
    lines
}

fn market_summary(totals: &Totals, costs: &Costs) -> Vec<String> {
    let lost = if costs.is_repeatable() {
        format!("{} lost all trade and ", totals.missed_auctions)
    } else {
        String::new()
    };
    let mut lines = vec![
        format!(
            "Of {}, {lost}{} cleared late ({} after delivery began).",
            counted(costs.quarters.len() as u64, "auction"),
            totals.late_auctions,
            totals.cleared_after_start
        ),
        format!(
            "{} bound a member who never got an answer.",
            counted(totals.unanswered_orders, "order")
        ),
    ];
    lines.extend(market_caveats(costs));
    // The study and the ledger round different amounts, which can add two millionths in each quarter-hour.
    lines.extend(totals.difference_from_study.map(|difference| if difference <= 2 * costs.quarters.len() as u64 {
"The fault-free bills agree with the study's.".to_owned()
} else {
format!(
            "The fault-free bills differ from the study's by up to {} {}, because the cluster settles imbalance differently.",
            exact(difference.cast_signed()),
            costs.currency
        )
}));
    lines
}
