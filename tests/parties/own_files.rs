//! Each party imports its own file when it has it, so that every later file corrects what the nodes have
//! sealed.

use std::fmt::Write as _;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};
use ledger::Role;
use phrases::{Says as _, phrase};
use serde_json::Value;

use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::{NAMES, Parties, Party};

const DAYS: u64 = 3;
const EPOCHS: u64 = 96 * DAYS;
/// The lifetime cap of the factory's PPA, which runs out on the second day.
const CAP_WH: u64 = 25_000;

/// A party's energy in an epoch of the period. The cooperative feeds it in, and the others draw it.
fn energy_wh(party: usize, epoch: u64) -> u64 {
    let scatter = epoch * epoch * 7_919 + epoch * 31;
    [150 + scatter % 307, 100 + scatter % 173, 80 + scatter % 139][party]
}

#[derive(Default)]
struct Delivered {
    factory_wh: u64,
    grid_wh: u64,
}

/// What the factory and the grid's depot get, in that merit order.
fn delivered() -> Delivered {
    let mut delivered = Delivered::default();
    for epoch in 0..EPOCHS {
        let first = energy_wh(0, epoch)
            .min(energy_wh(1, epoch))
            .min(CAP_WH - delivered.factory_wh);
        delivered.factory_wh += first;
        delivered.grid_wh += (energy_wh(0, epoch) - first).min(energy_wh(2, epoch));
    }
    delivered
}

#[track_caller]
fn work(party: &Party, command: &str) -> String {
    party.ok(&Vec::from_iter(command.split(' ').chain(["--key", "work.key"])))
}

#[track_caller]
fn answer(party: &Party, command: &str) -> Value {
    work(party, command).parse().expect("JSON")
}

/// Three parties, of which the first sells to the others. Their period ended two days ago.
struct Street {
    parties: Parties,
    first_day: Date,
}

impl Street {
    fn found(cap: &str) -> Street {
        let mut parties = Parties::found_with("", &["--epoch-minutes", "15"]);
        parties.all.iter_mut().for_each(Party::spawn);
        parties.all.iter_mut().for_each(Party::wait_ready);
        for (party, name) in parties.all.iter().zip(NAMES) {
            let key = party.key("work.key");
            parties.grant(&key, Role::Operator, &format!("{name}/"));
            parties.grant(&key, Role::Metering, &format!("{name}/"));
            work(party, &format!("call asset.upsert assetId={name}/meter"));
        }

        let first_day = Timestamp::now().to_zoned_datetime(TimeZone::UTC).date() - 5.days();
        let street = Street { parties, first_day };
        for (buyer, extra) in [("factory", cap), ("grid", "")] {
            let sides = format!("--seller coop/meter --buyer {buyer}/meter");
            let terms = format!("--energy 1kWh --price 10ct --from {first_day}{extra}");
            work(
                &street.parties.all[0],
                &format!("ppa add {buyer} {sides} {terms}"),
            );
            street.party(buyer).run(&["approve", buyer, "--key", "work.key"]);
            street.approve_all();
        }
        street
    }

    fn party(&self, name: &str) -> &Party {
        &self.parties.all[NAMES.iter().position(|known| *known == name).expect("a party")]
    }

    fn approve_all(&self) {
        for party in &self.parties.all {
            for action in answer(party, "pending --json")["actions"]
                .as_array()
                .expect("a list")
            {
                let digest = action["digest"].as_str().expect("a digest");
                party.run(&["approve", digest, "--key", "work.key"]);
            }
        }
    }

    fn import(&self, place: usize, flags: &str) {
        let heading = if place == 0 { "Feed-in" } else { "Consumption" };
        let start = self
            .first_day
            .to_zoned_datetime(TimeZone::UTC)
            .expect("a day")
            .timestamp();
        let mut text = format!("meter,start,{heading} (Wh)\n");
        for epoch in 0..EPOCHS {
            let time = start + (15 * epoch.cast_signed()).minutes();
            writeln!(text, "{}/meter,{time},{}", NAMES[place], energy_wh(place, epoch)).expect("written");
        }

        let party = &self.parties.all[place];
        std::fs::write(party.dir.join("values.csv"), text).expect("written");
        work(party, &format!("import values.csv{flags}"));
    }

