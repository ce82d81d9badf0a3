//! Checks the signatures and hashes that tie a proof's content to the voters (docs/internals/rules.md,
//! "Digests, blocks and certificates").
//!
//! ```text
//! voters sign ─ header ─ Merkle path ─┬─ seal ───── Merkle root ─ statements
//!                                     └─ clearing ─ Merkle root ─ fills
//! parties sign ─ terms
//! voters sign ─ reference, a digest of the period, the seals, the clearings and the terms
//! ```
//!
//! A wrong hash or signature makes a proof [`Invalid`]. Too few trusted signers are only reported in
//! [`Checked`], because a node must still be able to show such a bill, with a warning.

use std::collections::{BTreeMap, BTreeSet};

use ledger::crypto::merkle::{self, Frontier, Path};
use ledger::crypto::salt::Salt;
use ledger::log::block::Header;
use ledger::log::generation::INDEX_GAP;
use ledger::market::Fill;
use ledger::model::contract::Terms;
use ledger::query::trust::Trust;
use ledger::{Action, AssetId, ClusterId, Digest, Envelope, PublicKey};

use super::period::Clock;
use super::proof::{
    Cleared, ContractProof, Encoded, EpochProof, Fills, Pending, Proof, Sealed, Signed, confirmation_bytes,
};

/// The maximum length of an accepted cause's name.
const MAX_NAME_BYTES: usize = 40;

/// The reason why a proof is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub(super) String);

/// Fails with a message unless the condition holds.
macro_rules! require {
    ($holds:expr, $($message:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err(Invalid(format!($($message)+)));
        }
    };
}
pub(super) use require;

/// The result of checking a proof whose parts are consistent.
#[derive(Debug)]
pub(super) struct Checked {
    pub(super) clock: Clock,
    pub(super) reference: Digest,
    /// Whether a quorum of trusted voters confirmed it.
    pub(super) is_confirmed: bool,
    /// The first block whose signers are no quorum of trusted voters.
    pub(super) unlinked_block: Option<u64>,
}

/// Checks a proof without its `since`.
pub(super) fn check(proof: &Proof, trust: &Trust) -> Result<Checked, Invalid> {
    require!(
        proof.format == proof.expected_format(),
        "its format is {:?}, and this build reads {}",
        proof.format,
        proof.expected_format()
    );
    let cluster = proof.genesis.cluster();
    let clock = proof.period.clock(proof.genesis.epoch_ms);
    let clock =
        clock.map_err(|error| Invalid(format!("its period is invalid: expected {}", error.expected)))?;

    let blocks = check_chains(proof, cluster, trust)?;
    check_epochs(proof, cluster, &blocks)?;
    check_contracts(&proof.contracts, cluster)?;
    check_findings(proof)?;

    // The reference is computed from the content, so any change to that invalidates the confirmations.
    let reference = proof.reference();
    let Some(confirmers) = signers(&proof.confirmations, |_| confirmation_bytes(reference)) else {
        return Err(Invalid(
            "the voters confirmed another bill: its asset, period, zone, block, seals, clearings, caveats, causes or terms were changed"
                .to_owned(),
        ));
    };
    Ok(Checked {
        clock,
        reference,
        is_confirmed: trust.certifies(&confirmers),
        unlinked_block: blocks.first_unlinked,
    })
}

/// The keys that signed; `None` if any signature is invalid.
fn signers(signatures: &[Signed], message: impl Fn(&PublicKey) -> Vec<u8>) -> Option<BTreeSet<PublicKey>> {
    let mut keys = BTreeSet::new();
    for Signed { key, signature } in signatures {
        if !key.verify(&message(key), signature) {
            return None;
        }
        keys.insert(*key);
    }
    Some(keys)
}

/// The blocks of a proof whose chains have been checked.
struct SignedBlocks<'a> {
    /// By block index.
    headers: BTreeMap<u64, &'a Header>,
    /// The block as of which the bill was made.
    as_of: u64,
    /// The end of the first chain whose signers are no quorum of trusted voters.
    first_unlinked: Option<u64>,
}

impl SignedBlocks<'_> {
    /// Checks that `path` leads from the digest of a seal or a clearing to the root of a signed block.
    fn check_leaf(&self, what: &str, leaf: Digest, path: &Path, block: u64) -> Result<(), Invalid> {
        require!(block <= self.as_of, "block {block} is newer than the bill");
        let leads_to = |header: &&Header| path.root(&leaf, header.count.into()) == Some(header.root);
        require!(
            self.headers.get(&block).is_some_and(leads_to),
            "the {what} is not in a signed block {block}"
        );
        Ok(())
    }
}

