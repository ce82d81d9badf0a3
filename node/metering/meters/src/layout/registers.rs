//! Tables with a row per register or type: the direction of each, and which duplicate others.

use std::collections::{BTreeMap, BTreeSet};

use super::{Descriptors, clean};
use crate::base::energy::{Flow, Unit};
use crate::heading::Heading;
use crate::heading::exclusions::Exclusion;
use crate::heading::quantity::Quantity;
use crate::heading::rank::{Measure, Rank};
use crate::options::RegisterKind;

/// The cells of a row that say whose its values are, and of what.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RowType {
    pub(crate) meter: String,
    pub(crate) register: String,
    pub(crate) kinds: Vec<String>,
}

impl RowType {
    /// Those cells as they are written, as far as the table has such columns.
    pub(crate) fn cells<'a>(descriptors: &Descriptors, row: &'a [String]) -> impl Iterator<Item = &'a str> {
        let columns = [descriptors.meter, descriptors.register]
            .into_iter()
            .flatten()
            .chain(descriptors.kinds.iter().copied());
        columns.map(|column| row.get(column).map_or("", String::as_str))
    }

    /// Whether two rows are written with the same type.
    pub(super) fn is_same(descriptors: &Descriptors, row: &[String], other: &[String]) -> bool {
        Self::cells(descriptors, row).eq(Self::cells(descriptors, other))
    }

    pub(crate) fn of(descriptors: &Descriptors, row: &[String]) -> Self {
        let mut cells = Self::cells(descriptors, row).map(clean);
        Self {
            meter: descriptors.meter.and_then(|_| cells.next()).unwrap_or_default(),
            register: descriptors
                .register
                .and_then(|_| cells.next())
                .unwrap_or_default(),
            kinds: cells.filter(|kind| !kind.is_empty()).collect(),
        }
    }

    /// The register, then the kinds.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.register)
            .chain(&self.kinds)
            .filter(|text| !text.is_empty())
    }

    /// What questions and notes call it.
    pub(crate) fn name(&self) -> String {
        self.texts().next().cloned().unwrap_or_default()
    }
}

/// What a row's type says of its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RowMeaning {
    /// Energy of the meter.
    Energy {
        flow: Option<Flow>,
        /// The user's layout states the direction.
        is_stated: bool,
        /// Empty if the column's heading is the label.
        label: String,
        unit: Option<Unit>,
        rank: Rank,
    },
    /// Nothing that the meter drew or fed in.
    Nothing { what: String, reason: Exclusion },
}

/// Which complete pairs of quantities a meter has.
#[derive(Clone, Copy)]
struct Pairs {
    /// Consumption and production.
    house: bool,
    /// Import and export.
    grid: bool,
}

/// What the registers of a table mean.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registers {
    /// The layout's `registers`.
    listed: BTreeMap<String, RegisterKind>,
    /// The registers and kinds in the sample.
    texts: BTreeMap<String, Heading>,
    /// The quantities of each meter in the sample.
    quantities: BTreeSet<(String, Quantity)>,
    /// Whether `Lieferung` is delivery to the customer in this table.
    is_delivery_drawn: bool,
    /// Whether some rows are of gas, water or heat.
    has_other_media: bool,
    /// Whether the table tells media apart, so that hot water or heat is no electric load.
    pub(super) lists_media: bool,
    /// Whether some rows have a direction and are no forecast.
    has_metered: bool,
    /// Whether the columns name a direction for rows that do not.
    has_default_flow: bool,
    /// Rows that the numbers show to be of gas.
    pub(crate) gas: BTreeSet<RowType>,
    /// The sampled types of row of each meter, unless a saved layout has chosen among them.
    pub(super) choices: BTreeMap<String, Vec<RowType>>,
    /// Whether what the meter counted is wanted.
    pub(crate) prefers_grid: bool,
    /// Whether a meter with both pairs gives its import and export.
    pub(super) takes_grid: bool,
}

