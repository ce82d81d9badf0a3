//! Checks the ledger's events about rules, contracts, rosters and approvals against the entry's accepted
//! actions. Otherwise a ledger that recorded one wrongly would pass the error on to the shadow ledger.
//!
//! Events follow the order of the actions, one each, except that a merit order emits one per contract and a
//! known roster none.

use ledger::model::contract::{Change, Contract, Terms};
use ledger::model::reading::MeterDirection;
use ledger::{Action, Applied, AssetId, Body, ContractId, Entry, Envelope, Event, Outcome, PublicKey};

/// Describes the first mismatch between the ledger's events and the terms set by an entry's accepted actions.
pub(crate) fn contradiction(entry: &Entry, applied: &Applied) -> Option<String> {
    let mut claimed = applied.events.iter().filter(|event| is_agreed(event)).peekable();
    if let Some(rules) = first_rules(entry, applied)
        && claimed.next() != Some(&Event::RulesAdopted { rules })
    {
        return Some(format!(
            "the cluster was founded under rules {rules}, and the ledger did not adopt them"
        ));
    }

    for (Envelope { action, signer, .. }, _) in accepted(entry, applied) {
        // A batch emits the events of its items, and a contract's proposal or confirmation those of its
        // effect, so expand them first.
        let items: Vec<Action> = action.items().chain(action.contract_effect()).collect();
        for action in items.iter().chain([action]) {
            // Adding a known roster or adopting the rules in force changes nothing, so these actions may emit
            // no event.
            let may_emit_none = matches!(action, Action::AddRoster { .. } | Action::AdoptRules { .. });

            for place in 0..event_count(action) {
                let event = claimed.next_if(|event| describes(action, place, signer, event));
                if event.is_none() && !may_emit_none {
                    let claimed = claimed.peek();
                    return Some(format!("the ledger accepted {action:?}, but emitted {claimed:?}"));
                }
            }
        }
    }

    let unexplained = claimed.next()?;
    Some(format!(
        "the ledger emitted {unexplained:?}, which matches no action in the log"
    ))
}

/// The rules under which an entry founded the cluster, if it did and names any.
pub(crate) fn first_rules(entry: &Entry, applied: &Applied) -> Option<u32> {
    match (&entry.body, &applied.outcome) {
        (Body::GenesisWithRules { rules, .. }, Some(Outcome::Began { .. })) => Some(*rules),
        _ => None,
    }
}

/// The envelopes of an entry that were neither refused, pending nor retries, and their outcomes.
pub(crate) fn accepted<'a>(
    entry: &'a Entry,
    applied: &'a Applied,
) -> impl Iterator<Item = (&'a Envelope, &'a Outcome)> {
    let envelopes = match &entry.body {
        Body::Envelopes { envelopes } => envelopes.as_slice(),
        _ => &[],
    };
    envelopes
        .iter()
        .zip(&applied.answers)
        .filter(|(_, answer)| {
            !answer.duplicate && !matches!(answer.outcome, Outcome::Refused { .. } | Outcome::Pending { .. })
        })
        .map(|(envelope, answer)| (envelope, &answer.outcome))
}

/// The number of events emitted by an action that changes terms.
pub(crate) fn event_count(action: &Action) -> usize {
    match action {
        Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
            contracts.len()
        }
        Action::AddContract { .. }
        | Action::ChangeContract { .. }
        | Action::ChangeContractFrom { .. }
        | Action::ReplaceContract { .. }
        | Action::SetAuditRule { .. }
        | Action::Approve { .. }
        | Action::AddRoster { .. }
        | Action::AdoptRules { .. }
        | Action::SetMeterDirection { .. }
        | Action::ExchangeMeter { .. }
        | Action::OpenMarket { .. }
        | Action::CloseMarket { .. }
        | Action::AdmitMembers { .. }
        | Action::UpsertAsset { rule: Some(_), .. }
        | Action::UpsertAssetFrom { rule: Some(_), .. } => 1,
        _ => 0,
    }
}

