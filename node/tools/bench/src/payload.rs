//! Encodes settlements as requests: one trait, with an implementation per encoding.

use gridseal_client::{ApiRequest, Error};
use hyper::body::Bytes;
use ledger::base::canonical::Canonical as _;
use ledger::model::roster::{RosterId, Row};
use ledger::{Epoch, GramsCo2, RosterBatch, Settlement, Wh};
use protocol::Call as _;
use protocol::request::balancing::{AddRoster, AddSettlement, AddSettlements};
use session::Session;

use super::population::{Population, Slice};

/// Turns settlements into a request.
pub(super) trait Encoder: Send + Sync + std::fmt::Debug {
    /// The request that settles a slice.
    fn encode(&self, population: &Population, slice: &Slice) -> ApiRequest;
}

/// The label of every settlement.
pub(super) const LABEL: &str = "virtual_1";

/// One settlement as a JSON object, to `balancing.addSettlement`.
#[derive(Debug)]
pub(super) struct Single;

impl Encoder for Single {
    fn encode(&self, population: &Population, slice: &Slice) -> ApiRequest {
        let mut body = Vec::with_capacity(128);
        object(&mut body, population, slice.epoch, slice.first);
        ApiRequest::bytes(AddSettlement::NAME, "application/json", Bytes::from(body))
    }
}

/// One JSON object per line, to `balancing.addSettlements`.
#[derive(Debug)]
pub(super) struct Lines;

impl Encoder for Lines {
    fn encode(&self, population: &Population, slice: &Slice) -> ApiRequest {
        let mut body = Vec::with_capacity(128 * slice.len);
        for meter in slice.meters() {
            object(&mut body, population, slice.epoch, meter);
            body.push(b'\n');
        }
        ApiRequest::bytes(AddSettlements::NAME, "application/x-ndjson", Bytes::from(body))
    }
}

/// Rows of 20 bytes that name meters by their places in a roster, to `balancing.addSettlements`.
#[derive(Debug)]
pub(super) struct Packed {
    rosters: Vec<RosterId>,
    /// Meters per roster. It is a multiple of the batch size, so that no slice spans two rosters.
    size: usize,
}

/// The approximate size of a roster, whose ids must fit into one request.
const ROSTER: usize = 100_000;

impl Packed {
    /// Registers a population's rosters with the cluster.
    ///
    /// # Errors
    /// As [`Client::call`], or if the cluster refuses.
    async fn prepare(client: &Session, population: &Population, batch: usize) -> Result<Self, Error> {
        let size = (ROSTER / batch).max(1) * batch;
        let mut rosters = Vec::new();
        for first in (0..population.len()).step_by(size) {
            let meters = first..population.len().min(first + size);
            let ids = meters.map(|meter| population.meter(meter).to_owned()).collect();
            let added = client
                .write(0, &AddRoster::new(ids), format!("roster-{first}"))
                .await?;
            rosters.push(added.roster.0);
        }
        Ok(Self { rosters, size })
    }
}

impl Encoder for Packed {
    fn encode(&self, population: &Population, slice: &Slice) -> ApiRequest {
        let begin = slice.first / self.size * self.size;
        let row = |meter: usize| {
            let reading = population.reading(slice.epoch, meter);
            Row {
                #[expect(clippy::cast_possible_truncation, reason = "below the size of a roster")]
                place: (meter - begin) as u32,
                consumption: reading.wh,
                co2eq: reading.grams,
            }
        };
        #[expect(
            clippy::expect_used,
            reason = "epochs and label are this module's own, and in range"
        )]
        let batch = RosterBatch {
            roster: self.rosters[slice.first / self.size],
            epoch: Epoch::new(slice.epoch).expect("far below the last epoch"),
            label: LABEL.parse().expect("a label"),
            rows: slice.meters().map(row).collect(),
        };
        ApiRequest::bytes(
            AddSettlements::NAME,
            "application/vnd.gridseal.batch",
            Bytes::from(batch.to_bytes()),
        )
    }
}

