//! The proof file: JSON, with canonical bytes in base64url where the ledger has no JSON form.
//!
//! Everything in it is the sender's claim until [`Bill::verify`](super::Bill::verify) has checked it.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::canonical::{Canonical, Encoder};
use ledger::crypto::digest::digest;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::crypto::merkle::Path;
use ledger::log::block::Header;
use ledger::log::generation::{Lineage, Recovery};
use ledger::market::{Clearing, Fill, FillProof};
use ledger::model::contract::Terms;
use ledger::model::seal::Seal;
use ledger::model::statement::Kind;
use ledger::query::trust::Links;
use ledger::{AssetId, ContractId, Digest, Envelope, Epoch, Genesis, PublicKey, Signature, Statement};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::causes::Findings;
use super::caveats::{Caveats, is_of_community};
use super::period::Period;

/// The `format` of a proof. It also fixes the bytes of the bill's text, CSV and HTML, which verifiers
/// compare.
pub const FORMAT: &str = "gridseal-bill/1";

/// The `format` of a proof with caveats, which an older verifier would overlook.
const FORMAT_WITH_CAVEATS: &str = "gridseal-bill/2";

/// The `format` of a proof with fills.
const FORMAT_WITH_FILLS: &str = "gridseal-bill/3";

/// The `format` of a proof that names missing meters.
const FORMAT_WITH_MISSING_METERS: &str = "gridseal-bill/4";

/// The `format` of a proof with a later version of a PPA.
const FORMAT_WITH_VERSIONS: &str = "gridseal-bill/5";

/// The `format` of a proof with findings or accepted causes, and of a draft.
const FORMAT_WITH_CAUSES: &str = "gridseal-bill/6";

/// Everything that a bill is computed from and verified with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Proof {
    pub(super) format: String,
    /// The cluster's genesis, which a verifier compares with its own copy.
    pub genesis: Genesis,
    /// The billed asset.
    pub asset: AssetId,
    /// The billing period.
    pub period: Period,
    /// The index of the certified block as of which the bill was made, which need not be the newest; 0 if
    /// there is none.
    pub as_of: u64,
    /// The epochs in which the asset has statements or fills, ascending.
    pub(super) epochs: Vec<EpochProof>,
    /// The contracts that delivered, by id.
    pub(super) contracts: Vec<ContractProof>,
    /// The headers of the blocks of seals and clearings, ascending.
    pub(super) chains: Vec<Chain>,
    #[serde(default, skip_serializing_if = "Caveats::is_empty")]
    pub(super) caveats: Caveats,
    #[serde(default, skip_serializing_if = "Findings::is_empty")]
    pub(super) findings: Findings,
    /// The names of the causes that the sender has accepted. The reference doesn't cover them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) accepted: BTreeSet<String>,
    /// Whether the sender has asked for a draft. The reference doesn't cover that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) draft: bool,
    /// The voters' signatures of [`confirmation_bytes`].
    #[doc(hidden)]
    pub confirmations: Vec<Signed>,
    pub(super) endorsements: Vec<Encoded<Envelope>>,
    pub(super) recoveries: Vec<Encoded<Recovery>>,
    /// The earlier bill whose corrections this one shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Box<Since>>,
}

/// The baseline for computing corrections. Neither proof has a `since` of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Since {
    /// The proof of the earlier bill.
    pub earlier: Proof,
    /// A new proof of the earlier bill's period; `None` if the new bill has the same period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current: Option<Proof>,
}

/// The evidence for one epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EpochProof {
    pub(super) epoch: Epoch,
    /// The newest certified seal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sealed: Option<Sealed>,
    /// The part of the journal beyond that seal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) pending: Option<Pending>,
    /// The meters that a fill is [waiting for](Pending::Unmetered).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) missing_meters: Vec<AssetId>,
    /// The certified clearing in which the asset traded. An asset trades in one market per epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cleared: Option<Box<Cleared>>,
}

