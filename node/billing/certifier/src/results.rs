//! Verifies the folder of a study's results.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use books::verify::{TrustedKeys, seals};
use ledger::model::seal::Seal;
use ledger::query::consistency::History;
use study::{InputsFound, Results, SealFigures, Seals};

use crate::{Error, LineFault};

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
#[derive(Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The number of files in the manifest.
    pub files: usize,
    /// The manifest's digest.
    pub digest: String,
    /// How many of the study's input files were compared.
    pub inputs: InputsFound,
    /// Whether the meter values came from files.
    pub has_meter_files: bool,
    /// `None` if the manifest doesn't say that they are certified. A caller who has keys must then refuse them,
    /// because deleting the certificates would otherwise let a changed study pass.
    pub sealed: Option<Sealed>,
}

/// What the certificates show.
#[derive(Debug, PartialEq, Eq)]
pub struct Sealed {
    /// Whether trusted keys have signed them.
    pub is_trusted: bool,
    /// The cluster that has sealed the manifest's digest.
    pub cluster: String,
    /// The certified period, as the manifest has it.
    pub period: String,
    /// Whether that is the whole study.
    pub is_whole: bool,
    /// The number of seals.
    pub seals: usize,
    /// The number of bills that were recomputed.
    pub bills: usize,
}

impl Verdict {
    /// Whether trusted keys certify the results.
    pub fn is_certified(&self) -> bool {
        self.sealed.as_ref().is_some_and(|sealed| sealed.is_trusted)
    }
}

/// Without `trusted` keys, everything is checked except who signed.
pub fn check(folder: &Path, inputs: Option<&Path>, trusted: Option<&TrustedKeys>) -> Result<Verdict, Error> {
    let results = Results::open(folder).map_err(Error::NoResults)?;
    let verdict = |files, sealed| {
        Ok(Verdict {
            files,
            digest: results.digest().to_owned(),
            inputs: results.check_inputs(inputs).map_err(Error::ResultsDiffer)?,
            has_meter_files: results.has_meter_files(),
            sealed,
        })
    };
    let (Some(cluster), Some((period, is_whole))) = (results.cluster(), results.period()) else {
        return verdict(results.check_files().map_err(Error::ResultsDiffer)?, None);
    };

    let seals = read_seals(&folder.join(CERTIFICATES), cluster, trusted)?;
    // Check the manifest's sealed digest first, because a changed manifest would otherwise be reported as a
    // changed report.
    results.check_entry(&seals).map_err(Error::ResultsDiffer)?;
    let files = results.check_files().map_err(Error::ResultsDiffer)?;
    let bills = results.check_seals(&seals).map_err(Error::ResultsDiffer)?;

    let sealed = Sealed {
        is_trusted: trusted.is_some(),
        cluster: cluster.to_owned(),
        period: period.to_owned(),
        is_whole,
        seals: seals.values().map(Seals::len).sum(),
        bills,
    };
    verdict(files, Some(sealed))
}

/// Verifies each proof, by the keys that it names itself if none are trusted, and returns the seals by epoch.
fn read_seals(
    path: &Path,
    cluster: &str,
    trusted: Option<&TrustedKeys>,
) -> Result<BTreeMap<u64, Seals>, Error> {
    if !path.is_file() {
        return Err(Error::MissingCertificates { path: path.into() });
    }
    let file = std::fs::File::open(path).map_err(|error| Error::UnreadableCertificates {
        path: path.into(),
        error,
    })?;

    let mut seals = BTreeMap::<u64, Seals>::new();
    let mut history = History::default();
    for (number, line) in (1_u64..).zip(BufReader::new(file).lines()) {
        let invalid = |fault| Error::InvalidCertificate {
            path: path.into(),
            line: number,
            fault: Box::new(fault),
        };
        let line = line.map_err(|error| invalid(LineFault::Unreadable(error)))?;
        if line.trim().is_empty() {
            continue;
        }

        let verified = match trusted {
            Some(trusted) => seals::check(&line, trusted),
            None => seals::parse(&line)
                .and_then(|proof| seals::check(&line, &TrustedKeys::named_in(&proof.voters))),
        };
        let (proof, verified) = verified.map_err(|error| invalid(LineFault::Unproved(error)))?;
        history.add(&proof, &verified.verdict, &verified.lineage);

        let seal = &proof.seal;
        if seal.cluster.to_string() != cluster {
            return Err(invalid(LineFault::OtherCluster {
                of_seal: seal.cluster,
                of_results: cluster.to_owned(),
            }));
        }
        let of_epoch = seals.entry(seal.epoch.get()).or_default();
        if of_epoch
            .insert(seal.asset.as_str().to_owned(), figures(seal))
            .is_some()
        {
            return Err(invalid(LineFault::SecondSeal {
                asset: seal.asset.clone(),
                epoch: seal.epoch,
            }));
        }
    }

    if history.conflicts().is_empty() {
        Ok(seals)
    } else {
        Err(Error::ConflictingCertificates { path: path.into() })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use causes::{Explain as _, Kind};

    use super::*;

    #[test]
    fn a_folder_without_a_manifest_is_the_users_mistake() {
        let folder = tempfile::tempdir().expect("a folder");

        let error = check(folder.path(), None, None).expect_err("it is empty");

        assert_matches!(error, Error::NoResults(_));
        assert_eq!(error.kind(), Kind::Usage);
    }

    #[test]
    fn missing_or_malformed_certificates_fail_the_verification() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join(CERTIFICATES);
        let refusal = || {
            let error = read_seals(&path, "cluster", None).expect_err("there is no proof");
            assert_eq!(error.kind(), Kind::Refused);
            error
        };

        assert_matches!(refusal(), Error::MissingCertificates { .. });

        std::fs::write(&path, "\n{}\n").expect("written");
        assert_matches!(
            refusal(),
            Error::InvalidCertificate { line: 2, ref fault, .. } if matches!(**fault, LineFault::Unproved(_))
        );
    }
}
