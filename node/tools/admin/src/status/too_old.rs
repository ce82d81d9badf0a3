//! Finds the members whose release is too old for the cluster.
//!
//! Such a member's own status may be undecodable, or it may have halted, so this goes by the others' reports.

use std::collections::BTreeSet;

use protocol::response::node::status::Status;

/// The members that any of these nodes reports as too old.
pub(super) fn members(statuses: &[&Status]) -> BTreeSet<u64> {
    let mut nodes = BTreeSet::new();
    for status in statuses {
        let members = status.voters.iter().chain(&status.learners);
        let is_too_old = |node: &u64| status.member(*node).is_some_and(|member| member.too_old);
        nodes.extend(members.copied().filter(is_too_old));
    }
    nodes
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};
    use serde_json::json;

    use crate::status::example_status;
    use crate::status::problems::find;

    #[test]
    fn a_member_that_several_nodes_report_is_named_once_with_exit_code_1() {
        let status = |node: u64, too_old: bool| {
            let member =
                json!({"node": 3, "key": "k3", "peer": null, "unreachable": null, "too_old": too_old});
            example_status(&json!({"node": node, "members": [member], "missing": ["a leader"]}))
        };
        assert!(super::members(&[&status(1, false), &status(2, false)]).is_empty());

        let statuses = [&status(1, true), &status(2, true), &status(4, false)];
        assert_eq!(super::members(&statuses).len(), 1);

        let problems = find(&statuses, &[], &[], &[]);
        let first = &problems[0];
        assert_eq!(first.node, 3);
        assert_eq!(first.kind, causes::Kind::Refused);
        assert!(
            first
                .text
                .says_first(phrase!("Node 3 runs a release older than 0.13.0"))
        );
        assert!(first.text.says(phrase!("install this release")));
    }
}
