//! Replays a period of one variant in a ledger, with each member reporting for itself, and bills whatever the
//! ledger has sealed.
//!
//! The assets and contracts are those of `certify`, and the bills those of `verify`. The simulator uses this
//! (docs/guides/outages.md).

mod agreements;
pub(crate) mod backtest;
mod cluster_market;
mod gains;
pub(crate) mod sites;
pub(crate) mod welfare;

use std::ops::Range;
use std::sync::Arc;

use market::auction::Order;
use serde_json::Value;

use crate::certify::firm_reason::FirmReason;
use crate::certify::layout::{self, Layout, Record};
use crate::input::community::Community;
use crate::input::community::market::Bids;
use crate::input::timeline::Timeline;
use crate::trade::observation::{Energy, Observation, observe_market};
use crate::trade::{Inputs, Market};
use crate::verify::bills::{Billing, MarketFill};
use crate::{Account, CommunityError, Comparison, Error, Group, Seals, Study, Variant};

/// A member's watt-hours over a period, and its bill in millionths of the currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct MemberBill {
    /// From other members.
    pub bought: i64,
    /// To other members.
    pub sold: i64,
    /// From the supplier.
    pub from_grid: i64,
    /// To the supplier.
    pub to_grid: i64,
    /// Negative if earned.
    pub amount: i64,
}

/// The bills of a period.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bills {
    /// By member.
    pub members: Vec<MemberBill>,
    /// By epoch: the watt-hours that members traded, including fills that no meter backs.
    pub traded: Vec<i64>,
}

impl Bills {
    fn new(accounts: &[Account], traded: Vec<i64>) -> Self {
        let members = accounts.iter().map(|account| MemberBill {
            bought: account.bought,
            sold: account.sold,
            from_grid: account.from_grid,
            to_grid: account.to_grid,
            amount: account.bill,
        });
        Self {
            members: members.collect(),
            traded,
        }
    }

    /// Returns the sum of the members' amounts.
    pub fn owed(&self) -> i64 {
        self.members.iter().map(|bill| bill.amount).sum()
    }
}

/// Returns a variant's community with another seed for its random bids.
fn reseed(variant: &Variant, seed: u64) -> Result<Community, CommunityError> {
    let mut community = variant.community.clone();
    let Some(Bids::Random(own)) = community.market.as_mut().map(|market| &mut market.bids) else {
        return Err(CommunityError::new(format!(
            "`bid_seed` needs `bids = {{ random = SEED }}` in the market of {:?}",
            variant.name
        )));
    };
    *own = seed;
    Ok(community)
}

/// A period of one variant. Methods that take an epoch panic if it is outside the period.
#[derive(Clone)]
pub struct Replay {
    study: Arc<Study>,
    variant: usize,
    /// Replaces the variant's community if its bids have another seed.
    reseeded: Option<Arc<Community>>,
    epochs: Range<u64>,
    timeline: Arc<Timeline>,
    /// Before its first quarter-hour.
    market: Market,
    /// The same for the variant without its auction, with the batteries planned for that.
    without_market: Market,
    layout: Layout,
    firm_reason: Option<FirmReason>,
    assets: Vec<Value>,
    contracts: Vec<Value>,
    /// By epoch, without the orders that were [excluded](Self::exclude_bidders).
    energy: Vec<Energy>,
    books: Vec<Vec<Order>>,
    in_study: Bills,
}

impl Replay {
    /// Trades `epochs` again under the variant with this index. Fails if the study has no such variant or
    /// period.
    pub fn new(study: Arc<Study>, variant: usize, epochs: Range<u64>) -> Result<Self, Error> {
        Self::with_layout(study, variant, epochs, None, |_| ())
    }

    /// Like [`Self::new`], but each member is one asset, and the auction is left to a market with
    /// [these terms](Self::market_terms). `bid_seed` replaces the seed of the variant's random bids, and fails
    /// if it has none.
    pub fn with_cluster_market(
        study: Arc<Study>,
        variant: usize,
        epochs: Range<u64>,
        bid_seed: Option<u64>,
    ) -> Result<Self, Error> {
        Self::with_layout(study, variant, epochs, bid_seed, |group| {
            group.use_cluster_market()
        })
    }

