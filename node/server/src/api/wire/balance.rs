//! A balance on its way to the client: its figures, who traded with whom, and the statements that it is over.

use ledger::Ledger;
use ledger::{AssetId, Epoch};
use serde_json::{Map, Value};

use super::journal_reader::JournalPrefix;
use super::peers::Peers;
use super::records;
use crate::api::http::ApiError;
use crate::api::http::json_writer::JsonWriter;
use crate::backend::Backend;

/// A balance over more statements than this lists neither them nor the peers, where there are many balances in one answer.
pub(crate) const LISTED: usize = 1_000;

/// A balance.
#[derive(Debug)]
pub(crate) struct Balance {
    /// What it says beside the lists.
    pub(crate) fields: Map<String, Value>,
    statements: JournalPrefix,
}

impl Balance {
    /// A balance with these fields, over the first `len` statements of its journal.
    pub(crate) fn new(
        ledger: &Ledger,
        (asset, epoch): (&AssetId, Epoch),
        len: usize,
        fields: Value,
    ) -> Balance {
        let mut fields = match fields {
            Value::Object(fields) => fields,
            _ => Map::new(),
        };
        for list in ["peers", "transactions"] {
            fields.insert(list.to_owned(), Value::Null);
        }
        Balance {
            fields,
            statements: JournalPrefix::of(ledger, asset, epoch, len),
        }
    }

    /// How many statements it is over.
    pub(crate) fn len(&self) -> usize {
        self.statements.len
    }

    /// Leaves the lists out if they are longer than that, and says so.
    pub(crate) fn shorten(&mut self, most: usize) {
        if self.len() > most {
            self.fields.insert("omitted".to_owned(), self.len().into());
        }
    }

    /// Writes it, its fields in the order of their names.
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
                    out.begin(b'[');
                    let mut parts = self.statements.read(backend, listed.clone());
                    while let Some((_, part)) = parts.next().await? {
                        for statement in &*part {
                            out.item(&records::statement(statement));
                            out.flush_if_full().await?;
                        }
                    }
                    out.end(b']');
                }
                _ => out.item(value),
            }
        }
        out.end(b'}');
        out.flush_if_full().await
    }
}
