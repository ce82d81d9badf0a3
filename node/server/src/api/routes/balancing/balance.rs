//! Balances: `balancing.balance`, `.unsealedBalance`, `.sealedBalance`, `.isSealed`, `.latestBalances`.
//!
//! A sealed balance looks as [`super::sealed`] says. An open one has the same figures over the journal as it is at that moment; its
//! `clearing` is what sealing would book, with the sign of `out − in + upstreamenergy`. Its `energy` is, as in EAF, `out − in` in
//! `unsealedBalance`; everywhere else it is what it will be when sealed, but for contracts: what came from the upstream, less what
//! went there.

use ledger::model::seal::SealRef;
use ledger::{AssetId, Epoch, Ledger, Refusal};
use serde_json::{Value, json};

use super::sealed;
use super::shown::{LISTED, Shown};
use crate::api::answer::Answer;
use crate::api::backend::Backend;
use crate::api::call::{Call, known, ledger_at};
use crate::api::error::Fault;
use crate::api::paging::{LIMIT, OFFSET, Page};
use crate::api::params::{self, page};
use crate::api::route::{Access, Body, Methods, Param, Route, optional, required, schema};
use crate::api::wire;

/// Balances in one answer.
const MOST: usize = 100;
const PARAMS: &[Param] = &[
    required("assetId", schema::ID, "the asset"),
    required("epoch", schema::EPOCH, "the epoch"),
];
const BALANCE: &str =
    r##"{"oneOf":[{"$ref":"#/components/schemas/Sealed"},{"$ref":"#/components/schemas/OpenBalance"}]}"##;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.balance",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "The newest sealed balance, or the open one if there is none.",
        params: PARAMS,
        answer: BALANCE,
        refusals: &[],
        handler: |call| Box::pin(balance(call)),
    },
    Route {
        name: "balancing.unsealedBalance",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "The open balance of an epoch that isn't sealed.",
        params: PARAMS,
        answer: r##"{"$ref":"#/components/schemas/OpenBalance"}"##,
        refusals: &["already_sealed"],
        handler: |call| Box::pin(unsealed(call)),
    },
    Route {
        name: "balancing.sealedBalance",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "All versions of the seal, the newest first; none if it isn't sealed.",
        params: &[
            PARAMS[0],
            PARAMS[1],
            OFFSET,
            LIMIT,
            optional(
                "brief",
                schema::FLAG,
                "leave out `transactions` and `peers`; `omitted` says how many statements there are",
            ),
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Sealed"}}"##,
        refusals: &[],
        handler: |call| Box::pin(versions(call)),
    },
    Route {
        name: "balancing.isSealed",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "Whether there is a seal.",
        params: PARAMS,
        answer: r#"{"type":"boolean"}"#,
        refusals: &[],
        handler: |call| Box::pin(is_sealed(call)),
    },
    Route {
        name: "balancing.latestBalances",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "The balances of `n` epochs in a row, newest first, each with the `time` at which its epoch begins: back from the \
                newest in which the asset has a statement and that isn't in the future, or is before `before`. Where a balance is \
                over more than 1000 statements, `transactions` and `peers` are empty and `omitted` says how many they are; \
                balancing.balance has them.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            optional("n", schema::LIMIT, "how many; 1 if not given, at most 100"),
            optional(
                "before",
                schema::EPOCH,
                "only epochs before this one, the future included",
            ),
        ],
        answer: r##"{"type":"array","items":{"oneOf":[{"$ref":"#/components/schemas/Sealed"},{"$ref":"#/components/schemas/OpenBalance"}]}}"##,
        refusals: &[],
        handler: |call| Box::pin(latest(call)),
    },
];

/// What an open balance calls its energy.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Energy {
    /// What went out, less what came in.
    Net,
    /// What came from the upstream, less what went there, once it is sealed.
    Upstream,
}

/// The balance of a journal, none of which is sealed.
fn open(ledger: &Ledger, asset: &AssetId, epoch: Epoch, said: Energy) -> Shown {
    let [upstream_from, upstream_to] = ledger.upstreams_in(asset, epoch);
    let figures = ledger.open_figures(asset, epoch);
    let net = figures.energy_out - figures.energy_in;
    let co2 = figures.co2_out - figures.co2_in;
    let clearing = net + figures.upstream_energy;
    let energy = match said {
        Energy::Net => net,
        Energy::Upstream => figures.upstream_energy + clearing,
    };
    let draws = if clearing == 0 {
        figures.upstream_energy > 0
    } else {
        clearing > 0
    };
    let (upstream, from, to) = if draws {
        (&upstream_from, &upstream_from, asset)
    } else {
        (&upstream_to, asset, &upstream_to)
    };
    let fields = json!({
        "assetId": asset,
        "epoch": epoch,
        "in": wire::sum(figures.energy_in),
        "out": wire::sum(figures.energy_out),
        "energy": wire::sum(energy),
        "upstream": upstream,
        "upstream_from": upstream_from,
        "upstream_to": upstream_to,
        "upstreamenergy": wire::sum(figures.upstream_energy),
        "balancesum": wire::sum(figures.balance_sum),
        "co2eq": wire::sum(co2),
        "in_co2eq": wire::sum(figures.co2_in),
        "out_co2eq": wire::sum(figures.co2_out),
        "upstreamco2eq": wire::sum(figures.upstream_co2),
        "clearing": {
            "from": from,
            "to": to,
            "epoch": epoch,
            "energy": wire::sum(clearing),
            "co2eq": wire::sum(co2 + figures.upstream_co2),
        },
    });
    let len = ledger.journal_len(asset, epoch);
    Shown::new(ledger, (asset, epoch), len, fields)
}

