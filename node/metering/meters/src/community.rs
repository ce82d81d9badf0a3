//! Two checks of an energy community's files: the grid operator's own allocation, and production that is
//! labelled as consumption.

use std::collections::BTreeSet;
use std::io::{self, Read};

use crate::base::energy::{EPOCH_SECONDS, Flow};
use crate::base::error::Error;

use crate::heading::Heading;
use crate::layout::shape::Daily;
use crate::options::{Column, RegisterKind, Values};
use crate::output::Value;
use crate::saved::Layout;

/// A meter's mean day.
#[derive(Clone, Debug, Default)]
pub struct DailyProfile(Daily);

impl DailyProfile {
    /// Adds the watt-hours of a quarter-hour within this hour of local time.
    pub fn add(&mut self, hour: i8, watt_hours: i64) {
        let start = i64::from(hour) * 3_600;
        self.0.add((start, start + EPOCH_SECONDS), watt_hours as f64);
    }

    /// Whether it is zero at night, and rises and falls with the sun.
    pub fn is_solar(&self) -> bool {
        self.0.is_solar()
    }
}

/// A column for the renewable part repeats energy of the whole allocation.
fn is_allocation(name: &str) -> bool {
    Heading::read(name).is_community_share() && !name.to_lowercase().contains("erneuerb")
}

impl Layout {
    /// Reads what the grid operator has allocated to each meter from its community, which [`Self::read`]
    /// leaves out. Most files don't state it. `open` is called up to three times.
    pub fn read_allocation<R: Read>(
        &self,
        name: &str,
        open: impl Fn() -> io::Result<R>,
        sink: &mut dyn FnMut(&Value),
    ) -> Result<(), Error> {
        let report = self.read(name, open()?, &mut |_| ())?;
        let names = (self.tables.iter().flat_map(|table| &table.headings))
            .chain(self.options.columns.keys())
            .map(String::as_str)
            .chain(report.skipped_names());
        let names: BTreeSet<&str> = names.filter(|name| is_allocation(name)).collect();
        if names.is_empty() {
            return Ok(());
        }
        let mut as_columns = self.clone();
        let mut as_registers = self.clone();
        for &name in &names {
            let column = Column::Values(Values {
                label: Some(name.to_owned()),
                flow: Some(Flow::Drawn),
                counter: Some(false),
                negative: self.negative_flow(name),
                ..Values::default()
            });
            if !self.is_saved() {
                as_columns.options.columns.insert(name.to_owned(), column.clone());
            }
            for table in &mut as_columns.tables {
                if table.headings.iter().any(|heading| heading == name) {
                    table.read.columns.insert(name.to_owned(), column.clone());
                }
            }
            as_registers
                .options
                .registers
                .insert(name.to_owned(), RegisterKind::Drawn);
        }
        let mut failure = Ok(());
        for layout in [as_columns, as_registers] {
            // The first reading was strict, and has checked the file's shape.
            let layout = layout.to_recording();
            let mut is_found = false;
            let result = layout.read(name, open()?, &mut |value| {
                if names.contains(&*value.label) {
                    is_found = true;
                    sink(value);
                }
            });
            if is_found {
                return result.map(drop);
            }
            failure = failure.and(result.map(drop));
        }
        failure
    }
}
