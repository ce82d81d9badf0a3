//! With all terms mixed at random, money among members sums to zero, or to the market's surplus, and energy
//! is conserved.

use study::indicators::sum;
use test_size::quick_or_full;

use crate::folder::{self, column, community, meters};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
/// From 1 June 2026 10:00 until the next afternoon.
const QUARTERS: usize = 112;

struct Random(u64);

impl Random {
    fn below(&mut self, end: u16) -> u16 {
        self.0 = allocation::splitmix64(self.0);
        u16::try_from(self.0 % u64::from(end)).expect("small")
    }

    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[usize::from(self.below(60)) % choices.len()]
    }

    /// Returns some of the lines.
    fn some(&mut self, lines: &[&str]) -> String {
        let lines: Vec<&str> = lines.iter().copied().filter(|_| self.below(3) == 0).collect();
        lines.join("\n") + "\n"
    }

    fn agreement(&mut self) -> String {
        let seller = usize::from(self.below(4));
        let buyer = (seller + 1 + usize::from(self.below(3))) % 4;
        let kind = self.pick(&[
            "'matched'",
            "'as_available'",
            "'firm'\nat_most = '300 Wh'",
            "'cfd'\nindex = 'spot'",
        ]);
        let mut terms = self.some(&["share = '1/3'", "valid_until = '2026-06-01'"]);
        if !kind.contains("cfd") {
            terms += &self.some(&["grid_community = '1.3 ct'", "vat = true"]);
        }
        format!(
            "[[ppa]]\nseller = '{}'\nbuyer = '{}'\nprice = '9.7 ct'\ndelivery = {kind}\n{terms}",
            NAMES[seller], NAMES[buyer]
        )
    }

    /// Returns a community with two tariffs, or with one whose prices are all 0.
    fn community(&mut self, is_free: bool) -> String {
        let fees = [
            "monthly = '7 EUR'",
            "monthly_community = '1 EUR'",
            "vat = '19 %'",
            "imbalance_buy = '47 ct'\nimbalance_sell = { series = 'spot', plus = '-3 ct' }",
            "at = [{ days = 'tue', grid = '3 ct' }]",
        ];
        let mut parts = vec![match is_free {
            true => community(&[], "buy = '0 ct'"),
            false => community(
                &[],
                &format!(
                    "buy = {{ series = 'spot', plus = '5 ct' }}\nsell = {{ series = 'spot' }}\n{}",
                    self.some(&fees)
                ),
            ),
        }];
        parts.push(format!(
            "[[tariff]]\nname = 'flat'\nbuy = '31 ct'\nsell = '7 ct'\n{}",
            self.some(&fees)
        ));
        for name in NAMES {
            let dates = self.pick(&["", "", "from = '2026-06-02'", "until = '2026-06-01'"]);
            let terms = self.some(&[
                "participation = '37 %'",
                "scale_production = '170 %'",
                if is_free { "" } else { "tariff = 'flat'" },
            ]);
            parts.push(format!("[[member]]\nname = '{name}'\n{dates}\n{terms}"));
        }
        for _ in 0..self.below(4) {
            parts.push(
                self.agreement()
                    .replace("1.3 ct", if is_free { "0 ct" } else { "1.3 ct" }),
            );
        }
        let key = self.pick(&[
            "'dynamic'",
            "'fixed'\nshares = { a = '30 %', b = '1/3', c = '20 %' }",
        ]);
        parts.push(format!(
            "[sharing]\nkey = {key}\nprice = '11 ct'\n{}",
            self.some(&["vat = true", "first = [['b']]"])
        ));
        if self.below(3) > 0 {
            parts.push(format!(
                "[market]\nkind = {}\nbids = {}\nforecast = {}\n",
                self.pick(&["'uniform'\nk = '1/3'", "'pay-as-bid'"]),
                self.pick(&["'tariff'", "{ random = 3 }"]),
                self.pick(&["'exact'", "'yesterday'", "'yesterday'"]),
            ));
        }
        parts.concat()
            + "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'EUR/MWh'\n\
               [sweep]\n'sharing.price' = ['11 ct', 'marginal', 'mid-market', 'supply-demand', 'bill-sharing-period']"
    }

    /// Returns three blocks of batteries and cars.
    fn batteries(&mut self) -> String {
        let block = |number: u16| {
            let members = self.pick(&["'*'", "'a'", "'b', 'c'"]);
            let control = self.pick(&["own-use", "own-bill", "community"]);
            let key = self.pick(&[
                "",
                "initial = '600 Wh'",
                "feeds_back = true",
                "feeds_back = false",
            ]);
            let trips = "trips = [{ from = '15:00', until = '19:30', energy = '700 Wh', needs = '900 Wh' }]";
            format!(
                "[[battery]]\nname = 'b{number}'\nmembers = [{members}]\ncapacity = '{} Wh'\npower = '{} W'\nefficiency = '{} %'\n\
                 control = '{control}'\n{key}\n{}\n",
                1_000 + self.below(3_000),
                500 + self.below(3_000),
                70 + self.below(31),
                if key.starts_with("feeds_back") { trips } else { "" }
            )
        };
        (0..3).map(block).collect()
    }

    fn study(&mut self, is_free: bool, rest: &str) -> study::Study {
        let mut flows = || (self.below(500).into(), (self.below(2) * self.below(1_500)).into());
        let columns = NAMES.map(|_| (0..QUARTERS).map(|_| flows()).collect::<Vec<(i64, i64)>>());
        let members: Vec<(&str, &[_])> = NAMES.into_iter().zip(columns.iter().map(Vec::as_slice)).collect();
        let row = |hour: i32| {
            format!(
                "2026-06-0{}T{:02}:00Z,{}\n",
                1 + hour / 24,
                hour % 24,
                i32::from(self.below(300)) - 80
            )
        };
        let prices = "start,price\n".to_owned() + &(0..48).map(row).collect::<String>();
        let text = self.community(is_free) + rest;
        let study = folder::study(&text, &[("m.csv", &meters(&members)), ("p.csv", &prices)]);
        study.unwrap_or_else(|error| panic!("{error}\n{text}")).0
    }
}

