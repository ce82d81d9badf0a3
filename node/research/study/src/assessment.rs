//! Computes the indicators by which variants are compared, per member and for the whole community.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use formatting::abridged_list;

use crate::indicators;
use crate::input::community::terms::Ppa;
use crate::input::community::timed::Pricing;
use crate::input::community::{Community, Delivery, SharingPrice};
use crate::input::price_rule::PriceRule;
use crate::ratio::ratio;
use crate::trade::outcome::NetFlow;
use crate::trade::{self, Inputs};
use crate::{Account, CommunityError, Error, Outcome, Study};

/// The indicators of one member, or of the community, under one variant. Energy in watt-hours, money in
/// millionths of the currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Indicators {
    /// Including what cars took.
    used: i64,
    made: i64,
    /// Need that no member covered, and surplus that no member used. With batteries they can exceed `used`
    /// and `made`.
    uncovered: i64,
    unused: i64,
    /// Use that other members' production covered.
    pub covered: i64,
    /// Production that other members used.
    pub supplied: i64,
    /// Against the baseline, so it includes the effect of other tariffs and of batteries.
    pub saving: i64,
    /// Against no trading with the variant's own tariffs and batteries.
    pub saving_by_trading: i64,
    /// Use that the lines could not supply. It lowers the bill, so a saving says little without it.
    pub unserved: i64,
    /// Production that the lines could not take.
    pub curtailed: i64,
    /// The quarter-hours with unserved energy, added up over the members.
    short_quarters: u64,
    /// Whether the unserved energy differs from that without trading.
    is_cut_by_trading: bool,
}

impl Indicators {
    /// The part of the use that the member or other members produced.
    pub fn self_sufficiency(&self) -> Option<f64> {
        ratio((self.used - self.uncovered).max(0), self.used)
    }

    /// The part of the production that the member or other members used.
    pub fn self_consumption(&self) -> Option<f64> {
        ratio((self.made - self.unused).max(0), self.made)
    }

    /// The hours in which a member was not fully supplied.
    pub(crate) fn unserved_hours(&self) -> f64 {
        self.short_quarters as f64 / 4.0
    }

    fn plus(self, other: &Self) -> Self {
        Self {
            used: self.used + other.used,
            made: self.made + other.made,
            uncovered: self.uncovered + other.uncovered,
            unused: self.unused + other.unused,
            covered: self.covered + other.covered,
            supplied: self.supplied + other.supplied,
            saving: self.saving + other.saving,
            saving_by_trading: self.saving_by_trading + other.saving_by_trading,
            unserved: self.unserved + other.unserved,
            curtailed: self.curtailed + other.curtailed,
            short_quarters: self.short_quarters + other.short_quarters,
            is_cut_by_trading: self.is_cut_by_trading || other.is_cut_by_trading,
        }
    }
}

/// A study with its indicators. Variants are addressed by their index in [`Study::variants`].
pub struct Assessment<'a> {
    pub(crate) study: &'a Study,
    /// By variant and member.
    members: Vec<Vec<Indicators>>,
    /// Whether the community's figures follow its net flow. Behind a root limit of 0, the supplier resells
    /// what members feed in, so their accounts overstate the grid. Variants are comparable only if all use
    /// the same definition.
    uses_net_flow: bool,
}

/// Returns each member's bill and unserved energy.
fn bills(outcome: &Outcome) -> Vec<(i64, i64)> {
    let accounts = outcome.accounts.iter().enumerate();
    Vec::from_iter(accounts.map(|(member, account)| (account.bill, outcome.cut(member)[0])))
}

/// Simulates a variant without trading, and returns each member's bill and unserved energy.
pub(crate) fn untraded_bills(
    community: &Community,
    inputs: &Inputs,
) -> Result<Vec<(i64, i64)>, CommunityError> {
    let outcome = trade::run(&community.without_trading(), inputs)?;
    Ok(bills(&outcome))
}

/// Returns the agreements that would deliver their seller's surplus, if it had any.
fn agreements_without_surplus<'a>(community: &'a Community, outcome: &Outcome) -> Vec<&'a Ppa> {
    let members = community.member.iter().enumerate();
    let with_surplus: BTreeSet<&String> = members
        .filter(|(index, _)| outcome.has_surplus(*index))
        .map(|(_, member)| &member.name)
        .collect();

    community
        .physical_agreements()
        .filter(|ppa| ppa.delivery != Delivery::Firm && !ppa.is_void() && !with_surplus.contains(&ppa.seller))
        .collect()
}

