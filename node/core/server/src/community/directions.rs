//! Learns which of a meter's labels are drawn energy and which fed-in. A zero has no sign, so only a label's
//! other values tell.

use std::collections::{BTreeMap, BTreeSet};

use community::layout::Ids;
use community::{Direction, Meter, Terms};
use ledger::Ledger;
use ledger::model::estimate::{Estimates, is_mark};
use ledger::model::statement::MeterSide;

use super::history::EpochRows;

/// Fewer values of one direction under a label may be manual adjustments.
const ESTABLISHED: usize = 4;

/// A set of directions, as bits.
pub(super) type Ways = u8;
pub(super) const DRAWN: Ways = 1;
pub(super) const FED_IN: Ways = 2;

fn ways([drawn, fed_in]: [bool; 2]) -> Ways {
    u8::from(drawn) * DRAWN + u8::from(fed_in) * FED_IN
}

/// A meter's value under one label in one epoch.
#[derive(Clone)]
pub(super) struct Value {
    pub(super) label: usize,
    /// With all corrections; negative if fed in.
    pub(super) drawn: i64,
    pub(super) is_estimated: bool,
    /// As it was first booked, and the log index of that.
    first: i64,
    index: u64,
}

impl Value {
    #[cfg(test)]
    pub(super) fn estimate(drawn: i64) -> Value {
        Value {
            label: 0,
            drawn,
            is_estimated: true,
            first: drawn,
            index: 0,
        }
    }

    /// Whether `import --clear` has replaced it by an estimate of 0.
    pub(super) fn is_cleared(&self) -> bool {
        self.is_estimated && self.drawn == 0 && self.first != 0
    }

    /// Whether it was set to 0 in favour of the same energy under another label.
    pub(super) fn is_replaced_by(&self, other: &Value) -> bool {
        self.drawn == 0 && other.index > self.index && self.first.signum() * other.first.signum() == 1
    }
}

/// What a label's values have shown.
#[derive(Clone, Default)]
struct Evidence {
    /// The first few epochs with drawn energy, and with fed-in energy.
    epochs: [BTreeSet<u64>; 2],
    /// The directions of values that were corrected to 0.
    cleared: Ways,
}

impl Evidence {
    fn add(&mut self, epoch: u64, value: &Value) {
        if value.drawn == 0 {
            self.cleared |= ways([value.first > 0, value.first < 0]);
            return;
        }
        let epochs = &mut self.epochs[usize::from(value.drawn < 0)];
        if (epochs.len() < ESTABLISHED || epochs.last() > Some(&epoch))
            && epochs.insert(epoch)
            && epochs.len() > ESTABLISHED
        {
            epochs.pop_last();
        }
    }

    /// The directions that the label stands for: both if it is a net value, and none if it was always 0.
    fn ways(&self) -> Ways {
        match self.epochs.each_ref().map(BTreeSet::len) {
            [0, 0] => self.cleared,
            [drawn, fed_in] => ways([drawn >= fed_in, fed_in >= drawn]),
        }
    }
}

/// A meter of the community in the ledger, which the terms need not have.
#[derive(Clone, Default)]
pub(super) struct Metered {
    pub(super) id: String,
    /// Those of the epoch that was read last.
    pub(super) values: Vec<Value>,
    pub(super) estimates: Estimates,
    /// The epochs from which a member lists the meter anew, as for a new plant. Earlier values then don't
    /// count.
    restarts: Vec<u64>,
    /// By the number of restarts before, and by label.
    evidence: BTreeMap<(usize, usize), Evidence>,
}

impl Metered {
    fn phase(&self, epoch: u64) -> usize {
        self.restarts.iter().filter(|start| **start <= epoch).count()
    }

    fn labels(&self, listed: &Meter) -> impl Iterator<Item = &Evidence> {
        let phase = self.phase(listed.span.start);
        self.evidence
            .range((phase, 0)..(phase + 1, 0))
            .map(|(_, evidence)| evidence)
    }

    /// The directions that are declared, or else those that the meter has had before the epoch `end`.
    pub(super) fn expected(&self, listed: &Meter, end: u64) -> Ways {
        let has_had = |epochs: &BTreeSet<u64>| epochs.range(..end).count() == ESTABLISHED;
        match listed.direction {
            Some(Direction::Drawn) => DRAWN,
            Some(Direction::FedIn) => FED_IN,
            Some(Direction::Both) => DRAWN | FED_IN,
            Some(Direction::Net) => 0,
            None => self
                .labels(listed)
                .fold(0, |all, label| all | ways(label.epochs.each_ref().map(has_had))),
        }
    }

    /// The direction that its values have shown; `None` if it has had no energy.
    pub(super) fn seen(&self, listed: &Meter) -> Option<Direction> {
        let mut all = 0;
        let mut dedicated = 0;
        for label in self.labels(listed) {
            let own = ways(label.epochs.each_ref().map(|epochs| !epochs.is_empty()));
            all |= own;
            if own != 0 && label.ways() != DRAWN | FED_IN {
                dedicated |= label.ways();
            }
        }

        match all {
            0 => None,
            DRAWN => Some(Direction::Drawn),
            FED_IN => Some(Direction::FedIn),
            _ if dedicated == all => Some(Direction::Both),
            _ => Some(Direction::Net),
        }
    }