impl Registers {
    /// `sample` has the types of row that the table has, and `heading` is the direction that its columns
    /// name.
    pub(crate) fn new(
        listed: &BTreeMap<String, RegisterKind>,
        sample: &BTreeSet<RowType>,
        heading: Option<Flow>,
    ) -> Self {
        let texts: BTreeSet<&String> = sample.iter().flat_map(RowType::texts).collect();
        let texts: BTreeMap<_, _> = texts
            .into_iter()
            .map(|text| (text.clone(), Heading::read(text)))
            .collect();

        let has = |flow| {
            texts
                .values()
                .any(|text| !text.is_ambiguous() && !text.is_derived() && text.flow() == Some(flow))
        };
        let is_medium = |text: &Heading| text.is_other_medium() && !text.may_be_heater();
        let mut registers = Self {
            lists_media: texts
                .values()
                .any(|text| text.is_electricity() || is_medium(text)),
            listed: listed.clone(),
            has_default_flow: heading.is_some(),
            has_metered: texts
                .values()
                .any(|text| text.flow().is_some() && !text.is_planned()),
            is_delivery_drawn: !has(Flow::Drawn) && (has(Flow::FedIn) || heading == Some(Flow::Drawn)),
            has_other_media: sample
                .iter()
                .flat_map(|row| &row.kinds)
                .any(|kind| texts[kind].is_other_medium()),
            texts,
            ..Self::default()
        };

        let quantity = |row: &RowType| Some((row.meter.clone(), registers.quantity(row)?));
        registers.quantities = sample.iter().filter_map(quantity).collect();
        registers
    }

    /// The ambiguous texts, and how they are read.
    pub(crate) fn reinterpreted(&self) -> impl Iterator<Item = (&str, Flow)> {
        let flow = if self.is_delivery_drawn {
            Flow::Drawn
        } else {
            Flow::FedIn
        };
        let ambiguous = self.texts.iter().filter(|(text, heading)| {
            heading.is_ambiguous() && !heading.is_derived() && !self.listed.contains_key(*text)
        });
        ambiguous.map(move |(text, _)| (text.as_str(), flow))
    }

    fn heading(&self, text: &str) -> Heading {
        self.texts
            .get(text)
            .cloned()
            .unwrap_or_else(|| Heading::read(text))
    }

    fn quantity_of(&self, heading: &Heading) -> Option<Quantity> {
        if heading.is_ambiguous() && self.is_delivery_drawn {
            Some(Quantity::Imported)
        } else {
            heading.quantity()
        }
    }

    /// What a row's words say that it counts, unless the layout speaks of it.
    fn quantity(&self, row: &RowType) -> Option<Quantity> {
        let headings: Vec<Heading> = row.texts().map(|text| self.heading(text)).collect();
        if row.texts().any(|text| self.listed.contains_key(text)) || headings.iter().any(Heading::is_derived)
        {
            return None;
        }
        let mut whole = headings
            .iter()
            .filter(|heading| heading.measure() == Measure::Whole);
        whole.find_map(|heading| self.quantity_of(heading))
    }

    fn has(&self, row: &RowType, quantity: Quantity) -> bool {
        self.quantities.contains(&(row.meter.clone(), quantity))
    }

    fn pairs(&self, row: &RowType) -> Pairs {
        let has = |quantity| self.has(row, quantity);
        Pairs {
            house: has(Quantity::Used) && has(Quantity::Made),
            grid: has(Quantity::Imported) && has(Quantity::Exported),
        }
    }

    /// Whether a row has one of these quantities, and its meter has all four.
    pub(super) fn is_one_of_four(&self, row: &RowType, pair: [Quantity; 2]) -> bool {
        let pairs = self.pairs(row);
        pairs.house && pairs.grid && self.quantity(row).is_some_and(|own| pair.contains(&own))
    }

