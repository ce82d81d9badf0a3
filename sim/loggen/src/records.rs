//! Generates documents and billing runs: usually the valid next one, sometimes with a single defect.

use ed25519_dalek::Signer as _;
use ledger::model::record::{Document, Record, Run};
use ledger::{Action, AssetId, Digest, Epoch, Signature};

use crate::cluster::{node_key, public};
use crate::log::Log;

impl Log {
    pub(crate) fn record(&mut self) -> Action {
        let ledger = &self.cluster.ledger;
        let rng = &mut self.rng;
        let asset: AssetId = rng
            .pick(&["a0", "a0", "a0", "a0", "a1", "p/none"])
            .parse()
            .expect("a name");
        let records = ledger.records(&asset).cloned().unwrap_or_default();
        let epoch = |number| Epoch::new(number).expect("in range");
        let first = records.last_run().map_or(5, |run| run.last.get() + 1);
        let content = rng.roll().to_be_bytes().to_vec();
        let defect = rng.below(16);
        if rng.chance(50) {
            let name = if defect == 0 {
                ""
            } else {
                rng.pick(&["terms", "prices"])
            };
            let last = records.documents().rfind(|(_, old)| old.name == name);
            let version = last.map_or(0, |(_, old)| old.version) + u32::from(defect != 1);
            let document = Document::new(name, version, epoch(first + rng.below(4) - 2), content);
            return Action::Record {
                asset,
                record: Record::Document { document },
            };
        }
        let period = (epoch(first), epoch(first + rng.below(2)));
        let mut run = Run::after(
            records.last_run(),
            period,
            self.cluster.index,
            Digest::ZERO,
            content,
        );
        match defect {
            0 => run.number -= 1,
            1 => run.previous = Digest([1; 32]),
            2 => run.first = epoch(first + 1),
            3 => run.entry += 1,
            4 => run.entry = 0,
            _ => {}
        }
        let message = run.header().signed_bytes(ledger.cluster(), &asset);
        let signers = match defect {
            5 => 1..=1,
            6 => 2..=4,
            _ => 1..=2,
        };
        let signatures = signers
            .map(node_key)
            .map(|key| (public(&key), Signature(key.sign(&message).to_bytes())));
        run.root.0[0] = u8::from(defect == 7);
        Action::Record {
            asset,
            record: Record::Run {
                run: run.into(),
                signatures: signatures.collect(),
            },
        }
    }
}
