//! Checks a folder of results against its manifest and its seals (docs/study.md).
//!
//! The caller checks the seals' signatures. Every error is a sentence that says what is wrong.

pub(crate) mod bills;
mod sealed;
mod tables;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::certify::Seals;
use crate::digest;
use crate::output::manifest::{self, Certified, Manifest};

/// A folder of results with its manifest.
pub struct Results {
    folder: PathBuf,
    manifest: Manifest,
    digest: String,
}

/// How many of a study's input files were found, all unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InputsFound {
    /// Those compared with the manifest.
    pub compared: usize,
    /// Those that the manifest lists.
    pub listed: usize,
}

impl Results {
    /// Reads the manifest.
    pub fn open(folder: &Path) -> Result<Self, String> {
        let failed =
            |why: &dyn std::fmt::Display| format!("{}: {why}", folder.join(manifest::FILE).display());
        let text = manifest::read(folder, manifest::FILE).map_err(|error| {
            failed(&format!(
                "{error}. Name the folder of a study's results; run the study again if it has no manifest"
            ))
        })?;
        let value: serde_json::Value = serde_json::from_str(&text).map_err(|error| failed(&error))?;
        if (1..=manifest::FORMAT).all(|known| value["format"] != known) {
            let format = manifest::FORMAT;
            return Err(failed(&format!(
                "`format` is {}, and this version reads 1 to {format}",
                value["format"]
            )));
        }
        Ok(Self {
            folder: folder.to_owned(),
            manifest: serde_json::from_str(&text).map_err(|error| failed(&error))?,
            digest: digest::of_bytes(text.as_bytes()),
        })
    }

    /// Returns the manifest's SHA-256 digest.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns the cluster that the manifest says has certified it.
    pub fn cluster(&self) -> Option<&str> {
        Some(&self.manifest.certified.as_ref()?.cluster)
    }

    /// Returns the certified period in words, and whether it is the whole study.
    pub fn period(&self) -> Option<(&str, bool)> {
        let certified = self.manifest.certified.as_ref()?;
        Some((&certified.period, certified.epochs == self.manifest.epochs))
    }

    /// Whether the meter values came from files. If a program supplied them, [`Self::check_inputs`] says
    /// nothing about them.
    pub fn has_meter_files(&self) -> bool {
        self.manifest.inputs.iter().any(|input| input.kind == "meters")
    }

    /// Checks the files' digests, and that the tables add up. Returns the number of files.
    pub fn check_files(&self) -> Result<usize, String> {
        for (name, listed) in &self.manifest.files {
            if Path::new(name)
                .file_name()
                .is_none_or(|plain| plain != name.as_str())
            {
                return Err(format!(
                    "{} lists {name:?}, which is not in its folder",
                    manifest::FILE
                ));
            }
            let found = match name.as_str() {
                manifest::REPORT => self.manifest.report_digest(&self.folder, &self.digest),
                _ => digest::of_file(&self.folder.join(name)),
            };
            if found.map_err(|error| format!("{name}: {error}"))? != *listed {
                return Err(format!(
                    "{name} was changed: its digest is not the one in {}",
                    manifest::FILE
                ));
            }
        }
        for table in [
            "variants",
            "members",
            "quarters",
            "flows",
            "member_quarters",
            "line_quarters",
        ] {
            for name in ["csv", "parquet"].map(|extension| format!("{table}.{extension}")) {
                if !self.manifest.files.contains_key(&name) && self.folder.join(&name).exists() {
                    return Err(format!(
                        "{name} is not in {}, so it is not of this study",
                        manifest::FILE
                    ));
                }
            }
        }
        tables::check_sums(&self.folder)?;
        Ok(self.manifest.files.len())
    }

    /// Checks that the seals include the manifest's digest.
    pub fn check_entry(&self, seals: &BTreeMap<u64, Seals>) -> Result<(), String> {
        let first = self
            .manifest
            .certified
            .as_ref()
            .and_then(|certified| seals.get(&certified.epochs.start));
        if first.is_some_and(|seals| seals.contains_key(&Certified::entry(&self.digest))) {
            return Ok(());
        }
        let file = manifest::FILE;
        let own = &self.digest;
        let prefix = Certified::entry("");
        let mut assets = seals.values().flat_map(BTreeMap::keys);
        Err(match assets.find_map(|asset| asset.strip_prefix(&prefix)) {
            Some(other) => {
                format!("{file} is not the certified one: its digest is {own}, but {other} is sealed")
            }
            None => format!("the seal with the digest of {file} is missing"),
        })
    }

    /// Checks that `seals`, by epoch, are exactly those that the study should have, and compares the tables
    /// with the bills that follow from them. Returns the number of bills.
    pub fn check_seals(&self, seals: &BTreeMap<u64, Seals>) -> Result<usize, String> {
        let certified = self
            .manifest
            .certified
            .as_ref()
            .ok_or("the results are not certified")?;
        self.check_entry(seals)?;
        sealed::check(
            &self.folder,
            &self.manifest,
            (certified, &Certified::entry(&self.digest)),
            seals,
        )
    }

    /// Compares the input files with the manifest. All must be in `folder`, if that is given. Otherwise it
    /// takes those that it finds in the folder above the results, provided that the study's community file is
    /// there.
    pub fn check_inputs(&self, folder: Option<&Path>) -> Result<InputsFound, String> {
        let above = self.folder.join("..");
        let base = folder.unwrap_or(&above);
        let mut found = InputsFound {
            compared: 0,
            listed: self.manifest.inputs.len(),
        };
        if let Some(terms) = &self.manifest.terms
            && let Some(name) = &terms.path
        {
            found.listed += 1;
            let text = manifest::read_toml(base, name);
            let digest = text.map(|text| digest::of_bytes(text.as_bytes()));
            match (digest, folder) {
                (Ok(digest), _) if digest == terms.sha256 => found.compared += 1,
                (_, None) => return Ok(found),
                (Ok(_), Some(_)) => return Err(changed(&base.join(name))),
                (Err(error), Some(_)) => return Err(format!("{}: {error}", base.join(name).display())),
            }
        } else if folder.is_none() {
            return Ok(found);
        }
        for input in &self.manifest.inputs {
            let path = base.join(&input.path);
            let Some(listed) = input
                .sha256
                .as_ref()
                .filter(|_| folder.is_some() || path.exists())
            else {
                continue;
            };
            if digest::of_file(&path).map_err(|error| format!("{}: {error}", path.display()))? != *listed {
                return Err(changed(&path));
            }
            found.compared += 1;
        }
        Ok(found)
    }
}

fn changed(path: &Path) -> String {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    format!(
        "the input file {} was changed: the results are not computed from it",
        path.display()
    )
}
