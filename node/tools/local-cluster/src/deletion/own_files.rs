//! The names that a development cluster gives its files and folders. No I/O.

use crate::{control, up_lock};

/// The files that show a folder to be a development cluster's, and its lock. They go last and in this order, so
/// that an interrupted deletion can be repeated.
pub(super) const LAST: [&str; 3] = ["gateway.key", "genesis.json", up_lock::FILE];

/// The other files of the data directory, except `admin.key`, which may serve another cluster too.
const OF_DATA: [&str; 16] = [
    control::FILE,
    "admin.draft",
    "gateway.draft",
    "generation.json",
    "generation.next",
    "genesis.draft",
    "market.toml",
    "nodes.draft",
    "nodes.toml",
    "peers.draft",
    "peers.key",
    "proof.json",
    "recovery.json",
    "time-zone",
    "up.log",
    "up.old",
];

const OF_NODE: [&str; 14] = [
    "certified-only",
    "founding-permit",
    "founding-permit.draft",
    "founding-permit.next",
    "https.key",
    "https.next",
    "joining",
    "log",
    "log.old",
    "node.draft",
    "node.key",
    "node.next",
    "node.old",
    "removed",
];

/// A kind of folder of a cluster.
#[derive(Clone, Copy)]
pub(super) enum Folder {
    Data,
    Node,
    Disk,
    /// It has only files, whose names pass this test.
    Flat(fn(&str) -> bool),
}

impl Folder {
    /// The kind of the subfolder with this name, if the cluster has made it.
    pub(super) fn subfolder(self, name: &str) -> Option<Folder> {
        let is_numbered = |prefix| name.strip_prefix(prefix).is_some_and(is_hex);
        let is_own_name: fn(&str) -> bool = match (self, name) {
            (Folder::Data, _) if node_id(name).is_some() => return Some(Folder::Node),
            (Folder::Node, "disk") => return Some(Folder::Disk),
            // A recovery keeps the old disk, and drafts the new one.
            (Folder::Disk, _) if is_numbered("before-") || is_numbered("partial-") => {
                return Some(Folder::Disk);
            }

            (Folder::Node, "cache") => |name| matches!(name, "checked-epochs" | "checked-epochs.new"),
            (Folder::Node, "has-run") | (Folder::Disk, "peers") => is_pair,
            (Folder::Disk, "archive") => server::archive::is_own_file,
            (Folder::Disk, "copy") => |name| {
                matches!(name, "quarantined" | "restoring" | "joined")
                    || has_number_after("shared-up-to-", name)
            },
            (Folder::Disk, "log") => |name| is_serial(name, ".wal") || is_serial(name, ".spare"),
            (Folder::Disk, "manifest") => |name| {
                matches!(name, "log-end" | "incomplete")
                    || name.starts_with("log+")
                    || name.starts_with("file+")
            },
            (Folder::Disk, "signed") => |name| name == "last",
            (Folder::Disk, "snapshot") => |name| name == "empty.snap" || is_serial(name, ".snap"),
            (Folder::Disk, "upgraded") => |name| has_number_after("entries-", name),
            _ => return None,
        };
        Some(Folder::Flat(is_own_name))
    }

    /// Whether the cluster has made the file with this name.
    pub(super) fn owns(self, name: &str) -> bool {
        match self {
            Folder::Data => OF_DATA.contains(&name) || LAST.contains(&name),
            Folder::Node => OF_NODE.contains(&name) || has_number_after("node.old-", name),
            Folder::Disk => matches!(name, "lock" | "location" | "location.draft"),
            Folder::Flat(is_own_name) => is_own_name(name) || is_draft(name),
        }
    }
}

/// The id in the name of a node's folder.
pub(super) fn node_id(name: &str) -> Option<u64> {
    let digits = name.strip_prefix("node-")?;
    digits.parse().ok().filter(|id: &u64| id.to_string() == digits)
}

fn is_hex(text: &str) -> bool {
    text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_pair(name: &str) -> bool {
    name.split_once('-')
        .is_some_and(|(first, second)| is_hex(first) && is_hex(second))
}

fn is_serial(name: &str, ending: &str) -> bool {
    name.strip_suffix(ending).is_some_and(is_hex)
}

fn has_number_after(prefix: &str, name: &str) -> bool {
    name.strip_prefix(prefix)
        .is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Whether this is `<number>.draft`, or the marker `<file>+<number>.draft`.
fn is_draft(name: &str) -> bool {
    let number = name
        .strip_suffix(".draft")
        .and_then(|stem| stem.rsplit('+').next());
    number.is_some_and(|number| number.parse::<u128>().is_ok())
}
