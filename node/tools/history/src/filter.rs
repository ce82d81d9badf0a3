//! Selects the actions that name an asset or a PPA, or that affect it.

use ledger::market::Cleared;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::Terms;
use ledger::{Action, AssetId, ContractId, Epoch, Ledger};

use crate::effects::Effects;

/// Which actions are shown.
pub struct Filter {
    /// Only those that concern this asset.
    pub asset: Option<AssetId>,
    /// Only those that concern this PPA.
    pub ppa: Option<ContractId>,
    /// Whether routine entries, such as clock ticks, are shown too.
    pub all: bool,
}

impl Filter {
    pub(crate) fn is_empty(&self) -> bool {
        self.asset.is_none() && self.ppa.is_none()
    }

    pub(crate) fn matches(&self, effects: &Effects<'_>) -> bool {
        self.asset
            .as_ref()
            .is_none_or(|asset| concerns_asset(effects, asset))
            && self.ppa.as_ref().is_none_or(|ppa| concerns_ppa(effects, ppa))
    }

    pub(crate) fn matches_clearing(&self, cleared: &Cleared) -> bool {
        let takes_part = |asset: &AssetId| {
            cleared.clearing.market == *asset
                || cleared
                    .positions
                    .iter()
                    .any(|position| position.fill.asset == *asset)
        };
        self.ppa.is_none() && self.asset.as_ref().is_none_or(takes_part)
    }
}

fn concerns_ppa(effects: &Effects<'_>, wanted: &ContractId) -> bool {
    let ppa = effects.ledger.ppa(wanted);
    let is_version = |id: &ContractId| {
        id == wanted || ppa.is_some_and(|ppa| ppa.versions().any(|version| version.id == *id))
    };
    if contracts(effects.action).into_iter().any(is_version) {
        return true;
    }

    let mut served = effects
        .seals()
        .into_iter()
        .flat_map(|sealed| &sealed.seal.contracts);
    served.any(|served| served.energy.get() != 0 && is_version(&served.contract))
}

fn concerns_asset(effects: &Effects<'_>, asset: &AssetId) -> bool {
    let Effects { action, ledger, .. } = effects;
    let mut named = contracts(action).into_iter().filter_map(|id| ledger.contract(id));
    if names_asset(action, ledger, asset) || named.any(|contract| is_side(&contract.terms, asset)) {
        return true;
    }
    if let Some(held) = effects.held()
        && held.iter().any(|held| held.asset == *asset)
    {
        return true;
    }

    let seals = effects.seals();
    seals.iter().any(|sealed| sealed.seal.asset == *asset)
        || seals
            .iter()
            .flat_map(|sealed| sealed.statements())
            .any(|statement| statement.touches(asset))
}

fn is_side(terms: &Terms, asset: &AssetId) -> bool {
    terms.asset == *asset || terms.partner == *asset
}

fn contracts(action: &Action) -> Vec<&ContractId> {
    match action {
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => vec![&terms.id],
        Action::AddContracts { contracts } => contracts.iter().map(|new| &new.terms.id).collect(),
        Action::ChangeContract { contract, .. }
        | Action::ChangeContractFrom { contract, .. }
        | Action::ConfirmContract { contract, .. } => vec![contract],
        Action::ReplaceContract { replacement } => vec![&replacement.contract, &replacement.new_id],
        Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
            contracts.iter().collect()
        }
        _ => Vec::new(),
    }
}

fn names_asset(action: &Action, ledger: &Ledger, wanted: &AssetId) -> bool {
    let links = |rule: &Option<Rule>| {
        rule.iter()
            .flat_map(|rule| [&rule.from, &rule.to])
            .flatten()
            .any(|upstream| upstream == wanted)
    };
    // A meter's value is booked to its upstream too.
    let is_group = !ledger.list_downstream(wanted).is_empty();
    let books = |meter: &AssetId, epoch: Epoch| {
        meter == wanted || (is_group && ledger.upstreams_in(meter, epoch).contains(wanted))
    };

    match action {
        Action::UpsertAsset { asset, rule, .. } | Action::UpsertAssetFrom { asset, rule, .. } => {
            asset == wanted || links(rule)
        }
        Action::UpsertAssets { assets } => assets
            .iter()
            .any(|item| item.asset == *wanted || links(&item.rule)),
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => is_side(terms, wanted),
        Action::AddContracts { contracts } => contracts.iter().any(|new| is_side(&new.terms, wanted)),
        Action::Settle { settlements: totals }
        | Action::SetTotals { totals }
        | Action::SetMarkedTotals { totals, .. } => {
            totals.iter().any(|value| books(&value.meter, value.epoch))
        }
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let roster = ledger.roster(&batch.roster);
            let mut meters = batch
                .rows
                .iter()
                .filter_map(|row| roster?.get(row.place as usize));
            meters.any(|meter| books(meter, batch.epoch))
        }
        Action::UpdateReading { meter, time, .. } => {
            let epoch = time.unwrap_or(ledger.now()).get() / ledger.epoch_ms().unwrap_or(1);
            books(meter, Epoch::new(epoch).unwrap_or_default())
        }
        Action::AddRoster { meters } => meters.contains(wanted),
        Action::AllowValues { allowances } => allowances.iter().any(|allowance| allowance.meter == *wanted),
        Action::SealEpoch { under, .. } => under.as_ref() == Some(wanted),
        Action::Grant { grant } | Action::Revoke { grant } => grant.scope.contains(wanted),
        Action::AdmitMembers { market, assets } | Action::SuspendMembers { market, assets } => {
            market == wanted || assets.contains(wanted)
        }
        Action::SetOrders { lists } => lists
            .iter()
            .any(|list| list.asset == *wanted || list.market == *wanted),
        Action::SetMeritOrder { asset, .. }
        | Action::SetMeritOrderFrom { asset, .. }
        | Action::Seal { asset, .. }
        | Action::Correct { asset, .. }
        | Action::SetAuditRule { asset, .. }
        | Action::Approve { asset, .. }
        | Action::Record { asset, .. }
        | Action::SetMeterDirection { meter: asset, .. }
        | Action::ExchangeMeter { meter: asset, .. }
        | Action::OpenMarket { market: asset, .. }
        | Action::CloseMarket { market: asset } => asset == wanted,
        Action::SealEpochs { .. }
        | Action::ChangeContract { .. }
        | Action::ChangeContractFrom { .. }
        | Action::ConfirmContract { .. }
        | Action::ReplaceContract { .. }
        | Action::RegisterNode { .. }
        | Action::PromoteNode { .. }
        | Action::RevokeNode { .. }
        | Action::KnowRules { .. }
        | Action::AdoptRules { .. }
        | Action::SetAdmins { .. }
        | Action::ReplaceKey { .. }
        | Action::SetSealPolicy { .. }
        | Action::SetLimits { .. }
        | Action::Endorse { .. }
        | Action::Withdraw { .. }
        | Action::Cosign { .. } => false,
    }
}
