//! The members' sites in a replay with the cluster's market: the batteries that agents operate, and what a
//! site knows by itself.

use std::collections::BTreeMap;

use jiff::civil::date;
use meters::Clock;
use serde_json::{Value, json};

use super::Replay;
use crate::Error;
use crate::input::community::battery::BatteryBlock;
use crate::trade::observation::{Energy, MemberEnergy};
use crate::trade::stepping::storage::{BatteryState, BatteryStep, Storage, StoredValue};

/// By member: for each of its batteries, the watt-hours to charge, or to discharge if negative.
pub type Decisions = BTreeMap<usize, Vec<Option<i64>>>;

/// The batteries of a replay, which advance one epoch at a time. Every method must be given that same replay.
pub struct Sites {
    storage: Storage,
}

fn reading(member: &MemberEnergy) -> (i64, i64) {
    let net = member.drawn - member.fed_in;
    (net, net - member.battery)
}

impl Replay {
    /// Whether an epoch lies within a member's `from` and `until`.
    pub fn is_member(&self, epoch: u64, member: usize) -> bool {
        let period = self.community().member[member].terms.period;
        period.contains(self.timeline.day(epoch).date)
    }

    /// Returns a member's net draw in watt-hours, with and without its batteries.
    pub fn net_draw(&self, epoch: u64, member: usize) -> (i64, i64) {
        reading(&self.energy[self.index(epoch)].members[member])
    }

    /// Like [`Sites::cuts`], for the study's batteries.
    pub fn cuts_in_study(&self) -> Option<Vec<[i64; 2]>> {
        self.add_up_cuts(|epoch, member| self.market.batteries.cut(epoch, member))
    }

    fn add_up_cuts(&self, cut: impl Fn(u64, usize) -> [i64; 2]) -> Option<Vec<[i64; 2]>> {
        let sums = |member| [0, 1].map(|side| self.epochs().map(|epoch| cut(epoch, member)[side]).sum());
        (self.study.has_lines()).then(|| (0..self.community().member.len()).map(sums).collect())
    }

    /// Returns the number of a member's batteries.
    pub fn battery_count(&self, member: usize) -> usize {
        self.batteries_of(member).count()
    }

    /// Returns the names of a member's batteries.
    pub fn battery_names(&self, member: usize) -> Vec<String> {
        self.batteries_of(member)
            .map(|block| block.name.clone())
            .collect()
    }

    fn batteries_of(&self, member: usize) -> impl Iterator<Item = &BatteryBlock> {
        let community = self.community();
        let blocks = community.batteries.iter();
        blocks.filter(move |block| block.belongs_to(&community.member[member].name))
    }
}

impl Sites {
    /// How many epochs before the period a site has values of: a day, and an hour more so that even the
    /// earliest gate comes after some.
    pub const PAST_EPOCHS: u64 = 100;

    /// Starts before the replay's first epoch.
    pub fn new(replay: &Replay) -> Result<Self, Error> {
        let epoch = replay.epochs.start;
        let storage = Storage::new(replay.market.clone(), replay.community(), epoch)?;
        Ok(Self { storage })
    }

    /// Returns the epoch of the next step.
    pub fn epoch(&self) -> u64 {
        self.storage.epoch()
    }

    /// Returns a member's batteries before the next step.
    pub fn batteries(&self, member: usize) -> Vec<BatteryState> {
        self.storage.states(member)
    }

    /// Returns a member's unserved and curtailed watt-hours in an epoch before the next step.
    pub fn cut(&self, epoch: u64, member: usize) -> [i64; 2] {
        self.storage.cut(epoch, member)
    }

    /// Returns each member's sums of those over the period, which must be over. `None` unless some variant of
    /// the study has lines, so that all variants have the same columns.
    pub fn cuts(&self, replay: &Replay) -> Option<Vec<[i64; 2]>> {
        replay.add_up_cuts(|epoch, member| self.cut(epoch, member))
    }

