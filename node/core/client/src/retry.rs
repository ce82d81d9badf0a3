//! Failover and retries, and what a call may conclude from its attempts.

use std::borrow::Cow;
use std::time::Duration;

use causes::{Explain as _, Message, message};
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout};

use crate::attempt::{Attempt, CallState, Effect, Reply};
use crate::error::with_own_advice;
use crate::long_read::LongRead;
use crate::{ApiRequest, ApiResponse, CallError, Client, Error, Progress, RawResponse, environment};

/// The shortest pause after every node was tried without an answer.
const PAUSE: Duration = Duration::from_millis(50);
/// The longest time that a call waits for a key's limits. It must end before the call's signature expires.
const LONGEST_WAIT: Duration = Duration::from_secs(300);
/// A call that takes longer reports its progress.
const LONG: Duration = Duration::from_secs(5);

/// The response that ends a call, and the position of the node that sent it.
pub(crate) type Answered = Result<(usize, RawResponse), CallError>;

/// How a call continues after an attempt.
enum Next {
    Return(RawResponse),
    /// Try the other nodes, and this one again after `wait`.
    FailOver {
        why: Message,
        wait: Duration,
    },
    /// Try the other nodes once, which may have other archive files or the epoch in memory. Waiting is of no
    /// use, because somebody has to restore the file.
    FileLost(RawResponse),
    /// Go on without this node. Nodes switch to HTTPS one at a time, so the other addresses may still be right.
    NeedsHttps {
        why: Message,
        refusal: RawResponse,
    },
    /// Wait for a limit that applies on all nodes, and try the same node again.
    Wait {
        why: Message,
        wait: Duration,
    },
}

/// What a call knows of one node.
struct Candidate {
    /// The node's position in the client.
    node: usize,
    /// The time into the call before which it doesn't want to be asked again.
    not_before: Duration,
    /// Whether it refuses plain HTTP, and so is of no use to this call.
    needs_https: bool,
    /// Its response to the last attempt, if there was one. That says more than another node's silence.
    explanation: Option<Message>,
}

/// What the turn of one node has led to.
enum Turn {
    /// The response that ends the call.
    Answered(RawResponse),
    /// The refusal that ends the call, unless another node answers in this round.
    FileLost(RawResponse),
    /// It is the next node's turn.
    Passed,
}

/// One call. In each round, every node that is due gets a turn, until one answers or the time is up.
struct Call<'a> {
    client: &'a Client,
    request: &'a ApiRequest,
    state: &'a mut CallState,
    /// In the order in which they are asked.
    candidates: Vec<Candidate>,
    long_read: Option<LongRead<'a>>,
    /// How many attempts were abandoned for another node.
    give_ups: u32,
    started: Instant,
    /// The time into the call, as of the last attempt or pause.
    elapsed: Duration,
}

impl<'a> Call<'a> {
    fn new(client: &'a Client, first: usize, request: &'a ApiRequest, state: &'a mut CallState) -> Self {
        let started = environment::instant();
        let mut candidates = Vec::from_iter((0..client.len()).map(|step| Candidate {
            node: (first + step) % client.len(),
            not_before: Duration::ZERO,
            needs_https: false,
            explanation: None,
        }));
        candidates.sort_by_cached_key(|candidate| client.nodes[candidate.node].avoided_since());

        Call {
            client,
            request,
            state,
            candidates,
            long_read: LongRead::begin(client, request),
            give_ups: 0,
            started,
            elapsed: Duration::ZERO,
        }
    }

    async fn run(mut self) -> Answered {
        loop {
            if let Some(answer) = self.round().await? {
                return Ok(answer);
            }

            let usable = self.candidates.iter().filter(|candidate| !candidate.needs_https);
            let earliest = usable.map(|candidate| candidate.not_before).min();
            let pause = earliest
                .unwrap_or_default()
                .saturating_sub(self.elapsed)
                .max(PAUSE);
            environment::sleep(pause).await?;
            self.elapsed += pause;
        }
    }

