//! Why work on a market fails, in words and with its remedies.

use causes::{Command, Explain, Failure, message};
use formatting::{cents, kwh, list, shell_word as quoted};
use ledger::{PublicKey, Role};
use session::refusals::how_to_grant;

use crate::orders::Violation;

/// Why work on a market has failed. Epochs and times are in the user's zone.
#[derive(Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(session::Error),
    Ppa(ppa::Error),
    UnknownMarket {
        market: String,
    },
    MissingLimits,
    InvalidSettings(Vec<Contradiction>),
    UnknownAsset {
        asset: String,
    },
    NoParticipants {
        market: String,
        assets: Vec<String>,
    },
    NotAdmitted {
        market: String,
        asset: String,
        admission: Command,
    },
    SealedOrders {
        asset: String,
        key: Option<PublicKey>,
    },
    Suspended {
        market: String,
        asset: String,
        admission: Command,
    },
    NoOpenEpoch {
        market: String,
    },
    GateClosed {
        epoch: String,
        next: String,
    },
    NotOpen {
        epoch: String,
        last: String,
        available: usize,
    },
    InvalidOrders {
        epoch: String,
        violations: Vec<Violation>,
    },
    Overtaken,
    UnknownOutcome {
        market: String,
        asset: String,
        first: Option<u64>,
        error: Box<session::Error>,
    },
    NoOrders {
        asset: String,
        epoch: String,
    },
    NoRecentOrders {
        asset: String,
        auctions: usize,
    },
    NotCleared {
        epoch: String,
        gate: String,
    },
    ClearingOverdue {
        epoch: String,
    },
    Void {
        epoch: String,
    },
    NotCertified {
        epoch: String,
    },
}

/// Settings that contradict each other.
#[derive(Clone, Copy, Debug, PartialEq)]
#[expect(missing_docs, reason = "the error's explanation says what each means")]
pub enum Contradiction {
    Prices { min: i64, max: i64 },
    ImbalanceBuy { price: i64, max: i64 },
    ImbalanceSell { price: i64, min: i64 },
    Gate { gate: f64, horizon: u64 },
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        let show = |market: &str| Command::new("market show").operand(market);
        match self {
            Error::Session(error) => error.explain(),
            Error::Ppa(error) => error.explain(),
            Error::UnknownMarket { market } => Failure::refused(message!(
                "there is no market {}; `{list}` shows the markets", quoted(market);
                list = Command::new("market list")
            )),
            Error::MissingLimits => Failure::usage(
                "a market that isn't open needs --max-energy and --max-price, such as --max-energy 5kWh --max-price 40ct",
            ),
            Error::InvalidSettings(found) => {
                let reasons = Vec::from_iter(found.iter().map(contradiction));
                Failure::usage(format!("nothing was changed: {}", reasons.join("; ")))
            }
            Error::UnknownAsset { asset } => Failure::refused(message!(
                "nobody was admitted, because {} doesn't exist. If the id is right, its operator must first run: {add}",
                quoted(asset);
                add = Command::new("asset add").operand(asset).option("key", "FILE")
            )),
            Error::NoParticipants { market, assets } => Failure::refused(message!(
                "nobody was suspended, because {} has no participant {}; `{show}` lists them",
                quoted(market),
                list(assets.iter().map(|asset| quoted(asset)));
                show = show(market)
            )),
            Error::NotAdmitted {
                market,
                asset,
                admission,
            } => Failure::refused(message!(
                "{} is no participant of {}. If the id is right, the market's operator must first run: {admission}",
                quoted(asset),
                quoted(market);
                admission = admission
            )),
            Error::Suspended {
                market,
                asset,
                admission,
            } => Failure::refused(message!(
                "nothing was changed, because {} is suspended from {}, and can only cancel all orders of an epoch. The market's \
                 operator ends the suspension with: {admission}",
                quoted(asset),
                quoted(market);
                admission = admission
            )),
            Error::NoOpenEpoch { market } => Failure::refused(message!(
                "{} takes no orders now; `{show}` shows whether it is closed", quoted(market);
                show = show(market)
            )),
            Error::GateClosed { epoch, next } => Failure::refused(format!(
                "nothing was changed, because the gate for {epoch} has closed. The first epoch that is still open is {next}; \
                 --at next chooses it"
            )),
            Error::NotOpen {
                epoch,
                last,
                available,
            } => {
                let remedy = match available {
                    0 => "Choose another --at".to_owned(),
                    _ => format!("Lower --epochs to {available}"),
                };
                Failure::refused(format!(
                    "nothing was changed, because the market takes no orders for {epoch} now. Its last open epoch is {last}. {remedy}"
                ))
            }
            Error::InvalidOrders { epoch, violations } => {
                let reasons = Vec::from_iter(violations.iter().map(violation));
                Failure::refused(format!(
                    "nothing was ordered. For {epoch}, {}",
                    reasons.join("; ")
                ))
            }
            Error::Overtaken => Failure::refused(
                "nothing was changed, because each attempt came after its gate, or after another change of the same orders. \
                 Choose a later epoch with --at, or stop the other program that orders for this participant",
            ),
            Error::UnknownOutcome {
                market,
                asset,
                first,
                error,
            } => {
                let same_epochs = first.map(|first| format!(" with --at {first}"));
                Failure::unavailable(message!(
                    "it is unknown whether the orders were changed: {why}. `{orders}` shows them, and repeating the command{} is safe",
                    same_epochs.unwrap_or_default();
                    why = error.explain().message,
                    orders = Command::new("market orders").operands(&[market, asset])
                ))
            }
            Error::SealedOrders { asset, key } => Failure::refused(message!(
                "until the gate, reading orders needs the role `operator` on {}. If that id and your key are right, {remedy}",
                quoted(asset);
                remedy = how_to_grant(Role::Operator, Some(asset), key.as_ref())
            )),
            Error::NoOrders { asset, epoch } => {
                Failure::refused(format!("{} has no orders for {epoch}", quoted(asset)))
            }
            Error::NoRecentOrders { asset, auctions } => Failure::refused(format!(
                "{} has no open orders, and had none in the market's last {auctions} auctions; --at names an earlier one",
                quoted(asset)
            )),
            Error::NotCleared { epoch, gate } => Failure::refused(format!(
                "the auction for {epoch} hasn't cleared. Its gate is at {gate}, and --wait waits for it"
            )),
            Error::ClearingOverdue { epoch } => Failure::unavailable(message!(
                "the auction for {epoch} hasn't cleared, although its gate has closed; see `{status}`";
                status = Command::new("status")
            )),
            Error::Void { epoch } => Failure::refused(format!(
                "a recovery of the cluster has voided the auction for {epoch}, so nothing was traded"
            )),
            Error::NotCertified { epoch } => Failure::refused(message!(
                "no proof was saved, because too few nodes have signed the auction for {epoch}. `{status}` shows which are \
                 missing, and --wait waits for them";
                status = Command::new("status")
            )),
        }
    }
}

