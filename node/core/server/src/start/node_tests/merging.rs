//! Concurrent packed batches share envelopes, and each is booked or refused as if it were alone.

use ledger::model::roster::{Row, roster_id};
use ledger::{Action, AssetId, Outcome, RosterBatch, StatementId};

use super::three_nodes::{Three, act, epoch, on_local_set, stop, within};

#[tokio::test]
async fn merged_packed_batches_keep_their_own_rows_and_refusals() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let gateway = nodes[0].gateway();
        let roster = |meter: &str| -> [AssetId; 1] { [meter.parse().expect("an id")] };
        for meter in ["a", "b"] {
            let meters = roster(meter).into();
            act(&nodes[0], Action::AddRoster { meters }).await;
        }
        let row = |place, consumption, co2eq| Row {
            place,
            consumption,
            co2eq,
        };
        let requests = [
            ("a", 7, "x", row(0, 1, 0), None),
            ("a", 7, "x", row(0, 2, 0), None),
            ("b", 7, "x", row(0, 3, 0), None),
            ("a", 8, "x", row(0, 4, 0), None),
            ("a", 7, "y", row(0, 5, 0), None),
            ("a", 7, "x", row(1, 6, 0), Some("out_of_range")),
            ("a", 7, "x", row(0, 1 << 41, 0), Some("out_of_range")),
            ("a", 7, "x", row(0, 7, 1 << 41), Some("out_of_range")),
            ("c", 7, "x", row(0, 8, 0), Some("unknown_roster")),
            ("a", 7, "x", row(0, 9, 0), None),
        ];
        let sent = requests.map(|(meter, at, label, row, _)| {
            let batch = RosterBatch {
                roster: roster_id(&roster(meter)),
                epoch: epoch(at),
                label: label.parse().expect("a label"),
                rows: [row; 2].into_iter().collect(),
            };
            gateway.submit(Action::SettleRoster { batch }, None)
        });
        let receipts = within("answers", futures::future::join_all(sent)).await;
        let mut envelopes = Vec::new();
        for ((meter, at, label, row, refusal), receipt) in requests.into_iter().zip(receipts) {
            let receipt = receipt.expect("an answer");
            envelopes.push((receipt.index, receipt.position));
            assert_eq!(receipt.outcome.refusal().map(|refusal| refusal.code()), refusal);
            let Outcome::Settled {
                index, first, count, ..
            } = receipt.outcome
            else {
                continue;
            };
            assert_eq!(count, 2);
            for position in first..first + count {
                let booked = gateway
                    .ledger()
                    .read()
                    .statement(epoch(at), StatementId { index, position });
                let booked = booked.expect("a statement");
                assert_eq!(booked.meter().map(AssetId::as_str), Some(meter));
                assert_eq!((booked.label(), booked.energy.get()), (label, row.consumption));
            }
        }
        assert_eq!(envelopes[0], envelopes[1]);
        assert_eq!(gateway.ledger().read().statements(epoch(7)).count(), 10);
        stop(nodes).await;
    })
    .await;
}
