//! Recomputes totals and seals under rules 2 and later. An asset's account and the allocation give the target
//! of each posting; the ledger must have booked the difference and sealed the result.

use std::sync::Arc;

use allocation::flows::EnergyCo2;
use allocation::{Delivered, Reason as Why};
use ledger::base::radix_map::RadixMap;
use ledger::base::units::OutOfRange;
use ledger::log::event::Sealed;
use ledger::model::balance::Balance;
use ledger::model::merit_order::Reason;
use ledger::model::seal::{Seal, Served};
use ledger::model::statement::MeterSide;
use ledger::{AssetId, Digest, Epoch, GramsCo2, Settlement, Wh};

use crate::account::{OpenSides, Posting, Subject, Trade, Traded};
use crate::adjustments::{Adjustment, Part};
use crate::allocation_cache::Allocation;
use crate::asset_numbers::AssetNum;
use crate::mismatch;
use crate::rules_version::{Route, Rules, meter_side};
use crate::shadow_ledger::{EntryCursor, ShadowLedger, expect_booked};
use crate::statements::Row;
use crate::terms::{Ages, Scope};

/// A seal's figures and adjustments, before anything is booked or hashed.
pub(crate) struct Draft {
    adjustments: Vec<Adjustment>,
    /// The seal, without `watermark`, `previous` and `root`.
    seal: Seal,
    /// The balance that the seal covers.
    balance: Balance,
}

impl ShadowLedger {
    /// Books the difference between a total and the amount already booked.
    pub(crate) fn book_total(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        total: &Settlement,
    ) -> Result<(), String> {
        let epoch = total.epoch;
        if self.load_epoch(epoch)? < Rules::Two {
            return Err(format!(
                "epoch {epoch} follows rules 1, which don't support totals"
            ));
        }
        self.open_accounts(epoch);

        // A total is always the energy drawn, whatever the meter's direction.
        let meter = self.names.number(&total.meter);
        let subject = Subject::Metered(self.book_of(epoch).label(&total.label));
        let drawn = total.consumption.get();
        let links = self.terms.links_in(meter, epoch);
        let Route { from, to, .. } = Rules::Two.route(meter, links, meter_side(drawn < 0));

        let posting = Posting { from, to, subject };
        let target = EnergyCo2::new(drawn.abs(), total.co2eq.get());
        for adjustment in self.adjustments_for_total(meter, epoch, &posting, target)? {
            self.book_checked(cursor, adjustment)?;
        }

        self.book_of(epoch).trim();
        Ok(())
    }

    /// The adjustments that leave `target` on this posting, and nothing on the meter's other postings with
    /// the same label.
    fn adjustments_for_total(
        &self,
        meter: AssetNum,
        epoch: Epoch,
        posting: &Posting,
        target: EnergyCo2,
    ) -> Result<Vec<Adjustment>, String> {
        let account = self.account(meter, epoch);
        let nothing = EnergyCo2::default();
        let mut adjustments = Vec::with_capacity(1);

        // Earlier values may have run in the other direction, or to another upstream.
        let mut is_first_value = true;
        for (known, booked) in account.postings.iter() {
            if known.subject != posting.subject {
                continue;
            }
            is_first_value = false;
            if known != posting {
                adjustments.extend(self.adjustment(meter, epoch, known, *booked, nothing)?);
            }
        }

        let booked = account.postings.amount(posting).unwrap_or_default();
        adjustments.extend(self.adjustment(meter, epoch, posting, booked, target)?);

        // Book a first total of zero too, so that it can be distinguished from a missing value.
        if is_first_value && target == nothing {
            adjustments.push(self.adjustment_by(meter, epoch, posting, nothing)?);
        }
        Ok(adjustments)
    }

    /// Books an adjustment outside a seal, if the ledger booked the same.
    fn book_checked(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        mut adjustment: Adjustment,
    ) -> Result<(), String> {
        adjustment.statement.id = cursor.take_id();
        expect_booked(cursor, &adjustment.statement)?;
        self.book_adjustment(&adjustment);
        Ok(())
    }

    fn book_adjustment(&mut self, adjustment: &Adjustment) {
        let Adjustment { statement, change } = adjustment;
        let epoch = statement.epoch;
        let posting = change.posting;
        if let Subject::Metered(label) = posting.subject {
            self.book_metered_adjustment(adjustment, label);
            return;
        }

        let sides = if statement.back {
            [posting.to, posting.from]
        } else {
            [posting.from, posting.to]
        };
        let book = self.book_of(epoch);
        book.add(statement, sides, OpenSides::BOTH);
        if let Some(accounts) = &mut book.accounts {
            accounts.add(change, OpenSides::BOTH);
        }

        if let Subject::Contract(version) = posting.subject {
            let age = self.terms.age_of(version);
            self.terms.book(age, epoch, change.amount.energy);
            self.allocations.forget_others(epoch);
        }
    }

