//! Random communities from 29 September to 2 November 2026 in Vienna, and random edits of their files.

use std::fmt::Write as _;
use std::ops::Range;

use jiff::ToSpan as _;
use jiff::civil::{Date, date};
use loggen::Rng;

pub const DAYS: u64 = 35;
/// The day on which the clocks go back. Firm agreements, which need a seal in every epoch, apply only then.
pub const LONG_DAY: u64 = 26;
const RULES: [&str; 4] = ["mid-market", "supply-demand", "marginal", "bill-sharing"];

fn day(index: u64) -> Date {
    date(2026, 9, 29) + index.cast_signed().days()
}

/// Returns a day's first epoch.
pub fn midnight(index: u64) -> u64 {
    let start = day(index).in_tz("Europe/Vienna").expect("a known zone");
    start.timestamp().as_second().unsigned_abs() / 900
}

#[derive(Clone)]
pub struct Member {
    pub id: u64,
    tariff: u64,
    days: Range<u64>,
    /// Each meter's number, and its dates as TOML.
    pub meters: Vec<(u64, String)>,
}

/// A sharing key, which applies to whichever members the file has.
struct Key {
    is_fixed: bool,
    /// A bit for each member's id.
    first: u64,
    /// How many shares go to nobody.
    spare: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edit {
    Join,
    Leave,
    Move,
    Remove,
    ExchangeMeter,
    DatePrice,
    ReplacePrice,
    DateKey,
    DateFee,
    AddAgreement,
    RemoveAgreement,
}

pub const EDITS: [Edit; 11] = [
    Edit::Join,
    Edit::Leave,
    Edit::Move,
    Edit::Remove,
    Edit::ExchangeMeter,
    Edit::DatePrice,
    Edit::ReplacePrice,
    Edit::DateKey,
    Edit::DateFee,
    Edit::AddAgreement,
    Edit::RemoveAgreement,
];

pub struct Community {
    pub members: Vec<Member>,
    next_id: u64,
    /// The seller, the buyer and the other terms.
    agreements: Vec<(u64, u64, String)>,
    price: String,
    has_vat: bool,
    key: Key,
    later_keys: Vec<(u64, Key)>,
    later_prices: Vec<String>,
    later_fees: Vec<String>,
}

fn index(rng: &mut Rng, count: usize) -> usize {
    rng.below(count as u64) as usize
}

fn price(rng: &mut Rng) -> String {
    match rng.chance(30) {
        true => format!(
            "{{ series = 'spot', times = '{} %', plus = '1.5 ct' }}",
            80 + rng.below(40)
        ),
        false => format!("'{}.{} ct'", 3 + rng.below(20), rng.below(100)),
    }
}

fn sharing_price(rng: &mut Rng) -> String {
    match rng.chance(40) {
        true => format!("'{}'", rng.pick(&RULES)),
        false => price(rng),
    }
}

fn key(rng: &mut Rng) -> Key {
    Key {
        is_fixed: rng.chance(40),
        first: if rng.chance(40) { rng.roll() } else { 0 },
        spare: rng.below(2),
    }
}

impl Community {
    pub fn new(rng: &mut Rng) -> Self {
        let mut community = Self {
            members: Vec::new(),
            next_id: 0,
            agreements: Vec::new(),
            price: sharing_price(rng),
            has_vat: rng.chance(50),
            key: key(rng),
            later_keys: Vec::new(),
            later_prices: Vec::new(),
            later_fees: Vec::new(),
        };
        for _ in 0..3 + rng.below(3) {
            community.edit(Edit::Join, 0, rng);
        }
        for _ in 0..rng.below(5) {
            community.edit(Edit::AddAgreement, 0, rng);
        }
        community
    }

    fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    fn join(&mut self, days: Range<u64>, meters: Vec<(u64, String)>, rng: &mut Rng) {
        let member = Member {
            id: self.new_id(),
            tariff: rng.below(2),
            days,
            meters,
        };
        self.members.insert(index(rng, self.members.len() + 1), member);
    }

