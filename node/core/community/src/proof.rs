//! A member's proof of its invoice, and the offline check.
//!
//! The invoice and its quarter-hours are a salted leaf of a Merkle tree. The tree's root is in the run's
//! [`Head`], whose digest is in the header that the voters sign. Of other members, a proof has only salted
//! hashes.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::canonical::Canonical;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::crypto::merkle::Path;
use ledger::model::record::RunHeader;
use ledger::query::trust::{Links, Trust};
use ledger::{AssetId, Digest, Genesis, NodeId, PublicKey, Signature};
use serde::{Deserialize, Serialize};

use crate::calendar::Month;
use crate::error::Error;
use crate::invoice::{Invoice, Item, Row, minor_unit};
use crate::stored::Stored;

/// The `format` of a [`Proof`] from a run of version 1.
const PROOF_FORMAT: &str = "gridseal-invoice/1";

pub(crate) fn format_of(invoice: &Invoice) -> &'static str {
    match invoice.details {
        Some(_) => "gridseal-invoice/2",
        None => PROOF_FORMAT,
    }
}

/// Identifies a run and all its results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Head {
    /// The cluster's id.
    pub cluster: Digest,
    /// The community's asset.
    pub community: String,
    /// Counts the community's runs from 1.
    pub number: u32,
    /// The digest of the run before.
    pub previous: Digest,
    /// The month that it bills.
    pub month: Month,
    /// The log index as of which it was computed.
    pub block: u64,
    /// The number of invoices.
    pub count: u64,
    /// The root of their Merkle tree.
    pub root: Digest,
    /// A salted digest of the exact amounts.
    pub changes: Digest,
}

impl Stored for Head {
    const KIND: &'static str = "billing-run";
}

impl Head {
    /// Returns the head of a run that has no results yet.
    pub fn new(
        cluster: Digest,
        community: String,
        number: u32,
        previous: Digest,
        month: Month,
        block: u64,
    ) -> Self {
        Self {
            cluster,
            community,
            number,
            previous,
            month,
            block,
            ..Self::default()
        }
    }
}

/// The voters' signatures of a run. The default is that of a draft.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificate {
    /// What they signed.
    pub header: Option<RunHeader>,
    /// By the voter's key.
    pub signatures: BTreeMap<PublicKey, Signature>,
    /// The endorsements and recoveries that lead from the genesis to these voters: canonical bytes in
    /// base64url.
    pub links: String,
}

impl Certificate {
    /// Returns the certificate of a recorded run.
    pub fn new(header: RunHeader, signatures: BTreeMap<PublicKey, Signature>, links: &Links) -> Self {
        let links = (links.endorsements.clone(), links.recoveries.clone());
        Self {
            header: Some(header),
            signatures,
            links: base64url(&Canonical::to_bytes(&links)),
        }
    }

    /// Whether nobody has signed the run.
    pub fn is_draft(&self) -> bool {
        self.header.is_none()
    }

    /// The number of recoveries before the proof was fetched.
    ///
    /// # Errors
    /// Its links are damaged.
    pub fn generation(&self) -> Result<usize, Error> {
        Ok(self.decode_links()?.recoveries.len())
    }

    /// Checks that a quorum of voters that can be traced to the genesis signed this run, and returns them.
    fn verify(&self, head: &Head, genesis: &Genesis) -> Result<BTreeSet<NodeId>, Error> {
        let Some(header) = &self.header else {
            return Err(invalid("the invoice is a draft, which nobody has signed"));
        };
        if head.cluster != genesis.cluster() {
            return Err(Error::Proof(format!(
                "the invoice is of the cluster {}, but the genesis is of {}",
                head.cluster,
                genesis.cluster()
            )));
        }

        let community = match AssetId::try_from(head.community.as_str()) {
            Ok(community) if header.root == head.digest() => community,
            _ => return Err(invalid("the signatures are of another billing run")),
        };
        let signed = header.signed_bytes(head.cluster, &community);
        for (key, signature) in &self.signatures {
            if !key.verify(&signed, signature) {
                return Err(Error::Proof(format!("the signature of {key} is invalid")));
            }
        }

        let trust =
            Trust::of(genesis, &self.decode_links()?).map_err(|error| Error::Proof(error.to_string()))?;
        let signers: BTreeSet<PublicKey> = self.signatures.keys().copied().collect();
        if !trust.certifies(&signers) {
            return Err(invalid(
                "the signers are not a quorum of voters that the genesis leads to",
            ));
        }
        Ok(signers.iter().filter_map(|key| trust.node_of(key)).collect())
    }

    fn decode_links(&self) -> Result<Links, Error> {
        let links = base64url_decode(&self.links).and_then(|bytes| Canonical::from_bytes(&bytes).ok());
        let (endorsements, recoveries) =
            links.ok_or_else(|| invalid("the certificate's `links` are damaged"))?;
        Ok(Links {
            endorsements,
            recoveries,
        })
    }
}

