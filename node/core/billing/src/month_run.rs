//! Adds up a month's quarter-hours for each member.

use std::collections::BTreeMap;

use crate::billed::Due;
use crate::calendar::{Moment, Month, Span};
use crate::error::Error;
use crate::invoice::{Day, Energy, Gap, Invoice, Item, Line, Row, Trade, Vat, cents};
use crate::money::{divide, scale};
use crate::quantities::Quantities;
use crate::quarter_hour::{Charge, LineKey, QuarterHour};
use crate::schedule::SeriesSet;
use crate::stored;
use crate::terms::Terms;

#[derive(Clone, Copy, Debug, Default)]
struct LineSum {
    energy: i64,
    net: i128,
    vat: i128,
}

/// A member's month so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberMonth {
    /// Its energy, days and gaps.
    pub(crate) invoice: Invoice,
    /// The encoded [`Row`]s.
    pub(crate) rows: Vec<u8>,
    lines: BTreeMap<LineKey, LineSum>,
    saving: i128,
    /// The current quarter-hour.
    row: Row,
}

impl MemberMonth {
    fn charge(&mut self, charge: &Charge) -> Result<(), Error> {
        let (item, energy, amount) = (charge.key.item, charge.energy, charge.net);
        let line = self.lines.entry(charge.key).or_default();
        line.energy += energy;
        line.net += i128::from(amount);
        line.vat += i128::from(charge.vat);
        if let Some(trade) = self.row.trades.iter_mut().find(|trade| trade.item == item) {
            trade.energy += energy;
            trade.amount = trade.amount.checked_add(amount).ok_or(Error::TooLarge)?;
        } else if item != Item::MonthlyFee {
            self.row.trades.push(Trade { item, energy, amount });
        }
        Ok(())
    }

    fn add_energy(&mut self, epoch: u64, date: &str, energy: Energy) {
        let invoice = &mut self.invoice;
        if invoice.days.is_empty() {
            invoice.first_epoch = epoch;
        }
        match invoice.days.last_mut().filter(|day| day.date == date) {
            Some(day) => day.energy += energy,
            None => invoice.days.push(Day {
                date: date.to_owned(),
                energy,
            }),
        }
        invoice.energy += energy;
    }

    pub(crate) fn due(&self) -> Result<Due, Error> {
        let (mut energy, mut fees, mut vat) = (0, 0, 0);
        for (key, sum) in &self.lines {
            match key.item {
                Item::MonthlyFee => fees += sum.net,
                _ => energy += sum.net,
            }
            vat += sum.vat;
        }
        let narrow = |amount: i128| i64::try_from(amount).map_err(|_| Error::TooLarge);
        Ok(Due {
            bought: self.invoice.energy.from_community,
            sold: self.invoice.energy.to_community,
            energy: narrow(energy)?,
            fees: narrow(fees)?,
            vat: narrow(vat)?,
        })
    }

    /// Writes the lines, the VAT and the saving on the invoice.
    pub(crate) fn itemise(&mut self, terms: &Terms) -> Result<(), Error> {
        let mut bases = BTreeMap::<i64, i64>::new();
        for (key, sum) in &self.lines {
            let amount = cents(sum.net)?;
            let value = if key.item.is_sale() { -sum.net } else { sum.net };
            self.invoice.lines.push(Line {
                item: key.item,
                partner: key.partner.map(|partner| terms.members[partner].id.clone()),
                energy: sum.energy,
                price: key
                    .price
                    .unwrap_or_else(|| divide(value * 1_000, sum.energy.into()) as i64),
                is_mean_price: key.price.is_none(),
                vat_rate: key.vat_rate,
                amount,
            });
            if key.vat_rate != 0 {
                *bases.entry(key.vat_rate).or_default() += amount;
            }
        }
        for (rate, base) in bases {
            self.invoice.vat.push(Vat {
                rate,
                base,
                amount: scale(base, rate),
            });
        }
        self.invoice.saving = cents(self.saving)?;
        Ok(())
    }
}

/// Counts a quarter-hour of `today`, in the meter's last gap if that is adjacent.
fn note_gap(gaps: &mut Vec<Gap>, meter: &str, [yesterday, today]: &[String; 2]) {
    let last = gaps.iter_mut().rfind(|gap| gap.meter == meter);
    match last.filter(|gap| gap.last_day == *today || gap.last_day == *yesterday) {
        Some(gap) => {
            gap.last_day.clone_from(today);
            gap.quarter_hours += 1;
        }
        None => gaps.push(Gap {
            meter: meter.to_owned(),
            first_day: today.clone(),
            last_day: today.clone(),
            quarter_hours: 1,
        }),
    }
}

/// One month of a [`Run`](crate::Run). It takes the quarter-hours in order.
#[derive(Debug)]
pub struct MonthRun {
    pub(crate) month: Month,
    pub(crate) terms: Terms,
    pub(crate) members: Vec<MemberMonth>,
    series: SeriesSet,
    remaining: Span,
    /// The epochs of the current day.
    day: Span,
    /// The previous day and the current one.
    dates: [String; 2],
    keeps_rows: bool,
}

impl MonthRun {
    pub(crate) fn new(
        month: Month,
        terms: Terms,
        series: SeriesSet,
        keeps_rows: bool,
    ) -> Result<Self, Error> {
        terms.check()?;
        Ok(Self {
            month,
            members: vec![MemberMonth::default(); terms.members.len()],
            remaining: terms.epochs(month),
            day: Span::default(),
            dates: Default::default(),
            terms,
            series,
            keeps_rows,
        })
    }

    /// Returns the epochs that are still to be added.
    pub fn epochs(&self) -> Span {
        self.remaining.clone()
    }

    /// Bills the next quarter-hour.
    pub fn add(&mut self, epoch: u64, quantities: &Quantities) -> Result<(), Error> {
        if self.epochs().next() != Some(epoch) {
            return Err(Error::Run(format!(
                "epoch {epoch} is not the next one of {}",
                self.month
            )));
        }
        let calendar = &self.terms.calendar;
        let time = calendar.time(epoch);
        if !self.day.contains(&epoch) {
            let date = time.date();
            self.day = calendar.begins(date)..calendar.begins(date.tomorrow().unwrap_or(date));
            self.dates = [std::mem::take(&mut self.dates[1]), date.to_string()];
        }
        let moment = Moment {
            epoch,
            time,
            day: self.day.clone(),
        };
        let priced = QuarterHour::new(&self.terms, &self.series, &moment, quantities)?;
        for charge in &priced.charges {
            self.members[charge.member].charge(charge)?;
        }
        for (index, (member, metered)) in self.members.iter_mut().zip(&quantities.members).enumerate() {
            let Some((energy, saving)) = priced.outcome(index) else {
                continue;
            };
            member.add_energy(epoch, &self.dates[1], energy);
            member.saving += saving;
            member.invoice.is_incomplete |= !quantities.missing.is_empty();
            member.invoice.has_estimates |= !quantities.estimated.is_empty();
            if self.keeps_rows {
                member.row.drawn = metered.drawn - metered.fed_in;
                stored::append(&member.row, &mut member.rows);
            }
            member.row.trades.clear();
        }
        for &(member, meter) in &quantities.missing {
            let meter = &self.terms.members[member].meters[meter].id;
            note_gap(&mut self.members[member].invoice.missing, meter, &self.dates);
        }
        for &(member, meter) in &quantities.estimated {
            let meter = &self.terms.members[member].meters[meter].id;
            note_gap(&mut self.members[member].invoice.estimated, meter, &self.dates);
        }
        self.remaining.start += 1;
        Ok(())
    }
}
