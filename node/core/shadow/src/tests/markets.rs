//! The shadow ledger makes the ledger's clearings and backed fills, and contradicts wrong, missing and early
//! clearings.

use ledger::Event;
use ledger::market::OrderList;
use phrases::{Says as _, phrase};

use super::*;
use crate::testing::{open_market, order_list};

const QUARTER: u64 = 900_000;
const MARKETS: [u8; 2] = [21, 20];

fn tick(at: u64) -> Entry {
    Entry {
        at: Timestamp::ZERO.plus(at),
        body: Body::Tick {},
    }
}

fn list(member: u8, of: u8, energy: i64) -> OrderList {
    order_list(asset(MARKETS[0]), asset(member), epoch(of), energy)
}

impl Both {
    fn signed(&self, at: u64, action: Action) -> Entry {
        let (at, nonce) = (Timestamp::ZERO.plus(at), u128::from(self.index).to_be_bytes());
        let envelopes = vec![sign_envelope(
            &testing::key().0,
            self.ledger.cluster(),
            nonce,
            at,
            action,
        )];
        Entry {
            at,
            body: Body::Envelopes { envelopes },
        }
    }

    fn act(&mut self, at: u64, action: Action) -> Result<(), String> {
        self.apply_entry(&self.signed(at, action))
    }
}

/// Two markets of six members, and orders of two of them for epoch 1.
fn ordered() -> Both {
    let mut both = founded(NEWEST).0;
    let mut actions = vec![Action::AddRoster { meters: meters() }, settle(0..6, 0)];
    for market in MARKETS.map(asset) {
        let assets = [3, 0, 3, 5, 1, 4, 2].map(asset).into();
        actions.extend([
            open_market(market.clone()),
            Action::AdmitMembers { market, assets },
        ]);
    }
    let lists = vec![list(0, 1, 90), list(3, 1, -70)];
    for action in actions.into_iter().chain([Action::SetOrders { lists }]) {
        both.act(0, action).expect("no alarm");
    }
    both
}

#[test]
fn random_trading_is_recomputed_across_restarts_and_evictions() {
    let (mut state, mut backed, mut reversed) = (81u64, 0, 0);
    for run in 0..60 {
        let mut both = ordered();
        for step in 0..120 {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let [what, a, b, then, ..] = state.to_be_bytes();
            let action = if step < 60 && what % 2 == 0 {
                let list = OrderList {
                    market: asset(MARKETS[usize::from(what > 180)]),
                    revision: step,
                    ..list(a % 6, 1 + b % 2, i64::from(b) - 128)
                };
                Action::SetOrders { lists: vec![list] }
            } else {
                action(what % KINDS, a, b, testing::key().1)
            };
            let done = both
                .act(step * QUARTER / 30, action)
                .and_then(|()| match then % 16 {
                    0 => both.restore(),
                    1 => both.load(epoch(b % 3)),
                    _ => Ok(()),
                });
            assert_eq!(done, Ok(()), "run {run}, step {step}");
        }
        for of in [1, 2].map(epoch) {
            let statements = both
                .ledger
                .journal(&asset(MARKETS[0]), of)
                .map(|journal| journal.statements);
            for statement in statements.iter().flatten().filter(|one| one.member().is_some()) {
                *(if statement.back {
                    &mut reversed
                } else {
                    &mut backed
                }) += 1;
            }
            both.shadow.forget(of);
            assert_eq!(both.shadow.markets.fills(of).count(), 0);
        }
    }
    assert!(
        backed > 50 && reversed > 5,
        "{backed} backed, {reversed} reversed"
    );
}

#[test]
fn order_books_beyond_one_entrys_clearing_limit_are_cleared_by_the_next_entry() {
    let mut both = ordered();
    for of in 1..=100 {
        let mut lists = vec![list(1, of, 5)];
        lists[0].orders = lists[0].orders.repeat(1_000);
        both.act(0, Action::SetOrders { lists }).expect("no alarm");
    }
    for clearings in [91, 9] {
        both.apply_entry(&tick(100 * QUARTER)).expect("no alarm");
        assert_eq!(both.ledger.head().expect("a block").header.count, clearings);
        both.restore().expect("overdue books are restored");
    }
}

#[test]
fn a_missing_early_or_wrong_clearing_is_an_alarm() {
    let alarm = |mut both: Both, logged: u64, done: u64, change: fn(&mut [Event])| {
        let mut applied = both.ledger.apply(99, &tick(done));
        change(&mut applied.events);
        let alarm = both.shadow.entry(&tick(logged), &applied).expect_err("an alarm");
        assert!(alarm.says_first(phrase!("clearing of a21/1: ")), "{alarm}");
        alarm
    };
    assert!(alarm(ordered(), QUARTER, QUARTER - 1, |_| {}).says(phrase!("omitted")));
    assert!(alarm(ordered(), QUARTER - 1, QUARTER, |_| {}).says(phrase!("not due")));
    let overcharge = |events: &mut [Event]| {
        if let Event::Cleared(cleared) = &mut events[0] {
            Arc::make_mut(cleared).positions[0].fill.payment += 1;
        }
    };
    assert!(alarm(ordered(), QUARTER, QUARTER, overcharge).says(phrase!("other orders or fills")));

    // Make the ledger apply a different order than the logged one.
    let mut both = ordered();
    let [logged, stored] = [-10, -11].map(|energy| {
        let lists = vec![list(1, 1, energy)];
        both.signed(0, Action::SetOrders { lists })
    });
    let applied = both.ledger.apply(50, &stored);
    both.shadow
        .entry(&logged, &applied)
        .expect("orders have no event");
    assert!(
        alarm(both, QUARTER, QUARTER, |_| {})
            .says(phrase!("volume is 80 as recomputed, and 81 in the ledger"))
    );
}
