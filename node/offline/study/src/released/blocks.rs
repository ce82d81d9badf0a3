//! The public structs for the blocks of a community file.
//!
//! Each shows a part of the model. Its `apply_to` returns that part with the struct's own values, which a
//! program may have changed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

use crate::input::community::file::AgreementBlock;
use crate::input::community::layouts::{FilesBlock, GivenLayout};
use crate::input::community::meter::Meter;
use crate::input::community::rate::Rate;
use crate::input::community::terms::{MemberModel, Ppa, SharingModel, TariffBlock};
use crate::input::community::timed::TimedRates;
use crate::input::community::{Delivery, SharingKey, SharingPrice};
use crate::input::quantity::{Price, Share, WattHours};

/// Meter files with one layout.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeterFiles {
    /// A path relative to the community file; `*` matches any part of a name.
    pub path: PathBuf,
    /// Options for what can't be detected from the files, as for `gridseal import`.
    #[serde(default)]
    pub layout: meters::Options,
}

/// What energy costs and earns, without VAT and monthly fees. Of a price that follows a series, it has the
/// fixed part.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tariff {
    /// Its name.
    pub name: String,
    /// The supplier's price per kWh.
    pub buy: Price,
    /// What the supplier pays for a kWh that is fed in.
    #[serde(default)]
    pub sell: Price,
    /// The grid's fees and levies on a kWh that the supplier delivers.
    #[serde(default)]
    pub grid: Price,
    /// The same on a kWh from another member; defaults to `grid`.
    #[serde(default)]
    pub grid_community: Option<Price>,
    /// The time-of-use prices that apply every day; the last match wins.
    #[serde(default)]
    pub at: Vec<TimeOfUse>,
}

/// Prices that override a tariff's during part of the day.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimeOfUse {
    /// `22:00`
    pub from: String,
    /// `06:00`; may be the next morning
    pub until: String,
    /// Overrides [`Tariff::buy`].
    #[serde(default)]
    pub buy: Option<Price>,
    /// Overrides [`Tariff::sell`].
    #[serde(default)]
    pub sell: Option<Price>,
    /// Overrides [`Tariff::grid`].
    #[serde(default)]
    pub grid: Option<Price>,
    /// Overrides [`Tariff::grid_community`].
    #[serde(default)]
    pub grid_community: Option<Price>,
}

/// A member of the community.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The member's unique name.
    pub name: String,
    /// The meter ids as they appear in the files; defaults to the member's name.
    #[serde(default)]
    pub meters: Vec<String>,
    /// The tariff's name; defaults to the first tariff.
    #[serde(default)]
    pub tariff: Option<String>,
}

/// A power purchase agreement.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "AgreementBlock")]
pub struct Agreement {
    /// A member's name.
    pub seller: String,
    /// A member's name.
    pub buyer: String,
    /// The price per kWh where no entry of `at` applies; of a series, the fixed part. See
    /// [`super::Community::fixed_price`].
    pub price: Price,
    /// The cap per quarter-hour.
    pub at_most: Option<WattHours>,
    /// How the quantity is determined.
    pub delivery: Delivery,
}

/// How surplus is shared where no entry of `at` applies.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sharing {
    /// By which key.
    pub key: SharingKey,
    /// What a kWh of it costs; of a price that follows a series, the fixed part.
    pub price: SharingPrice,
    /// Each member's share under a fixed key.
    #[serde(default)]
    pub shares: BTreeMap<String, Share>,
    /// Members who are served before the others, group by group: those of the house before those of the
    /// street.
    #[serde(default)]
    pub first: Vec<Vec<String>>,
}

impl MeterFiles {
    pub(super) fn of(block: &FilesBlock) -> Self {
        let layout = match &block.layout {
            Some(GivenLayout::Inline(layout)) => layout.options.clone(),
            _ => meters::Options::default(),
        };
        Self {
            path: block.path.clone(),
            layout,
        }
    }

    pub(super) fn apply_to(&self, block: Option<&FilesBlock>) -> FilesBlock {
        let given = block.and_then(|block| block.layout.clone());
        let mut layout = given.unwrap_or_else(|| GivenLayout::Inline(Box::new(self.layout.clone().into())));
        if let GivenLayout::Inline(layout) = &mut layout {
            layout.options = self.layout.clone();
        }
        FilesBlock {
            path: self.path.clone(),
            layout: Some(layout),
        }
    }
}

impl Tariff {
    pub(super) fn of(block: &TariffBlock) -> Self {
        let fixed = |rate: &Option<Rate<Price>>| rate.as_ref().map(|rate| rate.plus);
        let daily = |at: &TimedRates| {
            let [(from, _), (until, _)] = at.times.hours.clone().filter(|_| at.times.is_daily())?;
            let [buy, sell, grid, grid_community] = at.rates.each_ref().map(fixed);
            Some(TimeOfUse {
                from,
                until,
                buy,
                sell,
                grid,
                grid_community,
            })
        };
        Self {
            name: block.name.clone(),
            buy: block.buy.plus,
            sell: block.sell.plus,
            grid: block.grid.plus,
            grid_community: fixed(&block.grid_community),
            at: block.at.iter().filter_map(daily).collect(),
        }
    }
}

impl Member {
    pub(super) fn of(member: &MemberModel) -> Self {
        Self {
            name: member.name.clone(),
            meters: member.meter_ids().cloned().collect(),
            tariff: member.tariff.clone(),
        }
    }

    pub(super) fn apply_to(&self, member: Option<&MemberModel>) -> MemberModel {
        let mut member = member.cloned().unwrap_or_default();
        member.meters.resize(self.meters.len(), Meter::new(String::new()));
        for (meter, id) in member.meters.iter_mut().zip(&self.meters) {
            meter.id.clone_from(id);
        }
        MemberModel {
            name: self.name.clone(),
            tariff: self.tariff.clone(),
            ..member
        }
    }
}

impl From<AgreementBlock> for Agreement {
    fn from(block: AgreementBlock) -> Self {
        Self::of(&block.into())
    }
}

impl Agreement {
    pub(super) fn of(ppa: &Ppa) -> Self {
        Self {
            seller: ppa.seller.clone(),
            buyer: ppa.buyer.clone(),
            price: ppa.price,
            at_most: ppa.at_most,
            delivery: ppa.delivery,
        }
    }

    pub(super) fn apply_to(&self, ppa: Option<&Ppa>) -> Ppa {
        Ppa {
            seller: self.seller.clone(),
            buyer: self.buyer.clone(),
            price: self.price,
            at_most: self.at_most,
            delivery: self.delivery,
            ..ppa.cloned().unwrap_or_default()
        }
    }
}

impl Sharing {
    pub(super) fn of(sharing: &SharingModel) -> Self {
        Self {
            key: sharing.key,
            price: sharing.price,
            shares: sharing.shares.clone(),
            first: sharing.first.clone(),
        }
    }

    pub(super) fn apply_to(&self, sharing: Option<&SharingModel>) -> SharingModel {
        SharingModel {
            key: self.key,
            price: self.price,
            shares: self.shares.clone(),
            first: self.first.clone(),
            ..sharing.cloned().unwrap_or_default()
        }
    }
}
