//! Interprets a column heading in many languages: meter, unit, direction, kind of value.

use crate::base::energy::{Flow, Unit};
use crate::base::text::words;
use crate::base::timestamp::IntervalLabel;
use crate::base::unit::{WATT_SECONDS, unit, watt_seconds};
use crate::base::zone;
use crate::heading::exclusions::Exclusion;
use crate::heading::obis::Obis;
use crate::heading::quantity::Quantity;
use crate::heading::rank::{Form, Measure};

pub(crate) mod certainty;
pub(crate) mod exclusions;
pub(crate) mod flag;
pub(crate) mod measurement;
pub(crate) mod obis;
pub(crate) mod quantity;
pub(crate) mod rank;
mod vocabulary;
use vocabulary::{
    AMOUNT, CALENDAR, COUNTER, DEVICE, DIRECTION, END, ENERGY, HOUR, IDENTIFIER, KIND, METER, METER_ID,
    MOMENTARY, PEAK, PERIOD, PLANNED, POWER, PRICE, QUALITY, REGISTER, RESOLUTION, START, UNIT, WHOSE,
};

/// What a heading says in plain words: `+A` and `P+` are drawn, `A-` is fed in, and `energiaVertida` is two
/// words.
fn spoken(text: &str) -> Vec<String> {
    let mut plain = String::with_capacity(text.len() + 8);
    for part in text.split_inclusive([' ', '/', '(', '[', '_', ',', ';']) {
        let sign = part.trim_end_matches([' ', '/', '(', '[', '_', ',', ';', ')', ']']);
        match sign {
            "+A" | "A+" | "+P" | "P+" => plain.push_str("import "),
            "-A" | "A-" | "-P" | "P-" | "\u{2212}A" | "A\u{2212}" => plain.push_str("export "),
            _ => {
                let mut small = 0;
                for c in part.chars() {
                    if c.is_uppercase() && small > 1 {
                        plain.push(' ');
                    }
                    small = if c.is_lowercase() { small + 1 } else { 0 };
                    plain.push(c);
                }
            }
        }
    }
    let mut said = quantity::joined(words(&plain));
    // `Ws` may also be a wind speed, so it must be in brackets, alone, or after a word for energy.
    if let Some(stem) = text.trim_end_matches([' ', ')', ']']).strip_suffix("Ws")
        && let Some((last, others)) = said.split_last_mut().filter(|(last, _)| *last == "ws")
        && (stem.is_empty()
            || stem.ends_with(['(', '['])
            || Quantity::of(others).is_some()
            || others.iter().any(|word| ENERGY.contains(&word.as_str())))
    {
        WATT_SECONDS.clone_into(last);
    }
    said
}

/// Which way energy flowed, by the name of a file or a sheet, or a title. They are called `export` whatever
/// is in them.
pub(crate) fn flow_of_title(text: &str) -> Option<Flow> {
    match Obis::of(text) {
        Some(Obis::Energy(quantity, _)) => return Some(quantity.flow()),
        Some(Obis::Other) => return None,
        None => {}
    }
    let plain = words(text);
    let is_file = |word: &String| matches!(word.as_str(), "export" | "import") && plain.contains(word);
    let said: Vec<String> = spoken(text).into_iter().filter(|word| !is_file(word)).collect();
    Quantity::of(&said).map(Quantity::flow)
}

/// Whether a heading is just `meter`. Its cells are names, even if they look like directions or dates.
pub(crate) fn is_plain_meter(heading: &str) -> bool {
    heading.trim().eq_ignore_ascii_case("meter")
}

/// What one heading says.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heading {
    words: Vec<String>,
    /// What its OBIS number counts.
    pub(crate) obis: Option<Obis>,
    /// The longest part with eight digits or more: a meter's number.
    pub(crate) meter: Option<String>,
    /// It names two of them.
    pub(crate) is_pair: bool,
    /// What is left of it without the meter, the unit and brackets.
    pub(crate) label: String,
    /// Why it is no metered electricity.
    pub(crate) foreign: Option<Exclusion>,
    /// It has a short text in brackets that is no unit of energy: `Strom L1 (A)`.
    pub(crate) has_other_unit: bool,
    /// That text is known as the unit of another measurement.
    pub(crate) is_measurement: bool,
    /// How its OBIS number expresses energy, and whether that is a tariff.
    pub(crate) obis_form: Option<(Form, bool)>,
}

