//! The public Rust items of all releases. `../paths.py` adds to this list; a line that no longer compiles is a break.

use {super::any, allocation::Components, allocation::Contract, allocation::Delivered, allocation::Delivery, allocation::Direction, allocation::Flow,
    allocation::IncrementalAllocation, allocation::InputError, allocation::Reason, allocation::Rules, allocation::Values, allocation::auction::Auction,
    allocation::auction::Clearing, allocation::auction::Order, allocation::auction::Pricing, allocation::auction::Side, allocation::flows::AssetFlows,
    allocation::flows::EnergyCo2, allocation::flows::Residual, billing::Amounts, billing::Billed, billing::Calendar, billing::Correction, billing::Day,
    billing::Details, billing::Difference, billing::Energy, billing::Gap, billing::Head, billing::Invoice, billing::Invoicing, billing::Item, billing::Line,
    billing::Meter, billing::Month, billing::MonthRun, billing::Quantities, billing::Rate, billing::RunResult, billing::Schedule, billing::Series,
    billing::SeriesSet, billing::Span, billing::Stored, billing::Trade, billing::Vat, billing::When, billing::layout::Ids, billing::layout::Observed,
    billing::layout::Plan, billing::layout::PriceChange, billing::layout::Reader, checkers::clients::rights::LogGrowth, checkers::clients::waiters::Waiters,
    checkers::consensus::isolation::IncompatibleNodes, checkers::consensus::isolation::Isolation, checkers::consensus::progress::Ceiling,
    checkers::consensus::progress::Leading, checkers::consensus::progress::Pace, checkers::consensus::progress::Stability, checkers::consensus::raft::Finding,
    checkers::consensus::raft::Raft, checkers::consensus::recovery::View, checkers::consensus::replay::Membership, checkers::consensus::states::States,
    checkers::evidence::Evidence, checkers::evidence::Unchecked, checkers::history::Credential, checkers::history::Moment, checkers::history::PrivateRead,
    checkers::history::ProgramWrite, checkers::history::RefusedRead, checkers::history::Repeat, checkers::history::Reported, checkers::history::SealSeen,
    checkers::history::Shown, checkers::history::Wait, checkers::history::market::MarketRead, checkers::history::market::OrderRequest,
    checkers::history::services::Audit, checkers::history::services::EventBatch, checkers::history::services::Forwarded,
    checkers::history::services::IssuedBill, checkers::history::services::Services, checkers::history::write_response::WriteResponse,
    checkers::monitor::Conclusion, checkers::monitor::Monitor, checkers::oracle::answer::Answer, checkers::oracle::book::Answered,
    checkers::oracle::comparison::FirstAnswer, checkers::oracle::entry::Key, checkers::oracle::grant::AccessChange,
    checkers::oracle::market::results::SealedEpoch, checkers::oracle::model::Oracle, checkers::oracle::model::Refused, checkers::oracle::orders::Filled,
    checkers::oracle::orders::MarketAction, checkers::oracle::parties::Parties, checkers::oracle::proof::Proven, checkers::services::Findings,
    checkers::signatures::attestation::Attestations, checkers::signatures::chains::Chains, checkers::storage::failstop::Damaged,
    checkers::storage::failstop::FailStop, checkers::storage::retention::Retention, checkers::wal::Changes, checkers::wal::Directory, checkers::wal::DiskView,
    checkers::wal::LogId, checkers::wal::SnapshotFile, checkers::wal::Tail, checkers::wal::Vote, ed25519_dalek::SigningKey, futures::future::BoxFuture,
    gridseal::archive::ArchiveStatus, gridseal::audit::kept_log::Contents, gridseal::audit::kept_log::Part, gridseal::audit::record::Record,
    gridseal::audit::replay::AuditError, gridseal::audit::replay::Replay, gridseal::audit::replay::Report, gridseal::backend::Backend,
    gridseal::backend::ChangeRefusal, gridseal::backend::Health, gridseal::backend::NodeStatus, gridseal::backend::Receipt, gridseal::backend::Registry,
    gridseal::backend::RequestError, gridseal::base::config::Actors, gridseal::base::config::Archiving, gridseal::base::config::Cluster,
    gridseal::base::config::ConfigError, gridseal::base::config::HttpsFiles, gridseal::base::config::Limits, gridseal::base::config::Log,
    gridseal::base::config::Member, gridseal::base::config::PeerTlsMode, gridseal::base::config::Sealing, gridseal::base::config::Timing,
    gridseal::base::config::Tls, gridseal::base::seams::Clock, gridseal::base::seams::Entropy, gridseal::base::seams::Seams, gridseal::base::seams::SystemClock,
    gridseal::base::seams::SystemEntropy, gridseal::byzantine::ByzantineConfig, gridseal::byzantine::Misbehaviour, gridseal::cluster::recovery::RecoveryError,
    gridseal::cluster::recovery::Source, gridseal::cluster::restored::State, gridseal::fault_injection::ActiveFaults, gridseal::fault_injection::CutNetwork,
    gridseal::fault_injection::Delays, gridseal::fault_injection::FaultCommand, gridseal::fault_injection::FaultKind, gridseal::fault_injection::FaultState,
    gridseal::fault_injection::LiveCommand, gridseal::fault_injection::LiveState, gridseal::fault_injection::LiveStatus,
    gridseal::fault_injection::ParentChannel, gridseal::fault_injection::ParentMessage, gridseal::fault_injection::ParentRequest,
    gridseal::fault_injection::SlowDisk, gridseal::gateway::Gateway, gridseal::keys::https::HttpsIdentity, gridseal::keys::identity::Fill,
    gridseal::keys::identity::Identity, gridseal::keys::identity::IdentityError, gridseal::keys::identity::card::Card, gridseal::keys::identity::card::Founders,
    gridseal::metrics::Metrics, gridseal::runtime::admin_command::AdminCommand, gridseal::runtime::admin_command::AdminError,
    gridseal::runtime::admin_command::AdminOutcome, gridseal::runtime::admin_command::AdminTask, gridseal::runtime::alarm::Alarm,
    gridseal::runtime::alarm::Alarms, gridseal::runtime::events::Events, gridseal::runtime::events::NodeEvent, gridseal::runtime::events::Subscription,
    gridseal::runtime::events::SubscriptionItem, gridseal::runtime::host::HostStatus, gridseal::runtime::host::Resource,
    gridseal::runtime::status::BlockSummary, gridseal::runtime::status::LedgerStatus, gridseal::start::Encryption, gridseal::start::Home, gridseal::start::Node,
    gridseal::start::NodeConfig, gridseal::start::StartError, gridseal_client::ApiRequest, gridseal_client::ApiResponse, gridseal_client::Client,
    gridseal_client::RawResponse, gridseal_client::key_file::KeyFileError, gridseal_client::reader_token::TokenError, gridseal_client::stream::StreamClient,
    gridseal_table::Concatenation, gridseal_table::Table, gridseal_table::Text, gridseal_table::Writer, hyper::body::Bytes, ledger::Action, ledger::Applied,
    ledger::AssetId, ledger::AssetUpsert, ledger::AttestationResult, ledger::Body, ledger::ClusterId, ledger::ContractId, ledger::Digest, ledger::Disclosure,
    ledger::DryRun, ledger::Entry, ledger::Envelope, ledger::EnvelopeRef, ledger::EnvelopeResult, ledger::Epoch, ledger::Event, ledger::Genesis,
    ledger::GramsCo2, ledger::Grant, ledger::Label, ledger::Ledger, ledger::Limit, ledger::MicroCurrency, ledger::NewContract, ledger::NodeId, ledger::Nonce,
    ledger::Outcome, ledger::Outstanding, ledger::PublicKey, ledger::Refusal, ledger::Revision, ledger::Role, ledger::RosterBatch, ledger::RosterId,
    ledger::Scope, ledger::SealPolicy, ledger::Settlement, ledger::Signature, ledger::Statement, ledger::StatementId, ledger::Timestamp, ledger::Usage,
    ledger::Wh, ledger::base::canonical::Canonical, ledger::base::canonical::DecodeError, ledger::base::canonical::Decoder, ledger::base::canonical::Encoder,
    ledger::base::chunks::Chunks, ledger::base::epoch_map::EpochMap, ledger::base::multimap::List, ledger::base::multimap::MultiMap,
    ledger::base::radix_map::RadixMap, ledger::base::small_list::SmallList, ledger::base::small_list::Spilled, ledger::base::units::DecimalError,
    ledger::base::units::OutOfRange, ledger::checkpoint::Anchor, ledger::checkpoint::Certificate, ledger::checkpoint::CertificateError,
    ledger::checkpoint::Checkpoint, ledger::checkpoint::Context, ledger::checkpoint::DigestCache, ledger::crypto::leaf_cache::LeafHashCache,
    ledger::crypto::merkle::Frontier, ledger::invariant::InvariantChecker, ledger::invariant::Violation, ledger::log::block::Attestation,
    ledger::log::block::Block, ledger::log::block::Header, ledger::log::event::JournalImage, ledger::log::event::Sealed, ledger::log::generation::Cosignatures,
    ledger::log::generation::GenerationProof, ledger::log::generation::Lineage, ledger::log::generation::Link, ledger::log::generation::Recovery,
    ledger::log::outcome::Autoseal, ledger::log::outcome::Held, ledger::log::outcome::Missing, ledger::log::voters::Members, ledger::log::voters::Voter,
    ledger::log::voters::Voters, ledger::market::BookState, ledger::market::Cleared, ledger::market::ClearingRecord, ledger::market::ClearingSummary,
    ledger::market::ClosedBook, ledger::market::FillProof, ledger::market::MarketKind, ledger::market::MarketRefusal, ledger::market::MarketTerms,
    ledger::market::OrderList, ledger::market::Placed, ledger::market::Position, ledger::market::PriceRule, ledger::model::allowance::Allowance,
    ledger::model::allowance::Sums, ledger::model::asset::Asset, ledger::model::audit::AuditRule, ledger::model::balance::Balance,
    ledger::model::balancing_rule::Rule, ledger::model::by_epoch::ByEpoch, ledger::model::contract::Change, ledger::model::contract::Status,
    ledger::model::contract::Terms, ledger::model::contract::ppa::Ppa, ledger::model::contract::ppa::Replacement, ledger::model::estimate::Estimates,
    ledger::model::merit_order::PartnerView, ledger::model::merit_order::Take, ledger::model::reading::MeterDirection, ledger::model::reading::Reading,
    ledger::model::record::Content, ledger::model::record::Document, ledger::model::record::Run, ledger::model::record::RunHeader,
    ledger::model::record::Signatures, ledger::model::roster::BatchChecksum, ledger::model::roster::Rows, ledger::model::seal::Closed,
    ledger::model::seal::Opening, ledger::model::seal::Partners, ledger::model::seal::Seal, ledger::model::seal::SealRef, ledger::model::seal::Served,
    ledger::model::seal::Turn, ledger::model::statement::Kind, ledger::model::statement::KindName, ledger::model::statement::MeterSide,
    ledger::model::statement::Metered, ledger::query::certificate::ClearingProof, ledger::query::certificate::JwsSignature, ledger::query::certificate::Proof,
    ledger::query::certificate::Verdict, ledger::query::certificate::VerifyError, ledger::query::consistency::Conflict, ledger::query::consistency::History,
    ledger::query::consistency::Subject, ledger::query::export::Export, ledger::query::listing::Listing, ledger::query::overview::EpochFigures,
    ledger::query::overview::EpochState, ledger::query::overview::Flows, ledger::query::overview::Party, ledger::query::read::BalanceView,
    ledger::query::read::EafFigures, ledger::query::read::JournalView, ledger::query::trust::LinkError, ledger::query::trust::Links,
    ledger::query::trust::Trust, ledger::state::access::Access, ledger::state::access::Agreement, ledger::state::access::Pending,
    ledger::state::archive::ArchiveFile, ledger::state::archive::ArchiveTask, ledger::state::archive::ArchivedEpoch, ledger::state::archive::EvictionPolicy,
    ledger::state::archive::Extent, ledger::state::archive::GroupPart, ledger::state::archive::MemoryUsage, ledger::state::archive::Row,
    ledger::state::archive::SealRow, ledger::state::archive::Slice, ledger::state::journal::SealRecord, ledger::state::ledger::PreparationStep,
    ledger::state::markets::Market, ledger::state::records::Recorded, ledger::state::records::Records, ledger::state::snapshot::Bounds,
    ledger::state::snapshot::Captured, ledger::state::snapshot::SnapshotError, market::battery::Battery, market::battery::CommunityPlan,
    market::battery::PooledPrices, market::battery::Prices, market::battery::Trip, market::fairness::Analysis, market::fairness::Coalition,
    market::fairness::Game, meters::Assumption, meters::Column, meters::Coverage, meters::DailyProfile, meters::DateOrder, meters::DecimalMark,
    meters::IntervalLabel, meters::Layout, meters::Options, meters::Problem, meters::RegisterKind, meters::Skipped, meters::Summary, meters::Unit,
    meters::Value, meters::overlap::Amount, meters::overlap::Channel, meters::overlap::Channels, meters::overlap::Comparison, meters::overlap::Fate,
    parking_lot::RwLock, proofs::bill::Bill, proofs::bill::Format, proofs::bill::Invalid, proofs::bill::Period, proofs::bill::PeriodError, proofs::bill::Since,
    proofs::bill::TooLarge, proofs::bill::invoice::Letterhead, proofs::jwt::Claims, proofs::jwt::Token, protocol::Call, protocol::ErrorBody,
    protocol::ErrorDetail, protocol::request::access::ReplaceKey, protocol::request::access::Revoke, protocol::request::access::SetAdmins,
    protocol::request::access::SetLimits, protocol::request::access::SetSealPolicy, protocol::request::access::Settings, protocol::request::access::Withdraw,
    protocol::request::asset::Find, protocol::request::asset::Get, protocol::request::asset::Query, protocol::request::asset::Upsert,
    protocol::request::asset::UpsertMany, protocol::request::audit::Approve, protocol::request::audit::RequestApproval, protocol::request::audit::SetRule,
    protocol::request::balancing::AddRoster, protocol::request::balancing::AddSettlement, protocol::request::balancing::AddSettlements,
    protocol::request::balancing::Assets, protocol::request::balancing::Correct, protocol::request::balancing::Course, protocol::request::balancing::DecodeSeal,
    protocol::request::balancing::Diagnosis, protocol::request::balancing::Epochs, protocol::request::balancing::GetUpstream,
    protocol::request::balancing::IsSealed, protocol::request::balancing::Journal, protocol::request::balancing::Late,
    protocol::request::balancing::LatestBalances, protocol::request::balancing::Peers, protocol::request::balancing::SealEpoch,
    protocol::request::balancing::SealEpochs, protocol::request::balancing::SealedBalance, protocol::request::balancing::SetSettlement,
    protocol::request::balancing::SetSettlements, protocol::request::balancing::Statements, protocol::request::balancing::UnsealedBalance,
    protocol::request::cluster::AdoptRules, protocol::request::cluster::Blocks, protocol::request::cluster::CertifiedEpochs,
    protocol::request::cluster::DialOuts, protocol::request::cluster::Nodes, protocol::request::cluster::Unlinked, protocol::request::community::Completeness,
    protocol::request::community::Proofs, protocol::request::community::Runs, protocol::request::contract::Activate, protocol::request::contract::AddMany,
    protocol::request::contract::Cancel, protocol::request::contract::Confirm, protocol::request::contract::Propose, protocol::request::contract::Replace,
    protocol::request::contract::Suspend, protocol::request::demometer::Populate24h, protocol::request::envelope::Submit, protocol::request::market::Admit,
    protocol::request::market::Book, protocol::request::market::Clearings, protocol::request::market::Close, protocol::request::market::Fills,
    protocol::request::market::Open, protocol::request::market::Orders, protocol::request::market::SetOrders, protocol::request::market::SetOrdersMany,
    protocol::request::meritorder::Set, protocol::request::metering::Exchange, protocol::request::metering::LastReading,
    protocol::request::metering::SetDirection, protocol::request::metering::UpdateReading, protocol::request::settlement::Retrieve, protocol::response::Hex,
    protocol::response::Object, protocol::response::Sum, protocol::response::books::audit::Approval, protocol::response::books::audit::ApprovalPayload,
    protocol::response::books::audit::LogChunk, protocol::response::books::balance::AnyBalance, protocol::response::books::balance::MarketDelivery,
    protocol::response::books::balance::OpenBalance, protocol::response::books::balance::Peer, protocol::response::books::bill::BillWithProof,
    protocol::response::books::bill::EstimatedPartner, protocol::response::books::community::Communities, protocol::response::books::community::CommunityLayout,
    protocol::response::books::community::Documents, protocol::response::books::community::ListedCommunity,
    protocol::response::books::community::ListedDocument, protocol::response::books::community::ListedRun, protocol::response::books::community::RecordedRuns,
    protocol::response::books::contract::ContractFields, protocol::response::books::contract::WrittenContract, protocol::response::books::epoch::EpochCounts,
    protocol::response::books::epoch::EpochFlows, protocol::response::books::epoch::EpochSummary, protocol::response::books::epoch::Exchanged,
    protocol::response::books::epoch::FlowParty, protocol::response::books::epoch::OpenAsset, protocol::response::books::market::ClearingCertificate,
    protocol::response::books::market::Curves, protocol::response::books::market::FilledOrder, protocol::response::books::market::LimitOrder,
    protocol::response::books::market::MarketDescription, protocol::response::books::market::MemberFill, protocol::response::books::market::MemberOrders,
    protocol::response::books::market::OpenEpoch, protocol::response::books::market::OrderBook, protocol::response::books::market::PriceLevel,
    protocol::response::books::market::ProvedClearing, protocol::response::books::metering::CounterReading, protocol::response::books::metering::DemoReading,
    protocol::response::books::metering::Ignored, protocol::response::books::metering::Tariffs, protocol::response::books::ppa::DatedPriority,
    protocol::response::books::ppa::DatedStatus, protocol::response::books::ppa::Version, protocol::response::books::proof::DecodedSeal,
    protocol::response::books::proof::EncodedLinks, protocol::response::books::proof::SealProof, protocol::response::books::run::BillingRun,
    protocol::response::books::run::Checked, protocol::response::books::run::MemberInvoice, protocol::response::books::run::MeterDays,
    protocol::response::books::run::Obstacle, protocol::response::books::run::Polled, protocol::response::books::run::RunProgress,
    protocol::response::books::seal::AnySeal, protocol::response::books::seal::EpochResult, protocol::response::books::seal::EpochSealed,
    protocol::response::books::seal::SealName, protocol::response::books::statement::Booking, protocol::response::books::statement::MeteredAmount,
    protocol::response::books::statement::MeteredEpoch, protocol::response::books::write::Accepted, protocol::response::books::write::AcceptedContracts,
    protocol::response::books::write::AcceptedItems, protocol::response::books::write::AcceptedOrders, protocol::response::books::write::Approved,
    protocol::response::books::write::AutosealResult, protocol::response::books::write::Roster, protocol::response::books::write::SealId,
    protocol::response::books::write::SetMany, protocol::response::books::write::Settled, protocol::response::books::write::Written,
    protocol::response::node::access::KeyLimits, protocol::response::node::access::ListedGrant, protocol::response::node::access::ListedKey,
    protocol::response::node::access::Policy, protocol::response::node::access::Rights, protocol::response::node::certificate::AwaitedCertificate,
    protocol::response::node::cluster::Agreed, protocol::response::node::cluster::CertifiedEpoch, protocol::response::node::cluster::DialOut,
    protocol::response::node::cluster::GenesisNode, protocol::response::node::cluster::Obeyed, protocol::response::node::cluster::Readiness,
    protocol::response::node::events::Leader, protocol::response::node::keys::Jwk, protocol::response::node::keys::JwtOptions,
    protocol::response::node::keys::KeyId, protocol::response::node::keys::Keys, protocol::response::node::keys::VoterKey,
    protocol::response::node::pending::PendingValues, protocol::response::node::pending::Waiting, protocol::response::node::pending::WaitingAction,
    protocol::response::node::pending::WaitingSeal, protocol::response::node::status::Checkpoints, protocol::response::node::status::Generation,
    protocol::response::node::status::Host, protocol::response::node::status::KeyStatus, protocol::response::node::status::LastEntry,
    protocol::response::node::status::PresentedKey, protocol::response::node::status::RulesStatus, protocol::response::node::status::SealSettings,
    protocol::response::node::status::TimeStatus, protocol::response::node::status::TimingSettings, protocol::spec::Param, protocol::spec::Spec,
    protocol::stream::FrameError, protocol::stream::StreamRequest, protocol::stream::StreamResponse, raft::Attachment, raft::AttachmentError,
    raft::AttachmentGuard, raft::AttachmentReader, raft::Attachments, raft::BoxStream, raft::CallError, raft::Capture, raft::ChangeError, raft::Committed,
    raft::Config, raft::Disk, raft::DiskFile, raft::DiskLock, raft::DiskWork, raft::Encode, raft::FatalError, raft::FatalErrorKind, raft::FileDisk,
    raft::KeyRegistry, raft::LeaderLink, raft::Listener, raft::LogPolicy, raft::MonitoredDisk, raft::Network, raft::NoService, raft::NodeKey, raft::Offer,
    raft::Payload, raft::PeerAddr, raft::PeerTls, raft::Priority, raft::ProposeError, raft::Quarantine, raft::ReadError, raft::Rejection, raft::Replica,
    raft::RestoreError, raft::Secret, raft::Service, raft::SnapshotPolicy, raft::SnapshotVerifier, raft::StartOptions, raft::StateMachine, raft::Stream,
    raft::TcpNetwork, raft::WaitError, raft::offline::Image, raft::offline::Owner, serde::Serialize, serde::de::DeserializeOwned, sim::case::Case,
    sim::case::CaseError, sim::case::Expect, sim::case::expect::CommunityExpectation, sim::commands::DisasterArgs, sim::commands::ReplayArgs,
    sim::commands::RunArgs, sim::commands::ScenarioArgs, sim::commands::SeedArgs, sim::community::Output, sim::community::Overrides, sim::community::Scenario,
    sim::community::sweep::SweepArgs, sim::env::clock::Time, sim::env::clock::WallClock, sim::env::disk::Damage, sim::env::disk::DiskFaults,
    sim::env::disk::FaultStats, sim::env::disk::Mount, sim::env::disk::SimDisk, sim::env::entropy::SimEntropy, sim::env::host::Machine, sim::env::host::Program,
    sim::env::network::NetHandle, sim::env::network::Quality, sim::env::network::SimNet, sim::env::world::Corruption, sim::env::world::Setup,
    sim::env::world::Stop, sim::env::world::World, sim::faults::Fault, sim::faults::FileKind, sim::faults::LineProperty, sim::faults::LinkKind,
    sim::faults::Loss, sim::faults::duration::DurationText, sim::faults::syntax::Step, sim::faults::syntax::TimedFault, sim::faults::timeline::Attempt,
    sim::faults::timeline::AttemptResult, sim::faults::timeline::Cut, sim::faults::timeline::EventKind, sim::faults::timeline::NodePhase,
    sim::faults::timeline::Timeline, sim::faults::timeline::Topology, sim::harness::cluster::ClusterSetup, sim::harness::cluster::ClusterView,
    sim::harness::cluster::Shared, sim::harness::observer::Observer, sim::harness::run::OutputArgs, sim::mutants::Control, sim::mutants::Mutant,
    sim::program::OutputLine, sim::program::ProgramReport, sim::program::ProgramSpec, sim::support::rng::PerMillion, sim::support::rng::Rng,
    sim::support::trace::Layer, sim::support::trace::Origin, sim::support::watchdog::Watchdog, sim::tools::bench::BenchArgs, sim::tools::bench::Speed,
    sim::tools::explore::Exploration, sim::tools::explore::ExploreArgs, sim::tools::explore::FailedSeed, sim::tools::shrink::ShrinkArgs, sim::workload::Mix,
    sim::workload::admin::Admin, sim::workload::adversary::Adversary, sim::workload::http::Http, sim::workload::http::NoResponse, sim::workload::http::Response,
    std::borrow::Borrow, std::borrow::Cow, std::boxed::Box, std::clone::Clone, std::cmp::Eq, std::cmp::Ord, std::cmp::PartialEq, std::cmp::PartialOrd,
    std::collections::BTreeMap, std::collections::BTreeSet, std::convert::AsRef, std::convert::From, std::convert::Into, std::convert::TryFrom,
    std::default::Default, std::ffi::OsString, std::fmt::Arguments, std::fmt::Debug, std::fmt::Display, std::fs::File, std::hash::Hash, std::io::Error,
    std::io::Read, std::io::Write, std::iter::FromIterator, std::iter::IntoIterator, std::iter::Iterator, std::marker::Copy, std::marker::Send,
    std::marker::Sized, std::marker::Sync, std::marker::Unpin, std::net::IpAddr, std::ops::Add, std::ops::AddAssign, std::ops::Deref, std::ops::DerefMut,
    std::ops::Fn, std::ops::FnMut, std::ops::FnOnce, std::ops::Index, std::ops::IndexMut, std::ops::Neg, std::ops::Range, std::ops::RangeInclusive,
    std::ops::Sub, std::ops::SubAssign, std::option::Option, std::path::Path, std::path::PathBuf, std::process::ExitCode, std::rc::Rc, std::result::Result,
    std::str::FromStr, std::string::String, std::string::ToString, std::sync::Arc, std::time::Duration, std::vec::Vec, study::Account, study::Agent,
    study::Assessment, study::Bills, study::Certification, study::Community, study::CommunityError, study::EpochAllocation, study::Frame, study::FrameColumn,
    study::Group, study::Indicators, study::InputsFound, study::Intensity, study::LedgerSetup, study::ManifestEntry, study::MemberBill, study::MemberQuantities,
    study::MeterFiles, study::MeterReading, study::MeterTable, study::MeterValues, study::Observation, study::ObservationRanges, study::Operation,
    study::PreparedStudy, study::Price, study::QuarterHour, study::RandomAgreements, study::Results, study::SealFigures, study::Seals, study::Share,
    study::Sharing, study::SharingKey, study::SharingPrice, study::SteppedMarket, study::Study, study::Supplied, study::Tariff, study::TimeOfUse, study::Traded,
    study::TradingRound, study::Variant, study::WattHours, tokio::sync::watch::Receiver};

calls!(allocation: apportion(i64, &[i64], u64, &mut Vec<i64>) -> (), splitmix64(u64) -> u64, allocate(&allocation::Network, &Values) -> Result<Vec<Delivered>,
    InputError>, allocate_under(Rules, &allocation::Network, &Values) -> Result<Vec<Delivered>, InputError>);
constants!(allocation: ROOT: u32);
items!(allocation: Components Contract Delivered Delivery Direction Fill Flow IncrementalAllocation InputError Network ROOT Reason Rules Terms Values allocate
    allocate_under apportion auction flows splitmix64 Fault Parts deal figures);
calls!(Components: new(allocation::Terms) -> Result<Components, InputError>, terms(&Components) -> &allocation::Terms);
implements!(Components: Debug, Default, Send, Sync);
builds!(Contract: owner: u32, partner: u32, direction: Direction, delivery: Delivery, priority: i64, age: u64, load_min: i64, price: i64);
implements!(Contract: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
literal!(allocation::Contract: owner partner direction delivery priority age load_min price);
builds!(Delivered: energy: i64, co2: i64, counter_co2: i64, reason: Option<Reason>);
implements!(Delivered: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(allocation::Delivered: energy co2 counter_co2 reason);
implements!(Delivery: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
items!(allocation::Delivery: AsAvailable Matched Firm SharedByNeed SharedByKey);
variants!(Delivery: AsAvailable {} Matched {} Firm {} SharedByNeed {} SharedByKey {0: u32});
implements!(Direction: Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
items!(allocation::Direction: From To);
variants!(Direction: From {} To {});
items!(allocation::Fault: Length Upstream Circle Party);
builds!(allocation::Fill: asset: u32, market: u32, energy: i64);
implements!(allocation::Fill: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(Flow: energy: i64, co2: i64);
implements!(Flow: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(allocation::Flow: energy co2);
calls!(IncrementalAllocation: new(&allocation::Terms, &Values) -> Result<IncrementalAllocation, InputError>, cached(&mut Arc<Components>, allocation::Terms,
    &Values) -> Result<IncrementalAllocation, InputError>, under(IncrementalAllocation, Rules) -> IncrementalAllocation, with_fills(IncrementalAllocation,
    Vec<allocation::Fill>) -> Result<IncrementalAllocation, InputError>, backed(&IncrementalAllocation) -> &[Flow], add_metered(&mut IncrementalAllocation, u32,
    Flow, Flow) -> (), is_current(&IncrementalAllocation) -> bool, refresh(&mut IncrementalAllocation) -> (), release_all(&mut IncrementalAllocation) -> (),
    next_ready(&IncrementalAllocation) -> Option<usize>, refresh_next_ready(&mut IncrementalAllocation) -> (), delivered(&IncrementalAllocation) ->
    &[Delivered]);
implements!(IncrementalAllocation: Clone, Debug, Default, Send, Sync);
implements!(InputError: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(InputError: Length {} Upstream {0: u32} Circle {0: u32} Party {0: usize});
calls!(allocation::Network: new(&allocation::Terms) -> Result<allocation::Network, InputError>);
implements!(allocation::Network: Clone, Debug, Send, Sync);
methods!(allocation::Network: new);
methods!(allocation::Parts: delivered is_settled meter new settle);
implements!(Reason: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
items!(allocation::Reason: Fulfilled Exhausted BelowLoadMin);
variants!(Reason: Fulfilled {} Exhausted {} BelowLoadMin {});
implements!(Rules: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
variants!(Rules: Two {} Three {});
builds!(allocation::Terms: upstream_from: Vec<u32>, upstream_to: Vec<u32>, contracts: Vec<Contract>);
implements!(allocation::Terms: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(allocation::Terms: upstream_from upstream_to contracts);
builds!(Values: epoch: u64, made: Vec<Flow>, used: Vec<Flow>, caps: Vec<i64>);
implements!(Values: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(allocation::Values: epoch made used caps);
constants!(allocation::auction: MAX_ORDERS: usize, MAX_ENERGY: i64, MAX_PRICE: i64);
items!(allocation::auction: Auction Clearing Error MAX_ENERGY MAX_ORDERS MAX_PRICE Order Pricing Side);
calls!(Auction: clear(&mut Auction, &[Order], Pricing, u64) -> Result<Clearing<'_>, allocation::auction::Error>);
implements!(Auction: Clone, Debug, Default, Send, Sync);
builds!(Clearing: volume: i64, price: Option<i64>, surplus: i64, fills: &'_ [i64], payments: &'_ [i64]);
implements!(Clearing: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
implements!(allocation::auction::Error: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(allocation::auction::Error: SelfCrossing {bid: usize, offer: usize} Energy {0: usize} Price {0: usize} Member {0: usize} TooManyOrders {} TooMuchMoney
    {} K {});
builds!(Order: member: u32, side: Side, energy: i64, price: i64);
implements!(Order: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
implements!(Pricing: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Pricing: Uniform {k: u32} PayAsBid {} LastPair {k: u32});
implements!(Side: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Side: Bid {} Offer {});
items!(allocation::figures: Figures Mix Residual);
literal!(allocation::figures::Figures: made used got gave);
methods!(allocation::figures::Figures: close residual standing);
literal!(allocation::figures::Mix: energy co2);
methods!(allocation::figures::Mix: of part);
literal!(allocation::figures::Residual: net_out end_out net_in end_in);
items!(allocation::flows: AssetFlows EnergyCo2 Residual);
builds!(AssetFlows: made: EnergyCo2, used: EnergyCo2, got: EnergyCo2, gave: EnergyCo2);
calls!(AssetFlows: residual(&AssetFlows) -> i128, standing(&AssetFlows) -> i128, close(&AssetFlows) -> Residual);
implements!(AssetFlows: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(EnergyCo2: energy: i128, co2: i128);
calls!(EnergyCo2: new(i128, i128) -> EnergyCo2, of(EnergyCo2, i128) -> i128, part(EnergyCo2, i128) -> EnergyCo2);
implements!(EnergyCo2: Add, AddAssign, Clone, Copy, Debug, Default, Eq, Neg, PartialEq, Send, Sub, SubAssign, Sync);
builds!(Residual: net_out: EnergyCo2, end_out: EnergyCo2, net_in: EnergyCo2, end_in: EnergyCo2);
implements!(Residual: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
constants!(billing: ALWAYS: Span, PROOF_FORMAT: &str);
items!(billing: ALWAYS Account Agreement Amounts Billed Calendar Certificate Correction Day Delivery Details Difference Direction Energy Entry Error Gap Head
    Invoice Invoicing Item Line Member MemberQuantities Meter Month MonthRun PROOF_FORMAT PriceRule Proof Quantities Rate Row Run RunResult Schedule Series
    SeriesSet Share Sharing Span Stored Tariff Terms Trade Vat When currency layout money);
implements!(billing::Account: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Account: vat: i64, fees: i64, rounding: i64, total: i64);
calls!(billing::Agreement: new(String, usize, usize, Span, Schedule) -> billing::Agreement);
implements!(billing::Agreement: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Agreement: id: String, seller: usize, buyer: usize, span: Span, price: Schedule, has_vat: bool, grid_fee: Option<i64>, difference:
    Option<Difference>, delivery: billing::Delivery, at_most: Option<i64>);
implements!(Amounts: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Amounts: energy: i64, fees: i64, vat: i64, rounding: i64);
calls!(Billed: add(&mut Billed, &Billed) -> Result<(), billing::Error>, last_month(&Billed) -> Option<Month>, months(&Billed) -> _);
implements!(Billed: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Stored, Sync);
calls!(Calendar: new(Vec<(u64, i32)>) -> Calendar, of_zone(&_) -> Calendar, time(&Calendar, u64) -> _, date(&Calendar, u64) -> _, month(&Calendar, u64) ->
    Month, begins(&Calendar, _) -> u64, epochs(&Calendar, Month) -> Span);
implements!(Calendar: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
calls!(billing::Certificate: new(RunHeader, BTreeMap<PublicKey, Signature>, &Links) -> billing::Certificate, is_draft(&billing::Certificate) -> bool);
implements!(billing::Certificate: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Certificate: header: Option<RunHeader>, signatures: BTreeMap<PublicKey, Signature>, links: String);
implements!(Correction: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Correction: month: Month, from_community: i64, to_community: i64, amount: i64, vat: i64);
implements!(Day: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Day: date: String, energy: Energy);
implements!(billing::Delivery: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(billing::Delivery: Matched {} AsAvailable {} Firm {});
implements!(Details: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Details: decimals: u32, meters: Vec<String>, netted: i64, entries: Vec<billing::Entry>);
calls!(Difference: new(String, i64) -> Difference);
implements!(Difference: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Difference: index: String, at_most: i64);
calls!(billing::Direction: name(billing::Direction) -> &'static str, excludes(billing::Direction, i64) -> bool);
implements!(billing::Direction: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(billing::Direction: Drawn {} FedIn {} Both {} Net {});
implements!(Energy: AddAssign, Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Energy: from_community: i64, from_grid: i64, to_community: i64, to_grid: i64);
implements!(billing::Entry: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Entry: month: Month, line: Line, first_day: String, last_day: String, meters: Vec<String>, vat: i64, amends: Option<String>, is_withheld: bool);
implements!(billing::Error: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(billing::Error: MissingPrice {what: String, time: String} Terms {0: String} Quantities {time: String, reason: String} Layout {0: String} Run {0:
    String} TooLarge {} Encoding {0: String} Proof {0: String});
implements!(Gap: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Gap: meter: String, first_day: String, last_day: String, quarter_hours: u32);
calls!(Head: new(Digest, String, u32, Digest, Month, u64) -> Head);
implements!(Head: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Stored, Sync);
reads!(Head: cluster: Digest, community: String, number: u32, previous: Digest, month: Month, block: u64, count: u64, root: Digest, changes: Digest);
calls!(Invoice: decimals(&Invoice) -> u32, entries(&Invoice) -> &[billing::Entry]);
implements!(Invoice: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Stored, Sync);
reads!(Invoice: number: String, member: String, month: Month, currency: String, first_epoch: u64, days: Vec<Day>, energy: Energy, lines: Vec<Line>, vat:
    Vec<Vat>, corrections: Vec<Correction>, rounding: i64, total: i64, amounts: Amounts, saving: i64, missing: Vec<Gap>, estimated: Vec<Gap>, is_incomplete:
    bool, has_estimates: bool, details: Option<Details>);
calls!(Invoicing: new(String, u32) -> Invoicing, add_run(&mut Invoicing, Option<String>, Vec<String>, Billed) -> ());
implements!(Invoicing: Debug, Send, Sync);
calls!(Item: is_sale(Item) -> bool);
implements!(Item: Clone, Copy, Debug, Default, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(Item: SharedBought {} SharedSold {} AgreementBought {} AgreementSold {} DifferenceBought {} DifferenceSold {} MonthlyFee {});
calls!(Line: vat_group(&Line) -> (bool, i64));
implements!(Line: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Line: item: Item, partner: Option<String>, energy: i64, price: i64, is_mean_price: bool, vat_rate: i64, amount: i64);
calls!(billing::Member: new(String, usize, Span, Vec<Meter>) -> billing::Member);
implements!(billing::Member: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Member: id: String, tariff: usize, span: Span, meters: Vec<Meter>, shares: Vec<billing::Share>);
implements!(billing::MemberQuantities: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(billing::MemberQuantities: drawn: i64, fed_in: i64, shared: i64, produced: i64);
calls!(Meter: new(String, Span) -> Meter);
implements!(Meter: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Meter: id: String, span: Span, direction: Option<billing::Direction>);
calls!(Month: new(i16, i8) -> Option<Month>, of(_) -> Month, next(Month) -> Month, previous(Month) -> Month, first_day(Month) -> _, last_day(Month) -> _);
implements!(Month: Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, FromStr, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync,
    TryFrom<String>);
calls!(MonthRun: epochs(&MonthRun) -> Span, note_gaps(&mut MonthRun, &[((usize, usize), Span)], bool) -> (), add(&mut MonthRun, u64, &Quantities) -> Result<(),
    billing::Error>);
implements!(MonthRun: Debug, Send, Sync);
calls!(billing::PriceRule: price(billing::PriceRule, i64, i64, i64, i64) -> i64);
implements!(billing::PriceRule: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(billing::PriceRule: MidMarket {} SupplyDemand {} BillSharing {} Marginal {});
calls!(billing::Proof: rows(&billing::Proof) -> Result<Vec<billing::Row>, billing::Error>, verify(&billing::Proof, &Genesis) -> Result<BTreeSet<NodeId>,
    billing::Error>);
implements!(billing::Proof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Proof: format: String, invoice: Invoice, quarter_hours: String, salt: Digest, path: ledger::crypto::merkle::Path, head: Head, certificate:
    billing::Certificate);
calls!(Quantities: new(&billing::Terms) -> Quantities);
implements!(Quantities: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Quantities: members: Vec<billing::MemberQuantities>, agreements: Vec<i64>, missing: Vec<(usize, usize)>, estimated: Vec<(usize, usize)>);
implements!(Rate: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(Rate: Fixed {0: i64} Series {name: String, times: i64, plus: i64} Rule {0: billing::PriceRule});
implements!(billing::Row: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Row: drawn: i64, trades: Vec<Trade>);
calls!(billing::Run: new(Head, &Billed, Digest) -> Result<billing::Run, billing::Error>, with(billing::Run, Invoicing) -> billing::Run,
    needs_original(&billing::Run, Month) -> bool, month(&billing::Run, Month, billing::Terms, SeriesSet) -> Result<MonthRun, billing::Error>, add(&mut
    billing::Run, MonthRun) -> Result<(), billing::Error>, correct(&mut billing::Run, MonthRun, Option<&MonthRun>, Option<&MonthRun>) -> Result<(),
    billing::Error>, finish(billing::Run) -> Result<RunResult, billing::Error>);
implements!(billing::Run: Debug, Send, Sync);
calls!(RunResult: proof(&RunResult, &str, &billing::Certificate) -> Option<billing::Proof>);
implements!(RunResult: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(RunResult: head: Head, invoices: Vec<Invoice>, account: billing::Account, changes: Billed, is_whole_month: bool);
calls!(Schedule: new(Vec<(When, Rate)>) -> Schedule, fixed(i64) -> Schedule);
implements!(Schedule: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Schedule: entries: Vec<(When, Rate)>);
calls!(Series: new(u64, Vec<Option<i64>>) -> Series, span(&Series) -> Span, at(&Series, u64) -> Option<i64>, slice(&Series, Span) -> Series, merge(&mut Series,
    &Series) -> ());
implements!(Series: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Stored, Sync);
reads!(Series: first: u64, values: Vec<Option<i64>>);
calls!(billing::Share: new(Span, u32, Option<u32>) -> billing::Share);
implements!(billing::Share: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Share: span: Span, group: u32, share: Option<u32>);
calls!(billing::Sharing: new(Schedule, bool) -> billing::Sharing);
implements!(billing::Sharing: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Sharing: price: Schedule, has_vat: bool);
implements!(billing::Tariff: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(billing::Tariff: buy: Schedule, sell: Schedule, grid: Schedule, grid_community: Schedule, monthly_fee: Schedule, vat: Schedule, vat_community: Schedule,
    vat_seller: Schedule);
calls!(billing::Terms: new(String, Calendar, u64) -> billing::Terms, billing_version(&billing::Terms) -> u8, epochs(&billing::Terms, Month) -> Span,
    expected_meters(&billing::Terms, u64) -> _, registers_of(&billing::Terms, &Meter) -> u8, series_names(&billing::Terms) -> BTreeSet<&str>,
    check(&billing::Terms) -> Result<(), billing::Error>, in_month(&billing::Terms, Month) -> billing::Terms, first_difference(&billing::Terms, &billing::Terms,
    Month) -> Option<Month>);
implements!(billing::Terms: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Stored, Sync);
reads!(billing::Terms: currency: String, calendar: Calendar, start: u64, tariffs: Vec<billing::Tariff>, members: Vec<billing::Member>, agreements:
    Vec<billing::Agreement>, sharing: Option<billing::Sharing>, registers: Vec<(Meter, u8)>, invoice_prefix: String);
implements!(Trade: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Trade: item: Item, energy: i64, amount: i64);
implements!(Vat: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Vat: rate: i64, base: i64, amount: i64);
implements!(When: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(When: span: Span, months: u16, weekdays: u16, quarters: u128);
calls!(billing::currency: code(&str) -> Option<&'static str>, decimals(&str) -> u32);
items!(billing::currency: code decimals);
calls!(billing::layout: actions(&Ledger, &Ids, &billing::Terms, &SeriesSet) -> Result<Vec<Action>, billing::Error>, check(&Ledger, &Ids, &billing::Terms) ->
    Result<(), billing::Error>);
items!(billing::layout: Ids Observed Plan PriceChange Reader actions check);
calls!(Ids: new(&str) -> Result<Ids, billing::Error>, of(&AssetId) -> Option<Ids>, name(&Ids) -> &str, scope(&Ids) -> Scope, community(&Ids) -> AssetId,
    member(&Ids, &str) -> Result<AssetId, billing::Error>, meter(&Ids, &str) -> Result<AssetId, billing::Error>, member_id(&Ids, &'_ AssetId) -> Option<&'_
    str>, meter_id(&Ids, &'_ AssetId) -> Option<&'_ str>);
implements!(Ids: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Observed: of(&Ledger, &Ids) -> Result<Observed, billing::Error>, terms(&Observed) -> Option<&billing::Terms>);
implements!(Observed: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Stored, Sync);
calls!(Plan: new(&Ids, &billing::Terms, &SeriesSet, &Observed) -> Result<Plan, billing::Error>, assets(&Plan) -> usize, contracts(&Plan) -> usize,
    is_empty(&Plan) -> bool, stages(&Plan) -> Vec<Vec<Action>>);
implements!(Plan: Clone, Debug, Default, Send, Sync);
reads!(Plan: prices: Vec<PriceChange>, reopens: Option<Month>, approvals: Vec<Action>);
implements!(PriceChange: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(PriceChange: name: String, span: Span, added: usize, replaced: usize);
calls!(Reader: new(&Ledger, &Ids, &billing::Terms) -> Result<Reader, billing::Error>, read(&Reader, u64, Vec<Row>, &mut Quantities) -> Result<(),
    billing::Error>, read_resident(&Reader, &Ledger, u64, &mut Quantities) -> Result<(), billing::Error>);
implements!(Reader: Clone, Debug, Send, Sync);
calls!(billing::money: cost(i64, i64) -> i64, scale(i64, i64) -> i64, part_of(i64, i64, i64) -> i64, split(i64, &[i64]) -> _, part_of_month(i64, _, &Range<u64>,
    u64) -> i64);
constants!(billing::money: WHOLE: i64, CENT: i64);
items!(billing::money: CENT Position PriceRule Prices WHOLE cost part_of part_of_month scale split);
calls!(billing::money::Position: buy(&mut billing::money::Position, i64, i64, i64) -> i64, sell(&mut billing::money::Position, i64, i64) -> (),
    pay_grid_fee(&mut billing::money::Position, i64, i64, i64) -> (), grid(&billing::money::Position, i64) -> (i64, i64), total(&billing::money::Position, i64,
    &billing::money::Prices) -> i128);
implements!(billing::money::Position: Clone, Copy, Debug, Default, Send, Sync);
reads!(billing::money::Position: bought: i64, sold: i64, amount: i128);
calls!(billing::money::Prices: new([i64; 4], i64) -> billing::money::Prices);
implements!(billing::money::Prices: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(billing::money::Prices: buy: i64, sell: i64, energy: i64, net_energy: i64, within: i64);
calls!(charts: script() -> String);
constants!(charts: PACKED: &[u8]);
items!(charts: PACKED script);
calls!(checkers: check(&checkers::history::History) -> Vec<checkers::Violation>);
items!(checkers: Violation check clients consensus coverage evidence history market monitor oracle services signatures storage subject wal wording);
builds!(checkers::Violation: at_ms: u64, checker: &'static str, what: String);
implements!(checkers::Violation: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
items!(checkers::clients: answers durability exactly_once immutability metrics programs reads requests rights waiters);
calls!(checkers::clients::answers: audit_id(&str, u64, usize) -> String, check(&checkers::history::History, &checkers::oracle::book::Book) -> Vec<String>);
items!(checkers::clients::answers: audit_id check);
calls!(checkers::clients::durability: check(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::clients::durability: check);
calls!(checkers::clients::exactly_once: nonce(&str) -> checkers::oracle::entry::Nonce, repeated(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::clients::exactly_once: check nonce repeated);
calls!(checkers::clients::immutability: check(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::clients::immutability: check);
calls!(checkers::clients::metrics: check(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::clients::metrics: check);
calls!(checkers::clients::programs: check(&checkers::history::History, &[ProgramWrite], &[FirstAnswer], u64) -> Vec<(u64, &'static str, String)>);
constants!(checkers::clients::programs: DOUBLE_BOOKING: &str, WRITES: &str);
items!(checkers::clients::programs: DOUBLE_BOOKING WRITES check);
calls!(checkers::clients::reads: check(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::clients::reads: check);
calls!(checkers::clients::requests: differs(&serde_json::Value, &checkers::oracle::entry::Action) -> Option<String>);
items!(checkers::clients::requests: differs);
items!(checkers::clients::rights: LogGrowth Verdict check);
calls!(LogGrowth: look(&mut LogGrowth, u64, u64, u64) -> ());
implements!(LogGrowth: Clone, Debug, Default, Send, Sync);
builds!(checkers::clients::rights::Verdict: found: Vec<(u64, String)>, seen: BTreeMap<&'static str, u64>);
implements!(checkers::clients::rights::Verdict: Debug, Default, Send, Sync);
constants!(checkers::clients::waiters: ANSWERED_WITHIN_MS: u64);
items!(checkers::clients::waiters: ANSWERED_WITHIN_MS Waiters);
calls!(Waiters: look(&mut Waiters, u64, u64, u64, &[(u64, bool)]) -> Option<String>);
implements!(Waiters: Clone, Debug, Default, Send, Sync);
items!(checkers::consensus: agreement isolation progress raft recovery replay states);
calls!(checkers::consensus::agreement: check(&checkers::history::History) -> Vec<(u64, String)>);
items!(checkers::consensus::agreement: check Chains States);
calls!(checkers::consensus::agreement::Chains: add(&mut checkers::consensus::agreement::Chains, u64, checkers::oracle::digest::Hash,
    checkers::oracle::digest::Hash) -> (), signed(&mut checkers::consensus::agreement::Chains, u64, checkers::oracle::digest::Hash) -> Option<Finding>,
    certified(&mut checkers::consensus::agreement::Chains, checkers::oracle::digest::Hash) -> Option<Finding>,
    has_signed(&checkers::consensus::agreement::Chains, u64, checkers::oracle::digest::Hash) -> bool, signatures(&checkers::consensus::agreement::Chains) ->
    u64);
implements!(checkers::consensus::agreement::Chains: Debug, Default, Send, Sync);
calls!(checkers::consensus::agreement::States: look(&mut checkers::consensus::agreement::States, u64, u64, u64, Option<checkers::oracle::digest::Hash>) ->
    Vec<Finding>, check(&checkers::consensus::agreement::States, &BTreeMap<u64, String>) -> Vec<Finding>);
implements!(checkers::consensus::agreement::States: Clone, Debug, Default, Send, Sync);
items!(checkers::consensus::isolation: IncompatibleNodes Isolation);
calls!(IncompatibleNodes: look(&mut IncompatibleNodes, &BTreeMap<u64, u64>, u64, u64) -> (u64, Option<String>));
implements!(IncompatibleNodes: Clone, Debug, Default, Send, Sync);
calls!(Isolation: look(&mut Isolation, u64, &BTreeSet<u64>) -> (), forget(&mut Isolation) -> (), end(&mut Isolation, u64) -> (), refused(&Isolation,
    &checkers::history::History) -> u64, check(&Isolation, &checkers::history::History) -> Vec<(u64, String)>);
implements!(Isolation: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(checkers::consensus::progress: majority_ms(&[BTreeSet<u64>], &BTreeMap<u64, u64>) -> u64, check(&checkers::history::History, &Stability) -> Vec<(u64,
    String)>, steady(&checkers::history::History, &Stability) -> Vec<(u64, String)>);
constants!(checkers::consensus::progress: SETTLED_MS: u64, TRIED_MS: u64, WAITED_MS: u64);
items!(checkers::consensus::progress: Ceiling Leading Pace Period SETTLED_MS Stability TRIED_MS WAITED_MS check majority_ms steady);
calls!(Ceiling: look(&mut Ceiling, u64, &BTreeMap<u64, u64>, Vec<&'_ [BTreeSet<u64>]>) -> (), too_fast(&Ceiling, u64, u64) -> Option<String>);
implements!(Ceiling: Clone, Debug, Default, Send, Sync);
builds!(Leading: node: u64, term: u64, clock_ms: u64, may_jump: bool, ledger_ms: u64, state: [u8; 32]);
implements!(Leading: Clone, Copy, Debug, Send, Sync);
calls!(Pace: look(&mut Pace, u64, Option<Leading>) -> Option<String>);
implements!(Pace: Clone, Debug, Default, Send, Sync);
builds!(checkers::consensus::progress::Period: since_ms: u64, until_ms: u64, nodes: Vec<u64>);
implements!(checkers::consensus::progress::Period: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Stability: look(&mut Stability, u64, Option<&[u64]>) -> (), end(&mut Stability, u64) -> (), majority(&Stability) -> &[u64], periods(&Stability) ->
    &[checkers::consensus::progress::Period]);
implements!(Stability: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
items!(checkers::consensus::raft: Finding Raft);
calls!(Raft: new(BTreeSet<u64>) -> Raft, post_mortem() -> Raft, take_found(&mut Raft) -> Vec<Finding>, seen(&Raft) -> &BTreeMap<&'static str, u64>,
    committed_to(&Raft) -> Option<u64>, backed_to(&Raft) -> Option<u64>, written_to(&Raft) -> Option<u64>, committed_log(&Raft) -> Option<BTreeMap<u64,
    checkers::oracle::comparison::Payload>>, record(&mut Raft, u64, &checkers::wal::Record) -> (), snapshot(&mut Raft, u64, u64) -> (), broken(&mut Raft, u64,
    &str) -> (), applied(&mut Raft, u64, u64) -> (), leads(&mut Raft, u64, u64) -> (), end(&mut Raft) -> ());
implements!(Raft: Clone, Debug, Default, Send, Sync);
constants!(checkers::consensus::recovery: LEADER_MS: u64, EQUAL_MS: u64, CERTIFIED_MS: u64);
items!(checkers::consensus::recovery: CERTIFIED_MS EQUAL_MS LEADER_MS Recovery View);
calls!(checkers::consensus::recovery::Recovery: look(&mut checkers::consensus::recovery::Recovery, u64, Option<&BTreeMap<u64, View>>) -> Vec<Finding>);
implements!(checkers::consensus::recovery::Recovery: Clone, Debug, Default, Send, Sync);
builds!(View: term: u64, leader: Option<u64>, applied: Option<u64>, state: [u8; 32], newest_block: Option<u64>, certified: Option<u64>);
implements!(View: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(checkers::consensus::replay: memberships(&BTreeMap<u64, checkers::oracle::comparison::Payload>, &BTreeMap<(u64, u64), Membership>) -> Vec<String>,
    half_changed(&checkers::history::History, &BTreeMap<u64, checkers::oracle::comparison::Payload>) -> Option<String>);
items!(checkers::consensus::replay: Files Membership Snapshots check half_changed memberships shown);
items!(checkers::consensus::states: States);
calls!(States: look(&mut States, u64, u64, u64, Option<checkers::oracle::digest::Hash>) -> Vec<Finding>, check(&States, &BTreeMap<u64, String>) ->
    Vec<Finding>);
implements!(States: Clone, Debug, Default, Send, Sync);
calls!(checkers::coverage: missing(Vec<&'_ str>) -> BTreeSet<&'static str>, of(&BTreeMap<&'static str, u64>) -> BTreeMap<&'static str, u64>);
constants!(checkers::coverage: TRADED: &str, STATES: &[&str], PARTIES: &[&str]);
items!(checkers::coverage: PARTIES STATES TRADED missing of);
items!(checkers::evidence: Evidence Unchecked);
calls!(Evidence: add(&mut Evidence, &'static str, u64, Cow<'static, str>) -> (), end_early(&mut Evidence, &[&'static str]) -> (), ended_early(&Evidence) ->
    bool, leave_out(&mut Evidence, u64, &'static str, &[&'static str]) -> (), merge(&mut Evidence, &Evidence) -> (), checkers(&Evidence) -> _, counts(&Evidence,
    &str) -> _, describe(&Evidence, &str) -> Result<String, Unchecked>, left_out(&Evidence) -> _, left_out_of(&Evidence, &str) -> Vec<u64>);
implements!(Evidence: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Evidence: seals_compared: u64, deliveries_compared: u64);
implements!(Unchecked: Clone, Copy, Debug, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(Unchecked: NothingToCheck {} EndedEarly {} NotRun {});
calls!(checkers::history: reported(&str, &'_ [serde_json::Value]) -> Vec<(&'_ str, &'_ serde_json::Value)>);
items!(checkers::history: Credential History Moment Operation Outcome PrivateRead ProgramWrite Query Read RefusedRead Repeat Reported SealSeen Shown Wait market
    reported services write_response);
implements!(Credential: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Credential: Missing {} Invalid {} Token {key: [u8; 32], expires_ms: u64});
builds!(checkers::history::History: operations: Vec<checkers::history::Operation>, waits: Vec<Wait>, repeats: Vec<Repeat>, reads: Vec<checkers::history::Read>,
    private_reads: Vec<PrivateRead>, refused_reads: Vec<RefusedRead>, seals: Vec<SealSeen>, oddities: Vec<(u64, String)>, began: Vec<(u64, u64)>, shown:
    BTreeMap<u64, Shown>, counts: BTreeMap<&'static str, u64>, phase: String, moments: u64);
calls!(checkers::history::History: moment(&mut checkers::history::History, u64) -> Moment, count(&mut checkers::history::History, &'static str) -> ());
implements!(checkers::history::History: Clone, Debug, Default, Send, Sync);
builds!(Moment: ms: u64, place: u64);
calls!(Moment: at(u64) -> Moment);
implements!(Moment: Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(checkers::history::Operation: key: String, keyed: bool, action: String, body: serde_json::Value, settles: Vec<Reported>, asked: Moment, ended: Moment,
    outcome: checkers::history::Outcome, told: Option<WriteResponse>);
implements!(checkers::history::Operation: Clone, Debug, Default, Send, Sync);
implements!(checkers::history::Outcome: Clone, Debug, Default, Display, PartialEq, Send, Sync);
variants!(checkers::history::Outcome: Unknown {} Done {} Refused {0: u16, 1: String});
builds!(PrivateRead: node: u64, local: bool, credential: Credential, asked: Moment, answered: Moment, status: u16, query: checkers::history::Query);
implements!(PrivateRead: Clone, Debug, Send, Sync);
builds!(ProgramWrite: program: String, action: String, id: Option<([u8; 32], [u8; 16])>, settles: Vec<Reported>, asked_ms: u64, outcome:
    checkers::history::Outcome, index: Option<u64>);
implements!(ProgramWrite: Clone, Debug, Default, Send, Sync);
builds!(checkers::history::Query: action: String, params: serde_json::Value, body: serde_json::Value);
implements!(checkers::history::Query: Clone, Debug, PartialEq, Send, Sync);
builds!(checkers::history::Read: node: u64, local: bool, ready_since: Option<Moment>, asset: String, epoch: u64, asked: Moment, answered: Moment, labels:
    Vec<String>, watermark: u64, sealed: Vec<serde_json::Value>);
implements!(checkers::history::Read: Clone, Debug, Default, Send, Sync);
builds!(RefusedRead: node: u64, asked: Moment, answered: Moment);
implements!(RefusedRead: Clone, Copy, Debug, Send, Sync);
builds!(Repeat: key: String, at_ms: u64, node: u64, first: (u16, serde_json::Value), again: (u16, serde_json::Value));
implements!(Repeat: Clone, Debug, PartialEq, Send, Sync);
builds!(Reported: meter: String, epoch: u64, consumption: i64, label: String);
implements!(Reported: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
builds!(SealSeen: at_ms: u64, node: u64, asset: String, epoch: u64, version: u64, digest: String, token: Option<u64>);
implements!(SealSeen: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Shown: status: serde_json::Value, blocks: Vec<serde_json::Value>, journals: BTreeMap<(String, u64), serde_json::Value>, proofs: BTreeMap<(String, u64,
    u64), serde_json::Value>, contracts: Vec<serde_json::Value>, metrics: BTreeMap<String, u64>, asked: Vec<checkers::history::Query>);
implements!(Shown: Clone, Debug, Default, Send, Sync);
builds!(Wait: node: u64, since_ms: u64, until_ms: u64);
implements!(Wait: Clone, Copy, Debug, Send, Sync);
items!(checkers::history::market: MarketRead Order OrderRequest Placed);
implements!(MarketRead: Clone, Debug, Send, Sync);
variants!(MarketRead: Orders {0: serde_json::Value, 1: u64} Book {0: serde_json::Value});
calls!(OrderRequest: new(checkers::oracle::orders::Placed, u64) -> OrderRequest, of(&[u8], u64) -> Vec<OrderRequest>);
implements!(OrderRequest: Clone, Debug, Send, Sync);
reads!(OrderRequest: placed: checkers::oracle::orders::Placed, asked_ms: u64, outcome: checkers::history::Outcome, index: Option<u64>);
items!(checkers::history::services: Audit BillingRun EventBatch Forwarded IssuedBill Services);
calls!(Audit: new((u64, u64), Vec<(u64, checkers::oracle::comparison::Payload)>, Result<serde_json::Value, String>) -> Audit);
implements!(Audit: Clone, Debug, Send, Sync);
reads!(Audit: at_ms: u64, node: u64, log: Vec<(u64, checkers::oracle::comparison::Payload)>, report: Result<serde_json::Value, String>);
implements!(checkers::history::services::BillingRun: Clone, Debug, Default, Send, Sync);
reads!(checkers::history::services::BillingRun: at_ms: u64, node: u64, community: String, month: String, last_epoch: u64, is_recorded: bool, body:
    serde_json::Value);
implements!(EventBatch: Clone, Debug, Default, Send, Sync);
reads!(EventBatch: at_ms: u64, node: u64, asset: Option<String>, after: u64, until: u64, has_gap: bool, statements: Vec<serde_json::Value>, seals:
    Vec<serde_json::Value>);
implements!(Forwarded: Clone, Debug, Default, Send, Sync);
reads!(Forwarded: at_ms: u64, meter: String, drawn: BTreeMap<u64, i128>);
calls!(IssuedBill: new((u64, u64), (&str, RangeInclusive<u64>), serde_json::Value, Result<serde_json::Value, String>) -> IssuedBill);
implements!(IssuedBill: Clone, Debug, Send, Sync);
reads!(IssuedBill: at_ms: u64, node: u64, asset: String, epochs: RangeInclusive<u64>, known_index: u64, bill: serde_json::Value, verified:
    Result<serde_json::Value, String>);
implements!(Services: Clone, Debug, Default, Send, Sync);
reads!(Services: bills: Vec<IssuedBill>, events: Vec<EventBatch>, audits: Vec<Audit>, forwarded: Vec<Forwarded>, billing_runs:
    Vec<checkers::history::services::BillingRun>, run_lists: Vec<(u64, serde_json::Value)>, orders: Vec<OrderRequest>, market_reads: Vec<(u64, MarketRead)>,
    program_writes: Vec<ProgramWrite>, program_reads: Vec<_>, programs_known_index: u64);
calls!(checkers::history::write_response: parse(&str, &serde_json::Value, &serde_json::Value) -> WriteResponse);
items!(checkers::history::write_response: WriteResponse parse);
builds!(WriteResponse: index: Option<u64>, words: String, accepted: Option<u64>, differs: Option<String>);
implements!(WriteResponse: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(checkers::market: check_settlement(&SealedEpoch, &[checkers::oracle::orders::Clearing]) -> Vec<String>);
constants!(checkers::market: CHECKER: &str);
items!(checkers::market: CHECKER check check_clearings check_settlement);
items!(checkers::monitor: Conclusion Monitor NodeStatus);
builds!(Conclusion: violations: Vec<checkers::Violation>, reached: BTreeMap<&'static str, u64>, replayed: Option<u64>);
implements!(Conclusion: Send, Sync);
calls!(Monitor: new(BTreeSet<u64>, BTreeSet<u64>) -> Monitor, distrust_disks(&mut Monitor) -> (), distrust_signer(&mut Monitor, u64) -> (), is_broken(&Monitor)
    -> bool, violations(&Monitor) -> &[checkers::Violation], committed_to(&Monitor) -> Option<u64>, written_to(&Monitor) -> Option<u64>, was_durable(&mut
    Monitor, u64, &str, Bytes) -> (), halted(&mut Monitor, u64) -> (), excuse(&mut Monitor, u64) -> (), look_at_disks(&mut Monitor, u64, Vec<(u64, u64, &'_ (dyn
    DiskView))>) -> (), has_applied(&mut Monitor, u64, u64) -> (), look_at_node(&mut Monitor, u64, u64, &checkers::monitor::NodeStatus) -> (), look_at_all(&mut
    Monitor, u64, Option<&BTreeMap<u64, View>>) -> (), complain(&mut Monitor, u64, &'static str, Vec<String>) -> (), count(&mut Monitor, &'static str, u64) ->
    (), reached(&Monitor) -> BTreeMap<&'static str, u64>, checked(&mut Monitor, &'static str, u64, &'static str) -> (), set_services(&mut Monitor, Services) ->
    (), evidence(&Monitor) -> Evidence);
implements!(Monitor: Default, Send, Sync);
reads!(Monitor: stability: Stability, serving: Stability, isolation: Isolation);
builds!(checkers::monitor::NodeStatus: leads: Option<u64>, applied: Option<u64>, state: Option<checkers::oracle::digest::Hash>, life: u64);
implements!(checkers::monitor::NodeStatus: Clone, Copy, Debug, Default, Send, Sync);
items!(checkers::oracle: allocation answer book by_epoch comparison digest entry grant invariants laws market model orders parties proof quantities reading
    subject versions);
calls!(checkers::oracle::allocation: deal(&checkers::oracle::allocation::Community) -> Vec<checkers::oracle::allocation::Delivered>);
items!(checkers::oracle::allocation: Community Contract Delivered Delivery Mix deal);
builds!(checkers::oracle::allocation::Community: epoch: u64, upstream_from: Vec<Option<usize>>, upstream_to: Vec<Option<usize>>, made:
    Vec<checkers::oracle::allocation::Mix>, used: Vec<checkers::oracle::allocation::Mix>, contracts: Vec<checkers::oracle::allocation::Contract>);
implements!(checkers::oracle::allocation::Community: Clone, Debug, Default, Send, Sync);
builds!(checkers::oracle::allocation::Contract: owner: usize, partner: usize, sells: bool, delivery: checkers::oracle::allocation::Delivery, priority: i64, age:
    u64, load_min: i128, price: i128, cap: i128);
implements!(checkers::oracle::allocation::Contract: Clone, Copy, Debug, Send, Sync);
builds!(checkers::oracle::allocation::Delivered: trade: checkers::oracle::allocation::Mix, counter_co2: i128, reason: Option<&'static str>);
implements!(checkers::oracle::allocation::Delivered: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
implements!(checkers::oracle::allocation::Delivery: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::oracle::allocation::Delivery: AsAvailable {} Matched {} Firm {} Shared {0: Option<i128>});
builds!(checkers::oracle::allocation::Mix: energy: i128, co2: i128);
implements!(checkers::oracle::allocation::Mix: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
items!(checkers::oracle::answer: Answer);
calls!(Answer: code(&Answer) -> Option<&str>, heard(&Answer) -> String, seals(&Answer) -> Vec<&checkers::oracle::model::Seal>);
implements!(Answer: Clone, Debug, Display, PartialEq, Send, Sync);
variants!(Answer: Done {} From {0: u64} Totals {statements: u64, booked: u64, late: u64} Reading {0: checkers::oracle::model::Reading, 1: bool} Rules {0: u64}
    Refused {0: String} Settled {0: Vec<Result<checkers::oracle::model::Seal, String>>} Sealed {0: Box<checkers::oracle::model::Seal>} Epoch {0:
    Vec<checkers::oracle::model::Seal>, 1: Vec<(String, String)>} Approved {0: usize} Pending {0: Vec<String>, 1: usize} Deferred {0: Vec<String>, 1: u64}
    Epochs {0: Vec<Vec<checkers::oracle::model::Seal>>, 1: Vec<(String, String)>});
calls!(checkers::oracle::book: quorum(usize) -> usize);
items!(checkers::oracle::book: Answered Applied Block Book quorum);
builds!(Answered: signer: Key, nonce: checkers::oracle::entry::Nonce, answer: Answer, index: u64, duplicate: bool, let_in: bool);
implements!(Answered: Clone, Debug, PartialEq, Send, Sync);
builds!(checkers::oracle::book::Applied: answers: Vec<Answered>, asked: Vec<checkers::oracle::entry::Action>, booked: Vec<(u64,
    checkers::oracle::model::Statement)>, seals: Vec<checkers::oracle::digest::Hash>, attested: Vec<Option<&'static str>>, certified: Vec<u64>, overtaken: u64,
    reached: Vec<&'static str>);
implements!(checkers::oracle::book::Applied: Clone, Debug, Default, PartialEq, Send, Sync);
builds!(checkers::oracle::book::Block: header: String, digest: checkers::oracle::digest::Hash, seals: Vec<checkers::oracle::digest::Hash>, voters: Vec<Vec<(u64,
    Option<Key>)>>, signers: BTreeSet<u64>, certified: bool);
calls!(checkers::oracle::book::Block: has_quorum(&checkers::oracle::book::Block) -> bool);
implements!(checkers::oracle::book::Block: Clone, Debug, Send, Sync);
calls!(checkers::oracle::book::Book: membership(&mut checkers::oracle::book::Book, Vec<BTreeSet<u64>>) -> (), apply(&mut checkers::oracle::book::Book, u64,
    &[u8], checkers::oracle::digest::Hash) -> checkers::oracle::book::Applied, rules_changed_since(&checkers::oracle::book::Book, u64) -> bool,
    configs(&checkers::oracle::book::Book) -> &[BTreeSet<u64>], nonces(&checkers::oracle::book::Book) -> _, booked(&checkers::oracle::book::Book) -> _,
    versions(&checkers::oracle::book::Book, &str, u64) -> &[checkers::oracle::digest::Hash], metadata(&checkers::oracle::book::Book, &str) -> _,
    type_of(&checkers::oracle::book::Book, &str) -> Option<&str>, time(&checkers::oracle::book::Book, u64) -> u64);
implements!(checkers::oracle::book::Book: Clone, Default, Send, Sync);
reads!(checkers::oracle::book::Book: oracle: Oracle, cluster: Option<checkers::oracle::digest::Hash>, now: u64, parties: Parties, unconsented: Vec<String>,
    all_keys: BTreeSet<(u64, Key)>, booked_last: BTreeMap<String, u64>, blocks: BTreeMap<u64, checkers::oracle::book::Block>, markets:
    checkers::oracle::market::results::Results);
items!(checkers::oracle::by_epoch: ByEpoch);
items!(checkers::oracle::comparison: Comparison Difference FirstAnswer Kind Payload);
builds!(checkers::oracle::comparison::Difference: index: u64, kind: checkers::oracle::comparison::Kind, what: String);
implements!(checkers::oracle::comparison::Difference: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(FirstAnswer: nonce: checkers::oracle::entry::Nonce, index: u64, code: Option<String>, words: String, asked: checkers::oracle::entry::Action);
implements!(FirstAnswer: Clone, Debug, Send, Sync);
calls!(checkers::oracle::comparison::Kind: checker(checkers::oracle::comparison::Kind) -> &'static str);
implements!(checkers::oracle::comparison::Kind: Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(checkers::oracle::comparison::Kind: Result {} Authority {} Once {} Certificate {});
implements!(checkers::oracle::comparison::Payload: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::oracle::comparison::Payload: Blank {} App {0: Bytes} Membership {0: Vec<BTreeSet<u64>>});
calls!(checkers::oracle::digest: digest(&str, &[u8]) -> checkers::oracle::digest::Hash, root(&[checkers::oracle::digest::Hash]) ->
    checkers::oracle::digest::Hash, node(&checkers::oracle::digest::Hash, &checkers::oracle::digest::Hash) -> checkers::oracle::digest::Hash, verifies(&Key,
    &[u8], &[u8; 64]) -> bool, base64url(&[u8]) -> String, from_base64url(&str) -> Option<Vec<u8>>, thumbprint(&Key) -> String, protected(&Key, &str) -> String,
    signs_header(&Key, &str, &[u8; 64]) -> bool, hex(&[u8]) -> String, statement(u64, u64, &checkers::oracle::model::Statement) ->
    checkers::oracle::digest::Hash, seal(&checkers::oracle::digest::Hash, &checkers::oracle::digest::Hash, &checkers::oracle::digest::Hash,
    &checkers::oracle::model::Seal, &[Key]) -> checkers::oracle::digest::Hash, terms(&checkers::oracle::model::Terms, u64) -> checkers::oracle::digest::Hash,
    voters(&[Vec<(u64, Option<Key>)>]) -> checkers::oracle::digest::Hash);
constants!(checkers::oracle::digest: TYP_BLOCK: &str);
items!(checkers::oracle::digest: Hash Key TYP_BLOCK base64url digest from_base64url hex node protected root seal signs_header statement terms thumbprint
    verifies voters);
calls!(checkers::oracle::entry: decode(&[u8]) -> Option<checkers::oracle::entry::Entry>);
items!(checkers::oracle::entry: Action Allowance Attestation Body Entry Envelope Genesis Key Nonce Record Run Settlement decode);
implements!(checkers::oracle::entry::Action: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::oracle::entry::Action: UpsertAsset {asset: String, kind: Option<String>, rule: Option<[Option<String>; 2]>, metadata: BTreeMap<String,
    String>, valid_from: Option<u64>} AddContract {terms: checkers::oracle::model::Terms, status: String, priority: i64} ChangeContract {contract: String,
    change: String, valid_from: Option<u64>} SetMeritOrder {asset: String, contracts: Vec<String>, valid_from: Option<u64>} Settle {settlements:
    Vec<checkers::oracle::entry::Settlement>} SetTotals {totals: Vec<checkers::oracle::entry::Settlement>, flows: Option<Vec<Option<String>>>} Seal {asset:
    String, epoch: u64} Correct {asset: String, epoch: u64} SealEpoch {epoch: u64, under: Option<String>} SealEpochs {first: u64, last: u64} SetAuditRule
    {asset: String, approvals: u64, auditors: Vec<Key>} Approve {asset: String, epoch: u64} RegisterNode {node: u64, key: Key, peer: Option<String>} RevokeNode
    {node: u64} PromoteNode {node: u64} AddRoster {roster: checkers::oracle::digest::Hash, meters: Vec<String>} SettleRoster {roster:
    checkers::oracle::digest::Hash, epoch: u64, label: String, rows: Vec<(u32, i64, i64)>, totals: bool} UpdateReading {meter: String, time: Option<u64>,
    reading: i64, stage: bool} KnowRules {node: u64, rules: u64} AdoptRules {rules: u64} Batch {items: Vec<checkers::oracle::entry::Action>} Propose {terms:
    checkers::oracle::model::Terms, priority: i64, notice: u64} Confirm {contract: String, terms: checkers::oracle::digest::Hash} Access {0: AccessChange}
    Endorse {voters: Vec<(u64, Option<Key>)>, admins: Vec<Key>} SetDirection {meter: String, fed_in: bool} Exchange {meter: String, time: Option<u64>, reading:
    i64} Allow {0: Vec<checkers::oracle::entry::Allowance>} Cosign {0: checkers::oracle::digest::Hash} Record {0: String, 1: checkers::oracle::entry::Record}
    Market {0: MarketAction} Replace {0: checkers::oracle::versions::Replacement});
implements!(checkers::oracle::entry::Allowance: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::entry::Attestation: node: u64, index: u64, header: [u8; 32], signature: [u8; 64]);
implements!(checkers::oracle::entry::Attestation: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(checkers::oracle::entry::Body: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::oracle::entry::Body: Genesis {0: checkers::oracle::entry::Genesis} Envelopes {0: Vec<checkers::oracle::entry::Envelope>} Attestations {0:
    Vec<checkers::oracle::entry::Attestation>} Tick {} Jump {} EmptyBlock {});
builds!(checkers::oracle::entry::Entry: at: u64, body: checkers::oracle::entry::Body);
implements!(checkers::oracle::entry::Entry: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::entry::Envelope: signer: Key, nonce: checkers::oracle::entry::Nonce, not_after: u64, action: checkers::oracle::entry::Action,
    action_bytes: Vec<u8>, newer: bool, signed: Vec<u8>, signature: [u8; 64]);
implements!(checkers::oracle::entry::Envelope: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::entry::Genesis: bytes: Vec<u8>, epoch_ms: u64, nodes: Vec<(u64, Key)>, admins: Vec<Key>, gateways: Vec<Key>, development: bool, joint:
    bool, rules: u64);
implements!(checkers::oracle::entry::Genesis: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(checkers::oracle::entry::Record: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::oracle::entry::Record: Document {name: String, version: u64, valid_from: u64, bytes: usize} Run {0: checkers::oracle::entry::Run});
implements!(checkers::oracle::entry::Run: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::entry::Settlement: meter: String, epoch: u64, consumption: i64, label: String, co2eq: i64, autoseal: Option<u64>);
implements!(checkers::oracle::entry::Settlement: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(checkers::oracle::grant: AccessChange Grant Policy Scope);
implements!(AccessChange: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(AccessChange: Grant {0: checkers::oracle::grant::Grant} Revoke {0: checkers::oracle::grant::Grant} SetAdmins {0: Vec<Key>} ReplaceKey {0: Key, 1:
    Option<Key>} SetPolicy {0: checkers::oracle::grant::Policy} SetLimits {0: Option<Key>, 1: bool, 2: Vec<(String, u64)>} Withdraw {0:
    checkers::oracle::digest::Hash});
builds!(checkers::oracle::grant::Grant: key: Key, role: String, scope: checkers::oracle::grant::Scope);
implements!(checkers::oracle::grant::Grant: Clone, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(checkers::oracle::grant::Policy: auto: bool, grace: u64, window: u64);
implements!(checkers::oracle::grant::Policy: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(checkers::oracle::grant::Scope: includes(&checkers::oracle::grant::Scope, &checkers::oracle::grant::Scope) -> bool);
implements!(checkers::oracle::grant::Scope: Clone, Debug, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(checkers::oracle::grant::Scope: All {} Prefix {0: String} Asset {0: String});
calls!(checkers::oracle::invariants: check(&checkers::oracle::book::Book) -> Vec<(&'static str, String)>);
items!(checkers::oracle::invariants: check);
calls!(checkers::oracle::laws: check(&checkers::oracle::allocation::Community, &[i128], fn(&checkers::oracle::allocation::Community) -> Vec<i128>) -> Vec<(u8,
    String)>);
items!(checkers::oracle::laws: check);
items!(checkers::oracle::market: results);
items!(checkers::oracle::market::results: Accepted Results SealedEpoch Trade);
builds!(checkers::oracle::market::results::Accepted: placed: checkers::oracle::orders::Placed, at: u64, terms: Option<checkers::oracle::orders::MarketTerms>);
implements!(checkers::oracle::market::results::Accepted: Clone, Debug, Send, Sync);
implements!(checkers::oracle::market::results::Results: Clone, Debug, Default, Send, Sync);
reads!(checkers::oracle::market::results::Results: accepted: Vec<checkers::oracle::market::results::Accepted>, clearings:
    Vec<checkers::oracle::orders::Clearing>, sealed: Vec<SealedEpoch>);
builds!(SealedEpoch: epoch: u64, block: u64, contracts_back_fills: bool, statements: Vec<checkers::oracle::model::Statement>, imbalances: BTreeMap<String,
    Filled>, contracts: Vec<checkers::oracle::market::results::Trade>, links: BTreeSet<(String, String)>);
implements!(SealedEpoch: Clone, Debug, Send, Sync);
builds!(checkers::oracle::market::results::Trade: id: String, owner: String, partner: String, owner_sells: bool, is_firm: bool, without_market:
    Option<checkers::oracle::allocation::Mix>);
implements!(checkers::oracle::market::results::Trade: Clone, Debug, Send, Sync);
constants!(checkers::oracle::model: ROOT: &str);
items!(checkers::oracle::model: Contract Oracle ROOT Reading Refused Rule Rules Seal Sealed Served Statement Terms);
calls!(checkers::oracle::model::Contract: status(&checkers::oracle::model::Contract, u64) -> &str, is_valid(&checkers::oracle::model::Contract, u64) -> bool,
    terms_in(&checkers::oracle::model::Contract, u64) -> &checkers::oracle::model::Terms);
implements!(checkers::oracle::model::Contract: Clone, Debug, Send, Sync);
reads!(checkers::oracle::model::Contract: terms: checkers::oracle::model::Terms, age: u64, priority: checkers::oracle::by_epoch::ByEpoch<i64>);
calls!(Oracle: of_epoch(&Oracle, u64) -> _, journal(&Oracle, &str, u64) -> Vec<checkers::oracle::model::Statement>, unsealed(&Oracle, &str, u64) ->
    Vec<checkers::oracle::model::Statement>, is_open(&Oracle, &str, u64) -> bool, balanced(&Oracle, &str) -> i128, settle(&mut Oracle, &str, u64, i128, i128,
    &str) -> (), seal(&mut Oracle, &str, u64) -> Result<checkers::oracle::model::Seal, Refused>, correct(&mut Oracle, &str, u64) ->
    Result<checkers::oracle::model::Seal, Refused>, seal_epoch(&mut Oracle, u64, Option<&str>) -> Result<checkers::oracle::model::Sealed, Refused>,
    rules_of(&Oracle, u64) -> checkers::oracle::model::Rules, rule(&Oracle, &str, u64) -> checkers::oracle::model::Rule, upstreams(&Oracle, &str, u64) ->
    (String, String), downstream(&Oracle, &str, u64) -> Vec<String>, known(&Oracle, &str) -> bool, name(&mut Oracle, &str) -> (), after_sealed(&Oracle, &str) ->
    u64, after_booked(&Oracle, &str) -> u64, rule_from(&Oracle, &str, Option<u64>) -> u64, upsert(&mut Oracle, &str, checkers::oracle::model::Rule, u64) ->
    Result<(), Refused>, add_contract(&mut Oracle, checkers::oracle::model::Terms, &str, i64) -> Result<u64, Refused>, change_contract(&mut Oracle, &str, &str,
    Option<u64>) -> Result<u64, Refused>, set_merit_order(&mut Oracle, &str, &[String], Option<u64>) -> Result<u64, Refused>, merit_order(&Oracle, &str, u64) ->
    Vec<&checkers::oracle::model::Contract>, ppa(&Oracle, &str) -> Option<&checkers::oracle::model::Contract>);
implements!(Oracle: Clone, Default, Send, Sync);
reads!(Oracle: in_force: checkers::oracle::model::Rules, clock: (u64, u64), assets: BTreeSet<String>, rules: BTreeMap<String,
    checkers::oracle::by_epoch::ByEpoch<checkers::oracle::model::Rule>>, contracts: BTreeMap<String, checkers::oracle::model::Contract>, rosters: BTreeMap<[u8;
    32], Vec<String>>, statements: Vec<checkers::oracle::model::Statement>, seals: Vec<checkers::oracle::model::Seal>, audit: BTreeMap<String, (usize,
    BTreeSet<String>)>, approvals: BTreeSet<(String, u64, String)>);
builds!(checkers::oracle::model::Reading: time: u64, value: i128, totals: [i128; 2], energy: i128, co2: i128, stage: bool);
implements!(checkers::oracle::model::Reading: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::model::Rule: from: Option<String>, to: Option<String>);
calls!(checkers::oracle::model::Rule: names(&checkers::oracle::model::Rule) -> _);
implements!(checkers::oracle::model::Rule: Clone, Debug, Default, Send, Sync);
implements!(checkers::oracle::model::Rules: Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(checkers::oracle::model::Rules: One {} Two {} Three {} Four {} Five {});
builds!(checkers::oracle::model::Seal: asset: String, epoch: u64, version: usize, watermark: usize, residual: i128, position: i128, standing: Option<i128>,
    energy_in: i128, energy_out: i128, co2_in: i128, co2_out: i128, upstream_from: String, upstream_to: String, contracts: Vec<checkers::oracle::model::Served>,
    approvals: Vec<String>, booked: usize);
implements!(checkers::oracle::model::Seal: Clone, Debug, Default, PartialEq, Send, Sync);
builds!(checkers::oracle::model::Served: contract: String, energy: i128, total: Option<i128>, reason: Option<&'static str>);
implements!(checkers::oracle::model::Served: Clone, Debug, PartialEq, Send, Sync);
builds!(checkers::oracle::model::Statement: from: String, to: String, epoch: u64, energy: i128, co2: i128, back: bool, kind: &'static str, label: String, meter:
    Option<String>, closing: Option<String>, contract: Option<String>, value: Option<i128>);
calls!(checkers::oracle::model::Statement: counts(&checkers::oracle::model::Statement) -> (&str, &str, i128, i128));
implements!(checkers::oracle::model::Statement: Clone, Debug, Display, PartialEq, Send, Sync);
builds!(checkers::oracle::model::Terms: id: String, asset: String, partner: String, direction: String, delivery: String, share: Option<u64>, energy: i64,
    load_min: i64, load_max: Option<i64>, energy_total: Option<i64>, valid_from: Option<u64>, valid_until: Option<u64>, price: i64);
implements!(checkers::oracle::model::Terms: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(checkers::oracle::orders: Clearing Filled MarketAction MarketTerms Order Placed Position TRADED);
builds!(checkers::oracle::orders::Clearing: market: String, epoch: u64, block: u64, terms: checkers::oracle::orders::MarketTerms, gate_at: u64, cleared_at: u64,
    price: Option<i128>, volume: i128, surplus: i128, positions: Vec<checkers::oracle::orders::Position>);
implements!(checkers::oracle::orders::Clearing: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
builds!(Filled: energy: i128, payment: i128);
implements!(Filled: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
implements!(MarketAction: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(MarketAction: SetTerms {0: String, 1: Option<checkers::oracle::orders::MarketTerms>} Admit {0: String, 1: Vec<String>} Suspend {0: String, 1:
    Vec<String>} SetOrders {0: Vec<checkers::oracle::orders::Placed>});
builds!(checkers::oracle::orders::MarketTerms: kind: String, price_rule: String, k: u64, gate: u64, horizon: u64, max_energy: i128, min_price: i128, max_price:
    i128, imbalance_buy: i128, imbalance_sell: i128);
implements!(checkers::oracle::orders::MarketTerms: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::orders::Order: is_bid: bool, energy: i128, price: i128);
calls!(checkers::oracle::orders::Order: to_json(&checkers::oracle::orders::Order) -> serde_json::Value);
implements!(checkers::oracle::orders::Order: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::orders::Placed: market: String, asset: String, epoch: u64, revision: u64, orders: Vec<checkers::oracle::orders::Order>);
implements!(checkers::oracle::orders::Placed: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
builds!(checkers::oracle::orders::Position: placed: checkers::oracle::orders::Placed, results: Vec<Filled>, bought: i128, payment: i128);
implements!(checkers::oracle::orders::Position: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(checkers::oracle::parties: Parties);
calls!(Parties: holds(&Parties, &Key, &str, &checkers::oracle::grant::Scope) -> bool, has_grants(&Parties, &Key) -> bool, has_rights(&Parties, &Key) -> bool);
implements!(Parties: Clone, Debug, Default, Send, Sync);
reads!(Parties: joint: bool, admins: BTreeSet<Key>, grants: BTreeSet<checkers::oracle::grant::Grant>, revoked: BTreeSet<Key>);
calls!(checkers::oracle::proof: verify(&serde_json::Value, &[(u64, Key)]) -> Result<Proven, String>);
items!(checkers::oracle::proof: Proven verify);
builds!(Proven: digest: checkers::oracle::digest::Hash, header: String, signers: BTreeSet<u64>);
implements!(Proven: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(checkers::oracle::quantities: allocate(&checkers::oracle::allocation::Community) -> Vec<checkers::oracle::allocation::Delivered>);
items!(checkers::oracle::quantities: allocate);
items!(checkers::oracle::subject: Applied EnvelopeResult Subject);
items!(checkers::oracle::versions: Replacement);
implements!(checkers::oracle::versions::Replacement: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(checkers::services: Findings audit billing bills events forward readings);
implements!(Findings: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Findings: violations: Vec<(u64, String)>, compared: u64);
calls!(checkers::services::audit: check(&Services, &BTreeMap<u64, checkers::oracle::comparison::Payload>, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::audit: check);
calls!(checkers::services::billing: check(&Services, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::billing: check);
calls!(checkers::services::bills: check(&Services, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::bills: check);
calls!(checkers::services::events: check(&Services, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::events: check);
calls!(checkers::services::forward: check(&Services, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::forward: check);
calls!(checkers::services::readings: check(&checkers::history::History, &checkers::oracle::book::Book) -> Findings);
items!(checkers::services::readings: check);
items!(checkers::signatures: attestation certificates chains tokens);
items!(checkers::signatures::attestation: Attestations);
calls!(Attestations: new(BTreeSet<u64>) -> Attestations, distrust_disks(&mut Attestations) -> (), distrust_signer(&mut Attestations, u64) -> (), take_found(&mut
    Attestations) -> Vec<Finding>, on_disk(&mut Attestations, u64, u64, (u64, checkers::oracle::digest::Hash), Option<u64>) -> (), had(&mut Attestations, u64,
    u64) -> (), applied(&mut Attestations, u64, Option<u64>, u64) -> (), entry(&mut Attestations, &[u8], Option<u64>) -> (), tokens(&Attestations,
    &checkers::history::History) -> Vec<(u64, Finding)>, uncomputed(&Attestations, &checkers::history::History) -> Vec<(u64, Finding)>, idle(&Attestations,
    &checkers::history::History, fn(u64) -> Option<u64>) -> Vec<Finding>, check(&Attestations, &checkers::oracle::book::Book) -> Vec<Finding>);
implements!(Attestations: Clone, Debug, Default, Send, Sync);
items!(checkers::signatures::certificates: check);
items!(checkers::signatures::chains: Chains);
calls!(Chains: add(&mut Chains, u64, checkers::oracle::digest::Hash, checkers::oracle::digest::Hash) -> (), signed(&mut Chains, u64,
    checkers::oracle::digest::Hash) -> Option<Finding>, certified(&mut Chains, checkers::oracle::digest::Hash) -> Option<Finding>, has_signed(&Chains, u64,
    checkers::oracle::digest::Hash) -> bool, signatures(&Chains) -> u64);
implements!(Chains: Debug, Default, Send, Sync);
calls!(checkers::signatures::tokens: check(&checkers::history::History, &checkers::oracle::book::Book) -> Vec<String>);
items!(checkers::signatures::tokens: check);
items!(checkers::storage: archive failstop retention);
calls!(checkers::storage::archive: wanting(&str) -> Option<&str>, at_rest(u64, &(dyn DiskView), &BTreeMap<String, checkers::oracle::digest::Hash>) ->
    Vec<String>, tables(&BTreeMap<&str, &Bytes>, &checkers::oracle::book::Book, fn(&Bytes) -> Result<Vec<serde_json::Value>, String>) -> Vec<String>);
items!(checkers::storage::archive: at_rest tables wanting);
calls!(checkers::storage::failstop: stopped(u64, bool, &str) -> Option<String>);
items!(checkers::storage::failstop: Damaged FailStop stopped);
calls!(Damaged: look(&mut Damaged, u64, &(dyn DiskView), bool) -> Option<String>);
implements!(Damaged: Clone, Debug, Default, Send, Sync);
calls!(FailStop: look(&mut FailStop, u64, u64, bool, bool) -> Option<String>);
implements!(FailStop: Clone, Debug, Default, Send, Sync);
calls!(checkers::storage::retention: of_newest_snapshot(&(dyn DiskView)) -> Vec<String>, left_alone(u64, &(dyn DiskView), u64, u64, u64) -> Option<String>,
    at_rest(u64, &(dyn DiskView), u64, &[String], &BTreeSet<String>) -> Vec<String>);
items!(checkers::storage::retention: Retention at_rest left_alone of_newest_snapshot);
calls!(Retention: taken(&mut Retention, u64, &str) -> (), look(&mut Retention, u64, &(dyn DiskView)) -> Option<String>);
implements!(Retention: Clone, Debug, Default, Send, Sync);
items!(checkers::subject: Applied EnvelopeResult Subject);
builds!(checkers::subject::Applied: answers: Vec<checkers::subject::EnvelopeResult>, booked: Vec<(u64, checkers::oracle::model::Statement)>, seals:
    Vec<checkers::oracle::digest::Hash>, block: Option<String>, attested: Vec<Option<String>>, certified: Vec<u64>);
implements!(checkers::subject::Applied: Clone, Debug, Default, PartialEq, Send, Sync);
builds!(checkers::subject::EnvelopeResult: answer: String, duplicate: bool);
implements!(checkers::subject::EnvelopeResult: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(checkers::wal: segments(&(dyn DiskView)) -> Vec<(u64, Vec<checkers::wal::Record>)>, snapshots(&(dyn DiskView)) -> BTreeSet<u64>, snapshot(&(dyn
    DiskView), u64) -> Option<SnapshotFile>, signed(&(dyn DiskView)) -> Option<(u64, [u8; 32])>);
items!(checkers::wal: Changes Directory DiskView Leader LogId Record SnapshotFile Tail Vote segments signed snapshot snapshots);
implements!(Changes: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Changes: records: Vec<checkers::wal::Record>, breaks: Vec<String>);
builds!(Directory: 0: PathBuf);
implements!(Directory: Clone, Debug, DiskView, Send, Sync);
builds!(checkers::wal::Leader: term: u64, node: u64);
implements!(checkers::wal::Leader: Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(LogId: leader: checkers::wal::Leader, index: u64);
implements!(LogId: Clone, Copy, Debug, Default, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
implements!(checkers::wal::Record: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(checkers::wal::Record: Checkpoint {vote: Option<Vote>, purged: Option<LogId>, committed: Option<LogId>} Vote {0: Vote} Entry {0: LogId, 1:
    checkers::oracle::comparison::Payload} Truncate {0: Option<LogId>} Committed {0: LogId} Purge {0: LogId});
builds!(SnapshotFile: index: u64, membership: Option<(Option<u64>, Vec<BTreeSet<u64>>)>, body: Bytes);
implements!(SnapshotFile: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Tail: news(&mut Tail, &(dyn DiskView)) -> Changes);
implements!(Tail: Clone, Debug, Default, Send, Sync);
calls!(checkers::wording: counted(u64, &str) -> String, nodes(Vec<&'_ u64>) -> String, voters(&[BTreeSet<u64>]) -> String, short(&str) -> &str, seal(&str, u64,
    u64) -> String, json(&serde_json::Value) -> String, difference(&serde_json::Value, &serde_json::Value) -> String);
items!(checkers::wording: counted difference json list nodes or_none seal short voters);
constants!(data: WEEK: &str);
items!(data: WEEK);
items!(gridseal: api archive audit backend base bill byzantine client cluster errln fault_injection gateway keys metrics outln runtime start cli alarm breaking
    config events falsify glance identity jwks jwt note order say seams stream);
items!(gridseal::alarm: Alarm Alarms);
literal!(gridseal::alarm::Alarm: index message);
methods!(gridseal::alarm::Alarms: list raised watch);
calls!(gridseal::api: takes_text(&str, &str) -> bool, details(&Action) -> Vec<String>, summary(&Action) -> String, terms_in_words(&Terms) -> String, reads(&str)
    -> bool, normalized_id(&str) -> Option<String>);
items!(gridseal::api: backend details normalized_id quoted_id reads router summary takes_text terms_in_words);
items!(gridseal::api::backend: Backend ChangeRefusal Health NodeStatus Receipt Registry RequestError Unanswered);
literal!(gridseal::api::backend::NodeStatus: node leader silent_for term applied committed ready_at voters configs learners alarms pending backlog disk);
methods!(gridseal::api::backend::NodeStatus: current_leader);
literal!(gridseal::api::backend::Receipt: index position outcome duplicate now);
items!(gridseal::api::backend::Unanswered: NoLeader Busy Unknown Alarmed UnsignedRefused TooLarge TooManyArchived ArchiveBusy Damaged Stopping);
calls!(gridseal::archive: decode(Epoch, Bounds, &[Bytes]) -> std::io::Result<ArchivedEpoch>);
items!(gridseal::archive: ArchiveStatus decode);
builds!(ArchiveStatus: epochs: u64, bytes: u64, loads: u64, thaws: u64, waits: u64, damaged: u64, mended: u64);
implements!(ArchiveStatus: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(gridseal::archive::ArchiveStatus: epochs bytes loads thaws waits damaged mended);
constants!(gridseal::audit: NOT_KEPT: &str);
items!(gridseal::audit: NOT_KEPT kept_log record replay);
items!(gridseal::audit::kept_log: Contents Part);
calls!(Contents: split(&[u8]) -> Result<(Option<Contents>, &[u8]), DecodeError>, push(&mut Contents, u64, &Record) -> (), pack_tail(&Contents) ->
    std::io::Result<Bytes>, tail_chunks(&Contents) -> _);
implements!(Contents: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Contents: chunks: Vec<Attachment>);
builds!(Part: content: Bytes, last: bool);
implements!(Part: Clone, Debug, Send, Sync);
calls!(gridseal::audit::record: pack(&[Bytes]) -> std::io::Result<Bytes>, unpack(&[u8]) -> std::io::Result<Vec<(u64, Record)>>);
items!(gridseal::audit::record: Record pack unpack);
calls!(Record: encode(&Record, u64) -> Vec<u8>);
implements!(Record: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Record: Entry {0: Payload} Recovery {0: Box<Recovery>, 1: Cosignatures});
items!(gridseal::audit::replay: AuditError Replay Report);
implements!(AuditError: Debug, Display, From<Error>, Send, Sync, std::error::Error);
variants!(AuditError: Mismatch {0: String} Io {0: Error});
calls!(Replay: new(Genesis, File, EvictionPolicy) -> Replay, apply(&mut Replay, u64, Record) -> Result<(), AuditError>, billing_runs(&Replay) -> usize,
    has_markets(&Replay) -> bool, clearings(&Replay) -> usize, certified(&Replay) -> Option<u64>, finish(Replay, &[(u64, Digest)]) -> Result<Report,
    AuditError>);
implements!(Replay: Send, Sync);
builds!(Report: entries: u64, index: u64, actions: u64, refused: u64, seals: u64, blocks: u64, certified: u64, newest: Option<(u64, Digest)>, voters:
    BTreeSet<NodeId>, recoveries: u32, dissenters: BTreeMap<NodeId, u64>);
implements!(Report: Clone, Debug, Default, Eq, PartialEq, Send, Serialize, Sync);
items!(gridseal::backend: Backend ChangeRefusal Health NodeStatus Receipt Registry RequestError Unanswered);
implements!(ChangeRefusal: Clone, Debug, DeserializeOwned, Display, Eq, PartialEq, Send, Serialize, Sync, std::error::Error);
variants!(ChangeRefusal: NoMajorityLeft {voters: Vec<NodeId>, silent: Vec<NodeId>} NodeExists {node: NodeId} UnknownNode {node: NodeId} BadAddress {node:
    NodeId});
implements!(Health: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Health: removed: bool, changing: bool, registry: Arc<Registry>, unreachable: BTreeMap<NodeId, String>, broken_link: Option<LeaderLink>, round_trips:
    BTreeMap<NodeId, Duration>, recent_elections: usize, timing: Timing, refusing_values: Option<String>, host: HostStatus, disk_wait: Duration, unendorsed:
    usize, sealing: Sealing, lag_ms: Option<i64>, skew_ms: Option<i64>, jump_blocked_by: Vec<NodeId>);
builds!(NodeStatus: node: NodeId, leader: Option<NodeId>, silent_for: Option<Duration>, term: u64, applied: u64, committed: u64, ready_at: Option<u64>, voters:
    Vec<NodeId>, configs: Vec<BTreeSet<NodeId>>, learners: Vec<NodeId>, alarms: Vec<String>, pending: usize, backlog: u64, disk: DiskWork);
calls!(NodeStatus: current_leader(&NodeStatus) -> Option<NodeId>);
implements!(NodeStatus: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Receipt: index: u64, position: u32, outcome: Outcome, duplicate: bool, now: Timestamp);
implements!(Receipt: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(Registry: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Registry: keys: BTreeMap<NodeId, PublicKey>, revoked: BTreeSet<PublicKey>, addresses: BTreeMap<NodeId, String>, removed: BTreeSet<NodeId>);
implements!(RequestError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(RequestError: NoLeader {} Busy {retry_after: Duration} RateLimited {why: String, retry_after: Duration} LowResources {why: String} Unknown {} Alarmed
    {reason: String} UnsignedRefused {} TooLarge {} TooManyArchived {needed: usize, most: usize} ArchiveBusy {retry_after: Duration} Damaged {why: String}
    Stopping {} Removed {} DiskHung {} ChangeRefused {0: ChangeRefusal} MemberTooOld {nodes: Vec<NodeId>} MemberVersionUnknown {nodes: Vec<NodeId>});
items!(gridseal::base: config output seams stream_protocol);
calls!(gridseal::base::config: check_address(&str) -> Result<(), String>, api_url(&str) -> String, split_scheme(&str) -> (bool, &str));
constants!(gridseal::base::config: SHIPPED: &str);
items!(gridseal::base::config: Actors Archiving Cluster ConfigError HttpsFiles Limits Log Member PeerTlsMode SHIPPED Sealing Timing Tls api_url check_address
    split_scheme);
builds!(Actors: balancing: usize);
calls!(Actors: parse(&str, &str) -> Result<Actors, ConfigError>, read(&Path) -> Result<Actors, ConfigError>);
implements!(Actors: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Archiving: after_epochs: u64, keep_seals: usize, keep_statements: usize, most_seals: usize, most_statements: usize, cache_statements: usize);
calls!(Archiving: policy(&Archiving) -> EvictionPolicy);
implements!(Archiving: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Cluster: source: String, epoch_ms: u64, development: bool, nodes: Vec<Member>, timing: Timing, log: Log, limits: Limits, seal: Sealing, archive:
    Archiving);
calls!(Cluster: parse(&str, &str) -> Result<Cluster, ConfigError>, read(&Path) -> Result<Cluster, ConfigError>, shipped() -> Cluster, is_shipped(&Cluster) ->
    bool, node(&Cluster, u64) -> Option<&Member>, founders(&Cluster) -> _);
implements!(Cluster: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(ConfigError: file: String, line: usize, field: String, message: String);
implements!(ConfigError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
builds!(HttpsFiles: cert: PathBuf, key: PathBuf);
implements!(HttpsFiles: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Limits: body_bytes: usize, batch: usize, pending: usize, memory_bytes: usize);
implements!(Limits: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Log: snapshot_after_entries: u64, snapshot_after_bytes: u64, keep_entries: u64, keep_bytes: u64, segment_bytes: u64, batch_bytes: usize);
implements!(Log: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Member: id: u64, api: String, peer: String, bind_api: String, bind_peer: String, genesis: bool);
implements!(Member: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(PeerTlsMode: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
variants!(PeerTlsMode: Off {} Preferred {} Required {});
builds!(Sealing: auto: bool, grace_epochs: u64);
implements!(Sealing: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Timing: heartbeat_ms: u64, election_min_ms: u64, election_max_ms: u64, request_ms: u64);
implements!(Timing: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Tls: peers: PeerTlsMode, ca: Option<PathBuf>, pinned: BTreeMap<NodeId, PublicKey>, https: BTreeMap<NodeId, HttpsFiles>);
calls!(Tls: parse(&str, &str) -> Result<Tls, ConfigError>, read(&Path) -> Result<Tls, ConfigError>);
implements!(Tls: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(gridseal::base::output: eprint_line(Arguments<'_>) -> (), print_line(Arguments<'_>) -> (), print_text(String) -> std::io::Result<()>);
items!(gridseal::base::output: eprint_line print_line print_text);
items!(gridseal::base::seams: Clock Entropy Seams SystemClock SystemEntropy);
builds!(Seams: disk: Arc<(dyn Disk)>, network: Arc<(dyn Network)>, clock: Arc<(dyn Clock)>, entropy: Arc<(dyn Entropy)>);
implements!(Seams: Clone, Send, Sync);
implements!(SystemClock: Clock, Clone, Copy, Debug, Default, Send, Sync);
implements!(SystemEntropy: Clone, Copy, Debug, Default, Entropy, Send, Sync);
calls!(gridseal::base::stream_protocol: take(&mut _, usize) -> Result<Option<gridseal::base::stream_protocol::Frame>,
    gridseal::base::stream_protocol::FrameError>);
constants!(gridseal::base::stream_protocol: PROTOCOL: &str, PATH: &str);
items!(gridseal::base::stream_protocol: Frame FrameError PATH PROTOCOL StreamRequest StreamResponse take);
builds!(gridseal::base::stream_protocol::Frame: kind: u8, number: u64, content: Bytes);
implements!(gridseal::base::stream_protocol::Frame: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(gridseal::base::stream_protocol::FrameError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(gridseal::base::stream_protocol::FrameError: TooShort {0: usize} TooLong {bytes: usize, limit: usize});
calls!(gridseal::base::stream_protocol::StreamRequest: settle(&Action, Option<Nonce>) -> gridseal::base::stream_protocol::StreamRequest,
    put(&gridseal::base::stream_protocol::StreamRequest, u64, &mut _) -> (), read(gridseal::base::stream_protocol::Frame) ->
    Option<gridseal::base::stream_protocol::StreamRequest>);
implements!(gridseal::base::stream_protocol::StreamRequest: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(gridseal::base::stream_protocol::StreamRequest: Settle {nonce: Option<Nonce>, action: Bytes} Envelope {0: Bytes});
calls!(gridseal::base::stream_protocol::StreamResponse: retry_after(&gridseal::base::stream_protocol::StreamResponse) -> Option<Duration>,
    put(&gridseal::base::stream_protocol::StreamResponse, u64, &mut _) -> (), read(gridseal::base::stream_protocol::Frame) ->
    std::io::Result<gridseal::base::stream_protocol::StreamResponse>);
implements!(gridseal::base::stream_protocol::StreamResponse: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(gridseal::base::stream_protocol::StreamResponse: Done {index: u64, first: u32, count: u32, now: Timestamp} Failed {status: u16, now: Timestamp, code:
    String, message: String});
constants!(gridseal::bill: FORMAT: &str);
items!(gridseal::bill: Bill FORMAT Format Invalid Period PeriodError Proof Since TooLarge invoice);
calls!(gridseal::bill::Bill: render(&gridseal::bill::Bill, gridseal::bill::Format) -> String, of(&gridseal::bill::Proof) -> Result<gridseal::bill::Bill,
    gridseal::bill::Invalid>, verify(&gridseal::bill::Proof, &Genesis) -> Result<gridseal::bill::Bill, gridseal::bill::Invalid>,
    is_confirmed(&gridseal::bill::Bill) -> bool, is_final(&gridseal::bill::Bill) -> bool, why_not_final(&gridseal::bill::Bill) -> Option<String>,
    only_unchecked(&gridseal::bill::Bill) -> Option<u64>, why_no_amount(&gridseal::bill::Bill) -> Option<&'static str>, without_finality(&gridseal::bill::Bill)
    -> Option<gridseal::bill::Bill>, warning(&gridseal::bill::Bill) -> Option<String>);
implements!(gridseal::bill::Bill: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
constants!(gridseal::bill::Format: ALL: [gridseal::bill::Format; 4]);
implements!(gridseal::bill::Format: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(gridseal::bill::Format: Text {} Csv {} Html {} Json {});
implements!(gridseal::bill::Invalid: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
builds!(gridseal::bill::Period: first: Epoch, last: Epoch, zone: String);
calls!(gridseal::bill::Period: parse(Option<&str>, (Option<&str>, Option<&str>), &str, u64) -> Result<gridseal::bill::Period, gridseal::bill::PeriodError>);
implements!(gridseal::bill::Period: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(gridseal::bill::PeriodError: field: &'static str, expected: String);
implements!(gridseal::bill::PeriodError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(gridseal::bill::Proof: meter_gaps(&gridseal::bill::Proof) -> Option<String>, has_fills(&gridseal::bill::Proof) -> bool, parse(&str) -> _,
    to_json(&gridseal::bill::Proof) -> String, corrected(&gridseal::bill::Proof) -> Option<&gridseal::bill::Proof>, baseline(&gridseal::bill::Proof,
    &gridseal::bill::Period) -> &gridseal::bill::Proof, unfollowed_corrections(&gridseal::bill::Proof, &gridseal::bill::Proof) -> Option<String>,
    reference(&gridseal::bill::Proof) -> Digest);
implements!(gridseal::bill::Proof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(gridseal::bill::Proof: genesis: Genesis, asset: AssetId, period: gridseal::bill::Period, as_of: u64, since: Option<Box<gridseal::bill::Since>>);
builds!(gridseal::bill::Since: earlier: gridseal::bill::Proof, current: Option<gridseal::bill::Proof>);
implements!(gridseal::bill::Since: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(gridseal::bill::TooLarge: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(gridseal::bill::invoice: csv(&[(Invoice, gridseal::bill::invoice::Letterhead)], bool) -> String, lines_csv(&[(Invoice,
    gridseal::bill::invoice::Letterhead)], bool) -> String, number_of_page(&str) -> Option<&str>, amount(i64, u32) -> String, money(i64) -> String, kwh(i64) ->
    String, html(&billing::Proof, &gridseal::bill::invoice::Letterhead) -> String, draft_html(&Invoice, &str, &gridseal::bill::invoice::Letterhead) -> String,
    text(&Invoice) -> String);
constants!(gridseal::bill::invoice: TABLE: &str, LINES: &str);
items!(gridseal::bill::invoice: LINES Letterhead TABLE amount csv draft_html html kwh lines_csv money number_of_page text);
calls!(gridseal::bill::invoice::Letterhead: of_page(&str, &billing::Proof) -> Option<gridseal::bill::invoice::Letterhead>);
implements!(gridseal::bill::invoice::Letterhead: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(gridseal::bill::invoice::Letterhead: issuer: Vec<String>, recipient: Vec<String>, iban: String, date: String, payment: Vec<String>, partners:
    BTreeMap<String, String>, vat_notes: Vec<String>);
items!(gridseal::breaking: Broken CutNetwork Harm Order Parent Reply SlowDisk Suffered written);
literal!(gridseal::breaking::Broken: nodes links);
methods!(gridseal::breaking::Broken: has);
items!(gridseal::breaking::Harm: Cut Deaf Mute Slow Wrong Stop Kill Mend);
literal!(gridseal::breaking::Order: node harm other);
methods!(gridseal::breaking::Parent: at_standard_input);
items!(gridseal::breaking::Reply: Answer Suffer);
items!(gridseal::byzantine: ByzantineConfig Misbehaviour);
builds!(ByzantineConfig: from: u64, what: Misbehaviour);
calls!(ByzantineConfig: is_of_ledger(&ByzantineConfig) -> bool);
implements!(ByzantineConfig: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(Misbehaviour: forges_snapshots(Misbehaviour) -> bool, forges_log(Misbehaviour) -> bool);
constants!(Misbehaviour: FORGERIES: &[Misbehaviour]);
implements!(Misbehaviour: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(Misbehaviour: Books {} Seals {} Signs {} Withholds {} ForgedBalance {} ForgedContract {} ForgedGrant {} ForgedVoters {} ForgedOrder {} ForgedArchive
    {} NoCertificate {} TwoLogs {} DropsWrites {} FalseAlarms {} WrongTime {} DropsCheckpoints {} DropsVoters {} SelfSigned {});
calls!(gridseal::cli: main() -> ExitCode);
items!(gridseal::cli: WEEK main);
awaits!(gridseal::client: connect(&str) -> std::io::Result<BoxStream>);
calls!(gridseal::client: trust_ca_file(&Path) -> Result<(), String>, missing_in_words(&serde_json::Value) -> String);
items!(gridseal::client: ApiRequest ApiResponse Client Error RawResponse connect missing_in_words stream trust_ca_file Answer Ask Reply);
literal!(gridseal::client::Answer: status body node now);
methods!(gridseal::client::Answer: code is_ok ok);
builds!(gridseal::client::ApiRequest: action: String, body: Option<Bytes>, content_type: &'static str, key: Option<String>, local: bool);
calls!(gridseal::client::ApiRequest: new(&str, &serde_json::Value) -> gridseal::client::ApiRequest, bytes(&str, &'static str, Bytes) ->
    gridseal::client::ApiRequest, once(&str, &serde_json::Value, String) -> gridseal::client::ApiRequest, local(gridseal::client::ApiRequest) ->
    gridseal::client::ApiRequest, get(&str) -> gridseal::client::ApiRequest);
implements!(gridseal::client::ApiRequest: Clone, Debug, Send, Sync);
builds!(gridseal::client::ApiResponse: status: u16, body: serde_json::Value, node: String, now: Option<u64>);
calls!(gridseal::client::ApiResponse: is_ok(&gridseal::client::ApiResponse) -> bool, code(&gridseal::client::ApiResponse) -> &str,
    pending(&gridseal::client::ApiResponse) -> Option<String>, done(gridseal::client::ApiResponse, &str) -> Result<serde_json::Value, gridseal::client::Error>,
    ok(gridseal::client::ApiResponse, &str) -> Result<serde_json::Value, gridseal::client::Error>);
implements!(gridseal::client::ApiResponse: Clone, Debug, PartialEq, Send, Sync);
literal!(gridseal::client::Ask: action body content_type key local);
methods!(gridseal::client::Ask: bytes get local new);
awaits!(gridseal::client::Client: request_all(&gridseal::client::Client, &gridseal::client::ApiRequest) -> Result<Vec<Result<gridseal::client::ApiResponse,
    String>>, gridseal::client::Error>, call(&gridseal::client::Client, usize, &gridseal::client::ApiRequest) -> Result<gridseal::client::ApiResponse,
    gridseal::client::Error>, request(&gridseal::client::Client, usize, &gridseal::client::ApiRequest) -> Result<Result<gridseal::client::ApiResponse, String>,
    gridseal::client::Error>, send(&gridseal::client::Client, usize, &gridseal::client::ApiRequest) -> Result<Result<gridseal::client::RawResponse, String>,
    gridseal::client::Error>, leader(&gridseal::client::Client) -> Option<usize>, token(&gridseal::client::Client, Duration) -> Result<String,
    gridseal::client::Error>, submit(&gridseal::client::Client, &Action) -> Result<gridseal::client::ApiResponse, gridseal::client::Error>);
calls!(gridseal::client::Client: new(Vec<String>, Duration) -> gridseal::client::Client, with_progress(gridseal::client::Client, fn(&str) -> ()) ->
    gridseal::client::Client, with_token(gridseal::client::Client, String) -> gridseal::client::Client, with_response_limit(gridseal::client::Client, usize) ->
    gridseal::client::Client, len(&gridseal::client::Client) -> usize, is_empty(&gridseal::client::Client) -> bool, address(&gridseal::client::Client, usize) ->
    &str, with_key(gridseal::client::Client, SigningKey, Option<&Genesis>) -> gridseal::client::Client, signer(&gridseal::client::Client) -> Option<PublicKey>);
implements!(gridseal::client::Client: Debug, Send, Sync);
methods!(gridseal::client::Client: address ask ask_all call is_empty leader len send);
implements!(gridseal::client::Error: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(gridseal::client::Error: Refused Impossible NoAnswer);
variants!(gridseal::client::Error: Refused {0: String} Impossible {0: String} NoAnswer {0: String});
builds!(gridseal::client::RawResponse: status: u16, body: Bytes, now: Option<u64>);
calls!(gridseal::client::RawResponse: is_ok(&gridseal::client::RawResponse) -> bool);
implements!(gridseal::client::RawResponse: Clone, Debug, Eq, PartialEq, Send, Sync);
literal!(gridseal::client::Reply: status body now);
methods!(gridseal::client::Reply: is_ok);
items!(gridseal::client::stream: StreamClient);
awaits!(gridseal::client::stream::StreamClient: connect(&str) -> std::io::Result<gridseal::client::stream::StreamClient>,
    settle(&gridseal::client::stream::StreamClient, Vec<Settlement>, Option<Nonce>) -> std::io::Result<gridseal::base::stream_protocol::StreamResponse>,
    set(&gridseal::client::stream::StreamClient, Vec<Settlement>, Option<Nonce>) -> std::io::Result<gridseal::base::stream_protocol::StreamResponse>,
    submit(&gridseal::client::stream::StreamClient, &Envelope) -> std::io::Result<gridseal::base::stream_protocol::StreamResponse>,
    request(&gridseal::client::stream::StreamClient, gridseal::base::stream_protocol::StreamRequest) ->
    std::io::Result<gridseal::base::stream_protocol::StreamResponse>);
implements!(gridseal::client::stream::StreamClient: Clone, Debug, Send, Sync);
methods!(gridseal::client::stream::StreamClient: ask connect set settle submit);
items!(gridseal::cluster: disk_log recovery restored);
awaits!(gridseal::cluster::disk_log: read(&Image) -> std::io::Result<(Contents, Option<(u64, Digest)>)>);
items!(gridseal::cluster::disk_log: read);
calls!(gridseal::cluster::recovery: group_id(&Genesis, &Lineage) -> [u8; 32]);
items!(gridseal::cluster::recovery: RecoveryError Source group_id);
implements!(RecoveryError: Debug, Display, From<Error>, Send, Sync, std::error::Error);
variants!(RecoveryError: Disk {0: Error} OtherCluster {} Empty {} Refused {0: Refusal} Snapshot {0: String});
awaits!(Source: load(Image, &Genesis) -> Result<Source, RecoveryError>, load_knowing(Image, &Genesis, Lineage) -> Result<Source, RecoveryError>, recover(Source,
    Vec<ledger::log::voters::Member>, (&SigningKey, Digest), (NodeId, Arc<(dyn Disk)>)) -> Result<(Recovery, Lineage), RecoveryError>, carry_out(Source,
    &Recovery, Cosignatures, (NodeId, Arc<(dyn Disk)>)) -> Result<Lineage, RecoveryError>);
calls!(Source: warning(&Source) -> Option<&'static str>, ledger(&Source) -> &Ledger, kept_log(&Source) -> Option<&Contents>, image(&Source) -> &Image,
    cut(&Source) -> u64, unconfirmed_requests(&Source) -> usize, propose(&Source, Vec<ledger::log::voters::Member>, &SigningKey, Digest) -> Recovery);
implements!(Source: Send, Sync);
awaits!(gridseal::cluster::restored: mark(Arc<(dyn Disk)>, State) -> std::io::Result<()>);
items!(gridseal::cluster::restored: State mark);
implements!(State: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(State: Quarantined {} Restoring {} Joined {});
items!(gridseal::config: Archiving Cluster ConfigError Limits Log Member SHIPPED Sealing Timing);
literal!(gridseal::config::Archiving: after_epochs keep_seals keep_statements most_seals most_statements cache_statements);
methods!(gridseal::config::Archiving: policy);
literal!(gridseal::config::Cluster: source epoch_ms development nodes timing log limits seal archive);
methods!(gridseal::config::Cluster: founders is_shipped node parse read shipped);
literal!(gridseal::config::ConfigError: file line field message);
literal!(gridseal::config::Limits: body_bytes batch pending memory_bytes);
literal!(gridseal::config::Log: snapshot_after_entries snapshot_after_bytes keep_entries keep_bytes segment_bytes batch_bytes);
literal!(gridseal::config::Member: id api peer bind_api bind_peer genesis);
literal!(gridseal::config::Sealing: auto grace_epochs);
literal!(gridseal::config::Timing: heartbeat_ms election_min_ms election_max_ms request_ms);
items!(gridseal::events: Events Happened Heard Listener);
methods!(gridseal::events::Events: end listen put);
items!(gridseal::events::Happened: Applied Leader Alarm);
items!(gridseal::events::Heard: Happened Gap);
methods!(gridseal::events::Listener: next position);
items!(gridseal::falsify: Falsify Wrong);
literal!(gridseal::falsify::Falsify: from what);
methods!(gridseal::falsify::Falsify: is_of_ledger);
items!(gridseal::falsify::Wrong: Books Seals Signs Withholds);
items!(gridseal::fault_injection: ActiveFaults CutNetwork Delays FaultCommand FaultKind FaultState LiveCommand LiveState LiveStatus ParentChannel ParentMessage
    ParentRequest SlowDisk byzantine json_line);
implements!(ActiveFaults: Clone, Debug, Send, Sync);
builds!(FaultCommand: node: NodeId, harm: FaultKind, other: Option<NodeId>);
implements!(FaultCommand: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(FaultKind: Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(FaultKind: Cut {} Deaf {} Mute {} Slow {} Wrong {} Stop {} Kill {} Mend {} Delay {} Lose {} Heal {});
builds!(FaultState: nodes: BTreeMap<NodeId, BTreeSet<FaultKind>>, links: BTreeSet<(NodeId, NodeId)>);
calls!(FaultState: has(&FaultState, NodeId, FaultKind) -> bool);
implements!(FaultState: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(LiveCommand: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(LiveCommand: Show {} Start {} Stop {});
implements!(LiveState: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(LiveState: Preparing {} Unavailable {} Off {} Trading {} Waiting {} Finished {});
builds!(LiveStatus: state: LiveState, message: String, first: u64, traded: u64, limit: u64);
implements!(LiveStatus: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
calls!(ParentChannel: at_standard_input(NodeId) -> std::io::Result<(ParentChannel, ActiveFaults, _)>);
implements!(ParentChannel: Clone, Debug, Send, Sync);
implements!(ParentMessage: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
variants!(ParentMessage: Answer {0: Result<FaultState, String>} Suffer {0: FaultState} Live {0: Result<LiveStatus, String>} Delays {0: Delays});
implements!(ParentRequest: Clone, Copy, Debug, DeserializeOwned, Send, Serialize, Sync);
variants!(ParentRequest: Fault {0: Option<FaultCommand>} Live {0: LiveCommand} Delay {0: FaultCommand, 1: u64});
items!(gridseal::fault_injection::byzantine: ByzantineConfig Misbehaviour);
calls!(gridseal::gateway: sign_envelope(&SigningKey, ClusterId, Nonce, Timestamp, Action) -> Envelope);
items!(gridseal::gateway: Backend Gateway NodeStatus Receipt RequestError sign_envelope Unanswered);
calls!(Gateway: archive_shares_taken(&Gateway) -> usize, enable_fault_injection(&Gateway, ParentChannel) -> (), report_host(&Gateway, HostStatus, Timestamp) ->
    (), alarms(&Gateway) -> &Alarms, waiting(&Gateway) -> Vec<(u64, bool)>);
implements!(Gateway: Backend, Clone, Send, Sync);
methods!(gridseal::gateway::Gateway: alarms let_break room_taken waiting);
items!(gridseal::glance: Glance Summary);
literal!(gridseal::glance::Glance: cluster begun applied now state newest rules unaware);
methods!(gridseal::glance::Glance: of);
literal!(gridseal::glance::Summary: header digest signatures certified);
methods!(gridseal::glance::Summary: of);
items!(gridseal::identity: Fill Identity IdentityError admin_key_path ensure_key gateway_key_path genesis_path init key_x load_genesis node_dir node_key_path
    os_entropy parse_key_x peers_key_path public read_genesis read_key renew_key sign_envelope);
literal!(gridseal::identity::Identity: node genesis node_key gateway_key peers_secret);
methods!(gridseal::identity::Identity: load);
items!(gridseal::identity::IdentityError: NoGenesis NoPeersKey File Exposed Disagreement WrongKey);
items!(gridseal::jwks: jwk parse set);
items!(gridseal::jwt: Claims MAX_TOKEN TYP_SEAL Token decode issue issuer);
literal!(gridseal::jwt::Claims: asset_id epoch upstream balancesum energy co2eq audit_id version digest block cluster iat);
fields!(gridseal::jwt::Token: payload kid);
methods!(gridseal::jwt::Token: verify);
items!(gridseal::keys: https identity jwks jwt reader_token);
items!(gridseal::keys::https: HttpsIdentity);
calls!(HttpsIdentity: expires(&HttpsIdentity) -> Option<Timestamp>, reload(&HttpsIdentity, &HttpsFiles) -> Result<(), String>, reload_for(&HttpsIdentity,
    &HttpsFiles, Option<&str>) -> Result<(), String>, load(&HttpsFiles) -> Result<HttpsIdentity, String>);
implements!(HttpsIdentity: Clone, Debug, Send, Sync);
calls!(gridseal::keys::identity: generation_path(&Path) -> PathBuf, load_generation_keys(&Path, &Genesis) -> Result<BTreeMap<NodeId, PublicKey>, IdentityError>,
    load_lineage(&Path, &Genesis) -> Result<Lineage, IdentityError>, write_generation(&Path, Lineage, Recovery) -> Result<(), IdentityError>,
    create_private_dir(&Path) -> std::io::Result<()>, ensure_key(&Path, Fill<'_>) -> Result<SigningKey, IdentityError>, os_entropy(&mut [u8]) ->
    std::io::Result<()>, read_key(&Path) -> Result<SigningKey, IdentityError>, renew_key(&Path, Fill<'_>) -> Result<SigningKey, IdentityError>, init(&Path,
    &Cluster, Timestamp, Fill<'_>) -> Result<Genesis, IdentityError>, init_with_rules(&Path, &Cluster, Timestamp, Option<u32>, Fill<'_>) -> Result<Genesis,
    IdentityError>, init_shaped(&Path, &Cluster, Timestamp, fn(Genesis) -> Genesis, Fill<'_>) -> Result<Genesis, IdentityError>, write_genesis(&Path, &Genesis)
    -> Result<(), IdentityError>, load_genesis(&Path) -> Result<Genesis, IdentityError>, read_genesis(&Path) -> Result<Genesis, IdentityError>,
    genesis_path(&Path) -> PathBuf, node_dir(&Path, u64) -> PathBuf, node_key_path(&Path, u64) -> PathBuf, gateway_key_path(&Path) -> PathBuf,
    admin_key_path(&Path) -> PathBuf, peers_key_path(&Path) -> PathBuf, backup_manifest_path(&Path) -> PathBuf, key_x(&PublicKey) -> String, parse_key_x(&str)
    -> Result<PublicKey, String>, public(&SigningKey) -> PublicKey, parse_genesis(&str) -> Result<Genesis, String>);
items!(gridseal::keys::identity: Fill Identity IdentityError admin_key_path backup_manifest_path card create_private_dir ensure_key gateway_key_path
    generation_path genesis_path init init_shaped init_with_rules key_x load_generation_keys load_genesis load_lineage node_dir node_key_path os_entropy
    parse_genesis parse_key_x peers_key_path public read_genesis read_key renew_key sign_envelope write_generation write_genesis);
builds!(Identity: node: u64, genesis: Genesis, node_key: SigningKey, gateway_key: Option<SigningKey>, peers_secret: Secret);
calls!(Identity: load(&Path, u64, &Cluster) -> Result<Identity, IdentityError>);
implements!(Identity: Clone, Debug, Send, Sync);
implements!(IdentityError: Debug, Display, Send, Sync, std::error::Error);
variants!(IdentityError: NoGenesis {0: PathBuf} NoPeersKey {0: PathBuf} File {path: PathBuf, what: String} Exposed {path: PathBuf, mode: u32} Disagreement
    {cluster: String, genesis: PathBuf, field: String, here: String, there: String} WrongKey {path: PathBuf, role: String, found: String, expected: String});
items!(gridseal::keys::identity::card: Card Founders);
builds!(Card: name: String, api: String, peer: String, created: Timestamp, node_key: PublicKey, admin_key: PublicKey);
calls!(Card: issue(&str, (&str, &str), Timestamp, [&SigningKey; 2]) -> Result<String, String>, issue_with_rules(&str, (&str, &str), Timestamp, [&SigningKey; 2],
    u32) -> Result<String, String>, parse(&str) -> Result<Card, String>, parse_with_rules(&str) -> Result<(Card, u32), String>);
implements!(Card: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Founders: new(Vec<Card>) -> Result<Founders, String>, iter(&Founders) -> _, genesis(&Founders, u64, u32) -> Genesis, cluster_file(&Founders, u64) ->
    String);
implements!(Founders: Clone, Debug, Send, Sync);
calls!(gridseal::keys::jwks: set(Vec<(u64, PublicKey)>) -> serde_json::Value, jwk(Option<u64>, &PublicKey) -> serde_json::Value, parse(&str) -> Result<Vec<(u64,
    PublicKey)>, String>);
items!(gridseal::keys::jwks: jwk parse set);
calls!(gridseal::keys::jwt: issuer(&PublicKey) -> String, issue(&gridseal::keys::jwt::Claims, &PublicKey, fn(&[u8]) -> Signature) -> String, decode(&str) ->
    Option<gridseal::keys::jwt::Token>);
constants!(gridseal::keys::jwt: TYP_SEAL: &str, MAX_TOKEN: usize);
items!(gridseal::keys::jwt: Claims MAX_TOKEN TYP_SEAL Token decode issue issuer);
builds!(gridseal::keys::jwt::Claims: asset_id: String, epoch: u64, upstream: String, balancesum: serde_json::Value, energy: serde_json::Value, co2eq:
    serde_json::Value, audit_id: String, version: u32, digest: String, block: u64, cluster: String, iat: u64);
implements!(gridseal::keys::jwt::Claims: Clone, Debug, PartialEq, Send, Serialize, Sync);
calls!(gridseal::keys::jwt::Token: verify(&gridseal::keys::jwt::Token, &PublicKey) -> bool);
implements!(gridseal::keys::jwt::Token: Clone, Debug, PartialEq, Send, Sync);
reads!(gridseal::keys::jwt::Token: payload: serde_json::Value, kid: Option<String>);
calls!(gridseal::keys::reader_token: issue(&SigningKey, ClusterId, Timestamp) -> String, verify(&str, ClusterId, Timestamp) -> Result<(PublicKey, Timestamp),
    gridseal::keys::reader_token::TokenError>);
constants!(gridseal::keys::reader_token: LONGEST_MS: u64);
items!(gridseal::keys::reader_token: LONGEST_MS TokenError issue verify);
implements!(gridseal::keys::reader_token::TokenError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(gridseal::keys::reader_token::TokenError: Malformed {} BadSignature {} ForeignCluster {} Expired {} TooLong {} NotYetValid {});
items!(gridseal::metrics: Metrics);
calls!(Metrics: new() -> Metrics, answered(&Metrics, &'static str, u16, Duration) -> (), text(&Metrics, &(dyn Backend), bool) -> String);
implements!(Metrics: Default, Send, Sync);
methods!(gridseal::metrics::Metrics: answered new text);
items!(gridseal::order: Done LIFETIME_MS NotDone Order TYP_ORDER Task issue read);
items!(gridseal::order::Done: Leads Snapshot);
items!(gridseal::order::NotDone: Repeated NotLeader Impossible Unknown Stopping);
literal!(gridseal::order::Order: cluster node order not_after nonce);
methods!(gridseal::order::Order: digest);
items!(gridseal::order::Task: Transfer Snapshot);
items!(gridseal::runtime: admin_command alarm events host status);
calls!(gridseal::runtime::admin_command: issue(&AdminCommand, &PublicKey, fn(&[u8]) -> Signature) -> String, read(&str, NodeId, &Genesis, Timestamp) ->
    Result<Option<AdminCommand>, Refusal>);
constants!(gridseal::runtime::admin_command: TYP_ORDER: &str, LIFETIME_MS: u64);
items!(gridseal::runtime::admin_command: AdminCommand AdminError AdminOutcome AdminTask LIFETIME_MS TYP_ORDER issue read);
builds!(AdminCommand: cluster: ClusterId, node: NodeId, order: AdminTask, not_after: Timestamp, nonce: String);
calls!(AdminCommand: digest(&AdminCommand) -> Digest);
implements!(AdminCommand: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(AdminError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(AdminError: Repeated {} NotLeader {leader: Option<NodeId>} Impossible {0: String} Unknown {0: String} Stopping {});
implements!(AdminOutcome: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(AdminOutcome: Leads {0: NodeId} Snapshot {0: Option<u64>} Intact {});
implements!(AdminTask: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(AdminTask: Transfer {to: NodeId} Snapshot {} Repair {file: Digest});
items!(gridseal::runtime::alarm: Alarm Alarms);
builds!(Alarm: index: u64, message: String);
implements!(Alarm: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
calls!(Alarms: raise(&Alarms, u64, String) -> (), raised(&Alarms) -> bool, list(&Alarms) -> Vec<Alarm>, watch(&Alarms) -> Receiver<bool>);
implements!(Alarms: Clone, Debug, Default, Send, Sync);
items!(gridseal::runtime::events: Events NodeEvent Subscription SubscriptionItem);
calls!(Events: put(&Events, NodeEvent) -> (), end(&Events) -> (), listen(&Events, Option<u64>) -> Subscription);
implements!(Events: Clone, Debug, Default, Send, Sync);
implements!(NodeEvent: Clone, Debug, Send, Sync);
variants!(NodeEvent: Applied {0: Arc<Applied>} Leader {leader: Option<NodeId>, term: u64} Alarm {0: String});
awaits!(Subscription: next(&mut Subscription) -> Option<SubscriptionItem>);
calls!(Subscription: position(&Subscription) -> u64);
implements!(Subscription: Debug, Send, Sync);
implements!(SubscriptionItem: Clone, Debug, Send, Sync);
variants!(SubscriptionItem: Happened {0: NodeEvent} Gap {});
items!(gridseal::runtime::host: HostStatus Resource);
implements!(HostStatus: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Serialize, Sync);
reads!(HostStatus: disk_free_bytes: Option<u64>, memory_free_bytes: Option<u64>, low_on: Option<Resource>, certificate_expires: Option<u64>, dropped_log_lines:
    u64);
implements!(Resource: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(Resource: Disk {} Memory {});
items!(gridseal::runtime::status: BlockSummary LedgerStatus);
builds!(BlockSummary: header: Header, digest: Digest, signatures: usize, certified: bool);
calls!(BlockSummary: of(&Block) -> BlockSummary);
implements!(BlockSummary: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(LedgerStatus: cluster: ClusterId, begun: bool, applied: u64, now: Timestamp, state: Digest, newest: Option<BlockSummary>, rules: u32, unaware:
    Vec<NodeId>);
calls!(LedgerStatus: of(&Ledger) -> LedgerStatus);
implements!(LedgerStatus: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(gridseal::say: aside text words);
items!(gridseal::seams: Clock Entropy Seams SystemClock SystemEntropy);
literal!(gridseal::seams::Seams: disk network clock entropy);
calls!(gridseal::start: start(NodeConfig, Seams) -> _, start_at(Home, NodeConfig, Seams) -> _, start_with(Home, Actors, NodeConfig, Seams) -> _,
    start_encrypted(Home, Actors, Encryption, NodeConfig, Seams) -> _);
items!(gridseal::start: Encryption Home Node NodeConfig StartError start start_at start_encrypted start_with);
builds!(Encryption: peers: PeerTlsMode, pinned: BTreeMap<NodeId, PublicKey>, generation_keys: BTreeMap<NodeId, PublicKey>, spare_keys:
    Option<Receiver<Vec<SigningKey>>>, https: Option<HttpsIdentity>);
implements!(Encryption: Clone, Debug, Default, Send, Sync);
builds!(Home: lineage: Lineage, directory: Option<Arc<(dyn Disk)>>);
implements!(Home: Clone, Default, Send, Sync);
awaits!(Node: stopped(&Node) -> String, shutdown(Node) -> Result<(), FatalError>);
calls!(Node: gateway(&Node) -> &Gateway, api_addr(&Node) -> &str);
implements!(Node: Send, Sync);
methods!(gridseal::start::Node: api_addr gateway shutdown stopped);
builds!(NodeConfig: id: NodeId, cluster: Cluster, genesis: Genesis, node_key: SigningKey, gateway_key: Option<SigningKey>, peers_secret: Secret, falsify:
    Option<ByzantineConfig>);
implements!(NodeConfig: Clone, Debug, Send, Sync);
literal!(gridseal::start::NodeConfig: id cluster genesis node_key gateway_key peers_secret falsify);
implements!(StartError: Debug, Display, From<raft::StartError>, Send, Sync, std::error::Error);
items!(gridseal::start::StartError: UnknownNode Raft Form Record Listen);
variants!(StartError: UnknownNode {file: String, id: NodeId} MissingFounder {file: String, id: NodeId} Raft {0: raft::StartError} Form {0: ChangeError} Record
    {0: Error} LostDisk {0: NodeId} OtherGeneration {found: u32, expected: u32} Provenance {0: Error} Tls {0: Error} Listen {addr: String, source: Error});
items!(gridseal::stream: Frame NoFrame PATH PROTOCOL Question Reply take);
literal!(gridseal::stream::Frame: kind number content);
items!(gridseal::stream::NoFrame: TooShort TooLong);
items!(gridseal::stream::Question: Settle Envelope);
methods!(gridseal::stream::Question: put read settle);
items!(gridseal::stream::Reply: Done Failed);
methods!(gridseal::stream::Reply: put read);
calls!(gridseal_client: trust_ca_file(&Path) -> Result<(), String>, missing_in_words(&serde_json::Value) -> String);
items!(gridseal_client: ApiRequest ApiResponse Client Error RawResponse key_file missing_in_words protocol reader_token stream trust_ca_file);
builds!(ApiRequest: action: String, body: Option<Bytes>, content_type: &'static str, key: Option<String>, local: bool);
calls!(ApiRequest: new(&str, &serde_json::Value) -> ApiRequest, bytes(&str, &'static str, Bytes) -> ApiRequest, once(&str, &serde_json::Value, String) ->
    ApiRequest, with_key(ApiRequest, String) -> ApiRequest, local(ApiRequest) -> ApiRequest, get(&str) -> ApiRequest);
implements!(ApiRequest: Clone, Debug, Send, Sync);
builds!(ApiResponse: status: u16, body: serde_json::Value, node: String, now: Option<u64>);
calls!(ApiResponse: is_ok(&ApiResponse) -> bool, is_not_found(&ApiResponse) -> bool, message(&ApiResponse) -> &str, code(&ApiResponse) -> &str,
    pending(&ApiResponse) -> Option<String>, done(ApiResponse, &str) -> Result<serde_json::Value, gridseal_client::Error>, ok(ApiResponse, &str) ->
    Result<serde_json::Value, gridseal_client::Error>, refusal(&ApiResponse) -> Option<ErrorDetail>);
implements!(ApiResponse: Clone, Debug, PartialEq, Send, Sync);
awaits!(Client: token(&Client, Duration) -> Result<String, gridseal_client::Error>, submit(&Client, &Action) -> Result<ApiResponse, gridseal_client::Error>,
    request_all(&Client, &ApiRequest) -> Result<Vec<Result<ApiResponse, String>>, gridseal_client::Error>, call(&Client, usize, &ApiRequest) ->
    Result<ApiResponse, gridseal_client::Error>, request(&Client, usize, &ApiRequest) -> Result<Result<ApiResponse, String>, gridseal_client::Error>,
    send(&Client, usize, &ApiRequest) -> Result<Result<RawResponse, String>, gridseal_client::Error>, leader(&Client) -> Option<usize>);
calls!(Client: with_key(Client, SigningKey, Option<&Genesis>) -> Client, signer(&Client) -> Option<PublicKey>, new(Vec<String>, Duration) -> Client,
    with_progress(Client, fn(&str) -> ()) -> Client, with_token(Client, String) -> Client, with_response_limit(Client, usize) -> Client, len(&Client) -> usize,
    is_empty(&Client) -> bool, address(&Client, usize) -> &str, with_bill_timeout(Client, Duration) -> Client);
implements!(Client: Debug, Send, Sync);
implements!(gridseal_client::Error: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(gridseal_client::Error: Refused {0: String} Impossible {0: String} NoAnswer {0: String});
builds!(RawResponse: status: u16, body: Bytes, now: Option<u64>);
calls!(RawResponse: is_ok(&RawResponse) -> bool, is_outcome_unknown(&RawResponse) -> bool);
implements!(RawResponse: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(gridseal_client::key_file: read(&Path) -> Result<SigningKey, KeyFileError>);
items!(gridseal_client::key_file: KeyFileError read);
implements!(KeyFileError: Debug, Display, Send, Sync, std::error::Error);
variants!(KeyFileError: Unreadable {path: PathBuf, what: String} Exposed {path: PathBuf, mode: u32});
calls!(gridseal_client::reader_token: issue(&SigningKey, ClusterId, Timestamp) -> String, verify(&str, ClusterId, Timestamp) -> Result<(PublicKey, Timestamp),
    TokenError>);
constants!(gridseal_client::reader_token: LONGEST_MS: u64);
items!(gridseal_client::reader_token: LONGEST_MS TokenError issue verify);
implements!(TokenError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(TokenError: Malformed {} BadSignature {} ForeignCluster {} Expired {} TooLong {} NotYetValid {});
items!(gridseal_client::stream: StreamClient);
awaits!(StreamClient: connect(&str) -> std::io::Result<StreamClient>, settle(&StreamClient, Vec<Settlement>, Option<Nonce>) -> std::io::Result<StreamResponse>,
    set(&StreamClient, Vec<Settlement>, Option<Nonce>) -> std::io::Result<StreamResponse>, submit(&StreamClient, &Envelope) -> std::io::Result<StreamResponse>,
    request(&StreamClient, StreamRequest) -> std::io::Result<StreamResponse>);
implements!(StreamClient: Clone, Debug, Send, Sync);
items!(gridseal_table: Concatenation File Group Layout Table Text Writer toml_file);
calls!(Concatenation: new(&'static str, usize) -> Concatenation, push(&mut Concatenation, gridseal_table::File) -> std::io::Result<Range<usize>>,
    finish(Concatenation, Vec<(&str, String)>) -> std::io::Result<Vec<u8>>);
implements!(Concatenation: Send, Sync);
implements!(gridseal_table::File: Send, Sync);
reads!(gridseal_table::File: content: Vec<u8>);
calls!(gridseal_table::Layout: lean(&str, &[&str], &[&str], &str) -> std::io::Result<gridseal_table::Layout>);
implements!(gridseal_table::Layout: Send, Sync);
calls!(Table: open(Bytes) -> std::io::Result<Table>, metadata(&Table, &str) -> Option<&str>, has_rows_of(&Table, &Table, Option<&str>) -> std::io::Result<bool>,
    groups(&Table) -> usize, longs(&Table, &str) -> std::io::Result<Vec<i64>>, numbers(&Table, &str) -> std::io::Result<Vec<u32>>, texts(&Table, &str) ->
    std::io::Result<Vec<Text>>, optional_texts(&Table, &str) -> std::io::Result<Vec<Option<Text>>>, optional_texts_in(&Table, &str, usize) ->
    std::io::Result<Vec<Option<Text>>>);
implements!(Table: Send, Sync);
calls!(gridseal_table::toml_file: read(&Path) -> std::io::Result<String>, read_from(&mut (dyn Read)) -> std::io::Result<String>);
items!(gridseal_table::toml_file: read read_from);
items!(ledger: Action Applied AssetId AssetUpsert AttestationResult Body ClusterId ContractId Digest Disclosure DryRun Entry Envelope EnvelopeRef EnvelopeResult
    Epoch Event Genesis GramsCo2 Grant Label Ledger Limit MicroCurrency NewContract NodeId Nonce Outcome Outstanding PublicKey ROOT Refusal Revision Role
    RosterBatch RosterId Scope SealPolicy Settlement Signature Statement StatementId Timestamp Usage Wh base checkpoint crypto invariant log market model query
    sealing state Answer AttestationAnswer action asset audit balance block canonical certificate chunks contract correction dated digest entry envelope epoch
    event export frozen genesis journal jws key leaves ledger listing lists merit_order merkle nonce numbers outcome overview paged read reading refusal roster
    rule rules seal settlement snapshot statement tariff units voters);
calls!(Action: items(&Action) -> _, contract_effect(&Action) -> Option<Action>, digest(&Action) -> Digest, version(&Action) -> u8, books_values(&Action) ->
    bool, has_values(&Action) -> bool, ranks_last(&Action) -> bool);
implements!(Action: Canonical, Clone, Debug, Eq, From<AssetUpsert>, From<NewContract>, PartialEq, Send, Sync);
variants!(Action: UpsertAsset {asset: AssetId, kind: Option<String>, rule: Option<Rule>, metadata: BTreeMap<String, String>} AddContract {terms: Terms, status:
    Status, priority: i64} ChangeContract {contract: ContractId, change: Change} SetMeritOrder {asset: AssetId, contracts: Vec<ContractId>} Settle {settlements:
    Vec<Settlement>} AddRoster {meters: Arc<[AssetId]>} SettleRoster {batch: RosterBatch} Seal {asset: AssetId, epoch: Epoch} Correct {asset: AssetId, epoch:
    Epoch} SealEpoch {epoch: Epoch, under: Option<AssetId>} SetAuditRule {asset: AssetId, approvals: u32, auditors: BTreeSet<PublicKey>} Approve {asset:
    AssetId, epoch: Epoch} RegisterNode {node: NodeId, key: PublicKey, peer: Option<String>} PromoteNode {node: NodeId} RevokeNode {node: NodeId}
    UpsertAssetFrom {asset: AssetId, kind: Option<String>, rule: Option<Rule>, metadata: BTreeMap<String, String>, valid_from: Epoch} ChangeContractFrom
    {contract: ContractId, change: Change, valid_from: Epoch} SetMeritOrderFrom {asset: AssetId, contracts: Vec<ContractId>, valid_from: Epoch} SetTotals
    {totals: Vec<Settlement>} SetRosterTotals {batch: RosterBatch} SetMarkedTotals {totals: Vec<Settlement>, flows: Vec<Option<ledger::model::flow::Flow>>}
    UpdateReading {meter: AssetId, time: Option<Timestamp>, reading: Wh, stage: bool} KnowRules {node: NodeId, rules: u32} AdoptRules {rules: u32} UpsertAssets
    {assets: Vec<AssetUpsert>} AddContracts {contracts: Vec<NewContract>} ProposeContract {terms: Terms, priority: i64, notice: u64} ConfirmContract {contract:
    ContractId, terms: Digest} Grant {grant: Grant} Revoke {grant: Grant} SetAdmins {admins: BTreeSet<PublicKey>} ReplaceKey {old: PublicKey, new:
    Option<PublicKey>} SetSealPolicy {policy: SealPolicy} Withdraw {action: Digest} Endorse {voters: Vec<Voter>, admins: BTreeSet<PublicKey>} SetMeterDirection
    {meter: AssetId, fed_in: bool} ExchangeMeter {meter: AssetId, time: Option<Timestamp>, reading: Wh} AllowValues {allowances: Vec<Allowance>} Cosign {action:
    Digest} Record {asset: AssetId, record: ledger::model::record::Record} SetLimits {key: Option<PublicKey>, reset: bool, limits: BTreeMap<Limit, u64>}
    OpenMarket {market: AssetId, terms: MarketTerms} CloseMarket {market: AssetId} AdmitMembers {market: AssetId, assets: Vec<AssetId>} SetOrders {lists:
    Vec<OrderList>} SuspendMembers {market: AssetId, assets: Vec<AssetId>} ReplaceContract {replacement: Replacement});
builds!(Applied: index: u64, now: Timestamp, outcome: Option<Outcome>, answers: Vec<EnvelopeResult>, attestations: Vec<AttestationResult>, events: Vec<Event>,
    block: Option<Header>, certified: Vec<u64>);
implements!(Applied: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(AssetId: as_str(&AssetId) -> &str);
implements!(AssetId: AsRef<str>, Borrow<str>, Canonical, Clone, Debug, DeserializeOwned, Display, Eq, FromStr, Hash, Ord, PartialEq, PartialOrd, Send,
    Serialize, Sync, TryFrom<String>);
builds!(AssetUpsert: asset: AssetId, kind: Option<String>, rule: Option<Rule>, metadata: BTreeMap<String, String>, valid_from: Option<Epoch>);
implements!(AssetUpsert: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(AttestationResult: node: NodeId, index: u64, result: Result<(), Refusal>);
implements!(AttestationResult: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Body: founding(Genesis) -> Body);
implements!(Body: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Body: Genesis {genesis: Genesis} Envelopes {envelopes: Vec<Envelope>} Attestations {attestations: Vec<Attestation>} Tick {} GenesisWithRules {genesis:
    Genesis, rules: u32} Jump {} Checkpoint {} EmptyBlock {} CompactArchive {});
calls!(ContractId: as_str(&ContractId) -> &str);
implements!(ContractId: AsRef<str>, Borrow<str>, Canonical, Clone, Debug, DeserializeOwned, Display, Eq, FromStr, Hash, Ord, PartialEq, PartialOrd, Send,
    Serialize, Sync, TryFrom<String>);
builds!(Digest: 0: [u8; 32]);
calls!(Digest: parse(&str) -> Option<Digest>);
constants!(Digest: ZERO: Digest);
implements!(Digest: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
implements!(Disclosure: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Disclosure: ahead: i128, firm_supply: i128, rules_change: Option<Epoch>);
calls!(DryRun: changed_after(&DryRun, u64) -> bool, booked_after(&DryRun, &AssetId, u64) -> bool, run(DryRun) -> Result<Outstanding, Refusal>);
implements!(DryRun: Debug, Send, Sync);
builds!(Entry: at: Timestamp, body: Body);
calls!(Entry: encode(&Entry) -> Vec<u8>, unknown_version(&[u8]) -> Option<u8>, decode(&[u8]) -> Result<Entry, DecodeError>);
implements!(Entry: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Envelope: signer: PublicKey, nonce: Nonce, not_after: Timestamp, action: Action, signature: Signature);
calls!(Envelope: version(&[u8]) -> u8, id(&Envelope) -> EnvelopeRef, signing_bytes(&Envelope, ClusterId) -> Vec<u8>, verify(&Envelope, ClusterId) -> bool,
    action_digest(&Envelope) -> Digest);
implements!(Envelope: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(EnvelopeRef: signer: PublicKey, nonce: Nonce);
implements!(EnvelopeRef: Canonical, Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(EnvelopeResult: envelope: EnvelopeRef, action: Digest, let_in: bool, outcome: Outcome, duplicate: bool);
implements!(EnvelopeResult: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Epoch: new(u64) -> Result<Epoch, OutOfRange>, get(Epoch) -> u64, earlier(Epoch, u64) -> Option<Epoch>);
implements!(Epoch: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync,
    TryFrom<u64>);
implements!(Event: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Event: AssetAdded {asset: AssetId} RuleSet {asset: AssetId, rule: Rule} ContractSet {contract: ledger::model::contract::Contract} RuleSetFrom {asset:
    AssetId, rule: Rule, valid_from: Epoch} ContractSetFrom {contract: ledger::model::contract::Contract, valid_from: Epoch} RulesAdopted {rules: u32}
    AuditRuleSet {asset: AssetId, rule: AuditRule} Approved {asset: AssetId, epoch: Epoch, auditor: PublicKey} Booked {statement: Statement} Read {meter:
    AssetId, last: Option<Reading>, reading: Reading, epoch_ms: u64} RosterAdded {roster: RosterId, meters: Arc<[AssetId]>} RosterBooked {epoch: Epoch, index:
    u64, first: u32, count: u32, sums: (i128, i128)} Sealed {0: Arc<Sealed>} CourseRestored {contract: ContractId, status: ByEpoch<Status>, end: Option<Epoch>,
    priority: ByEpoch<i64>} EpochRulesRestored {epoch: Epoch, rules: u32} ContractRestored {contract: ContractId, booked: Vec<(Epoch, i128)>} JournalRestored
    {0: Box<JournalImage>} OpenRestored {statement: Statement, open: [bool; 2]} DirectionSet {meter: AssetId, direction: MeterDirection, by_rule_of:
    Option<Epoch>} Exchanged {meter: AssetId, reading: Reading} LinkEnded {asset: AssetId, upstream: AssetId, valid_from: Epoch} RosterChecksum {0:
    BatchChecksum} MarketSet {market: AssetId, terms: Option<MarketTerms>, valid_from: Epoch, epoch_ms: u64} Admitted {market: AssetId, assets: Vec<AssetId>}
    Cleared {0: Arc<Cleared>} OrdersRestored {market: AssetId, epoch: Epoch, placed: Placed} ClearingRestored {0: Arc<Cleared>} Read {meter: AssetId, last:
    Option<_>, reading: _, epoch_ms: u64} DirectionSet {meter: AssetId, direction: _, by_rule_of: Option<Epoch>} Exchanged {meter: AssetId, reading: _}
    ContractReplaced {ppa: ContractId, terms: Terms});
builds!(Genesis: salt: [u8; 32], created: Timestamp, epoch_ms: u64, nodes: Vec<(NodeId, PublicKey)>, admins: Vec<PublicKey>, gateways: Vec<PublicKey>,
    development: bool);
calls!(Genesis: cluster(&Genesis) -> ClusterId, with_rules(Genesis, u32) -> Genesis, rules(&Genesis) -> Option<u32>, jointly(Genesis, u32) -> Genesis,
    is_joint(&Genesis) -> bool, keeping_log(Genesis, bool) -> Genesis, keeps_log(&Genesis) -> bool, fault(&Genesis) -> Option<&'static str>);
implements!(Genesis: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
calls!(GramsCo2: new(i128) -> Result<GramsCo2, OutOfRange>, get(GramsCo2) -> i64, wide(GramsCo2) -> i128);
constants!(GramsCo2: ZERO: GramsCo2);
implements!(GramsCo2: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync,
    TryFrom<i64>);
builds!(Grant: key: PublicKey, role: Role, scope: Scope);
implements!(Grant: Canonical, Clone, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
calls!(Label: as_str(&Label) -> &str);
implements!(Label: AsRef<str>, Borrow<str>, Canonical, Clone, Debug, DeserializeOwned, Display, Eq, FromStr, Hash, Ord, PartialEq, PartialOrd, Send, Serialize,
    Sync, TryFrom<String>);
calls!(Ledger: has_lapsed(&Ledger, &ContractId) -> bool, can_attest_move(&Ledger, &PublicKey, &Action) -> bool, disclosure(&Ledger, &ContractId) ->
    Option<Disclosure>, audits(&Ledger, &PublicKey, &AssetId) -> bool, is_node(&Ledger, &PublicKey) -> bool, pending_actions(&Ledger) -> _,
    needs_empty_block(&Ledger) -> bool, check_attestation(&Ledger, &Attestation) -> Result<(), Refusal>, is_limited(&Ledger, &PublicKey, &Action) -> bool,
    limit(&Ledger, Option<&PublicKey>, Limit) -> u64, usage(&Ledger, &PublicKey) -> Usage, budgeted_keys(&Ledger) -> _, unsealed_shares(&Ledger, &PublicKey) ->
    _, check_budget(&Ledger, &PublicKey, &Action) -> Result<(), Refusal>, check_contract(&Ledger, &Terms, i64) -> Result<(), Refusal>, deferred_until(&Ledger,
    &Digest) -> Option<Epoch>, revision(&Ledger, Epoch) -> Revision, dry_run(&Ledger, Epoch, Option<&ArchivedEpoch>) -> Option<DryRun>, mark_checked(&mut
    Ledger, Epoch, Revision) -> (), remembered(&Ledger, &EnvelopeRef) -> Option<(Digest, &Outcome)>, check_envelope(&Ledger, &Envelope) -> Result<(), Refusal>,
    knows_signer(&Ledger, &Envelope) -> bool, is_new_and_authorized(&Ledger, &Envelope) -> bool, meter_direction(&Ledger, &AssetId, Epoch) -> MeterDirection,
    recover(&mut Ledger, &Recovery) -> Result<(), Refusal>, recover_jointly(&mut Ledger, &Recovery, &Cosignatures) -> Result<(), Refusal>, lineage(&Ledger) ->
    Lineage, generation_proof(&Ledger, u64) -> Option<GenerationProof>, snapshot(&Ledger) -> Vec<u8>, capture(&Ledger) -> Captured, restore(&[u8]) ->
    Result<Ledger, SnapshotError>, apply(&mut Ledger, u64, &Entry) -> Applied, apply_raw(&mut Ledger, u64, &[u8]) -> Applied, apply_membership(&mut Ledger, u64,
    Vec<BTreeSet<NodeId>>) -> (), apply_blank(&mut Ledger, u64) -> (), check_derived(&Ledger) -> Result<(), SnapshotError>, grouped_epochs(&Ledger) -> _,
    check_archived(&Ledger, &ArchivedEpoch) -> Result<(), SnapshotError>, check_leaves(&Ledger, &ArchivedEpoch) -> Result<(), SnapshotError>,
    restore_unchecked(&[u8]) -> Result<(Ledger, DigestCache), SnapshotError>, checkpoint(&Ledger) -> Option<Checkpoint>, epochs_without_digest(&Ledger) -> _,
    archived_epoch(&Ledger, Epoch) -> Option<(&[ArchiveFile], Option<Digest>)>, add_epoch_digest(&mut Ledger, &ArchivedEpoch, &[ArchiveFile]) -> (),
    resident_epoch(&Ledger, Epoch) -> Option<ArchivedEpoch>, last_change(&Ledger, Epoch) -> Option<u64>, statement_of_row(&Ledger, Epoch, Row, Option<Label>) ->
    Option<Statement>, block_leaves(&Ledger, u64, Epoch) -> Option<&[Digest]>, proof(&Ledger, &AssetId, Epoch, Option<u32>) -> Option<Proof>,
    clearing_proof(&Ledger, &AssetId, Epoch, Option<&AssetId>) -> Option<ClearingProof>, export(&Ledger) -> Export, export_epoch(&Ledger, Epoch) -> Export,
    list_assets(&Ledger) -> Listing<ledger::model::asset::Record>, list_downstream(&Ledger, &AssetId) -> Listing<ledger::model::asset::Record>,
    list_contracts(&Ledger) -> Listing<ledger::model::contract::Record>, list_contracts_of(&Ledger, &AssetId) -> Listing<ledger::model::contract::Record>,
    markets(&Ledger) -> _, market(&Ledger, &AssetId) -> Option<&Market>, next_gate(&Ledger) -> Option<Timestamp>, first_open_order(&Ledger) -> Option<u64>,
    gate_at(&Ledger, &AssetId, Epoch) -> Option<Timestamp>, open_epochs(&Ledger, &AssetId, Timestamp) -> _, book_state(&Ledger, &AssetId, Epoch) -> BookState,
    orders(&Ledger, &AssetId, &AssetId, Epoch) -> Option<&Placed>, position(&Ledger, &AssetId, &AssetId, Epoch) -> Option<&Position>, clearing(&Ledger,
    &AssetId, Epoch) -> Option<&ClearingRecord>, backed(&Ledger, &AssetId, Epoch, Option<u32>) -> Option<i64>, fill_epochs(&Ledger, &AssetId, Range<u64>) ->
    BTreeSet<Epoch>, has_open_orders(&Ledger, &AssetId, Range<u64>) -> bool, contracts_by_need(&Ledger, &AssetId, Epoch) -> Vec<&ContractId>,
    epoch_states(&Ledger, Option<Epoch>, usize) -> Vec<EpochState>, epoch_state(&Ledger, Epoch) -> EpochState, open_and_why(&Ledger, Epoch, usize) ->
    Vec<(AssetId, bool, Option<Refusal>)>, awaiting_approval(&Ledger, Option<PublicKey>) -> _, deliveries(&Ledger, Epoch, usize) -> (Vec<(ContractId, i128)>,
    usize), exchanged(&Ledger, Epoch, &AssetId) -> (i128, i128), flows(&Ledger, Epoch, &AssetId, usize) -> Flows, asset(&Ledger, &AssetId) -> Option<&Asset>,
    assets(&Ledger) -> _, downstream(&Ledger, &AssetId) -> Vec<AssetId>, recent_assets(&Ledger, usize) -> Vec<&Asset>, contract(&Ledger, &ContractId) ->
    Option<&ledger::model::contract::Contract>, contract_in(&Ledger, &ContractId, Epoch) -> Option<ledger::model::contract::Contract>, contract_age(&Ledger,
    &ContractId) -> Option<u32>, contract_booked(&Ledger, &ContractId, Epoch) -> i128, contracts(&'_ Ledger, Option<&'_ AssetId>, Option<&'_ AssetId>,
    Option<Status>) -> _, merit_order(&Ledger, &AssetId) -> Vec<&ledger::model::contract::Contract>, journal(&Ledger, &AssetId, Epoch) -> Option<JournalView>,
    journal_page(&Ledger, &AssetId, Epoch, usize, usize) -> Option<JournalView>, journal_len(&Ledger, &AssetId, Epoch) -> usize, statement(&Ledger, Epoch,
    StatementId) -> Option<Statement>, booked(&Ledger, Epoch, u64, u32, u32) -> _, statements(&Ledger, Epoch) -> _, epochs(&Ledger) -> _,
    resident_epochs(&Ledger) -> _, epochs_of(&Ledger, &AssetId, Option<Epoch>, usize) -> Vec<Epoch>, seals(&Ledger, &AssetId, Epoch) -> &[SealRecord],
    seal_record(&Ledger, &AssetId, Epoch, Option<u32>) -> Option<&SealRecord>, balance(&Ledger, &AssetId, Epoch) -> Option<BalanceView>, eaf_figures(&Ledger,
    &SealRecord) -> EafFigures, open_figures(&Ledger, &AssetId, Epoch) -> EafFigures, open_assets(&Ledger, Epoch) -> Vec<AssetId>, is_open(&Ledger, &AssetId,
    Epoch) -> bool, late(&Ledger, Option<&AssetId>, Option<Epoch>, usize) -> Vec<(AssetId, Statement)>, late_from(&Ledger, Option<&AssetId>, Option<Epoch>,
    usize, usize) -> Vec<(AssetId, Statement)>, block(&Ledger, u64) -> Option<&Block>, blocks(&Ledger, u64, usize) -> _, block_sizes(&Ledger, u64) -> _,
    newest_blocks(&Ledger, u64, usize) -> Vec<&Block>, head(&Ledger) -> Option<&Block>, certified(&Ledger) -> Option<u64>, has_lifetime_caps(&Ledger) -> bool,
    up_to_date(&Ledger) -> _, has_unsealed(&Ledger, Epoch) -> bool, is_unsealed(&Ledger, &AssetId, Epoch) -> bool, held_assets(&Ledger) -> _, is_held(&Ledger,
    Epoch) -> bool, unchecked_epochs(&Ledger, Range<u64>) -> Vec<Epoch>, is_as_restored(&Ledger, Epoch) -> bool, terms_changed_after(&Ledger, u64) -> bool,
    firm_epochs(&Ledger, Range<u64>, Option<&AssetId>) -> _, is_study_asset(&Ledger, &AssetId) -> bool, links(&Ledger) -> Links, voter_sets(&Ledger) -> _,
    corrected(&Ledger, Epoch, u64, u32, u32) -> usize, evictable(&Ledger, &EvictionPolicy) -> Option<Epoch>, newest_epoch(&Ledger) -> Option<Epoch>,
    memory_usage(&Ledger) -> MemoryUsage, snapshot_epoch(&Ledger, Epoch) -> Option<ArchivedEpoch>, add_leaves(&Ledger, &mut ArchivedEpoch) -> (),
    unchanged_files(&Ledger, Epoch) -> Option<Vec<ArchiveFile>>, evict(&mut Ledger, &ArchivedEpoch, Vec<ArchiveFile>) -> bool, load(&mut Ledger, &ArchivedEpoch)
    -> bool, needs(&Ledger, &Entry) -> BTreeSet<Epoch>, needs_of_all(&Ledger, Vec<&'_ Entry>) -> BTreeSet<Epoch>, needs_of(&Ledger, &Action) -> BTreeSet<Epoch>,
    archived_bytes(&Ledger, Epoch) -> Option<u64>, uncached_files(&Ledger, Epoch) -> Option<&[ArchiveFile]>, cached_epoch(&Ledger, Epoch) ->
    Option<Arc<ArchivedEpoch>>, cache_archived(&mut Ledger, Arc<ArchivedEpoch>, &[ArchiveFile], usize) -> Vec<Arc<ArchivedEpoch>>, archived_epochs(&Ledger) ->
    _, snapshot_files(&Ledger) -> _, files(&Ledger) -> _, asset_numbered(&Ledger, u32) -> Option<&AssetId>, asset_number(&Ledger, &AssetId) -> Option<u32>,
    terms_numbered(&Ledger, u32) -> Option<&Terms>, clearings_in(&Ledger, Epoch) -> _, plan_archive(&mut Ledger, &EvictionPolicy) -> bool,
    due_for_archive(&Ledger, &EvictionPolicy) -> Vec<Vec<Epoch>>, next_archive_task(&Ledger) -> Option<ArchiveTask>, has_archive_backlog(&Ledger) -> bool,
    is_next_group(&Ledger, &[ArchivedEpoch]) -> bool, add_group(&mut Ledger, &[ArchivedEpoch], Vec<ArchiveFile>, Vec<GroupPart>) -> bool, group_of(&Ledger,
    Epoch) -> Option<(&[ArchiveFile], &GroupPart)>, forget_archive_files(&mut Ledger) -> (), next_preparation(&mut Ledger) -> Option<PreparationStep<'_>>,
    read_copy(&Ledger) -> Ledger, is_large_seal(&Ledger, &Entry) -> bool, rules(&Ledger) -> u32, has_safeguards(&Ledger) -> bool, has_limits(&Ledger) -> bool,
    known_rules(&Ledger, NodeId) -> u32, unaware_of(&Ledger, u32) -> Vec<NodeId>, check_rules(&Ledger, &Action) -> Result<(), Refusal>, check_totals(&Ledger,
    Epoch) -> Result<(), Refusal>, order_in(&Ledger, Epoch) -> ledger::state::rules_version::Order, rule_in(&Ledger, &AssetId, Epoch) -> Rule,
    rule_history(&Ledger, &AssetId) -> Vec<(u64, Rule)>, other_rules_in(&Ledger, Epoch) -> BTreeMap<AssetId, Rule>, upstreams_in(&Ledger, &AssetId, Epoch) ->
    [AssetId; 2], new() -> Ledger, cluster(&Ledger) -> ClusterId, genesis(&Ledger) -> Option<&Genesis>, epoch_ms(&Ledger) -> Option<u64>, applied(&Ledger) ->
    Option<u64>, now(&Ledger) -> Timestamp, state(&Ledger) -> Digest, voters(&Ledger) -> &Voters, node_keys(&Ledger) -> &BTreeMap<NodeId, PublicKey>,
    revoked_keys(&Ledger) -> &BTreeSet<PublicKey>, access(&Ledger) -> &Access, members(&Ledger) -> &Members, epoch_now(&Ledger) -> Epoch, roster(&Ledger,
    &RosterId) -> Option<&Arc<[AssetId]>>, last_reading(&Ledger, &AssetId) -> Option<&Reading>, readings(&Ledger) -> _, records(&Ledger, &AssetId) ->
    Option<&Records>, all_records(&Ledger) -> _, bounds(&Ledger) -> Bounds, meter_direction(&Ledger, &AssetId, Epoch) -> _, last_reading(&Ledger, &AssetId) ->
    Option<&_>);
implements!(Ledger: Debug, Default, Send, Sync);
calls!(Limit: as_str(Limit) -> &'static str, parse(&str) -> Option<Limit>, range(Limit) -> RangeInclusive<u64>);
constants!(Limit: ALL: &'static [Limit]);
implements!(Limit: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(Limit: BytesPerSecond {} HorizonEpochs {} MemoryBytes {} OutcomeBytes {} RequestsPerSecond {});
calls!(MicroCurrency: new(i128) -> Result<MicroCurrency, OutOfRange>, get(MicroCurrency) -> i64, wide(MicroCurrency) -> i128);
constants!(MicroCurrency: ZERO: MicroCurrency);
implements!(MicroCurrency: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync,
    TryFrom<i64>);
builds!(NewContract: terms: Terms, status: Status, priority: i64);
implements!(NewContract: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Outcome: refusal(&Outcome) -> Option<&Refusal>, index(&Outcome) -> Option<u64>);
implements!(Outcome: Canonical, Clone, Debug, Eq, From<Refusal>, PartialEq, Send, Sync);
variants!(Outcome: Refused {refusal: Refusal} Began {cluster: ClusterId, index: u64} Asset {index: u64, created: bool} Contract {index: u64, contract:
    ledger::model::contract::Contract} MeritOrder {index: u64, contracts: Vec<ledger::model::contract::Contract>} Settled {index: u64, first: u32, count: u32,
    autoseals: Vec<Autoseal>} Roster {index: u64, roster: RosterId} Sealed {index: u64, seal: SealRef} EpochSealed {index: u64, seals: Arc<[SealRef]>, held:
    Vec<Held>} AuditRule {index: u64} Approved {index: u64, approvals: u32} AssetFrom {index: u64, created: bool, valid_from: Epoch} ContractFrom {index: u64,
    contract: ledger::model::contract::Contract, valid_from: Epoch} MeritOrderFrom {index: u64, contracts: Vec<ledger::model::contract::Contract>, valid_from:
    Epoch} Totals {index: u64, first: u32, count: u32, booked: u32, late: u32} Reading {index: u64, meter: AssetId, reading: Reading, processed: bool} Rules
    {index: u64, rules: u32} Node {index: u64} Batch {index: u64, count: u32} Access {index: u64} Pending {index: u64, action: Digest, missing: Missing}
    Deferred {index: u64, action: Digest, valid_from: Epoch, missing: Missing} Market {index: u64, valid_from: Epoch} Reading {index: u64, meter: AssetId,
    reading: _, processed: bool});
calls!(Outstanding: is_empty(&Outstanding) -> bool);
implements!(Outstanding: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Outstanding: due: BTreeSet<AssetId>, held: BTreeSet<AssetId>, held_partners: BTreeSet<(AssetId, AssetId)>);
builds!(PublicKey: 0: [u8; 32]);
calls!(PublicKey: verify(&PublicKey, &[u8], &Signature) -> bool, has_signed(&PublicKey, &[u8], &Signature) -> (), parse(&str) -> Option<PublicKey>);
implements!(PublicKey: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
calls!(Refusal: code(&Refusal) -> &'static str, is_limit(&Refusal) -> bool, retry_after_seconds(&Refusal) -> Option<u64>);
implements!(Refusal: Canonical, Clone, Debug, Display, Eq, From<MarketRefusal>, PartialEq, Send, Sync, std::error::Error);
variants!(Refusal: UnknownAsset {asset: AssetId} UnknownContract {contract: ContractId} RuleCycle {asset: AssetId, through: AssetId} RootHasNoRule {}
    RootIsNoMeter {} RootIsNoParty {} RootNotSealable {} ContractExists {contract: ContractId} SameParty {asset: AssetId} ContractStatus {contract: ContractId,
    status: Status} ForeignContract {contract: ContractId, asset: AssetId} RepeatedContract {contract: ContractId} OutOfRange {figure: String} NothingToSeal
    {asset: AssetId, epoch: Epoch} AlreadySealed {seal: SealRef, digest: Digest} DownstreamOpen {asset: AssetId, epoch: Epoch, assets: Vec<AssetId>}
    ApprovalMissing {asset: AssetId, epoch: Epoch, have: u32, want: u32} NotSealed {asset: AssetId, epoch: Epoch} NothingLate {asset: AssetId, epoch: Epoch}
    MetadataTooLarge {bytes: u64} AuditRuleUnsatisfiable {approvals: u32, auditors: u32} NotAuditor {asset: AssetId} UnknownNode {node: NodeId} KeyTaken {}
    NotAdmin {} UnknownSigner {} BadSignature {} Expired {not_after: Timestamp, now: Timestamp} NotAfterTooFar {not_after: Timestamp, now: Timestamp}
    NonceReused {} GenesisExists {} GenesisInvalid {fault: String} NoGenesis {} Undecodable {fault: String} UnknownBlock {index: u64} HeaderDiffers {node:
    NodeId, index: u64, signed: Digest, header: Digest} NotAVoter {node: NodeId, index: u64} KeyRevoked {node: NodeId} AlreadyAttested {node: NodeId, index:
    u64} NodeRemoved {node: NodeId} UnknownRoster {roster: RosterId} RulesGoForward {rules: u32} RulesUnknownTo {rules: u32, nodes: Vec<NodeId>} RulesTooOld
    {needed: u32} DealFailed {epoch: Epoch, fault: String} LastVoter {node: NodeId} InBatch {item: u32, refusal: Arc<Refusal>} MissingRole {role: Role, scope:
    Scope} NotAParty {contract: ContractId} NeedsBothSides {contract: ContractId, other: AssetId} TermsDiffer {contract: ContractId} SignerRevoked {}
    EpochNotEnded {epoch: Epoch, now: Epoch} NotDue {epoch: Epoch} UnknownGrant {role: Role, scope: Scope} UnknownKey {} LastAdmin {} UnknownPending {action:
    Digest} TooManyPending {} NotInForce {} ProposalLapsed {contract: ContractId} ForeignId {contract: ContractId, scope: Scope} ContractTooLarge {contract:
    ContractId} NoReading {meter: AssetId} ExchangeTime {earliest: Timestamp} AlreadyDeferred {valid_from: Epoch} UndisclosedSupply {contract: ContractId}
    DocumentConflict {next: u32} RunConflict {next: u32} RunOutdated {} RunUnconfirmed {} BeyondHorizon {epoch: Epoch, last: Epoch} OverBudget {used: u64,
    needed: u64, budget: u64} AwaitingSeals {used: u64, needed: u64, budget: u64} TooManyOutcomes {seconds: u64} KeyWithoutLimits {} Market {refusal:
    MarketRefusal} CoveredByTotals {meter: AssetId, first: Epoch, last: Epoch, time: Timestamp, reading: Wh} CoveredByReadings {meter: AssetId, epoch: Epoch,
    label: Label, flow: ledger::model::flow::Flow} ReadingUnfinished {meter: AssetId, epoch: Epoch} ContractChanged {contract: ContractId, newest: ContractId}
    ContractEnded {contract: ContractId, epoch: Epoch} LaterChange {contract: ContractId, epoch: Epoch});
implements!(Revision: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(Role: as_str(Role) -> &'static str, parse(&str) -> Option<Role>, is_granted_by_operator(Role) -> bool, grantors(Role) -> &'static str);
constants!(Role: ALL: &'static [Role]);
implements!(Role: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(Role: Operator {} Metering {} Member {} Reader {} Auditor {});
builds!(RosterBatch: roster: RosterId, epoch: Epoch, label: Label, rows: Rows);
implements!(RosterBatch: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Scope: contains(&Scope, &AssetId) -> bool, covers(&Scope, &Scope) -> bool);
implements!(Scope: Canonical, Clone, Debug, Display, Eq, FromStr, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(Scope: All {} Prefix {prefix: AssetId} Asset {asset: AssetId});
builds!(SealPolicy: auto: bool, grace_epochs: u64, correction_epochs: u64);
calls!(SealPolicy: initial(u64) -> SealPolicy, is_due(&SealPolicy, Epoch, Epoch) -> bool, is_correctable(&SealPolicy, Epoch, Epoch) -> bool);
implements!(SealPolicy: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(Settlement: meter: AssetId, epoch: Epoch, consumption: Wh, label: Label, co2eq: GramsCo2, autoseal: Option<u64>);
calls!(Settlement: out_of_range(&Settlement) -> Option<&'static str>);
implements!(Settlement: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Signature: 0: [u8; 64]);
calls!(Signature: create(&SigningKey, &[u8]) -> Signature);
implements!(Signature: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, PartialEq, Send, Serialize, Sync);
builds!(Statement: id: StatementId, from: AssetId, to: AssetId, epoch: Epoch, energy: Wh, co2eq: GramsCo2, kind: Kind, back: bool);
calls!(Statement: kind_name(&Statement) -> KindName, label(&Statement) -> &str, meter(&Statement) -> Option<&AssetId>, closing(&Statement) -> Option<&AssetId>,
    member(&Statement) -> Option<&AssetId>, contract(&Statement) -> Option<&ContractId>, value(&Statement) -> Option<MicroCurrency>, touches(&Statement,
    &AssetId) -> bool, digest(&Statement) -> Digest);
implements!(Statement: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(StatementId: index: u64, position: u32);
implements!(StatementId: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
calls!(Timestamp: new(u64) -> Result<Timestamp, OutOfRange>, get(Timestamp) -> u64, plus(Timestamp, u64) -> Timestamp);
constants!(Timestamp: ZERO: Timestamp);
implements!(Timestamp: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync,
    TryFrom<u64>);
implements!(Usage: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Usage: stored: u64, unsealed: u64, outcomes: u64);
calls!(Wh: new(i128) -> Result<Wh, OutOfRange>, get(Wh) -> i64, wide(Wh) -> i128);
constants!(Wh: ZERO: Wh);
implements!(Wh: Canonical, Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync, TryFrom<i64>);
items!(ledger::action: Action);
items!(ledger::action::Action: UpsertAsset AddContract ChangeContract SetMeritOrder Settle AddRoster SettleRoster Seal Correct SealEpoch SetAuditRule Approve
    RegisterNode PromoteNode RevokeNode UpsertAssetFrom ChangeContractFrom SetMeritOrderFrom SetTotals SetRosterTotals UpdateReading KnowRules AdoptRules);
items!(ledger::asset: Asset AssetId MAX_METADATA ROOT Record);
literal!(ledger::asset::Asset: id kind rule metadata audit created);
methods!(ledger::asset::AssetId: as_str);
items!(ledger::audit: AuditRule);
literal!(ledger::audit::AuditRule: approvals auditors);
methods!(ledger::audit::AuditRule: counting);
items!(ledger::balance: Balance Flow);
literal!(ledger::balance::Balance: production consumption inflow outflow);
methods!(ledger::balance::Balance: add add_side merge position residual total_in total_out);
literal!(ledger::balance::Flow: energy co2);
items!(ledger::base: canonical chunks epoch_map multimap radix_map small_list units);
items!(ledger::base::canonical: Canonical DecodeError Decoder Encoder);
implements!(DecodeError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(DecodeError: Truncated {} Trailing {bytes: usize} Invalid {what: &'static str});
calls!(Decoder: new(&'_ [u8]) -> Decoder, remaining(&Decoder) -> usize, finish(Decoder) -> Result<(), DecodeError>, raw(&mut Decoder, usize) -> Result<&'_ [u8],
    DecodeError>, byte(&mut Decoder) -> Result<u8, DecodeError>, int(&mut Decoder) -> Result<i64, DecodeError>, uint(&mut Decoder) -> Result<u64, DecodeError>,
    count(&mut Decoder) -> Result<usize, DecodeError>, text(&mut Decoder) -> Result<&'_ str, DecodeError>, shared_text(&mut Decoder) -> Result<_, DecodeError>,
    long_text(&mut Decoder) -> Result<&'_ str, DecodeError>);
implements!(Decoder: Debug, Send, Sync);
calls!(Encoder: new() -> Encoder, with_capacity(usize) -> Encoder, into_bytes(Encoder) -> Vec<u8>, as_bytes(&Encoder) -> &[u8], clear(&mut Encoder) -> (),
    byte(&mut Encoder, u8) -> (), raw(&mut Encoder, &[u8]) -> (), int(&mut Encoder, i64) -> (), uint(&mut Encoder, u64) -> (), count(&mut Encoder, usize) -> (),
    text(&mut Encoder, &str) -> (), long_text(&mut Encoder, &str) -> ());
implements!(Encoder: Debug, Default, Send, Sync);
items!(ledger::base::chunks: Chunks);
items!(ledger::base::epoch_map: EpochMap);
items!(ledger::base::multimap: List MultiMap);
items!(ledger::base::multimap::List: One Full);
items!(ledger::base::radix_map: RadixMap);
items!(ledger::base::small_list: SmallList Spilled);
items!(ledger::base::small_list::SmallList: Few Many);
calls!(ledger::base::units: round_div(i128, i128) -> Option<i128>, round_decimal(&str) -> Result<i64, DecimalError>);
constants!(ledger::base::units: MAX_FIGURE: i64, MAX_SETTLEMENT: i64, EPOCHS: u64);
items!(ledger::base::units: DecimalError EPOCHS Epoch GramsCo2 MAX_FIGURE MAX_SETTLEMENT MicroCurrency OutOfRange Timestamp Wh round_decimal round_div);
implements!(DecimalError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(DecimalError: Malformed {text: String} TooLarge {text: String});
builds!(OutOfRange: value: i128, unit: &'static str, min: i128, max: i128);
implements!(OutOfRange: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(ledger::block: Attestation Block Header);
literal!(ledger::block::Attestation: node index header signature);
literal!(ledger::block::Block: header digest voters seals signatures certified);
literal!(ledger::block::Header: cluster index count root previous state voters);
methods!(ledger::block::Header: digest signing_input to_json);
items!(ledger::canonical: Canonical DecodeError Decoder Encoder);
items!(ledger::canonical::DecodeError: Truncated Trailing Invalid);
methods!(ledger::canonical::Decoder: byte count finish int long_text new raw remaining shared_text text uint);
methods!(ledger::canonical::Encoder: as_bytes byte clear count int into_bytes long_text new raw text uint with_capacity);
items!(ledger::certificate: Broken Certificate JwsSignature Proof Verdict certificate verify);
items!(ledger::certificate::Broken: Path Cluster Chain Payload Voters Untrusted Listed Signature Quorum);
literal!(ledger::certificate::Certificate: payload signatures);
literal!(ledger::certificate::JwsSignature: protected signature);
literal!(ledger::certificate::Proof: seal path header chain certificate voters);
literal!(ledger::certificate::Verdict: digest signers quorums distance);
constants!(ledger::checkpoint: RULES: u32);
items!(ledger::checkpoint: Anchor Certificate CertificateError Checkpoint Context DigestCache RULES);
calls!(Anchor: new(Genesis, Lineage) -> Anchor, knowing(&Anchor, &Ledger) -> Anchor, genesis(&Anchor) -> &Genesis, lineage(&Anchor) -> &Lineage, verify(&Anchor,
    &Context, &Certificate) -> Result<(), CertificateError>, trusts(&Anchor, &Context, &[Envelope]) -> bool);
implements!(Anchor: Clone, Debug, Send, Sync);
calls!(Certificate: new(Digest, BTreeMap<PublicKey, Signature>, Vec<Envelope>) -> Certificate, to_prefix(&Certificate) -> Vec<u8>, split(&[u8]) ->
    Result<(Option<Certificate>, &[u8]), DecodeError>);
implements!(Certificate: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Certificate: digest: Digest, signatures: BTreeMap<PublicKey, Signature>, endorsements: Vec<Envelope>);
implements!(CertificateError: Clone, Copy, Debug, Display, Eq, From<LinkError>, PartialEq, Send, Sync, std::error::Error);
variants!(CertificateError: Link {0: LinkError} Unendorsed {} NoMajority {});
calls!(Checkpoint: digest(&Checkpoint, &[Digest], &mut DigestCache) -> Digest, into_captured(Checkpoint) -> Captured);
implements!(Checkpoint: Debug, Send, Sync);
calls!(Context: new(&Ledger, [u8; 32]) -> Context, message(&Context, Digest) -> Digest, voters(&Context) -> &Voters, is_majority(&Context, fn(&PublicKey) ->
    bool) -> bool);
implements!(Context: Clone, Debug, Send, Sync);
implements!(DigestCache: Clone, Debug, Default, Send, Sync);
items!(ledger::chunks: Chunks);
items!(ledger::contract: Change Contract ContractId Delivery Direction Record Status Terms WHOLE_SHARE);
items!(ledger::contract::Change: Confirm Suspend Activate Cancel);
methods!(ledger::contract::Change: ALL as_str from parse);
literal!(ledger::contract::Contract: terms status priority balanced);
methods!(ledger::contract::Contract: served_in);
methods!(ledger::contract::ContractId: as_str);
items!(ledger::contract::Delivery: AsAvailable Matched Firm Shared);
methods!(ledger::contract::Delivery: ALL as_str parse);
items!(ledger::contract::Direction: To From);
methods!(ledger::contract::Direction: ALL as_str parse);
methods!(ledger::contract::Record: as_of status_in);
items!(ledger::contract::Status: Proposed Active Suspended Cancelled);
methods!(ledger::contract::Status: ALL as_str parse);
literal!(ledger::contract::Terms: id asset partner direction delivery energy load_min load_max energy_total valid_from valid_until price);
methods!(ledger::contract::Terms: negative valid_in);
items!(ledger::crypto: digest jws key leaf_cache merkle);
calls!(ledger::crypto::digest: digest(&str, &[u8]) -> Digest);
items!(ledger::crypto::digest: ClusterId Digest digest);
calls!(ledger::crypto::jws: base64url(&[u8]) -> String, base64url_decode(&str) -> Option<Vec<u8>>, thumbprint(&PublicKey) -> String, protected(&PublicKey, &str)
    -> String, signing_input(&PublicKey, &[u8]) -> String);
constants!(ledger::crypto::jws: TYP_BLOCK: &str);
items!(ledger::crypto::jws: TYP_BLOCK base64url base64url_decode protected signing_input thumbprint);
items!(ledger::crypto::key: PublicKey Signature);
items!(ledger::crypto::leaf_cache: LeafHashCache);
calls!(LeafHashCache: enabled() -> LeafHashCache, insert(&mut LeafHashCache, u32, Digest) -> (), of(&mut LeafHashCache, u32, fn() -> Digest) -> Digest);
implements!(LeafHashCache: Clone, Debug, Default, Send, Sync);
calls!(ledger::crypto::merkle: leaf(&Digest) -> Digest, node(&Digest, &Digest) -> Digest, root(&[Digest]) -> Digest, path(&[Digest], usize) ->
    Option<ledger::crypto::merkle::Path>);
items!(ledger::crypto::merkle: Frontier Path leaf node path root);
calls!(Frontier: len(&Frontier) -> u64, is_empty(&Frontier) -> bool, push(&mut Frontier, Digest) -> (), push_leaf(&mut Frontier, Digest) -> (), shrink(&mut
    Frontier) -> (), root(&Frontier) -> Digest);
implements!(Frontier: Canonical, Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(ledger::crypto::merkle::Path: leaf_index: u64, hashes: Vec<Digest>);
calls!(ledger::crypto::merkle::Path: root(&ledger::crypto::merkle::Path, &Digest, u64) -> Option<Digest>);
implements!(ledger::crypto::merkle::Path: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(ledger::dated: ByEpoch);
items!(ledger::digest: ClusterId Digest digest);
methods!(ledger::digest::Digest: ZERO parse);
items!(ledger::entry: Body Entry NEWEST VERSION);
items!(ledger::entry::Body: Genesis Envelopes Attestations Tick);
literal!(ledger::entry::Entry: at body);
methods!(ledger::entry::Entry: decode encode unknown_version);
items!(ledger::envelope: Envelope EnvelopeRef LIFETIME_MS Nonce signing_bytes);
literal!(ledger::envelope::Envelope: signer nonce not_after action signature);
methods!(ledger::envelope::Envelope: action_digest id signing_bytes verify version);
literal!(ledger::envelope::EnvelopeRef: signer nonce);
items!(ledger::event: Event JournalImage Sealed);
items!(ledger::event::Event: AssetAdded RuleSet ContractSet RuleSetFrom ContractSetFrom RulesAdopted AuditRuleSet Approved Booked Read RosterAdded RosterBooked
    Sealed CourseRestored ContractRestored JournalRestored OpenRestored);
literal!(ledger::event::JournalImage: asset epoch newest sealed frontier);
literal!(ledger::event::Sealed: seal digest first residual turns lines);
methods!(ledger::event::Sealed: statements);
items!(ledger::export: Export);
methods!(ledger::export::Export: events);
items!(ledger::frozen: ArchiveFile FreezePolicy FrozenEpoch Held Row SealRow);
literal!(ledger::frozen::ArchiveFile: name bytes digest);
literal!(ledger::frozen::FreezePolicy: after_epochs keep_seals keep_statements);
methods!(ledger::frozen::FrozenEpoch: epoch is_empty label len rest rows seals survey);
literal!(ledger::frozen::Held: seals statements);
methods!(ledger::frozen::Held: exceeds);
literal!(ledger::frozen::Row: index position from to energy co2eq kind subject);
methods!(ledger::frozen::Row: contract is_metered kind_name meter signed value);
literal!(ledger::frozen::SealRow: asset record frontier);
items!(ledger::genesis: Genesis);
literal!(ledger::genesis::Genesis: salt created epoch_ms nodes admins gateways development);
methods!(ledger::genesis::Genesis: cluster fault);
items!(ledger::invariant: InvariantChecker Violation Witness);
calls!(InvariantChecker: new() -> InvariantChecker, seals(&InvariantChecker) -> &BTreeMap<SealRef, Digest>, upstreams_checked(&InvariantChecker) -> u64,
    observe(&mut InvariantChecker, &Ledger, &Applied) -> Result<(), Violation>);
implements!(InvariantChecker: Debug, Default, Send, Sync);
builds!(Violation: invariant: &'static str, index: u64, detail: String);
implements!(Violation: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
literal!(ledger::invariant::Violation: invariant index detail);
methods!(ledger::invariant::Witness: new observe seals upstreams_checked);
items!(ledger::journal: SealRecord);
literal!(ledger::journal::SealRecord: seal digest index leaf booked);
items!(ledger::jws: TYP_BLOCK base64url base64url_decode protected signing_input thumbprint);
items!(ledger::key: PublicKey Signature);
methods!(ledger::key::PublicKey: has_signed parse verify);
items!(ledger::leaves: Leaves);
methods!(ledger::leaves::Leaves: kept);
items!(ledger::ledger: Answer Applied AttestationAnswer Ledger);
literal!(ledger::ledger::Answer: envelope action let_in outcome duplicate);
literal!(ledger::ledger::Applied: index now outcome answers attestations events block certified);
literal!(ledger::ledger::AttestationAnswer: node index result);
methods!(ledger::ledger::Ledger: absent add_leaves applied apply apply_blank apply_membership apply_raw asset asset_number asset_numbered assets balance block
    blocks booked bounds capture certified check_attestation check_contract check_envelope check_rules check_totals cluster contract contract_age
    contract_booked contract_in contracts corrected deliveries downstream eaf_figures epoch_ms epoch_now epoch_state epoch_states epochs epochs_of exchanged
    export export_epoch files flows freezable freeze frozen frozen_bytes genesis head held is_open journal journal_len journal_page known_rules last_reading
    late late_from list_assets list_contracts list_contracts_of list_downstream members merit_order needs needs_of new newest_blocks newest_epoch node_keys now
    open_and_why open_assets open_figures order_in other_rules_in proof readings recent_assets remembered restore revoked_keys roster rule_in rules seal_record
    seals share show shown snapshot state statement statements terms_numbered thaw unaware_of unchanged unfrozen_epochs upstreams_in voters);
items!(ledger::listing: Listing);
items!(ledger::lists: List Lists);
items!(ledger::lists::List: One Full);
items!(ledger::log: action batch block entry envelope event generation genesis outcome refusal voters);
constants!(ledger::log::action: BATCH_VERSION: u8, ACCESS_VERSION: u8, SAFEGUARDS_VERSION: u8, LIMITS_VERSION: u8, RULES_5_VERSION: u8);
items!(ledger::log::action: ACCESS_VERSION Action BATCH_VERSION LIMITS_VERSION RULES_5_VERSION SAFEGUARDS_VERSION);
items!(ledger::log::batch: AssetUpsert NewContract);
items!(ledger::log::block: Attestation Block Header);
builds!(Attestation: node: NodeId, index: u64, header: Digest, signature: Signature);
implements!(Attestation: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Block: header: Header, digest: Digest, voters: Arc<Voters>, seals: Vec<Digest>, signatures: BTreeMap<NodeId, Signature>, certified: bool);
implements!(Block: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Header: cluster: ClusterId, index: u64, count: u32, root: Digest, previous: Digest, state: Digest, voters: Digest);
calls!(Header: to_json(&Header) -> String, digest(&Header) -> Digest, signing_input(&Header, &PublicKey) -> String);
implements!(Header: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
constants!(ledger::log::entry: VERSION: u8, NEWEST: u8, JUMP_VERSION: u8, EMPTY_BLOCK_VERSION: u8);
items!(ledger::log::entry: Body EMPTY_BLOCK_VERSION Entry JUMP_VERSION NEWEST VERSION);
calls!(ledger::log::envelope: signing_bytes(ClusterId, PublicKey, Nonce, Timestamp, &Action) -> Vec<u8>);
constants!(ledger::log::envelope: LIFETIME_MS: u64);
items!(ledger::log::envelope: Envelope EnvelopeRef LIFETIME_MS Nonce signing_bytes);
items!(ledger::log::event: Event JournalImage Sealed);
builds!(JournalImage: asset: AssetId, epoch: Epoch, newest: (Arc<Seal>, Digest), sealed: Balance, frontier: Frontier);
implements!(JournalImage: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Sealed: seal: Arc<Seal>, digest: Digest, first: StatementId, residual: Option<Statement>, turns: Vec<Turn>, lines: Vec<Statement>);
calls!(Sealed: statements(&Sealed) -> _);
implements!(Sealed: Clone, Debug, Eq, PartialEq, Send, Sync);
constants!(ledger::log::generation: INDEX_GAP: u64);
items!(ledger::log::generation: Cosignatures GenerationProof INDEX_GAP Lineage Link Member Recovery);
builds!(GenerationProof: lineage: Lineage, state: Digest);
calls!(GenerationProof: opens(&GenerationProof, &Header) -> bool);
implements!(GenerationProof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Lineage: 0: Vec<Link>);
calls!(Lineage: number(&Lineage) -> u32, id(&Lineage) -> Digest, commit(&Lineage, Digest) -> Digest);
implements!(Lineage: Clone, Debug, Default, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
builds!(Link: block: u64, head: Digest, recovery: Digest);
implements!(Link: Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
builds!(Recovery: cluster: ClusterId, parent: Digest, salt: Digest, cut: u64, block: u64, head: Digest, state: Digest, members:
    Vec<ledger::log::voters::Member>, admin: PublicKey, signature: Signature);
calls!(Recovery: digest(&Recovery) -> Digest, is_authorized(&Recovery, &Genesis) -> bool, is_signed(&Recovery) -> bool, signers(&Recovery, &Cosignatures) ->
    BTreeSet<PublicKey>, link(&Recovery) -> Link);
implements!(Recovery: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(ledger::log::genesis: Genesis);
items!(ledger::log::outcome: Autoseal Held Missing Outcome);
builds!(Autoseal: settlement: u32, result: Result<SealRef, Refusal>);
implements!(Autoseal: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Held: asset: AssetId, refusal: Refusal);
implements!(Held: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Missing: parties: Vec<AssetId>, admins: u32);
constants!(Missing: LISTED: usize);
implements!(Missing: Canonical, Clone, Debug, Default, Eq, PartialEq, Send, Sync);
items!(ledger::log::refusal: Refusal);
calls!(ledger::log::voters: quorum(usize) -> usize);
items!(ledger::log::voters: Member Members NodeId Voter Voters quorum);
builds!(ledger::log::voters::Member: node: NodeId, key: PublicKey, peer: String);
implements!(ledger::log::voters::Member: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Members: joined: BTreeMap<NodeId, String>, voters: BTreeSet<NodeId>, removed: BTreeSet<NodeId>);
implements!(Members: Canonical, Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Voter: node: NodeId, key: Option<PublicKey>);
implements!(Voter: Canonical, Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
builds!(Voters: 0: Vec<Vec<Voter>>);
calls!(Voters: digest(&Voters) -> Digest, key(&Voters, NodeId) -> Option<PublicKey>, contains(&Voters, NodeId) -> bool, certified_by(&Voters, &BTreeSet<NodeId>)
    -> bool);
implements!(Voters: Canonical, Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
constants!(ledger::market: ENTRY_WEIGHT: usize, MAX_LIST_ORDERS: usize, MAX_HORIZON: u64, MAX_MEMBERS: usize);
items!(ledger::market: BookState Cleared Clearing ClearingRecord ClearingSummary ClosedBook ENTRY_WEIGHT Fill FillProof MAX_HORIZON MAX_LIST_ORDERS MAX_MEMBERS
    MarketKind MarketRefusal MarketTerms Order OrderList Placed Position PriceRule Side);
calls!(BookState: as_str(BookState) -> &'static str, parse(&str) -> Option<BookState>);
constants!(BookState: ALL: &'static [BookState]);
implements!(BookState: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(BookState: Open {} Closed {} Cleared {} Void {});
calls!(Cleared: position(&Cleared, &AssetId) -> Option<&Position>, fill_proof(&Cleared, &AssetId) -> Option<FillProof>, weight(&Cleared) -> usize);
implements!(Cleared: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Cleared: clearing: ledger::market::Clearing, positions: Vec<Position>);
calls!(ledger::market::Clearing: digest(&ledger::market::Clearing) -> Digest);
implements!(ledger::market::Clearing: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ledger::market::Clearing: cluster: ClusterId, market: AssetId, epoch: Epoch, terms: MarketTerms, gate_at: Timestamp, cleared_at: Timestamp, price:
    Option<i64>, volume: i64, surplus: i64, members: u32, root: Digest);
implements!(ClearingRecord: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(ClearingRecord: cleared: Arc<Cleared>, index: u64, leaf: u32);
implements!(ClearingSummary: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
reads!(ClearingSummary: price: Option<i64>, volume: i64, surplus: i64, members: u32, cleared_at: Timestamp, block: u64);
builds!(ClosedBook: cluster: ClusterId, market: AssetId, epoch: Epoch, terms: MarketTerms, gate_at: Timestamp, lists: Vec<Placed>);
calls!(ClosedBook: clear(ClosedBook, Timestamp) -> Cleared);
implements!(ClosedBook: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(ledger::market::Fill: digest(&ledger::market::Fill) -> Digest);
implements!(ledger::market::Fill: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ledger::market::Fill: asset: AssetId, bought: i64, sold: i64, payment: i64, orders: Digest);
calls!(FillProof: is_in(&FillProof, &ledger::market::Clearing) -> bool);
implements!(FillProof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(FillProof: fill: ledger::market::Fill, path: ledger::crypto::merkle::Path);
calls!(MarketKind: as_str(MarketKind) -> &'static str, parse(&str) -> Option<MarketKind>);
constants!(MarketKind: ALL: &'static [MarketKind]);
implements!(MarketKind: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(MarketKind: Uniform {} PayAsBid {});
calls!(MarketRefusal: code(&MarketRefusal) -> &'static str, field(&MarketRefusal) -> Option<&str>);
implements!(MarketRefusal: Canonical, Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(MarketRefusal: UnknownMarket {market: AssetId} AssetExists {market: AssetId} InvalidTerms {term: String, value: i64, min: i64, max: i64} MarketAsset
    {market: AssetId} TooManyMembers {} BookFull {epoch: Epoch} NotAdmitted {market: AssetId, asset: AssetId} MarketClosed {market: AssetId, epoch: Epoch}
    GateClosed {epoch: Epoch, now: Timestamp} BeyondHorizon {epoch: Epoch, last: u64} RepeatedList {asset: AssetId, epoch: Epoch} InvalidRevision {}
    TooManyOrders {} InvalidEnergy {order: u32, energy: i64} PriceLimit {order: u32, price: i64, min: i64, max: i64} EnergyLimit {energy: i64, max: i64}
    SelfCrossing {bid: i64, offer: i64} StaleRevision {revision: u64} OtherMarket {market: AssetId, epoch: Epoch} CommunityBilled {asset: AssetId} ContractAbove
    {asset: AssetId, epoch: Epoch} Suspended {market: AssetId, asset: AssetId});
builds!(MarketTerms: kind: MarketKind, price_rule: PriceRule, k: u32, gate: u64, horizon: u64, max_energy: i64, min_price: i64, max_price: i64, imbalance_buy:
    i64, imbalance_sell: i64);
calls!(MarketTerms: check(&MarketTerms) -> Result<(), MarketRefusal>, gate_at(&MarketTerms, Epoch, u64) -> Timestamp, imbalance(&MarketTerms,
    &ledger::market::Fill, i64) -> Option<(i64, i64)>);
implements!(MarketTerms: Canonical, Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(ledger::market::Order: side: ledger::market::Side, energy: i64, price: i64);
implements!(ledger::market::Order: Canonical, Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(OrderList: market: AssetId, asset: AssetId, epoch: Epoch, revision: u64, orders: Vec<ledger::market::Order>);
implements!(OrderList: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Placed: new(&OrderList, &Signature) -> Placed, digest(&Placed) -> Digest);
implements!(Placed: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Placed: asset: AssetId, revision: u64, salt: Digest, orders: Vec<ledger::market::Order>);
implements!(Position: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Position: placed: Placed, fill: ledger::market::Fill, results: Vec<(i64, i64)>);
calls!(PriceRule: as_str(PriceRule) -> &'static str, parse(&str) -> Option<PriceRule>);
constants!(PriceRule: ALL: &'static [PriceRule]);
implements!(PriceRule: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(PriceRule: Range {} LastPair {});
calls!(ledger::market::Side: as_str(ledger::market::Side) -> &'static str, parse(&str) -> Option<ledger::market::Side>);
constants!(ledger::market::Side: ALL: &'static [ledger::market::Side]);
implements!(ledger::market::Side: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(ledger::market::Side: Bid {} Offer {});
items!(ledger::merit_order: PartnerView Reason Take cap intensity rank take value);
items!(ledger::merit_order::PartnerView: Sealed Open);
items!(ledger::merit_order::Reason: PartnerSealed Fulfilled Exhausted BelowLoadMin Ended);
methods!(ledger::merit_order::Reason: ALL as_str parse);
literal!(ledger::merit_order::Take: energy reason);
items!(ledger::merkle: Frontier Path leaf node path root);
methods!(ledger::merkle::Frontier: is_empty len push push_leaf root shrink);
literal!(ledger::merkle::Path: leaf_index hashes);
methods!(ledger::merkle::Path: root);
items!(ledger::model: allowance asset audit balance balancing_rule by_epoch contract estimate flow limit merit_order reading record role roster seal seal_policy
    settlement statement tariff);
items!(ledger::model::allowance: Allowance Sums);
calls!(Allowance: empty(AssetId, Epoch) -> Allowance, include(&mut Allowance, Epoch, i64, i64) -> ());
implements!(Allowance: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Allowance: meter: AssetId, first: Epoch, last: Epoch, count: u64, old: Sums, new: Sums);
implements!(Sums: Canonical, Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Sums: drawn: u64, fed_in: u64);
constants!(ledger::model::asset: MAX_METADATA: usize);
items!(ledger::model::asset: Asset AssetId MAX_METADATA ROOT Record);
builds!(Asset: id: AssetId, kind: Option<String>, rule: Rule, metadata: BTreeMap<String, String>, audit: AuditRule, created: u64);
implements!(Asset: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(ledger::model::asset::Record: AsRef<Asset>, Clone, Debug, Send, Sync);
items!(ledger::model::audit: AuditRule);
builds!(AuditRule: approvals: u32, auditors: BTreeSet<PublicKey>);
calls!(AuditRule: counting(&AuditRule, &BTreeSet<PublicKey>) -> Vec<PublicKey>);
implements!(AuditRule: Canonical, Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(ledger::model::balance: Balance Flow);
builds!(Balance: production: ledger::model::balance::Flow, consumption: ledger::model::balance::Flow, inflow: ledger::model::balance::Flow, outflow:
    ledger::model::balance::Flow);
calls!(Balance: add(&mut Balance, &AssetId, &Statement) -> (), add_side(&mut Balance, MeterSide, bool, i128, i128) -> (), merge(&mut Balance, &Balance) -> (),
    residual(&Balance) -> ledger::model::balance::Flow, position(&Balance) -> ledger::model::balance::Flow, total_in(&Balance) -> ledger::model::balance::Flow,
    total_out(&Balance) -> ledger::model::balance::Flow);
implements!(Balance: Canonical, Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(ledger::model::balance::Flow: energy: i128, co2: i128);
implements!(ledger::model::balance::Flow: Canonical, Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
items!(ledger::model::balancing_rule: Rule);
builds!(Rule: from: Option<AssetId>, to: Option<AssetId>);
calls!(Rule: upstream_from(&Rule) -> AssetId, upstream_to(&Rule) -> AssetId);
implements!(Rule: Canonical, Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(ledger::model::by_epoch: ByEpoch);
constants!(ledger::model::contract: WHOLE_SHARE: u32, LAST_PRIORITY: i64);
items!(ledger::model::contract: Change Contract ContractId Delivery Direction LAST_PRIORITY Record Status Terms WHOLE_SHARE ppa);
calls!(Change: as_str(Change) -> &'static str, parse(&str) -> Option<Change>, from(Change, Status) -> Option<Status>);
constants!(Change: ALL: &'static [Change]);
implements!(Change: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(Change: Confirm {} Suspend {} Activate {} Cancel {});
builds!(ledger::model::contract::Contract: terms: Terms, status: Status, priority: i64, balanced: i128);
calls!(ledger::model::contract::Contract: served_in(&ledger::model::contract::Contract, Epoch) -> bool);
implements!(ledger::model::contract::Contract: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(ledger::model::contract::Delivery: as_str(ledger::model::contract::Delivery) -> &'static str, parse(&str) -> Option<ledger::model::contract::Delivery>);
constants!(ledger::model::contract::Delivery: ALL: &'static [ledger::model::contract::Delivery]);
implements!(ledger::model::contract::Delivery: Canonical, Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(ledger::model::contract::Delivery: AsAvailable {} Matched {} Firm {} Shared {share: Option<u32>});
calls!(ledger::model::contract::Direction: as_str(ledger::model::contract::Direction) -> &'static str, parse(&str) ->
    Option<ledger::model::contract::Direction>);
constants!(ledger::model::contract::Direction: ALL: &'static [ledger::model::contract::Direction]);
implements!(ledger::model::contract::Direction: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize,
    Sync);
variants!(ledger::model::contract::Direction: To {} From {});
calls!(ledger::model::contract::Record: status_in(&ledger::model::contract::Record, Epoch) -> Status, served_within(&ledger::model::contract::Record,
    Range<u64>) -> _, priorities_since(&ledger::model::contract::Record, Epoch) -> (i64, i64), as_of(&ledger::model::contract::Record, Epoch) ->
    ledger::model::contract::Contract);
implements!(ledger::model::contract::Record: AsRef<ledger::model::contract::Contract>, Clone, Debug, Send, Sync);
calls!(Status: as_str(Status) -> &'static str, parse(&str) -> Option<Status>);
constants!(Status: ALL: &'static [Status]);
implements!(Status: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(Status: Proposed {} Active {} Suspended {} Cancelled {});
builds!(Terms: id: ContractId, asset: AssetId, partner: AssetId, direction: ledger::model::contract::Direction, delivery: ledger::model::contract::Delivery,
    energy: Wh, load_min: Wh, load_max: Option<Wh>, energy_total: Option<Wh>, valid_from: Option<Epoch>, valid_until: Option<Epoch>, price: MicroCurrency);
calls!(Terms: valid_in(&Terms, Epoch) -> bool, digest(&Terms, u64) -> Digest, negative(&Terms) -> Option<&'static str>);
implements!(Terms: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
items!(ledger::model::contract::ppa: Ppa Replacement);
calls!(Ppa: terms(Ppa) -> &'_ Terms, age(Ppa) -> u32, versions(Ppa) -> _, newest(Ppa) -> &'_ Terms, terms_in(Ppa, Epoch) -> &'_ Terms, as_of(Ppa, Epoch) ->
    ledger::model::contract::Contract, statuses(Ppa) -> ByEpoch<Status>, priorities(Ppa) -> ByEpoch<i64>, cancelled_from(Ppa) -> Option<Epoch>, lifetime(Ppa) ->
    Range<u64>);
implements!(Ppa: Clone, Copy, Debug, Send, Sync);
builds!(Replacement: contract: ContractId, new_id: ContractId, price: MicroCurrency, energy: Wh, valid_from: Option<Epoch>, drop_later: bool);
implements!(Replacement: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(ledger::model::estimate: is_mark(&str, i64) -> bool);
items!(ledger::model::estimate: Estimates is_mark);
calls!(Estimates: of(&AssetId, Vec<&'_ Statement>) -> Estimates, add(&mut Estimates, &str, i64) -> (), any(&Estimates) -> bool, has(&Estimates, &str) -> bool,
    mark(&mut Estimates, &str, bool) -> Option<String>);
implements!(Estimates: Clone, Debug, Default, Send, Sync);
items!(ledger::model::flow: Flow);
calls!(ledger::model::flow::Flow: as_str(ledger::model::flow::Flow) -> &'static str, parse(&str) -> Option<ledger::model::flow::Flow>,
    includes(ledger::model::flow::Flow, bool) -> bool, allows(ledger::model::flow::Flow, Wh) -> bool);
constants!(ledger::model::flow::Flow: ALL: &'static [ledger::model::flow::Flow]);
implements!(ledger::model::flow::Flow: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(ledger::model::flow::Flow: Drawn {} FedIn {} Net {});
items!(ledger::model::limit: Limit Usage);
calls!(ledger::model::merit_order: rank(&ledger::model::contract::Contract) -> (i64, &ContractId), cap(&Terms, i128, i128) -> i128, take(&Terms, i128, i128,
    i128, PartnerView) -> Take, intensity(ledger::model::balance::Flow, i128) -> i128, value(&Terms, i128) -> i128);
items!(ledger::model::merit_order: PartnerView Reason Take cap intensity rank take value);
implements!(PartnerView: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(PartnerView: Sealed {} Open {position: ledger::model::balance::Flow});
calls!(ledger::model::merit_order::Reason: as_str(ledger::model::merit_order::Reason) -> &'static str, parse(&str) ->
    Option<ledger::model::merit_order::Reason>);
constants!(ledger::model::merit_order::Reason: ALL: &'static [ledger::model::merit_order::Reason]);
implements!(ledger::model::merit_order::Reason: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize,
    Sync);
variants!(ledger::model::merit_order::Reason: PartnerSealed {} Fulfilled {} Exhausted {} BelowLoadMin {} Ended {});
builds!(Take: energy: i128, reason: Option<ledger::model::merit_order::Reason>);
implements!(Take: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
constants!(ledger::model::reading: MOST_EPOCHS: u64, AHEAD_MS: u64);
items!(ledger::model::reading: AHEAD_MS MOST_EPOCHS MeterDirection Reading);
calls!(MeterDirection: uniform(bool) -> MeterDirection, of_rule([bool; 2]) -> MeterDirection, as_rule(MeterDirection) -> [bool; 2], feeds_in(MeterDirection,
    i64) -> bool);
implements!(MeterDirection: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(Reading: time: Timestamp, reading: Wh, by_day: Wh, by_night: Wh, consumption: Wh, co2eq: GramsCo2, stage: bool);
calls!(Reading: precedes(&Reading, Timestamp, Wh) -> bool, settlements(&Reading, &AssetId, (Timestamp, Wh), u64, fn(Epoch) -> [bool; 2]) -> Vec<Settlement>);
implements!(Reading: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
constants!(ledger::model::record: MOST_CONTENT: usize);
items!(ledger::model::record: Content Document MOST_CONTENT Record Run RunHeader Signatures);
calls!(Content: digest(&Content) -> Digest);
implements!(Content: Canonical, Clone, Debug, Deref, Eq, From<Vec<u8>>, PartialEq, Send, Sync);
calls!(Document: new(&str, u32, Epoch, Vec<u8>) -> Document);
implements!(Document: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Document: name: String, version: u32, valid_from: Epoch, content: Content);
implements!(ledger::model::record::Record: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(ledger::model::record::Record: Document {document: Document} Run {run: Arc<Run>, signatures: Signatures});
items!(ledger::model::role: Grant Role Scope);
calls!(ledger::model::roster: roster_id(&[AssetId]) -> RosterId);
items!(ledger::model::roster: BatchChecksum RosterBatch RosterId Row Rows roster_id);
calls!(BatchChecksum: add(&mut BatchChecksum, u32, MeterSide, i64, i64) -> ());
implements!(BatchChecksum: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(ledger::model::roster::Row: place: u32, consumption: i64, co2eq: i64);
implements!(ledger::model::roster::Row: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(Rows: with_capacity(usize) -> Rows, push(&mut Rows, ledger::model::roster::Row) -> (), len(&Rows) -> usize, is_empty(&Rows) -> bool, iter(&Rows) -> _);
implements!(Rows: Canonical, Clone, Debug, Default, Eq, FromIterator<ledger::model::roster::Row>, PartialEq, Send, Sync);
calls!(ledger::model::seal: close(Opening<'_>, &mut (dyn Partners)) -> Result<Closed, OutOfRange>);
items!(ledger::model::seal: Closed Opening Partners Seal SealRef Served Turn close);
builds!(Closed: seal: Seal, digest: Digest, residual: Option<Statement>, turns: Vec<Turn>, sealed: Balance, frontier: Frontier);
calls!(Closed: statements(&Closed) -> _);
implements!(Closed: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Opening: cluster: ClusterId, asset: AssetId, epoch: Epoch, version: u32, previous: Digest, upstream_from: AssetId, upstream_to: AssetId, sealed:
    Balance, open: Balance, frontier: Frontier, contracts: Vec<(&'_ ledger::model::contract::Contract, i128)>, approvals: Vec<PublicKey>, first: StatementId);
implements!(Opening: Clone, Debug, Send, Sync);
builds!(Seal: cluster: ClusterId, asset: AssetId, epoch: Epoch, version: u32, watermark: u64, previous: Digest, root: Digest, upstream_from: AssetId,
    upstream_to: AssetId, residual: Wh, position: Wh, standing: Option<Wh>, energy_in: Wh, energy_out: Wh, co2_in: GramsCo2, co2_out: GramsCo2, contracts:
    Vec<Served>, approvals: Vec<PublicKey>);
calls!(Seal: digest(&Seal) -> Digest, id(&Seal) -> SealRef);
implements!(Seal: Canonical, Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(SealRef: asset: AssetId, epoch: Epoch, version: u32);
implements!(SealRef: Canonical, Clone, Debug, DeserializeOwned, Display, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
builds!(Served: contract: ContractId, energy: Wh, total: Option<Wh>, reason: Option<ledger::model::merit_order::Reason>);
implements!(Served: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Turn: contract: ContractId, partner: PartnerView, taken: Wh, reason: Option<ledger::model::merit_order::Reason>, booked: Option<(Statement,
    Statement)>);
implements!(Turn: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(ledger::model::seal_policy: SealPolicy);
calls!(ledger::model::settlement: beyond(i64) -> bool, flow(&Rule, Wh) -> (MeterSide, AssetId));
items!(ledger::model::settlement: Settlement beyond flow);
constants!(ledger::model::statement: LABEL_RESIDUAL: &str, LABEL_NET: &str, LABEL_CONTRACT: &str, LABEL_MARKET: &str);
items!(ledger::model::statement: Kind KindName LABELS_OF_READINGS LABEL_CONTRACT LABEL_MARKET LABEL_NET LABEL_RESIDUAL Label MeterSide Metered Statement
    StatementId);
implements!(Kind: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Kind: Metered {meter: MeterSide, label: Label} Residual {} Closing {by: MeterSide, net: bool} Contract {contract: ContractId, value: MicroCurrency}
    Counter {contract: ContractId} Market {member: MeterSide});
calls!(KindName: as_str(KindName) -> &'static str, parse(&str) -> Option<KindName>);
constants!(KindName: ALL: &'static [KindName]);
implements!(KindName: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(KindName: Metered {} Residual {} Contract {} Counter {} Market {});
calls!(MeterSide: as_str(MeterSide) -> &'static str, parse(&str) -> Option<MeterSide>, other(MeterSide) -> MeterSide);
constants!(MeterSide: ALL: &'static [MeterSide]);
implements!(MeterSide: Canonical, Clone, Copy, Debug, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(MeterSide: From {} To {});
builds!(Metered: id: StatementId, from: &'_ AssetId, to: &'_ AssetId, epoch: Epoch, energy: i64, co2eq: i64, meter: MeterSide, label: &'_ Label);
calls!(Metered: statement(&Metered) -> Statement, digest(&Metered) -> Digest);
implements!(Metered: Clone, Copy, Debug, Send, Sync);
calls!(ledger::model::tariff: split(i128, u64, u64) -> [i128; 2], co2(i128) -> i128);
items!(ledger::model::tariff: co2 split);
items!(ledger::numbers: Many Numbers);
items!(ledger::numbers::Numbers: Few Many);
items!(ledger::outcome: Autoseal Held Outcome);
literal!(ledger::outcome::Autoseal: settlement result);
literal!(ledger::outcome::Held: asset refusal);
items!(ledger::outcome::Outcome: Refused Began Asset Contract MeritOrder Settled Roster Sealed EpochSealed AuditRule Approved AssetFrom ContractFrom
    MeritOrderFrom Totals Reading Rules Node);
methods!(ledger::outcome::Outcome: index refusal);
items!(ledger::overview: EpochFigures EpochState Flows Party);
literal!(ledger::overview::EpochFigures: statements seals corrections open certified);
literal!(ledger::overview::EpochState: epoch figures);
literal!(ledger::overview::Flows: parties flows);
methods!(ledger::overview::Flows: only_group);
items!(ledger::overview::Party: Asset Others Outside);
items!(ledger::paged: Paged);
items!(ledger::query: archive_rows certificate consistency export listing overview read trust);
calls!(ledger::query::archive_rows: shared_leaves(&[u8], u64) -> Option<Vec<Digest>>, clearings(&[u8]) -> Option<Vec<ClearingRecord>>);
items!(ledger::query::archive_rows: clearings shared_leaves);
calls!(ledger::query::certificate: verify(&Proof, &[(NodeId, PublicKey)]) -> Result<Verdict, VerifyError>, verify_clearing(&ClearingProof, &[(NodeId,
    PublicKey)]) -> Result<Verdict, VerifyError>, certificate(&Block) -> ledger::query::certificate::Certificate);
items!(ledger::query::certificate: Certificate ClearingProof JwsSignature Proof Verdict VerifyError certificate verify verify_clearing);
builds!(ledger::query::certificate::Certificate: payload: String, signatures: Vec<JwsSignature>);
implements!(ledger::query::certificate::Certificate: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(ClearingProof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ClearingProof: clearing: ledger::market::Clearing, member: Option<FillProof>, path: ledger::crypto::merkle::Path, header: Header, chain: Vec<Header>,
    certificate: ledger::query::certificate::Certificate, voters: Voters);
builds!(JwsSignature: protected: String, signature: String);
implements!(JwsSignature: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Proof: seal: Seal, path: ledger::crypto::merkle::Path, header: Header, chain: Vec<Header>, certificate: ledger::query::certificate::Certificate, voters:
    Voters);
implements!(Proof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(Verdict: digest: Digest, signers: BTreeSet<NodeId>, quorums: Vec<(usize, usize)>, distance: usize);
implements!(Verdict: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(VerifyError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(VerifyError: Path {digest: Digest, root: Digest} Cluster {index: u64} Chain {index: u64} Payload {index: u64} Voters {index: u64} Untrusted {node:
    NodeId} Listed {index: u64, voters: BTreeSet<NodeId>, listed: BTreeSet<NodeId>} Signature {place: usize, fault: &'static str} Quorum {signed: usize, voters:
    usize, needed: usize} Fill {asset: AssetId});
items!(ledger::query::consistency: Conflict History Subject);
implements!(Conflict: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Conflict: Contradiction {proofs: [usize; 2], subject: Subject, signers: BTreeSet<NodeId>} Abandoned {proof: usize, later: usize, last_kept: u64});
calls!(History: add(&mut History, &Proof, &Verdict, &Lineage) -> (), conflicts(&History) -> Vec<Conflict>);
implements!(History: Debug, Default, Send, Sync);
implements!(Subject: Clone, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(Subject: Seal {0: AssetId, 1: Epoch, 2: u32} Block {0: u64} Successor {0: Digest} Recovery {0: u32});
items!(ledger::query::export: Export);
calls!(Export: split_off_sealed(&mut Export) -> Vec<(Epoch, Export)>, events(&Export) -> _);
implements!(Export: Debug, Send, Sync);
items!(ledger::query::listing: Listing);
items!(ledger::query::overview: EpochFigures EpochState Flows Party);
builds!(EpochFigures: statements: usize, seals: usize, corrections: usize, open: usize, certified: bool);
implements!(EpochFigures: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(EpochState: epoch: Epoch, figures: Option<EpochFigures>);
implements!(EpochState: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(Flows: parties: Vec<Party>, flows: Vec<(usize, usize, i128)>);
calls!(Flows: only_group(&Flows, &AssetId) -> Option<&AssetId>);
implements!(Flows: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
implements!(Party: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(Party: Asset {asset: AssetId, is_group: bool} Others {0: usize} Outside {});
items!(ledger::query::read: BalanceView EafFigures JournalView);
builds!(BalanceView: sealed: Balance, open: Balance, all: Balance, is_sealed: bool);
implements!(BalanceView: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(EafFigures: energy_in: i128, energy_out: i128, co2_in: i128, co2_out: i128, upstream_energy: i128, upstream_co2: i128, balance_sum: i128, closing_co2:
    i128);
implements!(EafFigures: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(JournalView: statements: Vec<Statement>, watermark: usize, version: Option<u32>);
implements!(JournalView: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(ledger::query::trust: endorsed(&Envelope) -> Option<(&[Voter], &BTreeSet<PublicKey>)>);
items!(ledger::query::trust: LinkError Links Trust endorsed);
implements!(LinkError: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(LinkError: Endorsement {0: usize} Recovery {0: usize});
builds!(Links: endorsements: Vec<Envelope>, recoveries: Vec<Recovery>);
implements!(Links: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
calls!(Trust: of(&Genesis, &Links) -> Result<Trust, LinkError>, for_checkpoints(&Genesis, &Links) -> Result<Trust, LinkError>, certifies(&Trust,
    &BTreeSet<PublicKey>) -> bool, has_voters(&Trust, &[Voter]) -> bool, has_admins(&Trust, &BTreeSet<PublicKey>) -> bool, has_node(&Trust, NodeId) -> bool,
    node_of(&Trust, &PublicKey) -> Option<NodeId>);
implements!(Trust: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
items!(ledger::read: BalanceView EafFigures JournalView);
literal!(ledger::read::BalanceView: sealed open all is_sealed);
literal!(ledger::read::EafFigures: energy_in energy_out co2_in co2_out upstream_energy upstream_co2 balance_sum closing_co2);
literal!(ledger::read::JournalView: statements watermark version);
items!(ledger::reading: AHEAD_MS MOST_EPOCHS Reading);
literal!(ledger::reading::Reading: time reading by_day by_night consumption co2eq stage);
methods!(ledger::reading::Reading: precedes);
items!(ledger::refusal: Refusal);
items!(ledger::refusal::Refusal: UnknownAsset UnknownContract RuleCycle RootHasNoRule RootIsNoMeter RootIsNoParty RootNotSealable ContractExists SameParty
    ContractStatus ForeignContract RepeatedContract OutOfRange NothingToSeal AlreadySealed DownstreamOpen ApprovalMissing NotSealed NothingLate MetadataTooLarge
    AuditRuleUnsatisfiable NotAuditor UnknownNode KeyTaken NotAdmin UnknownSigner BadSignature Expired NotAfterTooFar NonceReused GenesisExists GenesisInvalid
    NoGenesis Undecodable UnknownBlock HeaderDiffers NotAVoter KeyRevoked AlreadyAttested NodeRemoved UnknownRoster RulesGoForward RulesUnknownTo RulesTooOld
    LastVoter);
methods!(ledger::refusal::Refusal: code);
items!(ledger::roster: RosterBatch RosterId Row Rows roster_id);
literal!(ledger::roster::RosterBatch: roster epoch label rows);
literal!(ledger::roster::Row: place consumption co2eq);
methods!(ledger::roster::Rows: is_empty iter len push with_capacity);
items!(ledger::rule: Rule);
literal!(ledger::rule::Rule: from to);
methods!(ledger::rule::Rule: upstream_from upstream_to);
items!(ledger::rules: NEWEST Order);
items!(ledger::seal: Closed Opening Partners Seal SealRef Served Turn close);
literal!(ledger::seal::Closed: seal digest residual turns sealed frontier);
methods!(ledger::seal::Closed: statements);
literal!(ledger::seal::Opening: cluster asset epoch version previous upstream_from upstream_to sealed open frontier contracts approvals first);
literal!(ledger::seal::Seal: cluster asset epoch version watermark previous root upstream_from upstream_to residual position standing energy_in energy_out
    co2_in co2_out contracts approvals);
methods!(ledger::seal::Seal: digest id);
literal!(ledger::seal::SealRef: asset epoch version);
literal!(ledger::seal::Served: contract energy total reason);
literal!(ledger::seal::Turn: contract partner taken reason booked);
items!(ledger::sealing: v1);
items!(ledger::sealing::v1: correction epoch);
items!(ledger::settlement: Settlement beyond flow);
literal!(ledger::settlement::Settlement: meter epoch consumption label co2eq autoseal);
methods!(ledger::settlement::Settlement: out_of_range);
items!(ledger::snapshot: Bounds Captured SnapshotError VERSION);
methods!(ledger::snapshot::Captured: encode);
items!(ledger::snapshot::SnapshotError: Version Checksum Decode Inconsistent);
items!(ledger::state: access archive journal ledger markets nonce records rules_version snapshot);
constants!(ledger::state::access: PENDING_MS: u64);
items!(ledger::state::access: Access Agreement PENDING_MS Pending);
calls!(Access: is_joint(&Access) -> bool, admins(&Access) -> &BTreeSet<PublicKey>, threshold(&Access) -> usize, gateways(&Access) -> &BTreeSet<PublicKey>,
    grants(&Access) -> &BTreeSet<Grant>, revoked(&Access) -> &BTreeSet<PublicKey>, policy(&Access) -> Option<SealPolicy>, agreement(&Access, &ContractId) ->
    Option<&Agreement>, agreements(&Access) -> _, endorsement_count(&Access) -> usize, is_unrestricted(&Access, &PublicKey) -> bool, scopes(&Access, &PublicKey,
    Role) -> _, has_grants(&Access, &PublicKey) -> bool, holds_on(&Access, &PublicKey, Role, &Scope) -> bool, holds(&Access, &PublicKey, Role, &AssetId) ->
    bool, pending(&Access, &Digest, Timestamp) -> Option<&Pending>);
implements!(Access: Canonical, Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Agreement: notice: u64, offered_to: AssetId, proposal: Envelope, confirmation: Option<Envelope>);
implements!(Agreement: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(Pending: action(&Pending) -> &Action, expires(&Pending) -> Timestamp, signers(&Pending) -> _, envelope(&Pending, &PublicKey) -> Option<Envelope>);
implements!(Pending: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
items!(ledger::state::archive: ArchiveFile ArchiveTask ArchivedEpoch EvictionPolicy Extent GroupPart MemoryUsage Row SealRow Slice);
builds!(ArchiveFile: name: String, bytes: u64, digest: Digest);
implements!(ArchiveFile: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(ArchiveTask: Clone, Debug, Send, Sync);
variants!(ArchiveTask: Epoch {0: Epoch} Group {0: Vec<ArchivedEpoch>});
calls!(ArchivedEpoch: epoch(&ArchivedEpoch) -> Epoch, len(&ArchivedEpoch) -> usize, is_empty(&ArchivedEpoch) -> bool, seal_count(&ArchivedEpoch) -> usize,
    clearings(&ArchivedEpoch) -> _, scan(ArchivedEpoch) -> ArchivedEpoch, digest(&ArchivedEpoch) -> Option<Digest>, label(&ArchivedEpoch, &Row) ->
    Option<&Label>, rows(&ArchivedEpoch) -> _, seals(&ArchivedEpoch) -> _, rest(&ArchivedEpoch) -> Vec<u8>);
implements!(ArchivedEpoch: Clone, Debug, Send, Sync);
builds!(EvictionPolicy: after_epochs: u64, keep_seals: usize, keep_statements: usize);
implements!(EvictionPolicy: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(Extent: of(&ArchivedEpoch) -> Extent);
implements!(Extent: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
reads!(Extent: statements: u64, block: u64);
builds!(GroupPart: slices: Vec<Slice>, extent: Extent);
implements!(GroupPart: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(MemoryUsage: seals: usize, statements: usize);
calls!(MemoryUsage: exceeds(MemoryUsage, usize, usize) -> bool);
implements!(MemoryUsage: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Row: index: u64, position: u32, from: u32, to: u32, energy: i64, co2eq: i64, kind: u8, subject: u32);
calls!(Row: is_metered(&Row) -> bool, meter(&Row) -> Option<MeterSide>, signed(Row) -> Row, kind_name(&Row) -> KindName, contract(&Row) -> Option<u32>,
    value(&Row, &Terms) -> Option<i64>);
implements!(Row: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(SealRow: asset: u32, record: SealRecord, frontier: Option<Frontier>);
implements!(SealRow: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Slice: offset: u64, bytes: u64, table_bytes: u64, digest: Digest);
implements!(Slice: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
items!(ledger::state::journal: SealRecord);
builds!(SealRecord: seal: Arc<Seal>, digest: Digest, index: u64, leaf: u32, booked: u32);
implements!(SealRecord: Canonical, Clone, Debug, Eq, PartialEq, Send, Sync);
items!(ledger::state::ledger: Applied AttestationResult EnvelopeResult Ledger PreparationStep);
calls!(PreparationStep: size(&PreparationStep) -> usize, run(PreparationStep) -> ());
implements!(PreparationStep: Debug, Send, Sync);
items!(ledger::state::markets: Market);
calls!(Market: terms(&Market, Epoch) -> Option<&MarketTerms>, dated_terms(&Market) -> &ByEpoch<Option<MarketTerms>>, members(&Market) -> &[AssetId],
    is_member(&Market, &AssetId) -> bool, clearings(&Market) -> &BTreeMap<Epoch, ClearingSummary>);
implements!(Market: Canonical, Clone, Debug, Send, Sync);
items!(ledger::state::records: Recorded Records);
implements!(Recorded: Canonical, Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
reads!(Recorded: index: u64, at: Timestamp);
calls!(Records: as_of(&Records, u64) -> Records, documents(&Records) -> _, document(&Records, &str, Epoch) -> Option<&Document>, runs(&Records) -> _,
    last_run(&Records) -> Option<&Run>, changed_after(&Records, u64, Epoch) -> bool);
implements!(Records: Canonical, Clone, Debug, Default, Eq, PartialEq, Send, Sync);
constants!(ledger::state::rules_version: NEWEST: u32);
items!(ledger::state::rules_version: NEWEST Order);
implements!(ledger::state::rules_version::Order: Clone, Copy, Debug, Send, Sync);
constants!(ledger::state::snapshot: VERSION: u8);
items!(ledger::state::snapshot: Bounds Captured SnapshotError VERSION);
implements!(Bounds: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
calls!(Captured: encode(Captured, &mut (dyn FnMut(Vec<u8>) -> ())) -> ());
implements!(Captured: Debug, Send, Sync);
implements!(SnapshotError: Clone, Debug, Display, Eq, From<DecodeError>, PartialEq, Send, Sync, std::error::Error);
variants!(SnapshotError: Version {found: u8} Checksum {} Decode {0: DecodeError} Inconsistent {what: &'static str});
items!(ledger::statement: Kind KindName LABELS_OF_READINGS LABEL_CONTRACT LABEL_NET LABEL_RESIDUAL Label MeterSide Metered Statement StatementId);
items!(ledger::statement::Kind: Metered Residual Closing Contract Counter);
items!(ledger::statement::KindName: Metered Residual Contract Counter);
methods!(ledger::statement::KindName: ALL as_str parse);
methods!(ledger::statement::Label: as_str);
items!(ledger::statement::MeterSide: From To);
methods!(ledger::statement::MeterSide: ALL as_str other parse);
literal!(ledger::statement::Metered: id from to epoch energy co2eq meter label);
methods!(ledger::statement::Metered: digest statement);
literal!(ledger::statement::Statement: id from to epoch energy co2eq kind back);
methods!(ledger::statement::Statement: closing contract digest kind_name label meter touches value);
literal!(ledger::statement::StatementId: index position);
items!(ledger::tariff: co2 split);
items!(ledger::units: DecimalError EPOCHS Epoch GramsCo2 MAX_FIGURE MAX_SETTLEMENT MicroCurrency OutOfRange Timestamp Wh round_decimal round_div);
items!(ledger::units::DecimalError: Malformed TooLarge);
methods!(ledger::units::Epoch: earlier get new);
methods!(ledger::units::GramsCo2: ZERO get wide);
methods!(ledger::units::MicroCurrency: ZERO get wide);
literal!(ledger::units::OutOfRange: value unit min max);
methods!(ledger::units::Timestamp: ZERO get new plus);
methods!(ledger::units::Wh: ZERO get wide);
items!(ledger::voters: Members NodeId Voter Voters quorum);
literal!(ledger::voters::Members: joined voters removed);
literal!(ledger::voters::Voter: node key);
methods!(ledger::voters::Voters: certified_by contains digest key);
items!(market: auction battery fairness);
constants!(market::auction: MAX_ORDERS: usize, MAX_ENERGY: i64, MAX_PRICE: i64);
items!(market::auction: Auction Clearing Error MAX_ENERGY MAX_ORDERS MAX_PRICE Order Pricing Side);
calls!(market::auction::Auction: clear(&mut market::auction::Auction, &[market::auction::Order], market::auction::Pricing, u64) ->
    Result<market::auction::Clearing<'_>, market::auction::Error>);
implements!(market::auction::Auction: Clone, Debug, Default, Send, Sync);
builds!(market::auction::Clearing: volume: i64, price: Option<i64>, surplus: i64, fills: &'_ [i64], payments: &'_ [i64]);
implements!(market::auction::Clearing: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
implements!(market::auction::Error: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(market::auction::Error: SelfCrossing {bid: usize, offer: usize} Energy {0: usize} Price {0: usize} Member {0: usize} TooManyOrders {} TooMuchMoney {}
    K {});
builds!(market::auction::Order: member: u32, side: market::auction::Side, energy: i64, price: i64);
implements!(market::auction::Order: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
implements!(market::auction::Pricing: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(market::auction::Pricing: Uniform {k: u32} PayAsBid {});
implements!(market::auction::Side: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(market::auction::Side: Bid {} Offer {});
calls!(market::battery: community(&[Battery], Vec<Vec<i32>>, &[i64], Prices<'_>) -> Result<CommunityPlan, market::battery::Error>, charge_on_arrival(&Battery,
    usize) -> Result<Vec<i32>, market::battery::Error>, own_bill(&Battery, &[i64], Prices<'_>) -> Result<Vec<i32>, market::battery::Error>, own_use(&Battery,
    &[i64]) -> Result<Vec<i32>, market::battery::Error>);
constants!(market::battery: MAX_BATTERY_STEPS: i64, MAX_BATTERY_WH: i64, MAX_STEPS: i64, MAX_NET_WH: i64, MAX_PRICE: i64);
items!(market::battery: Battery CommunityPlan Error MAX_BATTERY_STEPS MAX_BATTERY_WH MAX_NET_WH MAX_PRICE MAX_STEPS Operation PooledPrices Prices Trip Violation
    charge_on_arrival community own_bill own_use);
calls!(Battery: new(i64, i64, i64) -> Result<Battery, market::battery::Error>, into_car(Battery, i64, &[Trip], bool) -> Result<Battery, market::battery::Error>,
    start(&Battery) -> market::battery::Operation, fit(&Battery, &[i32], i64) -> Result<Vec<i32>, market::battery::Error>);
implements!(Battery: Clone, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(CommunityPlan: schedules: Vec<Vec<i32>>, cost: i128, start_cost: i128, lower_bound: i128);
calls!(CommunityPlan: gap(&CommunityPlan) -> i128);
implements!(CommunityPlan: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(market::battery::Error: step(&market::battery::Error) -> Option<usize>);
implements!(market::battery::Error: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(market::battery::Error: Range {what: &'static str, step: Option<usize>, value: i128, min: i64, max: i64} Length {what: &'static str, found: usize,
    expected: usize} TripOrder {step: usize} Unreachable {step: usize, needed: i64, reachable: i64} Schedule {step: usize, violation:
    market::battery::Violation});
calls!(market::battery::Operation: step(&market::battery::Operation) -> usize, state(&market::battery::Operation) -> i64,
    is_plugged(&market::battery::Operation) -> bool, apply(&mut market::battery::Operation, i64) -> i32);
implements!(market::battery::Operation: Clone, Debug, Send, Sync);
calls!(PooledPrices: new(usize) -> Result<PooledPrices, market::battery::Error>, add(&mut PooledPrices, &[i64], Prices<'_>) -> Result<(),
    market::battery::Error>, buy_and_sell(&PooledPrices) -> [Vec<i64>; 2]);
implements!(PooledPrices: Clone, Debug, Send, Sync);
calls!(Prices: new(&'_ [i64], &'_ [i64]) -> Result<Prices, market::battery::Error>, cost(&Prices, &[i64]) -> Result<i128, market::battery::Error>);
implements!(Prices: Clone, Copy, Debug, Send, Sync);
builds!(Trip: departs: u32, returns: u32, energy: i64, least_state: i64);
implements!(Trip: Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
implements!(market::battery::Violation: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(market::battery::Violation: Power {energy: i64, power: i64} Capacity {state: i64, capacity: i64} Empty {energy: i64, available: i64} Away {} FeedBack
    {} Departure {state: i64, needed: i64} End {state: i64, needed: i64} Demand {demand: i64, available: i64});
constants!(market::fairness: MAX_EXACT_MEMBERS: usize, MAX_EXACT_WORK: u64, MAX_SAMPLED_WORK: u64, MAX_SAMPLED_MEMBERS: u64);
items!(market::fairness: Analysis Assessment Coalition Error Game MAX_EXACT_MEMBERS MAX_EXACT_WORK MAX_SAMPLED_MEMBERS MAX_SAMPLED_WORK Prices);
calls!(Analysis: from_costs(usize, &[i64]) -> Result<Analysis, market::fairness::Error>, assess(&Analysis, &[i64], u64) -> Result<market::fairness::Assessment,
    market::fairness::Error>);
implements!(Analysis: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Analysis: shapley: Vec<i64>, standard_errors: Option<Vec<i64>>, total: i64);
builds!(market::fairness::Assessment: distance: i64, examined: u64, better_alone: u64, worst: Option<Coalition>);
implements!(market::fairness::Assessment: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(Coalition: members: Vec<usize>, gain: i64);
implements!(Coalition: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(market::fairness::Error: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(market::fairness::Error: Members {} Length {expected: usize, found: usize} OutOfRange {0: usize} DifferentTariffs {0: usize, 1: usize} TooMuchMoney {}
    TooManySteps {} TooManyForExact {members: usize, most: usize} Samples {most: u64});
calls!(Game: exact(&Game, usize) -> Result<Analysis, market::fairness::Error>, new(usize) -> Result<Game, market::fairness::Error>, add_step(&mut Game, &[i64],
    fn(usize) -> market::fairness::Prices) -> Result<(), market::fairness::Error>, add_step_pro_rata(&mut Game, &[i64], fn(usize) -> market::fairness::Prices)
    -> Result<(), market::fairness::Error>, cost(&Game, &[usize]) -> i64, add_fixed_costs(&mut Game, &[i64]) -> Result<(), market::fairness::Error>,
    costs_alone(&Game) -> Vec<i64>, sample(&Game, u64, u64, usize) -> Result<Analysis, market::fairness::Error>);
implements!(Game: Clone, Debug, Eq, PartialEq, Send, Sync);
builds!(market::fairness::Prices: buy: i64, sell: i64, shared: i64);
implements!(market::fairness::Prices: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
constants!(meters: EPOCH_SECONDS: i64);
items!(meters: Assumption Clock Column Coverage DailyProfile DateOrder DecimalMark EPOCH_SECONDS Error Flow IntervalLabel Layout Options Problem Reason Records
    RegisterKind Report Role Skipped Summary Unit Value Values overlap read read_borrowed read_report Covered Mark Names Says);
calls!(Assumption: is_usual_zone(&Assumption) -> bool);
implements!(Assumption: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Assumption: what: String, option: String, reason: meters::Reason, watt_hours: Option<i64>);
calls!(meters::Clock: of(Option<&str>) -> meters::Clock, at(&meters::Clock, u64) -> _, begins(&meters::Clock, _) -> u64, moment(&meters::Clock, u64) -> String,
    missing(&meters::Clock, &str, &[Range<u64>]) -> String);
implements!(meters::Clock: Clone, Debug, Send, Sync);
methods!(meters::Clock: at begins missing moment of);
implements!(Column: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
items!(meters::Column: Role Values);
variants!(Column: Role {0: meters::Role} Values {0: meters::Values} Quality {estimated: Vec<String>});
calls!(Coverage: join(&mut Coverage, &Coverage) -> (), time(&Coverage) -> Range<u64>, meters(&Coverage) -> _, gaps(&Coverage, &str, &Range<u64>) ->
    Vec<Vec<Range<u64>>>);
implements!(Coverage: Clone, Debug, Default, Send, Sync);
methods!(meters::Covered: gaps join meters time);
calls!(DailyProfile: add(&mut DailyProfile, i8, i64) -> (), is_solar(&DailyProfile) -> bool);
implements!(DailyProfile: Clone, Debug, Default, Send, Sync);
implements!(DateOrder: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(meters::DateOrder: DayFirst MonthFirst);
variants!(DateOrder: DayFirst {} MonthFirst {});
implements!(DecimalMark: Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
variants!(DecimalMark: Comma {} Point {});
implements!(meters::Error: Debug, Display, From<Error>, Send, Sync, std::error::Error);
items!(meters::Error: Io NoTable NoFeed OnlyDays NoColumn Broken Ask);
variants!(meters::Error: Io {0: Error} NoTable {} NoFeed {} OnlyDays {0: u64} NoColumn {0: String} Broken {line: u64, message: String} Unreadable {0: String}
    TooLarge {limit: u64, what: &'static str} Ask {question: String, flag: String});
implements!(meters::Flow: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(meters::Flow: Drawn FedIn);
variants!(meters::Flow: Drawn {} FedIn {});
implements!(IntervalLabel: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(IntervalLabel: Start {} End {});
calls!(Layout: recording(Options) -> Layout, record(&mut Layout, &meters::Report) -> (), accept(&mut Layout, &meters::Report) -> (), to_toml(&Layout, &[String])
    -> String, from_toml(&str) -> Result<Layout, _>, of_series(Options, &str, &Range<u64>) -> Layout, is_saved(&Layout) -> bool);
constants!(Layout: FIRST_LINE: &str);
implements!(Layout: Clone, Debug, Default, From<Options>, Send, Sync);
reads!(Layout: options: Options, strict: bool, no_guess: bool, time_format: Option<String>, hold: Option<bool>);
items!(meters::Mark: Comma Point);
items!(meters::Names: Start End);
builds!(Options: time_zone: Option<String>, usual_zone: Option<String>, stamp: Option<IntervalLabel>, step_minutes: Option<u16>, dates: Option<DateOrder>,
    decimal: Option<DecimalMark>, unit: Option<Unit>, flow: Option<meters::Flow>, counter: Option<bool>, meter: Option<String>, peak_kw: Option<String>,
    first_day: Option<String>, columns: BTreeMap<String, Column>, registers: BTreeMap<String, RegisterKind>);
calls!(Options: from_toml(&str) -> Result<Options, _>, or(Options, Options) -> Options);
implements!(Options: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
literal!(meters::Options: time_zone usual_zone stamp step_minutes dates decimal unit flow counter meter peak_kw first_day columns registers);
methods!(meters::Options: from_toml or);
builds!(Problem: line: u64, reason: String);
implements!(Problem: Clone, Debug, Display, Eq, PartialEq, Send, Serialize, Sync);
literal!(meters::Problem: line reason);
implements!(meters::Reason: Clone, Copy, Debug, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(meters::Reason: Stated {} Known {} Proved {} Guessed {});
calls!(meters::Records: open(&'_ mut (dyn Read)) -> Result<meters::Records, meters::Error>, has_commas(&meters::Records) -> bool, next_row(&mut meters::Records)
    -> Result<Option<(u64, &[String])>, meters::Error>, decimal_mark(&str) -> Option<DecimalMark>, number(&str, DecimalMark) -> Option<f64>, zone(&[String],
    Option<&str>) -> Option<_>, time(&str, Option<&_>) -> Option<_>);
implements!(RegisterKind: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(RegisterKind: Drawn {} FedIn {} Ignore {});
calls!(meters::Report: issued(&meters::Report, &str, &str, u64) -> Option<i64>, incomplete(&meters::Report) -> Option<String>, guesses(&meters::Report) -> _,
    notes(&meters::Report) -> Vec<String>);
implements!(meters::Report: Clone, Debug, Default, Deref, DerefMut, Display, Send, Sync);
reads!(meters::Report: summary: Summary, rounded: bool, skipped: Vec<Skipped>, assumed: Vec<Assumption>, captions: Vec<String>);
implements!(meters::Role: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
items!(meters::Role: Ignore Start End Date Meter Register Unit Quality);
variants!(meters::Role: Ignore {} Start {} End {} Date {} Meter {} Register {} Unit {} Quality {});
items!(meters::Says: Drawn FedIn Ignore);
implements!(Skipped: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Skipped: what: String, reason: String, basis: meters::Reason);
builds!(Summary: layout: String, zone: String, unit: Option<Unit>, step: i64, pair: &'static str, meters: u64, called: Option<String>, values: u64, estimated:
    u64, drawn: bool, fed_in: bool, first: Option<i64>, last: Option<i64>, covered: Coverage, rounding: f64, skipped_lines: u64, ignored: Vec<String>,
    began_anew: u64, problems: Vec<Problem>, bad_rows: u64);
constants!(Summary: MOST_PROBLEMS: usize);
implements!(Summary: Clone, Debug, Default, Display, Send, Sync);
literal!(meters::Summary: layout zone unit step pair meters called values estimated drawn fed_in first last covered rounding skipped_lines ignored began_anew
    problems bad_rows);
methods!(meters::Summary: MOST_PROBLEMS);
calls!(Unit: is_power(Unit) -> bool);
implements!(Unit: Clone, Copy, Debug, DeserializeOwned, Display, Eq, PartialEq, Send, Serialize, Sync);
items!(meters::Unit: Wh KWh MWh W KW MW);
methods!(meters::Unit: is_power);
variants!(Unit: Wh {} KWh {} MWh {} W {} KW {} MW {} Ws {});
builds!(Value: meter: Arc<str>, epoch: u64, drawn: i64, label: Arc<str>, estimated: bool, line: u64);
implements!(Value: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
literal!(meters::Value: meter epoch drawn label estimated line);
builds!(meters::Values: meter: Option<String>, label: Option<String>, unit: Option<Unit>, flow: Option<meters::Flow>, counter: Option<bool>);
implements!(meters::Values: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
literal!(meters::Values: meter label unit flow counter);
calls!(meters::overlap: compare(&[Amount<'_>], &[Amount<'_>]) -> Comparison);
items!(meters::overlap: Amount Channel Channels Comparison Fate Verdict compare);
builds!(Amount: channel: &'_ Channel, drawn: i64);
calls!(Amount: overlaps(&Amount, &Amount<'_>) -> bool, has_label_of(&Amount, &Amount<'_>) -> bool);
implements!(Amount: Clone, Copy, Debug, Send, Sync);
calls!(Channel: labelled(&str) -> Channel, is_reverse_of(&Channel, &Channel) -> bool, is_opposed_to(&Channel, i64) -> bool, has_usual_label(&Channel) -> bool);
implements!(Channel: Clone, Debug, Send, Sync);
reads!(Channel: meter: Arc<str>, label: Arc<str>, is_rounded: bool, is_separate: bool);
calls!(Channels: record(&mut Channels, &Value) -> usize, finish(Channels, bool) -> Vec<Channel>);
implements!(Channels: Default, Send, Sync);
implements!(Comparison: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(Comparison: verdicts: Vec<meters::overlap::Verdict>, fates: Vec<(usize, Fate)>);
implements!(Fate: Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(Fate: Replaced {} Kept {} Confirmed {});
implements!(meters::overlap::Verdict: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(meters::overlap::Verdict: New {} Known {} Correction {});
items!(proofs: bill genesis jwks jwt keys);
constants!(proofs::bill: FORMAT: &str);
items!(proofs::bill: Bill FORMAT Format Invalid Period PeriodError Proof Since TooLarge invoice);
calls!(Bill: render(&Bill, Format) -> String, of(&proofs::bill::Proof) -> Result<Bill, Invalid>, verify(&proofs::bill::Proof, &Genesis) -> Result<Bill,
    Invalid>, is_confirmed(&Bill) -> bool, is_final(&Bill) -> bool, why_not_final(&Bill) -> Option<String>, only_unchecked(&Bill) -> Option<u64>,
    why_no_amount(&Bill) -> Option<&'static str>, without_finality(&Bill) -> Option<Bill>, warning(&Bill) -> Option<String>);
implements!(Bill: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
constants!(Format: ALL: [Format; 4]);
implements!(Format: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Format: Text {} Csv {} Html {} Json {} Invoice {});
implements!(Invalid: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
builds!(Period: first: Epoch, last: Epoch, zone: String);
calls!(Period: parse(Option<&str>, (Option<&str>, Option<&str>), &str, u64) -> Result<Period, PeriodError>);
implements!(Period: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(PeriodError: field: &'static str, expected: String);
implements!(PeriodError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(proofs::bill::Proof: meter_gaps(&proofs::bill::Proof) -> Option<String>, has_fills(&proofs::bill::Proof) -> bool, parse(&str) -> _,
    to_json(&proofs::bill::Proof) -> String, corrected(&proofs::bill::Proof) -> Option<&proofs::bill::Proof>, baseline(&proofs::bill::Proof, &Period) ->
    &proofs::bill::Proof, unfollowed_corrections(&proofs::bill::Proof, &proofs::bill::Proof) -> Option<String>, reference(&proofs::bill::Proof) -> Digest);
implements!(proofs::bill::Proof: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(proofs::bill::Proof: genesis: Genesis, asset: AssetId, period: Period, as_of: u64, since: Option<Box<Since>>);
builds!(Since: earlier: proofs::bill::Proof, current: Option<proofs::bill::Proof>);
implements!(Since: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(TooLarge: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(proofs::bill::invoice: csv(&[(Invoice, Letterhead)], bool) -> String, lines_csv(&[(Invoice, Letterhead)], bool) -> String, number_of_page(&str) ->
    Option<&str>, amount(i64, u32) -> String, money(i64) -> String, kwh(i64) -> String, html(&billing::Proof, &Letterhead) -> String, draft_html(&Invoice, &str,
    &Letterhead) -> String, text(&Invoice) -> String);
constants!(proofs::bill::invoice: TABLE: &str, LINES: &str);
items!(proofs::bill::invoice: Invoice LINES Letterhead Proof TABLE amount csv draft_html html kwh lines_csv money number_of_page text);
calls!(Letterhead: of_page(&str, &billing::Proof) -> Option<Letterhead>);
implements!(Letterhead: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Letterhead: issuer: Vec<String>, recipient: Vec<String>, iban: String, date: String, payment: Vec<String>, partners: BTreeMap<String, String>, vat_notes:
    Vec<String>);
calls!(proofs::genesis: parse(&str) -> Result<Genesis, String>, to_json(&Genesis) -> String);
items!(proofs::genesis: parse to_json);
calls!(proofs::jwks: set(Vec<(u64, PublicKey)>) -> serde_json::Value, jwk(Option<u64>, &PublicKey) -> serde_json::Value, parse(&str) -> Result<Vec<(u64,
    PublicKey)>, String>);
items!(proofs::jwks: jwk parse set);
calls!(proofs::jwt: issuer(&PublicKey) -> String, issue(&Claims, &PublicKey, fn(&[u8]) -> Signature) -> String, decode(&str) -> Option<Token>);
constants!(proofs::jwt: TYP_SEAL: &str, MAX_TOKEN: usize);
items!(proofs::jwt: Claims MAX_TOKEN TYP_SEAL Token decode issue issuer);
builds!(Claims: asset_id: String, epoch: u64, upstream: String, balancesum: serde_json::Value, energy: serde_json::Value, co2eq: serde_json::Value, audit_id:
    String, version: u32, digest: String, block: u64, cluster: String, iat: u64);
implements!(Claims: Clone, Debug, PartialEq, Send, Serialize, Sync);
calls!(Token: verify(&Token, &PublicKey) -> bool);
implements!(Token: Clone, Debug, PartialEq, Send, Sync);
reads!(Token: payload: serde_json::Value, kid: Option<String>);
calls!(proofs::keys: public(&SigningKey) -> PublicKey, sign_envelope(&SigningKey, ClusterId, Nonce, Timestamp, Action) -> Envelope, key_x(&PublicKey) -> String,
    parse_key_x(&str) -> Result<PublicKey, String>);
items!(proofs::keys: key_x parse_key_x public sign_envelope);
items!(protocol: Call ErrorBody ErrorDetail error id_text request response schema spec stream);
implements!(ErrorBody: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ErrorBody: error: ErrorDetail, err: Option<String>, now: u64);
calls!(ErrorDetail: new(&str, String, _) -> ErrorDetail);
implements!(ErrorDetail: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ErrorDetail: code: String, message: String, field: Option<String>, got: Option<String>, expected: Option<String>, retry_after: Option<u64>, data: _);
items!(protocol::error: ErrorBody ErrorDetail);
calls!(protocol::id_text: is_invisible(char) -> bool, is_shaping(char) -> bool);
items!(protocol::id_text: is_invisible is_shaping quoted_id);
calls!(protocol::request: find(&str) -> Option<&'static Spec>);
constants!(protocol::request: EVENTS: Spec);
items!(protocol::request: ALL EVENTS access asset audit balancing cluster common community contract demometer envelope find market meritorder metering
    settlement);
constants!(protocol::request::access: KEY: Param, ROLE: Param, SCOPE: Param);
items!(protocol::request::access: Grant KEY Limits List Pending PublicKey ROLE ReplaceKey Revoke SCOPE SetAdmins SetLimits SetSealPolicy Settings Withdraw);
implements!(protocol::request::access::Grant: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::access::Grant: key: String, role: String, scope: String);
calls!(protocol::request::access::Limits: new() -> protocol::request::access::Limits, limit(protocol::request::access::Limits, usize) ->
    protocol::request::access::Limits, offset(protocol::request::access::Limits, usize) -> protocol::request::access::Limits);
implements!(protocol::request::access::Limits: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::access::Limits: key: Option<String>, limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::access::List: new() -> protocol::request::access::List, limit(protocol::request::access::List, usize) ->
    protocol::request::access::List, offset(protocol::request::access::List, usize) -> protocol::request::access::List);
implements!(protocol::request::access::List: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::access::List: key: Option<String>, limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::access::Pending: new() -> protocol::request::access::Pending, signed(protocol::request::access::Pending, bool) ->
    protocol::request::access::Pending, limit(protocol::request::access::Pending, usize) -> protocol::request::access::Pending,
    offset(protocol::request::access::Pending, usize) -> protocol::request::access::Pending);
implements!(protocol::request::access::Pending: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::access::Pending: key: Option<String>, signed: Option<bool>, digest: Option<String>, limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::access::PublicKey: new() -> protocol::request::access::PublicKey);
implements!(protocol::request::access::PublicKey: Call, Clone, Debug, Send, Serialize, Sync);
implements!(ReplaceKey: Call, Clone, Debug, Send, Serialize, Sync);
reads!(ReplaceKey: old: String, successor: Option<String>);
implements!(Revoke: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Revoke: key: String, role: String, scope: String);
calls!(SetAdmins: new(Vec<String>) -> SetAdmins);
implements!(SetAdmins: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetAdmins: admins: Vec<String>);
calls!(SetLimits: new() -> SetLimits, reset(SetLimits, bool) -> SetLimits, horizon_epochs(SetLimits, u64) -> SetLimits, memory_bytes(SetLimits, u64) ->
    SetLimits, outcome_bytes(SetLimits, u64) -> SetLimits, requests_per_second(SetLimits, u64) -> SetLimits, bytes_per_second(SetLimits, u64) -> SetLimits);
implements!(SetLimits: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetLimits: key: Option<String>, reset: Option<bool>, horizon_epochs: Option<u64>, memory_bytes: Option<u64>, outcome_bytes: Option<u64>,
    requests_per_second: Option<u64>, bytes_per_second: Option<u64>);
calls!(SetSealPolicy: new(bool, u64, u64) -> SetSealPolicy);
implements!(SetSealPolicy: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetSealPolicy: auto: bool, grace_epochs: u64, correction_epochs: u64);
calls!(Settings: new() -> Settings);
implements!(Settings: Call, Clone, Debug, Send, Serialize, Sync);
implements!(Withdraw: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Withdraw: digest: String);
constants!(protocol::request::asset: ASSET_LIMIT: Param);
items!(protocol::request::asset: ASSET_LIMIT Find Get Query Rule Upsert UpsertMany);
calls!(Find: new() -> Find, limit(Find, usize) -> Find, offset(Find, usize) -> Find);
implements!(Find: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Find: q: Option<String>, kind: Option<String>, limit: Option<usize>, offset: Option<usize>);
calls!(Get: epoch(Get, u64) -> Get);
implements!(Get: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Get: asset_id: String, kind: Option<String>, epoch: Option<u64>);
calls!(Query: new(serde_json::Value) -> Query, limit(Query, usize) -> Query, offset(Query, usize) -> Query);
implements!(Query: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Query: q: serde_json::Value, limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::asset::Rule: draws_from(&str) -> protocol::request::asset::Rule, delivers_to(&str) -> protocol::request::asset::Rule, both(&str) ->
    protocol::request::asset::Rule);
implements!(protocol::request::asset::Rule: Clone, Debug, Default, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::request::asset::Rule: from: Option<String>, to: Option<String>);
calls!(Upsert: balancerule(Upsert, protocol::request::asset::Rule) -> Upsert, valid_from(Upsert, u64) -> Upsert);
implements!(Upsert: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Upsert: asset_id: String, kind: Option<String>, balancerule: Option<protocol::request::asset::Rule>, valid_from: Option<u64>, metadata: _);
implements!(UpsertMany: Call, Clone, Debug, Send, Serialize, Sync);
reads!(UpsertMany: 0: Vec<Upsert>);
items!(protocol::request::audit: Approve Log RequestApproval SetRule);
implements!(Approve: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Approve: asset_id: String, epoch: u64);
calls!(protocol::request::audit::Log: new(u64) -> protocol::request::audit::Log);
implements!(protocol::request::audit::Log: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::audit::Log: chunk: u64);
calls!(RequestApproval: new() -> RequestApproval, epoch(RequestApproval, u64) -> RequestApproval);
implements!(RequestApproval: Call, Clone, Debug, Send, Serialize, Sync);
reads!(RequestApproval: asset_id: Option<String>, epoch: Option<u64>);
calls!(SetRule: auditors(SetRule, Vec<String>) -> SetRule);
implements!(SetRule: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetRule: asset_id: String, approvals: u32, auditors: Option<Vec<String>>);
constants!(protocol::request::balancing: METERED_EPOCH: Param, LABEL: Param);
items!(protocol::request::balancing: AddRoster AddSettlement AddSettlements Assets Balance Bill Correct Course DecodeSeal Epoch Epochs GetUpstream IsSealed
    Journal LABEL Late LatestBalances METERED_EPOCH Peers Proof Seal SealEpoch SealEpochs SealedBalance SetSettlement SetSettlements Statements UnsealedBalance
    Metered Diagnosis);
calls!(AddRoster: new(Vec<String>) -> AddRoster);
implements!(AddRoster: Call, Clone, Debug, Send, Serialize, Sync);
reads!(AddRoster: meters: Vec<String>);
calls!(AddSettlement: co2eq(AddSettlement, i64) -> AddSettlement, autoseal(AddSettlement, u64) -> AddSettlement);
implements!(AddSettlement: Call, Clone, Debug, Send, Serialize, Sync);
reads!(AddSettlement: meter_id: String, epoch: u64, consumption: i64, label: String, co2eq: Option<i64>, autoseal: Option<u64>);
implements!(AddSettlements: Call, Clone, Debug, Send, Serialize, Sync);
reads!(AddSettlements: 0: Vec<AddSettlement>);
calls!(Assets: new() -> Assets);
implements!(Assets: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Assets: q: Option<String>);
implements!(protocol::request::balancing::Balance: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Balance: asset_id: String, epoch: u64);
implements!(protocol::request::balancing::Bill: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Bill: asset_id: String, month: Option<String>, from: Option<String>, to: Option<String>, zone: Option<String>, format:
    Option<String>);
implements!(Correct: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Correct: asset_id: String, epoch: u64);
calls!(Course: before(Course, u64) -> Course, limit(Course, usize) -> Course);
implements!(Course: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Course: asset_id: String, before: Option<u64>, limit: Option<usize>);
implements!(DecodeSeal: Call, Clone, Debug, Send, Serialize, Sync);
reads!(DecodeSeal: seal: String);
implements!(Diagnosis: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Diagnosis: asset_id: String, month: Option<String>, from: Option<String>, to: Option<String>, zone: Option<String>);
calls!(protocol::request::balancing::Epoch: new(u64) -> protocol::request::balancing::Epoch, limit(protocol::request::balancing::Epoch, usize) ->
    protocol::request::balancing::Epoch);
implements!(protocol::request::balancing::Epoch: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Epoch: epoch: u64, asset_id: Option<String>, limit: Option<usize>);
calls!(Epochs: new() -> Epochs, before(Epochs, u64) -> Epochs, limit(Epochs, usize) -> Epochs, empty(Epochs, bool) -> Epochs);
implements!(Epochs: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Epochs: before: Option<u64>, limit: Option<usize>, empty: Option<bool>);
calls!(GetUpstream: energy(GetUpstream, i64) -> GetUpstream, epoch(GetUpstream, u64) -> GetUpstream);
implements!(GetUpstream: Call, Clone, Debug, Send, Serialize, Sync);
reads!(GetUpstream: asset_id: String, energy: Option<i64>, epoch: Option<u64>);
implements!(IsSealed: Call, Clone, Debug, Send, Serialize, Sync);
reads!(IsSealed: asset_id: String, epoch: u64);
calls!(Journal: offset(Journal, usize) -> Journal, limit(Journal, usize) -> Journal);
implements!(Journal: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Journal: asset_id: String, epoch: u64, offset: Option<usize>, limit: Option<usize>);
calls!(Late: new() -> Late, epoch(Late, u64) -> Late, offset(Late, usize) -> Late, limit(Late, usize) -> Late);
implements!(Late: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Late: asset_id: Option<String>, epoch: Option<u64>, offset: Option<usize>, limit: Option<usize>);
calls!(LatestBalances: n(LatestBalances, usize) -> LatestBalances, before(LatestBalances, u64) -> LatestBalances);
implements!(LatestBalances: Call, Clone, Debug, Send, Serialize, Sync);
reads!(LatestBalances: asset_id: String, n: Option<usize>, before: Option<u64>);
calls!(protocol::request::balancing::Metered: new(Vec<String>, Vec<u64>) -> protocol::request::balancing::Metered);
implements!(protocol::request::balancing::Metered: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Metered: assets: Vec<String>, epochs: Vec<u64>);
calls!(Peers: offset(Peers, usize) -> Peers, limit(Peers, usize) -> Peers);
implements!(Peers: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Peers: asset_id: String, offset: Option<usize>, limit: Option<usize>);
calls!(protocol::request::balancing::Proof: version(protocol::request::balancing::Proof, u32) -> protocol::request::balancing::Proof);
implements!(protocol::request::balancing::Proof: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Proof: asset_id: String, epoch: u64, version: Option<u32>);
implements!(protocol::request::balancing::Seal: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::balancing::Seal: asset_id: String, epoch: u64);
calls!(SealEpoch: new(u64) -> SealEpoch, brief(SealEpoch, bool) -> SealEpoch);
implements!(SealEpoch: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SealEpoch: epoch: u64, under: Option<String>, brief: Option<bool>);
calls!(SealEpochs: new(Vec<u64>) -> SealEpochs);
implements!(SealEpochs: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SealEpochs: epochs: Vec<u64>);
calls!(SealedBalance: offset(SealedBalance, usize) -> SealedBalance, limit(SealedBalance, usize) -> SealedBalance, brief(SealedBalance, bool) -> SealedBalance);
implements!(SealedBalance: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SealedBalance: asset_id: String, epoch: u64, offset: Option<usize>, limit: Option<usize>, brief: Option<bool>);
calls!(SetSettlement: co2eq(SetSettlement, i64) -> SetSettlement);
implements!(SetSettlement: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetSettlement: meter_id: String, epoch: u64, drawn: i64, label: String, co2eq: Option<i64>, flow: Option<String>);
implements!(SetSettlements: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetSettlements: 0: Vec<SetSettlement>);
calls!(Statements: epoch(Statements, u64) -> Statements, offset(Statements, usize) -> Statements, limit(Statements, usize) -> Statements);
implements!(Statements: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Statements: asset_id: String, epoch: Option<u64>, offset: Option<usize>, limit: Option<usize>);
implements!(UnsealedBalance: Call, Clone, Debug, Send, Serialize, Sync);
reads!(UnsealedBalance: asset_id: String, epoch: u64);
items!(protocol::request::cluster: AdoptRules Blocks CertifiedEpochs Genesis Nodes Order Status Unlinked Voters DialOuts);
calls!(AdoptRules: new(u32) -> AdoptRules);
implements!(AdoptRules: Call, Clone, Debug, Send, Serialize, Sync);
reads!(AdoptRules: rules: u32);
calls!(Blocks: new() -> Blocks, from(Blocks, u64) -> Blocks, limit(Blocks, usize) -> Blocks, newest(Blocks, bool) -> Blocks, offset(Blocks, usize) -> Blocks);
implements!(Blocks: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Blocks: from: Option<u64>, limit: Option<usize>, newest: Option<bool>, offset: Option<usize>);
calls!(CertifiedEpochs: new() -> CertifiedEpochs, before(CertifiedEpochs, u64) -> CertifiedEpochs, own(CertifiedEpochs, bool) -> CertifiedEpochs);
implements!(CertifiedEpochs: Call, Clone, Debug, Send, Serialize, Sync);
reads!(CertifiedEpochs: before: Option<u64>, own: Option<bool>);
calls!(DialOuts: new() -> DialOuts);
implements!(DialOuts: Call, Clone, Debug, Send, Serialize, Sync);
calls!(protocol::request::cluster::Genesis: new() -> protocol::request::cluster::Genesis);
implements!(protocol::request::cluster::Genesis: Call, Clone, Debug, Send, Serialize, Sync);
calls!(Nodes: new() -> Nodes);
implements!(Nodes: Call, Clone, Debug, Send, Serialize, Sync);
implements!(protocol::request::cluster::Order: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::cluster::Order: order: String);
calls!(protocol::request::cluster::Status: new() -> protocol::request::cluster::Status);
implements!(protocol::request::cluster::Status: Call, Clone, Debug, Send, Serialize, Sync);
calls!(Unlinked: new() -> Unlinked);
implements!(Unlinked: Call, Clone, Debug, Send, Serialize, Sync);
calls!(protocol::request::cluster::Voters: new() -> protocol::request::cluster::Voters, block(protocol::request::cluster::Voters, u64) ->
    protocol::request::cluster::Voters);
implements!(protocol::request::cluster::Voters: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::cluster::Voters: block: Option<u64>);
constants!(protocol::request::common: ASSET: Param, VALID_FROM: Param, TERMS_EPOCH: Param, OFFSET: Param, EPOCH: Param, LIMIT: Param, MONTH: Param, BEFORE:
    Param, LIMIT_DEFAULT_100: Param, LIMIT_DEFAULT_1000: Param, NEW_OR_KNOWN_METER: Param, METER: Param);
items!(protocol::request::common: ASSET BEFORE EPOCH LIMIT LIMIT_DEFAULT_100 LIMIT_DEFAULT_1000 METER MONTH NEW_OR_KNOWN_METER OFFSET TERMS_EPOCH VALID_FROM);
constants!(protocol::request::community: RECORD: Param, COMMUNITY: Param, MEMBER: Param);
items!(protocol::request::community: COMMUNITY Completeness Invoice Layout List MEMBER Proofs RECORD Record Records Run Runs);
implements!(Completeness: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Completeness: community: String, month: String);
implements!(protocol::request::community::Invoice: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::community::Invoice: community: String, month: String, member: String, format: Option<String>);
implements!(protocol::request::community::Layout: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::community::Layout: community: String);
calls!(protocol::request::community::List: new() -> protocol::request::community::List);
implements!(protocol::request::community::List: Call, Clone, Debug, Send, Serialize, Sync);
calls!(Proofs: limit(Proofs, usize) -> Proofs, offset(Proofs, usize) -> Proofs);
implements!(Proofs: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Proofs: community: String, month: String, limit: Option<usize>, offset: Option<usize>);
implements!(protocol::request::community::Record: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::community::Record: community: String, record: String);
calls!(protocol::request::community::Records: content(protocol::request::community::Records, bool) -> protocol::request::community::Records);
implements!(protocol::request::community::Records: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::community::Records: community: String, content: Option<bool>);
calls!(protocol::request::community::Run: is_final(protocol::request::community::Run, bool) -> protocol::request::community::Run,
    allow_missing(protocol::request::community::Run, bool) -> protocol::request::community::Run);
implements!(protocol::request::community::Run: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::community::Run: community: String, month: String, is_final: Option<bool>, allow_missing: Option<bool>);
implements!(Runs: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Runs: community: String, member: Option<String>);
constants!(protocol::request::contract: OWNER: Param, PARTNER: Param, DIRECTION: Param, ENERGY: Param, NEW_ID: Param, PRIORITY: Param, DELIVERY: Param, SHARE:
    Param, LOAD_MIN: Param, LOAD_MAX: Param, ENERGY_TOTAL: Param, FIRST_EPOCH: Param, LAST_EPOCH: Param, PRICE: Param, BALANCED: Param, FULFILLMENT: Param,
    LAST_CLEARED_EPOCH: Param, CONTRACT: Param);
items!(protocol::request::contract: Activate Add AddMany BALANCED CONTRACT Cancel Confirm DELIVERY DIRECTION ENERGY ENERGY_TOTAL FIRST_EPOCH FULFILLMENT Get
    LAST_CLEARED_EPOCH LAST_EPOCH LOAD_MAX LOAD_MIN List NEW_ID OWNER PARTNER PRICE PRIORITY Priority Propose SHARE Suspend History Replace);
calls!(Activate: valid_from(Activate, u64) -> Activate);
implements!(Activate: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Activate: contract_id: String, valid_from: Option<u64>);
calls!(protocol::request::contract::Add: priority(protocol::request::contract::Add, protocol::request::contract::Priority) -> protocol::request::contract::Add,
    share(protocol::request::contract::Add, f64) -> protocol::request::contract::Add, load_min(protocol::request::contract::Add, i64) ->
    protocol::request::contract::Add, load_max(protocol::request::contract::Add, i64) -> protocol::request::contract::Add,
    energy_total(protocol::request::contract::Add, i64) -> protocol::request::contract::Add, valid_from(protocol::request::contract::Add, u64) ->
    protocol::request::contract::Add, valid_until(protocol::request::contract::Add, u64) -> protocol::request::contract::Add,
    price(protocol::request::contract::Add, i64) -> protocol::request::contract::Add, balanced(protocol::request::contract::Add, i64) ->
    protocol::request::contract::Add, fulfillment(protocol::request::contract::Add, serde_json::Value) -> protocol::request::contract::Add,
    last_cleared_epoch(protocol::request::contract::Add, serde_json::Value) -> protocol::request::contract::Add);
implements!(protocol::request::contract::Add: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::contract::Add: asset_id: String, partner_id: String, direction: String, energy: i64, contract_id: Option<String>, status:
    Option<String>, priority: Option<protocol::request::contract::Priority>, delivery: Option<String>, share: Option<f64>, load_min: Option<i64>, load_max:
    Option<i64>, energy_total: Option<i64>, valid_from: Option<u64>, valid_until: Option<u64>, price: Option<i64>, balanced: Option<i64>, fulfillment:
    Option<serde_json::Value>, last_cleared_epoch: Option<serde_json::Value>);
implements!(AddMany: Call, Clone, Debug, Send, Serialize, Sync);
reads!(AddMany: 0: Vec<protocol::request::contract::Add>);
calls!(Cancel: valid_from(Cancel, u64) -> Cancel);
implements!(Cancel: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Cancel: contract_id: String, valid_from: Option<u64>);
calls!(Confirm: valid_from(Confirm, u64) -> Confirm);
implements!(Confirm: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Confirm: contract_id: String, valid_from: Option<u64>, terms: Option<String>);
calls!(protocol::request::contract::Get: epoch(protocol::request::contract::Get, u64) -> protocol::request::contract::Get);
implements!(protocol::request::contract::Get: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::contract::Get: contract_id: String, epoch: Option<u64>);
calls!(protocol::request::contract::History: new() -> protocol::request::contract::History, limit(protocol::request::contract::History, usize) ->
    protocol::request::contract::History, offset(protocol::request::contract::History, usize) -> protocol::request::contract::History);
implements!(protocol::request::contract::History: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::contract::History: asset_id: Option<String>, contract_id: Option<String>, limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::contract::List: new() -> protocol::request::contract::List, epoch(protocol::request::contract::List, u64) ->
    protocol::request::contract::List, limit(protocol::request::contract::List, usize) -> protocol::request::contract::List,
    offset(protocol::request::contract::List, usize) -> protocol::request::contract::List);
implements!(protocol::request::contract::List: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::contract::List: asset_id: Option<String>, partner_id: Option<String>, status: Option<String>, epoch: Option<u64>, limit:
    Option<usize>, offset: Option<usize>);
implements!(protocol::request::contract::Priority: Clone, Copy, Debug, Eq, PartialEq, Send, Serialize, Sync);
variants!(protocol::request::contract::Priority: Last {} Number {0: i64});
calls!(Propose: priority(Propose, protocol::request::contract::Priority) -> Propose, share(Propose, f64) -> Propose, load_min(Propose, i64) -> Propose,
    load_max(Propose, i64) -> Propose, energy_total(Propose, i64) -> Propose, valid_from(Propose, u64) -> Propose, valid_until(Propose, u64) -> Propose,
    price(Propose, i64) -> Propose, balanced(Propose, i64) -> Propose, fulfillment(Propose, serde_json::Value) -> Propose, last_cleared_epoch(Propose,
    serde_json::Value) -> Propose, notice(Propose, u64) -> Propose);
implements!(Propose: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Propose: asset_id: String, partner_id: String, direction: String, energy: i64, contract_id: Option<String>, status: Option<String>, priority:
    Option<protocol::request::contract::Priority>, delivery: Option<String>, share: Option<f64>, load_min: Option<i64>, load_max: Option<i64>, energy_total:
    Option<i64>, valid_from: Option<u64>, valid_until: Option<u64>, price: Option<i64>, balanced: Option<i64>, fulfillment: Option<serde_json::Value>,
    last_cleared_epoch: Option<serde_json::Value>, notice: Option<u64>);
calls!(Replace: valid_from(Replace, u64) -> Replace, drop_later(Replace, bool) -> Replace);
implements!(Replace: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Replace: contract_id: String, new_id: String, price: i64, energy: i64, valid_from: Option<u64>, drop_later: Option<bool>);
calls!(Suspend: valid_from(Suspend, u64) -> Suspend);
implements!(Suspend: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Suspend: contract_id: String, valid_from: Option<u64>);
items!(protocol::request::demometer: Populate24h);
calls!(Populate24h: kwha(Populate24h, i64) -> Populate24h);
implements!(Populate24h: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Populate24h: meter_id: String, kwha: Option<i64>);
items!(protocol::request::envelope: Submit);
calls!(Submit: new() -> Submit, batch(Submit, bool) -> Submit, brief(Submit, bool) -> Submit);
implements!(Submit: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Submit: envelope: Option<String>, batch: Option<bool>, brief: Option<bool>);
constants!(protocol::request::market: MARKET: Param, DELIVERY_EPOCH: Param, FROM: Param, TO: Param, EPOCH_LIMIT: Param);
items!(protocol::request::market: Admit Book Clearing Clearings Close DELIVERY_EPOCH EPOCH_LIMIT FROM Fills Get List MARKET Members Open Order Orders SetOrders
    SetOrdersMany Suspend TO);
implements!(Admit: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Admit: market_id: String, assets: Vec<String>);
calls!(Book: limit(Book, usize) -> Book, offset(Book, usize) -> Book);
implements!(Book: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Book: market_id: String, epoch: u64, limit: Option<usize>, offset: Option<usize>);
implements!(protocol::request::market::Clearing: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::market::Clearing: market_id: String, epoch: u64, asset_id: Option<String>);
calls!(Clearings: from(Clearings, u64) -> Clearings, to(Clearings, u64) -> Clearings, limit(Clearings, usize) -> Clearings);
implements!(Clearings: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Clearings: market_id: String, from: Option<u64>, to: Option<u64>, limit: Option<usize>);
implements!(Close: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Close: market_id: String);
calls!(Fills: from(Fills, u64) -> Fills, to(Fills, u64) -> Fills, limit(Fills, usize) -> Fills);
implements!(Fills: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Fills: market_id: String, asset_id: String, from: Option<u64>, to: Option<u64>, limit: Option<usize>);
calls!(protocol::request::market::Get: epoch(protocol::request::market::Get, u64) -> protocol::request::market::Get);
implements!(protocol::request::market::Get: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::market::Get: market_id: String, epoch: Option<u64>);
calls!(protocol::request::market::List: new() -> protocol::request::market::List, limit(protocol::request::market::List, usize) ->
    protocol::request::market::List, offset(protocol::request::market::List, usize) -> protocol::request::market::List);
implements!(protocol::request::market::List: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::market::List: limit: Option<usize>, offset: Option<usize>);
calls!(protocol::request::market::Members: suspended(protocol::request::market::Members, bool) -> protocol::request::market::Members,
    limit(protocol::request::market::Members, usize) -> protocol::request::market::Members, offset(protocol::request::market::Members, usize) ->
    protocol::request::market::Members);
implements!(protocol::request::market::Members: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::market::Members: market_id: String, suspended: Option<bool>, limit: Option<usize>, offset: Option<usize>);
calls!(Open: k(Open, f64) -> Open, gate(Open, f64) -> Open, horizon(Open, u64) -> Open);
implements!(Open: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Open: market_id: String, max_energy: i64, min_price: i64, max_price: i64, imbalance_buy: i64, imbalance_sell: i64, kind: Option<String>, price_rule:
    Option<String>, k: Option<f64>, gate: Option<f64>, horizon: Option<u64>);
implements!(protocol::request::market::Order: Clone, Copy, Debug, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::request::market::Order: side: ledger::market::Side, energy: i64, price: i64);
implements!(Orders: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Orders: market_id: String, asset_id: String, epoch: u64);
implements!(SetOrders: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetOrders: market_id: String, asset_id: String, epoch: u64, revision: u64, orders: Vec<protocol::request::market::Order>);
implements!(SetOrdersMany: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetOrdersMany: 0: Vec<SetOrders>);
implements!(protocol::request::market::Suspend: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::market::Suspend: market_id: String, assets: Vec<String>);
items!(protocol::request::meritorder: Get Set);
calls!(protocol::request::meritorder::Get: epoch(protocol::request::meritorder::Get, u64) -> protocol::request::meritorder::Get,
    offset(protocol::request::meritorder::Get, usize) -> protocol::request::meritorder::Get, limit(protocol::request::meritorder::Get, usize) ->
    protocol::request::meritorder::Get);
implements!(protocol::request::meritorder::Get: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::meritorder::Get: asset_id: String, epoch: Option<u64>, offset: Option<usize>, limit: Option<usize>);
calls!(Set: valid_from(Set, u64) -> Set);
implements!(Set: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Set: asset_id: String, mol: Vec<String>, valid_from: Option<u64>);
items!(protocol::request::metering: Assets Exchange LastReading SetDirection UpdateReading);
calls!(protocol::request::metering::Assets: new() -> protocol::request::metering::Assets);
implements!(protocol::request::metering::Assets: Call, Clone, Debug, Send, Serialize, Sync);
reads!(protocol::request::metering::Assets: q: Option<String>);
calls!(Exchange: time(Exchange, u64) -> Exchange);
implements!(Exchange: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Exchange: meter_id: String, reading: i64, time: Option<u64>);
implements!(LastReading: Call, Clone, Debug, Send, Serialize, Sync);
reads!(LastReading: meter_id: String);
implements!(SetDirection: Call, Clone, Debug, Send, Serialize, Sync);
reads!(SetDirection: meter_id: String, direction: String);
calls!(UpdateReading: time(UpdateReading, u64) -> UpdateReading);
implements!(UpdateReading: Call, Clone, Debug, Send, Serialize, Sync);
reads!(UpdateReading: meter_id: String, reading: i64, time: Option<u64>);
items!(protocol::request::settlement: Retrieve);
calls!(Retrieve: new(i64, u64, u64) -> Retrieve);
implements!(Retrieve: Call, Clone, Debug, Send, Serialize, Sync);
reads!(Retrieve: consumption: i64, start_time: u64, end_time: u64);
items!(protocol::response: Hex Object Sum Text books node);
implements!(Hex: Clone, Copy, Debug, DeserializeOwned, Display, Eq, PartialEq, Send, Serialize, Sync);
reads!(Hex: 0: Digest);
calls!(Sum: exact(Sum) -> Option<i64>);
implements!(Sum: Clone, Copy, Debug, Default, DeserializeOwned, Display, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
reads!(Sum: 0: i128);
implements!(protocol::response::Text: Clone, Debug, Deref, DeserializeOwned, Display, Eq, Hash, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
items!(protocol::response::books: asset audit balance bill community contract epoch market metering proof run seal statement write ppa diagnosis);
items!(protocol::response::books::asset: Asset);
implements!(protocol::response::books::asset::Asset: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::asset::Asset: metadata: Object, id: String, r#type: Option<String>, balancerule: Rule);
items!(protocol::response::books::audit: Approval ApprovalPayload Block LogChunk);
implements!(Approval: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Approval: service: String, success: bool, r#type: String, payload: ApprovalPayload, audit_id: String);
implements!(ApprovalPayload: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
reads!(ApprovalPayload: asset_id: Option<String>, epoch: Option<u64>, version: Option<usize>, want: Option<u32>, auditors: Option<Vec<PublicKey>>);
implements!(protocol::response::books::audit::Block: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::audit::Block: index: u64, count: u32, root: Hex, previous: Hex, state: Hex, digest: Hex, signatures: usize, certified: bool);
implements!(LogChunk: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(LogChunk: content: String, last: bool, certified: Option<(u64, String)>, withheld_from: Option<u64>);
items!(protocol::response::books::balance: AnyBalance Clearing MarketDelivery OpenBalance Peer Peers Sealed Served);
calls!(AnyBalance: totals(&AnyBalance) -> &OpenBalance);
implements!(AnyBalance: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
variants!(AnyBalance: Sealed {0: Box<protocol::response::books::balance::Sealed>} Open {0: Box<OpenBalance>});
implements!(protocol::response::books::balance::Clearing: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::balance::Clearing: from: String, to: String, epoch: u64, energy: Sum, co2eq: Sum);
implements!(MarketDelivery: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MarketDelivery: market_id: String, bought: i64, sold: i64, backed: i64);
implements!(OpenBalance: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(OpenBalance: asset: String, epoch: u64, r#in: Sum, out: Sum, energy: Sum, upstream: String, upstream_from: String, upstream_to: String, upstreamenergy:
    Sum, balancesum: Sum, co2eq: Sum, in_co2eq: Sum, out_co2eq: Sum, upstreamco2eq: Sum, clearing: protocol::response::books::balance::Clearing, transactions:
    Vec<Booking>, peers: protocol::response::books::balance::Peers, time: Option<u64>, omitted: Option<usize>);
implements!(Peer: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Peer: energy: Sum, tx: BTreeMap<protocol::response::Text, Sum>);
implements!(protocol::response::books::balance::Peers: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::balance::Peers: from: BTreeMap<String, Peer>, to: BTreeMap<String, Peer>);
implements!(protocol::response::books::balance::Sealed: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::balance::Sealed: balance: OpenBalance, audit_id: String, seal: Option<String>, version: u32, watermark: u64, residual: i64,
    position: i64, contracts: Vec<protocol::response::books::balance::Served>, digest: Hex, previous: Hex, block: u64, index: u64, standing: Option<i64>,
    market: Option<MarketDelivery>);
implements!(protocol::response::books::balance::Served: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::balance::Served: contract_id: String, energy: i64, total: Option<i64>, reason: Option<String>);
items!(protocol::response::books::bill: BillWithProof EstimatedPartner);
implements!(BillWithProof: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(BillWithProof: bill: Bill, proof: proofs::bill::Proof, estimated_partners: Vec<EstimatedPartner>);
implements!(EstimatedPartner: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(EstimatedPartner: asset: String, epochs: u64, first: u64, last: u64);
items!(protocol::response::books::community: Communities CommunityLayout Documents ListedCommunity ListedDocument ListedRun RecordedRuns);
implements!(Communities: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Communities: communities: Vec<ListedCommunity>);
implements!(CommunityLayout: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(CommunityLayout: state: String, operators: BTreeSet<PublicKey>, admins: usize, development: bool, billing_version: u8);
implements!(Documents: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Documents: billed_until: Option<u64>, documents: Vec<ListedDocument>);
implements!(ListedCommunity: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ListedCommunity: community: String, operator: bool, currency: String, members: Vec<String>, months: Vec<String>, runs: usize);
implements!(ListedDocument: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ListedDocument: name: String, version: u32, valid_from: u64, index: u64, digest: Hex, bytes: usize, content: Option<String>);
implements!(ListedRun: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ListedRun: number: u32, month: String, first: u64, last: u64, entry: u64, index: u64, recorded_at: u64, root: Hex, incomplete: bool, decimals: u32,
    total: Option<i64>);
implements!(RecordedRuns: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(RecordedRuns: runs: Vec<ListedRun>);
items!(protocol::response::books::contract: Contract ContractFields Disclosure Offer WrittenContract);
implements!(protocol::response::books::contract::Contract: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::contract::Contract: fields: ContractFields, age: Option<u32>, offer: Option<protocol::response::books::contract::Offer>,
    version_id: Option<String>, note: Option<String>);
implements!(ContractFields: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ContractFields: id: String, asset: String, partner: String, direction: String, status: String, priority: i64, delivery: String, energy: i64, load_min:
    i64, load_max: Option<i64>, energy_total: Option<i64>, valid_from: Option<u64>, valid_until: Option<u64>, price: i64, balanced: Sum, share:
    Option<Option<f64>>);
implements!(protocol::response::books::contract::Disclosure: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::contract::Disclosure: ahead: Sum, firm_supply: Sum, rules_change: Option<u64>);
implements!(protocol::response::books::contract::Offer: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::contract::Offer: notice: u64, terms: Hex, offered_to: String, confirmed: bool, lapsed: bool, disclosure:
    Option<protocol::response::books::contract::Disclosure>);
implements!(WrittenContract: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(WrittenContract: fields: ContractFields, index: u64, note: Option<String>, offer: Option<protocol::response::books::contract::Offer>);
items!(protocol::response::books::epoch: Delivery EpochCounts EpochFlows EpochSummary Exchanged Flow FlowParty OpenAsset);
implements!(protocol::response::books::epoch::Delivery: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::epoch::Delivery: contract_id: String, asset_id: String, partner_id: String, direction: String, energy: Sum, price: i64);
implements!(EpochCounts: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(EpochCounts: statements: usize, seals: usize, corrections: usize, open: usize);
implements!(EpochFlows: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(EpochFlows: summary: EpochSummary, asset_id: String, upstream: Option<String>, parties: Vec<FlowParty>, flows:
    Vec<protocol::response::books::epoch::Flow>, deliveries: Vec<protocol::response::books::epoch::Delivery>, contracts: usize, held: Vec<OpenAsset>);
implements!(EpochSummary: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(EpochSummary: epoch: u64, time: u64, archived: bool, certified: bool, up_to_date: Option<bool>, all_sealed: Option<bool>, counts: Option<EpochCounts>);
implements!(Exchanged: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Exchanged: epoch: u64, time: u64, got: Option<Sum>, gave: Option<Sum>);
implements!(protocol::response::books::epoch::Flow: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::epoch::Flow: from: usize, to: usize, energy: Sum);
implements!(FlowParty: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
variants!(FlowParty: Asset {asset_id: String, group: bool} Others {others: usize} Outside {outside: bool});
implements!(OpenAsset: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(OpenAsset: asset_id: String, late: bool, error: Option<ErrorDetail>);
items!(protocol::response::books::market: ClearingCertificate Curves FilledOrder LimitOrder MarketDescription MemberFill MemberOrders OpenEpoch OrderBook
    PriceLevel ProvedClearing Summary Terms);
implements!(ClearingCertificate: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ClearingCertificate: proof: ClearingProof, generation: Option<GenerationProof>, links: Option<EncodedLinks>);
implements!(Curves: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Curves: demand: Vec<PriceLevel>, supply: Vec<PriceLevel>);
implements!(FilledOrder: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(FilledOrder: asset: String, order: LimitOrder, filled: i64, payment: i64);
implements!(LimitOrder: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(LimitOrder: side: String, energy: i64, price: i64);
implements!(MarketDescription: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MarketDescription: id: String, members: usize, epoch_ms: u64, now: u64, clock: u64, epoch: u64, terms: Option<protocol::response::books::market::Terms>,
    open: Vec<OpenEpoch>);
implements!(MemberFill: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MemberFill: epoch: u64, price: Option<i64>, revision: u64, bought: i64, sold: i64, payment: i64, certified: bool, sealed: bool, backed: Option<i64>,
    imbalance: Option<i64>, imbalance_payment: Option<i64>, missing_meters: Vec<String>);
implements!(MemberOrders: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MemberOrders: market: String, asset: String, epoch: u64, state: String, gate_at: Option<u64>, revision: u64, orders: Vec<LimitOrder>);
implements!(OpenEpoch: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(OpenEpoch: epoch: u64, gate_at: u64);
implements!(OrderBook: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(OrderBook: market: String, epoch: u64, state: String, gate_at: Option<u64>, price: Option<i64>, volume: i64, complete: bool, orders: Vec<FilledOrder>,
    next: Option<usize>, curves: Option<Curves>);
implements!(PriceLevel: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(PriceLevel: price: i64, energy: i64);
implements!(ProvedClearing: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(ProvedClearing: summary: protocol::response::books::market::Summary, proof: ClearingCertificate);
implements!(protocol::response::books::market::Summary: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::books::market::Summary: market: String, epoch: u64, price: Option<i64>, volume: i64, surplus: i64, members: u32, gate_at: u64,
    cleared_at: u64, block: u64, certified: bool);
implements!(protocol::response::books::market::Terms: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::market::Terms: valid_from: u64, kind: String, price_rule: String, k: f64, gate: f64, horizon: u64, max_energy: i64, min_price:
    i64, max_price: i64, imbalance_buy: i64, imbalance_sell: i64);
items!(protocol::response::books::metering: CounterReading DemoReading Ignored Tariffs);
implements!(CounterReading: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(CounterReading: meter: String, time: u64, reading: i64, virtual_0: Sum, virtual_1: i64, virtual_2: i64, consumption: i64, co2eq: i64, processed: bool,
    index: Option<u64>, reason: Option<Ignored>);
implements!(DemoReading: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(DemoReading: meter_id: String, time: u64, epoch: u64, consumption: i64, reading: i64, processed: bool);
implements!(Ignored: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
variants!(Ignored: Repeated {} NotNewer {} Lower {});
implements!(Tariffs: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Tariffs: virtual_1: Option<Sum>, virtual_2: Option<Sum>, co2eq: Sum);
items!(protocol::response::books::ppa: DatedPriority DatedStatus Ppa Version);
implements!(DatedPriority: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(DatedPriority: valid_from: u64, priority: i64);
implements!(DatedStatus: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(DatedStatus: valid_from: u64, status: String);
implements!(protocol::response::books::ppa::Ppa: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::ppa::Ppa: current: protocol::response::books::contract::Contract, cancelled_from: Option<u64>, statuses: Vec<DatedStatus>,
    priorities: Vec<DatedPriority>, versions: Vec<Version>);
implements!(Version: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Version: id: String, valid_from: u64, price: i64, energy: i64, dropped: bool);
items!(protocol::response::books::proof: DecodedSeal SealProof EncodedLinks);
implements!(DecodedSeal: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(DecodedSeal: claims: serde_json::Value, verified: bool, node: Option<NodeId>);
calls!(EncodedLinks: new(&Links) -> EncodedLinks, decode(&EncodedLinks) -> Option<Links>);
implements!(EncodedLinks: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
implements!(SealProof: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(SealProof: proof: Proof, generation: Option<GenerationProof>, links: Option<EncodedLinks>);
items!(protocol::response::books::run: BillingRun Checked Completeness Day Epochs MemberInvoice MeterDays Obstacle Polled Proofs RunProgress);
implements!(BillingRun: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(BillingRun: number: u32, recorded: bool, entry: u64, root: Option<Hex>, completeness: protocol::response::books::run::Completeness, invoices:
    Vec<Invoice>, account: billing::Account, record: Option<String>, obstacle: Option<Obstacle>);
implements!(Checked: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Checked: completeness: protocol::response::books::run::Completeness);
implements!(protocol::response::books::run::Completeness: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::run::Completeness: complete: bool, missing: Vec<MeterDays>, estimated: Vec<MeterDays>, wrong_direction: Vec<MeterDays>,
    unassigned: Vec<MeterDays>, no_feed_in: Vec<String>, unsealed: Vec<protocol::response::books::run::Epochs>, prices: Vec<String>);
implements!(protocol::response::books::run::Day: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::run::Day: day: String, epochs: u32);
implements!(protocol::response::books::run::Epochs: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::run::Epochs: first: u64, last: u64);
implements!(MemberInvoice: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MemberInvoice: recorded: bool, invoice: Invoice, proof: Option<billing::Proof>);
calls!(MeterDays: new(&str, &str, &BTreeMap<_, u32>) -> MeterDays);
implements!(MeterDays: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MeterDays: meter: String, member: String, direction: Option<String>, days: Vec<protocol::response::books::run::Day>);
implements!(Obstacle: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Obstacle: code: String, message: String);
implements!(protocol::response::books::run::Proofs: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::run::Proofs: total: usize, root: Hex, proofs: Vec<billing::Proof>);
implements!(RunProgress: Clone, Copy, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
reads!(RunProgress: epochs: u64, of: u64);
items!(protocol::response::books::seal: AnySeal EpochResult EpochSealed Held SealName);
implements!(AnySeal: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
variants!(AnySeal: Full {0: Box<protocol::response::books::balance::Sealed>} Brief {0: SealName});
implements!(EpochResult: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(EpochResult: epoch: u64, index: u64, seals: usize, held: Vec<protocol::response::books::seal::Held>);
implements!(protocol::response::books::seal::Held: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::seal::Held: asset_id: String, code: String);
implements!(SealName: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(SealName: asset: protocol::response::Text, digest: Hex, epoch: u64, version: u32);
items!(protocol::response::books::statement: Booking Journal MeteredAmount MeteredEpoch);
implements!(Booking: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Booking: asset_id: Option<protocol::response::Text>, back: bool, co2eq: i64, contract_id: Option<protocol::response::Text>, energy: i64, epoch: u64,
    from: protocol::response::Text, id: StatementId, is_upstream: Option<bool>, kind: protocol::response::Text, label: protocol::response::Text, meter:
    Option<protocol::response::Text>, sealed: Option<bool>, time: Option<u64>, to: protocol::response::Text, value: Option<i64>);
implements!(protocol::response::books::statement::Journal: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::statement::Journal: statements: Vec<Booking>, version: Option<u32>, watermark: u64);
implements!(MeteredAmount: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MeteredAmount: co2eq: i64, drawn: i64, label: protocol::response::Text, meter: protocol::response::Text);
implements!(MeteredEpoch: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(MeteredEpoch: epoch: u64, statements: Vec<MeteredAmount>);
items!(protocol::response::books::write: Accepted AcceptedContracts AcceptedItems AcceptedOrders Approved AutosealResult Missing Pending Roster Rules SealId Set
    SetMany Settled Written);
implements!(Accepted: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Accepted: index: u64, accepted: u32, autoseals: Vec<AutosealResult>, note: Option<String>);
implements!(AcceptedContracts: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(AcceptedContracts: index: u64, accepted: u32, contract_ids: Vec<String>, note: Option<String>);
implements!(AcceptedItems: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(AcceptedItems: index: u64, accepted: u32);
implements!(AcceptedOrders: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(AcceptedOrders: index: u64, accepted: u32, note: Option<String>);
implements!(Approved: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Approved: index: u64, approvals: u32);
implements!(AutosealResult: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(AutosealResult: settlement: u32, seal: Option<SealId>, error: Option<ErrorDetail>);
implements!(protocol::response::books::write::Missing: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::write::Missing: parties: Vec<String>, admins: u32);
implements!(protocol::response::books::write::Pending: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::write::Pending: index: u64, pending: Hex, missing: protocol::response::books::write::Missing, valid_from: Option<u64>);
implements!(Roster: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Roster: index: u64, roster: Hex);
implements!(protocol::response::books::write::Rules: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::write::Rules: index: u64, rules: u32);
implements!(SealId: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(SealId: asset: String, epoch: u64, version: u32);
implements!(protocol::response::books::write::Set: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::books::write::Set: index: u64, statements: Vec<Booking>);
implements!(SetMany: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(SetMany: index: u64, accepted: usize, booked: u32, corrected: usize, unchanged: usize, late: u32);
implements!(Settled: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Settled: index: u64, statement: Option<Booking>, autoseal: Option<AutosealResult>);
implements!(Written: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Written: index: u64, valid_from: Option<u64>);
items!(protocol::response::node: access cluster events keys pending status certificate);
items!(protocol::response::node::access: KeyLimits Limits ListedGrant ListedKey Policy Rights Settings Usage);
implements!(KeyLimits: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(KeyLimits: in_force: bool, defaults: protocol::response::node::access::Limits, keys: Vec<ListedKey>, next: Option<usize>);
implements!(ListedGrant: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ListedGrant: key: String, role: String, scope: String);
implements!(ListedKey: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(ListedKey: key: String, limits: protocol::response::node::access::Limits, usage: protocol::response::node::access::Usage);
implements!(Policy: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Policy: auto: bool, grace_epochs: u64, correction_epochs: u64);
implements!(Rights: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Rights: joint: bool, admins: Vec<String>, threshold: usize, gateways: Vec<String>, grants: Vec<ListedGrant>, policy: Option<Policy>, next:
    Option<usize>);
implements!(protocol::response::node::access::Settings: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::access::Settings: epoch_duration: String, root: String, cluster: Hex, jwt_algorithm: String, jwt_type: String);
implements!(protocol::response::node::access::Usage: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::access::Usage: memory_bytes: u64, unsealed_bytes: u64, oldest_unsealed_epoch: Option<u64>, outcome_bytes: u64);
items!(protocol::response::node::certificate: AwaitedCertificate);
implements!(AwaitedCertificate: Clone, Debug, DeserializeOwned, Display, Eq, PartialEq, Send, Serialize, Sync);
reads!(AwaitedCertificate: block: u64, signatures: usize, needed: usize, missing: Vec<NodeId>);
items!(protocol::response::node::cluster: Agreed CertifiedEpoch Genesis GenesisNode Node Nodes Obeyed Readiness Unlinked DialOut);
calls!(Agreed: includes(&Agreed, NodeId) -> bool);
implements!(Agreed: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Agreed: block: u64, nodes: Vec<NodeId>, differ: Vec<NodeId>);
implements!(CertifiedEpoch: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(CertifiedEpoch: node: NodeId, epoch: Option<u64>, error: Option<String>);
implements!(protocol::response::node::cluster::Genesis: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::cluster::Genesis: format: String, cluster: Hex, salt: String, created: u64, epoch_ms: u64, development: bool, nodes:
    Vec<GenesisNode>, admins: Vec<KeyId>, gateways: Vec<KeyId>);
implements!(GenesisNode: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(GenesisNode: id: NodeId, x: String, kid: String);
implements!(Obeyed: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Obeyed: leader: Option<NodeId>, snapshot: Option<Option<u64>>);
implements!(Readiness: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Readiness: ready: bool, missing: Vec<String>);
implements!(protocol::response::node::cluster::Unlinked: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::cluster::Unlinked: voters: BTreeSet<Vec<Voter>>, admins: BTreeSet<PublicKey>);
items!(protocol::response::node::events: Alarm Certificate Cleared Epochs Leader Position Seal);
implements!(protocol::response::node::events::Alarm: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Alarm: message: String);
implements!(protocol::response::node::events::Certificate: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Certificate: block: u64);
implements!(protocol::response::node::events::Cleared: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Cleared: block: u64, epoch: u64, market_id: String, price: Option<i64>, volume: i64);
implements!(protocol::response::node::events::Epochs: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Epochs: first: u64, last: u64);
implements!(Leader: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Leader: leader: Option<NodeId>, term: u64);
implements!(protocol::response::node::events::Position: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Position: applied: u64);
implements!(protocol::response::node::events::Seal: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::events::Seal: asset_id: String, block: u64, digest: Hex, epoch: u64, r#in: i64, out: i64, version: u32);
items!(protocol::response::node::keys: Jwk JwtOptions KeyId Keys NodeKey VoterKey);
implements!(Jwk: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Jwk: kty: String, crv: String, alg: String, x: String, kid: String);
implements!(JwtOptions: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(JwtOptions: algorithms: Vec<String>, typ: String, issuer: String, subject: String, audience: Hex);
implements!(KeyId: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(KeyId: x: String, kid: String);
implements!(Keys: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Keys: keys: Vec<VoterKey>);
implements!(protocol::response::node::keys::NodeKey: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::keys::NodeKey: public_key: String, jwk: Jwk, jwt_options: JwtOptions);
implements!(VoterKey: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(VoterKey: jwk: Jwk, r#use: String, node: NodeId);
items!(protocol::response::node::pending: Flows PendingValues Waiting WaitingAction WaitingSeal);
implements!(protocol::response::node::pending::Flows: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::pending::Flows: drawn: u64, fed_in: u64);
implements!(PendingValues: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(PendingValues: meter_id: String, first: u64, last: u64, count: u64, old: protocol::response::node::pending::Flows, new:
    protocol::response::node::pending::Flows, declared: bool);
implements!(Waiting: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(Waiting: actions: Vec<WaitingAction>, proposals: Vec<protocol::response::books::contract::Contract>, approvals: Vec<WaitingSeal>, next: Option<usize>);
implements!(WaitingAction: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(WaitingAction: digest: Hex, action: Option<String>, summary: String, epochs: Vec<u64>, signers: Vec<String>, missing:
    protocol::response::books::write::Missing, expires: u64, withheld: bool, values: Option<Vec<PendingValues>>, deferred_until: Option<u64>, about:
    Option<String>);
implements!(WaitingSeal: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(WaitingSeal: asset_id: String, epoch: u64);
items!(protocol::response::node::status: Actors Checkpoints Generation Host KeyStatus Member PresentedKey RulesStatus SealSettings Status TimeStatus
    TimingSettings LastEntry);
implements!(protocol::response::node::status::Actors: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::status::Actors: seals: u64, clearings: u64, lag: u64, matched: bool, mismatch_at: Option<u64>);
implements!(Checkpoints: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Checkpoints: required: bool, certified: Option<u64>, digest_us: u64, problem: Option<String>, refused: u64);
implements!(Generation: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Generation: number: u32, id: Hex);
implements!(Host: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(Host: disk_free_bytes: Option<u64>, memory_free_bytes: Option<u64>, low_on: Option<String>, certificate_expires: Option<u64>, dropped_log_lines: u64);
implements!(KeyStatus: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(KeyStatus: x: String, revoked: bool);
implements!(LastEntry: Clone, Copy, Debug, Default, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
reads!(LastEntry: term: u64, index: u64);
implements!(protocol::response::node::status::Member: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(protocol::response::node::status::Member: node: NodeId, key: String, peer: Option<String>, unreachable: Option<String>, round_trip_ms: Option<u64>,
    clock_ahead_ms: Option<i64>);
implements!(PresentedKey: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(PresentedKey: node: NodeId, key: String);
implements!(RulesStatus: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(RulesStatus: in_force: u32, newest: u32, unknown_to: Vec<NodeId>);
implements!(SealSettings: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(SealSettings: auto: bool, grace_epochs: u64);
calls!(protocol::response::node::status::Status: is_ready(&protocol::response::node::status::Status) -> bool, leads(&protocol::response::node::status::Status)
    -> bool, member(&protocol::response::node::status::Status, NodeId) -> Option<&protocol::response::node::status::Member>,
    rules_in_force(&protocol::response::node::status::Status) -> u32);
implements!(protocol::response::node::status::Status: Clone, Debug, DeserializeOwned, Send, Serialize, Sync);
reads!(protocol::response::node::status::Status: cluster: Hex, generation: Option<Generation>, notices: Vec<String>, node: NodeId, leader: Option<NodeId>,
    majority: Option<bool>, term: u64, applied: u64, committed: u64, voters: Vec<NodeId>, learners: Vec<NodeId>, state: Hex, alarms: Vec<String>, missing:
    Option<Vec<String>>, newest_block: Option<protocol::response::books::audit::Block>, rules: Option<RulesStatus>, removed: bool, key: Option<KeyStatus>,
    members: Option<Vec<protocol::response::node::status::Member>>, changing: bool, former_members: Vec<NodeId>, seal: Option<SealSettings>, time:
    Option<TimeStatus>, recent_elections: Option<usize>, timing: Option<TimingSettings>, refusing_values: Option<String>, host: Option<Host>, disk_wait_ms:
    Option<u64>, disk_hung: bool, unendorsed: Option<usize>, actors: Option<protocol::response::node::status::Actors>, checkpoints: Option<Checkpoints>,
    overdue_epoch: Option<u64>, needs_gateway_key: Option<bool>, certification_blocked: Option<String>, unknown_keys: Option<Vec<PresentedKey>>,
    awaited_certificate: Option<AwaitedCertificate>, configured_cluster: Option<Hex>, quarantine: Option<String>, damaged_files: Option<u64>, last_entry:
    Option<LastEntry>);
implements!(TimeStatus: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(TimeStatus: lag_ms: Option<i64>, skew_ms: Option<i64>, jump_blocked_by: Vec<NodeId>);
implements!(TimingSettings: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(TimingSettings: heartbeat_ms: u64, election_min_ms: u64, election_max_ms: u64);
constants!(protocol::schema: ID: &str, KEY: &str, DIGEST: &str, TEXT: &str, EPOCH: &str, DATED: &str, TIME: &str, SETTLED: &str, ENERGY: &str, SIGNED: &str,
    COUNT: &str, FLAG: &str, ANY: &str, STRING: &str, LIMIT: &str, RULE: &str, QUERY: &str, AUDITORS: &str, PERIOD_EDGE: &str, BILL_FORMAT: &str, EPOCHS: &str,
    METERS: &str, INVOICE_FORMAT: &str, DIRECTION: &str, STATUS: &str, PRIORITY: &str, DELIVERY: &str, SHARE: &str, BALANCED: &str, PROPOSED: &str, ENVELOPE:
    &str, ORDERS: &str, MARKET_KIND: &str, PRICE_RULE: &str, FRACTION: &str, GATE: &str, ASSETS: &str, MERIT_ORDER: &str, METER_DIRECTION: &str, FLOW: &str,
    ROLE: &str, ADMINS: &str, MILLISECONDS: &str);
items!(protocol::schema: ADMINS ANY ASSETS AUDITORS BALANCED BILL_FORMAT COUNT DATED DELIVERY DIGEST DIRECTION ENERGY ENVELOPE EPOCH EPOCHS FLAG FLOW FRACTION
    GATE ID INVOICE_FORMAT KEY LIMIT MARKET_KIND MERIT_ORDER METERS METER_DIRECTION MILLISECONDS ORDERS PERIOD_EDGE PRICE_RULE PRIORITY PROPOSED QUERY ROLE RULE
    SETTLED SHARE SIGNED STATUS STRING TEXT TIME);
items!(protocol::spec: Access Body Call Param Spec Unit);
implements!(protocol::spec::Access: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(protocol::spec::Access: Write {} Read {} ReadSealed {} Local {});
calls!(protocol::spec::Body: is_list(protocol::spec::Body) -> bool, is_open(protocol::spec::Body) -> bool);
implements!(protocol::spec::Body: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(protocol::spec::Body: Fields {} OpenFields {} Batch {} Items {} OpenItems {} Bytes {});
implements!(Param: Clone, Copy, Debug, Send, Sync);
reads!(Param: name: &'static str, schema: &'static str, unit: Option<protocol::spec::Unit>, required: bool, about: &'static str);
calls!(Spec: declares(&Spec, &str) -> bool);
implements!(Spec: Clone, Copy, Debug, Send, Sync);
reads!(Spec: name: &'static str, about: &'static str, access: protocol::spec::Access, body: protocol::spec::Body, params: &'static [Param]);
implements!(protocol::spec::Unit: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(protocol::spec::Unit: Energy {} AnnualEnergy {} Price {} Co2 {} Epoch {} Epochs {} Time {} Fraction {} Bytes {} BytesPerSecond {} RequestsPerSecond
    {});
calls!(protocol::stream: take(&mut _, usize) -> Result<Option<protocol::stream::Frame>, FrameError>);
constants!(protocol::stream: PROTOCOL: &str, PATH: &str);
items!(protocol::stream: Frame FrameError PATH PROTOCOL StreamRequest StreamResponse take);
implements!(protocol::stream::Frame: Clone, Debug, Eq, PartialEq, Send, Sync);
reads!(protocol::stream::Frame: kind: u8, number: u64, content: Bytes);
implements!(FrameError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
variants!(FrameError: TooShort {0: usize} TooLong {bytes: usize, limit: usize});
calls!(StreamRequest: settle(&Action, Option<Nonce>) -> StreamRequest, put(&StreamRequest, u64, &mut _) -> (), read(protocol::stream::Frame) ->
    Option<StreamRequest>);
implements!(StreamRequest: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(StreamRequest: Settle {nonce: Option<Nonce>, action: Bytes} Envelope {0: Bytes});
calls!(StreamResponse: retry_after(&StreamResponse) -> Option<Duration>, put(&StreamResponse, u64, &mut _) -> (), read(protocol::stream::Frame) ->
    std::io::Result<StreamResponse>);
implements!(StreamResponse: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(StreamResponse: Done {index: u64, first: u32, count: u32, now: Timestamp} Failed {status: u16, now: Timestamp, code: String, message: String});
awaits!(raft: rewrite_dir(&(dyn Disk), &str, _) -> std::io::Result<()>, require_file(&(dyn Disk), &str, u64) -> std::io::Result<()>);
calls!(raft: generation_of(&[u8; 32], &[u8; 32]) -> Option<u32>, group_id([u8; 32], u32, [u8; 32]) -> [u8; 32]);
items!(raft: Attachment AttachmentError AttachmentGuard AttachmentReader Attachments BoxFuture BoxStream CallError Capture ChangeError Committed Config Disk
    DiskFile DiskLock DiskWork Encode FatalError FatalErrorKind FileDisk KeyRegistry LeaderLink Listener LogPolicy MonitoredDisk Network NoService NodeKey Offer
    Payload PeerAddr PeerTls Position Priority ProposeError Quarantine ReadError Rejection Replica RestoreError Role Secret Service SnapshotPolicy
    SnapshotVerifier StartError StartOptions StateMachine Status Stream TcpNetwork Timing VerifyError WaitError block_in_place block_in_place_if generation_of
    group_id offline require_file rewrite_dir spawn_background Fault FaultKind Hold Pace Reader Unreadable aside aside_if elsewhere);
builds!(Attachment: name: String, bytes: u64, digest: [u8; 32]);
calls!(Attachment: of(String, &[u8]) -> Attachment);
implements!(Attachment: Clone, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
literal!(raft::Attachment: name bytes digest);
methods!(raft::Attachment: of);
implements!(AttachmentError: Debug, Display, From<Error>, Send, Sync, std::error::Error);
variants!(AttachmentError: Damaged {name: String, what: String} Disk {0: Error});
implements!(AttachmentGuard: Send, Sync);
implements!(AttachmentReader: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(AttachmentReader: Guest {} Machine {});
awaits!(Attachments: write(&Attachments, &Attachment, Bytes) -> std::io::Result<AttachmentGuard>, read(&Attachments, &Attachment, AttachmentReader) ->
    Result<Bytes, AttachmentError>, read_range(&Attachments, &Attachment, Range<u64>, [u8; 32], AttachmentReader) -> Result<Bytes, AttachmentError>);
calls!(Attachments: new(Arc<(dyn Disk)>) -> Attachments, with_names(Arc<(dyn Disk)>, _) -> Attachments, hold(&Attachments, Vec<String>) -> AttachmentGuard,
    health(&Attachments) -> (u64, u64));
implements!(Attachments: Clone, Send, Sync);
methods!(raft::Attachments: health new read write);
implements!(CallError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(raft::CallError: UnknownPeer TooLarge Unreachable Deadline Stopped);
variants!(CallError: UnknownPeer {0: u64} TooLarge {0: usize} Unreachable {peer: u64, message: String} Deadline {0: u64} Stopped {});
builds!(Capture: encode: Box<Encode>, attachments: Vec<Attachment>);
calls!(Capture: new(fn() -> Bytes) -> Capture);
implements!(Capture: Send);
literal!(raft::Capture: encode attachments);
implements!(ChangeError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(raft::ChangeError: NotLeader Refused Unknown Stopped);
variants!(ChangeError: NotLeader {leader: Option<u64>} Refused {0: String} Unknown {0: String} Stopped {});
builds!(Committed: index: u64, term: u64, leader: u64, payload: Payload);
implements!(Committed: Clone, Debug, Eq, PartialEq, Send, Sync);
literal!(raft::Committed: index term leader payload);
builds!(Config: node_id: u64, cluster_id: [u8; 32], secret: Secret, listen: String, addresses: BTreeMap<u64, String>, seed: u64, timing: raft::Timing,
    snapshots: SnapshotPolicy, log: LogPolicy);
calls!(Config: new(u64, [u8; 32], String, u64) -> Config);
implements!(Config: Clone, Debug, Send, Sync);
literal!(raft::Config: node_id cluster_id secret listen addresses seed timing snapshots log);
implements!(DiskLock: Debug, Send, Sync);
builds!(DiskWork: syncs: u64, bytes: u64);
implements!(DiskWork: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(raft::DiskWork: syncs bytes);
builds!(FatalError: kind: FatalErrorKind, message: String);
implements!(FatalError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
implements!(FatalErrorKind: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(FatalErrorKind: Disk {} Machine {} Core {});
literal!(raft::Fault: kind message);
items!(raft::FaultKind: Disk Machine Core);
calls!(FileDisk: new(PathBuf) -> FileDisk, read_only(PathBuf) -> FileDisk);
implements!(FileDisk: Clone, Debug, Disk, Send, Sync);
builds!(KeyRegistry: keys: BTreeMap<u64, NodeKey>, revoked: BTreeSet<NodeKey>, removed: BTreeSet<u64>);
implements!(KeyRegistry: Clone, Debug, Default, Send, Sync);
implements!(LeaderLink: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
reads!(LeaderLink: leader: u64, term: u64, outbound: bool, inbound: bool);
builds!(LogPolicy: segment_bytes: u64, cache_bytes: usize, max_payload_bytes: usize, max_batch_bytes: usize);
implements!(LogPolicy: Clone, Debug, Default, Send, Sync);
literal!(raft::LogPolicy: segment_bytes cache_bytes max_payload_bytes max_batch_bytes);
calls!(MonitoredDisk: new(Arc<(dyn Disk)>) -> MonitoredDisk, longest_wait(&MonitoredDisk) -> Duration);
implements!(MonitoredDisk: Disk, Send, Sync);
implements!(NoService: Clone, Copy, Debug, Default, Send, Service, Sync);
awaits!(Offer: read(&Offer, &Attachment) -> std::io::Result<Bytes>);
implements!(Offer: Send, Sync);
reads!(Offer: sender: u64, position: &'_ raft::Position, body: Bytes, attachments: &'_ [Attachment]);
items!(raft::Pace: Behind Beside);
implements!(Payload: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(raft::Payload: Blank App Membership);
variants!(Payload: Blank {} App {0: Bytes} Membership {0: Vec<BTreeSet<u64>>});
builds!(PeerAddr: 0: String);
implements!(PeerAddr: Clone, Debug, Default, DeserializeOwned, Display, Eq, From<String>, Ord, PartialEq, PartialOrd, Send, Serialize, Sync);
calls!(PeerTls: new(&Secret, bool) -> std::io::Result<PeerTls>, set_spare_keys(&PeerTls, &[Secret]) -> std::io::Result<()>, set_registry(&PeerTls, KeyRegistry)
    -> (), pin(&PeerTls, BTreeMap<u64, NodeKey>) -> (), plain_peers(&PeerTls) -> BTreeSet<u64>, unknown_keys(&PeerTls) -> BTreeMap<u64, NodeKey>);
implements!(PeerTls: Clone, Debug, Send, Sync);
calls!(raft::Position: seed(u64, BTreeMap<u64, PeerAddr>) -> std::io::Result<raft::Position>, index(&raft::Position) -> u64, voters(&raft::Position) ->
    &[BTreeSet<u64>], digest(&raft::Position) -> [u8; 32]);
implements!(raft::Position: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(Priority: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Priority: Behind {} Beside {});
implements!(ProposeError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(raft::ProposeError: NotLeader TooLarge Unknown Stopped);
variants!(ProposeError: NotLeader {leader: Option<u64>} TooLarge {bytes: usize, limit: usize} Unknown {0: String} Stopped {});
implements!(Quarantine: Send);
variants!(Quarantine: Undecided {0: BoxFuture<'static, std::io::Result<()>>} Restoring {});
implements!(ReadError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(raft::ReadError: NotLeader NoQuorum Stopped);
variants!(ReadError: NotLeader {leader: Option<u64>} NoQuorum {} Stopped {});
items!(raft::Reader: Guest Machine);
implements!(Rejection: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Rejection: LostDisk {known: u128} Superseded {} Removed {});
awaits!(Replica: read_barrier(&Replica) -> Result<u64, ReadError>, wait_applied(&Replica, u64, Duration) -> Result<(), WaitError>, call(&Replica, u64, Bytes,
    Duration) -> Result<Bytes, CallError>);
calls!(Replica: disk_id(&Replica) -> u128, started_empty(&Replica) -> bool, greet(&'_ Replica, u64, &'_ str) -> BoxFuture<'_, std::io::Result<()>>,
    rejections(&Replica) -> Receiver<BTreeMap<u64, Rejection>>, is_quarantined(&Replica) -> bool, end_quarantine(&Replica) -> (), data_loss(&Replica) ->
    Option<&str>, transfer_leader(&Replica, Option<u64>) -> BoxFuture<'_, Result<u64, ChangeError>>, set_disk_hung(&Replica, bool) -> (), live_leader(&Replica)
    -> Option<u64>, leader_link(&Replica) -> BoxFuture<'_, Option<LeaderLink>>, better_connected_voter(&Replica) -> BoxFuture<'_, Option<u64>>,
    add_learner(&Replica, u64, PeerAddr) -> BoxFuture<'_, Result<u64, ChangeError>>, change_voters(&Replica, BTreeSet<u64>) -> BoxFuture<'_, Result<u64,
    ChangeError>>, remove(&Replica, u64) -> BoxFuture<'_, Result<u64, ChangeError>>, start(Config, Arc<(dyn Disk)>, Arc<(dyn Network)>, Box<(dyn StateMachine)>,
    Arc<(dyn Service)>) -> BoxFuture<'static, Result<Replica, raft::StartError>>, start_in(Option<Quarantine>, Config, Arc<(dyn Disk)>, Arc<(dyn Network)>,
    Box<(dyn StateMachine)>, Arc<(dyn Service)>) -> BoxFuture<'static, Result<Replica, raft::StartError>>, start_with(StartOptions, Config, Arc<(dyn Disk)>,
    Arc<(dyn Network)>, Box<(dyn StateMachine)>, Arc<(dyn Service)>) -> BoxFuture<'static, Result<Replica, raft::StartError>>, initialize(&Replica,
    BTreeMap<u64, PeerAddr>) -> BoxFuture<'_, Result<(), ChangeError>>, propose(&Replica, Vec<Bytes>) -> BoxFuture<'_, Result<Vec<u64>, ProposeError>>,
    register_addresses(&Replica, BTreeMap<u64, String>) -> (), withhold_snapshots(&Replica) -> (), watch_withheld(&Replica) -> Receiver<bool>,
    trigger_snapshot(&Replica, Duration) -> BoxFuture<'_, Result<Option<u64>, WaitError>>, save_snapshot(&Replica, raft::Position, Capture) -> (),
    purge(&Replica, u64) -> BoxFuture<'_, Result<(), WaitError>>, timing(&Replica) -> &raft::Timing, status(&Replica) -> raft::Status, watch_status(&Replica) ->
    Receiver<raft::Status>, watch_applied(&Replica) -> Receiver<Option<u64>>, fault(&Replica) -> Receiver<Option<FatalError>>, disk_failed(&Replica, &Error) ->
    (), listen_addr(&Replica) -> &str, shutdown(&Replica) -> BoxFuture<'_, Result<(), FatalError>>);
implements!(Replica: Clone, Send, Sync);
methods!(raft::Replica: add_learner call change_voters disk_failed fault initialize listen_addr propose purge read_barrier remove shutdown start status
    transfer_leader trigger_snapshot wait_applied watch_applied watch_status watch_withheld withhold_snapshots);
builds!(RestoreError: 0: String);
implements!(RestoreError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
implements!(raft::Role: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
items!(raft::Role: Learner Follower Candidate Leader Stopped);
variants!(raft::Role: Learner {} Follower {} Candidate {} Leader {} Stopped {});
builds!(Secret: 0: [u8; 32]);
implements!(Secret: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(SnapshotPolicy: every_entries: u64, every_bytes: u64, keep_entries: u64, keep_bytes: usize, chunk_bytes: usize);
implements!(SnapshotPolicy: Clone, Debug, Default, Send, Sync);
literal!(raft::SnapshotPolicy: every_entries every_bytes keep_entries keep_bytes chunk_bytes);
implements!(raft::StartError: Debug, Display, From<FatalError>, Send, Sync, std::error::Error);
items!(raft::StartError: Config Locked Listen Fault);
variants!(raft::StartError: Config {0: String} Locked {0: Error} Listen {addr: String, source: Error} Fault {0: FatalError});
builds!(StartOptions: quarantine: Option<Quarantine>, tls: Option<PeerTls>);
implements!(StartOptions: Default, Send);
builds!(raft::Status: id: u64, leader: Option<u64>, term: u64, role: raft::Role, last_log: Option<u64>, committed: Option<u64>, applied: Option<u64>, snapshot:
    Option<u64>, purged: Option<u64>, membership_at: Option<u64>, voters: Vec<BTreeSet<u64>>, learners: BTreeSet<u64>, addrs: BTreeMap<u64, PeerAddr>, matched:
    BTreeMap<u64, Option<u64>>);
implements!(raft::Status: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(raft::Status: id leader term role last_log committed applied snapshot purged membership_at voters learners addrs matched);
implements!(TcpNetwork: Clone, Copy, Debug, Default, Network, Send, Sync);
builds!(raft::Timing: heartbeat: Duration, election_min: Duration, election_max: Duration, connect: Duration, append: Duration, snapshot_chunk: Duration,
    propose: Duration, read: Duration);
calls!(raft::Timing: new(Duration, Duration, Duration) -> raft::Timing, transfer(&raft::Timing, usize) -> Duration);
implements!(raft::Timing: Clone, Debug, Default, Send, Sync);
literal!(raft::Timing: heartbeat election_min election_max connect append snapshot_chunk propose read);
items!(raft::Unreadable: Damaged Disk);
implements!(raft::VerifyError: Debug, Display, From<Error>, Send, Sync, std::error::Error);
variants!(raft::VerifyError: Invalid {0: String} Unavailable {0: Error});
implements!(WaitError: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
items!(raft::WaitError: Deadline Stopped);
variants!(WaitError: Deadline {} Stopped {});
awaits!(raft::offline: copy(Arc<(dyn Disk)>, Arc<(dyn Disk)>) -> std::io::Result<Image>, data_loss(Arc<(dyn Disk)>) -> std::io::Result<Option<String>>);
items!(raft::offline: Image Owner copy data_loss);
awaits!(Image: open(Arc<(dyn Disk)>) -> std::io::Result<Image>, entry(&Image, u64) -> std::io::Result<Payload>, snapshot(&Image) ->
    std::io::Result<Option<Bytes>>, attachment(&Image, &Attachment) -> std::io::Result<Bytes>, seed(&Image, Arc<(dyn Disk)>, ([u8; 32], u64), BTreeMap<u64,
    PeerAddr>, (u64, Capture)) -> std::io::Result<()>);
calls!(Image: owner(&Image) -> Owner, committed(&Image) -> Option<u64>, last(&Image) -> Option<(u64, u64)>, indexes(&Image) -> Range<u64>, position(&Image) ->
    Option<&raft::Position>, attachments(&Image) -> &[Attachment]);
implements!(Image: Send, Sync);
awaits!(Owner: of(Arc<(dyn Disk)>) -> std::io::Result<Option<Owner>>);
builds!(Owner: group: [u8; 32], node: u64, disk: Option<u128>);
implements!(Owner: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
items!(sim: case chaos commands community env examples faults harness mutants program support tools workload cli clients outcome report scenario search);
calls!(sim::case: load(&Path) -> Result<Case, CaseError>, parse(&str, &str) -> Result<Case, CaseError>);
items!(sim::case: Case CaseError Expect expect load parse report);
builds!(Case: title: String, about: String, seed: u64, nodes: u64, clients: u64, duration_ms: u64, rough: bool, drawn: bool, lying_disks: bool, parties: bool,
    corrupt: BTreeMap<u64, ByzantineConfig>, mix: Mix, mute: BTreeSet<String>, steps: Vec<(u64, Fault)>, expect: Vec<Expect>);
calls!(Case: founders(u64) -> u64, of_seed(u64, u64, u64) -> Case, of_parties(u64, Option<u64>, u64) -> Case, unmet(&Case, &sim::case::report::Report) ->
    Vec<String>, judge(&Case, &sim::case::report::Report) -> Vec<(String, Result<(), String>)>, programs(&Case) -> _, to_toml(&Case) -> String, run(&Case) ->
    std::io::Result<sim::case::report::Report>);
implements!(Case: Clone, Debug, Default, PartialEq, Send, Sync);
builds!(CaseError: file: String, line: usize, what: String);
implements!(CaseError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(Expect: read(&str, u64, &(dyn Fn(u64) -> bool)) -> Result<Expect, String>, begins_ms(&Expect) -> u64, broken(&Expect) -> Option<&str>, judge(&Expect,
    &Case, &sim::case::report::Report) -> Result<(), String>);
implements!(Expect: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(Expect: Promises {} Breaks {0: String} NothingLost {} Agreement {} Certified {} Leader {0: u64} MinorityRefuses {} Acknowledges {node: u64, yes: bool,
    from_ms: u64, to_ms: u64} Answers {0: u64, 1: u64} Alarm {0: u64} Stops {0: u64} CatchesUp {0: u64, 1: u64} Leads {0: u64, 1: u64} AtLeast {0: u64, 1:
    String} AtMost {0: u64, 1: String} WritesResume {0: u64} Refuses {0: u64, 1: u64} Community {0: Box<CommunityExpectation>} Program {0: Box<ProgramSpec>}
    CertificatesWithin {0: u64});
constants!(sim::case::expect: SENTENCES: [&str; 15]);
items!(sim::case::expect: CommunityExpectation Expect SENTENCES);
implements!(CommunityExpectation: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(sim::case::report: Report);
builds!(sim::case::report::Report: seed: u64, ok: bool, trace: String, events: u64, virtual_s: f64, wall_s: f64, violations: Vec<checkers::Violation>, counts:
    BTreeMap<&'static str, u64>, story: Vec<(u64, String)>, reached: BTreeMap<&'static str, u64>, faults: BTreeMap<&'static str, u64>, bugs: BTreeMap<&'static
    str, u64>, timeline: Timeline, recent: Vec<String>);
calls!(sim::case::report::Report: new(u64, &World) -> sim::case::report::Report, count(&mut sim::case::report::Report, &'static str, u64) -> (),
    programs(&sim::case::report::Report) -> _, finish(&mut sim::case::report::Report, sim::support::trace::Summary, f64) -> (),
    to_text(&sim::case::report::Report) -> String);
implements!(sim::case::report::Report: Clone, Debug, Send, Serialize, Sync);
calls!(sim::chaos: main(&sim::chaos::Options) -> std::io::Result<bool>);
items!(sim::chaos: Options main);
implements!(sim::chaos::Options: Clone, Debug, Send, Sync);
items!(sim::cli: bench commands);
calls!(sim::cli::bench: run(&sim::cli::bench::BenchArgs, u64) -> std::io::Result<sim::cli::bench::Speed>);
constants!(sim::cli::bench: TARGET: f64);
items!(sim::cli::bench: BenchArgs Speed TARGET run);
builds!(sim::cli::bench::BenchArgs: virtual_s: u64, nodes: u64, clients: Vec<u64>, seed: u64, faults: bool, json: bool);
implements!(sim::cli::bench::BenchArgs: Clone, Debug, Send, Sync);
builds!(sim::cli::bench::Speed: clients: u64, speed: f64, virtual_s: f64, wall_s: f64, cpu_s: Option<f64>, cpu_speed: Option<f64>, events_per_s: f64,
    segments_per_s: f64, syncs_per_s: f64, operations_per_s: f64, ok: bool);
implements!(sim::cli::bench::Speed: Clone, Debug, Display, Send, Serialize, Sync);
calls!(sim::cli::commands: can_write(Option<&Path>) -> std::io::Result<()>, run(&sim::cli::commands::RunArgs) -> std::io::Result<bool>,
    raft(&sim::cli::commands::SeedArgs) -> std::io::Result<bool>, disaster(&sim::cli::commands::DisasterArgs) -> std::io::Result<bool>,
    mutants(&sim::search::mutants::Options) -> std::io::Result<bool>, explore(&sim::search::explore::ExploreArgs) -> std::io::Result<bool>,
    shrink(&sim::search::shrink::ShrinkArgs) -> std::io::Result<bool>, replay(&sim::cli::commands::ReplayArgs) -> std::io::Result<bool>,
    scenario(&sim::cli::commands::ScenarioArgs) -> std::io::Result<bool>, bench(&sim::cli::bench::BenchArgs) -> std::io::Result<bool>);
items!(sim::cli::commands: DisasterArgs ReplayArgs RunArgs ScenarioArgs SeedArgs bench can_write disaster explore mutants raft replay run scenario shrink);
builds!(sim::cli::commands::DisasterArgs: seed: u64, nodes: Option<u64>, virtual_s: u64, output: OutputArgs);
implements!(sim::cli::commands::DisasterArgs: Clone, Debug, Send, Sync);
builds!(sim::cli::commands::ReplayArgs: file: PathBuf, plant: Option<String>, html: Option<PathBuf>, output: OutputArgs, community: sim::community::Options);
implements!(sim::cli::commands::ReplayArgs: Clone, Debug, Send, Sync);
builds!(sim::cli::commands::RunArgs: seed: sim::cli::commands::SeedArgs, joiner: bool, parties: bool, plant: Option<String>, html: Option<PathBuf>);
implements!(sim::cli::commands::RunArgs: Clone, Debug, Send, Sync);
builds!(sim::cli::commands::ScenarioArgs: files: Vec<PathBuf>, json: bool, html: Option<PathBuf>, community: sim::community::Options);
implements!(sim::cli::commands::ScenarioArgs: Clone, Debug, Send, Sync);
builds!(sim::cli::commands::SeedArgs: seed: u64, nodes: Option<u64>, virtual_s: u64, calm: bool, lying_disks: bool, output: OutputArgs);
implements!(sim::cli::commands::SeedArgs: Clone, Debug, Send, Sync);
items!(sim::clients: program workload);
items!(sim::clients::program: OutputLine ProgramReport);
implements!(sim::clients::program::OutputLine: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(sim::clients::program::OutputLine: at_ms: u64, text: String);
implements!(sim::clients::program::ProgramReport: Clone, Debug, Display, Eq, PartialEq, Send, Serialize, Sync);
reads!(sim::clients::program::ProgramReport: name: String, command: Vec<String>, exit_code: Option<i32>, failure: Option<&'static str>, ended_ms: u64, requests:
    u64, output: Vec<sim::clients::program::OutputLine>);
awaits!(sim::clients::workload: run(Arc<sim::clients::workload::Options>, SigningKey, Arc<(dyn Network)>, Time, Arc<_>) -> Result<(), String>);
calls!(sim::clients::workload: program(sim::clients::workload::Options, Arc<_>) -> Program);
constants!(sim::clients::workload: AT_REST: &str, IDLE: Duration);
items!(sim::clients::workload: AT_REST IDLE Options admin adversary http parties program roster run);
builds!(sim::clients::workload::Options: seed: u64, cluster: Digest, nodes: u64, clients: u64, until_ms: u64, mix: sim::scenario::Mix, mute: BTreeSet<String>,
    excused: BTreeSet<u64>, distrusted: BTreeSet<u64>, request_ms: u64, seals_after: Option<u64>, unmoved: bool, whole: bool, idle: bool, orders:
    Option<Vec<(u64, Fault)>>, roster: sim::clients::workload::roster::Shared);
implements!(sim::clients::workload::Options: Clone, Debug, Default, Send, Sync);
items!(sim::clients::workload::admin: Admin);
awaits!(sim::clients::workload::admin::Admin: work(&mut sim::clients::workload::admin::Admin) -> (), remove_the_wrong_node(&mut
    sim::clients::workload::admin::Admin) -> (), expect_guest(&mut sim::clients::workload::admin::Admin) -> (), forget_guest(&mut
    sim::clients::workload::admin::Admin) -> (), tidy(&mut sim::clients::workload::admin::Admin, Vec<u64>) -> Result<(), String>);
builds!(sim::clients::workload::admin::Admin: rng: Rng, http: sim::clients::workload::http::Http, time: Time, key: SigningKey, cosigner: Option<SigningKey>,
    orders: Vec<(u64, Fault)>, load: Arc<sim::clients::workload::Options>, history: Arc<_>);
implements!(sim::clients::workload::admin::Admin: Send, Sync);
items!(sim::clients::workload::adversary: Adversary);
awaits!(sim::clients::workload::adversary::Adversary: work(sim::clients::workload::adversary::Adversary, u64) -> ());
builds!(sim::clients::workload::adversary::Adversary: rng: Rng, http: sim::clients::workload::http::Http, time: Time, meter: AssetId, gateway: SigningKey, load:
    Arc<sim::clients::workload::Options>, history: Arc<_>);
implements!(sim::clients::workload::adversary::Adversary: Send, Sync);
constants!(sim::clients::workload::http: API_PORT: u16);
items!(sim::clients::workload::http: API_PORT Http NoResponse Response);
awaits!(sim::clients::workload::http::Http: call(&mut sim::clients::workload::http::Http, u64, &str, Option<&str>, &serde_json::Value, Duration) ->
    Result<sim::clients::workload::http::Response, sim::clients::workload::http::NoResponse>, is_ready(&mut sim::clients::workload::http::Http, u64, Duration)
    -> Result<bool, sim::clients::workload::http::NoResponse>, metrics(&mut sim::clients::workload::http::Http, u64, Duration) -> Result<BTreeMap<String, u64>,
    sim::clients::workload::http::NoResponse>, stream(&sim::clients::workload::http::Http, u64, Duration) -> Result<StreamClient,
    sim::clients::workload::http::NoResponse>);
calls!(sim::clients::workload::http::Http: new(Arc<(dyn Network)>) -> sim::clients::workload::http::Http);
implements!(sim::clients::workload::http::Http: Send, Sync);
reads!(sim::clients::workload::http::Http: token: Option<String>);
implements!(sim::clients::workload::http::NoResponse: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(sim::clients::workload::http::NoResponse: NotSent {0: String} Deadline {} Broken {0: String});
builds!(sim::clients::workload::http::Response: status: u16, body: serde_json::Value, bytes: Bytes, now: Option<u64>, lacks: Option<&'static str>);
implements!(sim::clients::workload::http::Response: Clone, Debug, Display, PartialEq, Send, Sync);
calls!(sim::clients::workload::parties: program(sim::clients::workload::Options, Arc<_>) -> Program);
items!(sim::clients::workload::parties: program);
items!(sim::clients::workload::roster: Roster Shared);
builds!(sim::clients::workload::roster::Roster: members: BTreeSet<u64>, left: BTreeSet<u64>, open: usize, away: Option<u64>, doomed: bool, halted:
    BTreeSet<u64>);
calls!(sim::clients::workload::roster::Roster: new(u64, usize) -> sim::clients::workload::roster::Shared);
implements!(sim::clients::workload::roster::Roster: Clone, Debug, Default, Send, Sync);
calls!(sim::commands: can_write(Option<&Path>) -> std::io::Result<()>, run(&RunArgs) -> std::io::Result<bool>, raft(&SeedArgs) -> std::io::Result<bool>,
    disaster(&DisasterArgs) -> std::io::Result<bool>, mutants(&sim::mutants::Options) -> std::io::Result<bool>, explore(&ExploreArgs) -> std::io::Result<bool>,
    shrink(&ShrinkArgs) -> std::io::Result<bool>, replay(&ReplayArgs) -> std::io::Result<bool>, scenario(&ScenarioArgs) -> std::io::Result<bool>,
    bench(&BenchArgs) -> std::io::Result<bool>);
items!(sim::commands: DisasterArgs ReplayArgs RunArgs ScenarioArgs SeedArgs bench can_write disaster explore mutants raft replay run scenario shrink);
builds!(DisasterArgs: seed: u64, nodes: Option<u64>, virtual_s: u64, output: OutputArgs);
implements!(DisasterArgs: Clone, Debug, Send, Sync);
builds!(ReplayArgs: file: PathBuf, plant: Option<String>, html: Option<PathBuf>, output: OutputArgs, community: sim::community::Options);
implements!(ReplayArgs: Clone, Debug, Send, Sync);
builds!(RunArgs: seed: SeedArgs, joiner: bool, parties: bool, plant: Option<String>, html: Option<PathBuf>);
implements!(RunArgs: Clone, Debug, Send, Sync);
builds!(ScenarioArgs: files: Vec<PathBuf>, json: bool, html: Option<PathBuf>, community: sim::community::Options);
implements!(ScenarioArgs: Clone, Debug, Send, Sync);
builds!(SeedArgs: seed: u64, nodes: Option<u64>, virtual_s: u64, calm: bool, lying_disks: bool, output: OutputArgs);
implements!(SeedArgs: Clone, Debug, Send, Sync);
calls!(sim::community: execute(&Path, &sim::community::Options, &Output<'_>) -> std::io::Result<bool>, is_scenario(&Path) -> bool, load(&Path, Overrides) ->
    Result<Scenario, CaseError>, load(&Path, Overrides) -> Result<Scenario, sim::scenario::CaseError>);
items!(sim::community: Options Output Overrides Scenario execute is_scenario load sweep);
builds!(sim::community::Options: overrides: Overrides, out: Option<PathBuf>);
implements!(sim::community::Options: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(Output: args: &'_ OutputArgs, html: Option<&'_ Path>, is_replay: bool);
implements!(Output: Send, Sync);
builds!(Overrides: seed: Option<u64>, nodes: Option<u64>, grace: Option<u64>);
implements!(Overrides: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
implements!(Scenario: Clone, Send, Sync);
calls!(sim::community::sweep: run(&SweepArgs) -> std::io::Result<bool>);
items!(sim::community::sweep: SweepArgs run);
builds!(SweepArgs: file: PathBuf, seeds: Option<Range<u64>>, nodes: Vec<u64>, grace: Vec<u64>, jobs: u64, limit_s: u64, out: Option<PathBuf>);
implements!(SweepArgs: Clone, Debug, Send, Sync);
items!(sim::env: clock disk entropy host network world);
constants!(sim::env::clock: EPOCH_MS: u64);
items!(sim::env::clock: EPOCH_MS Time WallClock);
calls!(Time: now_ms(&Time) -> u64, real() -> Time);
implements!(Time: Clone, Debug, Default, Send, Sync);
calls!(WallClock: new(Time, i64, i64) -> WallClock, now_ms(&WallClock) -> u64, jump(&WallClock, i64) -> ());
implements!(WallClock: Clock, Clone, Debug, Send, Sync);
items!(sim::env::disk: Damage DiskFaults FaultStats Loss Mount SimDisk);
implements!(Damage: Clone, Copy, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(Damage: Flip {at: u64, bit: u8} Cut {at: u64} Lose {});
builds!(DiskFaults: sync_ms: RangeInclusive<u64>, read_ms: RangeInclusive<u64>, slow_sync: PerMillion, slow_sync_ms: RangeInclusive<u64>, hangs_ms: u64,
    sync_error: PerMillion, misdirected: PerMillion, capacity: Option<u64>, lies: bool);
implements!(DiskFaults: Clone, Debug, Default, Send, Sync);
builds!(FaultStats: unsynced: Vec<Box<str>>, full: u64, astray: u64);
implements!(FaultStats: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
implements!(Mount: Clone, Disk, Send, Sync);
calls!(SimDisk: durable_version(&SimDisk) -> u64, new(Rng) -> SimDisk, mount(&SimDisk) -> Mount, unmount(&SimDisk) -> (), crash(&SimDisk, Loss) -> (),
    wipe(&SimDisk) -> (), copy_of(&SimDisk, &SimDisk) -> (), change(&SimDisk, fn(&mut DiskFaults) -> ()) -> (), faults(&SimDisk) -> DiskFaults,
    fail_next_sync(&SimDisk) -> (), fail_next_sync_beside(&SimDisk, &str) -> (), set_trap(&SimDisk, &str) -> (), sprung(&SimDisk) -> Option<Box<str>>,
    disarm_faults(&SimDisk) -> (), sync_failed(&SimDisk) -> bool, fault_was_hit(&SimDisk) -> bool, fault_stats(&SimDisk) -> FaultStats, rot(&SimDisk, &str, u64,
    u8) -> bool, spoil(&SimDisk, &str, u64) -> bool, harm(&SimDisk, &str, Damage) -> bool, settled(&SimDisk, &str) -> Option<Bytes>, files(&SimDisk) ->
    Vec<(String, u64)>, work(&SimDisk) -> (u64, u64));
implements!(SimDisk: Clone, DiskView, Send, Sync);
items!(sim::env::entropy: SimEntropy);
calls!(SimEntropy: new(Rng) -> SimEntropy);
implements!(SimEntropy: Debug, Entropy, Send, Sync);
calls!(sim::env::host: ip(u64) -> IpAddr);
constants!(sim::env::host: TICK: Duration, SPINS: &str);
items!(sim::env::host: Host Machine Program SPINS TICK ip);
calls!(sim::env::host::Host: new(u64, Origin, u64, SimNet, Time, WallClock, Program) -> sim::env::host::Host, id(&sim::env::host::Host) -> u64,
    ip(&sim::env::host::Host) -> IpAddr, disk(&sim::env::host::Host) -> &SimDisk, clock(&sim::env::host::Host) -> &WallClock, is_running(&sim::env::host::Host)
    -> bool, is_awake(&sim::env::host::Host, u64) -> bool, exited(&sim::env::host::Host) -> Option<&Result<(), String>>, set_newer(&mut sim::env::host::Host,
    bool) -> bool, is_newer(&sim::env::host::Host) -> bool, ask_to_end(&sim::env::host::Host) -> (), start(&mut sim::env::host::Host) -> std::io::Result<()>,
    run(&mut sim::env::host::Host) -> (), crash(&mut sim::env::host::Host, bool, Option<Loss>) -> (), pause(&mut sim::env::host::Host, u64) -> ());
builds!(Machine: id: u64, boot: u64, disk: Mount, network: NetHandle, clock: WallClock, entropy: Arc<SimEntropy>, time: Time, stop: Receiver<bool>);
implements!(Machine: Send, Sync);
calls!(sim::env::network: draw_quality(&mut Rng) -> Quality);
items!(sim::env::network: NetHandle Quality SimNet draw_quality);
implements!(NetHandle: Clone, Network, Send, Sync);
builds!(Quality: latency_ms: RangeInclusive<u64>, spike: PerMillion, spike_ms: RangeInclusive<u64>, loss: PerMillion, reset: PerMillion, split: PerMillion);
implements!(Quality: Clone, Debug, Default, Send, Sync);
calls!(SimNet: new(Rng) -> SimNet, attach(&SimNet, IpAddr, bool) -> NetHandle, crash(&SimNet, IpAddr, bool) -> (), advance(&SimNet, u64) -> (), cut(&SimNet,
    IpAddr, IpAddr) -> (), cuts_version(&SimNet) -> u64, cuts(&SimNet) -> BTreeSet<(IpAddr, IpAddr)>, heal(&SimNet, fn(IpAddr, IpAddr) -> bool) -> (),
    restore_quality(&SimNet) -> (), set_quality(&SimNet, IpAddr, IpAddr, Quality) -> (), reset(&SimNet, IpAddr, IpAddr) -> (), lose(&SimNet, IpAddr, IpAddr) ->
    (), watch(&SimNet, u16, &'static str) -> (), sightings(&SimNet) -> u64, work(&SimNet) -> (u64, u64));
implements!(SimNet: Clone, Send, Sync);
constants!(sim::env::world: AMID_CHANGE: &str, CLIENTS: u64);
items!(sim::env::world: AMID_CHANGE CLIENTS Corruption Setup Stop World);
builds!(Corruption: node: u64, name: String, content: Bytes);
implements!(Corruption: Clone, Debug, Send, Sync);
builds!(Setup: seed: u64, nodes: u64, node: Program, clients: Option<Program>, leader: Rc<(dyn Fn() -> Option<u64>)>, leader_of_change: Rc<(dyn Fn() ->
    Option<u64>)>, new_key: Rc<(dyn Fn(u64) -> ())>, plan: sim::faults::Plan, rough: bool);
builds!(Stop: at_ms: u64, node: u64, why: String, disk_fault: bool, livelocked: bool);
implements!(Stop: Clone, Debug, Send, Sync);
calls!(World: new(Setup) -> std::io::Result<World>, now_ms(&World) -> u64, quiet_from_ms(&World) -> u64, nodes(&World) -> &[sim::env::host::Host], net(&World)
    -> &SimNet, story(&World) -> &[(u64, String)], stops(&World) -> &[Stop], corruptions(&World) -> &[Corruption], ended(&World) -> u64, cut_short(&World) ->
    &[Box<str>], schedule(&mut World, u64, Fault) -> (), clients_done(&World) -> bool, clients_failed(&World) -> Option<String>, step(&mut World) ->
    std::io::Result<()>);
calls!(sim::examples: write(&str) -> std::io::Result<bool>);
items!(sim::examples: write);
calls!(sim::faults: joiners(&[(u64, Fault)]) -> BTreeSet<u64>);
constants!(sim::faults: BLINK_MS: u64, HANG_CUT_MS: u64, STALLED_MS: u64, STRAND_MS: u64, STRAND_HEALS_MS: u64);
items!(sim::faults: BLINK_MS Fault FileKind HANG_CUT_MS LineProperty LinkKind Loss Plan STALLED_MS STRAND_HEALS_MS STRAND_MS duration joiners syntax timeline);
calls!(Fault: name(&Fault) -> &'static str, nodes(&Fault) -> Vec<u64>, to_step(&Fault, u64) -> String, undone_by(&Fault) -> Option<Fault>, risks(&Fault) ->
    Option<u64>, crash(u64, Option<Loss>) -> Fault, power_cut(u64, Loss) -> Fault, cuts(&Fault) -> bool, ends(Fault) -> Fault, is_order(&Fault) -> bool);
implements!(Fault: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(Fault: Partition {0: BTreeSet<u64>} OneWay {0: u64, 1: u64} IsolateLeader {} BlinkLeader {0: u64} HangLeader {0: u64} StallFollowers {0: u64}
    RestartFollower {0: u64} StrandLeader {0: u64} CornerLeader {0: u64} Heal {} Ends {0: Box<Fault>} Reset {0: u64, 1: u64} Lose {0: u64, 1: u64} Crash {node:
    u64, silent: bool, loss: Option<Loss>} Start {0: u64} Pause {0: u64, 1: u64} FailSync {0: u64} FailFileSync {0: u64} CrashAtFile {0: u64} CrashAtChange {}
    SlowDisk {0: u64, 1: bool} LateDisk {0: u64, 1: u64} Clock {0: u64, 1: i64} Cut {0: u64, 1: u64} Ring {} Shatter {} Bridge {0: u64} Link {0: u64, 1: u64, 2:
    LinkKind} SlowNode {0: u64, 1: bool} FullDisk {0: u64, 1: bool} Rot {0: u64} Latent {0: u64} Misdirect {0: u64} DamageArchive {0: u64} EmptyDisk {0: u64}
    WrongDisk {0: u64, 1: u64} Restart {0: u64} NewerBuild {0: u64, 1: bool} Join {0: u64} Promote {0: u64} Remove {0: u64} RemoveLeader {} RotateKey {0: u64}
    Transfer {0: u64} Snapshot {0: u64} Undiallable {0: u64} UndiallableLeader {0: u64} Line {0: u64, 1: LineProperty, 2: u64} LoseFile {0: u64, 1: FileKind}
    ShortenFile {0: u64, 1: FileKind} CrashAtFileKind {0: u64, 1: FileKind} OnLeader {0: Box<Fault>, 1: Option<u64>} HangDisk {0: u64} FailDirSync {0: u64, 1:
    FileKind} ZeroLogEnd {0: u64} Smooth {} TunnelMtu {0: BTreeSet<u64>, 1: u64} Refuse {0: u64, 1: u64} NoCallBacks {0: u64});
implements!(FileKind: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(FileKind: Log {} Snapshot {} Signed {});
implements!(LineProperty: Clone, Copy, Debug, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(LineProperty: RoundTrip {} PacketLoss {} Bandwidth {} Mtu {});
implements!(LinkKind: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(LinkKind: Good {} Slow {} Lossy {} Breaking {} Delayed {0: u64});
implements!(Loss: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(Loss: Nothing {} Everything {} Some {});
builds!(sim::faults::Plan: steps: Vec<(u64, Fault)>, quiet_from_ms: u64);
calls!(sim::faults::Plan: blackout(u64, u64, u64) -> sim::faults::Plan, draw(u64, u64, u64) -> sim::faults::Plan, draw_with_operations(u64, u64, u64) ->
    sim::faults::Plan, add_joiner(&mut sim::faults::Plan, u64, u64) -> (), joiners(&sim::faults::Plan) -> BTreeSet<u64>, orders(&sim::faults::Plan) -> Vec<(u64,
    Fault)>, damaged(&sim::faults::Plan) -> BTreeSet<u64>, at_risk(&sim::faults::Plan) -> BTreeSet<u64>, finish(&mut sim::faults::Plan, u64) -> ());
implements!(sim::faults::Plan: Clone, Debug, Default, Send, Sync);
calls!(sim::faults::duration: read_duration(&str) -> Result<u64, String>, duration(u64) -> String);
items!(sim::faults::duration: DurationText duration read_duration);
builds!(DurationText: 0: String);
implements!(DurationText: Clone, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
calls!(sim::faults::syntax: steps(&[TimedFault]) -> Vec<(u64, Fault)>, names() -> _);
constants!(sim::faults::syntax: MOST: u64);
items!(sim::faults::syntax: MOST Step TimedFault names steps);
builds!(Step: at: DurationText, name: String, node: Option<u64>, nodes: Option<Vec<u64>>, other: Option<u64>, from: Option<u64>, to: Option<u64>, lasts:
    Option<DurationText>, by: Option<String>, loses: Option<String>);
calls!(Step: joiners(&Step) -> _, read(&Step, u64, &BTreeSet<u64>) -> Result<Vec<TimedFault>, String>);
implements!(Step: Clone, Debug, Default, DeserializeOwned, Send, Sync);
builds!(TimedFault: at_ms: u64, fault: Fault, until_ms: Option<u64>);
implements!(TimedFault: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(sim::faults::timeline: cuts(&[sim::faults::timeline::Event]) -> Vec<Cut>, begin() -> (), end() -> Timeline, note(EventKind) -> (), starts(u64) -> usize,
    started(&mut usize) -> Vec<(u64, u64)>, sync(u64, bool) -> ());
items!(sim::faults::timeline: Attempt AttemptResult Cut Event EventKind NodePhase Role Timeline Topology begin cuts end note started starts sync);
builds!(Attempt: key: String, node: u64, action: String, asked_ms: u64, heard: AttemptResult);
implements!(Attempt: Clone, Debug, Eq, PartialEq, Send, Sync);
implements!(AttemptResult: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(AttemptResult: Done {} Refused {0: u16, 1: String} Unsure {0: u16} NoResponse {});
builds!(Cut: lasts: Range<u64>, fault: Fault, leader: Option<u64>);
implements!(Cut: Clone, Debug, PartialEq, Send, Sync);
builds!(sim::faults::timeline::Event: at_ms: u64, who: Origin, what: EventKind);
implements!(sim::faults::timeline::Event: Clone, Debug, PartialEq, Send, Sync);
implements!(EventKind: Clone, Debug, PartialEq, Send, Sync);
variants!(EventKind: Fault {0: Fault} Aimed {0: u64} Removes {0: u64} Resolved {0: Fault, 1: u64} Quiet {} Up {} Down {} Stopped {0: String} Paused {0: u64}
    Role {role: sim::faults::timeline::Role, term: u64} Sync {ms: u64, failed: bool} Certified {0: u64, 1: u64} Alarm {0: String} Attempt {0: Attempt} Sealed
    {asset: String, epoch: u64, version: u64, block: Option<u64>} NewestBlock {index: u64, digest: String, new_seals: u64} CutOff {0: bool} Missed {due_ms: u64,
    fault: Fault, why: &'static str} Measured {sentence: String, value: i64, evidence: String} Checked {0: Box<Evidence>} Program {0: Box<ProgramReport>}
    Refuses {sender: u64, notice: String} Topology {0: Box<Topology>} ProgramCall {0: Attempt} Program {0: Box<sim::clients::program::ProgramReport>});
implements!(NodePhase: Clone, Debug, Eq, PartialEq, Send, Sync);
variants!(NodePhase: Off {0: String} Is {0: sim::faults::timeline::Role, 1: u64});
implements!(sim::faults::timeline::Role: Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(sim::faults::timeline::Role: Leads {} Follows {} Seeks {});
builds!(Timeline: events: Vec<sim::faults::timeline::Event>, begun: Vec<(u64, u64)>);
calls!(Timeline: faults(&Timeline) -> BTreeMap<&'static str, u64>, nodes(&Timeline, u64) -> Vec<u64>, life(&Timeline, u64, u64) -> Vec<(Range<u64>, NodePhase)>,
    of(&Timeline, u64) -> _);
implements!(Timeline: Clone, Debug, Default, Send, Sync);
implements!(Topology: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
items!(sim::harness: cluster disaster observer raft_only run scenario);
calls!(sim::harness::cluster: key(u64, &str, u64) -> SigningKey, node_key(u64, NodeId, u64) -> SigningKey, peer(NodeId) -> String, public(&SigningKey) ->
    PublicKey);
items!(sim::harness::cluster: ClusterSetup ClusterView Shared key node_key peer public);
calls!(ClusterSetup: new(&Case, &BTreeSet<u64>, Shared) -> Result<ClusterSetup, String>, seals_after(&ClusterSetup) -> Option<u64>, id(&ClusterSetup) -> Digest,
    renew_key(&ClusterSetup, NodeId) -> (), program(&ClusterSetup) -> Program, new(&sim::scenario::Case, &BTreeSet<u64>, Shared) -> Result<ClusterSetup,
    String>);
implements!(ClusterSetup: Clone, Send, Sync);
reads!(ClusterSetup: cluster: Cluster);
calls!(ClusterView: noticed(&ClusterView) -> usize, gateway(&ClusterView, u64) -> Option<&Gateway>, life(&ClusterView, u64) -> u64, leader(&ClusterView) ->
    Option<u64>, leader_of_change(&ClusterView) -> Option<u64>, leader_of_signed(&ClusterView) -> Option<u64>);
implements!(ClusterView: Default, Send, Sync);
reads!(ClusterView: violations: Vec<checkers::Violation>);
calls!(sim::harness::disaster: run(u64, Option<u64>, u64) -> std::io::Result<sim::case::report::Report>, run(u64, Option<u64>, u64) ->
    std::io::Result<sim::outcome::Report>);
constants!(sim::harness::disaster: STATES: &[&str]);
items!(sim::harness::disaster: STATES run);
items!(sim::harness::observer: Observer);
calls!(Observer: look_left_alone(&mut Observer, &World, &Log) -> (), look_at_rest(&mut Observer, &World, &Cluster) -> (), new(BTreeSet<u64>, BTreeSet<u64>,
    Shared, sim::workload::roster::Shared) -> Observer, look(&mut Observer, &World) -> (), conclude(Observer, u64, &checkers::history::History) -> Conclusion,
    new(BTreeSet<u64>, BTreeSet<u64>, Shared, sim::clients::workload::roster::Shared) -> Observer);
implements!(Observer: Send, Sync);
reads!(Observer: watch: Monitor, origin_ms: u64);
calls!(sim::harness::raft_only: run(&Case) -> std::io::Result<sim::case::report::Report>, run(&sim::scenario::Case) -> std::io::Result<sim::outcome::Report>);
items!(sim::harness::raft_only: run);
items!(sim::harness::run: OutputArgs);
builds!(OutputArgs: json: bool, log: Option<PathBuf>, traced: Option<String>);
calls!(OutputArgs: with_json(bool) -> OutputArgs, run(&OutputArgs, u64, fn() -> std::io::Result<sim::case::report::Report>) ->
    std::io::Result<sim::case::report::Report>, run(&OutputArgs, u64, fn() -> std::io::Result<sim::outcome::Report>) -> std::io::Result<sim::outcome::Report>);
implements!(OutputArgs: Clone, Debug, Default, Send, Sync);
calls!(sim::harness::scenario: run(&Case, &[&str]) -> std::io::Result<sim::case::report::Report>, run(&sim::scenario::Case, &[&str]) ->
    std::io::Result<sim::outcome::Report>);
items!(sim::harness::scenario: run);
calls!(sim::mutants: run(&sim::mutants::Options, fn(&sim::mutants::Verdict) -> ()) -> std::io::Result<sim::mutants::Outcome>, plant(&str) -> Result<&'static
    Mutant, String>, checkers() -> BTreeSet<&'static str>, reached() -> BTreeMap<&'static str, u64>);
constants!(sim::mutants: FAMILIES: [&str; 9], MUTANTS: &[Mutant]);
items!(sim::mutants: Control FAMILIES MUTANTS Mutant Options Outcome Verdict checkers plant reached run);
builds!(Control: seeds: BTreeSet<u64>, fired: BTreeMap<u64, BTreeSet<String>>);
implements!(Control: Clone, Debug, Default, Send, Serialize, Sync);
builds!(Mutant: name: &'static str, family: &'static str, mistake: &'static str, expected: &'static [&'static str], joiner: bool);
implements!(Mutant: Debug, Send, Sync);
builds!(sim::mutants::Options: only: Vec<String>, families: bool, max_seeds: u64, jobs: usize, binary: Option<PathBuf>, json: bool);
implements!(sim::mutants::Options: Clone, Debug, Send, Sync);
builds!(sim::mutants::Outcome: verdicts: Vec<sim::mutants::Verdict>, control: Control);
calls!(sim::mutants::Outcome: ok(&sim::mutants::Outcome) -> bool);
implements!(sim::mutants::Outcome: Clone, Debug, Display, Send, Sync);
builds!(sim::mutants::Verdict: name: &'static str, caught: bool, seed: u64, aimed: bool, virtual_s: f64, checker: Option<String>, expected_checker: &'static
    str, expected: &'static [&'static str], others: BTreeSet<String>, joiner: bool, reached: u64);
implements!(sim::mutants::Verdict: Clone, Debug, Display, Send, Serialize, Sync);
items!(sim::outcome: Report);
builds!(sim::outcome::Report: seed: u64, ok: bool, trace: String, events: u64, virtual_s: f64, wall_s: f64, violations: Vec<checkers::Violation>, counts:
    BTreeMap<&'static str, u64>, story: Vec<(u64, String)>, reached: BTreeMap<&'static str, u64>, faults: BTreeMap<&'static str, u64>, bugs: BTreeMap<&'static
    str, u64>, timeline: Timeline, recent: Vec<String>);
calls!(sim::outcome::Report: new(u64, &World) -> sim::outcome::Report, count(&mut sim::outcome::Report, &'static str, u64) -> (),
    programs(&sim::outcome::Report) -> _, finish(&mut sim::outcome::Report, sim::support::trace::Summary, f64) -> (), to_text(&sim::outcome::Report) -> String);
implements!(sim::outcome::Report: Clone, Debug, Send, Serialize, Sync);
items!(sim::program: OutputLine ProgramReport ProgramSpec);
implements!(OutputLine: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
reads!(OutputLine: at_ms: u64, text: String);
implements!(ProgramReport: Clone, Debug, Display, Eq, PartialEq, Send, Serialize, Sync);
reads!(ProgramReport: name: String, command: Vec<String>, exit_code: Option<i32>, failure: Option<&'static str>, ended_ms: u64, requests: u64, output:
    Vec<OutputLine>);
implements!(ProgramSpec: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(sim::report: html text);
calls!(sim::report::html: page(&sim::scenario::Case, &sim::outcome::Report) -> String);
items!(sim::report::html: page);
calls!(sim::report::text: render(&sim::scenario::Case, &sim::outcome::Report) -> String);
items!(sim::report::text: render);
calls!(sim::scenario: load(&Path) -> Result<sim::scenario::Case, sim::scenario::CaseError>, parse(&str, &str) -> Result<sim::scenario::Case,
    sim::scenario::CaseError>);
items!(sim::scenario: Case CaseError Expect Mix ProgramSpec examples expect load parse);
builds!(sim::scenario::Case: title: String, about: String, seed: u64, nodes: u64, clients: u64, duration_ms: u64, rough: bool, drawn: bool, lying_disks: bool,
    parties: bool, corrupt: BTreeMap<u64, ByzantineConfig>, mix: sim::scenario::Mix, mute: BTreeSet<String>, steps: Vec<(u64, Fault)>, expect:
    Vec<sim::scenario::Expect>);
calls!(sim::scenario::Case: run(&sim::scenario::Case) -> std::io::Result<sim::outcome::Report>, unmet(&sim::scenario::Case, &sim::outcome::Report) ->
    Vec<String>, judge(&sim::scenario::Case, &sim::outcome::Report) -> Vec<(String, Result<(), String>)>, founders(u64) -> u64, of_seed(u64, u64, u64) ->
    sim::scenario::Case, of_parties(u64, Option<u64>, u64) -> sim::scenario::Case, programs(&sim::scenario::Case) -> _, to_toml(&sim::scenario::Case) ->
    String);
implements!(sim::scenario::Case: Clone, Debug, Default, PartialEq, Send, Sync);
builds!(sim::scenario::CaseError: file: String, line: usize, what: String);
implements!(sim::scenario::CaseError: Clone, Debug, Display, Eq, PartialEq, Send, Sync, std::error::Error);
calls!(sim::scenario::Expect: judge(&sim::scenario::Expect, &sim::scenario::Case, &sim::outcome::Report) -> Result<(), String>, read(&str, u64, &(dyn Fn(u64) ->
    bool)) -> Result<sim::scenario::Expect, String>, begins_ms(&sim::scenario::Expect) -> u64, broken(&sim::scenario::Expect) -> Option<&str>);
implements!(sim::scenario::Expect: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(sim::scenario::Expect: Promises {} Breaks {0: String} NothingLost {} Agreement {} Certified {} Leader {0: u64} MinorityRefuses {} Acknowledges {node:
    u64, yes: bool, from_ms: u64, to_ms: u64} Answers {0: u64, 1: u64} Alarm {0: u64} Stops {0: u64} CatchesUp {0: u64, 1: u64} Leads {0: u64, 1: u64} AtLeast
    {0: u64, 1: String} AtMost {0: u64, 1: String} WritesResume {0: u64} Refuses {0: u64, 1: u64} Community {0:
    Box<sim::scenario::expect::CommunityExpectation>} Program {0: Box<sim::scenario::ProgramSpec>} CertificatesWithin {0: u64} NodesAgree {});
calls!(sim::scenario::Mix: of_seed(u64) -> sim::scenario::Mix, is_large(&sim::scenario::Mix) -> bool, begins_with_newer_rules(&sim::scenario::Mix) -> bool,
    weights(&sim::scenario::Mix) -> _);
implements!(sim::scenario::Mix: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
implements!(sim::scenario::ProgramSpec: Clone, Debug, Eq, PartialEq, Send, Sync);
calls!(sim::scenario::examples: write(&str) -> std::io::Result<bool>);
items!(sim::scenario::examples: write);
constants!(sim::scenario::expect: SENTENCES: [&str; 15]);
items!(sim::scenario::expect: CommunityExpectation Expect SENTENCES);
implements!(sim::scenario::expect::CommunityExpectation: Clone, Debug, Eq, PartialEq, Send, Sync);
items!(sim::search: child explore mutants shrink sweep);
calls!(sim::search::child: run(&Path, &[OsString], Duration) -> std::io::Result<sim::search::child::Outcome>);
items!(sim::search::child: Outcome Violation each run);
builds!(sim::search::child::Outcome: trace: String, virtual_s: f64, wall_s: f64, violations: Vec<sim::search::child::Violation>, counts: BTreeMap<String, u64>,
    faults: BTreeMap<String, u64>, reached: BTreeMap<String, u64>, bugs: BTreeMap<String, u64>);
implements!(sim::search::child::Outcome: Clone, Debug, Default, DeserializeOwned, PartialEq, Send, Sync);
builds!(sim::search::child::Violation: at_ms: u64, checker: String, what: String);
implements!(sim::search::child::Violation: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
calls!(sim::search::explore: run(&sim::search::explore::ExploreArgs, &[&str]) -> std::io::Result<sim::search::explore::Exploration>);
items!(sim::search::explore: Exploration ExploreArgs FailedSeed run);
implements!(sim::search::explore::Exploration: Clone, Debug, Default, Display, Send, Serialize, Sync);
reads!(sim::search::explore::Exploration: ok: bool, seeds: u64, seeds_per_s: f64, virtual_s: f64, failed: Vec<sim::search::explore::FailedSeed>, faults:
    BTreeMap<String, u64>, states: BTreeMap<String, u64>, unreached: Vec<String>);
builds!(sim::search::explore::ExploreArgs: seeds: Range<u64>, jobs: u64, nodes: Option<u64>, virtual_s: u64, limit_s: u64, disasters: bool, parties: bool, json:
    bool);
implements!(sim::search::explore::ExploreArgs: Clone, Debug, Send, Sync);
builds!(sim::search::explore::FailedSeed: seed: u64, checker: String, at_ms: u64, what: String);
implements!(sim::search::explore::FailedSeed: Clone, Debug, Display, Eq, PartialEq, Send, Serialize, Sync);
calls!(sim::search::mutants: run(&sim::search::mutants::Options, fn(&sim::search::mutants::Verdict) -> ()) -> std::io::Result<sim::search::mutants::Outcome>,
    plant(&str) -> Result<&'static sim::search::mutants::Mutant, String>, checkers() -> BTreeSet<&'static str>, reached() -> BTreeMap<&'static str, u64>);
constants!(sim::search::mutants: FAMILIES: [&str; 9], MUTANTS: &[sim::search::mutants::Mutant]);
items!(sim::search::mutants: Control FAMILIES MUTANTS Mutant Options Outcome Verdict checkers plant reached run);
builds!(sim::search::mutants::Control: seeds: BTreeSet<u64>, fired: BTreeMap<u64, BTreeSet<String>>);
implements!(sim::search::mutants::Control: Clone, Debug, Default, Send, Serialize, Sync);
builds!(sim::search::mutants::Mutant: name: &'static str, family: &'static str, mistake: &'static str, expected: &'static [&'static str], joiner: bool);
implements!(sim::search::mutants::Mutant: Debug, Send, Sync);
builds!(sim::search::mutants::Options: only: Vec<String>, families: bool, max_seeds: u64, jobs: usize, binary: Option<PathBuf>, json: bool);
implements!(sim::search::mutants::Options: Clone, Debug, Send, Sync);
builds!(sim::search::mutants::Outcome: verdicts: Vec<sim::search::mutants::Verdict>, control: sim::search::mutants::Control);
calls!(sim::search::mutants::Outcome: ok(&sim::search::mutants::Outcome) -> bool);
implements!(sim::search::mutants::Outcome: Clone, Debug, Display, Send, Sync);
builds!(sim::search::mutants::Verdict: name: &'static str, caught: bool, seed: u64, aimed: bool, virtual_s: f64, checker: Option<String>, expected_checker:
    &'static str, expected: &'static [&'static str], others: BTreeSet<String>, joiner: bool, reached: u64);
implements!(sim::search::mutants::Verdict: Clone, Debug, Display, Send, Serialize, Sync);
calls!(sim::search::shrink: smaller(sim::scenario::Case, u64, u64, &mut (dyn FnMut(&sim::scenario::Case) -> Option<u64>)) -> sim::scenario::Case);
items!(sim::search::shrink: ShrinkArgs smaller);
builds!(sim::search::shrink::ShrinkArgs: file: Option<PathBuf>, seed: Option<u64>, nodes: Option<u64>, virtual_s: u64, lying_disks: bool, parties: bool, out:
    Option<PathBuf>, budget_s: u64, tries: u64);
calls!(sim::search::shrink::ShrinkArgs: case(&sim::search::shrink::ShrinkArgs) -> std::io::Result<sim::scenario::Case>, run(&sim::search::shrink::ShrinkArgs) ->
    std::io::Result<Option<(sim::scenario::Case, PathBuf)>>);
implements!(sim::search::shrink::ShrinkArgs: Clone, Debug, Send, Sync);
calls!(sim::search::sweep: run(&sim::search::sweep::SweepArgs) -> std::io::Result<bool>);
items!(sim::search::sweep: SweepArgs run);
builds!(sim::search::sweep::SweepArgs: file: PathBuf, seeds: Option<Range<u64>>, nodes: Vec<u64>, grace: Vec<u64>, jobs: u64, limit_s: u64, out:
    Option<PathBuf>);
implements!(sim::search::sweep::SweepArgs: Clone, Debug, Send, Sync);
items!(sim::support: child program rng trace watchdog);
calls!(sim::support::child: run(&Path, &[OsString], Duration) -> std::io::Result<sim::support::child::Outcome>);
constants!(sim::support::child: REFUSED: &str);
items!(sim::support::child: Outcome REFUSED Violation each run);
builds!(sim::support::child::Outcome: trace: String, virtual_s: f64, wall_s: f64, violations: Vec<sim::support::child::Violation>, counts: BTreeMap<String,
    u64>, faults: BTreeMap<String, u64>, reached: BTreeMap<String, u64>, bugs: BTreeMap<String, u64>);
implements!(sim::support::child::Outcome: Clone, Debug, Default, DeserializeOwned, PartialEq, Send, Sync);
builds!(sim::support::child::Violation: at_ms: u64, checker: String, what: String);
implements!(sim::support::child::Violation: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
calls!(sim::support::program: name() -> String, quoted(&str) -> String, is_in_checkout() -> bool);
items!(sim::support::program: is_in_checkout name quoted);
items!(sim::support::rng: PerMillion Rng);
builds!(PerMillion: 0: u32);
calls!(PerMillion: percent(u32) -> PerMillion);
constants!(PerMillion: NEVER: PerMillion, ALWAYS: PerMillion);
implements!(PerMillion: Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
calls!(Rng: new(u64) -> Rng, fork(u64, &str) -> Rng, next(&mut Rng) -> u64, below(&mut Rng, u64) -> u64, within(&mut Rng, RangeInclusive<u64>) -> u64,
    index(&mut Rng, usize) -> usize, chance(&mut Rng, PerMillion) -> bool, fill(&mut Rng, &mut [u8]) -> ());
implements!(Rng: Clone, Debug, Send, Sync);
calls!(sim::support::trace: begin(Option<Box<(dyn Write)>>) -> (), end() -> Option<sim::support::trace::Summary>, enter(u64, Origin) -> (), current() -> (u64,
    Origin), record(Arguments<'_>) -> ());
items!(sim::support::trace: Layer Origin Summary begin current end enter record);
implements!(Layer: Clone, Copy, Debug, Default, Send, Sync);
implements!(Origin: Clone, Copy, Debug, Display, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
variants!(Origin: World {} Node {0: u64} Clients {});
builds!(sim::support::trace::Summary: digest: String, events: u64, recent: Vec<String>);
implements!(sim::support::trace::Summary: Clone, Debug, Send, Sync);
calls!(sim::support::watchdog: turn(u64, Origin) -> (), rest() -> (), begin(u64, bool) -> Watchdog);
constants!(sim::support::watchdog: CHECKER: &str);
items!(sim::support::watchdog: CHECKER Watchdog begin rest turn);
implements!(Watchdog: Send, Sync);
items!(sim::tools: bench explore html shrink text_report);
calls!(sim::tools::bench: run(&BenchArgs, u64) -> std::io::Result<Speed>);
constants!(sim::tools::bench: TARGET: f64);
items!(sim::tools::bench: BenchArgs Speed TARGET run);
builds!(BenchArgs: virtual_s: u64, nodes: u64, clients: Vec<u64>, seed: u64, faults: bool, json: bool);
implements!(BenchArgs: Clone, Debug, Send, Sync);
builds!(Speed: clients: u64, speed: f64, virtual_s: f64, wall_s: f64, cpu_s: Option<f64>, cpu_speed: Option<f64>, events_per_s: f64, segments_per_s: f64,
    syncs_per_s: f64, operations_per_s: f64, ok: bool);
implements!(Speed: Clone, Debug, Display, Send, Serialize, Sync);
calls!(sim::tools::explore: run(&ExploreArgs, &[&str]) -> std::io::Result<Exploration>);
items!(sim::tools::explore: Exploration ExploreArgs FailedSeed run);
implements!(Exploration: Clone, Debug, Default, Display, Send, Serialize, Sync);
reads!(Exploration: ok: bool, seeds: u64, seeds_per_s: f64, virtual_s: f64, failed: Vec<FailedSeed>, faults: BTreeMap<String, u64>, states: BTreeMap<String,
    u64>, unreached: Vec<String>);
builds!(ExploreArgs: seeds: Range<u64>, jobs: u64, nodes: Option<u64>, virtual_s: u64, limit_s: u64, disasters: bool, parties: bool, json: bool);
implements!(ExploreArgs: Clone, Debug, Send, Sync);
builds!(FailedSeed: seed: u64, checker: String, at_ms: u64, what: String);
implements!(FailedSeed: Clone, Debug, Display, Eq, PartialEq, Send, Serialize, Sync);
calls!(sim::tools::html: page(&Case, &sim::case::report::Report) -> String);
items!(sim::tools::html: page);
calls!(sim::tools::shrink: smaller(Case, u64, u64, &mut (dyn FnMut(&Case) -> Option<u64>)) -> Case);
items!(sim::tools::shrink: ShrinkArgs smaller);
builds!(ShrinkArgs: file: Option<PathBuf>, seed: Option<u64>, nodes: Option<u64>, virtual_s: u64, lying_disks: bool, parties: bool, out: Option<PathBuf>,
    budget_s: u64, tries: u64);
calls!(ShrinkArgs: case(&ShrinkArgs) -> std::io::Result<Case>, run(&ShrinkArgs) -> std::io::Result<Option<(Case, PathBuf)>>);
implements!(ShrinkArgs: Clone, Debug, Send, Sync);
calls!(sim::tools::text_report: render(&Case, &sim::case::report::Report) -> String);
items!(sim::tools::text_report: render);
awaits!(sim::workload: run(Arc<sim::workload::Options>, SigningKey, Arc<(dyn Network)>, Time, Arc<_>) -> Result<(), String>);
calls!(sim::workload: program(sim::workload::Options, Arc<_>) -> Program);
constants!(sim::workload: AT_REST: &str, IDLE: Duration);
items!(sim::workload: AT_REST IDLE Mix Options admin adversary http parties program roster run);
calls!(Mix: of_seed(u64) -> Mix, is_large(&Mix) -> bool, begins_with_newer_rules(&Mix) -> bool, weights(&Mix) -> _);
implements!(Mix: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(sim::workload::Options: seed: u64, cluster: Digest, nodes: u64, clients: u64, until_ms: u64, mix: Mix, mute: BTreeSet<String>, excused: BTreeSet<u64>,
    distrusted: BTreeSet<u64>, request_ms: u64, seals_after: Option<u64>, unmoved: bool, whole: bool, idle: bool, orders: Option<Vec<(u64, Fault)>>, roster:
    sim::workload::roster::Shared);
implements!(sim::workload::Options: Clone, Debug, Default, Send, Sync);
items!(sim::workload::admin: Admin);
awaits!(Admin: work(&mut Admin) -> (), remove_the_wrong_node(&mut Admin) -> (), expect_guest(&mut Admin) -> (), forget_guest(&mut Admin) -> (), tidy(&mut Admin,
    Vec<u64>) -> Result<(), String>);
builds!(Admin: rng: Rng, http: Http, time: Time, key: SigningKey, cosigner: Option<SigningKey>, orders: Vec<(u64, Fault)>, load: Arc<sim::workload::Options>,
    history: Arc<_>);
implements!(Admin: Send, Sync);
items!(sim::workload::adversary: Adversary);
awaits!(Adversary: work(Adversary, u64) -> ());
builds!(Adversary: rng: Rng, http: Http, time: Time, meter: AssetId, gateway: SigningKey, load: Arc<sim::workload::Options>, history: Arc<_>);
implements!(Adversary: Send, Sync);
constants!(sim::workload::http: API_PORT: u16);
items!(sim::workload::http: API_PORT Http NoResponse Response);
awaits!(Http: call(&mut Http, u64, &str, Option<&str>, &serde_json::Value, Duration) -> Result<Response, NoResponse>, is_ready(&mut Http, u64, Duration) ->
    Result<bool, NoResponse>, metrics(&mut Http, u64, Duration) -> Result<BTreeMap<String, u64>, NoResponse>, stream(&Http, u64, Duration) ->
    Result<StreamClient, NoResponse>);
calls!(Http: new(Arc<(dyn Network)>) -> Http);
implements!(Http: Send, Sync);
reads!(Http: token: Option<String>);
implements!(NoResponse: Clone, Debug, Display, Eq, PartialEq, Send, Sync);
variants!(NoResponse: NotSent {0: String} Deadline {} Broken {0: String});
builds!(Response: status: u16, body: serde_json::Value, bytes: Bytes, now: Option<u64>, lacks: Option<&'static str>);
implements!(Response: Clone, Debug, Display, PartialEq, Send, Sync);
calls!(sim::workload::parties: program(sim::workload::Options, Arc<_>) -> Program);
items!(sim::workload::parties: program);
items!(sim::workload::roster: Roster Shared);
builds!(sim::workload::roster::Roster: members: BTreeSet<u64>, left: BTreeSet<u64>, open: usize, away: Option<u64>, doomed: bool, halted: BTreeSet<u64>);
calls!(sim::workload::roster::Roster: new(u64, usize) -> sim::workload::roster::Shared);
implements!(sim::workload::roster::Roster: Clone, Debug, Default, Send, Sync);
calls!(study: spreadsheet_text(&str) -> String);
constants!(study: BASELINE: &str, EXAMPLE: [(&str, &str); 2]);
items!(study: Account Action Agent Agreement Assessment BASELINE Bills Certification Community CommunityError Comparison Contract Delivery EXAMPLE
    EpochAllocation Error Frame FrameColumn Group Indicators InputsFound Intensity LedgerSetup ManifestEntry Member MemberBill MemberQuantities MeterFiles
    MeterReading MeterTable MeterValues Observation ObservationRanges Operation Outcome PreparedStudy Price PriceRule QuarterHour RandomAgreements Replay
    Results SealFigures Seals Settlement Share Sharing SharingKey SharingPrice Source SteppedMarket Study Supplied Tariff TimeOfUse Traded TradingRound Variant
    WattHours indicators operation spreadsheet_text Books Dealt Files Hours Key Mistake Quantities Quarter Rule Values figures);
builds!(Account: used: i64, made: i64, own_use: i64, bought: i64, sold: i64, from_grid: i64, to_grid: i64, peak: i64, co2: i64, bill: i64, paid: i64, received:
    i64);
implements!(Account: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(study::Account: used made own_use bought sold from_grid to_grid peak co2 bill paid received);
builds!(study::Action: batteries: Vec<i64>, order: i64, price: i64);
implements!(study::Action: Clone, Debug, Default, Send, Sync);
implements!(Agent: Clone, Debug, Send, Sync);
reads!(Agent: name: String, batteries: Vec<(String, i64)>, largest_net: i64);
builds!(study::Agreement: seller: String, buyer: String, price: Price, at_most: Option<WattHours>, delivery: study::Delivery);
implements!(study::Agreement: Clone, Debug, DeserializeOwned, Send, Sync);
literal!(study::Agreement: seller buyer price at_most delivery);
calls!(Assessment: members(&Assessment, usize) -> &[Indicators], total(&Assessment, usize) -> Indicators, tariffs_differ(&Assessment) -> bool,
    warnings(&Assessment) -> Vec<String>, warnings_of(&Assessment, Range<usize>) -> Vec<String>, notes(&Assessment) -> Vec<String>, frames(&Assessment) ->
    Result<Vec<Frame>, study::Error>, member_quarters_rows(&Assessment) -> Option<u64>, member_quarters_frame(&Assessment) -> Result<Option<Frame>,
    study::Error>, write(&Assessment, &Path) -> Result<(), study::Error>);
implements!(Assessment: Send, Sync);
builds!(Bills: members: Vec<MemberBill>, traded: Vec<i64>);
implements!(Bills: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(study::Books: variants contracts co2);
calls!(Certification: new(&'_ Study, Range<u64>) -> Result<Certification, study::Error>, with_rules(&'_ Study, Range<u64>, u32) -> Result<Certification,
    study::Error>, groups(&Certification) -> &[Group<'_>], adapt_to_ages(&mut Certification, usize, &[u64]) -> Result<bool, study::Error>, write(&Certification,
    &Path, &str) -> Result<ManifestEntry, study::Error>);
implements!(Certification: Send, Sync);
calls!(Community: layout_of(&Community, &MeterFiles, &Path) -> Result<Layout, study::Error>, fixed_price(&Community, usize) -> Option<Price>);
fields!(study::Community: name time_zone currency grid_co2 files tariff member ppa random_ppa sharing);
implements!(Community: Clone, Debug, DeserializeOwned, Send, Sync);
reads!(Community: name: String, time_zone: Option<String>, currency: String, grid_co2: Option<Intensity>, files: Vec<MeterFiles>, tariff: Vec<Tariff>, member:
    Vec<study::Member>, ppa: Vec<study::Agreement>, random_ppa: Option<RandomAgreements>, sharing: Option<Sharing>);
implements!(CommunityError: Clone, Debug, Default, Display, Eq, PartialEq, Send, Sync, std::error::Error);
builds!(study::Comparison: count: u64, differences: Vec<String>);
implements!(study::Comparison: Debug, Default, Send, Sync);
builds!(study::Contract: seller: Option<usize>, buyer: usize, delivery: &'static str, energy: i64, share: Option<u32>, priority: usize, price: Option<i64>);
implements!(study::Contract: Clone, Debug, Eq, PartialEq, Send, Serialize, Sync);
literal!(study::Contract: seller buyer delivery energy share priority price);
literal!(study::Dealt: members agreements is_oversold);
implements!(study::Delivery: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Sync);
items!(study::Delivery: Matched AsAvailable Firm);
variants!(study::Delivery: Matched {} AsAvailable {} Firm {} Cfd {});
builds!(EpochAllocation: members: Vec<MemberQuantities>, agreements: Vec<i64>, is_oversold: bool);
implements!(EpochAllocation: Clone, Debug, Default, Eq, PartialEq, Send, Sync);
implements!(study::Error: Debug, Display, From<CommunityError>, Send, Sync, std::error::Error);
items!(study::Error: Community File Rows);
variants!(study::Error: Community {0: CommunityError} File {0: PathBuf, 1: meters::Error} Rows {path: PathBuf, rows: u64, first: Problem} Interrupted {});
literal!(study::Files: path layout);
builds!(Frame: name: String, columns: Vec<(&'static str, FrameColumn)>);
implements!(Frame: Debug, Send, Sync);
implements!(FrameColumn: Debug, Send, Sync);
variants!(FrameColumn: Text {0: Vec<String>, 1: Vec<i64>} Whole {0: Vec<i64>} Real {0: Vec<f64>});
calls!(Group: id(&Group) -> &str, assets(&Group) -> Vec<serde_json::Value>, agreements(&Group) -> Vec<serde_json::Value>, shared_contracts(&Group) ->
    Vec<serde_json::Value>, firm_deliveries(&Group, u64) -> Vec<serde_json::Value>, totals(&Group, u64) -> Vec<serde_json::Value>, sealed_assets(&Group) ->
    Vec<String>, compare(&Group, u64, &Seals) -> study::Comparison);
implements!(Group: Send, Sync);
literal!(study::Hours: from until buy sell grid grid_community);
calls!(Indicators: self_sufficiency(&Indicators) -> Option<f64>, self_consumption(&Indicators) -> Option<f64>);
implements!(Indicators: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
reads!(Indicators: covered: i64, supplied: i64, saving: i64, saving_by_trading: i64, unserved: i64, curtailed: i64);
builds!(InputsFound: compared: usize, listed: usize);
implements!(InputsFound: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
builds!(Intensity: 0: i64);
implements!(Intensity: Clone, Copy, Debug, Default, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
items!(study::Key: Fixed Dynamic);
builds!(LedgerSetup: variants: Vec<usize>, contracts: Vec<study::Contract>, co2: i64);
implements!(LedgerSetup: Clone, Debug, Send, Sync);
calls!(ManifestEntry: digest(&ManifestEntry) -> String, seal(&ManifestEntry) -> (String, u64), bookings(&ManifestEntry) -> [serde_json::Value; 2],
    finish(ManifestEntry) -> Result<(), study::Error>);
implements!(ManifestEntry: Send, Sync);
builds!(study::Member: name: String, meters: Vec<String>, tariff: Option<String>);
implements!(study::Member: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
literal!(study::Member: name meters tariff);
builds!(MemberBill: bought: i64, sold: i64, from_grid: i64, to_grid: i64, amount: i64);
implements!(MemberBill: Clone, Copy, Debug, Default, DeserializeOwned, Eq, PartialEq, Send, Serialize, Sync);
builds!(MemberQuantities: drawn: i64, drawn_co2: i64, fed_in: i64, shared: i64, co2: i64);
implements!(MemberQuantities: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(MeterFiles: path: PathBuf, layout: Options);
implements!(MeterFiles: Clone, Debug, DeserializeOwned, Send, Sync);
builds!(MeterReading: table: MeterTable, notes: Vec<String>, missing: Vec<String>);
implements!(MeterReading: Debug, Default, Send, Sync);
builds!(MeterTable: ids: Vec<String>, meter: Vec<i64>, epoch: Vec<i64>, used: Vec<i64>, made: Vec<i64>);
calls!(MeterTable: read(&[PathBuf], &str, Option<&str>) -> Result<MeterReading, study::Error>, read_with_warnings(&[PathBuf], &str, Option<&str>) ->
    Result<(MeterReading, Vec<String>), study::Error>);
implements!(MeterTable: Clone, Debug, Default, Send, Sync);
calls!(MeterValues: new(u64, Vec<Vec<(u32, u32)>>) -> MeterValues, read(&Community, &Path) -> Result<MeterValues, study::Error>, read_series(&mut MeterValues,
    &Community, &Path) -> Result<(), study::Error>, warnings(&MeterValues) -> Vec<String>, epochs(&MeterValues) -> Range<u64>);
implements!(MeterValues: Clone, Debug, Default, Send, Sync);
reads!(MeterValues: first: u64, end: u64, notes: Vec<String>, missing: Vec<String>);
builds!(Observation: quarter_of_day: usize, weekday: i8, used: i64, made: i64, buy: i64, sell: i64, auction_volume: i64, auction_price: Option<f64>, batteries:
    Vec<(i64, bool)>);
implements!(Observation: Clone, Debug, Send, Sync);
implements!(ObservationRanges: Clone, Debug, Send, Sync);
reads!(ObservationRanges: used: i64, made: i64, prices: (i64, i64), auction_volume: i64, capacities: Vec<i64>, agreements: [i64; 2]);
calls!(Operation: series(&Operation) -> Result<SeriesSet, study::Error>, meter_files(&Operation) -> Result<Vec<(PathBuf, Layout)>, study::Error>,
    meter_files_by_entry(&Operation) -> Result<Vec<Vec<(PathBuf, Layout)>>, study::Error>, layout_for(&Operation, &Path) -> Result<Layout, study::Error>,
    read(&Path, Option<&str>) -> Result<Operation, study::Error>, of(&study::Source, Option<&str>) -> Result<Operation, study::Error>, error(&Operation, &str,
    String) -> study::Error, names_as_ids(&Operation, Option<&billing::Terms>) -> Vec<&str>, dropped_default_meters(&Operation, Option<&billing::Terms>) ->
    Vec<&str>);
implements!(Operation: Clone, Debug, Send, Sync);
reads!(Operation: id: String, name: String, time_zone: String, variant: Option<String>, terms: billing::Terms, members: Vec<study::operation::Party>, issuer:
    study::operation::Party, payment: Option<String>, warnings: Vec<String>);
builds!(study::Outcome: accounts: Vec<Account>, quarters: Vec<QuarterHour>, agreements: Vec<Traded>);
implements!(study::Outcome: Clone, Debug, Default, Send, Sync);
literal!(study::Outcome: accounts quarters agreements);
calls!(PreparedStudy: variants(&PreparedStudy) -> &[Variant], run(PreparedStudy, fn(usize, usize) -> Result<(), study::Error>) -> Result<Study, study::Error>);
implements!(PreparedStudy: Send, Sync);
builds!(Price: 0: i64);
implements!(Price: Clone, Copy, Debug, Default, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
calls!(study::PriceRule: name(study::PriceRule) -> &'static str, named(&str) -> Option<study::PriceRule>);
constants!(study::PriceRule: ALL: [study::PriceRule; 3]);
implements!(study::PriceRule: Clone, Copy, Debug, Eq, PartialEq, Send, Sync);
variants!(study::PriceRule: MidMarket {} SupplyDemand {} BillSharing {} BillSharingPeriod {} Marginal {});
literal!(study::Quantities: drawn drawn_co2 fed_in shared co2);
literal!(study::Quarter: used made traded from_grid to_grid);
builds!(QuarterHour: used: i64, made: i64, traded: i64, from_grid: i64, to_grid: i64);
implements!(QuarterHour: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
builds!(RandomAgreements: count: usize, price: Price, price_to: Option<Price>, at_most: Option<WattHours>, seed: u64);
implements!(RandomAgreements: Clone, Debug, DeserializeOwned, Send, Sync);
literal!(study::RandomAgreements: count price price_to at_most seed);
calls!(study::Replay: member_asset(&study::Replay, usize) -> String, orders(&study::Replay, u64, usize) -> Vec<serde_json::Value>,
    fills_in_study(&study::Replay, u64) -> Result<Vec<(i64, i64)>, String>, market_terms(&study::Replay) -> Result<serde_json::Value, String>, new(Arc<Study>,
    usize, Range<u64>) -> Result<study::Replay, study::Error>, with_cluster_market(Arc<Study>, usize, Range<u64>) -> Result<study::Replay, study::Error>,
    epochs(&study::Replay) -> Range<u64>, community(&study::Replay) -> &Community, has_auction(&study::Replay) -> bool, has_fixed_trades(&study::Replay) ->
    bool, assets(&study::Replay) -> &[serde_json::Value], contracts(&study::Replay) -> &[serde_json::Value], sealed_assets(&study::Replay) -> Vec<String>,
    has_order(&study::Replay, u64, usize) -> bool, exclude_bidders(&mut study::Replay, u64, &[usize]) -> (), totals(&study::Replay, u64) ->
    (Vec<Vec<serde_json::Value>>, Vec<serde_json::Value>), metered(&study::Replay, u64, usize) -> i64, firm_deliveries(&study::Replay, u64) ->
    Vec<serde_json::Value>, compare(&study::Replay, u64, &Seals) -> study::Comparison, agreements(&study::Replay) -> Vec<(usize, usize)>,
    deliveries(&study::Replay, u64, &Seals) -> Result<Vec<i64>, String>, bills_in_study(&study::Replay) -> &Bills, bills(&study::Replay, &[Seals]) ->
    Result<Bills, String>, bills_with_market(&study::Replay, &[Seals], &[Vec<(i64, i64)>]) -> Result<Bills, String>);
implements!(study::Replay: Clone, Send, Sync);
calls!(Results: open(&Path) -> Result<Results, String>, digest(&Results) -> &str, cluster(&Results) -> Option<&str>, period(&Results) -> Option<(&str, bool)>,
    has_meter_files(&Results) -> bool, check_files(&Results) -> Result<usize, String>, check_entry(&Results, &BTreeMap<u64, Seals>) -> Result<(), String>,
    check_seals(&Results, &BTreeMap<u64, Seals>) -> Result<usize, String>, check_inputs(&Results, Option<&Path>) -> Result<InputsFound, String>);
implements!(Results: Send, Sync);
items!(study::Rule: MidMarket SupplyDemand BillSharing);
methods!(study::Rule: ALL name named);
builds!(SealFigures: net: i64, co2: i64, standing: i64, contracts: BTreeMap<String, i64>);
implements!(SealFigures: Clone, Debug, Default, DeserializeOwned, Send, Serialize, Sync);
builds!(study::Settlement: account: Account, batteries: Vec<i64>);
implements!(study::Settlement: Clone, Debug, Send, Sync);
builds!(Share: 0: u32);
implements!(Share: Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
builds!(Sharing: key: SharingKey, price: SharingPrice, shares: BTreeMap<String, Share>, first: Vec<Vec<String>>);
implements!(Sharing: Clone, Debug, DeserializeOwned, Send, Sync);
literal!(study::Sharing: key price shares first);
implements!(SharingKey: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
variants!(SharingKey: Fixed {} Dynamic {});
implements!(SharingPrice: Clone, Copy, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
items!(study::SharingPrice: Agreed Rule);
variants!(SharingPrice: Agreed {0: Price} Rule {0: study::PriceRule});
builds!(study::Source: text: String, file: PathBuf, folder: PathBuf, meters: Option<MeterTable>);
calls!(study::Source: read(&Path) -> Result<study::Source, study::Error>, run(&study::Source, fn(usize, usize) -> Result<(), study::Error>) -> Result<Study,
    study::Error>, prepare(&study::Source, &Supplied) -> Result<PreparedStudy, study::Error>, open_market(&study::Source, Option<&[String]>) ->
    Result<SteppedMarket, study::Error>, open_market_with(&study::Source, &Supplied, Option<&[String]>) -> Result<SteppedMarket, study::Error>);
implements!(study::Source: Clone, Debug, Default, Send, Sync);
calls!(SteppedMarket: observation_ranges(&SteppedMarket) -> Vec<ObservationRanges>, save(&SteppedMarket, &Path) -> Result<(), study::Error>,
    community(&SteppedMarket) -> &Community, values(&SteppedMarket) -> &MeterValues, agents(&SteppedMarket) -> &[Agent], auction_prices(&SteppedMarket) ->
    Option<(i64, i64)>, reset(&mut SteppedMarket) -> (), reset_to(&mut SteppedMarket, Range<u64>) -> Result<(), study::Error>, preview_agreements(&mut
    SteppedMarket) -> Vec<[i64; 2]>, is_finished(&SteppedMarket) -> bool, bills(&SteppedMarket) -> &[i64], observe(&SteppedMarket) -> Vec<Observation>,
    step(&mut SteppedMarket, &[study::Action]) -> Result<Vec<study::Settlement>, study::Error>);
implements!(SteppedMarket: Send, Sync);
builds!(Study: variants: Vec<(Variant, study::Outcome)>, values: MeterValues);
calls!(Study: assess(&Study) -> Result<Assessment<'_>, study::Error>, days(&Study, _, i32) -> Result<Range<u64>, CommunityError>, busiest_day(&Study, usize) ->
    _, minute_of_day(&Study, u64) -> u64, moment(&Study, u64) -> String, ledger_setups(&Study) -> Vec<LedgerSetup>, allocations(&Study, &LedgerSetup,
    Range<u64>, &[u64]) -> Result<Vec<EpochAllocation>, study::Error>, run(&Path) -> Result<Study, study::Error>, run_with_progress(&Path, fn(usize, usize) ->
    ()) -> Result<Study, study::Error>, compare(&str, fn(&Community) -> Result<MeterValues, study::Error>) -> Result<Study, study::Error>, savings(&Study,
    &study::Outcome) -> Vec<i64>, write(&Study, &Path) -> Result<(), study::Error>);
implements!(Study: Send, Sync);
literal!(study::Study: variants values);
methods!(study::Study: books busiest_day days dealt moment run savings write);
implements!(Supplied: Clone, Debug, Default, Send, Sync);
reads!(Supplied: files: BTreeSet<PathBuf>, mechanisms: Vec<String>, strict: bool, no_guess: bool);
builds!(Tariff: name: String, buy: Price, sell: Price, grid: Price, grid_community: Option<Price>, at: Vec<TimeOfUse>);
implements!(Tariff: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
literal!(study::Tariff: name buy sell grid grid_community at);
builds!(TimeOfUse: from: String, until: String, buy: Option<Price>, sell: Option<Price>, grid: Option<Price>, grid_community: Option<Price>);
implements!(TimeOfUse: Clone, Debug, DeserializeOwned, Eq, PartialEq, Send, Sync);
builds!(Traded: energy: i64, value: i64);
implements!(Traded: Clone, Copy, Debug, Default, Eq, PartialEq, Send, Sync);
literal!(study::Traded: energy value);
calls!(TradingRound: describe(&TradingRound) -> String, trade(&mut TradingRound, &str, &str, f64, f64, Option<f64>) -> Result<(), String>);
implements!(TradingRound: Send, Sync);
reads!(TradingRound: mechanism: &'_ str, variant: &'_ str, epoch: u64, positions: Vec<i64>, prices: Vec<[i64; 3]>, vat: Vec<i64>);
fields!(study::Values: first end notes missing);
methods!(study::Values: epochs new read);
builds!(Variant: name: String, community: Community);
calls!(Variant: sweep_values(&Variant) -> (&str, &[(String, String)]));
implements!(Variant: Clone, Debug, Send, Sync);
literal!(study::Variant: name community);
builds!(WattHours: 0: i64);
implements!(WattHours: Clone, Copy, Debug, DeserializeOwned, Eq, Ord, PartialEq, PartialOrd, Send, Sync);
items!(study::figures: gini jain self_consumption self_sufficiency sum);
calls!(study::indicators: self_sufficiency(&Account) -> Option<f64>, self_consumption(&Account) -> Option<f64>, gini(&[i64]) -> Option<f64>, jain(&[i64]) ->
    Option<f64>, sum(Vec<&'_ Account>) -> Account);
items!(study::indicators: gini jain self_consumption self_sufficiency sum);
items!(study::operation: Operation Party);
implements!(study::operation::Party: Clone, Debug, Send, Sync);
reads!(study::operation::Party: name: String, address: Option<String>, iban: Option<String>, tax_id: Option<String>, vat_note: Option<String>);
implementable! { impl<T> checkers::subject::Subject for Own<T> where Self: Sized {
    fn new() -> Self { any() }
    fn restore(_: &[u8]) -> Result<Self, String> { any() }
    fn apply_blank(self: &mut Self, _: u64) -> () { any() }
    fn apply_membership(self: &mut Self, _: u64, _: &[BTreeSet<u64>]) -> () { any() }
    fn apply(self: &mut Self, _: u64, _: &[u8]) -> checkers::subject::Applied { any() }
    fn state(self: &Self) -> checkers::oracle::digest::Hash { any() }
    fn snapshot(self: &Self) -> Vec<u8> { any() }
    fn remembers_like(self: &Self, _: &Self, _: &Key, _: &checkers::oracle::entry::Nonce) -> Result<(), String> { any() }
    fn difference(self: &Self, _: &Self) -> Option<String> { any() }
    fn verify(_: &serde_json::Value, _: &[(u64, Key)]) -> Result<checkers::oracle::digest::Hash, String> { any() }
} }
implementable! { impl<T> DiskView for Own<T> where Self:  {
    fn list(self: &Self, _: &str) -> Vec<String> { any() }
    fn read(self: &Self, _: &str, _: u64, _: usize) -> Vec<u8> { any() }
} }
implementable! { impl<T> Backend for Own<T> where Self: Send + Sync + 'static {
    fn submit(self: &Self, _: Action, _: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>> { any() }
    fn submit_envelope(self: &Self, _: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> { any() }
    fn barrier(self: &Self) -> BoxFuture<'_, Result<(), RequestError>> { any() }
    fn ledger(self: &Self) -> &Arc<RwLock<Ledger>> { any() }
    fn readable(self: &Self, _: Epoch) -> BoxFuture<'_, Result<(), RequestError>> { any() }
    fn archive(self: &Self) -> ArchiveStatus { any() }
    fn status(self: &Self) -> NodeStatus { any() }
    fn signed(self: &Self, _: u64) -> BoxFuture<'_, bool> { any() }
    fn has_signed(self: &Self, _: u64) -> bool { any() }
    fn obey(self: &Self, _: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>> { any() }
    fn node_key(self: &Self) -> PublicKey { any() }
    fn sign(self: &Self, _: &[u8]) -> Signature { any() }
    fn nonce(self: &Self) -> Nonce { any() }
} }
implementable! { impl<T> Clock for Own<T> where Self: Send + Sync + 'static {
    fn now(self: &Self) -> Timestamp { any() }
} }
implementable! { impl<T> Entropy for Own<T> where Self: Send + Sync + 'static {
    fn fill(self: &Self, _: &mut [u8]) -> () { any() }
} }
implementable! { impl<T> Canonical for Own<T> where Self: Sized {
    fn encode(self: &Self, _: &mut Encoder) -> () { any() }
    fn decode(_: &mut Decoder<'_>) -> Result<Self, DecodeError> { any() }
} }
implementable! { impl<T> Partners for Own<T> where Self:  {
    fn booked(self: &mut Self, _: &Statement) -> () { any() }
    fn view(self: &mut Self, _: &ledger::model::contract::Contract) -> PartnerView { any() }
} }
implementable! { impl<T> Disk for Own<T> where Self: Send + Sync + 'static {
    fn lock(self: &Self) -> BoxFuture<'_, std::io::Result<DiskLock>> { any() }
    fn open<'a>(self: &'a Self, _: &'a str, _: bool) -> BoxFuture<'a, std::io::Result<Arc<(dyn DiskFile)>>> { any() }
    fn create_dir<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<()>> { any() }
    fn list<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<Vec<String>>> { any() }
    fn rename<'a>(self: &'a Self, _: &'a str, _: &'a str) -> BoxFuture<'a, std::io::Result<()>> { any() }
    fn remove<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<()>> { any() }
    fn sync_dir<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<()>> { any() }
} }
implementable! { impl<T> DiskFile for Own<T> where Self: Send + Sync + 'static {
    fn size(self: &Self) -> BoxFuture<'_, std::io::Result<u64>> { any() }
    fn read_at(self: &Self, _: u64, _: usize) -> BoxFuture<'_, std::io::Result<Bytes>> { any() }
    fn write_at(self: &Self, _: u64, _: Bytes) -> BoxFuture<'_, std::io::Result<()>> { any() }
    fn sync(self: &Self) -> BoxFuture<'_, std::io::Result<()>> { any() }
    fn allocate(self: &Self, _: u64) -> BoxFuture<'_, std::io::Result<()>> { any() }
    fn truncate(self: &Self, _: u64) -> BoxFuture<'_, std::io::Result<()>> { any() }
} }
implementable! { impl<T> Listener for Own<T> where Self: Send + 'static {
    fn accept(self: &mut Self) -> BoxFuture<'_, std::io::Result<(BoxStream, String)>> { any() }
    fn local_addr(self: &Self) -> String { any() }
} }
implementable! { impl<T> Network for Own<T> where Self: Send + Sync + 'static {
    fn dial<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<BoxStream>> { any() }
    fn listen<'a>(self: &'a Self, _: &'a str) -> BoxFuture<'a, std::io::Result<Box<(dyn Listener)>>> { any() }
} }
implementable! { impl<T> Service for Own<T> where Self: Send + Sync + 'static {
    fn serve(self: &Self, _: u64, _: Bytes) -> BoxFuture<'_, Bytes> { any() }
} }
implementable! { impl<T> SnapshotVerifier for Own<T> where Self: Send + Sync + 'static {
    fn verify<'a>(self: &'a Self, _: &'a Offer<'a>) -> BoxFuture<'a, Result<(), raft::VerifyError>> { any() }
    fn refused(self: &Self, _: u64, _: &str) -> () { any() }
} }
implementable! { impl<T> StateMachine for Own<T> where Self: Send + 'static {
    fn apply(self: &mut Self, _: Vec<Committed>) -> () { any() }
    fn snapshot(self: &mut Self) -> Capture { any() }
    fn restore(self: &mut Self, _: Bytes, _: u64) -> Result<(), RestoreError> { any() }
} }
