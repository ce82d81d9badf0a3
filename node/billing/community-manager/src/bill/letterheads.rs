//! The names and addresses on invoices, from the community file.

use std::collections::BTreeMap;

use community::Invoice;
use proofs::bill::invoice::Letterhead;
use protocol::response::books::community::ListedRun;
use study::{Operation, Party};

pub(crate) struct Letterheads<'a> {
    common: Letterhead,
    issuer: &'a Party,
    members: BTreeMap<&'a str, &'a Party>,
}

fn lines(party: &Party) -> Vec<String> {
    let address = party.address.iter().flat_map(|address| address.lines());
    let lines = std::iter::once(party.name.as_str())
        .chain(address)
        .map(str::to_owned);
    lines
        .chain(party.tax_id.iter().map(|id| format!("Tax id: {id}")))
        .collect()
}

impl<'a> Letterheads<'a> {
    /// `recorded` is `None` for a draft.
    pub(crate) fn new(operation: &'a Operation, recorded: Option<&ListedRun>) -> Self {
        let mut common = Letterhead::default();
        common.issuer = lines(&operation.issuer);
        common
            .issuer
            .extend(operation.issuer.iban.iter().map(|iban| format!("IBAN: {iban}")));
        common.payment.extend(
            operation
                .payment
                .iter()
                .flat_map(|text| text.lines())
                .map(str::to_owned),
        );
        if let Some(run) = recorded {
            common.accepted = run.accepted.clone();
            let epoch = run.recorded_at / 1000 / meters::EPOCH_SECONDS.unsigned_abs();
            common.date = operation
                .terms
                .calendar
                .date(epoch)
                .strftime("%-d %B %Y")
                .to_string();
        }
        let ids = operation.terms.members.iter().map(|member| member.id.as_str());
        Self {
            common,
            issuer: &operation.issuer,
            members: ids.zip(&operation.members).collect(),
        }
    }

    /// A member that the file no longer has appears under its id.
    pub(crate) fn of(&self, invoice: &Invoice) -> Letterhead {
        let mut letterhead = self.common.clone();
        if let Some(member) = self.members.get(invoice.member.as_str()) {
            letterhead.recipient = lines(member);
            letterhead.iban = member.iban.clone().unwrap_or_default();
        }
        if invoice.details.is_some() {
            let parties = [&self.issuer]
                .into_iter()
                .chain(self.members.get(invoice.member.as_str()));
            letterhead.vat_notes = parties.filter_map(|party| party.vat_note.clone()).collect();
        }
        let entries = invoice.entries().iter().map(|entry| &entry.line);
        let partners = invoice
            .lines
            .iter()
            .chain(entries)
            .filter_map(|line| line.partner.as_deref());
        letterhead.partners = partners
            .filter_map(|id| Some((id.to_owned(), self.members.get(id)?.name.clone())))
            .collect();
        letterhead
    }
}
