//! The lists of workloads.

use std::time::Duration;

use super::load::Target;
use super::payload::Encoding;

/// The number of meters in the `year` workload.
pub(super) const TIER_L: usize = 39_421;

/// The kind and size of a population.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PopulationKind {
    /// This many meters without balancing rules.
    Flat(usize),
    /// The numbers of meters with balancing rules, and of contracts. Complete epochs are sealed under load.
    Grid(usize, usize),
    /// This many meters with SimBench-derived readings. Complete epochs are sealed under load.
    Year(usize),
}

/// One workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Workload {
    pub(super) name: String,
    pub(super) population: PopulationKind,
    pub(super) batch: usize,
    pub(super) clients: usize,
    pub(super) form: Encoding,
    pub(super) target: Target,
    /// Each epoch is sealed town by town instead of in one action.
    pub(super) by_town: bool,
    pub(super) warm_up: Duration,
    pub(super) measured: Duration,
    /// How long the check may take.
    pub(super) check: Duration,
}

impl Workload {
    /// Whether complete epochs are sealed while others are settled.
    pub(super) fn seals(&self) -> bool {
        matches!(
            self.population,
            PopulationKind::Grid(..) | PopulationKind::Year(_)
        )
    }

    fn flat(batch: usize, clients: usize, meters: usize) -> Self {
        let size = if meters >= 1_000_000 {
            format!("{}M", meters / 1_000_000)
        } else {
            format!("{}k", meters / 1_000)
        };
        Self {
            name: format!("batch-{batch}-clients-{clients}-accounts-{size}"),
            population: PopulationKind::Flat(meters),
            batch,
            clients,
            form: Encoding::Packed,
            target: Target::Leader,
            by_town: false,
            warm_up: Duration::ZERO,
            measured: Duration::ZERO,
            check: Duration::ZERO,
        }
    }

    fn sealing(assets: usize) -> Self {
        Self {
            name: format!("sealing-{}k-assets", assets / 1_000),
            population: PopulationKind::Grid(assets, assets),
            ..Self::flat(1_000, 16, 1_000)
        }
    }

    fn year(meters: usize) -> Self {
        Self {
            name: format!("year-{meters}-meters"),
            population: PopulationKind::Year(meters),
            ..Self::flat(8_000, 4, 1_000)
        }
    }

    fn all_nodes(self) -> Self {
        Self {
            name: format!("{}-all-nodes", self.name),
            target: Target::All,
            ..self
        }
    }

    fn by_town(assets: usize) -> Self {
        Self {
            name: format!("towns-{}k-assets", assets / 1_000),
            by_town: true,
            ..Self::sealing(assets)
        }
    }

    fn in_lines(self) -> Self {
        Self {
            name: format!("{}-ndjson", self.name),
            form: Encoding::Lines,
            ..self
        }
    }

    fn streamed(self) -> Self {
        Self {
            name: format!("{}-stream", self.name),
            form: Encoding::Stream,
            ..self
        }
    }

    fn lasting(self, warm_up: Duration, measured: Duration, check: Duration) -> Self {
        Self {
            warm_up,
            measured,
            check,
            ..self
        }
    }
}

/// A selection of workloads that takes about a minute.
pub(super) fn quick(measured: Option<Duration>) -> Vec<Workload> {
    let workloads = vec![
        Workload::flat(1, 1, 10_000),
        Workload::flat(1, 64, 10_000),
        Workload::flat(1, 1_024, 10_000),
        Workload::flat(1, 1_024, 10_000).streamed(),
        Workload::flat(64, 16, 10_000),
        Workload::flat(1_000, 16, 10_000),
        Workload::flat(1_000, 16, 10_000).in_lines(),
        Workload::flat(8_000, 4, 1_000_000),
        Workload::sealing(1_000),
    ];
    let measured = measured.unwrap_or(Duration::from_millis(3_500));
    let all = workloads.into_iter();
    all.map(|workload| workload.lasting(measured / 4, measured, Duration::from_secs(1)))
        .collect()
}

/// All workloads.
pub(super) fn full(measured: Option<Duration>) -> Vec<Workload> {
    let mut workloads = Vec::new();
    for batch in [1, 64, 1_000, 8_000] {
        for clients in [1, 16, 64] {
            workloads.push(Workload::flat(batch, clients, 10_000));
        }
    }
    workloads.push(Workload::flat(1, 1_024, 10_000));
    workloads.push(Workload::flat(1, 1_024, 10_000).streamed());
    workloads.push(Workload::flat(1_000, 16, 10_000).in_lines());
    workloads.push(Workload::flat(8_000, 16, 10_000).in_lines());
    workloads.push(Workload::flat(1, 1, 10_000).all_nodes());
    workloads.push(Workload::flat(1_000, 16, 10_000).all_nodes());
    workloads.push(Workload::flat(1_000, 16, 1_000_000));
    workloads.push(Workload::flat(8_000, 4, 1_000_000));
    workloads.push(Workload::sealing(1_000));
    workloads.push(Workload::sealing(10_000));
    workloads.push(Workload::sealing(100_000));
    workloads.push(Workload::by_town(100_000));
    workloads.push(Workload::year(TIER_L));
    let measured = measured.unwrap_or(Duration::from_secs(10));
    let all = workloads.into_iter();
    all.map(|workload| workload.lasting(measured / 5, measured, Duration::from_secs(10)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn plans_have_unique_names_and_the_required_workloads() {
        for plan in [quick(None), full(None)] {
            let names: BTreeSet<&str> = plan.iter().map(|workload| workload.name.as_str()).collect();
            assert_eq!(names.len(), plan.len());
        }
        let full = full(None);
        for batch in [1, 64, 1_000, 8_000] {
            for clients in [1, 16, 64] {
                assert!(
                    full.iter()
                        .any(|one| (one.batch, one.clients) == (batch, clients))
                );
            }
        }
        assert!(
            full.iter()
                .any(|one| one.population == PopulationKind::Grid(100_000, 100_000))
        );
        assert!(
            full.iter()
                .any(|one| one.population == PopulationKind::Year(TIER_L))
        );
        let least = quick(None)
            .iter()
            .map(|one| one.warm_up + one.measured)
            .sum::<Duration>();
        assert!(
            least < Duration::from_secs(45),
            "a minute, starts and checks included: {least:?}"
        );
    }
}
