//! Transfers one attachment in chunks, each acknowledged before the next is sent.
//!
//! Used for the files that a snapshot's receiver lacks, and by [`fetch`], which requests a corrupt or missing
//! file on the attachment lane.

pub(super) mod repair;

use std::io;
use std::time::Duration;

use bytes::Bytes;

use super::dial::dial;
use super::frame::Frames;
use super::transfer::{CHUNK, END, FILE, answer, ask, refuse};
use super::{Context, wire, within};
use crate::attachments::{
    Attachment, AttachmentGuard, Attachments, Draft, OutgoingFile, Requester, WrongContent,
};
use crate::codec;
use crate::transport::handshake::hello::Lane;

/// Fetches a file from a peer and stores it durably, replacing any local file of that name.
///
/// # Errors
/// The transfer failed, or the peer doesn't have the file.
pub(super) async fn fetch(
    context: &Context,
    peer: u64,
    addr: &str,
    attachment: &Attachment,
) -> io::Result<AttachmentGuard> {
    let deadline = context.config.timing.snapshot_chunk;
    let mut frames = dial(context, peer, addr, Lane::Attachment).await?;
    frames.queue([codec::encode_postcard(attachment)])?;
    frames.flush().await?;

    let response = within(
        deadline,
        "waiting for the response to an attachment request",
        frames.next(),
    )
    .await?;
    wire::open(response).map_err(io::Error::other)?;

    let wanted = std::slice::from_ref(attachment);
    let received = receive(&mut frames, &context.attachments, wanted, 0, deadline).await;
    if let Err(error) = &received
        && is_forged(error)
    {
        context.refused(peer, &error.to_string());
    }

    let hold = received?.finish().await?;
    // The file is stored, so a failure to acknowledge it doesn't matter.
    let _ = answer(&mut frames, Bytes::new()).await;
    Ok(hold)
}

/// Whether a transfer failed because the peer sent a file with the wrong content.
pub(super) fn is_forged(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<WrongContent>())
}

/// Answers one [`fetch`].
///
/// # Errors
/// The transfer failed. A missing file has been reported to the peer.
pub(super) async fn serve(context: &Context, mut frames: Frames) -> io::Result<()> {
    let deadline = context.config.timing.snapshot_chunk;
    let request = within(deadline, "waiting for an attachment request", frames.next()).await?;
    let wanted: Attachment = postcard::from_bytes(&request).map_err(io::Error::other)?;

    match context.attachments.send(&wanted, Requester::Peer).await {
        Ok(sending) => {
            answer(&mut frames, Bytes::new()).await?;
            let Some(forger) = &context.forger else {
                return send(context, &mut frames, 0, Source::Disk(Box::new(sending))).await;
            };

            // A simulated dishonest node sends other content.
            let mut content = context.attachments.read_offered(&wanted).await?.to_vec();
            forger.file(&mut content);
            send(context, &mut frames, 0, Source::Memory(content.into())).await
        }
        Err(error) => refuse(frames, error).await,
    }
}

/// The content of a file that is being sent.
pub(super) enum Source {
    Disk(Box<OutgoingFile>),
    Memory(Bytes),
}

impl Source {
    async fn next(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        match self {
            Source::Disk(file) => file.next(len).await,
            Source::Memory(rest) if rest.is_empty() => Ok(None),
            Source::Memory(rest) => Ok(Some(rest.split_to(len.min(rest.len())))),
        }
    }
}

/// Sends one file, which the receiver identifies by its index in a list.
///
/// # Errors
/// The transfer failed, or the local file is damaged.
pub(super) async fn send(
    context: &Context,
    frames: &mut Frames,
    index: u32,
    mut sending: Source,
) -> io::Result<()> {
    let deadline = context.config.timing.snapshot_chunk;
    let begin = codec::encode_postcard(&index);
    ask(frames, deadline, [Bytes::from_static(&[FILE]), begin]).await?;
    while let Some(chunk) = sending.next(context.config.snapshots.chunk_bytes.max(1)).await? {
        ask(frames, deadline, [Bytes::from_static(&[CHUNK]), chunk]).await?;
    }
    ask(frames, deadline, [Bytes::from_static(&[END]), Bytes::new()]).await?;
    Ok(())
}

/// Receives and checks the file `listed[index]`. The caller responds to its end marker, once it has stored
/// the file.
///
/// # Errors
/// The transfer failed, possibly because of a disk error on either side.
pub(super) async fn receive(
    frames: &mut Frames,
    attachments: &Attachments,
    listed: &[Attachment],
    index: u32,
    deadline: Duration,
) -> io::Result<Draft> {
    let frame = within(deadline, "waiting for an attachment", frames.next()).await?;
    let wanted = usize::try_from(index).ok().and_then(|index| listed.get(index));
    let wanted = match wanted {
        Some(wanted) if announced_index(&frame) == Some(index) => wanted,
        _ => return Err(io::Error::other("received a different attachment than requested")),
    };

    let mut draft = attachments.begin(wanted.clone()).await?;
    if let Err(error) = receive_chunks(frames, &mut draft, deadline).await {
        draft.discard().await;
        return Err(error);
    }
    Ok(draft)
}

/// The index in the frame that begins a file. `None` for any other frame.
fn announced_index(frame: &[u8]) -> Option<u32> {
    match frame {
        [FILE, index @ ..] => postcard::from_bytes(index).ok(),
        _ => None,
    }
}

/// Writes chunks to the draft until the end marker, and then checks its content. Each round first
/// acknowledges the previous frame.
async fn receive_chunks(frames: &mut Frames, draft: &mut Draft, deadline: Duration) -> io::Result<()> {
    loop {
        answer(frames, Bytes::new()).await?;
        let frame = within(deadline, "waiting for an attachment chunk", frames.next()).await?;
        match frame.first() {
            Some(&CHUNK) => draft.write(frame.slice(1..)).await?,
            Some(&END) => return draft.check(),
            _ => {
                return Err(io::Error::other(
                    "invalid frame: expected an attachment chunk or its end",
                ));
            }
        }
    }
}
