//! The syntax of EDIFACT (ISO 9735): segments of elements of components.

use std::io::{BufRead, Read};

use crate::base::error::Error;
use crate::base::limits;

pub(crate) struct Segment {
    /// Counted from 1, without `UNA`. Messages use it as the line, because a whole interchange may be one
    /// line.
    pub(crate) number: u64,
    elements: Vec<Vec<String>>,
}

impl Segment {
    pub(crate) fn tag(&self) -> &str {
        self.part(0, 0)
    }

    /// A component; empty if absent.
    pub(crate) fn part(&self, element: usize, component: usize) -> &str {
        let part = self.elements.get(element).and_then(|parts| parts.get(component));
        part.map_or("", |part| part.trim())
    }
}

/// The separators, as `UNA` declares them.
struct Separators {
    component: u8,
    element: u8,
    release: Option<u8>,
    terminator: u8,
}

pub(crate) struct Segments<R> {
    bytes: std::io::Bytes<R>,
    separators: Separators,
    count: u64,
}

impl<R: BufRead> Segments<R> {
    pub(crate) fn new(input: R) -> Self {
        Self {
            bytes: Read::bytes(input),
            separators: Separators {
                component: b':',
                element: b'+',
                release: Some(b'?'),
                terminator: b'\'',
            },
            count: 0,
        }
    }

    /// The next segment. Only the trailers may lack their terminator: any other segment has then been cut
    /// off.
    pub(crate) fn next(&mut self) -> Result<Option<Segment>, Error> {
        let mut elements = Vec::new();
        let mut components = Vec::new();
        let mut text = Vec::new();
        let mut is_released = false;
        let mut is_terminated = false;
        let mut length = 0_u64;
        let take = |text: &mut Vec<u8>| String::from_utf8_lossy(&std::mem::take(text)).into_owned();
        while let Some(byte) = self.bytes.next().transpose()? {
            length += 1;
            limits::LINE.check(length)?;
            let is_tag = elements.is_empty() && components.is_empty();
            match byte {
                _ if is_tag && text.is_empty() && !byte.is_ascii_graphic() => {}
                _ if byte == self.separators.terminator && !is_released => {
                    is_terminated = true;
                    break;
                }
                // Some senders wrap lines at a fixed width, even within a number.
                b'\r' | b'\n' => {}
                _ if std::mem::take(&mut is_released) => text.push(byte),
                _ if Some(byte) == self.separators.release => is_released = true,
                _ if byte == self.separators.component => components.push(take(&mut text)),
                _ if byte == self.separators.element => {
                    components.push(take(&mut text));
                    elements.push(std::mem::take(&mut components));
                }
                _ => text.push(byte),
            }
            if is_tag && text == b"UNA" {
                self.read_separators()?;
                text.clear();
            }
        }
        if !is_terminated && elements.is_empty() && components.is_empty() && text.is_empty() {
            return Ok(None);
        }
        components.push(take(&mut text));
        elements.push(components);
        self.count += 1;
        let segment = Segment {
            number: self.count,
            elements,
        };
        if !is_terminated && !matches!(segment.tag(), "UNZ" | "UNT") {
            return Err(self.truncated("it ends within a segment"));
        }
        Ok(Some(segment))
    }

    pub(crate) fn truncated(&self, evidence: &str) -> Error {
        Error::truncated(self.count.max(1), evidence)
    }

    fn read_separators(&mut self) -> Result<(), Error> {
        let una: Vec<u8> = self.bytes.by_ref().take(6).collect::<Result<_, _>>()?;
        let [component, element, _decimal, release, _, terminator] = una[..] else {
            return Err(self.truncated("it ends within UNA"));
        };
        self.separators = Separators {
            component,
            element,
            release: Some(release).filter(|release| *release != b' '),
            terminator,
        };
        Ok(())
    }
}