/// The newest sealed balance, or the open one.
async fn newest(backend: &dyn Backend, asset: &AssetId, epoch: Epoch) -> Result<Shown, Fault> {
    let sealed = {
        let ledger = ledger_at(backend, epoch).await?;
        match ledger.seal_record(asset, epoch, None) {
            Some(record) => sealed::render(&ledger, record),
            None => return Ok(open(&ledger, asset, epoch, Energy::Upstream)),
        }
    };
    Ok(sealed.read(backend))
}

fn asked(call: &Call) -> Result<(AssetId, Epoch), Fault> {
    let asset = call.params.required("assetId", params::asset)?;
    let epoch = call.params.required("epoch", params::epoch)?;
    known(&call.ledger(), &asset)?;
    Ok((asset, epoch))
}

/// The answer that is one balance.
fn answer(call: Call, balance: Shown) -> Answer {
    Answer::written(balance.len(), |mut out| async move {
        balance.write(&*call.backend, &mut out).await?;
        out.finish().await
    })
}

async fn balance(call: Call) -> Result<Answer, Fault> {
    let (asset, epoch) = asked(&call)?;
    let balance = newest(&*call.backend, &asset, epoch).await?;
    Ok(answer(call, balance))
}

async fn unsealed(call: Call) -> Result<Answer, Fault> {
    let (asset, epoch) = asked(&call)?;
    let balance = {
        let ledger = call.ledger_at(epoch).await?;
        if let Some(record) = ledger.seal_record(&asset, epoch, None) {
            let (version, digest) = (record.seal.version, record.digest);
            let seal = SealRef {
                asset,
                epoch,
                version,
            };
            return Err(Refusal::AlreadySealed { seal, digest }.into());
        }
        open(&ledger, &asset, epoch, Energy::Net)
    };
    Ok(answer(call, balance))
}

async fn versions(call: Call) -> Result<Answer, Fault> {
    let (asset, epoch) = asked(&call)?;
    let page = Page::asked(&call.params)?;
    let is_brief = call.params.optional("brief", params::flag)?.unwrap_or(false);
    let (versions, statements) = {
        let ledger = call.ledger_at(epoch).await?;
        let versions = ledger.seals(&asset, epoch).len();
        (versions, ledger.journal_len(&asset, epoch))
    };
    Ok(Answer::written(statements, move |mut out| async move {
        let backend = &*call.backend;
        let shown = out.turn_to(page, versions);
        out.begin(b'[');
        for place in shown {
            let version = u32::try_from(versions - 1 - place).ok();
            let sealed = {
                let ledger = ledger_at(backend, epoch).await?;
                let record = ledger.seal_record(&asset, epoch, version);
                record.map(|record| sealed::render(&ledger, record))
            };
            if let Some(sealed) = sealed {
                let mut balance = sealed.read(backend);
                if is_brief {
                    balance.shorten(0);
                }
                balance.write(backend, &mut out).await?;
            }
        }
        out.end(b']');
        out.finish().await
    }))
}

async fn is_sealed(call: Call) -> Result<Answer, Fault> {
    let (asset, epoch) = asked(&call)?;
    let sealed = !call.ledger_at(epoch).await?.seals(&asset, epoch).is_empty();
    Ok(Value::from(sealed).into())
}

async fn latest(call: Call) -> Result<Answer, Fault> {
    let asset = call.params.required("assetId", params::asset)?;
    let n = call.params.optional("n", page(MOST))?.unwrap_or(1) as u64;
    let before = call.params.optional("before", params::epoch)?;
    let (newest_epoch, epoch_ms) = {
        let ledger = call.ledger();
        known(&ledger, &asset)?;
        let epoch_ms = ledger.epoch_ms().unwrap_or(u64::MAX);
        let future = Epoch::new(ledger.now().get() / epoch_ms + 1).ok();
        (ledger.epochs_of(&asset, before.or(future), 1).pop(), epoch_ms)
    };
    Ok(Answer::written(LISTED, move |mut out| async move {
        let backend = &*call.backend;
        out.begin(b'[');
        for back in 0..n {
            let Some(epoch) = newest_epoch.and_then(|newest| newest.earlier(back)) else {
                break;
            };
            let mut balance = newest(backend, &asset, epoch).await?;
            let time = epoch.get().saturating_mul(epoch_ms);
            balance.fields.insert("time".to_owned(), time.into());
            balance.shorten(LISTED);
            balance.write(backend, &mut out).await?;
        }
        out.end(b']');
        out.finish().await
    }))
}
