//! `gridseal community import`: its arguments. The implementation is in `cli::import::community`.

use std::path::{Path, PathBuf};

use clap::Args;
use ledger::Role;

use super::shared::{FILE, Target};
use crate::cli::Failure;
use crate::cli::import::community::{Community, CommunityImport};

/// Book the grid operator's meter files, and wait until the values are certified.
///
/// Meters that the community's file doesn't have are named and left out. Files are read strictly: by a saved
/// or known layout, or as a standard format. It is safe to repeat.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples: gridseal community import                           all `files` of community.toml
          gridseal community import meters/2026-11*           only these
          gridseal community import street.toml november.zip")]
pub(super) struct Command {
    /// The meter files; by default the community's `files`. A TOML file before them replaces community.toml.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    import: CommunityImport,
}

impl Command {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let is_toml = |path: &Path| {
            path.extension()
                .is_some_and(|end| end.eq_ignore_ascii_case("toml"))
        };
        let (file, paths) = match &self.files[..] {
            [first, others @ ..] if is_toml(first) => (first.as_path(), others),
            all => (Path::new(FILE), all),
        };
        if let Some(path) = paths.iter().find(|path| is_toml(path)) {
            return Err(Failure::Usage(format!(
                "{} is not a meter file: name the community's file first, and a layout with --layout",
                path.display()
            )));
        }
        let session = self.target.open(file, Role::Metering).await?;
        let community = Community {
            operation: &session.operation,
            file,
            ids: &session.ids,
            client: &session.client,
        };
        self.import.run(&community, paths).await
    }
}
