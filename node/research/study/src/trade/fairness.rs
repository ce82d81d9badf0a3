//! Compares a variant's bills with the Shapley values, and with what coalitions would pay alone
//! (docs/guides/markets.md).

use market::fairness::{Analysis, Assessment, Error, Game, Prices};

use super::Inputs;
use super::outcome::Outcome;
use super::quarter::Quarter;
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::fairness::Method;
use crate::input::community::terms::SharingTerms;
use crate::input::quantity::Share;
use crate::input::tariff::cost;
use crate::table::Column;

/// The most members of a coalition that a note lists.
const MAX_NAMED: usize = 20;
const ASSUMPTIONS: &str = "Fairness: a coalition alone shares all it can by a dynamic key, without agreements or an auction. Its members keep \
                       their tariffs, monthly fees, dates, participation and battery schedules, except under the control `community`";
/// The limits for planning batteries for each coalition: of members, and of coalitions × quarter-hours ×
/// passes over them.
const MAX_PLANNED_MEMBERS: usize = 12;
const MAX_PLANNED_WORK: usize = 100_000_000;
/// How often each kind of battery is planned if there are several.
const PASSES_PER_KIND: usize = 35;

/// Assesses one variant after another. Consecutive variants with the same game share its analysis.
#[derive(Default)]
pub(crate) struct Fairness {
    last: Option<AnalysedGame>,
}

struct AnalysedGame {
    game: Game,
    method: Method,
    analysis: Analysis,
}

impl Fairness {
    /// Adds the figures of a variant that asks for them and trades. Returns a note that sums them up.
    pub(crate) fn assess(
        &mut self,
        community: &Community,
        inputs: &Inputs,
        outcome: &mut Outcome,
    ) -> Result<Option<String>, CommunityError> {
        let Some(block) = community.fairness else {
            return Ok(None);
        };
        if !community.has_trades() {
            return Ok(None);
        }

        let mut trades = community.trades.iter().flat_map(|table| table.rows.iter());
        if trades.any(|trade| trade.fee.is_some()) {
            outcome.warnings.push(
                "the fairness figures are left out, because the `fee` of a coalition's trades is unknown"
                    .to_owned(),
            );
            return Ok(None);
        }

        let refused = |error| refusal(error, community);
        let blocks = community.batteries.iter();
        let joint_blocks = blocks.filter(|block| block.serves_community()).count();
        let planned;
        let (analysis, method) = if joint_blocks == 0 {
            let analysis = self.analyse(game(community, inputs)?, block.shapley);
            (analysis.map_err(refused)?, block.shapley)
        } else if can_plan_coalitions(community.member.len(), joint_blocks, outcome.quarters.len()) {
            planned = plan_coalitions(community, inputs)?;
            (&planned, Method::Exact)
        } else {
            let warning = "the fairness figures are left out, because there are too many coalitions to plan the batteries for each; \
                           use control = \"own-bill\", fewer members or a shorter period";
            outcome.warnings.push(warning.to_owned());
            return Ok(None);
        };

        let bills: Vec<i64> = outcome.accounts.iter().map(|account| account.bill).collect();
        // Bills are rounded in every quarter-hour, and a coalition's cost only once.
        let tolerance = 2 * (bills.len() + community.ppa.len()) as u64 * outcome.quarters.len() as u64;
        let assessment = analysis.assess(&bills, tolerance).map_err(refused)?;
        add_columns(community, analysis, &assessment, outcome);
        outcome.notes.push(ASSUMPTIONS.to_owned());

        let excess = bills.iter().sum::<i64>() - analysis.total;
        let excess = (excess.unsigned_abs() > tolerance).then_some(excess);
        Ok(Some(note(community, method, &assessment, excess)))
    }

    fn analyse(&mut self, game: Game, method: Method) -> Result<&Analysis, Error> {
        let known = self
            .last
            .take()
            .filter(|last| last.game == game && last.method == method);
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let analysis = match (known, method) {
            (Some(known), _) => known.analysis,
            (None, Method::Exact) => game.exact(threads)?,
            (None, Method::Sampled(sampling)) => game.sample(sampling.samples, sampling.seed, threads)?,
        };
        let analysed = AnalysedGame {
            game,
            method,
            analysis,
        };
        Ok(&self.last.insert(analysed).analysis)
    }
}

fn can_plan_coalitions(members: usize, kinds: usize, quarters: usize) -> bool {
    let passes = members + if kinds > 1 { kinds * PASSES_PER_KIND } else { 0 };
    // There are 2^members coalitions. The first condition also keeps the shift in range.
    members <= MAX_PLANNED_MEMBERS && passes.saturating_mul(quarters) <= MAX_PLANNED_WORK >> members
}

