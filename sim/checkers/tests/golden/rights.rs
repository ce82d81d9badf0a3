//! Rights: a request is judged by the grants in force between its start and its response.

use checkers::clients::rights::{self, LogGrowth};
use checkers::history::{Credential, History, Moment, Operation, Outcome, PrivateRead, Query, Reported};
use checkers::oracle::grant::{Grant, Scope};
use checkers::oracle::parties::Parties;
use serde_json::{Value, json};

use super::log::Compared;

const KEY: [u8; 32] = [7; 32];
const TOKEN: Credential = Credential::Token {
    key: KEY,
    expires_ms: 100,
};

/// Counts the violations in a history. Entry `n` is committed at `10 n` ms, which is also its ledger time.
/// Entry 1 grants the key the metering role on `coop/`, and entry 5 revokes the key.
fn violations(history: &History) -> usize {
    let (mut comparison, mut growth) = (Compared::new(), LogGrowth::default());
    for index in 0..10 {
        comparison.times.insert(index, 10 * index);
        growth.look(10 * index, index, index);
    }
    let (mut granted, mut revoked) = (Parties::default(), Parties::default());
    granted.grants.insert(Grant {
        key: KEY,
        role: "metering".to_owned(),
        scope: Scope::Prefix("coop/".to_owned()),
    });
    revoked.revoked.insert(KEY);
    comparison.rights = [(0, Parties::default()), (1, granted), (5, revoked)].into();
    rights::check(history, &growth, &comparison).found.len()
}

/// A read of a journal that takes 10 ms.
fn journal(at_ms: u64, asset: &str, credential: Credential, (status, body): (u16, Value)) -> PrivateRead {
    PrivateRead {
        node: 1,
        local: false,
        credential,
        asked: Moment::at(at_ms),
        answered: Moment::at(at_ms + 10),
        status,
        query: Query {
            action: "balancing.journal".to_owned(),
            params: json!({"assetId": asset}),
            body,
        },
    }
}

#[test]
fn a_read_requires_a_role_and_a_refusal_must_be_justified() {
    let values = || (200, json!({"statements": [{"meter": "coop/roof"}]}));
    let trades = || (200, json!({"statements": [{"contractId": "k"}]}));
    let refused = |status, code| (status, json!({"error": {"code": code}}));
    let own = |at_ms, response| journal(at_ms, "coop/roof", TOKEN, response);
    let local = |read| PrivateRead { local: true, ..read };
    let listed = |asset: &str| {
        let mut read = own(25, (200, json!([{"assetId": "coop/roof"}, {"assetId": asset}])));
        read.query.action = "asset.find".to_owned();
        read
    };
    let expired = Credential::Token {
        key: KEY,
        expires_ms: 15,
    };
    for (read, is_valid) in [
        (own(25, values()), true),
        (own(25, trades()), false),
        (journal(25, "town/roof", TOKEN, (200, json!({}))), false),
        (
            journal(25, "town/roof", TOKEN, refused(404, "unknown_asset")),
            false,
        ),
        (
            journal(25, "town/roof", TOKEN, refused(403, "missing_role")),
            true,
        ),
        (own(25, refused(403, "missing_role")), false),
        (listed("coop/home"), true),
        (listed("town/home"), false),
        // The revocation is concurrent with these.
        (own(45, values()), true),
        (own(45, refused(403, "reader_revoked")), true),
        (own(55, values()), false),
        (local(own(55, values())), true),
        (own(25, refused(403, "reader_revoked")), false),
        (own(25, refused(403, "reader_unknown")), false),
        (own(25, refused(401, "token_expired")), false),
        (journal(25, "coop/roof", expired, values()), false),
        (
            journal(25, "coop/roof", expired, refused(401, "token_expired")),
            true,
        ),
        (journal(25, "coop/roof", Credential::Missing, values()), false),
        (journal(25, "coop/roof", Credential::Invalid, values()), false),
        (
            journal(
                25,
                "coop/roof",
                Credential::Invalid,
                refused(401, "token_invalid"),
            ),
            true,
        ),
    ] {
        let history = History {
            private_reads: vec![read.clone()],
            ..History::default()
        };
        assert_eq!(violations(&history), usize::from(!is_valid), "{read:?}");
    }
}

#[test]
fn a_settlement_requires_a_role_and_a_refusal_must_be_justified() {
    let refused = |code: &str| Outcome::Refused(403, code.to_owned());
    for (at_ms, meter, outcome, is_valid) in [
        (25, "coop/roof", Outcome::Done, true),
        (25, "town/roof", Outcome::Done, false),
        (55, "coop/roof", Outcome::Done, false),
        (25, "town/roof", refused("missing_role"), true),
        (25, "coop/roof", refused("missing_role"), false),
        (25, "coop/roof", refused("signer_revoked"), false),
        (25, "coop/roof", refused("unknown_signer"), false),
        (25, "town/roof", refused("bad_signature"), false),
        (45, "coop/roof", refused("signer_revoked"), true),
    ] {
        let operation = Operation {
            body: json!({"signer": hex::encode(KEY)}),
            settles: vec![Reported {
                meter: meter.to_owned(),
                epoch: 7,
                consumption: 1,
                label: "a".to_owned(),
            }],
            asked: Moment::at(at_ms),
            ended: Moment::at(at_ms + 10),
            outcome,
            ..Operation::default()
        };
        let history = History {
            operations: vec![operation.clone()],
            ..History::default()
        };
        assert_eq!(violations(&history), usize::from(!is_valid), "{operation:?}");
    }
}
