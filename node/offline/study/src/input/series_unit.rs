//! Compares a series' `unit` with what its file states.

use crate::CommunityError;
use crate::input::community::terms::{Measure, SeriesBlock};
use crate::input::currency;

/// Currencies of power exchanges, besides those that prices can be written in.
const CODES: [&str; 13] = [
    "AUD", "BGN", "CAD", "CZK", "DKK", "HUF", "INR", "JPY", "NOK", "NZD", "PLN", "RON", "SEK",
];

/// Refuses a unit or a currency that contradicts the first of the `captions` that states one.
pub(super) fn check(
    block: &SeriesBlock,
    captions: &[String],
    own_currency: &str,
) -> Result<(), CommunityError> {
    let Some(own) = block.measure(own_currency) else {
        return Ok(());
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
    for (place, caption) in captions.iter().enumerate() {
        let mut text = caption.to_lowercase().replace('₂', "2");
        for (word, meaning) in [
            ("co2eq", ""),
            ("co2e", ""),
            ("co2", ""),
            ("øre", "ct"),
            ("öre", "ct"),
            ("pence", "p"),
            ("c€", "ct"),
            ("¢", "ct"),
        ] {
            text = text.replace(word, meaning);
        }
        let words = text.split(|c: char| !c.is_alphabetic() && !"€£$".contains(c));
        let words: Vec<&str> = words
            .filter(|word| !["", "per", "pro", "je"].contains(word))
            .collect();
        let code = |word: &str| match word {
            // France, and any abbreviation.
            "fr" | "p" if !text.contains(&format!("{word}/kwh")) => None,
            _ => currency::code(word).or(CODES.into_iter().find(|code| code.eq_ignore_ascii_case(word))),
        };
        // `SpotPriceDKK`
        let capitals = caption
            .split(|c: char| !c.is_ascii_uppercase())
            .filter(|word| word.len() == 3);
        let capitals: Vec<String> = capitals.map(str::to_lowercase).collect();
        let all = words.iter().copied().chain(capitals.iter().map(String::as_str));
        let codes: Vec<&str> = all.filter_map(code).collect();
        if let Some(other) = codes.first()
            && own.0 == Measure::Price
            && !codes.iter().any(|code| currency::is_same(code, own_currency))
        {
            return refuse(
                caption,
                format!("convert the prices from {other} to {own_currency}, the community's currency"),
            );
        }
        let unit = |pair: &[&str]| {
            let amount = if ["currency", "kr"].contains(&pair[0]) {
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
        match words.windows(2).find_map(unit) {
            Some((stated, _)) if stated == own => break,
            Some((_, unit)) => return refuse(caption, format!("write unit = {unit:?}, or correct the file")),
            None => {}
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
    Ok(())
}
