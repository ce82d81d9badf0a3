//! The planted bugs: description, family, and the checkers that must detect each.
//!
//! Checker names are those in a report's violations. If a bug lists several, one of them must fire. `--families` runs only the first
//! bug of each family.

use std::io;

/// Families, each with its first bug as the one that stands for it.
pub const FAMILIES: [&str; 9] = [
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
pub struct Mutant {
    /// What `planted::is` is asked for, and its file in `sim/planted/bugs`.
    pub name: &'static str,
    /// Which of [`FAMILIES`].
    pub family: &'static str,
    /// The mistake, for people.
    pub mistake: &'static str,
    /// Checkers of which one must fire.
    pub expected: &'static [&'static str],
    /// Whether it shows only when the membership changes.
    pub joiner: bool,
}

/// Raft's own promises, each a checker.
const RAFT: &[&str] = &[
    "election safety",
    "log matching",
    "leader completeness",
    "state machine safety",
    "monotonic",
    "agreement",
];

/// Reads are current.
const READS: &[&str] = &["linearizable reads"];

/// The same, and nobody vouches for a read who hears from no majority.
const VOUCHED: &[&str] = &["isolation", "linearizable reads"];

/// A certificate holds if and only if it should: by code of our own, and by the product's.
const SOUND: &[&str] = &["certificate soundness", "certificates"];

const fn mutant(
    family: usize,
    name: &'static str,
    expected: &'static [&'static str],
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

/// The same, in runs in which a node joins.
const fn joining(mutant: Mutant) -> Mutant {
    Mutant {
        joiner: true,
        ..mutant
    }
}

