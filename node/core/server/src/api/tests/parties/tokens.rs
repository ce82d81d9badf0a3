//! Bad tokens, and grants that change while a token is valid.

use ledger::Digest;
use phrases::{Only, Says as _, phrase};
use serde_json::json;

use super::*;

const PATH: &str = "/api/asset/get?assetId=coop/roof";

#[test]
fn each_bad_token_gets_its_own_refusal() {
    let client = Client::joint();
    let (signer, now) = (Reader.key(), client.solo.glance().now);
    let (good, expired) = (client.bearer(&signer, 60_000), client.bearer(&signer, 0));
    let foreign = format!(
        "Bearer {}",
        reader_token::issue(&signer, Digest([9; 32]), now.plus(60_000))
    );
    let (claims, _) = good.rsplit_once('.').expect("a signature");
    let strangers = client.bearer(&Stranger.key(), 60_000);
    let altered = format!("{claims}.{}", strangers.rsplit('.').next().expect("a signature"));
    let too_long = client.bearer(&signer, 2 * reader_token::LONGEST_MS);
    client.solo.apply(Body::Tick {});
    for (header, code, message) in [
        ("", "token_missing", "gridseal token"),
        (
            &good.replace("Bearer", "Basic"),
            "token_missing",
            phrase!("Authorization: Bearer"),
        ),
        ("Bearer x.y.z", "token_invalid", "malformed"),
        (&altered, "token_invalid", "signature"),
        (&foreign, "token_invalid", phrase!("another cluster")),
        (&too_long, "token_invalid", phrase!("24 hours")),
        (&expired, "token_expired", "expired"),
    ] {
        for path in [PATH, "/api/events"] {
            let got = client.raw("GET", path, &[("authorization", header)], "");
            assert_eq!(
                (got.status.as_u16(), got.result()),
                (401, code),
                "{path} {header}"
            );
            assert!(got.message().says(message), "{}", got.body);
            assert!(!got.message().contains("eyJ"), "it quotes the token");
            assert!(got.headers["www-authenticate"].as_bytes().starts_with(b"Bearer"));
        }
        // A client needs the ledger's time to make a new token.
        let status = client.raw("GET", "/api/cluster/status", &[("authorization", header)], "");
        assert_eq!(status.result(), "done");
    }
    let lowercase = good.replace("Bearer", "bearer");
    assert_eq!(
        client
            .raw("GET", PATH, &[("authorization", &lowercase)], "")
            .result(),
        "done"
    );
}

#[test]
fn a_token_is_authorized_by_the_current_grants() {
    let client = Client::joint();
    let bearer = client.bearer(&Stranger.key(), 60_000);
    let read = || client.raw("GET", PATH, &[("authorization", &bearer)], "");
    let on = |asset| grant(Stranger.public(), Role::Reader, asset);
    assert_eq!(read().result(), "reader_unknown");
    client.must(
        &Operator.key(),
        Action::Grant {
            grant: on("coop/house"),
        },
    );
    assert_eq!(
        read().message(),
        Only(phrase!(
            "this needs the role `reader` on `coop/roof`; its operator or the admins can grant it with `access.grant`"
        ))
    );
    client.must(
        &Operator.key(),
        Action::Grant {
            grant: on("coop/roof"),
        },
    );
    assert_eq!(read().result(), "done");
    client.must(
        &Operator.key(),
        Action::Revoke {
            grant: on("coop/roof"),
        },
    );
    assert_eq!(read().result(), "missing_role");
    let (old, new) = (Stranger.public(), None);
    client.by_admins(Action::ReplaceKey { old, new });
    assert_eq!(read().result(), "reader_revoked");
}

#[test]
fn a_node_without_the_genesis_serves_no_read() {
    let client = Client::unfounded();
    assert_eq!(
        client.read_as(NoKey, "asset.find", &json!({})).result(),
        "token_missing"
    );
    assert_eq!(
        client.read_as(Admin, "asset.find", &json!({})).result(),
        "no_leader"
    );
    assert_eq!(client.get("/api/events").result(), "token_missing");
}

#[test]
fn clusters_with_public_reads_ignore_tokens() {
    let got = Client::new().raw("GET", "/api/asset/find", &[("authorization", "Bearer x")], "");
    assert_eq!(got.body[0]["assetId"], ledger::ROOT.as_str());
}
