//! Maps the numbers in stored statements back to the names of assets, contracts and labels.

use crate::base::canonical::Encoder;
use crate::base::chunks::{Chunks, push_sparingly};
use crate::base::units::{Epoch, GramsCo2, MAX_FIGURE, MicroCurrency, Wh};
use crate::crypto::digest::{Digest, digest_one};
use crate::model::asset::{self, AssetId, Handle};
use crate::model::statement::{Kind, Label, Metered, Statement};
use crate::model::{contract, merit_order};
use crate::state::stored::{Stored, Tag};
use std::collections::BTreeMap;

/// An epoch's label table. It is evicted with the epoch, because clients may give every settlement a
/// different label.
#[derive(Clone, Debug, Default)]
pub(crate) struct Labels {
    labels: Vec<Label>,
    /// The numbers of all labels but the first. Most epochs have only one, and then allocate no map.
    by_label: BTreeMap<Label, u32>,
}

impl Labels {
    pub(crate) fn number(&mut self, label: &Label) -> u32 {
        if let Some(number) = self.known(label) {
            return number;
        }
        // Labels of 2^32 kinds would not fit into memory.
        let number = u32::try_from(self.labels.len()).expect("less than 2^32 labels");
        push_sparingly(&mut self.labels, label.clone());
        if number > 0 {
            self.by_label.insert(label.clone(), number);
        }
        number
    }

    /// The number of a label, if it is in the table.
    pub(crate) fn known(&self, label: &Label) -> Option<u32> {
        if self.labels.first() == Some(label) {
            Some(0)
        } else {
            self.by_label.get(label).copied()
        }
    }

    /// All labels, ordered by number.
    pub(crate) fn all(&self) -> &[Label] {
        &self.labels
    }
}

/// Resolves the numbers in stored statements to names.
#[derive(Clone, Copy)]
pub(crate) struct SymbolTable<'a> {
    pub(crate) assets: &'a Chunks<asset::Record>,
    pub(crate) contracts: &'a Chunks<contract::Record>,
    pub(crate) labels: &'a [Label],
}

impl<'a> SymbolTable<'a> {
    pub(crate) fn asset(&self, handle: Handle) -> &'a AssetId {
        &self.assets.at(handle as usize).asset.id
    }

    fn contract(&self, number: u32) -> &'a contract::Terms {
        &self.contracts.at(number as usize).contract.terms
    }

    fn label(&self, number: u32) -> &'a Label {
        &self.labels[number as usize]
    }

    /// Resolves a stored statement to a statement with names.
    pub(crate) fn statement(&self, epoch: Epoch, stored: &Stored) -> Statement {
        let kind = match stored.tag {
            Tag::Metered { meter, label } => Kind::Metered {
                meter,
                label: self.label(label).clone(),
            },
            Tag::Residual => Kind::Residual,
            Tag::Market { member } => Kind::Market { member },
            Tag::Closing { by, net } => Kind::Closing { by, net },
            Tag::Contract {
                contract: number,
                odd,
            } => {
                let terms = self.contract(number);
                let value = merit_order::value(terms, stored.signed()) + i128::from(odd);
                // The value was in range when it was booked, and a contract's price never changes.
                Kind::Contract {
                    contract: self.contract(number).id.clone(),
                    value: MicroCurrency::new(value).unwrap_or_default(),
                }
            }
            Tag::Counter { contract: number } => Kind::Counter {
                contract: self.contract(number).id.clone(),
            },
        };
        Statement {
            id: stored.id,
            from: self.asset(stored.from).clone(),
            to: self.asset(stored.to).clone(),
            epoch,
            energy: clamped(stored.energy),
            co2eq: GramsCo2::new(stored.co2).unwrap_or_default(),
            kind,
            back: stored.back,
        }
    }

    /// The digest of a stored statement.
    pub(crate) fn digest(&self, epoch: Epoch, stored: &Stored) -> Digest {
        digest_one(|out| self.write_preimage(epoch, stored, out))
    }

    /// Writes the bytes that the digest hashes. Metered statements, the majority, don't need the full
    /// statement for that.
    pub(crate) fn write_preimage(&self, epoch: Epoch, stored: &Stored, out: &mut Encoder) {
        let (Tag::Metered { meter, label }, false) = (stored.tag, stored.back) else {
            return self.statement(epoch, stored).write_preimage(out);
        };
        let metered = Metered {
            id: stored.id,
            from: self.asset(stored.from),
            to: self.asset(stored.to),
            epoch,
            energy: stored.energy,
            co2eq: stored.co2,
            meter,
            label: self.label(label),
        };
        metered.write_preimage(out);
    }
}

/// Converts stored energy, whose range was checked when it was booked.
fn clamped(energy: i64) -> Wh {
    Wh::new(energy.clamp(-MAX_FIGURE, MAX_FIGURE)).unwrap_or_default()
}
