//! The actions that the `access` service signs, and which error wins if a request has several.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, Digest, Grant, Limit, PublicKey, Role, SealPolicy};
use serde_json::{Value, json};

use crate::input::{Input, InputError, Limits};
use crate::request;

const MISSING: &str = "missing_parameter";
const INVALID: &str = "invalid_parameter";
const OUT_OF_RANGE: &str = "out_of_range";
const UNKNOWN: &str = "unknown_parameter";

const ONE: PublicKey = PublicKey([0x11; 32]);
const ONE_HEX: &str = "1111111111111111111111111111111111111111111111111111111111111111";
const ZERO: PublicKey = PublicKey([0; 32]);
const ZERO_BASE64: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

fn action(name: &str, body: &Value) -> Result<Action, InputError> {
    let name = format!("access.{name}");
    let spec = request::find(&name).expect("a route");
    let limits = Limits {
        body_bytes: usize::MAX,
        batch: 0,
        epoch_ms: 900_000,
    };
    let input = Input::parse(
        Some("application/json"),
        None,
        BTreeMap::new(),
        body.to_string().into(),
        spec.params,
        spec.body,
        limits,
    )?;

    super::find(&name).expect("a write")(&input)
}

#[test]
fn each_request_gives_its_action() {
    let grant = Grant {
        key: ONE,
        role: Role::Reader,
        scope: "coop/".parse().expect("a scope"),
    };
    let granted = json!({"key": ONE_HEX, "role": "reader", "scope": "coop/"});
    let policy = SealPolicy {
        auto: true,
        grace_epochs: 2,
        correction_epochs: 96,
    };

    #[rustfmt::skip]
    let cases = [
        ("grant", granted.clone(), Action::Grant { grant: grant.clone() }),
        ("revoke", granted, Action::Revoke { grant }),
        ("setAdmins", json!({"admins": [ONE_HEX, ZERO_BASE64]}), Action::SetAdmins { admins: BTreeSet::from([ZERO, ONE]) }),
        ("replaceKey", json!({"old": ONE_HEX, "new": ZERO_BASE64}), Action::ReplaceKey { old: ONE, new: Some(ZERO) }),
        ("replaceKey", json!({"old": ONE_HEX, "new": null}), Action::ReplaceKey { old: ONE, new: None }),
        ("replaceKey", json!({"old": ONE_HEX}), Action::ReplaceKey { old: ONE, new: None }),
        ("setSealPolicy", json!({"auto": "true", "grace_epochs": "2", "correction_epochs": 96}), Action::SetSealPolicy { policy }),
        ("withdraw", json!({"digest": ONE_HEX}), Action::Withdraw { action: Digest([0x11; 32]) }),
    ];
    for (name, body, expected) in cases {
        assert_eq!(action(name, &body).expect("valid"), expected, "{name} {body}");
    }
}

#[test]
fn each_limit_is_read_from_its_own_parameter() {
    let all = json!({"key": ONE_HEX, "horizon_epochs": 0, "memory_bytes": 2, "outcome_bytes": 3,
        "requests_per_second": 4, "bytes_per_second": "5"});
    let all_limits = [
        (Limit::HorizonEpochs, 0),
        (Limit::MemoryBytes, 2),
        (Limit::OutcomeBytes, 3),
        (Limit::RequestsPerSecond, 4),
        (Limit::BytesPerSecond, 5),
    ];

    #[rustfmt::skip]
    let cases = [
        (all, Some(ONE), false, &all_limits[..]),
        (json!({"key": null, "reset": true}), None, true, &[]),
        (json!({"reset": "undefined", "memory_bytes": 2, "outcome_bytes": "undefined"}), None, false, &[(Limit::MemoryBytes, 2)]),
    ];
    for (body, key, reset, limits) in cases {
        let limits = limits.iter().copied().collect();
        let expected = Action::SetLimits { key, reset, limits };
        assert_eq!(action("setLimits", &body).expect("valid"), expected, "{body}");
    }
}

