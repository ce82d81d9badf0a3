//! The operator of a small community. It applies the terms, books values, bills a month, corrects it, and
//! bills the next month.
//!
//! For each month it has two runs signed and submits both, as two operators might. Every step can be repeated
//! after an unknown outcome.

use std::collections::VecDeque;
use std::ops::Range;

use checkers::history::services::BillingRun;
use community::layout::{Ids, Observed, Plan};
use community::{
    Agreement, Calendar, Direction, Member, Meter, Schedule, SeriesSet, Share, Sharing, Stored as _, Tariff,
    Terms,
};
use ed25519_dalek::SigningKey;
use ledger::Timestamp;
use ledger::crypto::jws::base64url_decode;
use serde_json::{Value, json};
use server::gateway::sign_envelope;

use crate::clients::workload::client::Client;
use crate::clients::workload::http::envelope_body;

const NAME: &str = "coop";
const COMMUNITY: &str = "coop/community";
/// The first member produces, and the others consume.
const MEMBERS: [&str; 3] = ["roof", "flat", "shop"];
/// The membership: the last half hour of August 2023 and the first of September. No other client uses these
/// epochs.
const EPOCHS: Range<u64> = 1_881_694..1_881_698;
const AUGUST: Month = Month {
    name: "2023-08",
    last_epoch: 1_881_695,
};
const SEPTEMBER: Month = Month {
    name: "2023-09",
    last_epoch: 1_884_575,
};

const ENVELOPE_LIFETIME_MS: u64 = 300_000;
/// How long the final checks try to complete the steps, in milliseconds.
const FINISH_MS: u64 = 45_000;

#[derive(Clone, Copy)]
struct Month {
    name: &'static str,
    last_epoch: u64,
}

#[derive(Clone)]
enum Step {
    ApplyTerms,
    /// Sets the totals of these epochs, and seals them.
    Book(Range<u64>),
    Bill(Month),
}

/// The operator, and its remaining steps.
pub(super) struct Biller {
    client: Client,
    /// The key that signs the layout.
    key: SigningKey,
    steps: VecDeque<Step>,
}

/// The roof sells up to 2 kWh per epoch to the flat, and shares the rest. There is VAT, and a fee of about 15
/// cents per epoch.
fn terms() -> Terms {
    let mut terms = Terms::new("EUR".to_owned(), Calendar::default(), EPOCHS.start);
    terms.tariffs = vec![Tariff {
        monthly_fee: Schedule::fixed(450_000_000),
        vat: Schedule::fixed(190_000),
        ..Tariff::default()
    }];

    for id in MEMBERS {
        let mut meter = Meter::new(id.to_owned(), EPOCHS);
        meter.direction = Some(if id == MEMBERS[0] {
            Direction::FedIn
        } else {
            Direction::Drawn
        });
        let mut member = Member::new(id.to_owned(), 0, EPOCHS, vec![meter]);
        member.shares = vec![Share::new(EPOCHS, 0, None)];
        terms.members.push(member);
    }

    let mut agreement = Agreement::new("ppa".to_owned(), 0, 1, EPOCHS, Schedule::fixed(213_700));
    agreement.has_vat = true;
    agreement.at_most = Some(2_000);
    terms.agreements = vec![agreement];
    terms.sharing = Some(Sharing::new(Schedule::fixed(149_900), true));
    terms
}

impl Biller {
    pub(super) fn new(client: Client, key: SigningKey) -> Self {
        let steps = [
            Step::ApplyTerms,
            Step::Book(EPOCHS),
            Step::Bill(AUGUST),
            Step::Book(EPOCHS.start..EPOCHS.start + 1),
            Step::Bill(SEPTEMBER),
        ];
        Biller {
            client,
            key,
            steps: steps.into(),
        }
    }

    /// Spreads the steps over the time of the faults.
    pub(super) async fn work(&mut self) {
        let max_pause_ms = self.client.load.busy_until_ms() / 5;
        while !self.steps.is_empty() {
            self.client.pause(0..=max_pause_ms).await;
            while self.attempt_step().await.is_none() {
                self.client.pause(200..=1_500).await;
            }
        }
    }

    /// Completes the remaining steps, and reads every healthy node's list of runs.
    pub(super) async fn finish(mut self) -> Result<(), String> {
        let deadline_ms = self.client.time.now_ms() + FINISH_MS;
        while !self.steps.is_empty() && self.client.time.now_ms() < deadline_ms {
            if self.attempt_step().await.is_none() {
                self.client.pause(200..=1_500).await;
            }
        }

        let params = json!({"community": COMMUNITY});
        for node in self.client.healthy_nodes() {
            if let Some(list) = self.client.ask(node, "community.runs", &params).await {
                self.client.services.lock().run_lists.push((node, list.body));
            }
        }

        let why = match self.steps.front() {
            None => return Ok(()),
            Some(Step::Bill(month)) => format!("{} could not be billed within {FINISH_MS} ms", month.name),
            Some(_) => format!("its terms and values could not be booked within {FINISH_MS} ms"),
        };
        self.client.give_up(why)
    }

