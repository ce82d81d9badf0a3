//! `gridseal ppa change`: gives a PPA its next version.

use std::slice;

use causes::{Command, Failure};
use clap::{ArgGroup, Args};
use formatting::{cents, kwh, quantity};
use gridseal_client::Connector;
use ppa::conflicts::Effect;
use ppa::editor::Editor;
use ppa::limit::Limit;
use ppa::waiting::{Kind, Request};
use protocol::Call as _;
use protocol::request::contract::Replace;
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::ppa::{Ppa, Version};
use protocol::response::books::write::Pending;
use session::Response;
use terminal::text::{self, say};

use super::options::Options;
use super::{resealing, rivals, signatures};
use crate::cli::printed_commands::{Printed as _, complete, printed, quoted};

/// The length of an id, in characters.
const LONGEST_ID: usize = 128;
/// How many ids are tried if other contracts have taken those of the next versions.
const IDS_TRIED: usize = 20;
/// The next regular bill corrects only the last period.
const SENT_BILLS: &str = "If you have sent bills for the changed epochs, save your next bill in their folder. The command then says how to bill each difference.";

/// Give a PPA a new price or energy from a date on, or correct them with --from start.
///
/// A figure that you omit stays as it is on that date. The PPA keeps its place in the merit order and its
/// lifetime cap. Bills list its versions as ID@2, ID@3 and so on. Between two parties, the change waits until
/// the other side has approved it.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("figures").required(true).multiple(true))]
pub(super) struct Change {
    /// The PPA.
    id: String,
    /// The new price, such as 22ct (per kWh) or 220EUR/MWh.
    #[arg(long, group = "figures", value_parser = quantity::price, allow_hyphen_values = true)]
    price: Option<i64>,
    /// The most that it delivers in each epoch, such as 4kWh, or a power such as 16kW.
    #[arg(long, group = "figures", value_parser = Limit::parse, allow_hyphen_values = true)]
    energy: Option<Limit>,
    #[command(flatten)]
    options: Options,
}

impl Change {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let editor = self.options.open(connector).await?;
        let ppa = editor.existing(&self.id).await?;
        let calendar = &editor.calendar;
        let lifetime = ppa.lifetime();
        let given = editor.date_in(&ppa)?.map(|given| given.max(lifetime.start));
        let first = given.unwrap_or(calendar.next().max(lifetime.start));
        check_changeable(&editor, &ppa, first)?;
        let (Some(old), Some(newest)) = (ppa.version_in(first), ppa.versions.last()) else {
            return Err(Failure::broken(
                "the node shows a PPA without a version".to_owned(),
            ));
        };

        let new_energy = self
            .energy
            .map(|limit| limit.per_epoch(calendar.epoch_ms()))
            .transpose()?;
        let price = self.price.unwrap_or(old.price);
        let energy = new_energy.unwrap_or(old.energy);
        let differs = |version: &Version| (version.price, version.energy) != (price, energy);
        let later = ppa
            .versions
            .iter()
            .filter(|version| !version.dropped && version.valid_from > first);
        // Repeating a change with `--from start`, as its message advises, only extends it.
        let lost: Vec<_> = later
            .filter(|version| differs(version) || !editor.is_from_start())
            .collect();
        let harm = describe_loss(&editor, &ppa, &lost);

        let effect = self.effect(&ppa, new_energy);
        let drops = newest.valid_from > first;
        let wanted = Request {
            subject: ppa.id().to_owned(),
            from: given,
            kind: Kind::Version { price, energy },
        };
        if !drops && !differs(old) {
            signatures::resolve(&editor, &wanted, slice::from_ref(&ppa), Effect::Nothing, None).await?;
            say(&format!(
                "Nothing was changed: from {}, {effect} already.",
                calendar.show(old.valid_from)
            ));
            return Ok(());
        }
        signatures::resolve(&editor, &wanted, slice::from_ref(&ppa), Effect::Write, harm).await?;

        let mut request = Replace::new(&newest.id, "", price, energy).drop_later(drops);
        request.valid_from = given;
        let response = send(&editor, &ppa, request).await?;
        if signatures::report_waiting(&editor, &response, given, &effect).await {
            for version in lost {
                say(&format!(
                    "Approving it drops the change to {}.",
                    describe_version(&editor, version)
                ));
            }
            rivals::warn(&editor, &ppa, &response.decode::<Pending>()?, price).await;
            if first < calendar.current() {
                say(SENT_BILLS);
            }
            return Ok(());
        }

