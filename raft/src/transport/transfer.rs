//! Frame kinds and request/response steps shared by snapshot and attachment transfers.

use std::io;
use std::time::Duration;

use bytes::Bytes;

use super::frame::Frames;
use super::{wire, within};

// The first byte of each of the sender's frames. The parent module describes what follows it.
pub(super) const BEGIN: u8 = 1;
pub(super) const CHUNK: u8 = 2;
pub(super) const END: u8 = 3;
pub(super) const LIST: u8 = 4;
pub(super) const FILE: u8 = 5;

/// Sends a frame and returns the content of its response. The peer's refusal becomes an error.
pub(super) async fn ask(frames: &mut Frames, deadline: Duration, parts: [Bytes; 2]) -> io::Result<Bytes> {
    let answer = within(deadline, "transferring a snapshot chunk", frames.ask(parts)).await?;
    wire::open(answer).map_err(io::Error::other)
}

/// Responds to the peer's last frame with success.
pub(super) async fn answer(frames: &mut Frames, content: Bytes) -> io::Result<()> {
    frames.queue(wire::good(content))?;
    frames.flush().await
}

/// Responds with an error, closes the connection, and returns that error.
pub(super) async fn refuse(mut frames: Frames, error: io::Error) -> io::Result<()> {
    frames.queue(wire::failed(&error.to_string()))?;
    frames.flush().await?;
    Err(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_transfer_to_a_silent_receiver_times_out() {
        let (near, _far) = tokio::io::duplex(1 << 10);
        let mut frames = Frames::new(Box::new(near), 1 << 10);
        let asking = ask(
            &mut frames,
            Duration::from_secs(1),
            [CHUNK, END].map(|kind| Bytes::from(vec![kind])),
        );
        let ended = tokio::time::timeout(Duration::from_secs(5), asking).await;
        let error = ended.expect("in time").expect_err("nobody answers");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