/// The encoding of batches. Single settlements over HTTP are always JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Lines,
    Packed,
    /// As settlements on the binary stream.
    Stream,
}

/// The settlements of a slice.
pub(super) fn settlements(population: &Population, slice: &Slice) -> Vec<Settlement> {
    let settlement = |meter: usize| {
        let reading = population.reading(slice.epoch, meter);
        #[expect(
            clippy::expect_used,
            reason = "names, epochs and readings are the bench's own, and in range"
        )]
        Settlement {
            meter: population.meter(meter).parse().expect("a name"),
            epoch: Epoch::new(slice.epoch).expect("far below the last epoch"),
            consumption: Wh::new(reading.wh).expect("a reading"),
            label: LABEL.parse().expect("a label"),
            co2eq: GramsCo2::new(reading.grams).expect("a reading"),
            autoseal: None,
        }
    };
    slice.meters().map(settlement).collect()
}

/// Returns the encoder for a batch size, after registering any rosters that it needs.
///
/// # Errors
/// As [`Packed::prepare`].
pub(super) async fn encoder(
    form: Encoding,
    client: &Session,
    population: &Population,
    batch: usize,
) -> Result<Box<dyn Encoder>, Error> {
    Ok(match form {
        _ if batch == 1 => Box::new(Single),
        // A streaming load never calls its encoder, so any will do.
        Encoding::Lines | Encoding::Stream => Box::new(Lines),
        Encoding::Packed => Box::new(Packed::prepare(client, population, batch).await?),
    })
}

/// Writes an [`AddSettlement`] without allocating, because the load generator shares the nodes' cores. The
/// ids need no escaping.
fn object(out: &mut Vec<u8>, population: &Population, epoch: u64, meter: usize) {
    use std::io::Write as _;
    let reading = population.reading(epoch, meter);
    // Writing to memory doesn't fail.
    let _ = write!(
        out,
        r#"{{"meterId":"{}","epoch":{epoch},"consumption":{},"label":"{LABEL}","co2eq":{}}}"#,
        population.meter(meter),
        reading.wh,
        reading.grams
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn json_bodies_contain_the_generated_readings() {
        let population = Population::flat(100);
        let slice = Slice {
            epoch: 9,
            first: 10,
            len: 3,
        };
        let ask = Lines.encode(&population, &slice);
        let body = ask.body.expect("a body");
        let lines: Vec<Value> = body
            .split(|&byte| byte == b'\n')
            .filter(|line| !line.is_empty())
            .map(|line| serde_json::from_slice(line).expect("JSON"))
            .collect();
        assert_eq!(lines.len(), 3);
        for (line, meter) in lines.iter().zip(10..) {
            let reading = population.reading(9, meter);
            let expected =
                AddSettlement::new(population.meter(meter), 9, reading.wh, LABEL).co2eq(reading.grams);
            assert_eq!(*line, json!(expected));
        }
        let single = Single.encode(&population, &Slice { len: 1, ..slice });
        let single: Value = serde_json::from_slice(&single.body.expect("a body")).expect("JSON");
        assert_eq!(single, lines[0]);
    }

    #[test]
    fn packed_rows_identify_meters_by_roster_index() {
        let population = Population::flat(100);
        let packed = Packed {
            rosters: vec![ledger::Digest([1; 32]), ledger::Digest([2; 32])],
            size: 50,
        };
        let slice = Slice {
            epoch: 9,
            first: 60,
            len: 10,
        };
        let ask = packed.encode(&population, &slice);
        let batch = RosterBatch::from_bytes(&ask.body.expect("a body")).expect("a packed batch");
        assert_eq!((batch.roster, batch.epoch.get()), (ledger::Digest([2; 32]), 9));
        let rows: Vec<Row> = batch.rows.iter().collect();
        assert_eq!(rows.len(), 10);
        for (row, meter) in rows.iter().zip(60..) {
            let reading = population.reading(9, meter);
            assert_eq!(
                (row.place as usize, row.consumption, row.co2eq),
                (meter - 50, reading.wh, reading.grams)
            );
        }
    }
}
