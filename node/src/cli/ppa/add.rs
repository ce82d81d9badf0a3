//! `gridseal ppa add`: creates a PPA, or proposes it to the other side.

use std::ops::Range;

use causes::{Command, Failure};
use clap::Args;
use formatting::{cents, kwh, quantity};
use gridseal_client::Connector;
use ledger::model::contract::WHOLE_SHARE;
use ppa::conflicts::Effect;
use ppa::editor::Editor;
use ppa::limit::Limit;
use ppa::pool::{Admission, Newcomer, Sharing};
use ppa::waiting::{self, Kind, NewPpa, Request};
use protocol::Call as _;
use protocol::request::contract::{self, Priority};
use protocol::response::books::contract::{Offer, WrittenContract};
use protocol::response::books::ppa::{Ppa, Version};
use session::ppas;
use terminal::text::{self, say};

use super::end::how_to_replace;
use super::options::Options;
use super::{place, resealing, signatures};
use crate::cli::printed_commands::{Printed as _, printed, quoted};
use crate::cli::support::id::parse_id;

/// Add a PPA, behind all others of its seller and its buyer in the merit order.
///
/// A shared PPA joins the other shared PPAs of its seller instead, which form a pool.
///
/// If your key operates only one side, the PPA is proposed, and the other side confirms it with
/// `gridseal approve`.
#[derive(Debug, Args)]
pub(super) struct Add {
    /// A name for the PPA, which bills show.
    #[arg(value_parser = parse_id)]
    id: String,
    /// The asset that delivers.
    #[arg(long, value_name = "ASSET", value_parser = parse_id)]
    seller: String,
    /// The asset that pays.
    #[arg(long, value_name = "ASSET", value_parser = parse_id)]
    buyer: String,
    /// The most that it delivers in each epoch, such as 5kWh, or a power such as 20kW.
    #[arg(long, value_parser = Limit::parse, allow_hyphen_values = true)]
    energy: Limit,
    /// The price, such as 20ct (per kWh) or 200EUR/MWh.
    #[arg(long, value_parser = quantity::price, allow_hyphen_values = true)]
    price: i64,
    /// matched: what the seller has and the buyer needs. firm: always the full energy. as_available: what the
    /// seller has. shared: like matched, but the seller's shared PPAs divide its surplus in proportion to their
    /// needs.
    #[arg(long, default_value = "matched", value_parser = ["matched", "firm", "as_available", "shared"])]
    delivery: String,
    /// With --delivery shared: a fixed share of the surplus instead, such as 60%.
    #[arg(long, value_name = "PERCENT", value_parser = quantity::share, allow_hyphen_values = true)]
    share: Option<u32>,
    /// The most that it delivers in its lifetime, such as 900kWh.
    #[arg(long, value_name = "ENERGY", value_parser = quantity::energy, allow_hyphen_values = true)]
    total: Option<i64>,
    /// Its last day or epoch, or the time at which it ends. It can't be extended later.
    #[arg(long, visible_alias = "until", value_name = "WHEN")]
    to: Option<String>,
    /// For a proposal: how many more epochs it delivers after one side alone ends it.
    #[arg(long, value_name = "EPOCHS")]
    notice: Option<u64>,
    #[command(flatten)]
    options: Options,
}

impl Add {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        if self.share.is_some() && self.sharing().is_none() {
            return Err(Failure::usage("--share needs --delivery shared".to_owned()));
        }

        let editor = self.options.open(connector).await?;
        let calendar = &editor.calendar;
        let given = editor.date()?;
        let end = self.to.as_deref().map(|to| calendar.read("to", to)).transpose()?;
        let epochs = given.unwrap_or(calendar.next())..end.unwrap_or(u64::MAX);
        editor.warn_of_distant_number("to", self.to.as_deref()).await?;
        let energy = self.energy.per_epoch(calendar.epoch_ms())?;
        if let Some(existing) = editor.find(&self.id).await? {
            self.repeat(&editor, &existing, energy, given, epochs.end)?;
            self.advise(&editor, given).await;
            return Ok(());
        }

        if epochs.is_empty() {
            let start = calendar.show(epochs.start);
            return Err(Failure::usage(format!(
                "--to: expected an end after the start, {start}; --from sets another start"
            )));
        }
        for side in self.roles() {
            editor.refuse_community(side).await?;
        }
        let acts_for_both = self.roles().iter().all(|side| editor.operates(side));
        if acts_for_both && self.notice.is_some() {
            return Err(Failure::usage(
                "--notice is for a proposal to another party, but you act for both sides".to_owned(),
            ));
        }

