//! What an asset's journals don't show: the epochs that await a seal for other reasons than its own
//! statements, and whether its contracts have real prices.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::canonical::{Canonical as _, Encoder};
use ledger::query::cap_dependencies::CapDependencies;
use ledger::{AssetId, Epoch, Ledger, Outstanding};
use serde::{Deserialize, Serialize};

use super::period::Period;

/// The maximum number of held partners that a bill names.
const MAX_PARTNERS: usize = 16;

/// Why an epoch's figures may change. The numbers are part of a bill's reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[doc(hidden)]
pub enum Reason {
    /// Sealing the epoch would book to the asset, its orders await their clearing, or a lifetime cap awaits
    /// the seal of an earlier epoch.
    Due = 1,
    /// The asset can't be sealed.
    Held = 2,
    /// The other side of one of its contracts can't be sealed.
    PartnerHeld = 3,
    /// The node ran out of time before it checked the epoch.
    Unchecked = 4,
}

impl Reason {
    /// Why the epochs after one may change, given its dry run if there is one; `None` if their caps stay.
    pub fn of_later_caps(caps: &CapDependencies, outstanding: Option<&Outstanding>) -> Option<Reason> {
        match outstanding {
            None => Some(Reason::Unchecked),
            Some(outstanding) if outstanding.moved_caps.is_disjoint(&caps.ppas) => None,
            Some(_) => Some(Reason::Due),
        }
    }
}

/// The caveats of a bill. They are part of its proof and of the request to confirm it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Caveats {
    pub(super) epochs: BTreeMap<u64, Reason>,
    pub(super) held_partners: BTreeSet<AssetId>,
    /// The asset certifies a study or belongs to a community, whose prices its contracts lack.
    pub(super) study: bool,
}

/// Whether this is the id of an asset that trades in the layout of `gridseal community apply`.
#[doc(hidden)]
pub fn is_of_community(asset: &str) -> bool {
    let parts: Vec<&str> = asset.split('/').collect();
    matches!(
        parts[..],
        [_, "community"] | [_, "member" | "house" | "sales" | "surplus", _]
    )
}

impl Caveats {
    /// The caveats that need no dry run, and the epochs that need one.
    pub fn begin(ledger: &Ledger, asset: &AssetId, period: &Period) -> (Caveats, Vec<Epoch>) {
        let firm = ledger.firm_epochs(period.range(), Some(asset));
        let caveats = Caveats {
            epochs: firm.map(|epoch| (epoch.get(), Reason::Due)).collect(),
            held_partners: BTreeSet::new(),
            study: ledger.is_study_asset(asset),
        };

        let mut unchecked = ledger.unchecked_epochs(period.range());
        // The asset's own unsealed statements need no caveat, because the proof shows them.
        unchecked.retain(|epoch| ledger.is_held(*epoch) || !ledger.is_unsealed(asset, *epoch));
        (caveats, unchecked)
    }

    /// All caveats, from a ledger without an archive.
    pub(super) fn of_resident(ledger: &Ledger, asset: &AssetId, period: &Period) -> Caveats {
        let (mut caveats, unchecked) = Caveats::begin(ledger, asset, period);
        caveats.add_open_trades(ledger, asset, period);
        let dry_run = |epoch| ledger.dry_run(epoch, None).and_then(|run| run.run().ok());
        for epoch in unchecked {
            caveats.add(asset, epoch, dry_run(epoch));
        }

        let caps = ledger.cap_dependencies(Some(asset), period.range());
        for &epoch in &caps.doubtful {
            if let Some(reason) = Reason::of_later_caps(&caps, dry_run(epoch).as_ref()) {
                caveats.add_dependent(&caps, epoch, reason);
                break;
            }
        }
        caveats
    }

    /// Adds the epochs whose lifetime caps depend on an earlier one, unless they have a reason of their own.
    pub fn add_dependent(&mut self, caps: &CapDependencies, earlier: Epoch, reason: Reason) {
        for epoch in caps.dependent_on(earlier) {
            self.epochs.entry(epoch.get()).or_insert(reason);
        }
    }

    /// Adds the epochs in which the asset's orders await their clearing, or its fills the first seals below
    /// it. Voters don't demand these, since orders and values keep arriving.
    pub fn add_open_trades(&mut self, ledger: &Ledger, asset: &AssetId, period: &Period) {
        for epoch in ledger.fill_epochs(asset, period.range()) {
            if ledger.awaits_seal_below(asset, epoch) {
                self.set(epoch, Reason::Due);
            }
        }
        if ledger.has_open_orders(asset, period.range()) {
            let open = period
                .range()
                .filter(|epoch| ledger.has_open_orders(asset, *epoch..epoch + 1));
            self.epochs.extend(open.map(|epoch| (epoch, Reason::Due)));
        }
    }

    /// Adds the result of a dry run, if there is one.
    pub fn add(&mut self, asset: &AssetId, epoch: Epoch, outstanding: Option<Outstanding>) {
        let Some(outstanding) = outstanding else {
            return self.set(epoch, Reason::Unchecked);
        };

        // An epoch has one reason, so each of these replaces the one before.
        if outstanding.due.contains(asset) {
            self.set(epoch, Reason::Due);
        }
        let held_partners = outstanding.held_partners.into_iter();
        for (_, partner) in held_partners.filter(|(side, _)| side == asset) {
            self.set(epoch, Reason::PartnerHeld);
            if self.held_partners.len() < MAX_PARTNERS {
                self.held_partners.insert(partner);
            }
        }
        if outstanding.held.contains(asset) {
            self.set(epoch, Reason::Held);
        }
    }

    pub fn set(&mut self, epoch: Epoch, reason: Reason) {
        self.epochs.insert(epoch.get(), reason);
    }

    pub fn contains(&self, epoch: Epoch) -> bool {
        self.epochs.contains_key(&epoch.get())
    }

    pub fn is_empty(&self) -> bool {
        *self == Caveats::default()
    }

    /// Whether these caveats include all that a voter has `found`. They may include more, since epochs are
    /// sealed meanwhile.
    pub fn cover(&self, found: &Caveats) -> bool {
        self.study == found.study && found.epochs.keys().all(|epoch| self.epochs.contains_key(epoch))
    }

    /// Appends their part of a bill's reference.
    pub(super) fn encode(&self, out: &mut Encoder) {
        out.count(self.epochs.len());
        for (epoch, reason) in &self.epochs {
            epoch.encode(out);
            out.byte(*reason as u8);
        }
        self.held_partners.encode(out);
        self.study.encode(out);
    }
}