/// Whether an event records agreed terms rather than a computed result.
fn is_agreed(event: &Event) -> bool {
    matches!(
        event,
        Event::RuleSet { .. }
            | Event::RuleSetFrom { .. }
            | Event::ContractSet { .. }
            | Event::ContractSetFrom { .. }
            | Event::ContractReplaced { .. }
            | Event::RulesAdopted { .. }
            | Event::AuditRuleSet { .. }
            | Event::Approved { .. }
            | Event::RosterAdded { .. }
            | Event::DirectionSet { by_rule_of: None, .. }
            | Event::Exchanged { .. }
            | Event::MarketSet { .. }
            | Event::Admitted { .. }
    )
}

/// Whether the event matches this action and signer, or this position of a merit order. The shadow ledger
/// checks that a contract's other fields are unchanged.
pub(crate) fn describes(action: &Action, place: usize, signer: &PublicKey, event: &Event) -> bool {
    match (action, event) {
        (
            Action::UpsertAsset { asset, rule, .. },
            Event::RuleSet {
                asset: of,
                rule: claimed,
            }
            | Event::RuleSetFrom {
                asset: of,
                rule: claimed,
                ..
            },
        ) => asset == of && rule.as_ref() == Some(claimed),
        (
            Action::UpsertAssetFrom {
                asset,
                rule,
                valid_from,
                ..
            },
            Event::RuleSetFrom {
                asset: of,
                rule: claimed,
                valid_from: from,
            },
        ) => asset == of && rule.as_ref() == Some(claimed) && valid_from == from,
        (
            Action::AddContract {
                terms,
                status,
                priority,
            },
            Event::ContractSet { contract } | Event::ContractSetFrom { contract, .. },
        ) => {
            // From rules 2 on, the ledger fills in a missing `valid_from`, so take it from the event.
            let given = match event {
                Event::ContractSetFrom { valid_from, .. } => terms.valid_from.or(Some(*valid_from)),
                _ => terms.valid_from,
            };
            let terms = Terms {
                valid_from: given,
                ..terms.clone()
            };
            terms == contract.terms
                && *status == contract.status
                && (*priority == contract.priority || action.ranks_last() || action.joins_pool())
        }
        (
            Action::ChangeContract { contract: id, change },
            Event::ContractSet { contract } | Event::ContractSetFrom { contract, .. },
        ) => is_result_of(*change, id, contract),
        (
            Action::ChangeContractFrom {
                contract: id,
                change,
                valid_from,
            },
            Event::ContractSetFrom {
                contract,
                valid_from: from,
            },
        ) => is_result_of(*change, id, contract) && valid_from == from,
        (
            Action::SetMeritOrder { asset, contracts },
            Event::ContractSet { contract } | Event::ContractSetFrom { contract, .. },
        ) => is_ranked_at(asset, contracts, place, contract),
        (
            Action::SetMeritOrderFrom {
                asset,
                contracts,
                valid_from,
            },
            Event::ContractSetFrom {
                contract,
                valid_from: from,
            },
        ) => is_ranked_at(asset, contracts, place, contract) && valid_from == from,
        (
            Action::SetMeterDirection { meter, fed_in },
            Event::DirectionSet {
                meter: of, direction, ..
            },
        ) => meter == of && *direction == MeterDirection::uniform(*fed_in),
        (
            Action::ExchangeMeter { meter, time, reading },
            Event::Exchanged {
                meter: of,
                reading: new,
            },
        ) => meter == of && *reading == new.reading && time.is_none_or(|time| time == new.time),
        (Action::ReplaceContract { replacement }, Event::ContractReplaced { terms, .. }) => {
            replacement.new_id == terms.id
        }
        (Action::AdoptRules { rules }, Event::RulesAdopted { rules: claimed }) => rules == claimed,
        (
            Action::SetAuditRule {
                asset,
                approvals,
                auditors,
            },
            Event::AuditRuleSet { asset: of, rule },
        ) => asset == of && *approvals == rule.approvals && auditors.iter().eq(&rule.auditors),
        (
            Action::Approve { asset, epoch },
            Event::Approved {
                asset: of,
                epoch: in_epoch,
                auditor,
            },
        ) => asset == of && epoch == in_epoch && signer == auditor,
        (Action::AddRoster { meters }, Event::RosterAdded { meters: claimed, .. }) => meters == claimed,
        (
            Action::OpenMarket { market, terms },
            Event::MarketSet {
                market: of,
                terms: Some(claimed),
                ..
            },
        ) => market == of && terms == claimed,
        (
            Action::CloseMarket { market },
            Event::MarketSet {
                market: of,
                terms: None,
                ..
            },
        )
        | (Action::AdmitMembers { market, .. }, Event::Admitted { market: of, .. }) => market == of,
        _ => false,
    }
}

