//! The error codes that are not specific to one action.

/// Status, code and meaning, for the OpenAPI document.
pub(crate) const ERROR_CODES: &[(u16, &str, &str)] = &[
    (
        400,
        "malformed_json",
        "the body is invalid JSON, is nested too deep or repeats a field; the message has line and column",
    ),
    (400, "malformed_query", "the query or form is malformed"),
    (400, "malformed_gzip", "the body can't be decompressed"),
    (400, "malformed_frame", "invalid frame; the stream is closed"),
    (
        401,
        "token_missing",
        "reads need a reader token, except in a development cluster",
    ),
    (
        401,
        "not_owner",
        "a development cluster serves others than its owner only with a reader token",
    ),
    (
        401,
        "token_invalid",
        "the token is malformed, altered, for another cluster or valid for too long",
    ),
    (401, "token_expired", "the token has expired"),
    (403, "reader_unknown", "the cluster doesn't know the token's key"),
    (403, "reader_revoked", "the token's key was revoked"),
    (
        403,
        "missing_role",
        "the key lacks a role; the message says which, and who can grant it",
    ),
    (403, "route_closed", "only a development cluster serves this path"),
    (
        403,
        "unsigned_refused",
        "unsigned requests are disabled, because the cluster accepts only signed envelopes or the node has no gateway.key; sign with a key (`--key FILE`), or send an envelope to envelope.submit",
    ),
    (
        403,
        "foreign_page",
        "a web page of another origin may not write here; send the request from outside a browser",
    ),
    (403, "prefetch", "a browser prefetch may not write"),
    (
        403,
        "unbreakable",
        "fault injection or live trading is not available; the message says why",
    ),
    (403, "bad_signature", "the envelope's signature is invalid"),
    (
        403,
        "unknown_signer",
        "the envelope's signer is unknown; an admin gives it a role with access.grant",
    ),
    (
        403,
        "needs_both_sides",
        "one side can't make or confirm this contract alone; use contract.propose, and contract.confirm with `terms`",
    ),
    (403, "signer_revoked", "the envelope's key was revoked"),
    (
        409,
        "epoch_not_ended",
        "an operator may seal only epochs that have ended",
    ),
    (
        409,
        "not_due",
        "a node may seal only epochs that are due under the sealing policy",
    ),
    (
        409,
        "too_many_pending",
        "the signer has too many pending actions; withdraw some with access.withdraw",
    ),
    (
        409,
        "beyond_horizon",
        "the epoch is further ahead than the key may book (see access.limits), or than the market takes orders",
    ),
    (
        409,
        "over_budget",
        "the action doesn't fit into the key's memory budget; seal its epochs, or raise it with access.setLimits",
    ),
    (
        429,
        "budget_busy",
        "a budget of the key is used up for now; the request had no effect; see Retry-After",
    ),
    (
        409,
        "foreign_id",
        "a new contract's id has another operator's prefix",
    ),
    (403, "not_admin", "only an admin may do this"),
    (403, "not_auditor", "the signer is not an auditor of the asset"),
    (
        404,
        "unknown_action",
        "there is no such action; `hint` may name the one that was meant",
    ),
    (404, "unknown_asset", "there is no such asset"),
    (404, "unknown_contract", "there is no such contract"),
    (405, "method_not_allowed", "wrong method; see the Allow header"),
    (408, "body_lost", "the body didn't arrive within 30 seconds"),
    (
        409,
        "out_of_range",
        "a value exceeds the ledger's limits; for settlements `field` names it, with its zero-based row in a batch",
    ),
    (
        409,
        "nonce_reused",
        "the Idempotency-Key or nonce was used for another action within 15 minutes",
    ),
    (
        409,
        "expired",
        "the envelope's not_after passed before it reached the log",
    ),
    (
        409,
        "member_too_old",
        "the members in `nodes` run a build that can't read this action; upgrade them",
    ),
    (
        413,
        "body_too_large",
        "the body is larger than the node accepts; `limit` is in bytes",
    ),
    (
        413,
        "batch_too_large",
        "the batch has more items than the node accepts",
    ),
    (
        413,
        "action_too_large",
        "the action is larger than a log entry may be",
    ),
    (
        413,
        "too_many_archived",
        "the settlements touch more archived epochs (`needed`) than can be loaded at once (`limit`); split the request",
    ),
    (
        415,
        "unsupported_media_type",
        "the action doesn't accept this Content-Type",
    ),
    (
        415,
        "unsupported_content_encoding",
        "the Content-Encoding (`got`) is not gzip",
    ),
    (
        422,
        "missing_parameter",
        "`field` is required; `expected` says what it should be",
    ),
    (
        422,
        "invalid_parameter",
        "`field` is not what was `expected`; `got` shows it",
    ),
    (422, "out_of_range", "the number in `field` is out of range"),
    (
        422,
        "unknown_parameter",
        "the action has no parameter `field`; `known` lists those it has",
    ),
    (
        426,
        "upgrade_required",
        "a stream needs the headers Connection: Upgrade and Upgrade: gridseal-stream/1",
    ),
    (
        429,
        "busy",
        "too many requests are in progress; the request had no effect; see Retry-After",
    ),
    (
        429,
        "archive_busy",
        "the request touches archived epochs that can't be loaded now, because other requests are loading epochs or memory is \
         full of late values; the request had no effect; retry when they finish or the late values are corrected; see Retry-After",
    ),
    (
        429,
        "rate_limited",
        "the signer has exceeded its rate; the request had no effect; see Retry-After",
    ),
    (
        500,
        "internal_error",
        "the node can't serialize its response; a write may have taken effect",
    ),
    (
        503,
        "no_leader",
        "no leader is known, or this node was removed or its disk hangs; the request had no effect; see Retry-After",
    ),
    (
        503,
        "alarm",
        "this node's own calculation differs from its ledger's; use another node",
    ),
    (
        503,
        "archive_damaged",
        "a file of this node's archive is corrupt or missing and not yet repaired from another node; use another node or retry; see Retry-After. If the error has `file`, no other node could supply that file, and it may have to be restored from a backup",
    ),
    (
        503,
        "member_version_unknown",
        "the members in `nodes` don't respond and may be unable to read this action; the request had no effect; see Retry-After",
    ),
    (503, "stopping", "the node is stopping; the request had no effect"),
    (
        504,
        "outcome_unknown",
        "the request may still take effect; retry with the same Idempotency-Key to find out",
    ),
    (
        507,
        "low_resources",
        "the nodes are low on disk space or memory, and take no new values, assets or contracts; the request had no effect",
    ),
];
