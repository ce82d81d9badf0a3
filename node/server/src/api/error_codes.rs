//! The codes that any action may answer.

/// Codes that any action may answer, with their status and meaning, for the document.
pub(crate) const ERROR_CODES: &[(u16, &str, &str)] = &[
    (
        400,
        "malformed_json",
        "the body is no JSON, is nested too deep or names a field twice; the message has line and column",
    ),
    (400, "malformed_query", "the query or form can't be read"),
    (
        400,
        "malformed_gzip",
        "the body says that it is packed with gzip and can't be unpacked",
    ),
    (
        400,
        "malformed_frame",
        "what came on a stream is no frame; the stream ends",
    ),
    (
        403,
        "unsigned_refused",
        "the node signs for nobody, as the cluster takes signed envelopes only or the node has no gateway.key: use envelope.submit",
    ),
    (
        403,
        "foreign_page",
        "a web page of another origin may not write here; ask from outside a browser, or from a server",
    ),
    (
        403,
        "prefetch",
        "a browser fetches this because its user may open it; that doesn't write",
    ),
    (
        403,
        "unbreakable",
        "this can't be broken on purpose; the message says why",
    ),
    (
        403,
        "bad_signature",
        "the signature under an envelope does not fit",
    ),
    (403, "unknown_signer", "nobody knows the signer of an envelope"),
    (403, "not_admin", "only an admin may do this"),
    (403, "not_auditor", "the signer is no auditor of the asset"),
    (
        404,
        "unknown_action",
        "there is no such action; `hint` may name the one that was meant",
    ),
    (404, "unknown_asset", "there is no such asset"),
    (404, "unknown_contract", "there is no such contract"),
    (
        405,
        "method_not_allowed",
        "not with this method; see the Allow header",
    ),
    (408, "body_lost", "the body didn't arrive within 30 seconds"),
    (
        409,
        "out_of_range",
        "a figure is beyond what the ledger takes; of settlements `field` names it, with its row in a batch, from 0",
    ),
    (
        409,
        "nonce_reused",
        "the Idempotency-Key or nonce was used for another action within 15 minutes",
    ),
    (
        409,
        "expired",
        "the envelope, or the wait for the log, took longer than its not_after allows",
    ),
    (
        413,
        "body_too_large",
        "the body is larger than the node takes; `limit` is in bytes",
    ),
    (
        413,
        "batch_too_large",
        "the batch has more settlements than the node takes",
    ),
    (
        413,
        "action_too_large",
        "the action is larger than a log entry may be",
    ),
    (
        413,
        "too_many_archived",
        "the settlements are of more archived epochs, `needed`, than may come back into memory at once, `limit`; send them in \
         parts",
    ),
    (
        415,
        "unsupported_media_type",
        "the body is of a kind that the action doesn't take",
    ),
    (
        415,
        "unsupported_content_encoding",
        "the body is packed with something else than gzip, which `got` names",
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
    (422, "out_of_range", "the number in `field` is beyond its bounds"),
    (
        422,
        "unknown_parameter",
        "the action has no parameter `field`; `known` lists those it has",
    ),
    (
        426,
        "upgrade_required",
        "a stream is asked for with Connection: Upgrade and Upgrade: gridseal-stream/1",
    ),
    (
        429,
        "busy",
        "too much is under way; the request had no effect; see Retry-After",
    ),
    (
        429,
        "archive_busy",
        "the request is about archived epochs, and there is no room to bring them back: others do so at this moment, or memory is \
         full of late values; the request had no effect; once others are through, or what is late is corrected, there is room; see \
         Retry-After",
    ),
    (
        503,
        "no_leader",
        "no leader is known, or this node was removed; the request had no effect; see Retry-After",
    ),
    (
        503,
        "alarm",
        "this node's own calculation differs from its ledger's; ask another node",
    ),
    (
        503,
        "archive_damaged",
        "a file of this node's archive is damaged or gone, and no other node gave it yet; ask another node, or again: see Retry-After",
    ),
    (503, "stopping", "the node shuts down; the request had no effect"),
    (
        504,
        "outcome_unknown",
        "it may still take effect: retry with the same Idempotency-Key to learn",
    ),
];
