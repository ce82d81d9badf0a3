//! Reads the final state from every node, for the checkers to compare with the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use super::{HEALTHY, LATE};
use crate::support::rng::PerMillion;
use crate::workload::client::{Client, outcome_of};
use crate::workload::{FIRST_EPOCH, LATE_EPOCHS, ROOT};
use checkers::history::{Outcome, Query, Shown};

impl Client {
    /// Records the responses of every healthy node in the history.
    pub(in crate::workload) async fn collect_state(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        let sealed: BTreeSet<(String, u64, u64)> = self
            .history
            .lock()
            .seals
            .iter()
            .map(|seal| (seal.asset.clone(), seal.epoch, seal.version))
            .collect();
        // Every meter for which anything was reported, and all that was sealed.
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
            let (node, all) = (self.healthy()[0], json!({"limit": 1_000}));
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
        let anywhere: BTreeSet<&str> = community
            .assets
            .iter()
            .map(String::as_str)
            .chain(parties)
            .collect();
        for epoch in epochs {
            journals.extend(anywhere.iter().map(|asset| ((*asset).to_owned(), epoch)));
        }
        let healthy = self.healthy();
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
            // Whoever watches asks again and again.
            for _ in 0..2 {
                let told = self.http.metrics(node, HEALTHY).await;
                shown.metrics = told.map_err(|error| format!("n{node} returned no metrics: {error:?}"))?;
            }
            // The node has just shown that it is up to date. What it serves from here on needs no round of heartbeats each.
            let asked = journals
                .iter()
                .map(|(asset, epoch)| json!({"assetId": asset, "epoch": epoch}));
            let answers = self
                .call_many(node, "balancing.journal?consistency=local", asked.collect())
                .await?;
            shown.journals.extend(journals.iter().cloned().zip(answers));
            // Every node has proofs of some of the seals to show; all of them would take most of the run.
            let healthy = self.healthy();
            let place = healthy.iter().position(|other| *other == node).unwrap_or(0) as u64;
            let nodes = healthy.len() as u64;
            let own = || sealed.iter().filter(|(_, epoch, _)| epoch % nodes == place);
            let asked = own()
                .map(|(asset, epoch, version)| json!({"assetId": asset, "epoch": epoch, "version": version}));
            let answers = self
                .call_many(node, "balancing.proof?consistency=local", asked.collect())
                .await?;
            shown.proofs.extend(own().cloned().zip(answers));
            let share = |n: u64| n % nodes == place;
            let mut questions = self.other_questions(&journals, share);
            // Who joined since, or was away, has a token for the newest version, and none for those that came with a snapshot.
            let corrected = sealed.iter().filter(|(_, _, version)| *version == 1);
            let some = corrected.filter(|_| self.rng.chance(PerMillion::percent(25)));
            let some = some.map(|(asset, epoch, _)| json!({"assetId": asset, "epoch": epoch}));
            questions
                .entry("balancing.sealedBalance")
                .or_default()
                .extend(some);
            for (action, bodies) in questions {
                let local = format!("{action}?consistency=local");
                let answers = self.call_many(node, &local, bodies.clone()).await?;
                let asked = bodies.into_iter().zip(answers);
                shown.asked.extend(asked.map(|(params, body)| Query {
                    action: action.to_owned(),
                    params,
                    body,
                }));
            }
            let seals = shown
                .asked
                .iter()
                .flat_map(|asked| asked.body.as_array().into_iter().flatten());
            let mut tokens = seals.filter_map(|seal| seal["seal"].as_str());
            if let Some(token) = tokens.next_back().map(str::to_owned) {
                self.decode(node, &token).await?;
            }
            self.history.lock().shown.insert(node, shown);
        }
        Ok(())
    }

    /// What else is asked of a node: of some journals' places one thing each, and of every asset in its share all there is
    /// to know.
    fn other_questions(
        &mut self,
        places: &BTreeSet<(String, u64)>,
        share: impl Fn(u64) -> bool,
    ) -> BTreeMap<&'static str, Vec<Value>> {
        const OF_EPOCHS: [&str; 9] = [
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
        let mut asked: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        let root = (ROOT.to_owned(), FIRST_EPOCH + 1);
        let own = places.iter().filter(|(_, epoch)| share(*epoch)).chain([&root]);
        for (asset, epoch) in own {
            if asset == ROOT || self.rng.chance(PerMillion::percent(20)) {
                let action = *self.rng.pick(&OF_EPOCHS);
                let mut body = json!({"assetId": asset, "epoch": epoch});
                if action == "balancing.journal" {
                    body["offset"] = json!(self.rng.below(4));
                    body["limit"] = json!(self.rng.within(1..=4));
                }
                asked.entry(action).or_default().push(body);
            }
        }
        let late = [
            json!({}),
            json!({"limit": self.rng.within(1..=LATE)}),
            json!({"epoch": FIRST_EPOCH + 1}),
        ];
        asked.entry("balancing.late").or_default().extend(late);
        for action in ["balancing.assets", "asset.find"] {
            let asset = self.rng.pick(&self.community.assets);
            let begins = format!("^{}", &asset[..*self.rng.pick(&[1, 4])]);
            let questions = [json!({}), json!({"q": asset}), json!({"q": begins})];
            asked.entry(action).or_default().extend(questions);
        }
        let one = self.rng.pick(&self.community.assets);
        for kind in ["meter", "balance"] {
            // By its name, too, an asset is found only if it is of the type that is asked for.
            let question = json!({"q": one, "type": kind});
            asked.entry("asset.find").or_default().push(question);
        }
        let few = self.rng.within(1..=4);
        for (action, question) in [
            ("asset.find", json!({"type": "meter", "limit": few})),
            ("asset.query", json!({"q": {"balancerule.to": "east"}})),
            (
                "asset.query",
                json!({"q": {"type": {"$ne": "meter"}}, "limit": few}),
            ),
            ("contract.list", json!({"limit": few})),
        ] {
            asked.entry(action).or_default().push(question);
        }
        let assets = (0..).zip(&self.community.assets).filter(|(n, _)| share(*n));
        for (_, asset) in assets {
            let mut ask = |action, body| asked.entry(action).or_default().push(body);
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
        asked
    }

    /// Sends many requests to a healthy node, a few at a time. They are sorted by epoch, because loading one archived epoch may evict
    /// another.
    async fn call_many(&mut self, node: u64, action: &str, bodies: Vec<Value>) -> Result<Vec<Value>, String> {
        let mut order: Vec<usize> = (0..bodies.len()).collect();
        order.sort_by_key(|place| bodies[*place]["epoch"].as_u64());
        let mut shown = vec![Value::Null; bodies.len()];
        for places in order.chunks(self.pool.len()) {
            let calls = self.pool.iter_mut().zip(places);
            let calls = calls.map(|(http, place)| http.call(node, action, None, &bodies[*place], HEALTHY));
            for (answer, place) in futures::future::join_all(calls).await.into_iter().zip(places) {
                let answer = match answer {
                    Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                        self.note_odd(action, node, &answer);
                        answer
                    }
                    _ => self.call_with_retry(node, action, &bodies[*place], None).await?,
                };
                shown[*place] = answer.body;
            }
        }
        Ok(shown)
    }

    /// Any node knows a token for one of the cluster's nodes', and one that was changed for none.
    async fn decode(&mut self, signer: u64, token: &str) -> Result<(), String> {
        const ACTION: &str = "balancing.decodeSeal";
        let Some((signed, signature)) = token.rsplit_once('.') else {
            return Err(format!("the token {token} of n{signer} is not a JWT"));
        };
        let first = if signature.starts_with('A') { 'B' } else { 'A' };
        let changed = format!("{signed}.{first}{}", signature.get(1..).unwrap_or_default());
        for (token, by) in [(token, json!(signer)), (&*changed, Value::Null)] {
            let healthy = self.healthy();
            let node = *self.rng.pick(&healthy);
            let said = self
                .call_with_retry(node, ACTION, &json!({"seal": token}), None)
                .await?
                .body;
            if (&said["node"], &said["verified"]) != (&by, &json!(!by.is_null())) {
                return Err(format!(
                    "n{node} misjudged the token {token}, originally signed by n{signer}: {said}"
                ));
            }
        }
        self.history.lock().count("tokens read by another node");
        Ok(())
    }
}
