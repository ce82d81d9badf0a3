//! Under rules 2: the targets of an asset's postings, and the statements that bring the postings to their
//! targets.
//!
//! Statements are never changed, so a first seal and a correction work alike: each books the target minus
//! what is booked already. Nothing here changes the shadow ledger.

use std::sync::LazyLock;

use allocation::Delivered;
use allocation::flows::EnergyCo2;
use ledger::model::contract::Direction;
use ledger::model::merit_order::value;
use ledger::model::statement::{Kind, MeterSide};
use ledger::{Epoch, GramsCo2, MicroCurrency, Statement, StatementId, Wh};

use crate::account::{Account, Change, Posting, Postings, Subject};
use crate::allocation_cache::Allocation;
use crate::asset_numbers::AssetNum;
use crate::rules_version::{Rules, Upstreams};
use crate::shadow_ledger::ShadowLedger;
use crate::terms::{Ages, ContractState};

/// An adjusting statement and the change it makes to its posting.
#[derive(Debug)]
pub(crate) struct Adjustment {
    pub(crate) statement: Statement,
    pub(crate) change: Change,
}

/// The subset of an asset's postings to consider.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    All,
    /// Only contract and counter statements.
    Trades,
    /// Only the backed part of a fill.
    Fill,
}

impl Part {
    fn includes(self, subject: Subject) -> bool {
        match self {
            Part::All => true,
            Part::Trades => matches!(subject, Subject::Contract(_) | Subject::Counter(_)),
            Part::Fill => subject == Subject::Market,
        }
    }
}

impl ShadowLedger {
    /// An asset's account; an empty one if it has none.
    pub(crate) fn account(&self, asset: AssetNum, epoch: Epoch) -> &Account {
        static NOTHING: LazyLock<Account> = LazyLock::new(Account::default);
        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        let account = accounts.and_then(|accounts| accounts.get(asset));
        account.unwrap_or(&NOTHING)
    }

    pub(crate) fn upstreams(&self, asset: AssetNum, epoch: Epoch) -> Upstreams {
        Rules::Two.upstreams(self.terms.links_in(asset, epoch))
    }

    /// An asset's valid contracts: purchases before sales, then by priority, then by age.
    pub(crate) fn merit_order(&self, asset: AssetNum, epoch: Epoch) -> Ages {
        let mut valid = self.terms.served(asset, epoch);
        valid.sort_by_key(|age| {
            let state = self.terms.contract(*age);
            let sells = state.contract.terms.direction == Direction::To;
            (sells, state.priority_in(epoch), *age)
        });
        valid
    }

    /// The adjustments for an asset's postings, without ids. Reversals of obsolete postings come first.
    pub(crate) fn adjustments(
        &self,
        allocation: &Allocation,
        asset: AssetNum,
        epoch: Epoch,
        part: Part,
        merit_order: &[u32],
    ) -> Result<Vec<Adjustment>, String> {
        let account = self.account(asset, epoch);
        let upstreams = self.upstreams(asset, epoch);
        let backed = if part == Part::Trades {
            None
        } else {
            allocation.backed(asset)
        };

        // The order of the targets is that of the statements, and so decides their ids.
        let mut targets = Postings::default();
        if part == Part::All {
            add_metered_targets(&mut targets, account, asset, upstreams);
            add_residual_targets(&mut targets, account, asset, upstreams, backed);
        }
        for age in merit_order {
            let contract = self.terms.contract(*age);
            add_contract_targets(
                &mut targets,
                contract,
                allocation.get(*age),
                asset,
                upstreams,
                epoch,
            );
        }
        if let Some((posting, amount)) = backed {
            targets.add(posting, amount);
        }

        let mut adjustments = Vec::new();
        for (posting, booked) in account.postings.iter() {
            let is_obsolete = part.includes(posting.subject) && targets.amount(posting).is_none();
            if is_obsolete {
                adjustments.extend(self.adjustment(asset, epoch, posting, *booked, EnergyCo2::default())?);
            }
        }
        for (posting, target) in targets.iter() {
            let booked = account.postings.amount(posting).unwrap_or_default();
            adjustments.extend(self.adjustment(asset, epoch, posting, booked, *target)?);
        }
        Ok(adjustments)
    }

    /// The adjusting statement (target minus booked), or `None` if they are equal.
    pub(crate) fn adjustment(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        posting: &Posting,
        booked: EnergyCo2,
        target: EnergyCo2,
    ) -> Result<Option<Adjustment>, String> {
        let difference = target - booked;
        if difference == EnergyCo2::default() {
            return Ok(None);
        }
        let mut adjustment = self.adjustment_by(asset, epoch, posting, difference)?;

        if let Kind::Contract {
            value: added_value, ..
        } = &mut adjustment.statement.kind
            && let Subject::Contract(version) = posting.subject
        {
            // Value the two totals and not their difference, so that rounding errors don't add up over
            // corrections.
            let terms = self.terms.terms_of(version);
            let difference = value(terms, target.energy) - value(terms, booked.energy);
            *added_value = MicroCurrency::new(difference).map_err(|error| error.to_string())?;
        }
        Ok(Some(adjustment))
    }

