//! Streams JSON to the client, so that a response of any length needs only a few chunks of memory.
//!
//! The writer waits in [`JsonWriter::flush_if_full`] until the client has read the previous chunk. Never
//! write while holding the ledger's lock: a client may be slow.

use bytes::Bytes;
use futures::channel::mpsc;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt as _, SinkExt as _, StreamExt as _};
use serde::Serialize;

use super::error::ApiError;
use super::paging::Page;

const CHUNK_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) text: Bytes,
    /// The offset of the list's next page, if known yet.
    pub(crate) next: Option<usize>,
}

/// A streamed response. An error ends it.
pub(crate) type Chunks = BoxStream<'static, Result<Chunk, ApiError>>;

/// Writes a whole response.
pub(crate) type Write = Box<dyn FnOnce(JsonWriter) -> BoxFuture<'static, Result<(), ApiError>> + Send>;

/// The chunks that `write` produces. It runs only while they are polled.
pub(crate) fn chunks(write: Write) -> Chunks {
    let (sender, written) = mpsc::channel(0);
    let writing = write(JsonWriter {
        text: Vec::new(),
        // As at the start of a list, the first value needs no comma.
        last_sent_byte: b'[',
        chunks: sender,
        next: None,
        failure: None,
    });

    // The writer is no task of its own. It is merged into the stream, to which it adds only its error.
    let failure = writing
        .into_stream()
        .filter_map(|result| std::future::ready(result.err().map(Err)));
    stream::select(written.map(Ok), failure).boxed()
}

#[derive(Debug)]
pub(crate) struct JsonWriter {
    /// What is written and not yet sent.
    text: Vec<u8>,
    /// Decides on the next comma while `text` is empty.
    last_sent_byte: u8,
    chunks: mpsc::Sender<Chunk>,
    /// The offset of the list's next page, once a page is selected that isn't the last.
    next: Option<usize>,
    /// Why a value in `text` is incomplete. It ends the response in place of the next chunk.
    failure: Option<serde_json::Error>,
}

impl JsonWriter {
    fn put(&mut self, value: &impl Serialize) {
        if let Err(error) = serde_json::to_writer(&mut self.text, value) {
            self.failure.get_or_insert(error);
        }
    }

    /// Writes a comma, unless a list, an object or the value of a member begins here.
    fn separate(&mut self) {
        if !matches!(
            self.text.last().unwrap_or(&self.last_sent_byte),
            b'[' | b'{' | b':'
        ) {
            self.text.push(b',');
        }
    }

    /// Begins a list or an object, with `[` or `{`.
    pub(crate) fn begin(&mut self, bracket: u8) {
        self.separate();
        self.text.push(bracket);
    }

    /// Ends a list or an object, with `]` or `}`.
    pub(crate) fn end(&mut self, bracket: u8) {
        self.text.push(bracket);
    }

    /// Writes an array element or a member's value.
    pub(crate) fn item(&mut self, value: &impl Serialize) {
        self.separate();
        self.put(value);
    }

    /// Writes a member's name; its value must follow.
    pub(crate) fn name(&mut self, name: &str) {
        self.separate();
        self.put(&name);
        self.text.push(b':');
    }

    pub(crate) fn field(&mut self, name: &str, value: &impl Serialize) {
        self.name(name);
        self.put(value);
    }

    /// Sends the buffer once it is a full chunk, and waits until the client has read it.
    pub(crate) async fn flush_if_full(&mut self) -> Result<(), ApiError> {
        if self.text.len() >= CHUNK_BYTES {
            self.flush().await?;
            // Yield, so that a long response doesn't starve other tasks on this thread.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), ApiError> {
        if let Some(error) = self.failure.take() {
            return Err(error.into());
        }

        self.last_sent_byte = self.text.last().copied().unwrap_or(self.last_sent_byte);
        let chunk = Chunk {
            text: std::mem::replace(&mut self.text, Vec::with_capacity(CHUNK_BYTES)).into(),
            next: self.next,
        };
        // The receiver also polls this future, so the send can't fail.
        let _ = self.chunks.send(chunk).await;
        Ok(())
    }

    pub(crate) async fn finish(mut self) -> Result<(), ApiError> {
        self.flush().await
    }

    /// The requested page of a list of `len` items. Records the next page's offset for the response header.
    pub(crate) fn select_page(&mut self, page: Page, len: usize) -> std::ops::Range<usize> {
        let visible = page.of(len);
        self.next = (visible.end < len).then_some(visible.end);
        visible
    }

    /// Writes a page of a list as the whole response. `item` writes the item at an index.
    pub(crate) async fn list(
        mut self,
        page: Page,
        len: usize,
        item: impl Fn(&mut JsonWriter, usize),
    ) -> Result<(), ApiError> {
        let visible = self.select_page(page, len);
        self.begin(b'[');
        for index in visible {
            item(&mut self, index);
            self.flush_if_full().await?;
        }
        self.end(b']');
        self.finish().await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use serde_json::{Value, json};

    use super::*;
    use crate::backend::RequestError;

    async fn text(mut chunks: Chunks) -> Result<Vec<u8>, ApiError> {
        let mut text = Vec::new();
        while let Some(chunk) = chunks.next().await {
            text.extend_from_slice(&chunk?.text);
        }
        Ok(text)
    }

    #[tokio::test]
    async fn the_chunks_concatenate_to_valid_json() {
        let long = "[".repeat(CHUNK_BYTES / 3);
        let written = chunks(Box::new(|mut out| {
            async move {
                out.begin(b'{');
                out.field("a", &1);
                out.name("list");
                out.begin(b'[');
                for n in 0..20 {
                    out.begin(b'{');
                    out.field("n", &n);
                    out.field("text", &long);
                    out.end(b'}');
                    out.flush_if_full().await?;
                }
                out.end(b']');
                out.name("none");
                out.begin(b'[');
                out.end(b']');
                out.end(b'}');
                out.finish().await
            }
            .boxed()
        }));
        let text = text(written).await.expect("it is written");
        let value: Value = serde_json::from_slice(&text).expect("JSON");
        assert_eq!((&value["a"], &value["none"]), (&json!(1), &json!([])));
        let places = value["list"].as_array().expect("a list").iter();
        assert!(
            places
                .map(|item| &item["n"])
                .eq((0..20).map(|n| json!(n)).collect::<Vec<_>>().iter())
        );
    }

    #[tokio::test]
    async fn the_writer_advances_only_as_chunks_are_read() {
        let rows = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&rows);
        let row = move |out: &mut JsonWriter, _| {
            counted.fetch_add(1, Ordering::SeqCst);
            out.item(&"x".repeat(CHUNK_BYTES));
        };
        let mut chunks = chunks(Box::new(|out| out.list(Page::ALL, 100, row).boxed()));
        for taken in 1..=100 {
            assert!(chunks.next().await.is_some_and(|chunk| chunk.is_ok()));
            let rows = rows.load(Ordering::SeqCst);
            assert!(
                (taken..=taken + 1).contains(&rows),
                "{taken} taken, {rows} written"
            );
        }
    }

    #[tokio::test]
    async fn a_failed_response_ends_with_its_error() {
        let broken = chunks(Box::new(|mut out| {
            async move {
                out.item(&"x".repeat(CHUNK_BYTES));
                out.flush_if_full().await?;
                Err(RequestError::Stopping.into())
            }
            .boxed()
        }));
        let end = text(broken).await.expect_err("it breaks off");
        assert_eq!(end.status().1, "stopping");
    }
}
