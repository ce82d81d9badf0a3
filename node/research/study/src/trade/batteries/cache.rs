//! Keeps the latest plan, so that variants with the same batteries don't each plan them again.

use std::sync::{Arc, Mutex, PoisonError};

use super::{Plan, doubts, planning};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::lines::Tree;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::PriceTable;
use crate::input::timeline::Timeline;

/// The latest plan, which the next variant uses if it differs only in how members trade.
#[derive(Default)]
pub(in crate::trade) struct LastPlan {
    unlimited: Mutex<Option<Planned>>,
    /// With the variant that it was made for.
    limited: Mutex<Option<(Community, Arc<Plan>)>>,
}

/// A plan, and what it was made for.
struct Planned {
    community: Community,
    is_doubtful: bool,
    plan: Arc<Plan>,
}

impl LastPlan {
    /// Returns the plan of a community's batteries, before any lines act.
    pub(in crate::trade) fn of(
        &self,
        community: &Community,
        values: &MeterValues,
        prices: &PriceTable,
    ) -> Result<Arc<Plan>, CommunityError> {
        if community.batteries.is_empty() {
            return Ok(Arc::default());
        }

        let reach = planning::reach(community);
        let is_doubtful =
            reach.is_some() && (community.has_lines() || !doubts::of(community, prices).is_empty());
        let mut last = self.unlimited.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |last: &Planned| {
            let other = &last.community;
            other.is_same_without_trading_and_lines(community)
                && other.member_terms().eq(community.member_terms())
                && planning::reach(other) == reach
                && last.is_doubtful == is_doubtful
        };

        // A plan that doesn't fit is freed before the next is made.
        let plan = match last.take().filter(fits) {
            Some(last) => last.plan,
            None => Arc::new(planning::plan(community, values, prices, is_doubtful)?),
        };
        *last = Some(Planned {
            community: community.clone(),
            is_doubtful,
            plan: Arc::clone(&plan),
        });
        Ok(plan)
    }

    /// Returns what the community's lines make of a plan.
    pub(in crate::trade) fn within(
        &self,
        tree: Tree,
        unlimited: Arc<Plan>,
        community: &Community,
        values: &MeterValues,
        timeline: &Timeline,
    ) -> Result<Arc<Plan>, CommunityError> {
        let mut last = self.limited.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |(other, plan): &(Community, Arc<Plan>)| {
            other.is_same_without_trading(community) && plan.is_made_of(&unlimited)
        };
        let plan = match last.take().filter(fits) {
            Some((_, plan)) => plan,
            None => Arc::new(Plan::within(tree, unlimited, community, values, timeline)?),
        };
        *last = Some((community.clone(), Arc::clone(&plan)));
        Ok(plan)
    }
}
