//! Follows the event stream. The client often disconnects, and resumes at a random node with the last id that
//! it received.

use std::time::Duration;

use checkers::history::services::EventBatch;
use http_body_util::BodyExt as _;
use serde_json::Value;

use crate::clients::workload::client::Client;
use crate::support::rng::PerMillion;
use crate::support::trace;

/// Parses the server-sent events of one connection into batches. Events after the last id are dropped, as a
/// client must expect them again.
struct Parser {
    /// The received part of the current line.
    line: Vec<u8>,
    /// The type of the current event.
    kind: String,
    batch: EventBatch,
    /// The id that ended the last batch.
    last_id: String,
}

impl Parser {
    fn new(node: u64, asset: Option<String>, last_id: String) -> Self {
        let batch = EventBatch {
            node,
            asset,
            after: index_of(&last_id),
            ..EventBatch::default()
        };
        Parser {
            line: Vec::new(),
            kind: String::new(),
            batch,
            last_id,
        }
    }

    /// Takes the next bytes of the stream, and returns the batches that they complete.
    fn feed(&mut self, bytes: &[u8], now_ms: u64) -> Vec<EventBatch> {
        let mut batches = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                let line = std::mem::take(&mut self.line);
                batches.extend(self.parse_line(String::from_utf8_lossy(&line).trim_end(), now_ms));
            }
        }
        batches
    }

    fn parse_line(&mut self, line: &str, now_ms: u64) -> Option<EventBatch> {
        let (field, value) = line.split_once(": ")?;
        // Malformed data is recorded as text, which the checker reports.
        let data = || serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
        match (field, self.kind.as_str()) {
            ("event", _) => value.clone_into(&mut self.kind),
            ("data", "statement") => self.batch.statements.push(data()),
            ("data", "seal") => self.batch.seals.push(data()),
            ("data", "gap") => self.batch.has_gap = true,
            ("id", _) => {
                let next = Parser::new(self.batch.node, self.batch.asset.clone(), value.to_owned());
                let mut batch = std::mem::replace(self, next).batch;
                batch.at_ms = now_ms;
                batch.until = self.batch.after;
                return Some(batch);
            }
            _ => {}
        }
        None
    }
}

/// The log index in an event id, which may be followed by a checksum.
fn index_of(id: &str) -> u64 {
    let index = id.split_once('.').map_or(id, |(index, _)| index);
    index.parse().unwrap_or(0)
}

impl Client {
    /// Follows the stream from the start of the log. Half of the connections ask for only one asset.
    pub(super) async fn follow_events(mut self) {
        let mut last_id = "0".to_owned();
        loop {
            let node = self.any_node();
            let is_filtered = self.rng.chance(PerMillion::percent(50));
            let asset = is_filtered.then(|| self.rng.pick(&self.community.assets).clone());
            let mut parser = Parser::new(node, asset, last_id);

            let duration = Duration::from_millis(self.rng.within(50..=2_000));
            // The timeout disconnects, possibly in the middle of an entry.
            let _ = tokio::time::timeout(duration, self.listen(&mut parser)).await;

            last_id = parser.last_id;
            trace::record(format_args!("events leaves n{node} at id {last_id}"));
            self.pause(1..=300).await;
        }
    }

    /// Records the events of one connection until it ends.
    async fn listen(&self, parser: &mut Parser) -> Option<()> {
        let node = parser.batch.node;
        let asset = parser.batch.asset.as_deref();
        let mut body = self.http.events(node, asset, &parser.last_id).await?;
        self.count("an event stream resumed");

        loop {
            let bytes = body.frame().await?.ok()?.into_data().ok()?;
            let mut history = self.history.lock();
            for batch in parser.feed(&bytes, self.time.now_ms()) {
                if batch.has_gap {
                    history.count("a gap in an event stream");
                }
                self.services.lock().events.push(batch);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn batches_end_at_ids_however_the_stream_is_split() {
        let stream = "id: 4\n\nevent: statement\ndata: {\"from\": \"Süd\"}\n\nevent: seal\ndata: 2\nid: 7.0000000123\n\n\
                      event: gap\ndata: {}\nid: 9\n\nevent: seal\ndata: 3\nid: 1";
        for size in [1, 7, stream.len()] {
            let mut parser = Parser::new(2, None, "4".to_owned());
            let pieces = stream.as_bytes().chunks(size);
            let batches: Vec<EventBatch> = pieces.flat_map(|piece| parser.feed(piece, 0)).collect();
            let summary = |b: &EventBatch| json!([b.after, b.until, b.has_gap, b.statements, b.seals]);
            assert_eq!(
                Value::from_iter(batches.iter().map(summary)),
                json!([[4, 4, false, [], []], [4, 7, false, [{"from": "Süd"}], [2]], [7, 9, true, [], []]])
            );
            assert_eq!(parser.last_id, "9");
        }
    }
}
