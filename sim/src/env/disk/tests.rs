//! Tests the disk against a simpler model: for each byte, the set of values it may have after a crash.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::{Disk as _, DiskFile};

use super::*;

fn run<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(future)
}

fn disk(seed: u64) -> SimDisk {
    SimDisk::new(Rng::new(seed))
}

async fn contents(mount: &Mount, path: &str) -> io::Result<Vec<u8>> {
    let file = mount.open(path, false).await?;
    let len = usize::try_from(file.size().await?).unwrap();
    Ok(file.read_at(0, len).await?.to_vec())
}

/// Creates a file and makes its name durable.
async fn create(mount: &Mount, path: &str) -> Arc<dyn DiskFile> {
    let file = mount.open(path, true).await.unwrap();
    mount.sync_dir(split(path).0).await.unwrap();
    file
}

#[test]
fn synced_writes_survive_a_crash_and_unsynced_ones_may_not() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        file.write_and_sync(0, Bytes::from_static(b"synced"))
            .await
            .unwrap();
        file.write_at(6, Bytes::from_static(b" lost")).await.unwrap();
        assert_eq!(contents(&mount, "a").await.unwrap(), b"synced lost");
        disk.crash(Loss::Everything);
        assert_eq!(contents(&disk.mount(), "a").await.unwrap(), b"synced");
    });
}

#[test]
fn names_need_a_sync_of_their_directory() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        mount.create_dir("d").await.unwrap();
        let file = mount.open("d/a", true).await.unwrap();
        file.write_and_sync(0, Bytes::from_static(b"x")).await.unwrap();
        let dirs_before = disk.0.lock().dirs.clone();
        disk.crash(Loss::Everything);
        assert_eq!(disk.mount().list("d").await.unwrap(), Vec::<String>::new());
        assert!(
            dirs_before["d"].get("a").is_some(),
            "the file was visible before the crash"
        );

        let mount = disk.mount();
        create(&mount, "d/a").await;
        mount.rename("d/a", "d/b").await.unwrap();
        assert_eq!(mount.list("d").await.unwrap(), ["b"]);
        disk.crash(Loss::Everything);
        let mount = disk.mount();
        assert_eq!(mount.list("d").await.unwrap(), ["a"], "the rename was not synced");
        mount.rename("d/a", "d/b").await.unwrap();
        mount.sync_dir("d").await.unwrap();
        disk.crash(Loss::Everything);
        assert_eq!(disk.mount().list("d").await.unwrap(), ["b"]);
    });
}

#[test]
fn a_rename_is_atomic_across_a_crash() {
    run(async {
        for seed in 0..200 {
            let disk = disk(seed);
            let mount = disk.mount();
            create(&mount, "new")
                .await
                .write_and_sync(0, Bytes::from_static(b"new"))
                .await
                .unwrap();
            create(&mount, "old")
                .await
                .write_and_sync(0, Bytes::from_static(b"old"))
                .await
                .unwrap();
            mount.rename("new", "old").await.unwrap();
            disk.crash(Loss::Some);
            let mount = disk.mount();
            match mount.list("").await.unwrap().len() {
                1 => assert_eq!(contents(&mount, "old").await.unwrap(), b"new"),
                _ => {
                    assert_eq!(contents(&mount, "old").await.unwrap(), b"old");
                    assert_eq!(contents(&mount, "new").await.unwrap(), b"new");
                }
            }
        }
    });
}

#[test]
fn after_a_failed_sync_writes_are_readable_but_may_never_become_durable() {
    run(async {
        let mut lost = 0;
        for seed in 0..100 {
            let disk = disk(seed);
            let mount = disk.mount();
            let file = create(&mount, "a").await;
            file.write_at(0, Bytes::from_static(b"x")).await.unwrap();
            disk.fail_next_sync();
            file.sync().await.unwrap_err();
            assert_eq!(contents(&mount, "a").await.unwrap(), b"x");
            file.sync().await.unwrap();
            disk.crash(Loss::Nothing);
            lost += u32::from(contents(&disk.mount(), "a").await.unwrap() != b"x");
        }
        assert!(
            (20..80).contains(&lost),
            "lost {lost} of 100 although a second sync succeeded"
        );
    });
}

