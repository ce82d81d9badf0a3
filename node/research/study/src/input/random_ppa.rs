//! `[random_ppa]`: generates agreements from a seed. Sweeping the seed shows how much a result depends on who
//! trades with whom.

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::terms::Ppa;
use crate::input::quantity::Price;

/// Prices are drawn to a tenth of a cent.
const STEP: u64 = 1_000;

impl Community {
    /// Appends the generated agreements to the listed ones. Any of `sellers` may sell to any other member.
    pub(crate) fn add_random_agreements(&mut self, sellers: &[usize]) -> Result<(), CommunityError> {
        self.draw_agreements(sellers, false)
    }

    /// Pairs that have an agreement are left out; with `counts_void`, as in results of format 1, even if it
    /// is for no energy.
    pub(crate) fn draw_agreements(
        &mut self,
        sellers: &[usize],
        counts_void: bool,
    ) -> Result<(), CommunityError> {
        let Some(random) = self.random_ppa.take() else {
            return Ok(());
        };
        let name = |member: usize| self.member[member].name.clone();
        let buyers = || 0..self.member.len();
        let pairs = sellers
            .iter()
            .flat_map(|seller| buyers().map(move |buyer| (*seller, buyer)));
        let is_listed = |(seller, buyer): &(usize, usize)| {
            let parties = (name(*seller), name(*buyer));
            self.ppa
                .iter()
                .filter(|ppa| counts_void || !ppa.is_void())
                .any(|ppa| ppa.seller == parties.0 && ppa.buyer == parties.1)
        };
        let mut pairs: Vec<_> = pairs
            .filter(|(seller, buyer)| seller != buyer)
            .filter(|pair| !is_listed(pair))
            .collect();
        if random.count > pairs.len() {
            let message = format!(
                "can't generate {} agreements: there are {} pairs of a seller and another member that have no agreement yet",
                random.count,
                pairs.len()
            );
            return Err(CommunityError::about("random_ppa", message));
        }
        let mut state = random.seed;
        let mut below = |bound: u64| {
            state = allocation::splitmix64(state);
            state % bound.max(1)
        };
        let range = random
            .price_to
            .map_or(0, |to| (to.0 - random.price.0).max(0).unsigned_abs() / STEP);
        let mut drawn = Vec::with_capacity(random.count);
        for _ in 0..random.count {
            let index = usize::try_from(below(pairs.len() as u64)).unwrap_or(0);
            let (seller, buyer) = pairs.swap_remove(index);
            drawn.push(Ppa {
                seller: name(seller),
                buyer: name(buyer),
                price: Price(random.price.0 + (below(range + 1) * STEP).cast_signed()),
                at_most: random.at_most,
                ..Ppa::default()
            });
        }
        self.ppa.extend(drawn);
        Ok(())
    }
}
