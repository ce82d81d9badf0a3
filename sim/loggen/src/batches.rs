//! Generates batches of assets and of contracts, whose items often depend on each other or conflict.

use ledger::model::balancing_rule::Rule;
use ledger::{Action, AssetId, AssetUpsert};

use crate::actions::ActionGenerator;
use crate::rng::Rng;

impl ActionGenerator {
    /// A batch of up to five assets or contracts.
    pub fn batch(&self, rng: &mut Rng) -> Action {
        let count = rng.below(6);
        if rng.chance(50) {
            let mut assets = Vec::new();
            for _ in 0..count {
                assets.push(self.upsert(rng, assets.last()));
            }
            return Action::UpsertAssets { assets };
        }
        // Most batches use their own id prefix. Otherwise ids would collide, and few batches would be
        // accepted.
        let prefix = rng.maybe(75, |rng| rng.below(1_000));
        let contracts = (0..count).map(|_| {
            let mut contract = self.new_contract(rng);
            if let Some(prefix) = prefix {
                let id = format!("b{prefix}-{}", rng.below(8));
                contract.terms.id = id.parse().expect("a name");
            }
            contract
        });
        Action::AddContracts {
            contracts: contracts.collect(),
        }
    }

    fn upsert(&self, rng: &mut Rng, previous: Option<&AssetUpsert>) -> AssetUpsert {
        let upstream = |item: &AssetUpsert| item.rule.as_ref()?.to.clone();
        let (asset, below): (AssetId, _) = match (rng.below(10), previous) {
            (0..3, Some(previous)) => (previous.asset.clone(), None),
            // Reverse the previous item's rule, which creates a cycle that neither item creates alone.
            (3, Some(previous)) => {
                let asset = upstream(previous).unwrap_or_else(|| self.asset(rng));
                (asset, Some(previous.asset.clone()))
            }
            _ => (self.asset(rng), None),
        };
        let rule = match below {
            Some(_) => Some(Rule {
                from: below,
                to: None,
            }),
            None => rng.maybe(80, |rng| self.rule(rng, &asset)),
        };
        let field = |rng: &mut Rng| {
            let name = rng.pick(&["colour", "owner"]).to_owned();
            (name, "x".repeat(rng.pick(&[1, 9, 2_100])))
        };
        AssetUpsert {
            asset,
            kind: rng.maybe(20, |rng| rng.pick(&["pv", "meter"]).to_owned()),
            rule,
            metadata: (0..rng.below(2)).map(|_| field(rng)).collect(),
            valid_from: (self.allows_rules_2(rng) && rng.chance(40)).then(|| self.epoch(rng)),
        }
    }
}
