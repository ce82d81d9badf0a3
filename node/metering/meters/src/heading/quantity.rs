//! Words for consumption, production, import and export.

use crate::base::energy::Flow;

/// What a house's portal shows: the first two belong together, and so do the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Quantity {
    /// By the house, wherever it came from.
    Used,
    /// By the house, wherever it went.
    Made,
    /// From the grid.
    Imported,
    /// Into the grid.
    Exported,
}

const USED: &[&str] = &[
    "verbrauch",
    "verbraucht",
    "consumption",
    "consumed",
    "consumo",
    "consumida",
    "consumata",
    "consommation",
    "consommee",
    "verbruik",
    "verbruikt",
    "load",
    "pload",
    "usage",
    "use",
    "used",
    "demand",
    "spotreba",
    "forbrukning",
    "forbruk",
    "forbrug",
    "kulutus",
    "zuzycie",
    "fogyasztas",
];
const MADE: &[&str] = &[
    "erzeugung",
    "erzeugt",
    "erzeugte",
    "ertrag",
    "produziert",
    "production",
    "produced",
    "produccion",
    "producida",
    "producao",
    "produzida",
    "produzione",
    "prodotta",
    "produite",
    "productie",
    "opwek",
    "opgewekt",
    "opbrengst",
    "vyroba",
    "generation",
    "generated",
    "yield",
    "produktion",
    "produksjon",
    "tuotanto",
    "termeles",
    "produkcja",
    "wyprodukowana",
    "inverter",
    "wechselrichter",
    "onduleur",
    "inversor",
    "omvormer",
    "symo",
    "pac",
    "ppv",
    "eac",
];
const IMPORTED: &[&str] = &[
    "bezug",
    "bezogen",
    "netzbezug",
    "afname",
    "offtake",
    "prelevement",
    "soutirage",
    "import",
    "imported",
    "purchased",
    "drawn",
    "delivered",
    "prelievo",
    "prelevata",
    "odber",
    "ae",
    "withdrawal",
    "levering",
    "uttag",
    "pobor",
    "pobrana",
    "vetelezes",
    "prejeta",
    "preuzeta",
    "whin",
    "fromgrid",
];
const EXPORTED: &[&str] = &[
    "einspeisung",
    "eingespeist",
    "einspeiser",
    "rucklieferung",
    "lieferung",
    "injection",
    "injectee",
    "injectie",
    "teruglevering",
    "teruggeleverd",
    "export",
    "exported",
    "returned",
    "vertida",
    "excedente",
    "excedentaria",
    "immissione",
    "immessa",
    "injecao",
    "dodavka",
    "received",
    "as",
    "feedin",
    "inmatning",
    "innmating",
    "oddanie",
    "oddana",
    "wprowadzona",
    "betaplalas",
    "visszataplalas",
    "predana",
    "whout",
    "restnetzlieferung",
    "ruckspeisung",
    "ylijaamatuotanto",
    "togrid",
];
/// What words of German, Dutch and the North end in: `Netzeinspeisung`, `Stromverbrauch`.
const ENDINGS: &[(&str, Quantity)] = &[
    ("verbrauch", Quantity::Used),
    ("verbruik", Quantity::Used),
    ("forbrukning", Quantity::Used),
    ("erzeugung", Quantity::Made),
    ("produktion", Quantity::Made),
    ("ertrag", Quantity::Made),
    ("bezug", Quantity::Imported),
    ("einspeisung", Quantity::Exported),
];
/// What German compounds begin with: `Einspeiseleistung`, `Bezugsmenge`.
const STEMS: &[(&str, Quantity)] = &[
    ("verbrauchs", Quantity::Used),
    ("erzeugungs", Quantity::Made),
    ("bezugs", Quantity::Imported),
    ("einspeise", Quantity::Exported),
];
/// Things whose energy it is, where no other word says what it did.
const THINGS: &[(&str, Quantity)] = &[
    ("pv", Quantity::Made),
    ("solar", Quantity::Made),
    ("photovoltaik", Quantity::Made),
    ("photovoltaic", Quantity::Made),
    ("home", Quantity::Used),
    ("haus", Quantity::Used),
];
/// Words that mean something else together.
const PHRASES: &[(&str, &str, &str)] = &[
    ("feed", "in", "feedin"),
    ("fed", "in", "feedin"),
    ("fed", "into", "feedin"),
    ("from", "grid", "fromgrid"),
    ("grid", "consumption", "fromgrid"),
    ("aus", "netz", "fromgrid"),
    ("vom", "netz", "fromgrid"),
    ("to", "grid", "togrid"),
    ("into", "grid", "togrid"),
    ("ins", "netz", "togrid"),
    ("self", "consumption", "selfconsumption"),
    ("self", "consumed", "selfconsumption"),
    ("self", "use", "selfconsumption"),
    ("direkt", "verbraucht", "selfconsumption"),
    ("own", "use", "selfconsumption"),
    ("own", "consumption", "selfconsumption"),
    ("consumed", "directly", "selfconsumption"),
    ("directly", "consumed", "selfconsumption"),
    ("bio", "gas", "biogas"),
    ("gas", "station", "gasstation"),
    ("gas", "street", "gasstreet"),
    ("power", "wall", "powerwall"),
    ("kilowatt", "hours", "kwh"),
    ("kilowatt", "hour", "kwh"),
    ("watt", "hours", "wh"),
    ("watt", "seconds", "wattseconds"),
    ("k", "wh", "kwh"),
    ("k", "w", "kw"),
    ("kw", "h", "kwh"),
    ("mw", "h", "mwh"),
    ("w", "h", "wh"),
    ("kwh", "h", "kw"),
    ("mwh", "h", "mw"),
];
const TOTAL: &[&str] = &[
    "total",
    "totale",
    "totaal",
    "gesamt",
    "gesamtverbrauch",
    "summe",
    "sum",
    "suma",
    "totals",
    "subtotal",
    "gesamtsumme",
    "spaltensumme",
    "tagessumme",
    "somme",
    "totalt",
    "yhteensa",
    "celkem",
    "razem",
    "skupaj",
];
const TARIFFS: &[&str] = &[
    "ht",
    "nt",
    "hp",
    "hc",
    "tag",
    "nacht",
    "dag",
    "day",
    "night",
    "jour",
    "nuit",
    "peak",
    "off",
    "offpeak",
    "high",
    "low",
    "hoog",
    "laag",
    "normal",
    "normaal",
    "dal",
    "piek",
    "hochtarif",
    "niedertarif",
    "punta",
    "llano",
    "valle",
    "heures",
    "pleines",
    "creuses",
    "strefa",
    "tarif",
    "tariff",
];