    fn with_layout(
        study: Arc<Study>,
        variant: usize,
        epochs: Range<u64>,
        bid_seed: Option<u64>,
        adapt: fn(&mut Group),
    ) -> Result<Self, Error> {
        let is_within = study.values.first <= epochs.start && epochs.end <= study.values.end;
        let found = study.variants.get(variant);
        let Some((chosen, outcome)) = found.filter(|_| is_within && !epochs.is_empty()) else {
            return Err(CommunityError::new("the study has no such variant or period").into());
        };
        let reseeded = bid_seed.map(|seed| reseed(chosen, seed)).transpose()?;
        let community = reseeded.as_ref().unwrap_or(&chosen.community);
        let inputs = Inputs::new(community, &study.values)?;
        let market = inputs.market(community)?;
        let timeline = Arc::clone(&inputs.timeline);
        let Observation {
            energy,
            mut books,
            accounts,
            traded,
        } = observe_market(market.clone(), community, &study.values, epochs.clone());
        books.resize(energy.len(), Vec::new());
        let produces = |member: usize| outcome.accounts[member].made > 0;
        let mut group = Group::new(
            variant,
            community,
            produces,
            (&timeline, &epochs),
            energy.clone(),
            // The contracts for rules 3 deliver the same under rules 2, unless the merit order ranks
            // competing sellers.
            3,
        );
        group.name();
        adapt(&mut group);
        let mut by_age: Vec<_> = community
            .agreement_ages()
            .into_iter()
            .zip(group.agreements())
            .collect();
        by_age.sort_by_key(|(age, _)| *age);
        let agreements = by_age.into_iter().map(|(_, contract)| contract);
        Ok(Self {
            in_study: Bills::new(&accounts, traded),
            without_market: inputs.market(&community.without_market())?,
            assets: Record::params_of(group.assets()),
            contracts: Record::params_of(agreements.chain(group.shared_contracts())),
            layout: group.layout,
            firm_reason: group.firm_reason,
            study,
            reseeded: reseeded.map(Arc::new),
            variant,
            epochs,
            timeline,
            market,
            energy,
            books,
        })
    }

    fn index(&self, epoch: u64) -> usize {
        usize::try_from(epoch - self.epochs.start).unwrap_or(usize::MAX)
    }

    /// Returns the period.
    pub fn epochs(&self) -> Range<u64> {
        self.epochs.clone()
    }

    /// Returns the community under the variant.
    pub fn community(&self) -> &Community {
        let (variant, _) = &self.study.variants[self.variant];
        self.reseeded.as_deref().unwrap_or(&variant.community)
    }

    /// Whether the variant has an auction.
    pub fn has_auction(&self) -> bool {
        self.community().market.is_some()
    }

    /// Whether the variant's auction draws the members' limit prices at random.
    pub fn has_random_bids(&self) -> bool {
        let market = self.community().market.as_ref();
        market.is_some_and(|market| matches!(market.bids, Bids::Random(_)))
    }

    /// If the study supplies the agreements' deliveries, returns why, as a clause that follows "because".
    pub fn firm_agreements_reason(&self) -> Option<String> {
        self.firm_reason.map(|reason| reason.to_string())
    }

    /// Whether the variant has a table of trades.
    pub fn has_fixed_trades(&self) -> bool {
        self.community().trades.is_some()
    }

    /// Returns the parameters of `asset.upsert`, each asset after its upstreams.
    pub fn assets(&self) -> &[Value] {
        &self.assets
    }

    /// Returns the parameters of `contract.add`, in the order in which they must be the ledger's first
    /// contracts.
    pub fn contracts(&self) -> &[Value] {
        &self.contracts
    }