        let written: WrittenContract = response.parse(Replace::NAME)?;
        let first = written.fields.valid_from.unwrap_or(first);
        say(&format!(
            "From {}, {effect}.{}",
            calendar.show(first),
            self.earlier(&ppa, first)
        ));
        for version in lost {
            say(&format!(
                "The change to {} was dropped.",
                describe_version(&editor, version)
            ));
        }
        if let Some(note) = written.note {
            text::note(&format!("warning: {}", complete(&note, &written.mentions)));
        }
        if resealing::advise(&editor, &ppa.current.fields, first..lifetime.end).await {
            say(SENT_BILLS);
        }
        Ok(())
    }

    fn effect(&self, ppa: &Ppa, energy: Option<i64>) -> String {
        let price = self.price.map(|price| format!("costs {}", cents(price)));
        let energy = energy.map(|energy| describe_delivery(ppa, energy));
        format!("{} {}", quoted(ppa.id()), both(price, energy))
    }

    /// The sentence on the epochs before the change, if the PPA has any.
    fn earlier(&self, ppa: &Ppa, first: u64) -> String {
        let earlier = ppa
            .versions
            .iter()
            .filter(|version| !version.dropped && version.valid_from < first);
        let load_max = ppa.current.fields.load_max.unwrap_or(i64::MAX);
        let figures = |version: &Version| {
            both(
                self.price.map(|_| cents(version.price)),
                self.energy.map(|_| kwh(version.energy.min(load_max))),
            )
        };
        let mut kept: Vec<String> = earlier.map(figures).collect();
        kept.dedup();
        match &kept[..] {
            [] => String::new(),
            [kept] => format!(" Earlier epochs keep {kept}; to correct them, add --from start."),
            _ => format!(
                " Earlier epochs keep their terms, which `{}` shows.",
                printed("ppa list")
            ),
        }
    }
}

/// What a version with this energy delivers, given the limits that it inherits.
fn describe_delivery(ppa: &Ppa, energy: i64) -> String {
    let fields = &ppa.current.fields;
    let bound = if fields.delivery == "firm" {
        "a firm"
    } else {
        "up to"
    };
    match fields.load_max {
        Some(max) if max < energy => {
            format!(
                "delivers {bound} {} per epoch (not {}, which is above its load_max)",
                kwh(max),
                kwh(energy)
            )
        }
        _ if energy < fields.load_min => {
            format!(
                "delivers nothing ({} is below its load_min of {})",
                kwh(energy),
                kwh(fields.load_min)
            )
        }
        _ => format!("delivers {bound} {} per epoch", kwh(energy)),
    }
}

/// Names the later versions that a change would drop, if there are any.
fn describe_loss(editor: &Editor<'_>, ppa: &Ppa, lost: &[&Version]) -> Option<String> {
    let (next, more) = lost.split_first()?;
    let more = if more.is_empty() {
        String::new()
    } else {
        format!(", and {} more", more.len())
    };
    Some(format!(
        "this would drop the later change of {} to {}{more}",
        quoted(ppa.id()),
        describe_version(editor, next)
    ))
}

fn describe_version(editor: &Editor<'_>, version: &Version) -> String {
    format!(
        "{} and {} from {}",
        cents(version.price),
        kwh(version.energy),
        editor.calendar.show(version.valid_from)
    )
}

fn both(price: Option<String>, energy: Option<String>) -> String {
    price.into_iter().chain(energy).collect::<Vec<_>>().join(" and ")
}

fn check_changeable(editor: &Editor<'_>, ppa: &Ppa, first: u64) -> Result<(), Failure> {
    let id = quoted(ppa.id());
    let lifetime = ppa.lifetime();
    Err(Failure::refused(if lifetime.is_empty() {
        format!("{id} was ended before it began; add a PPA under a new id")
    } else if first >= lifetime.end {
        let end = editor.calendar.show(lifetime.end);
        format!("{id} ends at {end}, before this change; give an earlier --from, such as `start`")
    } else if ppa.is_proposal() {
        let end = Command::new("ppa end").operand(ppa.id()).printed();
        format!("{id} is only proposed; drop it with `{end}`, and add it under a new id")
    } else {
        return Ok(());
    }))
}

/// Sends the replacement under the next free id. Both sides choose the same, so the same command from the
/// other side approves it.
async fn send(editor: &Editor<'_>, ppa: &Ppa, mut request: Replace) -> Result<Response, Failure> {
    let id = quoted(ppa.id());
    for number in (ppa.versions.len() + 1..).take(IDS_TRIED) {
        let suffix = format!("@{number}");
        request.new_id = ppa
            .id()
            .chars()
            .take(LONGEST_ID - suffix.len())
            .chain(suffix.chars())
            .collect();
        let response = editor.send_version(&request).await?;
        match response.code() {
            "contract_exists" => {}
            "contract_changed" => {
                return Err(Failure::refused(format!(
                    "somebody else has just changed {id}; check `{}`, and try again",
                    printed("ppa list")
                )));
            }
            _ => return Ok(response),
        }
    }
    Err(Failure::refused(format!(
        "the ids of the next versions of {id} are taken; choose one with `{}`",
        printed("call contract.replace")
    )))
}
