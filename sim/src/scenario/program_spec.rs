//! A scenario's `[[program]]` tables: parsing, validation and writing them back.

use std::path::{Component, Path, PathBuf};

use serde::Deserialize;

use crate::faults::duration::{DurationText, duration, read_duration};

const MAX_PROGRAMS: usize = 32;
/// Longer than a node's own request timeout, so that its error arrives.
const DEFAULT_TIMEOUT_MS: u64 = 15_000;
const DEFAULT_STALL_TIMEOUT_MS: u64 = 30_000;

/// A program that takes part in a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProgramSpec {
    /// Unique within the scenario.
    pub(crate) name: String,
    /// The executable and its arguments. Never empty.
    pub(crate) command: Vec<String>,
    /// The absolute path of its working directory.
    pub(crate) directory: PathBuf,
    /// The node whose side of a partition it shares.
    pub(crate) site: Option<u64>,
    /// The virtual time before which it doesn't start.
    pub(crate) start_ms: Option<u64>,
    /// The virtual time after which a request without a timeout of its own is abandoned.
    pub(crate) timeout_ms: u64,
    /// The real time for which it may keep virtual time from advancing. Its key is `patience`.
    pub(crate) stall_timeout_ms: u64,
    pub(crate) community: Option<CommunityRole>,
}

/// How a program takes part in a scenario with a community.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommunityRole {
    /// The index of each member that it acts for, with the node that this member uses.
    pub(crate) members: Vec<(usize, u64)>,
    /// Further environment variables.
    pub(crate) variables: Vec<(&'static str, String)>,
}

/// A `[[program]]` table, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProgramTable {
    pub(crate) command: Vec<String>,
    name: Option<String>,
    directory: Option<PathBuf>,
    pub(crate) site: Option<u64>,
    member: Option<Members>,
    start: Option<DurationText>,
    timeout: Option<DurationText>,
    patience: Option<DurationText>,
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "`member` must be a name, a pattern such as \"House_*\", or a list of them"
)]
enum Members {
    One(String),
    Several(Vec<String>),
}

impl ProgramTable {
    /// Returns the names and patterns in `member`.
    pub(crate) fn members(&self) -> Option<&[String]> {
        match self.member.as_ref()? {
            Members::One(pattern) => Some(std::slice::from_ref(pattern)),
            Members::Several(patterns) => Some(patterns.as_slice()),
        }
    }

    /// Validates the table of a scenario in `file`, whose earlier programs are `earlier`.
    pub(crate) fn read(
        &self,
        file: &Path,
        earlier: &[ProgramSpec],
        is_node: impl Fn(u64) -> bool,
    ) -> Result<ProgramSpec, String> {
        if self.member.is_some() {
            return Err("`member` needs a [community] with `market = \"cluster\"`".to_owned());
        }
        self.read_with(file, earlier, is_node, DEFAULT_TIMEOUT_MS, None)
    }

    /// Like [`Self::read`], for a scenario that may have a community.
    pub(crate) fn read_with(
        &self,
        file: &Path,
        earlier: &[ProgramSpec],
        is_node: impl Fn(u64) -> bool,
        default_timeout_ms: u64,
        community: Option<CommunityRole>,
    ) -> Result<ProgramSpec, String> {
        if self.command.first().is_none_or(String::is_empty) {
            return Err("`command` is empty; expected a list such as [\"sh\", \"client.sh\"]".to_owned());
        }
        if self.start.is_some() && community.is_some() {
            return Err("a community's programs start before its first gate; remove `start`".to_owned());
        }
        if earlier.len() == MAX_PROGRAMS {
            return Err(format!("too many programs; expected at most {MAX_PROGRAMS}"));
        }
        if let Some(site) = self.site
            && !is_node(site)
        {
            return Err(format!("`site` is {site}; expected one of the scenario's nodes"));
        }

        let name = self.name.clone().or_else(|| Some(self.members()?.join(", ")));
        let name = name.unwrap_or_else(|| formatting::shell_words(&self.command));
        if earlier.iter().any(|other| other.name == name) {
            return Err(format!(
                "two programs are called `{name}`; give each its own `name`"
            ));
        }

        let file = std::path::absolute(file).map_err(|error| format!("{}: {error}", file.display()))?;
        let mut directory = file.parent().unwrap_or(&file).to_owned();
        directory.extend(&self.directory);

        Ok(ProgramSpec {
            name,
            command: self.command.clone(),
            directory,
            site: self.site,
            start_ms: read_time("start", self.start.as_ref())?,
            timeout_ms: read_time("timeout", self.timeout.as_ref())?.unwrap_or(default_timeout_ms),
            stall_timeout_ms: read_time("patience", self.patience.as_ref())?
                .unwrap_or(DEFAULT_STALL_TIMEOUT_MS),
            community,
        })
    }
}

