//! A demonstration meter: the last 24 hours of a fictional household.
//!
//! `demometer.populate24h` generates 96 readings of 15 minutes from a standard profile, scaled to a yearly
//! consumption. The noise depends only on the meter and the quarter-hour, so every node and every retry
//! generates the same readings. Epochs in which the meter has already reported are skipped, so a repeated
//! request books nothing twice, with or without an `Idempotency-Key`. Unlike EAF's, it needs no internet and
//! uses only the ledger's clock.

use std::collections::BTreeMap;

use ledger::base::canonical::Canonical as _;
use ledger::base::units::MAX_SETTLEMENT;
use ledger::crypto::digest::digest;
use ledger::{Action, AssetId, Epoch, GramsCo2, Label, Ledger, Settlement, Wh};
use protocol::request;
use protocol::response::books::metering::DemoReading;

use crate::api::http::parse::rounded;
use crate::api::http::request::accepted;
use crate::api::http::spec::Methods;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};

const QUARTER_MS: u64 = 900_000;
const QUARTERS: u64 = 96;
/// The default annual consumption of a household, in kWh.
const DEFAULT_ANNUAL_KWH: i64 = 3500;
/// A household's hourly load profile (UTC), in thousandths of its daily consumption: low at night, a rise at
/// noon, the peak in the evening.
const PROFILE: [u64; 24] = [
    24, 20, 18, 17, 18, 23, 34, 43, 45, 44, 44, 46, 51, 49, 44, 42, 44, 52, 64, 70, 67, 58, 47, 36,
];
/// A noise factor of 1 in fixed point, so that 16 random bits span [0, 0.5).
const FACTOR_ONE: i128 = 1 << 17;
const LABEL: &str = "virtual_1";

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::demometer::Populate24h>(|request| Box::pin(populate(request)))
            .methods(Methods::GetPost)
            .refusals(&[
                "root_is_no_meter",
                "out_of_range",
                "archive_busy",
                "too_many_archived",
            ]),
    ];

struct Quarter {
    start_ms: u64,
    epoch: Epoch,
    energy_wh: i64,
}

fn quarters(meter: &AssetId, annual_kwh: i64, now_ms: u64, epoch_ms: u64) -> Vec<Quarter> {
    // If an epoch spans several quarter-hours, end the day on an epoch boundary, so that no epoch is partly
    // booked.
    let step = if epoch_ms.is_multiple_of(QUARTER_MS) && epoch_ms <= QUARTERS * QUARTER_MS {
        epoch_ms
    } else {
        QUARTER_MS
    };
    let end = now_ms / step * step;
    let first = end.saturating_sub(QUARTERS * QUARTER_MS);

    (0..QUARTERS)
        .filter_map(|place| {
            let start_ms = first + place * QUARTER_MS;
            let epoch = Epoch::new(start_ms.checked_div(epoch_ms)?).ok()?;
            Some(Quarter {
                start_ms,
                epoch,
                energy_wh: energy(meter, annual_kwh, start_ms),
            })
        })
        .collect()
}

/// The energy of the quarter-hour that starts at `start_ms`, in Wh: profile × [0.75, 1.25).
fn energy(meter: &AssetId, annual_kwh: i64, start_ms: u64) -> i64 {
    let hour = usize::try_from(start_ms / 3_600_000 % 24).unwrap_or(0);
    let name = format!("{meter}/{}", start_ms / QUARTER_MS);
    let noise = digest("demometer", name.as_bytes()).0;
    let noise = u64::from(u16::from_be_bytes([noise[0], noise[1]]));

    // Daily Wh × the hour's share ÷ 4 × (0.75 + noise / 2), with noise in [0, 1). A single division rounds
    // only once.
    let share =
        i128::from(annual_kwh) * 1000 * i128::from(PROFILE[hour]) * (i128::from(noise) + FACTOR_ONE * 3 / 4);
    let divisor = 365 * 1000 * 4 * FACTOR_ONE;
    ledger::base::units::round_div(share, divisor)
        .and_then(|energy| i64::try_from(energy).ok())
        .unwrap_or(0)
}

fn has_reported(ledger: &Ledger, meter: &AssetId, epoch: Epoch) -> bool {
    let journal = ledger.journal(meter, epoch).unwrap_or_default();
    journal
        .statements
        .iter()
        .any(|statement| statement.meter() == Some(meter))
}

