//! Verifies the folder of a study's results.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use books::verify::{TrustedKeys, seals};
use causes::Failure;
use formatting::thousands;
use ledger::model::seal::Seal;
use ledger::query::consistency::History;
use study::{InputsFound, Results, SealFigures, Seals};

/// The file in a folder of results that has the proofs, one a line.
pub const CERTIFICATES: &str = "certificates.ndjson";

/// Returns the figures of a seal that a study needs.
pub(crate) fn figures(seal: &Seal) -> SealFigures {
    let served = seal.contracts.iter();
    SealFigures {
        net: seal.energy_in.get() - seal.energy_out.get(),
        co2: seal.co2_in.get() - seal.co2_out.get(),
        standing: seal.standing.unwrap_or_default().get(),
        contracts: served
            .map(|served| {
                (
                    served.contract.as_str().to_owned(),
                    served.total.unwrap_or_default().get(),
                )
            })
            .collect(),
    }
}

/// Results that match their manifest.
pub struct Verdict {
    /// What is proved, and what is not.
    pub words: String,
    /// Whether trusted keys certify them.
    pub is_certified: bool,
}

/// Without `trusted` keys, everything is checked except who signed.
pub fn check(
    folder: &Path,
    inputs: Option<&Path>,
    trusted: Option<&TrustedKeys>,
) -> Result<Verdict, Failure> {
    let results = Results::open(folder).map_err(Failure::usage)?;
    let (Some(cluster), Some((period, is_whole))) = (results.cluster(), results.period()) else {
        let words = check_uncertified(&results, folder, inputs)?;
        // With keys, a certificate is required; otherwise deleting it would let a changed study pass.
        if trusted.is_some() {
            return Err(Failure::refused(words));
        }
        return Ok(Verdict {
            words,
            is_certified: false,
        });
    };

    let seals = read_seals(&folder.join(CERTIFICATES), cluster, trusted)?;
    // Check the manifest's sealed digest first, because a changed manifest would otherwise be reported as a
    // changed report.
    results.check_entry(&seals).map_err(Failure::refused)?;
    let files = results.check_files().map_err(Failure::refused)?;
    let bills = results.check_seals(&seals).map_err(Failure::refused)?;
    let found = results.check_inputs(inputs).map_err(Failure::refused)?;

    let count = thousands(seals.values().map(|seals| seals.len() as i128).sum());
    let (verdict, not_proved) = match trusted {
        Some(_) => (
            "VALID: the results are certified",
            "Not proved: that the meters told the truth.",
        ),
        None => (
            "CONSISTENT, SIGNERS NOT CHECKED: the results agree with their certificates",
            "Not proved: who signed. Anyone can make certificates with keys of their own; give the cluster's with --genesis or --keys.",
        ),
    };
    let scope = if is_whole {
        "equal those in members.csv"
    } else {
        "equal those in certified_bills.csv. The rest of the study is unchanged since certification, but not recomputed"
    };
    let lines = [
        format!("{verdict}."),
        format!(
            "All {files} files match the manifest, whose digest {} is sealed in cluster {cluster}.",
            results.digest()
        ),
        format!("All {count} seals that the study should have are present and final."),
        format!("The {bills} bills from {period}, recomputed from the sealed energy and the terms, {scope}."),
        inputs_line(&results, found),
        not_proved.to_owned(),
    ];
    Ok(Verdict {
        words: lines.join("\n"),
        is_certified: trusted.is_some(),
    })
}

fn check_uncertified(results: &Results, folder: &Path, inputs: Option<&Path>) -> Result<String, Failure> {
    let files = results.check_files().map_err(Failure::refused)?;
    let found = results.check_inputs(inputs).map_err(Failure::refused)?;
    let mut lines = vec![
        "NOT CERTIFIED: nothing in these results is certified, and no bill was recomputed.".to_owned(),
        format!("All {files} files match the manifest, and the tables add up."),
        inputs_line(results, found),
        format!(
            "An uncertified manifest can be edited along with the files. Compare its digest with a trusted copy: {}",
            results.digest()
        ),
    ];
    if folder.join(CERTIFICATES).exists() {
        lines.push(format!(
            "The manifest doesn't mention {CERTIFICATES}, which may be from an earlier run."
        ));
    }
    Ok(lines.join("\n"))
}

fn inputs_line(results: &Results, found: InputsFound) -> String {
    let files = files_line(found);
    if results.has_meter_files() {
        files
    } else {
        format!("The meter values came from memory, not from files, and were not compared. {files}")
    }
}

fn files_line(InputsFound { compared, listed }: InputsFound) -> String {
    match compared {
        0 if listed == 0 => "The study had no input files.".to_owned(),
        0 => "The input files were not compared: the study's community file is not beside the results, or was changed. --inputs names its folder."
            .to_owned(),
        _ if compared == listed => format!("All {listed} input files are unchanged."),
        _ => format!("{compared} of {listed} input files are unchanged; the others were not found."),
    }
}

/// Verifies each proof, by the keys that it names itself if none are trusted, and returns the seals by epoch.
fn read_seals(
    path: &Path,
    cluster: &str,
    trusted: Option<&TrustedKeys>,
) -> Result<BTreeMap<u64, Seals>, Failure> {
    let failed = |why: &dyn std::fmt::Display| Failure::refused(format!("{}: {why}", path.display()));
    if !path.is_file() {
        return Err(failed(
            &"the file is missing, though the manifest says that the results are certified",
        ));
    }
    let file = std::fs::File::open(path).map_err(|error| failed(&error))?;

    let mut seals = BTreeMap::<u64, Seals>::new();
    let mut history = History::default();
    for (number, line) in (1_u64..).zip(BufReader::new(file).lines()) {
        let invalid = |why: &dyn std::fmt::Display| failed(&format!("line {number}: {why}"));
        let line = line.map_err(|error| invalid(&error))?;
        if line.trim().is_empty() {
            continue;
        }

        let verified = match trusted {
            Some(trusted) => seals::check(&line, trusted),
            None => seals::parse(&line)
                .and_then(|proof| seals::check(&line, &TrustedKeys::named_in(&proof.voters))),
        };
        let (proof, verified) = verified.map_err(|error| invalid(&Failure::from(error).message.printed()))?;
        history.add(&proof, &verified.verdict, &verified.lineage);

        let seal = &proof.seal;
        if seal.cluster.to_string() != cluster {
            return Err(invalid(&format!(
                "the seal is of cluster {}, the results of {cluster}",
                seal.cluster
            )));
        }
        let of_epoch = seals.entry(seal.epoch.get()).or_default();
        if of_epoch
            .insert(seal.asset.as_str().to_owned(), figures(seal))
            .is_some()
        {
            return Err(invalid(&format!(
                "a second seal of {} for epoch {}",
                seal.asset, seal.epoch
            )));
        }
    }

    if history.conflicts().is_empty() {
        Ok(seals)
    } else {
        Err(failed(
            &"the proofs conflict; verify this file by itself for the details",
        ))
    }
}
