//! Writes a ledger to a snapshot and restores it from one.
//!
//! - Sections have no tags, so writing and reading must keep the same order. `version > BEFORE_X` means that
//!   a snapshot has the section X.
//! - A snapshot gets the oldest version that can hold the state, and that choice must not change: stored
//!   certificates sign the encoded fields, which the version selects.
//! - A snapshot may come from a peer or a damaged disk, so inconsistent content is an error and no panic.

use crate::base::canonical::{Canonical, Decoder, Encoder};
use crate::base::units::Epoch;
use crate::crypto::checksum::Checksum;
use crate::crypto::digest::Digest;
use crate::crypto::merkle::Frontier;
use crate::log::block::Block;
use crate::log::chain::Chain;
use crate::log::genesis::Genesis;
use crate::model::asset::{Asset, Assets, Handle};
use crate::model::contract::ppa::Contracts;
use crate::model::contract::{Contract, TermsHistory};
use crate::model::roster::{Roster, roster_id};
use crate::model::statement::Label;
use crate::state::access::Access;
use crate::state::archive::{Archive, Groups};
use crate::state::journal::{Book, SealRecord};
use crate::state::ledger::Ledger;
use crate::state::nonce::NonceTable;
use crate::state::rules_version::{InForce, Rules};
use crate::state::snapshot::{
    BEFORE_ACCESS, BEFORE_BUDGETS, BEFORE_COMPACT_ARCHIVE, BEFORE_GENERATIONS, BEFORE_GROUPS,
    BEFORE_READINGS, BEFORE_RECORDS, BEFORE_REPLACEMENTS, BEFORE_RULES, BEFORE_RULES_5, BEFORE_RULES_6,
    BEFORE_SAFEGUARDS, Bounds, Captured, OLDEST, SnapshotError, VERSION, decode_stored, inconsistent,
    restore_clearings, restore_seals,
};
use crate::state::stored::Tag;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// Receives each book of a snapshot of version 11 or later, with the bytes from which it was decoded.
type BookVisitor<'a> = &'a mut dyn FnMut(Epoch, &Arc<Book>, &[u8]);

/// Whether restoring a snapshot verifies its checksum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChecksumCheck {
    Verify,
    Skip,
}

