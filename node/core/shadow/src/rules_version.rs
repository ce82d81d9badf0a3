//! How each rules version picks an asset's upstreams and a meter's side. Sealing is in [`super::rules_1`] and
//! [`super::current`].

use ledger::model::statement::MeterSide;

use crate::asset_numbers::{AssetNum, ROOT_NUM};

/// A version of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rules {
    One,
    Two,
    Three,
    Five,
    Six,
}

/// An asset's upstreams as its rule names them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Links {
    pub(crate) from: Option<AssetNum>,
    pub(crate) to: Option<AssetNum>,
}

/// An asset's upstreams, with the defaults for those that its rule doesn't name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Upstreams {
    /// The asset that covers its deficit.
    pub(crate) from: AssetNum,
    /// The asset that takes its surplus.
    pub(crate) to: AssetNum,
}

/// The way that a meter's value takes, between the meter and one of its upstreams.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(crate) from: AssetNum,
    pub(crate) to: AssetNum,
    /// Which of the two is the meter.
    pub(crate) meter: MeterSide,
}

impl Route {
    fn new(meter: AssetNum, side: MeterSide, upstreams: Upstreams) -> Route {
        match side {
            MeterSide::From => Route {
                from: meter,
                to: upstreams.to,
                meter: side,
            },
            MeterSide::To => Route {
                from: upstreams.from,
                to: meter,
                meter: side,
            },
        }
    }
}

/// A meter is the delivering side of the energy that it feeds in, and the receiving side of what it draws.
pub(crate) fn meter_side(feeds_in: bool) -> MeterSide {
    if feeds_in { MeterSide::From } else { MeterSide::To }
}

impl Rules {
    /// The rules version with this number, if the shadow ledger supports it.
    pub(crate) fn of(number: u32) -> Option<Rules> {
        match number {
            1 => Some(Rules::One),
            2 => Some(Rules::Two),
            // Rules 4 only add the markets' fills as an input, and otherwise seal like rules 3.
            3 | 4 => Some(Rules::Three),
            5 => Some(Rules::Five),
            6 => Some(Rules::Six),
            _ => None,
        }
    }

    /// An asset's upstreams. From rules 2 on, a rule that names only one uses it for both directions.
    pub(crate) fn upstreams(self, Links { from, to }: Links) -> Upstreams {
        match self {
            Rules::One => Upstreams {
                from: from.unwrap_or(ROOT_NUM),
                to: to.unwrap_or(ROOT_NUM),
            },
            Rules::Two | Rules::Three | Rules::Five | Rules::Six => Upstreams {
                from: from.or(to).unwrap_or(ROOT_NUM),
                to: to.or(from).unwrap_or(ROOT_NUM),
            },
        }
    }

    /// The route of a value whose meter has no direction of its own. A positive value is feed-in if the rule
    /// has a `to`.
    pub(crate) fn route_by_rule(self, meter: AssetNum, links: Links, consumption: i64) -> Route {
        let feeds_in = links.to.is_some() == (consumption >= 0);
        let side = meter_side(feeds_in);

        match self {
            Rules::One => {
                // Under rules 1, a meter has the same upstream for both directions.
                let upstream = links.to.or(links.from).unwrap_or(ROOT_NUM);
                Route::new(
                    meter,
                    side,
                    Upstreams {
                        from: upstream,
                        to: upstream,
                    },
                )
            }
            Rules::Two | Rules::Three | Rules::Five | Rules::Six => self.route(meter, links, side),
        }
    }

    /// The route of a value for which the meter's side is known.
    pub(crate) fn route(self, meter: AssetNum, links: Links, side: MeterSide) -> Route {
        Route::new(meter, side, self.upstreams(links))
    }
}
