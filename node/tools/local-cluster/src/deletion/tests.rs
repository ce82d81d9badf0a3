use std::os::unix::fs::symlink;

use causes::Kind;
use config::Cluster;
use ledger::Timestamp;
use ledger::state::rules_version::NEWEST;

use super::*;

fn found(data: &Path, development: bool) {
    let mut cluster = Cluster::shipped();
    cluster.development = development;
    identity::init(
        data,
        &cluster,
        Timestamp::ZERO,
        NEWEST,
        true,
        &mut identity::os_entropy,
    )
    .expect("a new cluster");
}

fn write(path: &Path) {
    fs::create_dir_all(path.parent().expect("a folder")).expect("its folder");
    fs::write(path, "text").expect("a file");
}

async fn delete(data: &Path) -> Result<Vec<PathBuf>, Failure> {
    Deletion::check(data)?.expect("a cluster").run().await
}

#[tokio::test]
async fn unknown_files_and_whatever_is_behind_a_link_are_kept() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    found(&data, true);

    let own = [
        "node-1/disk/archive/0000000000007-seals-0123456789abcdef.parquet",
        "node-1/disk/before-0a1b2c3d/log/0000000000000001.wal",
        "node-1/disk/snapshot/3.draft",
        "node-1/node.old-2",
    ];
    let unknown = [
        "monday/genesis.json",
        "node-01/node.key",
        "node-1/disk/archive/my.parquet",
        "node-1/disk/log/notes.wal",
        "node-1/notes",
        "work.key",
    ];
    for name in own.iter().chain(&unknown) {
        write(&data.join(name));
    }

    let outside = dir.path().join("outside");
    let behind_links = ["node.key", "disk/lock", "disk/log/0000000000000001.wal"];
    for name in behind_links {
        write(&outside.join(name));
    }
    symlink(outside.join("disk"), data.join("node-2/disk")).expect("a link");
    symlink(&outside, data.join("node-7")).expect("a link");
    symlink(outside.join("node.key"), data.join("proof.json")).expect("a link");

    let kept = [
        "monday",
        "node-01",
        "node-1/disk/archive/my.parquet",
        "node-1/disk/log/notes.wal",
        "node-1/notes",
        "node-2/disk",
        "node-7",
        "proof.json",
        "work.key",
    ];
    assert_eq!(
        delete(&data).await.expect("deleted"),
        kept.map(|name| data.join(name))
    );
    assert!(unknown.iter().all(|name| data.join(name).exists()));
    assert!(behind_links.iter().all(|name| outside.join(name).exists()));
    for name in own.iter().chain(&["genesis.json", "admin.key", "node-3"]) {
        assert!(!data.join(name).exists(), "{name}");
    }
}

#[tokio::test]
async fn only_a_development_clusters_own_folder_is_deleted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let folder = |name: &str, development| {
        let data = dir.path().join(name);
        found(&data, development);
        data
    };
    let trial = folder("trial", true);

    let overwritten = folder("overwritten", false);
    fs::copy(trial.join("genesis.json"), overwritten.join("genesis.json")).expect("a copy");
    let without_genesis = folder("without-genesis", true);
    fs::remove_file(without_genesis.join("genesis.json")).expect("its genesis");
    let backup = folder("backup", true);
    write(&backup.join("backup.json"));
    symlink(&trial, dir.path().join("link")).expect("a link");

    for data in [
        folder("production", false),
        overwritten,
        without_genesis,
        backup,
        dir.path().join("link"),
        dir.path().join("link/"),
        dir.path().join("link/."),
    ] {
        let kind = Deletion::check(&data).err().map(|failure| failure.kind);
        assert_eq!(kind, Some(Kind::Refused), "{}", data.display());
    }

    assert!(delete(&trial).await.expect("deleted").is_empty());
    assert!(!trial.exists());
    assert!(Deletion::check(&trial).expect("no error").is_none());
}

#[tokio::test]
async fn the_admin_key_of_a_partys_card_is_kept() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    found(dir.path(), true);
    write(&dir.path().join("card.json"));

    let kept = ["admin.key", "card.json"].map(|name| dir.path().join(name));
    assert_eq!(delete(dir.path()).await.expect("deleted"), kept);
}

#[tokio::test]
async fn nothing_is_deleted_while_a_node_holds_its_disk() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    found(dir.path(), true);
    let lock = dir.path().join("node-2/disk/lock");
    write(&lock);
    let node = File::open(lock).expect("the lock file");
    node.lock().expect("the lock");

    let kind = delete(dir.path()).await.err().map(|failure| failure.kind);
    assert_eq!(kind, Some(Kind::Refused));
    assert!(dir.path().join("node-1/node.key").exists());
}
