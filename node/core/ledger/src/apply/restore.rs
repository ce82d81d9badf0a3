//! Writes a ledger to a snapshot and restores it from one.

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
use crate::state::rules_version::Rules;
use crate::state::snapshot::{
    BEFORE_ACCESS, BEFORE_BUDGETS, BEFORE_COMPACT_ARCHIVE, BEFORE_GENERATIONS, BEFORE_GROUPS,
    BEFORE_READINGS, BEFORE_RECORDS, BEFORE_REPLACEMENTS, BEFORE_RULES, BEFORE_RULES_5, BEFORE_SAFEGUARDS,
    Bounds, Captured, OLDEST, SnapshotError, VERSION, decode_stored, inconsistent, restore_clearings,
    restore_seals,
};
use crate::state::stored::Tag;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Receives each book of a snapshot of version 11 or later, with the bytes from which it was decoded.
type BookVisitor<'a> = &'a mut dyn FnMut(Epoch, &Arc<Book>, &[u8]);

impl Ledger {
    /// Encodes the whole state as a snapshot.
    pub fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.capture().encode(&mut |piece| bytes.extend(piece));
        bytes
    }

    /// Captures the current state for later encoding. Assets, contracts and books are shared, not copied.
    pub fn capture(&self) -> Captured {
        let mut out = Encoder::new();
        let version = match (self.in_force.is_old(), self.readings.is_empty()) {
            _ if self.compact_since.is_some() => VERSION,
            _ if self.replacements.in_use => BEFORE_COMPACT_ARCHIVE,
            _ if self.in_force.rules >= Rules::Five => BEFORE_REPLACEMENTS,
            _ if self.has_limits() => BEFORE_RULES_5,
            _ if !self.records.is_empty() => BEFORE_BUDGETS,
            _ if *self.safeguards != Default::default() => BEFORE_RECORDS,
            _ if self.access.joint || *self.access != first_rights(self.genesis.as_ref()) => {
                BEFORE_SAFEGUARDS
            }
            _ if !self.archive.groups.files.is_empty() => BEFORE_ACCESS,
            _ if !self.generations.recoveries.is_empty() => BEFORE_GROUPS,
            (true, _) => BEFORE_RULES,
            (false, true) => BEFORE_READINGS,
            (false, false) => BEFORE_GENERATIONS,
        };
        out.byte(version);
        self.genesis.encode(&mut out);
        self.applied.encode(&mut out);
        self.now.encode(&mut out);
        self.state.encode(&mut out);
        if version > BEFORE_REPLACEMENTS {
            self.contracts.later_versions().encode(&mut out);
        }
        let mut behind = Encoder::new();
        self.membership.encode(&mut behind);
        let mut local = self.chain.encode_blocks(&mut behind);
        self.chain.certified.encode(&mut behind);
        local.push(behind.range_of(|out| self.archive.encode(out)));
        if version > BEFORE_RULES {
            self.in_force.encode(&mut behind);
            self.assets.dated().encode(&mut behind);
            let histories = (0u32..).zip(self.contracts.records().iter());
            let histories =
                histories.filter_map(|(number, record)| Some((number, record.history.as_deref()?.clone())));
            histories.collect::<BTreeMap<_, _>>().encode(&mut behind);
        }
        if self.in_force.rules >= Rules::Three {
            self.seal_progress.complete.encode(&mut behind);
        }
        if version > BEFORE_READINGS {
            self.readings.encode(&mut behind);
        }
        if version > BEFORE_GENERATIONS {
            self.generations.encode(&mut behind);
        }
        if version > BEFORE_GROUPS {
            local.push(behind.range_of(|out| self.archive.groups.encode(out)));
        }
        if version > BEFORE_ACCESS {
            self.access.encode(&mut behind);
        }
        if version > BEFORE_SAFEGUARDS {
            self.safeguards.encode(&mut behind);
        }
        if version > BEFORE_RECORDS {
            self.records.encode(&mut behind);
        }
        if version > BEFORE_BUDGETS {
            let archived = self.archive.epochs.values();
            local.push(behind.range_of(|out| archived.for_each(|stored| stored.digest.encode(out))));
            self.budgets.encode(&mut behind);
            self.markets.encode(&mut behind);
        }
        if version > BEFORE_RULES_5 {
            self.markets.suspended.encode(&mut behind);
            self.first_values.encode(&mut behind);
            self.marked.encode(&mut behind);
        }
        if version > BEFORE_REPLACEMENTS {
            self.replacements.signatures.encode(&mut behind);
        }
        if let Some(index) = self.compact_since {
            self.replacements.in_use.encode(&mut behind);
            index.encode(&mut behind);
        }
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

    /// Restores a ledger from a snapshot.
    ///
    /// # Errors
    /// [`SnapshotError`] unless the bytes come from [`Ledger::snapshot`] in a supported format version. Never panics.
    pub fn restore(bytes: &[u8]) -> Result<Ledger, SnapshotError> {
        Ledger::restore_with(bytes, true, &mut |_, _, _| {})
    }

    /// Restores a ledger, and verifies the checksum only if `check` is set.
    pub(crate) fn restore_with(
        bytes: &[u8],
        check: bool,
        visit: BookVisitor<'_>,
    ) -> Result<Ledger, SnapshotError> {
        match bytes.first() {
            Some(OLDEST..=VERSION) => {}
            Some(&found) => return Err(SnapshotError::Version { found }),
            None => return Err(SnapshotError::Checksum),
        }
        let content = Checksum::strip(bytes, check).ok_or(SnapshotError::Checksum)?;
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
    let later_versions = match version > BEFORE_REPLACEMENTS {
        true => Canonical::decode(from)?,
        false => BTreeMap::new(),
    };
    decode_assets(&mut ledger.assets, from)?;
    decode_contracts(&mut ledger, later_versions, from)?;
    let old_labels = (version == OLDEST)
        .then(|| Vec::<Label>::decode(from))
        .transpose()?;
    for _ in 0..from.count()? {
        let meters = Arc::<[crate::AssetId]>::decode(from)?;
        ledger.rosters.insert(roster_id(&meters), Roster::new(meters));
    }
    let bounds = ledger.bounds();
    let mut last = None;
    for _ in 0..from.count()? {
        let epoch = Epoch::decode(from)?;
        if last.replace(epoch).is_some_and(|last| last >= epoch) {
            return Err(inconsistent("order of epochs"));
        }
        let bytes = from.unread();
        let mut book = Arc::new(decode_book(&ledger, bounds, epoch, old_labels.as_deref(), from)?);
        if version > BEFORE_BUDGETS {
            restore_clearings(Arc::make_mut(&mut book), epoch, from)?;
            visit(epoch, &book, &bytes[..bytes.len() - from.remaining()]);
        }
        *ledger.epochs.entry(epoch) = book;
    }
    ledger.epochs.update_indexes();

    ledger.nonces = NonceTable::decode(from)?;
    ledger.membership = Canonical::decode(from)?;
    let blocks: BTreeMap<u64, Arc<Block>> = Canonical::decode(from)?;
    ledger.chain = Chain::restore(blocks, Canonical::decode(from)?).ok_or(inconsistent("blocks"))?;
    *ledger.archive = Archive::decode(from)?;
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
        ledger.archive.groups = Groups::decode(from)?;
        for epoch in &ledger.archive.groups.released {
            ledger.epochs.mark_planned(*epoch);
        }
    }
    *ledger.access = match version > BEFORE_ACCESS {
        true => Access::decode(from)?,
        false => first_rights(ledger.genesis.as_ref()),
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
        for stored in ledger.archive.epochs.values_mut() {
            stored.digest = Canonical::decode(from)?;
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
        ledger.compact_since = Some(Canonical::decode(from)?);
    }
    if ledger.epochs.keys().any(|epoch| ledger.archive.contains(*epoch)) {
        return Err(inconsistent("archived epochs"));
    }
    Ok(ledger)
}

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
    for asset in list {
        let number = |id: &crate::AssetId| assets.handle(id.as_str()).ok_or(inconsistent("rules"));
        let handle = number(&asset.id)?;
        let from = asset.rule.from.as_ref().map(number).transpose()?;
        let to = asset.rule.to.as_ref().map(number).transpose()?;
        assets.link(handle, from, to);
    }
    Ok(())
}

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
            .filter(|_| contracts.number(contract.terms.id.as_str()).is_none())
            .ok_or(inconsistent("contracts"))?;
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
