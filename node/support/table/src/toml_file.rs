//! Reads the text of a TOML file: limited in size, in UTF-8, or in UTF-16 with a byte order mark.

use std::io::{self, Read};
use std::path::Path;

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// Parsing takes up to a hundred times a file's size in memory.
const MAX_BYTES: u64 = 8 << 20;

/// Reads a file, and drops its byte order mark. No-break spaces between its words become plain ones.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    read_from(&mut std::fs::File::open(path)?)
}

/// Like [`read`], from an open file.
pub fn read_from(file: &mut dyn Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if file.take(MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_BYTES {
        let message = format!(
            "too large for a TOML file, which may have {} MiB: is it the right file?",
            MAX_BYTES >> 20
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }

    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);

    // UTF-16 without a mark passes for UTF-8 with NULs, which TOML forbids.
    let is_invalid = |c| c == '\0' || has_errors && c == char::REPLACEMENT_CHARACTER;
    if let Some((before, _)) = text.split_once(is_invalid) {
        let line = before.split('\n').count();
        let message = format!("line {line} is not text in UTF-8: save the file as UTF-8");
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(with_plain_spaces(&text))
}

/// Replaces the spaces that TOML doesn't know, which text from web pages has, outside strings and comments.
fn with_plain_spaces(text: &str) -> String {
    let is_special = |c: char| c.is_whitespace() && !c.is_ascii();
    if !text.contains(is_special) {
        return text.to_owned();
    }

    // Each byte of such a space becomes a plain one, so that tokens have the same place in both texts.
    let mut plain = String::new();
    for c in text.chars() {
        if is_special(c) {
            plain += &" ".repeat(c.len_utf8());
        } else {
            plain.push(c);
        }
    }

    let mut result = String::new();
    for token in Source::new(&plain).lex() {
        let source = if token.kind() == TokenKind::Whitespace {
            &plain
        } else {
            text
        };
        result += &source[token.span().start()..token.span().end()];
    }
    result
}

#[cfg(test)]
mod tests {
    use phrases::{Only, Says as _, phrase};

    use super::*;

    fn decoded(mut bytes: &[u8]) -> Result<String, String> {
        read_from(&mut bytes).map_err(|error| error.to_string())
    }

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn each_encoding_gives_the_same_text() {
        let text = "a = 'Straße € Michał \u{fffd}'\r\n";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.as_bytes(),
            marked.as_bytes(),
            &utf16(&marked, u16::to_le_bytes),
            &utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decoded(bytes).as_deref(), Ok(text));
        }
    }

    #[test]
    fn a_no_break_space_is_a_space_between_words_and_stays_in_a_string() {
        let text = "\u{a0}a\u{202f}=\u{a0}'x\u{a0}y' #\u{a0}z\n";
        let expected = "  a   =  'x\u{a0}y' #\u{a0}z\n";
        assert_eq!(decoded(text.as_bytes()).as_deref(), Ok(expected));
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for (bytes, line) in [
            (&b"#\r\na = 'Stra\xdfe'"[..], 2),
            (b"#\n\n\xc8\xe2\xe0\xed", 3),
            (b"\xc3\xa4\n\xe4", 2),
            (b"\xff\xfe\n\0a", 2),
            (&utf16("a = 1", u16::to_le_bytes), 1),
            (&utf16("a = 1", u16::to_be_bytes), 1),
        ] {
            let message = phrase!("line {line} is not text in UTF-8: save the file as UTF-8", line);
            assert_eq!(decoded(bytes).expect_err("no UTF-8"), Only(message));
        }
    }

    #[test]
    fn an_endless_file_is_refused() {
        let error = read_from(&mut io::repeat(b'#')).expect_err("endless");
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn any_two_bytes_are_decoded_or_refused_with_a_remedy() {
        let remedy = phrase!("save the file as UTF-8");
        for pair in 0..=u16::MAX {
            match decoded(&pair.to_le_bytes()) {
                Ok(text) => assert!(!text.contains('\0')),
                Err(error) => assert!(error.says_last(remedy)),
            }
        }
    }
}
