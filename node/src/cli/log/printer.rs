//! Prints lines of the log as a table with a heading for each day, or as JSON.

use std::io::{self, ErrorKind, Write as _};

use causes::Failure;
use history::lines::{Line, Status};
use history::wording::Calendar;
use jiff::ZonedDateTime;
use serde_json::json;

pub(super) struct Printer<'a> {
    calendar: &'a Calendar,
    json: bool,
    /// The date and zone of the last heading.
    day: Option<String>,
    index_width: usize,
    signer_width: usize,
    is_closed: bool,
}

impl<'a> Printer<'a> {
    pub(super) fn new(calendar: &'a Calendar, json: bool) -> Printer<'a> {
        Printer {
            calendar,
            json,
            day: None,
            index_width: "index".len(),
            signer_width: "gateway".len(),
            is_closed: false,
        }
    }

    /// Whether the output's reader has gone, as `head` does.
    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub(super) fn print(&mut self, lines: &[Line]) -> Result<(), Failure> {
        if self.json {
            return lines.iter().try_for_each(|line| self.print_json(line));
        }

        for line in lines {
            let signer = line.signer.as_deref().unwrap_or_default();
            self.signer_width = self.signer_width.max(signer.chars().count());
            self.index_width = self.index_width.max(line.index.to_string().len());
        }
        // The first lines may have no time, but belong below the heading too.
        if let Some(time) = lines.iter().find_map(|line| self.time(line)) {
            self.begin_day(&time)?;
        }
        lines.iter().try_for_each(|line| self.print_row(line))
    }

    fn time(&self, line: &Line) -> Option<ZonedDateTime> {
        self.calendar.local(line.time?.get())
    }

    fn print_json(&mut self, line: &Line) -> Result<(), Failure> {
        let mut object = json!(line);
        let time = self
            .time(line)
            .map(|time| time.strftime("%Y-%m-%dT%H:%M:%S%.3f%:z").to_string());
        object["time"] = json!(time);
        self.write(&object.to_string())
    }

    fn begin_day(&mut self, time: &ZonedDateTime) -> Result<(), Failure> {
        let day = time.strftime("%Y-%m-%d %Z").to_string();
        if self.day.as_ref() == Some(&day) {
            return Ok(());
        }
        self.day = Some(day.clone());
        self.write_cells(["index", &day, "signer", "action"])
    }

    fn print_row(&mut self, line: &Line) -> Result<(), Failure> {
        let mut clock = String::new();
        if let Some(time) = self.time(line) {
            self.begin_day(&time)?;
            clock = time.strftime("%H:%M:%S").to_string();
        }

        let mut action = match line.status {
            Status::Done => line.text.clone(),
            Status::Refused(code) => format!("REFUSED ({code}): {}", line.text),
            Status::Pending => format!("PENDING: {}", line.text),
            Status::Deferred => format!("DEFERRED: {}", line.text),
            Status::Repeated => format!("REPEATED: {}", line.text),
        };
        if let Some(index) = line.requested_in {
            action += &format!(" Requested in entry {index}.");
        }
        self.write_cells([
            &line.index.to_string(),
            &clock,
            line.signer.as_deref().unwrap_or_default(),
            &action,
        ])
    }

    fn write_cells(&mut self, [index, time, signer, action]: [&str; 4]) -> Result<(), Failure> {
        let Printer {
            index_width,
            signer_width,
            ..
        } = *self;
        let time_width = self.day.as_ref().map_or(0, String::len);
        self.write(&format!(
            "{index:>index_width$}  {time:time_width$}  {signer:signer_width$}  {action}"
        ))
    }

    fn write(&mut self, line: &str) -> Result<(), Failure> {
        match writeln!(io::stdout().lock(), "{}", formatting::printable(line)) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::BrokenPipe => self.is_closed = true,
            Err(error) => return Err(Failure::broken(format!("standard output: {error}"))),
        }
        Ok(())
    }
}
