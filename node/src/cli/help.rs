//! The top-level `--help`, which groups the commands by use. clap itself can only print one list.

use std::fmt::Write as _;

/// The arguments of the README's trade, which `up` suggests too.
pub(super) const TRADE: [&str; 5] = [
    "ppa add sun --seller roof --buyer ann --energy 5kWh --price 20ct --from 2025-06-01",
    "book roof --fed-in 1.5kWh --at 2025-06-01T12:00",
    "book ann --drawn 0.6kWh --at 2025-06-01T12:00",
    "seal --at 2025-06-01T12:00",
    "bill ann --at 2025-06-01T12:00 --wait",
];

/// Each group's heading, and its commands with a summary that fits one line.
const GROUPS: [(&str, &[(&str, &str)]); 3] = [
    (
        "Commands to start with",
        &[
            (
                "up",
                "Run all nodes on this machine, with a demonstration (the default)",
            ),
            ("ppa", "Add, change, end, order and list PPAs"),
            ("book", "Set what a meter drew or fed in during one epoch"),
            ("seal", "Seal the epochs of a period"),
            ("bill", "Make an asset's bill, with a proof"),
            ("break", "Cut off, slow down or stop nodes, and mend them"),
            ("down", "Stop the nodes of up, and delete their data if asked to"),
        ],
    ),
    (
        "More commands to trade and bill",
        &[
            (
                "market",
                "Open a market, bid and offer in its auctions, and show the results",
            ),
            ("import", "Book the values of meter files"),
            ("forward", "Book the readings of live meters, from MQTT"),
            (
                "invoice",
                "Write a seller's invoice to one buyer, from a bill's proof",
            ),
            (
                "verify",
                "Check proofs, bills, invoices and study results offline",
            ),
            (
                "pending",
                "List the proposals and actions that wait for signatures",
            ),
            ("approve", "Sign a proposed contract or a pending action"),
            (
                "asset",
                "Create an asset, so that another party can offer it a PPA",
            ),
            ("community", "Operate an energy community, and write its invoices"),
            (
                "study",
                "Compute what a community shares, pays and saves, without a cluster",
            ),
            ("call", "Call any action of the API, or list the actions"),
        ],
    ),
    (
        "Commands to run a cluster, and others",
        &[
            ("status", "Show each node's role, progress and alarms"),
            ("log", "Show the newest actions of the replicated log"),
            (
                "audit",
                "Replay the whole log, and compare it with the certified blocks",
            ),
            ("node", "Run one node"),
            ("keys", "Create and show keys, and found a cluster"),
            ("role", "Grant, revoke and list the roles of keys"),
            ("token", "Make a token for reading private data"),
            ("member", "Add, remove and list nodes"),
            ("rules", "Show the version of the rules, or adopt a newer one"),
            ("backup", "Copy a node's ledger into a new directory"),
            ("recover", "Restart a cluster that has lost its majority"),
            ("bench", "Measure throughput and latency on this machine"),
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
Exit codes: 0 success · 1 refused, or verification failed · 2 invalid usage,
or a missing or invalid file · 3 no node responded, or the outcome is unknown · 4 internal error
The simulator runs the same node under partitions and failing disks: see `gridseal-sim --help`.";

/// How many names of options fit on a line.
const OPTIONS_PER_LINE: usize = 11;

/// Replaces the command's help with the groups, a first trade, and the names of the options.
pub(super) fn grouped(command: clap::Command) -> clap::Command {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();

    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (heading, commands) in GROUPS {
        let _ = writeln!(template, "{header}{heading}:{header:#}");
        for (name, summary) in commands {
            let _ = writeln!(template, "  {literal}{name:<11}{literal:#}  {summary}");
        }
        template.push('\n');
    }

    let _ = writeln!(
        template,
        "{header}Options without a command, which `gridseal up --help` explains:{header:#}"
    );
    let long_names = command
        .get_arguments()
        .filter(|option| !option.is_hide_set())
        .filter_map(clap::Arg::get_long);
    let mut names = Vec::from_iter(long_names.map(|name| format!("--{name}")));
    // clap adds these only when it parses.
    names.extend(["-h", "--help", "-V", "--version"].map(str::to_owned));
    for line in names.chunks(OPTIONS_PER_LINE) {
        let _ = writeln!(template, "  {literal}{}{literal:#}", line.join(" "));
    }

    let _ = write!(
        template,
        "\n{header}A first trade, while `gridseal up` runs in another terminal:{header:#}"
    );
    for line in TRADE {
        let _ = write!(template, "\n  gridseal {line}");
    }
    template += "{after-help}";

    command
        .help_template(template)
        .after_help(AFTER)
        .override_usage("gridseal [COMMAND] [OPTIONS]")
}
