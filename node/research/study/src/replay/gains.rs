//! The largest gains from trade that the meter values allow, which allocative efficiency is measured against.

use super::Replay;
use crate::Seals;
use crate::input::tariff::cost;
use crate::verify::bills::{Billing, Valuation};

impl Replay {
    /// Returns the most that members could save by trading what their agreements leave, given the seals of
    /// each epoch. The result is in millionths of the currency.
    pub fn attainable_gains(&self, seals: &[Seals]) -> Result<i64, String> {
        let billing = Billing::new(self.community(), &self.study.values, &self.timeline);
        let billing = billing.map_err(|error| error.to_string())?;
        let mut total = 0;
        for (epoch, seals) in self.epochs().zip(seals) {
            let (needs, surpluses) = billing.valuations(epoch, &self.layout.read(epoch, seals)?);
            total += largest_gains(needs, surpluses);
        }
        Ok(total)
    }
}

/// Matches the most valuable needs with the cheapest surpluses for as long as that pays.
fn largest_gains(mut needs: Vec<Valuation>, mut surpluses: Vec<Valuation>) -> i64 {
    needs.sort_by_key(|need| need.price);
    surpluses.sort_by_key(|surplus| -surplus.price);
    let mut gains = 0;
    while let (Some(need), Some(surplus)) = (needs.last_mut(), surpluses.last_mut()) {
        let energy = need.energy.min(surplus.energy);
        gains += cost(energy, (need.price - surplus.price).max(0));
        need.energy -= energy;
        surplus.energy -= energy;
        needs.pop_if(|need| need.energy == 0);
        surpluses.pop_if(|surplus| surplus.energy == 0);
    }
    gains
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gains_are_the_area_between_demand_and_supply() {
        let valuation = |(kwh, cents): (i64, i64)| Valuation {
            energy: kwh * 1_000,
            price: cents * 10_000,
        };
        let needs = [(2, 20), (1, 30), (0, 90), (5, 9)].map(valuation);
        let surpluses = [(4, 12), (2, 5)].map(valuation);
        let cents = (30 - 5) + (20 - 5) + (20 - 12);
        assert_eq!(largest_gains(needs.into(), surpluses.into()), cents * 10_000);
    }
}
