//! Bills small worlds without any option, each with a mishap and as its twin without one, with one key and
//! with the parties' own keys. A twin's bills must pass, and a mishap's must be stopped or equal to them.

use std::ops::Range;

use serde_json::json;

use super::market::{MARKET, open, order};
use super::*;

const DAY: u64 = 96;
/// The world's epochs count from [`FUTURE`], which stands for ten in the morning.
const EPOCHS: u64 = 2 * DAY;

const SELLER: &str = "coop/sun";
const BUYER: &str = "city/mill";
const RIVAL: &str = "far/barn";
/// It has no meter, and sells what it buys.
const TRADER: &str = "far/desk";
/// Two plants below the seller.
const EAST: &str = "coop/east";
const WEST: &str = "coop/west";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Pair,
    CappedPair,
    RivalFirst,
    RivalLater,
    Pool,
    CappedPool,
    Resale,
    House,
    Market,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mishap {
    Forgotten,
    /// The file ends at eleven on the second day.
    EndsEarly,
    /// Two hours around the second noon are missing.
    Hole,
    DailyTotals,
    WrongDirection,
    SwappedParties,
    /// The PPAs begin a day late.
    ForgottenStart,
    /// The first day is sealed with three times its energy, and corrected after the second was sealed.
    LateCorrection,
}

#[derive(Clone, Copy, Debug)]
struct World {
    shape: Shape,
    /// Otherwise a plant's file has rows of 0.
    omits_nights: bool,
    has_own_keys: bool,
    /// The mishap, and the meter that it happens to.
    mishap: Option<(Mishap, &'static str)>,
}

impl Shape {
    fn meters(self) -> &'static [&'static str] {
        match self {
            Shape::Pair | Shape::CappedPair | Shape::Resale => &[SELLER, BUYER],
            Shape::RivalFirst | Shape::RivalLater | Shape::Pool | Shape::CappedPool => {
                &[SELLER, BUYER, RIVAL]
            }
            Shape::House | Shape::Market => &[EAST, WEST, BUYER],
        }
    }

    /// The sellers and buyers of its PPAs, in merit order.
    fn sales(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Shape::Pair | Shape::CappedPair | Shape::House => &[(SELLER, BUYER)],
            Shape::RivalFirst => &[(SELLER, RIVAL), (SELLER, BUYER)],
            Shape::RivalLater | Shape::Pool | Shape::CappedPool => &[(SELLER, BUYER), (SELLER, RIVAL)],
            Shape::Resale => &[(SELLER, TRADER), (TRADER, BUYER)],
            Shape::Market => &[],
        }
    }

    fn mishaps(self) -> Vec<(Mishap, &'static str)> {
        let of_files = [
            Mishap::Forgotten,
            Mishap::EndsEarly,
            Mishap::Hole,
            Mishap::DailyTotals,
        ];
        let mut all = Vec::new();
        for meter in self.meters() {
            all.extend(of_files.map(|mishap| (mishap, *meter)));
        }

        match self {
            Shape::Pair => all.extend([
                (Mishap::WrongDirection, SELLER),
                (Mishap::WrongDirection, BUYER),
                (Mishap::SwappedParties, BUYER),
                (Mishap::ForgottenStart, BUYER),
            ]),
            Shape::CappedPair | Shape::CappedPool => all = vec![(Mishap::LateCorrection, BUYER)],
            _ => {}
        }
        all
    }
}

fn is_plant(meter: &str) -> bool {
    [SELLER, EAST, WEST].contains(&meter)
}

/// What a meter really drew in an epoch of the world.
fn drawn_wh(meter: &str, at: u64) -> i64 {
    let scatter = ((at * at * 7 + meter.len() as u64 * at) % 23).cast_signed();
    let from_noon = ((at + 40) % DAY).abs_diff(48).cast_signed();
    let sun_wh = (28 * 28 - from_noon * from_noon).max(0) * (77 + scatter) / 100;
    match meter {
        SELLER => -sun_wh,
        // Neither alone backs the seller's offer of 100 Wh.
        EAST | WEST => -sun_wh / 7,
        _ => 200 + 10 * scatter,
    }
}

impl World {
    fn has(&self, mishap: Mishap) -> bool {
        self.mishap.is_some_and(|(own, _)| own == mishap)
    }

    fn act(&self, client: &Client, actor: Actor, action: Action) {
        let signer = if self.has_own_keys { actor.key() } else { key(3) };
        let outcome = client.must(&signer, action);
        assert!(!matches!(outcome, Outcome::Pending { .. }), "{self:?}");
    }