fn contradiction(found: &Contradiction) -> String {
    match *found {
        Contradiction::Prices { min, max } => {
            format!(
                "--min-price is {}, and must not be above --max-price, {}",
                cents(min),
                cents(max)
            )
        }
        Contradiction::ImbalanceBuy { price, max } => {
            format!(
                "--imbalance-buy is {}, and must not be below --max-price, {}",
                cents(price),
                cents(max)
            )
        }
        Contradiction::ImbalanceSell { price, min } => {
            format!(
                "--imbalance-sell is {}, and must not be above --min-price, {}",
                cents(price),
                cents(min)
            )
        }
        Contradiction::Gate { gate, horizon } => {
            format!("--gate is {gate}, and must be fewer epochs than --horizon, {horizon}")
        }
    }
}

fn violation(found: &Violation) -> String {
    const REPLACE: &str = "(--replace drops the earlier orders)";
    match *found {
        Violation::Price { price, min, max } => {
            format!(
                "the market allows prices from {} to {}, and not {}",
                cents(min),
                cents(max),
                cents(price)
            )
        }
        Violation::Energy {
            total_wh,
            max_wh,
            has_others: false,
        } => {
            format!(
                "the market allows a participant {}, and not {}",
                kwh(max_wh),
                kwh(total_wh)
            )
        }
        Violation::Energy {
            total_wh,
            max_wh,
            has_others: true,
        } => format!(
            "the participant's orders would add up to {}, but the market allows {} {REPLACE}",
            kwh(total_wh),
            kwh(max_wh)
        ),
        Violation::Crossing { bid, offer } => format!(
            "the participant's bid at {} must be below its own offer at {} {REPLACE}",
            cents(bid),
            cents(offer)
        ),
    }
}

impl From<session::Error> for Error {
    fn from(error: session::Error) -> Error {
        Error::Session(error)
    }
}

impl From<ppa::Error> for Error {
    fn from(error: ppa::Error) -> Error {
        Error::Ppa(error)
    }
}