    /// The names of a house's rows, if this one is of its battery or the grid, and the meter lacks the grid's
    /// pair.
    pub(crate) fn put_in_doubt_by(&self, row: &RowType) -> Vec<String> {
        let pairs = self.pairs(row);
        let is_witness = match self.counts(row) {
            Ok(RowMeaning::Nothing {
                what,
                reason: Exclusion::Battery,
            }) => pairs.house || self.heading(&what).is_stored_energy(),
            _ => pairs.house && matches!(self.quantity(row), Some(Quantity::Imported | Quantity::Exported)),
        };
        if !is_witness || pairs.grid {
            return Vec::new();
        }

        let others = self.choices.get(&row.meter);
        let is_of_house =
            |other: &&RowType| matches!(self.quantity(other), Some(Quantity::Used | Quantity::Made));
        others
            .into_iter()
            .flatten()
            .filter(is_of_house)
            .map(RowType::name)
            .collect()
    }

    /// The name of a row, and those of its meter's rows of energy or of a battery.
    pub(crate) fn names_beside(&self, row: &RowType) -> Vec<String> {
        let may_count =
            |other: &&RowType| self.quantity(other).is_some() || self.heading(&other.name()).is_battery();
        let others = self.choices.get(&row.meter).into_iter().flatten();
        others.filter(may_count).chain([row]).map(RowType::name).collect()
    }

    /// Whether a row has the grid's share of another row's energy, and the meter has no complete pair to
    /// choose.
    pub(crate) fn overlapping(&self, row: &RowType) -> bool {
        let whole = match self.quantity(row) {
            Some(Quantity::Imported) => Quantity::Used,
            Some(Quantity::Exported) => Quantity::Made,
            _ => return false,
        };
        let pairs = self.pairs(row);
        self.has(row, whole) && !pairs.house && !pairs.grid
    }

    /// What a type of row counts. The error is the text in doubt: an unknown kind beside kinds of other
    /// media, hot water that may be an electric load, or a register without a direction that the sample did
    /// not have.
    pub(crate) fn counts(&self, row: &RowType) -> Result<RowMeaning, String> {
        let nothing = |what: &String, reason| {
            Ok(RowMeaning::Nothing {
                what: what.clone(),
                reason,
            })
        };

        // The layout's keys match a row's register, its kinds or its meter. `ignore` wins, and else the last.
        let mut stated = None;
        for text in row.texts().chain([&row.meter]) {
            match self.listed.get(text) {
                Some(RegisterKind::Ignore) => return nothing(text, Exclusion::Ignored),
                Some(RegisterKind::Drawn) => stated = Some(Flow::Drawn),
                Some(RegisterKind::FedIn) => stated = Some(Flow::FedIn),
                None => {}
            }
        }

        let headings: Vec<(&String, Heading)> = row.texts().map(|text| (text, self.heading(text))).collect();
        for (text, heading) in headings
            .iter()
            .filter(|(text, _)| !self.listed.contains_key(*text))
        {
            if heading.may_be_heater() && !self.lists_media && stated.is_none() {
                return Err((*text).clone());
            }
            if **text == row.register
                && let Some(reason) = heading.foreign
            {
                return nothing(text, reason);
            }
            if let Some(reason) = heading.other_kind() {
                return nothing(text, reason);
            }
            if self.has_metered && heading.is_planned() && heading.flow().is_some() {
                return nothing(text, Exclusion::NotMetered);
            }
        }

        if stated.is_none() && (self.gas.contains(row) || Heading::read(&row.meter).is_other_medium()) {
            let name = if row.meter.is_empty() {
                &row.register
            } else {
                &row.meter
            };
            return nothing(name, Exclusion::OtherMedium);
        }
        if self.takes_grid && self.is_one_of_four(row, [Quantity::Used, Quantity::Made]) {
            return nothing(&row.name(), Exclusion::BehindMeter);
        }

        // Beside rows of gas or water, a kind must show that it is electricity.
        let is_electric = |heading: &Heading| {
            heading.is_electricity() || heading.is_energy() || heading.has_direction_word()
        };
        let kinds = &headings[usize::from(!row.register.is_empty())..];
        if let Some((kind, _)) = kinds.first()
            && self.has_other_media
            && self.lists_media
            && stated.is_none()
            && !kinds.iter().any(|(_, heading)| is_electric(heading))
        {
            return Err((*kind).clone());
        }
        self.energy(row, &headings, stated)
    }

