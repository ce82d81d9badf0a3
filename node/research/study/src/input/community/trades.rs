//! The `[trades]` block: bilateral trades that a table or a mechanism supplies (docs/guides/mechanisms.md).

use std::path::PathBuf;
use std::sync::Arc;

use serde::Deserialize;

/// The table of the results that has every variant's trades, and its Parquet file.
pub(crate) const USED_TABLE: &str = "used_trades";
pub(crate) const USED_FILE: &str = "used_trades.parquet";

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Written")]
pub(crate) struct TradesBlock {
    /// `None` once a program has taken on supplying the trades.
    pub(crate) file: Option<PathBuf>,
    /// The name of the function that makes, or made, the trades.
    pub(crate) mechanism: Option<String>,
    /// Sorted by epoch. Empty until the file is read or the mechanism has run.
    pub(crate) rows: Arc<Vec<Trade>>,
    /// The checksum of the inputs that a mechanism made the trades for, if known.
    pub(crate) made_for: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table such as { file = \"trades.csv\" }")]
struct Written {
    file: Option<PathBuf>,
    mechanism: Option<String>,
}

impl TryFrom<Written> for TradesBlock {
    type Error = &'static str;

    fn try_from(Written { file, mechanism }: Written) -> Result<Self, Self::Error> {
        let file = file.or(mechanism.as_ref().map(|_| USED_FILE.into()));
        let file = file.ok_or("[trades] needs its table, as in file = \"trades.csv\"")?;
        Ok(Self {
            file: Some(file),
            mechanism,
            rows: Arc::default(),
            made_for: None,
        })
    }
}

/// A firm delivery in one quarter-hour. Prices are in millionths of the currency per kWh.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trade {
    pub(crate) epoch: u64,
    pub(crate) seller: usize,
    pub(crate) buyer: usize,
    pub(crate) energy: i64,
    pub(crate) price: i64,
    /// Replaces `grid_community` of the buyer's tariff.
    pub(crate) fee: Option<i64>,
    /// If `energy` is rounded, or a part of a longer interval: the milliwatt-hours that rounding added.
    pub(crate) rounding: Option<i16>,
}

impl TradesBlock {
    /// Returns the trades of an epoch.
    pub(crate) fn at(&self, epoch: u64) -> impl Iterator<Item = &Trade> {
        let rows = &self.rows[self.rows.partition_point(|trade| trade.epoch < epoch)..];
        rows.iter().take_while(move |trade| trade.epoch == epoch)
    }

    /// Whether there are trades at six or more times, all of them whole half-hours apart.
    pub(crate) fn looks_hourly(&self) -> bool {
        let times = || self.rows.chunk_by(|one, next| one.epoch == next.epoch);
        times().all(|trades| trades[0].epoch % 2 == self.rows[0].epoch % 2) && times().count() >= 6
    }

    /// Returns the watt-hours in all, and the largest absolute price or fee.
    pub(crate) fn magnitude(&self) -> (i128, i64) {
        self.rows.iter().fold((0, 0), |(energy, price), trade| {
            let largest = trade.price.abs().max(trade.fee.unwrap_or(0).abs());
            (energy + i128::from(trade.energy), price.max(largest))
        })
    }
}
