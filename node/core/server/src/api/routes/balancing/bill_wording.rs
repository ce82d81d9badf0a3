//! Puts a diagnosis into words and remedies for one reader. The node does that, so that the command, the web
//! page and other clients say the same.

use causes::{Command, Message, Remedy, Report, message};
use formatting::{counted, decimal};
use ledger::base::units::EPOCHS;
use ledger::{AssetId, ContractId, Ledger, Role};
use proofs::bill::{Cause, Clock, Epochs, Kind, Period};
use proofs::epoch_text;
use protocol::id_text::quoted_id;
use protocol::response::books::diagnosis::Cause as Listed;

use crate::api::http::{ApiError, ApiRequest};
use crate::api::reader::{Part, Reader};
use crate::billing::diagnosis::{Cap, Diagnosis, Finding, Found, Reranking, Resealing, Sight, Waiting};

pub(super) struct Wording<'a> {
    diagnosis: &'a Diagnosis,
    /// A copy, because there may be thousands of findings.
    ledger: Ledger,
    reader: Reader,
    clock: Clock,
    epoch_ms: u64,
}

impl Sight for Wording<'_> {
    fn reads_values(&self, asset: &AssetId) -> bool {
        self.reader.reads(&self.ledger, Part::Values, asset)
    }

    fn reads_ppas(&self, asset: &AssetId) -> bool {
        self.reader.reads(&self.ledger, Part::Whole, asset)
    }
}

