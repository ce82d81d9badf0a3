//! Plans are small, can be interrupted anywhere, and repair what was changed by hand.

use community::layout::{self, Ids, Observed, Plan, Reader};
use community::{ALWAYS, Meter, Quantities, Series, SeriesSet, Share, Stored as _, Terms};
use ledger::model::contract::Change;
use ledger::{Action, Epoch};
use loggen::cluster::Cluster;
use phrases::{Says as _, phrase};
use study::Operation;
use test_size::quick_or_full;

use super::generate::{DAYS, midnight};
use super::{Case, script};

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

fn member(name: &str, keys: &str) -> String {
    format!("[[member]]\nname = '{name}'\n{keys}\n")
}

impl Case {
    fn read(&mut self, text: &str) {
        self.write("community.toml", text);
        self.terms = Operation::read(&self.folder.path().join("community.toml"), None)
            .expect("a valid file")
            .terms;
    }

    /// Reads a file with these blocks, and a dynamic key.
    fn read_blocks(&mut self, blocks: &str) {
        self.read(&format!(
            "name = 'street'\ntime_zone = 'Europe/Vienna'\nfiles = [{{ path = 'm.csv' }}]\n[operation]\nfrom = '2026-09-29'\n\
             [[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'EUR/MWh'\n\
             [[tariff]]\nname = 't'\nbuy = '20 ct'\nsell = '5 ct'\n[sharing]\nkey = 'dynamic'\nprice = '10 ct'\n{blocks}"
        ));
    }

    fn try_plan(&self) -> Result<Plan, community::Error> {
        let sent = Observed::of(&self.cluster.ledger, &self.ids)?.to_bytes();
        Plan::new(
            &self.ids,
            &self.terms,
            &self.series,
            &Observed::from_bytes(&sent)?,
        )
    }

    fn plan(&self) -> Plan {
        self.try_plan().expect("a plan")
    }

    /// Executes the plan, and returns how many assets and contracts it set.
    fn execute(&mut self) -> [usize; 2] {
        let plan = self.plan();
        plan.stages()
            .concat()
            .into_iter()
            .for_each(|action| self.act(action));
        assert!(self.plan().is_empty());
        [plan.assets(), plan.contracts()]
    }

    fn script(&mut self, line: &str) {
        self.act(script::parse(line).expect("an action"));
    }

    /// Books and seals these meters' values in the first epoch.
    fn seal(&mut self, drawn: &[(impl std::fmt::Display, i64)]) -> Quantities {
        let first = midnight(0);
        let totals: Vec<_> = drawn
            .iter()
            .map(|(meter, energy)| format!("street/meter/{meter} {first} {energy} label=m"))
            .collect();
        self.script(&format!("total {}", totals.join(", ")));
        self.script(&format!("epoch {first}"));
        let (ledger, mut quantities) = (&self.cluster.ledger, Quantities::new(&self.terms));
        let reader = Reader::new(ledger, &self.ids, &self.terms).expect("a reader");
        reader
            .read_resident(ledger, first, &mut quantities)
            .expect("quantities");
        quantities
    }
}

#[test]
fn a_plan_can_be_interrupted_anywhere_and_meters_keep_their_dates() {
    for seed in 0..quick_or_full(5, 25) {
        let mut case = Case::new(seed);
        let mut meters = case.meters();
        for round in 0..4 {
            case.edit(&(0..DAYS));
            case.read(&case.community.text());
            meters.extend(case.meters());
            let planned = case.plan().stages().concat().len();
            // Every other plan is abandoned halfway, for the next edit.
            for _ in 0..if round % 2 == 0 { planned / 2 } else { planned } {
                let plan = case.plan();
                let is_complete = layout::check(&case.cluster.ledger, &case.ids, &case.terms).is_ok();
                assert_eq!(is_complete, plan.assets() + plan.contracts() == 0);
                let mut stage = plan.stages().remove(0);
                let any = case.rng.below(stage.len() as u64) as usize;
                case.act(stage.remove(any));
            }
        }
        assert!(case.plan().is_empty());
        for id in meters.iter().map(|number| format!("z{number}")) {
            for at in case
                .epochs
                .iter()
                .copied()
                .chain([midnight(0) - 1, midnight(DAYS)])
            {
                let owner = case.terms.expected_meters(at).find(|(_, meter)| meter.id == id);
                let rule = case
                    .cluster
                    .ledger
                    .rule_in(&case.ids.meter(&id).expect("an id"), epoch(at));
                assert_eq!(
                    rule.from
                        .as_ref()
                        .and_then(|above| above.as_str().rsplit('/').next()),
                    owner.map(|((member, _), _)| &*case.terms.members[member].id),
                    "{id} in {at}"
                );
            }
        }
    }
}

#[test]
fn an_edit_touches_only_what_it_concerns() {
    let mut case = Case::new(0);
    let mut apply = |blocks: &[&str]| {
        case.read_blocks(&(blocks.concat() + &member("y", "") + &member("z", "")));
        case.execute()
    };
    let stays = member("old", "meters = ['flat']");
    let leaves = member("old", "meters = ['flat']\nuntil = '2026-10-09'");
    let moves_in = member("new", "meters = ['flat']\nfrom = '2026-10-10'");
    let exchanged = member(
        "old",
        "meters = [{ id = 'flat', until = '2026-10-04' }, { id = 'b', from = '2026-10-05' }]",
    );
    assert_eq!(apply(&[&stays]), [7, 3]);
    assert_eq!(
        apply(&["at = [{ from = '2026-10-01', price = '9 ct' }]\n", &stays]),
        [0, 0]
    );
    assert_eq!(apply(&[&leaves, &moves_in]), [2, 2]);
    assert_eq!(apply(&[&stays]), [2, 2], "the move is undone");
    assert_eq!(apply(&[&exchanged]), [2, 0]);
}

