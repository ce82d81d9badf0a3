//! Statements: immutable bookings of energy `from → to` in an epoch.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct, string_enum};
use crate::base::id::name;
use crate::base::units::{Epoch, GramsCo2, MicroCurrency, Wh};
use crate::crypto::digest::{Digest, digest_one, write_domain};
use crate::model::asset::AssetId;
use crate::model::contract::ContractId;
use serde::{Deserialize, Serialize};

name!(
    /// The label of a metered statement: 1–128 characters, no control characters, no leading dot.
    Label, "a label", reserved: true
);

/// The label of a residual.
const LABEL_RESIDUAL: &str = ".end";
/// The label of a residual that offsets the asset's own metered flow.
const LABEL_NET: &str = ".net";
/// The label of a contract's two statements.
const LABEL_CONTRACT: &str = ".ppa";
/// The label of a market's delivery.
const LABEL_MARKET: &str = ".market";

/// The labels of readings for the day and night tariffs.
pub static LABELS_OF_READINGS: [Label; 2] = [
    Label(smol_str::SmolStr::new_static("virtual_1")),
    Label(smol_str::SmolStr::new_static("virtual_2")),
];

/// The [marks](crate::model::estimate) of estimates under [`LABELS_OF_READINGS`]. Clients number theirs
/// from 1.
pub(crate) static MARKS_OF_READINGS: [Label; 2] = [
    Label(smol_str::SmolStr::new_static("estimated#0 virtual_1")),
    Label(smol_str::SmolStr::new_static("estimated#0 virtual_2")),
];

/// A statement's id: the log entry that booked it and its position within that entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StatementId {
    /// The log index of the entry.
    pub index: u64,
    /// The number of statements that the entry booked before this one, across all epochs.
    pub position: u32,
}

canonical_struct!(StatementId { index, position });

impl std::fmt::Display for StatementId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.index, self.position)
    }
}

string_enum!(
    /// The side of a metered statement that the meter is on.
    MeterSide: "side" {
        /// The meter delivered energy.
        From = "from",
        /// The meter drew energy.
        To = "to",
    }
);

impl MeterSide {
    /// The opposite side.
    pub fn other(self) -> MeterSide {
        match self {
            MeterSide::From => MeterSide::To,
            MeterSide::To => MeterSide::From,
        }
    }
}

string_enum!(
    /// The statement kinds, without their data.
    KindName: "kind" {
        /// A metered amount.
        Metered = "metered",
        /// The closing entry of a seal.
        Residual = "residual",
        /// A trade under a contract.
        Contract = "contract",
        /// The offsetting entry of a trade, against the owner's upstream.
        Counter = "counter",
        /// The backed part of a fill.
        Market = "market",
    }
);

/// The kind of a statement, which tells why it was booked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A settlement; the meter on this side owns it.
    Metered {
        /// The meter's side of the statement.
        meter: MeterSide,
        /// The label given by the meter operator.
        label: Label,
    },
    /// A residual (step 3 of sealing).
    Residual,
    /// A residual under rules 2.
    Closing {
        /// The side of the asset whose closing booked the statement.
        by: MeterSide,
        /// Whether the residual offsets the asset's own metered flow instead of passing on the flows of other
        /// assets.
        net: bool,
    },
    /// A trade between the contract's parties (step 5 of sealing).
    Contract {
        /// The contract's id.
        contract: ContractId,
        /// The monetary value, in millionths of the currency.
        value: MicroCurrency,
    },
    /// A trade's energy booked between the owner and its upstream, without value (step 5 of sealing).
    Counter {
        /// The contract's id.
        contract: ContractId,
    },
    /// The backed part of a fill, between a member and its market. The clearing has its payment.
    Market {
        /// The member's side of the statement.
        member: MeterSide,
    },
}

/// A booking of energy between two assets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The statement's position in the log.
    pub id: StatementId,
    /// The delivering asset.
    pub from: AssetId,
    /// The receiving asset.
    pub to: AssetId,
    /// The epoch to which the statement belongs.
    pub epoch: Epoch,
    /// The energy, in watt-hours; never negative.
    pub energy: Wh,
    /// The CO2 of the energy in grams, signed.
    pub co2eq: GramsCo2,
    /// The statement's kind.
    pub kind: Kind,
    /// Under rules 2: whether this reverses an earlier excess, and so runs in the opposite direction.
    pub back: bool,
}

/// The prefix of a reversal's kind in the canonical encoding.
const BACK: &str = "back ";

