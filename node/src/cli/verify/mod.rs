//! `gridseal verify`: checks proofs of seals, a bill, invoices, or the results of a study, offline, against
//! trusted keys.
//!
//! This module finds out what kind of files it was given, has [`books::verify`] check them, and prints the
//! verdict. The crate `certifier` checks the folder of a study.

mod bill_verdicts;
mod study_verdicts;
mod wording;

use std::path::{Path, PathBuf};

use books::files::FileError;
use books::verify::{Error, TrustedKeys, bill, clearing, community, seals};
use causes::{Accepted, Cause as _, Failure, Report};
use certifier::results;
use clap::Args;
use proofs::bill::ppa_invoice::is_page;
use proofs::jwks;
use serde_json::json;
use terminal::outln;

use super::printed_commands::{Printed as _, keep_plain, printable_failure, printed};
use super::support::client;
use super::support::input_limit::LimitOption;
use super::support::seal_check::{check_seal, trust_genesis};
use super::support::{conflicts, seal_verdicts};
use crate::cli::printed_causes;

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
/// If the folder of the genesis has a generation.json, results that a recovery has abandoned fail.
///
/// Exit codes: 0 everything named is proved; 1 something is invalid, a draft, not final or not compared (the
/// error names it); 2 a file is missing, empty, too large or not JSON.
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
    /// Call a bill or an invoice valid despite this cause. It can be repeated.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[bill::Cause::NAMES]))]
    accept: Vec<String>,
    /// The same as --accept unconfirmed: accept a bill that no quorum has confirmed, and name the epochs whose
    /// terms aren't bound. Its sender may have left epochs out.
    #[arg(long)]
    allow_unconfirmed: bool,
    /// The default, and the opposite of --accept.
    #[arg(long, conflicts_with = "accept")]
    strict: bool,
    /// Print {"valid": …, "verdict" or "error": …}, with any "causes"; for valid results also "certified",
    /// for a community's invoices "complete",
    /// for valid bills "confirmed" and "final", and with a seller's invoice "compared".
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limit: LimitOption,
}

impl Verify {
    pub(super) fn run(self) -> Result<(), Failure> {
        if self.json {
            keep_plain();
        }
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
        Err(Failure::usage(format!("{}: {mistake}", file.display())))
    }

    fn trusted_keys(&self) -> Result<TrustedKeys, Failure> {
        let mut trusted = match &self.genesis {
            Some(file) => trust_genesis(file)?,
            None => TrustedKeys::default(),
        };
        for file in &self.keys {
            let text = self.limit.get().read(file, 0)?;
            self.limit.get().check_untyped(file, &text)?;
            let keys = jwks::parse(&text);
            trusted.add_list(keys.map_err(|error| Failure::usage(format!("{}: {error}", file.display())))?);
        }
        Ok(trusted)
    }

    /// Checks a folder of a community's invoices, or of a study's results.
    fn check_folder(&self, folder: &Path, trusted: &TrustedKeys) -> Result<(), Failure> {
        if let Some(files) = community::files_in(folder)? {
            return self.check_invoices(&files, trusted, |place, held_bytes| {
                self.limit.get().read(&files[place], held_bytes)
            });
        }

        self.refuse_since("a study's results")?;
        let sizes = self.limit.get().check_results(folder);
        sizes.map_err(|error| printable_failure(error.into()))?;

        let verdict = match results::check(folder, self.inputs.as_deref(), self.has_keys().then_some(trusted))
        {
            Ok(verdict) => verdict,
            Err(error) => return self.print(Err(error.into()), &[]),
        };
        let words = study_verdicts::describe(&verdict, folder);
        // With keys, a certificate is required; otherwise deleting it would let a changed study pass.
        if self.has_keys() && !verdict.is_certified() {
            return self.print(Err(Failure::refused(words)), &[]);
        }
        self.print(Ok(words), &[("certified", verdict.is_certified())])
    }

    /// Reads all files. The limit applies to their sizes together.
    fn read_files(&self) -> Result<Vec<String>, Failure> {
        let mut texts = Vec::new();
        let mut held_bytes = 0;
        for file in &self.file {
            let text = self.limit.get().read(file, held_bytes)?;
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
                return Err(Failure::usage(
                    "a clearing is verified by itself; name nothing else".to_owned(),
                ));
            };
            self.refuse_since("a clearing")?;
            let cleared = clearing::check(text, trusted).map_err(Failure::from);
            return self.print(cleared.map(|cleared| seal_verdicts::clearing(&cleared)), &[]);
        }

        if let Some(place) = texts.iter().position(|text| bill::is_proof(text)) {
            return self.check_bill(&texts, place, trusted);
        }
        if let Some(place) = texts.iter().position(|text| is_page(text)) {
            return Err(Failure::usage(format!(
                "{}: a seller's invoice proves nothing by itself. Make your own bill of its period with `{bill}`, and name \
                 that bill's proof too",
                self.file[place].display(),
                bill = printed("bill")
            )));
        }

