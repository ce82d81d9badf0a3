//! What live trading books, and the conditions under which it may. No I/O.

use std::ops::Range;

use protocol::request::balancing::AddSettlements;
use protocol::response::books::contract::Contract;
use protocol::response::books::epoch::EpochSummary;

use super::super::street::{self, GROUP};
use super::super::week::Week;

/// The label of its settlements, by which it recognises its own epochs.
pub(super) const LABEL: &str = "live";
/// Most contracts that are read. The demonstration has about a hundred.
pub(super) const MAX_CONTRACTS: usize = 1_000;

/// The epochs that follow the demonstration, filled with the street's week again and again.
#[derive(Debug)]
pub(super) struct Plan {
    week: Week,
    /// The epochs of the demonstration.
    pub(super) demo: Range<u64>,
    /// The epochs of live trading.
    pub(super) live: Range<u64>,
}

impl Plan {
    /// `demo_epochs` limits the demonstration; `limit` epochs follow it.
    pub(super) fn new(demo_epochs: Option<usize>, limit: u16) -> Self {
        let week = Week::shipped();
        let start = week.epochs.first().map_or(0, |row| row.0);
        let shown = demo_epochs.unwrap_or(usize::MAX).min(week.epochs.len());
        let first = start + shown as u64;
        Self {
            week,
            demo: start..first,
            live: first..first + u64::from(limit),
        }
    }

    /// A meter that has a value in every epoch.
    pub(super) fn witness(&self) -> &str {
        &self.week.meters[0].id
    }

    /// The body of `balancing.addSettlements` for an epoch: the values of the same weekday and time.
    pub(super) fn settlements(&self, epoch: u64) -> AddSettlements {
        let row = (epoch - self.demo.start) % self.week.epochs.len() as u64;
        let (_, readings) = &self.week.epochs[usize::try_from(row).unwrap_or_default()];
        let mut settlements = street::settlements(&self.week, epoch, readings);
        for settlement in &mut settlements {
            LABEL.clone_into(&mut settlement.label);
        }
        AddSettlements(settlements)
    }

    /// Refuses an epoch length with which the street's epoch numbers are not in the past.
    pub(super) fn check_past(&self, epoch_ms: u64, now_ms: u64) -> Result<(), String> {
        if self.live.end.saturating_mul(epoch_ms) <= now_ms {
            return Ok(());
        }
        Err(format!(
            "with epoch_ms = {epoch_ms}, the street's epochs lie in the future; it needs a cluster with quarter-hours, \
             epoch_ms = 900_000"
        ))
    }

    /// The newest epoch that an earlier run may have booked, from the `balancing.epochs` entries of both
    /// ranges, oldest first.
    pub(super) fn resume_at(&self, epochs: &[EpochSummary]) -> Result<Option<u64>, String> {
        let number = |entry: &EpochSummary| entry.epoch;
        let is_sealed = |entry: &&EpochSummary| {
            entry.archived || entry.counts.as_ref().is_some_and(|counts| counts.seals > 0)
        };
        let sealed = epochs.iter().filter(is_sealed).map(number);
        if !sealed
            .filter(|epoch| self.demo.contains(epoch))
            .eq(self.demo.clone())
        {
            return Err(NO_DEMO.to_owned());
        }
        let booked = epochs
            .iter()
            .map(number)
            .filter(|epoch| self.live.contains(epoch));
        let mut newest = None;
        // Live trading leaves no gap.
        for (epoch, expected) in booked.zip(self.live.clone()) {
            if epoch != expected {
                return Err(foreign_values(epoch));
            }
            newest = Some(epoch);
        }
        Ok(newest)
    }
}

pub(super) const NO_DEMO: &str = "it continues the demonstration, which this cluster hasn't run to its end";

pub(super) fn foreign_values(epoch: u64) -> String {
    format!("this cluster has data of its own in epoch {epoch}, which live trading would seal")
}