impl Statement {
    /// The statement's kind, without its data.
    pub fn kind_name(&self) -> KindName {
        match self.kind {
            Kind::Metered { .. } => KindName::Metered,
            Kind::Residual | Kind::Closing { .. } => KindName::Residual,
            Kind::Contract { .. } => KindName::Contract,
            Kind::Counter { .. } => KindName::Counter,
            Kind::Market { .. } => KindName::Market,
        }
    }

    /// The label: the operator's, or one of the ledger's own.
    pub fn label(&self) -> &str {
        match &self.kind {
            Kind::Metered { label, .. } => label.as_str(),
            Kind::Residual | Kind::Closing { net: false, .. } => LABEL_RESIDUAL,
            Kind::Closing { net: true, .. } => LABEL_NET,
            Kind::Contract { .. } | Kind::Counter { .. } => LABEL_CONTRACT,
            Kind::Market { .. } => LABEL_MARKET,
        }
    }

    /// The meter that owns a metered statement.
    pub fn meter(&self) -> Option<&AssetId> {
        match self.kind {
            Kind::Metered {
                meter: MeterSide::From,
                ..
            } => Some(&self.from),
            Kind::Metered {
                meter: MeterSide::To, ..
            } => Some(&self.to),
            _ => None,
        }
    }

    /// Under rules 2: the asset whose closing booked a residual.
    pub fn closing(&self) -> Option<&AssetId> {
        match self.kind {
            Kind::Closing { by, .. } => Some(self.side(by)),
            _ => None,
        }
    }

    /// The member that owns a market's delivery.
    pub fn member(&self) -> Option<&AssetId> {
        match self.kind {
            Kind::Market { member } => Some(self.side(member)),
            _ => None,
        }
    }

    /// The contract of a contract or counter statement.
    pub fn contract(&self) -> Option<&ContractId> {
        match &self.kind {
            Kind::Contract { contract, .. } | Kind::Counter { contract } => Some(contract),
            _ => None,
        }
    }

    /// The monetary value: 0 for a counter statement, `None` without a contract.
    pub fn value(&self) -> Option<MicroCurrency> {
        match self.kind {
            Kind::Contract { value, .. } => Some(value),
            Kind::Counter { .. } => Some(MicroCurrency::ZERO),
            _ => None,
        }
    }

    /// Whether `asset` is on either side.
    pub fn touches(&self, asset: &AssetId) -> bool {
        self.from == *asset || self.to == *asset
    }

    /// The digest of its canonical bytes; the leaf of a journal's Merkle tree.
    pub fn digest(&self) -> Digest {
        digest_one(|out| self.write_preimage(out))
    }

    /// Writes the bytes that [`Statement::digest`] hashes.
    pub fn write_preimage(&self, out: &mut Encoder) {
        self.parts().write_preimage(out);
    }

    fn side(&self, side: MeterSide) -> &AssetId {
        match side {
            MeterSide::From => &self.from,
            MeterSide::To => &self.to,
        }
    }

    fn parts(&self) -> StatementFields<'_> {
        StatementFields {
            id: self.id,
            from: &self.from,
            to: &self.to,
            epoch: self.epoch,
            energy: self.energy.get(),
            co2eq: self.co2eq.get(),
            back: self.back,
            kind: self.kind_name(),
            label: self.label(),
            meter: self.closing().or_else(|| self.meter()).or_else(|| self.member()),
            contract: self.contract(),
            value: self.value(),
        }
    }
}

/// A statement's fields by reference, so that a compact statement can be hashed without building a
/// [`Statement`].
struct StatementFields<'a> {
    id: StatementId,
    from: &'a AssetId,
    to: &'a AssetId,
    epoch: Epoch,
    energy: i64,
    co2eq: i64,
    back: bool,
    kind: KindName,
    label: &'a str,
    /// The owning meter or member or, under rules 2, the asset whose closing booked a residual.
    meter: Option<&'a AssetId>,
    contract: Option<&'a ContractId>,
    value: Option<MicroCurrency>,
}

impl StatementFields<'_> {
    /// `index, position, from, to, epoch, energy, co2eq, kind, label, meter?, contract?, value?`; `back `
    /// precedes the kind of a reversal.
    fn encode(&self, out: &mut Encoder) {
        self.id.encode(out);
        self.from.encode(out);
        self.to.encode(out);
        self.epoch.encode(out);
        out.int(self.energy);
        out.int(self.co2eq);
        if self.back {
            out.text(&format!("{BACK}{}", self.kind));
        } else {
            self.kind.encode(out);
        }
        out.text(self.label);
        out.optional(self.meter);
        out.optional(self.contract);
        out.optional(self.value.as_ref());
    }

    fn write_preimage(&self, out: &mut Encoder) {
        write_domain("statement", 1, out);
        self.encode(out);
    }
}