/// Checks that each chain's headers follow one another, and that the signatures of its last are valid.
fn check_chains<'a>(
    proof: &'a Proof,
    cluster: ClusterId,
    trust: &Trust,
) -> Result<SignedBlocks<'a>, Invalid> {
    let mut headers = BTreeMap::new();
    let mut first_unlinked = None;
    for chain in &proof.chains {
        let mut previous = None;
        for header in &chain.headers {
            let index = header.index;
            require!(
                header.cluster == cluster,
                "block {index} belongs to another cluster"
            );
            let follows = previous.is_none_or(|digest| digest == header.previous);
            let ascends = headers.last_key_value().is_none_or(|(last, _)| *last < index);
            require!(
                follows && ascends,
                "block {index} does not follow the block before it"
            );
            require!(
                !is_abandoned(proof, index),
                "block {index} was abandoned by a recovery"
            );
            previous = Some(header.digest());
            headers.insert(index, header);
        }

        // Each header has the digest of the one before it, so the signatures of the last cover the chain.
        let Some(last) = chain.headers.last() else {
            return Err(Invalid("a chain has no headers".to_owned()));
        };
        let signers = signers(&chain.signatures, |key| last.signing_input(key).into_bytes());
        let signers =
            signers.ok_or_else(|| Invalid(format!("a signature of block {} is invalid", last.index)))?;
        if !trust.certifies(&signers) {
            first_unlinked.get_or_insert(last.index);
        }
    }

    Ok(SignedBlocks {
        headers,
        as_of: proof.as_of,
        first_unlinked,
    })
}

/// Whether a block lies between the last one that a recovery kept and the index at which the log continued.
/// Its signatures may be genuine, but it is no part of the cluster's history any more.
fn is_abandoned(proof: &Proof, block: u64) -> bool {
    proof
        .recoveries
        .iter()
        .any(|Encoded(recovery)| recovery.block < block && block < recovery.cut.saturating_add(INDEX_GAP))
}

fn check_epochs(proof: &Proof, cluster: ClusterId, blocks: &SignedBlocks<'_>) -> Result<(), Invalid> {
    // A repeated epoch would be charged twice.
    require!(
        proof.epochs.is_sorted_by(|one, next| one.epoch < next.epoch),
        "its epochs are repeated or out of order"
    );
    let period = proof.period.range();
    require!(
        proof.caveats.epochs.keys().all(|epoch| period.contains(epoch)),
        "it has a caveat outside the period"
    );

    for entry in &proof.epochs {
        let in_epoch = |Invalid(why)| Invalid(format!("epoch {}: {why}", entry.epoch));
        check_epoch(proof, cluster, entry, blocks).map_err(in_epoch)?;
    }
    Ok(())
}

/// Checks that an epoch's clearing and seal belong to this bill, are signed, and cover the given content.
fn check_epoch(
    proof: &Proof,
    cluster: ClusterId,
    entry: &EpochProof,
    blocks: &SignedBlocks<'_>,
) -> Result<(), Invalid> {
    require!(
        (proof.period.first..=proof.period.last).contains(&entry.epoch),
        "it is outside the period"
    );
    let awaits_values = entry.pending == Some(Pending::Unmetered);
    require!(
        entry.missing_meters.is_empty() || awaits_values,
        "it names missing meters, but awaits no values"
    );

    if let Some(cleared) = &entry.cleared {
        let clearing = &cleared.clearing;
        require!(
            clearing.cluster == cluster && clearing.epoch == entry.epoch,
            "the clearing belongs to another cluster or epoch"
        );
        blocks.check_leaf("clearing", clearing.digest(), &cleared.path, cleared.block)?;
        require!(
            has_fills_of(cleared, &proof.asset),
            "the fills are not those that were cleared for this asset"
        );
    } else {
        require!(!awaits_values, "its clearing is missing");
    }

    let Some(sealed) = &entry.sealed else {
        require!(
            entry.pending.is_some() || entry.cleared.is_some(),
            "it has neither a seal nor a reason for lacking one"
        );
        return Ok(());
    };
    let seal = &sealed.seal;
    require!(
        seal.cluster == cluster && seal.asset == proof.asset && seal.epoch == entry.epoch,
        "the seal belongs to another cluster, asset or epoch"
    );
    blocks.check_leaf("seal", seal.digest(), &sealed.path, sealed.block)?;
    check_statements(sealed)
}

/// Whether the fills are in the clearing, and are a member's own or, for the market itself, all of them.
fn has_fills_of(Cleared { clearing, fills, .. }: &Cleared, asset: &AssetId) -> bool {
    match fills {
        Fills::Own(own) => own.fill.asset == *asset && own.is_in(clearing),
        Fills::All(all) => {
            let leaves: Vec<Digest> = all.iter().map(Fill::digest).collect();
            clearing.market == *asset && merkle::root(&leaves) == clearing.root
        }
    }
}