    fn play(&self) -> Client {
        let client = if self.has_own_keys {
            Client::joint()
        } else {
            Client::new()
        };
        if self.has_own_keys {
            let policy = SealPolicy {
                auto: false,
                grace_epochs: 4,
                correction_epochs: 2 * EPOCHS,
            };
            client.by_admins(Action::SetSealPolicy { policy });
        }

        self.agree(&client);
        client.tick_at((FUTURE + EPOCHS + 1) * EPOCH_MS);
        for meter in self.shape.meters() {
            self.book(&client, self.file(meter));
        }
        self.seal(&client, 0..EPOCHS);

        if self.has(Mishap::LateCorrection) {
            let right = (0..DAY).flat_map(|at| values(BUYER, FUTURE + at, drawn_wh(BUYER, at)));
            self.book(&client, right.collect());
            self.seal(&client, 0..DAY);
        }
        client
    }

    fn agree(&self, client: &Client) {
        let operate = |action| self.act(client, OperatorOfAll, action);
        for asset in [SELLER, BUYER, RIVAL, TRADER] {
            operate(upsert(asset, None, ""));
        }
        if self.shape.meters().contains(&EAST) {
            operate(upsert(EAST, under(SELLER), ""));
            operate(upsert(WEST, under(SELLER), ""));
        }

        if self.shape == Shape::Market {
            let assets = vec![id(SELLER), id(BUYER)];
            operate(open(MARKET));
            operate(Action::AdmitMembers {
                market: id(MARKET),
                assets,
            });
            operate(order(SELLER, "offer", 100_000));
            operate(order(BUYER, "bid", 200_000));
            client.tick_at(FUTURE * EPOCH_MS);
        }

        let is_pool = matches!(self.shape, Shape::Pool | Shape::CappedPool);
        let is_capped = matches!(self.shape, Shape::CappedPair | Shape::CappedPool);
        let start = FUTURE + if self.has(Mishap::ForgottenStart) { DAY } else { 0 };
        for &(seller, buyer) in self.shape.sales() {
            let (from, to) = if self.has(Mishap::SwappedParties) {
                (buyer, seller)
            } else {
                (seller, buyer)
            };
            operate(add(Terms {
                delivery: if is_pool {
                    Delivery::Shared { share: None }
                } else {
                    Delivery::Matched
                },
                energy: Wh::new(5_000).expect("small"),
                energy_total: (is_capped && buyer == BUYER).then(|| Wh::new(20_000).expect("small")),
                price: MicroCurrency::new(200_000).expect("small"),
                ..terms(&format!("to {buyer}"), from, to, start)
            }));
        }
    }

    /// The meter's values as its file has them.
    fn file(&self, meter: &str) -> Vec<Settlement> {
        let mishap = self
            .mishap
            .filter(|(_, whose)| *whose == meter)
            .map(|(mishap, _)| mishap);

        let mut file = Vec::new();
        for at in 0..EPOCHS {
            let right_wh = drawn_wh(meter, at);
            let day = at / DAY * DAY..(at / DAY + 1) * DAY;
            let energy_wh = match mishap {
                Some(Mishap::Forgotten) => continue,
                Some(Mishap::EndsEarly) if at >= DAY + 4 => continue,
                Some(Mishap::Hole) if (DAY + 4..DAY + 12).contains(&at) => continue,
                Some(Mishap::DailyTotals) => {
                    day.map(|at| drawn_wh(meter, at)).sum::<i64>() / DAY.cast_signed()
                }
                Some(Mishap::WrongDirection) => -right_wh,
                Some(Mishap::LateCorrection) if at < DAY => 3 * right_wh,
                _ => right_wh,
            };
            if energy_wh == 0 && self.omits_nights && is_plant(meter) {
                continue;
            }

            file.extend(values(meter, FUTURE + at, energy_wh));
            if mishap == Some(Mishap::DailyTotals) {
                let mut mark = values(meter, FUTURE + at, 0);
                mark[0].label = "estimated#1 l".parse().expect("a label");
                file.extend(mark);
            }
        }
        file
    }

    fn book(&self, client: &Client, totals: Vec<Settlement>) {
        if !totals.is_empty() {
            self.act(client, MeteringOfAll, Action::SetTotals { totals });
        }
    }

    fn seal(&self, client: &Client, epochs: Range<u64>) {
        for at in epochs {
            self.act(client, OperatorOfAll, seal_epoch(FUTURE + at, None));
        }
    }

    /// Asks for a party's bill with its own key. `more` are further parameters.
    fn ask(&self, client: &Client, asset: &str, more: &Value) -> Got {
        let mut request = more.clone();
        request["assetId"] = json!(asset);
        request["from"] = json!(FUTURE);
        request["to"] = json!(FUTURE + EPOCHS - 1);

        if !self.has_own_keys {
            return client.post("balancing.bill", &request);
        }
        let party = if asset == SELLER { Operator } else { Counterparty };
        client.read_as(party, "balancing.bill", &request)
    }

