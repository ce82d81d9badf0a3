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
    let mut lines = lateness(costs);
    if costs.is_repeatable() {
        lines.extend(first_seals(costs));
        lines.extend(final_bills(costs));
    }
    lines.extend(general_caveats(costs));

    let longest_s = costs.members.iter().map(|member| member.longest_wait_s).max();
    lines.push(format!(
        "The longest wait for a certificate was {} min.",
        minutes(longest_s.unwrap_or(0))
    ));
    if let Some(totals) = &costs.market {
        lines.extend(market_summary(totals, costs));
    }
    lines
}

/// Adds up the members' positive amounts. Also returns how many members have one, as in `2 members`.
fn total(costs: &Costs, amount_of: impl Fn(&MemberCosts) -> i64) -> (i64, String) {
    let amounts = Vec::from_iter(costs.members.iter().map(amount_of).filter(|amount| *amount > 0));
    (amounts.iter().sum(), counted(amounts.len() as u64, "member"))
}

/// Like [`total`], as in `2 members 0.15 EUR`.
fn total_money(costs: &Costs, amount_of: impl Fn(&MemberCosts) -> i64) -> String {
    let (amount, who) = total(costs, amount_of);
    format!("{who} {} {}", money(amount, &costs.currency), costs.currency)
}

fn lateness(costs: &Costs) -> Vec<String> {
    let mut lines = Vec::new();
    let (late, who) = total(costs, |member| member.late_values.cast_signed());
    if late == 0 {
        lines.push("Every value was in its quarter-hour's first seal.".to_owned());
    } else {
        let values = counted(late, "value");
        let late_kwh = kwh(costs.members.iter().map(|member| member.late_wh).sum());
        lines.push(format!(
            "{values} of {who} ({late_kwh} kWh) came after the first seal."
        ));
    }

    let (missed, who) = total(costs, |member| member.missed_bids.cast_signed());
    if missed > 0 {
        lines.push(format!(
            "{} of {who} missed the auction's gate.",
            counted(missed, "bid")
        ));
    }
    lines
}

fn first_seals(costs: &Costs) -> Vec<String> {
    if costs
        .members
        .iter()
        .all(|member| member.first_seal == member.fault_free)
    {
        return Vec::new();
    }

    let over = total_money(costs, MemberCosts::first_seal_loss);
    let under = total_money(costs, |member| -member.first_seal_loss());
    let [fault_free_kwh, first_kwh, _] = costs.traded_wh.map(kwh);
    vec![
        format!("The first seals billed {over} too much and {under} too little."),
        format!("They show {first_kwh} kWh traded among members, instead of {fault_free_kwh} kWh."),
    ]
}

fn final_bills(costs: &Costs) -> Vec<String> {
    if costs.members.iter().all(|member| member.loss() == 0) {
        let caveat = if costs.has_fixed_trades {
            ", but faults can't touch the trades"
        } else if costs.has_firm_agreements {
            ", but faults can't touch the PPAs"
        } else {
            ""
        };
        return vec![format!(
            "In the end, every bill equals the fault-free one{caveat}."
        )];
    }

    let currency = &costs.currency;
    let lost = total_money(costs, MemberCosts::loss);
    let won = total_money(costs, |member| -member.loss());
    let net_loss = money(costs.members.iter().map(MemberCosts::loss).sum(), currency);
    let [fault_free_kwh, _, final_kwh] = costs.traded_wh.map(kwh);
    vec![
        format!("In the end, the faults cost {lost} and saved {won}."),
        format!(
            "The community's net loss is {net_loss} {currency}. Its members traded {final_kwh} kWh, against {fault_free_kwh} kWh without faults."
        ),
    ]
}

/// Returns those sentences of the [`summary`] that say why a figure may mislead.
pub(super) fn caveats(costs: &Costs) -> Vec<String> {
    [general_caveats(costs), market_caveats(costs)].concat()
}

fn general_caveats(costs: &Costs) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(first) = costs.market.and_then(|totals| totals.divergence) {
        lines.push(format!(
            "The agents aren't repeatable: before any fault, {:?} decided differently for {} in the two runs. {UNREPEATABLE_ADVICE}",
            costs.members[first.member].name, costs.quarters[first.quarter].start
        ));
    }
    if costs.depends_on_quarter_hour {
        lines.push(format!(
            "The cluster lost its majority or sealed late, so this result depends on `quarter_hour`. {}",
            compression::ADVICE
        ));
    }
    lines.extend(unserved_summary(costs));
    lines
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
    let max_rounding = 2 * costs.quarters.len() as u64;
    match totals.difference_from_study {
        None => {}
        Some(difference) if difference <= max_rounding => {
            lines.push("The fault-free bills agree with the study's.".to_owned());
        }
        Some(difference) => lines.push(format!(
            "The fault-free bills differ from the study's by up to {} {}, because the cluster settles imbalance differently.",
            exact(difference.cast_signed()),
            costs.currency
        )),
    }
    lines
}
