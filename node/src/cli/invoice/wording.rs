//! Puts an invoice's causes and notes into words.

use std::path::Path;

use books::files::folder_of;
use books::invoices::{Cause, Note};
use causes::{Remedy, Report};
use formatting::{list, short_decimal};
use proofs::bill::ppa_invoice::{Supply, when};

use crate::cli::support::bill_commands::BillCommands;

pub(super) fn report(cause: &Cause, supply: &Supply, proof_file: &Path, bills: &BillCommands<'_>) -> Report {
    let buyer = &supply.buyer;
    let when = |period| when(period, supply.epoch_ms);
    let advise = |message: String, advice: &str| Report::of(cause, message).remedy(Remedy::new(advice));

    match cause {
        Cause::OtherRecipient {
            page,
            period,
            former,
            current,
            has_new_period,
        } => {
            let message = format!(
                "this invoice goes to \"{current}\", but it corrects {} and shows that energy, which {} charged to \"{former}\"",
                when(period),
                page.display()
            );
            if !has_new_period {
                return advise(
                    message,
                    "If these are two customers, put the former one into the letterhead",
                );
            }

            let folder = folder_of(proof_file).unwrap_or(Path::new("."));
            let apart = Remedy::new(format!(
                "If these are two customers, delete {}, and bill the corrected period on its own",
                proof_file.display()
            ));
            Report::of(cause, message)
                .remedy(apart.run(bills.correction(period, folder).option("since", folder.display())))
                .remedy(Remedy::new(
                    "Invoice that bill with the former customer in the letterhead. Then make the deleted bill again with --force",
                ))
        }
        Cause::OtherVatRate {
            page,
            period,
            rate,
            other_rate,
        } => advise(
            format!(
                "this invoice has a VAT rate of {} for {}, but {} has {}",
                percent(*rate),
                when(period),
                page.display(),
                percent(*other_rate)
            ),
            &format!(
                "If the rate has changed since, use a letterhead with vat = \"{}\" for this invoice",
                percent(*other_rate)
            ),
        ),
        Cause::UnknownVatRate { period } => advise(
            format!(
                "the invoice that first charged {} isn't beside the proof or --out, so the correction would get today's VAT rate and \
                 recipient",
                when(period)
            ),
            "Put that invoice there",
        ),
        Cause::ImplausibleVatRate { rate } => advise(
            format!(
                "the VAT rate is {}, which is more than any country charges",
                percent(*rate)
            ),
            "Write the letterhead's `vat` with its unit, such as \"19 %\"",
        ),
        Cause::FeeWithoutPpa { months } => advise(
            format!(
                "{buyer} would owe the fee for {}, but the proof shows no PPA with {buyer} then",
                list(months)
            ),
            "Remove a former or future customer's `monthly_fee` from the letterhead",
        ),
        Cause::MissingInvoice { proof } => advise(
            format!(
                "{buyer} has no invoice from {}, although later bills count it as sent",
                proof.display()
            ),
            "Write that invoice first. If you keep it elsewhere, put it beside the proof",
        ),
        Cause::UninvoicedAmount {
            period,
            assumed,
            invoiced,
        } => advise(
            format!(
                "this proof takes {} as invoiced to {buyer} for {}, but the invoices here state {}",
                short_decimal(*assumed, 6, 2),
                when(period),
                short_decimal(*invoiced, 6, 2)
            ),
            "Write the invoice from that period's newest proof first. If you keep it elsewhere, put it beside this proof",
        ),
        Cause::UnreadableInvoice { file, why } => advise(
            format!(
                "{}: {why}. So it is unknown what was charged there",
                file.display()
            ),
            "If you have sent it, restore it from a copy. Otherwise delete it",
        ),
        Cause::UnfinishedProof { proof } => {
            let name = proof.as_ref().map(|file| file.display().to_string());
            advise(
                format!(
                    "{} wasn't final or confirmed, and so couldn't be invoiced, but later bills leave out what it charged",
                    name.as_deref().unwrap_or("an earlier bill")
                ),
                "Unless you sent an invoice for it, delete that proof, and make the later bills again with --force",
            )
        }
        Cause::PeriodNotEnded { period } => advise(
            format!(
                "{} hasn't ended, so the invoice covers only a part of it",
                when(period)
            ),
            "Wait for its end, and make the bill again with --force",
        ),
    }
}

pub(super) fn note(note: &Note, supply: &Supply) -> String {
    let Supply { seller, buyer, .. } = supply;
    match note {
        Note::SecondCorrection(period) => format!(
            "warning: a page corrects only one period, and {} has changed too. Repeat this command with another --number and --out",
            when(period, supply.epoch_ms)
        ),
        Note::TodaysVatRate => {
            "note: the correction has today's VAT rate, because this buyer was charged nothing for its period before".to_owned()
        }
        Note::OmittedPurchases => format!(
            "note: the energy that {seller} bought from {buyer} is left out, and needs an invoice in the other direction"
        ),
        Note::Awaited(buyers) => format!(
            "note: later bills count this one as sent to all buyers, so these need an invoice from it too: {}",
            list(buyers)
        ),
        Note::FeeWithoutPpa(customer) => format!(
            "note: {customer} has a `monthly_fee` in the letterhead, but the proof shows no PPA with it, so it needs no invoice"
        ),
        Note::MissingInvoices(proof, buyers) => format!(
            "note: these buyers have no invoice from {} yet, although later bills count it as sent: {}",
            proof.display(),
            list(buyers)
        ),
    }
}

fn percent(millionths: u32) -> String {
    short_decimal(millionths, 4, 0) + " %"
}