#[test]
fn the_first_faulty_parameter_is_reported() {
    #[rustfmt::skip]
    let cases = [
        ("grant", json!({"key": 1, "colour": 1}), UNKNOWN, "colour"),
        ("grant", json!({"role": "king"}), MISSING, "key"),
        ("grant", json!({"key": "undefined", "role": "king"}), MISSING, "key"),
        ("grant", json!({"key": "11"}), INVALID, "key"),
        ("grant", json!({"key": ONE_HEX, "scope": ""}), MISSING, "role"),
        ("revoke", json!({"key": ONE_HEX, "role": "king"}), INVALID, "role"),
        ("revoke", json!({"key": ONE_HEX, "role": "reader"}), MISSING, "scope"),
        ("revoke", json!({"key": ONE_HEX, "role": "reader", "scope": ""}), INVALID, "scope"),

        ("setAdmins", json!({}), MISSING, "admins"),
        ("setAdmins", json!({"admins": []}), INVALID, "admins"),
        ("setAdmins", json!({"admins": [ONE_HEX, ONE_HEX]}), INVALID, "admins"),
        ("setAdmins", json!({"admins": [ONE_HEX, ONE_HEX, "11"]}), INVALID, "admins[2]"),

        ("replaceKey", json!({"new": "11"}), MISSING, "old"),
        ("replaceKey", json!({"old": ONE_HEX, "new": "11"}), INVALID, "new"),
        ("replaceKey", json!({"old": ONE_HEX, "new": "undefined"}), MISSING, "new"),
        ("replaceKey", json!({"old": ONE_HEX, "successor": ONE_HEX}), UNKNOWN, "successor"),

        ("setSealPolicy", json!({"grace_epochs": -1}), MISSING, "auto"),
        ("setSealPolicy", json!({"auto": 1}), INVALID, "auto"),
        ("setSealPolicy", json!({"auto": true, "grace_epochs": -1}), OUT_OF_RANGE, "grace_epochs"),
        ("setSealPolicy", json!({"auto": true, "correction_epochs": -1}), MISSING, "grace_epochs"),
        ("setSealPolicy", json!({"auto": true, "grace_epochs": 0, "correction_epochs": 0.5}), INVALID, "correction_epochs"),

        ("withdraw", json!({}), MISSING, "digest"),
        ("withdraw", json!({"digest": "11"}), INVALID, "digest"),

        ("setLimits", json!({"key": "undefined", "reset": 1}), MISSING, "key"),
        ("setLimits", json!({"key": "11", "reset": 1}), INVALID, "key"),
        ("setLimits", json!({"reset": 1, "bytes_per_second": 0}), INVALID, "reset"),
        // The limits are read in the order of their names.
        ("setLimits", json!({"bytes_per_second": 0, "horizon_epochs": -1}), OUT_OF_RANGE, "bytes_per_second"),
        ("setLimits", json!({"horizon_epochs": -1, "memory_bytes": 0}), OUT_OF_RANGE, "horizon_epochs"),
        ("setLimits", json!({"memory_bytes": 0, "outcome_bytes": 0}), OUT_OF_RANGE, "memory_bytes"),
        ("setLimits", json!({"outcome_bytes": 0, "requests_per_second": 0}), OUT_OF_RANGE, "outcome_bytes"),
        ("setLimits", json!({"requests_per_second": "fast"}), INVALID, "requests_per_second"),
        ("setLimits", json!({"key": ONE_HEX}), INVALID, "reset"),
        ("setLimits", json!({"reset": false}), INVALID, "reset"),
    ];
    for (name, body, code, field) in cases {
        let error = action(name, &body).expect_err("invalid");
        assert_eq!(error.status(), (422, code), "{name} {body}");
        assert_eq!(error.data()["field"], field, "{name} {body}");
    }
}
