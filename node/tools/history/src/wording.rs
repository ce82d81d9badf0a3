//! Words meter values, PPAs, orders and seals in kWh, cents and local times. Other actions keep the sentences
//! that their signers were shown.

use std::fmt::Display;

use formatting::{abridged_list, cents, counted, kwh};
use jiff::ZonedDateTime;
use jiff::tz::TimeZone;
use ledger::market::{Cleared, MarketKind, MarketTerms, Order, OrderList, Side};
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::model::estimate::is_mark;
use ledger::{Action, AssetId, Epoch, Ledger, Outcome, RosterBatch, Settlement, Statement};
use protocol::id_text::quoted_id;
use server::api::summary;

use crate::effects::Effects;

/// The maximum number of meters, lists or orders that the summary of a batch names.
const MAX_NAMED: usize = 3;

/// Turns epochs into local times.
pub struct Calendar {
    /// The zone in which times are shown.
    pub zone: TimeZone,
    /// The length of an epoch.
    pub epoch_ms: u64,
}

impl Calendar {
    /// `None` after the year 9999.
    pub fn local(&self, ms: u64) -> Option<ZonedDateTime> {
        let time = jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?;
        Some(time.to_zoned_datetime(self.zone.clone()))
    }
}

/// Words what one entry did.
pub(crate) struct Wording<'a> {
    pub(crate) calendar: &'a Calendar,
    /// The state after the entry.
    pub(crate) ledger: &'a Ledger,
    /// Whether the line stands below a heading with the entry's date.
    pub(crate) has_heading: bool,
    /// The figures of an order are shown only if its gate is no later than this, in Unix milliseconds.
    pub(crate) unsealed_until: u64,
}

