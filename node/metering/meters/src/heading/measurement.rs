//! Units that measure something other than active energy, such as volts, amperes, hertz and degrees.

use std::collections::BTreeSet;

use super::Heading;
use super::exclusions::Exclusion;

/// Units that are hardly ever a name. `V` and `A` may be that of a flat or a phase.
const UNITS: &[&str] = &[
    "%", "mV", "kV", "Vac", "Vdc", "mA", "Aac", "Adc", "Ah", "VA", "kVA", "VAh", "var", "Var", "VAr", "VAR",
    "Vars", "Hz", "degC", "degF", "grdC", "deg", "\u{2103}", "\u{2109}", "Ohm", "kOhm", "MOhm", "\u{3a9}",
    "k\u{3a9}", "M\u{3a9}", "rpm", "dBm", "hPa", "m/s",
];
/// Units that are spelled out, in any case.
const SPELLED: &[&str] = &["volts", "voltage", "amps", "ohms", "kohm", "kohms", "mohm"];
/// These may also give the length of an energy's interval: `Usage (h)`.
const DURATIONS: &[&str] = &["s", "min", "h"];
/// Letters and Roman numerals that show an `A` or a `V` beside them to be a name.
const NEIGHBOURS: &[&str] = &["B", "U", "IV"];
/// Words without their numbers.
const VOLTAGE: &[&str] = &[
    "voltage", "spannung", "volt", "vol", "uac", "udc", "upv", "vac", "vdc", "vpv",
];
const CURRENT: &[&str] = &["current", "courant", "amp", "iac", "idc", "ipv"];
/// Words that mean a current only with `A` in brackets.
const CIRCUIT: &[&str] = &["strom", "stroom", "l1", "l2", "l3"];

fn is_certain(symbol: &str) -> bool {
    let is_spelled = SPELLED.iter().any(|unit| unit.eq_ignore_ascii_case(symbol));
    UNITS.contains(&symbol) || is_spelled || symbol.starts_with(['\u{b0}', '\u{ba}'])
}

/// Whether a cell that states a unit has such a one.
pub(crate) fn is_unit(cell: &str) -> bool {
    let symbol = cell.trim_matches([' ', '(', ')', '[', ']']);
    is_certain(symbol) || matches!(symbol, "V" | "A")
}

/// The text in a heading that may be its unit.
struct Symbol<'a> {
    /// What comes before it.
    stem: &'a str,
    text: &'a str,
    is_bracketed: bool,
}

impl<'a> Symbol<'a> {
    /// A unit in brackets, or else the last word.
    fn of(name: &'a str) -> Option<Self> {
        let at = |start: usize, is_bracketed: bool| Self {
            stem: &name[..start],
            text: name[start..].split([')', ']']).next().unwrap_or_default().trim(),
            is_bracketed,
        };
        let mut bracketed = name
            .match_indices(['(', '['])
            .map(|(place, _)| at(place + 1, true));
        let is_known = |text: &str| is_unit(text) || DURATIONS.contains(&text) || NEIGHBOURS.contains(&text);
        bracketed
            .find(|one| is_known(one.text))
            .or_else(|| Some(at(name.rfind([' ', '_'])? + 1, false)))
            .filter(|one| is_known(one.text))
    }

    /// Whether the heading's words name what an `A` or a `V` measures.
    fn is_named_by(&self, words: &[String]) -> bool {
        let has = |list: &[&str]| {
            let mut words = words.iter();
            words.any(|word| list.contains(&word.trim_end_matches(|c: char| c.is_ascii_digit())))
        };
        match self.text {
            "V" => has(VOLTAGE),
            "A" => {
                has(CURRENT) || self.is_bracketed && words.iter().any(|word| CIRCUIT.contains(&word.as_str()))
            }
            _ => false,
        }
    }

    /// Whether it is the unit of another measurement, in a table that `has_volts` or not.
    fn is_unit_of(&self, heading: &Heading, has_volts: bool) -> bool {
        let names_energy = heading.is_energy() || heading.is_power() || heading.is_amount();
        let is_named = self.is_named_by(&heading.words) && !names_energy;
        if let Some(unit) = heading.unit() {
            // `Phase W voltage (V)` and `Inverter 10 kW frequency (Hz)` are no powers.
            return unit.is_power()
                && self.is_bracketed
                && (is_named || is_certain(self.text) && !names_energy);
        }
        let is_apart = self.is_bracketed || heading.flow().is_none();
        match self.text {
            text if is_certain(text) => self.is_bracketed || is_apart && !names_energy,
            _ if names_energy => false,
            "V" => is_named || self.is_bracketed,
            "A" => is_named || has_volts && is_apart,
            text => {
                DURATIONS.contains(&text)
                    && self.is_bracketed
                    && !heading.topic().iter().all(|word| *word == text)
            }
        }
    }
}

/// Whether a text by itself has such a unit in brackets. Other short texts may be names: `Garage (EV)`,
/// `Flat (A)`.
pub(super) fn is_in_brackets(text: &str, words: &[String]) -> bool {
    text.contains(['(', '['])
        && Symbol::of(text).is_some_and(|symbol| {
            symbol.is_bracketed
                && !NEIGHBOURS.contains(&symbol.text)
                && (symbol.text != "A" || symbol.is_named_by(words))
        })
}

/// Excludes the columns of a table that have such a unit. The other columns show whether `A` and `V` are
/// units or names.
pub(super) fn exclude(names: &[String], headings: &mut [Heading]) {
    let symbols = names.iter().enumerate();
    let mut symbols: Vec<(usize, Symbol<'_>)> = symbols
        .filter_map(|(column, name)| Some((column, Symbol::of(name)?)))
        .collect();
    let lettered: BTreeSet<&str> = symbols
        .iter()
        .filter(|(_, one)| NEIGHBOURS.contains(&one.text))
        .map(|(_, one)| one.stem)
        .collect();
    symbols.retain(|(_, one)| !lettered.contains(one.stem));
    let has_volts = symbols
        .iter()
        .any(|(column, one)| one.text == "V" && one.is_unit_of(&headings[*column], false));
    symbols.retain(|(column, one)| one.is_unit_of(&headings[*column], has_volts));
    // Of a table's only column the user knows best, and may read volt-amperes as watts.
    if let [(only, _)] = symbols[..]
        && !(0..headings.len()).any(|column| column != only && headings[column].may_be_energy())
    {
        return;
    }
    for (column, _) in symbols {
        let heading = &mut headings[column];
        heading.is_measurement = true;
        heading.foreign.get_or_insert(Exclusion::NotEnergy);
    }
}
