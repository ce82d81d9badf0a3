//! What a party's operator is told, and what other users of its machine can read.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use config::identity::{key_x, public};

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::parties::Parties;
use crate::common::{Output, eventually};

use phrases::{Says as _, phrase};

#[test]
fn a_dead_voter_is_reported_without_asking_it_and_its_admin_key_is_named() {
    let mut parties = Parties::start("");
    parties.all[2].kill9();
    let [coop, factory, grid] = &parties.all;
    eventually("status misses node 3", SOON, || {
        let Output { code, stdout, .. } = coop.run(&["status", "--node", &coop.api]);
        (code == 3
            && stdout.says(phrase!("Node 1 can't reach node 3"))
            && stdout.says(phrase!(" ms, 3: down")))
        .then_some(())
    });
    let metrics = Request::get(&coop.api, "/metrics")
        .send()
        .expect("a response")
        .ok();
    let metrics = metrics.as_str().expect("text");
    for line in [
        r#"reachable{peer="2"} 1"#,
        r#"reachable{peer="3"} 0"#,
        "unendorsed_sets 0",
    ] {
        assert!(metrics.contains(line), "{line}: {metrics}");
    }
    let rules = include_str!("../../node/deploy/alerts.yml");
    for name in regex::Regex::new("gridseal_[a-z_]+")
        .expect("valid")
        .find_iter(rules)
    {
        assert!(
            metrics.contains(&format!("\n{}", name.as_str())),
            "an alert rule needs {name:?}"
        );
    }

    coop.ok(&["member", "remove", "--id", "3"]);
    let out = factory.ok(&["member", "remove", "--id", "3"]);
    assert!(
        out.contains(&format!("old={}", key_x(&public(&grid.admin())))),
        "{out}"
    );

    // The last voter alone can't endorse the change.
    coop.ok(&["member", "remove", "--id", "2"]);
    let Output { code, stderr, .. } = factory.run(&["member", "remove", "--id", "2"]);
    assert!(
        code == 0 && stderr.contains("gridseal member endorse"),
        "{stderr}"
    );
}

#[test]
fn a_backup_is_private_warns_of_revoked_keys_and_is_audited_within_limits() {
    let mut parties = Parties::start("");
    parties.all[0].ok(&["backup", "backup"]);
    parties.all.iter_mut().for_each(|party| party.kill9());
    let coop = &parties.all[0];
    let files = fs::read_dir(coop.dir.join("backup/log"))
        .expect("a log")
        .flatten();
    let segment = files.map(|entry| entry.path()).min().expect("a segment");
    let folders = ["data", "data/node-1", "data/node-1/disk/log", "backup"].map(|name| coop.dir.join(name));
    for path in folders.iter().chain([&segment]) {
        assert_eq!(
            path.metadata().expect("there").permissions().mode() & 0o077,
            0,
            "{path:?}"
        );
    }
    assert!(
        coop.ok(&["recover", "--from", "backup", "--yes"])
            .says(phrase!("revoke them again"))
    );

    fs::File::options()
        .write(true)
        .open(segment)
        .and_then(|file| file.set_len(8 << 30))
        .expect("a sparse file");
    let Output { code, stderr, .. } = coop.run(&["audit", "--from", "backup"]);
    assert!(
        code == 2 && stderr.says(phrase!("the limit of 256 MB")),
        "{stderr}"
    );
}
