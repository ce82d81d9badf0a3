//! Opens a market, changes its settings, and closes it.

use ledger::market::{MarketKind, PriceRule};
use protocol::Call;
use protocol::actions::market::MILLION;
use protocol::request::market;
use protocol::response::books::market::Terms;
use protocol::response::books::write::Written;

use crate::error::Contradiction;
use crate::{Desk, Error, Outcome};

/// The settings that a command names, in the units of the API. The others stay as they are.
#[derive(Clone, Default)]
#[expect(missing_docs, reason = "they are those of `market.open`")]
pub struct Settings {
    pub max_energy: Option<i64>,
    pub min_price: Option<i64>,
    pub max_price: Option<i64>,
    pub imbalance_buy: Option<i64>,
    pub imbalance_sell: Option<i64>,
    pub kind: Option<String>,
    pub price_rule: Option<String>,
    pub k: Option<f64>,
    pub gate: Option<f64>,
    pub horizon: Option<u64>,
}

impl Settings {
    /// The terms that result from these settings and the old terms, if there are any.
    fn applied_to(&self, old: Option<&Terms>) -> Result<Terms, Error> {
        let base = match old {
            Some(old) => old.clone(),
            None => self.defaults()?,
        };
        let terms = Terms {
            valid_from: base.valid_from,
            kind: self.kind.clone().unwrap_or(base.kind),
            price_rule: self.price_rule.clone().unwrap_or(base.price_rule),
            k: self.k.unwrap_or(base.k),
            gate: self.gate.unwrap_or(base.gate),
            horizon: self.horizon.unwrap_or(base.horizon),
            max_energy: self.max_energy.unwrap_or(base.max_energy),
            min_price: self.min_price.unwrap_or(base.min_price),
            max_price: self.max_price.unwrap_or(base.max_price),
            imbalance_buy: self.imbalance_buy.unwrap_or(base.imbalance_buy),
            imbalance_sell: self.imbalance_sell.unwrap_or(base.imbalance_sell),
        };

        let found = contradictions(&terms);
        if !found.is_empty() {
            return Err(Error::InvalidSettings(found));
        }
        Ok(terms)
    }

    /// The defaults of a new market. Its imbalance prices are the mildest that the ledger allows.
    fn defaults(&self) -> Result<Terms, Error> {
        let (Some(max_energy), Some(max_price)) = (self.max_energy, self.max_price) else {
            return Err(Error::MissingLimits);
        };
        let min_price = self.min_price.unwrap_or(0);
        Ok(Terms {
            valid_from: 0,
            kind: MarketKind::Uniform.to_string(),
            price_rule: PriceRule::Range.to_string(),
            k: 0.5,
            gate: 1.0,
            horizon: 96,
            max_energy,
            min_price,
            max_price,
            imbalance_buy: max_price,
            imbalance_sell: min_price,
        })
    }
}

fn contradictions(terms: &Terms) -> Vec<Contradiction> {
    let min = terms.min_price;
    let max = terms.max_price;

    let mut found = Vec::new();
    if min > max {
        found.push(Contradiction::Prices { min, max });
    }
    if terms.imbalance_buy < max {
        let price = terms.imbalance_buy;
        found.push(Contradiction::ImbalanceBuy { price, max });
    }
    if terms.imbalance_sell > min {
        let price = terms.imbalance_sell;
        found.push(Contradiction::ImbalanceSell { price, min });
    }
    if terms.gate >= terms.horizon as f64 {
        found.push(Contradiction::Gate {
            gate: terms.gate,
            horizon: terms.horizon,
        });
    }
    found
}

/// Whether both have the same settings, from whichever epoch.
pub fn are_same(one: &Terms, other: &Terms) -> bool {
    let millionths = |fraction: f64| (fraction * f64::from(MILLION)).round() as i64;
    let figures = |terms: &Terms| {
        [
            millionths(terms.k),
            millionths(terms.gate),
            terms.horizon.cast_signed(),
            terms.max_energy,
            terms.min_price,
            terms.max_price,
            terms.imbalance_buy,
            terms.imbalance_sell,
        ]
    };
    one.kind == other.kind && one.price_rule == other.price_rule && figures(one) == figures(other)
}

