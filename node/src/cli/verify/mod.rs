//! `gridseal verify`: checks proofs of seals, a bill, invoices, or the results of a study, offline, against
//! trusted keys.
//!
//! This module finds out what kind of files it was given, applies the options, and prints the verdict.
//!
//! | files | checked by | what is proved |
//! | --- | --- | --- |
//! | a bill's proof and its documents | [`bill`] | the sealed energy, the terms and the amounts |
//! | a seller's invoice with such a proof | [`ppa_invoice`] | that it charges the same PPAs as the proof |
//! | a community's invoices | [`invoice`] | that a quorum signed them, and that they add up |
//! | proofs of seals | [`seals`] | that a quorum signed them, and that they don't conflict |
//! | a clearing | [`clearing`] | that a quorum signed its price, its volume and a member's fill |
//! | a study's folder | [`results`] | that it matches its manifest and, if certified, its seals |
//!
//! None of this proves that the meters told the truth. For a bill, `node/core/proofs/src/bill/mod.rs` has the
//! whole argument, and its limits.

pub(super) mod bill;
mod clearing;
mod conflicts;
mod invoice;
mod ppa_invoice;
pub(super) mod results;
mod seals;
mod trust;

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

pub(super) use self::seals::{check, read_proof};
pub(super) use self::trust::TrustedKeys;
use super::support::client;
use super::support::input_limit::InputLimit;
use super::{Failure, text};
use server::bill::ppa_invoice::is_page;
use server::keys::{identity, jwks};
use server::outln;

/// Verify offline a bill, invoices, the proofs from `gridseal call balancing.proof assetId=… epoch=…`, or a
/// study's folder of results.
///
/// A bill's proof needs only --genesis. The bill is recomputed from it and printed; any other files must be
/// that bill in one of its formats, or pages of `gridseal invoice`, which are compared with the proof of
/// either party.
/// Likewise for a community's invoice: name its proof and its page, or the folder of a whole run.
///
/// For seals, and for one response of market.clearing, trust comes only from a genesis.json that you hold
/// (--genesis), or from your own lists of node keys (--keys, as `gridseal keys voters` prints them for
/// someone you trust). After a change of members or keys, a proof carries the endorsements that lead from the
/// genesis to its voters. A list must instead be that of the voters when the proof was signed, which
/// `gridseal keys voters --proof FILE` prints. No node is contacted.
///
/// Several proofs are also checked against each other: two different seals of one asset, epoch and version
/// are a contradiction, and a proof from after the cut of a recovery is abandoned.
///
/// A folder of results is checked against its manifest. If it is certified, all its seals must be there, and
/// the bills are recomputed from them. Without keys the signers are not checked; with keys, results that are
/// not certified fail.
///
/// Exit codes: 0 all is valid, 1 something is invalid (the error names the failing part), 2 a file is
/// missing, empty, too large or not JSON.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  gridseal verify roof-06.proof.json roof-06.invoice.html --genesis data/genesis.json")]
pub(super) struct Verify {
    /// Files with one or more concatenated proofs, as returned by balancing.proof; - is standard input. Or
    /// the proof of a bill or an invoice, and its documents. Or one folder of results or invoices.
    #[arg(required = true)]
    file: Vec<PathBuf>,
    /// The node keys you trust, as a JWK set. Repeat it for proofs from before and after a change of members
    /// or keys.
    #[arg(long, value_name = "FILE")]
    keys: Vec<PathBuf>,
    /// The genesis whose node keys you trust; the proofs must belong to its cluster.
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// For a folder of results: the folder of the community file. It and all input files must be there,
    /// unchanged.
    #[arg(long, value_name = "DIR")]
    inputs: Option<PathBuf>,
    /// For a bill: the proof of the earlier bill that you received. The new one must carry the corrections
    /// since exactly that one.
    #[arg(long, value_name = "PROOF")]
    since: Option<PathBuf>,
    /// Accept a bill that no quorum has confirmed, and name the epochs whose terms aren't bound. Its sender
    /// may have left epochs out.
    #[arg(long)]
    allow_unconfirmed: bool,
    /// Refuse a bill that isn't final, an invoice of a run with missing values, and a seller's invoice that
    /// corrects a period which the proof lacks.
    #[arg(long)]
    strict: bool,
    /// Print {"valid": …, "verdict" or "error": …}; for valid results also "certified", for valid bills
    /// "confirmed" and "final", and with a seller's invoice "compared", which is false if the proof lacks its
    /// corrected period.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limit: InputLimit,
}

