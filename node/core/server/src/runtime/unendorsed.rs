//! The sets of voters and admins that the verifier of a bill or a snapshot can't link to the genesis.

use std::collections::BTreeSet;

use ledger::log::voters::{Voter, Voters};
use ledger::query::trust::{LinkError, Links, Trust};
use ledger::{Genesis, Ledger, PublicKey};
use parking_lot::RwLock;

use super::status::CachedCount;

/// A copy of the ledger's endorsement state, so that signatures can be checked without the ledger's lock.
pub(crate) struct Endorsements {
    genesis: Genesis,
    links: Links,
    voters: BTreeSet<Vec<Voter>>,
    current: Option<Vec<Voter>>,
    has_checkpoints: bool,
    pub(crate) admins: BTreeSet<PublicKey>,
}

impl Endorsements {
    /// Copies the state from the ledger; `None` before the genesis.
    pub(crate) fn of(ledger: &Ledger) -> Option<Endorsements> {
        let sets: BTreeSet<&[Voter]> = ledger.voter_sets().collect();
        Some(Endorsements {
            genesis: ledger.genesis()?.clone(),
            links: ledger.links(),
            voters: sets.into_iter().map(<[Voter]>::to_vec).collect(),
            current: ledger.voters().0.last().cloned(),
            has_checkpoints: ledger.rules() >= ledger::checkpoint::RULES,
            admins: ledger.access().admins().clone(),
        })
    }

    /// The sets of voters that need an endorsement.
    pub(crate) fn missing(&self) -> Result<BTreeSet<Vec<Voter>>, LinkError> {
        let trust = Trust::of(&self.genesis, &self.links)?;
        let voters = self.voters.iter().filter(|set| !trust.has_voters(set));
        let for_checkpoints = Trust::for_checkpoints(&self.genesis, &self.links)?;
        // Admins are endorsed together with a set of voters.
        let current = self.current.iter().filter(|set| {
            !trust.has_admins(&self.admins) || (self.has_checkpoints && !for_checkpoints.has_voters(set))
        });
        Ok(voters.chain(current).cloned().collect())
    }
}

/// The voters, the admins, the number of endorsements and the rules.
type Inputs = (Voters, BTreeSet<PublicKey>, usize, u32);

/// The number of sets that need an endorsement. It is computed again only when its inputs change.
#[derive(Default)]
pub(crate) struct Unendorsed(CachedCount<(Option<Inputs>, usize)>);

impl Unendorsed {
    pub(crate) fn count(&self, ledger: &RwLock<Ledger>) -> usize {
        let counted = self.0.count(ledger, |ledger, before| {
            let access = ledger.access();
            let inputs = Some((
                ledger.voters().clone(),
                access.admins().clone(),
                access.endorsement_count(),
                ledger.rules(),
            ));
            before.filter(|(known, _)| *known == inputs).unwrap_or_else(|| {
                let missing = Endorsements::of(ledger).and_then(|all| all.missing().ok());
                (inputs, missing.map_or(0, |sets| sets.len()))
            })
        });
        counted.1
    }
}
