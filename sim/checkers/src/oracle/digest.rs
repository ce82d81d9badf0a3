//! Digests, Merkle roots and signatures (docs/internals/rules.md, section 7).

use std::cell::RefCell;
use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::{Signature, VerifyingKey};
use ring::digest::{Context, SHA256};

use super::model::{Seal, Statement, Terms};

/// A SHA-256 value.
pub type Hash = [u8; 32];
/// An Ed25519 public key.
pub type Key = [u8; 32];

/// SHA-256 over the concatenation of `parts`.
pub(crate) fn sha256(parts: &[&[u8]]) -> Hash {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(part);
    }
    let mut hash = [0; 32];
    hash.copy_from_slice(context.finish().as_ref());
    hash
}

/// SHA-256 over the domain prefix for `kind`, followed by `bytes`.
pub fn digest(kind: &str, bytes: &[u8]) -> Hash {
    digest_of_version(kind, 1, bytes)
}

pub(super) fn digest_of_version(kind: &str, version: u8, bytes: &[u8]) -> Hash {
    sha256(&[
        b"gridseal/",
        kind.as_bytes(),
        &[b'/', b'v', b'0' + version, 0],
        bytes,
    ])
}

/// The RFC 6962 Merkle root. The root of an empty list is the hash of the empty string.
pub(crate) fn root(leaves: &[impl AsRef<[u8]>]) -> Hash {
    match leaves {
        [] => sha256(&[]),
        [leaf] => sha256(&[&[0], leaf.as_ref()]),
        _ => {
            // The left subtree has the largest power of two below the number of leaves.
            let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
            node(&root(left), &root(right))
        }
    }
}

/// The first 16 bytes of a digest.
pub(crate) fn salt(kind: &str, bytes: &[u8]) -> Vec<u8> {
    digest(kind, bytes)[..16].to_vec()
}

/// The RFC 6962 root over two subtrees.
pub(crate) fn node(left: &Hash, right: &Hash) -> Hash {
    sha256(&[&[1], left, right])
}

thread_local! {
    /// Caches valid signatures by a digest of key, signature and message, because a certificate is verified
    /// for every seal of its blocks.
    static VERIFIED: RefCell<BTreeSet<Hash>> = const { RefCell::new(BTreeSet::new()) };
}

/// Whether `key` signed `message`, by the strict Ed25519 verification that all nodes must use.
pub(crate) fn verifies(key: &Key, message: &[u8], signature: &[u8; 64]) -> bool {
    let cache_key = sha256(&[key, signature, message]);
    if VERIFIED.with_borrow(|cache| cache.contains(&cache_key)) {
        return true;
    }

    let verified = VerifyingKey::from_bytes(key).is_ok_and(|key| {
        key.verify_strict(message, &Signature::from_bytes(signature))
            .is_ok()
    });
    if verified {
        VERIFIED.with_borrow_mut(|cache| cache.insert(cache_key));
    }
    verified
}