#[test]
fn a_sync_failure_outside_the_log_spares_the_log() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        mount.create_dir("log").await.unwrap();
        mount.create_dir("archive").await.unwrap();
        let log = create(&mount, "log/1").await;
        let file = create(&mount, "archive/1").await;
        disk.fail_next_sync_beside("log");
        log.sync().await.unwrap();
        mount.sync_dir("log").await.unwrap();
        file.sync().await.unwrap_err();
        file.sync().await.unwrap();
        disk.fail_next_sync_beside("log");
        mount.sync_dir("archive").await.unwrap_err();
        assert!(disk.sync_failed());
        disk.fail_next_sync_beside("log");
        disk.disarm_faults();
        file.sync().await.unwrap();
    });
}

#[test]
fn a_fault_is_counted_only_when_it_is_hit() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        disk.fail_next_sync();
        assert_eq!(disk.fault_stats(), FaultStats::default());
        file.sync().await.unwrap_err();
        file.write_at(0, Bytes::from_static(b"0123456789")).await.unwrap();
        disk.change(|faults| (faults.capacity, faults.misdirected) = (Some(20), PerMillion::ALWAYS));
        // The write lands before its intended offset, so the file does not grow.
        file.write_at(10, Bytes::from_static(b"x")).await.unwrap();
        file.write_at(20, Bytes::from_static(b"x")).await.unwrap_err();
        let expected = FaultStats {
            unsynced: vec!["a".into()],
            full: 1,
            astray: 1,
        };
        assert_eq!(disk.fault_stats(), expected);
    });
}

/// Replaces a file atomically: writes it under a temporary name, then renames it.
async fn replace(mount: &Mount, path: &str) -> io::Result<()> {
    let (draft, (dir, _)) = (format!("{path}.new"), split(path));
    let file = mount.open(&draft, true).await?;
    file.write_at(0, Bytes::from_static(b"x")).await?;
    file.sync().await?;
    mount.rename(&draft, path).await?;
    mount.sync_dir(dir).await
}

/// Whether a trap keeps `work` from completing.
async fn is_trapped(disk: &SimDisk, work: impl Future<Output = io::Result<()>>) -> bool {
    let done = tokio::time::timeout(Duration::from_secs(1), work).await;
    assert_eq!(done.is_err(), disk.sprung().is_some());
    done.map(Result::unwrap).is_err()
}

#[test]
fn a_trap_can_trigger_at_every_step_of_a_file_replacement() {
    run(async {
        let mut outcomes = BTreeSet::new();
        for seed in 0..200 {
            let disk = disk(seed);
            let mount = disk.mount();
            mount.create_dir("archive").await.unwrap();
            disk.set_trap("log");
            if is_trapped(&disk, replace(&mount, "archive/1")).await {
                disk.crash(Loss::Nothing);
                outcomes.insert(disk.files());
                // A trap triggers only once.
                assert!(!is_trapped(&disk, replace(&disk.mount(), "archive/1")).await);
            }
        }
        let file = |name: &str, len| vec![(format!("archive/{name}"), len)];
        let expected = [Vec::new(), file("1.new", 0), file("1.new", 1), file("1", 1)];
        assert_eq!(outcomes, BTreeSet::from(expected));
    });
}

#[test]
fn a_trap_ignores_writes_and_syncs_of_log_files() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        mount.create_dir("log").await.unwrap();
        let log = create(&mount, "log/1").await;
        disk.set_trap("log");
        let write = async {
            for _ in 0..100 {
                log.write_and_sync(0, Bytes::from_static(b"x")).await?;
            }
            Ok(())
        };
        assert!(!is_trapped(&disk, write).await);
        let name = async {
            for _ in 0..=MAX_TRAP_STEPS[2] {
                mount.sync_dir("log").await?;
            }
            Ok(())
        };
        assert!(is_trapped(&disk, name).await);
    });
}

#[test]
fn a_dead_process_changes_nothing() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        let lock = mount.lock().await.unwrap();
        assert_eq!(mount.lock().await.unwrap_err().kind(), io::ErrorKind::WouldBlock);
        let file = create(&mount, "a").await;
        disk.crash(Loss::Nothing);
        let next = disk.mount();
        let held = next.lock().await.unwrap();
        drop(lock);
        assert_eq!(
            next.lock().await.unwrap_err().kind(),
            io::ErrorKind::WouldBlock,
            "the guard of a dead process released the lock"
        );
        drop(held);
        assert!(next.lock().await.is_ok());
        file.write_at(0, Bytes::from_static(b"ghost")).await.unwrap_err();
        mount.remove("a").await.unwrap_err();
        assert_eq!(contents(&next, "a").await.unwrap(), b"");
    });
}

