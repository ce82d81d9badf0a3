//! One type for each action of the API: `balancing.sealEpoch` is [`balancing::SealEpoch`].
//!
//! `new` takes the required parameters, and each optional one has a builder method. A batch wraps a list of single requests. The same
//! declaration yields the action's [`Spec`], with which nodes validate requests and generate the OpenAPI document.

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

use crate::spec::{Access, Call as _, Spec};

/// All actions under `/api/SERVICE/ACTION`.
pub static ALL: &[Spec] = &[
    access::Settings::SPEC,
    access::PublicKey::SPEC,
    access::SetLimits::SPEC,
    access::Limits::SPEC,
    access::Pending::SPEC,
    access::Grant::SPEC,
    access::Revoke::SPEC,
    access::SetAdmins::SPEC,
    access::ReplaceKey::SPEC,
    access::SetSealPolicy::SPEC,
    access::Withdraw::SPEC,
    access::List::SPEC,
    asset::Upsert::SPEC,
    asset::UpsertMany::SPEC,
    asset::Get::SPEC,
    asset::Find::SPEC,
    asset::Query::SPEC,
    audit::Log::SPEC,
    audit::RequestApproval::SPEC,
    audit::SetRule::SPEC,
    audit::Approve::SPEC,
    balancing::Balance::SPEC,
    balancing::UnsealedBalance::SPEC,
    balancing::SealedBalance::SPEC,
    balancing::IsSealed::SPEC,
    balancing::LatestBalances::SPEC,
    balancing::Bill::SPEC,
    balancing::Epochs::SPEC,
    balancing::Epoch::SPEC,
    balancing::Course::SPEC,
    balancing::Journal::SPEC,
    balancing::Late::SPEC,
    balancing::Statements::SPEC,
    balancing::Assets::SPEC,
    balancing::Proof::SPEC,
    balancing::DecodeSeal::SPEC,
    balancing::Seal::SPEC,
    balancing::Correct::SPEC,
    balancing::SealEpoch::SPEC,
    balancing::SealEpochs::SPEC,
    balancing::AddSettlement::SPEC,
    balancing::AddSettlements::SPEC,
    balancing::SetSettlement::SPEC,
    balancing::SetSettlements::SPEC,
    balancing::AddRoster::SPEC,
    balancing::Peers::SPEC,
    balancing::GetUpstream::SPEC,
    cluster::Status::SPEC,
    cluster::Blocks::SPEC,
    cluster::Genesis::SPEC,
    cluster::Voters::SPEC,
    cluster::Order::SPEC,
    cluster::AdoptRules::SPEC,
    cluster::Unlinked::SPEC,
    cluster::Nodes::SPEC,
    cluster::CertifiedEpochs::SPEC,
    community::Layout::SPEC,
    community::Record::SPEC,
    community::List::SPEC,
    community::Records::SPEC,
    community::Runs::SPEC,
    community::Completeness::SPEC,
    community::Run::SPEC,
    community::Invoice::SPEC,
    community::Proofs::SPEC,
    contract::Add::SPEC,
    contract::Propose::SPEC,
    contract::AddMany::SPEC,
    contract::Get::SPEC,
    contract::List::SPEC,
    contract::Confirm::SPEC,
    contract::Suspend::SPEC,
    contract::Activate::SPEC,
    contract::Cancel::SPEC,
    demometer::Populate24h::SPEC,
    envelope::Submit::SPEC,
    market::Book::SPEC,
    market::Clearings::SPEC,
    market::Clearing::SPEC,
    market::Fills::SPEC,
    market::SetOrders::SPEC,
    market::SetOrdersMany::SPEC,
    market::Orders::SPEC,
    market::Open::SPEC,
    market::Close::SPEC,
    market::Admit::SPEC,
    market::Get::SPEC,
    market::List::SPEC,
    market::Members::SPEC,
    meritorder::Get::SPEC,
    meritorder::Set::SPEC,
    metering::UpdateReading::SPEC,
    metering::Exchange::SPEC,
    metering::SetDirection::SPEC,
    metering::LastReading::SPEC,
    metering::Assets::SPEC,
    settlement::Retrieve::SPEC,
];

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