impl Ledger {
    /// Encodes the whole state as a snapshot.
    pub fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.capture().encode(&mut |piece| bytes.extend(piece));
        bytes
    }

    /// Captures the current state for later encoding. Assets, contracts and books are shared, not copied.
    pub fn capture(&self) -> Captured {
        let version = self.snapshot_version();

        let mut out = Encoder::new();
        out.byte(version);
        self.genesis.encode(&mut out);
        self.applied.encode(&mut out);
        self.now.encode(&mut out);
        self.state.encode(&mut out);
        if version > BEFORE_REPLACEMENTS {
            self.contracts.later_versions().encode(&mut out);
        }

        let mut behind = Encoder::new();
        let local = self.encode_tail(version, &mut behind);

        Captured {
            out,
            assets: self.assets.capture(),
            contracts: self.contracts.records().clone(),
            rosters: self
                .rosters
                .values()
                .map(|roster| Arc::clone(&roster.meters))
                .collect(),
            books: (*self.epochs).clone(),
            has_clearings: version > BEFORE_BUDGETS,
            nonces: self.nonces.capture(),
            behind: behind.into_bytes(),
            local,
        }
    }

    /// The oldest format version that can hold the state. The newest feature in use decides.
    fn snapshot_version(&self) -> u8 {
        if self.has_rules_6() {
            VERSION
        } else if self.compact_since.is_some() {
            BEFORE_RULES_6
        } else if self.replacements.in_use {
            BEFORE_COMPACT_ARCHIVE
        } else if self.in_force.rules >= Rules::Five {
            BEFORE_REPLACEMENTS
        } else if self.has_limits() {
            BEFORE_RULES_5
        } else if !self.records.is_empty() {
            BEFORE_BUDGETS
        } else if *self.safeguards != Default::default() {
            BEFORE_RECORDS
        } else if self.access.joint || *self.access != first_rights(self.genesis.as_ref()) {
            BEFORE_SAFEGUARDS
        } else if !self.archive.groups.written.is_empty() {
            BEFORE_ACCESS
        } else if !self.generations.recoveries.is_empty() {
            BEFORE_GROUPS
        } else if self.in_force.is_unversioned() {
            BEFORE_RULES
        } else if self.readings.is_empty() {
            BEFORE_READINGS
        } else {
            BEFORE_GENERATIONS
        }
    }

    /// Encodes the sections that follow the nonce table. Returns the ranges of bytes that depend on what this
    /// node has evicted.
    fn encode_tail(&self, version: u8, out: &mut Encoder) -> Vec<Range<usize>> {
        self.membership.encode(out);
        let mut local = self.chain.encode_blocks(out);
        self.chain.certified.encode(out);
        local.push(out.range_of(|out| self.archive.encode(version, out)));

        if version > BEFORE_RULES {
            self.in_force.encode(out);
            self.assets.dated().encode(out);
            let histories = (0u32..).zip(self.contracts.records().iter());
            let histories =
                histories.filter_map(|(number, record)| Some((number, record.history.as_deref()?.clone())));
            histories.collect::<BTreeMap<_, _>>().encode(out);
        }
        if self.in_force.rules >= Rules::Three {
            self.seal_progress.complete.encode(out);
        }

        if version > BEFORE_READINGS {
            self.readings.encode(out);
        }
        if version > BEFORE_GENERATIONS {
            self.generations.encode(out);
        }
        if version > BEFORE_GROUPS {
            local.push(out.range_of(|out| self.archive.groups.encode(version, out)));
        }
        if version > BEFORE_ACCESS {
            self.access.encode(out);
        }
        if version > BEFORE_SAFEGUARDS {
            self.safeguards.encode(out);
        }
        if version > BEFORE_RECORDS {
            self.records.encode(out);
        }

        if version > BEFORE_BUDGETS {
            let archived = self.archive.epochs.iter();
            local.push(out.range_of(|out| archived.for_each(|(.., digest)| digest.encode(out))));
            self.budgets.encode(out);
            self.markets.encode(out);
        }
        if version > BEFORE_RULES_5 {
            self.markets.suspended.encode(out);
            self.first_values.encode(out);
            self.marked.encode(out);
        }
        if version > BEFORE_REPLACEMENTS {
            self.replacements.signatures.encode(out);
        }
        if version > BEFORE_COMPACT_ARCHIVE {
            self.replacements.in_use.encode(out);
        }

        if version > BEFORE_RULES_6 {
            self.compact_since.encode(out);
            self.salts.encode(out);
            self.ppas_before_rules_6.encode(out);
            self.encode_caps(out);
        } else if let Some(index) = self.compact_since {
            index.encode(out);
        }
        local
    }

    /// Restores a ledger from a snapshot.
    ///
    /// # Errors
    /// [`SnapshotError`] unless the bytes come from [`Ledger::snapshot`] in a supported format version. Never
    /// panics.
    pub fn restore(bytes: &[u8]) -> Result<Ledger, SnapshotError> {
        Ledger::restore_with(bytes, ChecksumCheck::Verify, &mut |_, _, _| {})
    }

    /// Restores a ledger, and shows each of its books to `visit`.
    pub(crate) fn restore_with(
        bytes: &[u8],
        check: ChecksumCheck,
        visit: BookVisitor<'_>,
    ) -> Result<Ledger, SnapshotError> {
        match bytes.first() {
            Some(OLDEST..=VERSION) => {}
            Some(&found) => return Err(SnapshotError::Version { found }),
            None => return Err(SnapshotError::Checksum),
        }

        let content =
            Checksum::strip(bytes, check == ChecksumCheck::Verify).ok_or(SnapshotError::Checksum)?;
        let mut from = Decoder::new(content);
        let version = from.byte()?;
        let ledger = decode(version, &mut from, visit)?;
        from.finish()?;
        Ok(ledger)
    }
}

fn decode(version: u8, from: &mut Decoder<'_>, visit: BookVisitor<'_>) -> Result<Ledger, SnapshotError> {
    let mut ledger = Ledger::new();
    ledger.genesis = Option::<Genesis>::decode(from)?;
    ledger.cluster = ledger.genesis.as_ref().map_or(Digest::ZERO, Genesis::cluster);
    ledger.applied = Canonical::decode(from)?;
    ledger.now = Canonical::decode(from)?;
    ledger.state = Canonical::decode(from)?;

    let later_versions = if version > BEFORE_REPLACEMENTS {
        Canonical::decode(from)?
    } else {
        BTreeMap::new()
    };
    decode_assets(&mut ledger.assets, from)?;
    decode_contracts(&mut ledger, later_versions, from)?;

    // The oldest version has one list of labels for all books.
    let old_labels = if version == OLDEST {
        Some(Vec::<Label>::decode(from)?)
    } else {
        None
    };
    for _ in 0..from.count()? {
        let meters = Arc::<[crate::AssetId]>::decode(from)?;
        ledger.rosters.insert(roster_id(&meters), Roster::new(meters));
    }

    decode_books(&mut ledger, version, old_labels.as_deref(), from, visit)?;
    ledger.nonces = NonceTable::decode(from)?;
    decode_tail(&mut ledger, version, from)?;

    if ledger.epochs.keys().any(|epoch| ledger.archive.contains(*epoch)) {
        return Err(inconsistent("archived epochs"));
    }
    ledger.index_supplements();
    Ok(ledger)
}

