//! Actions in plain words, for those who are asked to sign them.

use std::fmt::Display;

use formatting::{abridged_list, short_decimal};
use ledger::crypto::jws::base64url;
use ledger::model::allowance::Allowance;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Delivery, Direction, LAST_PRIORITY, POOL_PRIORITY, Terms};
use ledger::model::record::Record;
use ledger::{Action, AssetId, Epoch, PublicKey, ROOT, RosterBatch, Settlement};

use crate::base::id_text::quoted_id;

/// The maximum number of list items that a summary names.
const NAMED: usize = 8;

/// One sentence that says what an action does. Of long lists it names only the first items; [`details`] has
/// them all.
#[must_use]
pub fn summary(action: &Action) -> String {
    let sentence = match action {
        Action::UpsertAsset {
            asset,
            kind,
            rule,
            metadata,
        } => upsert(asset, kind.as_deref(), rule.as_ref(), metadata.len()),
        Action::UpsertAssetFrom {
            asset,
            kind,
            rule,
            metadata,
            valid_from,
        } => {
            let change = upsert(asset, kind.as_deref(), rule.as_ref(), metadata.len());
            format!("{change}, from epoch {valid_from} on")
        }
        Action::UpsertAssets { assets } => {
            format!(
                "Create or update the assets {}",
                quoted(assets.iter().map(|item| &item.asset))
            )
        }
        Action::AddContract {
            terms,
            status,
            priority,
        } => format!(
            "Add the contract {} as {status}, with priority {priority}: {}",
            quoted_id(&terms.id),
            terms_in_words(terms),
            priority = rank(*priority)
        ),
        Action::AddContracts { contracts } => {
            format!(
                "Add the contracts {}",
                quoted(contracts.iter().map(|item| &item.terms.id))
            )
        }
        Action::ProposeContract {
            terms,
            priority,
            notice,
        } => format!(
            "Propose the contract {}, with priority {priority} and a notice of {notice} epochs: {}",
            quoted_id(&terms.id),
            terms_in_words(terms),
            priority = rank(*priority)
        ),
        Action::ConfirmContract { contract, terms } => {
            format!(
                "Confirm the contract {contract} with the terms {terms}",
                contract = quoted_id(contract)
            )
        }
        Action::ReplaceContract { replacement } => replacement_in_words(replacement),
        Action::ChangeContract { contract, change } => {
            format!("{change} the contract {contract}", contract = quoted_id(contract))
        }
        Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        } => {
            format!(
                "{change} the contract {contract} from epoch {valid_from} on",
                contract = quoted_id(contract)
            )
        }
        Action::SetMeritOrder { asset, contracts } => {
            format!(
                "Serve the contracts of {asset} in the order {}",
                quoted(contracts.iter()),
                asset = quoted_id(asset)
            )
        }
        Action::SetMeritOrderFrom {
            asset,
            contracts,
            valid_from,
        } => format!(
            "Serve the contracts of {asset} in the order {}, from epoch {valid_from} on",
            quoted(contracts.iter()),
            asset = quoted_id(asset)
        ),
        Action::Settle { settlements } => format!("Book {}", values(settlements)),
        Action::SetTotals { totals } => format!("Replace what is booked with {}", values(totals)),
        Action::SetMarkedTotals { totals, .. } => {
            format!(
                "Replace what is booked with {}, in place of register readings",
                values(totals)
            )
        }
        Action::SettleRoster { batch } => format!("Book {}", packed(batch)),
        Action::SetRosterTotals { batch } => format!("Replace what is booked with {}", packed(batch)),
        Action::AddRoster { meters } => format!("Register a roster of the meters {}", quoted(meters.iter())),
        Action::UpdateReading {
            meter, time, reading, ..
        } => {
            let time = time.and_then(|time| jiff::Timestamp::from_millisecond(time.get().cast_signed()).ok());
            let when = time.map_or_else(|| "now".to_owned(), |time| format!("at {time}"));
            format!(
                "Record that the register of {meter} shows {reading} Wh {when}, and book the consumption since its last reading",
                meter = quoted_id(meter)
            )
        }
        Action::Seal { asset, epoch } => format!("Seal epoch {epoch} of {asset}", asset = quoted_id(asset)),
        Action::Correct { asset, epoch } => format!(
            "Correct the seal of {asset} in epoch {epoch}",
            asset = quoted_id(asset)
        ),
        Action::SealEpoch { epoch, under: None } => format!("Seal all that is open in epoch {epoch}"),
        Action::SealEpochs { range } => {
            format!(
                "Seal all that is open from epoch {} to epoch {}",
                range.first, range.last
            )
        }
        Action::SealEpoch {
            epoch,
            under: Some(asset),
        } => {
            format!(
                "Seal epoch {epoch} of {asset} and of everything downstream of it",
                asset = quoted_id(asset)
            )
        }
        Action::SetAuditRule {
            asset, approvals: 0, ..
        } => format!(
            "Let {asset} be sealed without approvals",
            asset = quoted_id(asset)
        ),
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => format!(
            "Require for each seal of {asset} the approval of {approvals} of the auditors {}",
            abridged_list(auditors.iter().map(key), NAMED),
            asset = quoted_id(asset)
        ),
        Action::Approve { asset, epoch } => format!(
            "Approve the next seal of {asset} in epoch {epoch}",
            asset = quoted_id(asset)
        ),
        Action::RegisterNode { node, key: new, peer } => {
            let at = peer.as_ref().map(|peer| format!(" at {peer:?}"));
            format!(
                "Register node {node} with the key {}{}",
                key(new),
                at.unwrap_or_default()
            )
        }
        Action::PromoteNode { node } => format!("Give node {node} a vote"),
        Action::RevokeNode { node } => format!("Remove node {node} and revoke its key for good"),
        Action::KnowRules { node, rules } => format!("Announce that node {node} supports rules {rules}"),
        Action::AdoptRules { rules } => format!("Switch the cluster to rules {rules} for good"),
        Action::Grant { grant } => {
            format!(
                "Grant the role {} on {} to the key {}",
                quoted_id(grant.role),
                quoted_id(&grant.scope),
                key(&grant.key)
            )
        }
        Action::Revoke { grant } => {
            format!(
                "Take the role {} on {} from the key {}",
                quoted_id(grant.role),
                quoted_id(&grant.scope),
                key(&grant.key)
            )
        }
        Action::SetAdmins { admins } => format!(
            "Replace all admins with {}",
            abridged_list(admins.iter().map(key), NAMED)
        ),
        Action::ReplaceKey { old, new: None } => format!("Revoke the key {} for good", key(old)),
        Action::ReplaceKey { old, new: Some(new) } => {
            format!(
                "Revoke the key {} for good and pass its rights to {}",
                key(old),
                key(new)
            )
        }
        Action::SetSealPolicy { policy } => format!(
            "Turn automatic sealing {}, with a grace of {} epochs and a correction window of {} epochs",
            if policy.auto { "on" } else { "off" },
            policy.grace_epochs,
            policy.correction_epochs
        ),
        Action::SetLimits {
            key: holder,
            reset,
            limits,
        } => {
            let whose = holder
                .as_ref()
                .map_or("all keys".to_owned(), |holder| format!("the key {}", key(holder)));
            let dropped = reset.then(|| "drop the earlier settings".to_owned());
            let set = limits.iter().map(|(limit, value)| format!("{limit} = {value}"));
            let changes: Vec<String> = dropped.into_iter().chain(set).collect();
            format!("Change the limits of {whose}: {}", changes.join(", "))
        }
        Action::OpenMarket { market, terms } => format!(
            "Open the {} market {} for prices from {} to {} per kWh",
            terms.kind,
            quoted_id(market),
            millionths(terms.min_price),
            millionths(terms.max_price)
        ),
        Action::CloseMarket { market } => format!("Close the market {}", quoted_id(market)),
        Action::AdmitMembers { market, assets } => format!(
            "Admit {} to the market {}",
            quoted(assets.iter()),
            quoted_id(market)
        ),
        Action::SuspendMembers { market, assets } => format!(
            "Suspend {} from the market {}",
            quoted(assets.iter()),
            quoted_id(market)
        ),
        Action::SetOrders { lists } => format!(
            "Replace the orders of {}",
            quoted(lists.iter().map(|list| &list.asset))
        ),
        Action::Withdraw { action } => format!("Withdraw the signature of the pending action {action}"),
        Action::Cosign { action } => format!("Consent to the pending action {action}"),
        Action::SetMeterDirection { meter, fed_in } => format!(
            "Count the later values of {} as {}",
            quoted_id(meter),
            if *fed_in { "fed in" } else { "drawn" }
        ),
        Action::ExchangeMeter { meter, reading, .. } => format!(
            "Record that {} has a new device, whose register shows {reading} Wh",
            quoted_id(meter)
        ),
        Action::AllowValues { allowances } => allowed(allowances),
        Action::Record {
            asset,
            record: Record::Document { document },
        } => format!(
            "Record version {} of {:?} for {}, valid from epoch {}, with the digest {}",
            document.version,
            document.name,
            quoted_id(asset),
            document.valid_from,
            document.content.digest()
        ),
        Action::Record {
            asset,
            record: Record::Run { run, .. },
        } => format!(
            "Record billing run {} of {}, for epochs {} to {}",
            run.number,
            quoted_id(asset),
            run.first,
            run.last
        ),
        Action::Endorse { voters, admins } => format!(
            "Endorse a set of {} voters and {} admins",
            voters.len(),
            admins.len()
        ),
    };
    let mut letters = sentence.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).chain(['.']).collect()
}

