//! `gridseal verify`: checks proofs of seals, a bill, invoices, or the results of a study, offline, against trusted keys.

pub(super) mod bill;
mod clearing;
mod conflicts;
mod invoice;
mod ppa_invoice;
pub(super) mod results;
mod trust;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use ledger::query::certificate::{self, Proof};
use ledger::query::consistency::History;
use serde::de::IgnoredAny;
use serde_json::json;

pub(super) use self::trust::TrustedKeys;
use self::trust::{Verified, broken};
use super::support::client;
use super::support::input_limit::InputLimit;
use super::{Failure, text};
use server::bill::ppa_invoice::is_page;
use server::keys::{identity, jwks};
use server::outln;

/// Verify offline a bill, invoices, the proofs from `gridseal call balancing.proof assetId=… epoch=…`, or a study's folder of results.
///
/// A bill's proof needs only --genesis. The bill is recomputed from it and printed; any other files must be that bill in one of its formats,
/// or pages of `gridseal invoice`, which are compared with the proof of either party.
/// Likewise for a community's invoice: name its proof and its page, or the folder of a whole run.
///
/// For seals, and for one response of market.clearing, trust comes only from a genesis.json that you hold (--genesis), or from your own
/// lists of node keys (--keys, as `gridseal keys voters` prints them for someone you trust). After a change of members or keys, a proof
/// carries the endorsements that lead from the genesis to its voters. A list must instead be that of the voters when the proof was
/// signed, which `gridseal keys voters --proof FILE` prints. No node is contacted.
///
/// Several proofs are also checked against each other: two different seals of one asset, epoch and version are a contradiction, and a
/// proof from after the cut of a recovery is abandoned.
///
/// A folder of results is checked against its manifest. If it is certified, all its seals must be there, and the bills are recomputed
/// from them. Without keys the signers are not checked; with keys, results that are not certified fail.
///
/// Exit codes: 0 all is valid, 1 something is invalid (the error names the failing part), 2 a file is missing, empty, too large
/// or not JSON.
#[derive(Debug, Args)]
pub(super) struct Verify {
    /// Files with one or more concatenated proofs, as returned by balancing.proof; - is standard input. Or the proof of a bill
    /// or an invoice, and its documents. Or one folder of results or invoices.
    #[arg(required = true)]
    file: Vec<PathBuf>,
    /// The node keys you trust, as a JWK set. Repeat it for proofs from before and after a change of members or keys.
    #[arg(long, value_name = "FILE")]
    keys: Vec<PathBuf>,
    /// The genesis whose node keys you trust; the proofs must belong to its cluster.
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// For a folder of results: the folder of the community file. It and all input files must be there, unchanged.
    #[arg(long, value_name = "DIR")]
    inputs: Option<PathBuf>,
    /// For a bill: the proof of the earlier bill that you received. The new one must carry the corrections since exactly that one.
    #[arg(long, value_name = "PROOF")]
    since: Option<PathBuf>,
    /// Accept a bill that no quorum has confirmed, and name the epochs whose terms aren't bound. Its sender may have left epochs out.
    #[arg(long)]
    allow_unconfirmed: bool,
    /// Refuse a bill that isn't final, an invoice of a run with missing values, and a seller's invoice that corrects a period which
    /// the proof lacks.
    #[arg(long)]
    strict: bool,
    /// Print {"valid": …, "verdict" or "error": …}; for valid results also "certified", for valid bills "confirmed" and "final",
    /// and with a seller's invoice "compared", which is false if the proof lacks its corrected period.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limit: InputLimit,
}