impl Heading {
    pub(crate) fn read(text: &str) -> Self {
        let is_number = |part: &str| part.bytes().filter(u8::is_ascii_digit).count() >= 8;
        let numbers: Vec<&str> = text
            .split(|c: char| !c.is_alphanumeric())
            .filter(|part| is_number(part))
            .collect();
        let meter = numbers.iter().copied().max_by_key(|part| part.len());
        let said = spoken(text);
        let obis = Obis::of(text);
        let has_watt_seconds = said.len() > 1 && said.last().is_some_and(|word| word == WATT_SECONDS);
        let mut label = String::new();
        for part in text.split([' ', '_', '(', ')', '[', ']']) {
            let is_unit = words(part)
                .first()
                .is_some_and(|word| unit(word).is_some() || word == "in")
                || has_watt_seconds && watt_seconds(part).is_some();
            // `+A/40123456` is called `+A`.
            let part = match numbers.iter().find_map(|number| part.split_once(*number)) {
                Some((before, _)) => before.trim_end_matches(['/', '-', ':']),
                None => part,
            };
            if part.is_empty() || part == "-" || is_unit {
                continue;
            }
            if !label.is_empty() {
                label.push(if text.contains('_') { '_' } else { ' ' });
            }
            label.push_str(part);
        }
        let has_unit = said.iter().any(|word| unit(word).is_some());
        let is_short = |part: &str| {
            let inside = part.split([')', ']']).next().unwrap_or_default();
            let is_tariff = words(inside)
                .iter()
                .any(|word| quantity::is_tariff(word) || is_numbered_part(word));
            inside.chars().count() <= 5 && !is_tariff && !inside.starts_with(|c: char| c.is_ascii_digit())
        };
        let other_code = (obis == Some(Obis::Other)).then_some(Exclusion::OtherCode);
        Self {
            foreign: exclusions::reason(text, &said, has_unit).or(other_code),
            has_other_unit: !has_unit && text.split(['(', '[']).skip(1).any(is_short),
            is_measurement: !has_unit && measurement::is_in_brackets(text, &said),
            obis_form: obis::form(text),
            words: said,
            obis,
            is_pair: matches!(numbers[..], [one, other] if one.len() == other.len()),
            meter: meter.map(str::to_owned),
            label,
        }
    }

    /// Reads the headings of a table, each in the light of the others.
    pub(crate) fn of_table(names: &[String]) -> Vec<Self> {
        let read = |name: &String| match name.as_str() {
            // As a whole heading, it is more likely a wind speed than a unit.
            "Ws" => Self {
                words: words(name),
                ..Self::read(name)
            },
            _ => Self::read(name),
        };
        let mut headings: Vec<Self> = names.iter().map(read).collect();
        measurement::exclude(names, &mut headings);
        headings
    }

    fn has(&self, set: &[&str]) -> bool {
        self.words.iter().any(|word| set.contains(&word.as_str()))
    }

    pub(crate) fn is(&self, word: &str) -> bool {
        self.words.iter().any(|own| own == word)
    }

    /// What it counts.
    pub(crate) fn quantity(&self) -> Option<Quantity> {
        match self.obis {
            Some(Obis::Energy(quantity, _)) => Some(quantity),
            Some(Obis::Other) => None,
            None if self.describes_inverter() => None,
            None => Quantity::of(&self.words),
        }
    }

    /// Which way energy flowed.
    pub(crate) fn flow(&self) -> Option<Flow> {
        self.quantity().map(Quantity::flow)
    }

    /// What is left of its words without numbers, units, and tariffs: two columns that differ in nothing else
    /// are parts of a sum.
    pub(crate) fn subject(&self) -> Vec<&str> {
        let is_part = |word: &str| {
            word.bytes().any(|byte| byte.is_ascii_digit())
                || unit(word).is_some()
                || quantity::is_tariff(word)
        };
        self.words
            .iter()
            .map(String::as_str)
            .filter(|word| !is_part(word))
            .collect()
    }

    pub(crate) fn is_total(&self) -> bool {
        self.words.iter().any(|word| quantity::is_total(word))
    }

