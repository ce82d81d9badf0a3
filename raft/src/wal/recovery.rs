//! Replays the log on opening: returns what was reported durable, or an error with file and offset.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use super::end::End;
use super::extent::{Extent, ExtentCheck, take_purged};
use super::record::{Checkpoint, Record};
use super::segment::{self, FrameLocation, Identity, Segment};
use super::{DIR, frame};
use crate::disk::Disk;
use crate::manifest;
use crate::types::LogId;

/// A segment in use, with the index that must be purged before it can be deleted.
pub(crate) struct LiveSegment {
    pub(crate) segment: Arc<Segment>,
    /// The highest entry index in the segment.
    pub(crate) last_index: Option<u64>,
}

/// The recovered content of the log.
#[derive(Default)]
pub(crate) struct Recovered {
    /// The log's identity; `None` if the disk was empty.
    pub(crate) identity: Option<Identity>,
    pub(crate) state: Checkpoint,
    /// The entries after `state.purged`, without a gap.
    pub(crate) entries: VecDeque<(LogId, FrameLocation)>,
    pub(crate) segments: VecDeque<LiveSegment>,
    pub(crate) next_segment: u64,
    pub(crate) next_seq: u64,
    pub(super) extent: Option<ExtentCheck>,
}

/// Why the log is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Recover in order to run a replica, which must know whether anything is missing.
    Run,
    /// Recover in order to read whatever data exists.
    Inspect,
}

/// Reads all segments, truncates a torn tail, and removes partly prepared files left by a crash.
///
/// # Errors
/// `InvalidData`, naming file and offset, if anything is damaged, missing, or belongs to another node or
/// cluster.
pub(crate) async fn recover(
    disk: &Arc<dyn Disk>,
    cluster: &[u8; 32],
    node: u64,
    purpose: Purpose,
) -> io::Result<Recovered> {
    disk.create_dir(DIR).await?;
    let mut ids = Vec::new();
    for name in disk.list(DIR).await? {
        match segment::id_of(&name) {
            Some(id) => ids.push(id),
            None if segment::is_spare(&name) => disk.remove(&format!("{DIR}/{name}")).await?,
            None => {}
        }
    }
    ids.sort_unstable();
    if purpose == Purpose::Run {
        manifest::open(&**disk).await?;
    }
    let purged = take_purged(&**disk, &mut ids).await?;

    let mut log = Recovered {
        next_segment: 1,
        next_seq: 1,
        ..Recovered::default()
    };
    if purpose == Purpose::Run {
        log.extent = Some(ExtentCheck::run(&**disk, &mut ids).await?);
    }
    for (nth, id) in ids.iter().enumerate() {
        let last = nth + 1 == ids.len();
        read_segment(disk, &mut log, *id, last, cluster, node).await?;
    }
    for path in purged.into_iter().map(segment::path) {
        if let Err(error) = disk.remove(&path).await {
            tracing::warn!(%path, %error, "can't remove a purged segment");
        }
    }
    Ok(log)
}

/// Describes the loss, if the intact frames end before the recorded end. The replica may be running.
pub(crate) async fn damaged_end(
    disk: &dyn Disk,
    cluster: &[u8; 32],
    node: u64,
) -> io::Result<Option<String>> {
    let Some(end) = End::read(disk).await? else {
        return Ok(None);
    };
    let len = usize::try_from(end.offset).map_err(io::Error::other)?;
    let bytes = match disk.open(&segment::path(end.segment), false).await {
        // A missing segment is left to the extent check, which knows whether it was purged or lost.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?.read_at(0, len).await?,
    };
    let Ok((identity, mut seq)) = segment::decode_head(bytes.clone(), end.segment, cluster, node) else {
        return Ok(end.shortfall(end.segment, 0));
    };
    let salt = identity.salt(end.segment);
    let mut offset = segment::HEAD_BYTES;
    while let Some((_, body)) = whole_frame(salt, &bytes, offset, seq) {
        offset += body.len() + frame::FRAME_OVERHEAD;
        seq += 1;
    }
    Ok(end.shortfall(end.segment, offset as u64))
}