    /// Adjustments of metered values are stored like settlements: as compact rows, unless they are reversals.
    fn book_metered_adjustment(&mut self, Adjustment { statement, change }: &Adjustment, label: u32) {
        if statement.back {
            self.add_statement(statement, OpenSides::BOTH);
            return;
        }

        let row = Row {
            id: statement.id,
            energy: statement.energy.get(),
            co2: statement.co2eq.get(),
            from: change.posting.from,
            to: change.posting.to,
            meter: meter_side(change.posting.from == change.owner),
            label,
        };
        self.add_metered(&row, statement.epoch, OpenSides::BOTH);
    }

    /// Books the outstanding statements of contracts, and then those of fills. A `sealEpoch` does this before
    /// its first seal, so that no trade is late for a partner that is sealed before the owner.
    pub(crate) fn book_trades(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        epoch: Epoch,
        under: Option<&AssetId>,
    ) -> Result<(), String> {
        let mut scope = Scope::new(under.map(|top| self.names.number(top)), epoch);
        let mut turns = self.turns_of_contract_owners();
        let allocation = self.allocation_of(epoch)?;
        turns.extend(self.markets.fills(epoch).map(|fill| (fill.member, Part::Fill)));

        for (owner, part) in turns {
            if !scope.contains(owner, &self.terms) {
                continue;
            }

            let approvals = self.books.get(&epoch).map(|book| book.approvals(owner));
            let is_approved = self
                .terms
                .valid_approvals(owner, &approvals.unwrap_or_default())
                .is_ok();
            let merit_order = match part {
                Part::Fill => Ages::new(),
                _ => self.merit_order(owner, epoch),
            };
            let adjustments = self.adjustments(&allocation, owner, epoch, part, &merit_order);

            // Book nothing if an approval is missing or a figure is out of range. The asset is held when it
            // is to be sealed.
            if is_approved && let Ok(adjustments) = adjustments {
                for adjustment in adjustments {
                    self.book_checked(cursor, adjustment)?;
                }
            }
        }
        Ok(())
    }

    /// One turn for each owner of contracts, in the order of their oldest contracts.
    fn turns_of_contract_owners(&self) -> Vec<(AssetNum, Part)> {
        let mut seen = RadixMap::<()>::default();
        let mut turns = Vec::new();
        for (_, state) in self.terms.contracts() {
            if !seen.contains(state.owner) {
                seen.entry(state.owner);
                turns.push((state.owner, Part::Trades));
            }
        }
        turns
    }

