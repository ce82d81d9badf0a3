//! A study's input as a program holds it: the community's text, and meter values from files or from memory.

use std::path::{Path, PathBuf};

use crate::input::community::Community;
use crate::input::meter_table::MeterTable;
use crate::input::timeline::Timeline;
use crate::input::{names, variant};
use crate::prepared::{PreparedStudy, Supplied};
use crate::trade::stepping::SteppedMarket;
use crate::{CommunityError, Error, MeterValues, Study};

/// Everything that a study starts from.
#[derive(Clone, Debug, Default)]
pub struct Source {
    /// The community file's text.
    pub text: String,
    /// What errors call that file; may be empty.
    pub file: PathBuf,
    /// What its paths are relative to.
    pub folder: PathBuf,
    /// Replaces the community's `files`.
    pub meters: Option<MeterTable>,
}

impl Source {
    /// Reads a community file.
    pub fn read(file: &Path) -> Result<Self, Error> {
        let text = gridseal_table::toml_file::read(file)
            .map_err(|error| Error::File(file.to_owned(), error.into()))?;
        Ok(Self {
            text,
            file: file.to_owned(),
            folder: file.parent().unwrap_or(Path::new("")).to_owned(),
            meters: None,
        })
    }

    fn values(&self, community: &Community) -> Result<MeterValues, Error> {
        match &self.meters {
            Some(table) => table.values(community, &self.folder),
            None => MeterValues::load(community, &self.folder),
        }
    }

    /// Simulates every variant. After each, `progress` gets the number done and the total; its error ends the
    /// study.
    pub fn run(&self, progress: impl FnMut(usize, usize) -> Result<(), Error>) -> Result<Study, Error> {
        self.prepare(&Supplied::default())?.run(progress)
    }

    /// Reads and checks the input, part of which may be `supplied`.
    pub fn prepare(&self, supplied: &Supplied) -> Result<PreparedStudy, Error> {
        let mut study = PreparedStudy::new(&self.text, supplied, |community| self.values(community))
            .map_err(|error| error.in_file(&self.file, &self.text))?;
        let name = self.file.file_name();
        study.values.sources.terms_file = name.map(|name| name.to_string_lossy().into_owned());
        study.values.sources.paths.insert(self.file.clone());
        study.origin = Some((self.file.clone(), self.text.clone()));
        Ok(study)
    }

    /// Opens the community's market, without variants and sweeps, for `agents` to act in. By default these
    /// are all members who can act. Some of its files may be `supplied`.
    pub fn open_market(
        &self,
        supplied: &Supplied,
        agents: Option<&[String]>,
    ) -> Result<SteppedMarket, Error> {
        let open = || {
            // Checks the whole file.
            variant::read(&self.text)?;
            let text = names::as_declared(&self.text);
            let mut community: Community =
                toml::from_str(&text).map_err(|error| CommunityError::from_toml(&error, &text))?;
            supplied.apply(&mut community);
            let mut values = self.values(&community)?;
            let timeline = Timeline::new(community.time_zone.as_deref(), values.epochs())?;
            values.market_files.read(&community, &timeline)?;
            values.schedules.read(&community, &timeline.epochs)?;
            community.add_random_agreements(&values.sellers())?;
            values.check_input(&self.text, &[&community])?;
            SteppedMarket::new(community, values, agents)
        };
        open().map_err(|error: Error| error.in_file(&self.file, &self.text))
    }
}