        let others = self.ppas_of_sides(&editor).await?;
        let request = self.request(energy, given, epochs.end);
        let admission = self.join_pool(&editor, &others, &request, &epochs).await?;
        let twin = others
            .iter()
            .find(|other| other.roles() == self.roles() && other.overlaps(&epochs));
        let harm = twin.map(|twin| describe_overlap(&editor, twin, epochs.start));
        signatures::resolve(&editor, &request, &[], Effect::Write, harm).await?;

        let pool_priority = match &admission {
            // The pool may change before this PPA takes effect, so let the ledger decide if it can.
            Some(_) if editor.keeps_pools().await? => Some(Priority::Pool),
            Some(admission) => admission.priority.map(Priority::Number),
            None => None,
        };
        if acts_for_both {
            let priority = pool_priority.unwrap_or(Priority::Number(last_priority(&others)));
            self.create(&editor, priority, energy, epochs).await?;
        } else {
            let priority = pool_priority.unwrap_or(Priority::Last);
            self.propose(&editor, priority, energy, epochs).await?;
        }

        if let Some(admission) = admission {
            place::describe_pool(&self.id, &admission);
            if !acts_for_both {
                place::describe_pool_approvals(&editor, &admission);
            }
        }
        if let Some(twin) = twin.filter(|twin| twin.is_proposal()) {
            say(&format!("{}.", still_open(twin)));
        }
        self.advise(&editor, given).await;
        Ok(())
    }

    fn sharing(&self) -> Option<Sharing> {
        (self.delivery == "shared").then(|| Sharing::new(self.share))
    }

    /// The share as the API takes it.
    fn fraction(&self) -> Option<f64> {
        self.share.map(|share| f64::from(share) / f64::from(WHOLE_SHARE))
    }

    /// `None` unless it is shared.
    async fn join_pool(
        &self,
        editor: &Editor<'_>,
        others: &[Ppa],
        request: &Request,
        epochs: &Range<u64>,
    ) -> Result<Option<Admission<'_>>, Failure> {
        let Some(sharing) = self.sharing() else {
            return Ok(None);
        };
        if !editor.rights.reads(&self.seller) {
            return Err(Failure::refused(format!(
                "a shared PPA joins the other shared PPAs of {}, which your key may not read. Let that seller's operator propose it with \
                 the same command, and then approve it",
                quoted(&self.seller)
            )));
        }

        // This command repeats or replaces those that it leaves out.
        let next = editor.calendar.next();
        let mut waiting = waiting::read_all(&editor.session, &[]).await?;
        waiting.retain(|old| old.request != *request && !request.conflicts_with(&old.request, next, 0));

        let newcomer = Newcomer {
            seller: &self.seller,
            sharing,
            epochs: epochs.clone(),
        };
        Ok(Some(newcomer.admit(others, &waiting, &editor.calendar)?))
    }

    fn request(&self, energy: i64, from: Option<u64>, end: u64) -> Request {
        let new = NewPpa {
            roles: self.roles().map(str::to_owned),
            price: self.price,
            energy,
            delivery: self.delivery.clone(),
            share: self.share,
            total: self.total,
            end,
        };
        Request {
            subject: self.id.clone(),
            from,
            kind: Kind::Add(new),
        }
    }

    /// The PPAs of the seller and of the buyer, each once.
    async fn ppas_of_sides(&self, editor: &Editor<'_>) -> Result<Vec<Ppa>, Failure> {
        let mut all = ppas::of(&editor.session, Some(&self.buyer)).await?;
        all.retain(|ppa| !ppa.roles().contains(&self.seller.as_str()));
        all.extend(ppas::of(&editor.session, Some(&self.seller)).await?);
        Ok(all)
    }

    /// Points out what the added PPA got by default: its start, and its place in the merit order.
    async fn advise(&self, editor: &Editor<'_>, given: Option<u64>) {
        // The write has succeeded, so a failed read must not fail the command.
        let Ok(all) = self.ppas_of_sides(editor).await else {
            return text::note(
                "warning: its place in the merit order couldn't be read; repeat the command to check it",
            );
        };
        let Some(new) = all
            .iter()
            .find(|ppa| ppa.id() == self.id && !ppa.lifetime().is_empty())
        else {
            return;
        };

        let earlier = 0..new.lifetime().start;
        let is_renewal = all
            .iter()
            .any(|ppa| ppa.roles() == self.roles() && ppa.overlaps(&earlier));
        if given.is_none() && !is_renewal {
            say(&format!(
                "It doesn't cover earlier meter values. If it should, {}, with its first day as --from.",
                how_to_replace(&self.id)
            ));
        }
        place::advise(editor, new, &all);
    }

    fn roles(&self) -> [&str; 2] {
        [&self.seller, &self.buyer]
    }

    async fn create(
        &self,
        editor: &Editor<'_>,
        priority: Priority,
        energy: i64,
        epochs: Range<u64>,
    ) -> Result<(), Failure> {
        let mut request = contract::Add::new(&self.seller, &self.buyer, "to", energy)
            .contract_id(&self.id)
            .price(self.price)
            .delivery(&self.delivery)
            .priority(priority);
        request.share = self.fraction();
        request.energy_total = self.total;
        request.valid_until = self.to.is_some().then(|| epochs.end - 1);
        let response = editor.send_dated(request, contract::Add::valid_from).await?;
        let effect = self.effect(editor, energy, epochs.end);
        if !signatures::report_waiting(editor, &response, editor.date()?, &effect).await {
            let written: WrittenContract = response.parse(contract::Add::NAME)?;
            let first = written.fields.valid_from.unwrap_or(epochs.start);
            say(&format!("From {}, {effect}.", editor.calendar.show(first)));
            resealing::advise(editor, &written.fields, first..epochs.end).await;
        }
        Ok(())
    }

    async fn propose(
        &self,
        editor: &Editor<'_>,
        priority: Priority,
        energy: i64,
        epochs: Range<u64>,
    ) -> Result<(), Failure> {
        let mut request = contract::Propose::new(&self.seller, &self.buyer, "to", energy)
            .contract_id(&self.id)
            .price(self.price)
            .delivery(&self.delivery)
            .priority(priority);
        request.share = self.fraction();
        request.energy_total = self.total;
        request.valid_until = self.to.is_some().then(|| epochs.end - 1);
        request.valid_from = editor.date()?;
        request.notice = self.notice;
        let response = editor.send(&request).await?;
        if response.code() == "unknown_asset"
            && let Some(other) = self.roles().into_iter().find(|side| !editor.operates(side))
        {
            return Err(Failure::refused(format!(
                "nothing was proposed, because {} doesn't exist. If the id is right, its operator must first run: {}",
                quoted(other),
                Command::new("asset add")
                    .operand(other)
                    .option("key", "FILE")
                    .printed()
            )));
        }
        let written: WrittenContract = response.parse(contract::Propose::NAME)?;
        let from = request.valid_from.map_or_else(
            || "the epoch after its approval".to_owned(),
            |from| editor.calendar.show(from),
        );
        say(&format!(
            "Proposed: from {from}, {}.",
            self.effect(editor, energy, epochs.end)
        ));
        // Cutting a firm PPA short of its agreed end always takes both sides.
        let has_fixed_term = self.delivery == "firm" && self.to.is_some();
        if self.notice.unwrap_or(0) == 0 && !has_fixed_term {
            say("It has no --notice, so either side can end it at once, from the next epoch on.");
        }
        self.advise_approval(written.offer.as_ref());
        Ok(())
    }

    fn advise_approval(&self, offer: Option<&Offer>) {
        if let Some(offer) = offer {
            say(&format!(
                "It waits for the operator of {}, who runs:",
                quoted(&offer.offered_to)
            ));
            let approve = Command::new("approve")
                .operand(&self.id)
                .option("terms", offer.terms.0)
                .option("key", "FILE");
            say(&format!("  {}", approve.printed()));
        }
    }

    /// Succeeds if the existing PPA is the one that this command would add.
    fn repeat(
        &self,
        editor: &Editor<'_>,
        ppa: &Ppa,
        energy: i64,
        start: Option<u64>,
        end: u64,
    ) -> Result<(), Failure> {
        let fields = &ppa.current.fields;
        let offer = ppa.current.offer.as_ref();
        let id = quoted(ppa.id());
        let lifetime = ppa.lifetime();
        let calendar = &editor.calendar;
        let has_figures = |version: &Version| {
            (version.valid_from, version.price, version.energy) == (lifetime.start, self.price, energy)
        };
        let is_same = ppa.versions.iter().any(has_figures)
            && (ppa.id(), ppa.roles(), &fields.delivery) == (&self.id, self.roles(), &self.delivery)
            && Sharing::of(ppa) == self.sharing()
            && (fields.energy_total, fields.load_min, fields.load_max) == (self.total, 0, None)
            && (lifetime.start, ppa.expiry()) == (start.unwrap_or(lifetime.start), end)
            && offer.map_or(0, |offer| offer.notice) == self.notice.unwrap_or(0);
        if !is_same {
            let start = calendar.show(lifetime.start);
            return Err(Failure::refused(format!(
                "{id} exists with other terms, and begins at {start}. {}",
                how_to_correct(ppa)
            )));
        }
        if ppa.has_lapsed() {
            return Err(Failure::refused(format!(
                "the proposal {id} has lapsed; propose it again under a new id"
            )));
        }
        say(&format!(
            "Nothing was changed: {id} was already added with these terms, from {}.",
            calendar.show(lifetime.start)
        ));
        if let Some(cancelled) = ppa.cancelled_from {
            say(&format!(
                "It was ended from {}. A new PPA needs a new id.",
                calendar.show(cancelled.max(lifetime.start))
            ));
        } else if ppa.versions.len() > 1 {
            say(&format!(
                "It has several versions, which `{}` shows.",
                printed("ppa list")
            ));
        } else if ppa.is_proposal() {
            self.advise_approval(offer);
        }
        Ok(())
    }

    fn effect(&self, editor: &Editor<'_>, energy: i64, end: u64) -> String {
        let [id, seller, buyer] = [&self.id, &self.seller, &self.buyer].map(|id| quoted(id));
        let energy = kwh(energy);
        let price = cents(self.price);
        let bound = if self.delivery == "firm" {
            "a firm"
        } else {
            "up to"
        };
        let mut parts = vec![format!(
            "{id} delivers {bound} {energy} per epoch from {seller} to {buyer} at {price}"
        )];
        parts.extend((self.delivery == "as_available").then(|| "whether needed or not".to_owned()));
        parts.extend(self.sharing().map(|sharing| match sharing {
            Sharing::ByNeed => "sharing the surplus by need".to_owned(),
            Sharing::Fixed { .. } => format!("with a share of {sharing} of the surplus"),
        }));
        parts.extend(self.total.map(|total| format!("at most {} in all", kwh(total))));
        parts.extend(
            self.to
                .is_some()
                .then(|| format!("until {}", editor.calendar.show(end))),
        );
        parts.extend(
            self.notice
                .map(|notice| format!("with a notice of {notice} epochs")),
        );
        parts.join(", ")
    }
}

