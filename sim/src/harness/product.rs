//! Adapts the product's ledger to the checkers' [`Subject`] interface.
//!
//! It only converts and compares. What is right is decided by the checkers, which don't depend on the
//! product.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use checkers::oracle::answer::Answer;
use checkers::oracle::digest::Hash;
use checkers::oracle::entry::{Key, Nonce};
use checkers::oracle::model::{self, Reading};
use checkers::oracle::orders::{Clearing, Filled, MarketTerms, Order, Placed, Position};
use checkers::oracle::subject::{Applied, EnvelopeResult, Subject};
use checkers::wording::{difference, or_none};
use ledger::market::{Cleared, Side};
use ledger::query::certificate::{self, Proof};
use ledger::{EnvelopeRef, Event, Ledger, Outcome, PublicKey, Refusal, Statement};
use market::auction::{self, Auction, Pricing};
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use serde_json::{Value, json};
use sha256::Sha256;

/// The ledger that every node runs.
pub(crate) struct Product(pub(crate) Ledger);

impl Subject for Product {
    fn new() -> Self {
        Product(Ledger::new())
    }

    /// Loads every archived epoch, so that the checkers see all of the state.
    fn restore(snapshot: &[u8], file: &dyn Fn(&str) -> Option<Bytes>) -> Result<Self, String> {
        // A node's snapshot may have a certificate and a kept log in front of the ledger's bytes.
        let of_ledger =
            server::audit::kept_log::Contents::split(snapshot).map_or(snapshot, |(_, ledger)| ledger);
        let mut ledger = Ledger::restore(of_ledger).map_err(|error| error.to_string())?;

        let archived: Vec<_> = ledger
            .archived_epochs()
            .map(|(epoch, files)| (epoch, files.to_vec()))
            .collect();

        for (epoch, files) in archived {
            let mut contents = Vec::new();
            for archive_file in &files {
                let content = file(&archive_file.name)
                    .ok_or_else(|| format!("archive/{} is not durable", archive_file.name))?;
                if Sha256::digest(&content) != archive_file.digest.0 {
                    return Err(format!(
                        "archive/{} does not match the digest in the snapshot",
                        archive_file.name
                    ));
                }
                contents.push(content);
            }

            let archived = server::archive::decode(epoch, ledger.bounds(), &contents);
            ledger.load(&archived.map_err(|error| format!("epoch {epoch}: {error}"))?);
        }

        ledger.forget_archive_files();
        Ok(Product(ledger))
    }

    fn apply_blank(&mut self, index: u64) {
        self.0.apply_blank(index);
    }

    fn apply_membership(&mut self, index: u64, configs: &[BTreeSet<u64>]) {
        self.0.apply_membership(index, configs.to_vec());
    }

    fn apply(&mut self, index: u64, bytes: &[u8]) -> Applied {
        let applied = self.0.apply_raw(index, bytes);
        convert_applied(&self.0, &applied)
    }

    fn state(&self) -> Hash {
        self.0.state().0
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.snapshot()
    }

    fn remembers_like(&self, other: &Self, signer: &Key, nonce: &Nonce) -> Result<(), String> {
        let id = EnvelopeRef {
            signer: PublicKey(*signer),
            nonce: *nonce,
        };
        let own = self.0.remembered(&id);
        let others = other.0.remembered(&id);
        if own.is_some() && own == others {
            return Ok(());
        }

        Err(match (own, others) {
            (Some((_, own)), Some((_, other))) if own != other => {
                format!("`{}`, but replay's is `{}`", answer_of(own), answer_of(other))
            }
            (Some(_), Some(_)) => "that of a different action".to_owned(),
            (Some(_), None) => "unknown to the replay".to_owned(),
            (None, _) => "missing".to_owned(),
        })
    }

