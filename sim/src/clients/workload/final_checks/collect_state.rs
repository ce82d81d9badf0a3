//! Reads the final state from every node, for the checkers to compare with the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use super::{LATE_VALUES, REQUEST_TIMEOUT};
use crate::clients::workload::client::{Client, outcome_of};
use crate::clients::workload::{FIRST_EPOCH, LATE_EPOCHS, ROOT};
use crate::support::rng::PerMillion;
use checkers::history::{Outcome, Query, Shown};

impl Client {
    /// Records the responses of every healthy node in the history.
    pub(in crate::clients::workload) async fn collect_state(&mut self) -> Result<(), String> {
        let has_orders = !self.services.lock().orders.is_empty();
        let Some(node) = self.healthy_nodes().first().copied().filter(|_| has_orders) else {
            return self.read_state().await;
        };
        // If the ledger's time lags, a gate can pass during the reads, and its clearing adds a block.
        loop {
            let before = self.blocks(node).await?.len();
            self.await_certificates().await;
            self.read_state().await?;
            if self.blocks(node).await?.len() == before {
                return Ok(());
            }
        }
    }

    async fn read_state(&mut self) -> Result<(), String> {
        let sealed: BTreeSet<(String, u64, u64)> = self
            .history
            .lock()
            .seals
            .iter()
            .map(|seal| (seal.asset.clone(), seal.epoch, seal.version))
            .collect();
        let journals = self.journals_to_read(&sealed).await?;
        let healthy = self.healthy_nodes();
        for node in healthy {
            let mut shown = Shown {
                status: self
                    .call_with_retry(node, "cluster.status", &json!({}), None)
                    .await?
                    .body,
                blocks: self.blocks(node).await?,
                ..Shown::default()
            };
            if let Value::Array(all) = self
                .call_with_retry(node, "contract.list", &json!({}), None)
                .await?
                .body
            {
                shown.contracts = all;
            }
            // Scrape twice, as a monitoring system scrapes repeatedly.
            for _ in 0..2 {
                let metrics = self.http.metrics(node, REQUEST_TIMEOUT).await;
                shown.metrics = metrics.map_err(|error| format!("n{node} returned no metrics: {error}"))?;
            }
            // The node has just proved that it is up to date, so the remaining reads are local and need no
            // heartbeat round each.
            let bodies = journals
                .iter()
                .map(|(asset, epoch)| json!({"assetId": asset, "epoch": epoch}));
            let answers = self
                .call_many(node, "balancing.journal?consistency=local", bodies.collect())
                .await?;
            shown.journals.extend(journals.iter().cloned().zip(answers));
            // Each node is asked for only a share of the proofs, because all of them would take most of the
            // run.
            let healthy = self.healthy_nodes();
            let position = healthy.iter().position(|other| *other == node).unwrap_or(0) as u64;
            let nodes = healthy.len() as u64;
            let in_share = || sealed.iter().filter(|(_, epoch, _)| epoch % nodes == position);
            let bodies = in_share()
                .map(|(asset, epoch, version)| json!({"assetId": asset, "epoch": epoch, "version": version}));
            let answers = self
                .call_many(node, "balancing.proof?consistency=local", bodies.collect())
                .await?;
            shown.proofs.extend(in_share().cloned().zip(answers));
            if self.lacks_certificates {
                // The proof of an uncertified block has the signatures so far, and proves nothing yet.
                let certified = shown.blocks.iter().rfind(|block| block["certified"] == true);
                let certified = certified.and_then(|block| block["index"].as_u64());
                shown
                    .proofs
                    .retain(|_, proof| proof["header"]["index"].as_u64() <= certified);
            }
            let is_in_share = |n: u64| n % nodes == position;
            let mut bodies_by_route = self.other_queries(&journals, is_in_share);
            // A node that joined later or was down has a token for the newest version, but none for versions
            // that came in a snapshot.
            let corrected = sealed.iter().filter(|(_, _, version)| *version == 1);
            let sample = corrected.filter(|_| self.rng.chance(PerMillion::percent(25)));
            let sample = sample.map(|(asset, epoch, _)| json!({"assetId": asset, "epoch": epoch}));
            bodies_by_route
                .entry("balancing.sealedBalance")
                .or_default()
                .extend(sample);
            for (action, bodies) in bodies_by_route {
                let local = format!("{action}?consistency=local");
                let answers = self.call_many(node, &local, bodies.clone()).await?;
                let exchanges = bodies.into_iter().zip(answers);
                shown.asked.extend(exchanges.map(|(params, body)| Query {
                    action: action.to_owned(),
                    params,
                    body,
                }));
            }
            let seals = shown
                .asked
                .iter()
                .flat_map(|query| query.body.as_array().into_iter().flatten());
            let mut tokens = seals.filter_map(|seal| seal["seal"].as_str());
            if let Some(token) = tokens.next_back().map(str::to_owned) {
                self.check_token(node, &token).await?;
            }
            self.history.lock().shown.insert(node, shown);
        }
        Ok(())
    }

