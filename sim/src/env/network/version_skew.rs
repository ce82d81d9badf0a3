//! Simulates a build that speaks only the next version of the peer protocol.
//!
//! Only one version exists, so the network rewrites the version in the dialer's hello if either end is marked
//! as newer. Each side then refuses the other as incompatible. All other traffic, including HTTP, is
//! unchanged.

/// The size of a frame header: the body's length and checksum.
const HEADER_LEN: usize = 8;
/// The prefix of a hello. The oldest and the newest supported version follow, two bytes each.
const MAGIC: &[u8] = b"GSPEER";

/// If `bytes` starts with a hello frame, increments both of its versions. A hello is always sent in a single
/// write.
pub(super) fn raise(bytes: &mut [u8]) {
    let Some((head, rest)) = bytes.split_first_chunk_mut::<HEADER_LEN>() else {
        return;
    };
    let [a, b, c, d, checksum @ ..] = head;
    let len = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
    let Some(body) = rest.get_mut(..len).filter(|body| body.starts_with(MAGIC)) else {
        return;
    };
    for version in body[MAGIC.len()..].as_chunks_mut().0.iter_mut().take(2) {
        let raised = u16::from_be_bytes(*version) + 1;
        *version = raised.to_be_bytes();
    }
    *checksum = crc32c::crc32c(body).to_be_bytes();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(body: &[u8]) -> Vec<u8> {
        let len = u32::try_from(body.len()).unwrap_or(0).to_be_bytes();
        [&len[..], &crc32c::crc32c(body).to_be_bytes(), body].concat()
    }

    #[test]
    fn only_the_versions_in_a_hello_are_changed() {
        let raised = |mut bytes: Vec<u8>| {
            raise(&mut bytes);
            bytes
        };
        let hello = [&frame(b"GSPEER\x00\x01\x00\x01rest")[..], b"more"].concat();
        let expected = [&frame(b"GSPEER\x00\x02\x00\x02rest")[..], b"more"].concat();
        assert_eq!(raised(hello), expected);
        for other in [&b"GET / HTTP/1.1"[..], &frame(b"some other frame"), b"GET"] {
            assert_eq!(raised(other.to_vec()), other);
        }
    }
}
