//! The options of both `import` and `community import`, and what both print.

mod conflicts;
mod layout;
pub(in crate::cli) mod outcome;

use clap::Args;
use upload::survey::Surveyor;

use self::conflicts::ConflictOptions;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Settings {
    /// Skip invalid rows instead of refusing the file.
    #[arg(long)]
    skip_bad: bool,
    /// Warn of values above the capacity of a three-phase connection with this fuse, and stop at those that
    /// are also far above their meter's other values.
    #[arg(long, value_name = "AMPERES", default_value_t = meters::Fuse::DEFAULT.amperes, value_parser = clap::value_parser!(u32).range(1..))]
    fuse: u32,
    #[command(flatten)]
    pub(in crate::cli) conflicts: ConflictOptions,
    #[command(flatten, next_help_heading = "File layout")]
    pub(in crate::cli) layout: layout::Layout,
}

impl Settings {
    pub(in crate::cli) fn surveyor(&self) -> Surveyor {
        Surveyor {
            reporter: crate::cli::printed_commands::reporter(),
            skip_bad: self.skip_bad,
            fuse: self.fuse,
            explains: false,
        }
    }
}
