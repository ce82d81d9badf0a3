//! Why a change to PPAs is refused, in words and with its remedies.

use std::fmt;

use causes::{Command, Explain, Failure, Message, message};
use formatting::quantity::{Quantity, QuantityError};
use formatting::shell_word as quoted;
use ledger::{Digest, PublicKey, Role};
use proofs::bill::PeriodError;
use session::refusals::how_to_grant;

use crate::wording::{approval, listed_ids, percent, withdrawal};

/// Why work on PPAs has failed. Times are as the user's calendar shows them.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(session::Error),
    InvalidDate(PeriodError),
    YearOrEpoch {
        option: &'static str,
        year: u64,
        epoch_start: String,
    },
    DateTooLate {
        option: &'static str,
        epoch: String,
    },
    NeitherEnergyNorPower(QuantityError),
    InvalidPower,
    DoubtfulLimit(QuantityError),
    PowerTooSmall {
        watts: i64,
    },
    PowerTooLarge,
    UnknownPpa {
        id: String,
    },
    UnknownOrUnreadablePpa {
        id: String,
        key: Option<PublicKey>,
    },
    UnreadableSeller {
        seller: String,
        key: Option<PublicKey>,
    },
    OfCommunity {
        asset: String,
    },
    Conflicts(Vec<Conflict>),
    NoLongerWaiting {
        request: String,
    },
    DoesNotFitPool {
        seller: String,
        problem: PoolProblem,
        /// The ids of the pool's members that are in the way.
        in_the_way: Vec<String>,
        /// Those of them that can't be ended, since they are only requests.
        waiting: Vec<String>,
    },
}

/// A waiting request of the user's key that a new one contradicts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The digest by which it is approved or withdrawn.
    pub digest: Digest,
    /// What waits for whom, as it follows "your".
    pub request: String,
}

/// Why a shared PPA can't join its seller's pool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PoolProblem {
    /// The members' priorities differ or change while it runs.
    SeveralPriorities,
    /// It has a fixed share, and the members share by need.
    SharesByNeed,
    /// It shares by need, and the members have fixed shares.
    HasFixedShares,
    /// The shares would add up to more than the whole.
    Excess {
        /// The time from which they would.
        from: String,
        /// The members' shares.
        taken_millionths: u64,
        /// Those and the new one.
        total_millionths: u64,
    },
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        let list = Command::new("ppa list");
        match self {
            Error::Session(error) => error.explain(),
            Error::InvalidDate(error) => Failure::usage(format!("--{error}")),
            Error::YearOrEpoch {
                option,
                year,
                epoch_start,
            } => Failure::usage(format!(
                "--{option}: {year} could be a year or an epoch; expected a date such as {year}-01-01, or a time. Epoch {year} begins at {epoch_start}"
            )),
            Error::DateTooLate { option, epoch } => Failure::usage(format!(
                "--{option}: epoch {epoch} is after the year 9999; expected a date such as 2026-11-01"
            )),
            Error::NeitherEnergyNorPower(why) => {
                Failure::usage(format!("{why}, or {}", Quantity::Power.form()))
            }
            Error::InvalidPower => {
                Failure::usage("expected a power in whole watts and without a minus sign, such as 10kW")
            }
            Error::DoubtfulLimit(doubt) => Failure::usage(doubt.to_string()),
            Error::PowerTooSmall { watts } => Failure::usage(format!(
                "--energy: {watts} W are less than 1 Wh in an epoch; expected a greater power"
            )),
            Error::PowerTooLarge => Failure::usage("--energy: expected a smaller power"),
            Error::UnknownPpa { id } => Failure::refused(
                message!("there is no PPA {}; `{list}` shows yours", quoted(id); list = list),
            ),
            Error::UnknownOrUnreadablePpa { id, key } => Failure::refused(message!(
                "there is no PPA {} that your key may read; `{list}` shows yours. If the id is right, this needs the role \
                 `operator` on its seller or buyer, and {grant}", quoted(id);
                list = list,
                grant = how_to_grant(Role::Operator, None, key.as_ref())
            )),
            Error::UnreadableSeller { seller, key } => Failure::refused(message!(
                "this needs the role `operator` on {}. If that id and your key are right, {grant}", quoted(seller);
                grant = how_to_grant(Role::Operator, Some(seller), key.as_ref())
            )),
            Error::OfCommunity { asset } => Failure::refused(message!(
                "{} belongs to a community, whose contracts follow its file; edit that, and run `{apply}`", quoted(asset);
                apply = Command::new("community apply")
            )),
            Error::Conflicts(conflicts) => {
                let mut message = Message::from("this conflicts with what you have signed before.");
                for Conflict { digest, request } in conflicts {
                    message += message!(
                        "\nYour {request}. Either have them approve it first:\n  {approve}\n\
                         or withdraw it, which repeating your command with --force also does:\n  {withdraw}";
                        approve = approval(*digest),
                        withdraw = withdrawal(*digest)
                    );
                }
                Failure::refused(message)
            }
            Error::NoLongerWaiting { request } => Failure::refused(message!(
                "your request to {request} no longer waits, and may just have been approved; check `{list}`, and try again";
                list = list
            )),
            Error::DoesNotFitPool {
                seller,
                problem,
                in_the_way,
                waiting,
            } => {
                let mut message = Message::from(problem.describe(&quoted(seller), &ids(in_the_way)));
                if !waiting.is_empty() {
                    message += message!(
                        ". Adding {} still waits for approval. To withdraw such a request, run `{withdraw}` with \
                         the digest that `{list}` shows", ids(waiting);
                        withdraw = withdrawal("DIGEST"),
                        list = list
                    );
                }
                Failure::refused(message)
            }
        }
    }
}

impl PoolProblem {
    fn describe(&self, seller: &str, members: &str) -> String {
        let second_pool = |kind: &str, remedy: &str| {
            format!(
                "{seller} shares {kind} under {members}, so this PPA would form a second pool, which gets only the rest. {remedy}, or end those first"
            )
        };

        match self {
            PoolProblem::SeveralPriorities => format!(
                "{seller} has no single pool to join, because the priorities of {members} differ or change while this PPA runs. Choose dates in \
                 which they have one priority, or end them and add them again"
            ),
            PoolProblem::SharesByNeed => second_pool("by need", "Leave out --share"),
            PoolProblem::HasFixedShares => second_pool("by fixed shares", "Add --share"),
            PoolProblem::Excess {
                from,
                taken_millionths,
                total_millionths,
            } => format!(
                "from {from}, the shares of {seller} would add up to {}, with {} under {members}; expected at most 100 %. Lower --share, or end one \
                 of those first",
                percent(*total_millionths),
                percent(*taken_millionths)
            ),
        }
    }
}

fn ids(ids: &[String]) -> String {
    listed_ids(ids.iter().map(String::as_str))
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message())
    }
}

impl std::error::Error for Error {}

impl From<session::Error> for Error {
    fn from(error: session::Error) -> Error {
        Error::Session(error)
    }
}
