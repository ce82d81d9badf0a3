//! Classifies energy by its label, the only description that the ledger stores.

use crate::base::energy::Flow;
use crate::base::text::words;
use crate::heading::Heading;

const HIGH: &[&str] = &[
    "ht",
    "hp",
    "tag",
    "dag",
    "day",
    "jour",
    "peak",
    "high",
    "hoog",
    "normaal",
    "piek",
    "hochtarif",
    "punta",
    "pleines",
];
const MIDDLE: &[&str] = &["llano", "shoulder"];
const LOW: &[&str] = &[
    "nt",
    "hc",
    "nacht",
    "night",
    "nuit",
    "off",
    "offpeak",
    "low",
    "laag",
    "dal",
    "niedertarif",
    "valle",
    "creuses",
];
/// Words that are followed by the number of a tariff.
const NUMBERED: &[&str] = &["tarif", "tariff", "tarief", "tarifa", "strefa", "rate"];

/// A register that counts a part of the energy of one direction. Only parts of the same kind are known not to
/// overlap: `HT` may be `1.8.1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// High, middle or low tariff, in any language.
    Rate(u8),
    /// `1.8.2`, `T2`
    Tariff(u8),
    /// `L2`
    Phase(u8),
    /// `E2` of NEM12.
    Element(u8),
}

/// The meaning of a label.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meaning {
    pub(super) flow: Option<Flow>,
    pub(super) part: Option<Part>,
    /// Whether meter files use such a name for their energy.
    pub(super) is_heading: bool,
}

impl Meaning {
    pub(super) fn of(label: &str) -> Self {
        let heading = Heading::read(label);
        let element = match label.as_bytes() {
            [b'E', number @ b'1'..=b'9'] => Some((Flow::Drawn, Part::Element(number - b'0'))),
            [b'B', number @ b'1'..=b'9'] => Some((Flow::FedIn, Part::Element(number - b'0'))),
            _ => None,
        };
        let flow = element.map(|(flow, _)| flow).or_else(|| heading.flow());
        let part = match obis_tariff(label) {
            Some(0) => None,
            Some(tariff) => Some(Part::Tariff(tariff)),
            None => element
                .map(|(_, part)| part)
                .or_else(|| named_part(&words(label))),
        };
        Self {
            flow,
            part,
            is_heading: flow.is_some() || part.is_some() || heading.is_amount() || heading.is_energy(),
        }
    }

    /// Whether both are registers that count different energy.
    pub(super) fn is_disjoint(self, other: Self) -> bool {
        let parts = self.part.zip(other.part);
        parts.is_some_and(|(one, other)| {
            one != other && std::mem::discriminant(&one) == std::mem::discriminant(&other)
        })
    }
}

/// The last group of an OBIS code of active energy: 2 in `1-0:1.8.2*255`.
fn obis_tariff(label: &str) -> Option<u8> {
    let mut codes = label.split(|c: char| !c.is_ascii_digit() && c != '.');
    codes.find_map(|code| match code.split('.').collect::<Vec<_>>()[..] {
        ["1" | "2", "8" | "9" | "29", tariff] => tariff.parse().ok(),
        _ => None,
    })
}

fn named_part(words: &[String]) -> Option<Part> {
    let has = |list: &[&str]| words.iter().any(|word| list.contains(&word.as_str()));
    let short = words.iter().find_map(|word| match word.as_bytes() {
        [b't', number @ b'1'..=b'9'] => Some(Part::Tariff(number - b'0')),
        [b'l', number @ b'1'..=b'3'] => Some(Part::Phase(number - b'0')),
        _ => None,
    });
    let mut numbered = words
        .windows(2)
        .filter(|pair| NUMBERED.contains(&pair[0].as_str()));
    let numbered = numbered.find_map(|pair| pair[1].parse().ok().map(Part::Tariff));
    // "Off peak" contains a word of the high tariff, and "HT + NT" is a total.
    let rate = match (has(HIGH) && !has(&["off"]), has(MIDDLE), has(LOW)) {
        (true, false, false) => Some(Part::Rate(0)),
        (false, true, false) => Some(Part::Rate(1)),
        (false, false, true) => Some(Part::Rate(2)),
        _ => None,
    };
    short.or(numbered).or(rate)
}
