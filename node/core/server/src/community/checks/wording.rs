//! The words and remedies of a run's causes. The commands name no file, which only the caller knows.

use causes::{Command, Remedy, Report};
use protocol::response::books::run::{MeterDays, UnstatedDirection};

use super::Cause;

pub(super) fn report(cause: &Cause) -> Report {
    let report = Report::of(cause, message(cause));
    remedies(cause).into_iter().fold(report, Report::remedy)
}

fn message(cause: &Cause) -> String {
    let meter_of = |days: &MeterDays| format!("meter {} of {}", days.meter, days.member);
    match cause {
        Cause::MissingValues(gap) => {
            let values = gap
                .direction
                .as_ref()
                .map_or("values".to_owned(), |way| format!("{way} values"));
            format!(
                "{} lacks {values} on {}, which count as 0",
                meter_of(gap),
                gap.describe_days()
            )
        }
        Cause::ClearedValues(days) => {
            format!(
                "values of {} were cleared on {}, and count as 0",
                meter_of(days),
                days.describe_days()
            )
        }
        Cause::SpreadValues(days) => format!(
            "the energy of {} is spread evenly over day and night on {}",
            meter_of(days),
            days.describe_days()
        ),
        Cause::UnassignedValues(days) => format!(
            "meter {} has energy on {} that belongs to no member, and is billed to nobody",
            days.meter,
            days.describe_days()
        ),
        Cause::UnstatedDirection(UnstatedDirection { meter, member, .. }) => format!(
            "meter {meter} of {member} has no `direction`, so nobody would notice if its feed-in or its consumption were missing"
        ),
        Cause::MissingMeter { member, day } => {
            format!("member {member} has no meter on {day}, and gets no energy billed until it has one")
        }
        Cause::NoConsumption { meter, member } => format!(
            "meter {meter} of {member} drew nothing, and its zeros are from a register that has never had consumption"
        ),
        Cause::NoFeedIn { meter, member } => format!(
            "meter {meter} of {member} fed in nothing, and its zeros are from a register that has never had feed-in"
        ),
        Cause::SellerWithoutFeedIn { member } => {
            format!("member {member} sells under a PPA, but has no meter that feeds in")
        }
        Cause::NobodyFeedsIn {} => "no member has a meter that feeds in, so nothing is shared".to_owned(),
        Cause::NoMembers {} => "nobody is a member in this month, so the run has no invoices".to_owned(),
    }
}

fn remedies(cause: &Cause) -> Vec<Remedy> {
    let import = |advice| Remedy::new(advice).run(Command::new("community import"));
    let apply = |advice| Remedy::new(advice).run(Command::new("community apply"));
    match cause {
        Cause::MissingValues(_) => vec![
            import("Get the files with these values, and import them"),
            apply("If the meter has no such values, correct its dates or `direction` in the file, and apply it"),
        ],
        Cause::ClearedValues(_) => vec![import("Import the right values, even if those are 0 too")],
        Cause::SpreadValues(_) => vec![import("Get the values of each quarter-hour, and import them")],
        Cause::UnassignedValues(_) => vec![apply(
            "Correct the dates of the meter and its member in the file, or add the member who has it then, and apply the file",
        )],
        Cause::UnstatedDirection(_) => vec![
            Remedy::new("Add the lines that this command prints to the file").run(Command::new("community plan")),
            apply("Then apply the file, which changes no billed month"),
        ],
        Cause::MissingMeter { .. } => vec![
            apply("Add the new meter to the member's `meters`, or end the membership with `until`, and apply the file")
                .run(Command::new("community import")),
        ],
        Cause::NoConsumption { .. } | Cause::NoFeedIn { .. } => vec![
            import("Get the file with this direction of the meter, and import it"),
            apply("If the meter has no such energy, correct its `direction` in the file, and apply it"),
        ],
        Cause::SellerWithoutFeedIn { .. } => vec![
            apply("Swap the PPA's `seller` and `buyer`, or give the plant's meter the direction \"both\" or \"fed-in\", and apply the file")
                .run(Command::new("community import")),
        ],
        Cause::NobodyFeedsIn {} => vec![
            apply("Give each plant's meter the direction \"both\" or \"fed-in\", and apply the file")
                .run(Command::new("community import")),
        ],
        Cause::NoMembers {} => vec![apply("Correct `until` in `[operation]` or of the members, and apply the file")],
    }
}