        if texts.iter().any(|text| community::is_invoice(text)) {
            return self.check_invoices(&self.file, trusted, |place, _| Ok(texts[place].clone()));
        }
        if texts.iter().all(|text| text.starts_with("<!DOCTYPE html>")) {
            return Err(Failure::usage(format!(
                "{}: a page proves nothing by itself; name it together with its NAME.proof.json",
                self.file[0].display()
            )));
        }

        self.refuse_since("proofs of seals")?;
        self.print(check_seals(&seals::sources(&self.file, &texts), trusted), &[])
    }

    /// Refuses --since for anything but a bill. If it were ignored, a valid verdict would seem to cover it.
    fn refuse_since(&self, subject: &str) -> Result<(), Failure> {
        if self.since.is_some() {
            return Err(Failure::usage(format!(
                "--since applies to a bill, and not to {subject}; omit it"
            )));
        }
        Ok(())
    }

    fn check_invoices(
        &self,
        files: &[PathBuf],
        trusted: &TrustedKeys,
        read: impl FnMut(usize, u64) -> Result<String, FileError>,
    ) -> Result<(), Failure> {
        let (Some(genesis), [], None, None) = (trusted.genesis(), &self.keys[..], &self.since, &self.inputs)
        else {
            let message = "invoices are verified against the genesis alone: give --genesis FILE, and no --keys, --since or --inputs";
            return Err(Failure::usage(message.to_owned()));
        };
        let run = match community::check(files, read, genesis, trusted.recoveries()) {
            Ok(run) => run,
            Err(error) => return self.print(Err(error.into()), &[]),
        };

        let is_complete = run
            .invoices
            .values()
            .all(|proved| !proved.proof.invoice.is_incomplete);
        self.print(Ok(bill_verdicts::community(&run)), &[("complete", is_complete)])
    }

    /// Checks the bill's proof at this place among the files' texts, and the others against it.
    fn check_bill(&self, texts: &[String], place: usize, trusted: &TrustedKeys) -> Result<(), Failure> {
        let (Some(genesis), []) = (trusted.genesis(), &self.keys[..]) else {
            let message = "a bill is verified against the genesis alone: give --genesis FILE, and no --keys";
            return Err(Failure::usage(message.to_owned()));
        };

        let files = self.file.iter().map(PathBuf::as_path);
        let mut documents: Vec<_> = files.zip(texts.iter().map(String::as_str)).collect();
        let (_, proof) = documents.remove(place);
        let read_earlier = |file: &PathBuf| {
            bill::parse(&self.limit.get().read(file, 0)?)
                .map_err(|why| Failure::usage(format!("--since {}: {why}", file.display())))
        };
        let earlier = self.since.as_ref().map(read_earlier).transpose()?;
        let verdict = match bill::check(proof, &documents, genesis, trusted.recoveries(), earlier.as_ref()) {
            Ok(verdict) => verdict,
            Err(error @ Error::NotFinal(_)) => return self.print(Err(error.into()), &[("final", false)]),
            Err(error) => return self.print(Err(error.into()), &[]),
        };

        let found = verdict.causes();
        let reports = Vec::from_iter(found.iter().map(|cause| wording::report(cause, genesis.epoch_ms)));
        let accepted =
            Accepted::from_iter(&self.accept).with(bill::Cause::Unconfirmed.name(), self.allow_unconfirmed);
        let open = accepted.open(&reports);
        if !open.is_empty() {
            return self.stop(&open);
        }

        let mut flags = vec![("confirmed", verdict.bill.is_confirmed()), ("final", true)];
        if !verdict.invoices.is_empty() {
            flags.push(("compared", true));
        }
        self.print(Ok(bill_verdicts::bill(&verdict, earlier.is_some())), &flags)
    }

    fn stop(&self, open: &[Report]) -> Result<(), Failure> {
        let failure = Failure::stopped("it isn't proved", open);
        if self.json {
            let report = json!({"valid": false, "error": open[0].message, "causes": open});
            client::print(&report, false)?;
        }
        Err(failure)
    }

    /// Prints a verdict, and returns its failure, if any. `flags` are added to its JSON.
    fn print(&self, verdict: Result<String, Failure>, flags: &[(&str, bool)]) -> Result<(), Failure> {
        let verdict = verdict.map_err(printable_failure);
        let verdict =
            verdict.map(|words| Vec::from_iter(words.split('\n').map(formatting::printable)).join("\n"));

        if self.json {
            let mut report = json!({"valid": verdict.is_ok()});
            for (name, is_set) in flags {
                report[*name] = json!(is_set);
            }
            match &verdict {
                Ok(words) => report["verdict"] = json!(words),
                Err(failure) => report["error"] = json!(failure.message.printed()),
            }
            client::print(&report, false)?;
        } else if let Ok(words) = &verdict {
            outln!("{words}");
        }
        verdict.map(drop)
    }
}

fn check_seals(proofs: &[seals::Source<'_>], trusted: &TrustedKeys) -> Result<String, Failure> {
    if let [proof] = proofs {
        return check_seal(proof.text, trusted);
    }

    let several = seals::check_all(proofs, trusted)?;
    if !several.conflicts.is_empty() {
        return Err(Failure::refused(conflicts::describe(&several.conflicts, proofs)));
    }
    Ok(seal_verdicts::seals(proofs.len(), &several))
}
