//! Sends the register readings of one meter. The register is cumulative, so a reading with an unknown outcome
//! needs no retry.

use checkers::history::Outcome;
use serde_json::json;

use crate::clients::workload::client::Client;
use crate::support::rng::PerMillion;

const METER: &str = "register";
/// The time of the first reading: 2020-01-01T05:30Z, shortly before the night tariff ends. No other client
/// uses these epochs.
const START_MS: u64 = 1_577_856_600_000;
/// How much faster the meter's time runs than virtual time. An epoch then lasts five virtual seconds.
const SPEEDUP: u64 = 180;

impl Client {
    pub(super) async fn send_readings(mut self) {
        let mut reading = self.rng.below(100_000_000);
        while !self.send_reading(START_MS, reading).await {
            self.pause(50..=500).await;
        }

        loop {
            self.pause(50..=1_000).await;
            let time = START_MS + SPEEDUP * self.time.now_ms();
            reading += self.rng.below(3_000);
            let is_done = self.send_reading(time, reading).await;

            if is_done && self.rng.chance(PerMillion::percent(20)) {
                // An older reading must be ignored, even if it is higher.
                self.send_reading(time - 1, reading + 5_000).await;
            }
        }
    }

    /// Returns whether the reading was acknowledged.
    async fn send_reading(&mut self, time: u64, reading: u64) -> bool {
        let body = json!({"meterId": METER, "time": time, "reading": reading});
        let is_done = self.write("metering.updateReading", body).await == Outcome::Done;
        if is_done {
            self.count("meter readings");
        }
        is_done
    }
}