impl Wording<'_> {
    pub(crate) fn action(&self, effects: &Effects<'_>) -> String {
        // An order that has missed its gate is sent again for the next epoch, so its figures may still be secret.
        let is_secret = effects.result.outcome.refusal().is_some() && self.unsealed_until != u64::MAX;
        let wording = Wording {
            unsealed_until: if is_secret { 0 } else { self.unsealed_until },
            ..*self
        };

        let request = wording.request(effects.action, effects.added_value());
        match self.result(effects) {
            Some(result) => format!("{request} {result}"),
            None => request,
        }
    }

    /// What an action asks for. `added` is its statement, if it has added a single value.
    pub(crate) fn request(&self, action: &Action, added: Option<Statement>) -> String {
        match action {
            Action::AddContract {
                terms,
                status: Status::Active,
                ..
            } => format!("Add {}.", self.ppa(terms)),
            Action::AddContract { terms, status, .. } => format!("Add {}, as {status}.", self.ppa(terms)),
            Action::ProposeContract { terms, notice, .. } => {
                format!("Propose {}, with a notice of {notice} epochs.", self.ppa(terms))
            }
            Action::ReplaceContract { replacement } => self.replacement(replacement),
            Action::SetTotals { totals } | Action::SetMarkedTotals { totals, .. } => {
                format!("Book {}.", self.totals(&Batch::of(totals)))
            }
            Action::SetRosterTotals { batch } => {
                format!("Book {}.", self.totals(&Batch::of_roster(batch, self.ledger)))
            }
            Action::Settle { settlements } => {
                format!("Add {}.", self.additions(&Batch::of(settlements), added))
            }
            Action::SettleRoster { batch } => format!(
                "Add {}.",
                self.additions(&Batch::of_roster(batch, self.ledger), added)
            ),
            Action::SealEpoch { epoch, under: None } => format!("Seal {}.", self.start(epoch.get())),
            Action::SealEpochs { range } => format!(
                "Seal from {} until {}.",
                self.start(range.first.get()),
                self.start(range.last.get() + 1)
            ),
            Action::SealEpoch {
                epoch,
                under: Some(asset),
            } => format!(
                "Seal {} for {} and the assets below it.",
                self.start(epoch.get()),
                name(asset)
            ),
            Action::Seal { asset, epoch } => format!("Seal {} for {}.", self.start(epoch.get()), name(asset)),
            Action::Correct { asset, epoch } => {
                format!("Seal {} again for {}.", self.start(epoch.get()), name(asset))
            }
            Action::OpenMarket { market, terms } => opening(market, terms),
            Action::SetOrders { lists } => self.order_lists(lists),
            other => summary(other),
        }
    }

    fn order_lists(&self, lists: &[OrderList]) -> String {
        // An order for several epochs has the same figures in all, so one open book seals the whole action.
        let is_sealed = lists.iter().any(|list| self.gate_ms(list) > self.unsealed_until);
        let continues = |list: &OrderList, next: &OrderList| {
            (&list.market, &list.asset, list.epoch.get() + 1) == (&next.market, &next.asset, next.epoch.get())
                && (is_sealed || list.orders == next.orders)
        };

        let mut sentences = Vec::new();
        let mut worded = 0;
        for run in lists.chunk_by(continues).take(MAX_NAMED) {
            sentences.push(self.order_run(&run[0], run.len() as u64, is_sealed));
            worded += run.len();
        }
        if worded < lists.len() {
            sentences.push(format!(
                "Set {} of orders.",
                counted(lists.len() - worded, "more list")
            ));
        }
        sentences.join(" ")
    }

    /// Words a list that is repeated for this many consecutive epochs.
    fn order_run(&self, list: &OrderList, epochs: u64, is_sealed: bool) -> String {
        let first = list.epoch.get();
        let when = match epochs {
            1 => format!("for {}", self.start(first)),
            _ => format!("from {} until {}", self.start(first), self.start(first + epochs)),
        };
        let subject = format!(
            "the orders of {} in {} {when}",
            name(&list.asset),
            name(&list.market)
        );

        if is_sealed {
            return format!("Set {subject}; they are sealed.");
        }
        if list.orders.is_empty() {
            return format!("Cancel {subject}.");
        }
        format!(
            "Set {subject}: {}.",
            abridged_list(list.orders.iter().map(order), MAX_NAMED)
        )
    }

    /// A refused list may have no gate. It would still give away what its author is about to order.
    fn gate_ms(&self, list: &OrderList) -> u64 {
        match self.ledger.gate_at(&list.market, list.epoch) {
            Some(gate) => gate.get(),
            None => list.epoch.get().saturating_mul(self.calendar.epoch_ms),
        }
    }

    pub(crate) fn clearing(&self, Cleared { clearing, .. }: &Cleared) -> String {
        format!(
            "The market {} cleared {}: {}.",
            name(&clearing.market),
            self.start(clearing.epoch.get()),
            trade(clearing.volume, clearing.price, clearing.terms.kind)
        )
    }

    /// When an epoch begins. The date is left out if the entry's heading has it.
    fn start(&self, epoch: u64) -> String {
        let Some(start) = self.calendar.local(epoch.saturating_mul(self.calendar.epoch_ms)) else {
            return format!("epoch {epoch}");
        };
        let mut time = format!("{:02}:{:02}", start.hour(), start.minute());
        if !self.calendar.epoch_ms.is_multiple_of(60_000) {
            time += &start.strftime(":%S%.f").to_string();
        }

        let now = self.calendar.local(self.ledger.now().get());
        if self.has_heading && now.is_some_and(|now| now.date() == start.date()) {
            return time;
        }
        format!("{} {time}", start.date())
    }

    fn ppa(&self, terms: &Terms) -> String {
        let (seller, buyer) = match terms.direction {
            Direction::To => (&terms.asset, &terms.partner),
            Direction::From => (&terms.partner, &terms.asset),
        };
        let bound = match terms.delivery {
            Delivery::Firm => "a firm",
            Delivery::Matched => "up to",
            Delivery::AsAvailable => "what is available, up to",
            Delivery::Shared { .. } => "a share of up to",
        };
        let energy = terms.load_max.map_or(terms.energy, |max| max.min(terms.energy));

        let mut parts = vec![format!(
            "the PPA {}: {} sells {} {bound} {} at {}",
            name(&terms.id),
            name(seller),
            name(buyer),
            kwh(energy.get()),
            cents(terms.price.get())
        )];
        parts.extend(
            terms
                .energy_total
                .map(|total| format!("at most {} in all", kwh(total.get()))),
        );
        parts.extend(
            terms
                .valid_from
                .map(|first| format!("from {}", self.start(first.get()))),
        );
        parts.extend(
            terms
                .valid_until
                .map(|last| format!("until {}", self.start(last.get() + 1))),
        );
        parts.join(", ")
    }

    fn replacement(&self, new: &Replacement) -> String {
        let terms = self.ledger.ppa(&new.contract).map(|ppa| ppa.terms());
        let ppa = terms.map_or(&new.contract, |terms| &terms.id);
        let limit = match terms.and_then(|terms| terms.load_max) {
            Some(max) if max < new.energy => format!(" (its load_max allows only {})", kwh(max.get())),
            _ => String::new(),
        };
        let from = match new.valid_from {
            Some(epoch) => self.start(epoch.get()),
            None => "the epoch after the last signature".to_owned(),
        };
        let dropped = if new.drop_later {
            ", and drop any later versions"
        } else {
            ""
        };
        format!(
            "Change the PPA {} to {}{limit} at {}, as {}, from {from}{dropped}.",
            name(ppa),
            kwh(new.energy.get()),
            cents(new.price.get()),
            name(&new.new_id)
        )
    }

    fn totals(&self, batch: &Batch<'_>) -> String {
        let marks = || counted(batch.marks, "mark") + " of estimated or measured values";
        let values = match batch.values {
            0 if batch.marks > 0 => return format!("{} for {}", marks(), self.origin(batch)),
            1 if batch.negative > 0 => format!("{} fed in by {}", kwh(batch.negative), self.origin(batch)),
            // A 0 has no sign, so only its label tells which value it replaces.
            1 if batch.positive == 0 => format!("0 kWh as {} for {}", name(batch.label), self.origin(batch)),
            1 => format!("{} drawn by {}", kwh(batch.positive), self.origin(batch)),
            count => format!(
                "{count} values of {}: {} drawn and {} fed in",
                self.origin(batch),
                kwh(batch.positive),
                kwh(batch.negative)
            ),
        };
        if batch.marks == 0 {
            return values;
        }
        format!("{values}, with {}", marks())
    }

    fn additions(&self, batch: &Batch<'_>, added: Option<Statement>) -> String {
        if let Some(statement) = added
            && statement.energy.get() != 0
        {
            let flow = if statement.meter() == Some(&statement.to) {
                "drawn"
            } else {
                "fed in"
            };
            return format!("{} {flow} by {}", kwh(statement.energy.get()), self.origin(batch));
        }
        let values = counted(batch.values + batch.marks, "value");
        format!(
            "{values} of {}: {} in all",
            self.origin(batch),
            kwh(batch.positive - batch.negative)
        )
    }

    /// The meters and the times of a batch.
    fn origin(&self, batch: &Batch<'_>) -> String {
        let mut meters = Vec::from_iter(batch.meters.iter().take(MAX_NAMED).map(name)).join(", ");
        if batch.meters.is_empty() {
            meters += "no known meter";
        } else if batch.meters.len() > MAX_NAMED {
            meters += " and others";
        }
        match batch.epochs {
            None => meters,
            Some((first, last)) if first == last => format!("{meters} at {}", self.start(first)),
            Some((first, last)) => format!(
                "{meters} from {} until {}",
                self.start(first),
                self.start(last + 1)
            ),
        }
    }

    /// What the request alone doesn't tell.
    fn result(&self, effects: &Effects<'_>) -> Option<String> {
        Some(match effects.outcome()? {
            Outcome::Totals { booked: 0, .. } | Outcome::Reading { processed: false, .. } => {
                "Nothing changed.".to_owned()
            }
            Outcome::Deferred { valid_from, .. } => format!(
                "Without more signatures, it applies from {}.",
                self.start(valid_from.get())
            ),
            Outcome::EpochSealed { held, .. } | Outcome::EpochsSealed { held, .. } if !held.is_empty() => {
                format!("{} Held {}.", sealing(effects), counted(held.len(), "asset"))
            }
            Outcome::EpochSealed { .. } | Outcome::EpochsSealed { .. } | Outcome::Sealed { .. } => {
                sealing(effects)
            }
            Outcome::Settled { autoseals, .. } if !autoseals.is_empty() => sealing(effects),
            _ => return None,
        })
    }
}

