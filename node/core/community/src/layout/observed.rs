//! What a ledger has of a community. A node sends it to the client that plans.

use std::collections::BTreeMap;

use ledger::model::contract::{Record, Status};
use ledger::{AssetId, ContractId, Digest, Epoch, Ledger};
use serde::{Deserialize, Serialize};

use super::ids::Ids;
use super::wanted::{History, NEVER, epoch};
use crate::calendar::Span;
use crate::error::Error;
use crate::schedule::Series;
use crate::stored::Stored;
use crate::terms::Terms;

/// The name of the document with the terms, and the prefix of those with a price series.
pub(super) const TERMS: &str = "terms";
pub(super) const PRICES: &str = "prices/";
/// The years 2000 to 2099. This bounds the memory of merged series.
pub(super) const PRICED: Span = 1_051_872..4_558_272;

/// A contract of the layout that is served in some epoch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Contract {
    pub(super) id: ContractId,
    pub(super) buyer: AssetId,
    /// The digest of its terms, without notice.
    pub(super) terms: Digest,
    /// Its priority and its epochs, unless it was reordered or suspended by hand.
    pub(super) served: Option<(i64, Span)>,
}

/// A community's assets, contracts and documents.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Observed {
    pub(super) rules: BTreeMap<AssetId, History>,
    /// Oldest first.
    pub(super) contracts: Vec<Contract>,
    pub(super) last_serial: u64,
    /// Something outside the layout that changes its deliveries, with the remedy.
    pub(super) interference: Option<String>,
    /// The newest version, with its number.
    pub(super) terms: Option<(u32, Terms)>,
    /// By name: the newest version's number, and the prices of all versions.
    pub(super) series: BTreeMap<String, (u32, Series)>,
    pub(super) billed_until: Option<Epoch>,
}

impl Stored for Observed {
    const KIND: &'static str = "community-layout";

    fn supplement(&self) -> Vec<u8> {
        self.terms().map(Terms::supplement).unwrap_or_default()
    }

    fn restore(&mut self, supplement: &[u8]) {
        if let Some((_, terms)) = &mut self.terms {
            terms.restore(supplement);
        }
    }
}

impl Observed {
    /// Reads a community, which need not exist. Fails if this build can't read its documents.
    pub fn of(ledger: &Ledger, ids: &Ids) -> Result<Observed, Error> {
        let mut observed = Observed::of_layout(ledger, ids);
        let Some(records) = ledger.records(&ids.community()) else {
            return Ok(observed);
        };
        observed.billed_until = records.last_run().map(|run| run.last);
        if let Some(document) = records.document(TERMS, epoch(NEVER)) {
            let terms = Terms::from_bytes(&document.content)?;
            terms.check()?;
            observed.terms = Some((document.version, terms));
        }

        for (_, document) in records.documents() {
            if let Some(name) = document.name.strip_prefix(PRICES) {
                let (version, series) = observed.series.entry(name.to_owned()).or_default();
                *version = document.version;
                series.merge(&Series::from_bytes(&document.content)?.slice(PRICED));
            }
        }
        Ok(observed)
    }

    /// Reads only the rules and contracts.
    pub(super) fn of_layout(ledger: &Ledger, ids: &Ids) -> Observed {
        let mut observed = Observed::default();
        for asset in ledger
            .assets()
            .map(|asset| &asset.id)
            .filter(|asset| ids.manages(asset))
        {
            let history = ledger.rule_history(asset).into_iter();
            let history = history.map(|(first, rule)| (first, [rule.from, rule.to]));
            observed.rules.insert(asset.clone(), history.collect());
            if let Some(other) = ledger.downstream(asset).iter().find(|below| !ids.manages(below)) {
                observed.interference = Some(format!(
                    "the asset `{other}` is below `{asset}`, but is no meter of the community; give it another `balancerule` with `asset.upsert` and `valid_from=0`"
                ));
            }
        }

        let all = ledger.list_contracts();

        // Contracts are numbered by age, which breaks the ties in a pool.
        let mut places: Vec<usize> = (0..all.len()).collect();
        places.sort_unstable_by_key(|place| all.number(*place));
        for place in places {
            let was_replaced = all.ppa(place).versions().nth(1).is_some();
            observed.add_contract(ids, all.at(place), was_replaced);
        }
        observed
    }

    fn add_contract(&mut self, ids: &Ids, record: &Record, was_replaced: bool) {
        let terms = &record.as_ref().terms;
        let serial = ids.contract_parts(&terms.id).map(|(serial, _)| serial);
        self.last_serial = self.last_serial.max(serial.unwrap_or(0));

        let manages_owner = ids.manages(&terms.asset);
        let manages_partner = ids.manages(&terms.partner);
        if !manages_owner && !manages_partner {
            return;
        }
        let Some(span) = record.served_within(0..NEVER).next() else {
            return;
        };
        if serial.is_none() || !manages_owner || !manages_partner {
            self.interference = Some(format!(
                "the contract `{}` between `{}` and `{}` is not from the community's file; end it with `contract.cancel` and `valid_from=0`",
                terms.id, terms.asset, terms.partner
            ));
            return;
        }

        let (best, worst) = record.priorities_since(Epoch::default());
        let is_unedited = best == worst
            && !was_replaced
            && terms.valid_from == Some(epoch(span.start))
            && (span.end == NEVER || record.status_in(epoch(span.end)) == Status::Cancelled);
        self.contracts.push(Contract {
            id: terms.id.clone(),
            buyer: terms.partner.clone(),
            terms: terms.digest(0),
            served: is_unedited.then_some((best, span)),
        });
    }

    /// The first epoch that no run has billed.
    pub fn unbilled(&self) -> u64 {
        self.billed_until.map_or(0, |last| last.get() + 1)
    }

    /// The newest recorded terms.
    pub fn terms(&self) -> Option<&Terms> {
        self.terms.as_ref().map(|(_, terms)| terms)
    }
}