#[test]
fn a_sync_interrupted_by_a_crash_guarantees_nothing() {
    run(async {
        let disk = disk(3);
        disk.change(|faults| faults.sync_ms = 10..=10);
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        file.write_at(0, Bytes::from_static(b"x")).await.unwrap();
        let mut sync = Box::pin(file.sync());
        assert!(futures::poll!(&mut sync).is_pending());
        disk.crash(Loss::Everything);
        sync.await.unwrap_err();
        assert_eq!(contents(&disk.mount(), "a").await.unwrap(), b"");
    });
}

#[test]
fn a_sync_covers_what_was_written_before_it_began() {
    run(async {
        let disk = disk(3);
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        file.write_at(0, Bytes::from_static(b"x")).await.unwrap();
        let mut sync = Box::pin(file.sync());
        assert!(futures::poll!(&mut sync).is_pending());
        file.write_at(1, Bytes::from_static(b"y")).await.unwrap();
        sync.await.unwrap();
        disk.crash(Loss::Everything);
        assert_eq!(contents(&disk.mount(), "a").await.unwrap(), b"x");
    });
}

#[test]
fn full_disk_bit_rot_and_unreadable_pages() {
    run(async {
        let disk = disk(1);
        disk.change(|faults| faults.capacity = Some(10_000));
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        file.allocate(9_000).await.unwrap();
        let full = file
            .write_at(8_999, Bytes::from(vec![1; 2_000]))
            .await
            .unwrap_err();
        assert_eq!(full.kind(), io::ErrorKind::StorageFull);
        file.write_at(0, Bytes::from(vec![1; 9_000])).await.unwrap();

        assert!(disk.rot("a", 5, 3));
        assert_eq!(file.read_at(5, 1).await.unwrap()[0], 1 ^ 8);
        assert!(disk.spoil("a", 5_000));
        file.read_at(4_000, 200).await.unwrap_err();
        assert_eq!(file.read_at(0, 4_096).await.unwrap().len(), 4_096);
        file.write_at(4_096, Bytes::from(vec![2; 4_096])).await.unwrap();
        assert_eq!(file.read_at(5_000, 1).await.unwrap()[0], 2);
        assert!(!disk.rot("b", 0, 0));
    });
}

#[test]
fn accessing_a_damaged_or_deleted_file_counts_as_hitting_a_fault() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        mount.create_dir("d").await.unwrap();
        for name in ["d/rotten", "d/short", "d/gone", "d/whole"] {
            let file = create(&mount, name).await;
            file.write_at(0, Bytes::from_static(b"0123456789")).await.unwrap();
            assert_eq!(disk.settled(name), None, "not synced yet");
            file.sync().await.unwrap();
            assert_eq!(disk.settled(name), Some(Bytes::from_static(b"0123456789")));
        }
        let short = Damage::Cut { at: 4 };
        assert!(disk.harm("d/rotten", Damage::Flip { at: 3, bit: 0 }));
        assert!(disk.harm("d/short", short) && disk.harm("d/gone", Damage::Lose));
        let again = disk.harm("d/short", short) || disk.harm("d/gone", Damage::Lose);
        assert!(!again, "the same damage can't be applied twice");
        disk.crash(Loss::Everything);
        for (name, expected) in [
            ("d/whole", Some(&b"0123456789"[..])),
            ("d/rotten", Some(b"0122456789")),
            ("d/short", Some(b"0123")),
            ("d/gone", None),
        ] {
            let mount = disk.mount();
            assert!(!disk.fault_was_hit());
            let content = contents(&mount, name).await.ok();
            assert_eq!(content.as_deref(), expected, "{name}");
            assert_eq!(disk.fault_was_hit(), name != "d/whole", "{name}");
        }
        // A file that replaces a damaged one is not damaged.
        let mount = disk.mount();
        for name in ["d/rotten", "d/gone"] {
            let draft = mount.open("d/draft", true).await.unwrap();
            draft.write_and_sync(0, Bytes::from_static(b"new")).await.unwrap();
            mount.rename("d/draft", name).await.unwrap();
            assert_eq!(contents(&mount, name).await.unwrap(), b"new");
        }
        mount.remove("d/gone").await.unwrap();
        assert!(contents(&mount, "d/gone").await.is_err() && !disk.fault_was_hit());
    });
}

