//! Cases: short scenarios in `sim/planted/cases` that have just the faults and operations that their bugs
//! need.

/// Each case with the bugs that it exposes. All other bugs run with faults generated from the seed.
#[rustfmt::skip]
pub(super) const CASES: &[(&str, &[&str])] = &[
    ("one-node", &[
        "snapshot-without-nonces", "signer-counted-twice", "sealed-twice", "digest-without-cluster", "retry-applied-twice",
        "nonce-forgotten-early", "envelope-for-ever", "watt-hour-lost", "own-metered-in-residual", "upstream-before-downstream",
        "counter-outside-watermark", "restored-never-archived", "thawed-files-swept", "fields-replaced", "moved-asset-stays",
        "pool-not-joined", "order-splits-pool", "shares-unchecked", "one-salt-for-a-block", "digest-for-alias",
        "refusals-forgotten", "value-truncated", "remainders-ignored", "minority-of-admins", "metering-unchecked",
        "revoked-key-accepted", "snapshot-without-revoked", "both-versions-deliver", "cap-in-sealing-order",
        "node-seals-ahead",
    ]),
    ("rules-1", &[
        "sealed-twice-in-rules-1", "upstream-before-downstream-in-rules-1", "watt-hour-lost-in-rules-1",
        "own-metered-in-residual-in-rules-1",
    ]),
    ("calm", &[
        "archived-once", "columns-swapped", "places-kept", "order-by-anyone", "order-carried-out-twice", "oldest-seal-shown",
        "token-of-another-figure", "blocks-counted-again", "page-cut-before-offset", "version-zero-is-newest",
        "due-asset-omitted",
    ]),
    ("late-values", &["journal-newest-first"]),
    ("merged-writes", &["merged-answers-shifted", "merged-request-dropped"]),
    ("lagging-follower", &["follower-read-without-barrier"]),
    ("isolated-leader", &["stale-leader-read", "truncation-not-persisted"]),
    ("blackout", &["truncation-below-commit"]),
    ("cornered-leader", &["cornered-leader-talks-on"]),
    ("two-firewalls", &["call-backs-dropped"]),
    ("server-of-three-homes", &["sent-before-sync"]),
    ("homes-lose-their-server", &["successor-unchecked"]),
    ("unread-corrupt-files", &["unread-files-unchecked"]),
    ("late-call-backs", &["undiallable-leader-stays"]),
    ("successor-without-a-majority", &["handover-to-a-loser"]),
    ("undiallable-leader-lacks-a-link", &["handover-needs-the-leaders-links"]),
    ("three-cut-links", &["successor-needs-all-links"]),
    ("three-slow-voters", &["elections-overtaken"]),
    ("failed-sync", &["sync-error-ignored"]),
    ("removal", &["removed-still-listens"]),
    ("clock-jump", &["leaders-clock-trusted"]),
    ("wrong-seals", &["seals-believed", "alarmed-node-shows-seals"]),
    ("false-signer", &["alarmed-by-one"]),
    ("services", &[
        "bill-of-first-seals", "resumed-one-entry-late", "reading-rounded", "kept-log-not-restored", "billed-again", "fees-vanish",
        "appended-readings-lost",
    ]),
    ("market", &["gate-with-grace"]),
    ("parties", &["read-without-scope", "peers-in-plain-text"]),
    ("scenarios/ppa-partition", &["ppas-in-another-order"]),
    ("scenarios/rewrites-under-faults", &["rewrite-skipped"]),
    ("scenarios/failed-directory-sync", &["repeated-sync-trusted"]),
    ("scenarios/forged-majority", &["snapshots-believed"]),
    ("forgeries/forged-archive-3", &["archive-files-believed", "only-the-leader-asked"]),
    ("forgeries/self-signed-3", &["signers-unchecked"]),
    ("scenarios/snapshot-of-another-history", &["other-history-installed"]),
    ("scenarios/zeroed-log-end", &["zeroed-end-unnoticed"]),
    ("scenarios/hung-disk", &["hung-disk-unnoticed", "hung-leader-stays"]),
    ("scenarios/lost-log-file", &["lost-segment-unnoticed"]),
    ("scenarios/shortened-log-file", &["short-segment-unnoticed"]),
    ("scenarios/election-among-slow-disks", &["slow-votes-dropped"]),
    ("scenarios/leader-behind-a-small-mtu", &["stalled-leader-stays"]),
    ("scenarios/two-sites-and-a-small-mtu", &["stalled-leader-returns"]),
    ("scenarios/leader-applies-slowly", &["lagging-leader-stays"]),
    ("scenarios/transfer-to-a-dead-node", &["handover-to-a-dead-node"]),
    ("scenarios/one-link-to-the-leader", &["unlinked-leader-stays"]),
    ("scenarios/no-node-has-all-links", &["broken-link-unnamed"]),
    ("scenarios/three-distant-sites", &["wan-timed-as-lan"]),
];

/// Returns the case that exposes a bug, if it has one.
pub(super) fn of(bug: &str) -> Option<&'static str> {
    CASES
        .iter()
        .find(|(_, bugs)| bugs.contains(&bug))
        .map(|(case, _)| *case)
}

/// The path of a case's scenario file. A name with a folder is relative to `sim`.
pub(super) fn file(case: &str) -> String {
    let folder = if case.contains('/') { "" } else { "planted/cases/" };
    format!("{}/{folder}{case}.toml", env!("CARGO_MANIFEST_DIR"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::mutants::MUTANTS;

    #[test]
    fn each_case_is_a_valid_scenario_with_bugs_of_its_own() {
        for &(case, bugs) in CASES {
            crate::scenario::RunSpec::load(std::path::Path::new(&file(case)), None, &[]).expect(case);
            for &bug in bugs {
                assert!(
                    MUTANTS.iter().any(|mutant| mutant.name == bug),
                    "unknown bug {bug}"
                );
                assert_eq!(of(bug), Some(case), "{bug} has two cases");
            }
        }
    }
}
