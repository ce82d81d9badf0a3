//! The log reader, on bytes that the test assembles from the format's description.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crc32c::{crc32c, crc32c_append};
use phrases::{Says as _, phrase};

use checkers::oracle::comparison::Payload;
use checkers::storage::failstop::Damaged;
use checkers::storage::retention::{self, Retention};
use checkers::wal::{self, Directory, DiskView, Leader, LogId, Record, Tail};

#[derive(Default)]
pub(super) struct Files(RefCell<BTreeMap<String, Vec<u8>>>);

impl Files {
    pub(super) fn put(&self, path: &str, bytes: &[u8]) {
        self.0
            .borrow_mut()
            .entry(path.into())
            .or_default()
            .extend_from_slice(bytes);
    }

    fn paths(&self) -> Vec<String> {
        self.0.borrow().keys().cloned().collect()
    }
}

impl DiskView for Files {
    fn list(&self, dir: &str) -> Vec<String> {
        let prefix = format!("{dir}/");
        self.0
            .borrow()
            .keys()
            .filter_map(|path| path.strip_prefix(&prefix).map(str::to_owned))
            .collect()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        let files = self.0.borrow();
        let offset = usize::try_from(offset).unwrap();
        files
            .get(path)
            .map(|bytes| bytes.iter().skip(offset).take(len).copied().collect())
            .unwrap_or_default()
    }
}

const DISK: u128 = 77;

pub(super) fn path(segment: u64) -> String {
    format!("log/{segment:016x}.wal")
}

pub(super) fn head(segment: u64, first_seq: u64) -> Vec<u8> {
    let mut out = b"GRIDWAL\x01".to_vec();
    out.extend([7; 32]);
    out.extend(3_u64.to_be_bytes());
    out.extend(DISK.to_be_bytes());
    out.extend(segment.to_be_bytes());
    out.extend(first_seq.to_be_bytes());
    out.extend(crc32c(&out).to_be_bytes());
    out
}

pub(super) fn frame(segment: u64, seq: u64, body: &[u8]) -> Vec<u8> {
    frame_of(DISK, segment, seq, body)
}

fn frame_of(disk: u128, segment: u64, seq: u64, body: &[u8]) -> Vec<u8> {
    let salt = crc32c_append(crc32c(&disk.to_be_bytes()), &segment.to_be_bytes());
    let mut out = u32::try_from(body.len()).unwrap().to_be_bytes().to_vec();
    out.extend(seq.to_be_bytes());
    out.extend(84_u64.to_be_bytes());
    out.extend(crc32c(body).to_be_bytes());
    out.extend(crc32c_append(salt, &out).to_be_bytes());
    out.push(0xF7);
    out.extend(body);
    out.push(0xE7);
    out
}

fn id(index: u64) -> LogId {
    LogId {
        leader: Leader { term: 2, node: 3 },
        index,
    }
}

fn log_id(index: u64) -> Vec<u8> {
    [2_u64, 3, index].into_iter().flat_map(u64::to_be_bytes).collect()
}

fn vote() -> Vec<u8> {
    [&log_id(0)[..16], &[1]].concat()
}

/// Every kind of record, encoded and decoded.
fn records() -> Vec<(Vec<u8>, Record)> {
    let with = |kind: u8, rest: &[u8]| [&[kind], rest].concat();
    let voted = (Leader { term: 2, node: 3 }, true);
    // postcard: one configuration of two, no nodes.
    let membership = [&log_id(4)[..], &[2, 1, 2, 1, 2, 0]].concat();
    let checkpoint = [&[1], &vote()[..], &[1], &log_id(1)[..], &[0]].concat();
    vec![
        (
            with(1, &checkpoint),
            Record::Checkpoint {
                vote: Some(voted),
                purged: Some(id(1)),
                committed: None,
            },
        ),
        (with(2, &vote()), Record::Vote(voted)),
        (
            with(3, &[&log_id(2)[..], &[0]].concat()),
            Record::Entry(id(2), Payload::Blank),
        ),
        (
            with(3, &[&log_id(3)[..], &[1], b"hi"].concat()),
            Record::Entry(id(3), Payload::App("hi".into())),
        ),
        (
            with(3, &membership),
            Record::Entry(id(4), Payload::Membership(vec![BTreeSet::from([1, 2])])),
        ),
        (
            with(4, &[&[1], &log_id(3)[..]].concat()),
            Record::Truncate(Some(id(3))),
        ),
        (with(4, &[0]), Record::Truncate(None)),
        (with(5, &log_id(3)), Record::Committed(id(3))),
        (with(6, &log_id(2)), Record::Purge(id(2))),
    ]
}

