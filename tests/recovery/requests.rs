//! A signed request for a recovery works only once.

use std::collections::BTreeSet;
use std::fs;

use phrases::phrase;

use super::*;
use crate::common::parties::{Parties, Party};

const RESTORE: [&str; 4] = ["recover", "--from", "backup", "--yes"];
pub(super) const RESTORE_SIGNED: [&str; 6] = [
    "recover",
    "--from",
    "backup",
    "--yes",
    "--signed",
    "data/recovery.json",
];
const SIGN: [&str; 4] = ["recover", "--sign", "../coop/data/recovery.json", "--yes"];

/// A stopped cluster whose first party has a backup.
pub(super) fn stopped_with_backup() -> Parties {
    let mut parties = Parties::start("");
    parties.all[0].ok(&["backup", "backup"]);
    parties.all.iter_mut().for_each(Party::kill9);
    parties
}

pub(super) fn sign_new_request(parties: &Parties) {
    parties.all[0].ok(&RESTORE);
    parties.all[1].ok(&SIGN);
}

#[track_caller]
fn assert_used(party: &Party, arguments: &[&str]) {
    let state = || {
        let disk = fs::read_dir(party.dir.join(format!("data/node-{}/disk", party.id)));
        let names = disk
            .expect("a disk")
            .map(|entry| entry.expect("an entry").file_name());
        // Locking a disk creates this empty file.
        let names = BTreeSet::from_iter(names.filter(|name| name != "lock"));
        let generation = fs::read_to_string(party.dir.join("data/generation.json"));
        (names, generation.expect("a generation"))
    };
    let before = state();
    let output = party.run(arguments);
    assert_stderr_says(output, 1, &[phrase!("carried out already")]);
    assert_eq!(state(), before);
}

#[test]
fn a_used_request_is_refused_even_after_another_recovery_from_the_same_backup() {
    let mut parties = stopped_with_backup();
    let data = parties.all[0].dir.join("data");
    fs::remove_dir_all(data.join("node-1/disk")).expect("a disk");
    sign_new_request(&parties);
    parties.all[0].ok(&RESTORE_SIGNED);
    assert_used(&parties.all[0], &RESTORE_SIGNED);

    for party in &parties.all[1..] {
        copy(&data.join("generation.json"), &party.dir.join("data"));
        assert_used(party, &SIGN);
        fs::remove_dir_all(party.dir.join(format!("data/node-{}/disk", party.id))).expect("a disk");
    }
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    parties.all.iter_mut().for_each(Party::kill9);

    let first = fs::read(data.join("recovery.json")).expect("the request");
    sign_new_request(&parties);
    parties.all[0].ok(&RESTORE_SIGNED);
    fs::write(data.join("recovery.json"), first).expect("written");
    assert_used(&parties.all[0], &RESTORE_SIGNED);
}

#[test]
fn a_request_of_release_0_12_is_signed_in_its_own_form_and_carried_out() {
    let parties = stopped_with_backup();
    parties.all[0].ok(&RESTORE);
    let path = parties.all[0].dir.join("data/recovery.json");
    let read = || -> serde_json::Map<String, serde_json::Value> {
        serde_json::from_slice(&fs::read(&path).expect("the request")).expect("an object")
    };

    // That release neither writes nor reads any other field.
    let old_fields = BTreeSet::from(["cosignatures", "format", "recovery"]);
    let mut request = read();
    request.retain(|field, _| old_fields.contains(field.as_str()));
    fs::write(&path, serde_json::to_vec(&request).expect("JSON")).expect("written");

    parties.all[1].ok(&SIGN);
    assert_eq!(BTreeSet::from_iter(read().keys().map(String::as_str)), old_fields);
    parties.all[0].ok(&RESTORE_SIGNED);
    assert!(parties.all[0].dir.join("data/generation.json").exists());
}
