//! New versions of a few PPAs, and the older actions on the ids of these versions.

use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Change, Status, Terms};
use ledger::{Action, Epoch, MicroCurrency, Wh};

use crate::log::Log;

impl Log {
    /// Usually a replacement, which changes the price, the energy or both. `None` if there is no contract.
    pub(crate) fn version_change(&mut self) -> Option<Action> {
        let ledger = &self.cluster.ledger;
        let rng = &mut self.rng;
        let all = ledger.contracts(None, None, rng.maybe(85, |_| Status::Active));
        let ppas: Vec<_> = all
            .take(5)
            .filter_map(|contract| ledger.ppa(&contract.terms.id))
            .collect();
        ppas.first()?;
        let ppa = rng.pick(&ppas);
        let versions: Vec<&Terms> = ppa.versions().collect();
        let newest = ppa.newest();
        let any = rng.pick(&versions).id.clone();
        let valid_from = match rng.below(10) {
            0 => Epoch::default(),
            1 | 2 => Epoch::new(ledger.epoch_now().get() + rng.below(4)).expect("in range"),
            _ => self.generator.epoch(rng),
        };
        Some(match rng.below(12) {
            0 => Action::ChangeContract {
                contract: any,
                change: rng.pick(Change::ALL),
            },
            1 => Action::ChangeContractFrom {
                contract: any,
                change: rng.pick(Change::ALL),
                valid_from,
            },
            2 => Action::SetMeritOrderFrom {
                asset: newest.asset.clone(),
                contracts: [any]
                    .into_iter()
                    .chain(rng.maybe(20, |_| newest.id.clone()))
                    .collect(),
                valid_from,
            },
            _ => {
                let prefix = if rng.chance(5) { "p/" } else { "" };
                let number = versions.len() + usize::from(rng.chance(95));
                let energy = rng.maybe(50, |rng| {
                    rng.pick(&[-1i64, 0, 30, 30, 250, 250, 900, 900, 1 << 40])
                });
                let replacement = Replacement {
                    contract: if rng.chance(15) { any } else { newest.id.clone() },
                    new_id: format!("{prefix}{}@{number}", ppa.terms().id)
                        .parse()
                        .expect("a name"),
                    price: MicroCurrency::new(rng.pick(&[80_000, 99_999, 200_000, -7_250]))
                        .expect("in range"),
                    energy: energy.map_or(newest.energy, |energy| Wh::new(energy).expect("in range")),
                    valid_from: rng.maybe(80, |_| valid_from),
                    drop_later: rng.chance(60),
                };
                Action::ReplaceContract { replacement }
            }
        })
    }
}