/// The API's `last` would overlook PPAs that have ended, with which a backdated one competes.
fn last_priority(others: &[Ppa]) -> i64 {
    let all = others.iter().flat_map(|other| &other.priorities);
    all.map(|dated| dated.priority).max().unwrap_or(0) + 1
}

fn describe_overlap(editor: &Editor<'_>, twin: &Ppa, start: u64) -> String {
    format!(
        "{} has the same seller and buyer, so both would deliver from {}. {}",
        quoted(twin.id()),
        editor.calendar.show(start.max(twin.lifetime().start)),
        how_to_correct(twin)
    )
}

/// What to do instead of adding a PPA a second time.
fn how_to_correct(ppa: &Ppa) -> String {
    if ppa.lifetime().is_empty() || ppa.has_lapsed() {
        return format!(
            "It never delivers, and `{}` can't revive it; add the PPA under a new id",
            printed("ppa change")
        );
    }
    if ppa.is_proposal() {
        return format!("{}. Other terms need a new id", still_open(ppa));
    }
    format!(
        "For a new price or energy, add --price or --energy to `{}`. To correct any other term, {}",
        Command::new("ppa change").operand(ppa.id()).printed(),
        how_to_replace(ppa.id())
    )
}

fn still_open(proposal: &Ppa) -> String {
    let id = quoted(proposal.id());
    let end = Command::new("ppa end").operand(proposal.id()).printed();
    format!("The proposal {id} can still be approved, unless you withdraw it with `{end}`")
}
