//! `gridseal book`: sets one meter value. Like an import, it first reads what the ledger has, so that no
//! energy counts twice.

mod wording;

use std::iter::once;
use std::time::Duration;

use causes::{Failure, Kind};
use clap::{ArgGroup, Args};
use formatting::quantity;
use gridseal_client::{ApiRequest, Connector};
use import::Window;
use import::single_value::{Plan, Value};
use ledger::Role;
use ledger::model::flow::Flow as MarkedFlow;
use ledger::model::statement::LABELS_OF_READINGS;
use meters::Flow;
use protocol::request::balancing::{SetSettlement, SetSettlements};
use protocol::request::cluster;
use protocol::request::metering::LastReading;
use protocol::response::books::write::SetMany;
use session::Session;
use session::epoch_clock::EpochClock;
use session::wait_notice::noting_missing_leader;
use session::{idempotency, seal_right, sealing};
use terminal::outln;
use upload::lookup::{Lookup, new_meters};

use super::printed_commands::{Printed as _, printable_failure, quoted};
use super::support::id::parse_id;
use super::support::zone::ZoneOption;
use super::support::{client, period};

/// How long a request is retried.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Set what a meter drew or fed in during one epoch.
///
/// The value replaces the meter's earlier one for that epoch and direction, whoever booked that, and keeps
/// its CO2 per kWh. The other direction stays as it is. If there are several values, such as one for each
/// tariff, the command refuses with exit code 1 until you name one with --label. It also refuses to replace
/// the value of register readings that end within the epoch.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("energy").required(true))]
#[command(after_help = "\
Examples:
  gridseal book roof --fed-in 1.5kWh --at 2025-06-01T12:00
  gridseal book ann --drawn 0.6kWh --at 2025-06-01T14:00 --zone Europe/Berlin")]
pub(in crate::cli) struct Book {
    /// The meter.
    #[arg(value_parser = parse_id)]
    meter: String,
    /// The energy that it drew, with a unit, such as 0.6kWh.
    #[arg(long, group = "energy", value_name = "ENERGY", value_parser = quantity::energy, allow_hyphen_values = true)]
    drawn: Option<i64>,
    /// The energy that it fed in, with a unit and without a minus sign.
    #[arg(long, group = "energy", value_name = "ENERGY", value_parser = quantity::energy, allow_hyphen_values = true)]
    fed_in: Option<i64>,
    /// The epoch: a time in it (2026-11-01T06:00), its number, or `last` for the newest that has ended.
    #[arg(long, value_name = "WHEN")]
    at: String,
    #[command(flatten)]
    zone: ZoneOption,
    /// Set only the value under this label. Values under different labels add up.
    #[arg(long)]
    label: Option<String>,
    /// Seal the epoch afterwards.
    #[arg(long)]
    seal: bool,
    #[command(flatten)]
    connection: client::Connection,
}

/// How far the command has got, which decides what silence from the nodes means.
#[derive(Clone, Copy)]
enum Stage {
    Reading,
    Sent,
    Booked,
}

impl Stage {
    fn explain(self, failure: Failure) -> Failure {
        if failure.kind != Kind::Unavailable {
            return failure;
        }
        let why = failure.message.printed();

        let outcome = match self {
            Stage::Reading => "nothing was booked",
            Stage::Sent => "it is unknown whether the value was booked, and repeating the command is safe",
            Stage::Booked => {
                "the value is booked, but it is unknown whether the epoch was sealed, and repeating the command is safe"
            }
        };
        Failure::unavailable(format!("{outcome}: {why}"))
    }
}

impl Book {
    pub(in crate::cli) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection.needs(Role::Metering, Some(&self.meter));