async fn read_segment(
    disk: &Arc<dyn Disk>,
    log: &mut Recovered,
    id: u64,
    last: bool,
    cluster: &[u8; 32],
    node: u64,
) -> io::Result<()> {
    let path = segment::path(id);
    let file = disk.open(&path, false).await?;
    let size = usize::try_from(file.size().await?).map_err(io::Error::other)?;
    let bytes = file.read_at(0, size).await?;
    let (identity, first_seq) = segment::decode_head(
        bytes.slice(..bytes.len().min(segment::HEAD_BYTES)),
        id,
        cluster,
        node,
    )?;

    match log.identity {
        None => {
            log.identity = Some(identity);
            log.next_segment = id;
            log.next_seq = first_seq;
        }
        Some(known) if known.disk != identity.disk => {
            return Err(damage(&path, 0, "belongs to another disk of this node"));
        }
        Some(_) => {}
    }
    if id != log.next_segment {
        let missing = segment::path(log.next_segment);
        return Err(damage(
            &path,
            0,
            format_args!("the preceding segment {missing} is missing"),
        ));
    }
    if first_seq != log.next_seq {
        let seq = log.next_seq;
        return Err(damage(
            &path,
            0,
            format_args!("begins with seq {first_seq}, but {seq} was expected"),
        ));
    }

    let salt = identity.salt(id);
    let segment = Arc::new(Segment { id, salt, file });
    log.segments.push_back(LiveSegment {
        segment: Arc::clone(&segment),
        last_index: None,
    });
    log.next_segment = id + 1;

    let mut offset = segment::HEAD_BYTES;
    while let Some((head, body)) = whole_frame(salt, &bytes, offset, log.next_seq) {
        let record = Record::decode(body).map_err(|e| damage(&path, offset, e))?;
        let place = FrameLocation {
            segment: Arc::clone(&segment),
            offset: offset as u64,
            len: u32::try_from(head.frame_bytes()).map_err(io::Error::other)?,
        };
        log.replay(record, place).map_err(|e| damage(&path, offset, e))?;
        log.next_seq += 1;
        offset += usize::try_from(head.frame_bytes()).map_err(io::Error::other)?;
    }

    if offset == segment::HEAD_BYTES {
        return Err(damage(&path, offset, "no checkpoint after the header"));
    }
    let torn = check_tail(salt, &bytes, offset, log.next_seq).map_err(|e| damage(&path, offset, e))?;
    if let Some(torn) = torn.filter(|_| !last) {
        return Err(damage(
            &path,
            offset,
            format_args!("{torn}, and newer segments follow"),
        ));
    }
    if last {
        // Validate before writing anything, so that a corrupt log is left untouched.
        log.check_entries()?;
        if let Some(check) = &mut log.extent {
            let found = Extent {
                oldest: log.segments[0].segment.id,
                newest: id,
                bytes: offset as u64,
            };
            check.accept(&**disk, found).await?;
            if torn.is_some() && !check.has_loss() {
                tracing::warn!(%path, offset, "the last batch was not synced when the node stopped; truncating it");
            }
        }
        // After a failed sync, the kernel marks dirty pages as clean, so these bytes may exist only in the
        // page cache. Rewriting them makes the sync below persist them. The content is unchanged, so a crash
        // meanwhile loses nothing that was durable.
        segment.file.write_at(0, bytes.slice(..offset)).await?;
        // Cut off the torn tail, which would count as corruption once a newer segment follows.
        segment.file.truncate(offset as u64).await?;
        segment.file.sync().await?;
    }
    Ok(())
}

/// The frame at `offset`, if it is complete and has the expected sequence number.
fn whole_frame(salt: u32, bytes: &Bytes, offset: usize, seq: u64) -> Option<(frame::Head, Bytes)> {
    let rest = bytes.slice(offset..);
    let head = frame::head(salt, &rest)?;
    if head.seq != seq || head.batch > offset as u64 {
        return None;
    }
    Some((head, frame::body(&head, &rest)?))
}