impl Quantity {
    /// The first word decides, and first of all what says that the grid was at the other end.
    pub(crate) fn of(words: &[String]) -> Option<Self> {
        let at_grid = words.iter().find_map(|word| match word.as_str() {
            "fromgrid" => Some(Self::Imported),
            "togrid" => Some(Self::Exported),
            _ => None,
        });
        let thing = |word: &String| THINGS.iter().find(|(thing, _)| thing == word).map(|(_, it)| *it);
        at_grid
            .or_else(|| words.iter().find_map(|word| Self::of_word(word)))
            .or_else(|| words.iter().find_map(thing))
    }

    /// What one word says by itself.
    pub(crate) fn of_word(word: &str) -> Option<Self> {
        let lists = [
            (USED, Self::Used),
            (MADE, Self::Made),
            (IMPORTED, Self::Imported),
            (EXPORTED, Self::Exported),
        ];
        let listed = lists.iter().find(|(list, _)| list.contains(&word));
        let ending = || ENDINGS.iter().find(|(ending, _)| word.ends_with(ending));
        let compound = || {
            let mut nouns = ["leistung", "menge", "energie", "arbeit", "werte", "wert"].iter();
            let stem = nouns.find_map(|noun| word.strip_suffix(noun))?;
            STEMS.iter().find(|(known, _)| stem.ends_with(known))
        };
        listed
            .map(|(_, it)| *it)
            .or_else(|| ending().or_else(compound).map(|(_, it)| *it))
    }

    pub(crate) fn flow(self) -> Flow {
        match self {
            Self::Used | Self::Imported => Flow::Drawn,
            Self::Made | Self::Exported => Flow::FedIn,
        }
    }
}

/// The same words, with phrases as one.
pub(crate) fn joined(words: Vec<String>) -> Vec<String> {
    let mut joined: Vec<String> = Vec::with_capacity(words.len());
    for word in words {
        let phrase = joined.last().and_then(|last| {
            PHRASES
                .iter()
                .find(|(first, second, _)| first == last && *second == word)
        });
        match phrase {
            Some((_, _, meant)) => *joined.last_mut().expect("it has a first word") = (*meant).to_owned(),
            None => joined.push(word),
        }
    }
    joined
}

pub(crate) fn is_total(word: &str) -> bool {
    TOTAL.contains(&word)
}

/// Whether it names a part of the day or of the phases, or the like.
pub(crate) fn is_tariff(word: &str) -> bool {
    TARIFFS.contains(&word)
}
