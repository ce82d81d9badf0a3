//! Failover and retries, and what a call may conclude from its attempts.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::timeout;

use crate::attempt::{Attempt, CallState, Effect, Reply};
use crate::long_read::LongRead;
use crate::{ApiRequest, ApiResponse, Client, Error, Progress, RawResponse, environment};

/// The shortest pause after every node was tried without an answer.
const PAUSE: Duration = Duration::from_millis(50);
/// The longest time that a call waits for a key's limits. It must end before the call's signature expires.
const LONGEST_WAIT: Duration = Duration::from_secs(300);
/// A call that takes longer reports its progress.
const LONG: Duration = Duration::from_secs(5);

/// The response that ends a call, and the position of the node that sent it.
pub(crate) type Answered = Result<(usize, RawResponse), Error>;

/// How a call continues after an attempt.
enum Next {
    Return(RawResponse),
    /// Try the other nodes, and this one again after `wait`.
    FailOver {
        why: String,
        wait: Duration,
    },
    /// Try the other nodes once, which may have other archive files or the epoch in memory. Waiting is of no
    /// use, because somebody has to restore the file.
    FileLost(RawResponse),
    /// Go on without this node. Nodes switch to HTTPS one at a time, so the other addresses may still be right.
    NeedsHttps {
        why: String,
        refusal: RawResponse,
    },
    /// Wait for a limit that applies on all nodes, and try the same node again.
    Wait {
        why: String,
        wait: Duration,
    },
}

impl Client {
    /// Sends one request until a node answers it. The future is boxed, so that callers don't each compile and
    /// embed it.
    pub(crate) fn deliver<'a>(&'a self, first: usize, request: &'a ApiRequest) -> BoxFuture<'a, Answered> {
        Box::pin(async move {
            if self.is_empty() {
                return Err(Error::Impossible("the client has no node to call".to_owned()));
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
            match self.retry(first, &request, &mut state).await {
                Err(error) if state.may_have_taken_effect() => {
                    Err(Error::NoAnswer(format!("{error}; it may have taken effect")))
                }
                result => result,
            }
        })
    }

    async fn retry(&self, first: usize, request: &ApiRequest, state: &mut CallState) -> Answered {
        let started = environment::instant();
        // Each node's position, and the time into the call before which it doesn't want to be asked again.
        let mut nodes =
            Vec::from_iter((0..self.len()).map(|step| ((first + step) % self.len(), Duration::ZERO)));
        nodes.sort_by_cached_key(|(node, _)| self.nodes[*node].avoided_since());
        let mut give_ups = 0;
        let mut usable_nodes = self.len();
        let mut elapsed = Duration::ZERO;
        // The nodes whose last attempt got a response, with that response. It says more than another node's
        // silence.
        let mut explanations = BTreeMap::new();
        let mut long_read = LongRead::begin(self, request);

        loop {
            let mut file_lost = None;
            for (node, not_before) in &mut nodes {
                while *not_before <= elapsed {
                    let attempt = self.attempt_while_available(*node, request, state, &mut give_ups);
                    let result = match &mut long_read {
                        Some(read) => read.watch(*node, attempt).await?,
                        None => self.report_while_waiting(*node, request, attempt).await?,
                    };

                    elapsed = environment::instant() - started;
                    let has_responded = result.is_ok();
                    let next = match result {
                        Ok(reply) => self.judge(*node, request, reply, state, elapsed)?,
                        Err(why) => Next::FailOver {
                            why,
                            wait: Duration::ZERO,
                        },
                    };
                    match next {
                        Next::Return(response) => return Ok((*node, response)),
                        Next::FileLost(response) => {
                            file_lost = Some((*node, response));
                            break;
                        }
                        Next::NeedsHttps { why, refusal } => {
                            usable_nodes -= 1;
                            if usable_nodes == 0 {
                                return Ok((*node, refusal));
                            }

                            explanations.insert(*node, why);
                            *not_before = Duration::MAX;
                        }
                        Next::Wait { why, wait } => {
                            self.report_if_long(elapsed + wait, &why);
                            environment::sleep(wait).await?;
                        }
                        Next::FailOver { why, wait } => {
                            self.report_if_long(elapsed + wait, &format!("{}: {why}", request.action));
                            explanations.remove(node);
                            if has_responded {
                                explanations.insert(*node, why.clone());
                            }

                            let retry_until = long_read
                                .as_ref()
                                .map_or(self.call_timeout, LongRead::retry_until);
                            if elapsed >= retry_until {
                                let why = explanations.into_values().next().unwrap_or(why);
                                return Err(Error::NoAnswer(format!("{}: no answer: {why}", request.action)));
                            }
                            *not_before = (elapsed + wait).min(retry_until);
                            break;
                        }
                    }
                }
            }
            if let Some(refusal) = file_lost
                && !state.may_have_taken_effect()
            {
                return Ok(refusal);
            }

            let earliest = nodes.iter().map(|(_, not_before)| *not_before).min();
            let pause = earliest.unwrap_or_default().saturating_sub(elapsed).max(PAUSE);
            environment::sleep(pause).await?;
            elapsed += pause;
        }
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
    ) -> Result<Next, Error> {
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
            return Err(Error::NoAnswer(format!(
                "{}: {why}; an earlier attempt got no answer",
                request.action
            )));
        }
        Ok(Next::Return(response))
    }

    pub(crate) fn report_if_long(&self, duration: Duration, what: &str) {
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
            progress(&format!(
                "{}: {} has not answered yet",
                request.action,
                self.address(node)
            ));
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
