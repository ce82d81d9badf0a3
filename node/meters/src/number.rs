//! Numbers as people write them: `0,172`, `1.234,5`, `1 234.50`, `1,2E-05`.

use std::collections::BTreeSet;

/// What separates whole numbers from fractions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mark {
    /// `0,172`
    Comma,
    /// `0.172`
    Point,
}

impl Mark {
    fn byte(self) -> u8 {
        match self {
            Self::Comma => b',',
            Self::Point => b'.',
        }
    }

    fn other(self) -> Self {
        match self {
            Self::Comma => Self::Point,
            Self::Point => Self::Comma,
        }
    }

    /// Whether this character groups thousands beside this mark.
    fn groups(self, c: char) -> bool {
        matches!(c, ' ' | '\'' | '\u{2019}' | '\u{a0}' | '\u{202f}') || c == char::from(self.other().byte())
    }

    /// The mark that these cells agree on; `None` if both readings are possible, or they disagree.
    pub(crate) fn of<'a>(cells: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut proved = BTreeSet::new();
        let mut doubtful = false;
        for cell in cells {
            let last = cell.rfind([',', '.']);
            let Some(last) = last else { continue };
            let mark = if cell.as_bytes()[last] == b',' {
                Self::Comma
            } else {
                Self::Point
            };
            let groups = cell.matches(char::from(mark.byte())).count();
            let (whole, fraction) = (&cell[..last], &cell[last + 1..]);
            if groups > 1 {
                proved.insert(mark.other());
            } else if whole.contains(char::from(mark.other().byte()))
                || fraction.len() != 3
                || whole.trim_start_matches(['-', '+']).len() > 3
                || matches!(whole.trim_start_matches(['-', '+']), "" | "0" | "00" | "000")
            {
                proved.insert(mark);
            } else {
                doubtful = true;
            }
        }
        match (proved.len(), doubtful) {
            (1, _) => proved.pop_first(),
            (0, false) => Some(Self::Point),
            _ => None,
        }
    }
}

/// A decimal number, exactly as written: `mantissa × 10^-scale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decimal {
    mantissa: i128,
    scale: u32,
}

impl Decimal {
    const MOST_DIGITS: usize = 24;

    /// Reads a number with this decimal mark. Spaces, apostrophes and the other mark may group the digits.
    pub(crate) fn parse(text: &str, mark: Mark) -> Option<Self> {
        let text = text.trim();
        let (text, exponent) = match text.find(['e', 'E']) {
            Some(at) => (&text[..at], text[at + 1..].parse::<i32>().ok()?),
            None => (text, 0),
        };
        let (negative, digits) = match text.strip_prefix(['-', '\u{2212}']) {
            Some(rest) => (true, rest),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let (mut mantissa, mut seen, mut scale) = (0_i128, 0_usize, None::<u32>);
        // Digits since the last mark that groups thousands: always three.
        let mut group = None::<u32>;
        for c in digits.chars() {
            match c {
                '0'..='9' => {
                    seen += 1;
                    if seen > Self::MOST_DIGITS {
                        return None;
                    }
                    mantissa = mantissa * 10 + i128::from(u32::from(c) - u32::from('0'));
                    match &mut scale {
                        Some(scale) => *scale += 1,
                        None => group = group.map(|digits| digits + 1),
                    }
                }
                _ if c == char::from(mark.byte()) && scale.is_none() => scale = Some(0),
                _ if scale.is_none()
                    && seen > 0
                    && group.is_none_or(|digits| digits == 3)
                    && mark.groups(c) =>
                {
                    group = Some(0);
                }
                _ => return None,
            }
        }
        if seen == 0 || exponent.unsigned_abs() > 18 || group.is_some_and(|digits| digits != 3) {
            return None;
        }
        let scale = i64::from(scale.unwrap_or(0)) - i64::from(exponent);
        let mantissa = if negative { -mantissa } else { mantissa };
        match u32::try_from(scale) {
            Ok(scale) => Some(Self { mantissa, scale }),
            Err(_) => Some(Self {
                mantissa: mantissa.checked_mul(10_i128.pow(u32::try_from(-scale).ok()?))?,
                scale: 0,
            }),
        }
    }

    /// This many units of `unit` each, rounded to a whole number of them, halves away from zero.
    pub(crate) fn times(self, unit: i128) -> Option<i128> {
        let product = self.mantissa.checked_mul(unit)?;
        Some(match 10_i128.checked_pow(self.scale) {
            Some(divisor) => divide_rounded(product, divisor),
            None => 0,
        })
    }

    /// `self × 10^power`.
    pub(crate) fn power_of_ten(self, power: i32) -> Option<Self> {
        match u32::try_from(power) {
            Ok(power) => Some(Self {
                mantissa: self.mantissa.checked_mul(10_i128.checked_pow(power)?)?,
                ..self
            }),
            Err(_) => Some(Self {
                scale: self.scale + power.unsigned_abs(),
                ..self
            }),
        }
    }

    /// The product of two numbers.
    pub(crate) fn by(self, other: Self) -> Option<Self> {
        Some(Self {
            mantissa: self.mantissa.checked_mul(other.mantissa)?,
            scale: self.scale + other.scale,
        })
    }
}

/// `a / b`, halves away from zero; `b` is positive.
pub(crate) fn divide_rounded(a: i128, b: i128) -> i128 {
    let (quotient, rest) = (a / b, a % b);
    if rest.abs() >= b - rest.abs() {
        quotient + rest.signum()
    } else {
        quotient
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_write_them() {
        for (text, mark, thousandths) in [
            ("0,172", Mark::Comma, 172),
            ("1.234,5", Mark::Comma, 1_234_500),
            ("1 234.50", Mark::Point, 1_234_500),
            ("1'234.5", Mark::Point, 1_234_500),
            ("-0.5", Mark::Point, -500),
            ("\u{2212}3", Mark::Point, -3_000),
            (",5", Mark::Comma, 500),
            ("1,2E-02", Mark::Comma, 12),
            ("1.5e3", Mark::Point, 1_500_000),
            ("0.0005", Mark::Point, 1),
        ] {
            let read = Decimal::parse(text, mark).and_then(|number| number.times(1_000));
            assert_eq!(read, Some(thousandths), "{text}");
        }
        for text in ["", "-", "abc", "1,2,3", "12:30", "0.1.2", "1e99", "2026-01-01"] {
            assert_eq!(
                Decimal::parse(text, Mark::Comma).and_then(|n| n.times(1)),
                None,
                "{text}"
            );
        }
    }

    #[test]
    fn the_decimal_mark_is_found_or_asked_for() {
        assert_eq!(Mark::of(["0,172", "1,000"].into_iter()), Some(Mark::Comma));
        assert_eq!(Mark::of(["1.234,5"].into_iter()), Some(Mark::Comma));
        assert_eq!(Mark::of(["1.234.567"].into_iter()), Some(Mark::Comma));
        assert_eq!(Mark::of(["12", "0.5"].into_iter()), Some(Mark::Point));
        assert_eq!(Mark::of(["12", "7"].into_iter()), Some(Mark::Point));
        assert_eq!(Mark::of(["1.234", "2.500"].into_iter()), None);
        assert_eq!(Mark::of(["0,5", "0.5"].into_iter()), None);
    }
}
