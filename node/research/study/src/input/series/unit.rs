//! Compares a series' `unit` with what its file states.

use crate::CommunityError;
use crate::input::community::terms::{Measure, SeriesBlock};

/// Currencies of power exchanges. Unlike other codes, which may be words or areas, they count anywhere in a
/// heading.
const CODES: &str = "AUD BGN BRL CAD CHF CZK DKK EUR GBP HUF INR JPY NOK NZD PLN RON RSD SEK UAH USD";
/// Local signs in lower case, and the currencies that each may stand for.
const SIGNS: &[(&str, &str)] = &[
    ("€ euro euros", "EUR"),
    ("£ p pound pounds", "GBP"),
    ("rp fr sfr franken", "CHF"),
    ("$ dollar dollars", "$"),
    ("us$", "USD"),
    ("a$ au$", "AUD"),
    ("c$ ca$", "CAD"),
    ("nz$", "NZD"),
    ("s$", "SGD"),
    ("r$", "BRL"),
    ("kr kroner kronor øre öre ore", "DKK NOK SEK ISK"),
    ("tl ₺", "TRY"),
    ("kč kc kè", "CZK"),
    ("zł zl z³", "PLN"),
    ("lei leu", "RON MDL"),
    ("ft", "HUF"),
    ("лв lv", "BGN"),
    ("din дин", "RSD"),
    ("грн ₴", "UAH"),
    ("руб ₽", "RUB"),
    ("rs ₹", "INR PKR LKR NPR"),
    ("¥ 円 yen 元", "JPY CNY"),
    ("₩ 원", "KRW"),
    ("₪", "ILS"),
    ("₱", "PHP"),
    ("r", "ZAR"),
];
/// Hundredths of a currency, as headings write them.
const CENTS: &str = "ct cts ctm cent cents centen centi centů centów centavo centavos centime centimes centesimi cent€ cént céntimo \
    céntimos cêntimo cêntimos centimo centimos snt sentti senttiä senti ¢ c€ ct€ cts€ €c €ct €cent €cents ec eurc eurct eurcent \
    eurocent eurocents øre öre ører rappen pence grosz groszy";
/// Hundredths of one currency, which elsewhere are places or other words.
const LOCAL_CENTS: &[(&str, &str)] = &[("gr", "PLN"), ("hal", "CZK"), ("bani", "RON"), ("bani", "MDL")];
/// A word before `/kWh` with one of these in it is taken for cents.
const CENT_STEMS: [&str; 5] = ["cent", "cént", "sent", "цент", "λεπτ"];
const SYMBOLS: &str = "€£$₺₴₽₹¥₩₪₱³";

/// What a file shows of its currency, if it doesn't contradict the community's.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Currency {
    Stated,
    /// A sign that several currencies have.
    Shared(String),
    Unstated,
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

fn words(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| !c.is_alphabetic() && !SYMBOLS.contains(c));
    words
        .filter(|word| !["", "per", "pro", "je"].contains(word))
        .collect()
}

fn is_cents(word: &str, own_currency: &str) -> bool {
    let is_own = |code: &str| {
        currencies(&format!("({own_currency})"))
            .iter()
            .any(|(_, own)| has(own, code))
    };
    let is_local = |(name, code): &(&str, &str)| *name == word && is_own(code);
    has(CENTS, word) || LOCAL_CENTS.iter().any(is_local)
}

/// A caption in lower case, with joined words apart and `ct` for a factor of a hundredth.
fn spelled_out(caption: &str) -> String {
    let mut text = caption
        .replace("Cent", " Cent")
        .replace("Ct", " Ct")
        .to_lowercase();
    for energy in ["kwh", "mwh"] {
        text = text.replace(&format!("t{energy}"), &format!("t/{energy}"));
    }
    for factor in ["0.01", "0,01", "1/100"] {
        for before in ['(', '[', ' '] {
            text = text.replace(&format!("{before}{factor} "), &format!("{before}ct "));
        }
    }
    text
}

/// The words of `text` with `ct` for each spelling of cents, which may be followed by its currency: `cent EUR`.
fn with_plain_cents<'a>(text: &'a str, own_currency: &str) -> Vec<&'a str> {
    let mut plain = Vec::new();
    // A bracket separates a place from the unit: `CT (EUR/MWh)`.
    for part in text.split(['(', '[']) {
        let mut follows_cents = false;
        for word in words(part) {
            let is_currency = has("€ eur euro d de", word) || word.eq_ignore_ascii_case(own_currency);
            if follows_cents && is_currency {
                continue;
            }

            let word = if is_cents(word, own_currency) { "ct" } else { word };
            follows_cents = matches!(word, "ct" | "c");
            plain.push(word);
        }
    }
    plain
}

/// The word in a heading that may name cents, if no known unit was found in it.
fn possible_cents<'a>(heading: &str, words: &[&'a str], own_currency: &str) -> Option<&'a str> {
    // In capitals, it is more likely a place or a time zone.
    let stands_alone = |word: &str| {
        is_cents(word, own_currency) && word.len() > 2 || word == "ct" && !heading.contains("CT")
    };
    let heading = heading.to_lowercase().replace(' ', "");
    let is_per_energy = |word: &str| {
        CENT_STEMS.iter().any(|stem| word.contains(stem)) && heading.contains(&format!("{word}/kwh"))
    };
    words
        .iter()
        .copied()
        .find(|word| stands_alone(word) || is_per_energy(word))
}

