//! The bugs: what is wrong, to which family it belongs, and who must notice.
//!
//! The names of checkers are those in a report's violations. A bug that breaks two promises names a checker of
//! each; one of them must fire. The first of a family stands for it where time is short.

use std::io;

/// Families, each with its first bug as the one that stands for it.
pub const FAMILIES: [&str; 7] = [
    "vote, log, sync",
    "snapshot",
    "certificate",
    "exactly once",
    "reads",
    "ledger arithmetic",
    "actors",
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
    mutant(0, "acknowledged-before-sync", &["durability"], "entries are reported durable when they are written, not when they are synced"),
    mutant(0, "vote-not-persisted", RAFT, "a vote is kept in memory only"),
    mutant(0, "vote-behind-appends", RAFT, "a vote is written some time after it was given, behind later appends"),
    mutant(0, "sync-error-ignored", &["durability", "fail-stop"], "a failed sync is logged, and the node goes on"),
    mutant(0, "sync-error-retried", &["durability", "fail-stop"], "a failed sync is tried again, and believed"),
    mutant(0, "file-sync-error-ignored", &["fail-stop"], "a failed sync of a file of the archive is logged, and the node goes on"),
    mutant(0, "torn-tail-taken", &["fail-stop", "log matching", "state machine safety"], "an entry whose checksum is wrong is taken all the same"),
    mutant(0, "damage-taken-as-tail", &["fail-stop", "durability"], "damage in the middle of the log counts as its torn end"),
    mutant(0, "truncation-below-commit", RAFT, "a start cuts the log at the commit mark it finds on disk"),
    mutant(0, "truncate-does-nothing", &["log matching", "state machine safety", crate::support::watchdog::CHECKER], "entries that a new leader replaces stay where they are"),
    mutant(0, "directory-not-synced", &["durability"], "a new segment's name is not made durable"),
    mutant(0, "leader-restored", RAFT, "a restarted leader leads on in its old term"),
    mutant(0, "newest-entry-dropped", &["durability", "fail-stop", "log matching", "state machine safety"], "a start forgets the newest entry of the log"),
    mutant(0, "checkpoint-without-vote", &["monotonic"], "a new segment does not say how the node has voted"),
    mutant(0, "mark-before-entries", &["state machine safety"], "a commit mark is written before the entries that it is about"),
    mutant(0, "disks-forgotten", &["fail-stop"], "a restarted node knows nobody's disk any more, so whoever lost his passes for who he was"),
    mutant(0, "no-pre-vote", &["recovery"], "a node that can't win an election holds one, and deposes a leader that serves"),
    mutant(0, "page-cache-believed", &["fail-stop", "durability"], "a start takes what it reads of the log for durable, though a sync had failed"),
    joining(mutant(0, "removed-still-listens", &["recovery", "liveness"], "a node that was removed goes on getting the log")),
    joining(mutant(0, "removed-node-returns", &["oracle"], "a node that was removed can be registered again")),
    mutant(1, "snapshot-without-nonces", &["replay", "exactly once"], "a snapshot lacks the memory of retries"),
    mutant(1, "snapshot-without-late", &["replay"], "a snapshot lacks late statements"),
    mutant(1, "snapshot-without-revoked", &["replay", "honest answers"], "a snapshot lacks the keys that were taken away"),
    mutant(1, "snapshot-index-ahead", &["replay"], "a snapshot names the entry applied when it is written, not when it was captured"),
    mutant(1, "attachment-not-synced", &["replay", "durability"], "a snapshot refers to a file of the archive that is not synced"),
    mutant(1, "archive-unverified", &["archive", "liveness", "fail-stop"], "a file of the archive is taken for what it should be, whatever its SHA-256"),
    mutant(1, "archive-not-mended", &["archive", "upkeep", "liveness"], "nobody is asked for a file of the archive that is damaged"),
    mutant(1, "purge-before-snapshot-durable", &["durability"], "the log is purged behind a snapshot that is not synced"),
    mutant(1, "old-snapshots-kept", &["upkeep"], "a new snapshot does not remove those before it"),
    mutant(1, "broken-transfers-kept", &["upkeep"], "what came of a snapshot stays when the rest does not come"),
    mutant(1, "log-kept", &["upkeep"], "the log behind a snapshot is dropped by size only, however many entries it has"),
    mutant(1, "columns-swapped", &["archive"], "the archive's table says of a seal what went out where it should say what came in"),
    mutant(1, "archived-once", &["replay", "immutability", "durability"], "an epoch that came back for a late value is let go without being written anew"),
    mutant(1, "clock-in-apply", &["replay"], "apply asks the node's own clock"),
    mutant(1, "snapshot-name-not-synced", &["durability"], "a new snapshot's name is not made durable"),
    mutant(1, "installed-members-ignored", &["replay", "oracle"], "a snapshot that comes from another node brings its state without the members"),
    mutant(1, "thawed-files-swept", &["panic"], "the files of an epoch that came back go, though it refers to them again if nothing changes it"),
    mutant(1, "restored-never-archived", &["panic", "replay"], "sealed epochs that come from a snapshot stay in memory for ever"),
    mutant(1, "replaced-files-kept", &["panic", "upkeep"], "the files of an archived epoch stay when it is written anew for a late value"),
    mutant(1, "snapshot-order-keeps-log", &["upkeep"], "an ordered snapshot is taken, and the log that it covers stays"),
    mutant(2, "signed-not-persisted", &["one header"], "the last header signed is not written down"),
    mutant(2, "signer-counted-twice", SOUND, "the first signature of a block counts twice"),
    mutant(2, "signature-before-commit", &["attestation"], "what a restarted node finds in its log counts as committed, and is signed at once"),
    mutant(2, "sealed-twice", &["agreement", "oracle"], "a sealed epoch can be sealed again"),
    mutant(2, "late-into-sealed-prefix", &["immutability", "oracle"], "a late statement lands before the watermark"),
    joining(mutant(2, "learner-counted", SOUND, "the signature of a node without a vote counts")),
    joining(mutant(2, "todays-voters", SOUND, "a signature counts by who votes today, not at the block's index")),
    joining(mutant(2, "revoked-key-accepted", SOUND, "a key that was taken away still signs")),
    mutant(2, "signature-offered-once", &["recovery", "liveness"], "a signature that a leader took with it is not offered to the next one"),
    mutant(2, "digest-without-cluster", &["authority"], "what is signed does not name the cluster"),
    mutant(2, "token-unsigned", &["attestation"], "a node gives its token for a seal before it has signed the block"),
    mutant(2, "hash-order-in-digest", &["agreement", "alarm"], "the seals of a block are hashed in the order of a hash map"),
    mutant(2, "vouches-across-a-gap", &["attestation"], "a node gives tokens for blocks that a snapshot took from it"),
    mutant(2, "majority-certifies", SOUND, "a simple majority certifies, though of five or more one may lie"),
    joining(mutant(2, "one-configuration-enough", SOUND, "while the members change, the quorum of the old ones is enough")),
    joining(mutant(2, "one-key-for-two", &["oracle"], "a node can be registered with the key of another")),
    mutant(3, "retry-applied-twice", &["exactly once", "durability"], "a retry is done again"),
    mutant(3, "nonce-forgotten-early", &["exactly once", "durability"], "an envelope's nonce is forgotten after a few seconds"),
    mutant(3, "jump-expires-nonces", &["exactly once", "oracle"], "the time that a jump skips counts against idempotency keys"),
    mutant(3, "answers-taken-in-order", &["exactly once", "linearizable reads"], "an outcome is told to whoever has waited longest, whichever envelope it is of"),
    mutant(3, "nonce-for-any-action", &["honest answers", "exactly once", "oracle"], "a nonce that was used is good for another action, which gets the first one's outcome"),
    mutant(3, "told-by-name-alone", &["honest answers", "exactly once"], "whoever waits under a nonce is told what became of any request that bears it"),
    mutant(3, "merged-answers-shifted", &["honest answers"], "of requests that were merged each is answered with the first one's statement"),
    mutant(3, "merged-request-dropped", &["durability"], "of requests that were merged the last is left out, and acknowledged"),
    mutant(3, "renewal-forgotten", &["exactly once", "oracle"], "an envelope that is signed anew for longer is remembered no longer than before"),
    mutant(3, "cut-off-had-no-effect", &["durability", "exactly once"], "a node that stops says of what it had sent the leader that it had no effect"),
    mutant(3, "order-carried-out-twice", &["honest answers"], "an admin's order that is given again is carried out again"),
    mutant(3, "order-by-anyone", &["honest answers"], "an admin's order is carried out whoever has signed it"),
    mutant(3, "places-kept", &["upkeep"], "a request that was answered still counts among those under way"),
    mutant(3, "last-line-lost", &["answers", "durability"], "of settlements in lines the last is taken only if a line end follows"),
    mutant(3, "first-of-all-told", &["honest answers"], "on a stream each settlement is told the first statement of its entry"),
    mutant(3, "envelope-for-ever", &["honest answers", "oracle"], "an envelope may wait as long as it likes"),
    mutant(3, "over-a-moment-early", &["honest answers", "oracle"], "what holds until a moment is over at that moment"),
    mutant(3, "order-expired-obeyed", &["honest answers"], "an admin's order is carried out however long ago its time was over"),
    mutant(3, "keys-cut-short", &["liveness", "oracle", "durability"], "of an idempotency key the first half alone counts"),
    mutant(3, "stream-retries-book-again", &["exactly once"], "on a stream a retry is another request"),
    mutant(3, "order-to-another-obeyed", &["honest answers"], "an admin's order to another node is carried out"),
    mutant(3, "turned-away-by-who-lags", &["honest answers"], "a node that is behind refuses an envelope by what it knows"),
    mutant(3, "refusals-forgotten", &["replay", "exactly once", "oracle"], "a retry of what was refused is tried again"),
    mutant(3, "gateway-as-admin", &["authority"], "a gateway may do what is for admins"),
    mutant(4, "read-before-applied", READS, "a read asks how far it must see, and does not wait until it does"),
    mutant(4, "read-one-short", READS, "a read waits for the entry before the one that it must see"),
    mutant(4, "late-reader", READS, "a reader joins a question to the leader that is under way"),
    mutant(4, "follower-read-without-barrier", READS, "a follower answers a read at once"),
    mutant(4, "stale-leader-read", READS, "a leader answers reads without asking whether it still leads"),
    mutant(4, "lease-read", &["isolation"], "a leader answers reads as long as its lease lasts, without hearing from anyone"),
    mutant(4, "answers-vouch-for-later", VOUCHED, "a leader that was cut off takes old answers for new ones, and answers reads"),
    mutant(4, "oldest-seal-shown", &["answers"], "a balance shows the first version of a seal, and not the newest"),
    mutant(4, "token-of-another-figure", &["tokens"], "a seal's token claims another energy than the seal has"),
    mutant(4, "archived-epochs-not-listed", &["answers"], "the newest epochs of an asset are those in memory"),
    mutant(4, "unsealed-reads-are-old", &["honest answers"], "what seals don't vouch for is read as this node knows it"),
    mutant(4, "ready-too-early", &["linearizable reads"], "a node says that it is ready before it has applied what was committed when it started"),
    mutant(4, "blocks-counted-again", &["metrics"], "whoever watches a node counts its newest block anew with each look"),
    mutant(4, "assets-show-sealed", &["answers"], "what is sealed is listed among what is open"),
    mutant(4, "newest-assets-last", &["answers"], "of many assets those are listed that were booked on first"),
    mutant(4, "found-whatever-it-is", &["answers"], "an asset that is asked for by its name is shown whatever its type"),
    mutant(4, "open-co2-one-way", &["answers"], "what an open balance says of CO2 leaves out what went to the upstream"),
    mutant(4, "read-gives-up-waiting", READS, "a read that has waited long enough is answered without what it waited for"),
    mutant(4, "page-cut-before-offset", &["answers"], "a page of a journal is cut before its offset is left out, not after"),
    mutant(4, "ready-without-a-leader", &["honest answers"], "a node says that it is ready while it knows no leader"),
    mutant(4, "one-more-uncertified", &["metrics"], "the newest certified block counts among those that are not"),
    mutant(4, "leaves-dropped-early", SOUND, "a block's leaves go with the first of its epochs, not with the last"),
    mutant(4, "before-included", &["answers"], "the epochs before one include that one"),
    mutant(5, "watt-hour-lost", &["oracle"], "a residual is booked in halves, and the odd watt-hour is lost"),
    mutant(5, "fraction-cut", &["durability", "oracle", "answers"], "the fraction of an amount is cut off, not rounded"),
    mutant(5, "own-metered-in-residual", &["oracle"], "an asset's own metered statements are passed on too"),
    mutant(5, "counter-outside-watermark", &["oracle"], "the watermark leaves out the last counter statement"),
    mutant(5, "float-co2", &["oracle"], "the CO2 of a trade is computed in floating point"),
    mutant(5, "tie-by-arrival", &["oracle"], "contracts of one priority are served in the order in which they came"),
    mutant(5, "upstream-before-downstream", &["oracle"], "an asset can be sealed while one below it is open"),
    mutant(5, "approvals-kept", &["oracle", "alarm"], "an approval is not spent by the seal that it was given for"),
    mutant(5, "autoseal-not-fetched", &["state machine safety", "replay", "agreement", "alarm"], "the epoch that a settlement seals is not fetched from the archive"),
    mutant(5, "batch-in-part", &["oracle"], "what precedes a refused settlement in its batch is booked"),
    mutant(5, "moved-asset-stays", &["oracle", "replay"], "an asset that gets another upstream stays below the old one as well"),
    mutant(5, "approvals-of-anyone", &["oracle"], "approvals of auditors count whom the rule does not name any more"),
    mutant(5, "names-equal-in-sixteen", &["oracle"], "an epoch is sealed in the order of the first sixteen bytes of names, and then of their coming"),
    mutant(5, "type-forgotten", &["answers"], "an asset that is changed without a word of its type has none any more"),
    mutant(5, "cancelled-comes-back", &["oracle", "exactly once"], "a contract that was cancelled can be activated again"),
    mutant(5, "place-one-too-far", &["panic"], "a packed batch may name the place behind the last of its roster"),
    mutant(5, "roster-co2-unbounded", &["oracle"], "a packed batch may have more CO2 than a settlement may"),
    mutant(5, "thawed-contract-starts-anew", &["replay", "oracle"], "what a contract booked in an epoch is forgotten when that comes back from the archive"),
    mutant(5, "contract-ends-early", &["oracle"], "a contract is not served in its last epoch"),
    mutant(5, "fields-replaced", &["oracle", "answers"], "an asset that is changed loses the fields that are not named"),
    mutant(5, "cycle-through-others", &["oracle"], "rules may lead back to an asset through others"),
    mutant(6, "events-out-of-order", &["alarm"], "an actor gives the seals of an entry from its end"),
    mutant(6, "archived-while-needed", &["fail-stop"], "an epoch is archived between the moment that an entry needs it and the one that applies it"),
    mutant(6, "seals-by-itself-once", &["liveness"], "the leader seals what is due once, and never again"),
    mutant(6, "sealed-before-it-is-over", &["liveness"], "the leader seals an epoch when it begins"),
    mutant(6, "held-for-good", &["liveness"], "what was held for want of an approval is never tried again"),
    mutant(6, "archivist-left-waiting", &["upkeep"], "an epoch that lies in files stays in memory if an entry was being applied"),
    mutant(6, "leaders-clock-trusted", &["time"], "a leader whose clock is far ahead follows it, whatever the other clocks show"),
    mutant(6, "time-stands-still", &["liveness"], "an idle leader does not move the ledger's time on"),
    mutant(6, "seals-believed", &["attestation"], "a node signs the seals that its ledger made, not those that its actors made"),
    mutant(6, "alarmed-node-shows-seals", &["liveness"], "a node shows seals although it has raised the alarm"),
    mutant(6, "alarmed-node-leads", &["liveness"], "a node leads on although it has raised the alarm"),
    mutant(6, "alarm-not-raised", &["alarm"], "a node that finds its own ledger wrong logs it, and goes on"),
    mutant(5, "negative-priority-last", &["oracle"], "contracts of a negative priority are served after those of a positive one"),
    mutant(5, "activated-unconfirmed", &["oracle"], "a contract can be activated that the partner has not confirmed"),
    mutant(1, "snapshot-without-early-approvals", &["replay"], "a snapshot lacks approvals for an epoch in which nothing is booked yet"),
    joining(mutant(2, "voters-of-the-seal", &["certificates"], "a proof that a later block carries names the voters of the seal's own block")),
    mutant(0, "segment-dropped-early", &["fail-stop"], "a segment goes although the log's first entry is its last"),
    mutant(0, "torn-tail-stays", &["fail-stop"], "a start leaves where it is what follows the log's last whole frame"),
    mutant(0, "disk-unchecked-when-dialling", &["fail-stop"], "a node that lost its disk is refused when it comes, and not when it is called"),
    joining(mutant(1, "first-membership-kept", &["replay"], "of two changes of the members that are applied together a snapshot has the first")),
    mutant(4, "applied-before-thawed", &["linearizable reads"], "entries count as applied while an epoch that they need is fetched from the archive"),
    mutant(3, "retry-makes-another-id", &["exactly once"], "a contract without a name gets another one when its request is repeated"),
    mutant(3, "doubt-forgotten", &["durability", "exactly once"], "a request that may be in the log counts as without effect once a later try finds no leader"),
    mutant(3, "company-refused-too", &["honest answers"], "requests are merged with one that is out of range, and refused with it"),
    mutant(4, "version-zero-is-newest", &["certificate soundness", "certificates"], "whoever asks for the proof of version 0 gets that of the newest"),
    mutant(1, "archived-meter-is-upstream", &["archive"], "the archive's table names the upstream where it should name a meter that draws"),
    mutant(1, "snapshot-wish-forgotten", &["upkeep"], "a snapshot that was asked for while a block waits for signatures is never taken"),
    mutant(2, "new-key-not-in-force", &["certificate soundness", "replay"], "a key that was replaced goes on voting until the members change"),
    mutant(6, "late-left-open", &["liveness"], "the leader seals what is due once, and not what comes late for it"),
    mutant(6, "approvals-forgotten", &["alarm"], "actors remember no approvals"),
    mutant(6, "thaw-missed-at-restart", &["alarm"], "actors miss an epoch that comes back from the archive for the first entries after a snapshot"),
    mutant(6, "alarmed-by-one", &["alarm"], "a node raises the alarm as soon as one other signs another block than it made"),
    mutant(1, "mended-and-nobody-told", &["liveness", "recovery", "archive"], "whoever waits for a damaged file is not told that it is whole again"),
    mutant(0, "cornered-leader-talks-on", &["majority progress", "liveness"], "a leader that no majority answers goes on with its heartbeats"),
    mutant(3, "carrier-gives-up", &["liveness", "durability"], "whoever carries what was merged and finds no leader does not come back"),
    mutant(6, "full-for-good", &["liveness"], "who waits for room in memory is not told that nothing more can leave it"),
];

/// Those asked for.
pub(super) fn choose(only: &[String], families: bool) -> io::Result<Vec<&'static Mutant>> {
    for name in only {
        if !MUTANTS.iter().any(|mutant| mutant.name == name) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("no bug is called {name}"),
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
