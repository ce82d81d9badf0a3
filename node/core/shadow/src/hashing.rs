//! The part of sealing that can run in parallel: hashing statements, Merkle trees and seals.
//!
//! The shadow ledger computes each seal's figures in log order and collects the seals in [`Batch`]es. A batch
//! carries all that it needs, so any actor can hash it while the shadow ledger goes on. A second seal of an
//! asset within one entry builds on the first, and is hashed after all batches are back.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use ledger::base::canonical::Encoder;
use ledger::base::chunks::Chunks;
use ledger::base::epoch_map::EpochMap;
use ledger::crypto::digest::digest_each;
use ledger::crypto::merkle::{self, Forest};
use ledger::log::event::Sealed;
use ledger::model::seal::Seal;
use ledger::{AssetId, Digest, Epoch};

use crate::asset_numbers::{AssetNum, AssetNumbers};
use crate::epoch_book::{EpochBook, Hashes, OpenPart};
use crate::mismatch;
use crate::statements::Statements;

/// A batch has one statement per this many seals of the entry, which makes about a hundred batches.
const SEALS_PER_BATCHED_STATEMENT: usize = 16;
/// Hashing a seal costs about as much as this many statements.
const SEAL_WEIGHT: usize = 2;
/// Leaf hashes are cached if the epoch has at most this many statements for each seal of the entry.
const CACHED_PER_SEAL: usize = 64;
/// The number of leaf hashes in one page of the cache.
const PAGE: usize = 128;

/// A seal whose figures are computed, without `watermark`, `previous` and `root`.
pub(crate) struct Job {
    /// The seal's position in the block.
    pub(crate) place: usize,
    pub(crate) asset: AssetNum,
    pub(crate) seal: Seal,
    /// The statements that it seals.
    pub(crate) open: OpenPart,
    /// The ledger's seal.
    pub(crate) claim: Arc<Sealed>,
}

/// The result of a [`Job`].
pub struct Hashed {
    place: usize,
    epoch: Epoch,
    asset: AssetNum,
    hashes: Hashes,
}

/// Seals of one epoch, and the data to hash them.
pub struct Batch {
    /// Each job, with the hashes of the previous seal that it builds on.
    jobs: Vec<(Job, Hashes)>,
    statements: Statements,
    names: Chunks<AssetId>,
    leaves: Leaves,
}

impl Batch {
    /// Hashes the seals.
    ///
    /// # Errors
    /// The first seal that differs from the ledger's.
    pub fn hash(self) -> Result<Vec<Hashed>, String> {
        hash_jobs(self.jobs, &self.statements, &self.names, &self.leaves)
    }
}

/// Completes and hashes seals of one epoch, none of which builds on another.
fn hash_jobs(
    mut jobs: Vec<(Job, Hashes)>,
    statements: &Statements,
    names: &Chunks<AssetId>,
    leaves: &Leaves,
) -> Result<Vec<Hashed>, String> {
    let Some(epoch) = jobs.first().map(|(job, _)| job.seal.epoch) else {
        return Ok(Vec::new());
    };

    // Hash the statements together first, which is faster than one at a time.
    let needed = jobs.iter().flat_map(|(job, _)| job.open.unhashed());
    leaves.fill(needed.copied(), |number, out| {
        statements.write_preimage(*number, epoch, names, out)
    });

    let mut forest = Forest::default();
    for (job, hashes) in &mut jobs {
        let leaf_of = |number| {
            let cached = leaves.cell(number).and_then(OnceLock::get).copied();
            cached.unwrap_or_else(|| merkle::leaf(&statements.digest(number, epoch, names)))
        };
        job.open
            .add_to(&mut forest, std::mem::take(&mut hashes.frontier), leaf_of);
    }

    // Each journal's tree completes its seal, so the seals can be hashed only now.
    for ((job, hashes), (frontier, root)) in jobs.iter_mut().zip(forest.finish()) {
        job.seal.watermark = frontier.len();
        job.seal.previous = hashes.digest;
        job.seal.root = root;
        hashes.frontier = frontier;
    }
    let digests = digest_each(&jobs, |(job, _), out| job.seal.write_preimage(out));

    // `collect` would reuse the jobs' buffer, which is three times as large, and keep it until the entry
    // ends.
    let mut hashed = Vec::with_capacity(jobs.len());
    for ((job, Hashes { frontier, .. }), digest) in jobs.into_iter().zip(digests) {
        if digest != job.claim.digest {
            let what = mismatch::between(&job.seal, &*job.claim.seal);
            return Err(format!("seal of {}/{epoch}: {what}", job.seal.asset));
        }
        hashed.push(Hashed {
            place: job.place,
            epoch,
            asset: job.asset,
            hashes: Hashes { digest, frontier },
        });
    }
    Ok(hashed)
}

