//! Reads the requests about PPAs that wait for signatures, and describes them.

use formatting::{cents, kwh, shell_word as quoted};
use gridseal_client::missing_in_words;
use ledger::model::contract::{Change, Delivery, Direction, Terms};
use ledger::{Action, ContractId, Digest, Epoch};
use protocol::request::access::Pending;
use protocol::response::books::ppa::Ppa;
use protocol::response::books::write::Missing;
use serde_json::json;
use session::Session;
use session::pending::action as decode_action;

use crate::Error;
use crate::calendar::Calendar;
use crate::wording::names;

/// A write about PPAs. A repeated command makes an equal request.
#[derive(Debug, PartialEq, Eq)]
pub struct Request {
    /// The PPA's first id, or the seller of an order.
    pub subject: String,
    /// The epoch from which it applies, if it names one.
    pub from: Option<u64>,
    /// What it changes.
    pub kind: Kind,
}

/// What a request changes.
#[derive(Debug, PartialEq, Eq)]
pub enum Kind {
    /// It adds a PPA.
    Add(NewPpa),
    /// It gives a PPA its next version.
    Version {
        /// In millionths of the currency per kWh.
        price: i64,
        /// The limit of an epoch, in watt-hours.
        energy: i64,
    },
    /// It confirms or ends a PPA, or changes its status otherwise.
    Status(Change),
    /// It gives a seller's PPAs this order.
    Order(Vec<String>),
}

/// The terms of a PPA that is to be added.
#[derive(Debug, PartialEq, Eq)]
pub struct NewPpa {
    /// The seller and the buyer.
    pub roles: [String; 2],
    /// In millionths of the currency per kWh.
    pub price: i64,
    /// The limit of an epoch, in watt-hours.
    pub energy: i64,
    /// The kind of delivery, as the API names it.
    pub delivery: String,
    /// In millionths.
    pub share: Option<u32>,
    /// The lifetime cap, in watt-hours.
    pub total: Option<i64>,
    /// The epoch after its last one, or `u64::MAX`.
    pub end: u64,
}

impl NewPpa {
    fn of(terms: &Terms) -> NewPpa {
        let roles = match terms.direction {
            Direction::To => [&terms.asset, &terms.partner],
            Direction::From => [&terms.partner, &terms.asset],
        };
        NewPpa {
            roles: roles.map(ToString::to_string),
            price: terms.price.get(),
            energy: terms.energy.get(),
            delivery: terms.delivery.as_str().to_owned(),
            share: match terms.delivery {
                Delivery::Shared { share } => share,
                _ => None,
            },
            total: terms.energy_total.map(ledger::Wh::get),
            end: terms.valid_until.map_or(u64::MAX, |last| last.get() + 1),
        }
    }
}

impl Request {
    /// `None` unless the action adds a PPA, or can still change one of these.
    fn of(action: &Action, ppas: &[Ppa]) -> Option<Request> {
        let find = |id: &ContractId| ppas.iter().find(|ppa| ppa.has_version(id.as_str()));
        let (subject, kind) = match action {
            Action::AddContract { terms, .. } => (terms.id.as_str(), Kind::Add(NewPpa::of(terms))),
            Action::ReplaceContract { replacement } => {
                let ppa = find(&replacement.contract)?;
                // The ledger keeps a replacement that another has overtaken, but will never execute it.
                if ppa.versions.last()?.id != replacement.contract.as_str() {
                    return None;
                }
                let kind = Kind::Version {
                    price: replacement.price.get(),
                    energy: replacement.energy.get(),
                };
                (ppa.id(), kind)
            }
            Action::ChangeContract { contract, change }
            | Action::ChangeContractFrom { contract, change, .. } => {
                (find(contract)?.id(), Kind::Status(*change))
            }
            Action::ConfirmContract { contract, .. } => {
                let open = find(contract).filter(|ppa| ppa.cancelled_from.is_none())?;
                (open.id(), Kind::Status(Change::Confirm))
            }
            Action::SetMeritOrder { asset, contracts }
            | Action::SetMeritOrderFrom { asset, contracts, .. } => {
                contracts.iter().find_map(find)?;
                (
                    asset.as_str(),
                    Kind::Order(contracts.iter().map(ToString::to_string).collect()),
                )
            }
            _ => return None,
        };

        let from = match action {
            Action::AddContract { terms, .. } => terms.valid_from,
            Action::ReplaceContract { replacement } => replacement.valid_from,
            Action::ChangeContractFrom { valid_from, .. } | Action::SetMeritOrderFrom { valid_from, .. } => {
                Some(*valid_from)
            }
            _ => None,
        };
        Some(Request {
            subject: subject.to_owned(),
            from: from.map(Epoch::get),
            kind,
        })
    }

