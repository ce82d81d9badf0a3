//! `gridseal ppa end`: cancels a PPA.

use std::slice;

use causes::{Command, Failure};
use clap::Args;
use gridseal_client::Connector;
use ledger::model::contract::Change;
use ppa::conflicts::Effect;
use ppa::waiting::{Kind, Request};
use protocol::Call as _;
use protocol::request::contract::Cancel;
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::ppa::Ppa;
use terminal::text::say;

use super::options::Options;
use super::{resealing, signatures};
use crate::cli::printed_commands::{Printed as _, quoted};

/// End a PPA, so that it delivers nothing from a date on. With --from start, it never delivered.
///
/// Between two parties it ends after its notice, unless the other side approves an earlier date.
#[derive(Debug, Args)]
pub(super) struct End {
    /// The PPA.
    id: String,
    /// Only to say that the date is given as --from.
    #[arg(long, alias = "until", hide = true)]
    to: Option<String>,
    #[command(flatten)]
    options: Options,
}

impl End {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let editor = self.options.open(connector).await?;
        let ppa = editor.existing(&self.id).await?;
        let calendar = &editor.calendar;
        if let Some(to) = &self.to {
            let from = calendar.argument(calendar.read("to", to)?);
            return Err(Failure::usage(format!(
                "--to: this command takes the time from which the PPA delivers nothing. To end it then, run `{}`",
                Command::new("ppa end")
                    .operand(ppa.id())
                    .option("from", from)
                    .printed()
            )));
        }

        let given = editor.date_in(&ppa)?;
        let id = quoted(ppa.id());
        let lifetime = ppa.lifetime();
        let offer = ppa
            .current
            .offer
            .as_ref()
            .filter(|_| editor.has_roles() && !ppa.is_proposal());
        let notice = offer.map_or(0, |offer| offer.notice);
        let wanted = given.unwrap_or(calendar.next().saturating_add(notice));
        let old_end = calendar.show(lifetime.end.max(lifetime.start));
        let is_done = match given {
            None => lifetime.end <= wanted || lifetime.is_empty(),
            Some(_) => lifetime.end == wanted || ppa.cancelled_from == given,
        };

        let ending = Request {
            subject: ppa.id().to_owned(),
            from: given,
            kind: Kind::Status(Change::Cancel),
        };
        if is_done {
            signatures::resolve(&editor, &ending, slice::from_ref(&ppa), Effect::Nothing, None).await?;
            say(&format!(
                "Nothing was changed: from {old_end}, {id} already delivers nothing."
            ));
            if given.is_none() && !lifetime.is_empty() {
                advise_voiding(&ppa);
            }
            return Ok(());
        }

        let harm = if wanted <= lifetime.end.max(lifetime.start) {
            None
        } else if lifetime.end < ppa.expiry() {
            Some(format!(
                "{id} ends at {old_end}, so a later end makes it deliver again in between"
            ))
        } else {
            Some(format!(
                "{id} expires at {old_end}, and a later end can't extend it"
            ))
        };
        signatures::resolve(&editor, &ending, slice::from_ref(&ppa), Effect::Write, harm).await?;

        let mut request = Cancel::new(ppa.id());
        // For a key with roles, the ledger's own default is the next epoch, plus the notice.
        request.valid_from = if editor.has_roles() { given } else { Some(wanted) };
        let response = editor.send(&request).await?;
        let effect = format!("{id} delivers nothing");
        if signatures::report_waiting(&editor, &response, given, &effect).await {
            return Ok(());
        }
        let written: WrittenContract = response.parse(Cancel::NAME)?;
        if ppa.is_proposal() {
            say(&format!("The proposal {id} is dropped."));
            return Ok(());
        }
        let end = written
            .fields
            .valid_from
            .unwrap_or(wanted)
            .min(ppa.expiry())
            .max(lifetime.start);
        let remark = if end == lifetime.start {
            "That is its start, so it is never billed.".to_owned()
        } else if given.is_none() && notice > 0 {
            format!("That is after its notice of {notice} epochs; an earlier --from needs both sides.")
        } else {
            "Earlier epochs are still billed.".to_owned()
        };
        say(&format!(
            "From {}, {id} delivers nothing. {remark}",
            calendar.show(end)
        ));
        if given.is_none() && end > lifetime.start {
            advise_voiding(&ppa);
        }

        let changed = end.min(lifetime.end).max(lifetime.start)..end.max(lifetime.end);
        resealing::advise(&editor, &ppa.current.fields, changed).await;
        Ok(())
    }
}

fn advise_voiding(ppa: &Ppa) {
    say(&format!("If its terms were wrong, {}.", how_to_replace(ppa.id())));
}

/// How to correct a term that no version can change.
pub(super) fn how_to_replace(id: &str) -> String {
    let void = Command::new("ppa end").operand(id).option("from", "start");
    format!(
        "void it with `{}`, and add it again under a new id",
        void.printed()
    )
}
