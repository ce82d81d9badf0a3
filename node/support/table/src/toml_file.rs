//! Reads the text of a TOML file: limited in size, and in the encodings that editors on Windows save.

use std::io::{self, Read};
use std::path::Path;

/// Parsing takes up to a hundred times a file's size in memory.
const MAX_BYTES: u64 = 8 << 20;
/// The characters 0x80 to 0x9F of Windows-1252. The others are those of Unicode.
const WINDOWS_1252: &str = "€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ";

/// Reads a file in UTF-8, UTF-16 or Windows-1252, and drops its byte order mark.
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
    // Each decoder writes NUL, which TOML forbids, for what it can't decode.
    let text = match bytes[..] {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(&bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(&bytes, u16::from_be_bytes),
        _ => String::from_utf8(bytes).unwrap_or_else(|error| code_page(error.as_bytes())),
    };
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.split('\n').count();
        let message =
            format!("line {line} is not text in UTF-8, UTF-16 or Windows-1252: save the file as UTF-8");
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(text.strip_prefix('\u{feff}').unwrap_or(&text).to_owned())
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = bytes.chunks(2).map(|pair| pair.try_into().map_or(0, unit));
    char::decode_utf16(units).map(|c| c.unwrap_or('\0')).collect()
}

/// Decodes Windows-1252, unless the text is evidently in another encoding, which would garble names.
fn code_page(bytes: &[u8]) -> String {
    if bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) {
        return String::from_utf8_lossy(bytes).replace(char::REPLACEMENT_CHARACTER, "\0");
    }
    let decode = |at: usize| match bytes[at..] {
        // Words in Cyrillic or Greek.
        [0xc0..=0xff, 0xc0..=0xff, 0xc0..=0xff, 0xc0..=0xff, ..] => '\0',
        // Central European letters, which would be symbols like `³` within a word.
        [
            0xa3 | 0xaf | 0xb3 | 0xb9 | 0xbe | 0xbf,
            b'a'..=b'z' | 0xe0..=0xff,
            ..,
        ]
        | [b'a' | b'e' | b'i' | b'o' | b'u' | b'y', 0xb3, ..] => '\0',
        [byte @ 0x80..=0x9f, ..] => WINDOWS_1252.chars().nth(usize::from(byte - 0x80)).unwrap_or('\0'),
        _ => char::from(bytes[at]),
    };
    (0..bytes.len()).map(decode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(mut bytes: &[u8]) -> Result<String, String> {
        read_from(&mut bytes).map_err(|error| error.to_string())
    }

    #[test]
    fn each_encoding_gives_the_same_text() {
        let text = "a = 'Straße € Ÿ m³'\r\n";
        assert_eq!(
            decoded(b"a = 'Stra\xdfe \x80 \x9f m\xb3'\r\n").as_deref(),
            Ok(text)
        );
        for marked in [text.to_owned(), format!("\u{feff}{text}")] {
            assert_eq!(decoded(marked.as_bytes()).as_deref(), Ok(text));
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes: Vec<u8> = marked.encode_utf16().flat_map(unit).collect();
                assert_eq!(decoded(&bytes).as_deref(), Ok(text));
            }
        }
    }

    #[test]
    fn other_encodings_and_endless_files_are_refused() {
        for bytes in [
            &b"#\n\xc8\xe2\xe0\xed"[..],
            b"#\nMicha\xb3",
            b"\xc3\xa4\n\xe4",
            b"\xff\xfe\n\0a",
        ] {
            assert!(decoded(bytes).expect_err("garbled").starts_with("line 2 "));
        }
        let error = read_from(&mut io::repeat(b'#')).expect_err("endless");
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn any_two_bytes_are_decoded_or_refused_with_a_remedy() {
        for pair in 0..=u16::MAX {
            match decoded(&pair.to_le_bytes()) {
                Ok(text) => assert!(!text.contains('\0')),
                Err(error) => assert!(error.ends_with("save the file as UTF-8")),
            }
        }
    }
}
