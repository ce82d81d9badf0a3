//! Decodes the canonical bytes of a log entry (docs/internals/rules.md, section 7), without the ledger's
//! code.
//!
//! Signed bytes are sliced from the input, never re-encoded: otherwise a decoder and an encoder with the same
//! bug would agree.

use std::collections::BTreeMap;
use std::ops::Range;

pub use super::digest::Key;
use super::digest::{Hash, digest};
use super::grant::{AccessChange, Grant, Policy, Scope};
use super::model::{DeliveryKind, Rules, Terms};
use super::orders::{MarketAction, MarketTerms, Order, Placed};
use super::versions::Replacement;

/// Identifies an envelope among those of its signer, so that retries are recognized.
pub type Nonce = [u8; 16];

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The leader's timestamp, in milliseconds.
    pub at: u64,
    /// The entry's content.
    pub body: Body,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Founds the cluster.
    Genesis(Genesis),
    /// Signed actions.
    Envelopes(Vec<Envelope>),
    /// Nodes' signatures of block headers.
    Attestations(Vec<Attestation>),
    /// Advances the ledger's time.
    Tick,
    /// Advances the ledger's time across an outage.
    Jump,
    /// Adds a block without leaves, if the newest one is uncertified and has other voters.
    EmptyBlock,
}

/// A cluster's initial configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Genesis {
    /// Its canonical bytes, whose digest is the cluster's id.
    pub bytes: Vec<u8>,
    /// The length of an epoch, in milliseconds.
    pub epoch_ms: u64,
    /// Nodes and their keys.
    pub nodes: Vec<(u64, Key)>,
    /// Keys of admins.
    pub admins: Vec<Key>,
    /// Keys of gateways.
    pub gateways: Vec<Key>,
    /// Whether this is a development cluster, in which gateways may also sign admin actions.
    pub development: bool,
    /// Whether the cluster is jointly founded.
    pub joint: bool,
    /// The initial version of the rules.
    pub rules: u64,
}

impl Genesis {
    /// Whether the cluster is jointly founded, or its salt, with which the bytes begin, says that it keeps
    /// its log.
    fn needs_version_4(&self) -> bool {
        self.joint || (self.bytes.starts_with(b"gs:rules") && self.bytes[12..].starts_with(b"gs:audit"))
    }
}

/// A signed action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The signer's public key.
    pub signer: Key,
    /// The nonce by which retries are deduplicated.
    pub nonce: Nonce,
    /// The expiry time, in milliseconds.
    pub not_after: u64,
    /// The decoded action.
    pub action: Action,
    /// The action's canonical bytes.
    pub action_bytes: Vec<u8>,
    /// Whether it uses an action, field or value that was introduced after rules 1.
    pub newer: bool,
    /// The bytes that the signature covers, except for the domain prefix and the cluster id.
    pub signed: Vec<u8>,
    /// The signature.
    pub signature: [u8; 64],
}

impl Envelope {
    /// The action's tag (docs/internals/formats.md, "Actions").
    fn tag(&self) -> u8 {
        self.action_bytes[0]
    }

    /// The lowest version of an entry that can carry it.
    fn entry_version(&self) -> u8 {
        match self.tag() {
            47.. => 9,
            46 => 8,
            44..=45 => 7,
            39..=43 => 6,
            34..=38 => 5,
            25..=33 => 4,
            23..=24 => 3,
            _ if self.newer => 2,
            _ => 1,
        }
    }

    /// The oldest rules under which it is admitted (docs/internals/rules.md, section 10).
    pub(super) fn required_rules(&self) -> Rules {
        let exists_under_all_rules = matches!(
            self.action,
            Action::KnowRules { .. }
                | Action::AdoptRules { .. }
                | Action::Endorse { .. }
                | Action::SealEpochs { .. }
        );
        match self.tag() {
            44..=45 => Rules::Five,
            39..=43 => Rules::Four,
            34..=38 | 46 => Rules::Three,
            _ if self.newer && !exists_under_all_rules => Rules::Two,
            _ => Rules::One,
        }
    }
}

/// A node's signature of a block header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attestation {
    /// The signing node.
    pub node: u64,
    /// The index of the block.
    pub index: u64,
    /// The digest of the header.
    pub header: [u8; 32],
    /// The signature.
    pub signature: [u8; 64],
}

