//! The invariants of docs/internals/rules.md, section 6. They don't depend on how the books were computed, so
//! they catch errors that the ledger and the oracle share. [`crate::clients::answers`] checks that nodes
//! return these books.

use std::collections::{BTreeMap, BTreeSet};

use crate::Checker;
use crate::evidence::Evidence;
use crate::oracle::book::Book;
use crate::oracle::by_epoch::ByEpoch;
use crate::oracle::model::{Contract, Oracle, ROOT, Statement};
use crate::wording::{list, or_none};

/// Returns the violations, each with the name of the guarantee that it violates.
pub fn check(book: &Book) -> Vec<(Checker, String)> {
    let labelled =
        |checker, messages: Vec<String>| messages.into_iter().map(move |message| (checker, message));
    labelled(Checker::Conservation, conservation(&book.oracle))
        .chain(labelled(Checker::ContractCaps, caps(&book.oracle)))
        .chain(labelled(Checker::Laws, book.oracle.law_violations.clone()))
        .chain(labelled(Checker::Upstream, upstream(book)))
        .chain(labelled(Checker::Authority, book.unconsented.clone()))
        .collect()
}

/// Adds what [`check`] examines.
pub(crate) fn examined(book: &Book, evidence: &mut Evidence) {
    let oracle = &book.oracle;
    let deliveries = oracle.statements.iter().filter(|s| s.kind == "contract");
    let deliveries = deliveries.count() as u64;
    evidence.deliveries_compared += deliveries;
    evidence.add(
        Checker::Conservation,
        oracle.seals.len() as u64,
        "seal(s) balanced",
    );
    evidence.add(Checker::ContractCaps, deliveries, "deliver(ies) within the caps");
    evidence.add(Checker::Laws, oracle.law_checks, "contract(s) in sealed epochs");
    evidence.add(
        Checker::Upstream,
        sealed_groups(book).len() as u64,
        "sealed group(s) balanced",
    );
}

/// I3: a sealed asset's inflow equals its outflow, excluding its own metered statements.
fn conservation(oracle: &Oracle) -> Vec<String> {
    let mut journals: BTreeMap<(&str, u64), Vec<&Statement>> = BTreeMap::new();
    for s in &oracle.statements {
        for side in [&s.from, &s.to] {
            journals.entry((side, s.epoch)).or_default().push(s);
        }
    }

    let mut violations = Vec::new();
    for seal in &oracle.seals {
        let asset = &seal.asset;
        let epoch = seal.epoch;
        let journal = journals.get(&(asset.as_str(), epoch));
        let Some(sealed) = journal.and_then(|journal| journal.get(..seal.watermark)) else {
            continue;
        };

        let mut energy = 0;
        let mut co2 = 0;
        for s in sealed.iter().filter(|s| s.meter.as_ref() != Some(asset)) {
            let sign = if s.to == *asset { 1 } else { -1 };
            energy += sign * s.energy;
            co2 += sign * s.co2;
        }

        // From rules 2 on (where seals have a `standing`), the CO2 that an asset keeps is its footprint, and
        // need not be 0.
        let is_conserved = energy == 0 && (co2 == 0 || seal.standing.is_some());
        if !is_conserved {
            violations.push(format!(
                "{asset} is sealed in epoch {epoch}, but keeps {energy} Wh and {co2} g of CO2"
            ));
        }
    }
    violations
}

/// I5: a contract never exceeds its cap per epoch or over its lifetime, and one of its versions delivers at a
/// time.
fn caps(oracle: &Oracle) -> Vec<String> {
    let mut booked: BTreeMap<&String, BTreeMap<u64, i128>> = BTreeMap::new();
    for s in oracle.statements.iter().filter(|s| s.kind == "contract") {
        if let Some(id) = &s.contract {
            let (_, _, energy, _) = s.counts();
            *booked.entry(id).or_default().entry(s.epoch).or_default() += energy;
        }
    }

    let describe = |epochs: &BTreeMap<u64, i128>| {
        list(
            epochs
                .iter()
                .map(|(epoch, energy)| format!("{energy} Wh in epoch {epoch}")),
        )
    };
    let mut violations = Vec::new();
    let mut delivering = BTreeSet::new();
    for (id, epochs) in &booked {
        let Some((ppa, terms)) = oracle.ppa(id).and_then(|ppa| Some((ppa, ppa.version(id)?))) else {
            violations.push(format!("the unknown contract {id} booked {}", describe(epochs)));
            continue;
        };

        for (epoch, _) in epochs.iter().filter(|(_, energy)| **energy != 0) {
            if !delivering.insert((ppa.age, epoch)) {
                violations.push(format!(
                    "two versions of {} deliver in epoch {epoch}",
                    ppa.terms.id
                ));
            }
        }

        let cap = terms.energy.min(terms.load_max.unwrap_or(i64::MAX)).into();
        let versions = ppa.versions().filter_map(|version| booked.get(&version.id));
        let lifetime: i128 = versions.flat_map(BTreeMap::values).sum();
        let total = terms.energy_total.map_or(i128::MAX, i128::from);
        let exceeds_total = if ppa.caps_in_order_of_time {
            lifetime > total && took_from_earlier_epochs(oracle, ppa, total)
        } else {
            lifetime > total
        };
        if exceeds_total || epochs.values().any(|energy| *energy > cap) {
            violations.push(format!(
                "contract {id} booked {}, but its caps are {cap} Wh per epoch and {} in total",
                describe(epochs),
                or_none(terms.energy_total)
            ));
        }
    }
    violations
}

