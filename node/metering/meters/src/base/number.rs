//! Parses decimal numbers: `0,172`, `1.234,5`, `1 234.50`, `1,2E-05`.

use crate::base::fast_path;
use crate::base::unit::{Unit, unit, watt_seconds};

/// The powers of ten that fit in 64 bits. All are exact as `f64` too.
const POWERS_OF_TEN: [i64; 19] = {
    let mut powers = [1; 19];
    let mut exponent = 1;
    while exponent < powers.len() {
        powers[exponent] = 10 * powers[exponent - 1];
        exponent += 1;
    }
    powers
};

/// The decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DecimalMark {
    /// `0,172`
    Comma,
    /// `0.172`
    Point,
}

impl DecimalMark {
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

    /// The mark of a number that is taken to have no thousands separator.
    pub(crate) fn in_cell(cell: &str) -> Self {
        if cell.contains(',') {
            Self::Comma
        } else {
            Self::Point
        }
    }

    /// Whether this character groups thousands beside this mark.
    fn groups(self, c: char) -> bool {
        matches!(c, ' ' | '\'' | '\u{2019}' | '\u{a0}' | '\u{202f}') || c == char::from(self.other().byte())
    }

    /// The mark that a number can only be read with: `0,055` and `1.234,5` settle it, `5,200` does not.
    pub(crate) fn proved_by(cell: &str) -> Option<Self> {
        let last = memchr::memrchr2(b',', b'.', cell.as_bytes())?;
        let mark = if cell.as_bytes()[last] == b',' {
            Self::Comma
        } else {
            Self::Point
        };
        let whole = cell[..last].trim_start_matches(|c: char| !c.is_ascii_digit());
        if whole.contains(char::from(mark.byte())) {
            return Some(mark.other());
        }
        let fraction = &cell[last + 1..];
        let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
        let may_group = digits == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0');
        (!may_group || fraction[digits..].starts_with(['e', 'E'])).then_some(mark)
    }
}

/// Whether a cell begins and ends with a digit. Most do, and need no trimming.
fn is_bare(cell: &str) -> bool {
    let bytes = cell.as_bytes();
    bytes.first().is_some_and(u8::is_ascii_digit) && bytes.last().is_some_and(u8::is_ascii_digit)
}

/// Whether a cell begins with a digit, after any white space.
#[inline]
pub(crate) fn starts_with_digit(cell: &str) -> bool {
    let does = |text: &str| text.as_bytes().first().is_some_and(u8::is_ascii_digit);
    does(cell) || does(cell.trim_start())
}

/// Whether a cell has content: `-` and `NULL` count as empty.
#[inline]
pub(crate) fn is_filled(cell: &str) -> bool {
    is_bare(cell)
        || !matches!(
            cell.trim(),
            "" | "-" | "--" | "NULL" | "null" | "NaN" | "nan" | "n/a" | "N/A" | "#N/A"
        )
}

/// Whether a cell of a column of values has something in it. Portals have many ways to write that a value is
/// missing.
pub(crate) fn is_present(cell: &str) -> bool {
    const MISSING: &[&str] = &[
        "n.v.",
        "k.a.",
        "n.a.",
        "na",
        "n/d",
        "none",
        "nil",
        "?",
        "---",
        "\u{2013}",
        "\u{2014}",
        "#nv",
        "no data",
        "missing",
        "keine daten",
        "undefined",
        "unknown",
        "unavailable",
        "null",
        "nan",
        "n/a",
        "#n/a",
        "<na>",
        "n/e",
        "(null)",
        "\\n",
        "ei mitattu",
        "ei mitattu.",
        "not measured",
        "not available",
        "kein wert",
    ];
    if is_bare(cell) {
        return true;
    }
    let cell = cell.trim();
    cell.starts_with(|c: char| c.is_ascii_digit())
        || is_filled(cell) && !MISSING.iter().any(|missing| cell.eq_ignore_ascii_case(missing))
}

/// The number in a cell, and the unit of energy behind it: `0.412 kWh`, `="0,412"`.
pub(crate) fn split_unit(cell: &str) -> (&str, Option<Unit>) {
    if is_bare(cell) {
        return (cell, None);
    }
    let cell = cell.trim().trim_start_matches('=').trim_matches(['"', '\'']);
    let number = cell.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let suffix = Some(&cell[number.len()..]).filter(|suffix| (1..=3).contains(&suffix.len()));
    match suffix.and_then(|suffix| unit(&suffix.to_ascii_lowercase()).or_else(|| watt_seconds(suffix))) {
        Some(unit) => (number.trim_end(), Some(unit)),
        None => (cell, None),
    }
}

