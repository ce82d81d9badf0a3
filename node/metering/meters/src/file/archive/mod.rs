//! Zip archives: all files in them are read as one, and nothing is written to disk.

mod merge;

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use crate::base::decision::Reason;
use crate::base::error::Error;
use crate::base::limits;
use crate::file::detect::{self, File};
use crate::formats::channels::Channels;
use crate::heading::flow_of_title;
use crate::input::zip::{Archive, damaged};
use crate::output::Value;
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::{BareDates, Layout};
use merge::Merge;

/// Extensions of files that accompany meter files.
const DOCUMENTS: &[&str] = &[
    "pdf", "doc", "docx", "odt", "rtf", "md", "png", "jpg", "jpeg", "gif", "svg", "css", "js", "xsl", "xslt",
    "xsd",
];

struct Reader<'a, 'b> {
    channels: Channels<'a>,
    layout: &'a Layout,
    merge: &'a RefCell<Merge<'b>>,
    /// The archive's name without its extension.
    stem: String,
    has_meter_file: bool,
    /// The paths of the files in standard formats, by [`without_format`].
    feeds: BTreeMap<Vec<String>, String>,
    /// Totals over nested archives and workbooks.
    members: usize,
    unpacked: u64,
}

pub(crate) fn read(
    archive: Archive,
    name: &str,
    layout: &Layout,
    sink: &mut dyn FnMut(Value),
    report: &mut Report,
) -> Result<(), Error> {
    let merge = RefCell::new(Merge::new(sink));
    // The standard formats share one collector, because a later file may revise an earlier one.
    let mut standard = |value: &Value| merge.borrow_mut().add(Merge::STANDARD, value.clone());
    let mut reader = Reader {
        layout,
        channels: Channels::new(layout, Collector::new(&mut standard), report),
        merge: &merge,
        stem: crate::base::text::stem(name),
        has_meter_file: false,
        feeds: BTreeMap::new(),
        members: 0,
        unpacked: 0,
    };
    reader.archive(archive, "", 1)?;
    if !reader.has_meter_file {
        return Err(Error::Unreadable(
            "the zip archive has no file of interval values".to_owned(),
        ));
    }
    reader.channels.finish()?;
    merge.borrow_mut().finish(report)
}

impl Reader<'_, '_> {
    fn archive(&mut self, mut archive: Archive, folder: &str, level: u32) -> Result<(), Error> {
        limits::NESTING.check(level)?;
        let mut paths = Vec::new();
        for index in 0..archive.len() {
            let entry = archive.by_index_data(index).map_err(damaged)?;
            let path = entry.name().map_err(damaged)?.replace('\\', "/");
            let is_hidden = |part: &str| part == "__MACOSX" || part.starts_with("._") || part == ".DS_Store";
            self.members += 1;
            self.unpacked = self.unpacked.saturating_add(entry.size());
            if !path.ends_with('/') && entry.size() > 0 && !path.split('/').any(is_hidden) {
                paths.push((format!("{folder}{path}"), index));
            }
        }
        limits::MEMBERS.check(self.members)?;
        limits::UNPACKED.check(self.unpacked)?;
        // A page is compared with the feeds, so it comes after them.
        paths.sort_by_cached_key(|(path, _)| (is_page(path), path.clone()));
        for (path, index) in &paths {
            let extension = Path::new(path)
                .extension()
                .unwrap_or_default()
                .to_ascii_lowercase();
            if DOCUMENTS.iter().any(|known| extension == *known) {
                self.channels.report.skip(Reason::Known, path, "not a meter file");
                continue;
            }
            if let Some(feed) = self.feeds.get(&without_format(path)).filter(|_| is_page(path)) {
                self.channels
                    .report
                    .skip(Reason::Known, path, format!("a printable copy of {feed}"));
                continue;
            }
            if paths.len() > 1 {
                self.merge.borrow_mut().expect_several();
            }
            let name = file_name(&self.stem, path);
            let mut input = archive.by_index(*index).map_err(damaged)?;
            match self.file(&mut input, path, &name, level) {
                Err(Error::OnlyDays(_)) if paths.len() > 1 => {
                    self.channels
                        .report
                        .skip(Reason::Known, path, "only daily values")
                }
                Err(Error::NoTable | Error::NoFeed | Error::NotText) if paths.len() > 1 && is_note(path) => {
                    self.channels.report.skip(Reason::Known, path, "not a meter file");
                }
                result => result.map_err(|error| error.in_file(path))?,
            }
            self.merge.borrow_mut().check()?;
        }
        Ok(())
    }

    fn file(&mut self, input: &mut dyn Read, path: &str, name: &str, level: u32) -> Result<(), Error> {
        let options = self.channels.options;
        match detect::open(input, options)? {
            File::Archive(inner) => {
                let folder = Path::new(path).with_extension("");
                return self.archive(inner, &format!("{}/", folder.display()), level + 1);
            }
            File::Table(rows) => {
                let source = self.merge.borrow_mut().source(path);
                let report = &mut *self.channels.report;
                let earlier = report.problems.len();
                let mut sink = |value: &Value| self.merge.borrow_mut().add(source, value.clone());
                let mut layout = Cow::Borrowed(self.layout);
                if self.merge.borrow().has_several {
                    layout.to_mut().bare_dates = BareDates::Skipped;
                }

                detect::read_table(rows, name, &layout, &mut sink, report)?;
                for problem in &mut report.problems[earlier..] {
                    problem.reason.insert_str(0, &format!("{path}: "));
                }
            }
            File::Standard(format, mut input) => {
                self.channels.boundary()?;
                self.channels.begin_file(path);
                if !format.read(&mut input, name, &mut self.channels)? {
                    self.channels
                        .report
                        .skip(Reason::Known, path, "a feed without readings");
                    return Ok(());
                }
                self.feeds.insert(without_format(path), path.to_owned());
            }
        }
        self.has_meter_file = true;
        Ok(())
    }
}

/// The name of a file in an archive, which may become its meter's id. Portals give every customer's file the
/// same name, so the archive and the folders are part of it.
fn file_name(archive: &str, path: &str) -> String {
    let name = path.replace('/', "-");
    // A name also gives the direction: `consumption.zip` must not contradict its `feed-in.csv`.
    let has_two_directions = flow_of_title(archive).is_some() && flow_of_title(&name).is_some();
    if name.starts_with(archive) || has_two_directions {
        name
    } else {
        format!("{archive}-{name}")
    }
}

/// Whether a file in which nothing was recognised is prose by its name. Any other may be meter values in an
/// unknown layout.
fn is_note(name: &str) -> bool {
    let name = crate::base::text::stem(name).to_lowercase();
    [
        "readme", "liesmich", "lisezmoi", "license", "licence", "info", "note", "hinweis",
    ]
    .iter()
    .any(|word| name.contains(word))
}

fn is_page(path: &str) -> bool {
    matches!(merge::extension(path).as_str(), "html" | "htm")
}

/// The words of a path that a file has in common with its printable copy.
fn without_format(path: &str) -> Vec<String> {
    let mut words = crate::base::text::words(&Path::new(path).with_extension("").to_string_lossy());
    words.retain(|word| !["formatted", "print", "printable", "view", "readable"].contains(&word.as_str()));
    words
}
