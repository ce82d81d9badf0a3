//! The top-level `--help`, which groups the commands by use. clap itself can only print one list.

use std::fmt::Write as _;

/// Each group's heading, and its commands with a summary that fits one line.
#[rustfmt::skip]
pub(crate) const GROUPS: [(&str, &[(&str, &str)]); 4] = [
    ("Commands to test a cluster under faults", &[
        ("scenario", "Run scenario files or built-in examples, and check that the nodes agree"),
        ("exhaust", "Try every partition of three to five nodes, or a fault at every step of a seal"),
        ("explore", "Run a scenario or random faults with many seeds"),
        ("run", "Run the random faults of one seed"),
        ("sweep", "Compare latencies, outages or a community's costs over many settings"),
        ("chaos", "Run a scenario or random faults on real processes"),
    ]),
    ("Commands to examine a failure", &[
        ("shrink", "Reduce a failing scenario or seed to a regression test"),
        ("replay", "Run a scenario, and print its timeline"),
    ]),
    ("Other commands", &[("help", "Show the help of a command")]),
    ("Commands for GridSeal's developers", &[
        ("disaster", "Lose disks, restore copies, and check that history doesn't fork"),
        ("raft", "Run one seed on the Raft replicas, without the ledger"),
        ("mutants", "Check that the checkers detect planted bugs"),
        ("bench", "Measure the speed of the simulation"),
    ]),
];

/// The end of `--help`.
const AFTER: &str = "\
Exit codes: 0 passed · 1 failed · 2 invalid usage, or a missing or invalid file

Try: gridseal-sim scenario ppa-partition    PPAs trade while the leader is cut off
     gridseal-sim exhaust ppa-partition     the same in every partition of three nodes
     gridseal-sim chaos ppa-partition       the same on real processes
     gridseal-sim --example                 more examples

To run a real cluster, inject faults into it, or study a community, see `gridseal --help`.";

/// Replaces the command's list of subcommands with the groups.
pub(crate) fn grouped(command: clap::Command) -> clap::Command {
    let styles = command.get_styles();
    let header = *styles.get_header();
    let literal = *styles.get_literal();
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    // Writing to a string can't fail.
    for (heading, commands) in GROUPS {
        let _ = writeln!(template, "{header}{heading}:{header:#}");
        for (name, summary) in commands {
            let _ = writeln!(template, "  {literal}{name:<8}{literal:#}  {summary}");
        }
        template.push('\n');
    }
    let _ = write!(template, "{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template).after_help(AFTER)
}
