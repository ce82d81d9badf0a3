//! The properties of a node's line to the other nodes, as scenarios state them.

use std::fmt;

use super::duration::{duration, read_duration};

/// What [`super::Fault::Line`] sets. The value 0 restores the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineProperty {
    /// The round-trip time in milliseconds.
    RoundTrip,
    /// Lost packets per million, in each direction.
    PacketLoss,
    /// Bits per second of the uplink, which all its connections share.
    Bandwidth,
    /// The size in bytes above which packets are lost, in each direction.
    Mtu,
}

impl LineProperty {
    pub(super) fn expected(self) -> &'static str {
        match self {
            LineProperty::RoundTrip => "a time up to `10s`, such as `300ms`",
            LineProperty::PacketLoss => "a share up to `50%`, such as `0.5%`",
            LineProperty::Bandwidth => "a rate from `1kbit/s`, such as `2Mbit/s`, or `unlimited`",
            LineProperty::Mtu => "a size from `256 bytes` to `1499 bytes`, or `unlimited`",
        }
    }

    pub(crate) fn parse(self, text: &str) -> Option<u64> {
        match self {
            LineProperty::RoundTrip => read_duration(text).ok().filter(|ms| *ms <= 10_000),
            LineProperty::PacketLoss => scaled(text, "%", 4).filter(|share| *share <= 500_000),
            LineProperty::Bandwidth | LineProperty::Mtu if text == "unlimited" => Some(0),
            LineProperty::Mtu => scaled(text, "bytes", 0).filter(|bytes| (256..1_500).contains(bytes)),
            LineProperty::Bandwidth => [("kbit/s", 3), ("Mbit/s", 6), ("Gbit/s", 9)]
                .into_iter()
                .find_map(|(unit, digits)| scaled(text, unit, digits))
                .filter(|rate| *rate >= 1_000),
        }
    }

    /// Whether a value is within the network that the timing `"wan"` is made for. Beyond it, no progress is
    /// promised.
    pub(crate) fn is_supported(self, value: u64) -> bool {
        match self {
            LineProperty::RoundTrip => value <= 300,
            LineProperty::PacketLoss => value <= 10_000,
            LineProperty::Bandwidth => value == 0 || value >= 2_000_000,
            LineProperty::Mtu => true,
        }
    }

    /// Whether only lines between sites have this property, so that a scenario with it runs with the timing
    /// `"wan"`.
    pub(crate) fn is_wide_area(self) -> bool {
        self != LineProperty::Mtu
    }

    pub(super) fn format(self, value: u64) -> String {
        match self {
            LineProperty::RoundTrip => duration(value),
            LineProperty::PacketLoss => format!("{}%", value as f64 / 1e4),
            LineProperty::Bandwidth | LineProperty::Mtu if value == 0 => "unlimited".into(),
            LineProperty::Mtu => format!("{value} bytes"),
            LineProperty::Bandwidth => format!("{}kbit/s", value as f64 / 1e3),
        }
    }
}

impl fmt::Display for LineProperty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LineProperty::RoundTrip => "round trip",
            LineProperty::PacketLoss => "packet loss",
            LineProperty::Bandwidth => "bandwidth",
            LineProperty::Mtu => "MTU",
        })
    }
}

/// The decimal number before `unit`, times ten to the power of `digits`.
pub(crate) fn scaled(text: &str, unit: &str, digits: usize) -> Option<u64> {
    let number = text.strip_suffix(unit)?.trim_end();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if !whole.starts_with(|first: char| first.is_ascii_digit()) || fraction.len() > digits {
        return None;
    }

    // Padding the fraction with zeros moves the decimal point without rounding.
    format!("{whole}{fraction:0<digits$}").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::LineProperty::{Bandwidth, Mtu, PacketLoss, RoundTrip};
    use crate::support::rng::Rng;

    #[test]
    fn values_need_a_unit_and_round_trip() {
        assert_eq!(RoundTrip.parse("300ms"), Some(300));
        assert_eq!(PacketLoss.parse("0.5 %"), Some(5_000));
        assert_eq!(Bandwidth.parse("2Mbit/s"), Some(2_000_000));
        let sizes = ["255 bytes", "256 bytes", "1499bytes", "1500 bytes"];
        assert_eq!(
            sizes.map(|size| Mtu.parse(size)),
            [None, Some(256), Some(1_499), None]
        );
        let rng = &mut Rng::fork(1, "texts");
        let parts = [
            "0",
            "1",
            "25",
            ".",
            "-",
            " ",
            "é",
            "%",
            "ms",
            "kbit/s",
            "Gbit/s",
            "bytes",
            "unlimited",
        ];
        for property in [RoundTrip, PacketLoss, Bandwidth, Mtu] {
            for wrong in ["1", "%", "100%", "0kbit/s", "2MB/s", "11s", "0.00001%"] {
                assert_eq!(property.parse(wrong), None, "{wrong}");
            }
            for _ in 0..5_000 {
                let text: String = (0..rng.within(1..=4)).map(|_| *rng.pick(&parts)).collect();
                if let Some(value) = property.parse(&text) {
                    assert_eq!(property.parse(&property.format(value)), Some(value), "{text}");
                }
            }
        }
    }
}