/// Classifies the bytes after the last complete frame: nothing (`None`), a torn batch (a description), or
/// damage (an error).
fn check_tail(salt: u32, bytes: &Bytes, offset: usize, seq: u64) -> Result<Option<&'static str>, String> {
    let tail = &bytes[offset..];
    let Some(last) = last_nonzero(tail) else {
        return Ok(None);
    };

    // Rule 1: if a frame of a later batch follows, this offset had been synced, so the damage is corruption
    // and not a torn write.
    for at in 1..=last {
        if tail[at..].len() < frame::HEAD_BYTES {
            break;
        }
        if let Some(head) = frame::head(salt, &tail[at..])
            && head.seq >= seq
            && head.batch > offset as u64
        {
            let at = offset + at;
            return Err(format!(
                "corrupt: it was synced before the frame at {at} was written"
            ));
        }
    }

    // Rule 2: a torn write leaves a short frame or zeroed sectors. Any other damage is corruption.
    let known = match frame::head(salt, tail) {
        Some(head) => usize::try_from(head.frame_bytes()).map_err(|e| e.to_string())?,
        None => frame::HEAD_BYTES,
    };
    let explained = tail.len() < known || frame::is_lost(offset as u64, &tail[..known]);
    if explained {
        Ok(Some("a torn batch"))
    } else {
        Err("corrupt: no lost write explains it".into())
    }
}

/// The position of the last byte that isn't zero. Skips whole pages, because a segment ends in megabytes of
/// zeros.
fn last_nonzero(mut bytes: &[u8]) -> Option<usize> {
    while let Some(rest) = bytes.strip_suffix(&[0; 4096]) {
        bytes = rest;
    }
    bytes.iter().rposition(|byte| *byte != 0)
}

impl Recovered {
    fn replay(&mut self, record: Record, place: FrameLocation) -> Result<(), String> {
        match record {
            Record::Checkpoint(state) => {
                // The oldest segment's checkpoint supplies the state of the purged segments. Later ones must
                // repeat the state replayed so far, except that their commit mark may be newer.
                let oldest = self.segments.len() == 1;
                if !oldest && (self.state.vote, self.state.purged) != (state.vote, state.purged) {
                    return Err("the checkpoint contradicts the segments before it".into());
                }
                self.state = state;
            }
            Record::Vote(vote) => self.state.vote = Some(vote),
            Record::Committed(log_id) => self.state.committed = Some(log_id),
            Record::Entry(entry) => {
                let index = entry.log_id.index();
                if let Some((last, _)) = self.entries.back()
                    && last.index() + 1 != index
                {
                    return Err(format!("entry {index} follows entry {}", last.index()));
                }
                self.entries.push_back((entry.log_id, place));
                if let Some(kept) = self.segments.back_mut() {
                    kept.last_index = kept.last_index.max(Some(index));
                }
            }
            Record::Truncate(last) => {
                let keep = last.map_or(0, |last| last.index() + 1);
                while self
                    .entries
                    .back()
                    .is_some_and(|(log_id, _)| log_id.index() >= keep)
                {
                    self.entries.pop_back();
                }
            }
            Record::Purge(upto) => {
                while self
                    .entries
                    .front()
                    .is_some_and(|(log_id, _)| log_id.index() <= upto.index())
                {
                    self.entries.pop_front();
                }
                self.state.purged = Some(upto);
            }
        }
        Ok(())
    }

    /// Checks that there is no gap between the purged entries and the first recovered entry.
    fn check_entries(&mut self) -> io::Result<()> {
        let first = self.state.purged.map_or(0, |purged| purged.index() + 1);
        while self
            .entries
            .front()
            .is_some_and(|(log_id, _)| log_id.index() < first)
        {
            self.entries.pop_front();
        }
        match self.entries.front() {
            Some((found, place)) if found.index() != first => {
                let path = segment::path(place.segment.id);
                let found = found.index();
                Err(damage(
                    &path,
                    0,
                    format_args!("entries {first} to {found} are missing: older segments are gone"),
                ))
            }
            _ => Ok(()),
        }
    }
}

fn damage(path: &str, offset: usize, what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{path} at {offset}: {what}"))
}
