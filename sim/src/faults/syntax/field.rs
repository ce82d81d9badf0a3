//! The fields of a `[[fault]]` step, and the check that a step has only those that its fault takes.

use std::fmt;

use serde::Deserialize;

use crate::faults::Target;
use crate::faults::duration::DurationText;

/// Declares each optional field once, for both [`WrittenStep`] and [`Field`].
macro_rules! optional_fields {
    ($($(#[$doc:meta])* $variant:ident = $key:literal, $member:ident: $value:ty;)*) => {
        /// A step of a scenario file, as written.
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct WrittenStep {
            /// The time of the step, such as `5s` or `300ms`.
            pub at: DurationText,
            /// The fault's name.
            #[serde(rename = "do")]
            pub name: String,
            $(
                $(#[$doc])*
                #[serde(rename = $key)]
                pub $member: Option<$value>,
            )*
        }

        /// An optional field of a step. It is displayed as its key in a scenario file.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum Field {
            $($variant,)*
        }

        impl fmt::Display for Field {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self {
                    $(Field::$variant => $key,)*
                })
            }
        }

        impl WrittenStep {
            /// The optional fields that this step has.
            fn given_fields(&self) -> Vec<Field> {
                let mut given = Vec::new();
                $(
                    if self.$member.is_some() {
                        given.push(Field::$variant);
                    }
                )*
                given
            }
        }
    };
}

// A new field is one entry here. Every step refuses it, unless `COMMON` or `Arguments::fields` lists it.
optional_fields! {
    /// The target node.
    Node = "node", node: Target;
    /// Several target nodes, or one side of a partition.
    Nodes = "nodes", nodes: Vec<Target>;
    /// The second node, for faults that take a pair.
    Other = "other", other: Target;
    /// The sending node of a link.
    From = "from", from: Target;
    /// The receiving node of a link.
    To = "to", to: Target;
    /// The time until the fault is undone.
    For = "for", lasts: DurationText;
    /// The offset of a clock jump (`1h` or `-300ms`), the latency of a slow disk or link, or the value of a
    /// line property.
    By = "by", by: String;
    /// Which unsynced writes a crash loses (`everything`, `some` or `nothing`).
    Loses = "loses", loses: String;
    /// The kind of file that the fault affects.
    File = "file", file: String;
}

/// The fields that any step may have, whatever its fault. [`WrittenStep::read`] checks them.
const COMMON: &[Field] = &[Field::For];

impl WrittenStep {
    /// Refuses a field that is neither common nor one of those that the fault `takes`.
    pub(super) fn check_fields(&self, takes: &[Field]) -> Result<(), String> {
        for field in self.given_fields() {
            if !takes.contains(&field) && !COMMON.contains(&field) {
                return Err(format!(
                    "`{}` has no `{field}`; it takes {}",
                    self.name,
                    list(takes)
                ));
            }
        }
        Ok(())
    }
}

/// Lists fields for an error message, as in "node or nodes, by".
fn list(fields: &[Field]) -> String {
    let Some(first) = fields.first() else {
        return "no fields".to_owned();
    };

    let mut text = first.to_string();
    for pair in fields.array_windows() {
        // A step names its nodes with only one of these two.
        let separator = if *pair == [Field::Node, Field::Nodes] {
            " or "
        } else {
            ", "
        };
        let [_, next] = pair;
        text += separator;
        text += &next.to_string();
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use phrases::{Says as _, phrase};

    use super::*;

    /// Each optional field, with a value.
    const EXAMPLES: [(Field, &str); 9] = [
        (Field::Node, "node = 1"),
        (Field::Nodes, "nodes = [1]"),
        (Field::Other, "other = 1"),
        (Field::From, "from = 1"),
        (Field::To, "to = 1"),
        (Field::For, "for = '1s'"),
        (Field::By, "by = '1s'"),
        (Field::Loses, "loses = 'some'"),
        (Field::File, "file = 'log'"),
    ];

    fn written(name: &str, fields: &str) -> WrittenStep {
        toml::from_str(&format!("at = '1s'\ndo = '{name}'\n{fields}")).expect("a step")
    }

    #[test]
    fn a_field_is_accepted_only_where_it_is_listed_or_common() {
        for (field, text) in EXAMPLES {
            let step = written("fault", text);
            assert_eq!(step.given_fields(), [field]);
            assert!(text.starts_with(&format!("{field} = ")), "{text}");

            for (taken, _) in EXAMPLES {
                let is_allowed = field == taken || field == Field::For;
                assert_eq!(
                    step.check_fields(&[taken]).is_ok(),
                    is_allowed,
                    "{field}, {taken}"
                );
            }
        }
    }

    #[test]
    fn the_error_lists_the_fields_that_the_fault_takes() {
        for (name, unused, takes) in [
            ("ring", "node = 1", "no fields"),
            ("blink-leader", "node = 1", "for"),
            ("bridge", "nodes = [1]", "node"),
            ("kill", "other = 1", "node or nodes"),
            ("partition", "other = 1", "node or nodes"),
            ("reset", "nodes = [1]", "node, other"),
            ("one-way", "node = 1", "from, to"),
            ("slow-link", "node = 1", "from, to, by"),
            ("tunnel-mtu", "node = 1", "nodes, by"),
            ("crash", "by = '1s'", "node or nodes, loses"),
            ("lose-file", "by = '1s'", "node or nodes, file"),
            ("pause", "by = '1s'", "node or nodes, for"),
            ("round-trip", "file = 'log'", "node or nodes, by"),
            ("slow", "by = '1s'", "node or nodes"),
            ("deaf", "nodes = [1]", "node, other"),
        ] {
            let error = written(name, unused).read(3, &BTreeSet::new()).unwrap_err();
            let (field, _) = unused.split_once(' ').expect("a key and a value");

            let expected = phrase!("`{name}` has no `{field}`; it takes {takes}", name, field, takes);
            assert!(error.says_last(expected), "{error}");
        }
    }
}
