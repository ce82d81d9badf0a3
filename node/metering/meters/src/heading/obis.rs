//! OBIS codes, which identify a meter register: `1-1:1.29.0` is energy drawn.

use crate::heading::quantity::Quantity;
use crate::heading::rank::{Form, Measure};

/// What an OBIS number stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obis {
    /// Electric energy that passed the meter.
    Energy(Quantity, Measure),
    /// Reactive energy, gas, a share of a community's energy: nothing that a meter drew or fed in.
    Other,
}

impl Obis {
    /// The first number in a text, with the measure beside it.
    pub(crate) fn of(text: &str) -> Option<Self> {
        let mut words = text.split([' ', '(', ')', '[', ']', '_', ';']);
        let energy = words.find_map(number)?;
        let measure = words.find_map(|word| match word {
            "G.01" => Some(Some(Measure::Whole)),
            "G.01T" => Some(Some(Measure::Taking)),
            "P.01" | "P.01T" => Some(Some(Measure::Rest)),
            _ if is_measure(word) => Some(None),
            _ => None,
        });
        Some(match (energy, measure) {
            (Some(quantity), None) => Self::Energy(quantity, Measure::Whole),
            (Some(quantity), Some(Some(measure))) => Self::Energy(quantity, measure),
            _ => Self::Other,
        })
    }
}

/// How the first OBIS number of electric energy in a text expresses it, and whether it is a tariff rather
/// than the total.
pub(crate) fn form(text: &str) -> Option<(Form, bool)> {
    let word = text
        .split([' ', '(', ')', '[', ']', '_', ';'])
        .find(|word| number(word).flatten().is_some())?;
    let mut parts = word.rsplit(':').next()?.split(['.', '*']).skip(1);
    let form = match parts.next()?.parse().ok()? {
        8_u8 => Form::Counter,
        9 => Form::Period,
        _ => Form::Profile,
    };
    let tariff = parts.next().and_then(|tariff| tariff.parse::<u8>().ok());
    Some((form, tariff.is_some_and(|tariff| tariff > 0 && tariff < 255)))
}

/// `G.02`, `G.03R`
fn is_measure(word: &str) -> bool {
    matches!(
        word.as_bytes(),
        [b'G' | b'P' | b'X', b'.', b'0'..=b'9', b'0'..=b'9', ..]
    )
}

/// `1-1:1.29.0`, `1-0:2.8.0*255`, `1.8.e`: what it counts, or nothing if that is no energy of a connection.
#[expect(clippy::option_option, reason = "none is no number of this kind")]
fn number(word: &str) -> Option<Option<Quantity>> {
    let (before, number) = word.rsplit_once(':').unwrap_or(("", word));
    let medium = before.rsplit(':').next().unwrap_or_default().split_once('-');
    let medium = medium
        .filter(|(medium, channel)| medium.parse::<u8>().is_ok() && channel.parse::<u8>().is_ok())
        .map(|(medium, _)| medium);
    let mut parts = number.split('*').next()?.split('.');
    let counted = parts.next()?;
    let kind = parts.next()?;
    let tariff = parts.next();
    let counted: u8 = counted.parse().ok()?;
    let kind: u8 = kind.parse().ok()?;
    // Without its medium a number looks like a date; but no tariff has the two digits of a year.
    let is_number = parts.next().is_none()
        && match medium {
            Some(_) => true,
            None => tariff.is_some_and(|tariff| tariff.len() == 1) && matches!(kind, 4..=9 | 29),
        };
    // 2 and 6 are peaks.
    let is_energy = medium.is_none_or(|medium| medium == "1") && !matches!(kind, 2 | 6);
    is_number.then_some(match counted {
        1 if is_energy => Some(Quantity::Imported),
        2 if is_energy => Some(Quantity::Exported),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_say_what_is_counted() {
        let energy = |quantity, measure| Some(Obis::Energy(quantity, measure));
        for (text, expected) in [
            ("1-1:1.29.0", energy(Quantity::Imported, Measure::Whole)),
            (
                "Bezug (1-0:1.8.0*255) [kWh]",
                energy(Quantity::Imported, Measure::Whole),
            ),
            ("2.8.0", energy(Quantity::Exported, Measure::Whole)),
            ("1.8.e", energy(Quantity::Imported, Measure::Whole)),
            ("1-1:1.9.0 G.01", energy(Quantity::Imported, Measure::Whole)),
            ("1-1:2.9.0 P.01T", energy(Quantity::Exported, Measure::Rest)),
            ("1-1:2.9.0 G.03", Some(Obis::Other)),
            ("1-1:3.29.0", Some(Obis::Other)),
            ("5.8.0", Some(Obis::Other)),
            ("7-20:99.33.17", Some(Obis::Other)),
            ("1.6.26", None),
            ("01.06.2026", None),
            ("12:30", None),
            ("0.5", None),
            ("Verbrauch", None),
        ] {
            assert_eq!(Obis::of(text), expected, "{text}");
        }
    }
}
