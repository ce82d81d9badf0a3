//! A seller and three buyers, who share one key or have their own. An epoch is half a day, and the first half
//! is the night.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use ledger::Role;
use serde_json::{Value, json};

use super::{DAY_MS, days};
use crate::cli::invoices::run;
use crate::common::parties::{Parties, Party};
use crate::common::{Cluster, Output, Plan};
use crate::parties::ppa_invoices::{approve_all, signed};

pub(super) const ROOF: &str = "coop/roof";
pub(super) const ANN: &str = "factory/ann";
pub(super) const BEN: &str = "grid/ben";
pub(super) const CYD: &str = "grid/cyd";

const SCOPES: [&str; 3] = ["coop/", "factory/", "grid/"];

pub(super) fn epochs(month: usize) -> Range<u64> {
    2 * days(month).start..2 * days(month).end
}

pub(super) fn is_night(epoch: u64) -> bool {
    epoch.is_multiple_of(2)
}

pub(super) enum Street {
    OneKey(Box<Cluster>),
    OwnKeys(Box<Parties>),
}

impl Street {
    pub(super) fn with_one_key() -> Street {
        let plan = Plan {
            epoch_ms: DAY_MS / 2,
            ..Plan::nodes(1)
        };
        Street::OneKey(Box::new(plan.start()))
    }

    pub(super) fn with_own_keys() -> Street {
        let mut parties = Parties::found_with("", &["--epoch-minutes", "720"]);
        parties.all.iter_mut().for_each(Party::spawn);
        parties.all.iter_mut().for_each(Party::wait_ready);
        for (party, scope) in parties.all.iter().zip(SCOPES) {
            for role in [Role::Operator, Role::Metering] {
                parties.grant(&party.key("own.key"), role, scope);
            }
        }

        for asset in [ROOF, ANN, BEN, CYD] {
            signed(owner(&parties, asset), &format!("asset add {asset}"));
        }
        Street::OwnKeys(Box::new(parties))
    }

    /// A file of an asset's owner.
    pub(super) fn path(&self, asset: &str, file: &str) -> PathBuf {
        match self {
            Street::OneKey(cluster) => cluster.path(file),
            Street::OwnKeys(parties) => owner(parties, asset).dir.join(file),
        }
    }

    /// Runs a command as an asset's owner.
    pub(super) fn run(&self, asset: &str, line: &str) -> Output {
        match self {
            Street::OneKey(cluster) => run(cluster, line),
            Street::OwnKeys(parties) => {
                let mut words = Vec::from_iter(line.split(' '));
                if words[0] != "invoice" {
                    words.extend(["--key", "own.key"]);
                }
                owner(parties, asset).run(&words)
            }
        }
    }

    /// Runs a command that must succeed, and gets everybody's consent.
    #[track_caller]
    fn agree(&self, asset: &str, line: &str) {
        let output = self.run(asset, line);
        assert_eq!(output.code, 0, "{line}: {output:?}");

        if let Street::OwnKeys(parties) = self {
            // Those who consent can't see the values, so their owner signs last.
            let mut signers = Vec::from_iter(&parties.all);
            signers.sort_by_key(|party| party.id == owner(parties, asset).id);
            approve_all(&signers);
        }
    }

    pub(super) fn sell(&self, buyer: &str, terms: &str) {
        let id = buyer.replace('/', "-");
        self.agree(
            ROOF,
            &format!("ppa add {id} --seller {ROOF} --buyer {buyer} --energy 900kWh {terms}"),
        );
        if let Street::OwnKeys(_) = self {
            self.agree(buyer, &format!("approve {id}"));
        }
    }

    pub(super) fn book(&self, meter: &str, epochs: impl Iterator<Item = u64>, drawn_wh: impl Fn(u64) -> i64) {
        let value =
            |epoch| json!({"meterId": meter, "epoch": epoch, "drawn": drawn_wh(epoch), "label": "meter"});
        let values = Value::from_iter(epochs.map(value));
        fs::write(self.path(meter, "values.json"), values.to_string()).expect("a file");
        self.agree(meter, "call balancing.setSettlements @values.json");
    }

    /// Returns once a month is sealed. Jointly founded nodes do that by themselves.
    pub(super) fn seal(&self, month: usize) {
        let line = match self {
            Street::OneKey(_) => format!("seal --month 2021-{month:02}"),
            Street::OwnKeys(_) => format!("bill {ROOF} --month 2021-{month:02} --wait --timeout 60"),
        };
        let output = self.run(ROOF, &line);
        assert_eq!(output.code, 0, "{line}: {}", output.stderr);
    }
}

fn owner<'a>(parties: &'a Parties, asset: &str) -> &'a Party {
    let place = SCOPES.iter().position(|scope| asset.starts_with(scope));
    &parties.all[place.expect("an asset of the street")]
}