/// Checks that the statements are the whole journal that the seal covers, unchanged and in order.
fn check_statements(sealed: &Sealed) -> Result<(), Invalid> {
    let mut journal = Frontier::default();
    for statement in sealed.statements() {
        journal.push(statement.digest());
    }

    let given = journal.len();
    let covered = sealed.seal.watermark;
    require!(
        given == covered,
        "there are {given} statements, but the seal covers {covered}"
    );
    require!(
        journal.root() == sealed.seal.root,
        "the statements are not those that were sealed"
    );
    Ok(())
}

fn check_findings(proof: &Proof) -> Result<(), Invalid> {
    let period = proof.period.range();
    let mut named = proof.findings.epochs();
    require!(
        named.all(|epochs| period.contains(&epochs.first) && period.contains(&epochs.last)),
        "it has a finding outside the period"
    );

    // Nobody signs these, and the bill shows them, so they must not be able to carry a sentence.
    let is_name = |name: &String| {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
        is_plain && (1..=MAX_NAME_BYTES).contains(&name.len())
    };
    require!(
        proof.accepted.iter().all(is_name),
        "it accepts something that is no name of a cause"
    );
    Ok(())
}

fn check_contracts(contracts: &[ContractProof], cluster: ClusterId) -> Result<(), Invalid> {
    require!(
        contracts.is_sorted_by(|one, next| one.terms().id < next.terms().id),
        "its contracts are repeated or out of order"
    );
    for contract in contracts {
        let in_contract = |Invalid(why)| Invalid(format!("contract {}: {why}", contract.terms().id));
        check_agreement(contract, cluster).map_err(in_contract)?;
    }
    Ok(())
}

/// Checks that the proposal and the confirmation, if there are any, are signed and name the stored terms.
///
/// Any key passes here, since a proof doesn't show who may sign for an asset. The bill names the keys.
fn check_agreement(contract: &ContractProof, cluster: ClusterId) -> Result<(), Invalid> {
    let stored = contract.terms();
    let Some(Encoded(proposal)) = &contract.proposal else {
        require!(
            contract.confirmation.is_none(),
            "it has a confirmation but no proposal"
        );
        return Ok(());
    };

    require!(proposal.verify(cluster), "the proposal's signature is invalid");
    if contract.ppa.is_some() {
        return check_replacement(contract, proposal, cluster);
    }

    let Action::ProposeContract { terms, notice, .. } = &proposal.action else {
        return Err(Invalid("the proposal is another action".to_owned()));
    };
    // If a proposal has no `valid_from`, the ledger fills it in.
    let dated = Terms {
        valid_from: terms.valid_from.or(stored.valid_from),
        ..terms.clone()
    };
    require!(dated == *stored, "other terms were proposed");

    if let Some(Encoded(confirmation)) = &contract.confirmation {
        require!(
            confirmation.verify(cluster),
            "the confirmation's signature is invalid"
        );
        let digest = stored.digest(*notice);
        let alias = Salt::of_action(&proposal.signature).alias(&digest);
        let expected = [digest, alias].map(|terms| Action::ConfirmContract {
            contract: stored.id.clone(),
            terms,
        });
        require!(
            expected.contains(&confirmation.action),
            "other terms were confirmed"
        );
    }
    Ok(())
}

/// Checks that two keys signed the replacement that made a later version.
fn check_replacement(
    version: &ContractProof,
    proposal: &Envelope,
    cluster: ClusterId,
) -> Result<(), Invalid> {
    let stored = version.terms();
    let Action::ReplaceContract { replacement: signed } = &proposal.action else {
        return Err(Invalid("the proposal is another action".to_owned()));
    };
    // The ledger fills in a missing date, and moves one that is before the PPA's start.
    let fits = (&signed.new_id, signed.price, signed.energy) == (&stored.id, stored.price, stored.energy)
        && signed.valid_from <= stored.valid_from;
    require!(fits, "other terms were proposed");

    let confirmation = version.confirmation.as_ref().map(|envelope| &envelope.0);
    let Some(confirmation) = confirmation.filter(|envelope| envelope.signer != proposal.signer) else {
        return Err(Invalid("only one side signed it".to_owned()));
    };
    require!(
        confirmation.verify(cluster),
        "the confirmation's signature is invalid"
    );
    require!(
        confirmation.action == proposal.action,
        "other terms were confirmed"
    );
    Ok(())
}