#[test]
fn a_directory_can_be_read_as_a_disk() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir(root.path().join("log")).unwrap();
    for (name, content) in [("log/b", "of b"), ("log/a", "of a")] {
        std::fs::write(root.path().join(name), content).unwrap();
    }
    let disk = Directory(root.path().to_owned());
    assert_eq!(disk.list("log"), ["a", "b"]);
    assert_eq!(disk.list("elsewhere"), [""; 0]);
    assert_eq!(disk.read("log/a", 1, 2), b"f ");
    assert_eq!(disk.read("log/a", 3, 9), b"a");
    assert_eq!(disk.read("log/c", 0, 9), b"");
}

#[test]
fn a_log_is_followed_while_it_grows() {
    let disk = Files::default();
    let mut tail = Tail::default();
    assert_eq!(tail.news(&disk), Default::default());
    disk.put(&path(1), &head(1, 1));
    assert_eq!(tail.news(&disk), Default::default());
    for (seq, (bytes, record)) in (1..).zip(records()) {
        let frame = frame(1, seq, &bytes);
        let (begin, rest) = frame.split_at(frame.len() / 2);
        disk.put(&path(1), begin);
        assert_eq!(tail.news(&disk).records, [], "a partial frame is not returned");
        disk.put(&path(1), rest);
        let changes = tail.news(&disk);
        assert_eq!((changes.records, changes.breaks), (vec![record], vec![]));
    }
    // The segment ends with zero padding, and a second segment follows.
    disk.put(&path(1), &[0; 100]);
    disk.put("log/0000000000000003.spare", &[0; 100]);
    disk.put(&path(2), &head(2, 10));
    disk.put(&path(2), &frame(2, 10, &records()[1].0));
    disk.0.borrow_mut().remove(&path(1));
    let changes = tail.news(&disk);
    assert_eq!(
        (changes.records, changes.breaks),
        (vec![records()[1].1.clone()], vec![])
    );
    // A new reader that reads everything at once gets the same records.
    let mut late = Tail::default();
    assert_eq!(late.news(&disk).records, [records()[1].1.clone()]);
}

#[test]
fn a_segment_that_does_not_continue_the_one_before_is_a_break() {
    for (first, word) in [(3, "missing"), (1, "lost")] {
        let disk = Files::default();
        disk.put(&path(1), &head(1, 1));
        disk.put(&path(1), &frame(1, 1, &records()[1].0));
        disk.put(&path(2), &head(2, first));
        disk.put(&path(2), &frame(2, first, &records()[1].0));
        let changes = Tail::default().news(&disk);
        assert_eq!(changes.breaks.len(), 1);
        assert!(
            changes.breaks[0].contains(word) && changes.breaks[0].says(phrase!(" 1 earlier frames")),
            "{:?}",
            changes.breaks
        );
        assert_eq!(changes.records.len(), 2, "reading continues after the break");
    }
}

