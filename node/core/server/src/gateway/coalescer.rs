//! Merges small, concurrent, unsigned settlement requests into one envelope with one signature.
//!
//! Verifying a signature costs 22–56 µs on every node, more than the rest of a settlement. Envelopes that
//! clients sign are not merged.
//!
//! ```text
//! request ─ queue ─┐
//! request ─ queue ─┼─ one Settle, one nonce ─ deliver ─ one outcome ─ split by request
//! request ─ queue ─┘
//! ```
//!
//! Merging never changes a response. Only settlements that can't be refused for their content are merged
//! ([`merges`]), so no request depends on another; an alarm or an unknown outcome would have hit each alone.
//! Each keeps its own deadline. Requests with an idempotency key are never merged. There is no timer: a
//! request leaves at once while fewer than [`IN_FLIGHT`] envelopes are in flight.
//!
//! Packed batches are merged likewise, into one `SettleRoster`, with a queue for each roster, epoch and
//! label.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ledger::model::roster::{RosterId, Row};
use ledger::model::settlement::beyond;
use ledger::{Action, Epoch, Label, Ledger, Outcome, ROOT, Settlement};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{Deadlines, Gateway, Receipt, RequestError};

/// The maximum number of merged envelopes in flight for each queue: one is synced while the next is sent.
const IN_FLIGHT: usize = 2;
/// The maximum number of settlements in a request that is merged. A larger request is signed separately.
const SMALL: usize = 256;
/// How long a request waits past its deadline for the delivering task to report whether it had an effect.
const REPLY_GRACE: Duration = Duration::from_millis(300);
/// The approximate maximum size of a merged envelope, in bytes.
const ENVELOPE_BYTES: usize = 512 << 10;
/// The size of a packed row, in bytes.
const ROW_BYTES: usize = 20;

/// Whether an action consists of a few settlements. This part of [`merges`] needs no lock on the ledger.
pub(super) fn is_small(action: &Action) -> bool {
    (1..=SMALL).contains(&count_of(action))
}

/// Whether a request may be merged with others: it is small, none of its settlements can be refused, and none
/// asks for a seal. Requests for archived epochs stay alone too, because the budget for loading those is per
/// request.
pub(super) fn merges(action: &Action, ledger: &Ledger) -> bool {
    let is_live = |epoch| ledger.archived_bytes(epoch).is_none();
    match action {
        _ if !is_small(action) => false,
        Action::Settle { settlements } => settlements.iter().all(|settlement| {
            settlement.autoseal.is_none()
                && settlement.meter != *ROOT
                && settlement.out_of_range().is_none()
                && is_live(settlement.epoch)
        }),
        Action::SettleRoster { batch } => {
            let meters = ledger.roster(&batch.roster).map_or(0, |meters| meters.len());
            let fits =
                |row: Row| (row.place as usize) < meters && !beyond(row.consumption) && !beyond(row.co2eq);
            is_live(batch.epoch) && batch.rows.iter().all(fits)
        }
        _ => false,
    }
}

/// What packed batches must share to be merged; `None` for settlements that name their meters.
type QueueId = Option<(RosterId, Epoch, Label)>;

fn queue_of(action: &Action) -> QueueId {
    match action {
        Action::SettleRoster { batch } => Some((batch.roster, batch.epoch, batch.label.clone())),
        _ => None,
    }
}

/// The number of settlements in a request.
fn count_of(action: &Action) -> usize {
    match action {
        Action::Settle { settlements } => settlements.len(),
        Action::SettleRoster { batch } => batch.rows.len(),
        _ => 0,
    }
}

/// The size of the canonical encoding of a request's settlements, in bytes.
fn bytes_of(action: &Action) -> usize {
    let bytes =
        |one: &Settlement| 2 + one.meter.as_str().len() + 8 + 8 + 2 + one.label.as_str().len() + 8 + 1;
    match action {
        Action::Settle { settlements } => settlements.iter().map(bytes).sum(),
        packed => count_of(packed) * ROW_BYTES,
    }
}

