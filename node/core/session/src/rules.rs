//! Which rules a cluster uses, and whether it could adopt newer ones.

use causes::{Command, Message, message};
use protocol::response::node::status::RulesStatus;

use crate::leader;
use crate::{Error, Session};

/// The rules according to a node that is up to date.
pub async fn known(session: &Session) -> Result<RulesStatus, Error> {
    Ok(leader::wait(session).await?.status.rules)
}

/// Advice on adopting newer rules; empty if there are none.
pub fn hint(rules: &RulesStatus) -> Message {
    let newest = rules.newest;
    if newest <= rules.in_force {
        return Message::default();
    }

    let mut reason = String::new();
    if rules.in_force == 2 {
        reason += " Newer rules are recommended: under rules 2, a buyer can be billed beyond its demand, and a worse priority can be served first.";
    }
    if rules.guessable_values {
        reason += " Until this cluster adopts rules 6, a key can guess values that it may not read: other parties' from its own proofs, and withheld \
                   ones from the digests of pending actions. Afterwards, whoever verifies a bill needs a release later than 0.12.0.";
    }

    match rules.unknown_to.as_slice() {
        nodes @ [_, ..] => {
            let nodes: Vec<String> = nodes.iter().map(u64::to_string).collect();
            format!(
                "{reason} Rules {newest} can be adopted once these nodes run a build that supports them: {}.",
                nodes.join(", ")
            )
            .into()
        }
        _ => message!(
            "{reason} All nodes support rules {newest}; to adopt them: {adopt}";
            adopt = Command::new("rules adopt").operand(newest)
        ),
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn the_hint_names_the_command_or_the_nodes_that_block_newer_rules() {
        let of = |in_force: u32, unknown_to: &[u64]| {
            hint(&RulesStatus {
                in_force,
                newest: 3,
                unknown_to: unknown_to.to_vec(),
                guessable_values: false,
            })
        };
        assert_eq!(of(3, &[]).text, "");
        assert!(of(2, &[]).says(phrase!("recommended")));
        assert!(of(1, &[]).ends_with("gridseal rules adopt 3"));
        assert!(of(1, &[2, 3]).says_last(phrase!("supports them: 2, 3.")));
    }

    #[test]
    fn only_a_private_cluster_is_told_what_older_rules_reveal() {
        for guessable_values in [false, true] {
            let hint = hint(&RulesStatus {
                in_force: 5,
                newest: 6,
                unknown_to: Vec::new(),
                guessable_values,
            });
            assert_eq!(hint.says(phrase!("can guess values")), guessable_values);
            assert!(hint.ends_with("gridseal rules adopt 6"));
        }
    }
}
