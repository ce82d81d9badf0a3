//! Records the markets of the ledger under test, for [`crate::market`].
//!
//! Outcomes, clearings, statements and imbalance are the ledger's. The oracle supplies the decoded log, the
//! balancing rules, what the contracts deliver without any market, and the moments at which nothing is due.

use std::collections::{BTreeMap, BTreeSet};

use crate::oracle::allocation::Mix;
use crate::oracle::entry::Action;
use crate::oracle::model::{Oracle, ROOT, Rules, Seal, Statement, Terms};
use crate::oracle::orders::{Clearing, Filled, Market, MarketAction, MarketTerms, Placed};
use crate::oracle::subject::{Applied, Subject};

/// What a ledger's markets did in one log. All lists are in log order.
#[derive(Clone, Debug, Default)]
pub struct Results {
    /// The lists of orders that it accepted.
    pub accepted: Vec<Accepted>,
    /// Its clearings.
    pub clearings: Vec<Clearing>,
    /// The epochs with fills, each time that they were sealed or corrected.
    pub sealed: Vec<SealedEpoch>,
    /// The time of the last entry that could have cleared a book, and cleared none.
    pub(crate) idle_at: u64,
    /// The index of the newest recorded entry.
    pub(crate) last_index: u64,
    pub(crate) epoch_ms: u64,
    pub(crate) markets: BTreeMap<String, Market>,
    /// The ledger's statements, by epoch.
    statements: BTreeMap<u64, Vec<Statement>>,
}

/// An accepted list of orders.
#[derive(Clone, Debug)]
pub struct Accepted {
    /// The list.
    pub placed: Placed,
    /// The ledger's time.
    pub at: u64,
    /// The terms that its epoch had at that time.
    pub terms: Option<MarketTerms>,
}

/// The members with fills in an epoch and all assets connected with them, when none of them was due.
#[derive(Clone, Debug)]
pub struct SealedEpoch {
    /// The epoch.
    pub epoch: u64,
    /// The entry that sealed it.
    pub block: u64,
    /// Whether it follows rules 5 or later.
    pub contracts_back_fills: bool,
    /// All its statements.
    pub statements: Vec<Statement>,
    /// Each member's imbalance, and its payment for that.
    pub imbalances: BTreeMap<String, Filled>,
    /// The valid contracts.
    pub contracts: Vec<Trade>,
    /// Pairs of an asset and an upstream of it.
    pub links: BTreeSet<(String, String)>,
}

/// A contract in an epoch.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Trade {
    pub id: String,
    pub owner: String,
    pub partner: String,
    pub owner_sells: bool,
    pub is_firm: bool,
    /// What it delivers without any market, if that is known.
    pub without_market: Option<Mix>,
}

impl Results {
    /// Records an entry that the ledger and the oracle have applied, after its clearings.
    pub(in crate::oracle) fn record(
        &mut self,
        index: u64,
        ledger: &impl Subject,
        actual: &Applied,
        asked: &[Action],
        oracle: &Oracle,
        seals: &[Seal],
    ) {
        self.last_index = index;
        self.epoch_ms = oracle.epoch_ms();

        for (action, result) in asked.iter().zip(&actual.answers) {
            if let Action::Market(action) = action
                && !result.duplicate
                && result.answer.starts_with("done")
            {
                self.record_action(action, &result.answer, oracle.now_ms());
            }
        }
        for (_, s) in &actual.booked {
            self.statements.entry(s.epoch).or_default().push(s.clone());
        }
        for epoch in BTreeSet::from_iter(seals.iter().map(|seal| seal.epoch)) {
            self.sealed.extend(self.sealed_epoch(epoch, ledger, oracle));
        }
    }

    fn record_action(&mut self, action: &MarketAction, answer: &str, at: u64) {
        match action {
            MarketAction::SetTerms(id, terms) => {
                let valid_from = answer.trim_start_matches("done from ").parse().unwrap_or(0);
                let market = self.markets.entry(id.clone()).or_default();
                market.terms.set(valid_from, terms.clone());
            }
            MarketAction::Admit(id, assets) => {
                let market = self.markets.entry(id.clone()).or_default();
                market.members.extend_from_slice(assets);
            }
            MarketAction::Suspend(..) => {}
            MarketAction::SetOrders(lists) => {
                for placed in lists.iter().cloned() {
                    let market = self.markets.get(&placed.market);
                    let terms = market.and_then(|market| market.terms.at(placed.epoch).clone());
                    self.accepted.push(Accepted { placed, at, terms });
                }
            }
        }
    }

    /// Describes an epoch, unless it has no fills or an asset that is connected with one is still due.
    fn sealed_epoch(&self, epoch: u64, ledger: &impl Subject, oracle: &Oracle) -> Option<SealedEpoch> {
        let clearings = self.clearings.iter().filter(|clearing| clearing.epoch == epoch);
        let members = BTreeSet::from_iter(clearings.flat_map(Clearing::fills).map(|fill| &fill.placed.asset));
        if members.is_empty() {
            return None;
        }

        let named = oracle.rules.iter().flat_map(|(asset, dated)| {
            let upstreams = dated.at(epoch).names();
            upstreams.map(move |upstream| [asset, upstream])
        });
        let links = Vec::from_iter(named.filter(|[_, upstream]| *upstream != ROOT));
        let valid = oracle
            .contracts
            .values()
            .filter(|c| c.is_valid(epoch))
            .map(|c| c.terms_in(epoch));
        let pairs = valid.clone().map(Terms::sides).chain(links.iter().copied());
        let connected = connected_with(members, pairs);

        // A former partner or downstream asset must have reversed its postings, too.
        let sides = oracle
            .of_epoch(epoch)
            .filter(|s| s.kind != "market")
            .map(|s| [&s.from, &s.to]);
        let near = sides.filter(|pair| pair.iter().any(|side| connected.contains(side)));
        let booked_with = BTreeSet::from_iter(near.flatten());
        let allocated = oracle.allocated(epoch);
        let mut concerned = connected.union(&booked_with).filter(|asset| **asset != ROOT);
        if concerned.any(|asset| oracle.is_due(asset, epoch, &allocated)) {
            return None;
        }

        let delivered = allocated?.contracts;
        let contracts = valid.filter(|terms| connected.contains(&terms.asset));
        Some(SealedEpoch {
            epoch,
            block: self.last_index,
            contracts_back_fills: oracle.rules_of(epoch) >= Rules::Five,
            statements: self.statements.get(&epoch)?.clone(),
            imbalances: ledger.imbalances(epoch),
            contracts: contracts
                .map(|terms| Trade {
                    id: terms.id.clone(),
                    owner: terms.asset.clone(),
                    partner: terms.partner.clone(),
                    owner_sells: terms.direction == "to",
                    is_firm: terms.is_firm(),
                    without_market: Some(delivered[&oracle.ppa_id(&terms.id)].trade),
                })
                .collect(),
            links: links.iter().map(|link| link.map(String::clone).into()).collect(),
        })
    }
}

/// These assets, and all that a chain of pairs connects with them.
fn connected_with<'a>(
    mut assets: BTreeSet<&'a String>,
    pairs: impl Iterator<Item = [&'a String; 2]> + Clone,
) -> BTreeSet<&'a String> {
    while let Some(pair) = pairs
        .clone()
        .find(|[one, other]| assets.contains(one) != assets.contains(other))
    {
        assets.extend(pair);
    }
    assets
}
