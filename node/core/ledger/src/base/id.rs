//! Validated identifiers. Up to 23 bytes are stored inline; longer ones are reference-counted.

use std::sync::LazyLock;

/// The reason why a string is not a valid name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdError {
    /// The name is empty.
    #[error("{what} must not be empty")]
    Empty {
        /// The kind of identifier.
        what: &'static str,
    },
    /// The name has more than 128 characters.
    #[error("{what} has {characters} characters; at most 128 are allowed")]
    TooLong {
        /// The kind of identifier.
        what: &'static str,
        /// The length in characters.
        characters: usize,
    },
    /// The name contains a control character.
    #[error("{what} contains the control character U+{character:04X}")]
    Control {
        /// The kind of identifier.
        what: &'static str,
        /// The code point of the first control character.
        character: u32,
    },
    /// A label that starts with a dot.
    #[error("{what} must not start with `.`: such labels are reserved")]
    Reserved {
        /// The kind of identifier.
        what: &'static str,
    },
}

/// Checks 1–128 characters, no control characters, and, where `reserved`, no leading dot.
pub(crate) fn check(text: &str, what: &'static str, reserved: bool) -> Result<(), IdError> {
    if text.is_empty() {
        return Err(IdError::Empty { what });
    }
    // The fast path: short ASCII, as nearly all names are. Without an early exit, the loop is vectorised.
    if text.len() > 128 || !text.bytes().fold(true, |all, b| all & (0x20..0x7f).contains(&b)) {
        let characters = text.chars().count();
        if characters > 128 {
            return Err(IdError::TooLong { what, characters });
        }
        if let Some(c) = text.chars().find(|c| c.is_control()) {
            return Err(IdError::Control {
                what,
                character: u32::from(c),
            });
        }
    }
    if reserved && text.starts_with('.') {
        return Err(IdError::Reserved { what });
    }
    Ok(())
}

/// Declares a validated name, ordered by its bytes.
macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $what:literal, reserved: $reserved:literal) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(smol_str::SmolStr);

        impl $name {
            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<&str> for $name {
            type Error = $crate::base::id::IdError;
            fn try_from(text: &str) -> Result<Self, Self::Error> {
                $crate::base::id::check(text, $what, $reserved)?;
                Ok($name(text.into()))
            }
        }

        impl TryFrom<String> for $name {
            type Error = $crate::base::id::IdError;
            fn try_from(text: String) -> Result<Self, Self::Error> {
                $name::try_from(text.as_str())
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.0.into()
            }
        }

        impl std::str::FromStr for $name {
            type Err = $crate::base::id::IdError;
            fn from_str(text: &str) -> Result<Self, Self::Err> {
                $name::try_from(text)
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{:?}", self.0.as_str())
            }
        }

        impl $crate::base::canonical::Canonical for $name {
            fn encode(&self, out: &mut $crate::base::canonical::Encoder) {
                out.text(&self.0);
            }

            fn decode(from: &mut $crate::base::canonical::Decoder<'_>) -> Result<Self, $crate::base::canonical::DecodeError> {
                let text = from.shared_text()?;
                match $crate::base::id::check(&text, $what, $reserved) {
                    Ok(()) => Ok($name(text)),
                    Err(_) => Err($crate::base::canonical::DecodeError::Invalid { what: $what }),
                }
            }
        }
    };
}
pub(crate) use name;

name!(
    /// The name of an asset: 1–128 characters, no control characters. Ordered by its bytes.
    AssetId, "an asset id", reserved: false
);

/// The root: upstream of everything, never sealed, without rule or contracts.
pub static ROOT: LazyLock<AssetId> =
    LazyLock::new(|| AssetId(smol_str::SmolStr::new_static("eaf_generic_balancegroup")));

/// A node's number in the cluster.
pub type NodeId = u64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_validated() {
        assert_eq!(check("", "x", false), Err(IdError::Empty { what: "x" }));
        assert_eq!(check(&"ä".repeat(128), "x", false), Ok(()));
        assert_eq!(
            check(&"ä".repeat(129), "x", false),
            Err(IdError::TooLong {
                what: "x",
                characters: 129
            })
        );
        assert_eq!(
            check("a\u{85}", "x", false),
            Err(IdError::Control {
                what: "x",
                character: 0x85
            })
        );
        assert_eq!(
            check("a\n", "x", false),
            Err(IdError::Control {
                what: "x",
                character: 10
            })
        );
        assert_eq!(
            check("a\u{7f}", "x", false),
            Err(IdError::Control {
                what: "x",
                character: 0x7f
            })
        );
        assert_eq!(check(".end", "x", true), Err(IdError::Reserved { what: "x" }));
        assert_eq!(check(".end", "x", false), Ok(()));
    }
}
