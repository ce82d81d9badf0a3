//! Contracts (PPAs): trades between an asset and a partner that no meter records.
//!
//! The [`Terms`] are immutable. Status, priority and the booked energy change. A new price or energy is a new
//! [version](ppa).

pub mod cap_use;
pub mod pool;
pub mod ppa;

use self::cap_use::CapUse;
use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct, string_enum};
use crate::base::id::name;
use crate::base::units::{EPOCHS, Epoch, MicroCurrency, Wh};
use crate::crypto::digest::{Digest, digest_of};
use crate::model::asset::{AssetId, Handle};
use crate::model::booked::Booked;
use crate::model::by_epoch::ByEpoch;
use std::ops::Range;
use std::sync::Arc;

name!(
    /// The name of a contract: 1–128 characters, no control characters.
    ContractId, "a contract id", reserved: false
);

string_enum!(
    /// The direction of delivery, from the owner's perspective.
    Direction: "direction" {
        /// The owner sells to the partner.
        To = "to",
        /// The owner buys from the partner.
        From = "from",
    }
);

/// The method that determines the delivered quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Delivery {
    /// The quantity available on the owner's side, regardless of the partner's position.
    AsAvailable,
    /// The quantity is limited by both parties' positions.
    Matched,
    /// The full quantity, regardless of the positions.
    Firm,
    /// Under rules 2: a share of the owner's energy, divided with the other shared contracts.
    Shared {
        /// The share in millionths; `None` allocates by demand.
        share: Option<u32>,
    },
}

impl Delivery {
    /// The delivery modes of rules 1.
    pub const ALL: &'static [Delivery] = &[Delivery::AsAvailable, Delivery::Matched, Delivery::Firm];

    /// The mode's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Delivery::AsAvailable => "as_available",
            Delivery::Matched => "matched",
            Delivery::Firm => "firm",
            Delivery::Shared { .. } => "shared",
        }
    }

    /// Parses a mode's name, which doesn't include a share.
    pub fn parse(word: &str) -> Option<Delivery> {
        let all = Delivery::ALL.iter().copied();
        all.chain([Delivery::Shared { share: None }])
            .find(|delivery| delivery.as_str() == word)
    }
}

impl std::fmt::Display for Delivery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl serde::Serialize for Delivery {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// Encoded as the name, followed for `shared` by the optional share.
impl Canonical for Delivery {
    fn encode(&self, out: &mut Encoder) {
        out.text(self.as_str());
        if let Delivery::Shared { share } = self {
            share.encode(out);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match Delivery::parse(from.text()?) {
            Some(Delivery::Shared { .. }) => Ok(Delivery::Shared {
                share: Canonical::decode(from)?,
            }),
            known => known.ok_or(DecodeError::Invalid { what: "delivery" }),
        }
    }
}

string_enum!(
    /// A contract's status.
    Status: "status" {
        /// The contract awaits the partner's confirmation.
        Proposed = "proposed",
        /// The contract takes part in allocation.
        Active = "active",
        /// The contract is temporarily not served.
        Suspended = "suspended",
        /// The contract is never served again.
        Cancelled = "cancelled",
    }
);

/// A share of 100%, in millionths.
pub const WHOLE_SHARE: u32 = 1_000_000;

/// Under rules 3: the sentinel priority that ranks a new contract after all contracts that it could compete
/// with.
pub const LAST_PRIORITY: i64 = i64::MAX;

/// Under rules 6: the sentinel priority that gives a new shared contract the place of its owner's pool.
pub const POOL_PRIORITY: i64 = i64::MAX - 1;

/// The agreed terms of a contract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Terms {
    /// The contract's id.
    pub id: ContractId,
    /// The owner. The contract is served when this asset is sealed.
    pub asset: AssetId,
    /// The other party.
    pub partner: AssetId,
    /// Whether the owner sells or buys.
    pub direction: Direction,
    /// The method that determines the delivered quantity.
    pub delivery: Delivery,
    /// The maximum energy per epoch, in watt-hours. Must not be negative.
    pub energy: Wh,
    /// The minimum booking, in watt-hours; a smaller quantity is not booked. Must not be negative.
    pub load_min: Wh,
    /// An additional limit per epoch, in watt-hours. Must not be negative.
    pub load_max: Option<Wh>,
    /// The maximum energy over the contract's lifetime, in watt-hours. Must not be negative.
    pub energy_total: Option<Wh>,
    /// The first epoch in which the contract is valid; `None` means no lower bound.
    pub valid_from: Option<Epoch>,
    /// The last epoch in which the contract is valid; `None` means no upper bound.
    pub valid_until: Option<Epoch>,
    /// The price per kilowatt-hour, in millionths of the currency.
    pub price: MicroCurrency,
}

canonical_struct!(Terms {
    id,
    asset,
    partner,
    direction,
    delivery,
    energy,
    load_min,
    load_max,
    energy_total,
    valid_from,
    valid_until,
    price
});

impl Terms {
    /// Whether `epoch` is within `valid_from..=valid_until`.
    pub fn valid_in(&self, epoch: Epoch) -> bool {
        self.valid_from.is_none_or(|first| first <= epoch)
            && self.valid_until.is_none_or(|last| epoch <= last)
    }

