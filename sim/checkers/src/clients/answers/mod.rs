//! Answers: API responses match the oracle's books.
//!
//! [`crate::oracle::comparison`] compares the ledgers entry by entry, and [`crate::consensus::agreement`] compares nodes. This checks
//! the read path: journals, balances, contracts and rules, from memory or from the archive. Extra fields in a response are ignored.

mod figures;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use self::figures::{Flows, balance_sum, figure, peers};
use crate::history::{History, Query};
use crate::oracle::book::Book;
use crate::oracle::digest::{self, hex};
use crate::oracle::model::{Contract, ROOT, Rule, Seal, Statement};
use crate::oracle::proof;

/// The name under which an audit of a version is known: so many bytes of a digest of which it is.
pub fn audit_id(asset: &str, epoch: u64, version: usize) -> String {
    let name = format!("{asset}/{epoch}/{version}");
    digest::base64url(&digest::digest("audit-id", name.as_bytes())[..12])
}

/// Everything that nodes show in the end, against the oracle's books after the whole log.
pub fn check(history: &History, book: &Book) -> Vec<String> {
    let books = Books::new(book);
    let mut found = Vec::new();
    // All nodes show the same journals and contracts (that is agreement's to check), so one is enough.
    if let Some((node, shown)) = history.shown.iter().next() {
        for ((asset, epoch), journal) in &shown.journals {
            if let Err(what) = books.journal(asset, *epoch, journal) {
                found.push(format!(
                    "n{node} returns a wrong journal of {asset} in {epoch}: {what}"
                ));
            }
        }
        if let Err(what) = books.contracts(book.oracle.contracts.values().collect(), &shown.contracts) {
            found.push(format!("n{node} returns wrong contracts: {what}"));
        }
    }
    for (node, shown) in &history.shown {
        for asked in &shown.asked {
            if let Err(what) = books.answer(asked) {
                let (action, params) = (&asked.action, &asked.params);
                found.push(format!("n{node} answers {action} {params}: {what}"));
            }
        }
    }
    found
}

/// By asset and epoch, in order.
type ByAsset<'a, T> = BTreeMap<&'a str, BTreeMap<u64, Vec<&'a T>>>;

/// The oracle's books, and an index to them.
struct Books<'a> {
    book: &'a Book,
    journals: ByAsset<'a, Statement>,
    versions: ByAsset<'a, Seal>,
}

type Verdict = Result<(), String>;

/// What an open balance calls its energy: out less in; or what will have come from the upstream, less what went there, once it is
/// sealed and no contract is served.
#[derive(Clone, Copy)]
enum Energy {
    Net,
    Upstream,
}

/// What a balance lists: of one among many that is over more than a thousand statements, nothing.
fn listed_of<'s, T>(shown: &Value, statements: &'s [T]) -> &'s [T] {
    if shown["omitted"].is_null() {
        statements
    } else {
        &[]
    }
}

/// Who leaves them out says how many they are, and only if they are that many.
fn left_out<T>(shown: &Value, statements: &[T]) -> Verdict {
    match &shown["omitted"] {
        Value::Null => Ok(()),
        _ if statements.len() <= 1_000 => Err("a list of at most 1,000 statements is omitted".to_owned()),
        omitted => same("omitted", omitted, &json!(statements.len())),
    }
}

fn same(what: &str, shown: &Value, expected: &Value) -> Verdict {
    if shown == expected {
        return Ok(());
    }
    Err(format!("{what} is {shown}, expected {expected}"))
}

/// An asset that nobody ever named has no books.
fn unknown(shown: &Value) -> Verdict {
    same("its code", &shown["error"]["code"], &json!("unknown_asset"))
}

fn all_same<const N: usize>(shown: &Value, expected: [(&str, Value); N]) -> Verdict {
    expected
        .into_iter()
        .try_for_each(|(field, value)| same(field, &shown[field], &value))
}

