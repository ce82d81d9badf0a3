//! The market of a disaster run. There is no single log to replay, so orders and clearings are checked in
//! each generation, and their settlement in each node's journals. That omits law 7, which needs the oracle.

use std::sync::Arc;

use checkers::Checker;
use checkers::coverage::TRADED;
use checkers::history::Outcome;
use checkers::history::services::Services;
use checkers::market::{check_clearings, check_settlement};
use checkers::oracle::market::results::{SealedEpoch, Trade};
use checkers::oracle::orders::Clearing;
use ledger::model::contract::{Delivery, Direction};
use ledger::{Epoch, Ledger};
use parking_lot::Mutex;

use crate::harness::product::{Product, imbalances, to_oracle_clearing, to_oracle_statement};
use crate::outcome::Report;

/// A recovery advances the log index by this much.
const GENERATION: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct Market {
    /// The trader's requests.
    pub(super) services: Arc<Mutex<Services>>,
    /// The distinct clearings that any node ever held.
    clearings: Vec<Clearing>,
    /// The number of settlements that were checked, and their violations.
    settlements: u64,
    violations: Vec<String>,
}

impl Market {
    /// Adds a node's clearings of a readable epoch, and checks their settlement if they are sealed.
    pub(super) fn collect(&mut self, ledger: &Ledger, epoch: Epoch) {
        let own = ledger
            .clearings_in(epoch)
            .map(|record| to_oracle_clearing(&record.cleared, record.index));
        let own = Vec::from_iter(own);
        if let Some(sealed) = sealed_epoch(ledger, epoch) {
            self.settlements += sealed.imbalances.len() as u64;
            self.violations.extend(check_settlement(&sealed, &own));
        }

        for clearing in own {
            if !self.clearings.contains(&clearing) {
                self.clearings.push(clearing);
            }
        }
    }

    /// Returns the violations, each with its checker. A majority's rollback forks the history, so each
    /// clearing is then checked alone.
    pub(super) fn check(&mut self, is_rolled_back: bool, report: &mut Report) -> Vec<(Checker, String)> {
        let traded = self.clearings.iter().filter(|clearing| clearing.volume > 0);
        report.count(TRADED, traded.count() as u64);

        self.clearings.sort_by_key(|clearing| clearing.block);
        let share_history = |a: u64, b: u64| !is_rolled_back && a / GENERATION == b / GENERATION;
        let mut violations = std::mem::take(&mut self.violations);
        if self.settlements > 0 {
            report.checked(Checker::Market, self.settlements, "settlement(s) of fills");
        }

        for clearings in self.clearings.chunk_by(|a, b| share_history(a.block, b.block)) {
            // A request that was answered in another history may or may not be part of this one.
            let mut requests = self.services.lock().orders.clone();
            for request in &mut requests {
                if request
                    .index
                    .is_some_and(|index| !share_history(index, clearings[0].block))
                {
                    request.outcome = Outcome::Unknown;
                }
            }

            report.checked(Checker::Market, clearings.len() as u64, "clearing(s)");
            violations.extend(check_clearings::<Product>(clearings, &requests));
        }
        violations
            .into_iter()
            .map(|what| (Checker::Market, what))
            .collect()
    }
}

/// A traded epoch, if it was sealed after its clearing and its last value. The trader seals all its assets at
/// once, and keeps their terms.
fn sealed_epoch(ledger: &Ledger, epoch: Epoch) -> Option<SealedEpoch> {
    let record = ledger.clearings_in(epoch).next()?;
    let seals = ledger
        .assets()
        .filter_map(|asset| ledger.seal_record(&asset.id, epoch, None));
    let block = seals.map(|seal| seal.index).max()?;

    let contracts = ledger
        .contracts(None, None, None)
        .map(|contract| &contract.terms)
        .map(|terms| Trade {
            id: terms.id.to_string(),
            owner: terms.asset.to_string(),
            partner: terms.partner.to_string(),
            owner_sells: terms.direction == Direction::To,
            is_firm: terms.delivery == Delivery::Firm,
            without_market: None,
        });
    let links = ledger
        .assets()
        .filter_map(|asset| Some((asset.id.to_string(), asset.rule.to.as_ref()?.to_string())));

    (block >= record.index && !ledger.has_unsealed(epoch)).then(|| SealedEpoch {
        epoch: epoch.get(),
        block,
        contracts_back_fills: ledger.contracts_back_fills(epoch),
        statements: ledger
            .statements(epoch)
            .map(|one| to_oracle_statement(&one))
            .collect(),
        imbalances: imbalances(ledger, epoch),
        contracts: contracts.collect(),
        links: links.collect(),
    })
}
