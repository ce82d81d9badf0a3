//! Plans the certification of a study: what to book in a ledger, what its seals must show, and what to add to
//! the results.
//!
//! The caller talks to the cluster (docs/study.md).

pub(crate) mod firm_reason;
mod group;
pub(crate) mod layout;
mod ledger_setup;

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use market::auction::{Order, Side};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::output::manifest::{self, Certified, Manifest};
use crate::table::{self, Column};
use crate::trade::Inputs;
use crate::trade::observation::observe;
use crate::{Account, CommunityError, Error, Study, digest};
use firm_reason::FirmReason;
pub use group::{Comparison, Group};
pub use layout::{Record, SealFigures, Seals};

/// A certificate takes 1 to 2 kB.
pub(crate) const MAX_SEALS: usize = 5_000_000;
/// Contracts stay in every node's memory.
const MAX_FIRM_DELIVERIES: usize = 200_000;

/// A row of `certified_orders.csv`. Variants and members are numbered from 0.
#[derive(Serialize, Deserialize)]
pub(crate) struct OrderRow {
    pub(crate) variant: usize,
    pub(crate) epoch: u64,
    pub(crate) member: u32,
    pub(crate) is_bid: bool,
    pub(crate) energy_wh: i64,
    pub(crate) price_millionths: i64,
}

/// The certification of a period of a study.
pub struct Certification<'a> {
    study: &'a Study,
    inputs: Inputs<'a>,
    epochs: Range<u64>,
    groups: Vec<Group<'a>>,
    /// By variant and member, over the period.
    accounts: Vec<Vec<Account>>,
}

/// The manifest of certified results, whose digest is still to be entered in the ledger.
pub struct ManifestEntry {
    folder: PathBuf,
    text: String,
    certified: Certified,
}

fn too_large(what: &str, max: usize) -> Error {
    let message =
        format!("this would take more than {max} {what}; certify a shorter period or fewer variants");
    CommunityError::new(message).into()
}

impl<'a> Certification<'a> {
    /// Trades `epochs` again under every variant, for a cluster with these rules in force.
    /// Fails if they are outside the study, or too much to certify.
    pub fn new(study: &'a Study, epochs: Range<u64>, rules: u32) -> Result<Self, Error> {
        if epochs.is_empty() || epochs.start < study.values.first || epochs.end > study.values.end {
            return Err(CommunityError::new("the period to certify must lie within the meter values").into());
        }
        let described = &study.variants[0].0.community;
        let length = epochs.clone().count();
        if length.saturating_mul(described.member.len()) > MAX_SEALS {
            return Err(too_large("seals", MAX_SEALS));
        }
        let mut plan = Self {
            study,
            inputs: Inputs::new(described, &study.values)?,
            epochs,
            groups: Vec::new(),
            accounts: vec![Vec::new(); study.variants.len()],
        };
        // Variants without trading come last, so that they can use the meters of the others.
        let mut order: Vec<usize> = (0..study.variants.len()).collect();
        order.sort_by_key(|index| !study.variants[*index].0.community.has_trades());
        let mut seals = 0;
        for index in order {
            let (variant, outcome) = &study.variants[index];
            let community = &variant.community;
            let seen = observe(community, &plan.inputs, plan.epochs.clone(), None)?;
            plan.accounts[index] = seen.accounts;
            let produces = |member: usize| outcome.accounts[member].made > 0;
            let period = (&*plan.inputs.timeline, &plan.epochs);
            let group = Group::new(index, community, produces, period, seen.energy, rules);
            if !plan.groups.iter_mut().any(|other| other.try_merge(&group)) {
                seals += group.sealed_assets().len() * length;
                if seals > MAX_SEALS {
                    return Err(too_large("seals", MAX_SEALS));
                }
                plan.groups.push(group);
            }
        }
        plan.groups.iter_mut().for_each(Group::name);
        plan.check_firm_deliveries()?;
        Ok(plan)
    }

    fn check_firm_deliveries(&self) -> Result<(), Error> {
        let mut count = 0;
        for (group, epoch) in
            (self.groups.iter()).flat_map(|group| self.epochs.clone().map(move |at| (group, at)))
        {
            count += group.firm_deliveries(epoch).len();
            if count > MAX_FIRM_DELIVERIES {
                return Err(too_large("firm deliveries", MAX_FIRM_DELIVERIES));
            }
        }
        Ok(())
    }

    /// Returns the groups to book.
    pub fn groups(&self) -> &[Group<'a>] {
        &self.groups
    }

    /// Takes the ages that the ledger gave to [`Group::agreements`]. If sellers would take other turns with
    /// them than in the tables, it replaces the group by one that books the agreements as firm deliveries,
    /// and returns true.
    pub fn adapt_to_ages(&mut self, group: usize, ages: &[u64]) -> Result<bool, Error> {
        let group = &mut self.groups[group];
        if ages.len() < 2
            || observe(group.community, &self.inputs, self.epochs.clone(), Some(ages))?.energy == group.energy
        {
            return Ok(false);
        }
        group.record.firm_agreements = true;
        group.firm_reason = Some(FirmReason::OtherTurns);
        group.name();
        self.check_firm_deliveries()?;
        Ok(true)
    }