    /// Its first epoch if it were approved now. `notice` is that of its PPA.
    pub fn start(&self, next_epoch: u64, notice: u64) -> u64 {
        match (self.from, &self.kind) {
            (Some(from), _) => from,
            (None, Kind::Status(Change::Cancel)) => next_epoch.saturating_add(notice),
            (None, _) => next_epoch,
        }
    }

    /// Whether the two can't both take effect as they were meant, in whichever order they are approved.
    pub fn conflicts_with(&self, other: &Request, next_epoch: u64, notice: u64) -> bool {
        let own_start = self.start(next_epoch, notice);
        let other_start = other.start(next_epoch, notice);
        match (&self.kind, &other.kind) {
            _ if self == other => false,
            (Kind::Add(one), Kind::Add(two)) => {
                let overlap = own_start.max(other_start) < one.end.min(two.end);
                self.subject == other.subject || (one.roles == two.roles && overlap)
            }
            _ if self.subject != other.subject => false,
            (Kind::Version { .. }, Kind::Version { .. })
            | (Kind::Order(_), Kind::Order(_))
            | (Kind::Status(Change::Cancel), Kind::Status(Change::Cancel)) => true,
            (Kind::Version { .. }, Kind::Status(Change::Cancel)) => other_start <= own_start,
            (Kind::Status(Change::Cancel), Kind::Version { .. }) => own_start <= other_start,
            _ => false,
        }
    }

    /// What follows "the request to".
    pub fn describe(&self, calendar: &Calendar) -> String {
        let subject = quoted(&self.subject);
        let what = match &self.kind {
            Kind::Add(new) => format!("add {subject} with {} and {}", cents(new.price), kwh(new.energy)),
            Kind::Version { price, energy } => {
                format!("change {subject} to {} and {}", cents(*price), kwh(*energy))
            }
            Kind::Status(Change::Cancel) => format!("end {subject}"),
            Kind::Status(change) => format!("{change} {subject}"),
            Kind::Order(ids) => format!(
                "give {subject} the order {}",
                names(ids.iter().map(String::as_str))
            ),
        };
        match self.from {
            Some(from) => format!("{what} from {}", calendar.show(from)),
            None => what,
        }
    }
}

/// A request that lacks signatures.
pub struct Waiting {
    /// What it asks for.
    pub request: Request,
    /// The digest by which it is approved or withdrawn.
    pub digest: Digest,
    /// Whether the reader is known to be one of those who must sign it.
    pub awaits_reader: bool,
    missing: Missing,
    /// The epoch from which it applies even without them.
    pub(crate) deferred_until: Option<u64>,
    /// What it does beyond its figures, in parentheses, or nothing.
    caveats: String,
    pub(crate) action: Action,
}

impl Waiting {
    /// What waits for whom, as it follows "the" or "your".
    pub fn describe(&self, calendar: &Calendar) -> String {
        let what = self.request.describe(calendar) + &self.caveats;
        let whom = missing_in_words(&json!(self.missing));
        let needs_nobody = self.missing.parties.is_empty() && self.missing.admins == 0;
        match self.deferred_until {
            Some(epoch) if needs_nobody => format!(
                "request to {what} applies from {}, or sooner if it is signed again",
                calendar.show(epoch)
            ),
            Some(epoch) => format!(
                "request to {what} applies from {}, or sooner if {whom} approve it",
                calendar.show(epoch)
            ),
            None => format!("request to {what} waits for {whom}"),
        }
    }
}

