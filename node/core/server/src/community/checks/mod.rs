//! Finds the causes for which a node hands out no final run unless they are accepted.
//!
//! They can make an amount wrong, but are no error in the ledger. So voters sign such a run, and the caller
//! decides. `docs/reference/community-billing.md` has the rules.

mod wording;

use std::collections::BTreeSet;

use causes::{Accepted, Report};
use community::{Month, Terms};
use protocol::response::books::run::{
    Completeness, FILE_CAUSES, MISSING_VALUES, MeterDays, NODE_CAUSES, UnstatedDirection,
};
use serde::Serialize;

use super::records::Community;

const UNASSIGNED_VALUES: &str = "unassigned-values";

/// What the ledger shows against a final run.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Cause {
    MissingValues(MeterDays),
    ClearedValues(MeterDays),
    SpreadValues(MeterDays),
    UnassignedValues(MeterDays),
    UnstatedDirection(UnstatedDirection),
    /// A member has no meter, first on this day.
    MissingMeter {
        member: String,
        day: String,
    },
    /// A meter has only zeros, under labels that have never had drawn energy.
    NoConsumption {
        meter: String,
        member: String,
    },
    /// The same for fed-in energy.
    NoFeedIn {
        meter: String,
        member: String,
    },
    SellerWithoutFeedIn {
        member: String,
    },
    NobodyFeedsIn {},
    NoMembers {},
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = NODE_CAUSES;

    fn name(&self) -> &'static str {
        match self {
            Self::MissingValues(_) => MISSING_VALUES,
            Self::ClearedValues(_) => "cleared-values",
            Self::SpreadValues(_) => "spread-values",
            Self::UnassignedValues(_) => UNASSIGNED_VALUES,
            Self::UnstatedDirection(_) => "unstated-direction",
            Self::MissingMeter { .. } => "missing-meter",
            Self::NoConsumption { .. } => "no-consumption",
            Self::NoFeedIn { .. } | Self::SellerWithoutFeedIn { .. } | Self::NobodyFeedsIn {} => "no-feed-in",
            Self::NoMembers {} => "no-members",
        }
    }
}

/// What the pass over a run's months has seen beyond its [`Completeness`].
#[derive(Default)]
pub(super) struct Observations {
    /// The causes that lie in single meters' values.
    pub(super) causes: Vec<Cause>,
    /// The members of the run's month who have a meter that may feed in.
    pub(super) producers: BTreeSet<String>,
}

/// A new run, as far as the checks need it.
pub(super) struct Subject<'a> {
    pub(super) community: &'a Community,
    pub(super) terms: &'a Terms,
    pub(super) month: Month,
    pub(super) completeness: &'a Completeness,
    pub(super) is_without_invoices: bool,
}

impl Subject<'_> {
    /// All causes of the run.
    pub(super) fn causes(&self, observed: Observations) -> Vec<Report> {
        let completeness = self.completeness;
        let unstated = completeness.unstated_direction.iter().cloned();
        let unassigned = completeness.unassigned.iter();
        let unassigned = unassigned.filter(|days| !self.has_left_knowingly(&days.meter));

        let mut causes = Vec::from_iter(unstated.map(Cause::UnstatedDirection));
        causes.extend(completeness.missing.iter().cloned().map(Cause::MissingValues));
        causes.extend(self.missing_meters());
        causes.extend(unassigned.cloned().map(Cause::UnassignedValues));
        causes.extend(observed.causes);
        causes.extend(self.missing_producers(&observed.producers));
        if self.is_without_invoices {
            causes.push(Cause::NoMembers {});
        }
        causes.iter().map(wording::report).collect()
    }

    /// Whether a run has accepted unassigned values since the meter left the community. Files often go on
    /// listing a former member, which must not stop every later month.
    fn has_left_knowingly(&self, meter: &str) -> bool {
        let listings = self.terms.members.iter().flat_map(|member| &member.meters);
        let ends = listings
            .filter(|listed| listed.id == meter)
            .map(|listed| listed.span.end);
        let Some(end) = ends.max() else {
            return false;
        };

        self.community.runs.iter().any(|recorded| {
            end <= recorded.run.last.get() && recorded.summary.accepted.contains(UNASSIGNED_VALUES)
        })
    }

    /// The members whose meters leave out a part of their membership.
    fn missing_meters(&self) -> Vec<Cause> {
        let terms = self.terms;
        // While nobody has a meter, there is no energy to share.
        let epochs = terms.epochs(self.month);
        let metered = Vec::from_iter(epochs.filter(|epoch| terms.expected_meters(*epoch).next().is_some()));

        let mut causes = Vec::new();
        for member in terms.members.iter().filter(|member| !member.meters.is_empty()) {
            let has_meter = |epoch: &u64| member.meters.iter().any(|meter| meter.span.contains(epoch));
            let mut epochs = metered.iter().filter(|epoch| member.span.contains(epoch));
            if let Some(first) = epochs.find(|epoch| !has_meter(epoch)) {
                causes.push(Cause::MissingMeter {
                    member: member.id.clone(),
                    day: terms.calendar.date(*first).to_string(),
                });
            }
        }
        causes
    }

    /// The sellers that can't have delivered anything, and a community that can't have shared anything.
    fn missing_producers(&self, producers: &BTreeSet<String>) -> Vec<Cause> {
        let terms = self.terms.in_month(self.month);
        let sellers = terms
            .agreements
            .iter()
            .map(|agreement| &terms.members[agreement.seller]);
        let metered_sellers = sellers.filter(|seller| !seller.meters.is_empty());

        let mut causes = Vec::new();
        for member in BTreeSet::from_iter(metered_sellers.map(|seller| seller.id.clone())) {
            if !producers.contains(&member) {
                causes.push(Cause::SellerWithoutFeedIn { member });
            }
        }

        let has_meters = terms.members.iter().any(|member| !member.meters.is_empty());
        if terms.sharing.is_some() && has_meters && producers.is_empty() {
            causes.push(Cause::NobodyFeedsIn {});
        }
        causes
    }
}

/// The accepted names that a new run records: those of its causes, and those that only the caller can check.
pub(super) fn to_record(accepted: &Accepted, causes: &[Report]) -> Accepted {
    let is_found = |name: &str| causes.iter().any(|cause| cause.name == name);
    let names = accepted.names();
    names
        .filter(|name| is_found(name) || FILE_CAUSES.contains(name))
        .collect()
}