impl<'a> Books<'a> {
    fn new(book: &'a Book) -> Self {
        let mut journals: ByAsset<'_, Statement> = BTreeMap::new();
        for s in &book.oracle.statements {
            for side in [&s.from, &s.to] {
                let epochs = journals.entry(side).or_default();
                epochs.entry(s.epoch).or_default().push(s);
            }
        }
        let mut versions: ByAsset<'_, Seal> = BTreeMap::new();
        for seal in &book.oracle.seals {
            let epochs = versions.entry(&seal.asset).or_default();
            epochs.entry(seal.epoch).or_default().push(seal);
        }
        Books {
            book,
            journals,
            versions,
        }
    }

    fn statements(&self, asset: &str, epoch: u64) -> &[&'a Statement] {
        let of = self.journals.get(asset).and_then(|epochs| epochs.get(&epoch));
        of.map_or(&[], Vec::as_slice)
    }

    fn seals(&self, asset: &str, epoch: u64) -> &[&'a Seal] {
        let of = self.versions.get(asset).and_then(|epochs| epochs.get(&epoch));
        of.map_or(&[], Vec::as_slice)
    }

    /// The epoch whose terms are shown where none is asked for.
    fn now(&self) -> u64 {
        let (now, epoch_ms) = self.book.oracle.clock;
        now / epoch_ms.max(1)
    }

    fn rule(&self, asset: &str) -> Rule {
        self.book.oracle.rule(asset, self.now())
    }

    /// What was answered to a question of any kind.
    fn answer(&self, asked: &Query) -> Verdict {
        let (params, body) = (&asked.params, &asked.body);
        let asset = params["assetId"].as_str().unwrap_or_default();
        let epoch = params["epoch"].as_u64().unwrap_or_default();
        let seals = self.seals(asset, epoch);
        if asked.action == "contract.list" {
            return self.listed(params, body.as_array().map_or(&[], Vec::as_slice));
        }
        if asked.action == "balancing.late" && params["assetId"].is_null() {
            return self.late(params, body);
        }
        if asked.action == "balancing.assets" {
            return self.newest_open(&params["q"], body);
        }
        if asked.action == "asset.find" {
            return self.found(self.matching(&params["q"]), params, body);
        }
        if asked.action == "asset.query" {
            return self.found(self.queried(&params["q"]), params, body);
        }
        if !self.book.oracle.known(asset) {
            return unknown(body);
        }
        if asked.action == "balancing.unsealedBalance" && !seals.is_empty() {
            return same("its code", &body["error"]["code"], &json!("already_sealed"));
        }
        match asked.action.as_str() {
            "balancing.balance" => self.balance(asset, epoch, body),
            "balancing.unsealedBalance" => self.open(asset, epoch, Energy::Net, body),
            "balancing.sealedBalance" => {
                let shown = body.as_array().map_or(&[][..], Vec::as_slice);
                same("how many", &json!(shown.len()), &json!(seals.len()))?;
                let newest_first = shown.iter().zip((0..seals.len()).rev());
                newest_first
                    .into_iter()
                    .try_for_each(|(shown, version)| self.sealed(asset, epoch, version, shown))
            }
            "balancing.isSealed" => same("it", body, &json!(!seals.is_empty())),
            "balancing.latestBalances" => self.latest(asset, params, body),
            "balancing.journal" => self.page(asset, epoch, params, body),
            "balancing.late" => self.late(params, body),
            "balancing.statements" if params["epoch"].is_null() => self.newest_marked(asset, body),
            "balancing.statements" => self.marked(asset, epoch, body),
            "balancing.proof" => self.newest_proof(asset, epoch, body),
            "balancing.peers" => {
                let ids: Vec<&Value> = ids(body, "assetId");
                same(
                    "the list",
                    &json!(ids),
                    &json!(self.book.oracle.downstream(asset, self.now())),
                )
            }
            "balancing.getUpstream" => {
                let (from, to) = self.book.oracle.upstreams(asset, self.now());
                let draws = params["energy"].as_i64().unwrap_or(-1) < 0;
                same("it", body, &json!(if draws { from } else { to }))
            }
            "meritorder.get" => {
                let own = self.book.oracle.merit_order(asset, self.now());
                self.contracts(own, body.as_array().map_or(&[], Vec::as_slice))
            }
            "asset.get" => self.asset(asset, body),
            "audit.requestApproval" => {
                let (want, auditors) = self.book.oracle.audit.get(asset).cloned().unwrap_or_default();
                same("success", &body["success"], &json!(want == 0))?;
                let audit = audit_id(asset, epoch, seals.len());
                same("auditId", &body["auditId"], &json!(audit))?;
                let next = [
                    ("want", json!(want)),
                    ("auditors", json!(auditors)),
                    ("version", json!(seals.len())),
                ];
                all_same(&body["payload"], next)
            }
            other => Err(format!("the checker has no expectation for {other}")),
        }
    }

