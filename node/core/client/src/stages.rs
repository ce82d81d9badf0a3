//! Books a signed reading after a long gap in stages. A node does that for unsigned readings, but it can't
//! sign for the meter.
//!
//! Only a reading that was refused as too large is split. Each stage is an interpolated reading at the start
//! of an epoch. Repeating a reading books no energy again, so a call that fails halfway can be repeated, and
//! continues after the last stage.

use std::collections::BTreeSet;

use causes::{Explain as _, message};
use futures::future::BoxFuture;
use ledger::base::canonical::Canonical as _;
use ledger::model::reading::{MOST_EPOCHS, interpolate};
use ledger::{Action, AssetId, Timestamp, Wh};
use protocol::Call as _;
use protocol::request::metering::{LastReading, UpdateReading};
use protocol::response::books::metering::CounterReading;
use protocol::signable::Write;

use crate::credentials::Credentials;
use crate::retry::Answered;
use crate::signing::BUILT_ACTION;
use crate::{ApiRequest, ApiResponse, CallError, Client, RawResponse};

/// The limit that a reading exceeded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Limit {
    /// The number of archived epochs that a node loads at once.
    Archive(u64),
    /// The key's memory budget.
    Budget,
    /// [`MOST_EPOCHS`]. Only this refusal uses up the nonce.
    Length,
}

impl Limit {
    fn of(response: &RawResponse) -> Option<Limit> {
        let refusal = ApiResponse::of(response.clone(), "").refusal()?;
        match refusal.code.as_str() {
            "too_many_archived" => refusal.data.get("limit")?.as_u64().map(Limit::Archive),
            "over_budget" => Some(Limit::Budget),
            "out_of_range" if refusal.data.get("figure")? == "time" => Some(Limit::Length),
            _ => None,
        }
    }

    /// How many epochs to try after so many were refused.
    fn shorten(self, epochs: u64) -> u64 {
        match self {
            Limit::Archive(max) => max.min(epochs.saturating_sub(1)),
            Limit::Budget => epochs / 2,
            Limit::Length => MOST_EPOCHS.min(epochs.saturating_sub(1)),
        }
    }
}

/// The time between a meter's last reading and the one to book.
struct Gap {
    meter: AssetId,
    last: (Timestamp, Wh),
    next: (Timestamp, Wh),
    now: Timestamp,
    epoch_ms: u64,
}

impl Gap {
    fn epochs(&self) -> u64 {
        let end = self.next.0.get().div_ceil(self.epoch_ms);
        end.saturating_sub(self.last.0.get() / self.epoch_ms)
    }

    /// The stage that books the first `epochs` epochs, and its time.
    fn stage(&self, epochs: u64) -> Option<(Timestamp, ApiRequest)> {
        let time = Timestamp::new((self.last.0.get() / self.epoch_ms + epochs) * self.epoch_ms).ok()?;
        let stage = Action::UpdateReading {
            meter: self.meter.clone(),
            time: Some(time),
            reading: interpolate(self.last, self.next, time, self.now)?,
            stage: true,
        };
        Some((time, ApiRequest::bytes(BUILT_ACTION, "", stage.to_bytes().into())))
    }
}

impl Client {
    /// [`Client::call`] without parsing the body.
    #[doc(hidden)]
    pub fn call_raw<'a>(&'a self, first: usize, request: &'a ApiRequest) -> BoxFuture<'a, Answered> {
        if request.action != UpdateReading::NAME || self.signer().is_none() {
            return self.deliver(first, request);
        }
        Box::pin(async move {
            let mut booked_until = None;
            let result = self.send_reading(first, request.clone(), &mut booked_until).await;
            let Some(time) = booked_until else { return result };
            // A refusal would claim that nothing was booked.
            let why = match result {
                Ok((node, response)) if response.is_ok() => return Ok((node, response)),
                Ok((node, response)) => ApiResponse::of(response, self.address(node)).reason(),
                Err(error) => error.message(),
            };
            Err(CallError::no_answer(message!(
                "the reading is booked up to the time {time}; send it again to book the rest, which failed: {why}";
                why = why
            )))
        })
    }

    /// Sends a reading, and a stage of it whenever it is refused as too large.
    async fn send_reading(
        &self,
        first: usize,
        mut request: ApiRequest,
        booked_until: &mut Option<Timestamp>,
    ) -> Answered {
        loop {
            let (node, mut response) = self.deliver(first, &request).await?;
            let Some(mut limit) = Limit::of(&response) else {
                return Ok((node, response));
            };
            if limit == Limit::Length && request.key.take().is_some() {
                continue;
            }
            let gap = self.gap_before(node, &request).await?;
            // Each round must make progress, whatever the node says.
            let Some(gap) = gap.filter(|gap| Some(gap.last.0) >= *booked_until) else {
                return Ok((node, response));
            };
            let mut epochs = gap.epochs();
            loop {
                epochs = limit.shorten(epochs);
                let Some((time, stage)) = gap.stage(epochs) else {
                    return Ok((node, response));
                };
                (_, response) = self.deliver(node, &stage).await?;
                match Limit::of(&response) {
                    Some(exceeded) => limit = exceeded,
                    None if response.decode::<CounterReading>().is_ok() => {
                        *booked_until = Some(time);
                        break;
                    }
                    // The stage was refused, or waits for consent.
                    None => return Ok((node, response)),
                }
            }
        }
    }

    /// Looks up the last reading of the request's meter; `None` if it has none.
    async fn gap_before(&self, node: usize, request: &ApiRequest) -> Result<Option<Gap>, CallError> {
        let Credentials::Key(signer) = &self.credentials else {
            return Ok(None);
        };
        let epoch_ms = signer.epoch_ms().unwrap_or(1).max(1);
        let body = request.body.clone().unwrap_or_default();
        let parse = |write: Write| {
            write
                .parse(request.content_type, body, "unused", epoch_ms, &BTreeSet::new())
                .ok()
        };
        let Some(mut parsed) = Write::find(UpdateReading::NAME).and_then(parse) else {
            return Ok(None);
        };
        let Some((
            _,
            Action::UpdateReading {
                meter, time, reading, ..
            },
        )) = parsed.actions.pop()
        else {
            return Ok(None);
        };
        // The ledger may have the id as it was sent, from an older release.
        let sent = parsed
            .normalized
            .pop_first()
            .and_then(|(_, _, id)| id.parse::<AssetId>().ok());
        let lookup = ApiRequest::of(&LastReading::new(sent.as_ref().unwrap_or(&meter)));
        let (node, response) = self.deliver(node, &lookup).await?;
        let now = Timestamp::ZERO.plus(response.now.unwrap_or(0));
        let response = ApiResponse::of(response, self.address(node)).require_ok(LastReading::NAME)?;
        let last: Option<CounterReading> = response.parse(LastReading::NAME)?;
        Ok(last.and_then(|last| {
            Some(Gap {
                meter: sent.filter(|sent| sent.as_str() == last.meter).unwrap_or(meter),
                last: (Timestamp::new(last.time).ok()?, Wh::new(last.reading).ok()?),
                next: (time.unwrap_or(now), reading),
                now,
                epoch_ms,
            })
        }))
    }
}