/// An invoice with all that is needed to verify it, except the genesis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Proof {
    /// [`PROOF_FORMAT`], or `gridseal-invoice/2` if the invoice has `details`.
    pub format: String,
    /// What it proves.
    pub invoice: Invoice,
    /// The [rows](Self::rows) in the postcard wire format, in base64url.
    pub quarter_hours: String,
    /// Keeps others from guessing the invoice from its hash.
    pub salt: Digest,
    /// From the invoice to the head's root.
    pub path: Path,
    /// The run.
    pub head: Head,
    /// Its signatures.
    pub certificate: Certificate,
}

fn invalid(reason: &str) -> Error {
    Error::Proof(reason.to_owned())
}

fn damaged_rows() -> Error {
    invalid("the proof's `quarter_hours` are damaged")
}

/// An invoice's leaf in the Merkle tree of its run. `rows` are its encoded quarter-hours.
pub(crate) fn leaf(salt: Digest, invoice: &Invoice, rows: &[u8]) -> Digest {
    digest(
        "invoice-leaf",
        &[salt.0, invoice.digest().0, digest("invoice-rows", rows).0].concat(),
    )
}

impl Proof {
    /// Returns the member's quarter-hours of the month, from the invoice's `first_epoch` on.
    pub fn rows(&self) -> Result<Vec<Row>, Error> {
        let bytes = base64url_decode(&self.quarter_hours).ok_or_else(damaged_rows)?;
        let mut rows = Vec::new();
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            let (row, tail) = postcard::take_from_bytes(rest).map_err(|_| damaged_rows())?;
            rows.push(row);
            rest = tail;
        }
        Ok(rows)
    }

    /// Checks that a quorum has signed this invoice, and that it adds up. Returns the nodes that signed.
    ///
    /// The energy and the amount of each quarter-hour rest on those signatures alone. Checking how the energy
    /// was divided needs all members' values, so only an audit does that.
    pub fn verify(&self, genesis: &Genesis) -> Result<BTreeSet<NodeId>, Error> {
        let expected = format_of(&self.invoice);
        if self.format != expected {
            return Err(Error::Proof(format!(
                "the proof has the format {:?}, but this build expects {expected:?}",
                self.format
            )));
        }

        let rows = base64url_decode(&self.quarter_hours).ok_or_else(damaged_rows)?;
        let leaf = leaf(self.salt, &self.invoice, &rows);
        if self.path.root(&leaf, self.head.count) != Some(self.head.root) {
            return Err(invalid(
                "the invoice or its quarter-hours differ from those of the billing run",
            ));
        }

        let signers = self.certificate.verify(&self.head, genesis)?;
        if adds_up(&self.invoice, &self.rows()?) {
            Ok(signers)
        } else {
            Err(invalid(
                "the invoice is signed, but its quarter-hours and lines don't add up to it",
            ))
        }
    }
}

/// Whether the quarter-hours give the invoice's energy and lines, and the lines its total.
fn adds_up(invoice: &Invoice, rows: &[Row]) -> bool {
    energy_adds_up(invoice, rows)
        && lines_add_up(invoice, rows)
        && invoice.itemised() + i128::from(invoice.rounding) == i128::from(invoice.total)
}

fn energy_adds_up(invoice: &Invoice, rows: &[Row]) -> bool {
    let mut from_community = 0;
    let mut from_grid = 0;
    let mut to_community = 0;
    let mut to_grid = 0;
    for row in rows {
        let mut bought = 0_i128;
        let mut sold = 0_i128;
        for trade in &row.trades {
            match trade.item {
                Item::SharedBought | Item::AgreementBought => bought += i128::from(trade.energy),
                Item::SharedSold | Item::AgreementSold => sold += i128::from(trade.energy),
                _ => {}
            }
        }

        let grid_draw = i128::from(row.drawn) - bought + sold;
        from_community += bought;
        from_grid += grid_draw.max(0);
        to_community += sold;
        to_grid += (-grid_draw).max(0);
    }

    let stated = invoice.energy;
    from_community == i128::from(stated.from_community)
        && from_grid == i128::from(stated.from_grid)
        && to_community == i128::from(stated.to_community)
        && to_grid == i128::from(stated.to_grid)
}

/// By how much the lines of one item exceed its quarter-hours. Amounts are in millionths of the currency.
#[derive(Default)]
struct Excess {
    energy_wh: i128,
    amount_micro: i128,
    /// What the rounding of the lines can explain: half a minor unit for each.
    tolerance_micro: i128,
}

/// The fee is left out, because the quarter-hours don't have it.
fn lines_add_up(invoice: &Invoice, rows: &[Row]) -> bool {
    let minor_unit = minor_unit(invoice.decimals());
    let mut by_item = BTreeMap::<Item, Excess>::new();
    for line in invoice.lines.iter().filter(|line| line.item != Item::MonthlyFee) {
        let excess = by_item.entry(line.item).or_default();
        excess.energy_wh += i128::from(line.energy);
        excess.amount_micro += i128::from(line.amount) * minor_unit;
        excess.tolerance_micro += minor_unit / 2;
    }
    for trade in rows.iter().flat_map(|row| &row.trades) {
        let excess = by_item.entry(trade.item).or_default();
        excess.energy_wh -= i128::from(trade.energy);
        excess.amount_micro -= i128::from(trade.amount);
    }

    by_item
        .values()
        .all(|excess| excess.energy_wh == 0 && excess.amount_micro.abs() <= excess.tolerance_micro)
}