    /// The asset and epoch of every journal that may have statements. `sealed` has the asset, epoch and
    /// version of each known seal.
    async fn journals_to_read(
        &mut self,
        sealed: &BTreeSet<(String, u64, u64)>,
    ) -> Result<BTreeSet<(String, u64)>, String> {
        let community = Arc::clone(&self.community);
        // Start with every meter that has a reported value and everything that was sealed.
        let mut journals: BTreeSet<(String, u64)> = BTreeSet::new();
        let mut epochs: BTreeSet<u64> = (FIRST_EPOCH - 2 * LATE_EPOCHS..=self.epoch()).collect();
        for operation in &self.history.lock().operations {
            journals.extend(operation.settles.iter().map(|s| (s.meter.clone(), s.epoch)));
            epochs.extend(operation.body["epoch"].as_u64());
        }
        journals.extend(sealed.iter().map(|(asset, epoch, _)| (asset.clone(), *epoch)));
        epochs.extend(journals.iter().map(|(_, epoch)| *epoch));
        // With automatic sealing, the nodes also seal epochs that no client named.
        if self.load.seals_after.is_some() {
            let node = self.healthy_nodes()[0];
            let all = json!({"limit": 1_000});
            let listed = self
                .call_with_retry(node, "balancing.epochs", &all, None)
                .await?
                .body;
            let listed = listed.as_array().into_iter().flatten();
            epochs.extend(listed.filter_map(|entry| entry["epoch"].as_u64()));
        }
        // A firm contract delivers in any epoch that is sealed, whether its parties reported anything or not.
        let parties = community.contracts.iter().flat_map(|contract| {
            let names = ["assetId", "partnerId"];
            names.into_iter().filter_map(|name| contract[name].as_str())
        });
        let all_assets: BTreeSet<&str> = community
            .assets
            .iter()
            .map(String::as_str)
            .chain(parties)
            .collect();
        for epoch in epochs {
            journals.extend(all_assets.iter().map(|asset| ((*asset).to_owned(), epoch)));
        }
        // A node finds a corrupt archive file when it reads its epoch, and the trader has epochs of its own.
        for request in &self.services.lock().orders {
            journals.insert((community.assets[0].clone(), request.placed.epoch));
        }
        Ok(journals)
    }

