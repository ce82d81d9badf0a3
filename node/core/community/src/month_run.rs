//! Adds up a month's quarter-hours for each member.

use std::collections::{BTreeMap, BTreeSet};

use crate::billed::Due;
use crate::calendar::{Moment, Month, Span, overlap};
use crate::error::Error;
use crate::invoice::{Day, Energy, Entry, Gap, Invoice, Item, Line, Row, Trade, Vat, round};
use crate::money::{divide, scale};
use crate::quantities::Quantities;
use crate::quarter_hour::{Charge, LineKey, QuarterHour};
use crate::schedule::SeriesSet;
use crate::stored;
use crate::terms::{Meter, Terms};

/// The charges of one line so far. Amounts are in millionths of the currency.
#[derive(Clone, Debug, Default)]
struct LineSum {
    /// From the first charge to the last.
    epochs: Span,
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
    /// The watt-hours that were both drawn and fed in.
    pub(crate) netted: i64,
    /// Its meters, limited to the month and the membership.
    pub(crate) meters: Vec<Meter>,
    lines: BTreeMap<LineKey, LineSum>,
    saving: i128,
    /// The current quarter-hour.
    row: Row,
}

impl MemberMonth {
    fn charge(&mut self, epoch: u64, charge: &Charge) -> Result<(), Error> {
        let item = charge.key.item;
        let energy = charge.energy;
        let amount = charge.net;

        let line = self.lines.entry(charge.key).or_default();
        if line.epochs.is_empty() {
            line.epochs.start = epoch;
        }
        line.epochs.end = epoch + 1;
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
        match invoice.days.last_mut() {
            Some(day) if day.date == date => day.energy += energy,
            _ => invoice.days.push(Day {
                date: date.to_owned(),
                energy,
            }),
        }
        invoice.energy += energy;
    }

    /// Returns what the member owes for the month, before rounding.
    pub(crate) fn due(&self) -> Result<Due, Error> {
        let mut energy = 0;
        let mut fees = 0;
        let mut vat = 0;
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

    /// Returns the ids of the meters that the member has in any of these epochs.
    pub(crate) fn meter_ids(&self, epochs: &Span) -> Vec<String> {
        let own = self
            .meters
            .iter()
            .filter(|meter| overlap(&meter.span, epochs).is_some());
        let ids: BTreeSet<_> = own.map(|meter| meter.id.clone()).collect();
        ids.into_iter().collect()
    }

    /// Returns the month's lines. In each group their VAT adds up to the rate × their sum.
    pub(crate) fn entries(&self, month: Month, terms: &Terms, decimals: u32) -> Result<Vec<Entry>, Error> {
        let mut entries = Vec::new();
        let mut bases = BTreeMap::<_, i64>::new();
        for (key, sum) in &self.lines {
            let amount = round(sum.net, decimals)?;
            let value = if key.item.is_sale() { -sum.net } else { sum.net };
            let line = Line {
                item: key.item,
                partner: key.partner.map(|partner| terms.members[partner].id.clone()),
                energy: sum.energy,
                price: key
                    .price
                    .unwrap_or_else(|| divide(value * 1_000, sum.energy.into()) as i64),
                is_mean_price: key.price.is_none(),
                vat_rate: key.vat_rate,
                amount,
            };

            // A line's VAT is the growth of its group's rounded VAT, so the lines add up to that.
            let base = bases.entry(line.vat_group()).or_default();
            let vat = scale(*base + amount, key.vat_rate) - scale(*base, key.vat_rate);
            *base += amount;
            entries.push(Entry {
                month,
                line,
                first_day: terms.calendar.date(sum.epochs.start).to_string(),
                last_day: terms.calendar.date(sum.epochs.end - 1).to_string(),
                meters: match key.item {
                    Item::MonthlyFee => Vec::new(),
                    _ => self.meter_ids(&sum.epochs),
                },
                vat,
                ..Entry::default()
            });
        }
        Ok(entries)
    }

    /// Writes the lines, the VAT and the saving on the invoice.
    pub(crate) fn itemise(&mut self, entries: &[Entry], decimals: u32) -> Result<(), Error> {
        let mut bases = BTreeMap::<_, i64>::new();
        for Entry { line, .. } in entries {
            self.invoice.lines.push(line.clone());
            if line.vat_rate != 0 {
                *bases.entry(line.vat_group()).or_default() += line.amount;
            }
        }

        for ((_, rate), base) in bases {
            self.invoice.vat.push(Vat {
                rate,
                base,
                amount: scale(base, rate),
            });
        }
        self.invoice.saving = round(self.saving, decimals)?;
        Ok(())
    }
}

/// A day and the one before it, as an invoice writes them.
#[derive(Debug, Default)]
struct Dates {
    yesterday: String,
    today: String,
}

/// Counts a quarter-hour of `today`, in the meter's last gap if that is adjacent.
fn note_gap(gaps: &mut Vec<Gap>, meter: &str, Dates { yesterday, today }: &Dates) {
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
    dates: Dates,
    /// Only the run's own month has its quarter-hours in the proofs.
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
        let epochs = terms.epochs(month);
        let members = terms.members.iter().map(|member| {
            let limited = |meter: &Meter| {
                let span = overlap(&overlap(&meter.span, &member.span)?, &epochs)?;
                Some(Meter::new(meter.id.clone(), span))
            };
            MemberMonth {
                meters: member.meters.iter().filter_map(limited).collect(),
                ..MemberMonth::default()
            }
        });
        Ok(Self {
            month,
            members: members.collect(),
            remaining: epochs,
            day: Span::default(),
            dates: Dates::default(),
            terms,
            series,
            keeps_rows,
        })
    }