    /// The epochs of `valid_from..=valid_until`.
    pub(crate) fn validity(&self) -> Range<u64> {
        self.valid_from.unwrap_or_default().get()..self.valid_until.map_or(EPOCHS, |last| last.get() + 1)
    }

    /// The lesser of `energy` and `load_max`.
    pub(crate) fn limit_per_epoch(&self) -> Wh {
        self.load_max.map_or(self.energy, |max| max.min(self.energy))
    }

    /// The digest that a confirmation refers to. It covers these terms and their notice period in epochs.
    pub fn digest(&self, notice: u64) -> Digest {
        digest_of("terms", |out| {
            self.encode(out);
            notice.encode(out);
        })
    }

    /// The name of a negative quantity, if any.
    pub(crate) fn negative(&self) -> Option<&'static str> {
        let negative = |figure: Option<Wh>| figure.is_some_and(|f| f.get() < 0);
        if negative(Some(self.energy)) {
            Some("energy")
        } else if negative(Some(self.load_min)) {
            Some("load_min")
        } else if negative(self.load_max) {
            Some("load_max")
        } else if negative(self.energy_total) {
            Some("energy_total")
        } else {
            None
        }
    }
}

/// A contract's terms and current state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contract {
    /// The agreed terms.
    pub terms: Terms,
    /// The contract's status.
    pub status: Status,
    /// The priority in the owner's merit order. The lowest value is served first.
    pub priority: i64,
    /// The energy booked over all epochs, in watt-hours.
    pub balanced: i128,
}

canonical_struct!(Contract {
    terms,
    status,
    priority,
    balanced
});

impl Contract {
    /// Whether the contract is active and valid in `epoch`, and therefore served.
    pub fn served_in(&self, epoch: Epoch) -> bool {
        self.status == Status::Active && self.terms.valid_in(epoch)
    }
}

string_enum!(
    /// A status change that a party can request.
    Change: "change of a contract" {
        /// Activates a proposed contract.
        Confirm = "confirm",
        /// Suspends an active contract.
        Suspend = "suspend",
        /// Reactivates a suspended contract.
        Activate = "activate",
        /// Cancels the contract permanently.
        Cancel = "cancel",
    }
);

impl Change {
    /// The status after this change, or `None` if it isn't allowed from `status`. Repeating a change is
    /// allowed.
    pub fn from(self, status: Status) -> Option<Status> {
        match (self, status) {
            (Change::Confirm, Status::Proposed | Status::Active) => Some(Status::Active),
            (Change::Suspend, Status::Active | Status::Suspended) => Some(Status::Suspended),
            (Change::Activate, Status::Suspended | Status::Active) => Some(Status::Active),
            (Change::Cancel, _) => Some(Status::Cancelled),
            _ => None,
        }
    }
}