/// What an approver of a new version can't tell from its price and energy.
fn caveats(action: &Action, ppas: &[Ppa]) -> String {
    let Action::ReplaceContract { replacement } = action else {
        return String::new();
    };

    let mut caveats = Vec::new();
    let ppa = ppas
        .iter()
        .find(|ppa| ppa.has_version(replacement.contract.as_str()));
    if let Some(max) = ppa.and_then(|ppa| ppa.current.fields.load_max)
        && max < replacement.energy.get()
    {
        caveats.push(format!("its load_max allows only {}", kwh(max)));
    }
    if replacement.drop_later {
        caveats.push("this drops its later changes".to_owned());
    }

    if caveats.is_empty() {
        return String::new();
    }
    format!(" ({})", caveats.join("; "))
}

/// The requests that the session's key has signed or is asked to sign, if they add a PPA or change one of these.
pub async fn read_all(session: &Session, ppas: &[Ppa]) -> Result<Vec<Waiting>, Error> {
    let mut requests = Vec::new();
    for signed in [true, false] {
        for mut waiting in read(session, Pending::new().signed(signed), ppas).await? {
            waiting.awaits_reader = !signed && session.signer().is_some();
            requests.push(waiting);
        }
    }

    requests.sort_by_key(|waiting| (waiting.request.from, waiting.digest));
    requests.dedup_by_key(|waiting| waiting.digest);
    Ok(requests)
}

/// Of the actions that a query selects, those that add a PPA or change one of these.
pub(crate) async fn read(session: &Session, query: Pending, ppas: &[Ppa]) -> Result<Vec<Waiting>, Error> {
    let mut found = Vec::new();
    let mut next = Some(0);
    while let Some(offset) = next {
        let page = session
            .fetch(0, &query.clone().limit(1000).offset(offset))
            .await?;
        next = page.next;

        for mut item in page.actions {
            let digest = item.digest.0;
            // The list omits large actions, such as a long order. Only one key's are sure to be few enough to
            // fetch.
            if item.action.is_none() && query.key.is_some() {
                let mut single = session.fetch(0, &Pending::new().digest(digest)).await?;
                item = single.actions.pop().unwrap_or(item);
            }

            let Some(encoded) = item.action else {
                continue;
            };
            let action = decode_action(&encoded, digest, item.salt)?;
            if let Some(request) = Request::of(&action, ppas) {
                found.push(Waiting {
                    request,
                    digest,
                    awaits_reader: false,
                    missing: item.missing,
                    deferred_until: item.deferred_until,
                    caveats: caveats(&action, ppas),
                    action,
                });
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(subject: &str, from: u64, kind: Kind) -> Request {
        Request {
            subject: subject.to_owned(),
            from: Some(from),
            kind,
        }
    }

    fn add(id: &str, from: u64, end: u64) -> Request {
        let new = NewPpa {
            roles: ["roof", "ann"].map(str::to_owned),
            price: 1,
            energy: 1,
            delivery: "matched".to_owned(),
            share: None,
            total: None,
            end,
        };
        request(id, from, Kind::Add(new))
    }

    #[test]
    fn requests_conflict_if_one_undoes_or_doubles_the_other() {
        let price = |id, from, price| request(id, from, Kind::Version { price, energy: 1 });
        let end = |from| request("sun", from, Kind::Status(Change::Cancel));
        let order = |seller, id: &str| request(seller, 5, Kind::Order(vec![id.to_owned()]));
        for (one, other, conflict) in [
            (price("sun", 5, 2), price("sun", 5, 22), true),
            (price("sun", 5, 2), price("sun", 9, 2), true),
            (price("sun", 5, 2), price("wind", 5, 22), false),
            (price("sun", 5, 2), end(5), true),
            (price("sun", 5, 2), end(6), false),
            (price("sun", 6, 2), Request { from: None, ..end(0) }, false),
            (price("sun", 7, 2), Request { from: None, ..end(0) }, true),
            (end(5), end(9), true),
            (order("roof", "sun"), order("roof", "wind"), true),
            (order("sun", "sun"), end(5), false),
            (add("sun", 1, 5), add("sun", 5, 9), true),
            (add("sun", 1, 6), add("wind", 5, 9), true),
            (add("sun", 1, 5), add("wind", 5, 9), false),
        ] {
            assert_eq!(one.conflicts_with(&other, 3, 4), conflict, "{one:?} {other:?}");
            assert_eq!(other.conflicts_with(&one, 3, 4), conflict, "{other:?} {one:?}");
            assert!(!one.conflicts_with(&one, 3, 4));
        }
    }
}