impl Verify {
    pub(super) fn run(self) -> Result<(), Failure> {
        let folder = self.file.iter().find(|file| file.is_dir());
        self.check_usage(folder)?;
        let trusted = self.trusted_keys()?;
        match folder {
            Some(folder) => self.check_folder(folder, &trusted),
            None => self.check_files(&trusted),
        }
    }

    fn has_keys(&self) -> bool {
        self.genesis.is_some() || !self.keys.is_empty()
    }

    fn check_usage(&self, folder: Option<&PathBuf>) -> Result<(), Failure> {
        let mistake = match folder {
            Some(_) if self.file.len() > 1 => "a folder of results is verified by itself; name nothing else",
            None if self.inputs.is_some() => "--inputs goes with a folder of results, and this is none",
            None if !self.has_keys() => {
                "this is no folder of results, and proofs need the keys that you trust: add --genesis FILE or --keys FILE"
            }
            _ => return Ok(()),
        };
        let file = folder.unwrap_or(&self.file[0]);
        Err(Failure::Usage(format!("{}: {mistake}", file.display())))
    }

    fn trusted_keys(&self) -> Result<TrustedKeys, Failure> {
        let mut trusted = match &self.genesis {
            Some(file) => TrustedKeys::by_genesis(file)?,
            None => TrustedKeys::default(),
        };
        for file in &self.keys {
            let text = self.limit.read(file, 0)?;
            self.limit.check_untyped(file, &text)?;
            let keys = jwks::parse(&text);
            trusted.add_list(keys.map_err(|error| Failure::Usage(format!("{}: {error}", file.display())))?);
        }
        Ok(trusted)
    }

    /// Checks a folder of a community's invoices, or of a study's results.
    fn check_folder(&self, folder: &Path, trusted: &TrustedKeys) -> Result<(), Failure> {
        if let Some(files) = invoice::files_in(folder)? {
            return self.check_invoices(&files, |place, held_bytes| {
                self.limit.read(&files[place], held_bytes)
            });
        }

        self.refuse_since("a study's results")?;
        self.limit
            .check_results(folder)
            .map_err(text::printable_failure)?;
        match results::check(folder, self.inputs.as_deref(), self.has_keys().then_some(trusted)) {
            Ok(verdict) => {
                let lines: Vec<_> = verdict.words.lines().map(text::printable).collect();
                self.print(Ok(lines.join("\n")), &[("certified", verdict.is_certified)])
            }
            Err(failure) => self.print(Err(text::printable_failure(failure)), &[]),
        }
    }

    /// Reads all files. The limit applies to their sizes together.
    fn read_files(&self) -> Result<Vec<String>, Failure> {
        let mut texts = Vec::new();
        let mut held_bytes = 0;
        for file in &self.file {
            let text = self.limit.read(file, held_bytes)?;
            held_bytes += text.len() as u64;
            texts.push(text);
        }
        Ok(texts)
    }

    /// Recognizes the files by their content, and checks them. Any other text is read as proofs of seals.
    fn check_files(&self, trusted: &TrustedKeys) -> Result<(), Failure> {
        let texts = self.read_files()?;
        if texts.iter().any(|text| clearing::is_proof(text)) {
            let [text] = &texts[..] else {
                return Err(Failure::Usage(
                    "a clearing is verified by itself; name nothing else".to_owned(),
                ));
            };
            self.refuse_since("a clearing")?;
            return self.print(
                clearing::check(text, trusted).map_err(text::printable_failure),
                &[],
            );
        }

        if let Some(place) = texts.iter().position(|text| bill::is_proof(text)) {
            return self.check_bill(&texts, place);
        }
        if let Some(place) = texts.iter().position(|text| is_page(text)) {
            return Err(Failure::Usage(format!(
                "{}: a seller's invoice proves nothing by itself. Make your own bill of its period with `gridseal bill`, and name \
                 that bill's proof too",
                self.file[place].display()
            )));
        }

        if texts.iter().any(|text| invoice::is_invoice(text)) {
            return self.check_invoices(&self.file, |place, _| Ok(texts[place].clone()));
        }
        if texts.iter().all(|text| text.starts_with("<!DOCTYPE html>")) {
            return Err(Failure::Usage(format!(
                "{}: a page proves nothing by itself; name it together with its NAME.proof.json",
                self.file[0].display()
            )));
        }

        self.refuse_since("proofs of seals")?;
        self.print(seals::check_files(&self.file, &texts, trusted), &[])
    }

