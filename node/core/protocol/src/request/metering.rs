//! The `metering` service: readings of meters' registers.

use super::common::{METER, NEW_OR_KNOWN_METER};
use crate::response::books::{metering, write};

request! {
    /// Records a register reading. The first is the baseline; each later one books the consumption since the
    /// previous one, spread evenly over the epochs between. One that isn't newer, or is lower, changes
    /// nothing: `processed` is false, and `reason` says why.
    UpdateReading = "metering.updateReading" [Write] -> metering::CounterReading;
    required {
        meter_id: String = NEW_OR_KNOWN_METER,
        reading: i64 = ("reading", ENERGY in Energy, "the register value, in Wh"),
    }
    optional {
        time: u64 = ("time", TIME in Time, "when it was read, in milliseconds since 1970 or as a date; now if not given"),
    }
}

request! {
    /// Declares that a meter's device was replaced: later readings count from this one. It books nothing, so
    /// send the old device's final reading first. It also lets readings continue after imported or forwarded
    /// totals.
    Exchange = "metering.exchange" [Write] -> metering::CounterReading;
    required {
        meter_id: String = METER,
        reading: i64 = ("reading", ENERGY in Energy, "the new device's register value, in Wh"),
    }
    optional {
        time: u64 = ("time", TIME in Time, "when it was installed, not before the last reading; now if not given"),
    }
}

request! {
    /// Says whether a meter's later readings and positive added settlements are drawn or fed in, whatever its
    /// rule.
    SetDirection = "metering.setDirection" [Write] -> write::Written;
    required {
        meter_id: String = METER,
        direction: String = ("direction", METER_DIRECTION, "what it counts"),
    }
}

request! {
    /// The last reading of a meter's register; null if there is none.
    LastReading = "metering.lastReading" [Read] -> Option<metering::CounterReading>;
    required {
        meter_id: String = METER,
    }
}

request! {
    /// The last readings of the 50 meters that were read most recently, optionally filtered by `q`.
    Assets = "metering.assets" [Read] -> Vec<metering::CounterReading>;
    optional {
        q: String = ("q", STRING, "a meter's exact id, or a regular expression"),
    }
}
