//! The response for a balance: its figures, its peers and the statements that it covers.

use ledger::AssetId;
use ledger::query::read::EafFigures;
use protocol::response::books::balance::{Clearing, OpenBalance, Peers};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::journal_reader::JournalPrefix;
use super::peers::PeerTotals;
use super::records::Sum;
use crate::api::http::ApiError;
use crate::api::http::json_writer::JsonWriter;
use crate::backend::Backend;

/// In a response with many balances, one with more statements than this lists neither them nor its peers.
pub(crate) const LISTED: usize = 1_000;

/// `energy` and `co2eq` are those exchanged with the upstream, as in a seal.
pub(crate) fn open_balance(
    asset: &AssetId,
    figures: &EafFigures,
    [upstream, from, to]: [&AssetId; 3],
    clearing: Clearing,
) -> OpenBalance {
    OpenBalance {
        asset: asset.as_str().into(),
        epoch: clearing.epoch,
        r#in: Sum(figures.energy_in),
        out: Sum(figures.energy_out),
        energy: Sum(figures.upstream_energy),
        upstream: upstream.as_str().into(),
        upstream_from: from.as_str().into(),
        upstream_to: to.as_str().into(),
        upstreamenergy: Sum(figures.upstream_energy),
        balancesum: Sum(figures.balance_sum),
        co2eq: Sum(figures.upstream_co2),
        in_co2eq: Sum(figures.co2_in),
        out_co2eq: Sum(figures.co2_out),
        upstreamco2eq: Sum(figures.upstream_co2),
        clearing,
        // `Balance::write` streams these two.
        transactions: Vec::new(),
        peers: Peers::default(),
        time: None,
        omitted: None,
    }
}

/// An open or sealed balance, ready to be streamed.
#[derive(Debug)]
pub(crate) struct Balance {
    pub(crate) fields: Map<String, Value>,
    statements: JournalPrefix,
}

impl Balance {
    /// `fields` is an [`OpenBalance`] or contains one.
    pub(crate) fn new(fields: impl Serialize, statements: JournalPrefix) -> Balance {
        let fields = json!(fields)
            .as_object_mut()
            .map(std::mem::take)
            .unwrap_or_default();
        Balance { fields, statements }
    }

    /// The number of statements that the balance covers.
    pub(crate) fn len(&self) -> usize {
        self.statements.len
    }

    /// Omits the lists if they are longer than `max`, and notes the omission.
    pub(crate) fn shorten(&mut self, max: usize) {
        if self.len() > max {
            self.fields.insert("omitted".to_owned(), self.len().into());
        }
    }

    /// Writes the balance with its fields sorted by name.
    pub(crate) async fn write(self, backend: &dyn Backend, out: &mut JsonWriter) -> Result<(), ApiError> {
        let listed = if self.fields.contains_key("omitted") {
            0..0
        } else {
            0..self.len()
        };
        out.begin(b'{');
        for (name, value) in &self.fields {
            out.name(name);
            match name.as_str() {
                "peers" => {
                    let mut peers = PeerTotals::of(&self.statements.asset);
                    let mut parts = self.statements.read(backend, listed.clone());
                    while let Some((_, part)) = parts.next().await? {
                        part.iter().for_each(|statement| peers.add(statement));
                        tokio::task::yield_now().await;
                    }
                    peers.write(out).await?;
                }
                "transactions" => {
                    self.statements
                        .write(backend, listed.clone(), out, |_, _, _| {})
                        .await?
                }
                _ => out.item(value),
            }
        }
        out.end(b'}');
        out.flush_if_full().await
    }
}
