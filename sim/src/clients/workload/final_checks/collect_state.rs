//! Reads the final state from every node, for the checkers to compare with the log.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{LATE_VALUES, REQUEST_TIMEOUT};
use crate::clients::workload::client::Client;
use crate::clients::workload::http::{items, outcome_of};
use crate::clients::workload::{FIRST_EPOCH, LATE_EPOCHS, ROOT};
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Query, Shown};

/// An asset and an epoch.
type JournalId = (String, u64);
/// An asset, an epoch and a version.
type SealId = (String, u64, u64);

/// One node's part of the epochs or assets. Asking every node about all of them would take most of the run.
#[derive(Clone, Copy)]
struct Share {
    position: u64,
    nodes: u64,
}

impl Share {
    fn contains(self, number: u64) -> bool {
        number % self.nodes == self.position
    }
}

/// The parameters of the requests to each route.
#[derive(Default)]
struct Queries(BTreeMap<&'static str, Vec<Value>>);

impl Queries {
    fn add(&mut self, action: &'static str, params: Value) {
        self.0.entry(action).or_default().push(params);
    }
}

impl Client {
    /// Records the responses of every healthy node in the history.
    pub(in crate::clients::workload) async fn collect_state(&mut self) -> Result<(), String> {
        let has_orders = !self.services.lock().orders.is_empty();
        let healthy = self.healthy_nodes();
        if !has_orders || healthy.is_empty() {
            return self.read_state().await;
        }

        // If the ledger's time lags, a gate can pass during the reads, and its clearing adds a block.
        loop {
            let before = self.blocks(healthy[0]).await?.len();
            self.await_certificates().await;
            self.read_state().await?;
            if self.blocks(healthy[0]).await?.len() == before {
                return Ok(());
            }
        }
    }

    async fn read_state(&mut self) -> Result<(), String> {
        let mut sealed = BTreeSet::new();
        for seal in &self.history.lock().seals {
            sealed.insert((seal.asset.clone(), seal.epoch, seal.version));
        }
        let journals = self.journals_to_read(&sealed).await?;

        for node in self.healthy_nodes() {
            let mut shown = self.read_overview(node).await?;

            // The node has just proved that it is up to date, so the remaining reads are local and need no
            // heartbeat round each.
            let params = |(asset, epoch): &JournalId| json!({"assetId": asset, "epoch": epoch});
            let bodies = journals.iter().map(params).collect();
            let answers = self.call_many(node, "balancing.journal", bodies).await?;
            shown.journals.extend(journals.iter().cloned().zip(answers));

            let share = self.share_of(node);
            self.read_proofs(node, &sealed, share, &mut shown).await?;

            let mut queries = Queries::default();
            self.draw_journal_queries(&journals, share, &mut queries);
            self.draw_searches(&mut queries);
            self.draw_asset_queries(share, &mut queries);
            self.draw_corrected_balances(&sealed, &mut queries);
            shown.asked = self.send_queries(node, queries).await?;

            let seals = shown.asked.iter().flat_map(|query| items(&query.body));
            if let Some(token) = seals.rev().find_map(|seal| seal["seal"].as_str()) {
                self.check_token(node, token).await?;
            }
            self.history.lock().shown.insert(node, shown);
        }
        Ok(())
    }

    /// Reads a node's status, blocks, contracts and metrics.
    async fn read_overview(&mut self, node: u64) -> Result<Shown, String> {
        let mut shown = Shown {
            status: self.query(node, "cluster.status", &json!({})).await?.body,
            blocks: self.blocks(node).await?,
            ..Shown::default()
        };
        if let Value::Array(all) = self.query(node, "contract.list", &json!({})).await?.body {
            shown.contracts = all;
        }

        // Scrape twice, as a monitoring system scrapes repeatedly.
        for _ in 0..2 {
            let metrics = self.http.metrics(node, REQUEST_TIMEOUT).await;
            shown.metrics = metrics.map_err(|error| format!("n{node} returned no metrics: {error}"))?;
        }
        Ok(shown)
    }

    fn share_of(&self, node: u64) -> Share {
        let healthy = self.healthy_nodes();
        Share {
            position: healthy.iter().position(|other| *other == node).unwrap_or(0) as u64,
            nodes: healthy.len() as u64,
        }
    }

    /// Adds the proofs of the seals in the node's share of the epochs to `shown`.
    async fn read_proofs(
        &mut self,
        node: u64,
        sealed: &BTreeSet<SealId>,
        share: Share,
        shown: &mut Shown,
    ) -> Result<(), String> {
        let in_share = sealed.iter().filter(|(_, epoch, _)| share.contains(*epoch));
        let params =
            |(asset, epoch, version): &SealId| json!({"assetId": asset, "epoch": epoch, "version": version});
        let bodies = in_share.clone().map(params).collect();
        let answers = self.call_many(node, "balancing.proof", bodies).await?;
        shown.proofs.extend(in_share.cloned().zip(answers));

        // The proof of an uncertified block has the signatures so far, and proves nothing yet.
        if self.lacks_certificates {
            let certified = shown.blocks.iter().rfind(|block| block["certified"] == true);
            let certified = certified.and_then(|block| block["index"].as_u64());
            shown
                .proofs
                .retain(|_, proof| proof["header"]["index"].as_u64() <= certified);
        }
        Ok(())
    }

    /// Every journal that may have statements.
    async fn journals_to_read(&mut self, sealed: &BTreeSet<SealId>) -> Result<BTreeSet<JournalId>, String> {
        // Start with every meter that has a reported value and everything that was sealed.
        let mut journals = BTreeSet::new();
        let mut epochs: BTreeSet<u64> = (FIRST_EPOCH - 2 * LATE_EPOCHS..=self.epoch()).collect();
        for operation in &self.history.lock().operations {
            journals.extend(operation.settles.iter().map(|s| (s.meter.clone(), s.epoch)));
            epochs.extend(operation.body["epoch"].as_u64());
        }
        journals.extend(sealed.iter().map(|(asset, epoch, _)| (asset.clone(), *epoch)));
        epochs.extend(journals.iter().map(|(_, epoch)| *epoch));

        // With automatic sealing, the nodes also seal epochs that no client named.
        let listed = self.listed_epochs().await?;
        if self.load.seals_after.is_some() {
            epochs.extend(&listed);
        }

        // A firm contract delivers in any epoch that is sealed, whether its parties reported anything or not.
        let mut assets: BTreeSet<&str> = self.community.assets.iter().map(String::as_str).collect();
        for contract in &self.community.contracts {
            assets.extend(contract["assetId"].as_str());
            assets.extend(contract["partnerId"].as_str());
        }
        for epoch in epochs {
            journals.extend(assets.iter().map(|asset| ((*asset).to_owned(), epoch)));
        }

        // A node finds a corrupt archive file only when it reads the file's epoch, and the services have epochs
        // of their own. An epoch with nothing but orders isn't listed.
        let services = self.services.lock();
        let ordered = services.orders.iter().map(|request| request.placed.epoch);
        for epoch in listed.into_iter().chain(ordered) {
            journals.extend(self.community.assets.first().map(|asset| (asset.clone(), epoch)));
        }
        Ok(journals)
    }

    /// Every epoch in which the ledger has statements, whichever client booked them.
    async fn listed_epochs(&mut self) -> Result<BTreeSet<u64>, String> {
        const PAGE: usize = 1_000;

        let mut epochs = BTreeSet::new();
        let Some(&node) = self.healthy_nodes().first() else {
            return Ok(epochs);
        };

        let mut params = json!({"limit": PAGE});
        loop {
            let answer = self.query(node, "balancing.epochs", &params).await?.body;
            let page = items(&answer);
            epochs.extend(page.iter().filter_map(|entry| entry["epoch"].as_u64()));
            if page.len() < PAGE {
                return Ok(epochs);
            }
            params["before"] = json!(epochs.first());
        }
    }

    /// Adds one random query each for the root and for a sample of the journals in the share.
    fn draw_journal_queries(&mut self, journals: &BTreeSet<JournalId>, share: Share, queries: &mut Queries) {
        const EPOCH_ROUTES: [&str; 9] = [
            "balancing.journal",
            "balancing.late",
            "balancing.balance",
            "balancing.sealedBalance",
            "balancing.unsealedBalance",
            "balancing.isSealed",
            "balancing.statements",
            "audit.requestApproval",
            "balancing.proof",
        ];

        let root = (ROOT.to_owned(), FIRST_EPOCH + 1);
        let in_share = journals.iter().filter(|(_, epoch)| share.contains(*epoch));
        for (asset, epoch) in in_share.chain([&root]) {
            if asset == ROOT || self.rng.chance(PerMillion::percent(20)) {
                let action = *self.rng.pick(&EPOCH_ROUTES);
                let mut body = json!({"assetId": asset, "epoch": epoch});
                if action == "balancing.journal" {
                    body["offset"] = json!(self.rng.below(4));
                    body["limit"] = json!(self.rng.within(1..=4));
                }
                queries.add(action, body);
            }
        }
    }

    /// Adds the queries that list or search the whole ledger.
    fn draw_searches(&mut self, queries: &mut Queries) {
        let limit = self.rng.within(1..=LATE_VALUES);
        for query in [
            json!({}),
            json!({"limit": limit}),
            json!({"epoch": FIRST_EPOCH + 1}),
        ] {
            queries.add("balancing.late", query);
        }

        for action in ["balancing.assets", "asset.find"] {
            let asset = self.rng.pick(&self.community.assets);
            let prefix = format!("^{}", &asset[..*self.rng.pick(&[1, 4])]);
            for query in [json!({}), json!({"q": asset}), json!({"q": prefix})] {
                queries.add(action, query);
            }
        }

        // A search by name must apply the type filter too.
        let asset = self.rng.pick(&self.community.assets);
        for kind in ["meter", "balance"] {
            queries.add("asset.find", json!({"q": asset, "type": kind}));
        }

        let limit = self.rng.within(1..=4);
        let no_meter = json!({"type": {"$ne": "meter"}});
        queries.add("asset.find", json!({"type": "meter", "limit": limit}));
        queries.add("asset.query", json!({"q": {"balancerule.to": "east"}}));
        queries.add("asset.query", json!({"q": no_meter, "limit": limit}));
        queries.add("contract.list", json!({"limit": limit}));
    }

    /// Adds every kind of query for each asset in the share.
    fn draw_asset_queries(&mut self, share: Share, queries: &mut Queries) {
        let numbered = (0..).zip(&self.community.assets);
        for (_, asset) in numbered.filter(|(number, _)| share.contains(*number)) {
            for action in [
                "asset.get",
                "meritorder.get",
                "balancing.peers",
                "balancing.getUpstream",
                "balancing.statements",
                "balancing.late",
                "contract.list",
            ] {
                queries.add(action, json!({"assetId": asset}));
            }
            queries.add("balancing.getUpstream", json!({"assetId": asset, "energy": 5}));
            queries.add("balancing.getUpstream", json!({"assetId": asset, "energy": 0}));

            let mut latest = json!({"assetId": asset, "n": 3});
            queries.add("balancing.latestBalances", latest.clone());
            latest["before"] = json!(FIRST_EPOCH + self.rng.below(8));
            queries.add("balancing.latestBalances", latest);

            queries.add("contract.list", json!({"partnerId": asset, "status": "active"}));
            queries.add("contract.list", json!({"assetId": asset, "status": "suspended"}));
            queries.add("contract.list", json!({"assetId": asset, "limit": 1}));
        }
    }

    /// Adds queries for a sample of the corrected seals. A node that joined later or was down has a token for
    /// the newest version, but none for versions that came in a snapshot.
    fn draw_corrected_balances(&mut self, sealed: &BTreeSet<SealId>, queries: &mut Queries) {
        for (asset, epoch, version) in sealed {
            if *version == 1 && self.rng.chance(PerMillion::percent(25)) {
                let params = json!({"assetId": asset, "epoch": epoch});
                queries.add("balancing.sealedBalance", params);
            }
        }
    }

    async fn send_queries(&mut self, node: u64, queries: Queries) -> Result<Vec<Query>, String> {
        let mut answered = Vec::new();
        for (action, bodies) in queries.0 {
            let answers = self.call_many(node, action, bodies.clone()).await?;
            for (params, body) in bodies.into_iter().zip(answers) {
                let action = action.to_owned();
                answered.push(Query { action, params, body });
            }
        }
        Ok(answered)
    }

    /// Sends many local reads to a healthy node, a few at a time. They are sorted by epoch, because loading
    /// one archived epoch may evict another.
    async fn call_many(&mut self, node: u64, action: &str, bodies: Vec<Value>) -> Result<Vec<Value>, String> {
        let action = &format!("{action}?consistency=local");
        let mut order: Vec<usize> = (0..bodies.len()).collect();
        order.sort_by_key(|position| bodies[*position]["epoch"].as_u64());

        let mut responses = vec![Value::Null; bodies.len()];
        for positions in order.chunks(self.pool.len()) {
            let calls = self.pool.iter_mut().zip(positions);
            let calls = calls
                .map(|(http, position)| http.call(node, action, None, &bodies[*position], REQUEST_TIMEOUT));
            let answers = futures::future::join_all(calls).await;

            for (answer, position) in answers.into_iter().zip(positions) {
                let answer = match answer {
                    Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                        self.check_response(action, node, &answer);
                        answer
                    }
                    _ => self.query(node, action, &bodies[*position]).await?,
                };
                responses[*position] = answer.body;
            }
        }
        Ok(responses)
    }

    /// Checks that any node verifies a seal token signed by `signer`, and rejects an altered one.
    async fn check_token(&mut self, signer: u64, token: &str) -> Result<(), String> {
        const ACTION: &str = "balancing.decodeSeal";
        let Some((signed, signature)) = token.rsplit_once('.') else {
            return Err(format!("the token {token} of n{signer} is not a JWT"));
        };
        let first = if signature.starts_with('A') { 'B' } else { 'A' };
        let changed = format!("{signed}.{first}{}", signature.get(1..).unwrap_or_default());

        for (token, is_valid) in [(token, true), (&*changed, false)] {
            let node = self.any_healthy_node();
            let decoded = self.query(node, ACTION, &json!({"seal": token})).await?.body;
            let expected_signer = if is_valid { json!(signer) } else { Value::Null };
            if decoded["node"] != expected_signer || decoded["verified"] != is_valid {
                return Err(format!(
                    "n{node} misjudged the token {token}, originally signed by n{signer}: {decoded}"
                ));
            }
        }
        self.count("tokens read by another node");
        Ok(())
    }
}
