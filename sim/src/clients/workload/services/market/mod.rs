//! The trader: it operates a market and four members, places orders around each gate, and meters, seals,
//! corrects and bills the fills.
//!
//! Where an epoch is longer than a run, it extends the horizon by one epoch for each auction, with a gate
//! that is two seconds away.

mod session;

use std::sync::Arc;
use std::time::Duration;

use checkers::history::market::{MarketRead, Order, Placed};
use checkers::history::services::{IssuedBill, Services};
use checkers::history::{History, Outcome};
use ed25519_dalek::SigningKey;
use parking_lot::Mutex;
use serde_json::{Value, json};

use self::session::Session;
use super::bills::verify;
use crate::clients::workload::Options;
use crate::clients::workload::community::upstream_rule;
use crate::clients::workload::http::Http;
use crate::env::clock::Time;
use crate::support::rng::Rng;

const MARKET: &str = "fair/market";
/// The asset above all others, so that one action seals them and no other client's.
const STREET: &str = "fair/street";
const ROOF: &str = "fair/roof";
const SHOP: &str = "fair/shop";
const HOUSE: &str = "fair/house";
/// The only member whose upstream is another member, the house.
const FLAT: &str = "fair/flat";
const MEMBERS: [&str; 4] = [ROOF, SHOP, HOUSE, FLAT];
/// The members that usually buy.
const BUYERS: [&str; 2] = [SHOP, HOUSE];
/// The maximum energy of an order, in watt-hours.
const MAX_ORDER_WH: u64 = 1_000;
/// How long a book takes orders, in milliseconds.
const BIDDING_MS: u64 = 2_000;
const FIRST_HORIZON: u64 = 4;
/// The longest horizon that a market may have.
const MAX_HORIZON: u64 = 10_000;

pub(crate) struct Trader {
    session: Session,
    rng: Rng,
    /// How many steps of the setup are done.
    prepared: usize,
    horizon: u64,
    revision: u64,
    /// The epochs that it has sent orders for.
    epochs: Vec<u64>,
}

/// An auction that takes orders.
struct Book {
    epoch: u64,
    /// When it closes, in the ledger's time.
    gate_ms: u64,
}