/// Reads the books of the epochs in memory. They refer to the assets and contracts, which must have been
/// read.
fn decode_books(
    ledger: &mut Ledger,
    version: u8,
    old_labels: Option<&[Label]>,
    from: &mut Decoder<'_>,
    visit: BookVisitor<'_>,
) -> Result<(), SnapshotError> {
    let bounds = ledger.bounds();
    let mut last = None;
    for _ in 0..from.count()? {
        let epoch = Epoch::decode(from)?;
        if last.replace(epoch).is_some_and(|last| last >= epoch) {
            return Err(inconsistent("order of epochs"));
        }

        let bytes = from.unread();
        let mut book = Arc::new(decode_book(ledger, bounds, epoch, old_labels, from)?);
        if version > BEFORE_BUDGETS {
            restore_clearings(Arc::make_mut(&mut book), epoch, from)?;
            visit(epoch, &book, &bytes[..bytes.len() - from.remaining()]);
        }
        *ledger.epochs.entry(epoch) = book;
    }

    ledger.epochs.update_indexes();
    Ok(())
}

/// Reads what [`Ledger::encode_tail`] wrote.
fn decode_tail(ledger: &mut Ledger, version: u8, from: &mut Decoder<'_>) -> Result<(), SnapshotError> {
    let bounds = ledger.bounds();
    ledger.membership = Canonical::decode(from)?;
    let blocks: BTreeMap<u64, Arc<Block>> = Canonical::decode(from)?;
    ledger.chain = Chain::restore(blocks, Canonical::decode(from)?).ok_or(inconsistent("blocks"))?;
    *ledger.archive = Archive::decode(version, from)?;

    if version > BEFORE_RULES {
        ledger.in_force = Canonical::decode(from)?;
        if !ledger.assets.restore_dated(Canonical::decode(from)?) {
            return Err(inconsistent("upstreams by epoch"));
        }
        for (number, history) in BTreeMap::<u32, TermsHistory>::decode(from)? {
            if number >= bounds.contracts {
                return Err(inconsistent("contracts by epoch"));
            }
            ledger.contracts.get_mut(number).history = Some(Box::new(history));
        }
    } else {
        ledger.in_force = InForce::unversioned();
    }

    if ledger.in_force.rules >= Rules::Three {
        ledger.seal_progress.complete = Canonical::decode(from)?;
    }
    ledger.seal_progress.restored_at(ledger.applied.unwrap_or(0));

    if version > BEFORE_READINGS {
        *ledger.readings = Canonical::decode(from)?;
        if ledger.readings.keys().any(|meter| *meter >= bounds.assets) {
            return Err(inconsistent("readings"));
        }
    }
    if version > BEFORE_GENERATIONS {
        ledger.generations = Canonical::decode(from)?;
    }
    if version > BEFORE_GROUPS {
        ledger.archive.groups = Groups::decode(version, from)?;
        for epoch in &ledger.archive.groups.released {
            ledger.epochs.mark_planned(*epoch);
        }
    }

    *ledger.access = if version > BEFORE_ACCESS {
        Access::decode(from)?
    } else {
        first_rights(ledger.genesis.as_ref())
    };
    if version > BEFORE_SAFEGUARDS {
        *ledger.safeguards = Canonical::decode(from)?;
        if ledger
            .safeguards
            .directions
            .keys()
            .any(|meter| *meter >= bounds.assets)
        {
            return Err(inconsistent("directions"));
        }
    }
    if version > BEFORE_RECORDS {
        *ledger.records = Canonical::decode(from)?;
    }

    if version > BEFORE_BUDGETS {
        for digest in ledger.archive.epochs.own_values_mut() {
            *digest = Canonical::decode(from)?;
        }
        *ledger.budgets = Canonical::decode(from)?;
        *ledger.markets = Canonical::decode(from)?;
    }
    if version > BEFORE_RULES_5 {
        ledger.markets.suspended = Canonical::decode(from)?;
        ledger.first_values = Canonical::decode(from)?;
        if !ledger.markets.all.is_empty() {
            // Bills with fills look up contracts by their sides.
            ledger.contract_sides.update(&ledger.contracts);
        }
        *ledger.marked = Canonical::decode(from)?;
        if ledger.marked.keys().any(|(meter, _)| *meter >= bounds.assets) {
            return Err(inconsistent("marked epochs"));
        }
    }

    if version > BEFORE_REPLACEMENTS {
        ledger.replacements.in_use = true;
        ledger.replacements.signatures = Canonical::decode(from)?;
    }
    if version > BEFORE_COMPACT_ARCHIVE {
        ledger.replacements.in_use = Canonical::decode(from)?;
    }

    if version > BEFORE_RULES_6 {
        ledger.compact_since = Canonical::decode(from)?;
        ledger.salts = Canonical::decode(from)?;
        ledger.ppas_before_rules_6 = Canonical::decode(from)?;
        ledger.decode_caps(from)?;
    } else if version > BEFORE_COMPACT_ARCHIVE {
        ledger.compact_since = Some(Canonical::decode(from)?);
    }
    Ok(())
}

