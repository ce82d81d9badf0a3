//! The response for a seal: EAF's figures, the seal's own fields, and this node's token.
//!
//! `in`, `out` and their CO2 cover everything up to the watermark. `energy` equals `upstreamenergy`: energy
//! from the upstream minus energy to it, after contracts. `balancesum` is EAF's figure, without this seal's
//! own bookings. `upstream` is the side on which that energy flowed. `block` is the log index of the seal's
//! block, which is also the `index` of the entry that made it.
//!
//! `seal` is a compact JWT ([`crate::keys::jwt`]), which this node issues only for a block that it signed. It
//! is null if the node's own calculation didn't finish within about a second of sealing; `balancing.balance`
//! returns it later.

use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::state::journal::SealRecord;
use ledger::{AssetId, Epoch, Ledger, Wh};
use protocol::response::books::balance::{Clearing, MarketDelivery, Sealed, Served};
use serde_json::json;

use super::balance::{Balance, open_balance};
use super::journal_reader::JournalPrefix;
use super::records::{self, Hex, Sum};
use crate::backend::Backend;
use crate::keys::jwt::{self, Claims};

fn market_delivery(ledger: &Ledger, record: &SealRecord) -> Option<MarketDelivery> {
    let seal = &record.seal;
    ledger
        .clearings_in(seal.epoch)
        .filter(|clearing| clearing.index <= record.index)
        .find_map(|clearing| {
            let market = &clearing.cleared.clearing.market;
            let fill = &ledger.position(market, &seal.asset, seal.epoch)?.fill;
            let backed = ledger.backed(&seal.asset, seal.epoch, Some(seal.version))?;
            (fill.bought + fill.sold > 0).then_some(MarketDelivery {
                market_id: market.as_str().into(),
                bought: fill.bought,
                sold: fill.sold,
                backed,
            })
        })
}

/// A seal that still lacks its token.
pub(crate) struct UnsignedSeal {
    balance: Balance,
    claims: Claims,
}

impl UnsignedSeal {
    /// The balance, with the token if this node signed the block.
    pub(crate) fn finish(self, backend: &dyn Backend, signed: bool) -> Balance {
        let mut balance = self.balance;
        let token =
            signed.then(|| jwt::issue(&self.claims, &backend.node_key(), |message| backend.sign(message)));
        balance.fields.insert("seal".to_owned(), json!(token));
        balance
    }

    /// The balance for a read, which doesn't wait for a signature: a block that isn't signed yet has no
    /// token.
    pub(crate) fn read(self, backend: &dyn Backend) -> Balance {
        let signed = backend.has_signed(self.claims.block);
        self.finish(backend, signed)
    }
}

/// Renders a seal without its token.
pub(crate) fn render(ledger: &Ledger, record: &SealRecord) -> UnsignedSeal {
    let seal = &record.seal;
    let figures = ledger.eaf_figures(record);
    let upstream = if figures.upstream_energy > 0 {
        &seal.upstream_from
    } else {
        &seal.upstream_to
    };
    let audit = audit_id(&seal.asset, seal.epoch, seal.version);
    let (from, to) = match seal.residual.get() {
        ..0 => (&seal.upstream_from, &seal.asset),
        _ => (&seal.asset, &seal.upstream_to),
    };
    let clearing = Clearing {
        from: from.as_str().into(),
        to: to.as_str().into(),
        epoch: seal.epoch.get(),
        energy: Sum(-seal.residual.wide()),
        co2eq: Sum(figures.closing_co2),
    };
    let upstreams = [upstream, &seal.upstream_from, &seal.upstream_to];
    let contracts = seal.contracts.iter().map(|served| Served {
        contract_id: served.contract.as_str().into(),
        energy: served.energy.get(),
        total: served.total.map(Wh::get),
        reason: served.reason.map(|reason| reason.to_string()),
    });
    let fields = Sealed {
        balance: open_balance(&seal.asset, &figures, upstreams, clearing),
        audit_id: audit.clone(),
        seal: None,
        version: seal.version,
        watermark: seal.watermark,
        residual: seal.residual.get(),
        position: seal.position.get(),
        contracts: contracts.collect(),
        digest: Hex(record.digest),
        previous: Hex(seal.previous),
        block: record.index,
        index: record.index,
        standing: seal.standing.map(Wh::get),
        market: market_delivery(ledger, record),
    };
    let watermark = usize::try_from(seal.watermark).unwrap_or(usize::MAX);
    let statements = JournalPrefix::of(ledger, &seal.asset, seal.epoch, watermark);
    let balance = Balance::new(fields, statements);
    let claims = Claims {
        asset_id: seal.asset.to_string(),
        epoch: seal.epoch.get(),
        upstream: upstream.to_string(),
        balancesum: records::sum(figures.balance_sum),
        energy: records::sum(figures.upstream_energy),
        co2eq: records::sum(figures.upstream_co2),
        audit_id: audit,
        version: seal.version,
        digest: record.digest.to_string(),
        block: record.index,
        cluster: seal.cluster.to_string(),
        // The issue time is the ledger's current time, in seconds as RFC 7519 requires.
        iat: ledger.now().get() / 1000,
    };
    UnsignedSeal { balance, claims }
}

/// The audit id of a seal, derived from its asset, epoch and version.
pub(crate) fn audit_id(asset: &AssetId, epoch: Epoch, version: u32) -> String {
    let name = format!("{asset}/{epoch}/{version}");
    base64url(&digest("audit-id", name.as_bytes()).0[..12])
}
