//! Finds earlier proofs that count as sent, although a buyer has no invoice from them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use proofs::bill::ppa_invoice::{Letterhead, Part};
use proofs::bill::{Period, Proof};

use super::cause::Cause;
use super::error::Error;
use super::fitness;
use super::history::{Claim, History, Page, has_fee, version};
use crate::bills::{self, Version};
use crate::files::folder_of;
use crate::input::InputLimit;

/// An invoice that is about to be written, and the other pages in its folders.
pub(super) struct NewInvoice<'a> {
    pub(super) proof: &'a Proof,
    pub(super) proof_file: &'a Path,
    pub(super) claim: &'a Claim,
    pub(super) letterheads: &'a BTreeMap<String, Letterhead>,
    /// The seller's pages. The last is the new one.
    pub(super) pages: &'a [Page],
    pub(super) limit: InputLimit,
}

/// A proof that lacks some invoices.
struct Omission {
    file: PathBuf,
    version: Version,
    periods: Vec<Period>,
    buyers: BTreeSet<String>,
    /// Whether it was made before the new invoice's proof. Otherwise their invoices may be written in any
    /// order.
    is_earlier: bool,
    /// Whether no invoice can be written from it.
    is_unfit: bool,
}

/// The invoices that are missing.
#[derive(Default)]
pub(super) struct Missing {
    /// Those to the new invoice's buyer, whose pages wouldn't add up.
    pub(super) causes: Vec<Cause>,
    /// The other buyers that lack one, by proof. Their own next invoices stop for it.
    pub(super) of_others: Vec<(PathBuf, BTreeSet<String>)>,
}

