//! The market of one variant, which trades a quarter-hour at a time.

use std::ops::Range;
use std::sync::Arc;

use super::agreements::Agreements;
use super::auction::Auction;
use super::batteries::Plan;
use super::coverage::CoverageBuffers;
use super::quarter::{Position, Quarter};
use super::sharing::Sharing;
use super::totals::Totals;
use super::{metering, supplier};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::PriceTable;

/// Quarter-hours fetched at once; one member's values then fill two cache lines.
const BLOCK_EPOCHS: usize = 16;

/// The stages of trading with their buffers. Each thread has a clone.
#[derive(Clone)]
pub(crate) struct Market {
    quarter: Quarter,
    pub(crate) batteries: Arc<Plan>,
    agreements: Option<Agreements>,
    pub(super) auction: Option<Auction>,
    pub(super) sharing: Option<Sharing>,
    coverage: CoverageBuffers,
    has_trades: bool,
    /// Since the last [`Self::take`].
    totals: Totals,
    /// What [`Self::take`] resets the totals to.
    empty_totals: Totals,
}

impl Market {
    /// `ages` are those of the agreements that deliver energy.
    pub(super) fn new(
        community: &Community,
        values: &MeterValues,
        prices: PriceTable,
        ages: &[u64],
    ) -> Result<Self, CommunityError> {
        Ok(Self {
            auction: Auction::new(community, values, &prices)?,
            quarter: Quarter::new(Arc::new(prices), community.member_terms().collect()),
            batteries: Arc::default(),
            agreements: Agreements::new(community, values, ages)?,
            sharing: Sharing::new(community),
            coverage: CoverageBuffers::default(),
            has_trades: community.has_trades(),
            totals: Totals::new(community),
            empty_totals: Totals::new(community),
        })
    }

    pub(super) fn auction(&self) -> Option<&Auction> {
        self.auction.as_ref()
    }

    /// Leaves the orders of these members out of the auction.
    pub(crate) fn exclude_bidders(&mut self, members: &[usize]) {
        if let Some(auction) = &mut self.auction {
            auction.excluded = members.to_vec();
        }
    }

    pub(crate) fn prices(&self) -> &PriceTable {
        &self.quarter.table
    }

    pub(crate) fn shared_prices(&self) -> Arc<PriceTable> {
        Arc::clone(&self.quarter.table)
    }

    /// Runs the stages before the auction.
    fn serve_agreements(&mut self, epoch: u64, row: &[(u32, u32)]) {
        let quarter = &mut self.quarter;
        let totals = &mut self.totals;
        quarter.begin(epoch);
        metering::read(row, quarter, totals);
        self.batteries.apply(quarter, totals);
        if let Some(agreements) = &mut self.agreements {
            agreements.serve(quarter, totals);
        }
    }

    /// Returns the members' positions after agreements. It discards the totals, so [take](Self::take) them
    /// first.
    pub(super) fn preview(&mut self, epoch: u64, row: &[(u32, u32)]) -> &[Position] {
        self.serve_agreements(epoch, row);
        self.take();
        &self.quarter.members
    }

    /// Returns the need, or the surplus if negative, that each member brings to the market. It discards the
    /// totals.
    pub(crate) fn open_positions(&mut self, epoch: u64, row: &[(u32, u32)]) -> Vec<i64> {
        self.preview(epoch, row)
            .iter()
            .map(|member| member.pooled(member.open()))
            .collect()
    }

    /// Trades one epoch of the timeline. `row` has the watt-hours that each member used and produced.
    pub(crate) fn step(&mut self, epoch: u64, row: &[(u32, u32)]) {
        self.serve_agreements(epoch, row);

        let quarter = &mut self.quarter;
        let totals = &mut self.totals;
        if let Some(auction) = &mut self.auction {
            auction.clear(quarter, row, totals);
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.share(quarter, totals);
        }
        // The fills are delivered only now, so that sharing never sees one that no meter backs.
        if let Some(auction) = &self.auction {
            auction.deliver(quarter, totals);
        }

        if self.has_trades {
            self.coverage.apply(epoch, &mut quarter.members);
        }
        supplier::settle(quarter, totals);
        supplier::charge_monthly_fees(quarter, self.has_trades, totals);
        totals.record(quarter);
    }

    /// Returns the totals of the steps since the last call.
    pub(crate) fn take(&mut self) -> Totals {
        std::mem::replace(&mut self.totals, self.empty_totals.clone())
    }

    /// Trades consecutive epochs, and takes the totals.
    pub(crate) fn run(&mut self, values: &MeterValues, epochs: Range<u64>) -> Totals {
        // A forecast from yesterday must first see the day before. The totals of that day are discarded.
        let history = self.auction.as_ref().map(|auction| auction.history(epochs.start));
        if let Some(history) = history.filter(|history| !history.is_empty()) {
            self.run_with(values, history, |_| ());
        }
        self.run_with(values, epochs, |_| ())
    }

    /// Like [`Self::run`] for the epochs that come next, and shows each traded quarter-hour to `observe`.
    pub(super) fn run_with(
        &mut self,
        values: &MeterValues,
        epochs: Range<u64>,
        mut observe: impl FnMut(&Quarter),
    ) -> Totals {
        let mut block = Vec::new();
        for first in epochs.clone().step_by(BLOCK_EPOCHS) {
            values.block(first, (first..epochs.end).take(BLOCK_EPOCHS).count(), &mut block);
            for (epoch, row) in (first..).zip(block.chunks(self.quarter.members.len())) {
                self.step(epoch, row);
                observe(&self.quarter);
            }
        }
        self.take()
    }
}
