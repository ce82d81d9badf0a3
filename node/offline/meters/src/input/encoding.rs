//! Converts a table's text to UTF-8, in one pass.
//!
//! A file has one encoding: UTF-8 or a Windows code page. They agree on ASCII, so the choice waits for the
//! first block with other bytes, which may be far into the file.

use std::io::{self, Cursor, Read};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1250, WINDOWS_1252};

use crate::base::limits;
use crate::base::text::words;
use crate::heading::quantity::Quantity;

const BLOCK_BYTES: u64 = 64 * 1024;
/// The bytes at a file's start whose words choose the code page.
const HEADING_BYTES: usize = 4_096;

/// The Western code page, or the Central European one if that gives more of the words that headings have.
/// Saved layouts match the decoded headings, so this choice must not change.
pub(crate) fn code_page(start: &[u8]) -> &'static Encoding {
    let start = &start[..start.len().min(HEADING_BYTES)];
    let known_words = |code_page: &'static Encoding| {
        let text = code_page.decode_without_bom_handling(start).0;
        words(&text)
            .iter()
            .filter(|word| Quantity::of(std::slice::from_ref(*word)).is_some())
            .count()
    };
    if !start.is_ascii() && known_words(WINDOWS_1250) > known_words(WINDOWS_1252) {
        WINDOWS_1250
    } else {
        WINDOWS_1252
    }
}

/// Yields valid UTF-8, and fails at a line that contradicts the file's encoding.
pub(crate) struct Decoded<R> {
    input: R,
    code_page: &'static Encoding,
    /// `None` while all bytes have been ASCII.
    encoding: Option<&'static Encoding>,
    block: Cursor<Vec<u8>>,
    /// The line in which the next block begins.
    line: usize,
}

impl<R: Read> Decoded<R> {
    /// `code_page` applies unless the text is in UTF-8.
    pub(crate) fn new(input: R, code_page: &'static Encoding) -> Self {
        Self {
            input,
            code_page,
            encoding: None,
            block: Cursor::default(),
            line: 1,
        }
    }

    fn next_block(&mut self) -> io::Result<()> {
        let mut bytes = std::mem::take(&mut self.block).into_inner();
        bytes.clear();
        let mut input = self.input.by_ref().take(limits::LINE.max);
        let mut count = input.by_ref().take(BLOCK_BYTES).read_to_end(&mut bytes)?;
        // A block that ends in ASCII splits no character.
        while count > 0 && bytes.last().is_some_and(|last| !last.is_ascii()) {
            count = input.by_ref().take(1).read_to_end(&mut bytes)?;
        }

        if !bytes.is_ascii() {
            bytes = self.decode(bytes)?;
        }
        self.line += line_breaks(&bytes);
        self.block = Cursor::new(bytes);
        Ok(())
    }

    fn decode(&mut self, bytes: Vec<u8>) -> io::Result<Vec<u8>> {
        let valid = Encoding::utf8_valid_up_to(&bytes);
        let is_utf8 = valid == bytes.len();
        let encoding = *self
            .encoding
            .get_or_insert(if is_utf8 { UTF_8 } else { self.code_page });

        if encoding == UTF_8 {
            return if is_utf8 {
                Ok(bytes)
            } else {
                Err(self.mixed(&bytes[..valid]))
            };
        }
        if let Some(at) = first_utf8_letter(&bytes) {
            return Err(self.mixed(&bytes[..at]));
        }
        Ok(encoding
            .decode_without_bom_handling(&bytes)
            .0
            .into_owned()
            .into_bytes())
    }

    /// The error for the bytes that follow `before` in their block.
    fn mixed(&self, before: &[u8]) -> io::Error {
        let line = self.line + line_breaks(before);
        let message = format!(
            "line {line}: the file mixes UTF-8 with another encoding: check its letters, and save it as UTF-8"
        );
        io::Error::new(io::ErrorKind::InvalidData, message)
    }
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.block.position() == self.block.get_ref().len() as u64 {
            self.next_block()?;
        }
        self.block.read(buffer)
    }
}

fn line_breaks(bytes: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', bytes).count()
}

/// Finds a Latin letter or sign in UTF-8. A code page has no invalid bytes, and would turn `é` into `Ã©`.
fn first_utf8_letter(bytes: &[u8]) -> Option<usize> {
    let is_continued = |at: &usize| matches!(bytes.get(at + 1), Some(0x80..=0xbf));
    (0xc2..=0xc5)
        .filter_map(|lead| memchr::memchr_iter(lead, bytes).find(is_continued))
        .min()
}