/// The rights that the genesis gives, before any action has changed them.
fn first_rights(genesis: Option<&Genesis>) -> Access {
    genesis.map(Access::of).unwrap_or_default()
}

fn decode_assets(assets: &mut Assets, from: &mut Decoder<'_>) -> Result<(), SnapshotError> {
    let mut list = Vec::new();
    for place in 0..from.count()? {
        let asset = Asset::decode(from)?;
        let booked = Option::<u64>::decode(from)?;
        if (asset.id == *crate::ROOT) != (place == 0) || !assets.restore(asset.clone()) {
            return Err(inconsistent("assets"));
        }
        if let (Some(index), Some(handle)) = (booked, assets.handle(asset.id.as_str())) {
            assets.booked(handle, index);
        }
        list.push(asset);
    }

    // A rule may name a later asset, so linking waits until all exist.
    for asset in list {
        let number = |id: &crate::AssetId| assets.handle(id.as_str()).ok_or(inconsistent("rules"));
        let handle = number(&asset.id)?;
        let from = asset.rule.from.as_ref().map(number).transpose()?;
        let to = asset.rule.to.as_ref().map(number).transpose()?;
        assets.link(handle, from, to);
    }
    Ok(())
}

/// Reads the contracts. `later_versions` maps the number of each later version to that of its PPA.
fn decode_contracts(
    ledger: &mut Ledger,
    mut later_versions: BTreeMap<u32, u32>,
    from: &mut Decoder<'_>,
) -> Result<(), SnapshotError> {
    let mut contracts = Contracts::default();
    for number in (0u32..).take(from.count()?) {
        let contract = Contract::decode(from)?;
        let booked = Canonical::decode(from)?;

        let owner = ledger
            .assets
            .handle(contract.terms.asset.as_str())
            .ok_or(inconsistent("contracts"))?;
        let partner = ledger
            .assets
            .handle(contract.terms.partner.as_str())
            .ok_or(inconsistent("contracts"))?;
        let is_repeated = contracts.number(contract.terms.id.as_str()).is_some();
        if is_repeated {
            return Err(inconsistent("contracts"));
        }

        match later_versions.remove(&number) {
            None => {
                contracts.push(contract, [owner, partner]);
                ledger.assets.get_mut(owner).contracts.push(number);
            }
            Some(ppa) if ppa < number && contracts.ppa_of(ppa) == ppa => {
                contracts.push_version(ppa, contract);
            }
            Some(_) => return Err(inconsistent("versions of contracts")),
        }
        contracts.get_mut(number).booked = booked;
    }

    if !later_versions.is_empty() {
        return Err(inconsistent("versions of contracts"));
    }
    ledger.contracts = contracts;
    Ok(())
}

/// Reads one epoch's labels, statements, seals and approvals.
fn decode_book(
    ledger: &Ledger,
    bounds: Bounds,
    epoch: Epoch,
    old_labels: Option<&[Label]>,
    from: &mut Decoder<'_>,
) -> Result<Book, SnapshotError> {
    let mut book = Book::default();
    if old_labels.is_none() {
        for _ in 0..from.count()? {
            book.labels.number(&Label::decode(from)?);
        }
    }

    for _ in 0..from.count()? {
        let labels = old_labels.map_or(book.labels.all().len(), <[Label]>::len);
        let mut stored = decode_stored(bounds, labels, from)?;
        if let (Tag::Metered { label, .. }, Some(old)) = (&mut stored.tag, old_labels) {
            *label = book.labels.number(&old[*label as usize]);
        }
        if book.statements.last().is_some_and(|last| last.id >= stored.id) {
            return Err(inconsistent("statements"));
        }
        book.put(stored);
    }

    for _ in 0..from.count()? {
        let handle = Handle::decode(from)?;
        let frontier = Frontier::decode(from)?;
        let seals = Vec::<SealRecord>::decode(from)?;
        let own = |record: &SealRecord| ledger.asset_numbered(handle) == Some(&record.seal.asset);
        if !seals.iter().all(own) {
            return Err(inconsistent("seals"));
        }
        restore_seals(&mut book, handle, epoch, frontier, seals)?;
    }

    book.approvals = BTreeMap::<Handle, BTreeSet<_>>::decode(from)?;
    if book.approvals.keys().any(|handle| *handle >= bounds.assets) {
        return Err(inconsistent("approvals"));
    }
    Ok(book)
}
