//! A community's terms: who takes part when, and at which prices. They have ids, and no names of people.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::calendar::{Calendar, LAST_EPOCH, Month, Span, overlap};
use crate::error::Error;
use crate::money::WHOLE;
use crate::schedule::{Rate, Schedule};
use crate::stored::{self, Stored};

/// With the limit on energy, this keeps every amount of a quarter-hour within 64 bits.
pub(crate) const MAX_PRICE: i64 = 100_000 * WHOLE;
const MAX_FEE: i64 = 1_000_000_000 * WHOLE;

fn invalid(reason: &str) -> Result<(), Error> {
    Err(Error::Terms(reason.to_owned()))
}

/// The terms over the community's whole history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// As printed on invoices.
    pub currency: String,
    /// The community's time zone.
    pub calendar: Calendar,
    /// The first epoch that is billed.
    pub start: u64,
    /// The members' tariffs.
    pub tariffs: Vec<Tariff>,
    /// Their order breaks ties when the sellers' parts of shared energy are rounded.
    pub members: Vec<Member>,
    /// The bilateral agreements.
    pub agreements: Vec<Agreement>,
    /// `None` if the members share nothing.
    pub sharing: Option<Sharing>,
    /// The members' meters that report several values per quarter-hour, such as drawn and fed-in energy, and
    /// how many.
    pub registers: Vec<(Meter, u8)>,
    /// Begins the numbers of new invoices.
    #[serde(skip)]
    pub invoice_prefix: String,
}

/// A member's net prices. Those of the supplier and the grid are not billed, but enter price rules and the
/// saving.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tariff {
    /// What the supplier charges.
    pub buy: Schedule,
    /// What the supplier pays.
    pub sell: Schedule,
    /// The grid's fee on the supplier's energy.
    pub grid: Schedule,
    /// The grid's fee on other members' energy; `grid` where no entry matches.
    pub grid_community: Schedule,
    /// The community's fee per month. Only fixed rates.
    pub monthly_fee: Schedule,
    /// The supplier's VAT rate in millionths. Only fixed rates.
    pub vat: Schedule,
    /// The rate on the community's fee and energy; `vat` where no entry matches.
    #[serde(skip)]
    pub vat_community: Schedule,
    /// The rate on what the member sells; 0 where no entry matches.
    #[serde(skip)]
    pub vat_seller: Schedule,
}

impl Default for Tariff {
    fn default() -> Self {
        Self {
            buy: Schedule::fixed(0),
            sell: Schedule::fixed(0),
            grid: Schedule::fixed(0),
            grid_community: Schedule::default(),
            monthly_fee: Schedule::fixed(0),
            vat: Schedule::fixed(0),
            vat_community: Schedule::default(),
            vat_seller: Schedule::default(),
        }
    }
}

impl Tariff {
    fn within(&self, span: &Span) -> Self {
        Self {
            buy: self.buy.within(span),
            sell: self.sell.within(span),
            grid: self.grid.within(span),
            grid_community: self.grid_community.within(span),
            monthly_fee: self.monthly_fee.within(span),
            vat: self.vat.within(span),
            vat_community: self.vat_community.within(span),
            vat_seller: self.vat_seller.within(span),
        }
    }
}

/// Somebody who gets invoices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Identifies the member across all versions of the terms.
    pub id: String,
    /// An index into the tariffs.
    pub tariff: usize,
    /// The membership.
    pub span: Span,
    /// The meters that must have values.
    pub meters: Vec<Meter>,
    /// Its part under each sharing key, in order of time.
    pub shares: Vec<Share>,
}

/// A member's claim to shared energy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// The dates of the key, which are the same for all its members. It applies only during the membership.
    pub span: Span,
    /// Group 0 is served first.
    pub group: u32,
    /// In millionths; `None` under a dynamic key.
    pub share: Option<u32>,
}

impl Share {
    /// Returns a claim with these fields.
    pub fn new(span: Span, group: u32, share: Option<u32>) -> Self {
        Self { span, group, share }
    }
}

impl Member {
    /// Returns a member that receives no shared energy.
    pub fn new(id: String, tariff: usize, span: Span, meters: Vec<Meter>) -> Self {
        Self {
            id,
            tariff,
            span,
            meters,
            shares: Vec::new(),
        }
    }

