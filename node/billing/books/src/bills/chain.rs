//! Adds up what a chain of bills has charged for each period, and finds the gaps and overlaps between them.
//! It does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;

use ledger::Epoch;
use proofs::bill::{Invalid, MOST_EPOCHS, Period, Proof};

use super::amounts::Amounts;

/// A state of the ledger. A later one is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub(crate) generation: u32,
    pub(crate) block: u64,
}

impl Version {
    pub(crate) const OLDEST: Version = Version {
        generation: 0,
        block: 0,
    };

    pub(crate) fn of(proof: &Proof) -> Version {
        Version {
            generation: proof.generation(),
            block: proof.as_of,
        }
    }
}

/// What a period cost at some time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cost {
    pub(super) version: Version,
    pub(super) amounts: Amounts,
}

/// What a bill charges for one period: its cost, or the change since an earlier cost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Charge {
    pub(super) epochs: Range<u64>,
    pub(super) cost: Cost,
    pub(super) since: Option<Cost>,
}

impl Cost {
    fn of(proof: &Proof) -> Result<Cost, Invalid> {
        Ok(Cost {
            version: Version::of(proof),
            amounts: proof.amounts()?.into(),
        })
    }
}

/// What is kept of a proof, since proofs are large.
#[derive(Clone, Debug, Default)]
pub(super) struct SentBill {
    pub(super) file: PathBuf,
    /// That of its own period, and then any of another one.
    pub(super) charges: Vec<Charge>,
    pub(super) zone: String,
    pub(super) is_final: bool,
    /// The names of the causes that its sender has accepted.
    pub(super) accepted: BTreeSet<String>,
}

impl SentBill {
    pub(super) fn of(file: PathBuf, proof: &Proof) -> Result<SentBill, Invalid> {
        let charge = |proof: &Proof, earlier: Option<&Proof>| {
            Ok::<_, Invalid>(Charge {
                epochs: proof.period.range(),
                cost: Cost::of(proof)?,
                since: earlier.map(Cost::of).transpose()?,
            })
        };
        let earlier = proof.since.as_ref().map(|since| &since.earlier);
        let charges = match proof.corrected() {
            Some(corrected) => vec![charge(proof, None)?, charge(corrected, earlier)?],
            None => vec![charge(proof, earlier)?],
        };

        Ok(SentBill {
            file,
            charges,
            zone: proof.period.zone.clone(),
            is_final: proof.is_final() && proof.corrected().is_none_or(Proof::is_final),
            accepted: proof.accepted().clone(),
        })
    }

    /// Those of its own period.
    pub(super) fn epochs(&self) -> &Range<u64> {
        &self.charges[0].epochs
    }

    pub(super) fn version(&self) -> Version {
        self.charges[0].cost.version
    }

    /// Its charge for any of these epochs.
    pub(super) fn overlapping(&self, epochs: &Range<u64>) -> Option<&Charge> {
        self.charges.iter().find(|charge| overlap(&charge.epochs, epochs))
    }

    /// Whether it corrects a cost that the other bill was the first to state.
    pub(super) fn builds_on(&self, other: &SentBill) -> bool {
        let mut stated = other
            .charges
            .iter()
            .filter(|charge| charge.since.as_ref() != Some(&charge.cost));
        stated.any(|earlier| {
            let mut own = self.charges.iter();
            own.any(|charge| charge.epochs == earlier.epochs && charge.since.as_ref() == Some(&earlier.cost))
        })
    }
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start < other.end && other.start < one.end
}

/// The period of some epochs, which lie within or between valid periods.
pub(super) fn period(epochs: &Range<u64>, zone: &str) -> Period {
    Period {
        first: Epoch::new(epochs.start).unwrap_or_default(),
        last: Epoch::new(epochs.end - 1).unwrap_or_default(),
        zone: zone.to_owned(),
    }
}

/// The bill that a new one of these epochs continues, and its charge for the period that the new one
/// corrects.
pub(super) fn baseline<'a>(bills: &'a [SentBill], epochs: &Range<u64>) -> Option<(&'a SentBill, &'a Charge)> {
    let all = bills
        .iter()
        .flat_map(|bill| bill.charges.iter().map(move |charge| (bill, charge)));
    let (bill, charge) = all.max_by_key(|(bill, charge)| {
        // Of equal versions, a recipient can check only that of a bill's own period in every case.
        let is_own = *bill.epochs() == charge.epochs;
        (
            charge.epochs == *epochs,
            charge.epochs.end,
            charge.cost.version,
            is_own,
        )
    })?;
    (charge.epochs == *epochs || charge.epochs.end <= epochs.start).then_some((bill, charge))
}

