//! A run's output never replaces its input, or any other file of the user's.

use phrases::{Says as _, phrase};

use super::{COMMUNITY, Folder, SCENARIO};

const CLUSTER: &str = "[[node]]\nid = 1\napi = '127.0.0.1:3000'\npeer = '127.0.0.1:4000'\n";

#[test]
fn no_output_replaces_an_input() {
    let folder = Folder::with(SCENARIO);
    let community = COMMUNITY.replace("street.csv", "members.csv");
    let hidden = SCENARIO.replace("community.toml", "../../community.toml");
    std::fs::create_dir_all(folder.path("old/.fault-free-runs")).expect("a folder");
    let inputs = [
        ("noon.toml", SCENARIO),
        ("community.toml", &community),
        ("members.csv", study::EXAMPLE[1].1),
        (
            "plain.toml",
            "title = 'Plain'\n[[program]]\nname = 'own'\ncommand = ['sh', 'own.sh']\n",
        ),
        ("own.sh", "true"),
        ("bare.toml", "title = 'Bare'\nclients = 1\n"),
        (
            "3-voters-intact.toml",
            "title = 'Failed'\nnodes = 3\nclients = 1\n",
        ),
        ("cluster.toml", CLUSTER),
        ("old/.fault-free-runs/noon.toml", &hidden),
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
        "chaos --cluster cluster.toml --history cluster.toml",
        "chaos --gridseal own.sh --history own.sh",
        "exhaust bare.toml --html bare.toml",
        "exhaust 3-voters-intact.toml --only intact --out .",
        "exhaust 3-voters-intact.toml --only intact --out absent/..",
        "shrink bare.toml --out bare.toml",
        "shrink plain.toml --out own.sh",
        "scenario bare.toml --cluster cluster.toml --log cluster.toml",
        "scenario noon.toml --json --fault-free-cache members.csv",
        "sweep old/.fault-free-runs/noon.toml --out old",
    ] {
        let said = folder.sim(line, 2);
        assert!(said.says(phrase!("the run reads this file")), "{line}: {said}");
        for (name, text) in inputs {
            assert!(folder.read(name) == text, "{line} changed {name}");
        }
    }
}

#[test]
fn only_an_earlier_runs_unedited_output_is_replaced() {
    let folder = Folder::with(SCENARIO);
    folder.write("bare.toml", "title = 'Bare'\nclients = 1\nduration = '1s'\n");
    let own = [
        ("members.csv", "name,iban\nAnn,XX00\n"),
        ("report.html", "<!doctype html>\n<p>The board's report</p>\n"),
        ("notes.txt", "12.500 kWh were shared\n"),
        ("3-voters-intact.toml", "title = 'Mine'\nseed = 1\nnodes = 3\n"),
    ];
    for (name, text) in own {
        folder.write(name, text);
    }

    for line in [
        "scenario noon.toml --out .",
        "sweep noon.toml --out .",
        "scenario bare.toml --html report.html",
        "run --seed 1 --log notes.txt",
        "raft --seed 1 --log notes.txt",
        "disaster --seed 1 --history notes.txt",
        "exhaust --nodes 3 --only intact --out .",
        "shrink bare.toml --out notes.txt",
    ] {
        let said = folder.sim(line, 2);
        assert!(said.says(phrase!("which no run has written")), "{line}: {said}");
        for (name, text) in own {
            assert!(folder.read(name) == text, "{line} changed {name}");
        }
    }

    for _ in 0..2 {
        folder.sim("scenario noon.toml --log trace --history requests", 0);
    }

    for name in [
        "trace",
        "requests",
        "noon-results/members.csv",
        "noon-results/report.html",
    ] {
        let written = folder.read(name);
        let edited = format!("{written}my remark\n");
        folder.write(name, &edited);

        let said = folder.sim("scenario noon.toml --log trace --history requests", 2);
        assert!(
            said.says(phrase!(
                "{name}, which no run has written, or which was edited",
                name
            )),
            "{said}"
        );
        assert_eq!(folder.read(name), edited);
        folder.write(name, &written);
    }
}