    /// The `expected` directions that these labels lack. `usual` has each label's directions in the whole
    /// community.
    pub(super) fn lacking(&self, listed: &Meter, expected: Ways, labels: &[usize], usual: &[Ways]) -> Ways {
        let phase = self.phase(listed.span.start);
        let mut lacking = expected;
        let mut unknown = 0;
        for &label in labels {
            match (
                self.evidence.get(&(phase, label)).map_or(0, Evidence::ways),
                usual[label],
            ) {
                (0, way @ (DRAWN | FED_IN)) if self.labels(listed).any(|other| other.ways() != 0) => {
                    lacking &= !way
                }
                (0, _) => unknown += 1,
                (own, _) => lacking &= !own,
            }
        }
        if lacking.count_ones() > unknown {
            lacking
        } else {
            0
        }
    }
}

/// All meters of a community, with what the epochs that were read have shown.
#[derive(Clone, Default)]
pub(super) struct Directions {
    /// Sorted by id.
    pub(super) meters: Vec<Metered>,
    by_asset: Vec<Option<usize>>,
    labels: BTreeMap<String, usize>,
    /// The keys of `labels`, by their numbers.
    label_texts: Vec<String>,
}

impl Directions {
    pub(super) fn new(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Self {
        let assets = || {
            (0..)
                .map_while(|number| ledger.asset_numbered(number))
                .map(|asset| ids.meter_id(asset))
        };
        let mut this = Self::default();
        for id in assets().flatten().collect::<BTreeSet<_>>() {
            this.meters.push(Metered {
                id: id.to_owned(),
                ..Metered::default()
            });
        }
        this.by_asset = assets().map(|id| this.slot(id?)).collect();
        for member in &terms.members {
            for meter in &member.meters {
                let is_earlier = |other: &Meter| other.id == meter.id && other.span.start < meter.span.start;
                if let Some(slot) = this
                    .slot(&meter.id)
                    .filter(|_| member.meters.iter().any(is_earlier))
                {
                    this.meters[slot].restarts.push(meter.span.start);
                }
            }
        }
        this
    }

    /// A meter's index in `meters`.
    pub(super) fn slot(&self, id: &str) -> Option<usize> {
        self.meters
            .binary_search_by(|meter| meter.id.as_str().cmp(id))
            .ok()
    }

    /// Sets each meter's values to those of an epoch, and learns from them. Epochs may come in any order, and
    /// repeatedly.
    pub(super) fn read(&mut self, epoch: u64, rows: &EpochRows) {
        for meter in &mut self.meters {
            meter.values.clear();
            meter.estimates = Estimates::default();
        }
        for row in &rows.rows {
            let (asset, drawn) = match row.meter() {
                Some(MeterSide::From) => (row.from, -row.energy),
                Some(MeterSide::To) => (row.to, row.energy),
                None => continue,
            };
            let Some(&Some(slot)) = self.by_asset.get(asset as usize) else {
                continue;
            };
            let meter = &mut self.meters[slot];
            let text = rows.label(row);
            let next = self.labels.len();
            meter.estimates.add(text, drawn);
            if is_mark(text, drawn) {
                continue;
            }
            let known = self.labels.get(text).copied();
            let label = known.unwrap_or(next);
            if known.is_none() {
                self.labels.insert(text.to_owned(), label);
                self.label_texts.push(text.to_owned());
            }
            match meter.values.iter_mut().find(|value| value.label == label) {
                Some(value) => value.drawn = value.drawn.saturating_add(drawn),
                None => meter.values.push(Value {
                    label,
                    drawn,
                    is_estimated: false,
                    first: drawn,
                    index: row.index,
                }),
            }
        }
        for meter in &mut self.meters {
            let phase = meter.phase(epoch);
            for value in &mut meter.values {
                value.is_estimated = meter.estimates.has(&self.label_texts[value.label]);
                meter
                    .evidence
                    .entry((phase, value.label))
                    .or_default()
                    .add(epoch, value);
            }
        }
    }

    /// By label: its directions at all meters together.
    pub(super) fn usual(&self) -> Vec<Ways> {
        let mut usual = vec![0; self.labels.len()];
        for ((_, label), evidence) in self.meters.iter().flat_map(|meter| &meter.evidence) {
            usual[*label] |= evidence.ways();
        }
        usual
    }

    /// The epochs from which the established directions can be learned again.
    pub(super) fn samples(&self) -> Vec<u64> {
        let labels = self.meters.iter().flat_map(|meter| meter.evidence.values());
        let established = labels
            .flat_map(|label| &label.epochs)
            .filter(|epochs| epochs.len() == ESTABLISHED);
        established
            .flatten()
            .copied()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect()
    }
}
