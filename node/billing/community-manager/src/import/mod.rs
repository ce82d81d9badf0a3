//! What the import of a community has beyond a plain one: the meters of its file, their ids in the ledger,
//! and their gaps.

pub mod directions;
mod gaps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use causes::{Failure, printed};
use community::layout::Ids;
use formatting::abridged_list;
use gridseal_client::ApiRequest;
use import::tidy;
use meters::EPOCH_SECONDS;
use protocol::request::cluster::Genesis;
use session::Session;
use session::seal_right::Sealer;
use study::Operation;
use terminal::text;
use upload::lookup;
use upload::review::Review;

/// Meters that a message names.
const NAMED: usize = 50;

/// A community, its file and its cluster.
pub struct Community<'a> {
    /// What its file says.
    pub operation: &'a Operation,
    /// That file.
    pub file: &'a Path,
    /// Its ids in the ledger.
    pub ids: &'a Ids,
    /// A client of its cluster.
    pub client: &'a Session,
}

/// By meter: the epochs in which it is a member's.
type Spans<'a> = BTreeMap<&'a str, Vec<Range<u64>>>;

impl Community<'_> {
    /// When each of its meters is a member's.
    pub fn spans(&self) -> Spans<'_> {
        let mut spans = Spans::new();
        for meter in self
            .operation
            .terms
            .members
            .iter()
            .flat_map(|member| &member.meters)
        {
            spans.entry(&meter.id).or_default().push(meter.span.clone());
        }
        spans
    }

    /// Names the gaps of the files' period that the ledger has too.
    pub async fn note_gaps(&self, review: &Review, period: Range<u64>) {
        let lines = |spans: &Spans<'_>| {
            let mut lines = review.gaps(|meter| spans.get(&*tidy(meter)).cloned().unwrap_or_default());
            lines.extend(absent(spans, &review.meters().collect(), &period));
            lines
        };
        let mut spans = self.spans();
        if lines(&spans).is_empty() {
            return;
        }
        if let Some(gaps) = gaps::in_ledger(self.client, self.ids, &self.operation.terms, &period).await {
            for (meter, own) in &mut spans {
                let days = gaps.get(*meter).into_iter().flatten();
                *own = days
                    .flat_map(|days| {
                        own.iter()
                            .map(|span| span.start.max(days.start)..span.end.min(days.end))
                    })
                    .collect();
            }
        } else {
            text::note("the following are gaps of these files only; earlier imports may have filled them");
        }
        lines(&spans).iter().for_each(|line| text::note(line));
    }

    /// Says that these meters of the files are no member's; `None` without any.
    pub fn unknown_note(&self, meters: &[&str]) -> Option<String> {
        (!meters.is_empty()).then(|| {
            format!(
                "not booked, because no member in {} has these meters: {}. For a new or exchanged meter, add it to its member's \
                 `meters`, run `{community_apply}`, and import again",
                self.file.display(),
                abridged_list(meters, NAMED), community_apply = printed("community apply"))
        })
    }

    /// The ledger's id for each of these meters, which must exist there.
    pub async fn assets(&self, meters: &[&str]) -> Result<BTreeMap<Arc<str>, Arc<str>>, Failure> {
        let mut assets = BTreeMap::<Arc<str>, Arc<str>>::new();
        for meter in meters {
            let asset = self
                .ids
                .meter(&tidy(meter))
                .map_err(|error| Failure::usage(error.to_string()))?;
            assets.insert((*meter).into(), asset.as_str().into());
        }
        let new = lookup::new_meters(self.client, assets.values().map(|id| &**id)).await?;
        let new: Vec<&str> = meters
            .iter()
            .copied()
            .filter(|meter| new.contains(&&*assets[*meter]))
            .collect();
        if !new.is_empty() {
            return Err(Failure::refused(format!(
                "the cluster lacks these meters of {}: {}; nothing was booked. Run `{community_apply}` first",
                self.file.display(),
                abridged_list(&new, NAMED),
                community_apply = printed("community apply")
            )));
        }
        Ok(assets)
    }
}

/// Names the meters that should have values in the files' period, and have none.
fn absent(spans: &Spans<'_>, present: &BTreeSet<&str>, period: &Range<u64>) -> Option<String> {
    let overlaps = |span: &Range<u64>| span.start.max(period.start) < span.end.min(period.end);
    let absent = spans
        .iter()
        .filter(|(meter, spans)| !present.contains(*meter) && spans.iter().any(overlaps));
    let absent: Vec<&str> = absent.map(|(meter, _)| *meter).collect();
    (!absent.is_empty()).then(|| format!("these files have no values of: {}", abridged_list(&absent, NAMED)))
}

/// The first epoch that is too recent to be sealed.
pub fn sealed_before(sealer: Sealer, now: u64) -> Result<u64, Failure> {
    match sealer {
        Sealer::Client => Ok(now),
        Sealer::Nodes { grace } => Ok(now.saturating_sub(grace)),
        Sealer::Nobody => Err(Failure::refused(
            "nobody would seal these values, so nothing was booked. The admins can turn on automatic sealing with \
             `access.setSealPolicy`, or grant this key the role `operator` on `*`"
                .to_owned(),
        )),
    }
}

/// The current epoch according to the ledger's time.
pub async fn current_epoch(client: &Session) -> Result<u64, Failure> {
    let answer = client.call(0, &ApiRequest::of(&Genesis::new())).await?;
    let now = answer
        .now
        .ok_or_else(|| Failure::broken("the node's answer lacks the ledger's time".to_owned()))?;
    Ok(now / (EPOCH_SECONDS.unsigned_abs() * 1_000))
}
