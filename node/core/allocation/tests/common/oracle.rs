//! Runs the same input through the oracle, which follows docs/internals/rules.md literally.

use allocation::{Delivered, Delivery, Direction, Flow, ROOT, Reason, Rules, Terms, Values};
use checkers::oracle::allocation::{self as oracle, Community, Mix};

pub(crate) fn community(terms: &Terms, values: &Values) -> Community {
    let place = |asset: u32| (asset != ROOT).then_some(asset as usize);
    let column = |upstreams: &[u32]| upstreams.iter().map(|asset| place(*asset)).collect();
    let mix = |flow: &Flow| Mix {
        energy: flow.energy.into(),
        co2: flow.co2.into(),
    };
    let contracts = terms.contracts.iter().zip(&values.caps);
    Community {
        epoch: values.epoch,
        upstream_from: column(&terms.upstream_from),
        upstream_to: column(&terms.upstream_to),
        made: values.made.iter().map(mix).collect(),
        used: values.used.iter().map(mix).collect(),
        contracts: contracts
            .map(|(c, cap)| oracle::Contract {
                owner: c.owner as usize,
                partner: c.partner as usize,
                sells: c.direction == Direction::To,
                delivery: match c.delivery {
                    Delivery::AsAvailable => oracle::Delivery::AsAvailable,
                    Delivery::Matched => oracle::Delivery::Matched,
                    Delivery::Firm => oracle::Delivery::Firm,
                    Delivery::SharedByNeed => oracle::Delivery::Shared(None),
                    Delivery::SharedByKey(share) => oracle::Delivery::Shared(Some(share.into())),
                },
                priority: c.priority,
                age: c.age,
                load_min: c.load_min.into(),
                price: c.price.into(),
                cap: (*cap).into(),
            })
            .collect(),
    }
}

pub(crate) fn allocate(rules: Rules, terms: &Terms, values: &Values) -> Vec<Delivered> {
    let narrow = |figure: i128| i64::try_from(figure).expect("in range");
    let delivered = |of: oracle::Delivered| Delivered {
        energy: narrow(of.trade.energy),
        co2: narrow(of.trade.co2),
        counter_co2: narrow(of.counter_co2),
        reason: of.reason.map(|reason| match reason {
            "fulfilled" => Reason::Fulfilled,
            "exhausted" => Reason::Exhausted,
            _ => Reason::BelowLoadMin,
        }),
    };
    let allocate = match rules {
        Rules::Two => oracle::deal,
        Rules::Three => checkers::oracle::quantities::allocate,
    };
    allocate(&community(terms, values))
        .into_iter()
        .map(delivered)
        .collect()
}
