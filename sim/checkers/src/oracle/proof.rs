//! Offline verification of a proof (docs/internals/rules.md, section 7) from its JSON and a list of keys.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::book::quorum;
use super::digest::{self, Bytes, Hash, TYP_BLOCK, base64url, from_base64url, protected, verifies};
use super::entry::Key;

/// The result of verifying a proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proven {
    /// The seal's digest.
    pub digest: Hash,
    /// The signed header, byte for byte.
    pub header: String,
    /// The nodes that signed the header.
    pub signers: BTreeSet<u64>,
}

/// The configurations of voters, each with its nodes and their keys.
type Voters = Vec<Vec<(u64, Option<Key>)>>;

/// Verifies a proof against the verifier's own list of nodes and keys.
///
/// # Errors
/// Returns the reason if the proof is invalid.
pub fn verify(proof: &Value, trusted: &[(u64, Key)]) -> Result<Proven, String> {
    let digest = seal_digest(&proof["seal"]).ok_or("invalid seal")?;
    let header = &proof["header"];
    let root = path_root(&digest, &proof["path"], header["count"].as_u64()).ok_or("invalid Merkle path")?;
    if header["root"] != hex::encode(root) {
        return Err("the Merkle path does not lead to the root".to_owned());
    }
    if proof["seal"]["cluster"] != header["cluster"] {
        return Err("the seal is from another cluster".to_owned());
    }

    // A block is also certified by a later one, so the certificate is for the last header of the chain.
    let signed = follow_chain(header, &proof["chain"])?;
    let text = header_text(signed)?;
    let certificate = &proof["certificate"];
    let payload = base64url(text.as_bytes());
    if certificate["payload"] != payload {
        return Err("the certificate's payload is not the last header".to_owned());
    }

    let voters = voters(&proof["voters"]).ok_or("invalid voters")?;
    if signed["voters"] != hex::encode(digest::voters(&voters)) {
        return Err("the voters do not match the last header".to_owned());
    }
    check_trusted(&voters, trusted)?;

    let mut signers = BTreeMap::new();
    for signature in certificate["signatures"].as_array().into_iter().flatten() {
        let (node, key) = signer(signature, &payload, &voters)?;
        if signers.insert(node, key).is_some() {
            return Err(format!("n{node} signs twice"));
        }
    }
    check_quorums(&voters, &signers)?;

    Ok(Proven {
        digest,
        header: text,
        signers: signers.into_keys().collect(),
    })
}

/// Checks that each header of the chain follows the one before it, and returns the last.
fn follow_chain<'a>(first: &'a Value, chain: &'a Value) -> Result<&'a Value, String> {
    let mut last = first;
    for next in chain.as_array().into_iter().flatten() {
        let follows = next["previous"] == hex::encode(header_digest(last)?)
            && next["cluster"] == last["cluster"]
            && next["index"].as_u64() > last["index"].as_u64();
        if !follows {
            return Err(format!("the header {next} does not follow {last}"));
        }
        last = next;
    }
    Ok(last)
}

/// The trusted list must equal a configuration of the voters. Otherwise one node could forge a header that
/// names it as the only voter.
fn check_trusted(voters: &Voters, trusted: &[(u64, Key)]) -> Result<(), String> {
    let listed: BTreeSet<(u64, Key)> = trusted.iter().copied().collect();
    let is_listed = |config: &Vec<(u64, Option<Key>)>| {
        let with_keys = config.iter().filter_map(|(node, key)| Some((*node, (*key)?)));
        with_keys.eq(listed.iter().copied())
    };
    if !voters.iter().any(is_listed) {
        return Err("the key list does not match the voters".to_owned());
    }
    Ok(())
}

/// Checks that the signers are a quorum of every configuration.
fn check_quorums(voters: &Voters, signers: &BTreeMap<u64, Key>) -> Result<(), String> {
    if voters.is_empty() {
        return Err("nobody votes".to_owned());
    }

    for config in voters {
        // A signature counts only if it was made with the key that the node has in this configuration.
        let signed = config
            .iter()
            .filter(|(node, key)| key.is_some() && signers.get(node) == key.as_ref())
            .count();
        let size = config.len();
        let needed = quorum(size);
        if size == 0 || signed < needed {
            return Err(format!("{signed} of {size} voters signed, {needed} are required"));
        }
    }
    Ok(())
}

/// Verifies a signature, and returns the voter that made it and its key.
fn signer(signature: &Value, payload: &str, voters: &Voters) -> Result<(u64, Key), String> {
    let protected_header = |key: &Key| base64url(protected(key, TYP_BLOCK).as_bytes());
    let claimed = voters.iter().flatten().find_map(|(node, key)| {
        let key = (*key)?;
        (signature["protected"] == protected_header(&key)).then_some((*node, key))
    });
    let (node, key) = claimed.ok_or("a signature is not from a voter at the block's index")?;

    let bytes: Option<[u8; 64]> = signature["signature"]
        .as_str()
        .and_then(from_base64url)
        .and_then(|bytes| bytes.try_into().ok());
    let input = format!("{}.{payload}", protected_header(&key));
    if bytes.is_some_and(|bytes| verifies(&key, input.as_bytes(), &bytes)) {
        Ok((node, key))
    } else {
        Err(format!("invalid signature of n{node}"))
    }
}

