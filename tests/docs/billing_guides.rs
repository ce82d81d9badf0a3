//! The guides to sealing, bills and invoices.

use super::page::Page;
use super::shell::Shell;
use crate::common::Plan;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_spot_price_with_a_floor_and_a_cap_is_invoiced() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/other-ppas.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn three_neighbours_are_billed_for_two_months_with_a_correction() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/bills.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_seller_invoices_two_buyers_and_corrects_a_price() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/seller-invoices.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_bill_is_verified_and_the_log_audited() {
    Shell::new(&Plan::nodes(1).prepare()).run_beside_up(&Page::read("docs/guides/verifying.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_period_is_sealed_by_hand_and_automatically() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/sealing.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn old_files_are_imported_with_consent_and_billed() {
    let (founding, _) = Page::read("docs/guides/parties.md").split_at("## 3. Agree on a PPA");
    let guide = founding.followed_by(&Page::read("docs/guides/bills.md"));
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&guide);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_market_clears_and_its_bills_are_verified() {
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/trading.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_example_community_gets_from_its_study_to_verified_invoices() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/communities.md"));
}
