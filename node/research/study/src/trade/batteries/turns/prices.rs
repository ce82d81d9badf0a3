//! What a further kWh at one owner's meter costs all members together, at each level of the owner's net load.

use market::battery::{Level, MAX_NET_WH};

use super::claims::{Claims, PpaClaims};
use super::contracts::Kind;
use crate::input::tariff::{PriceTable, Prices};
use crate::trade::lines::ChargeRange;

/// The number of parts into which a jump in price is spread.
const PARTS: i64 = 8;
/// No net load gets this far, and sums with it can't overflow.
const UNREACHABLE_WH: i64 = 4 * MAX_NET_WH;

/// The supplier's prices for the members that have agreements.
pub(super) struct Tariffs<'a> {
    table: &'a PriceTable,
    /// By tariff and step. Tariffs that none of them has are empty.
    prices: Vec<Vec<Prices>>,
}

impl<'a> Tariffs<'a> {
    pub(super) fn new(table: &'a PriceTable, claims: &Claims) -> Self {
        let mut prices = vec![Vec::new(); table.tariffs.len()];
        for (party, &tariff) in claims.parties.iter().zip(&table.tariff_of) {
            if !party.load.is_empty() && prices[tariff].is_empty() {
                let epochs = table.timeline.epochs.clone();
                prices[tariff] = epochs.map(|epoch| table.of_tariff(tariff, epoch)).collect();
            }
        }
        Self { table, prices }
    }

    fn of(&self, member: usize, step: usize) -> &Prices {
        &self.prices[self.table.tariff_of[member]][step]
    }

    fn charges(&self, ppa: &PpaClaims, step: usize) -> i64 {
        let epoch = self.table.timeline.epochs.start + step as u64;
        let usual_fee = self.of(ppa.contract.buyer, step).within;
        ppa.contract.charges(self.table, epoch, usual_fee)
    }

    /// Returns the largest price, without its sign.
    pub(super) fn dearest(&self) -> i64 {
        let all = self.prices.iter().flatten();
        all.fold(0, |dearest, prices| {
            dearest.max(prices.buy.abs()).max(prices.sell.abs())
        })
    }
}

/// A root line whose limits the batteries could exceed.
pub(super) struct Root {
    /// By step: the least and the most by which the members' load can change.
    pub(super) room: Vec<ChargeRange>,
    /// What all batteries can move in a step.
    pub(super) reach_wh: i64,
    /// What a kWh beyond the import limit is taken to cost.
    pub(super) lost_load_price: i64,
}

impl Root {
    /// Whether the batteries could reach a limit. Going from discharging to charging changes their load by up
    /// to twice their reach.
    pub(super) fn is_in_reach(&self, step: usize) -> bool {
        let room = self.room[step];
        room.min_wh > -2 * self.reach_wh || room.max_wh < 2 * self.reach_wh
    }
}

/// From this net load upwards, the price is higher by `rise`.
#[derive(Clone, Copy)]
struct Jump {
    at_wh: i64,
    rise: i64,
}

/// The prices of one turn. The owner's own claims must have been withdrawn.
pub(super) struct TurnPrices<'a> {
    pub(super) claims: &'a Claims<'a>,
    pub(super) tariffs: &'a Tariffs<'a>,
    pub(super) root: Option<&'a Root>,
    pub(super) owner: usize,
    /// What the owner's batteries can move in a step, if it has several; otherwise 0.
    pub(super) shared_reach_wh: i64,
    /// How often the band is halved over which jumps that depend on other batteries are spread. Without it,
    /// prices are exact.
    pub(super) band: Option<u32>,
}

