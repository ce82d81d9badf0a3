//! The words and remedies of the files' causes.

use causes::{Command, Remedy, Report};
use proofs::bill::invoice::kwh;

use super::Cause;
use crate::wording::some_of;

pub(crate) fn report(cause: &Cause) -> Report {
    Report::of(cause, message(cause)).remedy(remedy(cause))
}

fn message(cause: &Cause) -> String {
    match cause {
        Cause::AllocationDiffers {
            member,
            stated_wh,
            billed_wh,
            day,
        } => format!(
            "the grid operator gives member {member} {} kWh from the community, and this run {} (on the days that differ, from {day})",
            kwh(*stated_wh),
            kwh(*billed_wh)
        ),
        Cause::UnreadFile { file, error } => format!("{file} can't be compared with the run: {error}"),
        Cause::UnlistedMeter { meter } => {
            format!(
                "the meter files have energy of meter {meter} in this month, but no member has that meter"
            )
        }
        Cause::SolarConsumption { meter } => format!(
            "what is read as the consumption of meter {meter} is zero at night and peaks at noon, like a solar roof"
        ),
        Cause::ImpliedVat { members } => format!(
            "the issuer has no `tax_id`, but charges the supplier's rate of VAT to: {}",
            some_of(members)
        ),
        Cause::SellersWithoutVat { members } => {
            format!(
                "these sellers have a `tax_id`, but are paid no VAT: {}",
                some_of(members)
            )
        }
        Cause::SellersWithoutTaxId { members } => {
            format!(
                "these sellers are paid VAT, but have no `tax_id`: {}",
                some_of(members)
            )
        }
        Cause::SuspectPrice { terms } => format!("the price of {terms} is far above the supplier's"),
        Cause::AmbiguousNumber { reading } => reading.clone(),
        Cause::UnstatedCurrency { currency } => format!(
            "the file doesn't state `currency`, so by default it is {currency}, which can't be changed after this run"
        ),
    }
}

fn remedy(cause: &Cause) -> Remedy {
    let apply = |advice| Remedy::new(advice).run(Command::new("community apply"));
    let import = Command::new("community import");
    match cause {
        Cause::AllocationDiffers { .. } => apply(
            "Suppliers bill by the operator's allocation, so energy would be paid twice or not at all. Give the file the sharing \
             key and the members' dates that the operator has, and apply it",
        ),
        Cause::UnreadFile { .. } => Remedy::new(
            "Name its `layout` in `files`. If it is no meter file, make the `path` there leave it out",
        ),
        Cause::UnlistedMeter { .. } => {
            apply("Add it to its member's `meters`, and apply the file").run(import)
        }
        Cause::SolarConsumption { .. } => {
            Remedy::new("If its columns or signs are swapped, correct the layout, and import again")
                .run(import)
        }
        Cause::ImpliedVat { .. } => apply(
            "Add `tax_id` to `issuer`, or state `vat_community` in the tariff, which is \"0 %\" if only the supplier charges VAT. \
             Then apply the file",
        ),
        Cause::SellersWithoutVat { .. } => apply(
            "Set `vat_seller` in their tariff, or give the reason as the member's `vat_note`, and apply the file",
        ),
        Cause::SellersWithoutTaxId { .. } => apply(
            "Add their `tax_id`, or a `vat_note` with the reason, or give them a tariff without `vat_seller`, and apply the file",
        ),
        Cause::SuspectPrice { .. } => apply("Correct its unit, and apply the file"),
        Cause::AmbiguousNumber { .. } => apply("Write it in one of these ways, and apply the file"),
        Cause::UnstatedCurrency { currency } => Remedy::new(format!(
            "Add currency = \"{currency}\" or your own after the community's name, and apply the file"
        ))
        .run(Command::new("community apply")),
    }
}
