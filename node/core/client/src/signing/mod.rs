//! A [`Client`] with a key: it builds each write's action with the API's own parsers, signs it, and submits
//! the envelope.
//!
//! A node supplies only the ledger's time and, without a local genesis, the cluster's id and epoch length.
//!
//! All attempts of a call have the same nonce and `not_after`, which comes from this machine's clock. The
//! ledger forgets a nonce after its `not_after`, so a node that could talk the client into a second one could
//! have the action executed twice.

mod seal_plan;

use std::collections::BTreeSet;
use std::time::Duration;

use causes::Command;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical as _;
use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, ClusterId, Digest, Epoch, Genesis, Nonce, PublicKey, Timestamp};
use parking_lot::Mutex;
use proofs::keys::{public, sign_envelope};
use protocol::signable::{SentId, Signable, Write};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::seal_plan::{SealPlan, Sealed};
use crate::attempt::{Attempt, CallState, Effect, Reply};
use crate::reader_token;
use crate::{ApiRequest, Client, Error, RawResponse, environment};

/// An envelope's lifetime, in milliseconds. It tolerates equal clock skew ahead of and behind the ledger's
/// time.
const ENVELOPE_MS: u64 = LIFETIME_MS / 2;
/// The granularity of token expiry, in milliseconds. Requests within one step share a token, so nodes verify
/// it only once.
const TOKEN_STEP_MS: u64 = 5 * 60 * 1000;
/// After so long without a response, the ledger's time is fetched again.
const STALE: Duration = Duration::from_secs(30);

/// The name of a request whose body is an action's canonical bytes. It is never sent.
pub(crate) const BUILT_ACTION: &str = "signed action";

/// Signs writes and reader tokens.
pub(crate) struct KeySigner {
    key: SigningKey,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The cluster's id and epoch length.
    cluster: Option<(ClusterId, u64)>,
    /// The node addresses that are known to belong to the cluster.
    checked: BTreeSet<String>,
    /// The ledger's time in the last response, and when that response arrived.
    time: Option<(Timestamp, Instant)>,
}

/// The context needed to sign a request.
#[derive(Clone, Copy)]
struct Context {
    cluster: ClusterId,
    epoch_ms: u64,
    now: Timestamp,
}

/// One attempt at one node.
struct Exchange<'a> {
    signer: &'a KeySigner,
    client: &'a Client,
    node: usize,
    context: Context,
}

impl KeySigner {
    pub(crate) fn new(key: SigningKey, genesis: Option<&Genesis>) -> Self {
        let known = Mutex::new(Known {
            cluster: genesis.map(|genesis| (genesis.cluster(), genesis.epoch_ms)),
            ..Known::default()
        });
        Self { key, known }
    }

    pub(crate) fn public(&self) -> PublicKey {
        public(&self.key)
    }

    /// The cluster's epoch length in milliseconds, once it is known.
    pub(crate) fn epoch_ms(&self) -> Option<u64> {
        self.known.lock().cluster.map(|(_, epoch_ms)| epoch_ms)
    }

    /// Makes one attempt of a call at one node.
    pub(crate) async fn attempt(
        &self,
        client: &Client,
        node: usize,
        request: &ApiRequest,
        state: &mut CallState,
    ) -> Attempt {
        let write = Write::find(&request.action);
        let is_built = request.action == BUILT_ACTION;
        let context = match self.context(client, node).await? {
            Ok(context) => context,
            // A node that has no genesis yet can still report its status.
            Err(Ok(unready)) if write.is_none() && !is_built => {
                let reply = client
                    .exchange(node, request, None, state.effect.as_mut())
                    .await?;

                // The token is missing only because this node isn't ready, so the call tries the others.
                let lacks_token = reply.as_ref().is_ok_and(|reply| reply.response.status == 401);
                return Ok(if lacks_token { Ok(unready) } else { reply });
            }
            Err(failed) => return Ok(failed),
        };
        let mut exchange = Exchange {
            signer: self,
            client,
            node,
            context,
        };
        match write {
            Some(write) => exchange.write(write, request, state).await,
            None if is_built => exchange.submit_built(request, state).await,
            None => exchange.send(request, state.effect.as_mut()).await,
        }
    }