/// All of them.
#[rustfmt::skip]
pub const MUTANTS: &[Mutant] = &[
    mutant(0, "acknowledged-before-sync", &["durability"], "entries are reported durable when they are written, before they are synced"),
    mutant(0, "vote-not-persisted", RAFT, "a vote is kept in memory only"),
    mutant(0, "vote-behind-appends", RAFT, "a vote is written some time after it was granted, behind later appends"),
    mutant(0, "sync-error-ignored", &["durability", "fail-stop"], "a failed sync is logged, and the node continues"),
    mutant(0, "sync-error-retried", &["durability", "fail-stop"], "a failed sync is retried, and the second result is trusted"),
    mutant(0, "file-sync-error-ignored", &["fail-stop"], "a failed sync of an archive file is logged, and the node continues"),
    mutant(0, "torn-tail-taken", &["fail-stop", "log matching", "state machine safety"], "an entry with a wrong checksum is accepted"),
    mutant(0, "damage-taken-as-tail", &["fail-stop", "durability"], "corruption in the middle of the log is treated as a torn tail"),
    mutant(0, "truncation-below-commit", RAFT, "startup truncates the log at the commit mark found on disk"),
    mutant(0, "truncate-does-nothing", &["log matching", "state machine safety", crate::support::watchdog::CHECKER], "entries that a new leader replaces are not truncated"),
    mutant(0, "directory-not-synced", &["durability"], "the directory is not synced after a segment is created"),
    mutant(0, "leader-restored", RAFT, "a restarted leader keeps leading in its old term"),
    mutant(0, "newest-entry-dropped", &["durability", "fail-stop", "log matching", "state machine safety"], "startup drops the newest log entry"),
    mutant(0, "checkpoint-without-vote", &["monotonic"], "a new segment omits the node's vote"),
    mutant(0, "mark-before-entries", &["state machine safety"], "a commit mark is written before the entries it covers"),
    mutant(0, "disks-forgotten", &["fail-stop"], "a restarted node forgets its peers' disk ids, so a peer that lost its disk is accepted"),
    mutant(0, "no-pre-vote", &["recovery"], "a node that can't win an election starts one, and deposes a working leader"),
    mutant(0, "page-cache-believed", &["fail-stop", "durability"], "startup treats the log it reads as durable, although a sync had failed"),
    joining(mutant(0, "removed-still-listens", &["recovery", "liveness"], "a removed node keeps receiving the log")),
    joining(mutant(0, "removed-node-returns", &["oracle"], "a removed node can be registered again")),
    mutant(1, "snapshot-without-nonces", &["replay", "exactly once"], "a snapshot omits the nonce table"),
    mutant(1, "snapshot-without-late", &["replay"], "a snapshot omits late statements"),
    mutant(1, "snapshot-without-revoked", &["replay", "honest answers"], "a snapshot omits revoked keys"),
    mutant(1, "snapshot-index-ahead", &["replay"], "a snapshot records the index applied when it is written, not when it was captured"),
    mutant(1, "attachment-not-synced", &["replay", "durability"], "a snapshot refers to an archive file that is not synced"),
    mutant(1, "archive-unverified", &["archive", "liveness", "fail-stop"], "an archive file is accepted without checking its SHA-256"),
    mutant(1, "archive-not-mended", &["archive", "upkeep", "liveness"], "a corrupt archive file is not requested from peers"),
    mutant(1, "purge-before-snapshot-durable", &["durability"], "the log is purged behind a snapshot that is not synced"),
    mutant(1, "old-snapshots-kept", &["upkeep"], "a new snapshot does not remove the older ones"),
    mutant(1, "broken-transfers-kept", &["upkeep"], "the partial file of an aborted snapshot transfer stays on disk"),
    mutant(1, "log-kept", &["upkeep"], "the log behind a snapshot is purged by size only, not by entry count"),
    mutant(1, "columns-swapped", &["archive"], "the archived seal table has a seal's outflow in the inflow column"),
    mutant(1, "archived-once", &["replay", "immutability", "durability"], "an epoch loaded for a late value is evicted without being rewritten"),
    mutant(1, "clock-in-apply", &["replay"], "apply reads the node's own clock"),
    mutant(1, "snapshot-name-not-synced", &["durability"], "the directory is not synced after a snapshot is created"),
    mutant(1, "installed-members-ignored", &["replay", "oracle"], "a snapshot from another node is installed without its membership"),
    mutant(1, "thawed-files-swept", &["panic"], "the files of a loaded epoch are deleted, although it reuses them if it stays unchanged"),
    mutant(1, "restored-never-archived", &["panic", "replay"], "sealed epochs restored from a snapshot are never archived"),
    mutant(1, "replaced-files-kept", &["panic", "upkeep"], "an archived epoch's old files stay when it is rewritten for a late value"),
    mutant(1, "snapshot-order-keeps-log", &["upkeep"], "a snapshot requested by an admin does not purge the log it covers"),
    mutant(2, "signed-not-persisted", &["one header"], "the last signed header is not persisted"),
    mutant(2, "signer-counted-twice", SOUND, "the first signature of a block counts twice"),
    mutant(2, "signature-before-commit", &["attestation"], "a restarted node treats its whole log as committed, and signs at once"),
    mutant(2, "sealed-twice", &["agreement", "oracle"], "a sealed epoch can be sealed again"),
    mutant(2, "late-into-sealed-prefix", &["immutability", "oracle"], "a late statement lands before the watermark"),
    joining(mutant(2, "learner-counted", SOUND, "a learner's signature counts")),
    joining(mutant(2, "todays-voters", SOUND, "signatures are counted against the current voters, not those at the block's index")),
    joining(mutant(2, "revoked-key-accepted", SOUND, "a revoked key can still sign")),
    mutant(2, "signature-offered-once", &["recovery", "liveness"], "a signature lost with a leader is not sent to the next one"),
    mutant(2, "digest-without-cluster", &["authority"], "the signed bytes omit the cluster id"),
    mutant(2, "token-unsigned", &["attestation"], "a node issues a seal's token before it has signed the block"),
    mutant(2, "hash-order-in-digest", &["agreement", "alarm"], "the seals of a block are hashed in the order of a hash map"),
    mutant(2, "vouches-across-a-gap", &["attestation"], "a node issues tokens for blocks that it skipped by installing a snapshot"),
    mutant(2, "majority-certifies", SOUND, "a simple majority certifies, although one of five or more nodes may be Byzantine"),
    joining(mutant(2, "one-configuration-enough", SOUND, "in a joint configuration, a quorum of the old voters is enough")),
    joining(mutant(2, "one-key-for-two", &["oracle"], "a node can be registered with another node's key")),
    mutant(3, "retry-applied-twice", &["exactly once", "durability"], "a retry is applied again"),
    mutant(3, "nonce-forgotten-early", &["exactly once", "durability"], "an envelope's nonce is forgotten after a few seconds"),
    mutant(3, "jump-expires-nonces", &["exactly once", "oracle"], "the time that a jump skips counts against idempotency keys"),
    mutant(3, "answers-taken-in-order", &["exactly once", "linearizable reads"], "an outcome goes to the longest-waiting request, regardless of its envelope"),
    mutant(3, "nonce-for-any-action", &["honest answers", "exactly once", "oracle"], "a used nonce is accepted for another action, which gets the first one's outcome"),
    mutant(3, "told-by-name-alone", &["honest answers", "exactly once"], "a waiting request gets the outcome of any envelope with the same nonce"),
    mutant(3, "merged-answers-shifted", &["honest answers"], "every merged request is answered with the first one's statement"),
    mutant(3, "merged-request-dropped", &["durability"], "the last of several merged requests is dropped, but acknowledged"),
    mutant(3, "renewal-forgotten", &["exactly once", "oracle"], "re-signing an envelope with a later expiry does not extend its nonce's lifetime"),
    mutant(3, "cut-off-had-no-effect", &["durability", "exactly once"], "a stopping node reports requests already forwarded to the leader as having had no effect"),
    mutant(3, "order-carried-out-twice", &["honest answers"], "a repeated admin command is executed again"),
    mutant(3, "order-by-anyone", &["honest answers"], "an admin command is executed regardless of its signer"),
    mutant(3, "places-kept", &["upkeep"], "an answered request still counts as in flight"),
    mutant(3, "last-line-lost", &["answers", "durability"], "the last NDJSON settlement is dropped unless a newline follows it"),
    mutant(3, "first-of-all-told", &["honest answers"], "on a stream, every settlement is answered with the first statement of its entry"),
    mutant(3, "envelope-for-ever", &["honest answers", "oracle"], "an envelope's expiry may be arbitrarily far ahead"),
    mutant(3, "over-a-moment-early", &["honest answers", "oracle"], "a deadline expires at its last valid moment instead of after it"),
    mutant(3, "order-expired-obeyed", &["honest answers"], "an expired admin command is executed"),
    mutant(3, "keys-cut-short", &["liveness", "oracle", "durability"], "only the first half of an idempotency key counts"),
    mutant(3, "stream-retries-book-again", &["exactly once"], "on a stream, a retry is treated as a new request"),
    mutant(3, "order-to-another-obeyed", &["honest answers"], "an admin command addressed to another node is executed"),
    mutant(3, "turned-away-by-who-lags", &["honest answers"], "a lagging node refuses an envelope based on its stale state"),
    mutant(3, "refusals-forgotten", &["replay", "exactly once", "oracle"], "a retry of a refused request is executed again"),
    mutant(3, "gateway-as-admin", &["authority"], "a gateway may perform admin actions"),
    mutant(4, "read-before-applied", READS, "a read obtains its read index, but does not wait until it is applied"),
    mutant(4, "read-one-short", READS, "a read waits only for the entry before its read index"),
    mutant(4, "read-ignores-other-members", READS, "a read passes an unapplied entry that another member has applied"),
    mutant(4, "late-reader", READS, "a read joins a read-index request that is already in flight"),
    mutant(4, "follower-read-without-barrier", READS, "a follower answers a read without a read barrier"),
    mutant(4, "stale-leader-read", READS, "a leader answers reads without confirming its leadership"),
    mutant(4, "lease-read", &["isolation"], "a leader answers reads while its lease lasts, without hearing from any peer"),
    mutant(4, "answers-vouch-for-later", VOUCHED, "an isolated leader takes old heartbeat responses for new ones, and answers reads"),
    mutant(4, "oldest-seal-shown", &["answers"], "a balance shows the first version of a seal instead of the newest"),
    mutant(4, "token-of-another-figure", &["tokens"], "a seal's token claims a different energy than the seal"),
    mutant(4, "archived-epochs-not-listed", &["answers"], "an asset's list of newest epochs omits archived ones"),
    mutant(4, "unsealed-reads-are-old", &["honest answers"], "unsealed data is read from the node's local state"),
    mutant(4, "ready-too-early", &["linearizable reads"], "a node reports ready before it has applied what was committed when it started"),
    mutant(4, "blocks-counted-again", &["metrics"], "every metrics scrape counts the newest block again"),
    mutant(4, "assets-show-sealed", &["answers"], "sealed entries appear in the list of open ones"),
    mutant(4, "newest-assets-last", &["answers"], "a truncated asset list keeps the assets that were booked first"),
    mutant(4, "found-whatever-it-is", &["answers"], "a lookup of an asset by name ignores the type filter"),
    mutant(4, "open-co2-one-way", &["answers"], "an open balance's CO2 omits what went to the upstream"),
    mutant(4, "read-gives-up-waiting", READS, "a read that times out is answered from stale state"),
    mutant(4, "page-cut-before-offset", &["answers"], "a journal page applies the limit before the offset"),
    mutant(4, "ready-without-a-leader", &["honest answers"], "a node reports ready while it knows no leader"),
    mutant(4, "one-more-uncertified", &["metrics"], "the newest certified block is counted as uncertified"),
    mutant(4, "leaves-dropped-early", SOUND, "a block's leaves are dropped with the first of its epochs instead of the last"),
    mutant(4, "before-included", &["answers"], "the list of epochs before a given one includes that epoch"),
    mutant(5, "watt-hour-lost", &["oracle"], "a residual is booked in halves, and the odd watt-hour is lost"),
    mutant(5, "fraction-cut", &["durability", "oracle", "answers"], "the fraction of an amount is truncated instead of rounded"),
    mutant(5, "own-metered-in-residual", &["oracle"], "an asset's own metered statements are passed on too"),
    mutant(5, "counter-outside-watermark", &["oracle"], "the watermark leaves out the last counter statement"),
    mutant(5, "float-co2", &["oracle"], "the CO2 of a trade is computed in floating point"),
    mutant(5, "tie-by-arrival", &["oracle"], "contracts of equal priority are served in order of creation"),
    mutant(5, "upstream-before-downstream", &["oracle"], "an asset can be sealed while a downstream asset is open"),
    mutant(5, "approvals-kept", &["oracle", "alarm"], "a seal does not consume its approval"),
    mutant(5, "autoseal-not-fetched", &["state machine safety", "replay", "agreement", "alarm"], "the epoch that an autoseal needs is not loaded from the archive"),
    mutant(5, "batch-in-part", &["oracle"], "settlements before a refused one in the same batch are booked"),
    mutant(5, "moved-asset-stays", &["oracle", "replay"], "an asset that gets a new upstream also stays below the old one"),
    mutant(5, "approvals-of-anyone", &["oracle"], "approvals count from auditors that the rule no longer lists"),
    mutant(5, "names-equal-in-sixteen", &["oracle"], "assets are sealed in order of the first sixteen bytes of their ids, then of creation"),
    mutant(5, "type-forgotten", &["answers"], "an update without a type clears the asset's type"),
    mutant(5, "cancelled-comes-back", &["oracle", "exactly once"], "a cancelled contract can be activated again"),
    mutant(5, "place-one-too-far", &["panic"], "a packed batch may index one past the end of its roster"),
    mutant(5, "roster-co2-unbounded", &["oracle"], "a packed batch may exceed a settlement's CO2 limit"),
    mutant(5, "thawed-contract-starts-anew", &["replay", "oracle"], "what a contract booked in an epoch is lost when the epoch is loaded from the archive"),
    mutant(5, "contract-ends-early", &["oracle"], "a contract is not served in its last epoch"),
    mutant(5, "batch-items-checked-alone", &["oracle"], "an id that a contract batch repeats is noticed only after the earlier items were added"),
    mutant(5, "fields-replaced", &["oracle", "answers"], "an update drops the asset's fields that it does not name"),
    mutant(5, "cycle-through-others", &["oracle"], "rules may form an indirect cycle"),
    mutant(6, "events-out-of-order", &["alarm"], "an actor reports an entry's seals in reverse order"),
    mutant(6, "archived-while-needed", &["fail-stop"], "an epoch is archived after an entry has requested it and before the entry is applied"),
    mutant(6, "seals-by-itself-once", &["liveness"], "the leader seals due epochs only once"),
    mutant(6, "sealed-before-it-is-over", &["liveness"], "the leader seals an epoch when it begins"),
    mutant(6, "held-for-good", &["liveness"], "an asset held for a missing approval is never retried"),
    mutant(6, "archivist-left-waiting", &["upkeep"], "an epoch written to files stays in memory if an entry was being applied"),
    mutant(6, "leaders-clock-trusted", &["time"], "a leader follows its own clock when that is far ahead of the others"),
    mutant(6, "time-stands-still", &["liveness"], "an idle leader does not advance the ledger's time"),
    mutant(6, "seals-believed", &["attestation"], "a node signs its ledger's seals instead of those its actors recomputed"),
    mutant(6, "alarmed-node-shows-seals", &["liveness"], "a node serves seals after raising the alarm"),
    mutant(6, "alarmed-node-leads", &["liveness"], "a node keeps leading after raising the alarm"),
    mutant(6, "alarm-not-raised", &["alarm"], "a node that finds its own ledger wrong logs that and continues"),
    mutant(5, "negative-priority-last", &["oracle"], "contracts with a negative priority are served after those with a positive one"),
    mutant(5, "activated-unconfirmed", &["oracle"], "an unconfirmed contract can be activated"),
    mutant(1, "snapshot-without-early-approvals", &["replay"], "a snapshot omits approvals for an epoch that has no statements yet"),
    joining(mutant(2, "voters-of-the-seal", &["certificates"], "a proof certified by a later block names the voters of the seal's own block")),
    mutant(0, "segment-dropped-early", &["fail-stop"], "a segment is deleted although its last entry is the log's first"),
    mutant(0, "torn-tail-stays", &["fail-stop"], "startup does not remove the bytes after the log's last complete frame"),
    mutant(0, "disk-unchecked-when-dialling", &["fail-stop"], "a node that lost its disk is refused on inbound connections, but not on outbound ones"),
    joining(mutant(1, "first-membership-kept", &["replay"], "of two membership changes applied together, a snapshot records the first")),
    mutant(4, "applied-before-thawed", &["linearizable reads"], "entries count as applied while an epoch they need is still loading from the archive"),
    mutant(3, "retry-makes-another-id", &["exactly once"], "a contract without an id gets a different one when its request is retried"),
    mutant(3, "doubt-forgotten", &["durability", "exactly once"], "a request that may be in the log is reported as having had no effect once a retry finds no leader"),
    mutant(3, "company-refused-too", &["honest answers"], "requests merged with an out-of-range one are refused with it"),
    mutant(4, "version-zero-is-newest", &["certificate soundness", "certificates"], "a request for the proof of version 0 returns that of the newest version"),
    mutant(1, "archived-meter-is-upstream", &["archive"], "the archived table names the upstream instead of a consuming meter"),
    mutant(1, "snapshot-wish-forgotten", &["upkeep"], "a snapshot requested while a block awaits signatures is never taken"),
    mutant(2, "new-key-not-in-force", &["certificate soundness", "replay"], "a replaced key keeps voting until the membership changes"),
    mutant(6, "late-left-open", &["liveness"], "the leader seals a due epoch once, but not its late values"),
    mutant(6, "approvals-forgotten", &["alarm"], "the actors do not record approvals"),
    mutant(6, "due-asset-omitted", &["alarm"], "sealing an epoch skips every third asset, which is neither sealed nor held"),
    mutant(6, "thaw-missed-at-restart", &["alarm"], "the actors miss an epoch loaded from the archive for the first entries after a snapshot"),
    mutant(6, "alarmed-by-one", &["alarm"], "a node raises the alarm as soon as one peer signs a different block"),
    mutant(1, "mended-and-nobody-told", &["liveness", "recovery", "archive"], "tasks waiting for a corrupt file are not notified of its repair"),
    mutant(0, "cornered-leader-talks-on", &["majority progress", "liveness"], "a leader that no majority answers keeps sending heartbeats"),
    mutant(3, "carrier-gives-up", &["liveness", "durability"], "the task that submits merged requests never returns if it finds no leader"),
    mutant(6, "full-for-good", &["liveness"], "a task waiting for memory is not notified that nothing more can be evicted"),
    // The ledger and the balancing actors share this code, so only the oracle can detect these.
    mutant(7, "value-truncated", &["oracle"], "a delivery's value is truncated to whole millionths instead of rounded"),
    mutant(7, "co2-half-too-low", &["oracle"], "with an odd energy, a share of CO2 just below one half is rounded up"),
    mutant(7, "remainders-ignored", &["oracle"], "a pool's leftover watt-hours are handed out in turn, not to the largest remainders"),
    mutant(7, "remainder-ties-fixed", &["oracle"], "among equal remainders the first contract always wins, instead of rotating by epoch"),
    mutant(7, "thirds-fall-short", &["oracle"], "three shares of 0.333333 do not count as the whole"),
    mutant(7, "need-uncapped", &["oracle"], "a pool shared by need weighs a partner's whole need, beyond the contract's cap"),
    mutant(7, "generation-sold-first", &["oracle"], "a delivery's CO2 is taken from the seller's own generation before its inflow"),
    mutant(7, "turns-ignore-priority", &["oracle"], "owners take turns without regard to their contracts' priorities"),
    mutant(7, "resale-needs-margin", &["oracle"], "resale demand omits customers who pay exactly the purchase price"),
    mutant(7, "sold-twice", &["oracle"], "a seller's supply includes energy that its upstream has already sold"),
    mutant(7, "prepared-misses-values", &["replay", "agreement", "alarm"], "an allocation that was prepared for sealing ignores the values that arrive afterwards"),
    mutant(8, "read-without-scope", &["rights"], "any known key reads the balances of any asset"),
    mutant(8, "peers-in-plain-text", &["encryption"], "the peers of a jointly founded cluster don't use TLS"),
    mutant(8, "metering-unchecked", &["authority"], "any known key books values for any meter"),
    mutant(8, "minority-of-admins", &["authority"], "half of the admins, rounded down, are enough"),
    mutant(8, "replaced-key-accepted", &["authority"], "a replaced key keeps its grants"),
    mutant(8, "reactivated-alone", &["authority"], "one side alone reactivates a suspended contract"),
    mutant(8, "backdated-alone", &["authority"], "a rule or a contract is backdated without the counterparties' consent"),
];