/// Leaf hashes by statement number, shared by all batches of an epoch: most statements are in two journals.
#[derive(Clone, Default)]
struct Leaves(Chunks<Arc<[OnceLock<Digest>; PAGE]>>);

impl Leaves {
    /// Makes room for the hashes of all statements, unless there are too few seals to gain from that.
    fn make_room(&mut self, statements: &Statements, seals: usize) {
        let count = statements.numbers().len();
        if seals <= 1 || count > seals * CACHED_PER_SEAL {
            return;
        }

        while self.0.len() * PAGE < count {
            self.0.push(Arc::new([const { OnceLock::new() }; PAGE]));
        }
    }

    /// The place for a statement's hash, if the cache has room for it.
    fn cell(&self, number: u32) -> Option<&OnceLock<Digest>> {
        let page = number as usize / PAGE;
        let place = number as usize % PAGE;
        (page < self.0.len()).then(|| &self.0.at(page)[place])
    }

    /// Hashes those of these statements that the cache has room for and doesn't hold yet.
    fn fill(&self, numbers: impl Iterator<Item = u32>, write_preimage: impl Fn(&u32, &mut Encoder)) {
        let is_missing = |number: &u32| self.cell(*number).is_some_and(|cell| cell.get().is_none());
        let mut missing: Vec<u32> = numbers.filter(is_missing).collect();
        missing.sort_unstable();
        missing.dedup();

        let hashes = merkle::leaf_hashes(&digest_each(&missing, write_preimage));
        for (cell, hash) in missing.iter().filter_map(|number| self.cell(*number)).zip(hashes) {
            // Another actor may have hashed the statement meanwhile.
            cell.get_or_init(|| hash);
        }
    }
}

/// An epoch's seals in the current entry.
#[derive(Default)]
struct EpochSeals {
    count: usize,
    /// The next batch, and its cost in statements.
    jobs: Vec<(Job, Hashes)>,
    weight: usize,
    leaves: Leaves,
}

/// The seals of an entry, until all are hashed.
pub struct PendingSeals {
    /// The number of seals that the ledger created.
    claimed: usize,
    batch_weight: usize,
    /// The number of leaves so far.
    count: usize,
    /// The leaves that are clearings, with their positions.
    clearings: Vec<(usize, Digest)>,
    epochs: BTreeMap<Epoch, EpochSeals>,
    /// The jobs that build on an earlier seal of the same entry.
    dependent_jobs: Vec<Job>,
}

impl PendingSeals {
    /// Starts an entry in which the ledger made `claimed` seals. Batches have at least about `smallest_batch`
    /// statements.
    pub(crate) fn new(claimed: usize, smallest_batch: usize) -> Self {
        PendingSeals {
            claimed,
            batch_weight: smallest_batch.max(claimed / SEALS_PER_BATCHED_STATEMENT),
            count: 0,
            clearings: Vec::new(),
            epochs: BTreeMap::new(),
            dependent_jobs: Vec::new(),
        }
    }

    /// Adds the block's next seal and returns its position.
    pub(crate) fn push(&mut self, epoch: Epoch) -> usize {
        self.epochs.entry(epoch).or_default().count += 1;
        self.count += 1;
        self.count - 1
    }

