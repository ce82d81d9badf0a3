//! What the deal is given and what it gives: columns of numbers.
//!
//! Assets and contracts are their places in these columns. Results don't depend on the places of assets, and contracts
//! stand in the order of their age.

/// The root of all upstreams, which is in no column.
pub const ROOT: u32 = u32::MAX;

/// Energy in watt-hours and the CO2 that belongs to it, in grams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    /// Watt-hours.
    pub energy: i64,
    /// Grams.
    pub co2: i64,
}

/// Which way a contract's energy goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// The owner buys from the partner.
    From,
    /// The owner sells to the partner.
    To,
}

/// How much a contract delivers, its caps aside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// What the seller has; the partner takes what comes.
    AsAvailable,
    /// What the seller has and the buyer needs.
    Matched,
    /// All of its cap.
    Firm,
    /// By need, among the owner's other such contracts.
    SharedByNeed,
    /// This many millionths of what there is.
    SharedByKey(u32),
}

/// The terms of a contract that is valid in the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contract {
    /// Whose contract it is.
    pub owner: u32,
    /// The other side.
    pub partner: u32,
    /// Which way the energy goes.
    pub direction: Direction,
    /// How much.
    pub delivery: Delivery,
    /// Lower is served first.
    pub priority: i64,
    /// Its number in the order in which all contracts were added.
    pub age: u64,
    /// It books at least so much, or nothing.
    pub load_min: i64,
    /// Millionths of the currency for a kWh.
    pub price: i64,
}

/// Who stands below whom, and who trades with whom.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terms {
    /// For each asset whom a deficit is drawn from.
    pub upstream_from: Vec<u32>,
    /// For each asset whom a surplus is delivered to.
    pub upstream_to: Vec<u32>,
    /// By age, the oldest first.
    pub contracts: Vec<Contract>,
}

/// What was metered, and what the contracts may still deliver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Values {
    /// Which epoch: equals take turns by it.
    pub epoch: u64,
    /// For each asset what its meter fed in; energy at least 0.
    pub made: Vec<Flow>,
    /// For each asset what its meter drew; energy at least 0.
    pub used: Vec<Flow>,
    /// For each contract the most that it may deliver; at least 0.
    pub caps: Vec<i64>,
}

/// Why a contract delivers nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Its caps leave nothing.
    Fulfilled,
    /// There is nothing to sell, or nobody who needs it.
    Exhausted,
    /// It would be less than the least load.
    BelowLoadMin,
}

/// What a contract delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delivered {
    /// Watt-hours from seller to buyer, and as many back by the counter between the owner and his upstream.
    pub energy: i64,
    /// Grams that go with it.
    pub co2: i64,
    /// Grams that go with the counter.
    pub counter_co2: i64,
    /// Why nothing, where it is nothing.
    pub reason: Option<Reason>,
}