    /// Operates the batteries for an epoch of the period, and returns their steps by member. The replay's
    /// meter values and agreements follow, but its orders don't, since their gate has passed.
    pub fn step(&mut self, replay: &mut Replay, decisions: &Decisions) -> Vec<Vec<BatteryStep>> {
        let epoch = self.epoch();
        let steps = self.storage.step(&replay.study.values, |member, battery| {
            *decisions.get(&member)?.get(battery)?
        });
        if self.storage.is_overridden() {
            let index = replay.index(epoch);
            let epochs = epoch..epoch + 1;
            let mut energy = self
                .storage
                .energy(replay.community(), &replay.study.values, epochs);
            replay.energy[index] = energy.remove(0);
        }
        steps
    }

    /// Returns what the charges have gained in value over the period, compared with those without a market.
    /// The unserved energy includes that of the period itself.
    pub(super) fn stored_value(&self, replay: &Replay) -> Result<StoredValue, Error> {
        let first = replay.epochs.start;
        let values = &replay.study.values;
        let without_market = |epoch| Storage::new(replay.without_market.clone(), replay.community(), epoch);
        // A battery that was planned for the market may enter the period with another charge, which the
        // period didn't pay for.
        let start = Self::new(replay)?
            .storage
            .value_over(without_market(first)?, values);
        let other = without_market(self.epoch())?;
        let in_period = self.storage.unserved_since(first) - other.unserved_since(first);
        let end = self.storage.value_over(other, values);
        Ok(StoredValue {
            value: end.value - start.value,
            unspent_wh: end.unspent_wh + start.unspent_wh,
            extra_unserved_wh: in_period + end.extra_unserved_wh - start.extra_unserved_wh,
        })
    }

    /// Describes what doesn't depend on the run: the local time, the tariffs, and these members' batteries,
    /// agreements and earlier values.
    pub fn describe(&self, replay: &Replay, members: &[usize]) -> Value {
        let community = replay.community();
        let values = &replay.study.values;
        let table = replay.market.prices();
        let first = replay.epochs.start;
        let clock = Clock::of(community.time_zone.as_deref());
        let earlier = first.saturating_sub(Self::PAST_EPOCHS).max(values.first)..first;
        let past: Vec<Energy> = self.storage.energy(community, values, earlier.clone());
        let utc_offset = |epoch: u64| {
            let local = clock.at(epoch).duration_since(date(1970, 1, 1).at(0, 0, 0, 0));
            local.as_secs() - epoch.cast_signed() * 900
        };
        let tariff = |tariff: usize| {
            let prices = replay.epochs().map(|epoch| table.of_tariff(tariff, epoch));
            Vec::from_iter(prices.map(|prices| [prices.buy, prices.sell, prices.within]))
        };
        let battery = |block: &BatteryBlock| json!({"name": block.name, "capacity": block.capacity.0, "power": block.power / 4, "efficiency": block.efficiency()});
        let agreements = replay.agreements();
        let site = |&member: &usize| {
            let trading = || replay.epochs().filter(|epoch| replay.is_member(*epoch, member));
            let start = trading().next().unwrap_or(first);
            let end = start + trading().count() as u64;
            let has_agreements = agreements.iter().any(|pair| pair.0 == member || pair.1 == member);
            let batteries = Vec::from_iter(replay.batteries_of(member).map(battery));
            let readings = Vec::from_iter(past.iter().map(|energy| reading(&energy.members[member])));
            let cuts = (community.has_lines())
                .then(|| Vec::from_iter(earlier.clone().map(|epoch| self.cut(epoch, member))));
            json!({
                "asset": replay.member_asset(member), "trading": [start, end], "tariff": table.tariff_of[member],
                "has_agreements": has_agreements, "batteries": batteries, "past": readings,
                "ppas": replay.describe_agreements(member, &past), "past_cuts": cuts,
            })
        };
        json!({
            "epochs": [first, replay.epochs.end],
            "utc_offsets": Vec::from_iter(replay.epochs().map(utc_offset)),
            "tariffs": Vec::from_iter((0..table.tariffs.len()).map(tariff)),
            "members": Vec::from_iter(members.iter().map(site)),
        })
    }
}
