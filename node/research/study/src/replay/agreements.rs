//! A member's agreements, as its agent gets to know them.

use serde_json::{Value, json};

use super::Replay;
use crate::Delivery;
use crate::certify::layout::agreement_name;
use crate::trade::observation::Energy;

impl Replay {
    /// Returns the watt-hours that each of the [agreements](Self::agreements) delivers with the replay's own
    /// meter values.
    pub fn delivered(&self, epoch: u64) -> &[i64] {
        &self.energy[self.index(epoch)].agreements
    }

    /// Describes the agreements to which a member is a party. `past` has the epochs just before the period.
    pub(super) fn describe_agreements(&self, member: usize, past: &[Energy]) -> Vec<Value> {
        let community = self.community();
        let mut physical = 0;
        let mut own = Vec::new();
        for (number, ppa) in community.ppa.iter().enumerate() {
            let index = (ppa.delivery != Delivery::Cfd).then_some(physical);
            physical += usize::from(index.is_some());
            let parties = [&ppa.seller, &ppa.buyer];
            if !parties.contains(&&community.member[member].name) {
                continue;
            }
            let [seller, buyer] = parties.map(|name| community.member_index(name).expect("checked"));
            let mut valid = (self.epochs.start - past.len() as u64..self.epochs.end).filter(|epoch| {
                ppa.period.contains(self.timeline.day(*epoch).date)
                    && self.is_member(*epoch, seller)
                    && self.is_member(*epoch, buyer)
            });
            let epochs =
                (valid.next()).map_or([0, 0], |first| [first, valid.next_back().unwrap_or(first) + 1]);
            let price = |epoch| (epoch, self.market.prices().of_agreement(number, epoch));
            let mut prices = Vec::from_iter(self.epochs().map(price));
            prices.dedup_by_key(|(_, price)| *price);
            let delivery = match ppa.delivery {
                Delivery::Matched => "matched",
                Delivery::AsAvailable => "as_available",
                Delivery::Firm => "firm",
                Delivery::Cfd => "cfd",
            };
            let mut name = ppa.name.clone().unwrap_or_else(|| format!("ppa {}", number + 1));
            while own.iter().any(|other: &Value| other["name"] == name) {
                name = format!("{name} #{}", number + 1);
            }
            own.push(json!({
                "name": name, "seller": self.member_asset(seller), "buyer": self.member_asset(buyer), "delivery": delivery,
                "at_most": ppa.at_most.map(|energy| energy.0), "share": ppa.share.map(|share| share.0),
                "epochs": epochs, "prices": prices, "index": index, "contract": index.map(agreement_name),
                "past": index.map(|index| Vec::from_iter(past.iter().map(|energy| energy.agreements[index]))),
            }));
        }
        own
    }
}
