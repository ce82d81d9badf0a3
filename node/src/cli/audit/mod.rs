//! `gridseal audit`: replays a cluster's whole log from the genesis, and compares every certified block.

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use serde_json::json;
use server::audit::replay::Report;
use terminal::outln;

use super::support::client;
use super::support::log_source::Source;

/// Replay the whole log from the genesis on this machine, and compare every certified block with the result.
///
/// It trusts only the genesis (--genesis, else that in the data directory): every signature, right, seal and
/// billing run is checked and computed again. The log comes from the nodes (in a jointly founded cluster this
/// needs the role auditor on *), or with --from from a backup or a stopped node. Old epochs are kept in a
/// scratch file in TMPDIR. Exits with 1 if the log doesn't lead to the certified blocks, or if an archive
/// file of --from is damaged.
#[derive(Debug, Args)]
pub(super) struct Audit {
    #[command(flatten)]
    source: Source,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl Audit {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        // The files come first, because a cluster that doesn't keep its log has them too.
        let intact_files = self.source.check_files().await?;
        if let Some(count @ 1..) = intact_files
            && !self.json
        {
            outln!("All {count} archive file(s) are intact.");
        }

        let mut run = self.source.open()?;
        let claimed = self.source.read(&mut run, &mut |_| Ok(()), connector).await?;

        let billing_runs = run.replay.billing_runs();
        let clearings = run.replay.clearings();
        let report = run.replay.finish(&claimed)?;
        if self.json {
            let mut all = json!(report);
            all["cluster"] = json!(run.genesis.cluster());
            all["log_bytes"] = json!(run.bytes);
            all["billing_runs"] = json!(billing_runs);
            all["clearings"] = json!(clearings);
            if let Some(count) = intact_files {
                all["intact_files"] = json!(count);
            }
            if let Some(index) = run.withheld_from {
                all["withheld_from"] = json!(index);
            }
            return client::print(&all, false);
        }
        outln!("{}", describe(&report, run.bytes));
        if clearings > 0 {
            outln!("The blocks also have {clearings} market clearing(s), which were computed again.");
        }
        if billing_runs > 0 {
            outln!("All {billing_runs} billing run(s) were computed again, and match.");
        }
        if let Some(index) = run.withheld_from {
            outln!(
                "Not audited: the entries from {index} on, which a node withheld as having orders of open books. Audit again after their gates, or audit a backup."
            );
        }
        Ok(())
    }
}

fn describe(report: &Report, bytes: usize) -> String {
    let mut lines = vec![format!(
        "Replayed {} log entries ({} kB compressed): {} signed actions, {} refused ones, and {} seals in {} blocks.",
        report.entries,
        bytes.div_ceil(1000),
        report.actions,
        report.refused,
        report.seals,
        report.blocks
    )];
    lines.push(match report.newest {
        Some((index, digest)) => format!(
            "All {} certified blocks match. The newest is block {index}, header {digest}.",
            report.certified
        ),
        None => "No block is certified yet, so there was nothing to compare.".to_owned(),
    });
    lines.push(format!(
        "The voters are nodes {:?}.",
        Vec::from_iter(&report.voters)
    ));
    if report.blocks > report.certified {
        lines.push(format!(
            "{} later block(s) await their certificate.",
            report.blocks - report.certified
        ));
    }
    if report.recoveries > 0 {
        lines.push(format!(
            "The cluster was recovered {} time(s); what was abandoned then is not in the log.",
            report.recoveries
        ));
    }
    let dissent = |(node, index)| {
        format!("Node {node} signed another header than the replayed one, first for block {index}.")
    };
    lines.extend(report.dissenters.iter().map(dissent));
    lines.join("\n")
}