/// Whether `contract` is in the state that results from `change`.
fn is_result_of(change: Change, id: &ContractId, contract: &Contract) -> bool {
    *id == contract.terms.id && change.from(contract.status) == Some(contract.status)
}

/// Whether `contract` is in the state that results from being at index `place` of a merit order.
fn is_ranked_at(asset: &AssetId, order: &[ContractId], place: usize, contract: &Contract) -> bool {
    *asset == contract.terms.asset
        && order.get(place) == Some(&contract.terms.id)
        && i64::try_from(place + 1) == Ok(contract.priority)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use config::identity::sign_envelope;
    use ledger::base::units::MicroCurrency;
    use ledger::model::balancing_rule::Rule;
    use ledger::model::contract::{Delivery, Direction, Status};
    use ledger::{Epoch, Ledger, Timestamp, Wh};

    use super::*;
    use crate::testing;

    fn asset(name: &str) -> AssetId {
        name.try_into().expect("a name")
    }

    fn contract(name: &str) -> Action {
        let terms = Terms {
            id: name.try_into().expect("a name"),
            asset: asset("pv"),
            partner: asset("home"),
            direction: Direction::To,
            delivery: Delivery::AsAvailable,
            energy: Wh::new(100).expect("small"),
            load_min: Wh::default(),
            load_max: None,
            energy_total: None,
            valid_from: None,
            valid_until: None,
            price: MicroCurrency::new(5).expect("small"),
        };
        Action::AddContract {
            terms,
            status: Status::Active,
            priority: 3,
        }
    }

    fn epoch() -> Epoch {
        Epoch::new(7).expect("small")
    }

    /// Actions that set every kind of term, and some that are refused.
    fn everything(key: &PublicKey) -> Vec<Action> {
        let rule = Rule {
            from: None,
            to: Some(asset("street")),
        };
        let id = |name: &str| name.try_into().expect("a name");
        vec![
            Action::UpsertAsset {
                asset: asset("pv"),
                kind: None,
                rule: Some(rule),
                metadata: BTreeMap::new(),
            },
            contract("a"),
            contract("b"),
            contract("a"),
            Action::ChangeContract {
                contract: id("a"),
                change: Change::Suspend,
            },
            Action::SetMeritOrder {
                asset: asset("pv"),
                contracts: vec![id("b"), id("a")],
            },
            // This changes only the status; the contract keeps the priority that the merit order gave it.
            Action::ChangeContract {
                contract: id("b"),
                change: Change::Suspend,
            },
            Action::SetAuditRule {
                asset: asset("pv"),
                approvals: 1,
                auditors: [*key].into(),
            },
            Action::Approve {
                asset: asset("pv"),
                epoch: epoch(),
            },
            Action::Approve {
                asset: asset("nobody"),
                epoch: epoch(),
            },
            Action::AddRoster {
                meters: Arc::from([asset("pv"), asset("home")]),
            },
        ]
    }

    fn applied(rules: u32) -> (Entry, Applied) {
        let (key, public) = testing::key();
        let mut ledger = Ledger::new();
        let entry = |body| Entry {
            at: Timestamp::ZERO,
            body,
        };
        let genesis = testing::genesis().with_rules(rules);
        ledger.apply(1, &entry(Body::founding(genesis)));
        let cluster = ledger.cluster();
        let life = Timestamp::ZERO.plus(60_000);
        let envelopes = (0..).zip(everything(&public)).map(|(n, action)| {
            let nonce = [n; 16];
            sign_envelope(&key, cluster, nonce, life, action)
        });
        let mut envelopes: Vec<_> = envelopes.collect();
        // Repeat one envelope: a retry must emit no further events.
        envelopes.extend_from_within(1..2);
        let entry = entry(Body::Envelopes { envelopes });
        let applied = ledger.apply(2, &entry);
        (entry, applied)
    }

    /// Altered versions of an event.
    fn altered(event: &Event) -> Vec<Event> {
        match event {
            Event::RuleSet { asset, .. } => vec![Event::RuleSet {
                asset: asset.clone(),
                rule: Rule::default(),
            }],
            Event::RuleSetFrom {
                asset, valid_from, ..
            } => vec![Event::RuleSetFrom {
                asset: asset.clone(),
                rule: Rule::default(),
                valid_from: *valid_from,
            }],
            Event::ContractSet { contract } | Event::ContractSetFrom { contract, .. } => {
                let mut all = vec![contract.clone()];
                // Alter only fields that the action sets. The shadow ledger, not this check, verifies that
                // the others stay unchanged.
                let is_new = contract.status == Status::Active && contract.priority == 3;
                match contract.status {
                    Status::Suspended if contract.priority != 2 => all[0].status = Status::Active,
                    _ => all[0].priority += 7,
                }
                let mut other = contract.clone();
                other.terms.id = "c".try_into().expect("a name");
                all.push(other);
                if is_new {
                    let mut terms = contract.clone();
                    terms.terms.price = MicroCurrency::new(6).expect("small");
                    all.push(terms);
                }
                let set = |contract| match *event {
                    Event::ContractSetFrom { valid_from, .. } => {
                        Event::ContractSetFrom { contract, valid_from }
                    }
                    _ => Event::ContractSet { contract },
                };
                all.into_iter().map(set).collect()
            }
            Event::AuditRuleSet { asset, rule } => {
                let mut rules = vec![rule.clone(), rule.clone()];
                rules[0].approvals += 1;
                rules[1].auditors.clear();
                let set = |rule| Event::AuditRuleSet {
                    asset: asset.clone(),
                    rule,
                };
                rules.into_iter().map(set).collect()
            }
            Event::Approved { asset, epoch, .. } => vec![Event::Approved {
                asset: asset.clone(),
                epoch: *epoch,
                auditor: PublicKey([9; 32]),
            }],
            Event::RosterAdded { roster, meters } => vec![Event::RosterAdded {
                roster: *roster,
                meters: Arc::from(&meters[..1]),
            }],
            _ => Vec::new(),
        }
    }

    #[test]
    fn events_are_accepted_only_if_they_match_the_logged_actions() {
        assert_only_true_events_are_accepted(ledger::state::rules_version::NEWEST);
    }

    #[test]
    fn the_undated_events_of_rules_1_are_accepted_only_if_they_match() {
        assert_only_true_events_are_accepted(1);
    }

    fn assert_only_true_events_are_accepted(rules: u32) {
        let (entry, applied) = applied(rules);
        let of = |events: &[Event]| {
            let applied = Applied {
                events: events.to_vec(),
                ..applied.clone()
            };
            contradiction(&entry, &applied)
        };
        assert_eq!(of(&applied.events), None);
        let mut tried = 0;
        for (place, event) in applied
            .events
            .iter()
            .enumerate()
            .filter(|(_, event)| is_agreed(event))
        {
            let mut events = applied.events.clone();
            for other in altered(event) {
                events[place] = other.clone();
                assert!(of(&events).is_some(), "{other:?}");
                tried += 1;
            }
            events[place] = event.clone();
            events.insert(place, event.clone());
            assert!(of(&events).is_some(), "{event:?} twice");
            events.drain(place..place + 2);
            let may_lack = matches!(event, Event::RosterAdded { .. });
            assert_eq!(of(&events).is_none(), may_lack, "without {event:?}");
            tried += 2;
        }
        assert_eq!(tried, 39, "{:?}", applied.events);
    }
}
