//! Words and units that mark a column or a row as something other than metered electricity.

use crate::heading::quantity::Quantity;

/// Why something is no metered electricity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exclusion {
    Battery,
    Price,
    NotMetered,
    NotEnergy,
    OtherMedium,
    Derived,
    Reactive,
    OtherCode,
    Ignored,
    BehindMeter,
}

impl Exclusion {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Battery => "battery",
            Self::Price => "price or cost",
            Self::NotMetered => "forecast, limit or target",
            Self::NotEnergy => "not energy",
            Self::OtherMedium => "gas, water or heat",
            Self::Derived => "derived from metered values",
            Self::Reactive => "reactive or apparent energy",
            Self::OtherCode => "its OBIS code is not that of metered active energy",
            Self::BehindMeter => "overlaps import from the grid and export",
            Self::Ignored => "ignored by the layout",
        }
    }
}

/// Shares and remainders that follow from what the meter counted.
const DERIVED: &[&str] = &[
    "eigendeckung",
    "eigenverbrauch",
    "direktverbrauch",
    "selfconsumption",
    "eigenverbruik",
    "autoconsommation",
    "ideeller",
    "anteil",
    "restuberschuss",
    "gemeinschaftsuberschuss",
    "gemeinschaftsnutzung",
    "uberschusserzeugung",
    "teilnahmefaktor",
    "autoconsumo",
    "autoconsumida",
    "autocons",
];
const REACTIVE: &[&str] = &[
    "reactive",
    "reactiva",
    "reativa",
    "reattiva",
    "reactief",
    "blindarbeit",
    "blindleistung",
    "blindenergie",
    "blindstrom",
    "jalova",
    "bierna",
    "loisteho",
    "kvarh",
    "kvar",
    "varh",
    "kvah",
    "qload",
    "qgen",
];
const MONEY: &[&str] = &[
    "cost", "costs", "kosten", "price", "preis", "prijs", "prix", "precio", "preco", "prezzo", "cena",
    "pris", "hinta", "betrag", "bedrag", "montant", "importe", "coste", "costo", "cout", "eur", "euro",
    "chf", "usd", "gbp", "pln", "czk", "dkk", "sek", "nok",
];
/// Other measurements. With a unit of energy beside them, these words may describe a load:
/// `Water heater (kWh)`.
const MEASUREMENTS: &[&str] = &[
    "temp",
    "temperatur",
    "temperatura",
    "temperatuur",
    "lampotila",
    "ulkolampotila",
    "aussentemperatur",
    "voltage",
    "spannung",
    "tension",
    "tensione",
    "spanning",
    "volt",
    "volts",
    "ohm",
    "ohms",
    "kohm",
    "ampere",
    "amps",
    "frequency",
    "frequenz",
    "hz",
    "humidity",
    "irradiance",
    "radiation",
    "einstrahlung",
    "soc",
    "factor",
    "faktor",
    "pf",
    "cos",
    "vat",
    "kva",
    "wind",
    "speed",
    "cloud",
    "pressure",
];
const FUELS: &[&str] = &[
    "gas",
    "gaz",
    "erdgas",
    "aardgas",
    "gaas",
    "kaasu",
    "plyn",
    "plin",
    "fernwarme",
    "nahwarme",
    "stadsverwarming",
    "stadswarmte",
    "fjernvarme",
    "fjarrvarme",
    "kaukolampo",
];
const FUEL_STEMS: &[&str] = &[
    "gasverbr",
    "gasbezug",
    "gaszahl",
    "gasmeter",
    "warmeverbr",
    "warmemeng",
    "waterverbr",
    "wasserverbr",
];
const WATER_AND_HEAT: &[&str] = &[
    "water", "wasser", "eau", "agua", "acqua", "vand", "vatten", "vesi", "woda", "voda", "warme", "warmte",
    "heat", "chaleur", "varme", "teplo", "cieplo", "steam",
];
const HEAT: &[&str] = &["warme", "warmte", "heat", "chaleur", "varme", "teplo", "cieplo"];
/// Words that may go with water or heat when it is what a meter counts, unlike `Heat pump` or
/// `Haus am Wasser`.
const OF_A_MEDIUM: &[&str] = &[
    "meter", "zahler", "sensor", "total", "hot", "cold", "warm", "kalt", "district", "volume", "energy",
    "m3", "l", "dl", "gj", "kwh", "mwh",
];
const BATTERY_STEMS: &[&str] = &["akku", "batter", "bateria", "speicher", "powerwall"];
const ELECTRICITY: &[&str] = &[
    "electri", "elektri", "elettri", "eletri", "elektra", "strom", "stroom", "sahko", "elektro",
];
const CURRENCIES: &[&str] = &[
    "ct", "c", "p", "rp", "cent", "ore", "\u{f6}re", "\u{f8}re", "kr", "gr", "snt", "g", "kg", "\u{20ac}",
    "$", "\u{a3}",
];

fn has(words: &[String], list: &[&str]) -> bool {
    words.iter().any(|word| list.contains(&word.as_str()))
}

fn has_stem(words: &[String], stems: &[&str]) -> bool {
    words
        .iter()
        .any(|word| stems.iter().any(|stem| word.starts_with(stem)))
}

/// Whether the words name electricity.
pub(crate) fn is_electricity(words: &[String]) -> bool {
    has_stem(words, ELECTRICITY) || has(words, &["el", "elec", "power", "luz", "prad"])
}

