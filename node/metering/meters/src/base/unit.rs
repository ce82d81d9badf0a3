//! Units of energy and power.

/// What a number counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub enum Unit {
    /// Watt-hours
    Wh,
    /// Kilowatt-hours
    #[serde(rename = "kWh")]
    KWh,
    /// Megawatt-hours
    MWh,
    /// Mean power, in watts
    W,
    /// Mean power, in kilowatts
    #[serde(rename = "kW")]
    KW,
    /// Mean power, in megawatts
    MW,
    /// Watt-seconds
    Ws,
}

impl Unit {
    /// The watt-hours or watts in it.
    pub(crate) fn scale(self) -> f64 {
        match self {
            Self::Ws => 1.0 / 3_600.0,
            Self::Wh | Self::W => 1.0,
            Self::KWh | Self::KW => 1e3,
            Self::MWh | Self::MW => 1e6,
        }
    }
}

impl std::fmt::Display for Unit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Ws => "Ws",
            Self::Wh => "Wh",
            Self::KWh => "kWh",
            Self::MWh => "MWh",
            Self::W => "W",
            Self::KW => "kW",
            Self::MW => "MW",
        })
    }
}

/// The plain word for `Ws`, whose symbol in lower case would also be a wind speed or somebody's initials.
pub(crate) const WATT_SECONDS: &str = "wattseconds";

/// That unit, if a text is its symbol.
pub(crate) fn watt_seconds(text: &str) -> Option<Unit> {
    (text.trim_matches([' ', '(', ')', '[', ']']) == "Ws").then_some(Unit::Ws)
}

/// A unit by its plain word.
pub(crate) fn unit(word: &str) -> Option<Unit> {
    Some(match word {
        WATT_SECONDS => Unit::Ws,
        "wh" => Unit::Wh,
        "kwh" | "kwhs" => Unit::KWh,
        "mwh" => Unit::MWh,
        "w" => Unit::W,
        "kw" | "kwatts" => Unit::KW,
        "mw" => Unit::MW,
        _ => return None,
    })
}
