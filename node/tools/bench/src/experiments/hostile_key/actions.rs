//! The ways in which a key with the roles `operator` and `metering` on [`SCOPE`] can try to grow a node's
//! memory and disk.

use ledger::market::{MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::model::allowance::Allowance;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::model::record::{Document, Record};
use ledger::model::roster::{Row, Rows, roster_id};
use ledger::{
    Action, AssetId, AssetUpsert, Epoch, GramsCo2, Grant, MicroCurrency, NewContract, PublicKey, Role,
    RosterBatch, Settlement, Timestamp, Wh,
};

use crate::population::mixed;

pub(super) const SCOPE: &str = "x/";
pub(super) const EPOCH_MS: u64 = 900_000;
const BATCH: u64 = 10_000;

pub(super) type Built<T = Action> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Builds the `n`th action of a kind, given `n` and the current epoch.
pub(super) type Build = fn(u64, u64) -> Built;

/// Each kind's name, number of concurrent clients, and builder.
pub(super) const KINDS: &[(&str, u64, Build)] = &[
    ("single values", 16, |_, now| {
        values(0, 1, |_| value("x/single", now, "m"))
    }),
    ("repeated values", 1, |n, now| {
        values(n, BATCH, |_| value("x/meter", now + 1, "m"))
    }),
    ("packed values", 1, packed),
    ("future epochs", 1, |n, now| {
        values(n, 1_000, |i| value("x/meter", now + i, "m"))
    }),
    ("past epochs", 1, |n, now| {
        values(n, BATCH, |i| value("x/meter", i % now, "m"))
    }),
    ("labels", 1, |n, now| {
        values(n, BATCH, |i| value("x/labelled", now + 2, &noise(i, 32)))
    }),
    ("meters", 1, |n, now| {
        values(n, BATCH, |i| value(&format!("x/m{i}"), now + 3, "m"))
    }),
    ("readings", 1, reading),
    ("corrections", 1, correction),
    ("assets", 1, |n, _| {
        assets(n, 250, |i| asset(&format!("x/a{i}"), i, 4_000))
    }),
    ("overwritten metadata", 1, |n, _| {
        assets(n, 1_000, |i| asset("x/overwritten", i, 4_000))
    }),
    ("dated rules", 1, |n, now| {
        assets(n, 1_000, |i| {
            moved(&format!("x/r{}", i % 1_000), &format!("x/up{}", n % 2), now + n)
        })
    }),
    ("contracts", 1, contracts),
    ("proposals", 1, |n, _| {
        let terms = terms(&format!("x/p{n}"), "x/proposer", "other")?;
        Ok(Action::ProposeContract {
            terms,
            priority: 1,
            notice: 1,
        })
    }),
    ("merit orders", 1, |n, _| {
        Ok(Action::SetMeritOrder {
            asset: "x/seller".parse()?,
            contracts: vec![format!("x/c{}", n % 1_000).parse()?],
        })
    }),
    ("rosters", 1, |n, _| {
        let meters: Vec<AssetId> = items(n, BATCH, |i| Ok(format!("x/{}", noise(i, 96)).parse()?))?;
        Ok(Action::AddRoster {
            meters: meters.into(),
        })
    }),
    ("documents", 1, |n, now| {
        let document = Document::new(&n.to_string(), 1, Epoch::new(now)?, noise(n, 1 << 20).into());
        Ok(Action::Record {
            asset: format!("x/a{}", n % 250).parse()?,
            record: Record::Document { document },
        })
    }),
    ("grants", 1, |n, _| {
        grant(
            PublicKey(noise(n, 32).as_bytes().try_into()?),
            Role::Reader,
            SCOPE,
        )
    }),
    ("allowances", 1, allowances),
    ("orders", 1, orders),
    ("pending actions", 1, |n, _| {
        values(n, BATCH, |i| value("x/bound", 1, &noise(i, 32)))
    }),
    ("forbidden batches", 1, |n, _| {
        assets(n, 250, |i| asset("other", i, 4_000))
    }),
    ("invalid batches", 1, |n, _| {
        assets(n, 10, |i| asset("x/overwritten", i, 5_000))
    }),
];

/// A contract with another party, which makes old values of `x/bound` wait for its consent.
pub(super) fn foreign_contract() -> Built {
    Ok(Action::AddContract {
        terms: terms("bound", "x/bound", "other")?,
        status: Status::Active,
        priority: 1,
    })
}

pub(super) fn grant(key: PublicKey, role: Role, scope: &str) -> Built {
    let scope = scope.parse()?;
    Ok(Action::Grant {
        grant: Grant { key, role, scope },
    })
}

/// Text that compresses badly.
fn noise(seed: u64, bytes: u64) -> String {
    let words = (0..bytes / 16).flat_map(|word| mixed(seed << 20 | word).to_le_bytes());
    hex::encode(words.collect::<Vec<u8>>())
}

/// The items of the `n`th batch, numbered across all batches.
fn items<T>(n: u64, count: u64, item: impl Fn(u64) -> Built<T>) -> Built<Vec<T>> {
    (n * count..(n + 1) * count).map(item).collect()
}

fn values(n: u64, count: u64, item: impl Fn(u64) -> Built<Settlement>) -> Built {
    items(n, count, item).map(|settlements| Action::Settle { settlements })
}

fn assets(n: u64, count: u64, item: impl Fn(u64) -> Built<AssetUpsert>) -> Built {
    items(n, count, item).map(|assets| Action::UpsertAssets { assets })
}

fn value(meter: &str, epoch: u64, label: &str) -> Built<Settlement> {
    Ok(Settlement {
        meter: meter.parse()?,
        epoch: Epoch::new(epoch)?,
        consumption: Wh::new(1)?,
        label: label.parse()?,
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    })
}

fn asset(id: &str, seed: u64, bytes: u64) -> Built<AssetUpsert> {
    let metadata = [("note".to_owned(), format!("\"{}\"", noise(seed, bytes)))].into();
    Ok(AssetUpsert {
        asset: id.parse()?,
        kind: None,
        rule: None,
        metadata,
        valid_from: None,
    })
}

fn moved(id: &str, upstream: &str, epoch: u64) -> Built<AssetUpsert> {
    let from = Some(upstream.parse()?);
    let to = None;
    Ok(AssetUpsert {
        rule: Some(Rule { from, to }),
        valid_from: Some(Epoch::new(epoch)?),
        ..asset(id, 0, 0)?
    })
}

fn terms(id: &str, seller: &str, buyer: &str) -> Built<Terms> {
    Ok(Terms {
        id: id.parse()?,
        asset: seller.parse()?,
        partner: buyer.parse()?,
        direction: Direction::To,
        delivery: Delivery::Matched,
        energy: Wh::new(1)?,
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: None,
        valid_until: None,
        price: MicroCurrency::ZERO,
    })
}

fn contracts(n: u64, _now: u64) -> Built {
    let contracts = items(n, 1_000, |i| {
        let terms = terms(&format!("x/c{i}"), "x/seller", "x/buyer")?;
        Ok(NewContract {
            terms,
            status: Status::Active,
            priority: 1,
        })
    })?;
    Ok(Action::AddContracts { contracts })
}

fn packed(n: u64, now: u64) -> Built {
    let meters: [AssetId; 1] = ["x/packed".parse()?];
    if n == 0 {
        return Ok(Action::AddRoster {
            meters: meters.into(),
        });
    }
    let mut rows = Rows::with_capacity(0);
    (0..50_000).for_each(|consumption| {
        rows.push(Row {
            place: 0,
            consumption,
            co2eq: 0,
        })
    });
    let batch = RosterBatch {
        roster: roster_id(&meters),
        epoch: Epoch::new(now + 4)?,
        label: "m".parse()?,
        rows,
    };
    Ok(Action::SettleRoster { batch })
}

/// Two small readings of a new meter book thousands of epochs.
fn reading(n: u64, now: u64) -> Built {
    Ok(Action::UpdateReading {
        meter: format!("x/register{}", n / 2).parse()?,
        time: Some(Timestamp::new((now - 8_000 * (1 - n % 2)) * EPOCH_MS)?),
        reading: Wh::new(1_000_000 * (n % 2))?,
        stage: false,
    })
}

/// Each late value gets another version of its seal.
fn correction(n: u64, now: u64) -> Built {
    match n % 2 {
        0 => values(0, 1, |_| value("x/late", now - 1, "m")),
        _ => Ok(Action::SealEpoch {
            epoch: Epoch::new(now - 1)?,
            under: Some("x/late".parse()?),
        }),
    }
}

fn allowances(n: u64, _now: u64) -> Built {
    let allowances = items(n, 1_000, |i| {
        let mut allowance = Allowance::empty(format!("x/m{}", i % 1_000).parse()?, Epoch::new(n)?);
        allowance.include(allowance.first, 0, 1);
        Ok(allowance)
    })?;
    Ok(Action::AllowValues { allowances })
}

/// Opens the market for [`orders`], and admits its member.
pub(super) fn market() -> Built<[Action; 2]> {
    let market: AssetId = "x/market".parse()?;
    let assets = vec!["x/bound".parse()?];
    let terms = MarketTerms {
        kind: MarketKind::Uniform,
        price_rule: PriceRule::Range,
        k: 0,
        gate: 0,
        horizon: 10_000,
        max_energy: 1_000,
        min_price: 0,
        max_price: 1_000,
        imbalance_buy: 1_000,
        imbalance_sell: 0,
    };
    Ok([
        Action::OpenMarket {
            market: market.clone(),
            terms,
        },
        Action::AdmitMembers { market, assets },
    ])
}

/// Fills one book after another with the longest lists.
fn orders(n: u64, now: u64) -> Built {
    let bid = |price| Order {
        side: Side::Bid,
        energy: 1,
        price,
    };
    let list = |i| {
        Ok(OrderList {
            market: "x/market".parse()?,
            asset: "x/bound".parse()?,
            epoch: Epoch::new(now + 2 + i % 9_000)?,
            revision: n + 1,
            orders: (0..1_000).map(bid).collect(),
        })
    };
    items(n, 20, list).map(|lists| Action::SetOrders { lists })
}