impl TurnPrices<'_> {
    /// Returns a function that lists a step's levels.
    pub(super) fn levels(&self) -> impl FnMut(usize, &mut Vec<Level>) {
        let mut jumps = Vec::new();
        let mut taken = vec![0; self.claims.parties.len()];
        move |step, levels| {
            let root = self.root.filter(|root| root.is_in_reach(step));
            let band = match self.band {
                Some(band) if root.is_some() || self.has_rivals(step) => Some(band),
                _ => None,
            };
            let parts = if band.is_some() { PARTS } else { 1 };

            // The spread prices are the mean of exact ones, with whatever is contested a little larger or
            // smaller in each.
            jumps.clear();
            for part in 0..parts {
                let vary =
                    |amount: i64| band.map_or(0, |band| amount * (2 * part + 1 - PARTS) / (PARTS << band));
                let first = jumps.len();
                self.add_jumps(step, vary, &mut taken, &mut jumps);
                for jump in &mut jumps[first..] {
                    jump.at_wh += vary(self.shared_reach_wh);
                }
                if let Some(root) = root {
                    self.add_limits(step, root, vary(root.reach_wh), first, &mut jumps);
                }
            }
            jumps.sort_unstable_by_key(|jump| jump.at_wh);

            // Surplus beyond the export limit earns nothing.
            let lowest = if root.is_some() {
                0
            } else {
                self.tariffs.of(self.owner, step).sell
            };
            add_levels(lowest, &jumps, parts, levels);
        }
    }

    fn purchases(&self) -> impl Iterator<Item = &PpaClaims<'_>> {
        let indexes = self.claims.parties[self.owner].purchases.iter();
        indexes.map(|index| &self.claims.ppas[*index])
    }

    fn has_rivals(&self, step: usize) -> bool {
        let is_contested = |ppa: &PpaClaims| self.claims.parties[ppa.contract.seller].is_contested(step);
        self.shared_reach_wh > 0 || self.purchases().any(is_contested)
    }

    /// Adds the jumps from the owner's `sell` to its `buy`. `taken` is a buffer of zeros, by seller.
    fn add_jumps(&self, step: usize, vary: impl Fn(i64) -> i64, taken: &mut [i64], jumps: &mut Vec<Jump>) {
        self.add_sales(step, jumps);
        self.add_purchases(step, vary, taken, jumps);
    }

    /// A surplus goes to the owner's buyers first, and saves what they would have paid.
    fn add_sales(&self, step: usize, jumps: &mut Vec<Jump>) {
        let own = self.tariffs.of(self.owner, step);
        let mut sold = 0;
        let mut sell = |energy: i64, worth: i64| {
            if energy > 0 {
                add_jump(jumps, -sold, own.sell - worth);
                sold += energy;
                add_jump(jumps, -sold, worth - own.sell);
            }
        };

        for index in &self.claims.parties[self.owner].sales {
            let ppa = &self.claims.ppas[*index];
            if ppa.contract.kind == Kind::Firm {
                // It delivers anyway, so the surplus saves the owner's own purchase from its supplier.
                sell(ppa.caps[step].into(), own.buy);
                continue;
            }

            let buyer = self.tariffs.of(ppa.contract.buyer, step);
            let charges = self.tariffs.charges(ppa, step);
            sell(ppa.claims[step].into(), buyer.buy - charges);
            // The buyer sells to its supplier what it gets without needing it.
            if ppa.contract.kind != Kind::Matched {
                sell((ppa.caps[step] - ppa.claims[step]).into(), buyer.sell - charges);
            }
        }
    }

    /// A need is met by the owner's sellers first, and costs what that energy would have earned.
    fn add_purchases(
        &self,
        step: usize,
        vary: impl Fn(i64) -> i64,
        taken: &mut [i64],
        jumps: &mut Vec<Jump>,
    ) {
        let own = self.tariffs.of(self.owner, step);
        let mut bought = 0;
        let mut last_cost = own.sell;
        for ppa in self.purchases() {
            let seller = ppa.contract.seller;
            let party = &self.claims.parties[seller];
            let mut surplus = party.surplus(step);
            if party.is_contested(step) && !ppa.contract.kind.reserves() {
                surplus += vary(surplus);
            }
            let energy = if ppa.contract.kind.reserves() {
                self.claims.available(ppa, step, surplus)
            } else {
                let energy = self.claims.available(ppa, step, surplus - taken[seller]);
                taken[seller] += energy;
                energy
            };
            if energy == 0 {
                continue;
            }

            // Only a matched agreement delivers more for a higher need. What the others deliver, the owner
            // would otherwise have sold.
            let cost = match ppa.contract.kind {
                Kind::Matched => self.tariffs.of(seller, step).sell + self.tariffs.charges(ppa, step),
                Kind::Firm | Kind::AsProduced | Kind::Remainder => own.sell,
            };
            add_jump(jumps, bought, cost - last_cost);
            bought += energy;
            last_cost = cost;
        }
        add_jump(jumps, bought, own.buy - last_cost);

        for ppa in self.purchases() {
            taken[ppa.contract.seller] = 0;
        }
    }

    /// Confines the jumps from the `first` on to the net loads that the root carries, and adds those at its
    /// limits.
    fn add_limits(&self, step: usize, root: &Root, shift_wh: i64, first: usize, jumps: &mut Vec<Jump>) {
        let own = self.tariffs.of(self.owner, step);
        let load = self.claims.parties[self.owner].load[step];
        let load_at = |change_wh: i64| load + shift_wh + change_wh.clamp(-UNREACHABLE_WH, UNREACHABLE_WH);
        let low = load_at(root.room[step].min_wh);
        let high = load_at(root.room[step].max_wh);

        for jump in &mut jumps[first..] {
            jump.at_wh = jump.at_wh.clamp(low, high);
        }
        jumps.push(Jump {
            at_wh: low,
            rise: own.sell,
        });
        jumps.push(Jump {
            at_wh: high,
            rise: root.lost_load_price - own.buy,
        });
    }
}

fn add_jump(jumps: &mut Vec<Jump>, at_wh: i64, rise: i64) {
    if rise != 0 {
        jumps.push(Jump { at_wh, rise });
    }
}

/// Lists the mean levels of `parts` price curves, which all begin at `lowest`. `jumps` has the jumps of all
/// of them, sorted.
fn add_levels(lowest: i64, jumps: &[Jump], parts: i64, levels: &mut Vec<Level>) {
    levels.push(Level {
        from: -UNREACHABLE_WH,
        price: lowest,
    });

    let mut sum = lowest * parts;
    for same_load in jumps.chunk_by(|jump, next| jump.at_wh == next.at_wh) {
        sum += same_load.iter().map(|jump| jump.rise).sum::<i64>();
        levels.push(Level {
            from: same_load[0].at_wh,
            price: sum / parts,
        });
    }
}
