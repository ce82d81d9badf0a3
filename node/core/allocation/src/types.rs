//! The allocation's input and output types.
//!
//! Assets and contracts are identified by their index in the vectors. Results don't depend on the order of
//! assets; contracts are listed oldest first.

/// The index that stands for the root, which has no entry in the vectors.
pub const ROOT: u32 = u32::MAX;

/// Metered energy and its CO2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    /// Watt-hours.
    pub energy: i64,
    /// Grams.
    pub co2: i64,
}

/// The direction of a contract's energy, from the owner's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// The owner buys from the partner.
    From,
    /// The owner sells to the partner.
    To,
}

/// How a contract's quantity is determined, within its cap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// A sale delivers the seller's supply regardless of demand; a purchase is like `Matched`.
    AsAvailable,
    /// The lesser of the seller's supply and the buyer's demand.
    Matched,
    /// The full cap, regardless of supply and demand.
    Firm,
    /// A part of the owner's pool, in proportion to the partner's need (dynamic key).
    SharedByNeed,
    /// A fixed share of the owner's pool, in millionths (fixed key).
    SharedByKey(u32),
}

/// The terms of a contract that is valid in the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contract {
    /// The asset that owns the contract.
    pub owner: u32,
    /// The other side.
    pub partner: u32,
    /// Whether the owner buys or sells.
    pub direction: Direction,
    /// How the quantity is determined.
    pub delivery: Delivery,
    /// Lower is served first.
    pub priority: i64,
    /// The sequence number in order of creation; an older contract has a smaller one.
    pub age: u64,
    /// The minimum quantity; a smaller one becomes 0.
    pub load_min: i64,
    /// Millionths of the currency per kWh.
    pub price: i64,
}

impl Contract {
    pub(crate) fn seller(&self) -> u32 {
        match self.direction {
            Direction::To => self.owner,
            Direction::From => self.partner,
        }
    }

    pub(crate) fn buyer(&self) -> u32 {
        match self.direction {
            Direction::To => self.partner,
            Direction::From => self.owner,
        }
    }
}

/// An epoch's upstream relation and valid contracts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terms {
    /// Per asset, the upstream it draws a deficit from.
    pub upstream_from: Vec<u32>,
    /// Per asset, the upstream it delivers a surplus to.
    pub upstream_to: Vec<u32>,
    /// Oldest first.
    pub contracts: Vec<Contract>,
}

/// An epoch's metered amounts and contract caps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Values {
    /// The epoch's number, which breaks ties in the turn order and in pools.
    pub epoch: u64,
    /// Per asset, the metered generation; energy ≥ 0.
    pub made: Vec<Flow>,
    /// Per asset, the metered consumption; energy ≥ 0.
    pub used: Vec<Flow>,
    /// Per contract, the most it may deliver; ≥ 0.
    pub caps: Vec<i64>,
}

impl Values {
    /// Whether there is exactly one value for each of this many assets and contracts.
    pub(crate) fn has_lengths(&self, assets: usize, contracts: usize) -> bool {
        self.made.len() == assets && self.used.len() == assets && self.caps.len() == contracts
    }
}

/// Why a contract delivers nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The cap is 0.
    Fulfilled,
    /// There is no supply or no demand.
    Exhausted,
    /// The quantity would be below `load_min`.
    BelowLoadMin,
}

/// What a contract delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delivered {
    /// Watt-hours from seller to buyer. The counter, between the owner and its upstream, has the same amount.
    pub energy: i64,
    /// Grams of CO2 on the contract.
    pub co2: i64,
    /// Grams of CO2 on the counter.
    pub counter_co2: i64,
    /// Set if `energy` is 0.
    pub reason: Option<Reason>,
}

/// The version of the rules that determines the quantities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rules {
    /// Each owner serves all its contracts in one turn, and buys ahead for its customers.
    Two,
    /// Priorities hold across owners, and energy is bought for resale only as it is resold. All later rules
    /// allocate like this.
    #[default]
    Three,
}
