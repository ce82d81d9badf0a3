//! Collects a program's output, line by line, with the virtual time of each.

use std::io::{PipeReader, Read as _};

use crate::faults::timeline::program_report::OutputLine;

pub(super) const MAX_BYTES: usize = 8 << 20;
pub(super) const MAX_LINES: usize = 100_000;
/// The number of lines that are kept of output that exceeded a limit.
const KEPT_OF_EXCESS: usize = 20;

/// The output exceeds [`MAX_BYTES`] or [`MAX_LINES`].
pub(super) struct TooMuchOutput;

pub(super) struct Output {
    pipe: PipeReader,
    /// Texts that differ between runs, such as ports, and what the report shows in their place.
    replacements: Vec<(String, String)>,
    unfinished: Vec<u8>,
    total_bytes: usize,
    lines: Vec<OutputLine>,
}

impl Output {
    pub(super) fn new(pipe: PipeReader, mut replacements: Vec<(String, String)>) -> Self {
        // One address may be a prefix of another.
        replacements.sort_by_key(|(text, _)| std::cmp::Reverse(text.len()));
        Output {
            pipe,
            replacements,
            unfinished: Vec::new(),
            total_bytes: 0,
            lines: Vec::new(),
        }
    }

    /// Reads everything that the program has written so far.
    pub(super) fn drain(&mut self, now_ms: u64) -> Result<(), TooMuchOutput> {
        let mut buffer = [0; 8 << 10];
        while let Ok(length @ 1..) = self.pipe.read(&mut buffer) {
            self.total_bytes += length;
            for piece in buffer[..length].split_inclusive(|byte| *byte == b'\n') {
                self.unfinished.extend(piece);
                if piece.ends_with(b"\n") {
                    self.end_line(now_ms);
                }
            }
            if self.total_bytes > MAX_BYTES || self.lines.len() > MAX_LINES {
                self.unfinished.clear();
                self.lines.truncate(KEPT_OF_EXCESS);
                return Err(TooMuchOutput);
            }
        }
        Ok(())
    }

    pub(super) fn into_lines(mut self, now_ms: u64) -> Vec<OutputLine> {
        if !self.unfinished.is_empty() {
            self.end_line(now_ms);
        }
        self.lines
    }

    fn end_line(&mut self, at_ms: u64) {
        let mut text = String::from_utf8_lossy(&self.unfinished).trim_end().to_owned();
        self.unfinished.clear();
        for (varying, shown) in &self.replacements {
            if text.contains(varying) {
                text = text.replace(varying, shown);
            }
        }
        self.lines.push(OutputLine { at_ms, text });
    }
}
