//! Says what is proved of a study's results, and what is not.

use std::path::Path;

use certifier::results::{CERTIFICATES, Sealed, Verdict};
use formatting::thousands;
use study::InputsFound;

pub(super) fn describe(verdict: &Verdict, folder: &Path) -> String {
    match &verdict.sealed {
        Some(sealed) => with_seals(verdict, sealed),
        None => uncertified(verdict, folder),
    }
}

fn with_seals(verdict: &Verdict, sealed: &Sealed) -> String {
    let Verdict { files, digest, .. } = verdict;
    let Sealed {
        cluster,
        period,
        bills,
        ..
    } = sealed;
    let count = thousands(sealed.seals as i128);
    let (heading, not_proved) = if sealed.is_trusted {
        (
            "VALID: the results are certified",
            "Not proved: that the meters told the truth.",
        )
    } else {
        (
            "CONSISTENT, SIGNERS NOT CHECKED: the results agree with their certificates",
            "Not proved: who signed. Anyone can make certificates with keys of their own; give the cluster's with --genesis or --keys.",
        )
    };
    let scope = if sealed.is_whole {
        "equal those in members.csv"
    } else {
        "equal those in certified_bills.csv. The rest of the study is unchanged since certification, but not recomputed"
    };

    let lines = [
        format!("{heading}."),
        format!(
            "All {files} files match the manifest, whose digest {digest} is sealed in cluster {cluster}."
        ),
        format!("All {count} seals that the study should have are present and final."),
        format!("The {bills} bills from {period}, recomputed from the sealed energy and the terms, {scope}."),
        inputs_line(verdict),
        not_proved.to_owned(),
    ];
    lines.join("\n")
}

fn uncertified(verdict: &Verdict, folder: &Path) -> String {
    let Verdict { files, digest, .. } = verdict;
    let mut lines = vec![
        "NOT CERTIFIED: nothing in these results is certified, and no bill was recomputed.".to_owned(),
        format!("All {files} files match the manifest, and the tables add up."),
        inputs_line(verdict),
        format!(
            "An uncertified manifest can be edited along with the files. Compare its digest with a trusted copy: {digest}"
        ),
    ];
    if folder.join(CERTIFICATES).exists() {
        lines.push(format!(
            "The manifest doesn't mention {CERTIFICATES}, which may be from an earlier run."
        ));
    }
    lines.join("\n")
}

fn inputs_line(verdict: &Verdict) -> String {
    let files = files_line(verdict.inputs);
    if verdict.has_meter_files {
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