/// One action with the settlements of one or more requests from the same queue, in order.
fn concatenate(requests: &[Waiting]) -> Action {
    let mut all = requests[0].action.clone();
    for request in &requests[1..] {
        match (&mut all, &request.action) {
            (Action::Settle { settlements }, Action::Settle { settlements: more }) => {
                settlements.extend_from_slice(more);
            }
            (Action::SettleRoster { batch }, Action::SettleRoster { batch: more }) => {
                more.rows.iter().for_each(|row| batch.rows.push(row));
            }
            _ => unreachable!("a queue holds one kind of settlements"),
        }
    }
    all
}

/// A request waiting to be merged.
struct Waiting {
    action: Action,
    deadline: Instant,
    answer: oneshot::Sender<Result<Receipt, RequestError>>,
}

/// The queues. Each exists only while a task drains it.
#[derive(Default)]
pub(crate) struct Coalescer(Mutex<BTreeMap<QueueId, State>>);

/// One queue.
#[derive(Default)]
struct State {
    queue: VecDeque<Waiting>,
    /// The number of tasks that drain the queue. Each has at most one envelope in flight.
    in_flight: usize,
}

impl Coalescer {
    /// Queues a request. Returns whether a task must be started to drain the queue.
    fn push(&self, waiting: Waiting) -> bool {
        let mut queues = self.0.lock();
        let state = queues.entry(queue_of(&waiting.action)).or_default();
        state.queue.push_back(waiting);

        let needs_task = state.in_flight < IN_FLIGHT;
        if needs_task {
            state.in_flight += 1;
        }
        needs_task
    }

    /// Returns requests to the front of the queue. They have had no effect, and not all of them have timed
    /// out.
    fn put_back(&self, id: &QueueId, taken: Vec<Waiting>) {
        let mut queues = self.0.lock();
        let state = queues.entry(id.clone()).or_default();
        for waiting in taken.into_iter().rev() {
            state.queue.push_front(waiting);
        }
    }

    /// Takes as many unexpired requests as fit into one envelope. `None` ends the calling task's turn.
    fn take(&self, id: &QueueId, now: Instant) -> Option<Vec<Waiting>> {
        let mut queues = self.0.lock();
        let state = queues.get_mut(id)?;

        let mut taken = Vec::new();
        let mut bytes = 0;
        while bytes < ENVELOPE_BYTES
            && let Some(next) = state.queue.pop_front()
        {
            if next.deadline <= now {
                // The request timed out in the queue, so it gets an error that guarantees no effect.
                let _ = next.answer.send(Err(RequestError::NoLeader));
                continue;
            }
            // Drop a request whose client has disconnected.
            if !next.answer.is_closed() {
                bytes += bytes_of(&next.action);
                taken.push(next);
            }
        }

        // The task ends under the same lock under which `push` counts it, so no request is left without one.
        if taken.is_empty() {
            state.in_flight -= 1;
            if state.in_flight == 0 {
                queues.remove(id);
            }
            return None;
        }
        Some(taken)
    }
}

impl Gateway {
    /// Submits a request that [`merges`] together with the other queued requests.
    pub(super) async fn merge(&self, action: Action) -> Result<Receipt, RequestError> {
        let (_slot, Deadlines { last: deadline, .. }) = self.begin()?;
        let (answer, outcome) = oneshot::channel();
        let id = queue_of(&action);
        let waiting = Waiting {
            action,
            deadline,
            answer,
        };

        if self.inner.coalescer.push(waiting) {
            // Deliver in a separate task, so that cancelling this request doesn't cancel those merged with
            // it. The task reads the queue only once it is scheduled, so it also picks up the requests that
            // arrived at the same time.
            let gateway = self.clone();
            self.inner
                .supervisor
                .spawn_once("request coalescer", async move { gateway.drain_queue(id).await });
        }

        // Enforce this request's own deadline, because the envelope is retried until the latest of the merged
        // ones.
        let outcome = tokio::time::timeout_at(deadline + REPLY_GRACE, outcome).await;
        outcome
            .ok()
            .and_then(Result::ok)
            .unwrap_or(Err(RequestError::Unknown))
    }

