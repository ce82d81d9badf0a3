//! What the import of a community has beyond a plain one: the meters of its file, their ids in the ledger,
//! and their gaps.

pub mod directions;
mod gaps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use causes::{Command, Message, message};
use community::Terms;
use formatting::abridged_list;
use gridseal_client::ApiRequest;
use import::tidy;
use meters::EPOCH_SECONDS;
use protocol::request::cluster::Genesis;
use session::Session;
use session::seal_right::Sealer;
use upload::lookup;
use upload::review::Review;

use crate::Error;
use crate::deployment::Deployment;
use crate::wording::MAX_METERS;

/// By meter: the epochs in which it is a member's.
type Spans<'a> = BTreeMap<&'a str, Vec<Range<u64>>>;

/// When each of the community's meters is a member's.
pub fn spans(terms: &Terms) -> Spans<'_> {
    let mut spans = Spans::new();
    for meter in terms.members.iter().flat_map(|member| &member.meters) {
        spans.entry(&meter.id).or_default().push(meter.span.clone());
    }
    spans
}

/// The lines that name those gaps of the files' period that the ledger has too.
pub async fn remaining_gaps(
    session: &Session,
    deployment: &Deployment,
    review: &Review,
    period: Range<u64>,
) -> Vec<String> {
    let lines = |spans: &Spans<'_>| {
        let mut lines = review.gaps(|meter| spans.get(&*tidy(meter)).cloned().unwrap_or_default());
        lines.extend(absent(spans, &review.meters().collect(), &period));
        lines
    };
    let terms = &deployment.operation.terms;
    let mut spans = spans(terms);
    let mut of_files = lines(&spans);
    if of_files.is_empty() {
        return of_files;
    }

    let Some(gaps) = gaps::in_ledger(session, &deployment.ids, terms, &period).await else {
        let caveat = "the following are gaps of these files only; earlier imports may have filled them";
        of_files.insert(0, caveat.to_owned());
        return of_files;
    };
    for (meter, own) in &mut spans {
        let days = gaps.get(*meter).into_iter().flatten();
        *own = days
            .flat_map(|days| {
                own.iter()
                    .map(|span| span.start.max(days.start)..span.end.min(days.end))
            })
            .collect();
    }
    lines(&spans)
}

/// Says that these meters of the files are no member's; `None` without any.
pub fn unknown_note(deployment: &Deployment, meters: &[&str]) -> Option<Message> {
    (!meters.is_empty()).then(|| {
        message!(
            "not booked, because no member in {} has these meters: {}. For a new or exchanged meter, add it to its member's \
             `meters`, run `{apply}`, and import again",
            deployment.file.display(),
            abridged_list(meters, MAX_METERS);
            apply = Command::new("community apply")
        )
    })
}

/// The ledger's id for each of these meters, which must exist there.
pub async fn assets(
    session: &Session,
    deployment: &Deployment,
    meters: &[&str],
) -> Result<BTreeMap<Arc<str>, Arc<str>>, Error> {
    let mut assets = BTreeMap::<Arc<str>, Arc<str>>::new();
    for meter in meters {
        let asset = deployment.ids.meter(&tidy(meter)).map_err(Error::MeterId)?;
        assets.insert((*meter).into(), asset.as_str().into());
    }

    let new = lookup::new_meters(session, assets.values().map(|id| &**id)).await?;
    if !new.is_empty() {
        let missing = meters
            .iter()
            .copied()
            .filter(|meter| new.contains(&&*assets[*meter]));
        return Err(Error::MissingMeters {
            file: deployment.file.clone(),
            meters: missing.map(str::to_owned).collect(),
        });
    }
    Ok(assets)
}

/// Names the meters that should have values in the files' period, and have none.
fn absent(spans: &Spans<'_>, present: &BTreeSet<&str>, period: &Range<u64>) -> Option<String> {
    let overlaps = |span: &Range<u64>| span.start.max(period.start) < span.end.min(period.end);
    let absent = spans
        .iter()
        .filter(|(meter, spans)| !present.contains(*meter) && spans.iter().any(overlaps));
    let absent: Vec<&str> = absent.map(|(meter, _)| *meter).collect();
    (!absent.is_empty()).then(|| {
        format!(
            "these files have no values of: {}",
            abridged_list(&absent, MAX_METERS)
        )
    })
}

/// The first epoch that is too recent to be sealed.
pub fn sealed_before(sealer: Sealer, now: u64) -> Result<u64, Error> {
    match sealer {
        Sealer::Client => Ok(now),
        Sealer::Nodes { grace } => Ok(now.saturating_sub(grace)),
        Sealer::Nobody => Err(Error::NobodySeals),
    }
}

/// The current epoch according to the ledger's time.
pub async fn current_epoch(session: &Session) -> Result<u64, Error> {
    let answer = session.call(0, &ApiRequest::of(&Genesis::new())).await?;
    let now = answer.now.ok_or(Error::NoLedgerTime)?;
    Ok(now / (EPOCH_SECONDS.unsigned_abs() * 1_000))
}