    async fn round(&mut self) -> Result<Option<(usize, RawResponse)>, CallError> {
        let mut file_lost = None;
        for place in 0..self.candidates.len() {
            let candidate = &self.candidates[place];
            if candidate.needs_https || candidate.not_before > self.elapsed {
                continue;
            }

            let node = candidate.node;
            match self.turn(place).await? {
                Turn::Answered(response) => return Ok(Some((node, response))),
                Turn::FileLost(refusal) => file_lost = Some((node, refusal)),
                Turn::Passed => {}
            }
        }

        // A refusal would claim that the write has no effect.
        if self.state.may_have_taken_effect() {
            return Ok(None);
        }
        Ok(file_lost)
    }

    /// Asks the candidate at this place, and again for as long as it names a limit that is worth waiting for.
    async fn turn(&mut self, place: usize) -> Result<Turn, CallError> {
        let node = self.candidates[place].node;
        loop {
            let reply = match self.attempt(node).await? {
                Ok(reply) => reply,
                Err(silence) => {
                    self.candidates[place].explanation = None;
                    return self.fail_over(place, with_own_advice(silence), Duration::ZERO);
                }
            };

            match self
                .client
                .judge(node, self.request, reply, self.state, self.elapsed)?
            {
                Next::Return(response) => return Ok(Turn::Answered(response)),
                Next::FileLost(refusal) => return Ok(Turn::FileLost(refusal)),
                Next::NeedsHttps { why, refusal } => return Ok(self.go_on_without(place, why, refusal)),
                Next::FailOver { why, wait } => {
                    self.candidates[place].explanation = Some(why.clone());
                    return self.fail_over(place, why, wait);
                }
                Next::Wait { why, wait } => {
                    self.client.report_if_long(self.elapsed + wait, why);
                    environment::sleep(wait).await?;
                }
            }
        }
    }

    async fn attempt(&mut self, node: usize) -> Attempt {
        let client = self.client;
        let attempt = client.attempt_while_available(node, self.request, self.state, &mut self.give_ups);
        let result = match &mut self.long_read {
            Some(read) => read.watch(node, attempt).await,
            None => client.report_while_waiting(node, self.request, attempt).await,
        };

        self.elapsed = environment::instant() - self.started;
        result
    }

    fn go_on_without(&mut self, place: usize, why: Message, refusal: RawResponse) -> Turn {
        self.candidates[place].needs_https = true;
        self.candidates[place].explanation = Some(why);

        if self.candidates.iter().all(|candidate| candidate.needs_https) {
            Turn::Answered(refusal)
        } else {
            Turn::Passed
        }
    }

    /// Leaves a candidate alone for `wait`, or ends the call if its time is up.
    fn fail_over(&mut self, place: usize, why: Message, wait: Duration) -> Result<Turn, CallError> {
        let action = &self.request.action;
        self.client
            .report_if_long(self.elapsed + wait, message!("{action}: {why}"; why = why));

        let retry_until = self
            .long_read
            .as_ref()
            .map_or(self.client.call_timeout, LongRead::retry_until);
        if self.elapsed >= retry_until {
            let why = self.first_explanation().unwrap_or(&why);
            return Err(CallError::no_answer(
                message!("{action}: no answer: {why}"; why = why),
            ));
        }

        self.candidates[place].not_before = (self.elapsed + wait).min(retry_until);
        Ok(Turn::Passed)
    }

    /// The explanation of the first node in the client's order that gave one.
    fn first_explanation(&self) -> Option<&Message> {
        let explained = self
            .candidates
            .iter()
            .filter(|candidate| candidate.explanation.is_some());
        explained
            .min_by_key(|candidate| candidate.node)?
            .explanation
            .as_ref()
    }
}

impl Client {
    /// Sends one request until a node answers it. The future is boxed, so that callers don't each compile and
    /// embed it.
    pub(crate) fn deliver<'a>(&'a self, first: usize, request: &'a ApiRequest) -> BoxFuture<'a, Answered> {
        Box::pin(async move {
            if self.is_empty() {
                return Err(Error::Impossible("the client has no node to call".to_owned()).into());
            }
            let mut request = Cow::Borrowed(request);
            // Without a key or a signature, a retry would apply the write again.
            if request.key.is_none() && self.signer().is_none() && request.is_unsigned_write() {
                request.to_mut().key = Some(hex::encode(environment::new_nonce()?));
            }
            let mut state = CallState {
                effect: request.is_write().then(Effect::default),
                ..CallState::default()
            };
            match Call::new(self, first, &request, &mut state).run().await {
                Err(error) if state.may_have_taken_effect() => {
                    let why = message!("{error}; it may have taken effect"; error = error.message());
                    Err(CallError::no_answer(why))
                }
                result => result,
            }
        })
    }

