//! What all writes share: their date, the key's roles, and sending.

use gridseal_client::ApiRequest;
use proofs::bill::is_of_community;
use protocol::Call;
use protocol::request::{access, asset, contract};
use protocol::response::books::ppa::Ppa;
use protocol::response::books::write::Pending;
use protocol::review::years_around;
use serde_json::json;
use session::idempotency::random_key;
use session::{Response, Session};

use crate::Error;
use crate::booked::Booked;
use crate::calendar::Calendar;
use crate::rights::KeyRights;

/// One command's work on a cluster's PPAs.
pub struct Editor<'a> {
    /// The value of `--from`.
    from: Option<&'a str>,
    force: bool,
    /// The user's session.
    pub session: Session,
    /// The cluster's epochs when the command began.
    pub calendar: Calendar,
    /// What the key may do.
    pub rights: KeyRights,
}

impl<'a> Editor<'a> {
    /// Reads the cluster's clock and the key's rights. `from` and `force` are the options of those names.
    pub async fn open(session: Session, from: Option<&'a str>, force: bool) -> Result<Self, Error> {
        let calendar = Calendar::fetch(&session).await?;
        let rights = KeyRights::read(&session).await?;
        let editor = Editor {
            from,
            force,
            session,
            calendar,
            rights,
        };
        editor.warn_of_distant_number("from", from).await?;
        Ok(editor)
    }

    /// Whether the ledger itself keeps pools whole.
    pub async fn keeps_pools(&self) -> Result<bool, Error> {
        let status = self
            .session
            .fetch(0, &protocol::request::cluster::Status::new())
            .await?;
        Ok(status.rules.in_force >= 6)
    }

    /// Warns of an option such as `--from 202702`, which is an epoch in 1975.
    pub async fn warn_of_distant_number(
        &self,
        option: &'static str,
        value: Option<&str>,
    ) -> Result<(), Error> {
        let value = value.unwrap_or_default();
        let Ok(number @ 1..) = value.parse::<u64>() else {
            return Ok(());
        };
        // A number that is refused needs no warning.
        self.calendar.read(option, value)?;

        let near = years_around(number, self.calendar.epoch_ms());
        if near.contains(&self.calendar.current()) {
            return Ok(());
        }
        // A node with an alarm refuses this read, which is no reason to give up the write.
        if let Ok(None) = Booked::Anywhere.last(&self.session, near).await {
            self.session.reporter().note(format!(
                "warning: --{option} {number} is read as the epoch that begins at {}, years from today and from every booked epoch. \
                 A date is written like 2027-02-01",
                self.calendar.show(number)
            ));
        }
        Ok(())
    }

    /// Whether other parties' consent and notice apply to the key.
    pub fn has_roles(&self) -> bool {
        self.rights.has_roles()
    }

    /// Whether the key may act for an asset.
    pub fn operates(&self, asset: &str) -> bool {
        self.rights.operates(asset)
    }

    /// Whether the date is `start`, which stands for a PPA's first epoch.
    pub fn is_from_start(&self) -> bool {
        self.from == Some("start")
    }

    /// The epoch of `--from`, if it is given.
    pub fn date(&self) -> Result<Option<u64>, Error> {
        self.from.map(|text| self.calendar.read("from", text)).transpose()
    }

    /// Like [`Editor::date`], and `start` is this PPA's first epoch.
    pub fn date_in(&self, ppa: &Ppa) -> Result<Option<u64>, Error> {
        if self.is_from_start() {
            Ok(Some(ppa.lifetime().start))
        } else {
            self.date()
        }
    }

    /// Whether `--force` is given.
    pub fn is_forced(&self) -> bool {
        self.force
    }

    /// The PPA with this id, if the key may read it.
    pub async fn find(&self, id: &str) -> Result<Option<Ppa>, Error> {
        let request = contract::History::new().contract_id(id);
        Ok(self.session.fetch(0, &request).await?.pop())
    }

    /// The PPA that a command changes.
    pub async fn existing(&self, id: &str) -> Result<Ppa, Error> {
        let ppa = self.find(id).await?.ok_or_else(|| self.unknown(id))?;
        // A contract between a community and an outsider isn't from its file, and it must be possible to end
        // it.
        if ppa.roles().into_iter().all(is_of_community) {
            self.refuse_community(ppa.roles()[0]).await?;
        }
        Ok(ppa)
    }

    /// A node doesn't reveal whether a PPA exists to a key that may not read it.
    fn unknown(&self, id: &str) -> Error {
        let id = id.to_owned();
        if self.rights.are_reads_private() {
            let key = self.session.signer();
            Error::UnknownOrUnreadablePpa { id, key }
        } else {
            Error::UnknownPpa { id }
        }
    }

    /// Refuses a seller whose PPAs the key doesn't see, as they would seem not to exist.
    pub fn refuse_unreadable(&self, seller: &str) -> Result<(), Error> {
        if self.rights.reads(seller) {
            return Ok(());
        }

        Err(Error::UnreadableSeller {
            seller: seller.to_owned(),
            key: self.session.signer(),
        })
    }

    /// Refuses an asset that `gridseal community` manages.
    pub async fn refuse_community(&self, asset: &str) -> Result<(), Error> {
        let Some((name, _)) = asset.split_once('/').filter(|_| is_of_community(asset)) else {
            return Ok(());
        };
        let request = asset::Get::new(format!("{name}/community"));
        if self
            .session
            .call(0, &ApiRequest::of(&request))
            .await?
            .is_not_found()
        {
            return Ok(());
        }
        Err(Error::OfCommunity {
            asset: asset.to_owned(),
        })
    }

    /// Sends a write with a new idempotency key.
    pub async fn send(&self, request: &impl Call) -> Result<Response, Error> {
        Ok(self
            .session
            .call(0, &ApiRequest::of(request).with_key(random_key()?))
            .await?)
    }

    /// Sends a new version with its date as a time. The node would warn of a price step in five years if that
    /// came as a number.
    pub async fn send_version(&self, version: &contract::Replace) -> Result<Response, Error> {
        let mut body = json!(version);
        if let Some(from) = version.valid_from {
            body["valid_from"] = self.calendar.argument(from).into();
        }

        let mut request = ApiRequest::of(version).with_key(random_key()?);
        request.body = Some(body.to_string().into());
        Ok(self.session.call(0, &request).await?)
    }

    /// Sends an action whose default date would reach into the past, unless another party's consent applies.
    ///
    /// Only the ledger knows whether it does. So without `--from`, the action is tried for the next epoch. If
    /// that has to wait, it is withdrawn and sent without a date, so that a late approval can't change the
    /// past.
    pub async fn send_dated<R: Call + Clone>(
        &self,
        request: R,
        dated: fn(R, u64) -> R,
    ) -> Result<Response, Error> {
        let given = self.date()?;
        let response = self
            .send(&dated(request.clone(), given.unwrap_or(self.calendar.next())))
            .await?;
        let (None, Ok(waiting)) = (given, response.decode::<Pending>()) else {
            return Ok(response);
        };
        self.session
            .write(0, &access::Withdraw::new(waiting.pending.0), random_key()?)
            .await?;
        self.send(&request).await
    }

    /// The epoch from which a request applies without approval. Only the response to its first signature
    /// names that.
    pub async fn deferred_until(&self, waiting: &Pending) -> Option<u64> {
        if waiting.valid_from.is_some() {
            return waiting.valid_from;
        }

        // The write has succeeded, so a failure of this read must not fail the command.
        let query = access::Pending::new().digest(waiting.pending.0);
        let page = self.session.fetch(0, &query).await.ok()?;
        page.actions.first()?.deferred_until
    }
}
