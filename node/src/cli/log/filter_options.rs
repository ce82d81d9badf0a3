//! The options of `gridseal log` that select actions.

use std::str::FromStr;

use clap::Args;
use history::filter::Filter;
use ledger::{AssetId, ContractId};
use protocol::input::ids::normalized;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct FilterOptions {
    /// Only actions that name this asset or one of its PPAs, book to it, or seal it.
    #[arg(long, value_name = "ASSET", value_parser = id::<AssetId>)]
    asset: Option<AssetId>,
    /// Only actions that name a version of this PPA, or change what it has delivered.
    #[arg(long, value_name = "ID", value_parser = id::<ContractId>)]
    ppa: Option<ContractId>,
    /// Also show clock ticks, the nodes' signatures, checkpoints, and requests to seal that made no seal.
    #[arg(long, conflicts_with_all = ["asset", "ppa"])]
    pub(in crate::cli) all: bool,
}

fn id<T: FromStr>(text: &str) -> Result<T, T::Err> {
    normalized(text).as_deref().unwrap_or(text).parse()
}

impl FilterOptions {
    pub(super) fn get(&self) -> Filter {
        Filter {
            asset: self.asset.clone(),
            ppa: self.ppa.clone(),
            all: self.all,
        }
    }
}