#[test]
fn a_corrupt_log_must_not_be_continued_after_losing_frames() {
    let disk = |number: u128, first: u64| {
        let disk = Files::default();
        for (segment, first) in [(1, 1), (2, first)] {
            let mut head = head(segment, first);
            let end = head.len() - 4;
            head[48..64].copy_from_slice(&number.to_be_bytes());
            let sum = crc32c(&head[..end]).to_be_bytes();
            head[end..].copy_from_slice(&sum);
            disk.put(&path(segment), &head);
        }
        disk
    };
    let grown = Files::default();
    grown.put(&path(1), &head(1, 1));
    grown.put(&path(1), &frame(1, 1, &records()[1].0));
    let mut damaged = Damaged::default();
    assert_eq!(damaged.look(4, &grown, true), None);
    assert_eq!(damaged.look(5, &Files::default(), true), None, "no log at all");
    // A replacement disk is independent of the first, and may restart its sequence numbers.
    assert_eq!(damaged.look(4, &disk(78, 1), true), None);
    assert_eq!(damaged.look(4, &grown, true), None, "the first disk again");
    let cut = disk(DISK, 1);
    cut.put(&path(1), &frame(1, 1, &records()[1].0));
    let message = damaged.look(4, &cut, true).expect("a frame was lost");
    assert!(
        message.contains("n4") && message.says(phrase!("has lost 1 earlier frames")),
        "{message}"
    );
}

#[test]
fn a_node_that_lost_its_disk_must_not_receive_log_entries() {
    let disk = |number: u128, entries: &[usize]| {
        let disk = Files::default();
        let mut head = head(1, 1);
        let end = head.len() - 4;
        head[48..64].copy_from_slice(&number.to_be_bytes());
        let sum = crc32c(&head[..end]).to_be_bytes();
        head[end..].copy_from_slice(&sum);
        disk.put(&path(1), &head);
        for (seq, position) in (1..).zip(entries) {
            disk.put(&path(1), &frame_of(number, 1, seq, &records()[*position].0));
        }
        disk
    };
    let (vote, entry, purge) = (1, 3, 8);
    let mut damaged = Damaged::default();
    let mut look = |node, disk: &Files, met| damaged.look(node, disk, met);
    assert_eq!(
        look(3, &disk(1, &[vote, entry]), true),
        None,
        "the node's first disk"
    );
    assert_eq!(look(3, &disk(2, &[vote]), true), None, "it may ask for votes");
    let message = look(3, &disk(2, &[vote, entry]), true).expect("a violation");
    assert!(message.says(phrase!("n3 lost its disk")), "{message}");
    assert_eq!(
        look(3, &disk(2, &[vote, entry, entry]), true),
        None,
        "reported only once"
    );
    assert!(
        look(3, &disk(4, &[purge]), true).is_some(),
        "it received a snapshot"
    );
    assert_eq!(
        look(3, &disk(5, &[entry]), false),
        None,
        "not all peers had met the node"
    );
    // These segment headers carry the id of n3.
    assert_eq!(look(4, &disk(1, &[vote]), true), None);
    assert_eq!(look(4, &disk(2, &[entry]), true), None, "it is n3's disk");
}

#[test]
fn every_flipped_bit_ends_the_log_there() {
    let whole = [head(1, 1), frame(1, 1, &records()[3].0)].concat();
    for at in 0..whole.len() {
        let disk = Files::default();
        let mut bytes = whole.clone();
        bytes[at] ^= 4;
        disk.put(&path(1), &bytes);
        assert_eq!(Tail::default().news(&disk).records, [], "byte {at}");
    }
    let disk = Files::default();
    disk.put(&path(1), &[head(1, 1), frame(1, 2, &records()[3].0)].concat());
    assert_eq!(
        Tail::default().news(&disk).records,
        [],
        "a frame with the wrong sequence number"
    );
    let mut other = head(1, 1);
    let end = other.len() - 4;
    other[7] = 2;
    let sum = crc32c(&other[..end]).to_be_bytes();
    other[end..].copy_from_slice(&sum);
    let newer = Files::default();
    newer.put(&path(1), &[other, frame(1, 1, &records()[3].0)].concat());
    assert_eq!(Tail::default().news(&newer).records, [], "another format");
    disk.put(&path(9), &head(8, 1));
    assert_eq!(
        Tail::default().news(&disk).breaks,
        [""; 0],
        "a segment whose id differs from its file name"
    );
}