/// A settlement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The meter's id.
    pub meter: String,
    /// The epoch of the value.
    pub epoch: u64,
    /// The energy, in watt-hours.
    pub consumption: i64,
    /// The meter operator's label.
    pub label: String,
    /// The CO2 equivalent, in grams.
    pub co2eq: i64,
    /// If set, the meter is also sealed in the epoch this many epochs earlier.
    pub autoseal: Option<u64>,
}

impl Settlement {
    /// The epoch that its `autoseal` seals, if that exists.
    pub(super) fn autosealed_epoch(&self) -> Option<u64> {
        self.epoch.checked_sub(self.autoseal?)
    }
}

/// Bounds on the totals older than the correction window that may be set for a meter without further consent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Allowance {
    pub(super) meter: String,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) count: u64,
    /// The sums drawn and fed in.
    pub(super) sums: [u64; 2],
}

/// An action that an envelope can carry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub enum Action {
    UpsertAsset {
        asset: String,
        kind: Option<String>,
        /// The upstreams `from` and `to`.
        rule: Option<[Option<String>; 2]>,
        metadata: BTreeMap<String, String>,
        valid_from: Option<u64>,
    },
    AddContract {
        terms: Terms,
        status: String,
        priority: i64,
    },
    ChangeContract {
        contract: String,
        change: String,
        valid_from: Option<u64>,
    },
    SetMeritOrder {
        asset: String,
        contracts: Vec<String>,
        valid_from: Option<u64>,
    },
    Settle {
        settlements: Vec<Settlement>,
    },
    /// Each total's `consumption` holds the amount drawn.
    SetTotals {
        totals: Vec<Settlement>,
        /// Each total's mark, if the action has marks: `drawn`, `fed_in` or `net`.
        flows: Option<Vec<Option<String>>>,
    },
    Seal {
        asset: String,
        epoch: u64,
    },
    Correct {
        asset: String,
        epoch: u64,
    },
    SealEpoch {
        epoch: u64,
        under: Option<String>,
    },
    SealEpochs {
        first: u64,
        last: u64,
    },
    SetAuditRule {
        asset: String,
        approvals: u64,
        auditors: Vec<Key>,
    },
    Approve {
        asset: String,
        epoch: u64,
    },
    RegisterNode {
        node: u64,
        key: Key,
        peer: Option<String>,
    },
    RevokeNode {
        node: u64,
    },
    PromoteNode {
        node: u64,
    },
    AddRoster {
        roster: Hash,
        meters: Vec<String>,
    },
    SettleRoster {
        roster: Hash,
        epoch: u64,
        label: String,
        /// Each meter's position in the roster, its energy in watt-hours, and its CO2 in grams.
        rows: Vec<(u32, i64, i64)>,
        /// Whether the rows are totals rather than added settlements.
        totals: bool,
    },
    UpdateReading {
        meter: String,
        time: Option<u64>,
        reading: i64,
        stage: bool,
    },
    KnowRules {
        node: u64,
        rules: u64,
    },
    AdoptRules {
        rules: u64,
    },
    /// An atomic batch of assets or contracts.
    Batch {
        items: Vec<Action>,
    },
    Propose {
        terms: Terms,
        priority: i64,
        notice: u64,
    },
    Confirm {
        contract: String,
        terms: Hash,
    },
    Access(AccessChange),
    Endorse {
        voters: Vec<(u64, Option<Key>)>,
        admins: Vec<Key>,
    },
    SetDirection {
        meter: String,
        fed_in: bool,
    },
    Exchange {
        meter: String,
        time: Option<u64>,
        reading: i64,
    },
    Allow(Vec<Allowance>),
    Cosign(Hash),
    Record(String, Record),
    Market(MarketAction),
    Replace(Replacement),
}

/// A document or a billing run. The oracle doesn't keep the content itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields of docs/internals/rules.md")]
pub enum Record {
    Document {
        name: String,
        version: u64,
        valid_from: u64,
        bytes: usize,
    },
    Run(Run),
}

