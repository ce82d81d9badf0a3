//! Turns the parsed input of each write into its ledger action. A node's handlers and a signing client call
//! the same functions.

pub mod access;
#[cfg(test)]
mod access_tests;
pub mod asset;
pub mod audit;
pub mod cluster;
pub mod community;
pub mod contract;
pub mod market;
pub mod meritorder;
pub mod metering;
pub mod seal;
pub mod settle;

use ledger::Action;

use crate::input::{Input, InputError};
use crate::request;
use crate::spec::Call as _;
use settle::{ADD, SET};

/// Turns a write's input into its action.
pub type ToAction = fn(&Input) -> Result<Action, InputError>;

/// The conversion for the write of this name, if it is exactly one action that the request alone determines.
pub(crate) fn find(name: &str) -> Option<ToAction> {
    Some(match name {
        request::access::Grant::NAME => access::grant,
        request::access::ReplaceKey::NAME => access::replace_key,
        request::access::Revoke::NAME => access::revoke,
        request::access::SetAdmins::NAME => access::set_admins,
        request::access::SetLimits::NAME => access::set_limits,
        request::access::SetSealPolicy::NAME => access::set_policy,
        request::access::Withdraw::NAME => access::withdraw,
        request::asset::Upsert::NAME => asset::upsert,
        request::asset::UpsertMany::NAME => asset::upsert_many,
        request::audit::Approve::NAME => audit::approve,
        request::audit::SetRule::NAME => |input| audit::rule(input, None),
        request::balancing::AddRoster::NAME => settle::roster,
        request::balancing::AddSettlement::NAME => |input| settle::single(input, ADD),
        request::balancing::AddSettlements::NAME => |input| settle::batch(input, ADD),
        request::balancing::Correct::NAME => seal::correct,
        request::balancing::Seal::NAME => seal::seal,
        request::balancing::SealEpoch::NAME => seal::whole_epoch,
        request::balancing::SetSettlement::NAME => |input| settle::single(input, SET),
        request::balancing::SetSettlements::NAME => |input| settle::batch(input, SET),
        request::cluster::AdoptRules::NAME => cluster::adopt_rules,
        request::community::Record::NAME => community::record,
        request::contract::Activate::NAME => contract::activate,
        request::contract::Add::NAME => |input| contract::add(input, &|| input.nonce.unwrap_or_default()),
        request::contract::AddMany::NAME => {
            |input| contract::add_many(input, &|| input.nonce.unwrap_or_default())
        }
        request::contract::Cancel::NAME => contract::cancel,
        request::contract::Confirm::NAME => contract::confirm,
        request::contract::Propose::NAME => {
            |input| contract::propose(input, &|| input.nonce.unwrap_or_default())
        }
        request::contract::Replace::NAME => contract::replace,
        request::contract::Suspend::NAME => contract::suspend,
        request::market::Admit::NAME => market::admit,
        request::market::Close::NAME => market::close,
        request::market::Open::NAME => market::open,
        request::market::SetOrders::NAME => market::one_list,
        request::market::SetOrdersMany::NAME => market::many_lists,
        request::market::Suspend::NAME => market::suspend,
        request::meritorder::Set::NAME => meritorder::set,
        request::metering::Exchange::NAME => metering::exchange,
        request::metering::SetDirection::NAME => metering::set_direction,
        request::metering::UpdateReading::NAME => metering::reading,
        _ => return None,
    })
}
