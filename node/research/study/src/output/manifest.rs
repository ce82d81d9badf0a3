//! `manifest.json`: the digests of a study's inputs and results (docs/study.md).
//!
//! It holds no clock time and no name of a machine, so the same study gives the same bytes.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{line_quarters, used_series, used_trades};
use crate::digest::{self, Hasher};
use crate::input::community::trades::USED_TABLE;
use crate::input::sources::InputFile;
use crate::{Error, Study};

pub(crate) const FILE: &str = "manifest.json";
/// Results of format 1 round the sellers' parts of shared energy in another way.
pub(crate) const FORMAT: u32 = 2;
pub(crate) const TERMS: &str = "used_terms.toml";
pub(crate) const REPORT: &str = "report.html";
/// A table, and a CSV file, that only certified results have.
pub(crate) const BILLS: &str = "certified_bills";
pub(crate) const ORDERS: &str = "certified_orders.csv";
/// The report's paragraph about certification, as the manifest's digest of the report covers it.
pub(crate) const NO_NOTICE: &str = r#"<p id="certified" hidden></p>"#;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) format: u32,
    /// Of GridSeal.
    pub(crate) version: String,
    pub(crate) epochs: Range<u64>,
    pub(crate) terms: Option<TermsFile>,
    pub(crate) inputs: Vec<InputFile>,
    pub(crate) meter_values_sha256: String,
    /// What the reader has guessed about meter files and series.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) guesses: Vec<String>,
    /// The digests of the files in the folder, by name.
    pub(crate) files: BTreeMap<String, String>,
    /// The causes in spite of which the study was made, each with its facts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) accepted: Vec<causes::Report>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) certified: Option<Certified>,
}

/// The community file, without any byte order mark.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TermsFile {
    pub(crate) path: Option<String>,
    pub(crate) sha256: String,
}

/// What a cluster has sealed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Certified {
    pub(crate) cluster: String,
    pub(crate) epochs: Range<u64>,
    /// The same in local time, in words.
    pub(crate) period: String,
    /// The members from whom `[random_ppa]` draws sellers.
    pub(crate) sellers: Vec<usize>,
    pub(crate) groups: Vec<GroupRecord>,
}

/// What, together with the terms, determines a group's assets and contracts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GroupRecord {
    pub(crate) id: String,
    /// Indexes of variants. The first has the group's terms.
    pub(crate) variants: Vec<usize>,
    /// The members that have an asset for feed-in, in ascending order.
    pub(crate) feeding: Vec<usize>,
    /// Whether agreements are booked as firm deliveries of the study's quantities.
    pub(crate) firm_agreements: bool,
    /// Whether a firm seller lacks energy, which must not be taken from what the others share.
    #[serde(default)]
    pub(crate) has_shortfall: bool,
    /// The digest of all quantities that the seals must show.
    pub(crate) energy_sha256: String,
}

impl Manifest {
    /// Writes the terms and the series beside the tables and the report, and describes them all.
    pub(crate) fn new(study: &Study, folder: &Path, meter_values_sha256: String) -> Result<Self, Error> {
        let sources = &study.values.sources;
        let mut manifest = Self {
            format: FORMAT,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            epochs: study.values.epochs(),
            terms: sources.terms.as_ref().map(|text| TermsFile {
                path: sources.terms_file.clone(),
                sha256: digest::of_bytes(text.as_bytes()),
            }),
            inputs: sources.files()?,
            meter_values_sha256,
            guesses: study.values.guesses.clone(),
            files: BTreeMap::new(),
            accepted: study.values.accepted.clone(),
            certified: None,
        };
        for table in ["variants", "members", "quarters", "flows"] {
            manifest.add_table(folder, table)?;
        }
        if study.variants[0].0.community.results.member_quarters && !manifest.epochs.is_empty() {
            manifest.add_table(folder, "member_quarters")?;
        }
        if study.has_lines() {
            manifest.add_table(folder, line_quarters::NAME)?;
        }
        if used_trades::exists(study) {
            manifest.add_table(folder, USED_TABLE)?;
        }
        for path in &sources.attached {
            let name = path.file_name().unwrap_or_default();
            let copied = std::fs::read(path).and_then(|bytes| std::fs::write(folder.join(name), bytes));
            copied.map_err(|error| Error::File(folder.join(name), error.into()))?;
            manifest.add(folder, &name.to_string_lossy())?;
        }
        manifest.add(folder, REPORT)?;
        if let Some(text) = &sources.terms {
            write(folder, TERMS, text)?;
            manifest.add(folder, TERMS)?;
        }
        if used_series::write(study, folder)? {
            manifest.add(folder, used_series::FILE)?;
        }
        Ok(manifest)
    }

