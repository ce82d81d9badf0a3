//! Writes a run's invoices, proofs and tables.

use community::Invoice;
use config::identity;
use proofs::bill::invoice::{self, Letterhead};
use protocol::request::cluster;
use protocol::response::books::run::BillingRun;
use serde_json::json;
use session::Session;

use super::folder::{self, Staging};
use super::letterheads::Letterheads;
use super::run::{self, Requests};
use crate::Error;
use crate::deployment::Deployment;

fn write_tables(staging: &Staging, invoices: &[(Invoice, Letterhead)], is_draft: bool) -> Result<(), Error> {
    staging.write(invoice::TABLE, &invoice::csv(invoices, is_draft))?;
    staging.write(invoice::LINES, &invoice::lines_csv(invoices, is_draft))
}

/// Writes the pages and tables of a run that isn't recorded.
pub fn write_draft(deployment: &Deployment, run: &BillingRun, staging: &Staging) -> Result<(), Error> {
    let letterheads = Letterheads::new(&deployment.operation, None);
    let mut rows = Vec::new();
    for invoice in &run.invoices {
        let letterhead = letterheads.of(invoice);
        let page = invoice::draft_html(invoice, deployment.ids.name(), &letterhead);
        staging.write(&format!("{}{}.html", folder::DRAFT, folder::stem(invoice)), &page)?;
        rows.push((invoice.clone(), letterhead));
    }
    write_tables(staging, &rows, true)
}

/// Fetches the proofs page by page, and writes only what they prove.
pub async fn write_recorded(
    session: &Session,
    deployment: &Deployment,
    requests: &mut Requests<'_>,
    run: &BillingRun,
    staging: &Staging,
) -> Result<(), Error> {
    let genesis = session.fetch(0, &cluster::Genesis::new()).await?;
    let genesis = identity::parse_genesis(&json!(genesis).to_string())
        .map_err(|why| Error::InvalidGenesis { why: why.to_string() })?;
    let recorded = requests.recorded().await?;
    let letterheads = Letterheads::new(&deployment.operation, recorded.as_ref());
    let mut rows = Vec::new();
    let count = run.invoices.len() as u64;
    let progress = (run.invoices.len() > run::PAGE).then(|| session.reporter().progress("invoices", count));
    for invoices in run.invoices.chunks(run::PAGE) {
        let mut proofs = requests.proofs(rows.len()).await?.into_iter();
        for invoice in invoices {
            let invalid = |why: &dyn std::fmt::Display| Error::InvalidProof {
                invoice: invoice.number.clone(),
                why: why.to_string(),
            };
            let proof = proofs
                .next()
                .filter(|proof| proof.invoice == *invoice && proof.head.count == count);
            let proof = proof.ok_or_else(|| Error::OtherProof {
                invoice: invoice.number.clone(),
            })?;
            proof.verify(&genesis).map_err(|why| invalid(&why))?;
            let stem = folder::stem(invoice);
            let letterhead = letterheads.of(invoice);
            let json = serde_json::to_string(&proof).map_err(|why| invalid(&why))?;
            staging.write(&format!("{stem}{}", folder::PROOF), &(json + "\n"))?;
            staging.write(&format!("{stem}.html"), &invoice::html(&proof, &letterhead))?;
            rows.push((proof.invoice, letterhead));
        }
        progress
            .iter()
            .for_each(|progress| progress.add(invoices.len() as u64));
    }
    progress.iter().for_each(reporter::Progress::finish);
    write_tables(staging, &rows, false)
}