    /// Returns a note for each variant whose agreements the cluster doesn't compute, with the reason.
    pub fn firm_agreement_notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for group in &self.groups {
            let Some(reason) = group.firm_reason else {
                continue;
            };
            for index in &group.record.variants {
                let (variant, _) = &self.study.variants[*index];
                // A variant without trading only uses the group's meters.
                if !variant.community.ppa.is_empty() {
                    notes.push(format!(
                        "{}: the cluster didn't compute the PPAs, because {reason}. It booked the study's quantities as firm deliveries.",
                        variant.name
                    ));
                }
            }
        }
        notes
    }

    /// Adds the period's bills and orders to the results that [`Study::write`] has put into `folder`, and
    /// returns their manifest.
    pub fn write(&self, folder: &Path, cluster: &str) -> Result<ManifestEntry, Error> {
        let read = || -> io::Result<Manifest> {
            Ok(serde_json::from_str(&manifest::read(folder, manifest::FILE)?)?)
        };
        let mut manifest = read().map_err(|error| Error::File(folder.join(manifest::FILE), error.into()))?;
        self.write_bills(folder)?;
        manifest.add_table(folder, manifest::BILLS)?;
        if (self.study.variants.iter()).any(|(variant, _)| variant.community.market.is_some()) {
            self.write_orders(&folder.join(manifest::ORDERS))?;
            manifest.add(folder, manifest::ORDERS)?;
        }
        let [from, until] = [self.epochs.start, self.epochs.end].map(|epoch| self.study.moment(epoch));
        let certified = Certified {
            cluster: cluster.to_owned(),
            epochs: self.epochs.clone(),
            period: format!("{from} to {until}"),
            sellers: self.study.values.sellers(),
            groups: self.groups.iter().map(|group| group.record.clone()).collect(),
        };
        manifest.certified = Some(certified.clone());
        Ok(ManifestEntry {
            folder: folder.to_owned(),
            text: manifest.text(),
            certified,
        })
    }

    fn write_bills(&self, folder: &Path) -> Result<(), Error> {
        let variants = self.study.variants.iter().zip(&self.accounts);
        let mut parts = variants.map(|((variant, _), accounts)| {
            let whole = |of: fn(&Account) -> i64| Column::Whole(accounts.iter().map(of).collect());
            let names = variant.community.member.iter().map(|member| member.name.clone());
            vec![
                ("variant", Column::Same(variant.name.clone(), accounts.len())),
                ("member", Column::Text(names.collect())),
                ("from_community_wh", whole(|account| account.bought)),
                ("to_community_wh", whole(|account| account.sold)),
                ("from_grid_wh", whole(|account| account.from_grid)),
                ("to_grid_wh", whole(|account| account.to_grid)),
                ("bill", Column::money(accounts.iter().map(|account| account.bill))),
            ]
        });
        table::write(folder, manifest::BILLS, &mut parts)
    }

    fn write_orders(&self, path: &Path) -> Result<(), Error> {
        let failed = |error: csv::Error| Error::File(path.to_owned(), io::Error::from(error).into());
        let mut file = csv::Writer::from_path(path).map_err(failed)?;
        for (index, (variant, _)) in self.study.variants.iter().enumerate() {
            if variant.community.market.is_none() {
                continue;
            }
            let seen = observe(&variant.community, &self.inputs, self.epochs.clone(), None)?;
            for (epoch, book) in self.epochs.clone().zip(seen.books) {
                let row = |order: Order| OrderRow {
                    variant: index,
                    epoch,
                    member: order.member,
                    is_bid: order.side == Side::Bid,
                    energy_wh: order.energy,
                    price_millionths: order.price,
                };
                let written = book.into_iter().try_for_each(|order| file.serialize(row(order)));
                written.map_err(failed)?;
            }
        }
        file.flush().map_err(|error| failed(error.into()))
    }
}

impl ManifestEntry {
    /// Returns the manifest's SHA-256 digest.
    pub fn digest(&self) -> String {
        digest::of_bytes(self.text.as_bytes())
    }

    /// Returns the id of the asset, which contains the digest, and the epoch to seal it in.
    pub fn seal(&self) -> (String, u64) {
        (Certified::entry(&self.digest()), self.certified.epochs.start)
    }

    /// Returns the asset, and the parameters of `balancing.setSettlement` that make it due for sealing.
    pub fn bookings(&self) -> (Record, Value) {
        let (id, epoch) = self.seal();
        (layout::asset(&id, None, None), layout::total(&id, epoch, 0, 0))
    }

    /// Writes the manifest, and has the report say that it is certified. Call this once the entry's seal is
    /// signed.
    pub fn finish(self) -> Result<(), Error> {
        let report = manifest::read(&self.folder, manifest::REPORT)
            .map_err(|error| Error::File(self.folder.join(manifest::REPORT), error.into()))?;
        let report = report.replacen(manifest::NO_NOTICE, &self.certified.notice(&self.digest()), 1);
        manifest::write(&self.folder, manifest::FILE, &self.text)?;
        manifest::write(&self.folder, manifest::REPORT, &report)
    }
}