#[test]
fn a_lying_disk_loses_synced_writes() {
    run(async {
        let disk = disk(1);
        let mount = disk.mount();
        let file = create(&mount, "a").await;
        disk.change(|faults| faults.lies = true);
        file.write_and_sync(0, Bytes::from_static(b"x")).await.unwrap();
        disk.crash(Loss::Everything);
        assert_eq!(contents(&disk.mount(), "a").await.unwrap(), b"");
    });
}

/// The allowed contents of a file after a crash: each byte has a value that it had at some time since the
/// last sync. Bytes past the end count as zero.
struct Model {
    live: Vec<u8>,
    earlier: Vec<Vec<u8>>,
}

impl Model {
    fn synced(live: Vec<u8>) -> Self {
        let earlier = Vec::new();
        Model { live, earlier }
    }

    fn write(&mut self, offset: usize, data: &[u8]) {
        let end = offset + data.len();
        self.set_len(self.live.len().max(end));
        self.live[offset..end].copy_from_slice(data);
    }

    fn set_len(&mut self, len: usize) {
        self.earlier.push(self.live.clone());
        self.live.resize(len, 0);
    }

    fn check(&self, found: &[u8], seed: u64) {
        let states = || [&self.live].into_iter().chain(&self.earlier);
        let len = found.len();
        assert!(
            states().any(|state| state.len() <= len) && states().any(|state| state.len() >= len),
            "seed {seed}: length {len} is outside the range of lengths since the last sync"
        );
        for (at, byte) in found.iter().enumerate() {
            let allowed = states().any(|state| state.get(at).unwrap_or(&0) == byte);
            assert!(allowed, "seed {seed}: byte {at} never had the value {byte}");
        }
    }
}

#[test]
fn after_a_crash_each_byte_has_its_synced_value_or_a_later_one() {
    run(async {
        let (mut crashes, mut changed) = (0, 0);
        for seed in 0..300 {
            let mut rng = Rng::fork(seed, "ops");
            let disk = disk(seed);
            let mut mount = disk.mount();
            let mut file = create(&mount, "f").await;
            let mut model = Model::synced(Vec::new());
            for _ in 0..60 {
                match rng.below(10) {
                    0..=4 => {
                        let mut data = vec![0; rng.index(3_000) + 1];
                        rng.fill(&mut data);
                        let offset = rng.index(9_000);
                        model.write(offset, &data);
                        file.write_at(offset as u64, data.into()).await.unwrap();
                    }
                    5 => {
                        let len = rng.index(12_000);
                        model.set_len(len);
                        file.truncate(len as u64).await.unwrap();
                    }
                    6 => {
                        let len = rng.index(12_000);
                        if len > model.live.len() {
                            model.set_len(len);
                        }
                        file.allocate(len as u64).await.unwrap();
                    }
                    7 | 8 => {
                        file.sync().await.unwrap();
                        model.earlier.clear();
                    }
                    _ => {
                        let loss = *rng.pick(&[Loss::Nothing, Loss::Everything, Loss::Some, Loss::Some]);
                        let before = model.live.clone();
                        disk.crash(loss);
                        mount = disk.mount();
                        file = mount.open("f", false).await.unwrap();
                        let found = contents(&mount, "f").await.unwrap();
                        crashes += 1;
                        changed += u32::from(found != before);
                        if loss == Loss::Nothing {
                            assert_eq!(found, before, "seed {seed}");
                        }
                        model.check(&found, seed);
                        model = Model::synced(found);
                    }
                }
                assert_eq!(
                    contents(&mount, "f").await.unwrap(),
                    model.live,
                    "seed {seed}: a process reads what it wrote"
                );
            }
        }
        assert!(
            crashes > 1_000 && changed > 300,
            "{crashes} crashes, {changed} of them lost something"
        );
    });
}