    /// Delivers the queued requests, one envelope at a time, until the queue is empty.
    async fn drain_queue(&self, id: QueueId) {
        while let Some(taken) = self.inner.coalescer.take(&id, Instant::now()) {
            let deadlines = || taken.iter().map(|waiting| waiting.deadline);
            let until = Deadlines {
                first: deadlines().min().unwrap_or_else(Instant::now),
                last: deadlines().max().unwrap_or_else(Instant::now),
            };
            let merged = concatenate(&taken);
            let outcome = self.deliver_as_gateway(merged, None, until).await;

            // The envelope had no effect, and only the earliest deadline has passed. The other requests get
            // another chance.
            if matches!(outcome, Err(RequestError::NoLeader)) {
                self.inner.coalescer.put_back(&id, taken);
                continue;
            }

            // The statements are in the order of the requests, so each request's part begins where the
            // previous one ends.
            let mut offset = 0;
            for waiting in taken {
                let count = u32::try_from(count_of(&waiting.action)).unwrap_or(u32::MAX);
                let part = outcome.clone().map(|receipt| part(receipt, offset, count));
                // Sending fails only if the client has disconnected.
                let _ = waiting.answer.send(part);
                offset += count;
            }
        }
    }
}

/// One request's part of a merged envelope's outcome.
fn part(mut receipt: Receipt, offset: u32, settled: u32) -> Receipt {
    if let Outcome::Settled { first, count, .. } = &mut receipt.outcome {
        *first += offset;
        *count = settled;
    }
    receipt
}

#[cfg(test)]
mod tests {
    use ledger::{AssetId, GramsCo2, Timestamp, Wh};

    use super::*;

    fn settlement(meter: &str) -> Settlement {
        Settlement {
            meter: AssetId::try_from(meter).expect("a name"),
            epoch: Epoch::new(7).expect("an epoch"),
            consumption: Wh::new(5).expect("small"),
            label: Label::try_from("l").expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        }
    }

    fn settle(settlements: Vec<Settlement>) -> Action {
        Action::Settle { settlements }
    }

    #[test]
    fn only_settlements_that_cannot_be_refused_are_merged() {
        let merges = |settlements: &[Settlement]| merges(&settle(settlements.to_vec()), &Ledger::new());
        assert!(merges(&[settlement("a"), settlement("b")]));

        assert!(!merges(&[]));
        assert!(!merges(&vec![settlement("a"); SMALL + 1]));
        let beyond = (1i64 << 40) + 1;
        for spoilt in [
            Settlement {
                autoseal: Some(1),
                ..settlement("b")
            },
            Settlement {
                meter: ROOT.clone(),
                ..settlement("b")
            },
            Settlement {
                consumption: Wh::new(beyond).expect("a Wh, if no settlement"),
                ..settlement("b")
            },
            Settlement {
                co2eq: GramsCo2::new(-beyond).expect("grams, if no settlement"),
                ..settlement("b")
            },
        ] {
            assert!(!merges(&[settlement("a"), spoilt.clone()]), "{spoilt:?}");
        }
    }

    #[test]
    fn each_merged_request_gets_its_own_part_of_the_receipt() {
        let receipt = Receipt {
            index: 9,
            position: 2,
            outcome: Outcome::Settled {
                index: 9,
                first: 40,
                count: 12,
                autoseals: Vec::new(),
            },
            duplicate: false,
            now: Timestamp::ZERO,
        };
        let Outcome::Settled { first, count, .. } = part(receipt, 5, 3).outcome else {
            panic!("an outcome changed its kind");
        };
        assert_eq!((first, count), (45, 3));
    }

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn waiting(settlements: usize) -> (Waiting, oneshot::Receiver<Result<Receipt, RequestError>>) {
        let (answer, outcome) = oneshot::channel();
        let waiting = Waiting {
            action: settle(vec![settlement("a"); settlements]),
            deadline: Instant::now() + TIMEOUT,
            answer,
        };
        (waiting, outcome)
    }

