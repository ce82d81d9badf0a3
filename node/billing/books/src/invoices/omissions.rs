//! Warns of earlier proofs that count as sent, although a buyer has no invoice from them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::fitness;
use super::history::{Claim, Gap, History, Page, has_fee, version};
use super::pages::folder_of;
use crate::cli::bill::{self, Version};
use crate::cli::support::input_limit::InputLimit;
use server::bill::ppa_invoice::{Letterhead, Part};
use server::bill::{Period, Proof};

const DRAFT_ADVICE: &str = "Unless you sent an invoice for it, delete that draft, make the later bills again with --force, \
                            and replace this invoice with --force before you send it";

/// An invoice that has just been made, and the other pages in its folders.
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
    is_draft: bool,
}

impl NewInvoice<'_> {
    pub(super) fn warnings(&self) -> Vec<String> {
        let buyer = &self.claim.supply.buyer;
        let gap = History::of(self.older_pages(), buyer)
            .gap(self.claim)
            .filter(|gap| gap.newest.is_some() || self.keeps_pages_here(&gap.part.period));

        let gap_start = gap
            .as_ref()
            .map(|gap| gap.newest.map_or(Version::OLDEST, |charge| version(charge.part)));
        let start = gap_start.into_iter().chain(self.previous_round()).min();
        let mut omissions = start.map(|start| self.omissions(start)).unwrap_or_default();

        let mut warnings = Vec::new();
        if fitness::continues_draft(self.proof) {
            warnings.push(self.draft_warning());
            omissions.retain(|omission| !omission.is_draft);
        } else if let Some(gap) = &gap {
            let mut causes = Vec::new();
            for omission in &mut omissions {
                let has_period = omission
                    .periods
                    .iter()
                    .any(|period| period.range() == gap.part.period.range());
                if has_period && !omission.is_draft && omission.buyers.remove(buyer) {
                    causes.push(omission.file.display().to_string());
                }
            }
            if !gap.is_idle || !causes.is_empty() {
                warnings.push(self.gap_warning(gap, &causes));
            }
        }

        let reported = omissions
            .iter()
            .filter(|omission| omission.is_earlier && !omission.buyers.is_empty());
        warnings.extend(reported.map(Omission::warning));
        warnings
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
        for (file, other) in bill::proofs_up_to(self.proof, start, folder, self.limit) {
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

            let is_correction = other.since.is_some() && other.corrected().is_none();
            let periods = std::iter::once(&other).chain(other.corrected());
            omissions.push(Omission {
                file,
                version,
                periods: periods.map(|proof| proof.period.clone()).collect(),
                buyers: lacking,
                is_earlier: version < Version::of(self.proof)
                    || (!is_correction && other.period.last < self.proof.period.first),
                is_draft: matches!(fitness::why_unfit(&other), Ok(Some(_))),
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

    fn draft_warning(&self) -> String {
        let mut name = "a bill".to_owned();
        if let (Some(since), Some(folder)) = (&self.proof.since, folder_of(self.proof_file)) {
            let baseline = &since.earlier;
            let mut candidates = bill::proofs_up_to(baseline, Version::of(baseline), folder, self.limit);
            let is_draft =
                |other: &Proof| other.baseline(&baseline.period).reference() == baseline.reference();
            if let Some((file, _)) = candidates.find(|(_, other)| is_draft(other)) {
                name = file.display().to_string();
            }
        }

        format!(
            "this proof continues {name}, which wasn't final and so couldn't be invoiced, and leaves out what that one charged. {DRAFT_ADVICE}"
        )
    }

    fn gap_warning(&self, gap: &Gap<'_>, causes: &[String]) -> String {
        let supply = &self.claim.supply;
        let assumed = if gap.is_idle {
            "the fee".to_owned()
        } else {
            bill::money(gap.assumed)
        };
        let found = match gap.newest {
            Some(charge) => format!(
                "{} states {}, a difference of {}",
                charge.page.file.display(),
                bill::money(gap.invoiced),
                bill::money(gap.assumed - gap.invoiced)
            ),
            None => "no page here has charged that".to_owned(),
        };
        let cause = if causes.is_empty() {
            let block = self.claim.baseline.map_or(0, |baseline| baseline.block);
            format!("that period's proof of block {block}")
        } else {
            causes.join(" and ")
        };

        format!(
            "this proof takes {assumed} as invoiced to {} for {}, but {found}. There is no invoice from {cause}. \
             Unless you keep it elsewhere, write it, and then repeat this command with --force",
            supply.buyer,
            supply.when(gap.part),
        )
    }
}

impl Omission {
    fn warning(&self) -> String {
        let file = self.file.display();
        if self.is_draft {
            return format!("{file} can't be invoiced, but later bills count it as sent. {DRAFT_ADVICE}");
        }

        let buyers = Vec::from_iter(self.buyers.iter().map(String::as_str)).join(", ");
        format!(
            "there is no invoice from {file}, although later bills count it as sent. Unless you keep it elsewhere, write one to: {buyers}"
        )
    }
}
