//! The built-in workload keeps a majority busy, and uses the services under the newest rules.

use sim::case::report::Report;
use sim::harness::run::OutputArgs;

/// Runs a scenario, whose guarantees and expectations must all be met.
fn run(text: &str) -> Report {
    let case = sim::case::parse("test.toml", text).expect("a valid scenario");
    let _guard = crate::SIMULATING.lock();
    let report = OutputArgs::default()
        .run(case.seed, || case.run())
        .expect("a run");
    assert!(report.ok, "{}", report.to_text());
    assert_eq!(case.unmet(&report), [""; 0]);
    report
}

#[test]
fn the_majority_keeps_trading_while_all_ordinary_clients_wait_at_the_minority() {
    run(r#"
        title = "A partition"
        nodes = 3
        clients = 1
        duration = "4s"
        workload = { settle = 1 }
        fault = [{ at = "1s", do = "partition", nodes = [1] }]
        expect = [
            "minority refuses writes",
            "node 2 acknowledges writes between 3s and 4s",
            "node 3 acknowledges writes between 3s and 4s",
        ]
    "#);
}

#[test]
fn the_market_trades_in_a_development_cluster_and_between_parties() {
    for parties in [false, true] {
        let report = run(&format!(
            "{}parties = {parties}",
            include_str!("../planted/cases/market.toml")
        ));
        let text = report.to_text();
        assert!(
            text.contains("✓ market") && text.contains("settlements of fills"),
            "{text}"
        );
        assert!(report.reached["a clearing with fills"] >= 2, "{text}");
        assert!(report.reached["an order after the gate refused"] >= 2, "{text}");
        assert!(report.counts["bills with fills"] >= 3, "{text}");
        assert!(report.counts["reads of a market"] >= 2, "{text}");
    }
}

#[test]
fn every_service_is_used_under_the_newest_rules() {
    let report = run(include_str!("../planted/cases/services.toml"));
    assert_eq!((report.counts["rules"], report.counts["a month billed"]), (5, 2));
    let text = report.to_text();
    for part in [
        "under rules 5.",
        "✓ audit",
        "✓ billing",
        "✓ bills",
        "✓ events",
        "✓ readings",
    ] {
        assert!(text.contains(part), "`{part}` in {text}");
    }
}

#[test]
fn the_final_checks_end_as_soon_as_the_cluster_is_at_rest() {
    let report = run("title = 'Short'\nseed = 7\nnodes = 1\nclients = 1\nduration = '1s'");
    assert!(report.virtual_s < 5.0, "{}", report.to_text());
}

#[test]
fn only_thorough_final_checks_have_faults_of_their_own() {
    for thorough in [false, true] {
        let report = run(&format!(
            "title = 'Calm'\nnodes = 3\nclients = 1\nduration = '1s'\nthorough = {thorough}"
        ));
        assert_eq!(
            report.faults.contains_key("power-cut"),
            thorough,
            "{}",
            report.to_text()
        );
        assert_eq!(report.virtual_s > 6.0, thorough, "{}", report.to_text());
    }
}