    /// Makes an edit from a day on, if it has a date. Returns whether it was possible.
    pub fn edit(&mut self, edit: Edit, from: u64, rng: &mut Rng) -> bool {
        let chosen = index(rng, self.members.len().max(1));
        let is_unchanged = self.members.get(chosen).is_some_and(|member| {
            member.days.start < from
                && from < member.days.end
                && member.meters.iter().all(|(_, dates)| dates.is_empty())
        });
        match edit {
            Edit::Join => {
                let meters = (0..=rng.below(2))
                    .map(|_| (self.new_id(), String::new()))
                    .collect();
                self.join(from..DAYS, meters, rng);
            }
            Edit::Leave | Edit::Move if is_unchanged => {
                let Member { days, meters, .. } = self.members[chosen].clone();
                self.members[chosen].days.end = from;
                if edit == Edit::Move {
                    self.join(from..days.end, meters, rng);
                }
            }
            Edit::Remove if self.members.len() > 3 => {
                let id = self.members.remove(chosen).id;
                self.agreements
                    .retain(|(seller, buyer, _)| id != *seller && id != *buyer);
            }
            Edit::ExchangeMeter if is_unchanged => {
                let new = (self.new_id(), format!(", from = '{} 11:30'", day(from)));
                let meters = &mut self.members[chosen].meters;
                meters[0].1 = format!(", until = '{} 11:30'", day(from));
                meters.push(new);
            }
            Edit::DatePrice => {
                let times = rng.pick(&["", "from = '22:00', until = '06:00', ", "days = 'sat, sun', "]);
                self.later_prices.push(format!(
                    "{{ valid_from = '{}', {times}price = {} }}",
                    day(from),
                    sharing_price(rng)
                ));
            }
            Edit::ReplacePrice => self.price = sharing_price(rng),
            Edit::DateKey => self.later_keys.push((from, key(rng))),
            Edit::DateFee => self.later_fees.push(format!(
                "{{ from = '{}', monthly_community = '{}.37 EUR', vat = '{} %' }}",
                day(from),
                rng.below(9),
                rng.below(25)
            )),
            Edit::AddAgreement => self.add_agreement(chosen, from, rng),
            Edit::RemoveAgreement if !self.agreements.is_empty() => {
                self.agreements.remove(index(rng, self.agreements.len()));
            }
            _ => return false,
        }
        true
    }

    fn add_agreement(&mut self, seller: usize, from: u64, rng: &mut Rng) {
        let count = self.members.len();
        let buyer = (seller + 1 + index(rng, count - 1)) % count;
        let has_cfd = self.agreements.iter().any(|(.., terms)| terms.contains("cfd"));
        let deliveries = ["cfd", "matched", "matched", "as_available", "firm"];
        let delivery = rng.pick(&deliveries[usize::from(has_cfd)..]);
        let (first, last) = match delivery {
            "firm" => (LONG_DAY, LONG_DAY),
            _ => (from, from + rng.below(2 * DAYS)),
        };
        let mut terms = vec![
            format!("delivery = '{delivery}'\nprice = {}", price(rng)),
            format!("valid_from = '{}'\nvalid_until = '{}'", day(first), day(last)),
            format!(
                "at = [{{ from = '10:00', until = '15:00', price = {} }}]",
                price(rng)
            ),
        ];
        if delivery == "firm" || rng.chance(60) {
            terms.push(format!("at_most = '{} Wh'", 1 + rng.below(2_000)));
        }
        terms.push(match delivery {
            "cfd" => "index = 'spot'".to_owned(),
            _ => rng
                .pick(&["", "vat = true", "grid_community = '1 ct'"])
                .to_owned(),
        });
        terms.push(["", "priority = 0", "", "priority = 2"][(seller + 2 * buyer) % 4].to_owned());
        let agreement = (self.members[seller].id, self.members[buyer].id, terms.join("\n"));
        self.agreements
            .insert(index(rng, self.agreements.len() + 1), agreement);
    }

