//! Books a study in a cluster, compares it with what the nodes sign, and seals the digest of its manifest.

use std::io::Write as _;
use std::ops::Range;
use std::path::Path;

use session::Session;
use study::Certification;

use crate::Error;
use crate::comparison::{self, Compared};
use crate::group;
use crate::results::CERTIFICATES;

/// Books and compares every quarter-hour, and then enters the manifest's digest, which it returns. The proofs
/// are collected in `partial`.
pub async fn certify(
    session: &Session,
    plan: &Certification<'_>,
    (epochs, time): (Range<u64>, &str),
    out: &Path,
    partial: &Path,
) -> Result<(Compared, String), Error> {
    let failed = |error| Error::Unwritable {
        path: partial.to_owned(),
        error,
    };
    let mut certificates = std::io::BufWriter::new(std::fs::File::create(partial).map_err(failed)?);
    let mut compared = Compared::default();
    let progress = session.reporter().progress(
        "quarter-hours",
        (epochs.end - epochs.start) * plan.groups().len() as u64,
    );
    for group in plan.groups() {
        for epoch in epochs.clone() {
            group::book(session, group, epoch).await?;
            for line in compared.add(session, group, epoch).await? {
                writeln!(certificates, "{line}").map_err(failed)?;
            }
            progress.add(1);
        }
    }
    progress.finish();
    if compared.different > 0 {
        return Err(Error::Differences {
            period: time.to_owned(),
            different: compared.different,
            compared: compared.count,
            examples: compared.differences,
        });
    }
    let entry = plan.write(out, &compared.cluster.unwrap_or_default().to_string())?;
    group::enter(session, &entry).await?;
    let (asset, epoch) = entry.seal();
    let digest = entry.digest();
    let (line, _) = comparison::proof(session, &asset, epoch).await?;
    writeln!(certificates, "{line}").map_err(failed)?;
    certificates.flush().map_err(failed)?;
    std::fs::rename(partial, out.join(CERTIFICATES)).map_err(failed)?;
    entry.finish()?;
    Ok((compared, digest))
}
