//! The planted bugs: description, family, and the checker that must detect each.
//!
//! `Expectation` stands for an unmet expectation in the `expect` list of the bug's case. `--families` runs
//! only the first bug of each family.

use std::io;

use checkers::Checker::{self, *};

/// The families of bugs. The first bug of each family represents it.
pub(super) const FAMILIES: [&str; 9] = [
    "vote, log, sync",
    "snapshot",
    "certificate",
    "exactly once",
    "reads",
    "ledger arithmetic",
    "actors",
    "rules 2 arithmetic",
    "several parties",
];

/// A planted bug.
#[derive(Debug)]
pub(crate) struct Mutant {
    /// The name that the patched code passes to `planted::is`, and the name of the patch in
    /// `sim/planted/bugs`.
    pub name: &'static str,
    /// One of [`FAMILIES`].
    pub family: &'static str,
    /// A description of the bug.
    #[expect(dead_code, reason = "it is for the reader of the list")]
    pub mistake: &'static str,
    /// The checkers that should detect the bug. At least one of them must fire.
    pub expected: &'static [Checker],
    /// Whether the bug only has an effect when the membership changes.
    pub joiner: bool,
}

const fn mutant(
    family: usize,
    name: &'static str,
    expected: &'static [Checker],
    mistake: &'static str,
) -> Mutant {
    Mutant {
        name,
        family: FAMILIES[family],
        mistake,
        expected,
        joiner: false,
    }
}

/// Marks a bug as needing runs in which a node joins.
const fn joining(mutant: Mutant) -> Mutant {
    Mutant {
        joiner: true,
        ..mutant
    }
}