/// The signed form of a header: RFC 8785 canonical JSON, with the members sorted by name.
fn header_text(header: &Value) -> Result<String, String> {
    let text = |name: &str| header[name].as_str().ok_or(format!("a header without {name}"));
    let number = |name: &str| header[name].as_u64().ok_or(format!("a header without {name}"));
    Ok(format!(
        r#"{{"cluster":"{}","count":{},"index":{},"previous":"{}","root":"{}","state":"{}","voters":"{}"}}"#,
        text("cluster")?,
        number("count")?,
        number("index")?,
        text("previous")?,
        text("root")?,
        text("state")?,
        text("voters")?
    ))
}

fn header_digest(header: &Value) -> Result<Hash, String> {
    Ok(digest::digest("header", header_text(header)?.as_bytes()))
}

/// Decodes `N` bytes from a hexadecimal JSON string.
fn from_hex<const N: usize>(value: &Value) -> Option<[u8; N]> {
    hex::decode(value.as_str()?).ok()?.try_into().ok()
}

/// Computes the Merkle root from a leaf and its path, in a tree of `count` leaves.
fn path_root(leaf: &Hash, path: &Value, count: Option<u64>) -> Option<Hash> {
    let hashes: Option<Vec<Hash>> = path["hashes"].as_array()?.iter().map(from_hex).collect();
    let index = path["leaf_index"].as_u64()?;
    let count = count?;
    if index >= count {
        return None;
    }

    let mut content = leaf.to_vec();
    if !path["salt"].is_null() {
        content.extend(from_hex::<16>(&path["salt"])?);
    }
    subtree_root(&content, index, count, &hashes?)
}

/// Computes the root recursively. The last hash is the root of the sibling subtree; the others are the path
/// within the leaf's subtree.
fn subtree_root(leaf: &[u8], index: u64, count: u64, hashes: &[Hash]) -> Option<Hash> {
    if count == 1 {
        return hashes.is_empty().then(|| digest::root(&[leaf]));
    }

    let (sibling, inner) = hashes.split_last()?;
    let left_count = count.next_power_of_two() / 2;
    if index < left_count {
        let left = subtree_root(leaf, index, left_count, inner)?;
        Some(digest::node(&left, sibling))
    } else {
        let right = subtree_root(leaf, index - left_count, count - left_count, inner)?;
        Some(digest::node(sibling, &right))
    }
}

/// The digest of a seal's content, from its JSON.
pub(crate) fn seal_digest(seal: &Value) -> Option<Hash> {
    let number = |name: &str| seal[name].as_i64().map(i128::from);
    let mut out = Bytes::default();
    out.raw(&from_hex::<32>(&seal["cluster"])?)
        .name(seal["asset"].as_str()?);
    for name in ["epoch", "version", "watermark"] {
        out.int(number(name)?);
    }
    out.raw(&from_hex::<32>(&seal["previous"])?)
        .raw(&from_hex::<32>(&seal["root"])?);
    out.name(seal["upstream_from"].as_str()?)
        .name(seal["upstream_to"].as_str()?);

    // From rules 2 on, a seal has more fields and a different digest domain.
    let is_v2 = !seal["standing"].is_null();
    out.int(number("residual")?).int(number("position")?);
    if is_v2 {
        out.int(number("standing")?);
    }
    for name in ["energy_in", "energy_out", "co2_in", "co2_out"] {
        out.int(number(name)?);
    }

    let contracts = seal["contracts"].as_array()?;
    out.count(contracts.len());
    for contract in contracts {
        out.name(contract["contract"].as_str()?);
        out.int(contract["energy"].as_i64()?.into());
        if is_v2 {
            out.int(contract["total"].as_i64()?.into());
        }
        out.option(contract["reason"].as_str(), Bytes::name);
    }

    let approvals = seal["approvals"].as_array()?;
    out.count(approvals.len());
    for key in approvals {
        out.raw(&from_hex::<32>(key)?);
    }

    let version = if is_v2 { 2 } else { 1 };
    Some(digest::digest_of_version("seal", version, out.as_slice()))
}

fn voters(configs: &Value) -> Option<Voters> {
    let voter = |voter: &Value| {
        let key = match &voter["key"] {
            Value::Null => None,
            key => Some(from_hex(key)?),
        };
        Some((voter["node"].as_u64()?, key))
    };
    let config = |config: &Value| config.as_array()?.iter().map(voter).collect();
    configs.as_array()?.iter().map(config).collect()
}
