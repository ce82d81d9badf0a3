//! A group of assets that certifies one variant, or several with the same quantities.

use std::ops::Range;

use serde_json::{Value, json};

use super::firm_reason::FirmReason;
use super::layout::{self, Layout, Record, Seals};
use super::ledger_setup::{self, LedgerSetup};
use crate::digest::{self, Hasher};
use crate::input::community::period::Period;
use crate::input::community::{Community, Delivery};
use crate::input::timeline::Timeline;
use crate::output::manifest::GroupRecord;
use crate::trade::observation::Energy;

/// The assets, contracts and values of one or more variants, as parameters of the ledger's actions.
pub struct Group<'a> {
    pub(super) community: &'a Community,
    pub(super) record: GroupRecord,
    pub(super) setup: LedgerSetup,
    pub(crate) layout: Layout,
    /// Present if the study supplies the agreements' deliveries.
    pub(crate) firm_reason: Option<FirmReason>,
    /// By epoch.
    pub(super) energy: Vec<Energy>,
    first: u64,
    /// The rules in force in the cluster.
    rules: u32,
    /// By agreement that delivers energy: the certified epochs in which it applies, unless it has no dates.
    validity: Vec<Option<Range<u64>>>,
    /// The same by shared contract.
    shared_validity: Vec<Option<Range<u64>>>,
}

/// How an epoch's seals compare with the study.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The number of quantities compared.
    pub count: u64,
    /// Those that differ, in words.
    pub differences: Vec<String>,
}

impl<'a> Group<'a> {
    /// `produces` says by member whether it produces anything in the study. The group has no id until
    /// [`Self::name`].
    pub(crate) fn new(
        variant: usize,
        community: &'a Community,
        produces: impl Fn(usize) -> bool,
        (timeline, epochs): (&Timeline, &Range<u64>),
        energy: Vec<Energy>,
        rules: u32,
    ) -> Self {
        let mut setup = LedgerSetup::of(community);
        if rules >= 3 {
            setup.rank_sharing_last();
        }
        let physical = || community.physical_agreements();
        let validity_of = |period: Period| {
            let applies = |epoch: &u64| period.contains(timeline.day(*epoch).date);
            let start = epochs.clone().find(applies).unwrap_or(epochs.start);
            let end = epochs.clone().rfind(applies).map_or(start, |last| last + 1);
            (!period.is_unlimited()).then_some(start..end)
        };
        let buyers = community.dated_buyers().into_iter();
        let shared_validity = buyers.map(|(_, period)| validity_of(period)).collect();
        let validity = physical().zip(&setup.contracts).map(|(ppa, contract)| {
            let [seller, buyer] = [contract.seller.unwrap_or_default(), contract.buyer];
            let membership = |member: usize| community.member[member].terms.period;
            validity_of(ppa.period.overlap(membership(seller)).overlap(membership(buyer)))
        });
        let validity: Vec<_> = validity.collect();
        let firm_reason = FirmReason::of(community, validity.iter().any(Option::is_some), rules);
        let feeds_in = |member: &usize| {
            let name = &community.member[*member].name;
            produces(*member)
                || (setup.contracts.iter()).any(|contract| contract.seller == Some(*member))
                || (community.batteries.iter()).any(|block| block.belongs_to(name))
        };
        let record = GroupRecord {
            id: String::new(),
            variants: vec![variant],
            feeding: (0..community.member.len()).filter(feeds_in).collect(),
            firm_agreements: firm_reason.is_some(),
            has_shortfall: community.sharing.is_some() && energy.iter().any(|energy| energy.shortfall > 0),
            energy_sha256: String::new(),
        };
        Self {
            layout: Layout::new(community, &record),
            firm_reason,
            first: epochs.start,
            rules,
            community,
            record,
            setup,
            energy,
            validity,
            shared_validity,
        }
    }

    /// Takes over the variant of `other` if this group's seals serve it too, and returns whether it did.
    pub(super) fn try_merge(&mut self, other: &Self) -> bool {
        let meters = |group: &Self| {
            let members = group.energy.iter().flat_map(|energy| &energy.members);
            members
                .map(|member| [member.drawn, member.fed_in, member.battery])
                .collect::<Vec<_>>()
        };
        let fits = if other.community.has_trades() {
            (&self.layout.shape, &self.validity, &self.energy)
                == (&other.layout.shape, &other.validity, &other.energy)
                && self.shared_validity == other.shared_validity
                && self.setup.try_merge(&other.setup)
        } else {
            meters(self) == meters(other)
        };
        if fits {
            self.record.variants.extend(&other.record.variants);
        }
        fits
    }