impl Study {
    /// Returns each variant's outcome.
    pub(crate) fn outcomes(&self) -> impl Iterator<Item = &Outcome> {
        self.variants.iter().map(|(_, outcome)| outcome)
    }

    /// Whether any variant has batteries or cars.
    pub(crate) fn has_batteries(&self) -> bool {
        self.variants
            .iter()
            .any(|(variant, _)| !variant.community.batteries.is_empty())
    }

    /// Whether any variant has lines.
    pub(crate) fn has_lines(&self) -> bool {
        self.variants
            .iter()
            .any(|(variant, _)| variant.community.has_lines())
    }

    /// Whether any variant's root line has a limit of 0.
    fn has_zero_root_limit(&self) -> bool {
        self.variants
            .iter()
            .filter_map(|(variant, _)| variant.community.root_limits())
            .any(|limits| limits.contains(&0))
    }

    /// Computes the indicators. This simulates each further set of tariffs and roofs without trading.
    pub fn assess(&self) -> Result<Assessment<'_>, Error> {
        let (baseline, before) = &self.variants[0];
        let inputs = Inputs::new(&baseline.community, &self.values)?;
        let mut untraded = vec![(&baseline.community, bills(before))];
        let mut assessment = Assessment {
            study: self,
            members: Vec::new(),
            uses_net_flow: self.has_zero_root_limit(),
        };
        for (variant, outcome) in &self.variants {
            let community = &variant.community;
            let covered = &outcome.coverage;
            let car_use = |member: usize| outcome.car_use.get(member).copied().unwrap_or(0);
            let known = untraded
                .iter()
                .position(|(other, _)| other.is_same_without_trading(community));
            let tariffs = known.unwrap_or(untraded.len());
            if known.is_none() {
                let bills = match &outcome.untraded {
                    Some(bills) => bills.clone(),
                    None => untraded_bills(community, &inputs)?,
                };
                untraded.push((community, bills));
            }
            let members = outcome
                .accounts
                .iter()
                .enumerate()
                .map(|(member, account)| Indicators {
                    used: account.used + outcome.flexible_use_of(member) + car_use(member).max(0),
                    made: account.made,
                    // What a car or a battery delivers of its initial charge is nobody's production.
                    uncovered: covered.remainders[member][0] - car_use(member).min(0)
                        + outcome.initial_delivery.get(member).copied().unwrap_or(0)
                        + outcome.cut(member)[0],
                    unused: covered.remainders[member][1] + outcome.cut(member)[1],
                    covered: covered.covered[member],
                    supplied: covered.supplied[member],
                    saving: before.accounts[member].bill - account.bill,
                    saving_by_trading: untraded[tariffs].1[member].0 - account.bill,
                    unserved: outcome.cut(member)[0],
                    curtailed: outcome.cut(member)[1],
                    short_quarters: (outcome.lines.as_ref())
                        .map_or(0, |lines| lines.short_quarters[member].into()),
                    is_cut_by_trading: untraded[tariffs].1[member].1 != outcome.cut(member)[0],
                });
            assessment.members.push(members.collect());
        }
        Ok(assessment)
    }
}