    /// Issues a reader token that is valid for `lifetime_ms`.
    pub(crate) async fn token(&self, client: &Client, lifetime_ms: u64) -> Result<String, Error> {
        let request = ApiRequest::new("cluster.genesis", &json!({}));
        client.call(0, &request).await?.ok(&request.action)?;
        let known = self.known.lock();
        let ((cluster, _), (now, _)) = known
            .cluster
            .zip(known.time)
            .ok_or_else(|| Error::NoAnswer("no node reported the ledger's time".to_owned()))?;
        Ok(reader_token::issue(&self.key, cluster, now.plus(lifetime_ms)))
    }

    /// Checks the node's cluster and fetches the time, where these aren't known. The inner error is the
    /// attempt's result.
    async fn context(
        &self,
        client: &Client,
        node: usize,
    ) -> Result<Result<Context, Result<Reply, String>>, Error> {
        let address = client.address(node);
        {
            let known = self.known.lock();
            if let Some(((cluster, epoch_ms), (now, told))) = known.cluster.zip(known.time)
                && environment::instant() - told < STALE
                && known.checked.contains(address)
            {
                return Ok(Ok(Context {
                    cluster,
                    epoch_ms,
                    now,
                }));
            }
        }
        let request = ApiRequest::new("cluster.genesis", &json!({}));
        let response = match client.exchange(node, &request, None, None).await? {
            Ok(Reply { response, .. }) if response.is_ok() => response,
            failed => return Ok(Err(failed)),
        };
        let genesis = parsed(&response);
        let id = genesis["cluster"]
            .as_str()
            .and_then(|id| hex::decode(id).ok()?.try_into().ok());
        let (Some(theirs), Some(epoch_ms), Some(now)) =
            (id.map(Digest), genesis["epoch_ms"].as_u64(), response.now)
        else {
            return Ok(Err(Err(format!(
                "{address}: its response to cluster.genesis is not a node's"
            ))));
        };
        let (cluster, epoch_ms) = *self.known.lock().cluster.get_or_insert((theirs, epoch_ms));
        if theirs != cluster {
            return Err(Error::Impossible(format!(
                "{address} belongs to cluster {theirs}, not to {cluster}; check the node's address and which genesis.json is used"
            )));
        }
        let now = self.observe(now);
        self.known.lock().checked.insert(address.to_owned());
        Ok(Ok(Context {
            cluster,
            epoch_ms,
            now,
        }))
    }

    /// Records the time of a response, and returns it.
    fn observe(&self, now: u64) -> Timestamp {
        let now = Timestamp::ZERO.plus(now);
        self.known.lock().time = Some((now, environment::instant()));
        now
    }
}

