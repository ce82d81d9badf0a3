//! Looks for damaged files before they can do harm: regularly, and before an entry needs them.

mod background;
mod needed_files;
mod replaced_files;

pub(super) use needed_files::IntactFiles;
