//! What all writes share: their options, the key's roles, sending, and the advice on signatures and seals.

use std::ops::Range;
use std::time::Duration;

use clap::Args;
use ledger::{AssetId, Role, Scope};
use proofs::bill::{MOST_EPOCHS, is_of_community};
use protocol::Call;
use protocol::input::{Json, parse};
use protocol::request::{access, asset, balancing, contract};
use protocol::response::books::ppa::Ppa;
use protocol::response::books::write::Pending;

use super::calendar::Calendar;
use super::wording::say;
use crate::cli::Failure;
use crate::cli::support::client::{Connection, random_key};
use crate::cli::support::epoch_clock::EpochClock;
use crate::cli::support::ppas;
use crate::cli::support::program_name::quoted;
use server::client::{ApiRequest, ApiResponse, Client, missing_in_words};
use server::keys::identity::key_x;

pub(super) const PATIENCE: Duration = Duration::from_secs(20);

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct Options {
    /// The first day (2026-11-01), time (2026-11-01T06:00) or epoch that is affected; by default the next epoch. `last` is the newest
    /// epoch that has ended. For `change` and `end`, `start` is the PPA's first epoch.
    #[arg(long, value_name = "WHEN")]
    from: Option<String>,
    /// The time zone of dates, such as Europe/Berlin.
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    zone: String,
    /// Do it even if it overlaps or undoes something else. The refusal without it says what.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) struct Session<'a> {
    options: &'a Options,
    pub(super) client: Client,
    pub(super) calendar: Calendar,
    /// What the key operates; `None` if writes need no role and nobody's consent.
    operated: Option<Vec<Scope>>,
    /// Whether the key is known to be in a cluster that seals by its own policy.
    seals_itself: bool,
}

impl<'a> Session<'a> {
    pub(super) async fn open(options: &'a Options) -> Result<Self, Failure> {
        let client = options.connection.connect(PATIENCE).await?;
        let calendar = Calendar::new(EpochClock::fetch(&client).await?, &options.zone)?;
        let mut session = Session {
            options,
            client,
            calendar,
            operated: None,
            seals_itself: false,
        };
        if let Some(key) = session.client.signer() {
            session.read_rights(key_x(&key)).await?;
        }
        Ok(session)
    }

    async fn read_rights(&mut self, key: String) -> Result<(), Failure> {
        let mut next = Some(0);
        while let Some(offset) = next {
            let rights = self
                .client
                .fetch(0, &access::List::new().key(&key).offset(offset))
                .await?;
            self.seals_itself = rights.policy.is_some_and(|policy| policy.auto);
            if !rights.joint && (rights.admins.contains(&key) || rights.gateways.contains(&key)) {
                break;
            }
            let grants = rights
                .grants
                .into_iter()
                .filter(|grant| grant.role == Role::Operator.as_str());
            let scopes = grants.filter_map(|grant| parse::scope(&Json::Text(grant.scope)).ok());
            self.operated.get_or_insert_default().extend(scopes);
            next = rights.next;
        }
        Ok(())
    }

    /// Whether other parties' consent and notice apply to the key.
    pub(super) fn has_roles(&self) -> bool {
        self.operated.is_some()
    }

    pub(super) fn operates(&self, asset: &str) -> bool {
        let covers = |scope: &Scope| asset.parse::<AssetId>().is_ok_and(|asset| scope.contains(&asset));
        self.operated
            .as_ref()
            .is_none_or(|scopes| scopes.iter().any(covers))
    }

    pub(super) fn is_from_start(&self) -> bool {
        self.options.from.as_deref() == Some("start")
    }

    /// The epoch of `--from`, if it is given.
    pub(super) fn date(&self) -> Result<Option<u64>, Failure> {
        self.options
            .from
            .as_deref()
            .map(|text| self.calendar.read("from", text))
            .transpose()
    }

    /// Like [`Session::date`], and `start` is this PPA's first epoch.
    pub(super) fn date_in(&self, ppa: &Ppa) -> Result<Option<u64>, Failure> {
        match self.is_from_start() {
            true => Ok(Some(ppa.lifetime().start)),
            false => self.date(),
        }
    }

    /// Refuses for this reason, unless `--force` is given.
    pub(super) fn require_force(&self, reason: &str) -> Result<(), Failure> {
        match self.options.force {
            true => Ok(()),
            false => Err(Failure::Refused(format!(
                "{reason}. To do it anyway, add --force"
            ))),
        }
    }

    pub(super) async fn find(&self, id: &str) -> Result<Option<Ppa>, Failure> {
        let request = contract::History::new().contract_id(id);
        Ok(ppas::read(&self.client, &request).await?.pop())
    }

