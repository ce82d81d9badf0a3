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
}

impl Unit {
    /// The watt-hours or watts in it.
    pub(crate) fn scale(self) -> f64 {
        match self {
            Self::Wh | Self::W => 1.0,
            Self::KWh | Self::KW => 1e3,
            Self::MWh | Self::MW => 1e6,
        }
    }
}

impl std::fmt::Display for Unit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Wh => "Wh",
            Self::KWh => "kWh",
            Self::MWh => "MWh",
            Self::W => "W",
            Self::KW => "kW",
            Self::MW => "MW",
        })
    }
}

/// A unit by its plain word.
pub(crate) fn unit(word: &str) -> Option<Unit> {
    Some(match word {
        "wh" => Unit::Wh,
        "kwh" | "kwhs" => Unit::KWh,
        "mwh" => Unit::MWh,
        "w" => Unit::W,
        "kw" | "kwatts" => Unit::KW,
        "mw" => Unit::MW,
        _ => return None,
    })
}