impl Verify {
    pub(super) fn run(self) -> Result<(), Failure> {
        let has_keys = self.genesis.is_some() || !self.keys.is_empty();
        let folder = self.file.iter().find(|file| file.is_dir());
        let mistake = match folder {
            Some(_) if self.file.len() > 1 => {
                Some("a folder of results is verified by itself; name nothing else")
            }
            Some(_) => None,
            None if self.inputs.is_some() => Some("--inputs goes with a folder of results, and this is none"),
            None if !has_keys => Some(
                "this is no folder of results, and proofs need the keys that you trust: add --genesis FILE or --keys FILE",
            ),
            None => None,
        };
        if let Some(mistake) = mistake {
            return Err(Failure::Usage(format!(
                "{}: {mistake}",
                folder.unwrap_or(&self.file[0]).display()
            )));
        }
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
        if let Some(folder) = folder {
            if let Some(files) = invoice::files_in(folder)? {
                return self.check_invoices(&files, |place, held| self.limit.read(&files[place], held));
            }
            self.limit
                .check_results(folder)
                .map_err(text::printable_failure)?;
            let verdict = results::check(folder, self.inputs.as_deref(), has_keys.then_some(&trusted));
            let is_certified = verdict.as_ref().is_ok_and(|(_, is_certified)| *is_certified);
            let printable = |(words, _): (String, bool)| {
                words.lines().map(text::printable).collect::<Vec<_>>().join("\n")
            };
            return self.print(
                verdict.map(printable).map_err(text::printable_failure),
                &[("certified", is_certified)],
            );
        }
        let mut held = 0;
        let texts = self.file.iter().map(|file| {
            self.limit
                .read(file, held)
                .inspect(|text| held += text.len() as u64)
        });
        let texts = texts.collect::<Result<Vec<_>, _>>()?;
        if texts.iter().any(|text| clearing::is_proof(text)) {
            let [text] = &texts[..] else {
                return Err(Failure::Usage(
                    "a clearing is verified by itself; name nothing else".to_owned(),
                ));
            };
            return self.print(
                clearing::check(text, &trusted).map_err(text::printable_failure),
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
        let mut proofs = Vec::new();
        for (file, text) in self.file.iter().zip(&texts) {
            let file = (texts.len() > 1).then(|| format!("{}, ", file.display()));
            let place = |line| format!("{}line {line}", file.as_deref().unwrap_or_default());
            proofs.extend(split(text).into_iter().map(|(line, proof)| (place(line), proof)));
        }
        let verdict = match &proofs[..] {
            [(_, proof)] => check(proof, &trusted),
            proofs => check_all(proofs, &trusted),
        };
        self.print(verdict, &[])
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
        let Some(genesis) = self.genesis.as_ref().filter(|_| self.keys.is_empty()) else {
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

    fn print(&self, verdict: Result<String, Failure>, flags: &[(&str, bool)]) -> Result<(), Failure> {
        if self.json {
            let report = match &verdict {
                Ok(words) => {
                    let mut report = json!({"valid": true});
                    flags
                        .iter()
                        .for_each(|(name, is_set)| report[*name] = json!(is_set));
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

/// Parses a response of `balancing.proof`.
///
/// # Errors
/// `Usage` if the text is not JSON; `Refused` if it is JSON but not a proof.
pub(super) fn read_proof(text: &str) -> Result<Proof, Failure> {
    serde_json::from_str(text).map_err(|error| {
        let message = format!("not a proof as returned by balancing.proof: {error}");
        if error.is_data() {
            Failure::Refused(message)
        } else {
            // A syntax error suggests that the user named the wrong file, or an empty one.
            Failure::Usage(message)
        }
    })
}

/// Splits a text into its JSON values, each with the number of its first line. From the first text that is not an
/// object or array, the rest becomes one last item.
fn split(text: &str) -> Vec<(usize, &str)> {
    let mut items = Vec::new();
    let mut line = 1;
    let mut rest = text;
    loop {
        let value = rest.trim_start();
        if value.is_empty() && !items.is_empty() {
            return items;
        }
        line += rest[..rest.len() - value.len()].matches('\n').count();
        let mut values = serde_json::Deserializer::from_str(value).into_iter::<IgnoredAny>();
        let end = match values.next() {
            Some(Ok(_)) if value.starts_with(['{', '[']) => values.byte_offset(),
            _ => value.len(),
        };
        items.push((line, &value[..end]));
        line += value[..end].matches('\n').count();
        rest = &value[end..];
    }
}

/// Verifies several proofs and describes the result. Each comes with its location, such as "line 3".
///
/// # Errors
/// Those of [`check`], with the place of the first proof that fails; `Refused` if the proofs conflict.
fn check_all(proofs: &[(String, &str)], trusted: &TrustedKeys) -> Result<String, Failure> {
    let mut assets = BTreeSet::new();
    let mut epochs = BTreeSet::new();
    let mut history = History::default();
    let mut any_endorsed = false;
    for (place, text) in proofs {
        let (proof, verified) = verify_one(text, trusted).map_err(|failure| match failure {
            Failure::Refused(message) => Failure::Refused(format!("{place}: {message}")),
            Failure::Usage(message) => Failure::Usage(format!("{place}: {message}")),
            other => other,
        })?;
        history.add(&proof, &verified.verdict, &verified.lineage);
        any_endorsed |= verified.is_endorsed;
        assets.insert(proof.seal.asset);
        epochs.insert(proof.seal.epoch);
    }
    let conflicts = history.conflicts();
    if !conflicts.is_empty() {
        return Err(Failure::Refused(conflicts::describe(&conflicts, proofs)));
    }
    Ok(format!(
        "VALID: all {} seals are final, of {} assets in {} epochs.\n\
         Proved: enough nodes with {} computed exactly these seals from the same log. Not proved: that the meters told the truth.\n\
         Only the given seals were checked. To check that none of a study's is missing, verify its folder of results.",
        proofs.len(),
        assets.len(),
        epochs.len(),
        trust::whose_keys(any_endorsed)
    ))
}

/// Verifies one proof and describes the result.
///
/// # Errors
/// `Refused`, saying which part fails.
pub(super) fn check(proof: &str, trusted: &TrustedKeys) -> Result<String, Failure> {
    verify_one(proof, trusted).map(|(proof, verified)| words(&proof, &verified))
}

/// Verifies a proof against what is trusted.
fn verify_one(text: &str, trusted: &TrustedKeys) -> Result<(Proof, Verified), Failure> {
    let proof = read_proof(text)?;
    let additions = serde_json::from_str(text).map_err(|error| broken(&error))?;
    let verify = |keys: &[_]| certificate::verify(&proof, keys);
    let verified = trusted.verify((&proof.header, &proof.voters), additions, verify)?;
    Ok((proof, verified))
}

/// The verdict in words: what is proved, by whom, and what is not.
fn words(proof: &Proof, verified: &Verified) -> String {
    let verdict = &verified.verdict;
    let lineage = &verified.lineage;
    let keys = trust::whose_keys(verified.is_endorsed);
    let seal = &proof.seal;
    let contracts = &seal.contracts;
    let served = contracts.iter().filter(|contract| contract.energy.get() > 0);
    let served = match contracts.len() {
        0 => String::new(),
        all => format!("; {} of its own {all} contracts delivered", served.count()),
    };
    let signers = conflicts::nodes(&verdict.signers);
    let generation = match lineage.number() {
        0 => String::new(),
        number => format!(", generation {number}"),
    };
    let statements = match seal.watermark {
        1 => "1 statement".to_owned(),
        n => format!("{n} statements"),
    };
    let quorums: Vec<String> = verdict
        .quorums
        .iter()
        .map(|(voters, needed)| format!("{needed} of {voters} are needed"))
        .collect();
    let held = match verdict.distance {
        0 => format!("block {}", proof.header.index),
        1 => format!(
            "the next block, which contains the hash of block {},",
            proof.header.index
        ),
        steps => format!(
            "a later block, whose chain of {steps} hashes leads back to block {},",
            proof.header.index
        ),
    };
    format!(
        "VALID: version {} of the seal of {} for epoch {} is final.\n\
         It covers {statements}: {} Wh in, {} Wh out{served}.\n\
         Its hash {} is recorded in block {} of cluster {}{generation}.\n\
         {signers} signed {held} with {keys}; {}.\n\
         Proved: these nodes computed exactly this seal from the same log. Not proved: that the meters told the truth.",
        seal.version,
        seal.asset,
        seal.epoch,
        seal.energy_in,
        seal.energy_out,
        verdict.digest,
        proof.header.index,
        proof.header.cluster,
        quorums.join("; "),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proofs_are_split_whether_they_take_one_line_or_many() {
        assert_eq!(split("{}\n\n{\n}{}\r\n"), [(1, "{}"), (3, "{\n}"), (4, "{}")]);
        assert_eq!(split("{}\n{\"cut\n{}"), [(1, "{}"), (2, "{\"cut\n{}")]);
        assert_eq!(split(" \n"), [(2, "")]);
    }
}
