//! XML as a stream of elements with bounded memory. A document that is not closed is an error.

use std::io::{BufRead, BufReader, Read, Take};

use encoding_rs_io::DecodeReaderBytesBuilder;
use quick_xml::events::{BytesRef, BytesStart, Event};

use crate::base::error::Error;
use crate::base::limits;
use crate::base::timestamp::{Moment, ParsedTime};

/// Receives the elements of a document. Names are without their namespace prefix.
pub(crate) trait Visitor {
    fn open(&mut self, element: &Element<'_>, tag: &Tag<'_>) -> Result<(), Error>;
    fn close(&mut self, element: &Element<'_>) -> Result<(), Error>;
}

pub(crate) struct Element<'a> {
    pub(crate) name: &'a str,
    pub(crate) line: u64,
    /// The text since the previous tag.
    pub(crate) text: &'a str,
    ancestors: &'a [String],
}

impl Element<'_> {
    pub(crate) fn parent(&self) -> &str {
        self.ancestors.last().map_or("", String::as_str)
    }

    pub(crate) fn is_in(&self, name: &str) -> bool {
        self.ancestors.iter().any(|ancestor| ancestor == name)
    }

    /// Its text as Unix seconds; `None` unless it is a time with an offset.
    pub(crate) fn time(&self) -> Option<i64> {
        match ParsedTime::parse(self.text, None)?.moment(None)? {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(_) => None,
        }
    }
}

pub(crate) struct Tag<'a>(&'a BytesStart<'a>);

impl Tag<'_> {
    pub(crate) fn attribute(&self, name: &str) -> Option<String> {
        let mut attributes = self.0.attributes();
        let mut attributes = attributes.with_checks(false).map_while(Result::ok);
        let found = attributes.find(|attribute| attribute.key.local_name().as_ref() == name)?;
        let value = found.normalized_value(quick_xml::XmlVersion::Implicit1_0);
        Some(value.map_or_else(|_| found.value.to_string(), |value| value.into_owned()))
    }
}

/// Counts the line breaks that pass.
struct Lines<R> {
    input: Take<BufReader<R>>,
    line: u64,
}

impl<R: Read> Read for Lines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl<R: Read> BufRead for Lines<R> {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        self.input.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        let passed = self.input.get_ref().buffer().iter().take(count);
        self.line += passed.filter(|byte| **byte == b'\n').count() as u64;
        self.input.consume(count);
    }
}

/// Reads a document in UTF-8. Other bytes become replacement characters: no format here needs them.
pub(crate) fn read(input: &mut dyn Read, visitor: &mut dyn Visitor) -> Result<(), Error> {
    let text = DecodeReaderBytesBuilder::new()
        .encoding(Some(encoding_rs::UTF_8))
        .build(input);
    let mut reader = quick_xml::Reader::from_reader(Lines {
        input: BufReader::new(text).take(0),
        line: 1,
    });
    reader.config_mut().expand_empty_elements = true;
    let mut buffer = Vec::new();
    let mut text = String::new();
    let mut path = Vec::<String>::new();
    let mut has_root = false;
    loop {
        buffer.clear();
        reader.get_mut().input.set_limit(limits::XML_TEXT.max + 1);
        let event = reader.read_event_into(&mut buffer);
        let line = reader.get_ref().line;
        if reader.get_ref().input.limit() == 0 {
            return Err(limits::XML_TEXT.exceeded());
        }
        let event = event.map_err(|error| match error {
            quick_xml::Error::Io(error) => Error::Io(std::io::Error::new(error.kind(), error)),
            error => Error::broken(line, format!("the XML is damaged or truncated: {error}")),
        })?;
        match event {
            Event::Start(tag) => {
                let name = tag.local_name().as_ref().to_owned();
                let element = Element {
                    name: &name,
                    line,
                    text: &text,
                    ancestors: &path,
                };
                visitor.open(&element, &Tag(&tag))?;
                path.push(name);
                limits::XML_DEPTH.check(path.len())?;
                has_root = true;
                text.clear();
            }
            Event::End(_) => {
                let name = path.pop().unwrap_or_default();
                visitor.close(&Element {
                    name: &name,
                    line,
                    text: &text,
                    ancestors: &path,
                })?;
                text.clear();
            }
            Event::Text(part) => text.push_str(&part.xml10_content()),
            Event::CData(part) => text.push_str(&part.xml10_content()),
            Event::GeneralRef(reference) => push_reference(&reference, &mut text),
            Event::Eof => {
                return match path.last() {
                    Some(name) => Err(Error::truncated(line, &format!("<{name}> is not closed"))),
                    None if has_root => Ok(()),
                    None => Err(Error::NoFeed),
                };
            }
            _ => {}
        }
        limits::XML_TEXT.check(text.len())?;
    }
}

/// Entities that a document declares itself are not expanded.
fn push_reference(reference: &BytesRef<'_>, text: &mut String) {
    let name = reference.xml10_content();
    match reference.resolve_char_ref() {
        Ok(Some(character)) => text.push(character),
        _ => text.push_str(quick_xml::escape::resolve_predefined_entity(&name).unwrap_or("\u{fffd}")),
    }
}