/// Returns the reported surplus of each variant's pay-as-bid auction, in millionths.
fn market_surplus(study: &study::Study) -> Vec<i64> {
    let mut totals = study.variants.iter().map(|(_, outcome)| sum(&outcome.accounts));
    if totals.all(|all| all.paid == all.received) {
        return vec![0; study.variants.len()];
    }
    let cells = column(study, "variants", "market_surplus");
    cells
        .iter()
        .map(|cell| cell.replace('.', "").parse().unwrap_or(0))
        .collect()
}

#[test]
fn money_among_members_sums_to_zero_and_energy_is_conserved() {
    let (mut traded, mut with_surplus) = (0, 0);
    for seed in 0..quick_or_full(8, 60) {
        let is_free = seed % 4 == 0;
        let study = Random(seed).study(is_free, "");
        let assessment = study.assess().expect("assessed");
        let surplus = market_surplus(&study);
        with_surplus += usize::from(surplus.iter().any(|amount| *amount != 0));
        for (index, (_, outcome)) in study.variants.iter().enumerate() {
            let all = sum(&outcome.accounts);
            assert_eq!(
                (all.paid, all.bought),
                (all.received + surplus[index], all.sold),
                "seed {seed}"
            );
            assert!(!is_free || all.bill == 0, "seed {seed}: nobody outside is paid");
            for (one, figures) in outcome.accounts.iter().zip(assessment.members(index)) {
                assert_eq!(
                    one.made + one.bought + one.from_grid,
                    one.used + one.sold + one.to_grid,
                    "seed {seed}"
                );
                assert!(
                    one.own_use + figures.covered <= one.used && one.own_use + figures.supplied <= one.made,
                    "seed {seed}"
                );
            }
            for quarter in &outcome.quarters {
                assert_eq!(
                    quarter.made + quarter.from_grid,
                    quarter.used + quarter.to_grid,
                    "seed {seed}"
                );
            }
            traded += all.bought;
        }
    }
    assert!(
        traded > quick_or_full(100_000, 1_000_000) && with_surplus > quick_or_full(0, 5),
        "{traded} {with_surplus}"
    );
}

#[test]
fn batteries_conserve_energy_and_money() {
    let mut moved = 0;
    for seed in 200..quick_or_full(201, 216) {
        let mut random = Random(seed);
        let blocks = random.batteries();
        let study = random.study(false, &format!("\n[results]\nmember_quarters = true\n{blocks}"));
        let folder = tempfile::tempdir().expect("a folder");
        let (assessment, surplus) = (study.assess().expect("assessed"), market_surplus(&study));
        assessment.write(folder.path()).expect("written");
        for table in [
            "variants.csv",
            "members.csv",
            "quarters.csv",
            "member_quarters.csv",
        ] {
            let mut reader = csv::Reader::from_path(folder.path().join(table)).expect("the table");
            let headings = reader.headers().expect("headings").clone();
            for row in reader.records().map(|row| row.expect("a row")) {
                let total = |names: [&str; 4]| -> i64 {
                    let cells = headings
                        .iter()
                        .zip(&row)
                        .filter(|(name, cell)| names.contains(name) && !cell.is_empty());
                    cells
                        .map(|(_, cell)| cell.parse::<i64>().expect("a number"))
                        .sum()
                };
                assert_eq!(
                    total([
                        "produced_wh",
                        "discharged_wh",
                        "from_community_wh",
                        "from_grid_wh"
                    ]),
                    total(["used_wh", "charged_wh", "to_community_wh", "to_grid_wh"]),
                    "seed {seed}, {table}"
                );
                moved += total(["discharged_wh"; 4]);
            }
        }
        for (index, (_, outcome)) in study.variants.iter().enumerate() {
            let all = sum(&outcome.accounts);
            assert_eq!(
                (all.paid, all.bought),
                (all.received + surplus[index], all.sold),
                "seed {seed}"
            );
            for one in assessment.members(index).iter().chain([&assessment.total(index)]) {
                for ratio in [one.self_sufficiency(), one.self_consumption()] {
                    assert!((0.0..=1.0).contains(&ratio.expect("known")), "seed {seed}");
                }
            }
        }
    }
    assert!(moved > quick_or_full(5_000, 100_000), "{moved}");
}

#[test]
fn single_quarter_hours_add_up_to_the_bills_of_the_parallel_run() {
    for seed in 100..quick_or_full(102, 106) {
        let study = Random(seed).study(false, "\n[results]\nmember_quarters = true");
        let bills = column(&study, "member_quarters", "bill");
        // The last variant pools its bills after the last quarter-hour.
        for ((_, outcome), rows) in study.variants[..5]
            .iter()
            .zip(bills.chunks(QUARTERS * NAMES.len()))
        {
            for (member, account) in outcome.accounts.iter().enumerate() {
                let own = rows.iter().skip(member).step_by(NAMES.len());
                let bill: i64 = own
                    .map(|bill| bill.replace('.', "").parse::<i64>().expect("a number"))
                    .sum();
                assert_eq!(bill, account.bill, "seed {seed}");
            }
        }
    }
}