    /// The PPA that a command changes.
    pub(super) async fn existing(&self, id: &str) -> Result<Ppa, Failure> {
        let unknown = || {
            Failure::Refused(format!(
                "there is no PPA {}; `gridseal ppa list` shows yours",
                quoted(id)
            ))
        };
        let ppa = self.find(id).await?.ok_or_else(unknown)?;
        // A contract between a community and an outsider isn't from its file, and it must be possible to end it.
        if ppa.roles().into_iter().all(is_of_community) {
            self.refuse_community(ppa.roles()[0]).await?;
        }
        Ok(ppa)
    }

    /// Refuses an asset that `gridseal community` manages.
    pub(super) async fn refuse_community(&self, asset: &str) -> Result<(), Failure> {
        let Some((name, _)) = asset.split_once('/').filter(|_| is_of_community(asset)) else {
            return Ok(());
        };
        let request = asset::Get::new(format!("{name}/community"));
        if self
            .client
            .call(0, &ApiRequest::of(&request))
            .await?
            .is_not_found()
        {
            return Ok(());
        }
        Err(Failure::Refused(format!(
            "{} belongs to a community, whose contracts follow its file; edit that, and run `gridseal community apply`",
            quoted(asset)
        )))
    }

    pub(super) async fn send(&self, request: &impl Call) -> Result<ApiResponse, Failure> {
        Ok(self
            .client
            .call(0, &ApiRequest::of(request).with_key(random_key()?))
            .await?)
    }

    /// Sends an action whose default date would reach into the past, unless another party's consent applies.
    ///
    /// Only the ledger knows whether it does. So without `--from`, the action is tried for the next epoch. If that has to wait, it is
    /// withdrawn and sent without a date, so that a late approval can't change the past.
    pub(super) async fn send_dated<R: Call + Clone>(
        &self,
        request: R,
        dated: fn(R, u64) -> R,
    ) -> Result<ApiResponse, Failure> {
        let given = self.date()?;
        let response = self
            .send(&dated(request.clone(), given.unwrap_or(self.calendar.next())))
            .await?;
        let (None, Ok(waiting)) = (given, response.decode::<Pending>()) else {
            return Ok(response);
        };
        self.client
            .write(0, &access::Withdraw::new(waiting.pending.0), random_key()?)
            .await?;
        self.send(&request).await
    }

    /// If the write waits for signatures, says what would then be the case and who must sign, and returns true.
    pub(super) fn report_waiting(&self, response: &ApiResponse, from: Option<u64>, effect: &str) -> bool {
        let Ok(waiting) = response.decode::<Pending>() else {
            return false;
        };
        let when = from.map_or_else(
            || "Once approved".to_owned(),
            |from| format!("Once approved, from {}", self.calendar.show(from)),
        );
        say(&format!("Signed, but not in effect yet. {when}, {effect}."));
        if let Some(deferred) = waiting.valid_from {
            say(&format!(
                "Without approval it applies from {}, after their notice.",
                self.calendar.show(deferred)
            ));
        }
        say(&format!(
            "It waits for {}, who run:",
            missing_in_words(&response.body["missing"])
        ));
        say(&format!("  gridseal approve {} --key FILE", waiting.pending.0));
        true
    }

    /// Says how the bills of the changed epochs become final, if any of them have ended.
    pub(super) async fn advise_sealing(&self, changed: Range<u64>) {
        let ended = changed.start..changed.end.min(self.calendar.current());
        if ended.is_empty() {
            return;
        }
        if self.seals_itself {
            return say(
                "This reaches epochs that have ended. Their bills are final once the nodes have sealed them.",
            );
        }
        // The write has succeeded, so a failed read must not fail the command.
        let periods = self
            .periods_to_seal(&ended)
            .await
            .unwrap_or_else(|_| vec![[ended.start, ended.end - 1]]);
        if !periods.is_empty() {
            say(
                "This reaches epochs that have ended. Once their values are booked, seal them for final bills:",
            );
        }
        for [first, last] in periods.iter().rev() {
            say(&format!("  gridseal seal --from {first} --to {last}"));
        }
    }

    /// Periods that `seal` accepts, newest first. Of a longer range, such as that of a contract since 1970, only booked epochs count.
    async fn periods_to_seal(&self, epochs: &Range<u64>) -> Result<Vec<[u64; 2]>, Failure> {
        if epochs.end - epochs.start <= MOST_EPOCHS {
            return Ok(vec![[epochs.start, epochs.end - 1]]);
        }
        let mut periods: Vec<[u64; 2]> = Vec::new();
        loop {
            let before = periods.last().map_or(epochs.end, |[first, _]| *first);
            let mut page = self
                .client
                .fetch(0, &balancing::Epochs::new().before(before).limit(1000))
                .await?;
            page.retain(|booked| (epochs.start..before).contains(&booked.epoch));
            if page.is_empty() {
                return Ok(periods);
            }
            for booked in page {
                match periods.last_mut() {
                    Some([first, last]) if *last < booked.epoch + MOST_EPOCHS => *first = booked.epoch,
                    _ => periods.push([booked.epoch; 2]),
                }
            }
        }
    }
}
