//! Laws that hold for random combinations of all features. `GRIDSEAL_SEEDS` sets how many are tried.

use loggen::Rng;
use study::{Account, Study};
use test_size::quick_or_full;
use toml::{Table, Value};

use crate::certified::{LENGTH, draw, run};

/// Random terms with their files, of which the first has the meter values.
#[derive(Clone)]
struct Case {
    seed: u64,
    terms: Table,
    files: Vec<(&'static str, String)>,
}

fn value(text: &str) -> Value {
    text.parse().expect("a TOML value")
}

fn cases() -> impl Iterator<Item = Case> {
    (0..std::env::var("GRIDSEAL_SEEDS")
        .map_or(quick_or_full(4, 24), |seeds| seeds.parse().expect("a number")))
        .map(Case::new)
}

impl Case {
    fn new(seed: u64) -> Self {
        let (text, files) = draw(&mut Rng(seed), LENGTH);
        Self {
            seed,
            terms: text.parse().expect("TOML"),
            files: files.into(),
        }
    }

    fn set(&mut self, key: &str, text: &str) {
        self.terms.insert(key.to_owned(), value(text));
    }

    fn blocks(&mut self, key: &str) -> &mut Vec<Value> {
        self.terms
            .entry(key)
            .or_insert(value("[]"))
            .as_array_mut()
            .expect("a list")
    }

    /// Returns the rows of the meter file, each rewritten from its meter, time, use and production.
    fn meter_rows(&self, write: impl Fn(&str, &str, i64, i64) -> String) -> String {
        let rows = self.files[0]
            .1
            .lines()
            .skip(1)
            .map(|line| line.split(',').collect::<Vec<_>>());
        rows.map(|row| {
            write(
                row[0],
                row[1],
                row[2].parse().expect("Wh"),
                row[3].parse().expect("Wh"),
            )
        })
        .collect()
    }

    fn study(&self) -> Study {
        run(&self.terms.to_string(), &self.files).0
    }

    /// Returns the accounts of the last variant.
    fn accounts(&self) -> Vec<Account> {
        self.study().variants.pop().expect("a variant").1.accounts
    }
}

impl std::fmt::Display for Case {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "seed {}:\n{}", self.seed, self.terms)
    }
}

#[test]
fn a_perfect_forecast_equals_exact() {
    for mut case in cases() {
        let rows = case.meter_rows(|meter, time, used, made| format!("{meter},{time},{}\n", used - made));
        case.files.push(("f.csv", format!("member,time,net_wh\n{rows}")));
        case.terms.remove("trades");
        let market = ["kind = 'uniform'", "kind = 'pay-as-bid', bids.random = 1"][case.seed as usize % 2];
        case.set("market", &format!("{{ {market} }}"));
        let exact = case.accounts();
        case.set("market", &format!("{{ {market}, forecast.file = 'f.csv' }}"));
        assert_eq!(case.accounts(), exact, "{case}");
    }
}

#[test]
fn a_battery_of_0_kwh_changes_nothing() {
    for mut case in cases() {
        let (before, control) = (
            case.accounts(),
            ["own-use", "own-bill", "community"][case.seed as usize % 3],
        );
        let empty = format!(
            "{{ name = 'empty', members = ['*'], capacity = '0 kWh', power = '5 kW', efficiency = '90 %', control = '{control}' }}"
        );
        case.blocks("battery").insert(0, value(&empty));
        assert_eq!(case.accounts(), before, "{case}");
    }
}

#[test]
fn a_contract_worth_0_changes_nothing() {
    for mut case in cases() {
        // Any way of trading makes this fee due.
        case.terms["tariff"][0]
            .as_table_mut()
            .expect("a table")
            .remove("monthly_community");
        let before = case.accounts();
        let nothing = [
            "at_most = '0 Wh'",
            "delivery = 'firm', share = '0 %'",
            "delivery = 'cfd', index = 'spot', share = '0 %'",
            "delivery = 'as_available', at_most = '0 Wh'",
        ][case.seed as usize % 4];
        case.blocks("ppa").insert(
            0,
            value(&format!(
                "{{ seller = 'A', buyer = 'B', price = '5 ct', {nothing} }}"
            )),
        );
        assert_eq!(case.accounts(), before, "{case}");
    }
}

