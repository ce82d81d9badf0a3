//! Writes a run's actions as the schedule and bid files that a study reads.

use std::path::Path;

use market::auction::{Order, Side};

use super::SteppedMarket;
use crate::table::{self, Column, Columns};
use crate::{CommunityError, Error};

/// Orders in memory at a time while they are written.
const PART_ROWS: usize = 65_536;

impl SteppedMarket {
    /// Writes a finished run's schedules and orders, those of all members, into a folder:
    /// `schedule-N.parquet` for the Nth `[[battery]]` block if it has owners, and `bids.parquet` if there is
    /// an auction.
    pub fn save(&self, folder: &Path) -> Result<(), Error> {
        if self.run.window != self.values.epochs() {
            let message = "only an episode over the whole period can be saved; to save a part, give the study only its meter values";
            return Err(CommunityError::new(message).into());
        }
        if !self.is_finished() {
            let remaining = self.values.end - self.run.epoch;
            let message = format!("only a finished run can be saved; {remaining} quarter-hours are left");
            return Err(CommunityError::new(message).into());
        }

        for block in 0..self.community.batteries.len() {
            let schedules = self.run.market.batteries.schedules(block);
            let mut parts = schedules.map(|(member, schedule)| self.schedule_columns(member, schedule));
            let path = folder.join(format!("schedule-{}.parquet", block + 1));
            table::write_parquet(&path, &mut parts)?;
        }

        if self.run.market.auction.is_none() {
            return Ok(());
        }
        self.save_orders(&folder.join("bids.parquet"))
    }

    fn schedule_columns(&self, member: usize, schedule: &[i32]) -> Columns {
        let epochs = self.values.epochs().map(u64::cast_signed);
        let name = self.community.member[member].name.clone();
        let energy = schedule.iter().copied().map(i64::from);
        vec![
            ("epoch", Column::Whole(epochs.collect())),
            ("member", Column::Same(name, schedule.len())),
            ("energy_wh", Column::Whole(energy.collect())),
        ]
    }

    fn save_orders(&self, path: &Path) -> Result<(), Error> {
        // A study refuses a file without orders, so a run without any is saved as one order for nothing.
        let empty_order = Order {
            member: 0,
            side: Side::Bid,
            energy: 0,
            price: 0,
        };
        let placeholder = [(self.values.first, empty_order)];
        let orders = if self.run.orders.is_empty() {
            &placeholder[..]
        } else {
            &self.run.orders
        };

        let mut parts = orders.chunks(PART_ROWS).map(|rows| self.order_columns(rows));
        table::write_parquet(path, &mut parts)
    }

    fn order_columns(&self, rows: &[(u64, Order)]) -> Columns {
        let epochs = rows.iter().map(|(epoch, _)| epoch.cast_signed());
        let orders = || rows.iter().map(|(_, order)| order);
        let name = |order: &Order| self.community.member[order.member as usize].name.clone();
        let side = |order: &Order| if order.side == Side::Bid { "bid" } else { "offer" }.to_owned();
        vec![
            ("epoch", Column::Whole(epochs.collect())),
            ("member", Column::Text(orders().map(name).collect())),
            ("side", Column::Text(orders().map(side).collect())),
            (
                "energy_wh",
                Column::Whole(orders().map(|order| order.energy).collect()),
            ),
            ("price", Column::money(orders().map(|order| order.price))),
        ]
    }
}
