//! The series of a file: one for each meter and label.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::label::{Meaning, Part};
use crate::base::energy::Flow;
use crate::output::Value;

/// The values of one meter under one label, with what their file reveals about them.
#[derive(Clone, Debug)]
pub struct Channel {
    /// The meter's id.
    pub meter: Arc<str>,
    /// What the file calls the values.
    pub label: Arc<str>,
    /// Whether its values were rounded to whole watt-hours.
    pub is_rounded: bool,
    /// Whether the user said that it adds to the energy under other labels.
    pub is_separate: bool,
    pub(super) meaning: Meaning,
    /// The direction that its zeros refer to.
    pub(super) flow: Option<Flow>,
    /// It is the meter's only channel in the file, and has both signs.
    pub(super) is_net: bool,
    /// It is one tariff register or phase, and the file lacks the others.
    pub(super) is_partial: bool,
    /// All labels that the file has for this meter.
    pub(super) siblings: Arc<[Arc<str>]>,
}

impl Channel {
    /// A channel of which only the label is known, such as one in the ledger.
    pub fn labelled(label: &str) -> Self {
        Self::new("".into(), label.into(), Meaning::of(label))
    }

    fn new(meter: Arc<str>, label: Arc<str>, meaning: Meaning) -> Self {
        Self {
            meter,
            label,
            is_rounded: false,
            is_separate: false,
            meaning,
            flow: meaning.flow,
            is_net: false,
            is_partial: false,
            siblings: Arc::default(),
        }
    }

    /// Whether a value of this channel says how much flowed in a direction. A net value does so for both.
    pub fn measures(&self, drawn: i64, flow: Flow) -> bool {
        match drawn {
            _ if self.is_net => true,
            0 => self.flow == Some(flow),
            _ => (drawn > 0) == (flow == Flow::Drawn),
        }
    }

    /// Whether one channel is drawn throughout and the other fed in.
    pub fn is_reverse_of(&self, other: &Self) -> bool {
        let flows = self.flow.zip(other.flow);
        !self.is_net && !other.is_net && flows.is_some_and(|(one, other)| one != other)
    }

    /// Whether the channel has only one direction, and these watt-hours have the other.
    pub fn is_opposed_to(&self, drawn: i64) -> bool {
        !self.is_net
            && self
                .flow
                .is_some_and(|flow| drawn != 0 && (flow == Flow::Drawn) != (drawn > 0))
    }

    /// Whether the label is one that meter files use, such as `Verbrauch`, `1.8.0` or `E1`.
    pub fn has_usual_label(&self) -> bool {
        self.meaning.is_heading
    }
}

struct Seen {
    meter: Arc<str>,
    label: Arc<str>,
    drawn: bool,
    fed_in: bool,
}

/// Finds the channels of one file while its values are read.
#[derive(Default)]
pub struct Channels {
    seen: Vec<Seen>,
    places: BTreeMap<(Arc<str>, Arc<str>), usize>,
    last: usize,
}

impl Channels {
    /// Returns the number of the value's channel. Numbers count from 0, in the order of first appearance.
    #[inline]
    pub fn record(&mut self, value: &Value) -> usize {
        // Files go through their channels in turn, or finish one before the next, so the map is rarely
        // needed.
        let is_same =
            |seen: &Seen| Arc::ptr_eq(&seen.meter, &value.meter) && Arc::ptr_eq(&seen.label, &value.label);
        let is_at = |place: usize| self.seen.get(place).is_some_and(is_same);
        self.last = match self.last {
            last if is_at(last + 1) => last + 1,
            last if is_at(last) => last,
            _ if is_at(0) => 0,
            _ => self.place(value),
        };
        let seen = &mut self.seen[self.last];
        seen.drawn |= value.drawn > 0;
        seen.fed_in |= value.drawn < 0;
        self.last
    }

    #[inline(never)]
    fn place(&mut self, value: &Value) -> usize {
        let meter = Arc::clone(&value.meter);
        let label = Arc::clone(&value.label);
        let entry = self.places.entry((Arc::clone(&meter), Arc::clone(&label)));
        *entry.or_insert_with(|| {
            self.seen.push(Seen {
                meter,
                label,
                drawn: false,
                fed_in: false,
            });
            self.seen.len() - 1
        })
    }

    /// The channels, by number. `is_rounded` is [`Report::rounded`](crate::Report::rounded).
    pub fn finish(self, is_rounded: bool) -> Vec<Channel> {
        let mut meanings = BTreeMap::new();
        let channel = |seen: &Seen| {
            let meaning = meanings.entry(Arc::clone(&seen.label));
            let meaning = *meaning.or_insert_with(|| Meaning::of(&seen.label));
            let flow = match (seen.drawn, seen.fed_in) {
                (true, false) => Some(Flow::Drawn),
                (false, true) => Some(Flow::FedIn),
                (true, true) => meaning.flow.or(Some(Flow::Drawn)),
                (false, false) => meaning.flow,
            };
            Channel {
                is_rounded,
                flow,
                ..Channel::new(Arc::clone(&seen.meter), Arc::clone(&seen.label), meaning)
            }
        };
        let mut channels: Vec<Channel> = self.seen.iter().map(channel).collect();
        let by_meter: Vec<usize> = self.places.into_values().collect();
        for places in by_meter.chunk_by(|one, other| self.seen[*one].meter == self.seen[*other].meter) {
            let siblings: Arc<[Arc<str>]> = places
                .iter()
                .map(|place| Arc::clone(&self.seen[*place].label))
                .collect();
            let flows: Vec<Option<Flow>> = places.iter().map(|place| channels[*place].flow).collect();
            for place in places {
                let channel = &mut channels[*place];
                let seen = &self.seen[*place];
                let is_alone = flows
                    .iter()
                    .filter(|flow| **flow == channel.flow)
                    .nth(1)
                    .is_none();
                // Most meters of NEM12 have only one element.
                channel.is_partial =
                    is_alone && channel.meaning.part.is_some_and(|part| part != Part::Element(1));
                channel.is_net = places.len() == 1 && seen.drawn && seen.fed_in;
                channel.siblings = Arc::clone(&siblings);
            }
        }
        channels
    }
}