/// All planted bugs.
#[rustfmt::skip]
pub(crate) const MUTANTS: &[Mutant] = &[
    mutant(0, "acknowledged-before-sync", &[Durability], "entries are reported durable when they are written, before they are synced"),
    mutant(0, "vote-not-persisted", &[ElectionSafety], "a vote is kept in memory only"),
    mutant(0, "truncation-not-persisted", &[LogMatching], "entries that a new leader replaces are truncated in memory only"),
    mutant(0, "lock-taken-twice", &[TheRun], "the log store deadlocks on a lock that it already holds"),
    mutant(0, "sync-error-ignored", &[FailStop], "a failed sync is logged, and the node continues"),
    mutant(0, "truncation-below-commit", &[LeaderCompleteness], "startup truncates the log at the commit mark found on disk"),
    mutant(0, "checkpoint-without-vote", &[Monotonic], "a new segment omits the node's vote"),
    mutant(0, "removed-still-listens", &[Recovery], "a removed node keeps receiving the log"),
    mutant(0, "cornered-leader-talks-on", &[MajorityProgress], "a leader that no majority answers keeps sending heartbeats"),
    mutant(0, "lost-segment-unnoticed", &[Expectation], "a node votes although its newest segment was deleted"),
    mutant(0, "short-segment-unnoticed", &[Expectation], "a node votes although its newest segment was shortened"),
    mutant(0, "zeroed-end-unnoticed", &[LeaderCompleteness, Expectation], "a node takes the zeroed end of its log for a torn write, and votes"),
    mutant(0, "hung-disk-unnoticed", &[Liveness], "a node doesn't notice that its disk hangs"),
    mutant(0, "hung-leader-stays", &[Liveness], "a leader whose disk hangs doesn't hand over"),
    mutant(0, "call-backs-dropped", &[CertificateProgress], "a node ignores a peer's request to call it back"),
    mutant(0, "successor-unchecked", &[MajorityProgress], "a leader removes itself without looking for a voter that could lead"),
    mutant(0, "sent-before-sync", &[MajorityProgress], "a leader sends entries that it hasn't synced to followers that can't be elected"),
    mutant(0, "undiallable-leader-stays", &[Expectation], "a leader that nobody can connect to doesn't hand over"),
    mutant(0, "handover-to-a-loser", &[Expectation], "a leader hands over to a node that can't dial a majority"),
    mutant(0, "handover-to-a-dead-node", &[Expectation], "a leader hands over without checking its successor"),
    mutant(0, "unlinked-leader-stays", &[Expectation], "a leader that lacks a link doesn't hand over to a node that has all"),
    mutant(0, "handover-needs-the-leaders-links", &[Expectation], "an undiallable leader hands over only if it reaches a majority without itself"),
    mutant(0, "successor-needs-all-links", &[CertificateProgress], "a leader hands over only to a node that has all of its links and more"),
    mutant(0, "slow-votes-dropped", &[MajorityProgress], "a candidate stops waiting for a vote before a slow disk has stored it"),
    mutant(0, "elections-overtaken", &[Expectation, MajorityProgress], "nodes begin a new election while slow disks still store the votes of the last"),
    mutant(0, "stalled-leader-stays", &[MajorityProgress], "a leader whose entries are lost keeps sending heartbeats"),
    mutant(0, "stalled-leader-returns", &[Expectation, MajorityProgress], "a leader that gave way takes over again from a neighbour with the same fault"),
    mutant(0, "lagging-leader-stays", &[Expectation, MajorityProgress], "a leader that applies entries much later than its followers keeps leading"),
    mutant(0, "broken-link-unnamed", &[Expectation], "a follower takes a broken link to the leader for a lost majority"),
    mutant(0, "wan-timed-as-lan", &[Expectation], "distant sites use the timeouts of a local network"),
    mutant(1, "snapshot-without-nonces", &[Replay], "a snapshot omits the nonce table"),
    mutant(1, "snapshot-without-revoked", &[Replay], "a snapshot omits revoked keys"),
    mutant(1, "purge-before-snapshot-durable", &[Durability], "the log is purged behind a snapshot that is not synced"),
    mutant(1, "repeated-sync-trusted", &[Durability], "a restarted node repeats the failed sync of its snapshot's name, and trusts it"),
    mutant(1, "columns-swapped", &[Archive], "the archived seal table has a seal's outflow in the inflow column"),
    mutant(1, "unread-files-unchecked", &[Archive], "the background check leaves out the archive's files"),
    mutant(1, "archived-once", &[Agreement], "an epoch loaded for a late value is evicted without being rewritten"),
    mutant(1, "rewrite-skipped", &[Replay, FailStop], "a corrected epoch is evicted with the old files of its group"),
    mutant(1, "clock-in-apply", &[StateMachineSafety], "apply reads the node's own clock"),
    mutant(1, "thawed-files-swept", &[Panic], "the files of a loaded epoch are deleted, although it reuses them if it stays unchanged"),
    mutant(1, "restored-never-archived", &[Replay], "sealed epochs restored from a snapshot are never archived"),
    mutant(1, "snapshots-believed", &[Forgery], "a peer's snapshot is installed without checking its certificate or its files"),
    mutant(1, "signers-unchecked", &[Replay, Expectation], "a snapshot is compared with its certificate's digest, but the signatures are not checked"),
    mutant(1, "other-history-installed", &[OneChain], "a node installs a snapshot that lacks its last signed block, and goes on signing"),
    mutant(1, "archive-files-believed", &[Replay, Expectation], "a peer's archive files are not compared with the certified digests"),
    mutant(1, "only-the-leader-asked", &[Expectation], "a node that refuses the leader's snapshot asks no other member"),
    mutant(2, "signed-not-persisted", &[OneHeader], "the last signed header is not persisted"),
    mutant(2, "signer-counted-twice", &[CertificateSoundness], "the first signature of a block counts twice"),
    mutant(2, "sealed-twice", &[Oracle], "a sealed epoch can be sealed again"),
    mutant(2, "sealed-twice-in-rules-1", &[Oracle], "under rules 1, a sealed epoch can be sealed again"),
    joining(mutant(2, "learner-counted", &[CertificateSoundness], "a learner's signature counts")),
    mutant(2, "revoked-key-accepted", &[CertificateSoundness], "a revoked key can still sign"),
    mutant(2, "digest-without-cluster", &[Authority], "the signed bytes omit the cluster id"),
    mutant(2, "hash-order-in-digest", &[Alarm], "the seals of a block are hashed in the order of a hash map"),
    mutant(3, "retry-applied-twice", &[ExactlyOnce], "a retry is applied again"),
    mutant(3, "nonce-forgotten-early", &[ExactlyOnce], "an envelope's nonce is forgotten after a few seconds"),
    mutant(3, "merged-answers-shifted", &[HonestAnswers], "every merged request is answered with the first one's statement"),
    mutant(3, "merged-request-dropped", &[Durability], "the last of several merged requests is dropped, but acknowledged"),
    mutant(3, "order-carried-out-twice", &[HonestAnswers], "a repeated admin command is executed again"),
    mutant(3, "order-by-anyone", &[HonestAnswers], "an admin command is executed regardless of its signer"),
    mutant(3, "places-kept", &[Upkeep], "an answered request still counts as in flight"),
    mutant(3, "envelope-for-ever", &[Oracle], "an envelope's expiry may be arbitrarily far ahead"),
    mutant(3, "refusals-forgotten", &[ExactlyOnce], "a retry of a refused request is executed again"),
    mutant(4, "journal-newest-first", &[Immutability], "a journal is read in reverse, so late statements displace sealed ones"),
    mutant(4, "follower-read-without-barrier", &[LinearizableReads], "a follower answers a read without a read barrier"),
    mutant(4, "stale-leader-read", &[Isolation], "a leader answers reads without confirming its leadership"),
    mutant(4, "oldest-seal-shown", &[Answers], "a balance shows the first version of a seal instead of the newest"),
    mutant(4, "token-of-another-figure", &[Tokens], "a seal's token claims a different energy than the seal"),
    mutant(4, "blocks-counted-again", &[Metrics], "every metrics scrape counts the newest block again"),
    mutant(4, "page-cut-before-offset", &[Answers], "a journal page applies the limit before the offset"),
    mutant(4, "version-zero-is-newest", &[Certificates], "a request for the proof of version 0 returns that of the newest version"),
    mutant(5, "watt-hour-lost", &[Oracle], "a residual is booked in halves, and the odd watt-hour is lost"),
    mutant(5, "watt-hour-lost-in-rules-1", &[Oracle], "under rules 1, a residual is booked in halves, and the odd watt-hour is lost"),
    mutant(5, "own-metered-in-residual", &[Oracle], "an asset's own metered statements are passed on too"),
    mutant(5, "own-metered-in-residual-in-rules-1", &[Oracle], "under rules 1, an asset's own metered statements are passed on too"),
    mutant(5, "counter-outside-watermark", &[Oracle], "the watermark leaves out the last counter statement"),
    mutant(5, "upstream-before-downstream", &[Oracle], "an asset can be sealed while a downstream asset is open"),
    mutant(5, "upstream-before-downstream-in-rules-1", &[Oracle], "under rules 1, an asset can be sealed while a downstream asset is open"),
    mutant(5, "moved-asset-stays", &[Replay], "an asset that gets a new upstream also stays below the old one"),
    mutant(5, "fields-replaced", &[Oracle], "an update drops the asset's fields that it does not name"),
    mutant(6, "events-out-of-order", &[Alarm], "an actor reports an entry's seals in reverse order"),
    mutant(6, "leaders-clock-trusted", &[Time], "a leader follows its own clock when that is far ahead of the others"),
    mutant(6, "seals-believed", &[Attestation], "a node signs its ledger's seals instead of those its actors recomputed"),
    mutant(6, "alarmed-node-shows-seals", &[Liveness], "a node serves seals after raising the alarm"),
    mutant(6, "due-asset-omitted", &[Alarm], "sealing an epoch skips every third asset, which is neither sealed nor held"),
    mutant(6, "alarmed-by-one", &[Alarm], "a node raises the alarm as soon as one peer signs a different block"),
    mutant(7, "both-versions-deliver", &[Oracle], "a backdated version of a contract delivers without reversing the one that it replaces"),
    mutant(7, "cap-in-sealing-order", &[Oracle], "under rules 6, the bookings of later epochs count against a lifetime cap"),
    mutant(7, "ppas-in-another-order", &[Agreement], "one node serves a seller's PPAs in reverse merit order"),
    mutant(7, "value-truncated", &[Oracle], "a delivery's value is truncated to whole millionths instead of rounded"),
    mutant(7, "pool-not-joined", &[Oracle], "a contract that asks for the place of its owner's pool is served last"),
    mutant(7, "order-splits-pool", &[Oracle], "a merit order may take a contract out of its pool"),
    mutant(7, "shares-unchecked", &[Oracle], "the fixed shares of a pool may exceed 100 %"),
    mutant(7, "remainders-ignored", &[Oracle], "a pool's leftover watt-hours are handed out in turn, not to the largest remainders"),
    mutant(4, "bill-of-first-seals", &[Bills], "a bill has the first version of each seal instead of the newest"),
    mutant(4, "resumed-one-entry-late", &[Events], "a resumed event stream skips the entry after the client's id"),
    mutant(5, "reading-rounded", &[Readings], "a meter reading is rounded down to tens of watt-hours"),
    mutant(0, "appended-readings-lost", &[Forward], "a forwarder restarts without the readings since its last snapshot"),
    mutant(1, "kept-log-not-restored", &[Audit], "a node that starts from a snapshot drops the kept log before it"),
    mutant(7, "billed-again", &[Billing], "a billing run corrects a month as if nothing had been billed for it"),
    mutant(7, "fees-vanish", &[Billing], "the community's account omits the members' fees"),
    mutant(5, "gate-with-grace", &[Market], "orders are accepted for a second after the gate"),
    mutant(8, "read-without-scope", &[Rights], "any known key reads the balances of any asset"),
    mutant(8, "peers-in-plain-text", &[Encryption], "the peers of a jointly founded cluster don't use TLS"),
    mutant(8, "one-salt-for-a-block", &[Oracle, CertificateSoundness], "all leaves of a block have the same salt, which every proof reveals"),
    mutant(8, "digest-for-alias", &[Oracle, Authority], "pending meter values go by their digest under rules 6"),
    mutant(8, "metering-unchecked", &[Authority], "any known key books values for any meter"),
    mutant(8, "node-seals-ahead", &[Authority], "a node's key seals a range of epochs that aren't due"),
    mutant(8, "minority-of-admins", &[Authority], "half of the admins, rounded down, are enough"),
];

