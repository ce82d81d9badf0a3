//! The findings that can make a bill's amount wrong, and the estimates that it only mentions.

use ledger::{AssetId, ContractId, Label};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kinds of a bill's causes. `docs/reference/causes.md` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
#[expect(
    missing_docs,
    reason = "descriptions would turn the schema's list of names into objects"
)]
pub enum Kind {
    MissingValues,
    ClearedValues,
    SpreadValues,
    PeriodNotEnded,
    AwaitsApproval,
    BeforeFirstPpa,
    SwappedParties,
    WrongDirection,
    UnsealedFirmPpa,
    FirmWithoutStart,
    CountedTwice,
    CapHasRoom,
    CapOutOfOrder,
    ExcessShares,
    SplitPool,
    Unchecked,
}

impl Kind {
    /// The name by which such a cause is accepted.
    pub const fn name(self) -> &'static str {
        match self {
            Kind::MissingValues => "missing-values",
            Kind::ClearedValues => "cleared-values",
            Kind::SpreadValues => "spread-values",
            Kind::PeriodNotEnded => "period-not-ended",
            Kind::AwaitsApproval => "awaits-approval",
            Kind::BeforeFirstPpa => "before-first-ppa",
            Kind::SwappedParties => "swapped-parties",
            Kind::WrongDirection => "wrong-direction",
            Kind::UnsealedFirmPpa => "unsealed-firm-ppa",
            Kind::FirmWithoutStart => "firm-without-start",
            Kind::CountedTwice => "counted-twice",
            Kind::CapHasRoom => "cap-has-room",
            Kind::CapOutOfOrder => "cap-out-of-order",
            Kind::ExcessShares => "excess-shares",
            Kind::SplitPool => "split-pool",
            Kind::Unchecked => "unchecked",
        }
    }
}

/// Some epochs of a bill's period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub struct Epochs {
    /// How many there are.
    pub count: u64,
    /// The first of them.
    pub first: u64,
    /// The last of them.
    pub last: u64,
}

/// A finding that can make a bill's amount wrong.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BillCause")]
pub struct Cause {
    /// The name by which it is accepted.
    #[serde(rename = "name")]
    pub kind: Kind,
    /// The meter whose values it is about, or the counterparty at or below which that is. Absent for other
    /// meters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub meter: Option<AssetId>,
    /// The meter's registers, unless it is about all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub labels: Vec<Label>,
    /// The PPA that it is about. Absent for those of other assets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub contract: Option<ContractId>,
    /// For other meters and PPAs: the counterparty through which they affect the bill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub ask: Option<AssetId>,
    /// When it applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epochs: Option<Epochs>,
}

impl Cause {
    /// A cause without any facts.
    pub fn new(kind: Kind) -> Cause {
        Cause {
            kind,
            meter: None,
            labels: Vec::new(),
            contract: None,
            ask: None,
            epochs: None,
        }
    }

    /// Whether `other` is this cause or a part of it. Never for other meters and PPAs, whose extent is hidden.
    pub(in crate::bill) fn includes(&self, other: &Cause) -> bool {
        let is_named = self.meter.is_some() || self.contract.is_some();
        let has_subject =
            self.kind == other.kind && self.meter == other.meter && self.contract == other.contract;
        let has_labels = self.labels.is_empty()
            || (!other.labels.is_empty() && other.labels.iter().all(|label| self.labels.contains(label)));
        let has_epochs = match (self.epochs, other.epochs) {
            (Some(all), Some(part)) => {
                part.count <= all.count && all.first <= part.first && part.last <= all.last
            }
            (all, part) => all == part,
        };
        is_named && has_subject && has_labels && has_epochs
    }

    /// The cause as an invoice between these parties states it, which names only them and these PPAs.
    #[must_use]
    pub fn between(&self, parties: [&str; 2], contracts: &[&str]) -> Cause {
        let is_party = |asset: &AssetId| parties.contains(&asset.as_str());
        let is_theirs = |contract: &ContractId| contracts.contains(&contract.as_str());
        if !self.meter.as_ref().is_none_or(is_party) || !self.contract.as_ref().is_none_or(is_theirs) {
            return Cause::new(self.kind);
        }

        Cause {
            labels: Vec::new(),
            ask: self.ask.clone().filter(is_party),
            ..self.clone()
        }
    }
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = &[
        Kind::MissingValues.name(),
        Kind::ClearedValues.name(),
        Kind::SpreadValues.name(),
        Kind::PeriodNotEnded.name(),
        Kind::AwaitsApproval.name(),
        Kind::BeforeFirstPpa.name(),
        Kind::SwappedParties.name(),
        Kind::WrongDirection.name(),
        Kind::UnsealedFirmPpa.name(),
        Kind::FirmWithoutStart.name(),
        Kind::CountedTwice.name(),
        Kind::CapHasRoom.name(),
        Kind::CapOutOfOrder.name(),
        Kind::ExcessShares.name(),
        Kind::SplitPool.name(),
        Kind::Unchecked.name(),
    ];

    fn name(&self) -> &'static str {
        self.kind.name()
    }
}

/// Estimated values of others, on which a bill's amount rests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BillEstimate")]
pub struct Estimate {
    /// The meter, or the counterparty at or below which it is. Absent for other meters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub meter: Option<AssetId>,
    /// When they were estimated. Absent for other meters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epochs: Option<Epochs>,
}

impl Estimate {
    /// The estimate as an invoice between these parties states it, which names only them.
    #[must_use]
    pub fn between(&self, parties: [&str; 2]) -> Estimate {
        match &self.meter {
            Some(meter) if parties.contains(&meter.as_str()) => self.clone(),
            _ => Estimate::default(),
        }
    }
}