/// Whether the words name gas, water or heat, and not electricity too.
pub(crate) fn is_other_medium(words: &[String]) -> bool {
    let fits = |word: &String| {
        WATER_AND_HEAT.contains(&word.as_str())
            || OF_A_MEDIUM.contains(&word.as_str())
            || Quantity::of_word(word).is_some()
    };
    let is_water_or_heat = has(words, WATER_AND_HEAT) && words.iter().all(fits);
    (is_fuel(words) || is_water_or_heat) && !is_electricity(words)
}

/// Whether the words name hot water or heat that may be an electric heater's load, as on a controlled-load
/// register.
pub(crate) fn may_be_heater(words: &[String]) -> bool {
    let is_warm = has(words, HEAT) || has(words, &["hot", "warm"]);
    let is_delivered = is_fuel(words) || has(words, &["district", "volume", "m3", "l", "dl", "gj"]);
    is_other_medium(words) && is_warm && !is_delivered && !is_heat_output(words)
}

fn is_fuel(words: &[String]) -> bool {
    has(words, FUELS) || has_stem(words, FUEL_STEMS)
}

/// Heat that is consumed may be an electric heater's load. Heat that is produced is never electricity.
fn is_heat_output(words: &[String]) -> bool {
    let is_made = |word: &String| Quantity::of_word(word) == Some(Quantity::Made);
    let is_compound = |word: &String| {
        is_made(word)
            && ["warme", "warmte", "varme"]
                .iter()
                .any(|stem| word.starts_with(stem))
    };
    has(words, HEAT) && words.iter().any(is_made) && !has(words, &["pv"])
        || words.iter().any(is_compound)
        || has(words, &["thermal", "thermische"]) && has(words, &["energy", "energie", "output"])
}

/// Whether a word describes any battery and its flows, and so doesn't say whose it is.
pub(super) fn is_about_storage(word: &str) -> bool {
    const STEMS: &[&str] = &[
        "accu", "charg", "discharg", "stor", "lade", "ladung", "belad", "entlad", "entnahme",
    ];
    BATTERY_STEMS
        .iter()
        .chain(STEMS)
        .any(|stem| word.starts_with(stem))
        || MEASUREMENTS.contains(&word)
}

/// Whether a text has a unit of volume.
pub(crate) fn is_volume(text: &str) -> bool {
    let text = text.to_lowercase();
    text.trim() == "m3" || ["m\u{b3}", "(m3", "[m3"].iter().any(|unit| text.contains(unit))
}

/// `Import` of `Import incl. battery`.
fn without_remark(words: &[String]) -> &[String] {
    const REMARKS: &[&str] = &[
        "incl",
        "inkl",
        "including",
        "inklusive",
        "excl",
        "exkl",
        "excluding",
        "ohne",
        "without",
    ];
    let end = words.iter().position(|word| REMARKS.contains(&word.as_str()));
    let subject = &words[..end.unwrap_or(words.len())];
    if Quantity::of(subject).is_some() {
        subject
    } else {
        words
    }
}

/// Why a heading or a register is no metered electricity, if it says so.
pub(crate) fn reason(text: &str, words: &[String], has_energy_unit: bool) -> Option<Exclusion> {
    let lower = text.to_lowercase();
    let is_per_energy = ["/kwh", "/mwh"]
        .iter()
        .filter_map(|per| lower.split_once(per))
        .any(|(before, _)| {
            let unit = before.trim_end().rsplit([' ', '(', '[', '_']).next();
            unit.is_some_and(|unit| CURRENCIES.contains(&unit))
        });
    let is_charge = |word: &String| {
        [
            "preis",
            "kosten",
            "gebuhr",
            "vergutung",
            "pris",
            "prijs",
            "hinta",
            "kostnad",
        ]
        .iter()
        .any(|end| word.ends_with(end))
    };
    let is_ratio = ["w/m", "h/m2", "h/m\u{b2}", "/kwp"]
        .iter()
        .any(|unit| lower.contains(unit));
    let subject = without_remark(words);
    let is_storage_heater = has_stem(subject, &["speicherheiz", "speicherofen"]);
    let is_battery = has_stem(subject, BATTERY_STEMS) && !is_storage_heater || has(subject, &["accu"]);
    Some(match () {
        () if has(subject, DERIVED) => Exclusion::Derived,
        () if has(words, REACTIVE) => Exclusion::Reactive,
        () if is_fuel(words) && !is_electricity(words) => Exclusion::OtherMedium,
        () if is_heat_output(words) && !is_electricity(words) => Exclusion::OtherMedium,
        () if is_battery => Exclusion::Battery,
        () if is_per_energy || has(words, MONEY) || words.iter().any(is_charge) => Exclusion::Price,
        () if is_ratio || has(words, &["temperature", "co2"]) => Exclusion::NotEnergy,
        () if has_energy_unit => return None,
        () if is_other_medium(words) || is_volume(text) && text.trim().len() > 2 => Exclusion::OtherMedium,
        () if text.contains(['\u{20ac}', '$', '\u{a3}']) => Exclusion::Price,
        () if text.contains(['\u{b0}', '%']) || has(words, MEASUREMENTS) => Exclusion::NotEnergy,
        () => return None,
    })
}