/// Returns the bugs that `--only` and `--families` select.
pub(super) fn choose(only: &[String], families: bool) -> io::Result<Vec<&'static Mutant>> {
    for name in only {
        if !MUTANTS.iter().any(|mutant| mutant.name == name) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("unknown bug {name}; see sim/src/search/mutants/list.rs"),
            ));
        }
    }
    let is_first_of_family = |mutant: &&'static Mutant| {
        MUTANTS
            .iter()
            .find(|other| other.family == mutant.family)
            .is_some_and(|other| other.name == mutant.name)
    };
    Ok(MUTANTS
        .iter()
        .filter(|mutant| only.is_empty() || only.iter().any(|name| name == mutant.name))
        .filter(|mutant| !families || is_first_of_family(mutant))
        .collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_every_family_has_a_bug() {
        let names: BTreeSet<&str> = MUTANTS.iter().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), MUTANTS.len());
        assert!(MUTANTS.iter().all(|mutant| !mutant.expected.is_empty()));
        let chosen = choose(&[], true).expect("an empty selection is valid");
        let families: BTreeSet<&str> = chosen.iter().map(|mutant| mutant.family).collect();
        assert_eq!(families, BTreeSet::from(FAMILIES));
        assert_eq!(chosen.len(), FAMILIES.len());
    }

    #[test]
    fn each_checker_is_the_only_one_named_for_some_bug() {
        // `books` and `one history` run only in communities and disasters. The others check the oracle's own
        // results.
        let exempt = [Books, OneHistory, Conservation, ContractCaps, Laws, Upstream];
        for checker in Checker::suggested() {
            let has_bug = MUTANTS.iter().any(|mutant| mutant.expected == [checker]);
            assert_eq!(has_bug, !exempt.contains(&checker), "{checker}");
        }
        for checker in MUTANTS.iter().flat_map(|mutant| mutant.expected) {
            let is_known = *checker == Expectation || checker.is_suggested();
            assert!(is_known, "{checker} is not suggested");
        }
    }

    #[test]
    fn the_list_and_the_patches_have_the_same_names() {
        let patches =
            std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/planted/bugs")).expect("a checkout");
        let patches: BTreeSet<_> = patches.map(|patch| patch.expect("a file").file_name()).collect();
        let listed = MUTANTS
            .iter()
            .map(|mutant| format!("{}.diff", mutant.name).into());
        assert_eq!(patches, listed.collect());
    }

    #[test]
    fn an_unknown_name_is_refused() {
        assert!(choose(&["no-such-bug".to_owned()], false).is_err());
        let one = choose(&["stale-leader-read".to_owned()], false).expect("the bug exists");
        assert_eq!(one.len(), 1);
    }
}
