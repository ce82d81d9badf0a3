//! The public view of a community. Programs build these structs as literals, so most of them can't gain
//! fields.
//!
//! New terms therefore go into the private [`Model`]. Only this module converts between the two.

pub(crate) mod blocks;

use std::path::Path;
use std::sync::Arc;

use meters::Layout;
use serde::Deserialize;

use crate::Error;
use crate::details::Details;
use crate::input::community::{Model, RandomAgreements, battery};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::{Intensity, Price};
use crate::input::variant::VariantModel;
use blocks::{Agreement, Member, MeterFiles, Sharing, Tariff};

/// The contents of a community file.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Model")]
pub struct Community {
    /// The display name.
    pub name: String,
    /// The time zone of time-of-use prices, and of meter files without an offset.
    pub time_zone: Option<String>,
    /// The currency of all prices.
    pub currency: String,
    /// The CO2 intensity of the grid, if it is given and constant.
    pub grid_co2: Option<Intensity>,
    /// The meter files.
    pub files: Vec<MeterFiles>,
    /// What the supplier and the grid charge.
    pub tariff: Vec<Tariff>,
    /// The members.
    pub member: Vec<Member>,
    /// Power purchase agreements between members, in the order of the file.
    pub ppa: Vec<Agreement>,
    /// Further agreements, generated at random.
    pub random_ppa: Option<RandomAgreements>,
    /// How the surplus left by agreements is shared; without it, none is.
    pub sharing: Option<Sharing>,
    /// What the public fields were copied from. [`Self::to_model`] adds a program's changes to them.
    pub(crate) model: Arc<Model>,
    /// Carries a variant's further results to [`crate::Study::assess`], because no struct between the two has
    /// room for them.
    pub(crate) results: Option<Arc<Details>>,
}

impl From<Model> for Community {
    fn from(model: Model) -> Self {
        Self {
            name: model.name.clone(),
            time_zone: model.time_zone.clone(),
            currency: model.currency.clone(),
            grid_co2: model.constant_co2(),
            files: model.files.iter().map(MeterFiles::of).collect(),
            tariff: model.tariffs.iter().map(Tariff::of).collect(),
            member: model.member.iter().map(Member::of).collect(),
            ppa: model.ppa.iter().map(Agreement::of).collect(),
            random_ppa: model.random_ppa.clone(),
            sharing: model.sharing.as_ref().map(Sharing::of),
            model: Arc::new(model),
            results: None,
        }
    }
}

/// Applies each public entry to the one that it was copied from. Entries that a program has appended have
/// none.
fn apply_all<P, M>(public: &[P], model: &[M], apply: fn(&P, Option<&M>) -> M) -> Vec<M> {
    let entries = public.iter().enumerate();
    entries
        .map(|(index, entry)| apply(entry, model.get(index)))
        .collect()
}

impl Community {
    /// Returns the model with the values of the public fields. `tariff` and `grid_co2` are only summaries,
    /// and have no effect.
    pub(crate) fn to_model(&self) -> Model {
        let model = &*self.model;
        Model {
            name: self.name.clone(),
            time_zone: self.time_zone.clone(),
            currency: self.currency.clone(),
            files: apply_all(&self.files, &model.files, MeterFiles::apply_to),
            member: apply_all(&self.member, &model.member, Member::apply_to),
            ppa: apply_all(&self.ppa, &model.ppa, Agreement::apply_to),
            random_ppa: self.random_ppa.clone(),
            sharing: (self.sharing.as_ref()).map(|sharing| sharing.apply_to(model.sharing.as_ref())),
            ..model.clone()
        }
    }

    /// Returns the price of the agreement with this index, unless it varies with time.
    pub fn fixed_price(&self, agreement: usize) -> Option<Price> {
        let price = self.ppa.get(agreement)?.price;
        self.model.ppa.get(agreement)?.prices.is_empty().then_some(price)
    }

    /// Returns how to read `files`, which is borrowed from [`Self::files`]. A layout file's path is relative
    /// to `folder`.
    pub fn layout_of(&self, files: &MeterFiles, folder: &Path) -> Result<Layout, Error> {
        // Two entries that read one path by different layout files have equal public fields.
        let by_path = || self.files.iter().position(|entry| entry.path == files.path);
        let index = self.files.element_offset(files).or_else(by_path);
        let block = files.apply_to(index.and_then(|index| self.model.files.get(index)));
        self.to_model().layout_of(&block, folder)
    }

    /// Whether the community has `[[line]]` blocks.
    #[doc(hidden)]
    pub fn has_lines(&self) -> bool {
        self.model.has_lines()
    }

    /// Returns the index of the member with this name, or else of all who match it as a pattern in which `*`
    /// stands for any text.
    #[doc(hidden)]
    pub fn members_matching(&self, pattern: &str) -> Vec<usize> {
        battery::matching(self.member.iter().map(|member| &member.name), pattern)
    }

    pub(crate) fn member_index(&self, name: &str) -> Option<usize> {
        self.member.iter().position(|member| member.name == name)
    }
}

/// The community under one way of trading.
#[derive(Clone, Debug)]
pub struct Variant {
    /// What tables and charts call it.
    pub name: String,
    /// The community with the changes.
    pub community: Community,
}

impl Variant {
    pub(crate) fn new(variant: VariantModel, results: Option<Details>) -> Self {
        Self {
            name: variant.name,
            community: Community {
                results: results.map(Arc::new),
                ..variant.community.into()
            },
        }
    }

    /// Returns the variant's name before the sweep, and each swept path with its value.
    pub fn sweep_values(&self) -> (&str, &[(String, String)]) {
        match &self.community.model.sweep_point {
            Some(point) => (&point.base, &point.values),
            None => (&self.name, &[]),
        }
    }
}

impl MeterValues {
    /// Reads the community's meter files and series, whose paths are relative to `folder`.
    pub fn read(community: &Community, folder: &Path) -> Result<Self, Error> {
        Self::load(&community.to_model(), folder)
    }

    /// Reads the community's price and CO2 series for the epochs of these values. [`Self::read`] includes
    /// this.
    pub fn read_series(&mut self, community: &Community, folder: &Path) -> Result<(), Error> {
        self.load_series(&community.to_model(), folder)
    }
}
