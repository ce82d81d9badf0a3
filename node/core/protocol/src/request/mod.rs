//! One type for each action of the API: `balancing.sealEpoch` is [`balancing::SealEpoch`].
//!
//! `new` takes the required parameters, and each optional one has a builder method. A batch wraps a list of
//! single requests. The same declaration yields the action's [`Spec`], with which nodes validate requests and
//! generate the OpenAPI document.

#[macro_use]
mod declare;

pub mod access;
pub mod asset;
pub mod audit;
pub mod balancing;
pub mod cluster;
pub mod common;
pub mod community;
pub mod contract;
pub mod demometer;
pub mod envelope;
pub mod market;
pub mod meritorder;
pub mod metering;
pub mod settlement;
#[cfg(test)]
mod tests;

use crate::spec::{Access, Call, Spec};

catalog! {
    access: Settings, PublicKey, SetLimits, Limits, Pending, Grant, Revoke, SetAdmins, ReplaceKey, SetSealPolicy,
        Withdraw, List;
    asset: Upsert, UpsertMany, Get, Find, Query;
    audit: Log, RequestApproval, SetRule, Approve;
    balancing: Balance, UnsealedBalance, SealedBalance, IsSealed, LatestBalances, Bill, Epochs, DueForCaps, Epoch, Course, Journal,
        Metered, Late, Statements, Assets, Proof, DecodeSeal, Seal, Correct, SealEpoch, SealEpochs, AddSettlement,
        AddSettlements, SetSettlement, SetSettlements, AddRoster, Peers, GetUpstream, Diagnosis;
    cluster: Status, Blocks, Genesis, Voters, Order, AdoptRules, Unlinked, Nodes, CertifiedEpochs, DialOuts;
    community: Layout, Record, List, Records, Runs, Completeness, Run, Invoice, Proofs;
    contract: Add, Propose, AddMany, Get, List, Confirm, Suspend, Activate, Cancel, Replace, History;
    demometer: Populate24h;
    envelope: Submit;
    market: Book, Clearings, Clearing, Fills, SetOrders, SetOrdersMany, Orders, Open, Close, Admit, Suspend, Get, List, Members;
    meritorder: Get, Set;
    metering: UpdateReading, Exchange, SetDirection, LastReading, Assets;
    settlement: Retrieve;
}

/// `GET /api/events`. It has no request type, because its response is an endless stream.
pub const EVENTS: Spec = Spec {
    about: "Server-sent events from now on, or from the id in the header Last-Event-ID.",
    params: &[
        param!(("assetId", ID, "only events of this asset or market")),
        param!(("epoch", EPOCH in Epoch, "only events of this epoch")),
        param!((
            "kinds",
            STRING,
            "a comma-separated list of: statement, seal, certificate, leader, alarm, epochs, cleared; the first five if not given"
        )),
    ],
    ..Spec::new("events", Access::Local)
};

/// The action with this name, which has the form `service.action`.
pub fn find(name: &str) -> Option<&'static Spec> {
    ALL.iter().find(|spec| spec.name == name)
}