/// A billing run, with the canonical bytes of its header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    pub(super) number: u64,
    pub(super) previous: Hash,
    pub(super) first: u64,
    pub(super) last: u64,
    /// The last log index whose statements and records it bills.
    pub(super) entry: u64,
    /// The size of its content.
    pub(super) bytes: usize,
    pub(super) header: Vec<u8>,
    pub(super) signatures: Vec<(Key, [u8; 64])>,
}

impl Action {
    /// The items of a batch, or the action itself.
    pub(super) fn items(&self) -> &[Action] {
        match self {
            Action::Batch { items } => items,
            single => std::slice::from_ref(single),
        }
    }

    pub(super) fn items_mut(&mut self) -> &mut [Action] {
        match self {
            Action::Batch { items } => items,
            single => std::slice::from_mut(single),
        }
    }
}

/// Decodes a log entry. Returns `None` if the bytes are not exactly one valid entry.
pub fn decode(bytes: &[u8]) -> Option<Entry> {
    let mut reader = Reader::new(bytes);
    let entry = reader.entry()?;
    (reader.offset == bytes.len()).then_some(entry)
}

/// Decodes the action with which these bytes begin.
pub(crate) fn decode_action(bytes: &[u8]) -> Option<Action> {
    Reader::new(bytes).action()
}

struct Reader<'a> {
    bytes: &'a [u8],
    offset: usize,
    /// Whether the action read last uses something that was introduced after rules 1.
    newer: bool,
}