    fn journal(&self, asset: &str, epoch: u64, shown: &Value) -> Verdict {
        if !self.book.oracle.known(asset) {
            return unknown(shown);
        }
        self.page(asset, epoch, &Value::Null, shown)
    }

    /// A journal, or the part of it that was asked for.
    fn page(&self, asset: &str, epoch: u64, params: &Value, shown: &Value) -> Verdict {
        let newest = self.seals(asset, epoch).last();
        same(
            "the watermark",
            &shown["watermark"],
            &json!(newest.map_or(0, |seal| seal.watermark)),
        )?;
        same(
            "the version",
            &shown["version"],
            &json!(newest.map(|seal| seal.version)),
        )?;
        let number = |name: &str| params[name].as_u64().and_then(|n| usize::try_from(n).ok());
        let all = self.statements(asset, epoch);
        let from = &all[number("offset").unwrap_or(0).min(all.len())..];
        let page = &from[..number("limit").unwrap_or(from.len()).min(from.len())];
        list(&shown["statements"], page)
    }

    /// Statements as EAF shows them: what is sealed, and which are with an upstream.
    fn marked(&self, asset: &str, epoch: u64, shown: &Value) -> Verdict {
        let statements = self.statements(asset, epoch);
        list(shown, statements)?;
        let watermark = self.seals(asset, epoch).last().map_or(0, |seal| seal.watermark);
        for (place, s) in statements.iter().enumerate() {
            all_same(&shown[place], self.marks(asset, s, place < watermark))?;
        }
        Ok(())
    }

    fn marks(&self, asset: &str, s: &Statement, sealed: bool) -> [(&'static str, Value); 2] {
        let (from, to) = self.book.oracle.upstreams(asset, s.epoch);
        let other = if s.from == asset { &s.to } else { &s.from };
        [
            ("sealed", json!(sealed)),
            ("isUpstream", json!(*other == from || *other == to)),
        ]
    }

    /// What came after a seal and is in none yet: of one asset or all, in one epoch or all; by epoch, then by asset.
    fn late(&self, params: &Value, shown: &Value) -> Verdict {
        let is_asked = |asset: &str, epoch: u64| {
            params["assetId"].as_str().is_none_or(|own| own == asset)
                && params["epoch"].as_u64().is_none_or(|own| own == epoch)
        };
        let sealed = self.versions.iter().flat_map(|(asset, epochs)| {
            let newest = epochs
                .iter()
                .filter_map(|(epoch, seals)| Some((*epoch, seals.last()?)));
            newest.map(move |(epoch, seal)| (epoch, *asset, seal.watermark))
        });
        let mut places: Vec<(u64, &str, usize)> = sealed
            .filter(|(epoch, asset, _)| is_asked(asset, *epoch))
            .collect();
        places.sort_unstable();
        let late = places.into_iter().flat_map(|(epoch, asset, watermark)| {
            let late = self.statements(asset, epoch).get(watermark..).unwrap_or_default();
            late.iter().map(move |statement| (asset, *statement))
        });
        let (assets, late): (Vec<&str>, Vec<&Statement>) = late.take(limit(params)).unzip();
        same("whose", &json!(ids(shown, "assetId")), &json!(assets))?;
        list(shown, &late)
    }

    /// The newest statements of all epochs, the last one first.
    fn newest_marked(&self, asset: &str, shown: &Value) -> Verdict {
        const NEWEST: usize = 50;
        let epochs = self.journals.get(asset).into_iter().flatten();
        let newest = epochs.rev().flat_map(|(_, statements)| statements.iter().rev());
        let newest: Vec<&Statement> = newest.take(NEWEST).copied().collect();
        list(shown, &newest)?;
        let marked = newest.iter().zip(shown.as_array().into_iter().flatten());
        marked.into_iter().try_for_each(|(s, shown)| {
            let watermark = self.seals(asset, s.epoch).last().map_or(0, |seal| seal.watermark);
            let sealed = &self.statements(asset, s.epoch)[..watermark];
            let is_sealed = sealed.iter().any(|sealed| std::ptr::eq(*sealed, *s));
            all_same(shown, self.marks(asset, s, is_sealed))
        })
    }

    /// The assets that are asked for by a name, or by `^` and how their names begin; all, if by neither.
    fn matching(&self, q: &Value) -> BTreeSet<&'a str> {
        let assets = self.book.oracle.assets.iter().map(String::as_str);
        let is_meant = |asset: &&str| match q.as_str() {
            None => true,
            Some(q) => q
                .strip_prefix('^')
                .map_or(*asset == q, |begins| asset.starts_with(begins)),
        };
        assets.chain([ROOT]).filter(is_meant).collect()
    }