/// The epochs that the [`summary`] names.
#[must_use]
pub fn summary_epochs(action: &Action) -> Vec<u64> {
    fn ends(epochs: impl Iterator<Item = Epoch> + Clone) -> Vec<Epoch> {
        epochs.clone().min().into_iter().chain(epochs.max()).collect()
    }
    let epochs: Vec<Epoch> = match action {
        Action::UpsertAssetFrom { valid_from, .. }
        | Action::ChangeContractFrom { valid_from, .. }
        | Action::SetMeritOrderFrom { valid_from, .. } => vec![*valid_from],
        Action::Seal { epoch, .. }
        | Action::Correct { epoch, .. }
        | Action::SealEpoch { epoch, .. }
        | Action::Approve { epoch, .. } => vec![*epoch],
        Action::SealEpochs { range } => vec![range.first, range.last],
        Action::ReplaceContract { replacement } => replacement.valid_from.into_iter().collect(),
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
            terms.valid_from.into_iter().chain(terms.valid_until).collect()
        }
        Action::Settle { settlements: totals }
        | Action::SetTotals { totals }
        | Action::SetMarkedTotals { totals, .. } => ends(totals.iter().map(|value| value.epoch)),
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => vec![batch.epoch],
        Action::AllowValues { allowances } => ends(allowances.iter().flat_map(|own| [own.first, own.last])),
        Action::Record { record, .. } => match record {
            Record::Document { document } => vec![document.valid_from],
            Record::Run { run, .. } => vec![run.first, run.last],
        },
        _ => Vec::new(),
    };
    epochs.into_iter().map(Epoch::get).collect()
}

