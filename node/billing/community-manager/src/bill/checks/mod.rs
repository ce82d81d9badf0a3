//! Finds the causes against a final run that no node can see, because they are in the community file or in the
//! meter files.

mod allocation;
mod meter_files;
mod vat;
mod wording;

use causes::Report;
use community::{Invoice, Month};
use protocol::response::books::community::ListedRun;
use protocol::response::books::run::{BillingRun, FILE_CAUSES};
use serde::Serialize;

use crate::deployment::Deployment;

/// The name of the cause that quotes the meter reader's error.
pub const UNREAD_FILE: &str = "unread-file";
const UNLISTED_METER: &str = "unlisted-meter";

/// What the files show against a final run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum Cause {
    /// The energy is that of the days that differ, of which `day` is the first.
    AllocationDiffers {
        member: String,
        stated_wh: i64,
        billed_wh: i64,
        day: String,
    },
    UnreadFile {
        file: String,
        error: String,
    },
    UnlistedMeter {
        meter: String,
    },
    SolarConsumption {
        meter: String,
    },
    /// The supplier's rate is charged by an issuer without a tax id.
    ImpliedVat {
        members: Vec<String>,
    },
    SellersWithoutVat {
        members: Vec<String>,
    },
    SellersWithoutTaxId {
        members: Vec<String>,
    },
    SuspectPrice {
        terms: String,
    },
    AmbiguousNumber {
        reading: String,
    },
    UnstatedCurrency {
        currency: String,
    },
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = FILE_CAUSES;

    fn name(&self) -> &'static str {
        match self {
            Self::AllocationDiffers { .. } => "allocation-differs",
            Self::UnreadFile { .. } => UNREAD_FILE,
            Self::UnlistedMeter { .. } => UNLISTED_METER,
            Self::SolarConsumption { .. } => "solar-consumption",
            Self::ImpliedVat { .. } | Self::SellersWithoutVat { .. } | Self::SellersWithoutTaxId { .. } => {
                "doubtful-vat"
            }
            Self::SuspectPrice { .. } => "suspect-price",
            Self::AmbiguousNumber { .. } => "ambiguous-number",
            Self::UnstatedCurrency { .. } => "unstated-currency",
        }
    }
}

/// All causes of a new run: those that the node has found, and those of the files. `earlier` are the recorded
/// runs.
pub fn all(deployment: &Deployment, month: Month, run: &BillingRun, earlier: &[ListedRun]) -> Vec<Report> {
    let mut reports = run.causes.clone().unwrap_or_default();
    let own = of_files(deployment, month, &run.invoices, earlier);
    reports.extend(own.iter().map(wording::report));

    for remedy in reports.iter_mut().flat_map(|report| &mut report.remedies) {
        for command in &mut remedy.commands {
            *command = deployment.for_file(command.clone());
        }
    }
    reports
}

fn of_files(
    deployment: &Deployment,
    month: Month,
    invoices: &[Invoice],
    earlier: &[ListedRun],
) -> Vec<Cause> {
    let operation = &deployment.operation;
    let has_accepted_strangers = earlier.iter().any(|run| run.accepted.contains(UNLISTED_METER));
    let mut causes = meter_files::check(operation, month, invoices, has_accepted_strangers);
    causes.extend(vat::check(operation, invoices));

    let prices = operation.suspect_prices(month).into_iter();
    causes.extend(prices.map(|terms| Cause::SuspectPrice { terms }));
    let numbers = operation.ambiguous_numbers().into_iter();
    causes.extend(numbers.map(|reading| Cause::AmbiguousNumber { reading }));

    // The first run fixes the currency.
    if earlier.is_empty() && deployment.has_default_currency() {
        let currency = operation.terms.currency.clone();
        causes.push(Cause::UnstatedCurrency { currency });
    }
    causes
}
