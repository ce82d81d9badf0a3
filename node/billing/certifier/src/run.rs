//! Books a study in a cluster, compares it with what the nodes sign, and seals the digest of its manifest.

use std::io::Write as _;
use std::ops::Range;
use std::path::Path;

use causes::Failure;
use formatting::thousands;
use session::Session;
use study::Certification;

use crate::comparison::{self, Compared};
use crate::group;
use crate::results::CERTIFICATES;

/// Books and compares every quarter-hour, and then enters the manifest's digest, which it returns. The proofs
/// are collected in `partial`.
pub async fn certify(
    client: &Session,
    plan: &Certification<'_>,
    (epochs, time): (Range<u64>, &str),
    out: &Path,
    partial: &Path,
) -> Result<(Compared, String), Failure> {
    let failed = |error: std::io::Error| Failure::usage(format!("{}: {error}", partial.display()));
    let mut certificates = std::io::BufWriter::new(std::fs::File::create(partial).map_err(failed)?);
    let mut compared = Compared::default();
    let progress = client.reporter().progress(
        "quarter-hours",
        (epochs.end - epochs.start) * plan.groups().len() as u64,
    );
    for group in plan.groups() {
        for epoch in epochs.clone() {
            group::book(client, group, epoch).await?;
            for line in compared.add(client, group, epoch).await? {
                writeln!(certificates, "{line}").map_err(failed)?;
            }
            progress.add(1);
        }
    }
    progress.finish();
    if compared.different > 0 {
        return Err(Failure::refused(format!(
            "{time}: {} of {} quantities differ from the study's, so the results are not certified:\n  {}",
            compared.different,
            thousands(compared.count.into()),
            compared.differences.join("\n  ")
        )));
    }
    let entry = plan.write(out, &compared.cluster.unwrap_or_default().to_string())?;
    group::enter(client, &entry).await?;
    let (asset, epoch) = entry.seal();
    let digest = entry.digest();
    let (line, _) = comparison::proof(client, &asset, epoch).await?;
    writeln!(certificates, "{line}").map_err(failed)?;
    certificates.flush().map_err(failed)?;
    std::fs::rename(partial, out.join(CERTIFICATES)).map_err(failed)?;
    entry.finish()?;
    Ok((compared, digest))
}