    /// Decides whether a response ends the call. A refusal is returned only if no attempt can have taken
    /// effect.
    fn judge(
        &self,
        node: usize,
        request: &ApiRequest,
        reply: Reply,
        state: &CallState,
        elapsed: Duration,
    ) -> Result<Next, CallError> {
        let Reply {
            response,
            retry_after,
        } = reply;
        if response.is_ok() {
            return Ok(Next::Return(response));
        }
        let answer = ApiResponse::of(response.clone(), self.address(node));
        let is_from_node = answer.now.is_some();
        let is_in_doubt = state.may_have_taken_effect();
        let why = answer.explanation();
        let is_busy = matches!(answer.status, 429 | 503);
        let wait = if is_busy { retry_after } else { Duration::ZERO };

        if is_from_node && !is_in_doubt && answer.lost_file().is_some() {
            return Ok(Next::FileLost(response));
        }
        if !is_in_doubt && answer.code() == "https_required" {
            return Ok(Next::NeedsHttps {
                why,
                refusal: response,
            });
        }
        if is_from_node && matches!(answer.code(), "rate_limited" | "budget_busy") {
            let wait = wait.max(PAUSE);
            if elapsed + wait <= self.call_timeout.min(LONGEST_WAIT) {
                return Ok(Next::Wait { why, wait });
            }
        } else if is_busy
            || answer.status == 408
            || response.is_outcome_unknown()
            || (is_in_doubt && !is_from_node)
        {
            return Ok(Next::FailOver { why, wait });
        }
        if is_in_doubt && precedes_deduplication(&answer) {
            return Err(CallError::no_answer(message!(
                "{}: {why}; an earlier attempt got no answer", request.action;
                why = why
            )));
        }
        Ok(Next::Return(response))
    }

    pub(crate) fn report_if_long(&self, duration: Duration, what: Message) {
        if let Some(Progress(progress)) = &self.progress
            && duration > LONG
        {
            progress(what);
        }
    }

    /// Makes one attempt, and abandons it if another node is more likely to answer. `give_ups` counts how
    /// often that has happened.
    fn attempt_while_available<'a>(
        &'a self,
        node: usize,
        request: &'a ApiRequest,
        state: &'a mut CallState,
        give_ups: &'a mut u32,
    ) -> BoxFuture<'a, Attempt> {
        Box::pin(async move {
            tokio::select! {
                biased;
                result = self.attempt(node, request, state) => result,
                why = Box::pin(self.until_unavailable(node, *give_ups)) => {
                    *give_ups += 1;
                    Ok(Err(format!("{}: {why}", self.address(node))))
                }
            }
        })
    }

    /// Awaits an attempt, and reports a slow node.
    async fn report_while_waiting(
        &self,
        node: usize,
        request: &ApiRequest,
        mut attempt: BoxFuture<'_, Attempt>,
    ) -> Attempt {
        let Some(Progress(progress)) = &self.progress else {
            return attempt.await;
        };
        loop {
            if let Ok(result) = timeout(LONG, &mut attempt).await {
                return result;
            }
            let address = self.address(node);
            progress(format!("{}: {address} has not answered yet", request.action).into());
        }
    }
}

/// Whether a node makes this refusal before it looks for an earlier attempt of the write, for a reason that
/// depends on the node or the time. Any other refusal of a retry is also the outcome of the first attempt.
fn precedes_deduplication(refusal: &ApiResponse) -> bool {
    const CODES: [&str; 10] = [
        "expired",
        "foreign_page",
        "member_too_old",
        "no_genesis",
        "not_after_too_far",
        "signer_revoked",
        "unknown_action",
        "unknown_parameter",
        "unknown_signer",
        "unsigned_refused",
    ];
    matches!(refusal.status, 401 | 413 | 429 | 507) || CODES.contains(&refusal.code())
}