    /// Returns the assets whose seals are needed, in every epoch.
    pub fn sealed_assets(&self) -> Vec<String> {
        self.layout.sealed_assets()
    }

    /// Whether a member has an order in an epoch's auction.
    pub fn has_order(&self, epoch: u64, member: usize) -> bool {
        let mut book = self.books[self.index(epoch)].iter();
        book.any(|order| order.member as usize == member)
    }

    /// Trades an epoch again without the orders of these members. Its totals, deliveries and expected seals
    /// change accordingly.
    pub fn exclude_bidders(&mut self, epoch: u64, members: &[usize]) {
        let mut market = self.market.clone();
        market.exclude_bidders(members);
        let mut seen = observe_market(market, self.community(), &self.study.values, epoch..epoch + 1);
        let index = self.index(epoch);
        self.energy[index] = seen.energy.remove(0);
        self.books[index] = seen.books.pop().unwrap_or_default();
    }

    /// Returns the parameters of `balancing.setSettlements` for an epoch: by member, and those that belong to
    /// no member.
    pub fn totals(&self, epoch: u64) -> (Vec<Vec<Value>>, Vec<Value>) {
        let mut totals = self.layout.totals(&self.energy[self.index(epoch)]);
        let row = |(id, (drawn, co2)): (String, (i64, i64))| layout::total(&id, epoch, drawn, co2);
        let of = |member: usize| {
            let meters = self.layout.meters(member).into_iter();
            meters
                .filter_map(|id| totals.remove_entry(&id))
                .map(row)
                .collect()
        };
        let members = (0..self.community().member.len()).map(of).collect();
        (members, totals.into_iter().map(row).collect())
    }

    /// Returns one member's part of [`Self::totals`].
    pub fn member_totals(&self, epoch: u64, member: usize) -> Vec<Value> {
        let mut totals = self.layout.totals(&self.energy[self.index(epoch)]);
        let meters = self.layout.meters(member).into_iter();
        meters
            .filter_map(|id| totals.remove_entry(&id))
            .map(|(id, (drawn, co2))| layout::total(&id, epoch, drawn, co2))
            .collect()
    }

    /// Returns the watt-hours that a member drew or fed in during an epoch.
    pub fn metered(&self, epoch: u64, member: usize) -> i64 {
        let member = &self.energy[self.index(epoch)].members[member];
        member.drawn + member.fed_in
    }

    /// Returns the parameters of `contract.add` for the quantities of an epoch that the ledger can't compute.
    pub fn firm_deliveries(&self, epoch: u64) -> Vec<Value> {
        self.layout
            .firm_deliveries(epoch, &self.energy[self.index(epoch)])
    }

    /// Compares an epoch's seals with the study.
    pub fn compare(&self, epoch: u64, seals: &Seals) -> Comparison {
        Comparison::of(&self.layout, epoch, seals, &self.energy[self.index(epoch)])
    }

    /// Returns what the community's file calls the asset or contract with this id in the ledger.
    pub fn name_of(&self, id: &str) -> String {
        if self.layout.is_group(id) {
            return self.community().name.clone();
        }
        let mut members = self.community().member.iter().enumerate();
        if let Some((_, member)) = members.find(|(index, _)| self.layout.is_of_member(id, *index)) {
            return member.name.clone();
        }

        let part = self.layout.part_of(id).unwrap_or(id);
        let mut agreements = self.community().physical_agreements().enumerate();
        let agreement = agreements.find(|(index, _)| part.ends_with(&layout::agreement_name(*index)));
        let name = agreement.and_then(|(_, ppa)| ppa.name.as_deref());
        name.unwrap_or(part).to_owned()
    }

    /// Returns the seller and the buyer of each agreement that delivers energy, as indices of members.
    pub fn agreements(&self) -> Vec<(usize, usize)> {
        let contracts = self.layout.contracts.iter();
        contracts
            .filter_map(|contract| Some((contract.seller?, contract.buyer)))
            .collect()
    }