#[test]
fn agreements_are_served_in_order_and_a_firm_shortfall_comes_from_the_grid() {
    let mut case = Case::new(0);
    let ppa = |seller, buyer, keys| {
        format!("[[ppa]]\nseller = '{seller}'\nbuyer = '{buyer}'\nprice = '9 ct'\n{keys}\n")
    };
    let agreements = [
        ppa("b", "c", ""),
        ppa("a", "c", ""),
        ppa("c", "d", ""),
        ppa("e", "d", "delivery = 'firm'\nat_most = '300 Wh'"),
    ];
    case.read_blocks(
        &(["a", "b", "c", "d", "e"].map(|name| member(name, "")).concat() + &agreements.concat()),
    );
    case.execute();
    let sealed = case.seal(&[("a", -1000), ("b", -400), ("c", 500), ("d", 2000), ("e", -100)]);
    assert_eq!(sealed.agreements, [400, 100, 0, 300]);
    assert_eq!(
        Vec::from_iter(sealed.members.iter().map(|member| member.shared)),
        [0, 0, 0, 900, 0]
    );
}

#[test]
fn edits_by_hand_stop_billing_until_they_are_undone() {
    let mut case = Case::new(0);
    // Later rules refuse the order that splits the pool.
    case.cluster = Cluster::with_rules(5);
    case.read_blocks(&(member("a", "") + &member("b", "")));
    case.execute();
    let change = |id: &str, change, from| Action::ChangeContractFrom {
        contract: id.parse().expect("an id"),
        change,
        valid_from: epoch(from),
    };
    let reorder = Action::SetMeritOrder {
        asset: case.ids.community(),
        contracts: vec!["street/1".parse().expect("an id")],
    };
    for edit in [change("street/2", Change::Suspend, midnight(3)), reorder] {
        case.act(edit);
        let refusal = layout::check(&case.cluster.ledger, &case.ids, &case.terms).expect_err("edited");
        assert!(refusal.to_string().contains("community apply"), "{refusal}");
        case.execute();
    }
    let mut terms = case.cluster.ledger.terms_numbered(0).expect("a contract").clone();
    terms.id = "outside".parse().expect("an id");
    case.act(Action::AddContract {
        terms,
        status: ledger::model::contract::Status::Active,
        priority: 0,
    });
    let refusal = case.try_plan().expect_err("a foreign contract").to_string();
    assert!(
        refusal.contains("`outside`") && refusal.contains("contract.cancel"),
        "{refusal}"
    );
    case.act(change("outside", Change::Cancel, 0));
    assert!(case.plan().is_empty());
}

#[test]
fn only_a_change_of_a_billed_month_needs_the_admins() {
    let mut case = Case::new(0);
    let spot = |day: u64, price: i64| {
        SeriesSet::from([(
            "spot".to_owned(),
            Series::new(midnight(day), vec![Some(price); 192]),
        )])
    };
    let file = |spot_from: &str, joins: &str| {
        format!("at = [{{ from = '{spot_from}', price = {{ series = 'spot' }} }}]\n")
            + &member("b", &format!("from = '{joins}'"))
            + &member("a", "")
    };
    case.read_blocks(&file("2026-10-01", "2026-10-05"));
    case.execute();
    case.bill(9);
    // Prices of 30 September and 1 October, of which only the latter are used.
    case.series = spot(1, 5);
    case.read_blocks(&file("2026-10-01", "2026-10-01"));
    assert_eq!((case.plan().reopens, case.plan().prices[0].added), (None, 96));
    case.execute();
    case.series = spot(3, 6);
    case.execute();
    case.series = spot(1, 5);
    assert!(case.plan().is_empty(), "a later file erases no price");

    case.read_blocks(&file("2026-09-30", "2026-09-30"));
    let plan = case.plan();
    assert_eq!((plan.reopens, plan.approvals.len()), (Some(super::month(9)), 2));
    assert_eq!(
        plan.stages()[0],
        plan.approvals,
        "one round, before anything changes"
    );
    case.terms.currency = "CHF".to_owned();
    let refusal = case.try_plan().expect_err("another currency").to_string();
    assert!(refusal.says(phrase!("billed in EUR")), "{refusal}");
}

#[test]
fn two_thousand_members_take_few_actions_and_two_seals_each() {
    let mut case = Case::new(0);
    case.terms = Terms::new("EUR".to_owned(), community::Calendar::default(), midnight(0));
    case.terms.tariffs.push(community::Tariff::default());
    for id in (0..2000).map(|number| number.to_string()) {
        let mut member =
            community::Member::new(id.clone(), 0, midnight(0)..u64::MAX, vec![Meter::new(id, ALWAYS)]);
        member.shares.push(Share::new(ALWAYS, 0, None));
        case.terms.members.push(member);
    }
    assert_eq!(case.plan().stages().concat().len(), 8);
    case.execute();
    let sealed = case.seal(&Vec::from_iter(
        (0..2000).map(|id| (id, if id < 500 { -150 } else { 100 })),
    ));
    assert!(sealed.members[500..].iter().all(|member| member.shared == 50));
    let stored = case
        .cluster
        .ledger
        .resident_epoch(epoch(midnight(0)))
        .expect("in memory");
    assert_eq!((stored.seal_count(), stored.len()), (4001, 7001));

    // Another community, whose name begins alike, is left alone.
    case.ids = Ids::new("str").expect("an id");
    case.terms.members.truncate(1);
    assert_eq!(case.execute(), [3, 1]);
}
