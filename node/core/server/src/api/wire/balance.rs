//! The response for a balance: its figures, its peers and the statements that it covers.

use ledger::AssetId;
use ledger::query::read::EafFigures;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::journal_reader::JournalPrefix;
use super::peers::Peers;
use super::records::{Booking, Sum};
use crate::api::http::ApiError;
use crate::api::http::json_writer::JsonWriter;
use crate::backend::Backend;

/// In a response with many balances, one with more statements than this lists neither them nor its peers.
pub(crate) const LISTED: usize = 1_000;

#[derive(Serialize, JsonSchema)]
pub(crate) struct OpenBalance<'a> {
    #[serde(rename = "assetId")]
    asset: &'a str,
    epoch: u64,
    r#in: Sum,
    out: Sum,
    /// Net Wh from the upstream once sealed; an open balance ignores contracts. In unsealedBalance: `out` minus `in`.
    pub(crate) energy: Sum,
    upstream: &'a str,
    upstream_from: &'a str,
    upstream_to: &'a str,
    upstreamenergy: Sum,
    balancesum: Sum,
    pub(crate) co2eq: Sum,
    in_co2eq: Sum,
    out_co2eq: Sum,
    upstreamco2eq: Sum,
    clearing: Clearing<'a>,
    // Placeholders: `Balance::write` streams these two.
    #[schemars(with = "Vec<Booking>")]
    transactions: (),
    #[schemars(with = "Peers")]
    peers: (),
    /// The start of the epoch, in Unix milliseconds. Present in latestBalances.
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<u64>,
    /// The number of statements left out of `transactions` and `peers`, which are then empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    omitted: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Clearing<'a> {
    pub(crate) from: &'a str,
    pub(crate) to: &'a str,
    pub(crate) epoch: u64,
    pub(crate) energy: Sum,
    pub(crate) co2eq: Sum,
}

impl<'a> OpenBalance<'a> {
    /// `energy` and `co2eq` are those exchanged with the upstream, as in a seal.
    pub(crate) fn new(
        asset: &'a AssetId,
        figures: &EafFigures,
        [upstream, from, to]: [&'a AssetId; 3],
        clearing: Clearing<'a>,
    ) -> OpenBalance<'a> {
        OpenBalance {
            asset: asset.as_str(),
            epoch: clearing.epoch,
            r#in: Sum(figures.energy_in),
            out: Sum(figures.energy_out),
            energy: Sum(figures.upstream_energy),
            upstream: upstream.as_str(),
            upstream_from: from.as_str(),
            upstream_to: to.as_str(),
            upstreamenergy: Sum(figures.upstream_energy),
            balancesum: Sum(figures.balance_sum),
            co2eq: Sum(figures.upstream_co2),
            in_co2eq: Sum(figures.co2_in),
            out_co2eq: Sum(figures.co2_out),
            upstreamco2eq: Sum(figures.upstream_co2),
            clearing,
            transactions: (),
            peers: (),
            time: None,
            omitted: None,
        }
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

    /// Omits the lists if they are longer than `most`, and notes the omission.
    pub(crate) fn shorten(&mut self, most: usize) {
        if self.len() > most {
            self.fields.insert("omitted".to_owned(), self.len().into());
        }
    }

    /// Writes the balance with its fields sorted by name.
    pub(crate) async fn write(self, backend: &dyn Backend, out: &mut JsonWriter) -> Result<(), ApiError> {
        let listed = match self.fields.contains_key("omitted") {
            true => 0..0,
            false => 0..self.len(),
        };
        out.begin(b'{');
        for (name, value) in &self.fields {
            out.name(name);
            match name.as_str() {
                "peers" => {
                    let mut peers = Peers::of(&self.statements.asset);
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
