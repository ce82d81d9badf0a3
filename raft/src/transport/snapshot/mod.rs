//! The snapshot lane: a begin frame, the attachments that the receiver lacks, the body in chunks, and an end
//! frame. Each frame is acknowledged before the next is sent, so only one chunk is in memory and each has its
//! own timeout.
//!
//! Attachments precede the body and are staged one by one, so a retry after an interrupted transfer resumes
//! with the file that was in progress.

pub(super) mod install;
mod resume;

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use crc32c::{crc32c, crc32c_append};

use super::attachment::Source;
use super::dial::dial;
use super::frame::Frames;
use super::transfer::{BEGIN, CHUNK, END, LIST, answer, ask};
use super::{Context, attachment, within};
use crate::attachments::{Attachment, AttachmentGuard, Attachments, Requester};
use crate::checkpoint::{Outgoing, Position};
use crate::codec::{self, Reader};
use crate::snapshot::{Draft, SnapshotFile, SnapshotStore};
use crate::transport::handshake::hello::Lane;
use crate::types::{SnapshotMeta, Vote};

/// The lowest expected speed of verifying and installing a snapshot, in bytes per millisecond.
const INSTALLED_BYTES_PER_MS: u64 = 2 << 10;

/// The maximum number of attachments listed per frame. It is small in tests, so that several frames are
/// needed.
const MAX_LISTED: usize = if cfg!(test) { 2 } else { 512 };

/// Sends a snapshot with its attachments, and returns the receiver's vote after it has installed it (or
/// refused it for a higher one).
///
/// # Errors
/// The transfer failed, possibly because of a disk error on either side.
pub(super) async fn send(
    context: &Context,
    target: u64,
    addr: &str,
    vote: Vote,
    meta: SnapshotMeta,
    file: SnapshotFile,
) -> io::Result<Vote> {
    let frames = dial(context, target, addr, Lane::Snapshot).await?;
    send_on(context, frames, vote, meta, file).await
}

/// The changed snapshot that a simulated dishonest node sends instead of `file`.
async fn forge(context: &Context, meta: &SnapshotMeta, file: &SnapshotFile) -> io::Result<Option<Outgoing>> {
    let Some(forger) = &context.forger else {
        return Ok(None);
    };
    let Some(position) = Position::of(meta) else {
        return Ok(None);
    };

    let mut outgoing = Outgoing {
        position: position.digest(),
        body: file
            .load()
            .await
            .inspect_err(|error| context.faults.disk(error))?,
        attachments: file.attachments.to_vec(),
        contents: BTreeMap::new(),
    };
    forger.snapshot(&mut outgoing).await?;
    Ok(Some(outgoing))
}

/// Like [`send`], on a connection that is already open.
async fn send_on(
    context: &Context,
    mut frames: Frames,
    vote: Vote,
    meta: SnapshotMeta,
    mut file: SnapshotFile,
) -> io::Result<Vote> {
    let deadline = context.config.timing.snapshot_chunk;
    let index = meta.last_log_id.map_or(0, |last| last.index());
    if context
        .verifier
        .as_ref()
        .is_some_and(|verifier| !verifier.may_send(index))
    {
        return Err(io::Error::other("the newest snapshot is not certified"));
    }

    let mut forged = forge(context, &meta, &file).await?;
    if let Some(forged) = &forged {
        file.body_bytes = forged.body.len() as u64;
        file.body_crc = crc32c(&forged.body);
        file.attachments = forged.attachments.clone().into();
    }

    ask(
        &mut frames,
        deadline,
        [encode_begin(&vote, &meta, &file), Bytes::new()],
    )
    .await?;
    send_attachments(context, &mut frames, &file, forged.as_mut()).await?;
    send_body(context, &mut frames, &file, forged.as_mut()).await?;

    // The receiver verifies the body and the files and restores the state before it responds.
    let bytes = file.body_bytes + file.attachments.iter().map(|one| one.bytes).sum::<u64>();
    let install_deadline = deadline + Duration::from_millis(bytes / INSTALLED_BYTES_PER_MS);
    let answer = ask(
        &mut frames,
        install_deadline,
        [Bytes::from_static(&[END]), Bytes::new()],
    )
    .await?;
    Reader::new(answer).vote().map_err(io::Error::other)
}

