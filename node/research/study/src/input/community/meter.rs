//! An entry of a member's `meters`.

use std::ops::Range;

use community::Direction;
use jiff::civil::{DateTime, Time};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::period::{self, ALWAYS, Period};

/// An entry of a member's `meters`: an id, or `{ id, from, until, direction, registers }`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Meter {
    pub(crate) id: String,
    pub(crate) time: Range<DateTime>,
    /// How many values a billing run expects per quarter-hour.
    pub(crate) registers: u8,
    pub(crate) direction: Option<Direction>,
}

impl Meter {
    /// Returns the meter that a bare id stands for.
    pub(crate) fn new(id: String) -> Self {
        Self {
            id,
            time: ALWAYS,
            registers: 1,
            direction: None,
        }
    }
}

/// A whole day, or a moment as an empty range.
struct DayOrMoment(Range<DateTime>);

impl<'de> Deserialize<'de> for DayOrMoment {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = period::text(deserializer)?;
        if let day @ Some(_) = period::date(&text) {
            return Ok(Self(
                Period {
                    from: day,
                    until: day,
                }
                .time(),
            ));
        }
        let moment = text.split_once([' ', 'T']).and_then(|(day, time)| {
            let time = Time::strptime("%H:%M", time).or_else(|_| Time::strptime("%H:%M:00", time));
            Some(period::date(day)?.to_datetime(time.ok().filter(|time| time.minute() % 15 == 0)?))
        });
        moment.map(|moment| Self(moment..moment)).ok_or_else(|| {
            D::Error::custom(format!(
                "{text:?} is invalid; expected a date such as \"2026-06-10\", or a quarter-hour such as \"2026-06-10 11:30\""
            ))
        })
    }
}

impl<'de> Deserialize<'de> for Meter {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Dated {
            id: String,
            from: Option<DayOrMoment>,
            until: Option<DayOrMoment>,
            registers: Option<Value>,
            direction: Option<Direction>,
        }
        let Dated {
            id,
            from,
            until,
            registers,
            direction,
        } = match Value::deserialize(deserializer)? {
            Value::String(id) => return Ok(Self::new(id)),
            table @ Value::Table(_) => {
                Dated::deserialize(table).map_err(|error| D::Error::custom(error.message()))?
            }
            other => {
                let message = format!(
                    "{other} is invalid; expected a meter id in quotes, or {{ id = \"…\", from = \"2026-06-10\" }}"
                );
                return Err(D::Error::custom(message));
            }
        };
        let time =
            from.map_or(ALWAYS.start, |from| from.0.start)..until.map_or(ALWAYS.end, |until| until.0.end);
        if time.is_empty() {
            let message = format!("the meter {id} ends before it begins; correct `from` or `until`");
            return Err(D::Error::custom(message));
        }
        let registers = match registers {
            None => 1,
            Some(Value::Integer(count @ 1..=16)) => count.unsigned_abs() as u8,
            Some(other) => {
                return Err(D::Error::custom(format!(
                    "the meter {id} can't have {other} registers; expected 1 to 16, such as 2 for drawn and fed-in energy"
                )));
            }
        };
        Ok(Self {
            id,
            time,
            registers,
            direction,
        })
    }
}
