//! A read copy keeps the state at which it was made, and doesn't affect the original.

use checkers::oracle::comparison::Payload;
use ledger::Ledger;
use loggen::Log;

fn apply(ledger: &mut Ledger, index: u64, payload: &Payload) {
    match payload {
        Payload::App(bytes) => drop(ledger.apply_raw(index, bytes)),
        Payload::Membership(configs) => ledger.apply_membership(index, configs.clone()),
        Payload::Blank => ledger.apply_blank(index),
    }
}

fn contents(ledger: &Ledger) -> String {
    let position = (ledger.applied(), ledger.now(), ledger.state(), ledger.rules());
    let blocks = Vec::from_iter(ledger.blocks(0, usize::MAX));
    let (assets, readings) = (Vec::from_iter(ledger.assets()), Vec::from_iter(ledger.readings()));
    let (epochs, rights) = (
        Vec::from_iter(ledger.epochs()),
        (ledger.access(), ledger.members()),
    );
    format!(
        "{:?}",
        (
            position,
            blocks,
            assets,
            readings,
            epochs,
            rights,
            ledger.bounds()
        )
    )
}

#[test]
fn a_copy_and_its_original_are_independent() {
    for seed in 0..20 {
        let log = match seed % 2 {
            0 => Log::draw(seed, 60),
            _ => Log::market(seed, 60),
        };
        let (mut plain, mut copied) = (Ledger::new(), Ledger::new());
        for (index, payload) in &log.entries {
            let copy = copied.read_copy();
            let before = copy.snapshot();
            apply(&mut copied, *index, payload);
            assert_eq!(copy.snapshot(), before, "seed {seed}, entry {index}");
            assert_eq!(contents(&copy), contents(&plain), "seed {seed}, entry {index}");
            apply(&mut plain, *index, payload);
        }
        assert_eq!(copied.snapshot(), plain.snapshot(), "seed {seed}");
    }
}
