//! For the simulator: replaces the archive files of a snapshot with well-formed ones that hold another
//! balance.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use ledger::Ledger;
use ledger::checkpoint::forgery;
use parking_lot::RwLock;
use raft::{AttachmentReader, Attachments, Outgoing};

use super::compact_cache::CompactCache;
use super::file;
use super::format::{self, Names};
use super::source::Source;

/// Gives every archived epoch files of its own, and changes a value in each. Names, lengths and checksums all
/// fit the new bytes.
pub(crate) async fn forge(
    ledger: Ledger,
    store: &Attachments,
    outgoing: &mut Outgoing,
) -> io::Result<Ledger> {
    let genuine: BTreeSet<String> = ledger.snapshot_files().map(|file| file.name.clone()).collect();
    outgoing.attachments.retain(|file| !genuine.contains(&file.name));
    let _held = store.hold(genuine);
    let cluster = ledger.cluster();
    let mut epochs = Vec::new();
    let archived: Vec<_> = ledger.archived_epochs().map(|(epoch, _)| epoch).collect();
    let cache = CompactCache::default();
    for epoch in archived {
        let sources = Source::all(&ledger, epoch).unwrap_or_default();
        let tables = Source::read_all(&sources, store, &cache, AttachmentReader::Guest)
            .await
            .map_err(io::Error::other)?;
        epochs.push(format::decode(epoch, ledger.bounds(), &tables)?);
    }
    epochs.iter_mut().for_each(forgery::archived_balance);
    let ledger = RwLock::new(ledger);
    let mut names = Names::meet(&epochs);
    let mut files = BTreeMap::new();
    names.learn(&ledger);
    for archived in &epochs {
        let encoded = format::encode(archived, None, cluster, &names)?;
        files.insert(
            archived.epoch(),
            encoded.iter().map(|(one, _)| file(one)).collect(),
        );
        outgoing.contents.extend(encoded);
    }
    let mut ledger = ledger.into_inner();
    forgery::archive_files(&mut ledger, files);
    outgoing
        .attachments
        .splice(..0, ledger.snapshot_files().map(super::attachment));
    Ok(ledger)
}
