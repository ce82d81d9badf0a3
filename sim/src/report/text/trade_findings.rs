//! Words the result of a scenario's own trade.

use checkers::wording::list;

use crate::faults::timeline::{EventKind, Timeline};
use crate::outcome::trade::TradeResult;
use crate::outcome::trade::bills::Delivered;
use crate::outcome::trade::corrections::Correction;
use crate::report::assessment::Assessment;
use crate::scenario::trade::amounts::money;

/// The heading of [`corrections`].
pub(crate) const CORRECTIONS: &str = "Corrections";

/// A line for each PPA.
pub(crate) fn deliveries(trade: &TradeResult) -> Vec<String> {
    let lines = trade.ppas.iter().map(|ppa| {
        let Delivered { wh, amount } = ppa.delivered;
        let because = ppa.why_nothing.as_ref().map(|why| format!(", because {why}"));
        format!(
            "{}: {} delivered {wh} Wh to {} for {}{}",
            ppa.id,
            ppa.seller,
            ppa.buyer,
            money(amount),
            because.unwrap_or_default()
        )
    });
    lines.collect()
}

/// The heading of [`statements`].
pub(crate) const STATEMENTS: &str = "Statements";

/// The most statements that a report lists.
const MAX_STATEMENTS: usize = 20;

/// One journal of a trade with upstreams, in the form in which `gridseal up` prints the lesson.
pub(crate) fn statements(assessment: &Assessment) -> Vec<String> {
    let Some(journal) = assessment.trade.and_then(|trade| trade.journal.as_ref()) else {
        return Vec::new();
    };

    let mut lines = vec![format!(
        "the journal of {} in epoch {}:",
        journal.asset, journal.epoch
    )];
    for statement in journal.statements.iter().take(MAX_STATEMENTS) {
        lines.push(format!(
            "{:<11} → {:<11} {} Wh  {}",
            statement.from, statement.to, statement.energy, statement.kind
        ));
    }
    if journal.statements.len() > MAX_STATEMENTS {
        lines.push(format!("and {} more", journal.statements.len() - MAX_STATEMENTS));
    }
    lines
}

/// What the first seals delivered in the epochs that were corrected, and what became of that.
pub(crate) fn corrections(assessment: &Assessment) -> Vec<String> {
    let Some(TradeResult {
        ppas,
        corrections: Some(corrections),
        ..
    }) = assessment.trade
    else {
        return Vec::new();
    };
    if corrections.is_empty() {
        return vec!["none: each epoch's first seal already had its final deliveries".to_owned()];
    }

    let mut lines = vec![introduction(corrections, &assessment.report.timeline)];
    for (position, ppa) in ppas.iter().enumerate() {
        if corrections
            .iter()
            .all(|epoch| epoch.first[position] == epoch.corrected[position])
        {
            continue;
        }
        let first: Delivered = corrections.iter().map(|epoch| epoch.first[position]).sum();
        let corrected: Delivered = corrections.iter().map(|epoch| epoch.corrected[position]).sum();
        lines.push(format!(
            "{}: the first seals delivered {first}, which was corrected to {corrected}",
            ppa.id
        ));
    }
    lines
}

fn introduction(corrections: &[Correction], timeline: &Timeline) -> String {
    let runs = corrections.chunk_by(|a, b| a.epoch + 1 == b.epoch);
    let epochs = list(runs.map(|run| match run {
        [first, .., last] => format!("{} to {}", first.epoch, last.epoch),
        _ => run[0].epoch.to_string(),
    }));
    let subject = if corrections.len() == 1 {
        format!("epoch {epochs} was")
    } else {
        format!("epochs {epochs} were")
    };

    let spans = timeline.spans();
    let is_during_fault = |correction: &Correction| {
        let mut events = timeline.events.iter();
        let sealing = events.find(|event| matches!(event.what, EventKind::NewestBlock { index, .. } if index >= correction.first_block));
        sealing.is_some_and(|event| spans.iter().any(|span| span.lasts.contains(&event.at_ms)))
    };
    let when = if corrections.iter().all(is_during_fault) {
        " during a fault,"
    } else {
        ""
    };
    format!("{subject} first sealed{when} before all meter values and changes had arrived")
}
