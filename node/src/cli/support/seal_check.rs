//! Verifies the proof of one seal, for `verify` and for the demonstration of `up`.

use std::path::Path;

use books::verify::{Recoveries, TrustedKeys, seals};
use causes::Failure;
use config::identity;

use super::seal_verdicts;

/// Trusts a genesis, and the record of recoveries beside it.
pub(in crate::cli) fn trust_genesis(file: &Path) -> Result<TrustedKeys, Failure> {
    let genesis = identity::read_genesis(file)?;

    let folder = file.parent().unwrap_or(Path::new(""));
    let recoveries = Recoveries {
        lineage: identity::load_lineage(folder, &genesis)?,
        last_cut: identity::load_recovery(folder, &genesis)?.map_or(0, |last| last.cut),
    };
    Ok(TrustedKeys::by_genesis(genesis, recoveries))
}

/// Verifies the proof of a seal, and describes the result.
pub(in crate::cli) fn check_seal(text: &str, trusted: &TrustedKeys) -> Result<String, Failure> {
    let (proof, verified) = seals::check(text, trusted)?;
    Ok(seal_verdicts::seal(&proof, &verified))
}
