//! Reads the statements of many meters and epochs at once, through `balancing.metered`.

use std::collections::{BTreeMap, BTreeSet};

use gridseal_client::Error;
use protocol::request::balancing::Metered;
use protocol::response::books::statement::MeteredEpoch;
use session::Session;
use site::Journals;

/// The most meters that a request may name.
const MAX_METERS: usize = 1_000;
/// The most epochs that a response covers.
const MAX_EPOCHS: usize = 64;
/// Bounds the product of a request's meters and epochs, and so the memory for its response.
const MAX_JOURNALS: usize = 4_000;

/// The number of epochs to read at once for this many meters.
pub(super) fn epochs_at_once(meters: usize) -> usize {
    (MAX_JOURNALS / meters.max(1)).clamp(1, MAX_EPOCHS)
}

pub(super) struct BulkReader<'a> {
    client: &'a Session,
    node: usize,
    /// The meters for which it doesn't ask again.
    refused: BTreeSet<String>,
}

impl<'a> BulkReader<'a> {
    pub(super) fn new(client: &'a Session, node: usize) -> Self {
        BulkReader {
            client,
            node,
            refused: BTreeSet::new(),
        }
    }

    /// Returns the journals of ascending epochs by meter, including the empty ones. It leaves out those that
    /// it can't read this way: the key lacks a role, the node is too old, or the journal is too long.
    pub(super) async fn read(
        &mut self,
        meters: &BTreeSet<String>,
        epochs: &[i64],
    ) -> Result<BTreeMap<String, Journals>, Error> {
        let meters: Vec<String> = meters.difference(&self.refused).cloned().collect();
        let mut stack: Vec<_> = meters.chunks(MAX_METERS).map(|part| (part, epochs)).collect();
        let mut journals = BTreeMap::new();

        while let Some((meters, epochs)) = stack.pop() {
            let found = self.fetch(meters, epochs).await?;
            if found.is_empty() && meters.len() > 1 {
                let (left, right) = meters.split_at(meters.len() / 2);
                stack.extend([(left, epochs), (right, epochs)]);
            } else if !found.is_empty() && found.len() < epochs.len() {
                stack.push((meters, &epochs[found.len()..]));
            }

            for listed in found {
                add(&mut journals, meters, listed);
            }
        }
        Ok(journals)
    }

    /// Returns the first epochs, or none after a refusal.
    async fn fetch(&mut self, meters: &[String], epochs: &[i64]) -> Result<Vec<MeteredEpoch>, Error> {
        let epochs: Vec<u64> = epochs.iter().map(|epoch| epoch.unsigned_abs()).collect();
        let request = Metered::new(meters.to_vec(), epochs);

        match self.client.fetch(self.node, &request).await.map_err(Error::from) {
            Err(Error::Refused(_)) => {
                if let [meter] = meters {
                    self.refused.insert(meter.clone());
                }
                Ok(Vec::new())
            }
            found => found,
        }
    }
}

fn add(journals: &mut BTreeMap<String, Journals>, meters: &[String], listed: MeteredEpoch) {
    let epoch = listed.epoch.cast_signed();
    for meter in meters {
        journals
            .entry(meter.clone())
            .or_default()
            .insert(epoch, Vec::new());
    }

    for row in listed.statements {
        if let Some(own) = journals.get_mut(&*row.meter) {
            own.entry(epoch)
                .or_default()
                .push((row.label.to_string(), row.drawn));
        }
    }
}
