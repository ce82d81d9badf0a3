//! The invariants of docs/reference/rules.md, section 6. They don't depend on how the books were computed, so they catch errors that the ledger and
//! the oracle share. [`crate::clients::answers`] checks that nodes return these books.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::Evidence;
use crate::oracle::book::Book;
use crate::oracle::by_epoch::ByEpoch;
use crate::oracle::model::{Oracle, ROOT, Statement};
use crate::wording::{list, or_none};

/// Returns the violations, each with the name of the guarantee that it violates.
pub fn check(book: &Book) -> Vec<(&'static str, String)> {
    let labelled =
        |checker, messages: Vec<String>| messages.into_iter().map(move |message| (checker, message));
    labelled("conservation", conservation(&book.oracle))
        .chain(labelled("contract caps", caps(&book.oracle)))
        .chain(labelled("laws", book.oracle.law_violations.clone()))
        .chain(labelled("upstream", upstream(book)))
        .chain(labelled("authority", book.unconsented.clone()))
        .collect()
}

/// Adds what [`check`] examines.
pub(crate) fn examined(book: &Book, evidence: &mut Evidence) {
    let oracle = &book.oracle;
    let deliveries = oracle.statements.iter().filter(|s| s.kind == "contract");
    let deliveries = deliveries.count() as u64;
    evidence.deliveries_compared += deliveries;
    evidence.add("conservation", oracle.seals.len() as u64, "seal(s) balanced");
    evidence.add("contract caps", deliveries, "deliver(ies) within the caps");
    evidence.add("laws", oracle.law_checks, "contract(s) in sealed epochs");
    evidence.add(
        "upstream",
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
    let violations = oracle.seals.iter().filter_map(|seal| {
        let sealed = journals.get(&(&*seal.asset, seal.epoch))?.get(..seal.watermark)?;
        let passed = sealed.iter().filter(|s| s.meter.as_ref() != Some(&seal.asset));
        let (energy, co2) = passed.fold((0, 0), |(energy, co2), s| {
            if s.to == seal.asset {
                (energy + s.energy, co2 + s.co2)
            } else {
                (energy - s.energy, co2 - s.co2)
            }
        });
        // From rules 2 on (where seals have a `standing`), the CO2 that an asset keeps is its footprint, and need not be 0.
        let is_conserved = energy == 0 && (co2 == 0 || seal.standing.is_some());
        let asset = &seal.asset;
        let epoch = seal.epoch;
        (!is_conserved)
            .then(|| format!("{asset} is sealed in epoch {epoch}, but keeps {energy} Wh and {co2} g of CO2"))
    });
    violations.collect()
}

/// I5: a contract never exceeds its cap per epoch or over its lifetime, and one of its versions delivers at a time.
fn caps(oracle: &Oracle) -> Vec<String> {
    let mut booked: BTreeMap<&String, BTreeMap<u64, i128>> = BTreeMap::new();
    for s in oracle.statements.iter().filter(|s| s.kind == "contract") {
        if let Some(id) = &s.contract {
            *booked.entry(id).or_default().entry(s.epoch).or_default() += s.counts().2;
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
        let cap = terms.energy.min(terms.load_max.unwrap_or(i64::MAX)).into();
        for (epoch, _) in epochs.iter().filter(|(_, energy)| **energy != 0) {
            if !delivering.insert((ppa.age, epoch)) {
                violations.push(format!(
                    "two versions of {} deliver in epoch {epoch}",
                    ppa.terms.id
                ));
            }
        }
        let versions = ppa.versions().filter_map(|version| booked.get(&version.id));
        let lifetime: i128 = versions.flat_map(BTreeMap::values).sum();
        let total = terms.energy_total.map_or(i128::MAX, i128::from);
        if lifetime > total || epochs.values().any(|energy| *energy > cap) {
            violations.push(format!(
                "contract {id} booked {}, but its caps are {cap} Wh per epoch and {} in total",
                describe(epochs),
                or_none(terms.energy_total)
            ));
        }
    }
    violations
}

/// I4: contracts don't distort an upstream's balance. A sealed group passes upstream its metered net, plus its net purchases from
/// outside the group.
///
/// This is checked for an asset whose descendants all have both upstreams within the group and are sealed with nothing late, in epochs
/// in which no rule changed. A reversal runs in the opposite direction, so it offsets the amount that it reverses.
fn upstream(book: &Book) -> Vec<String> {
    let violations = sealed_groups(book)
        .into_iter()
        .filter_map(|(head, epoch, members)| {
            let (passed, expected) = flows(head, &members, book.oracle.of_epoch(epoch));
            (passed != expected).then(|| {
            format!(
                "in epoch {epoch}, {passed} Wh went from {} to {head}; meters and contracts give {expected}",
                list(&members)
            )
        })
        });
    violations.collect()
}

/// The groups to which [`upstream`] applies, each as its head, the epoch and its members.
fn sealed_groups(book: &Book) -> Vec<(&String, u64, BTreeSet<String>)> {
    let oracle = &book.oracle;
    let mut epochs: BTreeSet<u64> = oracle.statements.iter().map(|s| s.epoch).collect();
    epochs.retain(|epoch| !book.rules_changed_since(*epoch));
    let mut groups = Vec::new();
    let rules = oracle.rules.values().flat_map(ByEpoch::values);
    let heads: BTreeSet<&String> = rules.flat_map(|(_, rule)| rule.names()).collect();
    for head in heads.into_iter().filter(|head| *head != ROOT) {
        for &epoch in &epochs {
            let members = descendants(oracle, head, epoch).filter(|members| {
                !members.is_empty() && !members.iter().any(|member| oracle.is_open(member, epoch))
            });
            groups.extend(members.map(|members| (head, epoch, members)));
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

/// The actual and the expected net flow into `head` from its descendants.
fn flows<'a>(
    head: &str,
    members: &BTreeSet<String>,
    statements: impl Iterator<Item = &'a Statement>,
) -> (i128, i128) {
    let mut passed = 0;
    let mut expected = 0;
    for s in statements {
        let from = members.contains(&s.from);
        let to = members.contains(&s.to);
        if !matches!(s.kind, "contract" | "market") {
            if from && s.to == head {
                passed += s.energy;
            }
            if to && s.from == head {
                passed -= s.energy;
            }
        }
        match (s.kind, &s.meter) {
            ("metered", Some(meter)) if members.contains(meter) => {
                expected += if s.from == *meter { s.energy } else { -s.energy };
            }
            ("contract" | "market", _) if to && !from => expected += s.energy,
            ("contract" | "market", _) if from && !to => expected -= s.energy,
            _ => {}
        }
    }
    (passed, expected)
}
