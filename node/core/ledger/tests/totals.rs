//! A batch of totals is atomic.

use crate::common::{Cluster, script};
use ledger::{Applied, Body, Refusal};

const MAX_FIGURE: i64 = 1 << 40;

fn act(cluster: &mut Cluster, line: &str) -> Applied {
    let envelopes = vec![cluster.envelope(script::parse(line).expect("an action"))];
    cluster.apply(Body::Envelopes { envelopes })
}

/// A cluster in which a meter has reported the maximum amount `times` times.
fn reported(times: usize) -> Cluster {
    let mut cluster = Cluster::newest();
    let settlements = vec![format!("meter 7 {MAX_FIGURE} co2={MAX_FIGURE}"); times];
    act(&mut cluster, &format!("settle {}", settlements.join(",")));
    assert_eq!(cluster.booked.len(), times);
    cluster
}

#[test]
fn if_one_total_is_refused_none_is_booked() {
    // The meter has reported 2^53 Wh, which is more than one statement can reverse.
    let mut cluster = reported(8_192);
    let applied = act(&mut cluster, "total other 7 5, meter 7 0, meter 8 1");
    let refusal = Refusal::OutOfRange {
        figure: "drawn".to_owned(),
    };
    assert_eq!(applied.answers[0].outcome.refusal(), Some(&refusal));
    assert_eq!(applied.events, []);
    let applied = act(&mut cluster, "total other 7 5, meter 8 1");
    assert_eq!(applied.answers[0].outcome.refusal(), None);
}

#[test]
fn a_total_is_checked_against_the_preceding_one_in_its_batch() {
    let mut cluster = reported(8_191);
    // Going straight to the second total would be out of range, but each of the two steps is in range.
    let line = format!("total meter 7 5 co2={MAX_FIGURE}, meter 7 5 co2=-{MAX_FIGURE}");
    let applied = act(&mut cluster, &line);
    assert_eq!(applied.answers[0].outcome.refusal(), None);
    assert_eq!(cluster.booked.len(), 8_193);
}