/// Refuses an epoch in which sealing would book energy outside the street: a firm contract delivers even
/// without meter values. `active` are the contracts that are active in it.
pub(super) fn check_contracts(active: &[Contract], epoch: u64) -> Result<(), String> {
    if active.len() >= MAX_CONTRACTS {
        return Err("this cluster has too many contracts of its own".to_owned());
    }
    let foreign = active.iter().map(|contract| &contract.fields).find(|contract| {
        let from = contract.valid_from.unwrap_or(0);
        let until = contract.valid_until.unwrap_or(u64::MAX);
        contract.delivery == "firm"
            && (from..=until).contains(&epoch)
            && !(contract.asset.starts_with(GROUP) && contract.partner.starts_with(GROUP))
    });
    match foreign {
        None => Ok(()),
        Some(contract) => Err(format!(
            "this cluster has a firm contract of its own, {:?}, which would deliver in epoch {epoch}",
            contract.id
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::response::books::epoch::EpochCounts;
    use serde_json::{Value, json};

    const MONDAY: u64 = 1_627_960;

    #[test]
    fn the_week_repeats_after_the_demonstration() {
        let plan = Plan::new(None, 1_344);
        assert_eq!(plan.live, MONDAY + 672..MONDAY + 3 * 672);
        let first_meter = |epoch| json!(plan.settlements(epoch).0[0]);
        for (epoch, wh) in [(MONDAY + 672, 76), (MONDAY + 673, 69), (MONDAY + 1_345, 69)] {
            let expected =
                json!({"meterId": plan.witness(), "epoch": epoch, "consumption": wh, "label": "live"});
            assert_eq!(first_meter(epoch), expected);
        }
        assert!(plan.week.epochs.iter().all(|(_, readings)| readings[0] > 0));
    }

    #[test]
    fn hourly_epochs_would_lie_in_the_future() {
        let (plan, now) = (Plan::new(None, 1_344), 1_800_000_000_000);
        assert_eq!(plan.check_past(900_000, now), Ok(()));
        assert!(plan.check_past(3_600_000, now).is_err());
    }

    #[test]
    fn trading_resumes_only_after_a_whole_demonstration_and_without_gaps() {
        let plan = Plan::new(Some(2), 10);
        let resume = |epochs: &[(u64, usize)]| {
            let entry = |&(offset, seals): &(u64, usize)| EpochSummary {
                epoch: MONDAY + offset,
                time: 0,
                archived: false,
                certified: false,
                up_to_date: None,
                all_sealed: None,
                counts: Some(EpochCounts {
                    statements: 9,
                    seals,
                    corrections: 0,
                    open: 9 - seals,
                }),
            };
            plan.resume_at(&epochs.iter().map(entry).collect::<Vec<_>>())
        };
        assert_eq!(resume(&[(0, 9), (1, 9)]), Ok(None));
        assert_eq!(resume(&[(0, 9), (1, 9), (2, 9), (3, 0)]), Ok(Some(MONDAY + 3)));
        for unfinished in [&[][..], &[(1, 9)], &[(0, 0), (1, 9)]] {
            assert_eq!(resume(unfinished), Err(NO_DEMO.to_owned()));
        }
        assert_eq!(
            resume(&[(0, 9), (1, 9), (2, 9), (5, 0)]),
            Err(foreign_values(MONDAY + 5))
        );
    }

    #[test]
    fn only_a_valid_firm_contract_outside_the_street_prevents_live_trading() {
        for (partner, delivery, until, is_allowed) in [
            ("ann", "firm", Value::Null, false),
            ("ann", "firm", json!(7), false),
            ("ann", "firm", json!(6), true),
            ("ann", "shared", Value::Null, true),
            ("LV3.101_House_2", "firm", Value::Null, true),
        ] {
            let contract = json!({"contractId": "k", "assetId": "LV3.101_House_1", "partnerId": partner,
                "delivery": delivery, "valid_from": 0, "valid_until": until, "direction": "to", "status": "active",
                "priority": 1, "energy": 9, "load_min": 0, "load_max": null, "energy_total": null, "price": 0, "balanced": 0});
            let contracts = [serde_json::from_value(contract).expect("a contract")];
            assert_eq!(
                check_contracts(&contracts, 7).is_ok(),
                is_allowed,
                "{contracts:?}"
            );
        }
    }
}
