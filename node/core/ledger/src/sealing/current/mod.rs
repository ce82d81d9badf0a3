//! Seals one asset under rules 2 and later (docs/internals/rules.md, "Sealing").
//!
//! 1. *Plan*: compute what each of the asset's [postings] should amount to, and draft a statement for each
//!    difference from what is booked.
//! 2. *Close*: book the drafts.
//! 3. *Finish*: hash the journal and store the seal. This is done for many closed assets at once (`hashing`).
//!
//! The targets don't depend on what the asset's earlier seals booked, so a correction is made like a first
//! seal. Every check precedes step 2, so a closing that is refused books nothing.

mod epoch;
mod hashing;
pub(crate) mod postings;
pub(crate) mod totals;

use crate::base::units::{Epoch, GramsCo2, OutOfRange, Wh};
use crate::crypto::digest::Digest;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::balance::Balance;
use crate::model::contract::Direction;
use crate::model::merit_order::Reason;
use crate::model::seal::{Seal, SealRef, Served};
use crate::model::statement::{MeterSide, Statement, StatementId};
use crate::sealing::current::hashing::{Closing, MAX_BATCH};
use crate::sealing::current::postings::{Account, Draft, Posting, Postings, Subject, Traded};
use crate::state::allocation_cache::{EpochAllocation, reason};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use crate::state::stored::{Stored, Tag};
use allocation::Delivered;
use allocation::flows::{EnergyCo2, Residual};
use smallvec::SmallVec;

/// The statements that a seal would book.
struct SealPlan {
    account: Account,
    /// The asset's valid PPAs with their deliveries, in merit order.
    contracts: SmallVec<(u32, Delivered), 4>,
    drafts: SmallVec<Draft, 4>,
}

/// The upstream that covers an asset's deficit in an epoch, and the one that takes its surplus.
#[derive(Clone, Copy)]
struct Upstreams {
    from: Handle,
    to: Handle,
}

/// The subset of an asset's postings to consider.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    All,
    /// Only contract and counter statements.
    Trades,
    /// Only the backed part of its fill.
    Market,
}

impl Part {
    fn includes(self, subject: Subject) -> bool {
        match self {
            Part::All => true,
            Part::Trades => matches!(subject, Subject::Contract { .. } | Subject::Counter { .. }),
            Part::Market => subject == Subject::Market,
        }
    }
}

fn out_of_range(_: OutOfRange) -> Refusal {
    Refusal::OutOfRange {
        figure: "a figure of the seal".to_owned(),
    }
}

impl Ledger {
    /// Creates seal version 0 of `(asset, epoch)` under rules 2.
    pub(crate) fn seal_under_current_rules(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        if let Some(newest) = self
            .journal_of(asset, epoch)
            .and_then(|(_, journal)| journal.seals().last())
        {
            return Err(Refusal::AlreadySealed {
                seal: newest.seal.id(),
                digest: newest.digest,
            });
        }

        self.seal_due(work, asset, epoch)?
            .ok_or_else(|| Refusal::NothingToSeal {
                asset: self.assets.id(asset).clone(),
                epoch,
            })
    }

    /// Creates the next seal version of `(asset, epoch)` under rules 2.
    pub(crate) fn correct_under_current_rules(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        let id = self.assets.id(asset).clone();
        if !self
            .journal_of(asset, epoch)
            .is_some_and(|(_, journal)| journal.is_sealed())
        {
            return Err(Refusal::NotSealed { asset: id, epoch });
        }

        self.seal_due(work, asset, epoch)?
            .ok_or(Refusal::NothingLate { asset: id, epoch })
    }