    pub(crate) fn add(&mut self, folder: &Path, name: &str) -> Result<(), Error> {
        let path = folder.join(name);
        let digest = digest::of_file(&path).map_err(|error| Error::File(path, error.into()))?;
        self.files.insert(name.to_owned(), digest);
        Ok(())
    }

    pub(crate) fn add_table(&mut self, folder: &Path, name: &str) -> Result<(), Error> {
        self.add(folder, &format!("{name}.csv"))?;
        self.add(folder, &format!("{name}.parquet"))
    }

    /// Returns the digest of the report without the paragraph that certification has added. `own_digest` is
    /// the manifest's.
    pub(crate) fn report_digest(&self, folder: &Path, own_digest: &str) -> io::Result<String> {
        let mut report = read(folder, REPORT)?;
        if let Some(certified) = &self.certified {
            report = report.replacen(&certified.notice(own_digest), NO_NOTICE, 1);
        }
        Ok(digest::of_bytes(report.as_bytes()))
    }

    pub(crate) fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("all keys are text") + "\n"
    }
}

impl Certified {
    /// Returns the asset whose seal in the first certified epoch enters a manifest's digest in the ledger.
    pub(crate) fn entry(digest: &str) -> String {
        format!("study manifest {digest}")
    }

    /// Returns the report's paragraph about certification, which replaces [`NO_NOTICE`].
    pub(crate) fn notice(&self, digest: &str) -> String {
        let [cluster, period] = [&self.cluster, &self.period].map(|text| text.replace('<', "&lt;"));
        format!(
            "<p id=\"certified\"><strong>Certified.</strong> Cluster <code>{cluster}</code> has sealed the energy from {period}, and \
             the digest of the manifest, <code>{digest}</code>. The manifest covers the inputs, the tables and this report except this \
             paragraph. To check it, run <code>gridseal verify</code> on the folder of results.</p>"
        )
    }
}

/// Returns the digest of the meter values, however they were supplied. It covers the first epoch and the one
/// after the last (8 bytes each), then for each member and epoch the watt-hours used and produced (4 bytes
/// each), and then for each served meter, by id, and each epoch the watt-hours drawn (4 bytes), all
/// little-endian.
pub(crate) fn meter_values_digest(study: &Study) -> String {
    let mut hasher = Hasher::default();
    let mut bytes = Vec::new();
    hasher.add(&study.values.first.to_le_bytes());
    hasher.add(&study.values.end.to_le_bytes());
    for member in 0..study.variants[0].0.community.member.len() {
        bytes.clear();
        for (used, made) in study.values.of_member(member) {
            bytes.extend_from_slice(&(u64::from(made) << 32 | u64::from(used)).to_le_bytes());
        }
        hasher.add(&bytes);
    }
    for demand in study.values.served.values() {
        bytes.clear();
        bytes.extend(demand.iter().flat_map(|drawn| drawn.to_le_bytes()));
        hasher.add(&bytes);
    }
    hasher.finish()
}

/// Removes the manifest of an earlier run, and the files that only some runs write.
pub(crate) fn remove(folder: &Path) -> Result<(), Error> {
    // Beside a saved study, the same table is an input.
    let earlier = serde_json::from_str::<Manifest>(&read(folder, FILE).unwrap_or_default());
    if earlier.is_ok_and(|earlier| earlier.files.contains_key(&format!("{USED_TABLE}.csv"))) {
        crate::table::remove(folder, USED_TABLE)?;
    }
    for name in [FILE, TERMS, used_series::FILE, ORDERS] {
        let path = folder.join(name);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Error::File(path, error.into()));
            }
            _ => {}
        }
    }
    crate::table::remove(folder, line_quarters::NAME)?;
    crate::table::remove(folder, BILLS)
}

pub(crate) fn write(folder: &Path, name: &str, text: &str) -> Result<(), Error> {
    let path = folder.join(name);
    std::fs::write(&path, text).map_err(|error| Error::File(path, error.into()))
}

pub(crate) fn read(folder: &Path, name: &str) -> io::Result<String> {
    io::read_to_string(digest::open(&folder.join(name))?)
}

pub(crate) fn read_toml(folder: &Path, name: &str) -> io::Result<String> {
    gridseal_table::toml_file::read_from(&mut digest::open(&folder.join(name))?)
}
