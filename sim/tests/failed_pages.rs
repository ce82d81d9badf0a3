//! The page of a failed run begins with what failed, when, and under which faults.

use phrases::{Says as _, phrase};

use crate::folder::{Folder, assert_contains};

const TRADE: &str = "nodes = 3\nduration = '3s'
    meter = [{ name = 'pv', node = 1, wh = -900 }, { name = 'ann', node = 2, wh = 500 }]
    ppa = [{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }]\n";

struct Page {
    /// Everything above the picture, without the style sheet.
    top: String,
    picture: String,
    rest: String,
}

fn page(keys: &str, code: i32) -> Page {
    let folder = Folder::with(&[("s.toml", &format!("{TRADE}{keys}"))]);
    folder.run("scenario s.toml --html s.html", code);

    let page = folder.read("s.html");
    let (_, body) = page.split_once("<body>").expect("a body");
    let (top, from_picture) = body.split_once("<svg").expect("a picture");
    let (picture, rest) = from_picture.split_once("</svg>").expect("its end");
    Page {
        top: top.to_owned(),
        picture: picture.to_owned(),
        rest: rest.to_owned(),
    }
}

#[test]
fn each_unmet_expectation_is_named_with_its_reason_its_moment_and_its_faults() {
    let page = page(
        "fault = [{ at = '900ms', do = 'transfer', node = 1 }, { at = '1600ms', do = 'partition', node = 1, for = '1s' }]
        expect = ['bill of ann is 9.99', 'node 1 leads at 2500ms', 'writes resume within 120ms', 'the nodes agree']",
        1,
    );

    let failures = Vec::from_iter(page.top.split("<li>").skip(1));
    let [deadline, leader, bill] = failures[..] else {
        panic!("{}", page.top);
    };
    assert_contains(
        deadline,
        &[
            phrase!("“writes resume within 120ms” is not met"),
            phrase!("<a href=\"#at=1720\">the limit ran out at 1.720 s</a>"),
            phrase!("Fault during the wait: n1 is cut off from the other nodes (1.600 s to 2.600 s)."),
        ],
    );
    assert_contains(
        leader,
        &["<a href=\"#at=2500\">at 2.500 s</a>", phrase!(" is the leader.")],
    );
    assert_contains(
        bill,
        &[
            phrase!("at the end of the run"),
            phrase!("Reason: 3 nodes billed 0.20"),
        ],
    );

    assert_contains(
        &page.picture,
        &[phrase!(">“writes resume within 120ms” is not met</text>")],
    );
    assert_contains(&page.rest, &["\"firstFailureMs\":1720"]);
}

#[test]
fn a_late_final_seal_names_the_meter_that_it_waited_for() {
    let page = page(
        "fault = [{ at = '900ms', do = 'transfer', node = 2 }, { at = '1700ms', do = 'partition', node = 1, for = '1200ms' }]
        expect = ['final seals within 300ms']",
        1,
    );

    assert_contains(
        &page.top,
        &[
            phrase!("the limit ran out at 2.800 s"),
            phrase!(
                "The meter values of pv for epoch 2 were due at n1 at 2.000 s, but were confirmed only at "
            ),
        ],
    );
    assert!(page.top.omits(phrase!("values of ann")), "{}", page.top);
}

#[test]
fn a_dishonest_leader_is_a_fault_and_only_its_victim_is_red() {
    let page = page(
        "corrupt = [{ node = 1, from_entry = 17, what = 'two-logs' }]
        fault = [{ at = '600ms', do = 'transfer', node = 1 }]
        expect = ['the nodes agree']",
        1,
    );

    let fault = phrase!("the dishonest n1 sends some nodes log entries without the meter values");
    assert_contains(
        &page.top,
        &[
            phrase!("agreement is violated, so “the nodes agree” is not met"),
            fault,
        ],
    );
    assert_contains(
        &page.picture,
        &[
            &format!(">{fault}</text>"),
            phrase!(">n3 is deceived by n1</text>"),
        ],
    );
    assert_contains(&page.rest, &[&format!("<td>{fault}</td>")]);
    for wrong in [
        phrase!("n3: behind"),
        phrase!("n1: different results"),
        phrase!("n2: different results"),
        phrase!("n2: deceived"),
    ] {
        assert!(page.picture.omits(wrong), "{wrong}");
    }
}

#[test]
fn a_run_that_passes_with_an_expected_violation_lists_no_failure() {
    let page = page(
        "corrupt = [{ node = 1, from_entry = 17, what = 'two-logs' }]
        fault = [{ at = '600ms', do = 'transfer', node = 1 }]
        expect = ['breaks agreement']",
        0,
    );

    assert!(!page.top.contains("<li>"), "{}", page.top);
    assert_contains(&page.rest, &["\"firstFailureMs\":null"]);
}
