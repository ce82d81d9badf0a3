//! Findings in words. Verifiers render a bill again and compare it, so these are part of its format.

use formatting::{counted, list};

use crate::bill::causes::{Cause, Epochs, Estimate, Kind};
use crate::bill::period::Clock;
use crate::bill::render::invoice::times;
use crate::bill::render::visible;

impl Cause {
    /// What was found, as a clause. `clock` is that of the bill's period.
    pub fn describe(&self, clock: &Clock) -> String {
        let meter = self.meter_in_words();
        let ppa = match &self.contract {
            Some(contract) => format!("the PPA {}", quoted(contract.as_str())),
            None => "another PPA".to_owned(),
        };
        let during = during(self.epochs, clock);

        let finding = match self.kind {
            Kind::MissingValues => format!("values of {meter} are missing{during}, and count as 0"),
            Kind::ClearedValues => format!("values of {meter} were cleared{during}, and count as 0"),
            Kind::SpreadValues => {
                format!("values of {meter} were not measured{during}, but spread over a day or more")
            }
            Kind::PeriodNotEnded => format!("the period hasn't ended, so values can still arrive{during}"),
            Kind::AwaitsApproval => format!("{ppa}, or a change of it, awaits approval"),
            Kind::BeforeFirstPpa => {
                format!("there is energy{during} before {ppa} begins, which is the first")
            }
            Kind::SwappedParties => format!(
                "{ppa} has never delivered: its seller only drew energy, and its buyer mostly fed in, so the two are probably swapped"
            ),
            Kind::WrongDirection => {
                format!("{ppa} has never delivered, and all energy of {meter} went the other way{during}")
            }
            Kind::UnsealedFirmPpa => format!("{ppa} is firm, but was never sealed or billed{during}"),
            Kind::FirmWithoutStart => {
                format!(
                    "{ppa} is firm and has no start, so it also charges for the time before it was agreed"
                )
            }
            Kind::CountedTwice => format!(
                "{ppa} depends on a group, such as a house, that has bought or sold the same energy as one of its members"
            ),
            Kind::CapHasRoom => format!("{ppa} has room under its lifetime cap, and would deliver more"),
            Kind::CapOutOfOrder => {
                format!("{ppa} has a lifetime cap, and later epochs got energy that was due to earlier ones")
            }
            Kind::ExcessShares => {
                format!("the shares in the pool of {ppa} add up to more than 100 %{during}, so each was cut")
            }
            Kind::SplitPool => format!(
                "{ppa} is shared, but has another place in the merit order than the rest of its pool{during}, so they didn't share"
            ),
            Kind::Unchecked if self.contract.is_some() => format!("the lifetime cap of {ppa} wasn't checked"),
            Kind::Unchecked => "not all meters and PPAs were checked".to_owned(),
        };
        match &self.ask {
            Some(counterparty) => format!("{finding}; ask the operator of {}", quoted(counterparty.as_str())),
            None => finding,
        }
    }

    fn meter_in_words(&self) -> String {
        let Some(meter) = &self.meter else {
            return OTHER_METERS.to_owned();
        };
        let meter = quoted(meter.as_str());
        if self.labels.is_empty() {
            return meter;
        }

        let labels = self.labels.iter().map(|label| quoted(label.as_str()));
        format!("{meter} (labelled {})", list(labels))
    }
}

impl Estimate {
    /// What was estimated, as a clause. `clock` is that of the bill's period.
    pub fn describe(&self, clock: &Clock) -> String {
        let meter = self.meter.as_ref().map(|meter| quoted(meter.as_str()));
        format!(
            "values of {} were estimated{}",
            meter.as_deref().unwrap_or(OTHER_METERS),
            during(self.epochs, clock)
        )
    }
}

const OTHER_METERS: &str = "other meters";

fn quoted(name: &str) -> String {
    visible(&serde_json::json!(name).to_string())
}

/// The words for some epochs after a space, or nothing.
fn during(epochs: Option<Epochs>, clock: &Clock) -> String {
    let Some(Epochs { count, first, last }) = epochs else {
        return String::new();
    };
    let range = times::range(&clock.show(first), &clock.show(last.saturating_add(1)));
    format!(" in {} ({range})", counted(count, "metering interval"))
}