fn encode_begin(vote: &Vote, meta: &SnapshotMeta, file: &SnapshotFile) -> Bytes {
    let mut begin = BytesMut::new();
    begin.put_u8(BEGIN);
    codec::put_vote(&mut begin, vote);
    begin.put_u64(file.body_bytes);
    begin.put_u32(file.body_crc);
    begin.put_slice(&codec::encode_postcard(meta));
    begin.freeze()
}

/// Lists the snapshot's attachments, and sends those that the receiver lacks.
async fn send_attachments(
    context: &Context,
    frames: &mut Frames,
    file: &SnapshotFile,
    mut forged: Option<&mut Outgoing>,
) -> io::Result<()> {
    let deadline = context.config.timing.snapshot_chunk;
    for listed in file.attachments.chunks(MAX_LISTED) {
        let list = codec::encode_postcard(&listed);
        let lacking = ask(frames, deadline, [Bytes::from_static(&[LIST]), list]).await?;
        let lacking: Vec<u32> = postcard::from_bytes(&lacking).map_err(io::Error::other)?;

        for index in lacking {
            let wanted = usize::try_from(index).ok().and_then(|index| listed.get(index));
            let wanted = wanted
                .ok_or_else(|| io::Error::other("the peer requested an attachment that was not listed"))?;

            let source = match forged.as_mut().and_then(|forged| forged.contents.remove(wanted)) {
                Some(content) => Source::Memory(content),
                None => open_attachment(context, wanted, file).await?,
            };
            attachment::send(context, frames, index, source).await?;
        }
    }
    Ok(())
}

/// Opens an attachment of the snapshot `file` for sending, and reports it if it is missing.
async fn open_attachment(context: &Context, wanted: &Attachment, file: &SnapshotFile) -> io::Result<Source> {
    match context.attachments.send(wanted, Requester::Snapshot).await {
        Ok(sending) => Ok(Source::Disk(Box::new(sending))),
        Err(error) => {
            if error.kind() == io::ErrorKind::NotFound {
                context.attachments.not_found(wanted, &file.path).await?;
            }
            Err(error)
        }
    }
}

/// Sends the state machine's data in chunks, and checks it against its checksum on the way.
async fn send_body(
    context: &Context,
    frames: &mut Frames,
    file: &SnapshotFile,
    mut forged: Option<&mut Outgoing>,
) -> io::Result<()> {
    let deadline = context.config.timing.snapshot_chunk;
    let mut offset = 0;
    let mut crc = 0;

    while offset < file.body_bytes {
        let len = context.config.snapshots.chunk_bytes.max(1);
        let chunk = match &mut forged {
            Some(Outgoing { body, .. }) => body.split_to(len.min(body.len())),
            None => file.read(offset, len).await?,
        };
        if chunk.is_empty() {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("{} is too short", file.path),
            ));
        }

        offset += chunk.len() as u64;
        crc = crc32c_append(crc, &chunk);
        if offset >= file.body_bytes && crc != file.body_crc {
            // The local file is corrupt, so stop this node. The last chunk is withheld, so the peer never
            // installs the snapshot.
            let corrupt = io::Error::new(
                io::ErrorKind::InvalidData,
                format!("{}: the snapshot is corrupt", file.path),
            );
            context.faults.disk(&corrupt);
            return Err(corrupt);
        }

        ask(frames, deadline, [Bytes::from_static(&[CHUNK]), chunk]).await?;
    }
    Ok(())
}

/// The first frame of a transfer.
pub(super) struct Begin {
    pub(super) vote: Vote,
    pub(super) meta: SnapshotMeta,
    body_bytes: u64,
    body_crc: u32,
}

/// The receiver's timeout for one frame. The sender reads a chunk between two frames.
fn frame_deadline(context: &Context) -> Duration {
    2 * context.config.timing.snapshot_chunk
}

async fn receive_begin(context: &Context, frames: &mut Frames) -> io::Result<Begin> {
    let frame = within(
        frame_deadline(context),
        "waiting for the start of a snapshot",
        frames.next(),
    )
    .await?;
    read_begin(frame).map_err(io::Error::other)
}