impl<'a> Wording<'a> {
    pub(super) fn new(
        request: &ApiRequest,
        diagnosis: &'a Diagnosis,
        period: &Period,
    ) -> Result<Wording<'a>, ApiError> {
        let epoch_ms = request.limits.epoch_ms.unsigned_abs();
        let clock = period.clock(epoch_ms);
        Ok(Wording {
            diagnosis,
            ledger: request.ledger().read_copy(),
            reader: request.reader,
            clock: clock.map_err(|error| request.params.invalid(error.field, error.expected))?,
            epoch_ms,
        })
    }

    /// The bill's causes. They name what the reader may read, which can be more than the proof does.
    pub(super) fn causes(&self) -> Vec<Report> {
        let causes = self.diagnosis.causes(self).into_iter();
        causes.map(|(cause, found)| self.report(&cause, found)).collect()
    }

    /// What explains a small amount, but can't make it wrong.
    pub(super) fn notes(&self) -> Vec<String> {
        let notes = self.diagnosis.found.iter().filter_map(|found| self.note(found));
        let mut messages = Vec::from_iter(notes.map(|note| note.message));
        messages.dedup();
        messages
    }

    /// The causes, estimates and notes as `balancing.diagnosis` lists them, each with its PPA.
    pub(super) fn by_ppa(&self) -> Vec<(&'a ContractId, Listed)> {
        let mut all = Vec::new();
        for (cause, found) in self.diagnosis.causes(self) {
            let message = self.report(&cause, found).in_one_line();
            all.extend(listed(&found.finding, cause.kind, message).map(|listed| (found, listed)));
        }
        for (estimate, found) in self.diagnosis.estimates(self) {
            all.push((
                found,
                Listed::warning("estimated_values", estimate.describe(&self.clock)),
            ));
        }
        for found in &self.diagnosis.found {
            all.extend(self.note(found).map(|note| (found, note)));
        }

        // What concerns the whole bill is listed with its first PPA.
        let first = self.diagnosis.active.first();
        let all = all.into_iter();
        all.filter_map(|(found, listed)| Some((found.ppa.as_ref().or(first)?, listed)))
            .collect()
    }

    fn report(&self, cause: &Cause, found: &Found) -> Report {
        let mut report = Report::of(cause, cause.describe(&self.clock));
        report.remedies = match cause.ask {
            Some(_) => vec![Remedy::new("Once that is settled there and sealed, bill again")],
            None => self.remedies(cause, found),
        };
        report
    }

    fn remedies(&self, cause: &Cause, found: &Found) -> Vec<Remedy> {
        let advice = |advice: &str| vec![Remedy::new(advice)];
        match cause.kind {
            Kind::MissingValues if cause.labels.is_empty() => {
                advice("Have them imported or sent, or 0 if there was no energy, and then seal their period")
            }
            Kind::MissingValues => advice(
                "Have them imported or sent, and then seal their period. For a register that has ended or began later, \
                 add its column with zeros to the meter's own file, or send 0 under its label",
            ),
            Kind::ClearedValues => advice(
                "Have the right values imported, or 0 if there was no energy, and then seal their period. If a label was \
                 a mistake, import the meter's own file again with --replace-label LABEL",
            ),
            Kind::SpreadValues => advice(
                "Have the measured values imported or sent, and then seal their period. A gap of less than a day counts \
                 too if it lets a plant feed in at night",
            ),
            Kind::PeriodNotEnded => advice("Wait until it has ended, or end it with --to last"),
            Kind::AwaitsApproval => vec![
                Remedy::new(
                    "Have it approved or withdrawn, and then seal the period. If you won't approve it, accept this cause, \
                     which bills the terms in force. To see what waits, run",
                )
                .run(Command::new("ppa list"))
                .run(Command::new("pending")),
            ],
            Kind::BeforeFirstPpa => {
                let advice = "If it should begin earlier, void it with this command, add it under a new id with the right --from, \
                              and seal the period";
                vec![
                    void(advice, cause),
                    Remedy::new("Otherwise bill from the PPA's start"),
                ]
            }
            Kind::SwappedParties => vec![void(
                "If so, void it with this command, add it under a new id with the right parties, and seal the period",
                cause,
            )],
            Kind::WrongDirection => self.turn_round(cause, found),
            Kind::UnsealedFirmPpa => {
                Vec::from_iter(cause.epochs.map(|epochs| self.seal(epochs.first, epochs.last)))
            }
            Kind::FirmWithoutStart => vec![void(
                "Void it with this command, add it under a new id with its start as --from, and seal its whole term",
                cause,
            )],
            Kind::CountedTwice => vec![self.rank_last(found)],
            Kind::ExcessShares => vec![
                Remedy::new(
                    "Have the seller end one of the pool's PPAs where they begin to overlap, and then seal the period. \
                     The seller sees the shares with",
                )
                .run(Command::new("ppa list")),
            ],
            Kind::SplitPool => vec![
                Remedy::new(
                    "If they should share, have the seller void the PPAs outside the pool, add them again under new ids, \
                     and seal the period. If their order is meant, accept this cause. The seller sees the order with",
                )
                .run(Command::new("ppa list")),
            ],
            Kind::CapHasRoom => vec![self.use_room(cause, found)],
            Kind::CapOutOfOrder => vec![void(REPLACE, cause)],
            Kind::Unchecked if cause.contract.is_some() => {
                vec![void(
                    &format!("If its epochs weren't sealed in order of time, it must be replaced. {REPLACE}"),
                    cause,
                )]
            }
            Kind::Unchecked if let Finding::LostDays(file) = &found.finding => advice(&format!(
                "The values are compared with the days around the period, and no node has an intact copy of archive/{file}. \
                 Have that file restored from a backup"
            )),
            Kind::Unchecked => advice("The bill depends on too many values, so bill a shorter period"),
        }
    }

    fn turn_round(&self, cause: &Cause, found: &Found) -> Vec<Remedy> {
        let (Finding::WrongDirection { side, is_seller, .. }, Some(Epochs { first, last, .. })) =
            (&found.finding, cause.epochs)
        else {
            return Vec::new();
        };
        let (mistake, flow) = if *is_seller {
            ("the drawn energy was really fed in", "fed-in")
        } else {
            ("the energy that it fed in was really drawn", "drawn")
        };

        let advice = format!(
            "If {mistake}, import their files again with --flow {flow}. Where the files name a direction, only a layout's \
             `columns` or `registers` override it. First clear the values with this command"
        );
        let clear = Command::new("import").option("clear", side);
        vec![Remedy::new(advice).run(self.with_period(clear, first, last))]
    }

    fn rank_last(&self, found: &Found) -> Remedy {
        let reranking = match &found.finding {
            Finding::CountedTwice(reranking)
                if self.reader.reads_contract(&self.ledger, &reranking.terms) =>
            {
                reranking
            }
            _ => {
                return Remedy::new(
                    "Ask the group's operator to have its own PPAs served after those of its members",
                );
            }
        };
        let Reranking {
            ppa,
            terms,
            affected,
            priority,
            ..
        } = &**reranking;
        let end = Command::new("ppa end")
            .operand(ppa)
            .option("from", epoch_text::start(affected.start, self.epoch_ms));
        let advice = format!(
            "The PPA {} must be served after those of the group's members",
            quoted_id(ppa)
        );
        if !reranking.is_plain {
            let advice = message!(
                "{advice}. End it with this command, add the rest of it under a new id with `{add}` and priority={priority}, and seal the period";
                add = Command::new("call contract.add")
            );
            return Remedy::new(advice).run(end);
        }

        let operates = |side| {
            let holds = |key: &_| self.ledger.access().holds(key, Role::Operator, side);
            self.may_seal() || self.reader.passes(&self.ledger, holds)
        };
        let (action, how) = if operates(&terms.asset) && operates(&terms.partner) {
            ("add", "End it, add it again in last place, and seal")
        } else {
            (
                "propose",
                "End it, and propose it again in last place. Once both are approved, have the period sealed",
            )
        };
        let remedy = Remedy::new(format!("{advice}. {how}"))
            .run(end)
            .run(successor(action, reranking));
        if !self.may_seal() {
            return remedy;
        }
        remedy.run(self.with_period(Command::new("seal"), affected.start, affected.end - 1))
    }

    fn use_room(&self, cause: &Cause, found: &Found) -> Remedy {
        let Finding::Cap {
            cap: Cap::HasRoom { epochs, resealing },
            ..
        } = &found.finding
        else {
            return void(REPLACE, cause);
        };
        let first = epochs.span().start;
        let last = epochs.span().end.saturating_sub(1);

        match resealing {
            Resealing::Impossible => void(REPLACE, cause),
            Resealing::Forced(epoch) => {
                let epoch = format!("epoch={}", epoch_text::start(*epoch, self.epoch_ms));
                Remedy::new("Seal this epoch again, which can also move the shares of pools")
                    .run(Command::new("call balancing.sealEpoch").operand(epoch))
            }
            Resealing::Under(owner) if !self.may_seal() => {
                let seal = self
                    .with_period(Command::new("seal"), first, last)
                    .option("under", owner);
                let operates = |key: &_| self.ledger.access().holds(key, Role::Operator, owner);
                if self.reader.passes(&self.ledger, operates) {
                    return Remedy::new("Seal again").run(seal);
                }
                Remedy::new(format!("Ask the operator of {} to run", quoted_id(owner)))
                    .run(seal.option("key", "FILE"))
            }
            Resealing::Under(_) | Resealing::WholeEpochs => self.seal(first, last),
        }
    }

    fn seal(&self, first: u64, last: u64) -> Remedy {
        let seal = self.with_period(Command::new("seal"), first, last);
        if self.may_seal() {
            return Remedy::new("Seal these epochs").run(seal);
        }
        Remedy::new("Ask a party with the role `operator` on `*` to run").run(seal.option("key", "FILE"))
    }

    /// Whether the reader may seal whole epochs (docs/internals/rules.md, "Roles").
    fn may_seal(&self) -> bool {
        self.reader.has_everywhere(&self.ledger, &[Role::Operator])
    }

    fn with_period(&self, command: Command, first: u64, last: u64) -> Command {
        command
            .option("from", epoch_text::start(first, self.epoch_ms))
            .option("to", epoch_text::end(last, self.epoch_ms))
    }

    /// The words for a finding that is no cause.
    fn note(&self, found: &Found) -> Option<Listed> {
        let id = quoted_id(found.ppa.as_ref()?);
        let dates = |verb, epoch, uncovered, order| {
            let message = format!(
                "the PPA {id} {verb} at {}, so it doesn't cover {} in which {} drew or fed in energy",
                self.clock.show(epoch),
                counted(uncovered, &format!("{order} epoch")),
                quoted_id(&self.diagnosis.asset)
            );
            Listed::note("dates", message)
        };
        let proposed = |subject: String| {
            let message = format!("{subject} awaits approval, and would lead to a correction of this bill");
            Listed::warning("proposed", message)
        };

        Some(match &found.finding {
            Finding::Starts { epoch, uncovered } => dates("starts", *epoch, *uncovered, "earlier"),
            Finding::Ends { epoch, uncovered } => dates("ends", *epoch, *uncovered, "later"),
            Finding::Waiting(Waiting::Offered) => proposed(format!("the offered PPA {id}")),
            Finding::Waiting(Waiting::NewRival) => proposed(format!("a new PPA that competes with {id}")),
            Finding::Cap {
                cap: Cap::UsedUp { total_wh },
                ..
            } => {
                let message = format!(
                    "the PPA {id} has used up its lifetime cap of {} kWh",
                    decimal(*total_wh, 3)
                );
                Listed::note("cap_used_up", message)
            }
            Finding::OnlyZeros { side } if self.reads_ppas(side) => {
                let side = quoted_id(side);
                let message =
                    format!("the PPA {id} depends on {side}, whose meter values in this period are all 0");
                Listed::note("only_zeros", message)
            }
            Finding::Idle => Listed::note("idle", format!("the PPA {id} delivered nothing in this period")),
            _ => return None,
        })
    }
}