        let mut stage = Stage::Reading;
        let outcome = match self.connection.connect(TIMEOUT, connector).await {
            Ok(session) => {
                let session = self.zone.apply(session);
                noting_missing_leader(&session, self.book(&session, &mut stage)).await
            }
            Err(failure) => Err(failure),
        };
        outcome.map_err(|failure| printable_failure(stage.explain(failure)))
    }

    async fn book(&self, session: &Session, stage: &mut Stage) -> Result<(), Failure> {
        let read_until = self.last_reading_time(session).await?;
        let clock = EpochClock::fetch(session).await?;
        let zone = session.zone().await?;
        let period = period::single_epoch(&self.at, &zone, clock)?;
        let epoch = period.first.get();
        let start = period
            .clock(clock.epoch_ms)
            .map_err(|error| Failure::usage(format!("--{error}")))?
            .show(epoch);

        let has_ended = epoch < clock.current();
        if self.seal && !has_ended {
            return Err(Failure::refused(format!(
                "nothing was booked, because the epoch from {start} hasn't ended and can't be sealed. Check --at and --zone, or leave out --seal"
            )));
        }
        let seals = self.seal && seal_right::check(session).await?;
        period::check_single_epoch(session, &period, clock.epoch_ms).await?;

        let is_new = !new_meters(session, once(&*self.meter)).await?.is_empty();
        let window = Window::of_zeros(&self.meter, once(epoch));
        let lookup = Lookup::new(session, &window).await?;
        let stored = lookup
            .totals(&window.entries)
            .await?
            .into_values()
            .next()
            .unwrap_or_default();
        let plan = Plan::new(self.value(), self.label.as_deref(), &stored).map_err(wording::refusal)?;

        let is_partly_read =
            read_until.is_some_and(|time| time / clock.epoch_ms == epoch && time > epoch * clock.epoch_ms);
        if is_partly_read
            && LABELS_OF_READINGS
                .iter()
                .any(|label| label.as_str() == plan.label)
        {
            return Err(Failure::refused(format!(
                "nothing was booked, because the meter's register readings cover only a part of the epoch from {start}, and the next one \
                 would add to your value. Wait for a reading from the epoch's end or later. If none will come, book only the missing \
                 energy, with --label rest"
            )));
        }

        let request = self.request(session, epoch, &plan).await?;
        *stage = Stage::Sent;
        let result = send(session, &request).await?;
        *stage = Stage::Booked;

        let mut sentences = vec![format!(
            "Booked {} by {} at {start}.",
            wording::value(plan.value),
            quoted(&self.meter)
        )];
        sentences.extend(wording::effects(&plan));
        if is_new {
            sentences.push("The meter is new, and has no PPA.".to_owned());
        }
        if !has_ended {
            sentences.push("This epoch hasn't ended yet.".to_owned());
        }

        // Sealing an unchanged epoch again could move a capped pool's shares.
        let mut sealed = Ok(Vec::new());
        if seals && (result.booked > 0 || !lookup.up_to_date.contains(&epoch)) {
            sealed = sealing::seal_epochs(session, 0, &[epoch], &idempotency::random_key()?).await;
        }
        if seals && sealed.is_ok() {
            sentences.push("The epoch is sealed.".to_owned());
        }

        // The value is booked even if sealing has failed.
        outln!("{}", formatting::printable(&sentences.join(" ")));
        sealed?;
        if seals {
            sealing::seal_changed_caps(session, 0).await?;
        }
        Ok(())
    }

    /// The time of the meter's last register reading.
    async fn last_reading_time(&self, session: &Session) -> Result<Option<u64>, Failure> {
        let reading = session.fetch(0, &LastReading::new(self.meter.as_str())).await?;
        Ok(reading.map(|reading| reading.time))
    }

    fn value(&self) -> Value {
        Value {
            flow: if self.drawn.is_some() {
                Flow::Drawn
            } else {
                Flow::FedIn
            },
            watt_hours: self.drawn.or(self.fed_in).unwrap_or_default(),
        }
    }

    async fn request(&self, session: &Session, epoch: u64, plan: &Plan<'_>) -> Result<ApiRequest, Failure> {
        let mut total = SetSettlement::new(&self.meter, epoch, plan.value.drawn(), plan.label);
        total.co2eq = plan.co2();

        // As in an import, this keeps later register readings from booking the same energy. A correction
        // changes nothing about that, and a label of the user's may stand for other energy.
        let is_own_flow = plan.replaced.is_none() && self.label.is_none();
        if is_own_flow && session.fetch(0, &cluster::Status::new()).await?.rules_in_force() >= 5 {
            let flow = match plan.value.flow {
                Flow::Drawn => MarkedFlow::Drawn,
                Flow::FedIn => MarkedFlow::FedIn,
            };
            total.flow = Some(flow.as_str().to_owned());
        }

        let marks = plan
            .marks()
            .into_iter()
            .map(|mark| SetSettlement::new(&self.meter, epoch, 0, &mark));
        let values = SetSettlements(once(total).chain(marks).collect());
        Ok(ApiRequest::of(&values).with_key(idempotency::random_key()?))
    }
}

async fn send(session: &Session, request: &ApiRequest) -> Result<SetMany, Failure> {
    let response = session.call(0, request).await?;
    if response.code() == "covered_by_readings" {
        return Err(Failure::refused(
            "nothing was booked, because the meter's register readings cover this epoch. To replace their value, add --label \
             virtual_1, or virtual_2 from 22:00 to 06:00 UTC".to_owned(),
        ));
    }
    Ok(response.parse_done(&request.action)?)
}