/// A clearing, with the Merkle path from it to the root of its block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cleared {
    pub(super) clearing: Clearing,
    pub(super) block: u64,
    pub(super) path: Path,
    pub(super) fills: Fills,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fills {
    /// A member's own fill.
    Own(FillProof),
    /// For the market's asset: those of all members.
    All(Vec<Fill>),
}

impl Fills {
    pub(super) fn as_slice(&self) -> &[Fill] {
        match self {
            Fills::Own(own) => std::slice::from_ref(&own.fill),
            Fills::All(all) => all,
        }
    }
}

/// A seal, with the Merkle path from it to the root of its block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Sealed {
    pub(super) seal: Seal,
    pub(super) block: u64,
    pub(super) path: Path,
    /// The journal up to the seal's watermark.
    pub(super) statements: Vec<Encoded<Statement>>,
}

impl Sealed {
    pub(super) fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.statements.iter().map(|Encoded(statement)| statement)
    }

    /// What the asset has sold under each contract that has statements, after all corrections.
    pub(super) fn net_deliveries_wh(&self) -> BTreeMap<&ContractId, i128> {
        let mut net_wh = BTreeMap::<_, i128>::new();
        for statement in self.statements() {
            if let Kind::Contract { contract, .. } = &statement.kind {
                let sign = if statement.from == self.seal.asset { 1 } else { -1 };
                *net_wh.entry(contract).or_default() += sign * statement.energy.wide();
            }
        }
        net_wh
    }
}

/// What an epoch still waits for. The numbers are part of the [reference](Proof::reference).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Pending {
    /// Statements that no seal covers.
    Unsealed = 1,
    /// A seal or a clearing that awaits its certificate.
    Uncertified = 2,
    /// A fill of a member that lacks meter values.
    Unmetered = 3,
}

/// A contract's terms, with the signed requests that made it. It has none if a single key created it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ContractProof {
    pub(super) terms: Encoded<Terms>,
    /// For a later version: the id of its PPA. The two envelopes are then both sides' replacements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ppa: Option<ContractId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) proposal: Option<Encoded<Envelope>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) confirmation: Option<Encoded<Envelope>>,
}

impl ContractProof {
    pub(super) fn terms(&self) -> &Terms {
        &self.terms.0
    }
}

/// Consecutive headers, and the signatures of the last one, which cover them all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Chain {
    pub(super) headers: Vec<Header>,
    pub(super) signatures: Vec<Signed>,
}

/// A voter's key and its signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Signed {
    pub key: PublicKey,
    pub signature: Signature,
}

/// A value whose JSON form is its canonical bytes in base64url.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Encoded<T>(pub(super) T);

impl<T: Canonical> Serialize for Encoded<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&base64url(&self.0.to_bytes()))
    }
}

impl<'de, T: Canonical> Deserialize<'de> for Encoded<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = base64url_decode(&String::deserialize(deserializer)?);
        let bytes = bytes.ok_or_else(|| D::Error::custom("expected base64url"))?;
        T::from_bytes(&bytes).map(Encoded).map_err(D::Error::custom)
    }
}

/// The bytes that a voter signs to confirm the bill with this [reference](Proof::reference).
#[doc(hidden)]
pub fn confirmation_bytes(reference: Digest) -> Vec<u8> {
    [b"gridseal/bill-confirmation/v1\0", &reference.0[..]].concat()
}