/// The bills that continue one which isn't among them. That is harmless for the oldest period, since nothing
/// before it is compared.
pub(super) fn orphans(bills: &[SentBill]) -> impl Iterator<Item = &SentBill> {
    let oldest = bills
        .iter()
        .flat_map(|bill| &bill.charges)
        .map(|charge| charge.epochs.start)
        .min();
    bills.iter().filter(move |bill| {
        let mut corrections = bill.charges.iter().filter(|charge| charge.since.is_some());
        corrections.any(|charge| Some(charge.epochs.start) != oldest)
            && !bills.iter().any(|other| bill.builds_on(other))
    })
}

/// Some epochs, and how the bills treat them.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) epochs: Range<u64>,
    pub(super) coverage: Coverage,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// A billed period, with its cost on the newest bill, and the sum that all bills charged for it.
    Billed {
        stated: Amounts,
        charged: Amounts,
    },
    Gap,
    /// Epochs that a further period covers too.
    Overlap,
}

/// By how much the bills differ from what a part costs.
#[derive(Debug)]
pub(super) struct Difference {
    /// What another bill would charge.
    pub(super) unbilled: Amounts,
    /// What was charged twice. No bill can take that back.
    pub(super) repeated: Amounts,
}

impl Part {
    pub(super) fn difference(&self, cost: Amounts) -> Difference {
        match &self.coverage {
            Coverage::Billed { stated, charged } => Difference {
                unbilled: &cost - stated,
                repeated: charged - stated,
            },
            Coverage::Gap => Difference {
                unbilled: cost,
                repeated: Amounts::default(),
            },
            Coverage::Overlap => Difference {
                unbilled: Amounts::default(),
                repeated: cost,
            },
        }
    }
}

/// The billed periods, gaps and overlaps, oldest first. A copy of a bill counts once.
pub(super) fn parts(bills: &[SentBill]) -> Vec<Part> {
    let mut by_period = BTreeMap::<_, Vec<_>>::new();
    for (place, bill) in bills.iter().enumerate() {
        if bills[..place].iter().any(|other| other.charges == bill.charges) {
            continue;
        }
        for charge in &bill.charges {
            by_period
                .entry((charge.epochs.start, charge.epochs.end))
                .or_default()
                .push(charge);
        }
    }

    let mut parts = Vec::new();
    let mut add = |epochs, coverage| parts.push(Part { epochs, coverage });
    let mut covered_until = by_period.keys().next().map_or(0, |(start, _)| *start);
    for ((start, end), charges) in by_period {
        while covered_until < start {
            let gap_end = start.min(covered_until + MOST_EPOCHS);
            add(covered_until..gap_end, Coverage::Gap);
            covered_until = gap_end;
        }
        if start < covered_until {
            add(start..end.min(covered_until), Coverage::Overlap);
        }

        add(start..end, total(charges));
        covered_until = covered_until.max(end);
    }
    parts
}

fn total(mut charges: Vec<&Charge>) -> Coverage {
    charges.sort_by_key(|charge| (&charge.cost, &charge.since));

    let mut known = BTreeSet::new();
    let mut stated = Amounts::default();
    let mut charged = Amounts::default();
    for charge in charges {
        if let Some(since) = &charge.since {
            // A bill that isn't at hand is taken to have brought the period up to date.
            if known.insert(since) {
                charged += &(&since.amounts - &stated);
            }
            charged -= &since.amounts;
        }

        known.insert(&charge.cost);
        stated.clone_from(&charge.cost.amounts);
        charged += &stated;
    }
    Coverage::Billed { stated, charged }
}

#[cfg(test)]
mod tests {
    use proofs::bill::Account;

    use super::*;

    fn account(counterparty: &str, buys: bool) -> Account {
        Account {
            counterparty: counterparty.parse().expect("an id"),
            buys,
        }
    }

    /// The asset resells at cost, so its total never changes.
    fn amounts(cost: i128) -> Amounts {
        BTreeMap::from([(account("east", true), cost), (account("west", false), -cost)]).into()
    }

    fn east(all: &Amounts) -> i128 {
        assert_eq!(all.total(), 0);
        all.by_account().values().next().copied().unwrap_or(0)
    }

