//! Asks a node why the bill's PPAs may have delivered another amount than expected.

use proofs::epoch_text;
use protocol::request::balancing;
use protocol::response::books::diagnosis::{Cause, Diagnosis};

use crate::cli::printed_commands::quoted;
use crate::cli::text;
use server::bill::Proof;
use server::client::{Client, Error};

/// The maximum number of causes that are printed.
const MAX_LINES: usize = 20;

/// Says that a bill's diagnosis couldn't be fetched.
pub(super) fn warn_of_failure(error: &Error) {
    text::note(&format!(
        "warning: the PPAs weren't checked for missing or estimated meter values: {error}"
    ));
}

pub(super) async fn fetch(client: &Client, proof: &Proof) -> Result<Vec<Diagnosis>, Error> {
    let period = &proof.period;
    let request = balancing::Diagnosis::new(&proof.asset)
        .from(period.first)
        .to(period.last)
        .zone(&period.zone);
    client.fetch(0, &request).await
}

/// Whether the node has checked the meters that an active PPA depends on.
pub(super) fn covers_meters(diagnoses: &[Diagnosis]) -> bool {
    diagnoses
        .iter()
        .any(|diagnosis| diagnosis.active && diagnosis.checked_before.is_some())
}

/// Why `--complete` refuses the bill; `None` if it doesn't.
pub(super) fn why_incomplete(diagnoses: Option<&[Diagnosis]>, last_epoch: u64) -> Option<&'static str> {
    const NO_PPA: &str =
        "the asset has no PPA in this period, so nothing was checked. If that is intended, use --strict";

    let Some(diagnoses) = diagnoses else {
        return Some("it couldn't be checked. Repeat the command, or use --strict");
    };
    let Some(first) = diagnoses.first() else {
        return Some(NO_PPA);
    };
    let Some(checked_before) = first.checked_before else {
        return Some("it wasn't checked, because it isn't for payment. Use --strict");
    };
    if checked_before <= last_epoch {
        return Some("its period hasn't ended. End it with --to last, or use --strict");
    }

    if has_obstacle(diagnoses) {
        return Some("the warnings above say what it lacks");
    }

    // An offer or a PPA that starts later has a diagnosis too, although no meter was checked for it.
    (!covers_meters(diagnoses)).then_some(NO_PPA)
}

/// An unknown warning of a newer node counts too.
fn has_obstacle(diagnoses: &[Diagnosis]) -> bool {
    let is_tolerated =
        |cause: &Cause| [Cause::ESTIMATED_VALUES, Cause::PROPOSED].contains(&cause.code.as_str());
    let mut causes = diagnoses.iter().flat_map(|diagnosis| &diagnosis.causes);
    causes.any(|cause| cause.warning && !is_tolerated(cause))
}

/// Prints the warnings about the earlier period whose change a bill charges, and returns why `--complete`
/// refuses that change. The period needs no active PPA, since the change may be that one was voided.
pub(super) async fn check_corrected(client: &Client, corrected: &Proof) -> Option<&'static str> {
    let mut diagnoses = match fetch(client, corrected).await {
        Ok(diagnoses) => diagnoses,
        Err(error) => {
            warn_of_failure(&error);
            return Some(
                "the period that it corrects couldn't be checked. Repeat the command, or use --strict",
            );
        }
    };

    // The earlier bill has had the notes.
    for diagnosis in &mut diagnoses {
        diagnosis.causes.retain(|cause| cause.warning);
        for cause in &mut diagnosis.causes {
            cause.message.insert_str(0, "in the corrected period, ");
        }
    }
    for line in lines(&diagnoses, corrected) {
        text::note(&line);
    }

    has_obstacle(&diagnoses).then_some("the warnings above say what the period that it corrects lacks")
}

/// The warnings, and then the notes.
pub(super) fn lines(diagnoses: &[Diagnosis], proof: &Proof) -> Vec<String> {
    let mut causes = Vec::from_iter(diagnoses.iter().flat_map(|diagnosis| &diagnosis.causes));
    causes.sort_by_key(|cause| !cause.warning);

    let mut lines = Vec::new();
    for cause in causes.iter().take(MAX_LINES) {
        let level = if cause.warning { "warning" } else { "note" };
        lines.push(format!("{level}: {}", cause.message));
    }
    if causes.len() > MAX_LINES {
        lines.push(format!(
            "note: `gridseal call balancing.diagnosis {} from={} to={}` lists {} more",
            quoted(&format!("assetId={}", proof.asset)),
            epoch_text::start(proof.period.first.get(), proof.genesis.epoch_ms),
            epoch_text::end(proof.period.last.get(), proof.genesis.epoch_ms),
            causes.len() - MAX_LINES
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn is_complete(response: Value) -> bool {
        let diagnoses: Vec<Diagnosis> = serde_json::from_value(response).expect("a diagnosis");
        why_incomplete(Some(&diagnoses), 9).is_none()
    }

    #[test]
    fn a_bill_is_complete_only_if_the_node_says_that_it_checked_all_of_it() {
        assert!(why_incomplete(None, 9).is_some());
        assert!(!is_complete(json!([])));
        assert!(!is_complete(
            json!([{"contractId": "sun", "active": true, "causes": []}])
        ));
        assert!(!is_complete(
            json!([{"contractId": "sun", "active": true, "causes": [], "checkedBefore": 9}])
        ));

        for (code, passes) in [
            ("estimated_values", true),
            ("proposed", true),
            ("values_unchecked", false),
            ("new", false),
        ] {
            let causes = [
                Cause::warning(code, String::new()),
                Cause::note(Cause::DATES, String::new()),
            ];
            for active in [true, false] {
                let sun =
                    json!({"contractId": "sun", "active": active, "causes": causes, "checkedBefore": 10});
                assert_eq!(is_complete(json!([sun])), passes && active, "{code}, {active}");
            }
        }
    }
}