/// A contract with the state that the ledger needs to serve it.
///
/// The record of a PPA's first version has the state of the whole PPA. Of a later version's record, only the
/// terms count.
#[derive(Clone, Debug)]
pub struct Record {
    pub(crate) contract: Contract,
    /// The handles of the contract's parties.
    pub(crate) owner: Handle,
    pub(crate) partner: Handle,
    /// The energy booked in each epoch, in watt-hours.
    pub(crate) booked: Booked,
    /// Present if it has a lifetime cap that goes to the earliest epochs, as from rules 6 on.
    pub(crate) cap_use: Option<Arc<CapUse>>,
    /// The status and priority by epoch, if they differ between epochs.
    pub(crate) history: Option<Box<TermsHistory>>,
    /// The PPA's number in creation order, which later versions don't advance.
    pub(crate) age: u32,
    pub(super) versions: Option<Arc<Versions>>,
}

/// The contract numbers of a PPA that has several versions.
#[derive(Clone, Debug)]
pub(super) struct Versions {
    /// All but the first, in creation order.
    pub(super) later: Vec<u32>,
    pub(super) in_force: ByEpoch<u32>,
}

impl AsRef<Contract> for Record {
    fn as_ref(&self) -> &Contract {
        &self.contract
    }
}

/// The parts of a contract that vary by epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TermsHistory {
    pub(crate) status: ByEpoch<Status>,
    /// The first epoch in which the contract is cancelled. Only another cancellation changes it.
    pub(crate) end: Option<Epoch>,
    pub(crate) priority: ByEpoch<i64>,
}

canonical_struct!(TermsHistory {
    status,
    end,
    priority
});

impl TermsHistory {
    /// The same status and priority in all epochs.
    fn constant(status: Status, priority: i64) -> TermsHistory {
        let cancelled = status == Status::Cancelled;
        TermsHistory {
            // A cancelled contract is stored as suspended, so that moving its end doesn't activate it.
            status: ByEpoch::always(if cancelled { Status::Suspended } else { status }),
            end: cancelled.then(Epoch::default),
            priority: ByEpoch::always(priority),
        }
    }

    fn set_status(&mut self, status: Status, valid_from: Epoch) {
        match status {
            Status::Cancelled => self.end = Some(valid_from),
            _ => self.status.set(valid_from, status),
        }
    }
}

impl Record {
    /// The contract's status in an epoch.
    pub fn status_in(&self, epoch: Epoch) -> Status {
        match &self.history {
            None => self.contract.status,
            Some(history) if history.end.is_some_and(|end| end <= epoch) => Status::Cancelled,
            Some(history) => *history.status.at(epoch),
        }
    }

    /// The contract's priority in an epoch.
    pub(crate) fn priority_in(&self, epoch: Epoch) -> i64 {
        match &self.history {
            None => self.contract.priority,
            Some(history) => *history.priority.at(epoch),
        }
    }

    /// The sort key in the owner's merit order of an epoch, under rules 1.
    pub(crate) fn rank_in(&self, epoch: Epoch) -> (i64, &ContractId) {
        (self.priority_in(epoch), &self.contract.terms.id)
    }

    /// The sort key among the owner's purchases and sales in an epoch, under rules 2. Ties go to the older
    /// contract.
    pub(crate) fn place_in(&self, epoch: Epoch) -> (bool, i64) {
        let sells = self.contract.terms.direction == Direction::To;
        (sells, self.priority_in(epoch))
    }

    /// Whether the contract is active and valid in `epoch`, and therefore served.
    pub(crate) fn served_in(&self, epoch: Epoch) -> bool {
        self.status_in(epoch) == Status::Active && self.contract.terms.valid_in(epoch)
    }

    /// Whether the contract is served in this epoch or any later one.
    pub(crate) fn served_since(&self, epoch: Epoch) -> bool {
        self.served_within(epoch.get()..EPOCHS).next().is_some()
    }

    /// The parts of a range of epochs in which the contract is served.
    pub fn served_within(&self, epochs: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let valid = self.contract.terms.validity();
        let first = epochs.start.max(valid.start);
        let end = epochs.end.min(valid.end);
        let constant =
            (self.history.is_none() && first < end).then_some((&self.contract.status, (first, end)));
        let dated = self.history.iter().flat_map(move |history| {
            let end = history.end.map_or(end, |cancelled| end.min(cancelled.get()));
            history.status.within((first, end))
        });
        let active = dated
            .chain(constant)
            .filter(|(status, _)| **status == Status::Active);
        active.map(|(_, (first, end))| first..end)
    }