    /// The other queries for a node: one random query for a sample of the journals, and every kind of query
    /// for each asset in its share.
    fn other_queries(
        &mut self,
        journals: &BTreeSet<(String, u64)>,
        is_in_share: impl Fn(u64) -> bool,
    ) -> BTreeMap<&'static str, Vec<Value>> {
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
        let mut queries: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        let root = (ROOT.to_owned(), FIRST_EPOCH + 1);
        let in_share = journals
            .iter()
            .filter(|(_, epoch)| is_in_share(*epoch))
            .chain([&root]);
        for (asset, epoch) in in_share {
            if asset == ROOT || self.rng.chance(PerMillion::percent(20)) {
                let action = *self.rng.pick(&EPOCH_ROUTES);
                let mut body = json!({"assetId": asset, "epoch": epoch});
                if action == "balancing.journal" {
                    body["offset"] = json!(self.rng.below(4));
                    body["limit"] = json!(self.rng.within(1..=4));
                }
                queries.entry(action).or_default().push(body);
            }
        }
        let late = [
            json!({}),
            json!({"limit": self.rng.within(1..=LATE_VALUES)}),
            json!({"epoch": FIRST_EPOCH + 1}),
        ];
        queries.entry("balancing.late").or_default().extend(late);
        for action in ["balancing.assets", "asset.find"] {
            let asset = self.rng.pick(&self.community.assets);
            let prefix = format!("^{}", &asset[..*self.rng.pick(&[1, 4])]);
            let searches = [json!({}), json!({"q": asset}), json!({"q": prefix})];
            queries.entry(action).or_default().extend(searches);
        }
        let one = self.rng.pick(&self.community.assets);
        for kind in ["meter", "balance"] {
            // A search by name must apply the type filter too.
            let query = json!({"q": one, "type": kind});
            queries.entry("asset.find").or_default().push(query);
        }
        let limit = self.rng.within(1..=4);
        for (action, query) in [
            ("asset.find", json!({"type": "meter", "limit": limit})),
            ("asset.query", json!({"q": {"balancerule.to": "east"}})),
            (
                "asset.query",
                json!({"q": {"type": {"$ne": "meter"}}, "limit": limit}),
            ),
            ("contract.list", json!({"limit": limit})),
        ] {
            queries.entry(action).or_default().push(query);
        }
        let assets = (0..).zip(&self.community.assets).filter(|(n, _)| is_in_share(*n));
        for (_, asset) in assets {
            let mut ask = |action, body| queries.entry(action).or_default().push(body);
            for action in ["asset.get", "meritorder.get", "balancing.peers"] {
                ask(action, json!({"assetId": asset}));
            }
            ask("balancing.getUpstream", json!({"assetId": asset}));
            ask("balancing.getUpstream", json!({"assetId": asset, "energy": 5}));
            ask("balancing.getUpstream", json!({"assetId": asset, "energy": 0}));
            ask("balancing.latestBalances", json!({"assetId": asset, "n": 3}));
            let before = FIRST_EPOCH + self.rng.below(8);
            ask(
                "balancing.latestBalances",
                json!({"assetId": asset, "n": 3, "before": before}),
            );
            ask("balancing.statements", json!({"assetId": asset}));
            ask("balancing.late", json!({"assetId": asset}));
            ask("contract.list", json!({"assetId": asset}));
            ask("contract.list", json!({"partnerId": asset, "status": "active"}));
            ask("contract.list", json!({"assetId": asset, "status": "suspended"}));
            ask("contract.list", json!({"assetId": asset, "limit": 1}));
        }
        queries
    }

    /// Sends many requests to a healthy node, a few at a time. They are sorted by epoch, because loading one
    /// archived epoch may evict another.
    async fn call_many(&mut self, node: u64, action: &str, bodies: Vec<Value>) -> Result<Vec<Value>, String> {
        let mut order: Vec<usize> = (0..bodies.len()).collect();
        order.sort_by_key(|position| bodies[*position]["epoch"].as_u64());
        let mut responses = vec![Value::Null; bodies.len()];
        for positions in order.chunks(self.pool.len()) {
            let calls = self.pool.iter_mut().zip(positions);
            let calls = calls
                .map(|(http, position)| http.call(node, action, None, &bodies[*position], REQUEST_TIMEOUT));
            for (answer, position) in futures::future::join_all(calls).await.into_iter().zip(positions) {
                let answer = match answer {
                    Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                        self.check_response(action, node, &answer);
                        answer
                    }
                    _ => {
                        self.call_with_retry(node, action, &bodies[*position], None)
                            .await?
                    }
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
        for (token, expected_signer) in [(token, json!(signer)), (&*changed, Value::Null)] {
            let healthy = self.healthy_nodes();
            let node = *self.rng.pick(&healthy);
            let decoded = self
                .call_with_retry(node, ACTION, &json!({"seal": token}), None)
                .await?
                .body;
            if (&decoded["node"], &decoded["verified"])
                != (&expected_signer, &json!(!expected_signer.is_null()))
            {
                return Err(format!(
                    "n{node} misjudged the token {token}, originally signed by n{signer}: {decoded}"
                ));
            }
        }
        self.history.lock().count("tokens read by another node");
        Ok(())
    }
}