impl Proof {
    /// The sealed statements of its own period.
    #[doc(hidden)]
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.seals().flat_map(Sealed::statements)
    }

    /// The certified seals of its own period.
    pub(super) fn seals(&self) -> impl Iterator<Item = &Sealed> {
        self.epochs.iter().filter_map(|epoch| epoch.sealed.as_ref())
    }

    /// The clearings of its own period.
    pub(super) fn clearings(&self) -> impl Iterator<Item = &Clearing> {
        self.epochs
            .iter()
            .filter_map(|epoch| Some(&epoch.cleared.as_ref()?.clearing))
    }

    /// The missing meters of its own period, once for each epoch.
    pub(super) fn missing_meters(&self) -> impl Iterator<Item = &AssetId> {
        self.epochs.iter().flat_map(|epoch| &epoch.missing_meters)
    }

    /// Whether a fill of its own or the corrected period awaits meter values, without which no seal makes
    /// the bill final.
    #[doc(hidden)]
    pub fn awaits_values(&self) -> bool {
        let periods = std::iter::once(self).chain(self.corrected());
        let mut epochs = periods.flat_map(|proof| &proof.epochs);
        epochs.any(|epoch| epoch.pending == Some(Pending::Unmetered))
    }

    /// Whether its own period has fills.
    pub fn has_fills(&self) -> bool {
        self.clearings().next().is_some()
    }

    /// Reads a proof file, without checking it.
    ///
    /// # Errors
    /// The text is not valid JSON, or not a proof.
    pub fn parse(json: &str) -> serde_json::Result<Proof> {
        serde_json::from_str(json)
    }

    /// Serializes the proof as the JSON text of a proof file.
    pub fn to_json(&self) -> String {
        self.try_to_json().expect("a proof is plain JSON")
    }

    /// Like [`Proof::to_json`], for a node, which must not panic.
    #[doc(hidden)]
    pub fn try_to_json(&self) -> serde_json::Result<String> {
        let mut json = Vec::with_capacity(self.estimated_bytes());
        serde_json::to_writer(&mut json, self)?;
        String::from_utf8(json).map_err(serde::ser::Error::custom)
    }

    /// A length that its JSON rarely exceeds. Growing the text of a year would take as long as writing it.
    fn estimated_bytes(&self) -> usize {
        const EPOCH_BYTES: usize = 1_500;
        const STATEMENT_BYTES: usize = 200;

        let own = self.epochs.len() * EPOCH_BYTES + self.statements().count() * STATEMENT_BYTES;
        let earlier = self.since.as_ref().map(|since| &since.earlier);
        let others = earlier.into_iter().chain(self.corrected());
        own + others.map(Proof::estimated_bytes).sum::<usize>()
    }

    /// The proof of the other period whose corrections this bill carries.
    pub fn corrected(&self) -> Option<&Proof> {
        self.since.as_ref()?.current.as_ref()
    }

    /// The baseline of a later bill for `period`: that period as this bill corrected it, or else this bill's
    /// own period.
    pub fn baseline(&self, period: &Period) -> &Proof {
        let corrected = self
            .corrected()
            .filter(|proof| proof.period.range() == period.range());
        corrected.unwrap_or(self)
    }

    /// Sets the caveats, and the format that the proof then needs.
    #[doc(hidden)]
    pub fn with_caveats(mut self, caveats: Caveats) -> Proof {
        self.caveats = caveats;

        // A community's contracts have the price 0, because its own invoices charge the real prices.
        let is_unpriced = |contract: &ContractProof| contract.terms().price.wide() == 0;
        self.caveats.study |= is_of_community(self.asset.as_str())
            && !self.contracts.is_empty()
            && self.contracts.iter().all(is_unpriced);

        self.update_format();
        self
    }

    pub(super) fn update_format(&mut self) {
        self.format = self.expected_format().to_owned();
    }

    /// Whether its own period gives a final bill once the voters have confirmed it.
    pub fn is_final(&self) -> bool {
        self.caveats.epochs.is_empty() && self.epochs.iter().all(|epoch| epoch.pending.is_none())
    }

    /// The epochs of its own period in which the asset traded as a member of a market, ascending.
    pub fn traded_epochs(&self) -> impl Iterator<Item = u64> {
        let cleared = self.epochs.iter().filter_map(|epoch| epoch.cleared.as_deref());
        let own = cleared.filter(|cleared| matches!(cleared.fills, Fills::Own(_)));
        own.map(|cleared| cleared.clearing.epoch.get())
    }

    /// On a market's own bill: each participant and epoch with a fill, in order of time.
    pub fn participants(&self) -> impl Iterator<Item = (&AssetId, u64)> {
        let cleared = self.epochs.iter().filter_map(|epoch| epoch.cleared.as_deref());
        let of_all = cleared.filter(|cleared| matches!(cleared.fills, Fills::All(_)));
        of_all.flat_map(|cleared| {
            let fills = cleared.fills.as_slice().iter();
            let trades = fills.filter(|fill| fill.bought != fill.sold);
            trades.map(|fill| (&fill.asset, cleared.clearing.epoch.get()))
        })
    }

    pub(super) fn has_format_6(&self) -> bool {
        !self.findings.is_empty() || !self.accepted.is_empty() || self.draft
    }

    fn has_versions(&self) -> bool {
        self.contracts.iter().any(|contract| contract.ppa.is_some())
    }

    /// The oldest format that has all of the proof's content, so that as many verifiers as possible read it.
    pub(super) fn expected_format(&self) -> &'static str {
        if self.has_format_6() {
            FORMAT_WITH_CAUSES
        } else if self.has_versions() {
            FORMAT_WITH_VERSIONS
        } else if self.missing_meters().next().is_some() {
            FORMAT_WITH_MISSING_METERS
        } else if self.has_fills() {
            FORMAT_WITH_FILLS
        } else if self.caveats.is_empty() {
            FORMAT
        } else {
            FORMAT_WITH_CAVEATS
        }
    }

    /// The recoveries before it.
    #[doc(hidden)]
    pub fn lineage(&self) -> Lineage {
        Lineage(self.recoveries.iter().map(|recovery| recovery.0.link()).collect())
    }

    #[doc(hidden)]
    pub fn links(&self) -> Links {
        Links {
            endorsements: self.endorsements.iter().map(|link| link.0.clone()).collect(),
            recoveries: self.recoveries.iter().map(|link| link.0.clone()).collect(),
        }
    }

    /// The digest of what the voters confirm: that these are the asset's newest seals and all its clearings
    /// of the period, these its contracts' terms, and that its diagnosis finds nothing else.
    ///
    /// It covers statements and fills through the digests of their seals and clearings. It leaves out
    /// `since`, whose proofs have references of their own.
    pub fn reference(&self) -> Digest {
        let reference = self.reference_without_findings();
        if self.findings.is_empty() {
            return reference;
        }

        let mut out = Encoder::new();
        reference.encode(&mut out);
        self.findings.encode(&mut out);
        digest("bill-findings", out.as_bytes())
    }

    fn reference_without_findings(&self) -> Digest {
        let mut out = Encoder::new();
        self.genesis.cluster().encode(&mut out);
        self.lineage().id().encode(&mut out);
        self.asset.encode(&mut out);
        self.period.first.encode(&mut out);
        self.period.last.encode(&mut out);
        out.text(&self.period.zone);
        self.as_of.encode(&mut out);

        out.count(self.epochs.len());
        for epoch in &self.epochs {
            epoch.epoch.encode(&mut out);
            let seal = epoch.sealed.as_ref().map(|sealed| sealed.seal.digest());
            seal.encode(&mut out);
            out.byte(epoch.pending.map_or(0, |pending| pending as u8));
        }

        out.count(self.contracts.len());
        for contract in &self.contracts {
            contract.terms().encode(&mut out);
            for envelope in [&contract.proposal, &contract.confirmation] {
                out.optional(envelope.as_ref().map(|envelope| &envelope.0));
            }
        }

        // These parts are left out if they are empty, so a proof of an earlier format keeps its reference.
        if !self.caveats.is_empty() || self.has_fills() {
            self.caveats.encode(&mut out);
        }
        for clearing in self.clearings() {
            clearing.digest().encode(&mut out);
        }
        if self.missing_meters().next().is_some() {
            for epoch in &self.epochs {
                epoch.missing_meters.encode(&mut out);
            }
        }

        let reference = digest("bill", out.as_bytes());
        if !self.has_versions() {
            return reference;
        }

        // The parts above are optional, so more bytes behind them could be mistaken for one of them.
        let mut out = Encoder::new();
        reference.encode(&mut out);
        for contract in &self.contracts {
            contract.ppa.encode(&mut out);
        }
        digest("bill-versions", out.as_bytes())
    }
}