    fn key_terms(&self, key: &Key) -> Vec<String> {
        let ids = self.members.iter().map(|member| member.id);
        let first: Vec<_> = ids
            .clone()
            .filter(|id| key.first & (1 << id) != 0)
            .map(|id| format!("m{id}"))
            .collect();
        let mut terms = vec![format!("first = [{first:?}]").replace("[[]]", "[]")];
        if key.is_fixed {
            let parts = self.members.len() as u64 + key.spare;
            let shares: Vec<_> = ids.map(|id| format!("m{id} = '1/{parts}'")).collect();
            terms.push(format!("shares = {{ {} }}", shares.join(", ")));
        }
        terms.push(format!(
            "key = '{}'",
            if key.is_fixed { "fixed" } else { "dynamic" }
        ));
        terms
    }

    /// Returns the file with 0 for the supplier's and the grid's prices, unless a price rule depends on them.
    pub fn without_supplier(&self) -> Option<String> {
        let text = self.text().replace("grid = '15 ct'", "grid = '0 ct'");
        let lines = text.lines().map(|line| match line.split_once(" = ") {
            Some((key @ ("buy" | "sell" | "grid" | "grid_community" | "monthly"), _)) => {
                format!("{key} = '0 EUR'\n")
            }
            _ => format!("{line}\n"),
        });
        (!RULES.iter().any(|rule| text.contains(rule))).then(|| lines.collect())
    }

    /// Returns the community file.
    pub fn text(&self) -> String {
        let later_keys = (self.later_keys.iter()).map(|(from, key)| {
            format!(
                "{{ from = '{}', {} }}",
                day(*from),
                self.key_terms(key).join(", ")
            )
        });
        let at: Vec<_> = later_keys.chain(self.later_prices.clone()).collect();
        let mut text = format!(
            "name = 'street'\ntime_zone = 'Europe/Vienna'\nfiles = [{{ path = 'm.csv' }}]\n\
             [operation]\nfrom = '{}'\nuntil = '{}'\n\
             [[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'EUR/MWh'\n\
             [[tariff]]\nname = 't0'\nbuy = '23.7 ct'\nsell = '6.1 ct'\ngrid = '9 ct'\ngrid_community = '4 ct'\n\
             vat = '20 %'\nvat_community = '7 %'\nmonthly = '9 EUR'\nmonthly_community = '1.99 EUR'\nat = [{}]\n\
             [[tariff]]\nname = 't1'\nbuy = {{ series = 'spot', plus = '11 ct' }}\nsell = {{ series = 'spot' }}\n\
             vat = '8.1 %'\nat = [{{ days = 'mon-fri', months = '10', from = '16:00', until = '21:00', grid = '15 ct' }}]\n\
             [sharing]\nprice = {}\nvat = {}\n{}\nat = [{}]\n",
            day(0),
            day(DAYS - 1),
            self.later_fees.join(", "),
            self.price,
            self.has_vat,
            self.key_terms(&self.key).join("\n"),
            at.join(", ")
        );
        for Member {
            id,
            tariff,
            days,
            meters,
        } in &self.members
        {
            let meters: Vec<_> = meters
                .iter()
                .map(|(id, dates)| format!("{{ id = 'z{id}'{dates} }}"))
                .collect();
            let _ = writeln!(
                text,
                "[[member]]\nname = 'm{id}'\ntariff = 't{tariff}'\nfrom = '{}'\nuntil = '{}'\nmeters = [{}]",
                day(days.start),
                day(days.end - 1),
                meters.join(", ")
            );
        }
        for (seller, buyer, terms) in &self.agreements {
            let _ = writeln!(text, "[[ppa]]\nseller = 'm{seller}'\nbuyer = 'm{buyer}'\n{terms}");
        }
        text
    }
}