const REPLACE: &str =
    "Void it with this command, add it and its price changes again under a new id, and seal its whole term";

/// A remedy that begins by voiding the cause's PPA.
fn void(advice: &str, cause: &Cause) -> Remedy {
    let remedy = Remedy::new(advice);
    match &cause.contract {
        Some(id) => remedy.run(Command::new("ppa end").operand(id).option("from", "start")),
        None => remedy,
    }
}

/// The call that adds or proposes the rest of a PPA with its new priority.
fn successor(action: &str, reranking: &Reranking) -> Command {
    let terms = &reranking.terms;
    let watt_hours = |energy: ledger::base::units::Wh| format!("{energy}Wh");
    let parameters = [
        ("contractId", Some(format!("{}-last", reranking.ppa))),
        ("assetId", Some(terms.asset.to_string())),
        ("partnerId", Some(terms.partner.to_string())),
        ("direction", Some(terms.direction.to_string())),
        ("delivery", Some(terms.delivery.to_string())),
        ("energy", Some(watt_hours(terms.energy))),
        (
            "load_min",
            (terms.load_min.get() != 0).then(|| watt_hours(terms.load_min)),
        ),
        ("load_max", terms.load_max.map(watt_hours)),
        (
            "price",
            Some(format!("{}ct", decimal(terms.price.get().into(), 4))),
        ),
        ("priority", Some(reranking.priority.to_string())),
        ("valid_from", Some(reranking.affected.start.to_string())),
        (
            "valid_until",
            (reranking.end < EPOCHS).then(|| (reranking.end - 1).to_string()),
        ),
    ];

    let given = parameters
        .into_iter()
        .filter_map(|(name, value)| Some(format!("{name}={}", value?)));
    given.fold(Command::new(&format!("call contract.{action}")), Command::operand)
}

/// A cause under the code that `balancing.diagnosis` has for it; `None` if that lists no such cause.
fn listed(finding: &Finding, kind: Kind, message: Message) -> Option<Listed> {
    let code = match kind {
        Kind::MissingValues => "missing_values",
        Kind::ClearedValues => "cleared_values",
        Kind::SpreadValues => "estimated_values",
        Kind::AwaitsApproval => "awaits_approval",
        Kind::BeforeFirstPpa => return Some(Listed::note("dates", message)),
        Kind::UnsealedFirmPpa => "firm_unsealed",
        Kind::FirmWithoutStart => "firm_without_start",
        Kind::ExcessShares => "excess_shares",
        Kind::SplitPool => "split_pool",
        Kind::CapHasRoom => "cap_has_room",
        Kind::CapOutOfOrder => "cap_out_of_order",
        Kind::Unchecked if matches!(finding, Finding::Cap { .. }) => "cap_unchecked",
        Kind::Unchecked => "values_unchecked",
        // `checkedBefore` says the first, and the others take a bill to be found.
        Kind::PeriodNotEnded | Kind::CountedTwice | Kind::SwappedParties | Kind::WrongDirection => {
            return None;
        }
    };
    Some(Listed::warning(code, message))
}