    /// Adds a clearing as the block's next leaf.
    pub(crate) fn push_clearing(&mut self, digest: Digest) {
        self.clearings.push((self.count, digest));
        self.count += 1;
    }

    /// The number of clearings among the leaves.
    pub fn clearings(&self) -> usize {
        self.clearings.len()
    }

    /// Queues a job with the hashes that it builds on, if those are known. Returns a batch if one is full.
    pub(crate) fn queue(
        &mut self,
        job: Job,
        previous: Option<Hashes>,
        statements: &Statements,
        names: &AssetNumbers,
    ) -> Option<Batch> {
        let Some(previous) = previous else {
            self.dependent_jobs.push(job);
            return None;
        };

        let seals = self.epochs.entry(job.seal.epoch).or_default();
        // Reserve room for a whole batch only while all leaves are of this epoch, since an entry may touch
        // very many epochs.
        let is_only_epoch = seals.count == self.count;
        if seals.jobs.capacity() == 0 && is_only_epoch {
            seals
                .jobs
                .reserve(self.claimed.min(self.batch_weight / SEAL_WEIGHT));
        }

        seals.weight += job.open.len() + SEAL_WEIGHT;
        seals.jobs.push((job, previous));
        if seals.weight < self.batch_weight {
            return None;
        }

        seals.weight = 0;
        seals.leaves.make_room(statements, self.claimed);
        let next = Vec::with_capacity(seals.jobs.len());
        Some(Batch {
            jobs: std::mem::replace(&mut seals.jobs, next),
            statements: statements.clone(),
            names: names.all().clone(),
            leaves: seals.leaves.clone(),
        })
    }

    /// Stores the results of all batches in the books and hashes the remaining seals. Returns the digests in
    /// the order of the block.
    pub(crate) fn finish(
        &mut self,
        batches: Vec<Vec<Hashed>>,
        books: &mut EpochMap<Box<EpochBook>>,
        names: &AssetNumbers,
    ) -> Result<Vec<Digest>, String> {
        const LOST: &str = "the shadow ledger has lost a seal that it was hashing";
        let mut digests = vec![Digest::ZERO; self.count];
        for (place, digest) in &self.clearings {
            digests[*place] = *digest;
        }

        let mut store = |book: &mut EpochBook, hashed: Hashed| {
            digests[hashed.place] = hashed.hashes.digest;
            book.sealed_part_mut(hashed.asset).ok_or(LOST)?.hashes = Some(hashed.hashes);
            Ok::<_, String>(())
        };

        for hashed in batches.into_iter().flatten() {
            store(books.get_mut(&hashed.epoch).ok_or(LOST)?, hashed)?;
        }

        // Hash the jobs that didn't fill a batch.
        for (epoch, seals) in self.epochs.iter_mut().filter(|(_, seals)| !seals.jobs.is_empty()) {
            let book = books.get_mut(epoch).ok_or(LOST)?;
            seals.leaves.make_room(&book.statements, seals.count);
            let jobs = std::mem::take(&mut seals.jobs);
            for hashed in hash_jobs(jobs, &book.statements, names.all(), &seals.leaves)? {
                store(book, hashed)?;
            }
        }

        // These come last and one at a time, because each needs the hashes of the seal before it.
        for job in self.dependent_jobs.drain(..) {
            let book = books.get_mut(&job.seal.epoch).ok_or(LOST)?;
            let previous = book
                .sealed_part_mut(job.asset)
                .and_then(|sealed_part| sealed_part.hashes.take());
            let jobs = vec![(job, previous.ok_or(LOST)?)];
            for hashed in hash_jobs(jobs, &book.statements, names.all(), &Leaves::default())? {
                store(book, hashed)?;
            }
        }
        Ok(digests)
    }

    /// The epochs in which the entry made seals, and how many.
    pub(crate) fn into_counts(self) -> impl Iterator<Item = (Epoch, usize)> {
        self.epochs.into_iter().map(|(epoch, seals)| (epoch, seals.count))
    }
}