/// The words of a caption that name money, each with the currencies that it may stand for.
fn currencies(caption: &str) -> Vec<(String, &'static str)> {
    let text = caption.to_lowercase().replace("pence", "p").replace("c€", "€");
    let words = words(&text);
    let named = words.iter().enumerate().filter_map(|(at, word)| {
        let is_per_energy = words.get(at + 1).is_some_and(|next| has("kwh mwh", next));
        let is_enclosed = text.contains(&format!("({word})")) || text.contains(&format!("[{word}]"));
        let is_sign = match *word {
            // Countries and abbreviations.
            "fr" | "lv" | "rs" | "p" | "r" | "ore" => {
                text.contains(&format!("{word}/kwh"))
                    || text.contains(&format!("{word}/mwh")) && *word != "fr"
            }
            _ => {
                is_per_energy
                    || is_enclosed
                    || word.len() > 3
                    || !word.bytes().all(|byte| byte.is_ascii_alphabetic())
            }
        };
        let sign = SIGNS
            .iter()
            .find(|(signs, _)| is_sign && has(signs, word))
            .map(|(_, codes)| *codes);
        let is_code = |code: &&str| {
            is_per_energy
                || has(CODES, code)
                || caption.contains(code)
                    && (is_enclosed || words.len() == 1 || text.contains("pric"))
                    && !has("ALL TOP", code)
        };
        Some((
            (*word).to_owned(),
            sign.or(community::currency::code(word).filter(is_code))?,
        ))
    });
    // `SpotPriceDKK`
    let capitals = caption.split(|c: char| !c.is_ascii_uppercase());
    let joined = capitals
        .filter_map(community::currency::code)
        .filter(|code| has(CODES, code) || caption.contains(&format!("rice{code}")));
    named
        .chain(joined.map(|code| (code.to_lowercase(), code)))
        .collect()
}

/// Refuses a unit or a currency that contradicts the first of the `captions` that states one.
pub(super) fn check(
    block: &SeriesBlock,
    captions: &[String],
    own_currency: &str,
) -> Result<Currency, CommunityError> {
    let Some(own) = block.measure(own_currency) else {
        return Ok(Currency::Unstated);
    };
    let refuse = |caption: &str, remedy: String| {
        let message = format!(
            "{:?} in {} contradicts unit = {:?}; {remedy}",
            caption.trim(),
            block.path.display(),
            block.unit
        );
        Err(CommunityError::about(&block.unit, message))
    };
    let mut found = Currency::Unstated;
    for (place, caption) in captions.iter().enumerate() {
        let mut text = spelled_out(caption).replace('₂', "2");
        for (word, meaning) in [
            ("co2eq", ""),
            ("co2e", ""),
            ("co2", ""),
            ("øre", "ct"),
            ("öre", "ct"),
            ("ore/", "ct/"),
            ("pence", "p"),
            ("c€", "ct"),
            ("¢", "ct"),
        ] {
            text = text.replace(word, meaning);
        }
        let words = words(&text);
        let named = currencies(caption);
        let is_own = |code: &str| {
            community::currency::is_same(code, own_currency)
                || currencies(&format!("({own_currency})"))
                    .iter()
                    .any(|(_, own)| has(own, code))
        };
        let mut matching = named.iter().filter(|(_, codes)| codes.split(' ').any(is_own));
        let is_shared = |codes: &str| codes == "$" || codes.contains(' ');
        // `NOK` beside `kr` settles it.
        let exact = named.iter().find(|(_, codes)| !is_shared(codes));
        let matching = matching.find(|(_, codes)| exact.is_none() || !is_shared(codes));
        match (matching, exact.or(named.first())) {
            _ if own.0 != Measure::Price => {}
            (Some((sign, codes)), _) if is_shared(codes) && found != Currency::Stated => {
                found = Currency::Shared(sign.clone())
            }
            (Some(_), _) => found = Currency::Stated,
            (None, Some((_, codes))) => {
                let other = codes.replace(' ', " or ");
                return refuse(
                    caption,
                    format!("convert the prices from {other} to {own_currency}, the community's currency"),
                );
            }
            (None, None) => {}
        }
        let unit = |pair: &[&str]| {
            let is_sign = named.iter().any(|(word, _)| word == pair[0]) && !has("p rp ore", pair[0]);
            let amount = if pair[0] == "currency" || is_sign {
                own_currency
            } else {
                pair[0]
            };
            let unit = format!("{amount}/{}", pair[1]);
            // Except for the heading, a caption may be about another column.
            let measure = SeriesBlock::measure_of(&unit, own_currency)
                .filter(|measure| place == 0 || measure.0 == own.0)?;
            Some((measure, unit))
        };
        match with_plain_cents(&text, own_currency).windows(2).find_map(unit) {
            Some((stated, _)) if stated == own => break,
            Some((_, unit)) => return refuse(caption, format!("write unit = {unit:?}, or correct the file")),
            None => {}
        }
        let is_in_cents = SeriesBlock::measure_of("ct/kWh", own_currency) == Some(own)
            || SeriesBlock::measure_of("ct/MWh", own_currency) == Some(own);
        if place == 0
            && own.0 == Measure::Price
            && !is_in_cents
            && let Some(word) = possible_cents(caption, &words, own_currency)
        {
            let remedy = format!(
                "write unit = \"ct/kWh\" if {word:?} is a hundredth of {own_currency}, or else correct the heading"
            );
            return refuse(caption, remedy);
        }
        // `price per MWh`
        if let Some(energy) = words.iter().find(|word| ["kwh", "mwh"].contains(word))
            && place == 0
            && !block.unit.to_lowercase().contains(energy)
        {
            return refuse(
                caption,
                format!("write a unit that ends in /{energy}, or correct the file"),
            );
        }
    }
    Ok(found)
}