    /// Returns the member as it is in a part of its membership, with a new index of its tariff.
    fn within(&self, span: Span, tariff: usize) -> Self {
        let meters = self.meters.iter().filter_map(|meter| {
            Some(Meter {
                span: overlap(&meter.span, &span)?,
                ..meter.clone()
            })
        });
        let shares = self
            .shares
            .iter()
            .filter_map(|part| Some(Share::new(overlap(&part.span, &span)?, part.group, part.share)));
        Self {
            id: self.id.clone(),
            tariff,
            meters: meters.collect(),
            shares: shares.collect(),
            span,
        }
    }
}

/// A member's meter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meter {
    /// Its asset.
    pub id: String,
    /// When it is the member's.
    pub span: Span,
    /// A final run needs it. Without it, a run expects the directions that the meter has had.
    #[serde(skip)]
    pub direction: Option<Direction>,
}

/// What a meter reports in each quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// Only drawn energy.
    Drawn,
    /// Only fed-in energy.
    FedIn,
    /// A value for each direction.
    Both,
    /// A value of either direction.
    Net,
}

impl Direction {
    /// Its name in a community file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Drawn => "drawn",
            Self::FedIn => "fed-in",
            Self::Both => "both",
            Self::Net => "net",
        }
    }

    /// Whether such a meter can't have this value, which is negative if fed in.
    pub fn excludes(self, drawn: i64) -> bool {
        matches!((self, drawn), (Self::Drawn, ..0) | (Self::FedIn, 1..))
    }
}

impl Meter {
    /// Returns a meter with these fields.
    pub fn new(id: String, span: Span) -> Self {
        Self {
            id,
            span,
            direction: None,
        }
    }
}

/// A power purchase agreement. It applies only while both parties are members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreement {
    /// Identifies its deliveries in the ledger.
    pub id: String,
    /// An index into the members.
    pub seller: usize,
    /// An index into the members.
    pub buyer: usize,
    /// Its dates.
    pub span: Span,
    /// The net price.
    pub price: Schedule,
    /// Whether the buyer pays VAT on deliveries.
    pub has_vat: bool,
    /// Replaces `grid_community` of the buyer's tariff.
    pub grid_fee: Option<i64>,
    /// Makes it a contract for difference, which delivers nothing.
    pub difference: Option<Difference>,
    /// How much it delivers otherwise.
    pub delivery: Delivery,
    /// The limit of that per quarter-hour.
    pub at_most: Option<i64>,
}

/// How much an agreement delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Delivery {
    /// The lesser of the seller's surplus and the buyer's need.
    #[default]
    Matched,
    /// The seller's surplus.
    AsAvailable,
    /// Its limit.
    Firm,
}

impl Agreement {
    /// Returns an agreement on deliveries, without VAT or a grid fee of its own.
    pub fn new(id: String, seller: usize, buyer: usize, span: Span, price: Schedule) -> Self {
        Self {
            id,
            seller,
            buyer,
            span,
            price,
            ..Self::default()
        }
    }
}

/// The terms of a contract for difference: the buyer pays the seller's production × (price − index).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// The name of a series.
    pub index: String,
    /// The most production that it covers in a quarter-hour.
    pub at_most: i64,
}

impl Difference {
    /// Returns terms with these fields.
    pub fn new(index: String, at_most: i64) -> Self {
        Self { index, at_most }
    }
}

/// What shared energy costs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharing {
    /// The net price.
    pub price: Schedule,
    /// Whether buyers pay VAT on it.
    pub has_vat: bool,
}

impl Sharing {
    /// Returns terms with these fields.
    pub fn new(price: Schedule, has_vat: bool) -> Self {
        Self { price, has_vat }
    }
}

/// The fields that serde skips: the invoices' prefix, each tariff's `vat_community` and `vat_seller`, and
/// each meter's direction. They are stored by position.
type Supplement = (String, Vec<[Schedule; 2]>, Vec<Option<Direction>>);

impl Stored for Terms {
    const KIND: &'static str = "community-terms";
    const IS_EXTENDED: bool = true;

    fn has_extension(&self) -> bool {
        !self.registers.is_empty()
    }

    fn supplement(&self) -> Vec<u8> {
        let rates = |tariff: &Tariff| [tariff.vat_community.clone(), tariff.vat_seller.clone()];
        let meters = self.members.iter().flat_map(|member| &member.meters);
        let all: Supplement = (
            self.invoice_prefix.clone(),
            self.tariffs.iter().map(rates).collect(),
            meters.map(|meter| meter.direction).collect(),
        );

        let (prefix, rates, directions) = &all;
        let mut bytes = Vec::new();
        if !prefix.is_empty()
            || rates.iter().flatten().any(|rate| !rate.entries.is_empty())
            || directions.iter().any(Option::is_some)
        {
            stored::append(&all, &mut bytes);
        }
        bytes
    }

