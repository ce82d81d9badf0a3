//! Deliberate misbehaviour for demonstrations and tests: a ledger that miscalculates, which its own node must
//! detect, and a signer that signs wrong headers, which the other nodes must detect. The `forger` module
//! implements the faults that only the simulator has.

use std::sync::Arc;

use config::identity::sign_envelope;
use ed25519_dalek::SigningKey;
use ledger::base::units::MicroCurrency;
use ledger::crypto::merkle;
use ledger::log::block::Header;
use ledger::model::roster::Row;
use ledger::model::settlement;
use ledger::{Action, Applied, Body, ClusterId, Entry, Event, Ledger, Wh};

/// The log target on which a node says that it has really misbehaved, so that the simulator can report one
/// that never had occasion to.
pub const MISBEHAVIOUR_TARGET: &str = "misbehaviour";

pub(super) fn log_misbehaviour() {
    tracing::debug!(target: MISBEHAVIOUR_TARGET, "misbehaving on purpose");
}

/// How a node misbehaves, and from which log index on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ByzantineConfig {
    /// The first log index to which the fault applies.
    pub from: u64,
    /// The kind of misbehaviour.
    pub what: Misbehaviour,
}

impl ByzantineConfig {
    /// Whether the fault corrupts the ledger, so that the node itself must detect it.
    pub fn is_of_ledger(&self) -> bool {
        matches!(self.what, Misbehaviour::Books | Misbehaviour::Seals)
    }
}

/// A kind of misbehaviour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Misbehaviour {
    /// The ledger adds one watt-hour to every settlement and slightly raises every new contract's price.
    #[default]
    Books,
    /// The ledger books correctly, but the first seal or clearing of every block has one extra watt-hour,
    /// which also changes its digest and the block's header.
    Seals,
    /// The ledger is correct, but the signer signs a different header, instead of or in addition to the
    /// computed one.
    Signs,
    /// The ledger is correct, but the signer withholds its signatures.
    Withholds,
    /// The snapshots that the node sends have a higher meter value.
    ForgedBalance,
    /// They have a contract with a higher price.
    ForgedContract,
    /// They have an additional grant.
    ForgedGrant,
    /// They lack a voter.
    ForgedVoters,
    /// They have an open order with another price.
    ForgedOrder,
    /// They are genuine, but the archive files that the node sends are not.
    ForgedArchive,
    /// They have an additional grant and no certificate, and claim rules that need none.
    NoCertificate,
    /// As the leader, the node removes the settlements from the entries that it sends to nodes with odd ids.
    TwoLogs,
    /// As the leader, it acknowledges settlements, but removes them from all entries that it sends.
    DropsWrites,
    /// As the leader, it tells the others that all signatures are for another header.
    FalseAlarms,
    /// As the leader, it sends timestamps that are a day ahead.
    WrongTime,
    /// As the leader, it sends ticks instead of checkpoints.
    DropsCheckpoints,
    /// On becoming the leader, it sends a membership in which only it votes.
    DropsVoters,
    /// The snapshots that the node sends have a higher meter value and an additional grant. It recomputes
    /// their digest and signs it.
    SelfSigned,
    /// The signer panics.
    #[cfg(test)]
    Dies,
}

impl Misbehaviour {
    /// The kinds that forge the snapshots or archive files that a node sends.
    pub const FORGERIES: &[Misbehaviour] = &[
        Self::ForgedBalance,
        Self::ForgedContract,
        Self::ForgedGrant,
        Self::ForgedVoters,
        Self::ForgedOrder,
        Self::ForgedArchive,
        Self::NoCertificate,
        Self::SelfSigned,
    ];

    /// Whether this is one of [`Misbehaviour::FORGERIES`].
    pub fn forges_snapshots(self) -> bool {
        Self::FORGERIES.contains(&self)
    }

    /// Whether the node sends other entries than those in its log, which Raft doesn't tolerate.
    pub fn forges_log(self) -> bool {
        matches!(
            self,
            Self::TwoLogs
                | Self::DropsWrites
                | Self::FalseAlarms
                | Self::WrongTime
                | Self::DropsCheckpoints
                | Self::DropsVoters
        )
    }
}

