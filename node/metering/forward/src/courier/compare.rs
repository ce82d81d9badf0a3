//! Reads what the ledger has for the totals that are due. New epochs cost one request for each meter.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::{ApiRequest, Error};
use protocol::Call;
use protocol::request::balancing::{Course, Journal};
use session::Session;
use site::{Due, Journals, Plan, Progress};

use super::bulk::{BulkReader, epochs_at_once};
use super::{Change, Courier, key_of};
use crate::clock::show;
use crate::input::name;
use crate::report::Reason;

/// The number of meters, and of each one's epochs, that are read at once.
const AT_ONCE: usize = 4;

/// What the ledger has for a meter's due totals.
struct Found {
    journals: Journals,
    /// The epochs that are in lost archive files, each with the node's explanation.
    lost: BTreeMap<i64, String>,
}

/// The result of a read that may need an archive file.
enum Read<T> {
    Done(T),
    /// The meter is unknown.
    NotFound,
    /// No node has the file. This is the node's explanation.
    FileLost(String),
}

impl Courier<'_> {
    /// Returns what must be sent, in order of epochs. The other totals are delivered or held.
    pub(super) async fn compare(&mut self, due: &[Due]) -> Result<Vec<Change>, Error> {
        let mut by_meter = BTreeMap::<String, Vec<Due>>::new();
        let ready: BTreeSet<usize> = due
            .iter()
            .filter(|due| self.is_ready(due))
            .map(|due| due.register)
            .collect();
        // A late reading changes the held totals of a gap too, and a gap is balanced as a whole.
        let is_wanted = |due: &&Due| {
            let overlaps = self
                .holds
                .get(&key_of(due))
                .is_some_and(|hold| matches!(hold.reason, Reason::Overlap | Reason::Conflict));
            self.is_ready(due) || overlaps && ready.contains(&due.register)
        };
        for due in due.iter().filter(is_wanted) {
            by_meter.entry(self.meter(due)).or_default().push(*due);
        }

        let mut resent = self.read_resent(&by_meter).await?;
        let mut reads = Vec::new();
        for (meter, due) in by_meter {
            reads.push((resent.remove(&meter).unwrap_or_default(), meter, due));
        }
        let client = self.client;
        let node = self.node;
        let mut reads = stream::iter(reads)
            .map(
                |(known, meter, due)| async move { (journals(client, node, &meter, &due, known).await, due) },
            )
            .buffered(AT_ONCE);

        let mut changes = Vec::new();
        while let Some((found, mut due)) = reads.next().await {
            match found {
                Ok(Found { journals, lost }) => {
                    for due in &due {
                        if let Some(why) = lost.get(&due.epoch) {
                            self.hold([due], Reason::Refused, why);
                        }
                    }
                    due.retain(|due| !lost.contains_key(&due.epoch));

                    self.recorder.lock().balance_gaps(&due, &journals, self.separate);
                    changes.extend(due.into_iter().filter_map(|due| self.plan(due, &journals)));
                }
                Err(Error::Refused(why)) => self.hold(&due, Reason::Refused, &why),
                Err(error) => return Err(error),
            }
        }
        changes.sort_unstable_by_key(|change| key_of(&change.due));
        Ok(changes)
    }

    /// Reads the journals of the totals that are sent again. Their epochs aren't new, so each would otherwise
    /// cost a request.
    async fn read_resent(
        &self,
        by_meter: &BTreeMap<String, Vec<Due>>,
    ) -> Result<BTreeMap<String, Journals>, Error> {
        let mut by_epoch = BTreeMap::<i64, BTreeSet<&str>>::new();
        for (meter, due) in by_meter {
            let recorder = self.recorder.lock();
            for due in due.iter().filter(|due| recorder.site().is_resent(due)) {
                by_epoch.entry(due.epoch).or_default().insert(meter);
            }
        }

        let epochs: Vec<i64> = by_epoch.keys().copied().collect();
        let mut reader = BulkReader::new(self.client, self.node);
        let mut all = BTreeMap::<String, Journals>::new();
        for epochs in epochs.chunks(epochs_at_once(by_meter.len())) {
            let meters = epochs.iter().flat_map(|epoch| &by_epoch[epoch]);
            let meters: BTreeSet<String> = meters.copied().map(str::to_owned).collect();
            for (meter, journals) in reader.read(&meters, epochs).await? {
                all.entry(meter).or_default().extend(journals);
            }
        }
        Ok(all)
    }

    fn plan(&mut self, due: Due, journals: &Journals) -> Option<Change> {
        let statements = journals.get(&due.epoch).map_or(&[][..], Vec::as_slice);
        let plan = self.recorder.lock().site().plan(&due, statements, self.separate);
        let gap_mark = match plan {
            Plan::Outranked | Plan::Overlaps(_) => {
                self.recorder.lock().site().missing_gap_mark(&due, statements)
            }
            Plan::Known | Plan::Conflicts(_) | Plan::Send { .. } => None,
        };
        match plan {
            Plan::Send { drawn, old, mark } => {
                let folder_mark = self.recorder.lock().site().folder_mark(&due, drawn, statements);
                return Some(Change {
                    due,
                    value: Some((old, drawn)),
                    marks: mark.into_iter().chain(folder_mark).collect(),
                });
            }
            Plan::Known => self.note([&due], Progress::Unneeded),
            Plan::Outranked => {
                self.report_outranked(&due, statements);

                // The total stays due until a later round finds its mark in the ledger.
                self.holds.remove(&key_of(&due));
                if gap_mark.is_none() {
                    self.note([&due], Progress::Unneeded);
                }
            }
            Plan::Conflicts(folder) => {
                let why = format!(
                    "another forwarder's folder, {folder}, has already booked different totals for these epochs, and they stay. \
                     If it reads another meter, give each meter its own `id`. To replace its totals with these, add \
                     `replace_folders = [\"{folder}\"]` at the top of the forwarder's file, and restart it"
                );
                self.hold([&due], Reason::Conflict, &why);
            }
            Plan::Overlaps(label) => {
                let is_fed_in = self.recorder.lock().site().definition(due.register).is_fed_in;
                let flow = self
                    .flow(is_fed_in)
                    .map(|flow| format!(" flow={flow}"))
                    .unwrap_or_default();
                let why = format!(
                    "the ledger has energy in the same direction under the label {label:?}, or a measured 0 where this is an estimate. \
                     To replace it, the metering party sets it to 0 \
                     with `gridseal call balancing.setSettlement meterId=METER epoch=EPOCH label=LABEL drawn=0{flow}`. \
                     If it is other energy, or only zeros remain, list that label in `separate`"
                );
                self.hold([&due], Reason::Overlap, &why);
            }
        }
        gap_mark.is_some().then_some(Change {
            due,
            value: None,
            marks: Vec::from_iter(gap_mark),
        })
    }

    fn report_outranked(&self, due: &Due, statements: &[(String, i64)]) {
        let mut recorder = self.recorder.lock();
        let own = due.total.drawn;
        let start = show(due.epoch * recorder.site().epoch_ms());
        let text = match recorder.site().correction_of(due, statements) {
            Some(value) if value.drawn == own => return,
            Some(value) => format!(
                "the recovered ledger has {} Wh for {start} from another source, which stays instead of this folder's {own} Wh",
                value.drawn
            ),
            None => format!(
                "the ledger already has a better value for {start} from another source or folder, which stays instead of an \
                 estimate of {own} Wh"
            ),
        };

        recorder.problem("outranked", Some(due.register), 5, |site| {
            format!("{}: {text}", name(site.definition(due.register)))
        });
    }
}