    fn status(&self) -> Value {
        answer(&self.parties.all[0], "call cluster.status")
    }

    fn applied(&self) -> u64 {
        self.status()["applied"].as_u64().expect("an index")
    }

    /// Kills the leader as soon as the log grows, which is within its first waves, and starts it again.
    fn kill_leader_while_sealing(&mut self, applied_before: u64) {
        let leader = eventually("the nodes seal", SOON, || {
            let status = self.status();
            let has_grown = status["applied"].as_u64() > Some(applied_before);
            status["leader"].as_u64().filter(|_| has_grown)
        });
        let leader = &mut self.parties.all[leader as usize - 1];
        leader.kill9();
        leader.spawn();
        leader.wait_ready();
    }

    fn period(&self) -> String {
        let last_day = self.first_day + (DAYS.cast_signed() - 1).days();
        format!("--from {} --to {last_day}", self.first_day)
    }

    /// Waits until the files so far are sealed. The others' may still be missing, so it takes a draft.
    fn await_seals(&self, name: &str) {
        let line = format!("bill {name}/meter {} --wait --timeout 120 --draft", self.period());
        let draft = work(self.party(name), &line);
        assert!(draft.omits(phrase!("NOT FINAL")), "{draft}");
    }

    /// Waits for a party's final bill.
    fn bill(&self, name: &str) -> String {
        work(
            self.party(name),
            &format!("bill {name}/meter {} --wait --timeout 120", self.period()),
        )
    }

    #[track_caller]
    fn check_bill(&self, name: &str, energy_wh: u64, cents_per_kwh: u64) {
        let millionths = energy_wh * cents_per_kwh * 10;
        let amount = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
        let bill = self.bill(name);
        assert!(bill.contains(&amount), "{name} should pay {amount}: {bill}");
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_bills_are_right_although_the_leader_is_killed_in_every_step() {
    let mut street = Street::found(&format!(" --total {CAP_WH}Wh"));

    for place in [0, 2, 1] {
        street.import(place, "");
        street.kill_leader_while_sealing(street.applied());
        street.await_seals(NAMES[place]);
    }
    let Delivered { factory_wh, grid_wh } = delivered();
    assert_eq!(factory_wh, CAP_WH);
    street.check_bill("factory", factory_wh, 10);
    street.check_bill("grid", grid_wh, 10);

    let change = "ppa change grid --price 13ct --from start --key work.key";
    street.party("coop").run(&Vec::from_iter(change.split(' ')));
    street.approve_all();
    street.kill_leader_while_sealing(street.applied());
    street.check_bill("factory", factory_wh, 10);
    street.check_bill("grid", grid_wh, 13);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_later_files_and_a_signing_client_take_few_entries_and_no_archive_files() {
    let street = Street::found("");
    let operator = street.party("coop").key("work.key");
    street.parties.grant(&operator, Role::Operator, "*");
    street.parties.grant(&operator, Role::Auditor, "*");

    for (place, flags) in [(0, " --seal"), (1, ""), (2, "")] {
        let before = street.applied();
        street.import(place, flags);
        street.await_seals(NAMES[place]);
        let entries = street.applied() - before;
        assert!(
            entries < EPOCHS / 3,
            "{entries} entries for the file of {}",
            NAMES[place]
        );
    }
    let factory_wh = (0..EPOCHS).map(|epoch| energy_wh(0, epoch).min(energy_wh(1, epoch)));
    street.check_bill("factory", factory_wh.sum(), 10);

    let epochs = answer(street.party("coop"), "call balancing.epochs limit=1000");
    let epochs = epochs.as_array().expect("a list");
    assert_eq!(epochs.len() as u64, EPOCHS);
    assert!(epochs.iter().all(|epoch| epoch["archived"] == false));

    // A tick of the leader may fall into this time.
    let before = street.applied();
    let sealed = work(street.party("coop"), "seal --month 2025-02");
    assert!(sealed.says(phrase!("0 of 2688 epochs")), "{sealed}");
    assert!(street.applied() - before <= 2);
}
