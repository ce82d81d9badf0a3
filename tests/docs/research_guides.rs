//! The guides to studies, which need no cluster.

use super::page::Page;
use super::shell::Shell;
use crate::common::Plan;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_guide_to_lines_shows_what_its_studies_print() {
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&Page::read("docs/guides/lines.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_guide_to_markets_shows_what_its_auctions_save() {
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&Page::read("docs/guides/markets.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_tutorial_shows_what_its_variants_and_merit_orders_deliver() {
    // The later steps need Python and a cluster.
    let (steps, _) = Page::read("docs/study.md").split_at("## Sweeps");
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&steps);
}