/// An order, such as `a bid for 1 kWh at up to 20 ct`.
pub fn order(order: &Order) -> String {
    let energy = kwh(order.energy);
    let price = cents(order.price);
    match order.side {
        Side::Bid => format!("a bid for {energy} at up to {price}"),
        Side::Offer => format!("an offer of {energy} at {price} or more"),
    }
}

/// What an auction traded, such as `1 kWh at 15 ct`.
pub fn trade(volume_wh: i64, price: Option<i64>, kind: MarketKind) -> String {
    let Some(price) = price else {
        return "no trade".to_owned();
    };
    match kind {
        MarketKind::Uniform => format!("{} at {}", kwh(volume_wh), cents(price)),
        MarketKind::PayAsBid => format!("{} at a mean bid of {}", kwh(volume_wh), cents(price)),
    }
}

fn opening(market: &AssetId, terms: &MarketTerms) -> String {
    format!(
        "Open the {} market {} for up to {} per participant and epoch, at {} to {}.",
        terms.kind,
        name(market),
        kwh(terms.max_energy),
        cents(terms.min_price),
        cents(terms.max_price)
    )
}

fn sealing(effects: &Effects<'_>) -> String {
    let seals = effects.seals();
    if seals.is_empty() {
        return "Made no seal.".to_owned();
    }
    let mut corrections = 0;
    let mut delivered = 0;
    for sealed in &seals {
        corrections += usize::from(sealed.seal.version > 0);
        for served in &sealed.seal.contracts {
            delivered += served.energy.wide();
        }
    }

    let made = counted(seals.len(), "seal");
    if corrections == 0 {
        return format!("Made {made}; PPAs delivered {}.", kwh(delivered));
    }
    let change = if delivered < 0 { "less" } else { "more" };
    format!(
        "Made {made} ({}); PPAs delivered {} {change}.",
        counted(corrections, "correction"),
        kwh(delivered.abs())
    )
}