    pub(crate) fn unit(&self) -> Option<Unit> {
        // `15 kW` in `Bezug (kWh), Anschluss 15 kW` is a rating.
        let is_rating = |at: usize| at > 0 && self.words[at - 1].bytes().all(|byte| byte.is_ascii_digit());
        let units = self.words.iter().enumerate();
        let units = units.filter_map(|(at, word)| Some((unit(word)?, at)));
        units
            .max_by_key(|(unit, at)| (!(unit.is_power() && is_rating(*at)), *at))
            .map(|(unit, _)| unit)
    }

    pub(crate) fn is_derived(&self) -> bool {
        self.foreign.is_some()
    }

    /// Whether anything in it suggests a column of electric energy.
    pub(crate) fn may_be_energy(&self) -> bool {
        let is_energy = self.is_energy() && !self.has_other_unit;
        !self.is_derived()
            && (self.flow().is_some() || self.unit().is_some() || self.is_amount() || is_energy)
    }

    /// Whether it names a direction, and not just a thing like `Haus 1`.
    pub(crate) fn has_direction_word(&self) -> bool {
        matches!(self.obis, Some(Obis::Energy(..)))
            || self.words.iter().any(|word| Quantity::of_word(word).is_some())
    }

    /// `Lieferung` is delivery to the grid for some portals, and to the customer for others.
    pub(crate) fn is_ambiguous(&self) -> bool {
        let mut directions = self.words.iter().filter(|word| Quantity::of_word(word).is_some());
        self.obis.is_none() && self.is("lieferung") && directions.all(|word| word == "lieferung")
    }

    /// Its subject without the words for a direction: `electricity` of `Electricity 1 Returned`.
    pub(crate) fn topic(&self) -> Vec<&str> {
        let mut subject = self.subject();
        subject.retain(|word| Quantity::of_word(word).is_none());
        subject
    }

    /// Whether it names a tariff or a phase.
    pub(crate) fn is_part(&self) -> bool {
        match self.obis_form {
            Some((_, is_tariff)) => is_tariff,
            None => self
                .words
                .iter()
                .any(|word| quantity::is_tariff(word) || is_numbered_part(word)),
        }
    }

    /// Which of a community member's measures it is.
    pub(crate) fn measure(&self) -> Measure {
        match self.obis {
            Some(Obis::Energy(_, measure)) if measure != Measure::Whole => measure,
            _ if self.has(&["restnetzbezug", "restnetzlieferung", "restbezug"]) => Measure::Rest,
            _ => Measure::Whole,
        }
    }

    /// Whether it is the part of a member's consumption that the community covered.
    pub(crate) fn is_community_share(&self) -> bool {
        self.has(&["eigendeckung", "gemeinschaftsnutzung"])
            || self.words.windows(2).any(|pair| pair == ["g", "03"])
    }

    pub(crate) fn is_power(&self) -> bool {
        self.has(POWER) || self.words.iter().any(|word| word.ends_with("leistung"))
    }

    pub(crate) fn is_peak(&self) -> bool {
        self.has(PEAK)
    }

    pub(crate) fn is_momentary(&self) -> bool {
        self.words
            .iter()
            .any(|word| MOMENTARY.iter().any(|stem| word.starts_with(stem)))
    }

    /// Whether it names a forecast, a limit or a target.
    pub(crate) fn is_planned(&self) -> bool {
        self.has(PLANNED) || self.words.iter().any(|word| word.ends_with("prognose"))
    }

    /// Whether it has only words for a price and a direction: `Unit Rate` and `Export earnings`, but not
    /// `Rate 1`.
    pub(crate) fn is_only_price(&self) -> bool {
        let fits = |word: &String| {
            PRICE.contains(&word.as_str()) || word == "unit" || Quantity::of_word(word).is_some()
        };
        self.has(PRICE) && self.words.iter().all(fits)
    }

    /// Whether it names an inverter's input: `DC Power`, `PV2`, `MPPT1`.
    pub(crate) fn is_direct_current(&self) -> bool {
        self.words.iter().any(|word| {
            let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
            matches!(stem, "dc" | "pdc" | "mppt") || stem == "pv" && word != stem
        })
    }

    /// A word like `2025`, `24h` or `15min`.
    pub(crate) fn period(&self) -> Option<&str> {
        self.words.iter().map(String::as_str).find(|word| {
            match word.trim_start_matches(|c: char| c.is_ascii_digit()) {
                "" => word.len() == 4 && word.starts_with("20"),
                suffix => suffix != *word && matches!(suffix, "min" | "h" | "d"),
            }
        })
    }

