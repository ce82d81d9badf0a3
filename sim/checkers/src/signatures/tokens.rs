//! Tokens: the JWT in EAF's `seal` field matches the response around it and is signed with one of the node's
//! keys. A node that signed a block has a token for each of its seals.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::history::History;
use crate::oracle::book::Book;
use crate::oracle::digest::{TYP_BLOCK, base64url, from_base64url, protected, thumbprint, verifies};
use crate::oracle::entry::Key;

/// Claims that also appear in the response under the same name.
const SHARED_CLAIMS: [&str; 9] = [
    "assetId",
    "epoch",
    "upstream",
    "balancesum",
    "energy",
    "co2eq",
    "auditId",
    "version",
    "digest",
];

/// Checks the tokens of the seals returned in the final checks. [`crate::clients::answers`] checks the seals'
/// other fields.
pub fn check(history: &History, book: &Book) -> Vec<String> {
    let signed = signed(history, &book.all_keys);
    let mut violations = Vec::new();
    for (node, shown) in &history.shown {
        let own_keys = book.all_keys.iter().filter(|(owner, _)| owner == node);
        let keys: Vec<&Key> = own_keys.map(|(_, key)| key).collect();
        let cluster = &shown.status["cluster"];
        let has_signed = |block| signed.get(node).is_some_and(|blocks| blocks.contains(&block));

        for seal in shown.asked.iter().flat_map(|asked| seals(&asked.body)) {
            let result = match &seal["seal"] {
                Value::Null if seal["block"].as_u64().is_some_and(has_signed) => {
                    Err("missing, although the node signed the block".to_owned())
                }
                Value::Null => Ok(()),
                token => check_token(token.as_str().unwrap_or_default(), seal, cluster, &keys),
            };

            if let Err(violation) = result {
                violations.push(format!(
                    "n{node}'s token for version {} of the seal of {} in epoch {}: {violation}",
                    seal["version"],
                    seal["assetId"].as_str().unwrap_or_default(),
                    seal["epoch"]
                ));
            }
        }
    }
    violations
}

/// Returns, by node, the blocks for which some proof contains that node's signature.
fn signed(history: &History, node_keys: &BTreeSet<(u64, Key)>) -> BTreeMap<u64, BTreeSet<u64>> {
    // A signature names its key only in its protected header.
    let node_by_header: BTreeMap<String, u64> = node_keys
        .iter()
        .map(|(node, key)| (base64url(protected(key, TYP_BLOCK).as_bytes()), *node))
        .collect();

    let mut signed: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for proof in history.shown.values().flat_map(|shown| shown.proofs.values()) {
        // If the proof has a chain, the signatures are over its last header.
        let last = proof["chain"].as_array().and_then(|chain| chain.last());
        let Some(block) = last.unwrap_or(&proof["header"])["index"].as_u64() else {
            continue;
        };

        let signatures = proof["certificate"]["signatures"].as_array();
        for signature in signatures.into_iter().flatten() {
            let signer = signature["protected"]
                .as_str()
                .and_then(|header| node_by_header.get(header));
            if let Some(node) = signer {
                signed.entry(*node).or_default().insert(block);
            }
        }
    }
    signed
}

/// Returns the sealed balances in a response.
pub(crate) fn seals(body: &Value) -> Vec<&Value> {
    let one = std::slice::from_ref(body);
    let all = body.as_array().map_or(one, Vec::as_slice);
    all.iter().filter(|seal| seal["digest"].is_string()).collect()
}

/// Checks that a token is signed with one of `keys`, and claims exactly what the response says about the
/// seal.
fn check_token(token: &str, seal: &Value, cluster: &Value, keys: &[&Key]) -> Result<(), String> {
    let parts: Vec<&str> = token.split('.').collect();
    let [header, payload, signature] = parts[..] else {
        return Err(format!("{token} is not a compact JWT"));
    };

    let signature: Option<[u8; 64]> = from_base64url(signature).and_then(|bytes| bytes.try_into().ok());
    let message = format!("{header}.{payload}");
    let is_signer = |key: &&&Key| {
        header == base64url(protected(key, "gridseal-seal+jwt").as_bytes())
            && signature.is_some_and(|signature| verifies(key, message.as_bytes(), &signature))
    };
    let Some(key) = keys.iter().find(is_signer) else {
        return Err("no key of the node signed it".to_owned());
    };

    let claims: Option<Value> = from_base64url(payload).and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let Some(mut claims) = claims else {
        return Err("its claims are undecodable".to_owned());
    };
    let mut expected = json!({
        "block": seal["block"], "cluster": cluster, "aud": cluster, "sub": "EAF",
        "iss": format!("gridseal:{}", thumbprint(key)),
    });
    for name in SHARED_CLAIMS {
        expected[name] = seal[name].clone();
    }

    // The response has no issue time to compare with, so `iat` only has to be a number.
    let issued = claims.as_object_mut().and_then(|claims| claims.remove("iat"));
    if !issued.is_some_and(|issued| issued.is_u64()) || claims != expected {
        return Err(format!("it claims {claims}, expected {expected}"));
    }
    Ok(())
}