    /// A statement that changes one of `asset`'s postings by an amount, without id and value. Negative energy
    /// makes it a reversal.
    pub(crate) fn adjustment_by(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        posting: &Posting,
        mut amount: EnergyCo2,
    ) -> Result<Adjustment, String> {
        let change = Change {
            posting: *posting,
            owner: asset,
            amount,
        };

        // A statement's energy is never negative, so a reversal runs the other way.
        let Posting {
            mut from,
            mut to,
            subject,
        } = *posting;
        let is_reversal = amount.energy < 0;
        if is_reversal {
            std::mem::swap(&mut from, &mut to);
            amount = -amount;
        }

        let owner_side = if from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };
        let kind = self.kind_of(subject, owner_side, epoch)?;
        let statement = Statement {
            id: StatementId {
                index: 0,
                position: 0,
            },
            from: self.names.name(from).clone(),
            to: self.names.name(to).clone(),
            epoch,
            energy: Wh::new(amount.energy).map_err(|error| error.to_string())?,
            co2eq: GramsCo2::new(amount.co2).map_err(|error| error.to_string())?,
            kind,
            back: is_reversal,
        };
        Ok(Adjustment { statement, change })
    }

    /// The kind of a statement with this subject. A contract's value is left at zero.
    fn kind_of(&self, subject: Subject, owner_side: MeterSide, epoch: Epoch) -> Result<Kind, String> {
        let contract = |version: u32| self.terms.terms_of(version).id.clone();
        Ok(match subject {
            Subject::Metered(label) => {
                let book = self.books.get(&epoch).ok_or("the epoch has no statements")?;
                Kind::Metered {
                    meter: owner_side,
                    label: book.label_of(label).clone(),
                }
            }
            Subject::Residual { net } => Kind::Closing { by: owner_side, net },
            Subject::Market => Kind::Market { member: owner_side },
            Subject::Contract(version) => Kind::Contract {
                contract: contract(version),
                value: MicroCurrency::ZERO,
            },
            Subject::Counter(version) => Kind::Counter {
                contract: contract(version),
            },
        })
    }
}

/// Metered energy belongs on the posting with the upstream that now applies to the epoch, even if it was
/// booked with another.
fn add_metered_targets(targets: &mut Postings, account: &Account, asset: AssetNum, upstreams: Upstreams) {
    for (posting, booked) in account.postings.iter() {
        if !matches!(posting.subject, Subject::Metered(_)) {
            continue;
        }

        let target = if posting.from == asset {
            Posting {
                to: upstreams.to,
                ..*posting
            }
        } else {
            Posting {
                from: upstreams.from,
                to: asset,
                ..*posting
            }
        };
        targets.add(target, *booked);
    }
}

/// What other assets have booked with this one is netted against its own metered flow, and the rest is passed
/// upstream.
fn add_residual_targets(
    targets: &mut Postings,
    account: &Account,
    asset: AssetNum,
    upstreams: Upstreams,
    backed: Option<(Posting, EnergyCo2)>,
) {
    // The asset owns its fill, but that counts like another asset's contract with it.
    let mut flows = account.figures(asset);
    if let Some((fill, amount)) = backed {
        flows.got += if fill.to == asset { amount } else { -amount };
    }
    let residual = flows.close();

    let mut add = |from, to, subject, amount: EnergyCo2| {
        if amount.energy != 0 {
            targets.add(Posting { from, to, subject }, amount);
        }
    };
    let netted = Subject::Residual { net: true };
    let passed_on = Subject::Residual { net: false };
    add(asset, upstreams.from, netted, residual.net_out);
    add(asset, upstreams.to, passed_on, residual.end_out);
    add(upstreams.to, asset, netted, residual.net_in);
    add(upstreams.from, asset, passed_on, residual.end_in);
}

/// A contract has two postings: the delivery, and a counter that takes the same energy out of the owner's
/// exchange with its upstream.
fn add_contract_targets(
    targets: &mut Postings,
    state: &ContractState,
    delivered: Delivered,
    owner: AssetNum,
    upstreams: Upstreams,
    epoch: Epoch,
) {
    if delivered.energy == 0 {
        return;
    }

    let version = state.version_in(epoch);
    let mut add = |from, to, subject, co2| {
        targets.add(
            Posting { from, to, subject },
            EnergyCo2::new(delivered.energy, co2),
        );
    };
    match state.contract.terms.direction {
        Direction::To => {
            add(owner, state.partner, Subject::Contract(version), delivered.co2);
            add(
                upstreams.to,
                owner,
                Subject::Counter(version),
                delivered.counter_co2,
            );
        }
        Direction::From => {
            add(state.partner, owner, Subject::Contract(version), delivered.co2);
            add(
                owner,
                upstreams.from,
                Subject::Counter(version),
                delivered.counter_co2,
            );
        }
    }
}
