//! Reads with valid, expired, foreign and altered tokens, and with none.

use checkers::history::{Credential, PrivateRead, Query};
use ed25519_dalek::SigningKey;
use gridseal_client::reader_token;
use ledger::Timestamp;
use serde_json::json;

use super::client::{Client, is_definite};
use super::directory::{ASSETS, Holder, asset};
use crate::clients::workload::genesis::{OTHER_CLUSTER, public};

/// The routes to read. A route that is listed several times is picked more often.
const ROUTES: [&str; 9] = [
    "balancing.journal",
    "balancing.journal",
    "balancing.journal",
    "balancing.balance",
    "balancing.statements",
    "balancing.late",
    "asset.get",
    "asset.find",
    "contract.list",
];

impl Client {
    /// Reads some of a party's data from a random member.
    pub(super) async fn read(&mut self, party: usize) {
        let holders = [
            Holder::Operator(party),
            Holder::Metering(party),
            Holder::Guest(party),
            Holder::Guest(party),
        ];
        let holder = *self.rng.pick(&holders);
        let reader = self.usual_signer(holder);
        let epoch = self.recent_epoch();
        let (token, credential) = self.draw_token(&reader.key);

        let action = *self.rng.pick(&ROUTES);
        let name = *self.rng.pick(&ASSETS);
        let params = match action {
            "balancing.late" | "asset.find" | "contract.list" => json!({}),
            "asset.get" => json!({"assetId": asset(party, name)}),
            _ => json!({"assetId": asset(party, name), "epoch": epoch}),
        };
        let local = self.chance(10);
        let path = format!("{action}{}", if local { "?consistency=local" } else { "" });
        let node = self.any_member();

        let asked = self.moment();
        self.http.token = token;
        let response = self.call(node, &path, &params).await;
        self.http.token = None;
        let Some(response) = response.ok().filter(is_definite) else {
            return;
        };

        if response.code() == "reader_revoked" {
            self.directory.borrow_mut().record_revoked(&reader);
        }
        let read = PrivateRead {
            node,
            local,
            credential,
            asked,
            answered: self.moment(),
            status: response.status,
            query: Query {
                action: action.to_owned(),
                params,
                body: response.body,
            },
        };
        self.history.lock().private_reads.push(read);
    }

    /// Draws a token, which is usually valid, and its description for the checkers.
    fn draw_token(&mut self, key: &SigningKey) -> (Option<String>, Credential) {
        // Some tokens have expired, and some expire at about this moment.
        let now_s = self.directory.borrow().now_ms / 1_000;
        let lifetime_s = *self.rng.pick(&[0, 6, 600, 600, 600, 600, 600, 600, 600, 600]);
        let expires_ms = 1_000 * (now_s - 5 + lifetime_s);
        let issue = |cluster| reader_token::issue(key, cluster, Timestamp::ZERO.plus(expires_ms));
        let own = issue(self.load.cluster);
        let foreign = issue(OTHER_CLUSTER);

        match self.rng.below(20) {
            0 => (None, Credential::Missing),
            1 => (Some(foreign), Credential::Invalid),
            2 => {
                // Combine valid claims with the signature of other claims.
                let claims_end = |token: &str| token.rfind('.').unwrap_or(0);
                let altered = [&own[..claims_end(&own)], &foreign[claims_end(&foreign)..]].concat();
                (Some(altered), Credential::Invalid)
            }
            _ => {
                let key = public(key).0;
                (Some(own), Credential::Token { key, expires_ms })
            }
        }
    }
}
