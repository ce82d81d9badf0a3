//! The ids of a community's assets and contracts. They share one prefix, so that one grant covers them.

use ledger::{AssetId, ContractId, Scope};

use crate::error::Error;

/// Converts between the ids in a community's terms and those in the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ids {
    /// Ends with a slash.
    prefix: AssetId,
    community: AssetId,
}

fn parse<T: std::str::FromStr<Err: std::fmt::Display>>(id: &str) -> Result<T, Error> {
    id.parse()
        .map_err(|why| Error::Layout(format!("`{id}` can't be entered in the ledger: {why}")))
}

impl Ids {
    /// The ids of the community with this name.
    pub fn new(name: &str) -> Result<Ids, Error> {
        Ok(Ids {
            prefix: parse(&format!("{name}/"))?,
            community: parse(&format!("{name}/community"))?,
        })
    }

    /// The inverse of [`Self::community`].
    pub fn of(community: &AssetId) -> Option<Ids> {
        Ids::new(community.as_str().strip_suffix("/community")?).ok()
    }

    /// The name that all ids begin with.
    pub fn name(&self) -> &str {
        self.prefix.as_str().strip_suffix('/').unwrap_or_default()
    }

    /// All of the community's assets.
    pub fn scope(&self) -> Scope {
        Scope::Prefix {
            prefix: self.prefix.clone(),
        }
    }

    /// The asset that shares the members' surplus, and holds the records.
    pub fn community(&self) -> AssetId {
        self.community.clone()
    }

    /// A member's asset.
    pub fn member(&self, id: &str) -> Result<AssetId, Error> {
        self.asset("member", id)
    }

    /// A meter's asset.
    pub fn meter(&self, id: &str) -> Result<AssetId, Error> {
        self.asset("meter", id)
    }

    /// The inverse of [`Self::member`].
    pub fn member_id<'a>(&self, asset: &'a AssetId) -> Option<&'a str> {
        self.local(asset.as_str())?.strip_prefix("member/")
    }

    /// The inverse of [`Self::meter`].
    pub fn meter_id<'a>(&self, asset: &'a AssetId) -> Option<&'a str> {
        self.local(asset.as_str())?.strip_prefix("meter/")
    }

    pub(super) fn asset(&self, kind: &str, id: &str) -> Result<AssetId, Error> {
        parse(&format!("{}{kind}/{id}", self.prefix))
    }

    /// Whether the layout determines this asset's rule. The operator may have others under the prefix.
    pub(super) fn manages(&self, asset: &AssetId) -> bool {
        let parts = self.local(asset.as_str()).and_then(|id| id.split_once('/'));
        *asset == self.community
            || matches!(
                parts,
                Some(("member" | "meter" | "house" | "sales" | "surplus", _))
            )
    }

    /// Contracts are numbered, because their terms can't change, and because every seal of the pool lists
    /// their ids.
    pub(super) fn contract(&self, serial: u64, agreement: Option<&str>) -> Result<ContractId, Error> {
        parse(&match agreement {
            None => format!("{}{serial}", self.prefix),
            Some(agreement) => format!("{}{serial}/{agreement}", self.prefix),
        })
    }

    /// The inverse of [`Self::contract`].
    pub(super) fn contract_parts<'a>(&self, id: &'a ContractId) -> Option<(u64, Option<&'a str>)> {
        let mut parts = self.local(id.as_str())?.splitn(2, '/');
        Some((parts.next()?.parse::<u32>().ok()?.into(), parts.next()))
    }

    fn local<'a>(&self, id: &'a str) -> Option<&'a str> {
        id.strip_prefix(self.prefix.as_str())
    }
}
