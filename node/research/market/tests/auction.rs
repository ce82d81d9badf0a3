//! The auction on books with known results, and against a direct implementation of its definition.

use allocation::{apportion, splitmix64};
use market::auction::Side::{Bid, Offer};
use market::auction::{Auction, Error, MAX_ENERGY, MAX_PRICE, Order, Pricing, Side};

const HALF: Pricing = Pricing::Uniform { k: 500_000 };

/// Price, fills and payments.
type Cleared = (Option<i64>, Vec<i64>, Vec<i64>);

fn book(orders: &[(Side, i64, i64)]) -> Vec<Order> {
    (0..)
        .zip(orders)
        .map(|(member, &(side, energy, price))| Order {
            member,
            side,
            energy,
            price,
        })
        .collect()
}

fn clear(book: &[Order], pricing: Pricing, epoch: u64) -> Result<Cleared, Error> {
    let mut auction = Auction::default();
    let clearing = auction.clear(book, pricing, epoch)?;
    Ok((
        clearing.price,
        clearing.fills.to_vec(),
        clearing.payments.to_vec(),
    ))
}

#[test]
fn unserved_orders_narrow_the_price_range() {
    let book = book(&[
        (Bid, 1_000, 300),
        (Bid, 500, 120),
        (Offer, 1_000, 100),
        (Offer, 500, 200),
        (Bid, 0, 190),
    ]);
    for (k, price) in [(0, 120), (250_000, 140), (1_000_000, 200)] {
        let expected = (
            Some(price),
            vec![1_000, 0, 1_000, 0, 0],
            vec![price, 0, -price, 0, 0],
        );
        assert_eq!(clear(&book, Pricing::Uniform { k }, 0), Ok(expected));
    }
    assert_eq!(
        clear(&book, Pricing::PayAsBid, 0).unwrap().2,
        [300, 0, -100, 0, 0]
    );
}

#[test]
fn at_a_negative_price_sellers_pay_and_ties_rotate() {
    let book = book(&[(Bid, 3, -500), (Offer, 5, -1_500), (Offer, 5, -1_500)]);
    assert_eq!(
        clear(&book, HALF, 0),
        Ok((Some(-1_500), vec![3, 2, 1], vec![-5, 3, 2]))
    );
    assert_eq!(
        clear(&book, HALF, 1),
        Ok((Some(-1_500), vec![3, 1, 2], vec![-5, 2, 3]))
    );
}

#[test]
fn books_that_do_not_cross_have_no_price() {
    for orders in [&[][..], &[(Bid, 5, 9)], &[(Bid, 5, 9), (Offer, 5, 10)]] {
        let zeros = vec![0; orders.len()];
        assert_eq!(clear(&book(orders), HALF, 0), Ok((None, zeros.clone(), zeros)));
    }
}

#[test]
fn bad_books_are_refused() {
    let mut own = book(&[(Bid, 1, 5), (Offer, 1, 7), (Bid, 1, 7)]);
    own.iter_mut().for_each(|order| order.member = 3);
    assert_eq!(
        clear(&own, HALF, 0),
        Err(Error::SelfCrossing { bid: 2, offer: 1 })
    );
    own[0].member = u32::MAX;
    assert_eq!(clear(&own, HALF, 0), Err(Error::Member(0)));
    assert_eq!(
        clear(&book(&[(Bid, 1, 1), (Bid, -1, 1)]), HALF, 0),
        Err(Error::Energy(1))
    );
    assert_eq!(clear(&book(&[(Bid, 1, i64::MIN)]), HALF, 0), Err(Error::Price(0)));
    assert_eq!(clear(&[], Pricing::Uniform { k: 1_000_001 }, 0), Err(Error::K));
    let extreme = |energy| book(&[(Bid, energy, MAX_PRICE), (Offer, energy, -MAX_PRICE)]);
    assert_eq!(clear(&extreme(MAX_ENERGY), HALF, 0), Err(Error::TooMuchMoney));
    assert_eq!(
        clear(&extreme(1_000_000), Pricing::PayAsBid, 0).unwrap().2,
        [1_000 * MAX_PRICE; 2]
    );
}

