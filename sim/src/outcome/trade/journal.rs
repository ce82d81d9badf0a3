//! Picks one journal that shows how a trade's energy passes through its upstreams.

use serde::{Deserialize, Serialize};

use super::corrections::Journals;
use crate::scenario::trade::Trade;

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Journal {
    pub(crate) asset: String,
    pub(crate) epoch: u64,
    /// In booking order.
    pub(crate) statements: Vec<Statement>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Statement {
    pub(crate) from: String,
    pub(crate) to: String,
    /// In watt-hours.
    pub(crate) energy: i64,
    pub(crate) kind: String,
}

impl Trade {
    /// The journal of the first PPA's seller, or else of the first upstream. Returns `None` if no meter has
    /// an upstream.
    pub(crate) fn sample_journal(&self, journals: &Journals) -> Option<Journal> {
        let upstream = self.meters.iter().find_map(|meter| meter.upstream.as_ref())?;
        let asset = self.ppas.first().map_or(upstream, |ppa| &ppa.seller);

        let read = |epoch| {
            let statements = &journals.get(&(asset.clone(), epoch))?["statements"];
            Some(Journal {
                asset: asset.clone(),
                epoch,
                statements: Vec::deserialize(statements).ok()?,
            })
        };

        // An epoch without deliveries shows too little, and the reversals of a corrected one show too much.
        (1..=self.epochs).filter_map(read).min_by_key(|journal| {
            let mut statements = journal.statements.iter();
            let delivers = statements.any(|statement| statement.kind == "contract");
            (!delivers, journal.statements.len())
        })
    }
}