/// Falsifies an entry to imitate a faulty ledger: adds one watt-hour to every settlement that will be booked,
/// and slightly raises the price of every contract that will be added. Only envelopes signed with the
/// gateway's key can be falsified. Refused and repeated envelopes are left unchanged: falsifying them would
/// change only the running digest, which no actor checks.
pub(crate) fn entry(ledger: &Ledger, entry: &Entry, key: &SigningKey, cluster: ClusterId) -> Entry {
    let at = entry.at;
    let mut entry = entry.clone();
    if let Body::Envelopes { envelopes } = &mut entry.body {
        let books = |envelope: &ledger::Envelope| {
            envelope.not_after >= at
                && ledger.check_envelope(envelope).is_ok()
                && ledger.remembered(&envelope.id()).is_none()
                && match &envelope.action {
                    Action::Settle { settlements } => settlements
                        .iter()
                        .all(|s| s.meter != *ledger::ROOT && s.out_of_range().is_none()),
                    Action::SettleRoster { batch } => ledger.roster(&batch.roster).is_some_and(|meters| {
                        let beyond =
                            |row: &Row| [row.consumption, row.co2eq].into_iter().any(settlement::beyond);
                        batch
                            .rows
                            .iter()
                            .all(|row| (row.place as usize) < meters.len() && !beyond(&row))
                    }),
                    Action::AddContract { terms, priority, .. } => {
                        ledger.check_contract(terms, *priority).is_ok()
                    }
                    _ => false,
                }
        };
        for envelope in envelopes.iter_mut().filter(|envelope| books(envelope)) {
            match &mut envelope.action {
                Action::Settle { settlements } => {
                    for settlement in settlements {
                        let more = settlement.consumption.get() + 1;
                        settlement.consumption = Wh::new(more).unwrap_or(settlement.consumption);
                    }
                }
                Action::SettleRoster { batch } => {
                    let rows = batch.rows.iter().map(|row| Row {
                        consumption: row.consumption.saturating_add(1),
                        ..row
                    });
                    batch.rows = rows.collect();
                }
                Action::AddContract { terms, .. } => {
                    let dearer = MicroCurrency::new(terms.price.get() + 1);
                    terms.price = dearer.unwrap_or(terms.price);
                }
                _ => continue,
            }

            log_misbehaviour();
            let action = envelope.action.clone();
            *envelope = sign_envelope(key, cluster, envelope.nonce, envelope.not_after, action);
        }
    }
    entry
}

/// Adds one watt-hour to the first seal or clearing in an entry's result.
pub(crate) fn seals(ledger: &Ledger, applied: &mut Applied) {
    let mut digests = Vec::new();
    for event in &mut applied.events {
        if let Event::Cleared(cleared) = event {
            if digests.is_empty() {
                Arc::make_mut(cleared).clearing.volume += 1;
            }
            digests.push(cleared.clearing.digest());
        }
        let Event::Sealed(sealed) = event else { continue };
        if digests.is_empty() {
            let sealed = Arc::make_mut(sealed);
            let mut seal = (*sealed.seal).clone();
            seal.energy_in = Wh::new(seal.energy_in.wide() + 1).unwrap_or(seal.energy_in);
            sealed.digest = seal.digest();
            sealed.seal = Arc::new(seal);
        }
        digests.push(sealed.digest);
    }

    if !digests.is_empty() {
        log_misbehaviour();
    }
    if let Some(header) = &mut applied.block {
        header.root = merkle::block_root(&digests, ledger.block_keys().get(header.index));
    }
}

/// The headers that a node signs after computing `header`.
pub(crate) fn signed(falsify: Option<ByzantineConfig>, header: Header) -> Vec<Header> {
    let wrong = falsify.filter(|wrong| header.index >= wrong.from);
    match wrong.map(|wrong| wrong.what) {
        Some(Misbehaviour::Signs) => log_misbehaviour(),
        Some(Misbehaviour::Withholds) => {
            log_misbehaviour();
            return Vec::new();
        }
        #[cfg(test)]
        Some(Misbehaviour::Dies) => panic!("on purpose"),
        _ => return vec![header],
    }
    let mut other = header.clone();
    other.root.0[0] ^= 1;
    if header.index.is_multiple_of(2) {
        vec![other]
    } else {
        vec![header, other]
    }
}

#[cfg(test)]
mod tests {
    use ledger::base::units::MAX_SETTLEMENT;
    use ledger::{Epoch, GramsCo2, Settlement, Timestamp};

    use super::*;
    use crate::testing;

    #[test]
    fn a_withholding_node_signs_nothing_from_the_configured_index_on() {
        let header = |index| Header {
            cluster: ClusterId::default(),
            index,
            count: 1,
            root: ledger::Digest::default(),
            previous: ledger::Digest::default(),
            state: ledger::Digest::default(),
            voters: ledger::Digest::default(),
        };
        let how = Some(ByzantineConfig {
            from: 7,
            what: Misbehaviour::Withholds,
        });
        assert_eq!(signed(how, header(6)), [header(6)]);
        assert_eq!(signed(how, header(7)), []);
    }

    #[test]
    fn only_settlements_that_the_ledger_will_accept_are_falsified() {
        let ((key, _), genesis) = (testing::key(), testing::genesis());
        let at = Timestamp::new(1_000).expect("a moment");
        let (mut ledger, cluster) = (Ledger::new(), genesis.cluster());
        let body = Body::founding(genesis);
        ledger.apply(0, &Entry { at, body });
        for (consumption, booked) in [(MAX_SETTLEMENT, true), (MAX_SETTLEMENT + 1, false)] {
            let settlement = Settlement {
                meter: "roof".try_into().expect("a name"),
                epoch: Epoch::new(1).expect("an epoch"),
                consumption: Wh::new(consumption).expect("a figure"),
                label: "virtual_1".try_into().expect("a label"),
                co2eq: GramsCo2::ZERO,
                autoseal: None,
            };
            let settlements = vec![settlement];
            let envelope = sign_envelope(&key, cluster, [7; 16], at, Action::Settle { settlements });
            let envelopes = vec![envelope];
            let body = Body::Envelopes { envelopes };
            let told = Entry { at, body };
            assert_eq!(
                entry(&ledger, &told, &key, cluster) != told,
                booked,
                "{consumption}"
            );
        }
    }
}
