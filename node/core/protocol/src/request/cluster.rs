//! The `cluster` service: the nodes' status, the chain of blocks and admin commands.

use super::common::{BEFORE, LIMIT_DEFAULT_100, OFFSET};
use crate::response::books::{audit, write};
use crate::response::node::{cluster, keys, status};

request! {
    /// This node's status. `state` is the ledger's running digest at `applied`; `missing` lists why the node
    /// is not ready. Without a `majority` there is no leader, and only reads with `consistency=local` are
    /// served. `rules` has the version in force, the newest that this node supports, and the voters that
    /// haven't announced support for it. `key` is this node's signing key; `members` has the registered keys
    /// and addresses, and why this node can't reach a member; `changing` is true until a membership change is
    /// committed. In `time`, `lag_ms` is how far the ledger's time is behind the time that a majority's
    /// clocks have reached, and `skew_ms` how far this node's clock is ahead of that.
    Status = "cluster.status" [Local] -> status::Status;
}

request! {
    /// The chain of seal blocks, from a log index on.
    Blocks = "cluster.blocks" [Read] -> Vec<audit::Block>;
    optional {
        from: u64 = ("from", COUNT, "the first log index; default 0"),
        limit: usize = LIMIT_DEFAULT_100,
        newest: bool = ("newest", FLAG, "return the last blocks instead of the first; `offset` then skips the newest"),
        offset: usize = OFFSET,
    }
}

request! {
    /// The first entry of the log, as genesis.json has it. Trust it only if the cluster id is one you know.
    Genesis = "cluster.genesis" [Local] -> cluster::Genesis;
}

request! {
    /// The public keys of the voters as a JWK set, for verifying certificates. A verifier must get it from a
    /// trusted source.
    Voters = "cluster.voters" [Read] -> keys::Keys;
    optional {
        block: u64 = ("block", COUNT, "the log index of a block, to get its voters; the current voters by default"),
    }
}

request! {
    /// An admin's order to this node: a compact JWS with a command. `transfer` hands leadership over,
    /// `snapshot` takes a snapshot and drops the log it covers. `repair` fetches a damaged archive file
    /// again, and may also be signed with the node's own key. An order is valid once, for at most a minute.
    Order = "cluster.order" [Local] -> cluster::Obeyed;
    required {
        order: String = ("order", STRING, "the JWS, typ gridseal-order+jws"),
    }
}

request! {
    /// Switches the cluster to newer rules, for every epoch without a seal. This can't be undone. All voters
    /// must support them. Admins only, except in a development cluster; `gridseal rules adopt` signs for an
    /// admin.
    AdoptRules = "cluster.adoptRules" [Write] -> write::Rules;
    required {
        rules: u32 = ("rules", COUNT, "the rules version: 2 to 6"),
    }
}

request! {
    /// The sets of voters, present and past, that a verifier can't link to the genesis.
    /// `gridseal member endorse` signs them.
    Unlinked = "cluster.unlinked" [Read] -> cluster::Unlinked;
}

request! {
    /// All voters and the other nodes of this node's cluster file, each with its own `cluster.status` or an
    /// `error`. `agreed` lists the nodes that have the same seals up to the newest block that all have, and
    /// those that `differ`; `agreement` is the same as a sentence. A voter that the cluster file lacks isn't
    /// compared.
    Nodes = "cluster.nodes" [Local] -> cluster::Nodes;
}

request! {
    /// For each node that `cluster.nodes` lists, the newest epoch whose seals that node knows to be
    /// certified. `epoch` is null if there is none, or if the node couldn't be asked; `error` then says why.
    CertifiedEpochs = "cluster.certifiedEpochs" [Local] -> Vec<cluster::CertifiedEpoch>;
    optional {
        before: u64 = BEFORE,
        own: bool = ("own", FLAG, "only this node"),
    }
}

request! {
    /// The members that only dial out: those whose cards say so, and those that connect to this node although
    /// it can't connect to them. A client may be unable to reach them, so this node asks each for its
    /// `cluster.status`.
    DialOuts = "cluster.dialOuts" [Local] -> Vec<cluster::DialOut>;
}
