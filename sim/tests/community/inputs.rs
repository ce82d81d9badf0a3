//! A run's output never replaces its input.

use super::{COMMUNITY, Folder, SCENARIO};

#[test]
fn no_output_replaces_an_input() {
    let folder = Folder::with(SCENARIO);
    let community = COMMUNITY.replace("street.csv", "members.csv");
    let inputs = [
        ("noon.toml", SCENARIO),
        ("community.toml", &community),
        ("members.csv", study::EXAMPLE[1].1),
        (
            "plain.toml",
            "title = 'Plain'\n[[program]]\nname = 'own'\ncommand = ['sh', 'own.sh']\n",
        ),
        ("own.sh", "true"),
        ("bare.toml", "title = 'Bare'\nrules = 5\n"),
    ];
    for (name, text) in inputs {
        folder.write(name, text);
    }

    for line in [
        "scenario noon.toml --out .",
        "sweep noon.toml --out new/..",
        "scenario noon.toml --html community.toml",
        "scenario noon.toml --log noon.toml",
        "scenario noon.toml --json --history members.csv",
        "scenario plain.toml --html plain.toml",
        "scenario plain.toml --history ./plain.toml",
        "replay plain.toml --log own.sh",
        "chaos bare.toml --html bare.toml",
        "chaos bare.toml --history bare.toml",
        "exhaust bare.toml --html bare.toml",
    ] {
        let said = folder.sim(line, 2);
        assert!(said.contains("the run reads this file"), "{line}: {said}");
        for (name, text) in inputs {
            assert!(folder.read(name) == text, "{line} changed {name}");
        }
    }
}
