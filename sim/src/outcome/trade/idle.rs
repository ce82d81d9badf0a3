//! Explains from a trade's lists why a PPA delivered nothing.

use std::collections::BTreeSet;

use crate::scenario::trade::{ChangeKind, Delivery, Trade};

impl Trade {
    /// Returns a clause that follows "because". The PPA is given as its position.
    pub(crate) fn why_nothing(&self, position: usize) -> String {
        let ppa = &self.ppas[position];
        let seller = &ppa.seller;
        let buyer = &ppa.buyer;

        let open = BTreeSet::from_iter((1..=self.epochs).filter(|epoch| self.limit_wh(position, *epoch) > 0));
        if open.is_empty() {
            return "it has ended or its `energy` is 0 in every epoch".to_owned();
        }

        let feeding = self.epochs_with(seller, i64::is_negative);
        if feeding.is_empty() {
            return format!("{seller} never feeds in; feed-in needs a negative `wh`");
        }
        let offered = &feeding & &open;
        if offered.is_empty() {
            return format!("{seller} feeds in only while the PPA has ended or its `energy` is 0");
        }

        if matches!(ppa.delivery, Delivery::Matched | Delivery::Shared) {
            let drawing = self.epochs_with(buyer, i64::is_positive);
            if drawing.is_empty() {
                let kind = if ppa.delivery == Delivery::Shared {
                    "shared"
                } else {
                    "matched"
                };
                return format!("{buyer} never draws energy, which a `{kind}` PPA needs");
            }
            if drawing.is_disjoint(&offered) {
                return format!("{buyer} never draws energy while {seller} offers some");
            }
        }
        "other PPAs, or meters that share an upstream with its parties, left nothing for it".to_owned()
    }

    /// The most that a PPA may deliver in an epoch, after all changes.
    fn limit_wh(&self, position: usize, epoch: u64) -> i64 {
        let mut limit_wh = self.ppas[position].energy_wh;
        for change in self.changes.iter().filter(|change| change.from_epoch <= epoch) {
            match change.kind {
                ChangeKind::Terms { ppa, energy_wh, .. } if ppa == position => {
                    limit_wh = energy_wh.unwrap_or(limit_wh);
                }
                ChangeKind::End { ppa } if ppa == position => return 0,
                _ => {}
            }
        }
        limit_wh
    }

    /// The epochs in which an asset, or a meter below it, has such a value.
    fn epochs_with(&self, asset: &str, is_wanted: fn(i64) -> bool) -> BTreeSet<u64> {
        let meters = self.meters.iter();
        let below = meters.filter(|meter| self.chain(&meter.name).any(|name| name == asset));

        let mut epochs = BTreeSet::new();
        for values in below.filter_map(|meter| meter.values.as_ref()) {
            let wanted = (1..).zip(&values.wh).filter(|(_, wh)| is_wanted(**wh));
            epochs.extend(wanted.map(|(epoch, _)| epoch));
        }
        epochs
    }
}
