//! Chooses a table's encoding: UTF-8 or a Windows code page.

use encoding_rs::{Encoding, WINDOWS_1250, WINDOWS_1252};

use crate::base::text::words;
use crate::heading::quantity::Quantity;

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

/// Whether the first letter beyond ASCII is not in UTF-8.
pub(crate) fn needs_code_page(start: &[u8]) -> bool {
    std::str::from_utf8(start)
        .is_err_and(|error| error.error_len().is_some() && start[..error.valid_up_to()].is_ascii())
}
