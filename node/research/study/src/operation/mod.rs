//! A community file as a cluster operates it: one variant, with stable ids and with dates resolved to epochs.
//!
//! `check` refuses what only a study can have, `ids` and `terms` translate the rest, and `files` finds the
//! meter files and reads the price series. `lines` writes lines for the file.

mod check;
mod files;
mod ids;
mod lines;
mod terms;

use std::collections::BTreeSet;
use std::path::Path;

use crate::input::community::Community;
use crate::input::quantity::spelling;
use crate::input::variant::{self, AS_AGREED};
use crate::{CommunityError, Error, Source};

/// All that operating a community needs of its file.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The prefix of its ids in the ledger.
    pub id: String,
    /// The display name.
    pub name: String,
    /// An IANA name.
    pub time_zone: String,
    /// `None` for the file as written.
    pub variant: Option<String>,
    /// Ids have no prefix. Memberships are clipped to the operation, and meters and agreements to their
    /// members, so a span may be empty.
    pub terms: community::Terms,
    /// In the order of the terms' members.
    pub members: Vec<Party>,
    /// Who issues the invoices.
    pub issuer: Party,
    /// How to pay, as printed on invoices.
    pub payment: Option<String>,
    /// What the user should know before applying the file.
    pub warnings: Vec<String>,
    community: Community,
    source: Source,
}

/// The issuer or a recipient of invoices. It is not recorded in the ledger.
#[derive(Clone, Debug)]
pub struct Party {
    /// The display name.
    pub name: String,
    /// May have several lines.
    pub address: Option<String>,
    /// As written, with valid check digits.
    pub iban: Option<String>,
    /// The VAT or tax number.
    pub tax_id: Option<String>,
    /// A remark on VAT for invoices, such as the reason for an exemption.
    pub vat_note: Option<String>,
}

/// Checks the length and the check digits of an IBAN.
pub fn check_iban(text: &str) -> Result<(), CommunityError> {
    check::iban(Some(text), "iban").map(drop)
}

impl Operation {
    /// Reads a community file, but none of the files that it names. `variant` overrides the one in
    /// `[operation]`.
    pub fn read(file: &Path, variant: Option<&str>) -> Result<Self, Error> {
        Self::of(&Source::read(file)?, variant)
    }

    /// Like [`Self::read`], for a file's text.
    pub fn of(source: &Source, variant: Option<&str>) -> Result<Self, Error> {
        Self::choose(source, variant).map_err(|error| error.in_file(&source.file, &source.text))
    }

    /// Returns an error that names the file, and the line in which `word` first occurs.
    pub fn error(&self, word: &str, message: String) -> Error {
        self.located(CommunityError::about(word, message).into())
    }

    /// Returns the names that would be ids in the ledger only because a member lacks `id` or `meters`, and
    /// are not `recorded` yet.
    pub fn names_as_ids(&self, recorded: Option<&community::Terms>) -> Vec<&str> {
        let members = recorded.iter().flat_map(|terms| &terms.members);
        let known: BTreeSet<&String> = members
            .flat_map(|member| member.meters.iter().map(|meter| &meter.id).chain([&member.id]))
            .collect();
        let exposed = self.community.member.iter().filter(|member| {
            let contact = &member.contact;
            let is_default = contact.id.is_none() || (member.meters.is_empty() && !contact.is_unmetered);
            let is_chosen = member.meter_ids().chain(&contact.id).any(|id| *id == member.name);
            is_default
                && !is_chosen
                && !ids::is_code(&member.name)
                && !known.contains(&ids::normalized(&member.name))
        });
        exposed.map(|member| member.name.as_str()).collect()
    }