/// Analyses the game in which each coalition plans its batteries for itself.
fn plan_coalitions(community: &Community, inputs: &Inputs) -> Result<Analysis, CommunityError> {
    let count = community.member.len();
    let mut alone = community.without_trading();
    alone.sharing = Some(SharingTerms::default());

    // A coalition is a bit set of members, and the empty one costs nothing.
    let mut costs = vec![0];
    for coalition in 1..1_usize << count {
        let (members, others): (Vec<usize>, Vec<usize>) =
            (0..count).partition(|member| coalition >> member & 1 == 1);

        // The others take no part in sharing, so the coalition's batteries don't plan for their load.
        alone.member.clone_from(&community.member);
        for other in others {
            alone.member[other].terms.participation = Some(Share(0));
        }
        costs.push(game(&alone, inputs)?.cost(&members));
    }
    Analysis::from_costs(count, &costs).map_err(|error| refusal(error, community))
}

/// Trades the variant again, and builds the game from the net loads that its metering gives.
fn game(community: &Community, inputs: &Inputs) -> Result<Game, CommunityError> {
    let refused = |error| refusal(error, community);
    let count = community.member.len();
    let mut game = Game::new(count).map_err(refused)?;
    let mut net = vec![0; count];
    let mut fixed_costs = vec![0; count];

    // The observer cannot stop the run, so it keeps the first error for afterwards.
    let mut added = Ok(());
    let add = |quarter: &Quarter| {
        for (index, member) in quarter.members.iter().enumerate() {
            let needs = member.pooled(member.needs);
            let offers = member.pooled(member.offers);
            net[index] = needs - offers;
            // What stays out of sharing costs the same in every coalition.
            let prices = quarter.prices(index);
            fixed_costs[index] +=
                cost(member.needs - needs, prices.buy) - cost(member.offers - offers, prices.sell);
        }

        let prices = |member| {
            let prices = quarter.prices(member);
            Prices {
                buy: prices.buy,
                sell: prices.sell,
                shared: prices.within,
            }
        };
        added = added.and_then(|()| game.add_step_pro_rata(&net, prices));
    };

    let totals = inputs
        .market(community)?
        .run_with(inputs.values, inputs.values.epochs(), add);
    added.map_err(refused)?;
    game.add_fixed_costs(&fixed_costs).map_err(refused)?;
    game.add_fixed_costs(&totals.monthly_fees).map_err(refused)?;
    Ok(game)
}

fn refusal(error: Error, community: &Community) -> CommunityError {
    let name = |member: usize| &community.member[member].name;
    let message = match error {
        Error::OutOfRange(member) => format!("{}: {error}", name(member)),
        _ => error.to_string(),
    };
    CommunityError::about("shapley", message)
}

fn names(community: &Community, members: &[usize]) -> String {
    let names = members
        .iter()
        .map(|member| community.member[*member].name.as_str());
    names.collect::<Vec<_>>().join(", ")
}

fn add_columns(community: &Community, analysis: &Analysis, assessment: &Assessment, outcome: &mut Outcome) {
    let money = |amounts: &[i64]| Column::money(amounts.iter().copied());
    outcome.member_columns.push(("shapley", money(&analysis.shapley)));
    if let Some(errors) = &analysis.standard_errors {
        outcome.member_columns.push(("shapley_error", money(errors)));
    }

    let count = |count: u64| Column::Whole(vec![count.cast_signed()]);
    let worst = assessment.worst.as_ref();
    let members = worst.map(|worst| names(community, &worst.members));
    outcome.variant_columns.extend([
        ("shapley_distance", money(&[assessment.distance])),
        ("coalitions_better_alone", count(assessment.better_alone)),
        ("coalitions_examined", count(assessment.examined)),
        ("worst_coalition", Column::Text(vec![members.unwrap_or_default()])),
        (
            "worst_coalition_gain",
            money(&[worst.map_or(0, |worst| worst.gain)]),
        ),
    ]);
}

/// `excess` is the sum of the bills less that of the Shapley values, unless rounding explains it.
fn note(community: &Community, method: Method, assessment: &Assessment, excess: Option<i64>) -> String {
    let decimals = community::currency::decimals(&community.currency) as usize;
    let money = |amount: i64| format!("{:.decimals$} {}", amount as f64 / 1e6, community.currency);
    let sampled = if method == Method::Exact { "" } else { "sampled " };
    let mut parts = vec![format!(
        "the bills are {} from the {sampled}Shapley values; {} of {} {sampled}coalitions would do better alone",
        money(assessment.distance),
        assessment.better_alone,
        assessment.examined
    )];

    if let Some(worst) = &assessment.worst {
        let who = match worst.members.len() {
            count if count == community.member.len() => "all members together".to_owned(),
            count if count > MAX_NAMED => format!(
                "{} and {} more",
                names(community, &worst.members[..MAX_NAMED]),
                count - MAX_NAMED
            ),
            _ => names(community, &worst.members),
        };
        parts.push(format!("{who} would gain most, {}", money(worst.gain)));
    }

    if let Some(excess) = excess {
        let more = if excess > 0 { "more" } else { "less" };
        parts.push(format!(
            "the bills add up to {} {more} than sharing all that can be shared would cost, which is part of these figures",
            money(excess.abs())
        ));
    }
    parts.join("; ")
}
