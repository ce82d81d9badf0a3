//! Checks a proof from the genesis down: links, headers, clearings, seals, statements, terms and confirmations.

use std::collections::{BTreeMap, BTreeSet};

use ledger::crypto::merkle::{self, Frontier, Path};
use ledger::log::block::Header;
use ledger::log::generation::INDEX_GAP;
use ledger::market::Fill;
use ledger::model::contract::Terms;
use ledger::query::trust::Trust;
use ledger::{Action, ClusterId, Digest, Envelope, PublicKey};

use super::period::Clock;
use super::proof::{
    Cleared, ContractProof, EpochProof, Fills, Pending, Proof, Sealed, Signed, confirmation_bytes,
};

/// The reason why a proof is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub(super) String);

/// Fails with a message unless the condition holds.
macro_rules! require {
    ($holds:expr, $($message:tt)+) => {
        match $holds {
            true => {}
            false => return Err(Invalid(format!($($message)+))),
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
    pub(super) confirmed: bool,
    /// The first block whose signers are no quorum of trusted voters.
    pub(super) unlinked: Option<u64>,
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
    let (headers, unlinked) = headers(proof, cluster, trust)?;
    require!(
        proof.epochs.is_sorted_by(|a, b| a.epoch < b.epoch),
        "its epochs are repeated or out of order"
    );
    require!(
        proof
            .caveats
            .epochs
            .keys()
            .all(|epoch| proof.period.range().contains(epoch)),
        "it has a caveat outside the period"
    );
    for entry in &proof.epochs {
        let in_epoch = |Invalid(why)| Invalid(format!("epoch {}: {why}", entry.epoch));
        epoch(proof, cluster, entry, &headers).map_err(in_epoch)?;
    }
    let is_sorted = proof.contracts.is_sorted_by(|a, b| a.terms.0.id < b.terms.0.id);
    require!(is_sorted, "its contracts are repeated or out of order");
    for contract in &proof.contracts {
        let in_contract = |Invalid(why)| Invalid(format!("contract {}: {why}", contract.terms.0.id));
        agreement(contract, cluster).map_err(in_contract)?;
    }
    let reference = proof.reference();
    let confirmers = signers(&proof.confirmations, |_| confirmation_bytes(reference)).ok_or_else(|| {
        Invalid(
            "the voters confirmed another bill: its asset, period, zone, block, seals, clearings, caveats or terms were changed"
                .to_owned(),
        )
    })?;
    Ok(Checked {
        clock,
        reference,
        confirmed: trust.certifies(&confirmers),
        unlinked,
    })
}

/// The keys that signed; `None` if any signature is invalid.
fn signers(signatures: &[Signed], message: impl Fn(&PublicKey) -> Vec<u8>) -> Option<BTreeSet<PublicKey>> {
    let valid = |signed: &Signed| signed.key.verify(&message(&signed.key), &signed.signature);
    signatures
        .iter()
        .map(|signed| valid(signed).then_some(signed.key))
        .collect()
}

type Headers<'a> = BTreeMap<u64, &'a Header>;

/// The signed headers by index, and the first block that trusted voters didn't certify.
fn headers<'a>(
    proof: &'a Proof,
    cluster: ClusterId,
    trust: &Trust,
) -> Result<(Headers<'a>, Option<u64>), Invalid> {
    let mut headers = Headers::new();
    let mut unlinked = None;
    for chain in &proof.chains {
        let mut previous = None;
        for header in &chain.headers {
            let index = header.index;
            require!(
                header.cluster == cluster,
                "block {index} belongs to another cluster"
            );
            let follows = previous
                .replace(header.digest())
                .is_none_or(|digest| digest == header.previous);
            let ascends = headers.last_key_value().is_none_or(|(last, _)| *last < index);
            require!(
                follows && ascends,
                "block {index} does not follow the block before it"
            );
            let mut recoveries = proof.recoveries.iter().map(|recovery| &recovery.0);
            let is_abandoned =
                recoveries.any(|at| at.block < index && index < at.cut.saturating_add(INDEX_GAP));
            require!(!is_abandoned, "block {index} was abandoned by a recovery");
            headers.insert(index, header);
        }
        let Some(last) = chain.headers.last() else {
            return Err(Invalid("a chain has no headers".to_owned()));
        };
        let signers = signers(&chain.signatures, |key| last.signing_input(key).into_bytes());
        let signers =
            signers.ok_or_else(|| Invalid(format!("a signature of block {} is invalid", last.index)))?;
        if !trust.certifies(&signers) {
            unlinked.get_or_insert(last.index);
        }
    }
    Ok((headers, unlinked))
}

fn epoch(
    proof: &Proof,
    cluster: ClusterId,
    entry: &EpochProof,
    headers: &Headers<'_>,
) -> Result<(), Invalid> {
    require!(
        (proof.period.first..=proof.period.last).contains(&entry.epoch),
        "it is outside the period"
    );
    require!(
        entry.missing_meters.is_empty() || entry.pending == Some(Pending::Unmetered),
        "it names missing meters, but awaits no values"
    );
    let in_block = |what: &str, leaf: Digest, path: &Path, block: u64| {
        require!(block <= proof.as_of, "block {block} is newer than the bill");
        let leads_to = |header: &&Header| path.root(&leaf, header.count.into()) == Some(header.root);
        require!(
            headers.get(&block).is_some_and(leads_to),
            "the {what} is not in a signed block {block}"
        );
        Ok(())
    };
    if let Some(Cleared {
        clearing,
        block,
        path,
        fills,
    }) = entry.cleared.as_deref()
    {
        require!(
            (clearing.cluster, clearing.epoch) == (cluster, entry.epoch),
            "the clearing belongs to another cluster or epoch"
        );
        in_block("clearing", clearing.digest(), path, *block)?;
        let are_own = match fills {
            Fills::Own(own) => own.fill.asset == proof.asset && own.is_in(clearing),
            Fills::All(all) => {
                let leaves: Vec<Digest> = all.iter().map(Fill::digest).collect();
                clearing.market == proof.asset && merkle::root(&leaves) == clearing.root
            }
        };
        require!(
            are_own,
            "the fills are not those that were cleared for this asset"
        );
    } else {
        require!(
            entry.pending != Some(Pending::Unmetered),
            "its clearing is missing"
        );
    }
    let Some(Sealed {
        seal,
        block,
        path,
        statements,
    }) = &entry.sealed
    else {
        require!(
            entry.pending.is_some() || entry.cleared.is_some(),
            "it has neither a seal nor a reason for lacking one"
        );
        return Ok(());
    };
    let is_own = (seal.cluster, &seal.asset, seal.epoch) == (cluster, &proof.asset, entry.epoch);
    require!(is_own, "the seal belongs to another cluster, asset or epoch");
    in_block("seal", seal.digest(), path, *block)?;
    let mut journal = Frontier::default();
    statements
        .iter()
        .for_each(|statement| journal.push(statement.0.digest()));
    let given = journal.len();
    let sealed = seal.watermark;
    require!(
        given == sealed,
        "there are {given} statements, but the seal covers {sealed}"
    );
    require!(
        journal.root() == seal.root,
        "the statements are not those that were sealed"
    );
    Ok(())
}

/// Checks that the proposal and the confirmation, if there are any, are signed and name the stored terms.
fn agreement(contract: &ContractProof, cluster: ClusterId) -> Result<(), Invalid> {
    let stored = &contract.terms.0;
    let Some(proposal) = &contract.proposal else {
        require!(
            contract.confirmation.is_none(),
            "it has a confirmation but no proposal"
        );
        return Ok(());
    };
    require!(proposal.0.verify(cluster), "the proposal's signature is invalid");
    if contract.ppa.is_some() {
        return replacement(contract, &proposal.0, cluster);
    }
    let Action::ProposeContract { terms, notice, .. } = &proposal.0.action else {
        return Err(Invalid("the proposal is another action".to_owned()));
    };
    // If a proposal has no `valid_from`, the ledger fills it in.
    let dated = Terms {
        valid_from: terms.valid_from.or(stored.valid_from),
        ..terms.clone()
    };
    require!(dated == *stored, "other terms were proposed");
    if let Some(confirmation) = &contract.confirmation {
        require!(
            confirmation.0.verify(cluster),
            "the confirmation's signature is invalid"
        );
        let expected = Action::ConfirmContract {
            contract: stored.id.clone(),
            terms: stored.digest(*notice),
        };
        require!(confirmation.0.action == expected, "other terms were confirmed");
    }
    Ok(())
}

/// Checks that two keys signed the replacement that made a later version.
fn replacement(version: &ContractProof, proposal: &Envelope, cluster: ClusterId) -> Result<(), Invalid> {
    let stored = &version.terms.0;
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