/// The details that the [`summary`] leaves out, one line per item.
#[must_use]
pub fn details(action: &Action) -> Vec<String> {
    fn if_long(items: impl ExactSizeIterator<Item: Display>) -> Vec<String> {
        let long = items.len() > NAMED;
        items.filter(|_| long).map(|item| item.to_string()).collect()
    }
    match action {
        Action::UpsertAsset { metadata, .. } | Action::UpsertAssetFrom { metadata, .. } => metadata
            .iter()
            .map(|(name, json)| format!("{name:?} = {json:?}"))
            .collect(),
        Action::UpsertAssets { .. } | Action::AddContracts { .. } => action
            .items()
            .flat_map(|item| std::iter::once(summary(&item)).chain(details(&item)))
            .collect(),
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } if settlements.len() > 1 => settlements.iter().map(value).collect(),
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            let rows = batch.rows.iter();
            rows.map(|row| {
                format!(
                    "{} Wh and {} g CO2 for the meter at place {}",
                    row.consumption, row.co2eq, row.place
                )
            })
            .collect()
        }
        Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
            if_long(contracts.iter().map(quoted_id))
        }
        Action::AddRoster { meters } => if_long(meters.iter().map(quoted_id)),
        Action::SetAdmins { admins: keys } | Action::SetAuditRule { auditors: keys, .. } => {
            if_long(keys.iter().map(key))
        }
        _ => Vec::new(),
    }
}

/// All terms of a contract except its id, as a clause.
#[must_use]
pub fn terms_in_words(terms: &Terms) -> String {
    let (verb, preposition) = match terms.direction {
        Direction::To => ("sells", "to"),
        Direction::From => ("buys", "from"),
    };
    let bound = if terms.delivery == Delivery::Firm {
        ""
    } else {
        "up to "
    };
    let mut parts = vec![
        format!(
            "{} {verb} {bound}{} Wh per epoch {preposition} {} at {} per kWh",
            quoted_id(&terms.asset),
            terms.energy,
            quoted_id(&terms.partner),
            millionths(terms.price.get())
        ),
        format!("delivery `{}`", terms.delivery),
    ];
    if let Delivery::Shared { share: Some(share) } = terms.delivery {
        parts.push(format!("a share of {}", millionths(share.into())));
    }
    parts.extend((terms.load_min.get() != 0).then(|| format!("no booking below {} Wh", terms.load_min)));
    parts.extend(terms.load_max.map(|max| format!("at most {max} Wh per epoch")));
    parts.extend(terms.energy_total.map(|max| format!("at most {max} Wh in all")));
    parts.extend(terms.valid_from.map(|first| format!("from epoch {first}")));
    parts.push(terms.valid_until.map_or_else(
        || "without an end".to_owned(),
        |last| format!("through epoch {last}"),
    ));
    parts.join(", ")
}

