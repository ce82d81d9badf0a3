//! Answers: API responses match the oracle's books.
//!
//! [`crate::oracle::comparison`] compares the ledgers entry by entry, and [`crate::consensus::agreement`]
//! compares nodes. This checks the read path: journals, balances, contracts and rules, from memory or from
//! the archive. Extra fields in a response are ignored.

mod figures;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use self::figures::{Flows, balance_sum, figure, peers, residual_co2, served_contract};
use crate::history::{History, Query};
use crate::oracle::book::Book;
use crate::oracle::digest;
use crate::oracle::model::{Contract, ROOT, Rule, Seal, Statement};
use crate::oracle::proof;

/// Returns the audit id of a seal version: the first 12 bytes of a digest of its asset, epoch and version.
pub(crate) fn audit_id(asset: &str, epoch: u64, version: usize) -> String {
    let name = format!("{asset}/{epoch}/{version}");
    digest::base64url(&digest::digest("audit-id", name.as_bytes())[..12])
}

/// Checks the responses of the final checks against the oracle's books after the whole log.
pub fn check(history: &History, book: &Book) -> Vec<String> {
    let books = Books::new(book);
    let mut violations = Vec::new();

    // The agreement checker ensures that all nodes return the same journals and contracts, so checking one
    // node is enough.
    if let Some((node, final_state)) = history.shown.iter().next() {
        for ((asset, epoch), journal) in &final_state.journals {
            if let Err(message) = books.journal(asset, *epoch, journal) {
                violations.push(format!(
                    "n{node} returns a wrong journal of {asset} in epoch {epoch}: {message}"
                ));
            }
        }
        if let Err(message) = books.contract_list(&Value::Null, &final_state.contracts) {
            violations.push(format!("n{node} returns wrong contracts: {message}"));
        }
    }

    for (node, final_state) in &history.shown {
        for query in &final_state.asked {
            if let Err(message) = books.answer(query) {
                let Query { action, params, .. } = query;
                violations.push(format!("n{node} answers {action} {params}: {message}"));
            }
        }
    }
    violations
}

/// Items by asset and epoch, in booking order.
type ByAsset<'a, T> = BTreeMap<&'a str, BTreeMap<u64, Vec<&'a T>>>;

/// The oracle's books, and an index to them.
struct Books<'a> {
    book: &'a Book,
    journals: ByAsset<'a, Statement>,
    versions: ByAsset<'a, Seal>,
}

/// The error describes the first difference from the expected response.
type Verdict = Result<(), String>;

/// The meaning of `energy` in an open balance. `Net` is outflow minus inflow. `Upstream` is the net inflow
/// from the upstream that sealing would give if no contract were served.
#[derive(Clone, Copy)]
enum Energy {
    Net,
    Upstream,
}

/// The statements that a balance must list. In a response with many balances, one with over 1,000 statements
/// lists none.
fn listed_statements<'s, T>(actual: &Value, statements: &'s [T]) -> &'s [T] {
    if actual["omitted"].is_null() {
        statements
    } else {
        &[]
    }
}

/// Checks that a balance omits its statements only if there are more than 1,000, and then reports their
/// number.
fn check_omitted<T>(actual: &Value, statements: &[T]) -> Verdict {
    match &actual["omitted"] {
        Value::Null => Ok(()),
        _ if statements.len() <= 1_000 => Err("a list of at most 1,000 statements is omitted".to_owned()),
        omitted => check_equal("omitted", omitted, &json!(statements.len())),
    }
}

fn check_equal(subject: &str, actual: &Value, expected: &Value) -> Verdict {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{subject} is {actual}, expected {expected}"))
}

/// Checks the error response for an asset that the log never mentions.
fn check_unknown_asset(actual: &Value) -> Verdict {
    check_equal("its code", &actual["error"]["code"], &json!("unknown_asset"))
}