    /// Returns the watt-hours that each of the [agreements](Self::agreements) delivered, according to an
    /// epoch's seals.
    pub fn deliveries(&self, epoch: u64, seals: &Seals) -> Result<Vec<i64>, String> {
        Ok(self.layout.read(epoch, seals)?.agreements)
    }

    /// Returns the study's bills, with all orders.
    pub fn bills_in_study(&self) -> &Bills {
        &self.in_study
    }

    /// Computes the bills from the seals of each epoch. An asset or a fill that isn't sealed counts as 0 Wh.
    pub fn bills(&self, seals: &[Seals]) -> Result<Bills, String> {
        self.bill_each(seals, |billing, epoch, energy| {
            billing.add(epoch, energy, &self.books[self.index(epoch)])
        })
    }

    /// Like [`Self::bills`], with the cluster's market in place of the auction. `fills` are by epoch and
    /// member, and missing ones count as 0. The energy includes imbalance, as a study's does.
    pub fn bills_with_fills(&self, seals: &[Seals], fills: &[Vec<MarketFill>]) -> Result<Bills, String> {
        self.bill_each(seals, |billing, epoch, energy| {
            let fills = fills.get(self.index(epoch)).map(Vec::as_slice);
            billing.add_with_market(epoch, energy, fills.unwrap_or_default())
        })
    }

    /// Returns the bills that a study of the same variant without its auction gives for the period.
    pub fn bills_without_market(&self) -> Result<Bills, String> {
        let seen = observe_market(
            self.without_market.clone(),
            self.community(),
            &self.study.values,
            self.epochs(),
        );
        Ok(Bills::new(&seen.accounts, seen.traded))
    }

    /// Like [`Self::bills_with_fills`], from the replay's own quantities, and with the same `fills` in each
    /// epoch.
    fn bills_from_meters(&self, epochs: Range<u64>, fills: &[MarketFill]) -> Result<Bills, String> {
        self.add_up(epochs, |billing, epoch| {
            let mut energy = self.energy[self.index(epoch)].clone();
            // This imbalance belongs to the study's own auction.
            energy.members.iter_mut().for_each(|member| member.imbalance = 0);
            billing.add_with_market(epoch, &energy, fills)
        })
    }

    fn bill_each(
        &self,
        seals: &[Seals],
        add: impl Fn(&mut Billing, u64, &Energy) -> Result<[i128; 3], String>,
    ) -> Result<Bills, String> {
        if seals.len() != self.energy.len() {
            return Err(format!("expected the seals of {} epochs", self.energy.len()));
        }
        let assets = self.sealed_assets();
        self.add_up(self.epochs(), |billing, epoch| {
            let mut seals = seals[self.index(epoch)].clone();
            for asset in &assets {
                seals.entry(asset.clone()).or_default();
            }
            let sums = add(billing, epoch, &self.layout.read(epoch, &seals)?);
            sums.map_err(|why| format!("epoch {epoch}: {why}"))
        })
    }

    fn add_up(
        &self,
        epochs: Range<u64>,
        add: impl Fn(&mut Billing, u64) -> Result<[i128; 3], String>,
    ) -> Result<Bills, String> {
        let billing = Billing::with_prices(self.community(), &self.study.values, self.market.shared_prices());
        let mut billing = billing.map_err(|error| error.to_string())?;
        billing.is_provisional = true;
        let narrow = |amount: i128| i64::try_from(amount).map_err(|_| "an amount is too large".to_owned());
        let mut bills = Bills::default();
        for epoch in epochs {
            let [traded, ..] = add(&mut billing, epoch)?;
            bills.traded.push(narrow(traded)?);
        }
        for bill in billing.finish()? {
            bills.members.push(MemberBill {
                bought: narrow(bill.bought)?,
                sold: narrow(bill.sold)?,
                from_grid: narrow(bill.from_grid)?,
                to_grid: narrow(bill.to_grid)?,
                amount: narrow(bill.amount)?,
            });
        }
        Ok(bills)
    }
}
