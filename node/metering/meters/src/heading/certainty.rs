//! Tells what a heading says unambiguously from what it only suggests.

use super::Heading;
use super::exclusions::is_about_storage;
use super::quantity::{self, Quantity};
use super::vocabulary::{AMOUNT, COUNTER, ENERGY, IDENTIFIER, POWER};

/// Words whose direction depends on who speaks: a utility delivers what a producer receives.
const RELATIVE: &[&str] = &["delivered", "received", "lieferung"];
/// What `Phase A` and `Phase R` number.
pub(crate) const PHASE: &str = "phase";
const GRID: &[&str] = &["grid", "togrid", "fromgrid", "netz", "net"];
const TOWARDS: &[&str] = &["to", "into", "ins", "zu", "zum", "naar", "vers"];
/// Words that name no particular load or plant.
const GENERAL: &[&str] = &[
    "in", "active", "ac", "dc", "meter", "reading", "house", "site", "mean", "average", "strom",
];

fn quantity_of(word: &str) -> Option<Quantity> {
    Quantity::of(&[word.to_owned()])
}

fn is_general(word: &str) -> bool {
    [AMOUNT, COUNTER, ENERGY, POWER, GENERAL, GRID]
        .iter()
        .any(|list| list.contains(&word))
        || quantity::is_total(word)
}

/// Whether it may number a thing, as `2`, `wr2` and `b` do.
fn is_number(word: &str) -> bool {
    word.len() == 1 || word.ends_with(|c: char| c.is_ascii_digit())
}

/// 2 for `2`, `wr2` and `b`.
fn ordinal(word: &str) -> Option<u32> {
    match word.as_bytes() {
        [letter @ b'a'..=b'z'] => Some(u32::from(letter - b'a') + 1),
        _ => word.trim_start_matches(char::is_alphabetic).parse().ok(),
    }
}

/// What a word numbers, if it is a number, a phase or a tariff. `before` are the words that precede it.
fn kind_of<'a>(word: &'a str, before: &'a [String]) -> Option<&'a str> {
    if quantity::is_tariff(word) {
        return Some("tariff");
    }
    if !is_number(word) {
        return None;
    }

    let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_bare = letters.is_empty() || word.len() == 1;
    let previous = before.last().map_or("", String::as_str);
    Some(if is_bare { previous } else { letters })
}

/// A thing that a heading numbers: `inverter` and `2` of `Inverter 2`, or `wr` and `2` of `WR2`.
struct Numbered<'a> {
    kind: &'a str,
    number: &'a str,
}

/// What the headings of a family have in common, such as those of one inverter's phases.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pattern<'a> {
    /// Their words, with `#` where they differ.
    words: Vec<&'a str>,
    /// What they number there: `l` for `L1`, `phase` for `Phase A`, and `tariff` for `HT`.
    pub(crate) kind: &'a str,
}

impl Heading {
    /// Whether it names an inverter's number or state, and not what that produced: `Inverter No.`
    pub(super) fn describes_inverter(&self) -> bool {
        const INVERTER: &[&str] = &["inverter", "wechselrichter", "onduleur", "inversor", "omvormer"];
        const PROPERTY: &[&str] = &[
            "sn", "address", "adresse", "type", "typ", "state", "mode", "error", "fault",
        ];
        let is_property =
            |word: &String| IDENTIFIER.contains(&word.as_str()) || PROPERTY.contains(&word.as_str());
        matches!(&self.words[..], [first, rest @ ..]
            if !rest.is_empty() && INVERTER.contains(&first.as_str()) && rest.iter().all(is_property))
    }

    /// Whether the direction that it names is a guess: `Delivered`, `Solar consumption`, `Solar pump`.
    pub(crate) fn has_doubtful_flow(&self) -> bool {
        let Some(flow) = self.flow() else { return false };
        if self.obis.is_some() || self.has(&["togrid", "fromgrid"]) {
            return false;
        }
        let mut words = self.subject();
        // A house may be where any energy is metered.
        words.retain(|word| {
            !(is_general(word) || self.has_direction_word() && ["home", "haus"].contains(word))
        });
        let is_mixed = words
            .iter()
            .filter_map(|word| quantity_of(word))
            .any(|other| other.flow() != flow);
        let is_definite = if self.has_direction_word() {
            self.words
                .iter()
                .any(|word| Quantity::of_word(word).is_some() && !RELATIVE.contains(&word.as_str()))
        } else {
            words.last().is_some_and(|word| quantity_of(word).is_some())
        };
        is_mixed || !is_definite
    }

    /// The words that narrow it down to some load or plant: `heat pump` of `Heat pump consumption`.
    fn qualifiers(&self) -> impl Iterator<Item = &str> {
        self.subject()
            .into_iter()
            .filter(|word| !is_general(word) && quantity_of(word).is_none())
    }

    /// Whether it names all of a quantity, and not that of some device.
    pub(crate) fn is_whole_quantity(&self) -> bool {
        self.qualifiers().next().is_none() && !self.has_doubtful_flow()
    }

    /// Whether it names a battery that may be a load, and not the house's storage: `Car battery charging`.
    pub(crate) fn may_be_battery_load(&self) -> bool {
        self.is_battery() && !self.is_measurement && !self.qualifiers().all(is_about_storage)
    }

    /// Whether it names what the house's storage took or gave.
    pub(crate) fn is_stored_energy(&self) -> bool {
        self.is_battery() && !self.is_measurement && !self.may_be_battery_load()
    }

    /// Whether both name the same energy, perhaps as a counter, a power or a tariff.
    pub(crate) fn names_same_as(&self, other: &Self) -> bool {
        self.obis.is_some() && other.obis.is_some() || self.qualifiers().eq(other.qualifiers())
    }