impl Exchange<'_> {
    fn token(&self) -> String {
        let expires = (self.context.now.get() / TOKEN_STEP_MS + 2).saturating_mul(TOKEN_STEP_MS);
        reader_token::issue(
            &self.signer.key,
            self.context.cluster,
            Timestamp::ZERO.plus(expires),
        )
    }

    /// Sends a request with a token, and once more if the node's time calls for another token.
    async fn send(&mut self, request: &ApiRequest, mut effect: Option<&mut Effect>) -> Attempt {
        let token = self.token();
        let reply = self.send_with(request, &token, effect.as_deref_mut()).await?;
        if reply.as_ref().is_ok_and(|reply| reply.response.status == 401) && self.token() != token {
            return self.send_with(request, &self.token(), effect).await;
        }
        Ok(reply)
    }

    async fn send_with(&mut self, request: &ApiRequest, token: &str, effect: Option<&mut Effect>) -> Attempt {
        let reply = self
            .client
            .exchange(self.node, request, Some(token), effect)
            .await?;
        if let Ok(reply) = &reply
            && let Some(now) = reply.response.now
        {
            self.context.now = self.signer.observe(now);
        }
        Ok(reply)
    }

    async fn write(&mut self, write: Write, request: &ApiRequest, state: &mut CallState) -> Attempt {
        if !write.can_be_signed() {
            return Err(Error::Impossible(format!(
                "{} can't be signed, because the node chooses what it books; it is for development clusters, without a key",
                request.action
            )));
        }
        let key = match &request.key {
            Some(key) => key.clone(),
            None => hex::encode(random_nonce(state)?),
        };
        let Context { epoch_ms, now, .. } = self.context;
        let parse = |keep: &BTreeSet<SentId>| {
            let body = request.body.clone().unwrap_or_default();
            write
                .parse(request.content_type, body, &key, epoch_ms, keep)
                .map_err(|invalid| {
                    let (status, body) = invalid.response(now);
                    Reply::local(status, body, now)
                })
        };
        let mut keep = BTreeSet::new();
        let mut signable = parse(&keep);
        // If the ledger has an id in its unnormalized form, from an older release, normalizing it would
        // create a second asset.
        for sent @ (action, parameter, id) in signable.iter().flat_map(|signable| &signable.normalized) {
            match self
                .send(&ApiRequest::new(action, &json!({ *parameter: id })), None)
                .await?
            {
                // These responses don't say whether the id exists.
                Ok(found)
                    if found.response.now.is_none() || matches!(found.response.status, 408 | 429 | 500..) =>
                {
                    return Ok(Ok(found));
                }
                Ok(found) => keep.extend((parsed(&found.response)[*parameter] == *id).then(|| sent.clone())),
                silence => return Ok(silence),
            }
        }
        if !keep.is_empty() {
            signable = parse(&keep);
        }
        match signable {
            Err(invalid) => Ok(Ok(invalid)),
            Ok(signable) if write.seals_epochs() => self.seal_epochs(signable, state).await,
            Ok(Signable { actions, query, .. }) => {
                let (nonce, action) = &actions[0];
                self.submit(*nonce, action, query, state).await
            }
        }
    }

    async fn submit_built(&mut self, request: &ApiRequest, state: &mut CallState) -> Attempt {
        let action = Action::from_bytes(request.body.as_deref().unwrap_or_default());
        let action = action.map_err(|error| Error::Impossible(format!("not an action: {error}")))?;
        self.submit(random_nonce(state)?, &action, "", state).await
    }

    /// Seals the epochs in their order. Like the route, it stops at a held epoch, and leaves an error to the
    /// next request.
    async fn seal_epochs(&mut self, signable: Signable, state: &mut CallState) -> Attempt {
        let epoch_of = |(nonce, action): &(Nonce, Action)| Some((*nonce, action.epochs_to_seal().next()?));
        let epochs: Vec<(Nonce, Epoch)> = signable.actions.iter().filter_map(epoch_of).collect();
        let mut plan = SealPlan::new(&epochs);

        let mut results = Vec::new();
        while let Some((nonce, action)) = plan.next_action() {
            let is_range = matches!(action, Action::SealEpochs { .. });
            let answers = match self.submit(nonce, &action, signable.query, state).await? {
                Ok(reply) if reply.response.is_ok() => epoch_results(&action, parsed(&reply.response)),
                // A key beyond its budget may seal only single epochs, and a node may not know yet whether
                // all members can read a range.
                Ok(reply) if is_range && rules_out_range(&reply.response) => {
                    plan.refuse_ranges();
                    continue;
                }
                // A range may have taken effect. Only a retry of this call repeats its nonce, and the next
                // request wouldn't.
                failed if is_range || results.is_empty() => return Ok(failed),
                _ => break,
            };

            let goes_on = answers
                .last()
                .is_some_and(|(result, _)| result["held"] == json!([]));
            for (result, sealed) in answers {
                plan.advance(sealed);
                results.push(result);
            }
            if !goes_on {
                break;
            }
        }

        let body = Value::from(results).to_string().into();
        Ok(Ok(Reply::local(200, body, self.context.now)))
    }

    async fn submit(&mut self, nonce: Nonce, action: &Action, query: &str, state: &mut CallState) -> Attempt {
        let not_after = *state
            .not_after
            .get_or_insert(environment::now()?.plus(ENVELOPE_MS));
        let envelope = sign_envelope(
            &self.signer.key,
            self.context.cluster,
            nonce,
            not_after,
            action.clone(),
        );

        let path = format!("/api/envelope/submit{query}");
        let request = ApiRequest::bytes(&path, "application/octet-stream", envelope.to_bytes().into());
        let reply = self
            .send(&request, Some(state.effect.get_or_insert_default()))
            .await?;

        let refusal = reply
            .as_ref()
            .ok()
            .map(|reply| &reply.response)
            .filter(|response| !response.is_ok() && response.now.is_some())
            .map(parsed);
        match refusal
            .as_ref()
            .and_then(|refusal| refusal["error"]["code"].as_str())
        {
            Some(code @ ("expired" | "not_after_too_far")) if !state.may_have_taken_effect() => {
                Err(Error::Refused(format!(
                    "{code}: this machine's clock and the ledger's time differ by more than seven minutes; check both with `{}`",
                    Command::new("status")
                )))
            }
            _ => Ok(reply),
        }
    }
}