/// base64url without padding.
pub fn base64url(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Decodes base64url without padding. Returns `None` if the text is invalid or not canonical.
pub(crate) fn from_base64url(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}

/// The thumbprint of a key (RFC 7638, RFC 8037).
pub(crate) fn thumbprint(key: &Key) -> String {
    let jwk = format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{}"}}"#, base64url(key));
    base64url(&sha256(&[jwk.as_bytes()]))
}

/// The JWS protected header for a node's signature of type `typ`.
pub fn protected(key: &Key, typ: &str) -> String {
    let kid = thumbprint(key);
    format!(r#"{{"alg":"EdDSA","kid":"{kid}","typ":"{typ}"}}"#)
}

/// The `typ` of signed block headers.
pub const TYP_BLOCK: &str = "gridseal-block+jws";

/// Whether a node signed these bytes of a block header.
pub(crate) fn signs_header(key: &Key, header: &str, signature: &[u8; 64]) -> bool {
    let input = format!(
        "{}.{}",
        base64url(protected(key, TYP_BLOCK).as_bytes()),
        base64url(header.as_bytes())
    );
    verifies(key, input.as_bytes(), signature)
}

/// Collects canonical bytes.
#[derive(Default)]
pub(super) struct Bytes(Vec<u8>);

impl Bytes {
    pub(super) fn as_slice(&self) -> &[u8] {
        &self.0
    }

    /// An integer, in 8 bytes.
    pub(super) fn int(&mut self, n: i128) -> &mut Self {
        // Figures are bounded by 2^53 before anything is digested.
        self.0.extend_from_slice(&n.to_be_bytes()[8..]);
        self
    }

    /// A list's length, in 4 bytes.
    pub(super) fn count(&mut self, n: usize) -> &mut Self {
        self.0.extend_from_slice(&(n as u64).to_be_bytes()[4..]);
        self
    }

    /// A string, after its length in 2 bytes.
    pub(super) fn name(&mut self, text: &str) -> &mut Self {
        self.0.extend_from_slice(&(text.len() as u64).to_be_bytes()[6..]);
        self.0.extend_from_slice(text.as_bytes());
        self
    }

    /// A presence byte, and the value if there is one.
    pub(super) fn option<T>(
        &mut self,
        value: Option<T>,
        write: impl FnOnce(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        self.0.push(u8::from(value.is_some()));
        match value {
            Some(value) => write(self, value),
            None => self,
        }
    }

    pub(super) fn raw(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend_from_slice(bytes);
        self
    }
}

/// The digest of a statement with the id `index.position`.
pub(crate) fn statement(index: u64, position: u64, s: &Statement) -> Hash {
    let mut out = Bytes::default();
    out.int(index.into())
        .int(position.into())
        .name(&s.from)
        .name(&s.to)
        .int(s.epoch.into())
        .int(s.energy)
        .int(s.co2);
    let back = if s.back { "back " } else { "" };
    out.name(&format!("{back}{}", s.kind)).name(&s.label);
    out.option(s.meter.as_deref().or(s.closing.as_deref()), Bytes::name);
    out.option(s.contract.as_deref(), Bytes::name);
    out.option(s.value, Bytes::int);
    digest("statement", out.as_slice())
}

/// The digest of a seal's content.
pub(crate) fn seal(cluster: &Hash, previous: &Hash, journal: &Hash, s: &Seal, approvals: &[Key]) -> Hash {
    let mut out = Bytes::default();
    out.raw(cluster)
        .name(&s.asset)
        .int(s.epoch.into())
        .int(to_i128(s.version))
        .int(to_i128(s.watermark));
    out.raw(previous)
        .raw(journal)
        .name(&s.upstream_from)
        .name(&s.upstream_to);

    out.int(s.residual).int(s.position);
    if let Some(standing) = s.standing {
        out.int(standing);
    }
    out.int(s.energy_in).int(s.energy_out);
    out.int(s.co2_in).int(s.co2_out);

    out.count(s.contracts.len());
    for served in &s.contracts {
        out.name(&served.contract).int(served.energy);
        if let Some(total) = served.total {
            out.int(total);
        }
        out.option(served.reason, Bytes::name);
    }

    out.count(approvals.len());
    for key in approvals {
        out.raw(key);
    }

    // Seals have a `standing` from rules 2 on, and then their own domain.
    let version = if s.standing.is_some() { 2 } else { 1 };
    digest_of_version("seal", version, out.as_slice())
}

/// The digest of a contract's terms and notice period.
pub(crate) fn terms(terms: &Terms, notice: u64) -> Hash {
    let mut out = Bytes::default();
    for name in [&terms.id, &terms.asset, &terms.partner, &terms.direction] {
        out.name(name);
    }
    out.name(terms.delivery.word());
    if terms.is_shared() {
        out.option(terms.share.map(i128::from), Bytes::int);
    }

    out.int(terms.energy.into()).int(terms.load_min.into());
    for limit in [terms.load_max, terms.energy_total] {
        out.option(limit.map(i128::from), Bytes::int);
    }
    for epoch in [terms.valid_from, terms.valid_until] {
        out.option(epoch.map(i128::from), Bytes::int);
    }
    out.int(terms.price.into()).int(notice.into());
    digest("terms", out.as_slice())
}

/// The digest of the voters in force, given as configurations that each list nodes and their keys.
pub(crate) fn voters(configs: &[Vec<(u64, Option<Key>)>]) -> Hash {
    let mut out = Bytes::default();
    out.count(configs.len());
    for config in configs {
        out.count(config.len());
        for (node, key) in config {
            out.int((*node).into()).option(*key, |out, key| out.raw(&key));
        }
    }
    digest("voters", out.as_slice())
}

fn to_i128(n: usize) -> i128 {
    i128::try_from(n).unwrap_or(i128::MAX)
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    #[test]
    fn known_values() {
        assert_eq!(
            hex::encode(root(&[[0; 32]; 0])),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
        // Our leaves are digests, so the root of one all-zero leaf is the hash of the 0x00 prefix and 32 zero
        // bytes.
        assert_eq!(root(&[[0; 32]]), <Hash>::from(Sha256::digest([0; 33])));
        assert_eq!(base64url(b"any carnal pleas"), "YW55IGNhcm5hbCBwbGVhcw");
        assert_eq!(base64url(&[0xfb, 0xff]), "-_8");
        // RFC 8037, appendix A.3: the thumbprint of its key.
        let key: Key = hex::decode("d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a")
            .ok()
            .and_then(|bytes| bytes.try_into().ok())
            .unwrap();
        assert_eq!(thumbprint(&key), "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k");
    }

    #[test]
    fn only_canonical_base64url_is_decoded() {
        assert_eq!(from_base64url("-_8"), Some(vec![0xfb, 0xff]));
        // Unused bits that are set, padding, the standard alphabet, and an impossible length.
        for invalid in ["-_9", "-_8=", "+/8", "A"] {
            assert_eq!(from_base64url(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn a_tree_of_three_leaves_has_two_in_its_left_subtree() {
        let node = |a: Hash, b: Hash| -> Hash {
            Sha256::new()
                .chain_update([1])
                .chain_update(a)
                .chain_update(b)
                .finalize()
                .into()
        };
        let leaf = |n: u8| root(&[[n; 32]]);
        assert_eq!(
            root(&[[1; 32], [2; 32], [3; 32]]),
            node(node(leaf(1), leaf(2)), leaf(3))
        );
    }
}
