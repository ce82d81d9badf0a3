//! How a seal looks: EAF's figures, SPEC's fields, and this node's token.
//!
//! `in`, `out` and their CO2 are over the whole watermark; `energy` is `upstreamenergy`, what came from the upstream less
//! what went to it, after the contracts; `balancesum` is EAF's, before step 3. `upstream` is the side on which that energy
//! flowed. `block` is the log index of the seal's block, which is also the `index` of the entry that made it.
//!
//! `seal` is a compact JWT ([`crate::keys::jwt`]) which this node issues only for a block that it signed. It is null when the
//! node's own calculation wasn't done within about a second of sealing; `balancing.balance` has it later.

use ledger::Ledger;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::state::journal::SealRecord;
use ledger::{AssetId, Epoch};
use serde_json::json;

use super::balance::Balance;
use super::records;
use crate::backend::Backend;
use crate::keys::jwt::{self, Claims};

/// A seal that still lacks its token.
pub(crate) struct Sealed {
    balance: Balance,
    claims: Claims,
}

impl Sealed {
    /// The balance, with the token if this node signed the block.
    pub(crate) fn finish(self, backend: &dyn Backend, signed: bool) -> Balance {
        let mut balance = self.balance;
        let token =
            signed.then(|| jwt::issue(&self.claims, &backend.node_key(), |message| backend.sign(message)));
        balance.fields.insert("seal".to_owned(), json!(token));
        balance
    }

    /// The same for whoever reads. He doesn't wait for a signature: what isn't signed by now has no token.
    pub(crate) fn read(self, backend: &dyn Backend) -> Balance {
        let signed = backend.has_signed(self.claims.block);
        self.finish(backend, signed)
    }
}

/// Everything about a seal but its token.
pub(crate) fn render(ledger: &Ledger, record: &SealRecord) -> Sealed {
    let (seal, figures) = (&record.seal, ledger.eaf_figures(record));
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
    let mut fields = json!({
        "assetId": seal.asset,
        "epoch": seal.epoch,
        "in": records::sum(figures.energy_in),
        "out": records::sum(figures.energy_out),
        "energy": records::sum(figures.upstream_energy),
        "upstream": upstream,
        "upstream_from": seal.upstream_from,
        "upstream_to": seal.upstream_to,
        "upstreamenergy": records::sum(figures.upstream_energy),
        "balancesum": records::sum(figures.balance_sum),
        "co2eq": records::sum(figures.upstream_co2),
        "in_co2eq": records::sum(figures.co2_in),
        "out_co2eq": records::sum(figures.co2_out),
        "upstreamco2eq": records::sum(figures.upstream_co2),
        "clearing": { "from": from, "to": to, "epoch": seal.epoch, "energy": -seal.residual.get(), "co2eq": records::sum(figures.closing_co2) },
        "auditId": audit,
        "version": seal.version,
        "watermark": seal.watermark,
        "residual": seal.residual,
        "position": seal.position,
        "contracts": seal.contracts.iter().map(records::served).collect::<Vec<_>>(),
        "digest": record.digest,
        "previous": seal.previous,
        "block": record.index,
        "index": record.index,
    });
    if let Some(standing) = seal.standing {
        fields["standing"] = json!(standing);
    }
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
        // The token is issued now, by the ledger's time; whole seconds, as RFC 7519 has them.
        iat: ledger.now().get() / 1000,
    };
    let watermark = usize::try_from(seal.watermark).unwrap_or(usize::MAX);
    Sealed {
        balance: Balance::new(ledger, (&seal.asset, seal.epoch), watermark, fields),
        claims,
    }
}

/// The name under which an audit of a seal is known: of which asset, epoch and version.
pub(crate) fn audit_id(asset: &AssetId, epoch: Epoch, version: u32) -> String {
    let name = format!("{asset}/{epoch}/{version}");
    base64url(&digest("audit-id", name.as_bytes()).0[..12])
}
