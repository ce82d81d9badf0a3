//! Roles: what a key may do, and for which assets.

use crate::base::canonical::{canonical_enum, canonical_struct, string_enum};
use crate::base::id::{AssetId, IdError};
use crate::crypto::key::PublicKey;

string_enum!(
    /// A set of rights on the assets of a [`Scope`].
    Role: "role" {
        /// May create and read assets, set their rules and merit order, make their contracts and seal their
        /// ended epochs.
        Operator = "operator",
        /// May book and read the assets' meter values.
        Metering = "metering",
        /// May use the assets as upstreams.
        Member = "member",
        /// May read the assets.
        Reader = "reader",
        /// May read the assets for auditing.
        Auditor = "auditor",
    }
);

impl Role {
    /// The roles whose holders may read a meter's values.
    pub const READING_VALUES: &[Role] = &[Role::Metering, Role::Operator, Role::Reader, Role::Auditor];

    /// Whether the operator of an asset may grant this role on it. The admins may grant every role.
    pub fn is_granted_by_operator(self) -> bool {
        matches!(self, Role::Member | Role::Reader)
    }

    /// A description of who can grant the role, for messages.
    pub(crate) fn grantors(self) -> &'static str {
        if self.is_granted_by_operator() {
            "its operator or the admins"
        } else {
            "the admins"
        }
    }
}

/// The assets that a grant applies to. It matches by id, never by the hierarchy of upstreams, which operators
/// can change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Scope {
    /// Every asset; written `*`.
    All {},
    /// The assets whose ids begin with this text; written `coop/` if it ends in a slash, else `meter-*`.
    Prefix { prefix: AssetId },
    /// One asset.
    Asset { asset: AssetId },
}

canonical_enum!(Scope {
    0 => All {},
    1 => Prefix { prefix },
    2 => Asset { asset },
});

impl Scope {
    /// Whether the scope includes this asset.
    pub fn contains(&self, id: &AssetId) -> bool {
        match self {
            Scope::All {} => true,
            Scope::Prefix { prefix } => id.as_str().starts_with(prefix.as_str()),
            Scope::Asset { asset } => asset == id,
        }
    }

    /// Whether the scope includes every asset that `other` can include.
    pub fn covers(&self, other: &Scope) -> bool {
        match other {
            Scope::All {} => matches!(self, Scope::All {}),
            Scope::Prefix { prefix } => !matches!(self, Scope::Asset { .. }) && self.contains(prefix),
            Scope::Asset { asset } => self.contains(asset),
        }
    }
}

impl std::str::FromStr for Scope {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Scope, IdError> {
        Ok(match text.strip_suffix('*') {
            Some("") => Scope::All {},
            Some(prefix) => Scope::Prefix {
                prefix: prefix.parse()?,
            },
            None if text.ends_with('/') => Scope::Prefix {
                prefix: text.parse()?,
            },
            None => Scope::Asset { asset: text.parse()? },
        })
    }
}

impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Scope::All {} => f.write_str("*"),
            Scope::Prefix { prefix } if prefix.as_str().ends_with('/') => write!(f, "{prefix}"),
            Scope::Prefix { prefix } => write!(f, "{prefix}*"),
            Scope::Asset { asset } => write!(f, "{asset}"),
        }
    }
}

/// A role that a key holds on a scope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Grant {
    pub key: PublicKey,
    pub role: Role,
    pub scope: Scope,
}

canonical_struct!(Grant { key, role, scope });

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(text: &str) -> Scope {
        text.parse().expect("a scope")
    }

    #[test]
    fn a_scope_round_trips_through_text() {
        for text in ["*", "coop/", "meter-*", "coop/roof"] {
            assert_eq!(scope(text).to_string(), text);
        }
        assert_eq!(scope("coop/*"), scope("coop/"));
        assert!("".parse::<Scope>().is_err());
    }

    #[test]
    fn a_scope_covers_only_narrower_ones() {
        for (wide, narrow, covered) in [
            ("*", "*", true),
            ("coop/", "*", false),
            ("coop/", "coop/a/", true),
            ("coop/", "coop/roof", true),
            ("coop/", "coop", false),
            ("coop/", "coop*", false),
            ("coop", "coop*", false),
            ("coop", "coop2", false),
        ] {
            assert_eq!(scope(wide).covers(&scope(narrow)), covered, "{wide} {narrow}");
        }
    }
}