    fn restore(&mut self, supplement: &[u8]) {
        let (prefix, rates, directions): Supplement = postcard::from_bytes(supplement).unwrap_or_default();
        self.invoice_prefix = prefix;
        for (tariff, rates) in self.tariffs.iter_mut().zip(rates) {
            [tariff.vat_community, tariff.vat_seller] = rates;
        }
        let meters = self.members.iter_mut().flat_map(|member| &mut member.meters);
        for (meter, direction) in meters.zip(directions) {
            meter.direction = direction;
        }
    }
}

impl Terms {
    /// Returns terms without members.
    pub fn new(currency: String, calendar: Calendar, start: u64) -> Self {
        Self {
            currency,
            calendar,
            start,
            ..Self::default()
        }
    }

    /// Returns the epochs of a month that are billed.
    pub fn epochs(&self, month: Month) -> Span {
        let all = self.calendar.epochs(month);
        all.start.max(self.start).min(all.end)..all.end
    }

    /// Returns the meters that must have a value in an epoch, each with its member's index and its own.
    pub fn expected_meters(&self, epoch: u64) -> impl Iterator<Item = ((usize, usize), &Meter)> {
        (self.members.iter().enumerate())
            .filter(move |(_, member)| member.span.contains(&epoch))
            .flat_map(|(owner, member)| (0..).map(move |index| (owner, index)).zip(&member.meters))
            .filter(move |(_, meter)| meter.span.contains(&epoch))
    }

    /// Returns how many values a member's meter must have in each quarter-hour.
    pub fn registers_of(&self, meter: &Meter) -> u8 {
        let declared = self
            .registers
            .iter()
            .find(|(listed, _)| listed.id == meter.id && listed.span == meter.span);
        declared.map_or(1, |(_, count)| *count)
    }

    /// Returns the rates per kWh of the tariffs and agreements.
    fn bilateral_rates(&self) -> impl Iterator<Item = &Rate> {
        (self.tariffs.iter())
            .flat_map(|tariff| [&tariff.buy, &tariff.sell, &tariff.grid, &tariff.grid_community])
            .chain(self.agreements.iter().map(|agreement| &agreement.price))
            .flat_map(Schedule::rates)
    }

    fn rates(&self) -> impl Iterator<Item = &Rate> {
        let sharing = self.sharing.iter().flat_map(|sharing| sharing.price.rates());
        self.bilateral_rates().chain(sharing)
    }

    /// Returns the names of the series that prices follow.
    pub fn series_names(&self) -> BTreeSet<&str> {
        let followed = self.rates().filter_map(|rate| match rate {
            Rate::Series { name, .. } => Some(name.as_str()),
            _ => None,
        });
        let differences = self
            .agreements
            .iter()
            .filter_map(|agreement| agreement.difference.as_ref());
        followed
            .chain(differences.map(|difference| difference.index.as_str()))
            .collect()
    }

    /// Checks the indexes, ids and limits.
    pub fn check(&self) -> Result<(), Error> {
        if !self.calendar.is_valid() || self.start > LAST_EPOCH {
            return invalid("the start or the time zone's offsets are out of range");
        }

        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_/.".contains(c);
        if self.invoice_prefix.len() > 20
            || !self.invoice_prefix.chars().all(is_plain)
            || self.invoice_prefix.starts_with(['-', '.'])
        {
            return invalid("`invoice_prefix` must be like \"ELM-\": at most 20 of A-Z, a-z, 0-9 and -_/.");
        }

        self.check_members()?;
        self.check_agreements()?;
        self.check_prices()?;
        self.check_vat_and_fees()
    }

    fn check_members(&self) -> Result<(), Error> {
        let mut ids = BTreeSet::new();
        for Member { id, tariff, .. } in &self.members {
            if !ids.insert(id) {
                return invalid(&format!("two members have the id {id:?}"));
            }
            if *tariff >= self.tariffs.len() {
                return invalid(&format!("the member {id:?} has no tariff"));
            }
        }
        Ok(())
    }

    fn check_agreements(&self) -> Result<(), Error> {
        for Agreement {
            id,
            seller,
            buyer,
            difference,
            ..
        } in &self.agreements
        {
            if seller == buyer || *seller.max(buyer) >= self.members.len() {
                return invalid(&format!("the agreement {id:?} must be between two members"));
            }
            if difference
                .as_ref()
                .is_some_and(|difference| difference.at_most < 0)
            {
                return invalid(&format!("the agreement {id:?} has a negative limit"));
            }
        }
        Ok(())
    }