    /// Recomputes a seal's statements and figures, and queues it for hashing. The figures are compared
    /// through the seal's digest.
    pub(crate) fn seal_under_current_rules(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        asset: AssetNum,
        claim: &Arc<Sealed>,
    ) -> Result<(), String> {
        let epoch = claim.seal.epoch;
        let allocation = self.allocation_of(epoch)?;
        let draft = self.draft_under_current_rules(&allocation, asset, epoch)?;
        let mut draft = draft.ok_or("there was nothing to seal")?;
        for adjustment in &mut draft.adjustments {
            adjustment.statement.id = cursor.take_id();
        }

        let statements = draft.adjustments.iter().map(|adjustment| &adjustment.statement);
        if !statements.clone().eq(&claim.lines) {
            return Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list(statements),
                mismatch::list(&claim.lines)
            ));
        }

        // Book the adjustments first, because the seal covers them.
        for adjustment in &draft.adjustments {
            self.book_adjustment(adjustment);
        }
        let rules = self.load_epoch(epoch)?;
        self.queue_seal(cursor, asset, draft.seal, draft.balance, claim, rules);
        Ok(())
    }

    /// Drafts an asset's next seal; `None` if it is not due.
    pub(crate) fn draft_under_current_rules(
        &self,
        allocation: &Allocation,
        asset: AssetNum,
        epoch: Epoch,
    ) -> Result<Option<Draft>, String> {
        let book = self.books.get(&epoch).ok_or("the epoch has no statements")?;
        let merit_order = self.merit_order(asset, epoch);
        let adjustments = self.adjustments(allocation, asset, epoch, Part::All, &merit_order)?;
        if adjustments.is_empty() && !book.has_open(asset) {
            return Ok(None);
        }

        // The seal covers the sealed part of the journal, the open part, and the adjustments.
        let account = self.account(asset, epoch);
        let sealed_part = book.sealed_part(asset);
        let mut balance = sealed_part.map(|part| part.balance).unwrap_or_default();
        balance.merge(&book.open_balance(asset));
        let mut traded = account.open.traded.clone();
        for adjustment in &adjustments {
            add_to_balance(&mut balance, adjustment, asset);
            if let Subject::Contract(version) = adjustment.change.posting.subject {
                let energy = adjustment.change.amount.energy;
                traded.push(Trade { version, energy });
            }
        }

        let upstreams = self.upstreams(asset, epoch);
        let total_in = balance.total_in();
        let total_out = balance.total_out();
        let energy = |figure: i128| Wh::new(figure).map_err(|error| error.to_string());
        let co2 = |figure: i128| GramsCo2::new(figure).map_err(|error| error.to_string());
        let seal = Seal {
            cluster: self.cluster,
            asset: self.names.name(asset).clone(),
            epoch,
            version: sealed_part.map_or(0, |part| part.version + 1),
            watermark: 0,
            previous: Digest::ZERO,
            root: Digest::ZERO,
            upstream_from: self.names.name(upstreams.from).clone(),
            upstream_to: self.names.name(upstreams.to).clone(),
            // The asset's own adjustments don't affect the residual, position and standing, so these come
            // straight from its account.
            residual: energy(account.open.residual)?,
            position: energy(account.open.residual + account.open.own)?,
            standing: Some(energy(account.figures(asset).standing())?),
            energy_in: energy(total_in.energy)?,
            energy_out: energy(total_out.energy)?,
            co2_in: co2(total_in.co2)?,
            co2_out: co2(total_out.co2)?,
            contracts: self.contract_results(allocation, epoch, &merit_order, traded)?,
            approvals: self.terms.valid_approvals(asset, &book.approvals(asset))?,
        };
        Ok(Some(Draft {
            adjustments,
            seal,
            balance,
        }))
    }

    /// The contracts' deliveries in an epoch. The epoch has a book with accounts afterwards.
    pub(crate) fn allocation_of(&mut self, epoch: Epoch) -> Result<Arc<Allocation>, String> {
        let rules = self.load_epoch(epoch)?;
        self.open_accounts(epoch);
        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        self.allocations
            .get(epoch, rules, &self.terms, &self.markets, accounts)
    }

    /// The contract results in an asset's seal: the valid contracts in merit order, then those that ended and
    /// were reversed. `traded` lists their bookings since the last seal.
    fn contract_results(
        &self,
        allocation: &Allocation,
        epoch: Epoch,
        merit_order: &[u32],
        mut traded: Traded,
    ) -> Result<Vec<Served>, String> {
        sum_by_version(&mut traded);
        let result = |trade: Trade, total: i64, reason| {
            let out_of_range = |error: OutOfRange| error.to_string();
            Ok::<_, String>(Served {
                contract: self.terms.terms_of(trade.version).id.clone(),
                energy: Wh::new(trade.energy).map_err(out_of_range)?,
                total: Some(Wh::new(total).map_err(out_of_range)?),
                reason,
            })
        };

        // Take each valid contract's energy out of `traded`, so that only the energy of ended contracts
        // remains.
        let mut results = Vec::with_capacity(merit_order.len());
        for age in merit_order {
            let delivered = allocation.get(*age);
            let version = self.terms.contract(*age).version_in(epoch);
            let energy = match traded.binary_search_by_key(&version, |trade| trade.version) {
                Ok(place) => std::mem::take(&mut traded[place].energy),
                Err(_) => 0,
            };
            results.push(result(
                Trade { version, energy },
                delivered.energy,
                reason(&delivered),
            )?);
        }

        for trade in traded {
            if trade.energy != 0 {
                results.push(result(trade, 0, Some(Reason::Ended))?);
            }
        }
        Ok(results)
    }
}

/// Adds one of `asset`'s adjustments to the balance of its journal.
fn add_to_balance(balance: &mut Balance, Adjustment { statement, change }: &Adjustment, asset: AssetNum) {
    // A reversal runs against the direction of its posting.
    let delivers = (change.posting.from == asset) != statement.back;
    let side = if delivers { MeterSide::From } else { MeterSide::To };
    let is_own_meter = matches!(change.posting.subject, Subject::Metered(_));
    balance.add_side(
        side,
        is_own_meter,
        statement.energy.wide(),
        statement.co2eq.wide(),
    );
}

/// Merges the trades into one for each contract version, in ascending order.
fn sum_by_version(traded: &mut Traded) {
    traded.sort_unstable_by_key(|trade| trade.version);
    traded.dedup_by(|next, kept| {
        let is_same_version = next.version == kept.version;
        if is_same_version {
            kept.energy += next.energy;
        }
        is_same_version
    });
}

/// The reason why a contract delivers nothing.
fn reason(delivered: &Delivered) -> Option<Reason> {
    delivered.reason.map(|why| match why {
        Why::Fulfilled => Reason::Fulfilled,
        Why::Exhausted => Reason::Exhausted,
        Why::BelowLoadMin => Reason::BelowLoadMin,
    })
}