/// Receives a snapshot's files and body under temporary names. The caller responds to the end frame.
async fn receive_content(
    context: &Context,
    frames: &mut Frames,
    store: &SnapshotStore,
    begin: &Begin,
) -> io::Result<(Draft, Vec<AttachmentGuard>)> {
    let deadline = frame_deadline(context);
    let ReceivedAttachments {
        all,
        held,
        next_frame,
    } = receive_attachments(frames, &store.attachments, deadline).await?;

    let announced = (begin.body_bytes, begin.body_crc);
    let draft = store.begin(begin.meta.clone(), all.into(), Some(announced)).await;
    let mut draft = draft.inspect_err(|error| context.faults.disk(error))?;

    if let Err(error) = receive_chunks(context, frames, &mut draft, next_frame, deadline).await {
        store.discard(&draft.path).await;
        return Err(error);
    }
    Ok((draft, held))
}

/// The result of the first part of a transfer.
struct ReceivedAttachments {
    /// All of the snapshot's attachments, including those that this node already had.
    all: Vec<Attachment>,
    /// Keeps their files from being removed while no snapshot refers to them.
    held: Vec<AttachmentGuard>,
    /// The first frame after the attachments, which has no response yet.
    next_frame: Bytes,
}

/// Responds to the begin frame and receives the snapshot's missing attachments.
async fn receive_attachments(
    frames: &mut Frames,
    attachments: &Attachments,
    deadline: Duration,
) -> io::Result<ReceivedAttachments> {
    let mut all = Vec::new();
    let mut held = Vec::new();

    // The content of the response that the sender is waiting for. It is empty, except after a list.
    let mut response = Bytes::new();
    loop {
        answer(frames, response).await?;
        let frame = within(deadline, "waiting for a list of attachments", frames.next()).await?;
        if frame.first() != Some(&LIST) {
            return Ok(ReceivedAttachments {
                all,
                held,
                next_frame: frame,
            });
        }

        let listed: Vec<Attachment> = postcard::from_bytes(&frame[1..]).map_err(io::Error::other)?;
        let mut lacking = Vec::new();
        for (index, one) in (0u32..).zip(&listed) {
            match attachments.keep(one).await? {
                Some(hold) => held.push(hold),
                None => lacking.push(index),
            }
        }

        // The first response below answers the list. Each later one answers the end of the previous file,
        // once that is staged.
        response = codec::encode_postcard(&lacking);
        for index in lacking {
            answer(frames, std::mem::take(&mut response)).await?;
            let draft = attachment::receive(frames, attachments, &listed, index, deadline).await?;
            held.push(draft.stage().await?);
        }
        all.extend(listed);
    }
}

/// Receives the body, starting with `frame`.
async fn receive_chunks(
    context: &Context,
    frames: &mut Frames,
    draft: &mut Draft,
    mut frame: Bytes,
    deadline: Duration,
) -> io::Result<()> {
    loop {
        match frame.first() {
            Some(&CHUNK) => {
                let chunk = frame.slice(1..);
                draft.expects(&chunk)?;
                let written = draft.write(chunk).await;
                written.inspect_err(|error| context.faults.disk(error))?;
            }
            Some(&END) => return draft.check(),
            _ => {
                return Err(io::Error::other(
                    "invalid frame: expected a snapshot chunk or its end",
                ));
            }
        }

        answer(frames, Bytes::new()).await?;
        frame = within(deadline, "transferring a snapshot chunk", frames.next()).await?;
    }
}

pub(super) fn read_begin(frame: Bytes) -> Result<Begin, codec::Malformed> {
    let mut reader = Reader::new(frame);
    if reader.u8("begin")? != BEGIN {
        return Err(codec::Malformed("start of a snapshot"));
    }

    let vote = reader.vote()?;
    let body_bytes = reader.u64("body length")?;
    let body_crc = reader.u32("body crc")?;
    let meta = postcard::from_bytes(&reader.rest()).map_err(|_| codec::Malformed("snapshot meta"))?;
    Ok(Begin {
        vote,
        meta,
        body_bytes,
        body_crc,
    })
}