#[test]
fn shifting_load_on_a_flat_tariff_without_production_saves_nothing() {
    for mut case in cases() {
        let rows = case.meter_rows(|meter, time, used, _| format!("{meter},{time},{used}\n"));
        case.files[0].1 = format!("meter,start,consumption (Wh)\n{rows}");
        case.terms.remove("random_ppa");
        case.set("tariff", "[{ name = 'flat', buy = '30 ct', sell = '8 ct' }]");
        let rng = &mut Rng(case.seed);
        let car = format!(
            "{{ name = 'car', members = ['B', 'D'], capacity = '30 kWh', power = '7 kW', efficiency = '100 %', control = '{}', feeds_back = {}, \
             trips = [{{ from = '06:00', until = '{}', energy = '8 kWh' }}] }}",
            rng.pick(&["own-use", "own-bill", "community"]),
            rng.chance(50),
            rng.pick(&["06:15", "10:30", "17:00"])
        );
        case.blocks("battery").push(value(&car));
        let study = case.study();
        let outcome = &study.variants[1].1;
        let saving: i64 = study.savings(outcome).iter().sum();
        // Firm deliveries that nobody needs, and their fees, can only lose money.
        let has_traded = outcome.quarters.iter().any(|quarter| quarter.traded > 0);
        assert!(saving == 0 || saving < 0 && has_traded, "{saving} in {case}");
    }
}

#[test]
fn equal_members_get_equal_results_in_any_order() {
    for mut case in cases() {
        // Random agreements and bids treat members by their position.
        case.terms.retain(|key, block| {
            key != "random_ppa" && block.get("bids").is_none_or(|bids| bids.get("random").is_none())
        });
        for (twin, place) in [("X", 4), ("Y", 0)] {
            let rows = case.meter_rows(|meter, time, used, made| match meter {
                "A" => format!("{twin},{time},{made},{used}\n"),
                _ => String::new(),
            });
            case.files[0].1 += &rows;
            let mut member = case.terms["member"][0].clone();
            member["name"] = twin.into();
            case.blocks("member").insert(place, member);
            for battery in case.blocks("battery") {
                battery["members"]
                    .as_array_mut()
                    .expect("a list")
                    .push(twin.into());
            }
        }
        let accounts = case.accounts();
        case.blocks("member").reverse();
        let reversed = case.accounts();
        for (one, other) in accounts
            .iter()
            .zip(reversed.iter().rev())
            .chain([(&accounts[0], &accounts[5])])
        {
            // Half a watt-hour in each quarter-hour, which costs at most 50 ct per kWh.
            let differences = [
                one.bought - other.bought,
                one.sold - other.sold,
                (one.bill - other.bill) / 500,
            ];
            assert!(
                differences.iter().all(|wh| wh.unsigned_abs() <= LENGTH / 2),
                "{differences:?} in {case}"
            );
        }
    }
}

#[test]
fn a_variant_equals_the_same_terms_run_alone() {
    for mut case in cases() {
        let (mut alone, other) = (case.clone(), Case::new(case.seed + 1_000).terms);
        let mut variant = Table::from_iter([("name".to_owned(), "v".into())]);
        // Tables would be merged, so the variant removes those that the file has, and takes the others from
        // another case.
        for key in ["ppa", "random_ppa", "sharing", "market", "trades"] {
            let was_table = alone.terms.remove(key).is_some_and(|block| block.is_table());
            // Its files may have rows for days on which somebody is no member here.
            let new = other
                .get(key)
                .filter(|block| !was_table && !block.to_string().contains(".csv"));
            alone
                .terms
                .extend(new.map(|block| (key.to_owned(), block.clone())));
            variant.insert(key.to_owned(), new.cloned().unwrap_or(false.into()));
        }
        case.blocks("variant").push(variant.into());
        assert_eq!(case.accounts(), alone.accounts(), "{case}");
    }
}