    /// A ledger with a cost for each epoch, and the bills that were sent of it.
    #[derive(Clone)]
    struct World {
        costs: [i128; 6],
        version: Version,
        sent: Vec<SentBill>,
    }

    impl World {
        fn cost(&self, epochs: &Range<u64>) -> i128 {
            epochs.clone().map(|epoch| self.costs[epoch as usize]).sum()
        }

        fn send(&mut self, epochs: &Range<u64>, earlier: Option<Charge>) {
            let charge = |epochs: &Range<u64>, since| Charge {
                epochs: epochs.clone(),
                cost: Cost {
                    version: self.version,
                    amounts: amounts(self.cost(epochs)),
                },
                since,
            };
            let mut charges = vec![charge(epochs, None)];
            if let Some(earlier) = earlier {
                charges.retain(|own| own.epochs != earlier.epochs);
                charges.push(charge(&earlier.epochs, Some(earlier.cost)));
            }

            // The newest comes first, because the names of files needn't follow their age.
            if self.sent.iter().all(|bill| bill.charges != charges) {
                self.sent.insert(
                    0,
                    SentBill {
                        charges,
                        ..SentBill::default()
                    },
                );
            }
        }

        fn send_from_folder(&mut self, epochs: &Range<u64>) {
            let earlier = baseline(&self.sent, epochs).map(|(_, charge)| charge.clone());
            self.send(epochs, earlier);
        }

        /// The cost of the whole time, minus all amounts due.
        fn shortfall(&self) -> i128 {
            let charges = || self.sent.iter().flat_map(|bill| &bill.charges);
            let start = charges().map(|charge| charge.epochs.start).min().unwrap_or(0);
            let end = charges().map(|charge| charge.epochs.end).max().unwrap_or(0);
            let due = charges().map(|charge| {
                east(&charge.cost.amounts) - charge.since.as_ref().map_or(0, |since| east(&since.amounts))
            });
            self.cost(&(start..end)) - due.sum::<i128>()
        }

        fn check(&self, is_careful: bool) {
            let mut advised = self.clone();
            let mut unbilled = 0;
            let mut repeated = 0;
            let with_copies = [&self.sent[..], &self.sent[..]].concat();
            for part in parts(&with_copies) {
                let difference = part.difference(amounts(self.cost(&part.epochs)));
                unbilled += east(&difference.unbilled);
                repeated += east(&difference.repeated);
                if !difference.unbilled.is_zero() {
                    advised.send_from_folder(&part.epochs);
                }
            }

            assert_eq!(self.shortfall(), unbilled - repeated, "{:?}", self.sent);
            assert_eq!(advised.shortfall(), -repeated, "{:?}", self.sent);
            assert_eq!(orphans(&self.sent).count(), 0, "{:?}", self.sent);
            assert!(repeated == 0 || !is_careful, "{:?}", self.sent);
        }

        fn explore(&self, steps: u32, is_careful: bool) {
            self.check(is_careful);
            if steps == 0 {
                return;
            }

            let branch = |is_mistake: bool, step: &dyn Fn(&mut World)| {
                let mut next = self.clone();
                step(&mut next);
                next.explore(steps - 1, is_careful && !is_mistake);
            };
            for epochs in [0..2, 2..4, 4..6] {
                branch(false, &|world| world.send_from_folder(&epochs));
                branch(true, &|world| world.send(&epochs, None));
            }
            branch(true, &|world| world.send(&(1..4), None));
            branch(true, &|world| {
                world.send(&(4..6), self.sent.last().map(|oldest| oldest.charges[0].clone()))
            });
            branch(false, &|world| {
                world.costs = world.costs.map(|cost| cost * 3);
                world.version.block += 1;
            });
            branch(false, &|world| {
                world.costs[1] -= 7;
                world.version = Version {
                    generation: world.version.generation + 1,
                    block: 0,
                };
            });
        }
    }

    /// The mishaps are corrections, recoveries, gaps, overlaps, repeated bills, and a forgotten or outdated
    /// `--since`.
    #[test]
    fn after_any_four_steps_the_differences_are_exact_and_the_advice_bills_them() {
        let mut world = World {
            costs: [1, 10, 100, 1_000, 10_000, 100_000],
            version: Version {
                generation: 0,
                block: 5,
            },
            sent: Vec::new(),
        };
        world.send_from_folder(&(0..2));
        world.explore(4, true);
    }
}
