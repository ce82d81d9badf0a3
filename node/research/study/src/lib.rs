//! Studies: what an energy community shares, pays and saves under several ways of trading (docs/study.md).
//!
//! `input` reads the community file and the meter files, `trade` simulates each variant, `assessment` and
//! [`indicators`] compare the variants, and `output` writes the tables, the report and the manifest.
//! `certify` expresses the variants in a ledger, `replay` does so member by member for the simulator, and
//! `verify` checks a folder of results. `operation` prepares the file for a cluster that bills by it. A
//! variant's terms are a [`Community`], and its results an [`Outcome`].
//!
//! Energy and money are integers, and what one member pays another receives. The deliveries equal the
//! ledger's, because agreements use the same allocation ([`allocation`]). HTTP, Raft and the layouts of meter
//! files are outside this crate.

mod acceptance;
mod assessment;
mod calendar;
mod certify;
mod digest;
pub mod indicators;
mod input;
mod operation;
mod output;
mod prepared;
mod ratio;
mod replay;
mod source;
mod table;
mod trade;
mod verify;

use std::path::{Path, PathBuf};

use output::manifest::{self, Manifest};

pub use assessment::{Assessment, Indicators};
pub use certify::{Certification, Comparison, Group, ManifestEntry, Record, SealFigures, Seals};
pub use input::community::terms::{Member, Ppa};
pub use input::community::{Community, Delivery};
pub use input::error::CommunityError;
pub use input::findings::CAUSES;
pub use input::meter_table::{MeterReading, MeterTable};
pub use input::meter_values::MeterValues;
pub use input::quantity::{Price, Share, WattHours};
pub use input::variant::{BASELINE, Variant};
pub use operation::{Operation, Party, check_iban};
pub use output::frames::{Frame, FrameColumn};
pub use output::overwrite::overwritten_input;
pub use prepared::{PreparedStudy, Supplied, TradingRound};
pub use replay::backtest::{Backtest, BacktestRow};
pub use replay::sites::{Decisions, Sites};
pub use replay::welfare::Welfare;
pub use replay::{Bills, MemberBill, Replay};
pub use source::Source;
pub use table::guarded as spreadsheet_text;
pub use trade::outcome::{Account, Outcome, QuarterHour, Traded};
pub use trade::stepping::storage::{BatteryState, BatteryStep};
pub use trade::stepping::{Action, Agent, Observation, ObservationRanges, Settlement, SteppedMarket};
pub use verify::bills::MarketFill;
pub use verify::{InputsFound, Results};

/// Why a study failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The community file is invalid.
    #[error("{0}")]
    Community(#[from] CommunityError),
    /// A file can't be read or written.
    #[error("{}: {}", _0.display(), input::layout_syntax::error(_1))]
    File(PathBuf, meters::Error),
    /// A meter file has invalid rows.
    #[error("{}: {first}{}", path.display(), if *rows > 1 { format!(" (and {} more rows)", rows - 1) } else { String::new() })]
    Rows {
        /// Which file.
        path: PathBuf,
        /// How many rows.
        rows: u64,
        /// The first of them.
        first: meters::Problem,
    },
    /// The results would replace or delete files that no study has written.
    #[error(
        "{}: the results would replace or delete {}, which no study has written or which you have changed since; nothing was written. Choose another \
         folder for the results, or move what is yours",
        folder.display(),
        formatting::list(names)
    )]
    ForeignFiles {
        /// The folder of the results.
        folder: PathBuf,
        /// The files in it.
        names: Vec<String>,
    },
    /// The results would be wrong for reasons that nobody has accepted.
    #[error("{}", input::findings::in_one_message(.0))]
    Causes(Vec<causes::Report>),
    /// The caller stopped the study.
    #[error("the study was interrupted")]
    Interrupted,
}

impl Error {
    /// Adds the file name and line to an error in the community file.
    fn in_file(self, file: &Path, text: &str) -> Self {
        match self {
            Self::Community(error) => Self::Community(error.located(text, 0..text.len()).in_file(file)),
            other => other,
        }
    }
}

impl causes::Explain for Error {
    fn explain(&self) -> causes::Failure {
        causes::Failure::usage(meters::with_own_advice(self.to_string()))
    }
}

/// The example's file names and contents: a street of twenty houses, with a week of meter values.
pub const EXAMPLE: [(&str, &str); 2] = [
    ("community.toml", include_str!("../example/community.toml")),
    ("street.csv", include_str!("../example/street.csv")),
];

/// Like [`EXAMPLE`], for a village of eight of those houses without a grid.
pub const ISLAND_EXAMPLE: [(&str, &str); 2] = [
    ("community.toml", include_str!("../example/island.toml")),
    EXAMPLE[1],
];

/// A community's meter values and the outcome of each variant.
pub struct Study {
    /// The variants, [`BASELINE`] first.
    pub variants: Vec<(Variant, Outcome)>,
    /// The members' meter values.
    pub values: MeterValues,
}

impl Assessment<'_> {
    /// Writes the tables, the report and the manifest into a folder, which is created if necessary.
    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        std::fs::create_dir_all(folder).map_err(|error| Error::File(folder.to_owned(), error.into()))?;
        let claim = output::overwrite::Claim::new(self.study, folder)?;
        manifest::remove(folder)?;
        let meter_values = std::thread::scope(|scope| {
            let digest = scope.spawn(|| manifest::meter_values_digest(self.study));
            output::tables::write(self, folder)?;
            output::member_quarters::write(self.study, folder)?;
            output::report::write(self, folder)?;
            Ok::<_, Error>(digest.join().expect("a hashing thread panicked"))
        })?;
        let text = Manifest::new(self.study, folder, meter_values)?.text();
        manifest::write(folder, manifest::FILE, &text)?;
        claim.finish()
    }
}

impl Study {
    /// Reads a community file and the meter files it names, and simulates every variant.
    pub fn run(file: &Path) -> Result<Self, Error> {
        Source::read(file)?.run(|_, _| Ok(()))
    }

    /// Like [`Self::run`], for the text of a community file and meter values supplied by the caller.
    pub fn compare(text: &str, values: MeterValues) -> Result<Self, Error> {
        PreparedStudy::new(text, &Supplied::default(), |_| Ok(values))?.run(|_, _| Ok(()))
    }

    /// The files that the study has read.
    pub fn input_files(&self) -> Vec<PathBuf> {
        self.values.sources.paths.iter().cloned().collect()
    }

    /// Returns each member's saving against the baseline, in millionths of the currency.
    pub fn savings(&self, outcome: &Outcome) -> Vec<i64> {
        let before = &self.variants[0].1.accounts;
        before
            .iter()
            .zip(&outcome.accounts)
            .map(|(before, now)| before.bill - now.bill)
            .collect()
    }

    /// Assesses the study and writes the tables, the report and the manifest into a folder, which is created
    /// if necessary.
    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        self.assess()?.write(folder)
    }
}
