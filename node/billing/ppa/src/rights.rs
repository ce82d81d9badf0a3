//! Reads for which assets the client's key may act.

use causes::Failure;
use config::identity::key_x;
use gridseal_client::Client;
use ledger::{AssetId, Role, Scope};
use protocol::input::{Json, parse};
use protocol::request::access;
use protocol::response::node::access::ListedGrant;

/// The assets that a key operates, and those that it reads.
#[derive(Default)]
pub struct KeyRights {
    /// What the key operates; `None` if writes need no role and nobody's consent.
    operated: Option<Vec<Scope>>,
    /// The assets whose contracts it may read; `None` if it reads all.
    readable: Option<Vec<Scope>>,
    /// Whether the key is known to be in a cluster that seals by its own policy.
    pub seals_itself: bool,
}

impl KeyRights {
    /// Fetches the key's grants. A client without a key has no restriction.
    pub async fn read(client: &Client) -> Result<Self, Failure> {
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

            let operated = scopes(&rights.grants, &[Role::Operator]);
            found.operated.get_or_insert_default().extend(operated);
            if rights.filtered {
                let readable = scopes(&rights.grants, &[Role::Operator, Role::Reader, Role::Auditor]);
                found.readable.get_or_insert_default().extend(readable);
            }
            next = rights.next;
        }
        Ok(found)
    }

    /// Whether the key is limited to its roles, and needs other parties' consent.
    pub fn has_roles(&self) -> bool {
        self.operated.is_some()
    }

    /// Whether the key may act for an asset.
    pub fn operates(&self, asset: &str) -> bool {
        covers(self.operated.as_deref(), asset)
    }

    pub(crate) fn are_reads_private(&self) -> bool {
        self.readable.is_some()
    }

    /// Whether the key sees all contracts of an asset.
    pub fn reads(&self, asset: &str) -> bool {
        covers(self.readable.as_deref(), asset)
    }
}

fn scopes(grants: &[ListedGrant], roles: &[Role]) -> Vec<Scope> {
    let has_role = |grant: &&ListedGrant| roles.iter().any(|role| grant.role == role.as_str());
    let scope = |grant: &ListedGrant| parse::scope(&Json::Text(grant.scope.clone())).ok();
    grants.iter().filter(has_role).filter_map(scope).collect()
}

/// Without scopes, there is no restriction.
fn covers(scopes: Option<&[Scope]>, asset: &str) -> bool {
    let contains = |scope: &Scope| asset.parse::<AssetId>().is_ok_and(|asset| scope.contains(&asset));
    scopes.is_none_or(|scopes| scopes.iter().any(contains))
}