fn check_fields<const N: usize>(actual: &Value, expected: [(&str, Value); N]) -> Verdict {
    expected
        .into_iter()
        .try_for_each(|(field, value)| check_equal(field, &actual[field], &value))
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

    /// How many statements of a journal its newest seal covers.
    fn watermark(&self, asset: &str, epoch: u64) -> usize {
        self.seals(asset, epoch).last().map_or(0, |seal| seal.watermark)
    }

    /// The current epoch, whose terms are returned if a request gives no epoch.
    fn now(&self) -> u64 {
        let (now, epoch_ms) = self.book.oracle.clock;
        now / epoch_ms.max(1)
    }

    fn rule(&self, asset: &str) -> Rule {
        self.book.oracle.rule(asset, self.now())
    }

    /// Checks the response to any query.
    fn answer(&self, query: &Query) -> Verdict {
        let Query { action, params, body } = query;
        match action.as_str() {
            "contract.list" => self.contract_list(params, items(body)),
            "balancing.late" if params["assetId"].is_null() => self.late(params, body),
            "balancing.assets" => self.newest_open(&params["q"], body),
            "asset.find" => self.asset_list(self.matching(&params["q"]), params, body),
            "asset.query" => self.asset_list(self.queried(&params["q"]), params, body),
            _ => self.answer_about_asset(query),
        }
    }

    /// Checks the response to a query that names one asset.
    fn answer_about_asset(&self, query: &Query) -> Verdict {
        let Query { action, params, body } = query;
        let asset = params["assetId"].as_str().unwrap_or_default();
        if !self.book.oracle.known(asset) {
            return check_unknown_asset(body);
        }

        let epoch = params["epoch"].as_u64().unwrap_or_default();
        let is_sealed = !self.seals(asset, epoch).is_empty();
        match action.as_str() {
            "balancing.balance" => self.balance(asset, epoch, body),
            "balancing.unsealedBalance" if is_sealed => {
                check_equal("its code", &body["error"]["code"], &json!("already_sealed"))
            }
            "balancing.unsealedBalance" => self.open(asset, epoch, Energy::Net, body),
            "balancing.sealedBalance" => self.all_versions(asset, epoch, items(body)),
            "balancing.isSealed" => check_equal("it", body, &json!(is_sealed)),
            "balancing.latestBalances" => self.latest(asset, params, body),
            "balancing.journal" => self.page(asset, epoch, params, body),
            "balancing.late" => self.late(params, body),
            "balancing.statements" if params["epoch"].is_null() => self.newest_statements(asset, body),
            "balancing.statements" => self.flagged_statements(asset, epoch, body),
            "balancing.proof" => self.newest_proof(asset, epoch, body),
            "balancing.peers" => {
                let expected = self.book.oracle.downstream(asset, self.now());
                check_equal("the list", &json!(ids(body, "assetId")), &json!(expected))
            }
            "balancing.getUpstream" => {
                let (from, to) = self.book.oracle.upstreams(asset, self.now());
                let draws = params["energy"].as_i64().unwrap_or(-1) < 0;
                check_equal("it", body, &json!(if draws { from } else { to }))
            }
            "meritorder.get" => self.contracts(self.book.oracle.merit_order(asset, self.now()), items(body)),
            "asset.get" => self.asset(asset, body),
            "audit.requestApproval" => self.approval_request(asset, epoch, body),
            other => Err(format!("the checker has no expectation for {other}")),
        }
    }

    /// Checks the list of a seal's versions, newest first.
    fn all_versions(&self, asset: &str, epoch: u64, actual: &[Value]) -> Verdict {
        let count = self.seals(asset, epoch).len();
        check_equal("how many", &json!(actual.len()), &json!(count))?;

        for (actual, version) in actual.iter().zip((0..count).rev()) {
            self.sealed(asset, epoch, version, actual)?;
        }
        Ok(())
    }

    /// Checks the response to a request for approval, which is about the seal's next version.
    fn approval_request(&self, asset: &str, epoch: u64, actual: &Value) -> Verdict {
        let (required, auditors) = self.book.oracle.audit.get(asset).cloned().unwrap_or_default();
        let version = self.seals(asset, epoch).len();

        check_equal("success", &actual["success"], &json!(required == 0))?;
        check_equal(
            "auditId",
            &actual["auditId"],
            &json!(audit_id(asset, epoch, version)),
        )?;
        let payload = [
            ("want", json!(required)),
            ("auditors", json!(auditors)),
            ("version", json!(version)),
        ];
        check_fields(&actual["payload"], payload)
    }

    fn journal(&self, asset: &str, epoch: u64, actual: &Value) -> Verdict {
        if !self.book.oracle.known(asset) {
            return check_unknown_asset(actual);
        }
        self.page(asset, epoch, &Value::Null, actual)
    }

    /// Checks a journal, or the requested page of it.
    fn page(&self, asset: &str, epoch: u64, params: &Value, actual: &Value) -> Verdict {
        let newest = self.seals(asset, epoch).last();
        check_equal(
            "the watermark",
            &actual["watermark"],
            &json!(newest.map_or(0, |seal| seal.watermark)),
        )?;
        check_equal(
            "the version",
            &actual["version"],
            &json!(newest.map(|seal| seal.version)),
        )?;

        let number = |name: &str| params[name].as_u64().and_then(|n| usize::try_from(n).ok());
        let all = self.statements(asset, epoch);
        let from = &all[number("offset").unwrap_or(0).min(all.len())..];
        let page = &from[..number("limit").unwrap_or(from.len()).min(from.len())];
        check_statements(&actual["statements"], page)
    }

    /// Checks statements in EAF's format, with the flags `sealed` and `isUpstream`.
    fn flagged_statements(&self, asset: &str, epoch: u64, actual: &Value) -> Verdict {
        let statements = self.statements(asset, epoch);
        check_statements(actual, statements)?;

        let watermark = self.watermark(asset, epoch);
        for (position, s) in statements.iter().enumerate() {
            check_fields(&actual[position], self.flags(asset, s, position < watermark))?;
        }
        Ok(())
    }

    fn flags(&self, asset: &str, s: &Statement, sealed: bool) -> [(&'static str, Value); 2] {
        let (from, to) = self.book.oracle.upstreams(asset, s.epoch);
        let other = if s.from == asset { &s.to } else { &s.from };
        [
            ("sealed", json!(sealed)),
            ("isUpstream", json!(*other == from || *other == to)),
        ]
    }

    /// Checks the late statements, which arrived after a seal and are in no seal yet. The request may filter
    /// by asset and by epoch. They are ordered by epoch, then by asset.
    fn late(&self, params: &Value, actual: &Value) -> Verdict {
        let is_requested = |asset: &str, epoch: u64| {
            params["assetId"].as_str().is_none_or(|wanted| wanted == asset)
                && params["epoch"].as_u64().is_none_or(|wanted| wanted == epoch)
        };
        let mut sealed_journals: Vec<(u64, &str)> = Vec::new();
        for (asset, epochs) in &self.versions {
            let requested = epochs.keys().filter(|epoch| is_requested(asset, **epoch));
            sealed_journals.extend(requested.map(|epoch| (*epoch, *asset)));
        }
        sealed_journals.sort_unstable();

        let late = sealed_journals.into_iter().flat_map(|(epoch, asset)| {
            let watermark = self.watermark(asset, epoch);
            let late = self.statements(asset, epoch).get(watermark..).unwrap_or_default();
            late.iter().map(move |statement| (asset, *statement))
        });
        let (assets, late): (Vec<&str>, Vec<&Statement>) = late.take(limit(params)).unzip();

        check_equal("whose", &json!(ids(actual, "assetId")), &json!(assets))?;
        check_statements(actual, &late)
    }

    /// Checks an asset's newest statements across all epochs, newest first.
    fn newest_statements(&self, asset: &str, actual: &Value) -> Verdict {
        const NEWEST: usize = 50;
        let epochs = self.journals.get(asset).into_iter().flatten();
        let newest = epochs.rev().flat_map(|(_, statements)| statements.iter().rev());
        let newest: Vec<&Statement> = newest.take(NEWEST).copied().collect();
        check_statements(actual, &newest)?;

        for (s, actual) in newest.into_iter().zip(items(actual)) {
            // Two statements can be equal in all fields, so they are told apart by their addresses.
            let sealed = &self.statements(asset, s.epoch)[..self.watermark(asset, s.epoch)];
            let is_sealed = sealed.iter().any(|sealed| std::ptr::eq(*sealed, s));
            check_fields(actual, self.flags(asset, s, is_sealed))?;
        }
        Ok(())
    }

    /// Returns the assets that `q` selects: by name, by `^` and a name prefix, or all of them if `q` is not a
    /// string.
    fn matching(&self, q: &Value) -> BTreeSet<&'a str> {
        let assets = self.book.oracle.assets.iter().map(String::as_str);
        let is_selected = |asset: &&str| match q.as_str() {
            None => true,
            Some(q) => q
                .strip_prefix('^')
                .map_or(*asset == q, |prefix| asset.starts_with(prefix)),
        };
        assets.chain([ROOT]).filter(is_selected).collect()
    }

    /// Returns the assets that match a query on one field: equal to a value or, with `$ne`, different from
    /// it.
    fn queried(&self, q: &Value) -> BTreeSet<&'a str> {
        let Some((path, value)) = q.as_object().and_then(|q| q.iter().next()) else {
            return BTreeSet::new();
        };
        let at = |asset: &str| match path.as_str() {
            "type" => json!(self.book.type_of(asset)),
            "balancerule.from" => json!(self.rule(asset).from),
            _ => json!(self.rule(asset).to),
        };
        let is_selected = |asset: &&str| match value.get("$ne") {
            Some(not) => at(asset) != *not,
            None => at(asset) == *value,
        };
        self.matching(&Value::Null)
            .into_iter()
            .filter(is_selected)
            .collect()
    }

    /// Checks a list of assets, which is ordered by name and respects the request's `type` and `limit`.
    fn asset_list(&self, candidates: BTreeSet<&'a str>, params: &Value, actual: &Value) -> Verdict {
        let of_type = |asset: &&str| {
            let wanted = params["type"].as_str();
            wanted.is_none() || self.book.type_of(asset) == wanted
        };
        let expected: Vec<&str> = candidates
            .into_iter()
            .filter(of_type)
            .take(limit(params))
            .collect();
        check_equal("the list", &json!(ids(actual, "assetId")), &json!(expected))?;

        let mut assets = expected.into_iter().zip(items(actual));
        assets.try_for_each(|(asset, actual)| self.asset(asset, actual))
    }

    /// Checks the newest unsealed statements, newest first. Only an asset's newest 50 epochs with such
    /// statements count, and for the root, which has no seals, only the newest one.
    fn newest_open(&self, q: &Value, actual: &Value) -> Verdict {
        const NEWEST: usize = 50;
        let mut candidates: Vec<&str> = self.matching(q).into_iter().collect();
        if q.is_null() {
            // Without a query, only the assets with the most recent bookings count.
            let last = |asset: &str| self.book.booked_last.get(asset);
            candidates.retain(|asset| last(asset).is_some());
            candidates.sort_by_key(|asset| Reverse(last(asset)));
        }
        candidates.truncate(NEWEST);

        // A statement is in two journals, and can equal another in all fields. Its address identifies it.
        let mut open: BTreeSet<*const Statement> = BTreeSet::new();
        for asset in candidates {
            let Some(epochs) = self.journals.get(asset) else {
                continue;
            };
            let unsealed = epochs
                .iter()
                .rev()
                .map(|(epoch, statements)| &statements[self.watermark(asset, *epoch)..]);
            let searched = unsealed.filter(|statements| !statements.is_empty());
            let searched = searched.take(if asset == ROOT { 1 } else { NEWEST });
            open.extend(searched.flatten().map(|s| std::ptr::from_ref(*s)));
        }

        let newest_first = self.book.oracle.statements.iter().rev();
        let newest = newest_first.filter(|s| open.contains(&std::ptr::from_ref(*s)));
        check_statements(actual, &newest.take(NEWEST).collect::<Vec<_>>())
    }

    /// Checks that a request without a version returns the proof of the newest one.
    fn newest_proof(&self, asset: &str, epoch: u64, actual: &Value) -> Verdict {
        let Some(newest) = self.book.versions(asset, epoch).last() else {
            return check_equal("its code", &actual["error"]["code"], &json!("not_sealed"));
        };
        match proof::seal_digest(&actual["seal"]) {
            Some(digest) if digest == *newest => Ok(()),
            _ => Err(format!(
                "the proof is for {}, but the newest seal is {}",
                actual["seal"],
                hex::encode(newest)
            )),
        }
    }

    /// Checks the balances of `n` consecutive epochs, newest first. They start at the newest epoch with a
    /// statement that precedes `before` or, without that parameter, is not in the future.
    fn latest(&self, asset: &str, params: &Value, actual: &Value) -> Verdict {
        let n = params["n"].as_u64().unwrap_or(1);
        let has_begun = |epoch: &u64| self.book.time(*epoch) <= self.book.now;
        let is_selected = |epoch: &u64| match params["before"].as_u64() {
            Some(before) => *epoch < before,
            None => has_begun(epoch),
        };
        let mut epochs = self.journals.get(asset).into_iter().flat_map(BTreeMap::keys);
        let first = epochs.rfind(|epoch| is_selected(epoch));
        let newest: Vec<u64> = first
            .into_iter()
            .flat_map(|first| (0..n).map_while(|back| first.checked_sub(back)))
            .collect();
        check_equal("the epochs", &json!(ids(actual, "epoch")), &json!(newest))?;

        for (actual, epoch) in items(actual).iter().zip(newest) {
            check_equal("the time", &actual["time"], &json!(self.book.time(epoch)))?;
            self.balance(asset, epoch, actual)?;
        }
        Ok(())
    }

    /// Checks a balance: the newest sealed version, or the open balance if there is no seal.
    fn balance(&self, asset: &str, epoch: u64, actual: &Value) -> Verdict {
        match self.seals(asset, epoch).len().checked_sub(1) {
            Some(newest) => self.sealed(asset, epoch, newest, actual),
            None => self.open(asset, epoch, Energy::Upstream, actual),
        }
    }

    /// Checks the balance of a journal that has no seal.
    fn open(&self, asset: &str, epoch: u64, meaning: Energy, actual: &Value) -> Verdict {
        let statements = self.statements(asset, epoch);
        let (upstream_from, upstream_to) = self.book.oracle.upstreams(asset, epoch);
        let flows = Flows::of(asset, statements, &upstream_from, &upstream_to);

        let net_outflow = flows.outward.energy - flows.inward.energy;
        let co2 = flows.outward.co2 - flows.inward.co2;
        let residual = net_outflow + flows.upstream.energy;
        let energy = match meaning {
            Energy::Net => net_outflow,
            Energy::Upstream => flows.upstream.energy + residual,
        };

        // The sign of the residual that sealing would book selects the upstream. If it is zero, the sign of
        // the upstream flow does.
        let draws = residual > 0 || (residual == 0 && flows.upstream.energy > 0);
        let (upstream, from, to) = if draws {
            (&upstream_from, upstream_from.as_str(), asset)
        } else {
            (&upstream_to, asset, upstream_to.as_str())
        };

        check_fields(
            actual,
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
                        "from": from, "to": to, "epoch": epoch, "energy": figure(residual), "co2eq": figure(co2 + flows.upstream.co2),
                    }),
                ),
                ("peers", peers(asset, listed_statements(actual, statements))),
            ],
        )?;
        flows.check(actual)?;
        check_omitted(actual, statements)?;
        check_statements(&actual["transactions"], listed_statements(actual, statements))
    }

    /// Checks the balance of one version of a seal.
    fn sealed(&self, asset: &str, epoch: u64, version: usize, actual: &Value) -> Verdict {
        let digests = self.book.versions(asset, epoch);
        let Some((seal, digest)) = self.seals(asset, epoch).get(version).zip(digests.get(version)) else {
            return Err(format!("there is no version {version}"));
        };

        // The statements that sealing itself booked are the last ones before the watermark.
        let all = self.statements(asset, epoch);
        let statements = &all[..seal.watermark.min(all.len())];
        let (before, closing) = statements.split_at(seal.watermark - seal.booked);
        let flows = Flows::of(asset, statements, &seal.upstream_from, &seal.upstream_to);
        let before_closing = Flows::of(asset, before, &seal.upstream_from, &seal.upstream_to);

        let upstream = if flows.upstream.energy > 0 {
            &seal.upstream_from
        } else {
            &seal.upstream_to
        };
        let co2 = residual_co2(asset, closing);
        let (from, to) = match seal.residual {
            ..0 => (&seal.upstream_from, &seal.asset),
            _ => (&seal.asset, &seal.upstream_to),
        };
        let contracts = seal.contracts.iter().map(served_contract);
        let previous = version
            .checked_sub(1)
            .map_or_else(|| hex::encode([0; 32]), |v| hex::encode(digests[v]));

        check_fields(
            actual,
            [
                ("assetId", json!(asset)),
                ("epoch", json!(epoch)),
                ("version", json!(version)),
                ("digest", json!(hex::encode(digest))),
                ("auditId", json!(audit_id(asset, epoch, version))),
                ("previous", json!(previous)),
                ("watermark", json!(seal.watermark)),
                ("residual", figure(seal.residual)),
                ("position", figure(seal.position)),
                ("standing", json!(seal.standing.map(figure))),
                ("contracts", contracts.collect()),
                ("energy", figure(flows.upstream.energy)),
                ("co2eq", figure(flows.upstream.co2)),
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
                ("peers", peers(asset, listed_statements(actual, statements))),
            ],
        )?;
        flows.check(actual)?;
        check_omitted(actual, statements)?;
        check_statements(&actual["transactions"], listed_statements(actual, statements))?;

        let block = actual["block"]
            .as_u64()
            .and_then(|index| self.book.blocks.get(&index));
        match block {
            Some(block) if block.seals.contains(digest) => Ok(()),
            _ => Err(format!("it is not in the block {}", actual["block"])),
        }
    }

    /// Checks a filtered list of contracts, which is ordered by id.
    fn contract_list(&self, params: &Value, actual: &[Value]) -> Verdict {
        let matches = |name: &str, value: &str| params[name].as_str().is_none_or(|wanted| wanted == value);
        let listed = self.book.oracle.contracts.values().filter(|contract| {
            matches("assetId", &contract.terms.asset)
                && matches("partnerId", &contract.terms.partner)
                && matches("status", contract.status(self.now()))
        });
        self.contracts(listed.take(limit(params)).collect(), actual)
    }

    fn contracts(&self, expected: Vec<&Contract>, actual: &[Value]) -> Verdict {
        let ids: Vec<&Value> = actual.iter().map(|contract| &contract["contractId"]).collect();
        let wanted: Vec<&String> = expected.iter().map(|contract| &contract.terms.id).collect();
        check_equal("the list", &json!(ids), &json!(wanted))?;

        for (contract, actual) in expected.into_iter().zip(actual) {
            let terms = &contract.terms;
            let version = contract.terms_in(self.now());
            check_fields(
                actual,
                [
                    ("contractId", json!(terms.id)),
                    ("assetId", json!(terms.asset)),
                    ("partnerId", json!(terms.partner)),
                    ("direction", json!(terms.direction)),
                    ("delivery", json!(terms.delivery.word())),
                    ("status", json!(contract.status(self.now()))),
                    ("priority", json!(contract.priority.at(self.now()))),
                    ("energy", json!(version.energy)),
                    ("load_min", json!(terms.load_min)),
                    ("load_max", json!(terms.load_max)),
                    ("energy_total", json!(terms.energy_total)),
                    ("valid_from", json!(terms.valid_from)),
                    ("valid_until", json!(terms.valid_until)),
                    ("price", json!(version.price)),
                    (
                        "versionId",
                        json!((version.id != terms.id).then_some(&version.id)),
                    ),
                    ("share", json!(terms.share.map(|share| share as f64 / 1e6))),
                    ("age", json!(contract.age)),
                    ("balanced", figure(self.book.oracle.balanced(&terms.id))),
                ],
            )
            .map_err(|message| format!("contract {}: {message}", terms.id))?;
        }
        Ok(())
    }

    fn asset(&self, asset: &str, actual: &Value) -> Verdict {
        let rule = self.rule(asset);
        let sides = [("from", rule.from), ("to", rule.to)];
        let rule: serde_json::Map<String, Value> = sides
            .into_iter()
            .filter_map(|(side, upstream)| Some((side.to_owned(), upstream?.into())))
            .collect();
        check_fields(
            actual,
            [
                ("assetId", json!(asset)),
                ("type", json!(self.book.type_of(asset))),
                ("balancerule", rule.into()),
            ],
        )?;

        self.book.metadata(asset).try_for_each(|(name, text)| {
            let value = serde_json::from_str(text).unwrap_or_else(|_| text.into());
            check_equal(name, &actual[name], &value)
        })
    }
}

