//! Finds what can make a bill's amount wrong, and what explains a small one.
//!
//! A node has to find that out, because a buyer may not read its seller's values. The diagnosis sees the
//! whole ledger, and is the same for every key. A [`Sight`] then decides what is named. It tells when values
//! are missing or estimated, and never what they are.
//!
//! The rule for values is that every meter that the bill depends on needs a value in every ended epoch in
//! which it counts.
//!
//! ```text
//! Case ─ Sides ─ Survey ─ one pass over the epochs ─ flaws, deliveries ─ dry runs ─ Diagnosis ─ Sight ─ causes
//! ```

mod active_ppa;
mod budget;
mod cap_order;
mod cap_room;
mod caps;
mod case;
mod dates;
mod dry_runs;
mod flaws;
mod found;
mod gaps;
mod groups;
mod idle;
mod lost_days;
mod pools;
mod sides;
mod sight;
mod source;
mod survey;
mod waiting;

use ledger::Ledger;
use proofs::bill::is_of_community;

use self::case::Case;
pub(crate) use self::case::Subject;
pub(crate) use self::found::Diagnosis;
pub(crate) use self::found::{Cap, Finding, Found, Reranking, Resealing, Waiting};
use self::groups::Suspects;
use self::sides::Sides;
pub(crate) use self::sight::Sight;
pub(crate) use self::source::Source;
use self::survey::Survey;
use super::error::BillError;
use crate::base::epoch_set::EpochSet;

/// Diagnoses a period. That may take many seconds, so `ledger` should be a copy.
pub(crate) async fn of(
    source: &dyn Source,
    ledger: &Ledger,
    subject: Subject<'_>,
) -> Result<Diagnosis, BillError> {
    let ppas = ledger.list_ppas(None);
    let case = raft::block_in_place(|| Case::new(ledger, &ppas, &subject));
    let is_for_payment = is_for_payment(&case);

    let mut found = Vec::new();
    let mut sides = Sides::default();
    if is_for_payment && case.has_trades() {
        sides = raft::block_in_place(|| Sides::of(&case));
        found = investigate(source, &case, &sides).await?;
    }
    if is_for_payment {
        found.extend(raft::block_in_place(|| pools::of(&case)));
    }
    found.extend(raft::block_in_place(|| waiting::of(&case, &sides)));

    let unended = EpochSet::from(case.ended().end..case.period.end);
    if is_for_payment && !unended.is_empty() {
        found.push(Found::own(None, Finding::NotEnded(unended)));
    }

    let active = case
        .active_ppas
        .iter()
        .filter(|ppa| ppa.is_active_within(&case.period));
    Ok(Diagnosis {
        asset: case.asset.clone(),
        checked_before: is_for_payment.then_some(case.ended().end),
        active: active.map(|ppa| ppa.terms.id.clone()).collect(),
        ended: raft::block_in_place(|| dates::ended_while_idle(&case)),
        found,
    })
}

/// Reads the period's epochs, and evaluates what they show about the meters and the PPAs.
async fn investigate(
    source: &dyn Source,
    case: &Case<'_>,
    sides: &Sides<'_>,
) -> Result<Vec<Found>, BillError> {
    let suspects = raft::block_in_place(|| Suspects::of(case, sides));
    let Some(survey) = observe_meters(source, case, sides, &suspects).await? else {
        return Ok(vec![Found::own(None, Finding::Unchecked)]);
    };

    let mut found = raft::block_in_place(|| {
        let mut found = flaws::of(case, sides, &survey);
        found.extend(lost_days::of(case, &survey));
        found.extend(idle::of(case, sides, &survey.observations));
        found.extend(dates::of(case, &survey.observations));
        found.extend(suspects.findings(case, sides, &survey.observations));
        found
    });
    found.extend(cap_room::of(source, case, sides, &survey.observations).await?);
    found.extend(cap_order::of(source, case, sides).await?);
    Ok(found)
}

/// Observes the meters in the period and on the days around it. If that is too much, it observes only the
/// period. `None` if even that is too much.
async fn observe_meters(
    source: &dyn Source,
    case: &Case<'_>,
    sides: &Sides<'_>,
    suspects: &Suspects<'_>,
) -> Result<Option<Survey>, BillError> {
    if let Some(mut survey) = raft::block_in_place(|| Survey::plan_with_margins(case, sides)) {
        suspects.watch(case, &mut survey.observations);
        source.observe(&mut survey.observations).await?;
        if !survey.observations.has_dropped_history() {
            return Ok(Some(survey));
        }
    }

    let mut survey = raft::block_in_place(|| Survey::plan_without_margins(case, sides));
    if let Some(survey) = &mut survey {
        suspects.watch(case, &mut survey.observations);
        source.observe(&mut survey.observations).await?;
    }
    Ok(survey)
}

/// The amounts of a study or a community are on other documents, which have their own checks of the meters.
fn is_for_payment(case: &Case<'_>) -> bool {
    // Fills are owed, whatever type an operator gives its asset.
    if !case.traded.is_empty() || !case.participants.is_empty() {
        return true;
    }
    if is_of_community(case.asset.as_str()) {
        let mut versions = case.active_ppas.iter().flat_map(|ppa| ppa.stored.versions());
        return versions.any(|terms| terms.price.get() != 0);
    }
    !case.ledger.is_study_asset(case.asset)
}
