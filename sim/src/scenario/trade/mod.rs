//! A scenario's own trade: its meters, its PPAs, and timed changes of them.
//!
//! The final deliveries and bills follow from these lists alone. Faults only decide how many corrections it
//! takes to get there.

pub(crate) mod amounts;
pub(crate) mod day;
pub(crate) mod expect;
mod meter_file;
pub(crate) mod meter_list;
mod names;
pub(crate) mod read;
pub(crate) mod requests;
mod write;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::faults::moments::Moments;

/// The time from one epoch's meter values to the next.
pub(crate) const EPOCH_INTERVAL_MS: u64 = 1_000;
/// The time from an epoch's meter values to its seal.
const SEAL_DELAY_MS: u64 = 500;
/// How the names of the clients that send a trade's changes begin, and so the keys of their requests.
pub(crate) const CHANGE_CLIENT: &str = "change";
/// One GWh. Together with the limits of prices and of the lists' lengths, it keeps every sum within the
/// ledger's range.
const MAX_WH: i64 = 1_000_000_000;
/// The meter to which the final checks write, so that they leave the trade as it is.
pub(crate) const FINAL_CHECKS_METER: &str = "final-checks";

/// The validated lists of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Trade {
    /// The time from which the epochs count.
    pub(crate) start_ms: u64,
    /// The number of epochs. The first is epoch 1, also in the ledger.
    pub(crate) epochs: u64,
    pub(crate) meters: Vec<Meter>,
    /// In merit order.
    pub(crate) ppas: Vec<Ppa>,
    /// In chronological order.
    pub(crate) changes: Vec<Change>,
    /// Whether test writes measure the outage. With `None`, the scenario leaves that open, and only `exhaust`
    /// sends them.
    pub(crate) test_writes: Option<bool>,
    pub(crate) sources: Sources,
}

/// Where the meters' values and the times came from. A saved scenario has the values themselves instead, and
/// virtual times.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sources {
    /// The meter files and their layouts.
    pub(crate) files: Vec<PathBuf>,
    /// How they were read, with the reader's warnings.
    pub(crate) notes: Vec<String>,
    /// Only the warnings, without their label.
    pub(crate) warnings: Vec<String>,
    pub(crate) moments: Moments,
    pub(crate) faults_on_clock: Vec<FaultOnClock>,
}

/// A fault whose length was given on the day's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FaultOnClock {
    pub(crate) name: String,
    /// Its time, as written.
    pub(crate) at: String,
    pub(crate) virtual_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Meter {
    pub(crate) name: String,
    /// The meter that it draws from and feeds into, instead of the grid.
    pub(crate) upstream: Option<String>,
    /// An asset such as a balancing group has none.
    pub(crate) values: Option<Values>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Values {
    /// The node that they are reported to.
    pub(crate) node: u64,
    /// What it draws in each epoch. Feed-in is negative.
    pub(crate) wh: Vec<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ppa {
    pub(crate) id: String,
    pub(crate) seller: String,
    pub(crate) buyer: String,
    /// The most that it delivers in an epoch.
    pub(crate) energy_wh: i64,
    /// Its lifetime cap.
    pub(crate) total_wh: Option<i64>,
    /// In millionths of the currency per kWh.
    pub(crate) price: i64,
    pub(crate) delivery: Delivery,
    /// A shared PPA's fixed share, in millionths.
    pub(crate) share: Option<u32>,
}

/// How a PPA's quantity is determined. The names are those of the API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Delivery {
    #[default]
    Matched,
    AsAvailable,
    Firm,
    Shared,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    /// When it is sent.
    pub(crate) at_ms: u64,
    /// The node that it is sent to.
    pub(crate) node: u64,
    pub(crate) from_epoch: u64,
    pub(crate) kind: ChangeKind,
}

/// What a change does. A PPA is given as its position in [`Trade::ppas`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    Terms {
        ppa: usize,
        price: Option<i64>,
        energy_wh: Option<i64>,
    },
    End {
        ppa: usize,
    },
    /// These PPAs of one seller come first. There is at least one.
    Order(Vec<usize>),
}

/// What a change concerns. The result of several changes depends on their order only if they have the same
/// subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'a> {
    Ppa(usize),
    OrderOf(&'a str),
}

impl Ppa {
    /// Whether a contract's id is that of this PPA or of one of its later versions, such as `sun@2`.
    pub(crate) fn has_version(&self, contract: &str) -> bool {
        contract.split('@').next() == Some(&self.id)
    }
}

impl Trade {
    pub(crate) fn has_test_writes(&self) -> bool {
        self.test_writes == Some(true)
    }

    /// When an epoch's meter values are due.
    pub(crate) fn report_ms(&self, epoch: u64) -> u64 {
        self.start_ms + epoch * EPOCH_INTERVAL_MS
    }

    /// When an epoch's first seal is due.
    pub(crate) fn seal_ms(&self, epoch: u64) -> u64 {
        self.report_ms(epoch) + SEAL_DELAY_MS
    }

    /// When the last meter value or change is due. The scenario must last longer.
    pub(crate) fn last_ms(&self) -> u64 {
        let changes_ms = self.changes.iter().map(|change| change.at_ms);
        changes_ms.fold(self.report_ms(self.epochs), u64::max)
    }

    /// The nodes that the meters and the changes name.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = u64> {
        let of_meters = self
            .meters
            .iter()
            .filter_map(|meter| Some(meter.values.as_ref()?.node));
        let of_changes = self.changes.iter().map(|change| change.node);
        of_meters.chain(of_changes)
    }

    /// Moves the epochs and the changes together.
    pub(crate) fn start_at(&mut self, start_ms: u64) {
        for change in &mut self.changes {
            change.at_ms = start_ms + change.at_ms.saturating_sub(self.start_ms);
        }
        self.start_ms = start_ms;
        self.sources.moments = self.sources.moments.starting_at(start_ms);
    }

    /// How much longer the final checks may take: a second for each request that can still be due after the
    /// faults.
    pub(crate) fn final_work_ms(&self, nodes: u64) -> u64 {
        let values_and_seals = 3 * self.epochs;
        let bills = nodes * self.meters.len() as u64;
        let changes_and_seals = self
            .changes
            .iter()
            .map(|change| 1 + (change.from_epoch..=self.epochs).count() as u64);
        1_000 * (values_and_seals + changes_and_seals.sum::<u64>() + bills)
    }

    fn find_meter(&self, name: &str) -> Result<usize, String> {
        names::find("meter", name, self.meters.iter().map(|meter| &meter.name))
    }

    /// A meter's name, and then those of the meters above it. It never ends if they form a cycle, which
    /// reading refuses.
    pub(crate) fn chain<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        std::iter::successors(Some(name), |name| {
            let meter = self.meters.iter().find(|meter| meter.name == *name)?;
            meter.upstream.as_deref()
        })
    }

    /// A seller's shared PPAs, with their positions. They form one pool.
    fn pool<'a>(&'a self, seller: &'a str) -> impl Iterator<Item = (usize, &'a Ppa)> {
        let all = self.ppas.iter().enumerate();
        all.filter(move |(_, ppa)| ppa.seller == seller && ppa.delivery == Delivery::Shared)
    }

    fn subject(&self, change: &Change) -> Subject<'_> {
        match &change.kind {
            ChangeKind::Terms { ppa, .. } | ChangeKind::End { ppa } => Subject::Ppa(*ppa),
            ChangeKind::Order(first) => Subject::OrderOf(&self.ppas[first[0]].seller),
        }
    }
}