impl Reader<'_> {
    fn new(bytes: &[u8]) -> Reader<'_> {
        Reader {
            bytes,
            offset: 0,
            newer: false,
        }
    }

    fn take(&mut self, n: usize) -> Option<&[u8]> {
        let taken = self.bytes.get(self.offset..self.offset.checked_add(n)?)?;
        self.offset += n;
        Some(taken)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    fn byte(&mut self) -> Option<u8> {
        Some(self.array::<1>()?[0])
    }

    fn uint(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn int(&mut self) -> Option<i64> {
        self.array().map(i64::from_be_bytes)
    }

    fn flag(&mut self) -> Option<bool> {
        match self.byte()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }

    fn name(&mut self) -> Option<String> {
        let len = u16::from_be_bytes(self.array()?);
        String::from_utf8(self.take(len.into())?.to_vec()).ok()
    }

    fn text(&mut self) -> Option<String> {
        let len = usize::try_from(u32::from_be_bytes(self.array()?)).ok()?;
        String::from_utf8(self.take(len)?.to_vec()).ok()
    }

    fn option<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.flag()? {
            read(self).map(Some)
        } else {
            Some(None)
        }
    }

    fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let count = u32::from_be_bytes(self.array()?);
        // Every element takes at least one byte, so a count above the number of remaining bytes is invalid.
        if usize::try_from(count).ok()? > self.bytes.len() - self.offset {
            return None;
        }
        (0..count).map(|_| read(self)).collect()
    }

    /// Calls `read`, and returns the range of bytes that it consumed along with its result.
    fn spanned<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<(Range<usize>, T)> {
        let start = self.offset;
        let value = read(self)?;
        Some((start..self.offset, value))
    }

    fn entry(&mut self) -> Option<Entry> {
        let version = self.byte()?;
        let at = self.uint()?;

        // The version must be exactly the lowest that supports the entry's content.
        let (body, lowest_version) = match self.byte()? {
            0 => {
                let genesis = self.genesis()?;
                let lowest = if genesis.needs_version_4() { 4 } else { 1 };
                (Body::Genesis(genesis), lowest)
            }
            1 => {
                let envelopes = self.list(Self::envelope)?;
                let lowest = envelopes.iter().map(Envelope::entry_version).max().unwrap_or(1);
                (Body::Envelopes(envelopes), lowest)
            }
            2 => (Body::Attestations(self.list(Self::attestation)?), 1),
            3 => (Body::Tick, 1),
            4 => {
                let mut genesis = self.genesis()?;
                genesis.rules = self.uint()?;
                let lowest = if genesis.needs_version_4() { 4 } else { 3 };
                (Body::Genesis(genesis), lowest)
            }
            5 => (Body::Jump, 3),
            // A checkpoint has the effect of an entry without signatures. Unlike a tick, it clears no market.
            6 => (Body::Attestations(Vec::new()), 6),
            7 => (Body::EmptyBlock, 7),
            // Switching on compact archive tables changes no result either.
            8 => (Body::Attestations(Vec::new()), 9),
            _ => return None,
        };
        (version == lowest_version).then_some(Entry { at, body })
    }

    fn genesis(&mut self) -> Option<Genesis> {
        let (span, mut genesis) = self.spanned(|reader| {
            let salt = reader.array::<32>()?;
            let _created = reader.uint()?;
            let epoch_ms = reader.uint()?;
            Some(Genesis {
                bytes: Vec::new(),
                epoch_ms,
                nodes: reader.list(|reader| Some((reader.uint()?, reader.array()?)))?,
                admins: reader.list(Self::array)?,
                gateways: reader.list(Self::array)?,
                development: reader.flag()?,
                joint: salt.starts_with(b"gs:rules") && salt[12..].starts_with(b"gs:joint"),
                rules: 1,
            })
        })?;
        genesis.bytes = self.bytes[span].to_vec();
        Some(genesis)
    }

    fn envelope(&mut self) -> Option<Envelope> {
        let start = self.offset;
        let signer = self.array()?;
        let nonce = self.array()?;
        let not_after = self.uint()?;
        self.newer = false;
        let (span, action) = self.spanned(Self::action)?;
        let signed = self.bytes[start..self.offset].to_vec();
        let action_bytes = self.bytes[span].to_vec();
        Some(Envelope {
            signer,
            nonce,
            not_after,
            action,
            action_bytes,
            newer: self.newer,
            signed,
            signature: self.array()?,
        })
    }

    fn attestation(&mut self) -> Option<Attestation> {
        Some(Attestation {
            node: self.uint()?,
            index: self.uint()?,
            header: self.array()?,
            signature: self.array()?,
        })
    }

    /// Reads the trailing `valid_from` of an action's dated variant, which has its own tag. The undated
    /// variant has none.
    fn dated(&mut self, tag: u8, undated_tag: u8) -> Option<Option<u64>> {
        if tag == undated_tag {
            Some(None)
        } else {
            self.uint().map(Some)
        }
    }

    /// Reads an action. Its tags and fields are listed in docs/internals/formats.md, "Actions".
    fn action(&mut self) -> Option<Action> {
        let tag = self.byte()?;
        // Rules 1 had the tags up to 14. New contracts and batches revise this by their content.
        self.newer = tag >= 15;
        Some(match tag {
            0 | 15 => self.upsert(|reader| reader.dated(tag, 0))?,
            1 => self.contract()?,
            23 => self.batch(|reader| reader.upsert(|reader| reader.option(Self::uint)))?,
            24 => self.batch(Self::contract)?,
            2 | 16 => Action::ChangeContract {
                contract: self.name()?,
                change: self.name()?,
                valid_from: self.dated(tag, 2)?,
            },
            3 | 17 => Action::SetMeritOrder {
                asset: self.name()?,
                contracts: self.list(Self::name)?,
                valid_from: self.dated(tag, 3)?,
            },
            4 => Action::Settle {
                settlements: self.list(Self::settlement)?,
            },
            5 => Action::Seal {
                asset: self.name()?,
                epoch: self.uint()?,
            },
            6 => Action::Correct {
                asset: self.name()?,
                epoch: self.uint()?,
            },
            7 => Action::SealEpoch {
                epoch: self.uint()?,
                under: self.option(Self::name)?,
            },
            8 => Action::SetAuditRule {
                asset: self.name()?,
                approvals: self.uint()?,
                auditors: self.list(Self::array)?,
            },
            9 => Action::Approve {
                asset: self.name()?,
                epoch: self.uint()?,
            },
            10 => Action::RegisterNode {
                node: self.uint()?,
                key: self.array()?,
                peer: self.option(Self::text)?,
            },
            11 => Action::RevokeNode { node: self.uint()? },
            12 => Action::PromoteNode { node: self.uint()? },
            13 => {
                let (span, meters) = self.spanned(|reader| reader.list(Self::name))?;
                Action::AddRoster {
                    roster: digest("roster", &self.bytes[span]),
                    meters,
                }
            }
            14 | 21 => Action::SettleRoster {
                roster: self.array()?,
                epoch: self.uint()?,
                label: self.name()?,
                rows: self.list(|reader| {
                    let position = u32::from_be_bytes(reader.array()?);
                    Some((position, reader.int()?, reader.int()?))
                })?,
                totals: tag == 21,
            },
            18 | 45 => Action::SetTotals {
                totals: self.list(Self::settlement)?,
                flows: match tag {
                    18 => None,
                    _ => Some(self.list(|reader| reader.option(Self::flow))?),
                },
            },
            19 => Action::KnowRules {
                node: self.uint()?,
                rules: self.uint()?,
            },
            20 => Action::AdoptRules { rules: self.uint()? },
            22 => Action::UpdateReading {
                meter: self.name()?,
                time: self.option(Self::uint)?,
                reading: self.int()?,
                stage: self.flag()?,
            },
            25 => {
                let terms = self.terms()?;
                self.newer = true;
                Action::Propose {
                    terms,
                    priority: self.int()?,
                    notice: self.uint()?,
                }
            }
            26 => Action::Confirm {
                contract: self.name()?,
                terms: self.array()?,
            },
            27 => Action::Access(AccessChange::Grant(self.grant()?)),
            28 => Action::Access(AccessChange::Revoke(self.grant()?)),
            29 => Action::Access(AccessChange::SetAdmins(self.list(Self::array)?)),
            30 => Action::Access(AccessChange::ReplaceKey(self.array()?, self.option(Self::array)?)),
            31 => Action::Access(AccessChange::SetPolicy(Policy {
                auto: self.flag()?,
                grace: self.uint()?,
                window: self.uint()?,
            })),
            32 => Action::Access(AccessChange::Withdraw(self.array()?)),
            33 => Action::Endorse {
                voters: self.list(|reader| Some((reader.uint()?, reader.option(Self::array)?)))?,
                admins: self.list(Self::array)?,
            },
            34 => Action::SetDirection {
                meter: self.name()?,
                fed_in: self.flag()?,
            },
            35 => Action::Exchange {
                meter: self.name()?,
                time: self.option(Self::uint)?,
                reading: self.int()?,
            },
            36 => Action::Allow(self.list(Self::allowance)?),
            37 => Action::Cosign(self.array()?),
            38 => Action::Record(self.name()?, self.record()?),
            39 => Action::Access(AccessChange::SetLimits(
                self.option(Self::array)?,
                self.flag()?,
                self.list(|reader| Some((reader.name()?, reader.uint()?)))?,
            )),
            40 => Action::Market(MarketAction::SetTerms(self.name()?, Some(self.market_terms()?))),
            41 => Action::Market(MarketAction::SetTerms(self.name()?, None)),
            42 => Action::Market(MarketAction::Admit(self.name()?, self.list(Self::name)?)),
            43 => Action::Market(MarketAction::SetOrders(self.list(Self::order_list)?)),
            44 => Action::Market(MarketAction::Suspend(self.name()?, self.list(Self::name)?)),
            46 => Action::Replace(Replacement {
                contract: self.name()?,
                new_id: self.name()?,
                price: self.int()?,
                energy: self.int()?,
                valid_from: self.option(Self::uint)?,
                drop_later: self.flag()?,
            }),
            47 => Action::SealEpochs {
                first: self.uint()?,
                last: self.uint()?,
            },
            _ => return None,
        })
    }

    fn allowance(&mut self) -> Option<Allowance> {
        let meter = self.name()?;
        let first = self.uint()?;
        let last = self.uint()?;
        let count = self.uint()?;
        // The ledger doesn't check the sums that the new values replace.
        let _replaced_sums = [self.uint()?, self.uint()?];
        let sums = [self.uint()?, self.uint()?];
        Some(Allowance {
            meter,
            first,
            last,
            count,
            sums,
        })
    }

    fn market_terms(&mut self) -> Option<MarketTerms> {
        Some(MarketTerms {
            kind: self.name()?,
            price_rule: self.name()?,
            k: self.uint()?,
            gate: self.uint()?,
            horizon: self.uint()?,
            max_energy: self.int()?.into(),
            min_price: self.int()?.into(),
            max_price: self.int()?.into(),
            imbalance_buy: self.int()?.into(),
            imbalance_sell: self.int()?.into(),
        })
    }

    fn order_list(&mut self) -> Option<Placed> {
        Some(Placed {
            market: self.name()?,
            asset: self.name()?,
            epoch: self.uint()?,
            revision: self.uint()?,
            orders: self.list(|reader| {
                Some(Order {
                    is_bid: reader.name()? == "bid",
                    energy: reader.int()?.into(),
                    price: reader.int()?.into(),
                })
            })?,
        })
    }

    fn record(&mut self) -> Option<Record> {
        let is_run = self.flag()?;
        if !is_run {
            return Some(Record::Document {
                name: self.text()?,
                version: self.uint()?,
                valid_from: self.uint()?,
                bytes: self.list(Self::byte)?.len(),
            });
        }

        let start = self.offset;
        let number = self.uint()?;
        let previous = self.array()?;
        let first = self.uint()?;
        let last = self.uint()?;
        let entry = self.uint()?;
        let _root = self.array::<32>()?;

        // The header has the content's digest in place of the content, and no signatures.
        let mut header = self.bytes[start..self.offset].to_vec();
        let content = self.list(Self::byte)?;
        header.extend(digest("record", &content));

        let signatures = self.list(|reader| Some((reader.array()?, reader.array()?)))?;
        Some(Record::Run(Run {
            number,
            previous,
            first,
            last,
            entry,
            bytes: content.len(),
            header,
            signatures,
        }))
    }

    fn grant(&mut self) -> Option<Grant> {
        Some(Grant {
            key: self.array()?,
            role: self.name()?,
            scope: match self.byte()? {
                0 => Scope::All,
                1 => Scope::Prefix(self.name()?),
                2 => Scope::Asset(self.name()?),
                _ => return None,
            },
        })
    }

    fn upsert(&mut self, valid_from: impl FnOnce(&mut Self) -> Option<Option<u64>>) -> Option<Action> {
        Some(Action::UpsertAsset {
            asset: self.name()?,
            kind: self.option(Self::text)?,
            rule: self.option(|reader| Some([reader.option(Self::name)?, reader.option(Self::name)?]))?,
            metadata: self
                .list(|reader| Some((reader.text()?, reader.text()?)))?
                .into_iter()
                .collect(),
            valid_from: valid_from(self)?,
        })
    }

    fn contract(&mut self) -> Option<Action> {
        Some(Action::AddContract {
            terms: self.terms()?,
            status: self.name()?,
            priority: self.int()?,
        })
    }

    /// A batch needs rules 2 only if one of its items does.
    fn batch(&mut self, item: impl FnMut(&mut Self) -> Option<Action>) -> Option<Action> {
        let items = self.list(item)?;
        self.newer = items.iter().any(|item| match item {
            Action::UpsertAsset { valid_from, .. } => valid_from.is_some(),
            Action::AddContract { terms, .. } => terms.is_shared(),
            _ => false,
        });
        Some(Action::Batch { items })
    }

    fn terms(&mut self) -> Option<Terms> {
        let id = self.name()?;
        let asset = self.name()?;
        let partner = self.name()?;
        let direction = self.name()?;
        let delivery = DeliveryKind::from_word(&self.name()?)?;

        // Only shared contracts have the field `share`, and they need rules 2.
        let is_shared = delivery == DeliveryKind::Shared;
        let share = if is_shared { self.option(Self::uint)? } else { None };
        self.newer = is_shared;

        Some(Terms {
            id,
            asset,
            partner,
            direction,
            delivery,
            share,
            energy: self.int()?,
            load_min: self.int()?,
            load_max: self.option(Self::int)?,
            energy_total: self.option(Self::int)?,
            valid_from: self.option(Self::uint)?,
            valid_until: self.option(Self::uint)?,
            price: self.int()?,
        })
    }

    fn flow(&mut self) -> Option<String> {
        self.name()
            .filter(|word| ["drawn", "fed_in", "net"].contains(&word.as_str()))
    }

    fn settlement(&mut self) -> Option<Settlement> {
        Some(Settlement {
            meter: self.name()?,
            epoch: self.uint()?,
            consumption: self.int()?,
            label: self.name()?,
            co2eq: self.int()?,
            autoseal: self.option(Self::uint)?,
        })
    }
}
