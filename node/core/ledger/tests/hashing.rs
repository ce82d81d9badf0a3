//! Seals that are hashed in batches have the roots and digests that hashing one message at a time gives.

use crate::common::{Cluster, script};
use ledger::crypto::merkle::Frontier;
use ledger::{AssetId, Digest, Epoch};

fn act(cluster: &mut Cluster, line: &str) {
    let outcome = cluster.act(script::parse(line).expect("an action"));
    assert_eq!(outcome.refusal(), None, "{line}");
}

/// Checks the hashes of an asset's seals in epoch 1, and returns their watermarks.
fn checked_watermarks(cluster: &Cluster, asset: &str) -> Vec<u64> {
    let asset: AssetId = asset.parse().expect("an id");
    let epoch = Epoch::new(1).expect("an epoch");
    let mut journal = (cluster.ledger.statements(epoch)).filter(|one| one.from == asset || one.to == asset);
    let (mut frontier, mut previous) = (Frontier::default(), Digest::ZERO);
    let records = cluster.ledger.seals(&asset, epoch);
    for record in records {
        while frontier.len() < record.seal.watermark {
            frontier.push(journal.next().expect("a sealed statement").digest());
        }
        assert_eq!(record.seal.root, frontier.root(), "{asset}");
        assert_eq!(record.seal.previous, previous, "{asset}");
        assert_eq!(record.digest, record.seal.digest(), "{asset}");
        previous = record.digest;
    }
    assert_eq!(journal.next(), None, "{asset} is sealed completely");
    records.iter().map(|record| record.seal.watermark).collect()
}

#[test]
fn several_batches_of_short_and_long_journals_are_sealed_and_corrected() {
    let mut cluster = Cluster::newest();
    let meters = || (0..150).map(|number| (number, format!("m{number}")));
    for (number, meter) in meters() {
        act(&mut cluster, &format!("rule {meter} from=street to=street"));
        if number % 2 == 1 {
            act(
                &mut cluster,
                &format!("contract k{number} m{}->{meter} 900 matched", number - 1),
            );
        }
    }
    // The first seal finds the street's journal unhashed, and the others find it hashed ahead.
    for round in 1..=9 {
        let totals = meters().map(|(number, meter)| {
            let sign = if number % 2 == 0 { "-" } else { "" };
            format!("{meter} 1 {sign}{}", 10 * round + number)
        });
        act(
            &mut cluster,
            &format!("total {}", Vec::from_iter(totals).join(", ")),
        );
        if [1, 2, 9].contains(&round) {
            act(&mut cluster, "epoch 1");
        }
    }
    for asset in meters().map(|(_, meter)| meter).chain(["street".to_owned()]) {
        assert_eq!(checked_watermarks(&cluster, &asset).len(), 3, "{asset}");
    }
}

#[test]
fn a_seal_does_not_cover_what_a_later_asset_of_the_same_pass_books_to_it() {
    let mut cluster = Cluster::newest();
    // `a` is closed first. Then `z`, which has moved away, takes its value back.
    for line in [
        "rule z from=a",
        "total z 1 100",
        "rule z from=b since=1",
        "epoch 1",
    ] {
        act(&mut cluster, line);
    }
    assert_eq!(checked_watermarks(&cluster, "a"), [2, 4]);
}