/// The quarter-hours' energy by epoch, without the epochs in which the meter has reported.
async fn unreported_wh(
    request: &ApiRequest,
    meter: &AssetId,
    quarters: &[Quarter],
) -> Result<BTreeMap<Epoch, i64>, ApiError> {
    let mut by_epoch = BTreeMap::<Epoch, i64>::new();
    for quarter in quarters {
        *by_epoch.entry(quarter.epoch).or_default() += quarter.energy_wh;
    }

    let mut unreported = BTreeMap::new();
    for (epoch, energy_wh) in by_epoch {
        let ledger = request.ledger_at(epoch).await?;
        if !has_reported(&ledger, meter, epoch) {
            unreported.insert(epoch, energy_wh);
        }
    }
    Ok(unreported)
}

async fn populate(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let meter = request.params.required("meterId", parse::asset)?;
    // This upper bound keeps every generated value within the limit for a settlement.
    let annual_kwh = request
        .params
        .optional("kwha", rounded(0, MAX_SETTLEMENT / 1000))?
        .unwrap_or(DEFAULT_ANNUAL_KWH);

    // Catch up with the log first, or values that were generated through another node would be booked again.
    request.backend.barrier().await?;
    let label = Label::try_from(LABEL).map_err(|what| request.params.invalid("meterId", what))?;
    let quarters = {
        let ledger = request.ledger();
        let epoch_ms = ledger.epoch_ms().unwrap_or(QUARTER_MS);
        quarters(&meter, annual_kwh, ledger.now().get(), epoch_ms)
    };
    let booked = unreported_wh(&request, &meter, &quarters).await?;

    let mut settlements = Vec::new();
    for (epoch, energy) in &booked {
        settlements.push(Settlement {
            meter: meter.clone(),
            epoch: *epoch,
            consumption: Wh::new(*energy).map_err(|_| request.params.invalid("kwha", "less"))?,
            label: label.clone(),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        });
    }

    let booked_at = if settlements.is_empty() {
        None
    } else {
        let action = Action::Settle { settlements };
        // The nonce is derived from the action, so concurrent requests book it once.
        let action_digest = digest("demometer.nonce", &action.to_bytes()).0;
        let nonce = action_digest.first_chunk().copied();
        Some(accepted(request.backend.submit(action, nonce).await?)?.now)
    };

    let mut register_wh = 0;
    let mut readings = Vec::with_capacity(quarters.len());
    for quarter in &quarters {
        register_wh += quarter.energy_wh;
        readings.push(DemoReading {
            meter_id: meter.as_str().into(),
            time: quarter.start_ms,
            epoch: quarter.epoch.get(),
            consumption: quarter.energy_wh,
            reading: register_wh,
            processed: booked.contains_key(&quarter.epoch),
        });
    }
    Ok(ApiResponse::list(readings.into_iter()).at(booked_at))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(name: &str, epoch_ms: u64) -> Vec<Quarter> {
        let meter = AssetId::try_from(name).expect("a short name");
        quarters(&meter, 3500, 1_700_000_123_456, epoch_ms)
    }

    #[test]
    fn the_hourly_shares_add_up_to_one() {
        assert_eq!(PROFILE.iter().sum::<u64>(), 1000);
    }

    #[test]
    fn a_day_has_96_quarters_and_about_a_days_energy() {
        for epoch_ms in [900_000, 3_600_000, 86_400_000, 60_000, 7_000_000] {
            let day = day("m", epoch_ms);
            assert_eq!(day.len(), 96);
            assert!(
                day.windows(2)
                    .all(|pair| pair[1].start_ms - pair[0].start_ms == QUARTER_MS)
            );
            assert!(
                day.iter()
                    .all(|quarter| quarter.epoch.get() == quarter.start_ms / epoch_ms)
            );
            let total: i64 = day.iter().map(|quarter| quarter.energy_wh).sum();
            let expected = 3_500_000 / 365;
            assert!((total - expected).abs() < expected / 10, "{total}");
        }
    }

    #[test]
    fn hourly_epochs_get_all_four_quarter_hours() {
        let mut count = BTreeMap::<u64, u32>::new();
        for quarter in day("m", 3_600_000) {
            *count.entry(quarter.epoch.get()).or_default() += 1;
        }
        assert!(
            count.len() == 24 && count.values().all(|quarters| *quarters == 4),
            "{count:?}"
        );
    }

    #[test]
    fn noise_is_deterministic_and_differs_between_meters() {
        let energies = |name| {
            day(name, 900_000)
                .into_iter()
                .map(|quarter| quarter.energy_wh)
                .collect::<Vec<_>>()
        };
        assert_eq!(energies("a"), energies("a"));
        assert_ne!(energies("a"), energies("b"));
    }
}