    /// Returns the epochs that are still to be added.
    pub fn epochs(&self) -> Span {
        self.remaining.clone()
    }

    /// Notes missing or estimated values in the quarter-hours that were added, for a caller that knows them
    /// only afterwards.
    ///
    /// Meters are numbered as by [`Terms::expected_meters`], and the spans of each must ascend.
    pub fn note_gaps(&mut self, gaps: &[((usize, usize), Span)], are_estimates: bool) {
        let added = self.terms.epochs(self.month).start..self.remaining.start;
        let mut dates = BTreeMap::new();
        for ((member, meter), span) in gaps {
            let invoice = &mut self.members[*member].invoice;
            let list = if are_estimates {
                &mut invoice.estimated
            } else {
                &mut invoice.missing
            };
            for epoch in overlap(span, &added).unwrap_or_default() {
                let dates = dates.entry(epoch).or_insert_with(|| {
                    let today = self.terms.calendar.date(epoch);
                    Dates {
                        yesterday: today.yesterday().unwrap_or(today).to_string(),
                        today: today.to_string(),
                    }
                });
                note_gap(list, &self.terms.members[*member].meters[*meter].id, dates);
            }
        }

        // One meter's gap can change everybody's share, so it marks all who were members at the time.
        for (own, member) in self.members.iter_mut().zip(&self.terms.members) {
            let is_affected = !member.span.is_empty() && dates.range(member.span.clone()).next().is_some();
            own.invoice.has_estimates |= is_affected && are_estimates;
            own.invoice.is_incomplete |= is_affected && !are_estimates;
        }
    }

    /// Returns a member's month.
    pub(crate) fn member(&self, id: &str) -> Option<&MemberMonth> {
        self.members
            .get(self.terms.members.iter().position(|member| member.id == id)?)
    }

    /// Bills the next quarter-hour.
    pub fn add(&mut self, epoch: u64, quantities: &Quantities) -> Result<(), Error> {
        if self.epochs().next() != Some(epoch) {
            return Err(Error::Run(format!(
                "epoch {epoch} is not the next one of {}",
                self.month
            )));
        }

        let moment = self.enter(epoch);
        let priced = QuarterHour::new(&self.terms, &self.series, &moment, quantities)?;
        for charge in &priced.charges {
            self.members[charge.member].charge(epoch, charge)?;
        }
        for (index, (member, metered)) in self.members.iter_mut().zip(&quantities.members).enumerate() {
            let Some(outcome) = priced.outcome(index) else {
                continue;
            };
            member.add_energy(epoch, &self.dates.today, outcome.energy);
            member.saving += outcome.saving_micro;
            member.netted += (metered.produced - metered.fed_in).max(0);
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

    /// Returns an epoch's local time, and moves on to its day if that is a new one.
    fn enter(&mut self, epoch: u64) -> Moment {
        let calendar = &self.terms.calendar;
        let time = calendar.time(epoch);
        if !self.day.contains(&epoch) {
            let date = time.date();
            self.day = calendar.begins(date)..calendar.begins(date.tomorrow().unwrap_or(date));
            self.dates.yesterday = std::mem::replace(&mut self.dates.today, date.to_string());
        }
        Moment {
            epoch,
            time,
            day: self.day.clone(),
        }
    }
}