    pub(super) fn is_energy(&self, row: &RowType) -> bool {
        matches!(self.counts(row), Ok(RowMeaning::Energy { .. }))
    }

    /// The direction, label and rank of a row of electricity. `stated` is the direction that the layout gives
    /// it.
    fn energy(
        &self,
        row: &RowType,
        headings: &[(&String, Heading)],
        stated: Option<Flow>,
    ) -> Result<RowMeaning, String> {
        // A kind needs a word for a direction, because one like `PV` may describe the customer.
        let directed = headings
            .iter()
            .filter(|(text, heading)| **text == row.register || heading.has_direction_word())
            .find_map(|(text, heading)| Some((*text, heading, self.quantity_of(heading)?)));
        let is_new = !row.register.is_empty() && !self.texts.contains_key(&row.register);
        if is_new && directed.is_none() && stated.is_none() && !self.has_default_flow {
            return Err(row.register.clone());
        }

        // A kind is part of the label only where it tells rows apart that would collide without it.
        let kind = directed
            .map(|(text, ..)| text)
            .or(row.kinds.iter().find(|kind| self.listed.contains_key(*kind)));
        let label = match kind.filter(|kind| **kind != row.register) {
            Some(kind) => format!("{} {kind}", row.register).trim().to_owned(),
            None => row.register.clone(),
        };

        let mut rank = directed.map_or_else(Rank::default, |(text, heading, _)| {
            self.rank(row, heading, self.listed.contains_key(text))
        });
        rank.is_part |= stated.is_none()
            && directed.is_some_and(|(_, heading, quantity)| self.has_total(heading, quantity));
        Ok(RowMeaning::Energy {
            flow: stated.or(directed.map(|(.., quantity)| quantity.flow())),
            is_stated: stated.is_some(),
            label,
            unit: headings.iter().find_map(|(_, heading)| heading.unit()),
            rank,
        })
    }

    fn rank(&self, row: &RowType, heading: &Heading, is_stated: bool) -> Rank {
        let (form, is_part) = heading.obis_form.unwrap_or_default();
        let pairs = self.pairs(row);
        let is_other_pair = match self.quantity(row) {
            Some(Quantity::Imported | Quantity::Exported) => pairs.house && !(pairs.grid && self.takes_grid),
            Some(Quantity::Used | Quantity::Made) => pairs.grid && !pairs.house,
            None => false,
        };
        Rank {
            measure: if is_stated {
                Measure::Whole
            } else {
                heading.measure()
            },
            is_other_pair: is_other_pair || heading.is_netted() && !is_stated,
            form,
            is_part,
            is_daily: false,
        }
    }

    /// Whether a register is a part of another one: `Afname Dag` of `Afname Totaal`, or `Bezug HT` and
    /// `Bezug NT` of `Bezug`.
    fn has_total(&self, heading: &Heading, quantity: Quantity) -> bool {
        let same = || {
            self.texts
                .iter()
                .filter(|(text, other)| {
                    !self.listed.contains_key(*text)
                        && !other.is_derived()
                        && self.quantity_of(other) == Some(quantity)
                })
                .map(|(_, other)| other)
        };
        let is_plain = |other: &Heading| !other.is_part() && other.subject() == heading.subject();
        let has_plain =
            heading.is_part() && same().filter(|other| other.is_part()).count() > 1 && same().any(is_plain);
        heading.obis.is_none() && !heading.is_total() && (has_plain || same().any(Heading::is_total))
    }
}