    /// Tries the next step through one node, and removes the step if it is complete.
    async fn attempt_step(&mut self) -> Option<()> {
        let node = self.client.service_node();
        match self.steps.front()?.clone() {
            Step::ApplyTerms => self.apply_terms(node).await?,
            Step::Book(epochs) => self.book(node, epochs).await?,
            Step::Bill(month) => self.bill(node, month).await?,
        }
        self.steps.pop_front();
        Some(())
    }

    /// Submits what the ledger lacks of the terms, as `gridseal community apply` does.
    async fn apply_terms(&mut self, node: u64) -> Option<()> {
        let client = &mut self.client;
        let params = json!({"community": COMMUNITY});
        let layout = client.ask(node, "community.layout", &params).await?;
        let observed = Observed::from_bytes(&base64url_decode(layout.body["state"].as_str()?)?).ok()?;
        let plan = Plan::new(&Ids::new(NAME).ok()?, &terms(), &SeriesSet::new(), &observed).ok()?;

        let not_after = Timestamp::ZERO.plus(layout.now? + ENVELOPE_LIFETIME_MS);
        for action in plan.stages().concat() {
            let nonce = client.rng.bytes();
            let envelope = sign_envelope(&self.key, client.load.cluster, nonce, not_after, action);
            let body = envelope_body(&envelope);
            client.ask(node, "envelope.submit", &body).await?;
        }
        Some(())
    }

    async fn book(&mut self, node: u64, epochs: Range<u64>) -> Option<()> {
        let mut totals = Vec::new();
        for epoch in epochs.clone() {
            for member in MEMBERS {
                let energy = i64::try_from(self.client.rng.within(500..=9_000)).ok()?;
                let drawn = if member == MEMBERS[0] { -2 * energy } else { energy };
                let meter = format!("{NAME}/meter/{member}");
                totals.push(json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "meter"}));
            }
        }

        let body = Value::Array(totals);
        self.client.ask(node, "balancing.setSettlements", &body).await?;
        self.seal(node, epochs).await
    }

    async fn seal(&mut self, node: u64, epochs: Range<u64>) -> Option<()> {
        for epoch in epochs {
            let body = json!({"epoch": epoch, "brief": true});
            self.client.ask(node, "balancing.sealEpoch", &body).await?;
        }
        Some(())
    }

    /// Submits two competing runs of a month. The step is complete once a node reports the month as billed.
    async fn bill(&mut self, node: u64, month: Month) -> Option<()> {
        let first = self.final_run(node, month).await?;
        if first.is_recorded {
            self.client.count("a month billed");
            return Some(());
        }

        let other = self.client.service_node();
        let second = self.final_run(other, month).await;
        for mut run in [first].into_iter().chain(second).filter(|run| !run.is_recorded) {
            let body = json!({"community": COMMUNITY, "record": run.body["record"]});
            let answer = self.client.ask(run.node, "community.record", &body).await;
            if answer.is_some() {
                run.at_ms = self.client.time.now_ms();
                run.is_recorded = true;
                self.client.services.lock().billing_runs.push(run);
            }
        }

        // The next attempt finds out whether one of them was recorded.
        None
    }

    /// Returns a month's recorded run, or else a new one that a quorum has signed.
    async fn final_run(&mut self, node: u64, month: Month) -> Option<BillingRun> {
        let params = json!({"community": COMMUNITY, "month": month.name, "final": true});
        let mut body = Value::Null;
        // Each request waits two seconds for the result, and the node gives up on other voters in less than
        // half a minute.
        for _ in 0..15 {
            body = self.client.ask(node, "community.run", &params).await?.body;
            if body["done"] != false {
                break;
            }
        }

        // Totals with an unknown outcome may have been booked after the seals.
        if body["obstacle"]["code"] == "unsealed" {
            self.seal(node, EPOCHS).await?;
        }

        let is_recorded = body["recorded"] == true;
        if !is_recorded && body["record"].is_null() {
            return None;
        }

        let run = BillingRun {
            at_ms: self.client.time.now_ms(),
            node,
            community: NAME.to_owned(),
            month: month.name.to_owned(),
            last_epoch: month.last_epoch,
            is_recorded,
            body,
        };
        self.client.services.lock().billing_runs.push(run.clone());
        Some(run)
    }
}