fn replacement_in_words(new: &Replacement) -> String {
    let from = new.valid_from.map_or_else(
        || "the epoch after the last signature".to_owned(),
        |epoch| format!("epoch {epoch}"),
    );
    let dropped = if new.drop_later {
        ", and drop the versions that begin later"
    } else {
        ""
    };
    format!(
        "Replace the contract {} by {}, with {} Wh per epoch at {} per kWh, from {from} on{dropped}",
        quoted_id(&new.contract),
        quoted_id(&new.new_id),
        new.energy,
        millionths(new.price.get())
    )
}

fn rank(priority: i64) -> String {
    match priority {
        LAST_PRIORITY => "`last`".to_owned(),
        POOL_PRIORITY => "`pool`".to_owned(),
        number => number.to_string(),
    }
}

/// Formats millionths with two to six decimals.
fn millionths(figure: i64) -> String {
    short_decimal(figure, 6, 2)
}

fn key(key: &PublicKey) -> String {
    base64url(&key.0)
}

fn upsert(asset: &AssetId, kind: Option<&str>, rule: Option<&Rule>, fields: usize) -> String {
    let mut parts = vec![format!(
        "Create or update the asset {asset}",
        asset = quoted_id(asset)
    )];
    parts.extend(kind.map(|kind| {
        format!(
            "of type {}",
            quoted_id(kind.chars().take(256).collect::<String>())
        )
    }));
    parts.extend(rule.map(|rule| {
        let [from, to] = [(&rule.from, &rule.to), (&rule.to, &rule.from)]
            .map(|(side, other)| side.as_ref().or(other.as_ref()).unwrap_or(&ROOT));
        format!(
            "drawing from {from} and delivering to {to}",
            from = quoted_id(from),
            to = quoted_id(to)
        )
    }));
    parts.extend((fields > 0).then(|| format!("with {fields} other fields")));
    parts.join(", ")
}

fn value(value: &Settlement) -> String {
    let seal = value
        .autoseal
        .map(|back| format!(", and seal the epoch {back} before it"));
    format!(
        "{} Wh and {} g CO2 for {} in epoch {} under {}{}",
        value.consumption,
        value.co2eq,
        quoted_id(&value.meter),
        value.epoch,
        quoted_id(&value.label),
        seal.unwrap_or_default()
    )
}

fn values(all: &[Settlement]) -> String {
    if let [only] = all {
        return value(only);
    }
    let epochs = || all.iter().map(|value| value.epoch);
    let first: Epoch = epochs().min().unwrap_or_default();
    let last: Epoch = epochs().max().unwrap_or_default();
    let meters: std::collections::BTreeSet<_> = all.iter().map(|value| &value.meter).collect();
    let sum: i128 = all.iter().map(|value| value.consumption.wide()).sum();
    format!(
        "{} values of {sum} Wh in all for {} from epoch {first} through epoch {last}",
        all.len(),
        quoted(meters.into_iter())
    )
}

fn allowed(all: &[Allowance]) -> String {
    let sum = |figure: fn(&Allowance) -> u64| all.iter().map(figure).map(u128::from).sum::<u128>();
    format!(
        "Let the metering party set {} values of {} from epoch {} through epoch {}, with up to {} Wh drawn and {} Wh fed in",
        sum(|own| own.count),
        quoted(all.iter().map(|own| &own.meter)),
        all.iter().map(|own| own.first).min().unwrap_or_default(),
        all.iter().map(|own| own.last).max().unwrap_or_default(),
        sum(|own| own.new.drawn),
        sum(|own| own.new.fed_in)
    )
}

fn packed(batch: &RosterBatch) -> String {
    let sum: i128 = batch.rows.iter().map(|row| i128::from(row.consumption)).sum();
    format!(
        "{} values of {sum} Wh in all for meters of the roster {} in epoch {} under {}",
        batch.rows.len(),
        batch.roster,
        batch.epoch,
        quoted_id(&batch.label)
    )
}

fn quoted(ids: impl ExactSizeIterator<Item: Display>) -> String {
    abridged_list(ids.map(quoted_id), NAMED)
}
