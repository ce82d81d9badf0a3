//! The values of all files for a range of epochs, with energy that several files describe counted once.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use meters::overlap::{Amount, Channel};
use meters::{Fuse, Interval, Spike, Value};

/// A value in a window.
#[derive(Clone, Copy)]
pub struct Entry {
    /// The quarter-hour.
    pub epoch: u64,
    /// Watt-hours; negative if fed in.
    pub drawn: i64,
    /// Its place in [`Window::meters`].
    pub meter: usize,
    pub(crate) source: u32,
    /// Its position in the files.
    pub(crate) order: u32,
    /// When it was issued, in Unix seconds; 0 if its format doesn't say.
    pub(crate) issued: u32,
    pub(crate) estimated: bool,
    pub(crate) is_partial: bool,
    pub(crate) is_cut: bool,
    pub(crate) interval: Interval,
}

/// A channel, and the place of its file.
pub(crate) struct Source {
    pub(crate) channel: Channel,
    pub(crate) file: usize,
    /// Whether only an option or a layout says whose it is.
    pub(crate) is_assigned: bool,
}

/// A value that another file's value has displaced.
pub(crate) struct Displaced {
    pub(crate) entry: Entry,
    pub(crate) winner: Entry,
    /// Whether more than the order of the files' names speaks against it.
    pub(crate) is_outranked: bool,
}

/// The values of a range of epochs.
#[derive(Default)]
pub struct Window {
    /// Sorted by epoch and meter.
    pub entries: Vec<Entry>,
    /// Ids in the form that the ledger gives new ones.
    pub meters: Vec<Arc<str>>,
    /// Values left out because an earlier file has them, too.
    pub repeated: u64,
    pub(crate) sources: Vec<Source>,
    /// Sorted like `entries`.
    pub(crate) displaced: Vec<Displaced>,
    /// Whether the files are those that a community's file lists, and so are always imported together.
    pub(crate) is_listed: bool,
    /// The impossible values, by their meter, epoch and watt-hours.
    pub(crate) spikes: BTreeMap<(usize, u64, i64), Spike>,
}

/// An id in the form that the ledger gives new ones.
pub fn tidy(id: &str) -> Cow<'_, str> {
    protocol::input::ids::normalized(id).map_or(Cow::Borrowed(id), Cow::Owned)
}

impl Entry {
    fn value(&self, channel: &Channel) -> Value {
        Value {
            meter: Arc::clone(&channel.meter),
            label: Arc::clone(&channel.label),
            epoch: self.epoch,
            drawn: self.drawn,
            estimated: self.estimated,
            is_partial: self.is_partial,
            is_cut: self.is_cut,
            interval: self.interval,
            line: 0,
        }
    }

    /// Whether both are of the same meter and epoch.
    pub fn is_same_cell(&self, other: &Self) -> bool {
        (self.epoch, self.meter) == (other.epoch, other.meter)
    }
}

impl Window {
    /// A window without files, in which one meter has an unlabelled 0 in each of these ascending epochs.
    pub fn of_zeros(meter: &str, epochs: impl Iterator<Item = u64>) -> Self {
        Self::of_meters(vec![tidy(meter).into()], epochs)
    }

    /// The same for several different meters, whose ids have the ledger's form.
    pub fn of_meters(meters: Vec<Arc<str>>, epochs: impl Iterator<Item = u64>) -> Self {
        let mut window = Self::default();
        for meter in &meters {
            let mut channel = Channel::labelled("");
            channel.meter = Arc::clone(meter);
            window.sources.push(Source {
                channel,
                file: 0,
                is_assigned: false,
            });
        }

        for epoch in epochs {
            let zeros = (0..meters.len()).zip(0..).map(|(meter, source)| Entry {
                epoch,
                drawn: 0,
                meter,
                source,
                order: 0,
                issued: 0,
                estimated: true,
                is_partial: false,
                is_cut: false,
                interval: Interval::default(),
            });
            window.entries.extend(zeros);
        }
        window.meters = meters;
        window
    }

    /// The displaced values of this entry's meter and epoch.
    pub(crate) fn displaced(&self, cell: &Entry) -> impl Iterator<Item = &Displaced> {
        let is_before = |other: &Displaced| (other.entry.epoch, other.entry.meter) < (cell.epoch, cell.meter);
        let start = self.displaced.partition_point(is_before);
        let rest = self.displaced[start..].iter();
        rest.take_while(|other| other.entry.is_same_cell(cell))
    }

    /// The values of a meter in an epoch.
    pub(crate) fn cell(&self, epoch: u64, meter: usize) -> &[Entry] {
        let place = |entry: &Entry| (entry.epoch, entry.meter);
        let start = self
            .entries
            .partition_point(|entry| place(entry) < (epoch, meter));
        let rest = self.entries[start..].iter();
        let length = rest.take_while(|entry| place(entry) == (epoch, meter)).count();
        &self.entries[start..start + length]
    }

    /// Finds the values that are above the fuse, and far above their meter's others. The files must have been
    /// merged, so that a corrected value is no longer among them.
    pub fn find_spikes(&mut self, fuse: Fuse) {
        let mut by_meter = BTreeMap::<usize, Vec<(u64, i64)>>::new();
        for entry in &self.entries {
            if entry.drawn.unsigned_abs() > fuse.max_wh() {
                by_meter.entry(entry.meter).or_default();
            }
        }
        for entry in &self.entries {
            if let Some(values) = by_meter.get_mut(&entry.meter) {
                values.push((entry.epoch, entry.drawn));
            }
        }

        for (meter, values) in by_meter {
            for spike in fuse.spikes(values.iter().copied()) {
                self.spikes.insert((meter, spike.epoch, spike.drawn), spike);
            }
        }
    }

    /// Why a value is impossible, if it is.
    pub(crate) fn spike(&self, entry: &Entry) -> Option<Spike> {
        self.spikes.get(&(entry.meter, entry.epoch, entry.drawn)).copied()
    }

    /// Whether only an option or a layout says whose value this is.
    pub(crate) fn is_assigned(&self, entry: &Entry) -> bool {
        self.sources[entry.source as usize].is_assigned
    }

    pub(crate) fn file(&self, entry: &Entry) -> usize {
        self.sources[entry.source as usize].file
    }

    /// The series of a value.
    pub fn channel(&self, entry: &Entry) -> &Channel {
        &self.sources[entry.source as usize].channel
    }

    pub(crate) fn amount(&self, entry: &Entry) -> Amount<'_> {
        Amount {
            channel: self.channel(entry),
            drawn: entry.drawn,
        }
    }

    pub(crate) fn amounts(&self, entries: &[Entry]) -> Vec<Amount<'_>> {
        entries.iter().map(|entry| self.amount(entry)).collect()
    }

    /// The values in the order of the files.
    pub fn into_values(mut self, sink: &mut dyn FnMut(Value)) {
        self.entries.sort_unstable_by_key(|entry| entry.order);
        for entry in &self.entries {
            sink(entry.value(self.channel(entry)));
        }
    }
}