/// `None` if a member crosses itself.
fn naive(book: &[Order], pricing: Pricing, epoch: u64) -> Option<Cleared> {
    let select = |test: &dyn Fn(usize, &Order) -> bool| -> Vec<usize> {
        (0..book.len())
            .filter(|i| book[*i].energy > 0 && test(*i, &book[*i]))
            .collect()
    };
    let (bids, offers) = (select(&|_, o| o.side == Bid), select(&|_, o| o.side == Offer));
    let cross = |bid: Order, offer: Order| bid.member == offer.member && bid.price >= offer.price;
    if bids
        .iter()
        .any(|bid| offers.iter().any(|offer| cross(book[*bid], book[*offer])))
    {
        return None;
    }
    let energy = |orders: Vec<usize>| orders.iter().map(|i| book[*i].energy).sum::<i64>();
    let tradable = |price| {
        energy(select(&|_, o| o.side == Bid && o.price >= price))
            .min(energy(select(&|_, o| o.side == Offer && o.price <= price)))
    };
    let volume = book.iter().map(|order| tradable(order.price)).max().unwrap_or(0);
    let (mut fills, mut payments, mut parts) = (vec![0; book.len()], vec![0; book.len()], Vec::new());
    if volume == 0 {
        return Some((None, fills, payments));
    }
    for (mut side, sign) in [(bids.clone(), -1), (offers, 1)] {
        side.sort_by_key(|i| sign * book[*i].price);
        let mut left = volume;
        for level in side.chunk_by(|a, b| book[*a].price == book[*b].price) {
            let weights: Vec<i64> = level.iter().map(|i| book[*i].energy).collect();
            let served = left.min(weights.iter().sum());
            apportion(served, &weights, epoch, &mut parts);
            level.iter().zip(&parts).for_each(|(i, part)| fills[*i] = *part);
            left -= served;
        }
    }
    let value = |energy: i64, price: i64| (energy * price + 500 * price.signum()) / 1_000;
    let (Pricing::Uniform { k } | Pricing::LastPair { k }) = pricing else {
        for (i, order) in book.iter().enumerate() {
            payments[i] = value(fills[i], order.price) * if order.side == Bid { 1 } else { -1 };
        }
        let mean = bids
            .iter()
            .map(|i| fills[*i] * book[*i].price)
            .sum::<i64>()
            .div_euclid(volume);
        return Some((Some(mean), fills, payments));
    };
    let limits = |served| {
        select(&|i, o| {
            if o.side == served {
                fills[i] > 0
            } else {
                fills[i] < o.energy && pricing == Pricing::Uniform { k }
            }
        })
    };
    let low = limits(Offer).iter().map(|i| book[*i].price).max().unwrap();
    let high = limits(Bid).iter().map(|i| book[*i].price).min().unwrap();
    assert!(low <= high);
    let price = low + (high - low) * i64::from(k) / 1_000_000;
    bids.iter().for_each(|i| payments[*i] = value(fills[*i], price));
    let paid: i64 = payments.iter().sum();
    let sellers = select(&|i, o| o.side == Offer && fills[i] > 0);
    apportion(
        paid.abs(),
        &sellers.iter().map(|i| fills[*i]).collect::<Vec<_>>(),
        epoch,
        &mut parts,
    );
    sellers
        .iter()
        .zip(&parts)
        .for_each(|(i, part)| payments[*i] = -paid.signum() * part);
    Some((Some(price), fills, payments))
}

#[test]
fn random_books_match_the_definition() {
    let mut state = 0;
    let mut below = |limit: u64| {
        state += 1;
        splitmix64(state) % limit
    };
    let (mut auction, mut traded, mut refused) = (Auction::default(), 0, 0);
    for epoch in 0..10_000 {
        let (prices, energies) = (2 << below(38), 2 << below(12));
        let book: Vec<Order> = (0..below(40))
            .map(|index| Order {
                member: if epoch % 3 == 0 { below(60) } else { index } as u32,
                side: if below(2) == 0 { Bid } else { Offer },
                energy: below(energies).cast_signed(),
                price: (below(prices) >> below(30)).cast_signed() - 2,
            })
            .collect();
        let k = below(1_000_001) as u32;
        let pricing = [Pricing::PayAsBid, Pricing::Uniform { k }, Pricing::LastPair { k }][below(3) as usize];
        match (auction.clear(&book, pricing, epoch), naive(&book, pricing, epoch)) {
            (Ok(found), Some(expected)) => {
                assert_eq!(
                    (found.price, found.fills.to_vec(), found.payments.to_vec()),
                    expected,
                    "{book:?}"
                );
                assert_eq!(found.fills.iter().sum::<i64>(), 2 * found.volume);
                let surplus = if pricing == Pricing::PayAsBid {
                    expected.2.iter().sum()
                } else {
                    0
                };
                assert_eq!(found.surplus, surplus);
                traded += u32::from(found.volume > 0);
            }
            (Err(Error::SelfCrossing { .. }), None) => refused += 1,
            other => panic!("{book:?}: {other:?}"),
        }
    }
    assert!(
        traded > 5_000 && refused > 500,
        "{traded} traded, {refused} refused"
    );
}