    /// Refuses --since for anything but a bill. If it were ignored, a valid verdict would seem to cover it.
    fn refuse_since(&self, subject: &str) -> Result<(), Failure> {
        if self.since.is_some() {
            return Err(Failure::Usage(format!(
                "--since applies to a bill, and not to {subject}; omit it"
            )));
        }
        Ok(())
    }

    fn check_invoices(
        &self,
        files: &[PathBuf],
        read: impl FnMut(usize, u64) -> Result<String, Failure>,
    ) -> Result<(), Failure> {
        let (Some(genesis), [], None, None) = (&self.genesis, &self.keys[..], &self.since, &self.inputs)
        else {
            let message = "invoices are verified against the genesis alone: give --genesis FILE, and no --keys, --since or --inputs";
            return Err(Failure::Usage(message.to_owned()));
        };
        let verdict = invoice::check(files, read, &identity::read_genesis(genesis)?, self.strict);
        self.print(verdict.map_err(text::printable_failure), &[])
    }

    /// Checks the bill's proof at this place among the files' texts, and the others against it.
    fn check_bill(&self, texts: &[String], place: usize) -> Result<(), Failure> {
        let (Some(genesis), []) = (&self.genesis, &self.keys[..]) else {
            let message = "a bill is verified against the genesis alone: give --genesis FILE, and no --keys";
            return Err(Failure::Usage(message.to_owned()));
        };

        let files = self.file.iter().map(PathBuf::as_path);
        let mut documents: Vec<_> = files.zip(texts.iter().map(String::as_str)).collect();
        let (_, proof) = documents.remove(place);
        let read_earlier = |file: &PathBuf| {
            bill::parse(&self.limit.read(file, 0)?)
                .map_err(|why| Failure::Usage(format!("--since {}: {why}", file.display())))
        };
        let earlier = self.since.as_ref().map(read_earlier).transpose()?;
        let verdict = bill::check(
            proof,
            &documents,
            &identity::read_genesis(genesis)?,
            earlier.as_ref(),
        );

        let verdict = match verdict.and_then(|verdict| self.accept(verdict)) {
            Ok(verdict) => verdict,
            Err(failure) => return self.print(Err(text::printable_failure(failure)), &[]),
        };
        let mut flags = vec![
            ("confirmed", verdict.bill.is_confirmed()),
            ("final", verdict.bill.is_final()),
        ];
        flags.extend(verdict.is_compared.map(|is_compared| ("compared", is_compared)));
        self.print(Ok(verdict.words), &flags)
    }

    /// Applies --strict and --allow-unconfirmed to a valid bill.
    fn accept(&self, verdict: bill::Verdict) -> Result<bill::Verdict, Failure> {
        if self.strict
            && let Some(why) = verdict.bill.why_not_final()
        {
            return Err(Failure::Refused(format!("the bill is not final: {why}")));
        }
        if self.strict && verdict.is_compared == Some(false) {
            let message = "--strict: the invoice corrects a period that the proof lacks; make your bill with --since to include it";
            return Err(Failure::Refused(message.to_owned()));
        }
        if !verdict.bill.is_confirmed() && !self.allow_unconfirmed {
            return Err(Failure::Refused(
                "too few nodes have confirmed this bill, so its contracts' terms aren't proved, and epochs may be missing or outdated; \
                 ask for a new bill, or see what it does prove with --allow-unconfirmed"
                    .to_owned(),
            ));
        }
        Ok(verdict)
    }

    /// Prints a verdict, and returns its failure, if any. `flags` are added to the JSON of a valid one.
    fn print(&self, verdict: Result<String, Failure>, flags: &[(&str, bool)]) -> Result<(), Failure> {
        if self.json {
            let report = match &verdict {
                Ok(words) => {
                    let mut report = json!({"valid": true});
                    for (name, is_set) in flags {
                        report[*name] = json!(is_set);
                    }
                    report["verdict"] = json!(words);
                    report
                }
                Err(failure) => json!({"valid": false, "error": failure.to_string()}),
            };
            client::print(&report, false)?;
        } else if let Ok(words) = &verdict {
            outln!("{words}");
        }
        verdict.map(drop)
    }
}

pub(super) fn read(file: &Path) -> Result<String, Failure> {
    InputLimit::DEFAULT.read(file, 0)
}