    fn difference(&self, other: &Self) -> Option<String> {
        let own = &self.0;
        let other = &other.0;
        if (own.applied(), own.now(), own.state()) != (other.applied(), other.now(), other.state()) {
            return Some(format!(
                "its state is {} at entry {} and time {}, but replay's is {} at entry {} and time {}",
                own.state(),
                or_none(own.applied()),
                own.now().get(),
                other.state(),
                or_none(other.applied()),
                other.now().get()
            ));
        }

        if !own.assets().eq(other.assets()) {
            return Some("the assets differ".to_owned());
        }
        if own.voters() != other.voters() || !own.blocks(0, usize::MAX).eq(other.blocks(0, usize::MAX)) {
            return Some("the blocks or voters differ".to_owned());
        }
        if own.node_keys() != other.node_keys() || own.revoked_keys() != other.revoked_keys() {
            return Some("the node keys differ".to_owned());
        }
        if own.access() != other.access() {
            return Some("the roles, pending actions or signatures of contracts differ".to_owned());
        }
        if own.members() != other.members() {
            return Some(describe_members_difference(own, other));
        }
        if (own.certified(), own.genesis()) != (other.certified(), other.genesis()) {
            return Some("the newest certified block or the genesis differs".to_owned());
        }

        other
            .assets()
            .find_map(|asset| asset_difference(own, other, &asset.id))
    }

    fn rows(table: &Bytes) -> Result<Vec<Value>, String> {
        let table = SerializedFileReader::new(table.clone()).map_err(|error| error.to_string())?;
        let rows = table.get_row_iter(None).map_err(|error| error.to_string())?;
        rows.map(|row| {
            let row = row.map_err(|error| error.to_string())?;
            let fields = row
                .get_column_iter()
                .map(|(name, field)| (name.clone(), value(field)));
            Ok(Value::Object(fields.collect()))
        })
        .collect()
    }

    fn clearings(&self, index: u64) -> Vec<Clearing> {
        let mut records = Vec::new();
        for (id, market) in self.0.markets() {
            let newest = market
                .clearings()
                .iter()
                .filter(|(_, summary)| summary.block == index);
            records.extend(newest.filter_map(|(epoch, _)| self.0.clearing(id, *epoch)));
        }

        records.sort_by_key(|record| record.leaf);
        records
            .iter()
            .map(|record| to_oracle_clearing(&record.cleared, record.index))
            .collect()
    }

    fn imbalances(&self, epoch: u64) -> BTreeMap<String, Filled> {
        imbalances(&self.0, ledger::Epoch::new(epoch).unwrap_or_default())
    }

    fn clear_as_study(clearing: &Clearing) -> Vec<Filled> {
        let terms = &clearing.terms;
        let k = terms.k as u32;
        let pricing = match (terms.kind.as_str(), terms.price_rule.as_str()) {
            ("pay-as-bid", _) => Pricing::PayAsBid,
            (_, "last-pair") => Pricing::LastPair { k },
            _ => Pricing::Uniform { k },
        };

        let book = clearing.positions.iter().zip(0..).flat_map(|(position, member)| {
            position.placed.orders.iter().map(move |order| auction::Order {
                member,
                side: if order.is_bid {
                    auction::Side::Bid
                } else {
                    auction::Side::Offer
                },
                energy: order.energy as i64,
                price: order.price as i64,
            })
        });

        let mut auction = Auction::default();
        let Ok(cleared) = auction.clear(&Vec::from_iter(book), pricing, clearing.epoch) else {
            return Vec::new();
        };
        let results = cleared.fills.iter().zip(cleared.payments);
        results.map(|(fill, payment)| filled((*fill, *payment))).collect()
    }

    fn verify(proof: &Value, keys: &[(u64, Key)]) -> Result<Hash, String> {
        let proof: Proof = serde_json::from_value(proof.clone()).map_err(|error| error.to_string())?;
        let keys: Vec<_> = keys.iter().map(|(node, key)| (*node, PublicKey(*key))).collect();
        certificate::verify(&proof, &keys)
            .map(|verdict| verdict.digest.0)
            .map_err(|error| error.to_string())
    }
}

/// Describes how the cluster's members differ between a node's ledger and the replay's.
fn describe_members_difference(own: &Ledger, other: &Ledger) -> String {
    let summary = |ledger: &Ledger| {
        let members = ledger.members();
        json!({"voters": members.voters, "joined": Vec::from_iter(members.joined.keys()), "removed": members.removed})
    };

    let own = summary(own);
    let other = summary(other);
    if own == other {
        return "the details of the members differ".to_owned();
    }
    format!("its members and replay's differ: {}", difference(&own, &other))
}

