//! `gridseal role` and `gridseal asset`, with a user's mistakes.

use std::fs;

use phrases::{Says as _, phrase};

use crate::common::parties::{Parties, Party};
use crate::common::{Output, program};

#[track_caller]
fn says(party: &Party, command: &str, code: i32, expected: &str) -> String {
    let Output {
        code: got,
        stdout,
        stderr,
    } = party.run(&Vec::from_iter(command.split(' ')));
    let text = stdout + &stderr;
    assert!(got == code && text.says(expected), "{command}: {got}: {text}");
    text
}

#[test]
fn roles_and_assets_lead_to_a_ppa_and_mistakes_change_nothing() {
    let parties = Parties::start("");
    let [coop, factory, grid] = &parties.all;
    let public = coop.ok(&["keys", "new", "work.key"]);
    fs::write(parties.dir.path().join("coop.pub"), &public).expect("written");
    let of_factory = factory.ok(&["keys", "new", "work.key"]);

    says(
        coop,
        "role grant operator,owner --to ../coop.pub --on coop/",
        2,
        phrase!("possible values"),
    );
    says(
        coop,
        "role grant operator --to nobody.pub --on coop/",
        2,
        phrase!("expected a public key"),
    );
    says(
        coop,
        "role grant operator --to ../coop.card --on coop/",
        2,
        phrase!("only a public key"),
    );
    let refusal = says(
        coop,
        "role grant operator --to work.key --on coop/",
        2,
        phrase!("secret key"),
    );
    let secret = fs::read_to_string(coop.dir.join("work.key")).expect("the key");
    assert!(secret.split_whitespace().all(|word| !refusal.contains(word)));

    let grant = "role grant operator,metering --to ../coop.pub --on coop/";
    for _ in 0..2 {
        says(coop, grant, 0, phrase!("Once 1 more admin has run"));
    }
    assert!(!says(grid, "role list", 0, "admin").contains("operator"));
    says(
        coop,
        "asset add coop/roof --key work.key",
        1,
        phrase!("needs the role `operator`"),
    );
    for admin in [grid, factory] {
        assert_eq!(
            says(admin, grant, 0, phrase!("begin with coop/")).times_said(phrase!("In force")),
            2
        );
    }
    for admin in [coop, grid] {
        says(
            admin,
            &format!("role grant operator --to {} --on factory/", of_factory.trim()),
            0,
            "",
        );
    }

    let add = |arguments: &str, code, expected| {
        says(
            coop,
            &format!("asset add {arguments} --key work.key"),
            code,
            expected,
        )
    };
    add(
        "coop/roof --upstream coop/farm",
        1,
        phrase!("coop/farm doesn't exist"),
    );
    add("coop/farm", 0, phrase!("Created"));
    add("coop/roof --upstream coop/farm", 0, phrase!("Created"));
    add(
        "coop/roof --upstream coop/farm",
        0,
        phrase!("Nothing was changed"),
    );
    add("coop/roof", 0, phrase!("Nothing was changed"));
    add("coop/farm --upstream coop/roof", 1, phrase!("was not changed"));
    assert!(add("factory/plant", 1, phrase!("needs the role `operator`")).contains(" role grant operator "));
    add("coop/", 2, phrase!("this is a scope"));
    says(coop, "asset add coop/shed", 1, "--key FILE");
    let roof = says(
        coop,
        "call asset.get assetId=coop/roof epoch=1 --key work.key",
        0,
        "",
    );
    assert_eq!(roof.matches("coop/farm").count(), 2, "{roof}");

    let ppa = "ppa add sun --seller coop/roof --buyer factory/plant --energy 1kWh --price 9ct --key work.key";
    says(coop, ppa, 1, phrase!("asset add factory/plant --key FILE"));
    says(
        factory,
        "asset add factory/plant --key work.key",
        0,
        phrase!("Created"),
    );
    says(coop, ppa, 0, phrase!("Proposed"));
    let reader = format!(
        "role grant reader --to {} --on coop/roof --key work.key",
        of_factory.trim()
    );
    says(coop, &reader, 0, phrase!("the one asset coop/roof"));

    // Where there is no admin's key, that of the environment signs.
    let elsewhere = program()
        .args("role grant reader --to coop.pub --on coop/farm --cluster coop/cluster.toml".split(' '))
        .env("GRIDSEAL_KEY", "coop/work.key")
        .current_dir(parties.dir.path())
        .output()
        .expect("the binary runs");
    assert!(elsewhere.status.success(), "{elsewhere:?}");

    // A role that the key lacks doesn't keep the next one from being revoked.
    let revoke = "role revoke auditor,metering --from ../coop.pub --on coop/";
    says(coop, revoke, 1, phrase!("Once 1 more admin has run"));
    says(grid, revoke, 1, phrase!("In force"));
    assert!(!says(factory, "role list", 0, "operator").contains("metering"));

    // What the operator has granted to another key outlives its own, so each admin decides on it.
    let replace = format!(
        "call access.replaceKey old={} --key data/admin.key",
        public.trim()
    );
    let drop = format!("role revoke reader --from={} --on coop/roof", of_factory.trim());
    for command in [&replace, "role revoke operator --from ../coop.pub --on coop/"] {
        let refusal = says(coop, command, 1, "kept-grants");
        assert_eq!(refusal.matches("gridseal role revoke").count(), 1, "{refusal}");
        assert!(refusal.contains(of_factory.trim()), "{refusal}");
    }
    let signed = says(
        coop,
        &format!("{replace} --accept kept-grants"),
        0,
        phrase!("accepted kept-grants"),
    );
    let digest = signed.split('"').find(|word| word.len() == 64).expect("a digest");
    let approve = format!("approve {digest} --key data/admin.key");
    says(grid, &approve, 1, "kept-grants");
    says(coop, &drop, 0, phrase!("Signed"));
    says(grid, &drop, 0, phrase!("In force"));
    says(grid, &approve, 0, phrase!("in effect"));
    assert!(!says(factory, "role list", 0, "operator").contains("coop/"));
}
