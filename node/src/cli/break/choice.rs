//! How the command line names a node. No I/O.

use std::fmt;
use std::str::FromStr;

use local_cluster::faults::Target;

/// What a scenario can name, or a follower, which only a look at the running cluster can choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Target(Target),
    Follower,
}

impl Choice {
    pub(super) fn id(self) -> Option<u64> {
        match self {
            Choice::Target(target) => target.id(),
            Choice::Follower => None,
        }
    }
}

impl FromStr for Choice {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Choice, Self::Err> {
        match text {
            "leader" => Ok(Choice::Target(Target::Leader)),
            "follower" => Ok(Choice::Follower),
            _ => match text.parse() {
                Ok(node) => Ok(Choice::Target(Target::Node(node))),
                Err(_) => Err("expected a node's id, `leader` or `follower`"),
            },
        }
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Choice::Target(Target::Node(node)) => write!(f, "{node}"),
            Choice::Target(Target::Leader) => f.write_str("leader"),
            Choice::Follower => f.write_str("follower"),
        }
    }
}

/// The ids of the chosen nodes. Each `follower` is the next of the `voters` that neither leads nor is named
/// otherwise. Returns `None` if there are too few.
pub(super) fn resolve(choices: &[Choice], leader: u64, voters: &[u64]) -> Option<Vec<u64>> {
    let named = Vec::from_iter(choices.iter().filter_map(|choice| choice.id()));
    let mut followers = voters
        .iter()
        .filter(|node| **node != leader && !named.contains(node));

    let mut ids = Vec::new();
    for choice in choices {
        ids.push(match choice {
            Choice::Target(target) => target.id().unwrap_or(leader),
            Choice::Follower => *followers.next()?,
        });
    }
    Some(ids)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_is_neither_the_leader_nor_a_node_that_is_named_too() {
        for (line, expected) in [
            ("follower", Some(vec![2])),
            ("leader follower follower", Some(vec![3, 2, 1])),
            ("follower 2", Some(vec![1, 2])),
            ("follower follower 1", None),
        ] {
            let choices = Vec::from_iter(line.split(' ').map(|word| word.parse().expect("valid")));
            assert_eq!(resolve(&choices, 3, &[3, 2, 1]), expected, "{line}");
        }
    }
}