    /// Whether they differ only in punctuation, as `Solar` and `Solar+` do.
    pub(crate) fn has_words_of(&self, other: &Self) -> bool {
        self.words == other.words
    }

    /// Whether they number two things of a kind: `Inverter 1` and `Inverter 2`, `Flat A` and `Flat B`.
    pub(crate) fn is_sibling_of(&self, other: &Self) -> bool {
        self.words.len() == other.words.len()
            && self
                .words
                .iter()
                .zip(&other.words)
                .all(|(a, b)| a == b || is_number(a) && is_number(b))
    }

    /// Whether they differ only in such a number, so that neither can be a part of the other. OBIS codes and
    /// the tariff `T0` are no such numbers, because they also tell a total from its tariffs.
    pub(crate) fn is_peer_of(&self, other: &Self) -> bool {
        let has_code = self.obis.is_some() || other.obis.is_some();
        !has_code
            && self.is_part() == other.is_part()
            && self.is_sibling_of(other)
            && !self.has_words_of(other)
    }

    /// A pattern for each of its numbers, phases and tariffs. Headings that have a pattern in common may divide
    /// one sum among them.
    pub(crate) fn patterns(&self) -> Vec<Pattern<'_>> {
        let mut patterns = Vec::new();
        for (place, word) in self.words.iter().enumerate() {
            if let Some(kind) = kind_of(word, &self.words[..place]) {
                let mut words = Vec::from_iter(self.words.iter().map(String::as_str));
                words[place] = "#";
                patterns.push(Pattern { words, kind });
            }
        }
        patterns
    }

    fn numbered_things(&self) -> Vec<Numbered<'_>> {
        let mut things = Vec::new();
        let mut previous = "";
        for word in &self.words {
            let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
            let number = &word[letters.len()..];
            if !number.is_empty() {
                let kind = if letters.is_empty() { previous } else { letters };
                things.push(Numbered { kind, number });
            }
            previous = word;
        }
        things
    }

    /// Whether it names a part of another device than `total` does: `Inverter 2 L1` beside `Inverter 1 total`.
    pub(crate) fn is_part_of_peer_of(&self, total: &Self) -> bool {
        if self.obis.is_some() || total.obis.is_some() {
            return false;
        }

        let own_things = self.numbered_things();
        let total_things = total.numbered_things();
        let Some((device, total_device)) = own_things.first().zip(total_things.first()) else {
            return false;
        };
        let is_part = self.is_part() || own_things.len() > total_things.len();
        is_part && device.kind == total_device.kind && device.number != total_device.number
    }

    /// Whether it may name the sum of `parts`, as far as the numbers in the headings tell.
    pub(crate) fn may_be_sum_of(&self, parts: &[&Self]) -> bool {
        let has_peer = parts.iter().any(|part| self.is_peer_of(part));
        !has_peer && !parts.iter().all(|part| part.is_part_of_peer_of(self))
    }

    /// Whether it names the total of `all`, and not, like `Inverter 1 total`, that of one among its peers.
    pub(crate) fn is_total_of(&self, all: &[Self]) -> bool {
        self.is_total() && !all.iter().any(|other| self.is_peer_of(other))
    }

    /// Whether both are tariffs, or both phases, and differ in nothing else.
    pub(crate) fn is_division_like(&self, other: &Self) -> bool {
        if self.obis.is_some() && other.obis.is_some() {
            return true;
        }

        // A tariff may have several words, as `off peak` does.
        let other_words = |one: &Self| one.words.iter().filter(|word| !quantity::is_tariff(word)).count();
        self.subject() == other.subject()
            && self.period() == other.period()
            && other_words(self) == other_words(other)
    }

    /// What these headings count through, if they differ in nothing else: `inverter` for `Inverter 1` and
    /// `Inverter 2`. Other marks, as in `Power P` and `Power S` or in `P50` and `P90`, name other quantities.
    pub(crate) fn counted_kind<'a>(all: &[&'a Self]) -> Option<&'a str> {
        let (first, others) = all.split_first()?;
        let is_shared = |pattern: &Pattern<'_>| {
            others
                .iter()
                .all(|other| other.is_peer_of(first) && other.patterns().contains(pattern))
        };
        let pattern = first.patterns().into_iter().find(is_shared)?;
        if pattern.kind == PHASE {
            return Some(pattern.kind);
        }

        let place = pattern.words.iter().position(|word| *word == "#")?;
        let ordinals: Option<Vec<u32>> = all.iter().map(|one| ordinal(&one.words[place])).collect();
        let mut ordinals = ordinals?;
        ordinals.sort_unstable();
        let counts_up = ordinals[0] <= 1 && ordinals.windows(2).all(|pair| pair[0] + 1 == pair[1]);
        counts_up.then_some(pattern.kind)
    }

    /// Whether one is a tariff and the other a phase, which divide the same energy in two ways.
    pub(crate) fn cuts_across(&self, other: &Self) -> bool {
        let is_phase = |one: &Self| one.has(&["l1", "l2", "l3"]);
        self.is_part() && other.is_part() && is_phase(self) != is_phase(other)
    }

    pub(crate) fn is_at_grid(&self) -> bool {
        self.has(GRID)
    }

    /// Whether it names one of the flows between a roof, a house, a battery and the grid: `PV to Home`.
    pub(crate) fn is_route(&self) -> bool {
        let is_source = |word: &str| ["pv", "solar", "battery", "grid", "netz"].contains(&word);
        self.label.contains(['>', '\u{2192}'])
            || self.words.windows(2).any(|pair| {
                is_source(&pair[0]) && (TOWARDS.contains(&pair[1].as_str()) || pair[1] == "togrid")
            })
    }
}