    /// The amounts that the seller and the buyer are billed; `None` for a bill that is refused or not final.
    fn amounts(&self) -> [Option<Value>; 2] {
        let client = self.play();
        [SELLER, BUYER].map(|asset| {
            let got = self.ask(&client, asset, &json!({}));
            assert!(
                ["done", "has_causes"].contains(&got.result()),
                "{self:?}: {}",
                got.body
            );

            let bill = &got.body["bill"];
            let remarks = &bill["period"]["remarks"];
            assert!(
                self.mishap.is_some() || bill["final"] == true,
                "{self:?}: {remarks} {}",
                got.body["error"]
            );
            (bill["final"] == true).then(|| bill["due"].clone())
        })
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_no_mishap_gives_a_wrong_amount_and_nothing_else_is_refused() {
    use Shape::*;

    let mut stopped = 0;
    let mut drawn = 0;
    for (place, shape) in [
        Pair, CappedPair, RivalFirst, RivalLater, Pool, CappedPool, Resale, House, Market,
    ]
    .into_iter()
    .enumerate()
    {
        // A quick run takes turns with the four settings, and with the mishaps.
        for setting in (0..4).filter(|setting| test_size::is_full() || *setting == place % 4) {
            let twin = World {
                shape,
                omits_nights: setting % 2 == 0,
                has_own_keys: setting / 2 == 0,
                mishap: None,
            };
            let right = twin.amounts();
            assert!(right.iter().flatten().all(|due| due != "0.000000"), "{twin:?}");

            let mishaps = shape.mishaps();
            let step = test_size::quick_or_full(5, 1);
            let first = place % step % mishaps.len();
            for mishap in mishaps.into_iter().skip(first).step_by(step) {
                let world = World {
                    mishap: Some(mishap),
                    ..twin
                };
                for (amount, right) in world.amounts().into_iter().zip(&right) {
                    assert!(
                        amount.is_none() || amount == *right,
                        "{world:?}: {amount:?} instead of {right:?}"
                    );
                    stopped += usize::from(amount.is_none());
                    drawn += 1;
                }
            }
        }
    }
    assert!(
        2 * stopped > drawn,
        "only {stopped} of {drawn} bills met their mishap"
    );
}

fn silent_rival(shape: Shape) -> (World, Client) {
    let world = World {
        shape,
        omits_nights: true,
        has_own_keys: true,
        mishap: Some((Mishap::Forgotten, RIVAL)),
    };
    (world, world.play())
}

#[test]
fn a_silent_buyer_does_not_stop_the_bill_of_one_who_is_served_before_it() {
    let (world, client) = silent_rival(Shape::RivalLater);

    assert_eq!(world.ask(&client, BUYER, &json!({})).result(), "done");
    assert_eq!(world.ask(&client, SELLER, &json!({})).result(), "has_causes");
}

#[test]
fn a_pools_buyer_learns_only_whom_to_ask_and_every_key_gets_the_same_proof() {
    let (world, client) = silent_rival(Shape::Pool);
    let hidden = json!([{"name": "missing-values", "ask": SELLER}]);

    let refused = world.ask(&client, BUYER, &json!({"accept": ["unchecked"]}));
    let cause = &refused.body["error"]["causes"][0];
    assert_eq!(
        (refused.status.as_u16(), &cause["name"], &cause["ask"]),
        (409, &hidden[0]["name"], &hidden[0]["ask"])
    );
    assert!(!refused.body.to_string().contains("far/") && cause["epochs"].is_null());

    for (choice, field, value) in [
        (json!({"draft": true}), "draft", json!(true)),
        (
            json!({"accept": ["missing-values", "unchecked"]}),
            "accepted",
            json!(["missing-values"]),
        ),
    ] {
        let body = world.ask(&client, BUYER, &choice).body;
        assert_eq!([&body["bill"][field], &body["proof"][field]], [&value; 2]);
        assert_eq!(body["proof"]["findings"]["causes"], hidden);
        assert!(!body.to_string().contains("far/"));
    }
    assert_eq!(
        world.ask(&client, BUYER, &json!({"accept": ["all"]})).result(),
        "invalid_parameter"
    );

    // A key that may read the rival is told more, but beside the proof.
    let request = json!({"assetId": BUYER, "from": FUTURE, "to": FUTURE + EPOCHS - 1, "draft": true, "format": "proof_with_causes"});
    let body = client.read_as(ReaderOfAll, "balancing.bill", &request).body;
    assert_eq!(body["proof"]["findings"]["causes"], hidden);
    assert_eq!(body["causes"][0]["meter"], RIVAL);
}