/// The kind of auction that terms name.
pub fn kind_of(terms: Option<&Terms>) -> MarketKind {
    match terms {
        Some(terms) if terms.kind == MarketKind::PayAsBid.as_str() => MarketKind::PayAsBid,
        _ => MarketKind::Uniform,
    }
}

/// A market's new terms.
pub struct Opened {
    /// They have the epoch from which they apply.
    pub terms: Terms,
    /// Whether the market didn't exist before.
    pub is_new: bool,
}

/// Creates the market, or changes the settings that are named.
pub async fn open(desk: &Desk<'_>, settings: &Settings) -> Result<Outcome<Opened>, Error> {
    let existing = desk.session.find(0, &market::Get::new(desk.market)).await?;
    let newest = match &existing {
        Some(market) => desk.newest_terms(market).await?,
        None => None,
    };
    // A market that is about to close still has terms to go on with.
    let present = existing.as_ref().and_then(|market| market.terms.as_ref());
    let mut terms = settings.applied_to(newest.as_ref().or(present))?;
    if newest.is_some_and(|newest| are_same(&newest, &terms)) {
        return Ok(Outcome::Unchanged);
    }

    let request = market::Open::new(
        desk.market,
        terms.max_energy,
        terms.min_price,
        terms.max_price,
        terms.imbalance_buy,
        terms.imbalance_sell,
    );
    let request = request
        .kind(&terms.kind)
        .price_rule(&terms.price_rule)
        .k(terms.k)
        .gate(terms.gate)
        .horizon(terms.horizon);
    let response = desk.send(&request).await?;
    if let Some(waiting) = response.pending() {
        return Ok(Outcome::Pending(waiting));
    }

    let written: Written = response.parse(market::Open::NAME)?;
    terms.valid_from = written.valid_from.unwrap_or(desk.calendar.next());
    let is_new = existing.is_none();
    Ok(Outcome::Done(Opened { terms, is_new }))
}

/// Closes the market, and returns the first epoch that it doesn't trade.
pub async fn close(desk: &Desk<'_>) -> Result<Outcome<u64>, Error> {
    let market = desk.describe().await?;
    if desk.newest_terms(&market).await?.is_none() {
        return Ok(Outcome::Unchanged);
    }

    let response = desk.send(&market::Close::new(desk.market)).await?;
    if let Some(waiting) = response.pending() {
        return Ok(Outcome::Pending(waiting));
    }
    let written: Written = response.parse(market::Close::NAME)?;
    Ok(Outcome::Done(written.valid_from.unwrap_or(desk.calendar.next())))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn limits() -> Settings {
        Settings {
            max_energy: Some(5_000),
            max_price: Some(400_000),
            ..Settings::default()
        }
    }

    #[test]
    fn a_new_market_needs_its_limits_and_a_change_keeps_what_it_does_not_name() {
        assert_matches!(Settings::default().applied_to(None), Err(Error::MissingLimits));
        let old = limits().applied_to(None).expect("valid");
        assert_eq!(
            [old.imbalance_sell, old.min_price, old.imbalance_buy],
            [0, 0, 400_000]
        );

        let change = Settings {
            max_price: Some(300_000),
            ..Settings::default()
        };
        let new = change.applied_to(Some(&old)).expect("valid");
        assert_eq!(
            [new.max_energy, new.max_price, new.imbalance_buy],
            [5_000, 300_000, 400_000]
        );
        assert!(!are_same(&old, &new));
        assert!(are_same(&old, &limits().applied_to(Some(&new)).expect("valid")));
    }

    #[test]
    fn all_contradictions_are_named_at_once() {
        let settings = Settings {
            min_price: Some(500_000),
            imbalance_buy: Some(399_999),
            imbalance_sell: Some(500_001),
            horizon: Some(1),
            ..limits()
        };
        assert_matches!(settings.applied_to(None), Err(Error::InvalidSettings(found)) if found.len() == 4);
    }
}
