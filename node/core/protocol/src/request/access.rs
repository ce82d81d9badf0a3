//! The `access` service: keys, roles, limits and pending actions.

use super::common::OFFSET;
use crate::response::books::write;
use crate::response::node::{access, keys, pending};

shared! {
    KEY = ("key", KEY, "the public key that holds the role");
    ROLE = ("role", ROLE, "the role");
    SCOPE = ("scope", ID, "the assets that it applies to");
}

request! {
    /// Settings under EAF's names, as strings.
    Settings = "access.settings" [Local] -> access::Settings;
}

request! {
    /// The key with which this node signs tokens, and the options for verifying them.
    PublicKey = "access.publicKey" [Local] -> keys::NodeKey;
}

request! {
    /// Changes the limits of one key with roles, or the defaults for all. Omitted limits stay as they are.
    /// Admins only.
    SetLimits = "access.setLimits" [Write] -> write::Written;
    optional {
        key: String = ("key", KEY, "the key; omit it to change the defaults"),
        reset: bool = ("reset", FLAG, "first drop what was set earlier"),
        horizon_epochs: u64 = ("horizon_epochs", COUNT in Epochs, "how many epochs ahead a key may book"),
        memory_bytes: u64 = ("memory_bytes", COUNT in Bytes, "the budget for assets, terms and unsealed epochs"),
        outcome_bytes: u64 = ("outcome_bytes", COUNT in Bytes, "the budget for outcomes kept for retries"),
        requests_per_second: u64 = ("requests_per_second", COUNT in RequestsPerSecond, "the sustained rate of writes"),
        bytes_per_second: u64 = ("bytes_per_second", COUNT in BytesPerSecond, "the sustained rate of their bytes"),
    }
}

request! {
    /// The default limits, and the limits and usage of each key with roles. Admins and readers of `*` see all
    /// keys, others their own.
    Limits = "access.limits" [Read] -> access::KeyLimits;
    optional {
        key: String = ("key", KEY, "only this key"),
        limit: usize = ("limit", LIMIT, "maximum number of keys; default 100, at most 1000"),
        offset: usize = OFFSET,
    }
}

request! {
    /// What waits for a key: `actions` that lack its signature, `proposals` offered to its assets, and ended
    /// epochs whose seals lack its audit `approvals`. `limit` and `offset` apply to each of the three lists.
    Pending = "access.pending" [Read] -> pending::Waiting;
    optional {
        key: String = ("key", KEY,
            "whose signature is awaited; by default the token's key, or anybody's where reads need no token"),
        signed: bool = ("signed", FLAG, "list instead what the key has signed or proposed, and others have not"),
        digest: String = ("digest", DIGEST, "only the action with this digest, whomever it waits for, with all its bytes"),
        limit: usize = ("limit", LIMIT, "maximum number of items in each list; default 100, at most 1000"),
        offset: usize = OFFSET,
    }
}

request! {
    /// Gives a key a role on an asset, on a prefix (`coop/`, `meter-*`) or on every asset (`*`). The admins
    /// grant every role; an operator grants `member` and `reader` on its own assets.
    Grant = "access.grant" [Write] -> write::Written;
    required {
        key: String = KEY,
        role: String = ROLE,
        scope: String = SCOPE,
    }
}

request! {
    /// Takes back exactly this grant. Who may grant it may revoke it.
    Revoke = "access.revoke" [Write] -> write::Written;
    required {
        key: String = KEY,
        role: String = ROLE,
        scope: String = SCOPE,
    }
}

request! {
    /// Replaces the set of admins. Admins only.
    SetAdmins = "access.setAdmins" [Write] -> write::Written;
    required {
        admins: Vec<String> = ("admins", ADMINS, "the public keys of all admins"),
    }
}

request! {
    /// Revokes a key for good. Its grants and its place as an admin or gateway go to the new key, if one is
    /// given. Admins only.
    ReplaceKey = "access.replaceKey" [Write] -> write::Written;
    required {
        old: String = ("old", KEY, "the public key to revoke"),
    }
    optional {
        successor: String = ("new", KEY, "the public key that takes its place"),
    }
}

request! {
    /// Replaces the sealing policy. Admins only.
    SetSealPolicy = "access.setSealPolicy" [Write] -> write::Written;
    required {
        auto: bool = ("auto", FLAG, "whether the nodes seal due epochs"),
        grace_epochs: u64 = ("grace_epochs", COUNT in Epochs, "an epoch is due this many epochs after its end"),
        correction_epochs: u64 = ("correction_epochs", COUNT in Epochs,
            "values older than this many epochs need the consent of the meter's counterparties"),
    }
}

request! {
    /// Takes the signer's signature off a pending action.
    Withdraw = "access.withdraw" [Write] -> write::Written;
    required {
        digest: String = ("digest", DIGEST, "the pending action"),
    }
}

request! {
    /// The admins, gateways, grants and sealing policy in force. Keys are in base64url.
    List = "access.list" [Read] -> access::Rights;
    optional {
        key: String = ("key", KEY, "only this key's grants"),
        limit: usize = ("limit", LIMIT, "maximum number of grants; default 1000, at most 10000"),
        offset: usize = OFFSET,
    }
}