/// Each epoch's result in the form of `balancing.sealEpochs`, from the answer to an envelope that sealed one
/// or a range.
fn epoch_results(action: &Action, answer: Value) -> Vec<(Value, Sealed)> {
    if let Action::SealEpoch { epoch, .. } = action {
        let seals = answer["seals"].as_array().map_or(&[][..], Vec::as_slice);
        let sealed = Sealed {
            seals: seals.len(),
            has_corrections: seals.iter().any(|seal| seal["version"] != 0),
        };
        let result = json!({"epoch": epoch.get(), "index": answer["index"], "seals": seals.len(), "held": answer["held"]});
        return vec![(result, sealed)];
    }

    let Value::Array(results) = answer else {
        return Vec::new();
    };
    let with_count = |result: Value| {
        let seals = result["seals"].as_u64().and_then(|count| count.try_into().ok());
        let sealed = Sealed {
            seals: seals.unwrap_or(usize::MAX),
            // A range's answer has only counts.
            has_corrections: false,
        };
        (result, sealed)
    };
    results.into_iter().map(with_count).collect()
}

/// Whether a node has refused a range for a reason that a prompt retry wouldn't remove.
fn rules_out_range(response: &RawResponse) -> bool {
    let is_temporary = matches!(response.status, 408 | 429 | 500..);
    let code = &parsed(response)["error"]["code"];
    response.now.is_some() && (!is_temporary || code == "member_version_unknown" || code == "budget_busy")
}

/// A random nonce that is the same for all attempts of a call.
fn random_nonce(state: &mut CallState) -> Result<Nonce, Error> {
    if let Some(nonce) = state.nonce {
        return Ok(nonce);
    }
    Ok(*state.nonce.insert(environment::new_nonce()?))
}

fn parsed(response: &RawResponse) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use ledger::Refusal;

    use super::*;

    #[test]
    fn only_a_lasting_refusal_of_a_range_leads_to_single_epochs() {
        let (used, needed, budget) = (2, 2, 3);
        for (status, code, falls_back) in [
            (409, "member_too_old", true),
            (503, "member_version_unknown", true),
            (409, Refusal::OverBudget { used, needed, budget }.code(), true),
            (429, Refusal::AwaitingSeals { used, needed, budget }.code(), true),
            (429, "rate_limited", false),
            (503, "no_leader", false),
            (504, "unknown", false),
        ] {
            let body = json!({"error": {"code": code}}).to_string().into();
            let response = Reply::local(status, body, Timestamp::ZERO).response;
            assert_eq!(rules_out_range(&response), falls_back, "{code}");
        }
    }
}
