//! Reads for which assets the client's key may act.

use ledger::{AssetId, Role, Scope};
use protocol::input::{Json, parse};
use protocol::request::access;

use crate::cli::Failure;
use server::client::Client;
use server::keys::identity::key_x;

#[derive(Default)]
pub(in crate::cli) struct KeyRights {
    /// What the key operates; `None` if writes need no role and nobody's consent.
    operated: Option<Vec<Scope>>,
    /// Whether the key is known to be in a cluster that seals by its own policy.
    pub(super) seals_itself: bool,
}

impl KeyRights {
    pub(in crate::cli) async fn read(client: &Client) -> Result<Self, Failure> {
        let mut found = Self::default();
        let Some(key) = client.signer().map(|key| key_x(&key)) else {
            return Ok(found);
        };

        let mut next = Some(0);
        while let Some(offset) = next {
            let rights = client
                .fetch(0, &access::List::new().key(&key).offset(offset))
                .await?;
            found.seals_itself = rights.policy.is_some_and(|policy| policy.auto);
            if !rights.joint && (rights.admins.contains(&key) || rights.gateways.contains(&key)) {
                break;
            }
            let grants = rights
                .grants
                .into_iter()
                .filter(|grant| grant.role == Role::Operator.as_str());
            let scopes = grants.filter_map(|grant| parse::scope(&Json::Text(grant.scope)).ok());
            found.operated.get_or_insert_default().extend(scopes);
            next = rights.next;
        }
        Ok(found)
    }

    pub(super) fn has_roles(&self) -> bool {
        self.operated.is_some()
    }

    pub(in crate::cli) fn operates(&self, asset: &str) -> bool {
        let covers = |scope: &Scope| asset.parse::<AssetId>().is_ok_and(|asset| scope.contains(&asset));
        self.operated
            .as_ref()
            .is_none_or(|scopes| scopes.iter().any(covers))
    }
}
