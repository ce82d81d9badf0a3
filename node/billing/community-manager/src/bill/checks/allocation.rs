//! Compares a run with the allocation that the grid operator states in the community's `files`.

use std::collections::BTreeMap;

use community::{Invoice, Month, Span, Terms};
use meters::Value;
use protocol::input::ids::normalized as normalized_id;

use super::Cause;

/// What the grid operator has allocated to a member on one day.
#[derive(Default)]
struct StatedDay {
    energy_wh: i64,
    values: i64,
}

/// The grid operator's allocation in one month.
pub(crate) struct Allocation {
    /// Those of the month.
    terms: Terms,
    epochs: Span,
    /// By meter: the watt-hours of each epoch.
    stated: BTreeMap<String, Vec<Option<i64>>>,
}

impl Allocation {
    pub(crate) fn new(terms: &Terms, month: Month) -> Self {
        let epochs = terms.epochs(month);
        let terms = terms.in_month(month);
        let meters = terms.members.iter().flat_map(|member| &member.meters);
        let stated = meters.map(|meter| (meter.id.clone(), Vec::new())).collect();
        Self {
            terms,
            epochs,
            stated,
        }
    }

    pub(crate) fn add(&mut self, value: &Value) {
        let id = normalized_id(&value.meter);
        if self.epochs.contains(&value.epoch)
            && let Some(own) = self.stated.get_mut(id.as_deref().unwrap_or(&value.meter))
        {
            own.resize(self.epochs.clone().count(), None);
            own[(value.epoch - self.epochs.start) as usize] = Some(value.drawn);
        }
    }

    pub(crate) fn differences(&self, invoices: &[Invoice]) -> Vec<Cause> {
        invoices
            .iter()
            .filter_map(|invoice| self.difference(invoice))
            .collect()
    }

    /// Adds up the days on which the two allocations differ by more than rounding: a watt-hour for each value.
    fn difference(&self, invoice: &Invoice) -> Option<Cause> {
        let terms = &self.terms;
        let member = terms.members.iter().find(|member| member.id == invoice.member)?;
        let mut days = BTreeMap::<_, StatedDay>::new();
        for meter in &member.meters {
            for (epoch, energy) in (terms.start..).zip(&self.stated[&meter.id]) {
                if let Some(energy) = energy
                    && meter.span.contains(&epoch)
                {
                    let day = days.entry(terms.calendar.date(epoch)).or_default();
                    day.energy_wh += energy;
                    day.values += 1;
                }
            }
        }

        let mut stated_wh = 0;
        let mut billed_wh = 0;
        let mut first = None;
        for day in &invoice.days {
            if let Some(stated) = days.get(&day.date.parse().ok()?)
                && (stated.energy_wh - day.energy.from_community).abs() > stated.values
            {
                stated_wh += stated.energy_wh;
                billed_wh += day.energy.from_community;
                first.get_or_insert(&day.date);
            }
        }
        Some(Cause::AllocationDiffers {
            member: invoice.member.clone(),
            stated_wh,
            billed_wh,
            day: first?.clone(),
        })
    }
}