/// Describes the first difference between two ledgers in an asset's contracts, downstream assets or journals.
fn asset_difference(own: &Ledger, other: &Ledger, asset: &ledger::AssetId) -> Option<String> {
    for contract in other.merit_order(asset) {
        let id = &contract.terms.id;
        if own.contract(id) != Some(contract) {
            return Some(format!("contract {id} differs"));
        }

        for epoch in other.epochs() {
            if own.contract_booked(id, epoch) != other.contract_booked(id, epoch) {
                return Some(format!(
                    "the energy booked by contract {id} in epoch {epoch} differs"
                ));
            }
        }
    }

    if own.downstream(asset) != other.downstream(asset) {
        return Some(format!("the downstream assets of {asset} differ"));
    }

    for epoch in other.epochs() {
        if own.journal(asset, epoch) != other.journal(asset, epoch) {
            return Some(format!("the journal of {asset} in epoch {epoch} differs"));
        }
    }
    None
}

/// Converts a Parquet field to JSON, with bytes in hexadecimal.
fn value(field: &Field) -> Value {
    match field {
        Field::Str(text) => json!(text),
        Field::Long(number) => json!(number),
        Field::UInt(number) => json!(number),
        Field::Bytes(bytes) => json!(hex::encode(bytes.data())),
        _ => Value::Null,
    }
}

/// Converts the result of applying an entry to the checkers' type.
fn convert_applied(ledger: &Ledger, applied: &ledger::Applied) -> Applied {
    let mut converted = Applied {
        answers: applied
            .answers
            .iter()
            .map(|answer| EnvelopeResult {
                answer: answer_of(&answer.outcome),
                duplicate: answer.duplicate,
            })
            .collect(),
        block: applied.block.as_ref().map(ledger::log::block::Header::to_json),
        attested: applied
            .attestations
            .iter()
            .map(|answer| {
                answer
                    .result
                    .as_ref()
                    .err()
                    .map(|refusal| refusal.code().to_owned())
            })
            .collect(),
        certified: applied.certified.clone(),
        ..Applied::default()
    };

    let mut book = |statement: &Statement| {
        let position = statement.id.position.into();
        converted.booked.push((position, to_oracle_statement(statement)));
    };
    for event in &applied.events {
        match event {
            Event::Booked { statement } => book(statement),
            Event::RosterBooked {
                epoch,
                index,
                first,
                count,
                ..
            } => ledger
                .booked(*epoch, *index, *first, *count)
                .for_each(|statement| book(&statement)),
            Event::Sealed(sealed) => {
                sealed.statements().for_each(&mut book);
                converted.seals.push(sealed.digest.0);
            }
            _ => {}
        }
    }
    converted
}

/// A refusal in the words of the oracle.
fn code(refusal: &Refusal) -> String {
    match refusal {
        Refusal::DownstreamOpen { assets, .. } => {
            let names: Vec<&str> = assets.iter().map(ledger::AssetId::as_str).collect();
            format!("downstream_open {}", names.join(" "))
        }
        Refusal::MissingRole { role, scope } => format!("missing_role {role} {scope}"),
        Refusal::OverBudget { used, needed, .. } | Refusal::AwaitingSeals { used, needed, .. } => {
            format!("{} {used} {needed}", refusal.code())
        }
        Refusal::TooManyOutcomes { seconds } => format!("budget_busy {seconds} s"),
        Refusal::InBatch { item, refusal } => format!("{} in item {item}", code(refusal)),
        other => other.code().to_owned(),
    }
}

fn held_codes(held: &[ledger::log::outcome::Held]) -> Vec<(String, String)> {
    let codes = held
        .iter()
        .map(|held| (held.asset.to_string(), code(&held.refusal)));
    codes.collect()
}