/// The sums of an action's meter values.
#[derive(Default)]
struct Batch<'a> {
    values: usize,
    marks: usize,
    /// The magnitudes of the values with each sign, in watt-hours.
    positive: i128,
    negative: i128,
    /// The label of the last value.
    label: &'a str,
    /// The first distinct meters, up to one more than are named.
    meters: Vec<&'a AssetId>,
    /// The first and the last.
    epochs: Option<(u64, u64)>,
}

impl<'a> Batch<'a> {
    fn of(values: &'a [Settlement]) -> Batch<'a> {
        let mut batch = Batch::default();
        for value in values {
            batch.add(
                Some(&value.meter),
                value.epoch,
                value.label.as_str(),
                value.consumption.get(),
            );
        }
        batch
    }

    fn of_roster(packed: &'a RosterBatch, ledger: &'a Ledger) -> Batch<'a> {
        let meters = ledger.roster(&packed.roster).map_or(&[][..], |meters| meters);
        let mut batch = Batch::default();
        for row in packed.rows.iter() {
            batch.add(
                meters.get(row.place as usize),
                packed.epoch,
                packed.label.as_str(),
                row.consumption,
            );
        }
        batch
    }

    fn add(&mut self, meter: Option<&'a AssetId>, epoch: Epoch, label: &'a str, energy: i64) {
        if is_mark(label, energy) {
            self.marks += 1;
        } else {
            self.values += 1;
            self.label = label;
        }
        if energy < 0 {
            self.negative -= i128::from(energy);
        } else {
            self.positive += i128::from(energy);
        }

        if let Some(meter) = meter
            && self.meters.len() <= MAX_NAMED
            && !self.meters.contains(&meter)
        {
            self.meters.push(meter);
        }
        let epoch = epoch.get();
        let (first, last) = self.epochs.unwrap_or((epoch, epoch));
        self.epochs = Some((first.min(epoch), last.max(epoch)));
    }
}

/// An id, quoted unless it is one plain word, so that it can't imitate the sentence around it.
pub fn name(id: impl Display) -> String {
    let id = id.to_string();
    if id
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"/_-@*".contains(&byte))
    {
        return id;
    }
    quoted_id(id)
}
