//! The actions reserved for the metering party: setting a meter's direction and exchanging its device
//! (docs/internals/rules.md, "Meter readings").

use crate::base::units::{Epoch, Timestamp, Wh};
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::reading::{AHEAD_MS, MeterDirection, Reading};
use crate::model::role::Role;
use crate::state::ledger::{ApplyContext, Ledger};

impl Ledger {
    /// The direction of a meter's readings and added settlements in an epoch.
    pub fn meter_direction(&self, meter: &AssetId, epoch: Epoch) -> MeterDirection {
        let Some(handle) = self.assets.handle(meter.as_str()) else {
            return MeterDirection::uniform(false);
        };
        let links = self.links_in(handle, epoch);
        let by_rule = MeterDirection::of_rule([links.from().is_some(), links.to().is_some()]);
        self.safeguards
            .directions
            .get(&handle)
            .copied()
            .unwrap_or(by_rule)
    }

    /// Whether a meter's first value fixes its direction: under rules 3, if the cluster is joint or has a
    /// metering grant.
    pub(crate) fn fixes_directions(&self) -> bool {
        let has_metering = || {
            self.access
                .grants
                .iter()
                .any(|grant| grant.role == Role::Metering)
        };
        self.has_safeguards() && (self.access.joint || has_metering())
    }

    /// Fixes each meter's unset direction by its rule in the given epoch, if [`Ledger::fixes_directions`] is
    /// true.
    pub(crate) fn fix_directions<'a>(
        &mut self,
        work: &mut ApplyContext,
        values: impl IntoIterator<Item = (&'a AssetId, Epoch)>,
    ) {
        if !self.fixes_directions() {
            return;
        }

        for (meter, epoch) in values {
            let handle = self.named(work, meter);
            if !self.safeguards.directions.contains_key(&handle) {
                let direction = self.meter_direction(meter, epoch);
                self.safeguards.directions.insert(handle, direction);
                work.event(Event::DirectionSet {
                    meter: meter.clone(),
                    direction,
                    by_rule_of: Some(epoch),
                });
            }
        }
    }

    pub(crate) fn set_direction(
        &mut self,
        work: &mut ApplyContext,
        meter: &AssetId,
        fed_in: bool,
    ) -> Result<Outcome, Refusal> {
        if *meter == *ROOT {
            return Err(Refusal::RootIsNoMeter {});
        }

        let handle = self.assets.known(meter)?;
        let direction = MeterDirection::uniform(fed_in);
        self.safeguards.directions.insert(handle, direction);
        work.event(Event::DirectionSet {
            meter: meter.clone(),
            direction,
            by_rule_of: None,
        });
        Ok(Outcome::Asset {
            index: work.index,
            created: false,
        })
    }

    /// Makes a new device's register the baseline. It books nothing, and the meter's totals continue.
    pub(crate) fn exchange_meter(
        &mut self,
        work: &mut ApplyContext,
        meter: &AssetId,
        time: Option<Timestamp>,
        reading: Wh,
    ) -> Result<Outcome, Refusal> {
        let Some(last) = self.last_reading(meter) else {
            return Err(Refusal::NoReading { meter: meter.clone() });
        };

        let time = time.unwrap_or(self.now);
        let earliest = last.time;
        if !(earliest..=self.now.plus(AHEAD_MS)).contains(&time) {
            return Err(Refusal::ExchangeTime { earliest });
        }
        if reading < Wh::ZERO {
            return Err(Refusal::OutOfRange {
                figure: "reading".to_owned(),
            });
        }

        let reading = Reading {
            by_day: last.by_day,
            by_night: last.by_night,
            ..Reading::first(time, reading)
        };
        self.readings.insert(self.assets.known(meter)?, reading);
        work.event(Event::Exchanged {
            meter: meter.clone(),
            reading,
        });
        Ok(Outcome::Reading {
            index: work.index,
            meter: meter.clone(),
            reading,
            processed: true,
        })
    }
}