    /// Derives the id. With simple terms it depends on them alone, so new meter values correct the earlier
    /// seals. Otherwise it depends on the quantities too, because a firm delivery can't be changed, and equal
    /// contracts don't imply equal meter values.
    pub(crate) fn name(&mut self) {
        // Prices are final only after merging.
        if self.rules >= 3 {
            self.setup.bound_values();
        }
        let community = self.community;
        let layout = Layout::new(community, &self.record);
        let mut hasher = Hasher::default();
        for energy in &self.energy {
            layout.quantities(energy, |_, _, amount| hasher.add(&amount.to_le_bytes()));
        }
        self.record.energy_sha256 = hasher.finish();
        let names: Vec<&String> = community.member.iter().map(|member| &member.name).collect();
        let mut terms = json!([names, self.setup.contracts, self.setup.co2]);
        if self.record.firm_agreements
            || self.record.has_shortfall
            || ledger_setup::has_further_terms(community)
            || community.ppa.iter().any(|ppa| ppa.delivery == Delivery::Cfd)
        {
            let totals = self
                .energy
                .iter()
                .map(|energy| layout.totals(energy).into_values());
            let mut booked = Hasher::default();
            for (drawn, co2) in totals.flatten() {
                booked.add([drawn.to_le_bytes(), co2.to_le_bytes()].as_flattened());
            }
            let quantities = [booked.finish(), self.record.energy_sha256.clone()];
            let assets = Record::params_of(layout.assets());
            terms = json!([terms, assets, self.first, self.validity, quantities]);
        }
        if self.shared_validity.iter().any(Option::is_some) {
            terms = json!([terms, self.shared_validity]);
        }
        let mark = digest::of_bytes(format!("gridseal/study/v1\0{terms}").as_bytes());
        self.record.id = format!("{} {}", layout::short(&community.name, 40, 0), &mark[..8]);
        self.layout = Layout::new(community, &self.record);
        self.layout.contracts.clone_from(&self.setup.contracts);
    }

    /// Leaves fills and imbalance to a market in the cluster. Call this after [`Self::name`].
    pub(crate) fn use_cluster_market(&mut self) {
        self.layout.use_cluster_market();
        if self.layout.has_resale() {
            self.firm_reason.get_or_insert(FirmReason::Resale);
        }
    }

    fn at(&self, epoch: u64) -> &Energy {
        &self.energy[usize::try_from(epoch - self.first).unwrap_or(usize::MAX)]
    }

    /// Returns the id of the asset above all others.
    pub fn id(&self) -> &str {
        &self.record.id
    }

    /// Returns the assets, each after its upstreams.
    pub fn assets(&self) -> Vec<Record> {
        self.layout.assets()
    }

    /// Returns the agreements that the ledger computes. Their order matters.
    pub fn agreements(&self) -> Vec<Record> {
        let mut contracts = self.layout.agreement_contracts();
        for (contract, validity) in contracts.iter_mut().zip(&self.validity) {
            let contract = &mut contract.params;
            match validity {
                Some(epochs) if epochs.is_empty() => contract["energy"] = 0.into(),
                Some(epochs) => set_validity(contract, epochs),
                // A node adds no firm contract without a start. A study's assets have no other epochs than its own.
                None if contract["delivery"] == "firm" => contract["valid_from"] = 0.into(),
                None => {}
            }
        }
        contracts
    }

    /// Returns the contracts for sharing. Their order matters.
    pub fn shared_contracts(&self) -> Vec<Record> {
        let mut contracts = Vec::new();
        for (mut contract, validity) in self
            .layout
            .shared_contracts()
            .into_iter()
            .zip(&self.shared_validity)
        {
            match validity {
                Some(epochs) if epochs.is_empty() => continue,
                Some(epochs) => set_validity(&mut contract.params, epochs),
                None => {}
            }
            contracts.push(contract);
        }
        contracts
    }

    /// Returns the parameters of `contract.add` for the quantities of a certified epoch that the ledger can't
    /// compute.
    pub fn firm_deliveries(&self, epoch: u64) -> Vec<Value> {
        self.layout.firm_deliveries(epoch, self.at(epoch))
    }

    /// Returns the parameters of `balancing.setSettlements` for a certified epoch.
    pub fn totals(&self, epoch: u64) -> Vec<Value> {
        let totals = self.layout.totals(self.at(epoch)).into_iter();
        totals
            .map(|(id, (drawn, co2))| layout::total(&id, epoch, drawn, co2))
            .collect()
    }

    /// Returns the assets whose seals are needed, in every epoch.
    pub fn sealed_assets(&self) -> Vec<String> {
        self.layout.sealed_assets()
    }

    /// Compares the seals of a certified epoch with the study.
    pub fn compare(&self, epoch: u64, seals: &Seals) -> Comparison {
        Comparison::of(&self.layout, epoch, seals, self.at(epoch))
    }
}

fn set_validity(contract: &mut Value, epochs: &Range<u64>) {
    contract["valid_from"] = epochs.start.into();
    contract["valid_until"] = (epochs.end - 1).into();
}

impl Comparison {
    pub(crate) fn of(layout: &Layout, epoch: u64, seals: &Seals, expected: &Energy) -> Self {
        let mut comparison = Self::default();
        let sealed = match layout.read(epoch, seals) {
            Ok(sealed) => sealed,
            Err(reason) => {
                comparison.differences.push(reason);
                return comparison;
            }
        };
        let mut amounts = std::collections::BTreeMap::new();
        layout.quantities(&sealed, |whose, what, amount| {
            amounts.insert(format!("{whose} {what}"), amount);
        });
        layout.quantities(expected, |whose, what, amount| {
            let name = format!("{whose} {what}");
            comparison.count += 1;
            if amounts.get(&name) != Some(&amount) {
                let sealed = amounts.get(&name).map_or("nothing".to_owned(), i64::to_string);
                let words = format!("epoch {epoch}, {name}: {amount} in the study, {sealed} in the cluster");
                comparison.differences.push(words);
            }
        });
        comparison
    }
}