/// An outcome in the words of the oracle. The two are compared as text.
fn answer_of(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Refused { refusal } => format!("refused: {}", code(refusal)),
        Outcome::Settled { autoseals, .. } => {
            let codes = autoseals.iter().map(|autoseal| match &autoseal.result {
                Ok(seal) => seal.to_string(),
                Err(refusal) => code(refusal),
            });
            format!("settled: {:?}", codes.collect::<Vec<_>>())
        }
        Outcome::Sealed { seal, .. } => format!("sealed: {seal}"),
        Outcome::EpochSealed { seals, held, .. } => {
            let seals: Vec<String> = seals.iter().map(ToString::to_string).collect();
            format!("sealed: {seals:?}, held: {:?}", held_codes(held))
        }
        Outcome::EpochsSealed { seals, held, .. } => {
            format!("seals by epoch: {seals:?}, held: {:?}", held_codes(held))
        }
        Outcome::Approved { approvals, .. } => format!("approved: {approvals}"),
        Outcome::AssetFrom { valid_from, .. }
        | Outcome::ContractFrom { valid_from, .. }
        | Outcome::Market { valid_from, .. }
        | Outcome::MeritOrderFrom { valid_from, .. } => format!("done from {valid_from}"),
        Outcome::Totals {
            count, booked, late, ..
        } => format!("totals: {count} statements, {booked} booked, {late} late"),
        Outcome::Reading {
            reading, processed, ..
        } => {
            let last = Reading {
                time: reading.time.get(),
                value: reading.reading.wide(),
                totals: [reading.by_day.wide(), reading.by_night.wide()],
                energy: reading.consumption.wide(),
                co2: reading.co2eq.wide(),
                stage: reading.stage,
            };
            Answer::Reading(last, *processed).to_string()
        }
        Outcome::Pending { missing, .. } => {
            let parties = missing.parties.iter().map(ToString::to_string).collect();
            Answer::Pending(parties, missing.admins as usize).to_string()
        }
        Outcome::Deferred {
            missing, valid_from, ..
        } => {
            let parties = missing.parties.iter().map(ToString::to_string).collect();
            Answer::Deferred(parties, valid_from.get()).to_string()
        }
        Outcome::Rules { rules, .. } => format!("rules {rules}"),
        _ => "done".to_owned(),
    }
}

/// The imbalance of each member with a fill, under its newest seal.
pub(crate) fn imbalances(ledger: &Ledger, epoch: ledger::Epoch) -> BTreeMap<String, Filled> {
    let mut all = BTreeMap::new();
    for record in ledger.clearings_in(epoch) {
        let fills = record.cleared.positions.iter().map(|position| &position.fill);
        for fill in fills.filter(|fill| fill.bought + fill.sold > 0) {
            let backed = ledger.backed(&fill.asset, epoch, None).unwrap_or(0);
            let imbalance = record.cleared.clearing.terms.imbalance(fill, backed);
            all.extend(imbalance.map(|imbalance| (fill.asset.to_string(), filled(imbalance))));
        }
    }
    all
}

fn filled((energy, payment): (i64, i64)) -> Filled {
    Filled {
        energy: energy.into(),
        payment: payment.into(),
    }
}

/// A clearing in the oracle's type.
pub(crate) fn to_oracle_clearing(cleared: &Cleared, block: u64) -> Clearing {
    let clearing = &cleared.clearing;
    let terms = clearing.terms;

    let order = |order: &ledger::market::Order| Order {
        is_bid: order.side == Side::Bid,
        energy: order.energy.into(),
        price: order.price.into(),
    };
    let positions = cleared.positions.iter().map(|position| Position {
        placed: Placed {
            market: clearing.market.to_string(),
            asset: position.placed.asset.to_string(),
            epoch: clearing.epoch.get(),
            revision: position.placed.revision,
            orders: position.placed.orders.iter().map(order).collect(),
        },
        results: position.results.iter().copied().map(filled).collect(),
        bought: (position.fill.bought - position.fill.sold).into(),
        payment: position.fill.payment.into(),
    });

    Clearing {
        market: clearing.market.to_string(),
        epoch: clearing.epoch.get(),
        block,
        terms: MarketTerms {
            kind: terms.kind.to_string(),
            price_rule: terms.price_rule.to_string(),
            k: terms.k.into(),
            gate: terms.gate,
            horizon: terms.horizon,
            max_energy: terms.max_energy.into(),
            min_price: terms.min_price.into(),
            max_price: terms.max_price.into(),
            imbalance_buy: terms.imbalance_buy.into(),
            imbalance_sell: terms.imbalance_sell.into(),
        },
        gate_at: clearing.gate_at.get(),
        cleared_at: clearing.cleared_at.get(),
        price: clearing.price.map(i128::from),
        volume: clearing.volume.into(),
        surplus: clearing.surplus.into(),
        positions: positions.collect(),
    }
}

/// A statement in the oracle's type.
pub(crate) fn to_oracle_statement(s: &Statement) -> model::Statement {
    model::Statement {
        from: s.from.to_string(),
        to: s.to.to_string(),
        epoch: s.epoch.get(),
        energy: s.energy.wide(),
        co2: s.co2eq.wide(),
        back: s.back,
        kind: s.kind_name().as_str(),
        label: s.label().to_owned(),
        meter: s.meter().map(ToString::to_string),
        closing: s.closing().or(s.member()).map(ToString::to_string),
        contract: s.contract().map(ToString::to_string),
        value: s.value().map(|value| value.wide()),
    }
}