    #[test]
    fn envelope_size_and_the_number_of_delivery_tasks_are_bounded() {
        let coalescer = Coalescer::default();
        let bearers = (0..100)
            .filter(|_| {
                let (waiting, outcome) = waiting(SMALL);
                std::mem::forget(outcome);
                coalescer.push(waiting)
            })
            .count();
        assert_eq!(bearers, IN_FLIGHT);
        let mut carried = 0;
        let limit = ENVELOPE_BYTES + bytes_of(&waiting(SMALL).0.action);
        while let Some(taken) = coalescer.take(&None, Instant::now()) {
            assert!(bytes_of(&concatenate(&taken)) <= limit);
            carried += taken.len();
        }
        assert_eq!(carried, 100);
        assert!(
            coalescer.take(&None, Instant::now()).is_none(),
            "the second finds nothing to carry"
        );
        assert!(coalescer.0.lock().is_empty());
        assert!(
            coalescer.push(waiting(1).0),
            "all have gone home: the next sends for one"
        );
    }

    #[test]
    fn requests_that_expire_in_the_queue_get_an_error_and_are_not_delivered() {
        let coalescer = Coalescer::default();
        let push = || -> (Vec<_>, Vec<_>) {
            let all = (0..=IN_FLIGHT).map(|_| {
                let (waiting, outcome) = waiting(1);
                (outcome, coalescer.push(waiting))
            });
            all.unzip()
        };
        let (outcomes, sent_for) = push();
        assert_eq!(sent_for, [true, true, false]);
        let late = Instant::now() + TIMEOUT;
        for _ in 0..IN_FLIGHT {
            assert!(coalescer.take(&None, late).is_none());
        }
        for mut outcome in outcomes {
            let told = outcome.try_recv();
            assert!(matches!(told, Ok(Err(RequestError::NoLeader))), "{told:?}");
        }
        assert_eq!(push().1, sent_for, "all have gone home, and are sent for again");
    }

    #[test]
    fn requeued_requests_keep_their_order_and_settlements() {
        let coalescer = Coalescer::default();
        let mut answers = Vec::new();
        for (n, meter) in [(2, "a"), (1, "b"), (3, "c")] {
            let (mut waiting, answer) = waiting(n);
            waiting.action = settle(vec![settlement(meter); n]);
            coalescer.push(waiting);
            answers.push(answer);
        }
        let taken = coalescer.take(&None, Instant::now()).expect("three wait");
        let (late, answer) = waiting(1);
        coalescer.push(late);
        answers.push(answer);
        coalescer.put_back(&None, taken);
        let again = coalescer.take(&None, Instant::now()).expect("all four wait");
        let counts: Vec<usize> = again.iter().map(|w| count_of(&w.action)).collect();
        assert_eq!(counts, [2, 1, 3, 1]);
        let expected = ["a", "a", "b", "c", "c", "c", "a"].map(settlement);
        assert_eq!(concatenate(&again), settle(expected.into()));
    }

    #[test]
    fn a_cancelled_request_is_not_delivered() {
        let coalescer = Coalescer::default();
        let (gone, outcome) = waiting(1);
        drop(outcome);
        coalescer.push(gone);
        let (stays, outcome) = waiting(2);
        coalescer.push(stays);
        let taken = coalescer.take(&None, Instant::now()).expect("one stays");
        assert_eq!(taken.len(), 1);
        assert_eq!(count_of(&taken[0].action), 2);
        drop(outcome);
    }
}
