//! How each rules version picks an asset's upstreams and a meter's side. Sealing is in [`super::v1`] and [`super::v2`].

use ledger::model::statement::MeterSide;

use super::asset_numbers::{AssetNum, ROOT_NUM};

/// A version of the rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rules {
    #[default]
    One,
    Two,
    Three,
    Five,
}

/// An asset's upstreams as its rule names them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Links {
    pub(crate) from: Option<AssetNum>,
    pub(crate) to: Option<AssetNum>,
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
            _ => None,
        }
    }

    /// An asset's upstreams: for a deficit, then for a surplus.
    pub(crate) fn upstreams(self, Links { from, to }: Links) -> [AssetNum; 2] {
        let [from, to] = match self {
            Rules::One => [from, to],
            Rules::Two | Rules::Three | Rules::Five => [from.or(to), to.or(from)],
        };
        [from.unwrap_or(ROOT_NUM), to.unwrap_or(ROOT_NUM)]
    }

    /// The meter's side for a measured value, and the asset on the other side.
    pub(crate) fn side(self, links: Links, consumption: i64) -> (MeterSide, AssetNum) {
        let fed = links.to.is_some() == (consumption >= 0);
        match self {
            Rules::One => {
                // Under rules 1, a meter has the same upstream for both directions.
                let upstream = links.to.or(links.from).unwrap_or(ROOT_NUM);
                (if fed { MeterSide::From } else { MeterSide::To }, upstream)
            }
            Rules::Two | Rules::Three | Rules::Five => self.flow(links, fed),
        }
    }

    /// The meter's side and its counterparty for energy that it fed in (`fed`) or drew.
    pub(crate) fn flow(self, links: Links, fed: bool) -> (MeterSide, AssetNum) {
        let [from, to] = self.upstreams(links);
        match fed {
            true => (MeterSide::From, to),
            false => (MeterSide::To, from),
        }
    }
}
