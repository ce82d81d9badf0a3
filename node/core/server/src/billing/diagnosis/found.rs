//! The result of a diagnosis. It names assets and PPAs that no party may learn of, so it leaves the node only
//! through a [`Sight`](super::Sight).

use std::collections::BTreeSet;
use std::ops::Range;

use ledger::model::contract::Terms;
use ledger::{AssetId, ContractId, Label};

use crate::base::epoch_set::EpochSet;

/// All that a node has found out about an asset's period.
#[derive(Debug)]
pub struct Diagnosis {
    pub(crate) asset: AssetId,
    /// The period's epochs before this one have ended, and were checked. `None` if the bill isn't for payment.
    pub(crate) checked_before: Option<u64>,
    /// The asset's PPAs that are active in the period, oldest first.
    pub(crate) active: Vec<ContractId>,
    /// Those that its seals list for a month in which they are no longer active.
    pub(crate) ended: Vec<proofs::bill::IdleContract>,
    /// Of each kind, the nearest comes first.
    pub(crate) found: Vec<Found>,
}

/// A finding, and how it affects the bill.
#[derive(Debug)]
pub(crate) struct Found {
    /// The billed asset's PPA that it is about, or else the first that it affects.
    pub(crate) ppa: Option<ContractId>,
    /// The assets that PPAs link, from the billed asset's counterparty to the side that it is about. Empty
    /// if it is about the asset itself, or its own PPA.
    pub(crate) way: Vec<AssetId>,
    pub(crate) finding: Finding,
}

impl Found {
    pub(super) fn own(ppa: Option<&ContractId>, finding: Finding) -> Found {
        Found {
            ppa: ppa.cloned(),
            way: Vec::new(),
            finding,
        }
    }
}

#[derive(Debug)]
pub(crate) enum Finding {
    /// A meter at or below the side has flawed values.
    Values {
        flaw: Flaw,
        meter: AssetId,
        /// The registers that have the flaw, unless that is all of them.
        labels: BTreeSet<Label>,
        epochs: EpochSet,
    },
    /// These epochs of the period haven't ended.
    NotEnded(EpochSet),
    /// There are too many meters or values to check them all.
    Unchecked,
    /// The archive file of this name is lost, and has days around the period that could show a flaw.
    LostDays(String),
    Waiting(Waiting),
    /// The asset has energy in these epochs before its first PPA begins.
    BeforeFirstPpa(EpochSet),
    /// The PPA starts in this epoch, and the asset has energy in so many earlier ones that no PPA of the same
    /// parties covers.
    Starts {
        epoch: u64,
        uncovered: u64,
    },
    /// The same for the first epoch after the PPA, and later ones.
    Ends {
        epoch: u64,
        uncovered: u64,
    },
    /// The PPA is firm in these epochs, but nothing causes them to be sealed.
    UnsealedFirm(EpochSet),
    /// The PPA is firm, and valid since 1970.
    FirmWithoutStart,
    /// A group and one of its members have bought or sold the same energy.
    CountedTwice(Box<Reranking>),
    /// The state of a lifetime cap, which may be a rival's.
    Cap {
        contract: ContractId,
        cap: Cap,
    },
    /// The fixed shares of the PPA's pool add up to more than 100 % in these epochs.
    ExcessShares(EpochSet),
    /// In these epochs, the PPA has another priority than one with which it should share.
    SplitPool(EpochSet),
    SwappedParties,
    /// A side of the PPA has energy only in the direction that the PPA can't use.
    WrongDirection {
        side: AssetId,
        is_seller: bool,
        epochs: EpochSet,
    },
    /// A side that limits the PPA's deliveries has only zeros in the period.
    OnlyZeros {
        side: AssetId,
    },
    /// The PPA delivered nothing in the period, and nothing suggests a mistake.
    Idle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Flaw {
    Missing,
    Cleared,
    /// Estimated by spreading a total over a day or more, or into a plant's night.
    Spread,
    /// Estimated otherwise. The bill's own statements show that if `is_on_bill`.
    Estimated {
        is_on_bill: bool,
    },
}

/// A group's PPA that has to be served after those of its members.
#[derive(Debug)]
pub(crate) struct Reranking {
    pub(crate) ppa: ContractId,
    /// Those of the first affected epoch.
    pub(crate) terms: Terms,
    /// From the first epoch in which energy counts twice to the last.
    pub(crate) affected: Range<u64>,
    /// The first epoch after the PPA.
    pub(crate) end: u64,
    pub(crate) priority: i64,
    /// Whether one new contract with these terms can take its place. A pool, a cap, a pause or a later
    /// version needs more.
    pub(crate) is_plain: bool,
}

/// What awaits approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Waiting {
    /// The PPA itself, which the billed side has signed.
    Signed,
    /// A change of the PPA.
    Change,
    /// A change of another PPA that competes with it.
    RivalChange,
    /// The PPA itself, which was only offered to the billed side.
    Offered,
    /// A new PPA that would compete with it, and that the billed side has signed.
    SignedRival,
    /// One that the billed side was only asked to approve.
    NewRival,
}

#[derive(Debug)]
pub(crate) enum Cap {
    /// It went to the earliest epochs with energy.
    UsedUp { total_wh: i128 },
    /// Later epochs got energy that was due to earlier ones.
    OutOfOrder,
    /// A correction has returned energy to it, which these epochs would get.
    HasRoom { epochs: EpochSet, resealing: Resealing },
    /// There is too much to read, or there are too many dry runs.
    Unchecked,
}

/// What it takes to make a PPA deliver the room under its cap.
#[derive(Debug)]
pub(crate) enum Resealing {
    WholeEpochs,
    /// It is enough to seal the PPA's owner.
    Under(AssetId),
    /// `gridseal seal` skips this epoch, to keep the shares of a capped pool.
    Forced(u64),
    /// The PPA is itself in a pool, whose shares would move with every seal.
    Impossible,
}