async fn sleep(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

impl Trader {
    /// The scope of its assets.
    pub(crate) const SCOPE: &str = "fair/";

    pub(crate) fn new(
        load: Arc<Options>,
        http: Http,
        time: Time,
        history: Arc<Mutex<History>>,
        services: Arc<Mutex<Services>>,
    ) -> Self {
        Trader {
            rng: Rng::fork(load.seed, "trader"),
            session: Session::new(load, http, time, history, services),
            prepared: 0,
            horizon: FIRST_HORIZON,
            revision: 0,
            epochs: Vec::new(),
        }
    }

    /// Makes it a party of a jointly founded cluster. The key needs `operator` and `metering` on
    /// [`Self::SCOPE`].
    pub(crate) fn with_key(mut self, key: SigningKey) -> Self {
        self.session.key = Some(key);
        self
    }

    /// Holds auctions until it is cancelled.
    pub(crate) async fn work(&mut self) {
        loop {
            let Some(epoch) = self.auction().await else {
                sleep(500).await;
                continue;
            };
            self.settle(epoch).await;

            let earlier = *self.rng.pick(&self.epochs);
            self.settle(earlier).await;
            self.read_book(earlier).await;
            if self.rng.below(3) == 0 {
                let member = *self.rng.pick(&MEMBERS);
                self.request_bill(member, earlier).await;
            }
        }
    }

    /// Holds an auction after the faults, and requests everybody's bill.
    pub(crate) async fn finish(mut self) {
        for _ in 0..3 {
            let Some(epoch) = self.auction().await else {
                continue;
            };
            self.settle(epoch).await;

            // A party's epoch is sealed only after it has ended.
            sleep(2 * BIDDING_MS).await;
            self.read_book(epoch).await;
            for asset in MEMBERS.into_iter().chain([MARKET]) {
                self.request_bill(asset, epoch).await;
            }
            return;
        }
    }

    fn current_epoch(&self) -> u64 {
        self.session.now() / self.session.epoch_ms()
    }

    /// Sets random terms, with a gate that is `lead_ms` before delivery.
    async fn open(&mut self, market: &str, horizon: u64, lead_ms: u64) -> Outcome {
        let gate = (lead_ms * 1_000_000 / self.session.epoch_ms()) as f64 / 1e6;
        let mut terms = json!({
            "marketId": market, "gate": gate, "horizon": horizon, "max_energy": MAX_ORDER_WH,
            "min_price": 0, "max_price": 400_000, "imbalance_sell": -10_000, "imbalance_buy": 450_000,
        });
        match self.rng.below(4) {
            0 => terms["kind"] = json!("pay-as-bid"),
            1 => terms["price_rule"] = json!("last-pair"),
            _ => terms["k"] = json!(self.rng.pick(&[0.0, 0.333_333, 1.0])),
        }
        self.session.write("market.open", terms).await
    }

    /// Takes the remaining steps of the setup. The market comes first, so that nothing is created before
    /// rules 4.
    async fn prepare(&mut self) -> Option<()> {
        if self.prepared == 0 {
            let opened = self.open(MARKET, self.horizon, self.session.epoch_ms() / 2).await;
            if opened != Outcome::Done {
                return None;
            }
            self.prepared = 1;
        }

        let upsert = |id| {
            let upstream = if id == FLAT { HOUSE } else { STREET };
            json!({"assetId": id, "balancerule": upstream_rule(upstream)})
        };
        let assets = MEMBERS.into_iter().chain([MARKET]).map(upsert);
        // The last two can leave the shop a surplus to resell, and a firm one the roof a shortfall to buy.
        let delivery = ["matched", "as_available", "firm"][(self.session.load.seed % 3) as usize];
        let contract = json!({
            "contractId": "fair/ppa", "assetId": ROOF, "partnerId": SHOP, "direction": "to", "delivery": delivery,
            "energy": 150, "price": 110_000, "valid_from": self.current_epoch(),
        });
        let steps = [
            ("asset.upsertMany", assets.collect()),
            ("market.admit", json!({"marketId": MARKET, "assets": MEMBERS})),
            ("contract.add", contract),
        ];

        for (action, body) in steps.into_iter().skip(self.prepared - 1) {
            match self.session.write(action, body).await {
                Outcome::Unknown => return None,
                Outcome::Refused(_, code) if code != "contract_exists" => {
                    self.prepared = 0;
                    return None;
                }
                _ => self.prepared += 1,
            }
        }
        Some(())
    }

    /// Leaves orders in a second market, whose gate no run reaches, so that every snapshot has an open book.
    async fn place_standing_orders(&mut self) {
        let mut list = self.draw_list(ROOF, self.current_epoch() + MAX_HORIZON - 1);
        list.market = "fair/futures".to_owned();
        self.open(&list.market, MAX_HORIZON, 0).await;
        let admission = json!({"marketId": list.market, "assets": [list.asset]});
        self.session.write("market.admit", admission).await;
        self.session.place(&[list]).await;
    }

    /// Changes the terms so that the next auction has its gate soon.
    async fn next_book(&mut self) -> Option<Book> {
        let epoch_ms = self.session.epoch_ms();
        let now = self.session.now();
        let (epoch, lead_ms) = if epoch_ms > BIDDING_MS {
            self.horizon = MAX_HORIZON.min(self.horizon + 1);
            let epoch = now / epoch_ms + self.horizon;
            (epoch, epoch * epoch_ms - now - BIDDING_MS)
        } else {
            (now / epoch_ms + 2, epoch_ms / 2)
        };

        let opened = self.open(MARKET, self.horizon, lead_ms).await;
        let gate_ms = epoch * epoch_ms - lead_ms;
        (opened == Outcome::Done).then_some(Book { epoch, gate_ms })
    }

    /// Places orders for every member, and changes them until just after the gate. Returns their epoch.
    async fn auction(&mut self) -> Option<u64> {
        self.prepare().await?;
        if self.revision == 0 && self.session.key.is_none() {
            self.place_standing_orders().await;
        }
        let book = self.next_book().await?;

        let mut lists = Vec::new();
        for member in MEMBERS {
            lists.push(self.draw_list(member, book.epoch));
        }
        if let Outcome::Refused(_, code) = self.session.place(&lists).await {
            // A recovery may have undone the setup.
            if code == "not_admitted" {
                self.prepared = 0;
            }
            return None;
        }
        self.epochs.push(book.epoch);

        self.revise_orders(&book, lists).await?;
        Some(book.epoch)
    }

    /// Replaces, cancels and repeats orders, ever more often as the gate comes near. `sent` has the lists so
    /// far.
    async fn revise_orders(&mut self, book: &Book, mut sent: Vec<Placed>) -> Option<()> {
        // The ledger's time may stand still, so the schedule is in virtual time.
        let open_ms = book
            .gate_ms
            .saturating_sub(self.session.now())
            .min(2 * BIDDING_MS);
        let end_ms = self.session.time.now_ms() + open_ms + 200;
        for before_end_ms in [1_400, 800, 400, self.rng.within(180..=240), 0] {
            sleep(end_ms.saturating_sub(before_end_ms + self.session.time.now_ms())).await;

            let member = *self.rng.pick(&MEMBERS);
            let mut list = self.draw_list(member, book.epoch);
            match self.rng.below(10) {
                // Only the gate may refuse the last one.
                _ if before_end_ms == 0 => {}
                0 => list.orders.clear(),
                1 => list.orders[0].energy = (MAX_ORDER_WH + 1).into(),
                // A delayed duplicate of the previous member's first request.
                2..5 => {
                    let previous = &sent.last()?.asset;
                    list = sent.iter().find(|old| old.asset == *previous)?.clone();
                }
                _ => {}
            }

            let outcome = self.session.place(std::slice::from_ref(&list)).await;
            if outcome == Outcome::Unknown || self.rng.below(5) == 0 {
                self.look_up(&list).await;
            }
            sent.push(list);
            if self.session.time.now_ms() >= end_ms {
                break;
            }
        }
        Some(())
    }

    /// Draws a member's next revision. Most bids are above most offers, and some prices tie.
    fn draw_list(&mut self, member: &str, epoch: u64) -> Placed {
        let changes_side = self.rng.below(6) == 0;
        let is_bid = BUYERS.contains(&member) != changes_side;
        let mut orders = Vec::new();
        for _ in 0..=self.rng.below(2) {
            orders.push(Order {
                is_bid,
                energy: self.rng.within(1..=500).into(),
                price: 61_237 * (i128::from(self.rng.below(4)) + 2 * i128::from(is_bid)),
            });
        }

        self.revision += 1;
        Placed {
            market: MARKET.to_owned(),
            asset: member.to_owned(),
            epoch,
            revision: self.revision,
            orders,
        }
    }

    /// Sets or corrects the members' values, and seals them.
    async fn settle(&mut self, epoch: u64) {
        let mut totals = Vec::new();
        for meter in MEMBERS {
            let energy = self.rng.below(800).cast_signed() - 100;
            let drawn = if BUYERS.contains(&meter) { energy } else { -energy };
            let grams = self.rng.below(300);
            totals.push(
                json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "meter", "co2eq": grams}),
            );
        }
        let body = Value::Array(totals);
        self.session.write("balancing.setSettlements", body).await;

        let scope = json!({"epoch": epoch, "under": STREET});
        self.session.write("balancing.sealEpoch", scope).await;
    }

    /// The newest acknowledged revision of a list, which a later read must not fall behind.
    fn acknowledged_revision(&self, list: &Placed) -> u64 {
        let mut newest = 0;
        for request in &self.session.services.lock().orders {
            let old = &request.placed;
            let is_same_list =
                old.market == list.market && old.asset == list.asset && old.epoch == list.epoch;
            if is_same_list && request.outcome == Outcome::Done {
                newest = newest.max(old.revision);
            }
        }
        newest
    }

    async fn look_up(&mut self, list: &Placed) {
        let acknowledged = self.acknowledged_revision(list);
        let params = json!({"marketId": MARKET, "assetId": list.asset, "epoch": list.epoch});
        if let Some(body) = self.session.read("market.orders", params).await {
            self.record(MarketRead::Orders(body, acknowledged));
        }
    }

    async fn read_book(&mut self, epoch: u64) {
        let params = json!({"marketId": MARKET, "epoch": epoch});
        if let Some(body) = self.session.read("market.book", params).await
            && body["state"] == "cleared"
        {
            self.record(MarketRead::Book(body));
        }
    }

    fn record(&self, read: MarketRead) {
        let mut history = self.session.history.lock();
        history.count("reads of a market");
        let mut services = self.session.services.lock();
        services.market_reads.push((self.session.node, read));
    }

    /// Requests the bill of a few epochs up to `last`.
    async fn request_bill(&mut self, asset: &str, last: u64) {
        let session = &mut self.session;
        let first = last - 3;
        let params = json!({"assetId": asset, "from": first, "to": last, "draft": true});
        let Some(body) = session.read("balancing.bill", params).await else {
            return;
        };

        let verified = verify(&body["proof"], session.load.cluster);
        let bill = IssuedBill {
            at_ms: session.time.now_ms(),
            node: session.node,
            asset: asset.to_owned(),
            epochs: first..=last,
            known_index: 0,
            bill: body["bill"].clone(),
            verified,
        };

        let mut history = session.history.lock();
        if bill.bill["period"]["markets"].is_array() {
            history.count("bills with fills");
        }
        session.services.lock().bills.push(bill);
    }
}