/// Snapshot metadata. The last entry is 42 (term 3, leader n1). The membership is from entry 300 (term 2,
/// leader n2), with the voters n1 and n2 and a node record for n1. There are no files.
fn meta() -> Vec<u8> {
    let membership = [&[1, 2, 1, 2], &[1, 1][..], b"\x01a"].concat();
    [&[1, 3, 1, 42], &[1, 2, 2, 0xac, 2][..], &membership, &[0]].concat()
}

fn snapshot(body: &[u8]) -> Vec<u8> {
    let mut file = b"GRIDSNP\x02".to_vec();
    file.extend([7; 40]);
    let meta = meta();
    file.extend((meta.len() as u32).to_be_bytes());
    file.extend((body.len() as u64).to_be_bytes());
    file.extend(crc32c(body).to_be_bytes());
    file.extend([0; 4]);
    file.extend(meta);
    file.extend(body);
    file
}

#[test]
fn a_truncated_or_corrupt_snapshot_is_not_read() {
    let body = b"the machine's bytes";
    let file = snapshot(body);
    let read = |bytes: &[u8]| {
        let disk = Files::default();
        disk.put("snapshot/00000000000000000042.snap", bytes);
        disk.put("snapshot/7.draft", b"x");
        assert_eq!(wal::snapshots(&disk), BTreeSet::from([42]));
        wal::snapshot(&disk, 42).map(|snapshot| (snapshot.index, snapshot.body.to_vec()))
    };
    assert_eq!(read(&file), Some((42, body.to_vec())));
    let disk = Files::default();
    disk.put("snapshot/00000000000000000042.snap", &file);
    let members = wal::snapshot(&disk, 42).map(|snapshot| snapshot.membership);
    assert_eq!(members, Some(Some((Some(300), vec![[1, 2].into()]))));
    assert_eq!(read(&file[..file.len() - 1]), None);
    assert_eq!(read(&file[..20]), None);
    for at in [0, 60, 64, file.len() - 1] {
        let mut bytes = file.clone();
        bytes[at] ^= 1;
        if at == 64 {
            assert!(
                read(&bytes).is_some(),
                "only the replica verifies the header checksum"
            );
        } else {
            assert_eq!(read(&bytes), None, "byte {at}");
        }
    }
}

#[test]
fn the_newest_valid_slot_gives_the_last_signed_header() {
    let slot = |sequence: u64, index: u64| {
        let mut out = b"GSSIGND2".to_vec();
        out.extend(sequence.to_be_bytes());
        out.extend(index.to_be_bytes());
        out.extend([9; 32]);
        out.extend([0; 8]);
        out.extend(crc32c(&out).to_be_bytes());
        out
    };
    let disk = |first: &[u8], second: &[u8]| {
        let disk = Files::default();
        let mut bytes = first.to_vec();
        bytes.resize(4_096, 0);
        bytes.extend(second);
        disk.put("signed/last", &bytes);
        wal::signed(&disk).map(|(index, header)| (index, header[0]))
    };
    assert_eq!(wal::signed(&Files::default()), None);
    assert_eq!(disk(&slot(2, 20), &slot(1, 10)), Some((20, 9)));
    assert_eq!(disk(&slot(2, 20), &slot(3, 30)), Some((30, 9)));
    let mut torn = slot(3, 30);
    torn[20] ^= 1;
    assert_eq!(disk(&slot(2, 20), &torn), Some((20, 9)));
    assert_eq!(disk(&[], &slot(1, 10)), Some((10, 9)));
    assert_eq!(disk(b"SOMETHING ELSE", &[]), None);
}

#[test]
fn keeping_too_many_snapshots_is_a_violation() {
    let disk = Files::default();
    for index in 1..=3 {
        disk.put(&format!("snapshot/{index:020}.snap"), &[1]);
        disk.put(&format!("snapshot/{index}.draft"), &[1]);
        disk.put(&format!("archive/{index}.snap"), &[1]);
    }
    let mut checker = Retention::default();
    assert_eq!(checker.look(7, &disk), None);
    disk.put(&format!("snapshot/{:020}.snap", 4), &[1]);
    let message = checker.look(7, &disk).expect("four snapshots");
    assert!(message.says(phrase!("n7 keeps 4 snapshots")), "{message}");
}