/// Whether a cell is a number with either decimal mark.
pub(crate) fn is_number(cell: &str) -> bool {
    let (number, _) = split_unit(cell);
    Decimal::parse(number, DecimalMark::Point)
        .or_else(|| Decimal::parse(number, DecimalMark::Comma))
        .is_some()
}

/// A decimal number, exactly as written: `mantissa × 10^-scale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decimal {
    mantissa: i128,
    scale: u32,
}

/// An optional [`Decimal`] of up to 18 characters like `412` or `-0.412`, in a third of the memory.
#[derive(Clone, Copy)]
pub(crate) enum Simple {
    None,
    Some { mantissa: i64, scale: u8 },
}

impl Simple {
    /// Without a `mark`, it reads only whole numbers.
    #[inline]
    pub(crate) fn parse(text: &[u8], mark: Option<DecimalMark>) -> Self {
        let (sign, digits) = match text {
            [b'-', digits @ ..] => (-1, digits),
            digits => (1, digits),
        };
        if !(1..=18).contains(&digits.len()) || !fast_path::is_enabled() {
            return Self::None;
        }
        let mut mantissa = 0_i64;
        let mut scale = 0;
        for (at, byte) in digits.iter().enumerate() {
            if byte.is_ascii_digit() {
                mantissa = mantissa * 10 + i64::from(byte - b'0');
            } else if Some(*byte) == mark.map(DecimalMark::byte)
                && scale == 0
                && (1..digits.len() - 1).contains(&at)
            {
                scale = digits.len() - 1 - at;
            } else {
                return Self::None;
            }
        }
        Self::Some {
            mantissa: sign * mantissa,
            scale: scale as u8,
        }
    }

    #[inline]
    pub(crate) fn decimal(self) -> Option<Decimal> {
        match self {
            Self::None => None,
            Self::Some { mantissa, scale } => Some(Decimal {
                mantissa: mantissa.into(),
                scale: scale.into(),
            }),
        }
    }
}

impl Decimal {
    const MAX_DIGITS: usize = 24;

    /// The fast path of [`Self::parse`].
    #[inline]
    pub(crate) fn parse_simple(text: &str, mark: Option<DecimalMark>) -> Option<Self> {
        Simple::parse(text.as_bytes(), mark).decimal()
    }