impl NewInvoice<'_> {
    pub(super) fn missing(&self) -> Missing {
        let buyer = &self.claim.supply.buyer;
        let gap = History::of(self.older_pages(), buyer)
            .gap(self.claim)
            .filter(|gap| gap.newest.is_some() || self.keeps_pages_here(&gap.part.period));

        let gap_start = gap
            .as_ref()
            .map(|gap| gap.newest.map_or(Version::OLDEST, |charge| version(charge.part)));
        let start = gap_start.into_iter().chain(self.previous_round()).min();
        let omissions = start.map(|start| self.omissions(start)).unwrap_or_default();

        let mut missing = Missing::default();
        let continues_unfinished = fitness::continues_unfinished(self.proof);
        if continues_unfinished {
            let proof = self.baseline_file();
            missing.causes.push(Cause::UnfinishedProof { proof });
        }

        let mut is_gap_explained = continues_unfinished;
        for mut omission in omissions {
            let is_own = omission.buyers.remove(buyer);
            let explains_gap = is_own
                && gap
                    .as_ref()
                    .is_some_and(|gap| omission.has_period(&gap.part.period));
            is_gap_explained |= explains_gap;

            let proof = omission.file;
            if omission.is_earlier && !omission.is_unfit && !omission.buyers.is_empty() {
                missing.of_others.push((proof.clone(), omission.buyers));
            }
            if !(explains_gap || (is_own && omission.is_earlier)) {
                continue;
            }
            if !omission.is_unfit {
                missing.causes.push(Cause::MissingInvoice { proof });
            } else if !continues_unfinished {
                missing.causes.push(Cause::UnfinishedProof { proof: Some(proof) });
            }
        }

        if let Some(gap) = gap
            && !gap.is_idle
            && !is_gap_explained
        {
            missing.causes.push(Cause::UninvoicedAmount {
                period: gap.part.period.clone(),
                assumed: gap.assumed,
                invoiced: gap.invoiced,
            });
        }
        missing
    }

    fn older_pages(&self) -> &[Page] {
        self.pages.split_last().map_or(&[], |(_, older)| older)
    }

    /// The periods that the older pages bill. Their corrections don't tell where the pages of the corrected
    /// periods are kept.
    fn billed_here(&self) -> impl Iterator<Item = &Part> {
        let pages = self.older_pages().iter();
        pages.filter_map(|page| page.invoice.supply.billed.as_ref())
    }

    /// Sellers may keep their pages elsewhere, so a missing one means something only beside another of its
    /// time.
    fn keeps_pages_here(&self, period: &Period) -> bool {
        self.billed_here().any(|part| part.period.first <= period.last)
    }

    /// A correction's page is of the time when its proof was made, even if its period is older than all pages
    /// here.
    fn expects_pages_of(&self, proof: &Proof) -> bool {
        self.keeps_pages_here(&proof.period)
            || self.billed_here().any(|part| version(part) < Version::of(proof))
    }

    /// When the previous period was billed. Its invoices have checked the proofs before it, which are too
    /// large to read each time.
    fn previous_round(&self) -> Option<Version> {
        let new = self.claim.supply.billed.as_ref()?;
        let earlier = self
            .billed_here()
            .filter(|part| part.period.last < new.period.first);
        earlier.max_by_key(|part| part.period.last).map(version)
    }

    /// Those among the proofs from this version up to the invoice's own, oldest first.
    fn omissions(&self, start: Version) -> Vec<Omission> {
        let Some(folder) = folder_of(self.proof_file) else {
            return Vec::new();
        };
        let buyers = BTreeSet::from_iter(self.pages.iter().map(|page| &page.invoice.supply.buyer));

        let mut omissions = Vec::new();
        for (file, other) in bills::proofs_up_to(self.proof, start, folder, self.limit) {
            let version = Version::of(&other);
            let is_own_bill = version == Version::of(self.proof) && other.period == self.proof.period;
            if is_own_bill || !self.expects_pages_of(&other) {
                continue;
            }

            let lacking = buyers.iter().filter(|buyer| self.lacks_invoice(&other, buyer));
            let lacking = BTreeSet::from_iter(lacking.map(|buyer| (*buyer).clone()));
            if lacking.is_empty() {
                continue;
            }

            let is_unfit = match fitness::check(&other) {
                Ok(()) => false,
                // A draft never counts as sent.
                Err(Error::Draft) => continue,
                Err(_) => true,
            };

            let is_correction = other.since.is_some() && other.corrected().is_none();
            let periods = std::iter::once(&other).chain(other.corrected());
            omissions.push(Omission {
                file,
                version,
                periods: periods.map(|proof| proof.period.clone()).collect(),
                buyers: lacking,
                is_earlier: version < Version::of(self.proof)
                    || (!is_correction && other.period.last < self.proof.period.first),
                is_unfit,
            });
        }

        omissions.sort_by_key(|omission| omission.version);
        omissions
    }

    fn lacks_invoice(&self, proof: &Proof, buyer: &str) -> bool {
        let history = History::of(self.pages, buyer);
        let Ok(claim) = Claim::of(proof, buyer) else {
            return false;
        };
        let Ok(outstanding) = history.outstanding(&claim) else {
            return false;
        };

        // A fee that was introduced or removed in the meantime may not have been due then.
        let todays_fee = self
            .letterheads
            .get(buyer)
            .map_or(0, |letterhead| letterhead.monthly_fee);
        let fee = todays_fee.min(history.fee_before(&proof.period));
        outstanding.has_energy() || (outstanding.billed.is_some() && has_fee(&claim.supply, fee))
    }

    /// The proof of the bill that this one continues.
    fn baseline_file(&self) -> Option<PathBuf> {
        let baseline = &self.proof.since.as_ref()?.earlier;
        let folder = folder_of(self.proof_file)?;

        let mut candidates = bills::proofs_up_to(baseline, Version::of(baseline), folder, self.limit);
        let is_baseline =
            |other: &Proof| other.baseline(&baseline.period).reference() == baseline.reference();
        let (file, _) = candidates.find(|(_, other)| is_baseline(other))?;
        Some(file)
    }
}

impl Omission {
    fn has_period(&self, period: &Period) -> bool {
        self.periods.iter().any(|own| own.range() == period.range())
    }
}
