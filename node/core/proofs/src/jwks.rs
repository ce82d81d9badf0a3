//! The nodes' public keys as a JWK set (RFC 7517, RFC 8037), which clients use to verify seals.

use ledger::PublicKey;
use ledger::crypto::jws::thumbprint;
use serde_json::{Value, json};

use crate::keys::{key_x, parse_key_x};

/// Builds the JWK Set of these keys.
pub fn set(keys: impl IntoIterator<Item = (u64, PublicKey)>) -> Value {
    let keys = keys.into_iter().map(|(node, key)| jwk(Some(node), &key));
    json!({ "keys": keys.collect::<Value>() })
}

/// A public key as a JWK; `node` is this project's own member, which others ignore.
pub fn jwk(node: Option<u64>, key: &PublicKey) -> Value {
    let mut jwk = json!({"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "use": "sig",
        "kid": thumbprint(key), "x": key_x(key)});
    if let Some(node) = node {
        jwk["node"] = json!(node);
    }
    jwk
}

/// Parses the nodes' keys from a JWK Set.
pub fn parse(text: &str) -> Result<Vec<(u64, PublicKey)>, String> {
    let set: Value = serde_json::from_str(text).map_err(|error| format!("not JSON: {error}"))?;
    let keys = set["keys"]
        .as_array()
        .ok_or("not a JWK set: expected {\"keys\": [...]}")?;
    let one = |(position, jwk): (usize, &Value)| {
        let wrong = |what: &str| format!("keys[{position}]: {what}");
        if jwk["kty"] != "OKP" || jwk["crv"] != "Ed25519" {
            return Err(wrong("expected kty \"OKP\" and crv \"Ed25519\""));
        }
        let node = jwk["node"]
            .as_u64()
            .ok_or_else(|| wrong("expected node, the id of the node whose key it is"))?;
        let x = jwk["x"].as_str().ok_or_else(|| wrong("expected x"))?;
        let key = parse_key_x(x).map_err(|error| wrong(&error))?;
        match jwk.get("kid") {
            Some(kid) if *kid != json!(thumbprint(&key)) => Err(wrong("kid is not the thumbprint of x")),
            _ => Ok((node, key)),
        }
    };
    keys.iter().enumerate().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_set_round_trips_and_invalid_fields_are_rejected() {
        // RFC 8037, appendix A.2 and A.3: a public key and its thumbprint.
        let key = parse_key_x("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo").expect("a key");
        let set = json!({"keys": [jwk(Some(7), &key)]});
        assert_eq!(
            set["keys"][0]["kid"],
            "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k"
        );
        assert_eq!(parse(&set.to_string()), Ok(vec![(7, key)]));
        for (field, value) in [
            ("kid", json!("other")),
            ("x", json!("AA")),
            ("kty", json!("EC")),
            ("node", json!(null)),
        ] {
            let mut broken = set.clone();
            broken["keys"][0][field] = value;
            assert!(parse(&broken.to_string()).is_err(), "{field}");
        }
    }
}
