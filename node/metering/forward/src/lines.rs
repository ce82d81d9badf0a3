//! Reads messages as lines of a topic, a space and a payload, which is what `mosquitto_sub -v` prints.

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::error::Error;
use crate::input::Arrival;
use crate::payload::MAX_BYTES;
use crate::recorder::Recorder;

/// Longer lines are cut off here, which leaves their payload too large to be parsed.
const MAX_LINE: usize = 2 * MAX_BYTES;

/// Reads until the input ends. It saves what it has read before it reads more.
pub(crate) async fn receive(
    mut input: impl AsyncRead + Unpin,
    recorder: &Mutex<Recorder>,
) -> Result<(), Error> {
    let mut buffer = vec![0; 256 * 1024];
    let mut line = Vec::new();
    loop {
        let length = input
            .read(&mut buffer)
            .await
            .map_err(Error::io("standard input"))?;
        let mut recorder = recorder.lock();
        let chunk = if length == 0 { b"\n" } else { &buffer[..length] };
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(&part[..part.len().min(MAX_LINE - line.len())]);
            if part.ends_with(b"\n") {
                take(line.trim_ascii(), &mut recorder);
                line.clear();
            }
        }
        recorder.save();
        if length == 0 {
            return Ok(());
        }
    }
}

fn take(line: &[u8], recorder: &mut Recorder) {
    if line.is_empty() {
        return;
    }
    // A topic may contain spaces too.
    let mut spaces = (0..=line.len()).filter(|place| line.get(*place).is_none_or(u8::is_ascii_whitespace));
    let end = spaces
        .clone()
        .rfind(|end| recorder.knows(&line[..*end]))
        .or(spaces.next());
    let (topic, payload) = line.split_at(end.unwrap_or(line.len()));
    recorder.receive(topic, payload.trim_ascii(), Arrival::Line);
}