    pub(crate) fn is_kind(&self) -> bool {
        self.has(KIND) && self.words.len() <= 3 && !self.has(&["address", "adresse", "name"])
            || self.is_register()
    }

    /// Whether its numbers identify a row, a device or a part of the calendar.
    pub(crate) fn is_identifier(&self) -> bool {
        self.has(IDENTIFIER) || self.is_calendar() || self.describes_inverter()
    }

    pub(crate) fn is_calendar(&self) -> bool {
        self.has(CALENDAR)
    }

    pub(crate) fn is_resolution(&self) -> bool {
        let is = |word: &String| {
            RESOLUTION
                .iter()
                .any(|stem| word == stem || stem.len() > 3 && word.starts_with(stem))
        };
        self.words.iter().any(is)
    }

    pub(crate) fn is_electricity(&self) -> bool {
        exclusions::is_electricity(&self.words)
    }

    pub(crate) fn is_other_medium(&self) -> bool {
        exclusions::is_other_medium(&self.words)
    }

    pub(crate) fn may_be_heater(&self) -> bool {
        exclusions::may_be_heater(&self.words)
    }

    pub(crate) fn is_battery(&self) -> bool {
        self.foreign == Some(Exclusion::Battery)
    }

    /// Why rows of this type are no metered electricity. A long text, as a tariff's name, is not taken at its
    /// word.
    pub(crate) fn other_kind(&self) -> Option<Exclusion> {
        let is_attribute =
            self.words.len() > 1 && matches!(self.foreign, Some(Exclusion::Price | Exclusion::NotEnergy));
        let medium = self.is_other_medium().then_some(Exclusion::OtherMedium);
        medium
            .or(self.foreign)
            .filter(|_| self.obis.is_some() || self.words.len() <= 4 && !is_attribute)
    }

    /// Whether it is a balance of both directions.
    pub(crate) fn is_netted(&self) -> bool {
        self.has(&[
            "net",
            "netto",
            "netted",
            "saldo",
            "saldiert",
            "balance",
            "zbilansowaniu",
        ])
    }

    pub(crate) fn word_count(&self) -> usize {
        self.words.len()
    }

    /// Whether it is a plain word for a value.
    pub(crate) fn is_amount(&self) -> bool {
        self.has(AMOUNT)
    }

    /// Whether it speaks of energy at all.
    pub(crate) fn is_energy(&self) -> bool {
        self.has(ENERGY) && !self.has(&["factor", "faktor"])
    }

    /// Whether a word says that it is a counter.
    pub(crate) fn is_counter(&self) -> bool {
        self.has(COUNTER)
    }

    /// `Import T1`: mostly a counter, as Dutch meters name theirs.
    pub(crate) fn is_tariff_register(&self) -> bool {
        self.flow().is_some() && (self.is("t1") || self.is("t2"))
    }

    pub(crate) fn names(&self) -> Option<IntervalLabel> {
        // `De (heure)`, `A (heure)`: only as the first word do these mean a side.
        let first = self.words.first().map(String::as_str);
        if self.has(END) || first == Some("a") {
            Some(IntervalLabel::End)
        } else if self.has(START) || first == Some("de") {
            Some(IntervalLabel::Start)
        } else {
            None
        }
    }

    /// Whether the heading states the other end of an interval. Words that only suggest an end don't count.
    pub(crate) fn contradicts(&self, label: IntervalLabel) -> bool {
        self.names().is_some_and(|own| own != label)
            && self.has(START) != self.has(END)
            && !self.has(&["messzeitpunkt", "ablesezeitpunkt", "horodate"])
    }

    pub(crate) fn is_meter(&self) -> bool {
        let phrases = [
            ["meter", "id"],
            ["meter", "number"],
            ["meter", "no"],
            ["metering", "point"],
            ["entity", "id"],
        ];
        self.has(METER)
            || self
                .words
                .windows(2)
                .any(|pair| phrases.iter().any(|phrase| pair == phrase))
    }

    /// Whether it may tell rows apart that belong to several meters.
    pub(crate) fn is_whose(&self) -> bool {
        matches!(&self.words[..], [word] if WHOSE.contains(&word.as_str()))
    }

    /// Whether it names the id of a meter, which is used only in a table of several.
    pub(crate) fn is_meter_id(&self) -> bool {
        (self.has(METER_ID) || METER_ID.contains(&self.words.concat().as_str()))
            && !self.has(&["suffix", "checksum", "status"])
            && !self.may_be_energy()
    }

