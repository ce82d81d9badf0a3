//! The top-level `--help`, which groups the commands by use. clap itself can only print one list.

use std::fmt::Write as _;

/// Each group's heading, and its commands with a summary that fits one line.
const GROUPS: [(&str, &[(&str, &str)]); 6] = [
    (
        "Commands to run a cluster",
        &[
            (
                "up",
                "Run all nodes on this machine, with a demonstration (the default)",
            ),
            ("node", "Run one node"),
            ("status", "Show each node's role, progress and alarms"),
            ("log", "Show the newest actions of the replicated log"),
            ("keys", "Create and show keys, and found a cluster"),
            ("member", "Add, remove and list nodes"),
            ("rules", "Show the version of the rules, or adopt a newer one"),
            ("backup", "Copy a node's ledger into a new directory"),
            ("recover", "Restart a cluster that has lost its majority"),
        ],
    ),
    (
        "Commands to trade and bill",
        &[
            ("ppa", "Add, change, end, order and list PPAs"),
            ("call", "Call any action of the API, or list the actions"),
            ("book", "Set what a meter drew or fed in during one epoch"),
            ("import", "Book the values of meter files"),
            ("forward", "Book the readings of live meters, from MQTT"),
            ("seal", "Seal the epochs of a period"),
            ("bill", "Make an asset's bill, with a proof"),
            (
                "invoice",
                "Write a seller's invoice to one buyer, from a bill's proof",
            ),
            ("community", "Operate an energy community, and write its invoices"),
            (
                "verify",
                "Check proofs, bills, invoices and study results offline",
            ),
        ],
    ),
    (
        "Commands between separate parties",
        &[
            (
                "pending",
                "List the proposals and actions that wait for signatures",
            ),
            ("approve", "Sign a proposed contract or a pending action"),
            ("token", "Make a token for reading private data"),
            (
                "audit",
                "Replay the whole log, and compare it with the certified blocks",
            ),
        ],
    ),
    (
        "Commands to test faults and speed",
        &[
            ("break", "Inject or clear a fault in the cluster of `gridseal up`"),
            ("bench", "Measure throughput and latency on this machine"),
        ],
    ),
    (
        "Commands for research",
        &[(
            "study",
            "Compute what a community shares, pays and saves, without a cluster",
        )],
    ),
    (
        "Other commands",
        &[
            (
                "completions",
                "Print a script with which a shell completes commands",
            ),
            ("help", "Show the help of a command"),
        ],
    ),
];

/// The end of `--help`.
const AFTER: &str = "\
Exit codes: 0 success · 1 refused, or verification failed · 2 invalid usage, or a missing or
invalid file · 3 no node responded, or the outcome is unknown · 4 internal error

Try: gridseal up                     three nodes and the demonstration
     gridseal status                 leader, progress and certificates
     gridseal call asset.find        any action of the API
     gridseal study --example DIR    what a community shares, pays and saves

The simulator runs the same node under partitions and failing disks: see `gridseal-sim --help`.";

/// Replaces the command's list of subcommands with the groups.
pub(super) fn grouped(command: clap::Command) -> clap::Command {
    let (header, literal) = (
        *command.get_styles().get_header(),
        *command.get_styles().get_literal(),
    );
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (heading, commands) in GROUPS {
        let _ = writeln!(template, "{header}{heading}:{header:#}");
        for (name, summary) in commands {
            let _ = writeln!(template, "  {literal}{name:<11}{literal:#}  {summary}");
        }
        template.push('\n');
    }
    let _ = write!(template, "{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template).after_help(AFTER)
}