/// Those asked for.
pub(super) fn choose(only: &[String], families: bool) -> io::Result<Vec<&'static Mutant>> {
    for name in only {
        if !MUTANTS.iter().any(|mutant| mutant.name == name) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("unknown bug {name}; see sim/src/mutants/list.rs"),
            ));
        }
    }
    let first = |mutant: &&'static Mutant| {
        MUTANTS
            .iter()
            .find(|other| other.family == mutant.family)
            .is_some_and(|other| other.name == mutant.name)
    };
    Ok(MUTANTS
        .iter()
        .filter(|mutant| only.is_empty() || only.iter().any(|name| name == mutant.name))
        .filter(|mutant| !families || first(mutant))
        .collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_families_known_and_all_represented() {
        let names: BTreeSet<&str> = MUTANTS.iter().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), MUTANTS.len());
        assert!(MUTANTS.iter().all(|mutant| !mutant.expected.is_empty()));
        let chosen = choose(&[], true).expect("no names");
        let families: BTreeSet<&str> = chosen.iter().map(|mutant| mutant.family).collect();
        assert_eq!(families, BTreeSet::from(FAMILIES));
        assert_eq!(chosen.len(), FAMILIES.len());
    }

    #[test]
    fn an_unknown_name_is_refused() {
        assert!(choose(&["no-such-bug".to_owned()], false).is_err());
        let one = choose(&["stale-leader-read".to_owned()], false).expect("it exists");
        assert_eq!(one.len(), 1);
    }
}