/// The maximum number of items in the response.
fn limit(params: &Value) -> usize {
    let limit = params["limit"].as_u64().and_then(|n| usize::try_from(n).ok());
    limit.unwrap_or(1_000)
}

/// The items of a JSON array. Any other value has none.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// One field of each item of a list.
fn ids<'v>(list: &'v Value, field: &str) -> Vec<&'v Value> {
    items(list).iter().map(|item| &item[field]).collect()
}

/// Checks that statements are returned in full and in order. There may be tens of thousands, so no expected
/// JSON is built.
fn check_statements(actual: &Value, expected: &[&Statement]) -> Verdict {
    let actual = items(actual);
    if actual.len() != expected.len() {
        return Err(format!(
            "has {} statements, expected {}",
            actual.len(),
            expected.len()
        ));
    }

    let mut ids = BTreeSet::new();
    for (actual, s) in actual.iter().zip(expected) {
        if !is_statement(actual, s) {
            return Err(format!("has {actual}, expected {s}"));
        }
        // A statement that is late for two assets is listed once for each.
        let asset = actual["assetId"].as_str();
        let is_new = match actual["id"].as_str() {
            Some(id) => ids.insert((asset, id)),
            None => false,
        };
        if !is_new {
            return Err(format!("has {actual}, whose id is missing or duplicated"));
        }
    }
    Ok(())
}

/// Whether a statement in a response has the fields of `s`. Its id is not compared.
pub(crate) fn is_statement(actual: &Value, s: &Statement) -> bool {
    let number = |actual: &Value, number: i128| actual.as_i64().map(i128::from) == Some(number);
    let text = |actual: &Value, text: Option<&str>| actual.as_str() == text;
    text(&actual["from"], Some(&s.from))
        && text(&actual["to"], Some(&s.to))
        && number(&actual["epoch"], s.epoch.into())
        && number(&actual["energy"], s.energy)
        && number(&actual["co2eq"], s.co2)
        && actual["back"].as_bool().unwrap_or(false) == s.back
        && text(&actual["kind"], Some(s.kind))
        && text(&actual["label"], Some(&s.label))
        && text(&actual["meter"], s.meter.as_deref())
        && text(&actual["contractId"], s.contract.as_deref())
        && actual["value"].as_i64().map(i128::from) == s.value
}