/// Whether any delivery of a PPA exceeded what the earlier epochs left of its total at that time. The sum of
/// all epochs may exceed it, until the later ones are sealed again.
fn took_from_earlier_epochs(oracle: &Oracle, ppa: &Contract, total: i128) -> bool {
    let mut by_epoch = BTreeMap::<u64, i128>::new();
    for s in oracle.statements.iter().filter(|s| s.kind == "contract") {
        if s.contract.as_deref().is_none_or(|id| ppa.version(id).is_none()) {
            continue;
        }

        let (_, _, energy, _) = s.counts();
        *by_epoch.entry(s.epoch).or_default() += energy;
        if energy > 0 && by_epoch.range(..=s.epoch).map(|(_, energy)| energy).sum::<i128>() > total {
            return true;
        }
    }
    false
}

/// I4: contracts don't distort an upstream's balance. A sealed group passes upstream its metered net, plus
/// its net purchases from outside the group.
///
/// This is checked for an asset whose descendants all have both upstreams within the group and are sealed
/// with nothing late, in epochs in which no rule changed. A reversal runs in the opposite direction, so it
/// offsets the amount that it reverses.
fn upstream(book: &Book) -> Vec<String> {
    let mut violations = Vec::new();
    for Group { head, epoch, members } in sealed_groups(book) {
        let NetFlow {
            passed_wh,
            expected_wh,
        } = net_flow(head, &members, book.oracle.of_epoch(epoch));
        if passed_wh != expected_wh {
            violations.push(format!(
                "in epoch {epoch}, {passed_wh} Wh went from {} to {head}; \
                 meters and contracts give {expected_wh}",
                list(&members)
            ));
        }
    }
    violations
}

/// An upstream and all assets below it, in one epoch.
struct Group<'a> {
    head: &'a String,
    epoch: u64,
    members: BTreeSet<String>,
}

/// The net flow from a group's members into its head.
#[derive(Default)]
struct NetFlow {
    passed_wh: i128,
    /// What the members' meters and their trades with outsiders give.
    expected_wh: i128,
}

/// The groups to which [`upstream`] applies.
fn sealed_groups(book: &Book) -> Vec<Group<'_>> {
    let oracle = &book.oracle;
    let mut epochs: BTreeSet<u64> = oracle.statements.iter().map(|s| s.epoch).collect();
    epochs.retain(|epoch| !book.rules_changed_since(*epoch));
    let rules = oracle.rules.values().flat_map(ByEpoch::values);
    let heads: BTreeSet<&String> = rules.flat_map(|(_, rule)| rule.names()).collect();

    let mut groups = Vec::new();
    for head in heads.into_iter().filter(|head| *head != ROOT) {
        for &epoch in &epochs {
            if let Some(members) = descendants(oracle, head, epoch)
                && !members.is_empty()
                && !members.iter().any(|member| oracle.is_open(member, epoch))
            {
                groups.push(Group { head, epoch, members });
            }
        }
    }
    groups
}

/// The assets below `head`, or `None` if one of them has an upstream outside the group.
fn descendants(oracle: &Oracle, head: &str, epoch: u64) -> Option<BTreeSet<String>> {
    let mut members = BTreeSet::new();
    let mut next = oracle.downstream(head, epoch);
    while let Some(asset) = next.pop() {
        if members.insert(asset.clone()) {
            next.extend(oracle.downstream(&asset, epoch));
        }
    }

    let inside = |upstream: &String| upstream == head || members.contains(upstream);
    let closed = members.iter().all(|member| {
        let (from, to) = oracle.upstreams(member, epoch);
        inside(&from) && inside(&to)
    });
    closed.then_some(members)
}

fn net_flow<'a>(
    head: &str,
    members: &BTreeSet<String>,
    statements: impl Iterator<Item = &'a Statement>,
) -> NetFlow {
    let mut flow = NetFlow::default();
    for s in statements {
        let from_member = members.contains(&s.from);
        let to_member = members.contains(&s.to);

        if matches!(s.kind, "contract" | "market") {
            // A trade between two members cancels out.
            if to_member {
                flow.expected_wh += s.energy;
            }
            if from_member {
                flow.expected_wh -= s.energy;
            }
            continue;
        }

        if from_member && s.to == head {
            flow.passed_wh += s.energy;
        }
        if to_member && s.from == head {
            flow.passed_wh -= s.energy;
        }
        if s.kind == "metered"
            && let Some(meter) = &s.meter
            && members.contains(meter)
        {
            flow.expected_wh += if s.from == *meter { s.energy } else { -s.energy };
        }
    }
    flow
}
