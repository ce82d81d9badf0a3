//! Finds the sent bills that the options name, and fetches what is needed to compare them with the ledger.

use std::path::Path;

use books::bills::{self, Findings, Reconciliation, Sent, Source};
use causes::{Failure, Kind};
use proofs::bill::{Bill, Period, Proof};
use session::Session;
use session::bill::fetch;
use session::seal_right;
use terminal::text;

use super::wording::Wording;
use super::{advice, invalid, request_for};
use crate::cli::printed_commands::Printed as _;
use crate::cli::support::bill_commands::NONE;

/// Where the sent bills are, given `--since` and `--out`.
pub(super) fn source(since: Option<&Path>, out: Option<&Path>) -> Result<Option<Source>, Failure> {
    let Some(path) = since else {
        let Some(folder) = out.map(bills::folder_for) else {
            return Ok(None);
        };
        if !folder.is_dir() {
            return Err(Failure::usage(format!(
                "--out: there is no folder {}. For the first bill, create it",
                folder.display()
            )));
        }
        return Ok(Some(Source::OutFolder(folder)));
    };

    if path.as_os_str() == NONE {
        Ok(None)
    } else if path.is_dir() {
        Ok(Some(Source::Folder(path.to_owned())))
    } else if path.exists() || path.as_os_str() == "-" {
        Ok(Some(Source::Proof(path.to_owned())))
    } else {
        Err(Failure::usage(format!(
            "--since {}: no such proof or folder. For the first bill, create an empty folder",
            path.display()
        )))
    }
}

/// Compares each period of the sent bills and of the new one with what it costs today.
pub(super) async fn compare(
    client: &Session,
    sent: &Sent,
    new: &Proof,
    wording: &Wording<'_>,
) -> Result<Findings, Failure> {
    let mut reconciliation = Reconciliation::new(sent, new).map_err(invalid)?;
    if let Some(oldest) = reconciliation.next_period()
        && !sent.source.is_folder()
    {
        text::note(&format!(
            "note: earlier bills were compared back to {}. To compare all, give --since the folder of their proofs",
            wording.time(&oldest, oldest.first.get())
        ));
    }

    while let Some(period) = reconciliation.next_period() {
        if let Some(today) = reconciliation.proof_of(&period) {
            reconciliation.compare(today).map_err(invalid)?;
            continue;
        }

        match fetch_today(client, new, &period).await {
            Ok((today, bill)) => {
                warn_unless_final(client, &bill, &wording.describe(&period), new.genesis.epoch_ms).await;
                reconciliation.compare(&today).map_err(invalid)?;
            }
            Err(failure) if failure.kind == Kind::Unavailable => return Err(failure),
            Err(failure) => reconciliation.skip(failure.message.printed()),
        }
    }
    Ok(reconciliation.findings())
}

/// Today's proof and bill of another period of the new bill's asset.
async fn fetch_today(client: &Session, new: &Proof, period: &Period) -> Result<(Proof, Bill), Failure> {
    let mut unchecked = u64::MAX;
    loop {
        let proof = fetch(client, request_for(new, period)).await?.proof;
        if (&proof.genesis, &proof.asset, &proof.period) != (&new.genesis, &new.asset, period) {
            return Err(Failure::refused("the node returned another bill".to_owned()));
        }

        // The node continues its check with each request.
        let bill = Bill::of(&proof).map_err(invalid)?;
        match bill.only_unchecked() {
            Some(fewer) if fewer < unchecked => unchecked = fewer,
            _ => return Ok((proof, bill)),
        }
    }
}

/// The change that is still to come is no part of the new bill, and stops the next one once it is sealed.
async fn warn_unless_final(client: &Session, bill: &Bill, period: &str, epoch_ms: u64) {
    let Some(why) = bill.why_not_final() else {
        return;
    };

    let mut sentences = vec![format!(
        "{period} is not final, so it may need a correction later: {why}"
    )];
    if bill.awaits_seals() {
        sentences.push(advice::how_to_seal(
            bill,
            seal_right::may_seal(client).await,
            epoch_ms,
        ));
    }
    text::note(&format!("warning: {}", sentences.join(". ")));
}