    fn check_prices(&self) -> Result<(), Error> {
        if self.bilateral_rates().any(|rate| matches!(rate, Rate::Rule(_))) {
            return invalid("only shared energy can have a price rule");
        }

        let prices = self.rates().filter_map(|rate| match rate {
            Rate::Fixed(price) | Rate::Series { plus: price, .. } => Some(*price),
            Rate::Rule(_) => None,
        });
        let fees = self.agreements.iter().filter_map(|agreement| agreement.grid_fee);
        if prices
            .chain(fees)
            .any(|price| !(-MAX_PRICE..=MAX_PRICE).contains(&price))
        {
            return invalid(&format!("a price exceeds {} per kWh", MAX_PRICE / WHOLE));
        }
        Ok(())
    }

    fn check_vat_and_fees(&self) -> Result<(), Error> {
        let is_fixed = |schedule: &Schedule, min: i64, max: i64| {
            (schedule.rates()).all(|rate| matches!(rate, Rate::Fixed(value) if (min..=max).contains(value)))
        };
        for tariff in &self.tariffs {
            let rates = [&tariff.vat, &tariff.vat_community, &tariff.vat_seller];
            if !rates.iter().all(|rate| is_fixed(rate, 0, WHOLE)) {
                return invalid("VAT must be a fixed rate from 0 to 100 %");
            }
            if !is_fixed(&tariff.monthly_fee, -MAX_FEE, MAX_FEE) {
                return invalid(&format!(
                    "a monthly fee must be fixed, and at most {}",
                    MAX_FEE / WHOLE
                ));
            }
        }
        Ok(())
    }

    /// Returns only what concerns a month, with new indexes. An edit that is dated in other months leaves it
    /// unchanged.
    pub fn in_month(&self, month: Month) -> Self {
        let epochs = self.epochs(month);
        let mut terms = Self::new(self.currency.clone(), self.calendar.within(&epochs), epochs.start);

        let mut new_indexes = BTreeMap::new();
        for (index, member) in self.members.iter().enumerate() {
            let Some(span) = overlap(&member.span, &epochs) else {
                continue;
            };
            let Some(tariff) = self.tariffs.get(member.tariff) else {
                continue;
            };
            let tariff = terms.add_tariff(tariff.within(&epochs));
            new_indexes.insert(index, terms.members.len());
            terms.members.push(member.within(span, tariff));
        }

        let agreements = self.agreements.iter().filter_map(|agreement| {
            Some(Agreement {
                seller: *new_indexes.get(&agreement.seller)?,
                buyer: *new_indexes.get(&agreement.buyer)?,
                span: overlap(&agreement.span, &epochs)?,
                price: agreement.price.within(&epochs),
                ..agreement.clone()
            })
        });
        terms.agreements = agreements.collect();
        terms.sharing = (self.sharing.as_ref())
            .map(|sharing| Sharing::new(sharing.price.within(&epochs), sharing.has_vat));
        terms.registers = (self.registers.iter())
            .filter_map(|(meter, count)| {
                Some((
                    Meter::new(meter.id.clone(), overlap(&meter.span, &epochs)?),
                    *count,
                ))
            })
            .collect();
        terms
    }

    /// Adds a tariff unless there is an equal one, and returns its index.
    fn add_tariff(&mut self, tariff: Tariff) -> usize {
        if let Some(index) = self.tariffs.iter().position(|known| *known == tariff) {
            return index;
        }
        self.tariffs.push(tariff);
        self.tariffs.len() - 1
    }

    /// Returns the first month, up to and including `until`, in which these terms differ from `old`. A
    /// direction that `old` leaves open is no difference: it changes no amount, and that month was checked
    /// without it.
    pub fn first_difference(&self, old: &Self, until: Month) -> Option<Month> {
        let first = self.calendar.month(self.start).min(old.calendar.month(old.start));
        std::iter::successors(Some(first), |month| {
            Some(month.next()).filter(|next| next != month)
        })
        .take_while(|month| *month <= until)
        .find(|month| self.in_month(*month).differs_from(&old.in_month(*month)))
    }

    fn differs_from(mut self, old: &Self) -> bool {
        let meters = self.members.iter_mut().flat_map(|member| &mut member.meters);
        let old_meters = old.members.iter().flat_map(|member| &member.meters);
        for (meter, old_meter) in meters.zip(old_meters) {
            if old_meter.direction.is_none() {
                meter.direction = None;
            }
        }
        self != *old
    }
}
