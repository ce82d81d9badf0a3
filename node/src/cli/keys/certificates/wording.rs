//! Tells the operator which files go where.

use std::path::Path;

use admin::certificates::{Certified, Plan};
use admin::member_files::https_api;
use causes::Failure;
use config::identity::host_certificate::host_of;
use ledger::Timestamp;
use proofs::table;

use crate::cli::printed_commands::printed;

const RELOAD: &str = "Copy in the order of the table, so that no client meets a certificate that it doesn't know. A running node switches \
    to its new certificate by itself.";
const RESTART: &str = "Restart each running node whose address has changed, one at a time.";

/// What `keys init` says about the certificates that it has made.
pub(super) fn founded(plan: &Plan, cluster_file: &Path) -> Result<String, Failure> {
    Ok(format!(
        "The nodes serve HTTPS, so {} now has https:// addresses. Together with the other keys, copy:\n{}",
        cluster_file.display(),
        destinations(plan, cluster_file)?
    ))
}

/// What `keys certificates` has done, and what is left to do.
pub(super) fn updated(plan: &Plan, cluster_file: &Path) -> Result<String, Failure> {
    let mut lines = Vec::from_iter(plan.nodes.iter().map(state));
    if plan.nodes.is_empty() {
        lines.push(
            "No node needs a certificate: each has one of your own, listens on loopback, or may serve plain HTTP because the cluster \
             file accepts plain-text."
                .to_owned(),
        );
    }

    let has_new_address = plan.nodes.iter().any(Certified::was_plain);
    if !plan.files.has_changed_bundle() && !has_new_address && !plan.begins_rollout {
        lines.push("Nothing has changed.".to_owned());
        return Ok(lines.join("\n"));
    }

    lines.push(format!("\n{}\n", destinations(plan, cluster_file)?));
    if plan.begins_rollout {
        lines.push(rollout());
    } else if has_new_address {
        lines.push(RESTART.to_owned());
    } else {
        lines.push(RELOAD.to_owned());
    }
    if plan.nodes.iter().any(|certified| certified.is_new) {
        lines.push(
            "Each https.key is secret. Add it to your safe copies of the keys, and take a new backup."
                .to_owned(),
        );
    }
    Ok(lines.join("\n"))
}

fn rollout() -> String {
    format!(
        "The cluster file now has peers = \"preferred\", so that the nodes can change to TLS one at a time. Begin with the last \
         node of the file: stop it, copy its files, and start it. Then give the clients their files, and go on with the other nodes. \
         Finally, `{}` asks you to delete that line, and to restart each node again.",
        printed("status")
    )
}

fn state(certified: &Certified) -> String {
    format!(
        "Node {} {} certificate for {}, which lasts until {}.",
        certified.node.id,
        if certified.is_new {
            "has a new"
        } else {
            "keeps its"
        },
        https_api(&certified.node),
        day(certified.expires)
    )
}

fn day(time: Timestamp) -> String {
    let time = jiff::Timestamp::from_millisecond(time.get().cast_signed()).unwrap_or(jiff::Timestamp::MAX);
    time.strftime("%F").to_string()
}

/// The table of the files to copy.
fn destinations(plan: &Plan, cluster_file: &Path) -> Result<String, Failure> {
    let mut public = vec![cluster_file.to_owned()];
    if plan.files.has_changed_bundle() || !plan.nodes.is_empty() {
        public.insert(0, plan.files.bundle_path()?);
    }

    let mut rows = Vec::new();
    for file in public {
        rows.push(vec![
            file.display().to_string(),
            "every node and every client".to_owned(),
        ]);
    }
    for certified in plan.nodes.iter().filter(|certified| certified.is_new) {
        let node = &certified.node;
        let only = format!("only node {}, on {}", node.id, host_of(&node.api));
        rows.push(vec![certified.key_path().display().to_string(), only]);
    }
    Ok(table::render(&["file", "goes to"], &[], &rows))
}