/// Reads the journals of the totals' epochs, except for those that are `known`, and returns them all.
async fn journals(
    client: &Session,
    node: usize,
    meter: &str,
    due: &[Due],
    known: Journals,
) -> Result<Found, Error> {
    let unknown = due.iter().filter(|due| !known.contains_key(&due.epoch));
    let mut epochs: Vec<u64> = unknown.map(|due| due.epoch.unsigned_abs()).collect();
    epochs.dedup();

    let mut found = Found {
        journals: known,
        lost: BTreeMap::new(),
    };
    let Some(last) = epochs.last() else {
        return Ok(found);
    };

    let newest = Course::new(meter).before(last + 1).limit(1);
    match read(client, node, newest).await? {
        Read::Done(course) => {
            epochs.retain(|epoch| course.first().is_some_and(|newest| *epoch <= newest.epoch))
        }
        Read::NotFound => {
            tracing::warn!("{meter} is new to the ledger, and so has no group or contract");
            return Ok(found);
        }
        // Without the newest epoch, any of them may have statements.
        Read::FileLost(_) => {}
    }

    let read_journal = |epoch: u64| async move {
        let journal = read(client, node, Journal::new(meter, epoch)).await?;
        Ok::<_, Error>((epoch.cast_signed(), journal))
    };
    let mut reads = stream::iter(epochs).map(read_journal).buffered(AT_ONCE);
    while let Some((epoch, journal)) = reads.try_next().await? {
        match journal {
            Read::Done(journal) => {
                found.journals.insert(epoch, own_statements(&journal, meter));
            }
            Read::NotFound => {}
            Read::FileLost(why) => {
                found.lost.insert(epoch, why);
            }
        }
    }
    Ok(found)
}

async fn read<R: Call>(client: &Session, node: usize, request: R) -> Result<Read<R::Response>, Error> {
    let response = client.call(node, &ApiRequest::of(&request)).await?;
    if response.is_not_found() {
        return Ok(Read::NotFound);
    }
    if response.lost_file().is_some() {
        return Ok(Read::FileLost(response.explanation().text));
    }
    Ok(Read::Done(response.parse(R::NAME)?))
}

/// The label and the drawn energy of each value that the meter has booked.
fn own_statements(journal: &<Journal as Call>::Response, meter: &str) -> Vec<(String, i64)> {
    let mut own = Vec::new();
    for row in &journal.statements {
        if &*row.kind == "metered" && row.meter.as_deref() == Some(meter) {
            let drawn = if &*row.to == meter {
                row.energy
            } else {
                -row.energy
            };
            own.push((row.label.to_string(), drawn));
        }
    }
    own
}