    /// The valid epochs from `epoch` on, or all valid epochs if it is `None`.
    pub(crate) fn valid_since(&self, epoch: Option<Epoch>) -> Range<u64> {
        let valid = self.contract.terms.validity();
        valid.start.max(epoch.unwrap_or_default().get())..valid.end
    }

    /// The epoch after the last one of `from..before` in which the contract is served.
    pub(crate) fn served_until(&self, from: Epoch, before: Epoch) -> Option<Epoch> {
        Epoch::new(self.served_within(from.get()..before.get()).last()?.end).ok()
    }

    /// The contract's end, if a cancellation from this epoch would postpone it and so put the contract back
    /// in force.
    pub(crate) fn revived_from(&self, cancellation: Epoch) -> Option<Epoch> {
        let history = self.history.as_ref()?;
        let end = history.end?;
        let mut between = history.status.within((end.get(), cancellation.get()));
        between
            .any(|(status, _)| *status == Status::Active)
            .then_some(end)
    }

    /// The contract's best and worst priority from an epoch on.
    pub fn priorities_since(&self, epoch: Epoch) -> (i64, i64) {
        let last = self.contract.priority;
        let all = self
            .history
            .iter()
            .flat_map(|history| history.priority.within((epoch.get(), EPOCHS)));
        all.fold((last, last), |(best, worst), (priority, _)| {
            (best.min(*priority), worst.max(*priority))
        })
    }

    /// Whether it has a lifetime cap that goes to the epochs that are sealed first, as before rules 6.
    pub fn is_capped_in_sealing_order(&self) -> bool {
        self.contract.terms.energy_total.is_some() && self.cap_use.is_none()
    }

    /// The energy that counts against the lifetime cap in an epoch that is in memory, from rules 2 on. The
    /// epoch's own bookings don't, because its allocation is computed from scratch.
    pub(crate) fn used_of_cap(&self, epoch: Epoch) -> i128 {
        match &self.cap_use {
            Some(cap_use) => cap_use.before(epoch),
            None if self.contract.terms.energy_total.is_none() => 0,
            None => self.contract.balanced - self.booked.get(epoch).unwrap_or(0),
        }
    }

    /// Records a delivery, which is negative for a reversal.
    pub(crate) fn book(&mut self, epoch: Epoch, energy_wh: i128) {
        self.contract.balanced += energy_wh;
        *self.booked.entry(epoch) += energy_wh;
        if let Some(cap_use) = &mut self.cap_use {
            Arc::make_mut(cap_use).add(epoch, energy_wh);
        }
    }

    /// The seller and the buyer.
    pub(crate) fn roles(&self) -> [Handle; 2] {
        match self.contract.terms.direction {
            Direction::To => [self.owner, self.partner],
            Direction::From => [self.partner, self.owner],
        }
    }

    pub(crate) fn sides(&self) -> [Handle; 2] {
        [self.owner, self.partner]
    }

    pub(crate) fn is_firm(&self) -> bool {
        self.contract.terms.delivery == Delivery::Firm
    }

    pub(crate) fn is_shared(&self) -> bool {
        matches!(self.contract.terms.delivery, Delivery::Shared { .. })
    }

    /// The contract's state in an epoch.
    pub fn as_of(&self, epoch: Epoch) -> Contract {
        Contract {
            status: self.status_in(epoch),
            priority: self.priority_in(epoch),
            ..self.contract.clone()
        }
    }

    fn history(&mut self) -> &mut TermsHistory {
        let Contract { status, priority, .. } = self.contract;
        self.history
            .get_or_insert_with(|| Box::new(TermsHistory::constant(status, priority)))
    }

    /// Sets the status from an epoch on.
    pub(crate) fn set_status(&mut self, status: Status, valid_from: Epoch) {
        self.history().set_status(status, valid_from);
        self.contract.status = self.status_in(last());
    }

    /// Sets the priority from an epoch on.
    pub(crate) fn set_priority(&mut self, priority: i64, valid_from: Epoch) {
        self.history().priority.set(valid_from, priority);
        self.contract.priority = priority;
    }
}

/// The maximum epoch.
fn last() -> Epoch {
    Epoch::new(EPOCHS - 1).unwrap_or_default()
}
