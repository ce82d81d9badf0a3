//! What an energy community shares, pays and saves, under several ways of trading.
//!
//! ```text
//! community.toml ─ variants ─┐
//! meter files ──── values ───┴─ trade (the ledger's deal, both cores) ─ accounts ─ figures ─ tables, report
//! ```
//!
//! What always holds: energy and money are whole numbers, and what one member pays another receives; the ledger comes to the same
//! deliveries, for the same [`deal`] works them out.
//!
//! Absent on purpose: HTTP, Raft, and the layouts of meter files.

mod account;
mod assessment;
mod books;
mod community;
mod coverage;
mod currency;
mod days;
pub mod figures;
mod layout_syntax;
mod limits;
mod mistake;
mod price;
mod quantity;
mod random_ppa;
mod readings;
mod report;
mod results;
mod sweep;
mod table;
mod tariff;
mod trade;
mod values;
mod variant;

use std::path::{Path, PathBuf};

pub use account::{Account, Outcome, Quarter, Traded};
pub use assessment::{Assessment, Figures};
pub use books::{Books, Contract, Dealt, Quantities};
pub use community::{
    Agreement, Community, Delivery, Files, Hours, Key, Member, RandomAgreements, Sharing, SharingPrice,
    Tariff,
};
pub use mistake::Mistake;
pub use price::Rule;
pub use quantity::{Intensity, Price, Share, WattHours};
pub use values::Values;
pub use variant::{BASELINE, Variant};

/// Why there is no study.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The community's file says something that can't be.
    #[error("{0}")]
    Community(#[from] Mistake),
    /// A file can't be read, or written.
    #[error("{}: {}", _0.display(), layout_syntax::error(_1))]
    File(PathBuf, meters::Error),
    /// Rows of a meter file can't be read.
    #[error("{}: {first}{}", path.display(), if *rows > 1 { format!(" (and {} more rows)", rows - 1) } else { String::new() })]
    Rows {
        /// Which file.
        path: PathBuf,
        /// How many rows.
        rows: u64,
        /// The first of them.
        first: meters::Problem,
    },
}

impl Error {
    /// With the file and the line that a mistake is in.
    fn of_file(self, file: &Path, text: &str) -> Self {
        match self {
            Self::Community(mistake) => Self::Community(mistake.located(text, 0..text.len()).of_file(file)),
            other => other,
        }
    }
}

/// Files of an example to start from: a street of twenty houses, and a week of their meters.
pub const EXAMPLE: [(&str, &str); 2] = [
    ("community.toml", include_str!("../example/community.toml")),
    ("street.csv", include_str!("../example/street.csv")),
];

/// A community with its values and what each way of trading came to.
pub struct Study {
    /// The ways of trading, [`BASELINE`] first.
    pub variants: Vec<(Variant, Outcome)>,
    /// What the meters counted.
    pub values: Values,
}

impl Assessment<'_> {
    /// Writes the tables and the report into a folder, which is created if necessary.
    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        std::fs::create_dir_all(folder).map_err(|error| Error::File(folder.to_owned(), error.into()))?;
        results::write(self, folder)?;
        report::write(self, folder)
    }
}

impl Study {
    /// Reads a community's file and the meter files it names, and trades.
    pub fn run(file: &Path) -> Result<Self, Error> {
        let text =
            std::fs::read_to_string(file).map_err(|error| Error::File(file.to_owned(), error.into()))?;
        // Editors on Windows write a mark before the first letter.
        let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
        let folder = file.parent().unwrap_or(Path::new(""));
        Self::compare(text, |community| Values::read(community, folder))
            .map_err(|error| error.of_file(file, text))
    }

    /// Trades as a community's description says, with the values that its meters counted.
    pub fn compare(
        text: &str,
        values: impl FnOnce(&Community) -> Result<Values, Error>,
    ) -> Result<Self, Error> {
        let mut variants = variant::read(text)?;
        let described = &variants[0].community;
        let values = values(described)?;
        limits::check_rows(variants.len(), &values.epochs())?;
        let times = times(described, &values)?;
        let sellers = values.sellers();
        for variant in &mut variants {
            variant.community.draw(&sellers)?;
        }
        let run = |variant: Variant| {
            let (outcome, _) = trade::run(&variant.community, &values, &times)?;
            Ok((variant, outcome))
        };
        let variants = variants.into_iter().map(run).collect::<Result<_, Error>>()?;
        Ok(Self { variants, values })
    }

    /// What a member saves under a variant, in millionths of the currency.
    pub fn savings(&self, outcome: &Outcome) -> Vec<i64> {
        let before = &self.variants[0].1.accounts;
        before
            .iter()
            .zip(&outcome.accounts)
            .map(|(before, now)| before.bill - now.bill)
            .collect()
    }

    /// Writes the tables and the report into a folder, which is made if there is none.
    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        self.assess()?.write(folder)
    }
}

/// Which quarter of the day each epoch is, by the community's clock.
fn times(community: &Community, values: &Values) -> Result<Vec<u8>, Error> {
    let name = community.time_zone.as_deref().unwrap_or("UTC");
    let zone = jiff::tz::TimeZone::get(name).map_err(|_| {
        let message = format!("no time zone is called {name:?}; one is \"Europe/Vienna\"");
        Mistake::about(name, message)
    })?;
    let seconds = |epoch: u64| {
        i64::try_from(epoch)
            .unwrap_or(i64::MAX)
            .saturating_mul(meters::EPOCH_SECONDS)
    };
    let quarter = |epoch: u64| {
        let now = jiff::Timestamp::from_second(seconds(epoch)).ok()?;
        let time = zone.to_datetime(now).time();
        u8::try_from(i32::from(time.hour()) * 4 + i32::from(time.minute()) / 15).ok()
    };
    Ok(values.epochs().map(|epoch| quarter(epoch).unwrap_or(0)).collect())
}