    /// The assets of which something is so: what stands at one path is a value, or is not.
    fn queried(&self, q: &Value) -> BTreeSet<&'a str> {
        let Some((path, value)) = q.as_object().and_then(|q| q.iter().next()) else {
            return BTreeSet::new();
        };
        let at = |asset: &str| match path.as_str() {
            "type" => json!(self.book.type_of(asset)),
            "balancerule.from" => json!(self.rule(asset).from),
            _ => json!(self.rule(asset).to),
        };
        let is_meant = |asset: &&str| match value.get("$ne") {
            Some(not) => at(asset) != *not,
            None => at(asset) == *value,
        };
        self.matching(&Value::Null).into_iter().filter(is_meant).collect()
    }

    /// Assets as they are found, in the order of their names: those of a type, and not too many, where that was asked for.
    fn found(&self, among: BTreeSet<&'a str>, params: &Value, shown: &Value) -> Verdict {
        let of_type = |asset: &&str| {
            let wanted = params["type"].as_str();
            wanted.is_none() || self.book.type_of(asset) == wanted
        };
        let expected: Vec<&str> = among.into_iter().filter(of_type).take(limit(params)).collect();
        same("the list", &json!(ids(shown, "assetId")), &json!(expected))?;
        let mut assets = expected.into_iter().zip(shown.as_array().into_iter().flatten());
        assets.try_for_each(|(asset, shown)| self.asset(asset, shown))
    }

    /// The newest statements that no seal covers yet, the last one first. Of the root, which has no seals, the newest epoch's.
    fn newest_open(&self, q: &Value, shown: &Value) -> Verdict {
        const NEWEST: usize = 50;
        let mut among: Vec<&str> = self.matching(q).into_iter().collect();
        if q.is_null() {
            // Of all assets those count that were booked on last.
            let last = |asset: &str| self.book.booked_last.get(asset);
            among.retain(|asset| last(asset).is_some());
            among.sort_by_key(|asset| Reverse(last(asset)));
        }
        among.truncate(NEWEST);
        let mut open: BTreeSet<*const Statement> = BTreeSet::new();
        for (asset, epochs) in among
            .iter()
            .filter_map(|asset| Some((*asset, self.journals.get(asset)?)))
        {
            let newest = if asset == ROOT { 1 } else { usize::MAX };
            for (epoch, statements) in epochs.iter().rev().take(newest) {
                let watermark = self.seals(asset, *epoch).last().map_or(0, |seal| seal.watermark);
                open.extend(statements[watermark..].iter().map(|s| std::ptr::from_ref(*s)));
            }
        }
        let newest_first = self.book.oracle.statements.iter().rev();
        let newest = newest_first.filter(|s| open.contains(&std::ptr::from_ref(*s)));
        list(shown, &newest.take(NEWEST).collect::<Vec<_>>())
    }

    /// The proof of the newest version, where none was asked for.
    fn newest_proof(&self, asset: &str, epoch: u64, shown: &Value) -> Verdict {
        let Some(newest) = self.book.versions(asset, epoch).last() else {
            return same("its code", &shown["error"]["code"], &json!("not_sealed"));
        };
        match proof::seal_digest(&shown["seal"]) {
            Some(digest) if digest == *newest => Ok(()),
            _ => Err(format!(
                "the proof is for {}, but the newest seal is {}",
                shown["seal"],
                hex(newest)
            )),
        }
    }

    /// Epochs in a row, back from the newest with a statement that is before the one given, or not in the future.
    fn latest(&self, asset: &str, params: &Value, shown: &Value) -> Verdict {
        let n = params["n"].as_u64().unwrap_or(1);
        let has_begun = |epoch: &u64| self.book.time(*epoch) <= self.book.now;
        let is_meant = |epoch: &u64| match params["before"].as_u64() {
            Some(before) => *epoch < before,
            None => has_begun(epoch),
        };
        let mut epochs = self.journals.get(asset).into_iter().flat_map(BTreeMap::keys);
        let first = epochs.rfind(|epoch| is_meant(epoch));
        let newest: Vec<u64> = first
            .into_iter()
            .flat_map(|first| (0..n).map_while(|back| first.checked_sub(back)))
            .collect();
        same("the epochs", &json!(ids(shown, "epoch")), &json!(newest))?;
        let balances = shown.as_array().into_iter().flatten().zip(newest);
        balances.into_iter().try_for_each(|(shown, epoch)| {
            same("the time", &shown["time"], &json!(self.book.time(epoch)))?;
            self.balance(asset, epoch, shown)
        })
    }

    /// The newest sealed balance, or the open one.
    fn balance(&self, asset: &str, epoch: u64, shown: &Value) -> Verdict {
        match self.seals(asset, epoch).len().checked_sub(1) {
            Some(newest) => self.sealed(asset, epoch, newest, shown),
            None => self.open(asset, epoch, Energy::Upstream, shown),
        }
    }

    fn open(&self, asset: &str, epoch: u64, said: Energy, shown: &Value) -> Verdict {
        let statements = self.statements(asset, epoch);
        let (upstream_from, upstream_to) = self.book.oracle.upstreams(asset, epoch);
        let flows = Flows::of(asset, statements, &upstream_from, &upstream_to);
        let (energy, co2) = (flows.outward.0 - flows.inward.0, flows.outward.1 - flows.inward.1);
        // What sealing would book has this sign; where nothing is left, the side on which something flowed.
        let left = energy + flows.upstream.0;
        let draws = left > 0 || (left == 0 && flows.upstream.0 > 0);
        let energy = match said {
            Energy::Net => energy,
            Energy::Upstream => flows.upstream.0 + left,
        };
        let (upstream, from, to) = if draws {
            (&upstream_from, upstream_from.as_str(), asset)
        } else {
            (&upstream_to, asset, upstream_to.as_str())
        };
        all_same(
            shown,
            [
                ("assetId", json!(asset)),
                ("epoch", json!(epoch)),
                ("energy", figure(energy)),
                ("co2eq", figure(co2)),
                ("upstream", json!(upstream)),
                ("upstream_from", json!(upstream_from)),
                ("upstream_to", json!(upstream_to)),
                ("balancesum", figure(balance_sum(&flows))),
                (
                    "clearing",
                    json!({
                        "from": from, "to": to, "epoch": epoch, "energy": figure(left), "co2eq": figure(co2 + flows.upstream.1),
                    }),
                ),
                ("peers", peers(asset, listed_of(shown, statements))),
            ],
        )?;
        flows.shown(shown)?;
        left_out(shown, statements)?;
        list(&shown["transactions"], listed_of(shown, statements))
    }

    fn sealed(&self, asset: &str, epoch: u64, version: usize, shown: &Value) -> Verdict {
        let (seals, digests) = (self.seals(asset, epoch), self.book.versions(asset, epoch));
        let (Some(seal), Some(digest)) = (seals.get(version), digests.get(version)) else {
            return Err(format!("there is no version {version}"));
        };
        let all = self.statements(asset, epoch);
        let statements = &all[..seal.watermark.min(all.len())];
        let (before, closing) = statements.split_at(seal.watermark - seal.booked);
        let flows = Flows::of(asset, statements, &seal.upstream_from, &seal.upstream_to);
        let before_closing = Flows::of(asset, before, &seal.upstream_from, &seal.upstream_to);
        let upstream = if flows.upstream.0 > 0 {
            &seal.upstream_from
        } else {
            &seal.upstream_to
        };
        // EAF's sign: towards the asset is positive.
        let residual = closing
            .iter()
            .filter(|s| s.kind == "residual")
            .map(|s| s.counts());
        let co2: i128 = residual
            .map(|(_, to, _, co2)| if to == asset { co2 } else { -co2 })
            .sum();
        let (from, to) = match seal.residual {
            ..0 => (&seal.upstream_from, &seal.asset),
            _ => (&seal.asset, &seal.upstream_to),
        };
        let contracts = seal.contracts.iter().map(|served| {
            let mut shown = json!({"contractId": served.contract, "energy": figure(served.energy)});
            if let Some(total) = served.total {
                shown["total"] = figure(total);
            }
            if let Some(reason) = served.reason {
                shown["reason"] = json!(reason);
            }
            shown
        });
        let previous = version
            .checked_sub(1)
            .map_or_else(|| hex(&[0; 32]), |v| hex(&digests[v]));
        all_same(
            shown,
            [
                ("assetId", json!(asset)),
                ("epoch", json!(epoch)),
                ("version", json!(version)),
                ("digest", json!(hex(digest))),
                ("auditId", json!(audit_id(asset, epoch, version))),
                ("previous", json!(previous)),
                ("watermark", json!(seal.watermark)),
                ("residual", figure(seal.residual)),
                ("position", figure(seal.position)),
                ("standing", json!(seal.standing.map(figure))),
                ("contracts", contracts.collect()),
                ("energy", figure(flows.upstream.0)),
                ("co2eq", figure(flows.upstream.1)),
                ("upstream", json!(upstream)),
                ("upstream_from", json!(seal.upstream_from)),
                ("upstream_to", json!(seal.upstream_to)),
                ("balancesum", figure(balance_sum(&before_closing))),
                (
                    "clearing",
                    json!({
                        "from": from, "to": to, "epoch": epoch, "energy": figure(-seal.residual), "co2eq": figure(co2),
                    }),
                ),
                ("peers", peers(asset, listed_of(shown, statements))),
            ],
        )?;
        flows.shown(shown)?;
        left_out(shown, statements)?;
        list(&shown["transactions"], listed_of(shown, statements))?;
        let block = shown["block"]
            .as_u64()
            .and_then(|index| self.book.blocks.get(&index));
        match block {
            Some(block) if block.seals.contains(digest) => Ok(()),
            _ => Err(format!("it is not in the block {}", shown["block"])),
        }
    }

    /// Contracts in the order of their names, filtered.
    fn listed(&self, params: &Value, shown: &[Value]) -> Verdict {
        let is = |name: &str, own: &str| params[name].as_str().is_none_or(|wanted| wanted == own);
        let listed = self.book.oracle.contracts.values().filter(|contract| {
            is("assetId", &contract.terms.asset)
                && is("partnerId", &contract.terms.partner)
                && is("status", contract.status(self.now()))
        });
        self.contracts(listed.take(limit(params)).collect(), shown)
    }

    fn contracts(&self, expected: Vec<&Contract>, shown: &[Value]) -> Verdict {
        let ids: Vec<&Value> = shown.iter().map(|contract| &contract["contractId"]).collect();
        let wanted: Vec<&String> = expected.iter().map(|contract| &contract.terms.id).collect();
        same("the list", &json!(ids), &json!(wanted))?;
        for (contract, shown) in expected.into_iter().zip(shown) {
            let terms = &contract.terms;
            all_same(
                shown,
                [
                    ("contractId", json!(terms.id)),
                    ("assetId", json!(terms.asset)),
                    ("partnerId", json!(terms.partner)),
                    ("direction", json!(terms.direction)),
                    ("delivery", json!(terms.delivery)),
                    ("status", json!(contract.status(self.now()))),
                    ("priority", json!(contract.priority.at(self.now()))),
                    ("energy", json!(terms.energy)),
                    ("load_min", json!(terms.load_min)),
                    ("load_max", json!(terms.load_max)),
                    ("energy_total", json!(terms.energy_total)),
                    ("valid_from", json!(terms.valid_from)),
                    ("valid_until", json!(terms.valid_until)),
                    ("price", json!(terms.price)),
                    ("share", json!(terms.share.map(|share| share as f64 / 1e6))),
                    ("age", json!(contract.age)),
                    ("balanced", figure(self.book.oracle.balanced(&terms.id))),
                ],
            )
            .map_err(|what| format!("contract {}: {what}", terms.id))?;
        }
        Ok(())
    }

    fn asset(&self, asset: &str, shown: &Value) -> Verdict {
        let rule = self.rule(asset);
        let sides = [("from", rule.from), ("to", rule.to)];
        let rule: serde_json::Map<String, Value> = sides
            .into_iter()
            .filter_map(|(side, upstream)| Some((side.to_owned(), upstream?.into())))
            .collect();
        all_same(
            shown,
            [
                ("assetId", json!(asset)),
                ("type", json!(self.book.type_of(asset))),
                ("balancerule", rule.into()),
            ],
        )?;
        self.book.metadata(asset).try_for_each(|(name, text)| {
            let value = serde_json::from_str(text).unwrap_or_else(|_| text.into());
            same(name, &shown[name], &value)
        })
    }
}

