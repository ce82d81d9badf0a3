//! What a person needs besides the signed terms to decide: dates, what a proposal discloses, and the sums of
//! old values.
//!
//! No digest covers this information, so it is only as trustworthy as the node.

use std::collections::BTreeSet;

use causes::Failure;
use formatting::thousands;
use proofs::epoch_text;
use protocol::request;
use protocol::response::books::contract::Offer;
use protocol::response::node::pending::{PendingValues, WaitingAction};
use server::api::quoted_id;
use session::Session;

use crate::cli::printed_commands::complete;

/// Turns a cluster's epochs into dates.
#[derive(Clone, Copy)]
pub(super) struct Calendar {
    epoch_ms: u64,
}

impl Calendar {
    pub(super) async fn of(client: &Session) -> Result<Calendar, Failure> {
        let genesis = client.fetch(0, &request::cluster::Genesis::new()).await?;
        Ok(Calendar {
            epoch_ms: genesis.epoch_ms,
        })
    }

    /// An epoch as a parameter of `call`.
    pub(super) fn argument(self, epoch: u64) -> String {
        epoch_text::start(epoch, self.epoch_ms)
    }

    fn start(self, epoch: u64) -> String {
        let ms = epoch
            .checked_mul(self.epoch_ms)
            .and_then(|ms| i64::try_from(ms).ok());
        match ms.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok()) {
            Some(time) => time.strftime("%Y-%m-%d %H:%M UTC").to_string(),
            None => "a time after the year 9999".to_owned(),
        }
    }

    /// A sentence with the date of each distinct epoch.
    pub(super) fn dates(self, epochs: &[u64]) -> Option<String> {
        let epochs: BTreeSet<u64> = epochs.iter().copied().collect();
        let dates = Vec::from_iter(
            epochs
                .iter()
                .map(|epoch| format!("Epoch {epoch} begins at {}.", self.start(*epoch))),
        );
        (!dates.is_empty()).then(|| dates.join(" "))
    }

    /// The notes on a pending action: the contract that it changes, its deferral and the sums of its values.
    pub(super) fn action_notes(self, shown: &WaitingAction) -> Vec<String> {
        let about = shown.about.as_deref();
        let mut lines = Vec::from_iter(about.map(|about| complete(about, &shown.mentions)));
        if let Some(epoch) = shown.deferred_until {
            lines.push(format!(
                "It can change what a confirmed contract delivers. It applies from the next epoch once all have signed, and otherwise from {}.",
                self.start(epoch)
            ));
        }
        lines.extend(shown.values.iter().flatten().map(|meter| self.sums(meter)));
        lines
    }

    /// The notes on a proposal: the proposer's existing commitments.
    pub(super) fn offer_notes(self, offer: &Offer) -> Vec<String> {
        let Some(disclosure) = &offer.disclosure else {
            return Vec::new();
        };
        let mut lines = vec![match disclosure.ahead.0 {
            0 => "None of the proposer's contracts ranks ahead of it.".to_owned(),
            ahead => format!(
                "Up to {ahead} Wh per epoch of the proposer's contracts rank ahead of it or level with it."
            ),
        }];
        let firm = disclosure.firm_supply.0;
        lines.extend((firm != 0).then(|| format!("The seller's supply includes firm purchases of {firm} Wh per epoch, which no meter needs to back.")));
        lines.extend(disclosure.rules_change.map(|epoch| {
            format!(
                "A balancing rule on the proposer's side changes at {}.",
                self.start(epoch)
            )
        }));
        lines
    }

    fn sums(self, meter: &PendingValues) -> String {
        let old = meter.old;
        let new = meter.new;
        let [drawn, fed_in] = [[old.drawn, new.drawn], [old.fed_in, new.fed_in]].map(|sums| {
            let [old, new] = sums.map(|sum| thousands(sum.into()));
            format!("old {old} Wh, new {new} Wh")
        });
        format!(
            "{}, {} values from {} to {}. Drawn: {drawn}. Fed in: {fed_in}.{}",
            quoted_id(&meter.meter_id),
            meter.count,
            self.start(meter.first),
            self.start(meter.last.saturating_add(1)),
            if meter.declared {
                " The old sums are the metering party's."
            } else {
                ""
            }
        )
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    #[test]
    fn each_epoch_gets_one_date_in_order() {
        let dates = Calendar { epoch_ms: 900_000 }.dates(&[1_099_511_627_775, 96, 96]);
        let expected = phrase!(
            "Epoch 96 begins at 1970-01-02 00:00 UTC. Epoch 1099511627775 begins at a time after the year 9999."
        );
        assert_eq!(dates.expect("dates"), Only(expected));
    }
}