#[test]
fn files_that_the_newest_snapshot_refers_to_must_be_kept() {
    let disk = |covered: u64, body: &[u8], files: &[&str]| {
        let disk = Files::default();
        disk.put(&format!("snapshot/{covered:020}.snap"), &snapshot(body));
        for file in files {
            disk.put(&format!("archive/{file}"), &[1]);
        }
        disk
    };
    let [first, second] = [archived(1), archived(2)];
    let names = format!("-{first}-{second}");
    let look_with = |checker: &mut Retention, disk: Files| checker.look(7, &disk);
    let mut checker = Retention::default();
    let mut look = |disk: Files| look_with(&mut checker, disk);
    let whole = [&first[..], &second[..], "x.parquet"];
    assert_eq!(look(disk(3, names.as_bytes(), &whole)), None);
    // A file that the snapshot does not refer to may be deleted.
    assert_eq!(look(disk(3, names.as_bytes(), &whole[..2])), None);
    let message = look(disk(3, names.as_bytes(), &whole[..1])).expect("a file is missing");
    assert!(
        message.says(phrase!("n7 is missing {second}", second)),
        "{message}"
    );
    // A file is missing even if it was never seen on the disk.
    assert!(look(disk(5, names.as_bytes(), &[])).is_some());
    // A deliberately removed file may be absent until a peer supplies it again.
    checker.taken(7, &second);
    checker.taken(8, &first);
    assert_eq!(
        look_with(&mut checker, disk(5, names.as_bytes(), &whole[..1])),
        None
    );
    let referenced_again = disk(6, names.as_bytes(), &whole[..1]);
    assert_eq!(look_with(&mut checker, referenced_again), None);
    let message =
        look_with(&mut checker, disk(6, names.as_bytes(), &[])).expect("the other file is missing too");
    assert!(message.says(phrase!("n7 is missing {first}", first)), "{message}");
    // Once the file has been restored, losing it again is a violation.
    assert_eq!(look_with(&mut checker, disk(6, names.as_bytes(), &whole)), None);
    let message =
        look_with(&mut checker, disk(6, names.as_bytes(), &whole[..1])).expect("the file is missing again");
    assert!(
        message.says(phrase!("n7 is missing {second}", second)),
        "{message}"
    );
    let mut look = |disk: Files| look_with(&mut checker, disk);
    // A file that only an older snapshot referred to may be deleted.
    assert_eq!(look(disk(7, first.as_bytes(), &whole[..1])), None);
    // Another node's disk has a snapshot at the same index, which refers to other files.
    assert_eq!(look(disk(7, second.as_bytes(), &whole[1..])), None);
    assert!(look(disk(7, second.as_bytes(), &whole[..1])).is_some());
    assert_eq!(look(Files::default()), None);
}

/// The name of an archive file.
fn archived(number: u64) -> String {
    format!("{number:013}-seals-{number:016x}.parquet")
}

/// Writes a segment with these record bodies.
fn segment(disk: &Files, number: u64, first_seq: u64, bodies: &[Vec<u8>]) {
    disk.put(&path(number), &head(number, first_seq));
    for (seq, body) in (first_seq..).zip(bodies) {
        disk.put(&path(number), &frame(number, seq, body));
    }
}