fn read_time(key: &str, text: Option<&DurationText>) -> Result<Option<u64>, String> {
    let Some(DurationText(text)) = text else {
        return Ok(None);
    };
    match read_duration(text) {
        Ok(ms @ 1..=86_400_000) => Ok(Some(ms)),
        _ => Err(format!(
            "`{key}` is `{text}`; expected a time from `1ms` to `24h`"
        )),
    }
}

/// The way from one existing folder to another. There is none if they share only the root, since they
/// wouldn't be moved together.
fn relative_path(from: &Path, to: &Path) -> Option<PathBuf> {
    // Symbolic links are resolved, because `..` leaves the folder that a link points to.
    let from = from.canonicalize().ok()?;
    let to = to.canonicalize().ok()?;

    let mut ancestors = from.ancestors().enumerate();
    let (steps_up, shared) = ancestors.find(|(_, ancestor)| to.starts_with(ancestor))?;
    if steps_up > 0 && shared.parent().is_none() {
        return None;
    }

    let down = to.strip_prefix(shared).ok()?.components();
    let up = std::iter::repeat_n(Component::ParentDir, steps_up);
    Some(up.chain(down).collect())
}

impl ProgramSpec {
    /// The words of its command as paths, since any of them may name a file that it reads.
    pub(crate) fn input_files(&self) -> impl Iterator<Item = PathBuf> {
        self.command.iter().map(|word| self.directory.join(word))
    }

    /// The node whose side of a partition it shares.
    pub(crate) fn site(&self) -> Option<u64> {
        self.site
    }

    /// The command, as it would be typed in a shell.
    pub(crate) fn command_line(&self) -> String {
        formatting::shell_words(&self.command)
    }

    /// Returns the program's table for a file in `folder`, which can then be moved together with the program.
    /// Without a folder, the table works in a file anywhere on this machine.
    pub(crate) fn to_toml(&self, folder: Option<&Path>) -> String {
        let relative = folder.and_then(|folder| relative_path(folder, &self.directory));
        let directory = relative.as_ref().unwrap_or(&self.directory);
        let mut text = format!(
            "[[program]]\nname = {}\ncommand = {}\ntimeout = \"{}\"\npatience = \"{}\"",
            toml::Value::from(self.name.as_str()),
            toml::Value::from(self.command.clone()),
            duration(self.timeout_ms),
            duration(self.stall_timeout_ms)
        );

        if !directory.as_os_str().is_empty() {
            let directory = toml::Value::from(directory.display().to_string());
            text += &format!("\ndirectory = {directory}");
        }
        if let Some(site) = self.site {
            text += &format!("\nsite = {site}");
        }
        if let Some(start_ms) = self.start_ms {
            text += &format!("\nstart = \"{}\"", duration(start_ms));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relative_path_leads_from_any_folder_to_any_other() {
        let root = tempfile::tempdir().unwrap();
        let folders = ["", "a", "a/b", "ab", "link"].map(|name| root.path().join(name));
        for folder in &folders[..4] {
            std::fs::create_dir_all(folder).unwrap();
        }
        std::os::unix::fs::symlink(&folders[2], &folders[4]).unwrap();
        for from in &folders {
            for to in &folders {
                let way = relative_path(from, to).unwrap();
                assert!(way.is_relative());
                assert_eq!(from.join(way).canonicalize().unwrap(), to.canonicalize().unwrap());
            }
        }
        assert_eq!(relative_path(&folders[1], &folders[1]), Some(PathBuf::new()));
        assert_eq!(relative_path(&folders[1], Path::new("/")), None);
    }
}