/// How many are shown at most.
fn limit(params: &Value) -> usize {
    let limit = params["limit"].as_u64().and_then(|n| usize::try_from(n).ok());
    limit.unwrap_or(1_000)
}

fn ids<'v>(list: &'v Value, field: &str) -> Vec<&'v Value> {
    list.as_array()
        .into_iter()
        .flatten()
        .map(|item| &item[field])
        .collect()
}

/// Whether statements are shown in full and in order. There may be tens of thousands: nothing is built for them.
fn list(shown: &Value, expected: &[&Statement]) -> Verdict {
    let shown = shown.as_array().map_or(&[][..], Vec::as_slice);
    if shown.len() != expected.len() {
        return Err(format!(
            "has {} statements, expected {}",
            shown.len(),
            expected.len()
        ));
    }
    let is = |shown: &Value, s: &Statement| {
        let number = |shown: &Value, number: i128| shown.as_i64().map(i128::from) == Some(number);
        let text = |shown: &Value, text: Option<&str>| shown.as_str() == text;
        text(&shown["from"], Some(&s.from))
            && text(&shown["to"], Some(&s.to))
            && number(&shown["epoch"], s.epoch.into())
            && number(&shown["energy"], s.energy)
            && number(&shown["co2eq"], s.co2)
            && shown["back"].as_bool().unwrap_or(false) == s.back
            && text(&shown["kind"], Some(s.kind))
            && text(&shown["label"], Some(&s.label))
            && text(&shown["meter"], s.meter.as_deref())
            && text(&shown["contractId"], s.contract.as_deref())
            && shown["value"].as_i64().map(i128::from) == s.value
    };
    let mut ids = BTreeSet::new();
    for (shown, s) in shown.iter().zip(expected) {
        if !is(shown, s) {
            return Err(format!("has {shown}, expected {s:?}"));
        }
        // What is late for two assets is listed for either.
        let of = shown["assetId"].as_str();
        if !shown["id"].as_str().is_some_and(|id| ids.insert((of, id))) {
            return Err(format!("has {shown}, whose id is missing or duplicated"));
        }
    }
    Ok(())
}