    /// Seals a single asset; `None` if nothing is due.
    fn seal_due(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<Option<SealRef>, Refusal> {
        let mut pending = Vec::with_capacity(1);
        let sealed = self.close_due(work, &mut pending, asset, epoch)?;
        self.finish_seals(work, &mut pending, epoch);
        Ok(sealed)
    }

    /// Closes an asset that isn't `pending` yet, and leaves it there for [`Ledger::finish_seals`]; `None` if
    /// nothing is due.
    fn close_due(
        &mut self,
        work: &mut ApplyContext,
        pending: &mut Vec<Closing>,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<Option<SealRef>, Refusal> {
        let allocation = self.allocation_of(epoch)?;
        let plan = &self.plan(&allocation, asset, epoch, Part::All);
        if plan.as_ref().is_ok_and(|plan| plan.drafts.is_empty()) && !self.has_open(asset, epoch) {
            return Ok(None);
        }

        // A plan that is out of range is reported last, because the rules fix the order of refusals.
        self.check_downstream(asset, epoch)?;
        let approvals = self.check_approvals(asset, epoch)?;
        let plan = plan.as_ref().map_err(|error| out_of_range(*error))?;
        let (seal, balance) = self.draft_seal(asset, epoch, plan).map_err(out_of_range)?;
        let seal = Seal { approvals, ..seal };

        // A pending seal must not cover later statements. Its asset isn't open, so booking to open ones is
        // safe.
        let mut sides = plan.drafts.iter().flat_map(|draft| [draft.from, draft.to]);
        if pending.len() == MAX_BATCH || sides.any(|side| side != asset && !self.has_open(side, epoch)) {
            self.finish_seals(work, pending, epoch);
        }

        let sealed = seal.id();
        pending.push(self.book_closing(work, asset, epoch, &plan.drafts, seal, balance));
        self.allocations.closed(epoch, &plan.contracts);
        Ok(Some(sealed))
    }

    /// Computes an asset's adjustments: obsolete postings first, then the others in the order of the rules.
    fn plan(
        &self,
        allocation: &EpochAllocation,
        asset: Handle,
        epoch: Epoch,
        part: Part,
    ) -> Result<SealPlan, OutOfRange> {
        // When an epoch's trades are first booked, most assets have none yet, so their journals need not be
        // read.
        let has_traded = |number: &u32| self.contracts.get(*number).booked.get(epoch).is_some();
        let is_empty = part == Part::Trades && !self.assets.get(asset).contracts.iter().any(has_traded);
        let account = if is_empty {
            Account::default()
        } else {
            self.account(asset, epoch)
        };

        let [from, to] = Rules::Two.upstreams(self.links_in(asset, epoch));
        let upstreams = Upstreams { from, to };
        let fill = match part {
            Part::All | Part::Market => backed_fill(allocation, asset),
            Part::Trades => None,
        };
        let contracts = match part {
            Part::All | Part::Trades => self.valid_contracts(allocation, asset, epoch),
            Part::Market => SmallVec::new(),
        };

        // Statements are booked and hashed in the order of their targets, so this order is part of the rules.
        let mut targets = Postings::default();
        if part == Part::All {
            add_metered_targets(&mut targets, asset, upstreams, &account);

            // What the asset traded in a market isn't left for its upstreams.
            let mut flows = account.flows;
            if let Some((posting, amount)) = fill {
                flows.got += if posting.to == asset { amount } else { -amount };
            }
            add_residual_targets(&mut targets, asset, upstreams, &flows.close());
        }
        self.add_contract_targets(&mut targets, asset, upstreams, epoch, &contracts);
        if let Some((posting, amount)) = fill {
            targets.add(posting, amount);
        }

        // A booked posting without a target is obsolete, and is reversed.
        let obsolete = account
            .postings
            .iter()
            .filter(|(posting, _)| part.includes(posting.subject) && targets.amount(posting).is_none());
        let obsolete = obsolete.map(|(posting, _)| (*posting, EnergyCo2::default()));

        let mut drafts = SmallVec::new();
        for (posting, target) in obsolete.chain(targets.iter().copied()) {
            let terms = match posting.subject {
                Subject::Contract { contract } => Some(&self.contracts.get(contract).contract.terms),
                _ => None,
            };
            drafts.extend(account.postings.adjustment(asset, &posting, target, terms)?);
        }

        Ok(SealPlan {
            account,
            contracts,
            drafts,
        })
    }

    /// Adds two targets for each contract that delivers: the trade with the partner, and the counter, which
    /// offsets it at the upstream.
    fn add_contract_targets(
        &self,
        targets: &mut Postings,
        asset: Handle,
        upstreams: Upstreams,
        epoch: Epoch,
        contracts: &[(u32, Delivered)],
    ) {
        for (ppa, delivered) in contracts.iter().filter(|(_, delivered)| delivered.energy != 0) {
            let record = self.contracts.get(*ppa);
            let contract = self.contracts.version_in(*ppa, epoch);
            let trade = |from, to| Posting {
                from,
                to,
                subject: Subject::Contract { contract },
            };
            let counter = |from, to| Posting {
                from,
                to,
                subject: Subject::Counter { contract },
            };

            let (trade, counter) = match record.contract.terms.direction {
                Direction::To => (trade(asset, record.partner), counter(upstreams.to, asset)),
                Direction::From => (trade(record.partner, asset), counter(asset, upstreams.from)),
            };
            targets.add(trade, EnergyCo2::new(delivered.energy, delivered.co2));
            targets.add(counter, EnergyCo2::new(delivered.energy, delivered.counter_co2));
        }
    }

    /// An asset's valid contracts: purchases before sales, then by priority, then by age.
    fn valid_contracts(
        &self,
        allocation: &EpochAllocation,
        asset: Handle,
        epoch: Epoch,
    ) -> SmallVec<(u32, Delivered), 4> {
        let own = self.assets.get(asset).contracts.iter();
        let mut valid: SmallVec<_, 4> = own
            .filter_map(|number| Some((*number, *allocation.get(*number)?)))
            .collect();
        valid.sort_by_key(|(number, _)| {
            let record = self.contracts.get(*number);
            let sells = record.contract.terms.direction == Direction::To;
            (sells, record.priority_in(epoch), *number)
        });
        valid
    }

    /// Drafts a seal without approvals, watermark and root; the last two require booking. Also returns the
    /// balance it covers.
    fn draft_seal(
        &self,
        asset: Handle,
        epoch: Epoch,
        plan: &SealPlan,
    ) -> Result<(Seal, Balance), OutOfRange> {
        let account = &plan.account;
        let found = self.journal_of(asset, epoch);
        let newest = found.and_then(|(_, journal)| journal.seals().last());

        let mut balance = found.map_or_else(Balance::default, |(book, journal)| {
            let mut balance = book.sealed_balance(asset, journal);
            balance.merge(&book.open_balance(asset, journal));
            balance
        });
        for draft in &plan.drafts {
            draft.add_to(&mut balance, asset);
        }
        let all_in = balance.total_in();
        let all_out = balance.total_out();

        let contracts = self.served_contracts(epoch, plan)?;
        let [upstream_from, upstream_to] = Rules::Two
            .upstreams(self.links_in(asset, epoch))
            .map(|upstream| self.assets.id(upstream).clone());

        let seal = Seal {
            cluster: self.cluster,
            asset: self.assets.id(asset).clone(),
            epoch,
            version: newest.map_or(0, |newest| newest.seal.version + 1),
            watermark: 0,
            previous: newest.map_or(Digest::ZERO, |newest| newest.digest),
            root: Digest::ZERO,
            upstream_from,
            upstream_to,
            residual: Wh::new(account.open.residual())?,
            position: Wh::new(account.open.standing())?,
            standing: Some(Wh::new(account.flows.standing())?),
            energy_in: Wh::new(all_in.energy)?,
            energy_out: Wh::new(all_out.energy)?,
            co2_in: GramsCo2::new(all_in.co2)?,
            co2_out: GramsCo2::new(all_out.co2)?,
            contracts,
            approvals: Vec::new(),
        };
        Ok((seal, balance))
    }

    /// The contracts that a seal lists: the valid ones in merit order, then those that have ended and are
    /// reversed.
    fn served_contracts(&self, epoch: Epoch, plan: &SealPlan) -> Result<Vec<Served>, OutOfRange> {
        let mut booked = plan.booked();
        let mut contracts = Vec::with_capacity(plan.contracts.len());
        for (ppa, delivered) in &plan.contracts {
            let version = self.contracts.version_in(*ppa, epoch);
            // The energy is taken out of `booked`, so that only ended contracts have any left below.
            let energy = match booked.binary_search_by_key(&version, |traded| traded.contract) {
                Ok(place) => std::mem::take(&mut booked[place].energy),
                Err(_) => 0,
            };
            contracts.push(Served {
                contract: self.contracts.get(version).contract.terms.id.clone(),
                energy: Wh::new(energy)?,
                total: Some(Wh::new(delivered.energy)?),
                reason: reason(delivered),
            });
        }

        for ended in booked.into_iter().filter(|traded| traded.energy != 0) {
            contracts.push(Served {
                contract: self.contracts.get(ended.contract).contract.terms.id.clone(),
                energy: Wh::new(ended.energy)?,
                total: Some(Wh::ZERO),
                reason: Some(Reason::Ended),
            });
        }
        Ok(contracts)
    }

    /// Drops the cached allocations of other epochs if these drafts change what is left of a contract's
    /// lifetime cap.
    pub(crate) fn note_lifetime_use(&mut self, epoch: Epoch, drafts: &[Draft]) {
        let is_limited = |draft: &Draft| match draft.tag {
            Tag::Contract { contract, .. } => {
                let terms = &self.contracts.get(contract).contract.terms;
                terms.energy_total.is_some()
            }
            _ => false,
        };
        if drafts.iter().any(is_limited) {
            self.allocations.spent(epoch);
        }
    }

    /// Books a draft.
    pub(crate) fn book_draft(&mut self, work: &mut ApplyContext, epoch: Epoch, draft: &Draft) -> Statement {
        let stored = Stored {
            id: work.next_id(),
            from: draft.from,
            to: draft.to,
            energy: draft.energy.get(),
            co2: draft.co2.get(),
            tag: draft.tag,
            back: draft.back,
        };
        if let Tag::Contract { contract, .. } = draft.tag {
            self.contracts.ppa_mut(contract).book(epoch, draft.signed());
        }
        self.append(epoch, stored).statement(epoch, &stored)
    }

    /// Books a closing's statements. The asset then counts as closed for its upstreams.
    fn book_closing(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
        drafts: &[Draft],
        seal: Seal,
        balance: Balance,
    ) -> Closing {
        let first = StatementId {
            index: work.index,
            position: work.next_position(),
        };

        // These postings don't change the metered amounts, so keep the cached allocation.
        let allocation = self.allocations.newest.take();
        let postings: Vec<Statement> = drafts
            .iter()
            .map(|draft| self.book_draft(work, epoch, draft))
            .collect();
        self.allocations.newest = allocation;
        self.note_lifetime_use(epoch, drafts);

        let book = self.book_mut(epoch);
        book.rules.get_or_insert(Rules::Two);
        book.sealed += 1;
        book.corrections += usize::from(seal.version > 0);
        book.newest_block = work.index;
        book.open.remove(asset);
        book.approvals.remove(&asset);

        Closing {
            asset,
            seal,
            balance,
            first,
            postings,
        }
    }
}

/// The posting and amount of the backed part of an asset's fill, unless that is 0.
fn backed_fill(allocation: &EpochAllocation, asset: Handle) -> Option<(Posting, EnergyCo2)> {
    let ([from, to], flow) = allocation.backed(asset)?;
    let subject = Subject::Market;
    Some((
        Posting { from, to, subject },
        EnergyCo2::new(flow.energy, flow.co2),
    ))
}

/// Metered postings keep their amounts, but move to the epoch's upstream.
fn add_metered_targets(targets: &mut Postings, asset: Handle, upstreams: Upstreams, account: &Account) {
    for (posting, amount) in account.postings.iter() {
        if !matches!(posting.subject, Subject::Metered { .. }) {
            continue;
        }

        let mut moved = *posting;
        if posting.from == asset {
            moved.to = upstreams.to;
        } else {
            moved.from = upstreams.from;
        }
        targets.add(moved, *amount);
    }
}

/// Adds the postings that pass an asset's residual to its upstreams, except those without energy.
fn add_residual_targets(targets: &mut Postings, asset: Handle, upstreams: Upstreams, residual: &Residual) {
    let netted = Subject::Residual { net: true };
    let passed_on = Subject::Residual { net: false };
    let mut add = |from: Handle, to: Handle, subject: Subject, amount: EnergyCo2| {
        if amount.energy != 0 {
            targets.add(Posting { from, to, subject }, amount);
        }
    };

    add(asset, upstreams.from, netted, residual.net_out);
    add(asset, upstreams.to, passed_on, residual.end_out);
    add(upstreams.to, asset, netted, residual.net_in);
    add(upstreams.from, asset, passed_on, residual.end_in);
}

impl SealPlan {
    /// The energy booked by each contract since the last seal, including this closing, by ascending contract
    /// number.
    fn booked(&self) -> SmallVec<Traded, 4> {
        let drafted = self.drafts.iter().filter_map(|draft| match draft.tag {
            Tag::Contract { contract, .. } => Some(Traded {
                contract,
                energy: draft.signed(),
            }),
            _ => None,
        });
        let mut booked: SmallVec<Traded, 4> = self.account.traded.iter().copied().chain(drafted).collect();

        // Sum each contract's entries into its first one.
        booked.sort_unstable_by_key(|traded| traded.contract);
        booked.dedup_by(|next, first| {
            let is_same = next.contract == first.contract;
            if is_same {
                first.energy += next.energy;
            }
            is_same
        });
        booked
    }
}

impl Draft {
    /// The energy, negative for a reversal.
    fn signed(&self) -> i128 {
        if self.back {
            -self.energy.wide()
        } else {
            self.energy.wide()
        }
    }

    /// Adds the statement to the balance of the asset whose closing drafted it.
    fn add_to(&self, balance: &mut Balance, asset: Handle) {
        debug_assert!(asset != ROOT_HANDLE, "the root is never closed");
        let side = if self.from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };
        let own = matches!(self.tag, Tag::Metered { .. });
        balance.add_side(side, own, self.energy.wide(), self.co2.wide());
    }
}
