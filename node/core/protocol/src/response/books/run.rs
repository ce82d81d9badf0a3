//! A community's billing runs and invoices.

use std::collections::BTreeMap;

use causes::{Accepted, Command, Report};
use community::{Account, Invoice, Proof};
use formatting::{counted, list};
use jiff::civil::Date;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use super::fields::Fields;
use crate::response::{Hex, Object};

/// The name of the cause that `allow_missing` accepts. The invoices disclose it, so a run's `accepted` lacks it.
pub const MISSING_VALUES: &str = "missing-values";

/// The names of the causes against a final run that a node finds.
pub const NODE_CAUSES: &[&str] = &[
    MISSING_VALUES,
    "cleared-values",
    "spread-values",
    "unassigned-values",
    "unstated-direction",
    "missing-meter",
    "no-consumption",
    "no-feed-in",
    "no-members",
];

/// The names of those that `gridseal community bill` finds in the files. A node records them as it is told.
pub const FILE_CAUSES: &[&str] = &[
    "allocation-differs",
    "unread-file",
    "unlisted-meter",
    "solar-consumption",
    "doubtful-vat",
    "suspect-price",
    "ambiguous-number",
    "unstated-currency",
];

/// The result of a long computation, or its progress.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct Polled<T> {
    /// If false, there is only `progress`: repeat the request at the same node.
    pub done: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<RunProgress>,
    #[serde(flatten)]
    pub result: Option<T>,
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Polled<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct State {
            done: bool,
            progress: Option<RunProgress>,
        }
        let fields = Fields::deserialize(from)?;
        let State { done, progress } = fields.peek::<_, D::Error>()?;
        let result = done.then(|| fields.parse::<_, D::Error>()).transpose()?;
        Ok(Polled {
            done,
            progress,
            result,
        })
    }
}

/// How far a run has come.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RunProgress {
    /// The quarter-hours that were read.
    pub epochs: u64,
    /// Those to read; 0 while the run waits for its turn. It grows if billed months need corrections.
    pub of: u64,
}

/// A month's completeness.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Checked {
    pub completeness: Completeness,
}

/// All invoices of a month.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BillingRun {
    pub number: u32,
    pub recorded: bool,
    /// The last log entry that it takes into account.
    pub entry: u64,
    /// Null if no invoices can be computed until epochs are sealed again.
    #[serde(deserialize_with = "Option::deserialize")]
    pub root: Option<Hex>,
    pub completeness: Completeness,
    #[schemars(with = "Vec<Object>")]
    pub invoices: Vec<Invoice>,
    /// The community's VAT, fees and rounding. With the invoices' totals it adds up to zero.
    #[schemars(with = "Object")]
    pub account: Account,
    /// What stops a final run unless it is accepted, each with its `name`, facts, `message` and `remedies`. A
    /// recorded run has none.
    // It is always there. The `Option` stays because programs read this field.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schemars(with = "Vec<Object>")]
    pub causes: Option<Vec<Report>>,
    /// The names of the accepted causes that the run records.
    #[schemars(with = "Vec<String>")]
    pub accepted: Accepted,
    /// With `final`: the signed run, for `community.record`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub record: Option<String>,
    /// Why there is no `record`, or no `root`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
}

/// Why a run can't be final.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Obstacle {
    /// `month_not_ended`, `earlier_month`, `unsealed`, `wrong_direction`, `missing_values`, `has_causes` or
    /// `no_quorum`.
    pub code: String,
    pub message: String,
    /// The commands in `message`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
}

/// A member's invoice, with its proof once the run is recorded.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberInvoice {
    pub recorded: bool,
    #[schemars(with = "Object")]
    pub invoice: Invoice,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Object>")]
    pub proof: Option<Proof>,
}

/// A page of a run's proofs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Proofs {
    /// The number of proofs on all pages.
    pub total: usize,
    /// It differs between the pages of a draft that was computed again.
    pub root: Hex,
    #[schemars(with = "Vec<Object>")]
    pub proofs: Vec<Proof>,
}

/// What a month lacks for a final run.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Completeness {
    /// Whether no value, seal or price is missing, and no value has the wrong direction. Estimates count as
    /// values.
    pub complete: bool,
    /// Includes the gaps that a backdated change has opened in a billed month since the last run.
    pub missing: Vec<MeterDays>,
    pub estimated: Vec<MeterDays>,
    /// Values that contradict their meter's declared direction. They prevent a final run.
    pub wrong_direction: Vec<MeterDays>,
    /// Energy of meters that belong to no member at its time. `member` is empty.
    pub unassigned: Vec<MeterDays>,
    /// The meters that are expected to feed in, and fed in nothing in the month.
    pub no_feed_in: Vec<String>,
    /// The meters whose direction the terms don't state.
    pub unstated_direction: Vec<UnstatedDirection>,
    /// The epochs of this month and of billed ones that await a seal, a reseal or a certificate.
    pub unsealed: Vec<Epochs>,
    /// The first missing price, in words.
    pub prices: Vec<String>,
}

/// A meter without a stated direction.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct UnstatedDirection {
    pub meter: String,
    pub member: String,
    /// The direction that its values have shown, if it has had any energy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen: Option<String>,
}

/// The days on which a meter is affected.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MeterDays {
    /// Without the community's prefix, like `member`.
    pub meter: String,
    pub member: String,
    /// `drawn` or `fed-in`, if only that direction is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direction: Option<String>,
    pub days: Vec<Day>,
}

impl MeterDays {
    /// `days` has the number of affected quarter-hours of each day.
    pub fn new(meter: &str, member: &str, days: &BTreeMap<Date, u32>) -> Self {
        let days = days.iter().map(|(day, &epochs)| Day {
            day: day.to_string(),
            epochs,
        });
        Self {
            meter: meter.to_owned(),
            member: member.to_owned(),
            direction: None,
            days: days.collect(),
        }
    }

    /// Describes the days, with consecutive ones joined.
    pub fn describe_days(&self) -> String {
        let date = |day: &Day| day.day.parse::<Date>().ok();
        let spans = self
            .days
            .chunk_by(|one, next| date(one).and_then(|day| day.tomorrow().ok()) == date(next));
        let spans = spans.map(|span| match span {
            [first, .., last] => format!("{} to {}", first.day, last.day),
            _ => span[0].day.clone(),
        });
        let count: u32 = self.days.iter().map(|day| day.epochs).sum();
        format!("{} ({})", list(spans), counted(count, "quarter-hour"))
    }
}

/// A day in the community's time zone.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Day {
    pub day: String,
    /// How many of its quarter-hours are affected.
    pub epochs: u32,
}

/// An inclusive range of epochs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Epochs {
    pub first: u64,
    pub last: u64,
}