    /// Whether it may identify a customer, a place or a device.
    pub(crate) fn may_name_meter(&self) -> bool {
        let is_owner = |word: &String| WHOSE.contains(&word.as_str()) || DEVICE.contains(&word.as_str());
        self.words.iter().any(is_owner)
            && self
                .words
                .iter()
                .all(|word| is_owner(word) || IDENTIFIER.contains(&word.as_str()))
    }

    /// Whether it has only words for energy and intervals, so that a number in it is no house's.
    pub(crate) fn is_interval_value(&self) -> bool {
        let lists = [PERIOD, HOUR, ENERGY, AMOUNT, &["p", "active"]];
        let fits = |word: &String| {
            unit(word).is_some()
                || Quantity::of_word(word).is_some()
                || lists.iter().any(|list| list.contains(&word.as_str()))
        };
        !self.words.is_empty() && self.words.iter().all(fits)
    }

    /// Whether it may number the intervals of a day.
    pub(crate) fn is_period(&self) -> bool {
        self.has(PERIOD)
    }

    pub(crate) fn is_tariff(&self) -> bool {
        self.words.iter().any(|word| quantity::is_tariff(word))
    }

    pub(crate) fn is_register(&self) -> bool {
        let is_bearing = self.is_measurement || self.has(&["wind", "vent", "vind"]);
        self.has(REGISTER) || self.is_direction() && !is_bearing
    }

    pub(crate) fn is_direction(&self) -> bool {
        self.has(DIRECTION) && !self.has(REGISTER)
    }

    pub(crate) fn is_unit(&self) -> bool {
        self.has(UNIT)
    }

    pub(crate) fn is_quality(&self) -> bool {
        self.has(QUALITY)
    }

    pub(crate) fn is_time(&self) -> bool {
        self.has(&[
            "timestamp",
            "time",
            "unix",
            "epoch",
            "zeit",
            "zeitstempel",
            "datetime",
            "date",
            "datum",
            "zeitpunkt",
            "fecha",
            "data",
            "dato",
            "giorno",
            "jour",
            "tag",
            "dag",
        ]) || self.names().is_some()
    }

    pub(crate) fn is_hour(&self) -> bool {
        self.has(HOUR)
    }

    pub(crate) fn is_time_zone(&self) -> bool {
        self.has(&["timezone", "tz", "zeitzone", "tijdzone", "fuseau"]) || self.is("time") && self.is("zone")
    }

    pub(crate) fn zone(&self) -> Option<&'static str> {
        zone::of_words(&self.words)
    }
}

/// `t1`, `l3`, `f2`: a tariff or a phase.
fn is_numbered_part(word: &str) -> bool {
    matches!(word.as_bytes(), [b't' | b'l' | b'f', b'1'..=b'4'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_name_meter_label_unit_and_flow() {
        let heading = Heading::read("AT0010000000000000001000099990001 (0000000001) - Verbrauch [kWh]");
        assert_eq!(
            heading.meter.as_deref(),
            Some("AT0010000000000000001000099990001")
        );
        assert_eq!(
            (heading.label.as_str(), heading.unit()),
            ("Verbrauch", Some(Unit::KWh))
        );
        assert_eq!((heading.flow(), heading.is_derived()), (Some(Flow::Drawn), false));
        let heading = Heading::read("DE_KN_residential1_grid_import");
        assert_eq!(
            (heading.label.as_str(), heading.flow()),
            ("DE_KN_residential1_grid_import", Some(Flow::Drawn))
        );
        assert!(Heading::read("Ideeller Anteil (kWh)").is_derived());
        assert_eq!(Heading::read("Consumo_kWh").label, "Consumo");
        assert_eq!(Heading::read("Einspeisung in kWh").label, "Einspeisung");
        for (text, flow) in [
            ("energiaVertida_kWh", Some(Flow::FedIn)),
            ("Energija A-", Some(Flow::FedIn)),
            ("P+ (kWh)", Some(Flow::Drawn)),
            ("-A/40123456 [kW]", Some(Flow::FedIn)),
            ("House-A (kWh)", None),
            ("1-1:3.29.0 [kWh]", None),
        ] {
            assert_eq!(Heading::read(text).flow(), flow, "{text}");
        }
    }
}