    /// Returns the members with `meters = []` that have a `recorded` meter of their own name, which is what
    /// that meant in 0.3.0.
    pub fn dropped_default_meters(&self, recorded: Option<&community::Terms>) -> Vec<&str> {
        let members = self.terms.members.iter().zip(&self.community.member);
        let dropped = members.filter(|(member, written)| {
            let before = recorded.iter().flat_map(|terms| &terms.members);
            let mut meters = before
                .filter(|one| one.id == member.id)
                .flat_map(|one| &one.meters);
            member.meters.is_empty()
                && meters.any(|meter| !meter.span.is_empty() && meter.id == ids::normalized(&written.name))
        });
        dropped.map(|(_, written)| written.name.as_str()).collect()
    }

    /// Returns the names of the agreements and the sharing whose price in this month is far above the
    /// supplier's.
    pub fn suspect_prices(&self, month: community::Month) -> Vec<String> {
        let terms = self.terms.in_month(month);
        check::suspect_prices(&terms)
            .into_iter()
            .map(str::to_owned)
            .collect()
    }

    /// Returns how each number is read whose point could separate thousands.
    pub fn ambiguous_numbers(&self) -> BTreeSet<String> {
        spelling::check(&self.source.text).unwrap_or_default()
    }

    fn located(&self, error: Error) -> Error {
        error.in_file(&self.source.file, &self.source.text)
    }

    fn choose(source: &Source, wanted: Option<&str>) -> Result<Self, Error> {
        let text = &source.text;
        check::no_sweep(text)?;
        let all = variant::read(text)?;
        let baseline = &all[0];
        let variants = &all[1..];
        let written = baseline
            .community
            .operation
            .as_ref()
            .and_then(|block| block.variant.as_deref());
        let name = wanted.or(written).unwrap_or(AS_AGREED);
        if name == AS_AGREED {
            let agreed = variants.iter().find(|variant| variant.name == name);
            return Ok(Self::new(&agreed.unwrap_or(baseline).community, None, source)?);
        }
        let Some(index) = variants.iter().position(|variant| variant.name == name) else {
            let names: Vec<&String> = variants.iter().map(|variant| &variant.name).collect();
            let error = CommunityError::new(format!("unknown variant {name:?}; expected one of {names:?}"));
            return Err(error
                .at(if wanted.is_some() { "" } else { "operation.variant" })
                .into());
        };
        Self::new(&variants[index].community, Some(name), source).map_err(|error| {
            let block = variant::blocks(text)
                .into_iter()
                .nth_back(variants.len() - 1 - index);
            match block.filter(|block| error.is_about(&text[block.clone()])) {
                Some(block) => error.within(name).located(text, block).into(),
                None => error.into(),
            }
        })
    }

    fn new(community: &Community, variant: Option<&str>, source: &Source) -> Result<Self, CommunityError> {
        check::no_hypotheticals(community)?;
        let (block, period) = check::period(community)?;
        let (time_zone, zone) = check::time_zone(community)?;
        let ids = ids::Ids::of(community, block)?;
        let resolver = terms::Resolver::new(community, period);
        let mut members = Vec::new();
        for (index, member) in community.member.iter().enumerate() {
            let contact = &member.contact;
            members.push(Party {
                name: member.name.clone(),
                address: contact.address.clone(),
                iban: check::iban(contact.iban.as_deref(), &format!("member.{index}.iban"))?,
                tax_id: contact.tax_id.clone(),
                vat_note: contact.vat_note.clone(),
            });
        }
        let issuer = block.issuer.clone();
        let terms = resolver.terms(&ids, &zone)?;
        Ok(Self {
            id: ids.community,
            name: community.name.clone(),
            time_zone,
            variant: variant.map(str::to_owned),
            warnings: [
                check::warnings(community, &terms),
                community.warnings.clone(),
                Vec::from_iter(spelling::check(&source.text)?),
            ]
            .concat(),
            terms,
            members,
            issuer: Party {
                name: issuer.name.unwrap_or_else(|| community.name.clone()),
                address: issuer.address,
                iban: check::iban(issuer.iban.as_deref(), "operation.issuer.iban")?,
                tax_id: issuer.tax_id,
                vat_note: issuer.vat_note,
            },
            payment: issuer.payment,
            community: community.clone(),
            source: source.clone(),
        })
    }
}