/// A metered statement's borrowed fields, for hashing long journals without building each statement.
#[derive(Clone, Copy, Debug)]
pub struct Metered<'a> {
    /// The statement's position in the log.
    pub id: StatementId,
    /// The delivering asset.
    pub from: &'a AssetId,
    /// The receiving asset.
    pub to: &'a AssetId,
    /// The epoch to which the statement belongs.
    pub epoch: Epoch,
    /// The energy, in watt-hours.
    pub energy: i64,
    /// The CO2, in grams.
    pub co2eq: i64,
    /// The meter's side of the statement.
    pub meter: MeterSide,
    /// The label given by the meter operator.
    pub label: &'a Label,
}

impl Metered<'_> {
    /// Builds the full statement. Out-of-range amounts, which no ledger books, become zero.
    pub fn statement(&self) -> Statement {
        Statement {
            id: self.id,
            from: self.from.clone(),
            to: self.to.clone(),
            epoch: self.epoch,
            energy: Wh::new(self.energy).unwrap_or_default(),
            co2eq: GramsCo2::new(self.co2eq).unwrap_or_default(),
            kind: Kind::Metered {
                meter: self.meter,
                label: self.label.clone(),
            },
            back: false,
        }
    }

    /// The digest, equal to [`Statement::digest`] of the full statement.
    pub fn digest(&self) -> Digest {
        digest_one(|out| self.write_preimage(out))
    }

    /// Writes the bytes that [`Metered::digest`] hashes.
    pub fn write_preimage(&self, out: &mut Encoder) {
        let parts = StatementFields {
            id: self.id,
            from: self.from,
            to: self.to,
            epoch: self.epoch,
            energy: self.energy,
            co2eq: self.co2eq,
            back: false,
            kind: KindName::Metered,
            label: self.label.as_str(),
            meter: Some(match self.meter {
                MeterSide::From => self.from,
                MeterSide::To => self.to,
            }),
            contract: None,
            value: None,
        };
        parts.write_preimage(out);
    }
}

impl Canonical for Statement {
    fn encode(&self, out: &mut Encoder) {
        self.parts().encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        const INVALID: DecodeError = DecodeError::Invalid { what: "statement" };
        let id = StatementId::decode(from)?;
        let source = AssetId::decode(from)?;
        let target = AssetId::decode(from)?;
        let epoch = Epoch::decode(from)?;
        let energy = Wh::decode(from)?;
        let co2eq = GramsCo2::decode(from)?;
        let word = from.text()?;
        let (back, word) = word.strip_prefix(BACK).map_or((false, word), |kind| (true, kind));
        let kind = KindName::parse(word).ok_or(INVALID)?;
        let label = from.text()?;
        let meter = Option::<AssetId>::decode(from)?;
        let contract = Option::<ContractId>::decode(from)?;
        let value = Option::<MicroCurrency>::decode(from)?;
        let side = |asset: AssetId| match asset {
            from if from == source => Ok(MeterSide::From),
            to if to == target => Ok(MeterSide::To),
            _ => Err(INVALID),
        };
        let kind = match (kind, label, meter, contract, value) {
            (KindName::Metered, label, Some(meter), None, None) => Kind::Metered {
                meter: side(meter)?,
                label: Label::try_from(label).map_err(|_| INVALID)?,
            },
            (KindName::Residual, LABEL_RESIDUAL, None, None, None) if !back => Kind::Residual,
            (KindName::Residual, LABEL_RESIDUAL | LABEL_NET, Some(by), None, None) => Kind::Closing {
                by: side(by)?,
                net: label == LABEL_NET,
            },
            (KindName::Contract, LABEL_CONTRACT, None, Some(contract), Some(value)) => {
                Kind::Contract { contract, value }
            }
            (KindName::Counter, LABEL_CONTRACT, None, Some(contract), Some(MicroCurrency::ZERO)) => {
                Kind::Counter { contract }
            }
            (KindName::Market, LABEL_MARKET, Some(member), None, None) => Kind::Market {
                member: side(member)?,
            },
            _ => return Err(INVALID),
        };
        if energy.get() < 0 || source == target {
            return Err(INVALID);
        }
        Ok(Statement {
            id,
            from: source,
            to: target,
            epoch,
            energy,
            co2eq,
            kind,
            back,
        })
    }
}