impl Assessment<'_> {
    fn outcome(&self, variant: usize) -> &Outcome {
        let (_, outcome) = &self.study.variants[variant];
        outcome
    }

    /// Returns each member's indicators under a variant.
    pub fn members(&self, variant: usize) -> &[Indicators] {
        &self.members[variant]
    }

    /// Returns the whole community's indicators under a variant.
    pub fn total(&self, variant: usize) -> Indicators {
        let mut total = self.members[variant]
            .iter()
            .fold(Indicators::default(), Indicators::plus);
        let outcome = self.outcome(variant);
        if self.uses_net_flow {
            let remainders = |side: usize| {
                outcome
                    .coverage
                    .remainders
                    .iter()
                    .map(|own| own[side])
                    .sum::<i64>()
            };
            total.uncovered += outcome.net_flow.imported - remainders(0);
            total.unused += outcome.net_flow.exported - remainders(1);
        }
        total
    }

    /// Returns the whole community's account under a variant.
    pub(crate) fn account(&self, variant: usize) -> Account {
        let outcome = self.outcome(variant);
        let all = indicators::sum(&outcome.accounts);
        if self.uses_net_flow {
            let NetFlow { peak, co2, .. } = outcome.net_flow;
            return Account { peak, co2, ..all };
        }

        let draws = outcome.quarters.iter().map(|quarter| quarter.from_grid);
        let peak = draws.max().unwrap_or(0);
        Account { peak, ..all }
    }

    /// Whether any variant has lines.
    pub fn has_lines(&self) -> bool {
        self.study.has_lines()
    }

    /// Returns the hours in which any member was not fully supplied under a variant.
    pub fn unserved_hours(&self, variant: usize) -> f64 {
        let quarters = self
            .outcome(variant)
            .lines
            .iter()
            .flat_map(|lines| &lines.quarters);
        quarters.filter(|[unserved, _]| *unserved > 0).count() as f64 / 4.0
    }

    /// Whether any saving is partly due to other tariffs or batteries than the baseline's.
    pub fn tariffs_differ(&self) -> bool {
        let mut all = self.members.iter().flatten();
        all.any(|indicators| indicators.saving != indicators.saving_by_trading)
    }

    /// Returns why some variants' figures may not be what they seem. [`Self::notes`] includes this.
    pub fn warnings(&self) -> Vec<String> {
        self.warnings_of(0..self.study.variants.len())
    }

    /// Like [`Self::warnings`], for a range of variants.
    pub fn warnings_of(&self, range: Range<usize>) -> Vec<String> {
        let mut affected = BTreeMap::<&str, Vec<&str>>::new();
        let has_lines = self.has_lines();
        let variants = self.study.variants.iter().zip(&self.members);
        for ((variant, outcome), members) in variants.take(range.end).skip(range.start) {
            let community = &variant.community;
            let charge =
                |outcome: &Outcome, member: usize| outcome.car_charge.get(member).copied().unwrap_or(0);
            let checks = [
                (
                    (members.iter().zip(&self.members[0]))
                        .any(|(own, before)| own.unserved != before.unserved),
                    "`saving` compares bills with different unserved energy, which nobody pays for; read it together with `unserved_wh`",
                ),
                (
                    members.iter().any(|own| own.is_cut_by_trading),
                    "`saving_by_trading` compares bills with different unserved energy, because trading changes the batteries' schedules",
                ),
                (
                    !has_lines && community.batteries.iter().any(|block| block.shared),
                    "`shared` has no effect without a [[line]]; to plan a battery for all members, write control = \"community\"",
                ),
                (
                    (0..community.member.len())
                        .any(|member| charge(outcome, member) != charge(self.outcome(0), member)),
                    if outcome.shifted.is_empty() {
                        "cars end with another charge than in the baseline, relative to their start; `saving` and CO2 include that energy (see `stored_wh`)"
                    } else {
                        "flexible loads or cars end with another charge than in the baseline; `saving` and CO2 include that energy (see `stored_wh`)"
                    },
                ),
                (
                    (community.ppa.iter()).any(|ppa| {
                        ppa.priority.is_some() && matches!(ppa.delivery, Delivery::Firm | Delivery::Cfd)
                    }),
                    "`priority` can't hold back a firm agreement or a contract for difference; to rank it, write delivery = \"matched\"",
                ),
                (
                    community.has_dates_without_zone(),
                    "dates are taken as UTC, because the community has no `time_zone`",
                ),
                (
                    community
                        .trades
                        .as_ref()
                        .is_some_and(|table| table.rows.is_empty()),
                    "[trades] has no trades for this variant",
                ),
                (
                    community
                        .trades
                        .as_ref()
                        .is_some_and(|table| table.mechanism.is_none() && table.looks_hourly()),
                    "all trades are whole hours or half-hours apart, but each counts for one quarter-hour; divide longer intervals into quarter-hours",
                ),
            ];
            let found = checks
                .into_iter()
                .filter_map(|(applies, warning)| applies.then_some(warning));
            for warning in found.chain(
                outcome
                    .warnings
                    .iter()
                    .chain(&community.warnings)
                    .map(String::as_str),
            ) {
                affected.entry(warning).or_default().push(&variant.name);
            }
        }
        affected
            .iter()
            .map(|(warning, names)| format!("{}: {warning}", abridged_list(names, 3)))
            .chain(self.sellers_without_surplus(range.clone()))
            .chain(self.unbacked_trades(range))
            .collect()
    }

    /// Returns one warning for all agreements that deliver only a surplus, of which their seller has none.
    fn sellers_without_surplus(&self, range: Range<usize>) -> Option<String> {
        let mut names = Vec::new();
        let mut parties = BTreeSet::new();
        for (variant, outcome) in self.study.variants.iter().take(range.end).skip(range.start) {
            let idle = agreements_without_surplus(&variant.community, outcome);
            if !idle.is_empty() {
                names.push(variant.name.as_str());
            }
            parties.extend(
                idle.iter()
                    .map(|ppa| format!("from {} to {}", ppa.seller, ppa.buyer)),
            );
        }
        if names.is_empty() {
            return None;
        }

        let parties: Vec<&str> = parties.iter().map(String::as_str).collect();
        Some(format!(
            "{}: PPAs deliver nothing {}, because the seller never has a surplus of its own. Unlike a cluster, a study doesn't resell \
             what a member buys; name the producer as the seller, or check the seller's meters",
            abridged_list(&names, 3),
            abridged_list(&parties, 10)
        ))
    }

    /// Returns one warning for all variants with trades that the meters don't back. It describes the worst.
    fn unbacked_trades(&self, range: Range<usize>) -> Option<String> {
        let variants = self.study.variants.iter().take(range.end).skip(range.start);
        let affected = variants.filter_map(|(variant, outcome)| Some((variant, outcome.unbacked?)));
        let names: Vec<&str> = affected.clone().map(|(one, _)| one.name.as_str()).collect();
        let (worst, (energy, (epoch, member))) = affected.max_by_key(|(_, (energy, _))| *energy)?;
        Some(format!(
            "{}: purchases and sales that no meter backs are settled as imbalance: {energy} Wh in {:?}, first for {} at {}. \
             If that is not intended, check who sells and who buys, the times and the unit",
            abridged_list(&names, 3),
            worst.name,
            worst.community.member[member].name,
            meters::Clock::of(worst.community.time_zone.as_deref()).moment(epoch)
        ))
    }

    /// Whether auctions under the price rule `range` differ in `k`.
    fn compares_k_in_range(&self) -> bool {
        let variants = self.study.variants.iter();
        let mut ks = variants.filter_map(
            |(variant, _)| match variant.community.market.as_ref()?.pricing() {
                market::auction::Pricing::Uniform { k } => Some(k),
                _ => None,
            },
        );
        ks.next().is_some_and(|first| ks.any(|k| k != first))
    }

    /// What a reader must know to interpret the figures, a sentence or two each.
    pub fn notes(&self) -> Vec<String> {
        let is_used = |rule: &PriceRule| {
            self.study.variants.iter().any(|(variant, _)| {
                let mut timed = variant.community.sharing_prices().iter();
                timed.any(|(_, price)| matches!(price, Pricing::Rule(used) if used == rule))
                    || (variant.community.sharing.iter())
                        .any(|sharing| sharing.price == SharingPrice::Rule(*rule))
            })
        };
        let note = |rule: PriceRule| {
            let note = match rule {
                PriceRule::MidMarket | PriceRule::SupplyDemand | PriceRule::Marginal => {
                    "the price follows from `buy` and `sell` in each buyer's own tariff"
                }
                PriceRule::BillSharingPeriod => {
                    "the pooled bills follow from `buy` and `sell` in each member's own tariff"
                }
                PriceRule::BillSharing => return None,
            };
            Some(format!("{}: {note}, without grid fees", rule.name()))
        };
        let mut notes: Vec<String> = PriceRule::ALL
            .into_iter()
            .filter(is_used)
            .filter_map(note)
            .collect();
        if self.study.has_batteries() {
            let note = "Savings include the effect of batteries and changed tariffs; the saving by trading compares with no trading with \
                        the variant's own batteries and tariffs";
            notes.push(note.to_owned());
        } else if self.tariffs_differ() {
            let note = "Savings include the effect of changed tariffs; the saving by trading compares with no trading under the \
                        variant's own tariffs";
            notes.push(note.to_owned());
        }
        if self.has_lines() {
            let note = "The baseline has the lines of the file as written, so savings also include the effect of changed lines. Behind a \
                        full line, the grid stands for whoever buys and resells the energy that members don't trade";
            notes.push(note.to_owned());
        }
        if self.uses_net_flow {
            let note = "A root line in this study has a limit of 0, so in every variant the community's CO2, self-sufficiency, self-consumption \
                        and peak follow its net flow. A member's figures count all that it buys from the supplier as the grid's";
            notes.push(note.to_owned());
        }
        if self.compares_k_in_range() {
            let note = "A partly filled order sets the auction's price, so `k` matters only in books without one; \
                        with price_rule = \"last-pair\" it applies to all";
            notes.push(note.to_owned());
        }
        for note in self.study.outcomes().flat_map(|outcome| &outcome.notes) {
            if !notes.contains(note) {
                notes.push(note.clone());
            }
        }
        notes.extend(self.warnings());
        notes
    }
}