#[test]
fn an_idle_node_keeps_no_obsolete_files() {
    let entry = |index: u64| [&[3], &log_id(index)[..], &[0]].concat();
    let purge = |index: u64| [&[6], &log_id(index)[..]].concat();
    let violations = |covered: u64, purges: &[u64], keep: u64, files: &[u64]| {
        let disk = Files::default();
        segment(&disk, 1, 1, &[entry(1), entry(2)]);
        segment(&disk, 2, 3, &[entry(3), entry(4)]);
        let mut last = vec![entry(5)];
        last.extend(purges.iter().map(|index| purge(*index)));
        segment(&disk, 3, 5, &last);
        disk.put(
            &format!("snapshot/{covered:020}.snap"),
            &snapshot(format!("refers to {}", archived(1)).as_bytes()),
        );
        for file in files {
            disk.put(&format!("archive/{}", archived(*file)), &[1]);
        }
        let paths = disk.paths();
        let needed = BTreeSet::from([archived(2)]);
        retention::at_rest(7, &disk, keep, &paths, &needed)
    };
    let needed = [1, 2];
    assert_eq!(violations(3, &[1, 3], 0, &needed), [""; 0]);
    assert_eq!(violations(4, &[1, 3], 1, &needed), [""; 0]);
    assert_eq!(violations(4, &[], 5, &needed), [""; 0]);
    let assert_one = |messages: Vec<String>, expected: &str| {
        assert!(messages.len() == 1 && messages[0].says(expected), "{messages:?}")
    };
    assert_one(
        violations(4, &[1, 2], 1, &needed),
        phrase!("purged its log only up to entry 2"),
    );
    assert_one(
        violations(4, &[], 4, &needed),
        phrase!("purged its log only up to entry none"),
    );
    assert_one(violations(4, &[4], 0, &needed), phrase!("segments 1 and 2"));
    let more = [0, 2, 3];
    let kept = archived(0);
    assert_one(
        violations(3, &[3], 0, &more),
        phrase!("keeps {kept} and 1 more files", kept),
    );
    let missing = archived(2);
    assert_one(
        violations(3, &[3], 0, &[]),
        phrase!("is missing {missing}", missing),
    );
    // The last segment is still being appended to, so it stays even if all its entries are purged.
    let disk = Files::default();
    segment(&disk, 2, 3, &[entry(3), entry(4)]);
    segment(&disk, 3, 5, &[entry(5), purge(5)]);
    disk.put("snapshot/00000000000000000005.snap", &snapshot(b"x"));
    assert_eq!(
        retention::at_rest(7, &disk, 0, &disk.paths(), &BTreeSet::new()),
        [""; 0]
    );
    disk.put("snapshot/4.draft", b"half of one");
    assert_one(
        retention::at_rest(7, &disk, 0, &disk.paths(), &BTreeSet::new()),
        phrase!("temporary file snapshot/4.draft"),
    );
    let nothing = retention::at_rest(7, &Files::default(), 0, &[], &BTreeSet::new());
    assert_one(nothing, phrase!("has no snapshot"));
}

#[test]
fn a_node_takes_snapshots_and_purges_its_log_automatically() {
    let violation = |applied: u64, covered: Option<u64>, purged: Option<u64>| {
        let disk = Files::default();
        let purge = purged.map(|index| [&[6], &log_id(index)[..]].concat());
        segment(&disk, 1, 1, purge.as_slice());
        if let Some(covered) = covered {
            disk.put(&format!("snapshot/{covered:020}.snap"), &snapshot(b"x"));
        }
        retention::left_alone(7, &disk, applied, 400, 100)
    };
    let assert_reports = |found: Option<String>, expected: &str| {
        assert!(found.is_some_and(|found| found.says(expected)), "{expected}")
    };
    // Up to 20 entries of slack are allowed.
    assert_eq!(violation(419, None, None), None);
    assert_reports(violation(420, None, None), phrase!("applied 421 entries since"));
    assert_eq!(violation(1_420, Some(1_000), Some(900)), None);
    assert_reports(
        violation(1_421, Some(1_000), Some(900)),
        phrase!("applied 421 entries since"),
    );
    assert_eq!(violation(1_000, Some(1_000), Some(880)), None);
    assert_reports(
        violation(1_000, Some(1_000), Some(879)),
        phrase!("keeps 121 entries"),
    );
    assert_reports(violation(1_000, Some(1_000), None), phrase!("keeps 1001 entries"));
}