    /// Reads a number with this decimal mark. Spaces, apostrophes and the other mark may group the digits.
    pub(crate) fn parse(text: &str, mark: DecimalMark) -> Option<Self> {
        if let Some(number) = Self::parse_simple(text, Some(mark)) {
            return Some(number);
        }
        let text = text.trim();
        let (text, exponent) = match text.bytes().position(|byte| matches!(byte, b'e' | b'E')) {
            Some(at) => (&text[..at], text[at + 1..].parse::<i32>().ok()?),
            None => (text, 0),
        };
        let (negative, digits) = match text.strip_prefix(['-', '\u{2212}']) {
            Some(rest) => (true, rest),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let mut mantissa = 0_i128;
        let mut seen = 0_usize;
        let mut scale = None::<u32>;
        // Digits since the last mark that groups thousands: always three.
        let mut group = None::<u32>;
        for c in digits.chars() {
            match c {
                '0'..='9' => {
                    seen += 1;
                    if seen > Self::MAX_DIGITS {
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
                    && mantissa > 0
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
    #[inline]
    pub(crate) fn times(self, unit: i128) -> Option<i128> {
        self.times_exactly(unit).or_else(|| self.times_rounded(unit))
    }

    /// The fast path of [`Self::times`]: both factors have 64 bits, and nothing is rounded.
    #[inline]
    fn times_exactly(self, unit: i128) -> Option<i128> {
        let mantissa = i64::try_from(self.mantissa).ok()?;
        let unit = i64::try_from(unit).ok()?;
        let factor = match self.scale {
            _ if !fast_path::is_enabled() => return None,
            0 => unit,
            scale => {
                let divisor = POWERS_OF_TEN.get(scale as usize)?;
                (unit % divisor == 0).then_some(unit / divisor)?
            }
        };
        Some(i128::from(mantissa) * i128::from(factor))
    }

    #[inline(never)]
    fn times_rounded(self, unit: i128) -> Option<i128> {
        let product = self.mantissa.checked_mul(unit)?;
        Some(match 10_i128.checked_pow(self.scale) {
            Some(divisor) => divide_rounded(product, divisor),
            None => 0,
        })
    }

    /// A number of a machine format: a decimal point and no thousands separators.
    pub(crate) fn plain(text: &str) -> Option<Self> {
        let is_plain = |byte: u8| byte.is_ascii_digit() || b".+-eE".contains(&byte);
        Self::parse(text, DecimalMark::Point).filter(|_| text.bytes().all(is_plain))
    }

    pub(crate) fn is_zero(self) -> bool {
        self.mantissa == 0
    }

    /// For comparisons that tolerate rounding.
    #[inline]
    pub(crate) fn lossy(self) -> f64 {
        let divisor = match POWERS_OF_TEN.get(self.scale as usize) {
            Some(1) => return to_f64(self.mantissa),
            Some(power) if fast_path::is_enabled() => *power as f64,
            _ => 10_f64.powi(i32::try_from(self.scale).unwrap_or(i32::MAX)),
        };
        to_f64(self.mantissa) / divisor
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

/// Converts through `i64` where it fits, which is one instruction instead of a library call.
#[inline]
pub(crate) fn to_f64(number: i128) -> f64 {
    #[cold]
    #[inline(never)]
    fn wide(number: i128) -> f64 {
        // Otherwise the compiler makes this call for every number, and picks a result afterwards.
        std::hint::black_box(number) as f64
    }
    i64::try_from(number).map_or_else(|_| wide(number), |number| number as f64)
}

/// `a / b` and `a % b`, in 64 bits where they fit; `b` is positive.
#[inline]
pub(crate) fn divide(a: i128, b: i128) -> (i128, i128) {
    match (i64::try_from(a), i64::try_from(b)) {
        (Ok(a), Ok(b)) if fast_path::is_enabled() => ((a / b).into(), (a % b).into()),
        _ => (a / b, a % b),
    }
}

/// `a / b`, halves away from zero; `b` is positive.
#[inline]
pub(crate) fn divide_rounded(a: i128, b: i128) -> i128 {
    let (quotient, rest) = divide(a, b);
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
            ("0,172", DecimalMark::Comma, 172),
            ("1.234,5", DecimalMark::Comma, 1_234_500),
            ("1 234.50", DecimalMark::Point, 1_234_500),
            ("1'234.5", DecimalMark::Point, 1_234_500),
            ("-0.5", DecimalMark::Point, -500),
            ("\u{2212}3", DecimalMark::Point, -3_000),
            (",5", DecimalMark::Comma, 500),
            ("1,2E-02", DecimalMark::Comma, 12),
            ("1.5e3", DecimalMark::Point, 1_500_000),
            ("0.0005", DecimalMark::Point, 1),
        ] {
            let read = Decimal::parse(text, mark).and_then(|number| number.times(1_000));
            assert_eq!(read, Some(thousandths), "{text}");
        }
        for text in ["", "-", "abc", "1,2,3", "12:30", "0.1.2", "1e99", "2026-01-01"] {
            assert_eq!(
                Decimal::parse(text, DecimalMark::Comma).and_then(|n| n.times(1)),
                None,
                "{text}"
            );
        }
    }

    #[test]
    fn some_numbers_settle_the_decimal_mark() {
        for cell in [
            "0,172",
            "1.234,5",
            "1.234.567",
            "-0,055 kWh",
            "1234,567",
            "1,234E-03",
        ] {
            assert_eq!(DecimalMark::proved_by(cell), Some(DecimalMark::Comma), "{cell}");
        }
        assert_eq!(DecimalMark::proved_by("0.5"), Some(DecimalMark::Point));
        for cell in ["12", "1.234", "5,200 ", "-5,200 kWh"] {
            assert_eq!(DecimalMark::proved_by(cell), None, "{cell}");
        }
        assert_eq!(
            Decimal::parse("0,172", DecimalMark::Point),
            None,
            "no thousands follow a zero"
        );
    }
}
