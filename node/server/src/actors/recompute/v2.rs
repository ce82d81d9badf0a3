//! Recomputes totals and seals under rules 2. An asset's account and the allocation give the target of each line; the ledger must
//! have booked the difference and sealed the result.

use std::sync::{Arc, LazyLock};

use allocation::flows::EnergyCo2;
use allocation::{Delivered, Reason as Why};
use ledger::base::radix_map::RadixMap;
use ledger::crypto::leaf_cache::LeafHashCache;
use ledger::log::event::Sealed;
use ledger::model::contract::Direction;
use ledger::model::merit_order::{Reason, value};
use ledger::model::seal::{Seal, Served};
use ledger::model::statement::{Kind, MeterSide};
use ledger::{AssetId, Digest, Epoch, GramsCo2, MicroCurrency, Settlement, Statement, StatementId, Wh};

use super::account::{Account, Change, Line, Lines, Subject};
use super::asset_numbers::{AssetNum, ROOT_NUM};
use super::epoch_book::SealedPart;
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger, expect_booked, sides};
use crate::actors::mismatch;

use super::allocation_cache::Allocation;

/// An adjusting statement and the change it makes to its line.
#[derive(Debug)]
struct Adjustment {
    statement: Statement,
    change: Change,
}

/// Which of an asset's lines are looked at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    All,
    /// Contracts and their counters.
    Trades,
}

impl ShadowLedger {
    /// Books what a total lacks.
    pub(super) fn total(&mut self, cursor: &mut EntryCursor<'_>, total: &Settlement) -> Result<(), String> {
        let epoch = total.epoch;
        if self.rules_of(epoch) != Rules::Two {
            return Err(format!(
                "epoch {epoch} follows rules 1, which don't support totals"
            ));
        }
        let meter = self.names.number(&total.meter);
        let subject = Subject::Metered(self.book_of(epoch).label(&total.label));
        let drawn = total.consumption.get();
        let (side, other) = Rules::Two.flow(self.terms.links_in(meter, epoch), drawn < 0);
        let [from, to] = sides(side, meter, other);
        let (line, should) = (
            Line { from, to, subject },
            EnergyCo2::new(drawn.abs(), total.co2eq.get()),
        );
        let account = self.account(meter, epoch);
        let known = account.lines.iter().filter(|(known, _)| known.subject == subject);
        let known: Vec<(Line, EnergyCo2)> = known.copied().collect();
        let has = account.lines.has(&line).unwrap_or_default();
        let others = known.iter().filter(|(known, _)| *known != line);
        let changes = others.map(|(other, has)| (*other, *has, EnergyCo2::default()));
        let mut made = Vec::new();
        for (line, has, should) in changes.chain([(line, has, should)]) {
            made.extend(self.adjustment(meter, epoch, &line, has, should)?);
        }
        if known.is_empty() && should == EnergyCo2::default() {
            // That a meter reports nothing is information.
            made.push(self.made(meter, epoch, &line, should)?);
        }
        for made in made {
            self.book_checked(cursor, made)?;
        }
        Ok(())
    }

    /// Books an adjustment outside a seal, if the ledger booked the same.
    fn book_checked(&mut self, cursor: &mut EntryCursor<'_>, mut made: Adjustment) -> Result<(), String> {
        made.statement.id = cursor.take_next();
        expect_booked(cursor, &made.statement)?;
        self.book_made(&made);
        Ok(())
    }

    fn book_made(&mut self, Adjustment { statement, change }: &Adjustment) {
        let (epoch, line) = (statement.epoch, change.line);
        if let Subject::Metered(_) = line.subject {
            // These are kept as settlements are.
            self.book(statement, [true; 2]);
            return;
        }
        self.book_of(epoch);
        let Some(book) = self.books.get_mut(&epoch) else {
            return;
        };
        let sides = match statement.back {
            true => [line.to, line.from],
            false => [line.from, line.to],
        };
        book.add(statement, sides, [true; 2], &self.names);
        if let Some(accounts) = &mut book.accounts {
            accounts.add(change, [true; 2]);
        }
        if let Subject::Contract(age) = line.subject {
            self.terms.book(age, epoch, change.mix.energy);
            self.allocations.forget_others(epoch);
        }
    }

    /// What contracts and counters lack when a whole epoch is sealed, owner by owner, whose oldest contract is the oldest first.
    pub(super) fn trades(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        epoch: Epoch,
        under: Option<&AssetId>,
    ) -> Result<(), String> {
        let top = under.map_or(ROOT_NUM, |top| self.names.number(top));
        let mut seen = RadixMap::<()>::default();
        let mut owners = Vec::new();
        for owner in self.terms.contracts().map(|(_, owned)| owned.owner) {
            if !seen.contains(owner) {
                seen.entry(owner);
                owners.push(owner);
            }
        }
        let deal = self.allocation_of(epoch)?;
        if let Some(book) = self.books.get_mut(&epoch) {
            book.leaves = LeafHashCache::enabled();
        }
        for owner in owners {
            if !self.terms.is_under(owner, top, epoch) {
                continue;
            }
            let approvals = self.books.get(&epoch).map(|book| book.approvals(owner));
            let approved = self.terms.counting(owner, &approvals.unwrap_or_default());
            // What is out of range is held when it is closed.
            let valid = self.merit_order(owner, epoch);
            let made = self.adjustments(&deal, owner, epoch, Part::Trades, &valid);
            if let (Ok(made), Ok(_)) = (made, approved) {
                for made in made {
                    self.book_checked(cursor, made)?;
                }
            }
        }
        Ok(())
    }

    /// Recomputes a seal and returns its digest.
    pub(super) fn seal_v2(&mut self, cursor: &mut EntryCursor<'_>, claim: &Sealed) -> Result<Digest, String> {
        let (id, epoch) = (&claim.seal.asset, claim.seal.epoch);
        let asset = self.names.number(id);
        let deal = self.allocation_of(epoch)?;
        let valid = self.merit_order(asset, epoch);
        let made = self.adjustments(&deal, asset, epoch, Part::All, &valid)?;
        let book = self.book_of(epoch);
        if made.is_empty() && !book.has_open(asset) {
            return Err("there was nothing to seal".to_owned());
        }
        let approvals = book.approvals(asset);
        let approvals = self.terms.counting(asset, &approvals)?;
        // What it booked itself changes neither.
        let account = self.account(asset, epoch);
        let standing = account.figures(asset).standing();
        let (residual, own) = (account.open.residual, account.open.own);
        if made.len() != claim.lines.len() {
            return Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list(made.iter().map(|made| &made.statement)),
                mismatch::list(&claim.lines)
            ));
        }
        for (mut made, claimed) in made.into_iter().zip(&claim.lines) {
            made.statement.id = cursor.take_next();
            if made.statement != *claimed {
                return Err(format!(
                    "recomputed {}, but the ledger booked {}",
                    mismatch::list([&made.statement]),
                    mismatch::list([claimed])
                ));
            }
            self.book_made(&made);
        }

        let contracts = self.served(&deal, asset, epoch, &valid)?;
        let [upstream_from, upstream_to] = self
            .upstreams(asset, epoch)
            .map(|upstream| self.names.name(upstream).clone());
        let (cluster, names) = (self.cluster, &self.names);
        let Some(book) = self.books.get_mut(&epoch) else {
            return Err("the epoch has no statements".to_owned());
        };
        let mut leaves = std::mem::take(&mut book.leaves);
        let mut frontier = book.frontier(asset, epoch, names, &mut leaves);
        frontier.shrink();
        book.leaves = leaves;
        let past = book.past(asset);
        let mut sealed = past.map(|past| past.sealed).unwrap_or_default();
        sealed.merge(&book.open(asset));
        let (newest, all_in, all_out) = (
            past.map(|past| past.newest),
            sealed.total_in(),
            sealed.total_out(),
        );
        let energy = |figure: i128| Wh::new(figure).map_err(|error| error.to_string());
        let co2 = |figure: i128| GramsCo2::new(figure).map_err(|error| error.to_string());
        let seal = Seal {
            cluster,
            asset: id.clone(),
            epoch,
            version: newest.map_or(0, |(version, _)| version + 1),
            watermark: frontier.len(),
            previous: newest.map_or(Digest::ZERO, |(_, digest)| digest),
            root: frontier.root(),
            upstream_from,
            upstream_to,
            residual: energy(residual)?,
            position: energy(residual + own)?,
            standing: Some(energy(standing)?),
            energy_in: energy(all_in.energy)?,
            energy_out: energy(all_out.energy)?,
            co2_in: co2(all_in.co2)?,
            co2_out: co2(all_out.co2)?,
            contracts,
            approvals,
        };
        let digest = seal.digest();
        if digest != claim.digest {
            return Err(mismatch::between(&seal, &*claim.seal));
        }
        let past = SealedPart {
            newest: (seal.version, digest),
            sealed,
            frontier,
        };
        book.seal(asset, past);
        Ok(digest)
    }

    fn allocation_of(&mut self, epoch: Epoch) -> Result<Arc<Allocation>, String> {
        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        self.allocations.get(epoch, &self.terms, accounts)
    }

    fn account(&self, asset: AssetNum, epoch: Epoch) -> &Account {
        static NOTHING: LazyLock<Account> = LazyLock::new(Account::default);
        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        let account = accounts.and_then(|accounts| accounts.get(asset));
        account.unwrap_or(&NOTHING)
    }

    fn upstreams(&self, asset: AssetNum, epoch: Epoch) -> [AssetNum; 2] {
        Rules::Two.upstreams(self.terms.links_in(asset, epoch))
    }

    /// What an asset's valid contracts have in a seal, in merit order, and behind them those that ended and were taken back.
    fn served(
        &self,
        deal: &Allocation,
        asset: AssetNum,
        epoch: Epoch,
        valid: &[u32],
    ) -> Result<Vec<Served>, String> {
        let mut booked = self.account(asset, epoch).open.traded.clone();
        let served = |age: u32, energy: i128, total: i64, reason| {
            let out_of_range = |error: ledger::base::units::OutOfRange| error.to_string();
            Ok(Served {
                contract: self.terms.contract(age).contract.terms.id.clone(),
                energy: Wh::new(energy).map_err(out_of_range)?,
                total: Some(Wh::new(total).map_err(out_of_range)?),
                reason,
            })
        };
        let mut all = Vec::with_capacity(valid.len());
        for age in valid {
            let dealt = deal.get(*age);
            let energy = booked.remove(age).unwrap_or(0);
            all.push(served(*age, energy, dealt.energy, reason(&dealt)));
        }
        let ended = booked.into_iter().filter(|(_, energy)| *energy != 0);
        all.extend(ended.map(|(age, energy)| served(age, energy, 0, Some(Reason::Ended))));
        all.into_iter().collect()
    }

    /// An asset's valid contracts: purchases before sales, then by priority, then by age.
    fn merit_order(&self, asset: AssetNum, epoch: Epoch) -> Vec<u32> {
        let mut valid = self.terms.served(asset, epoch);
        valid.sort_by_key(|age| {
            let owned = self.terms.contract(*age);
            let sells = owned.contract.terms.direction == Direction::To;
            (sells, owned.priority_in(epoch), *age)
        });
        valid
    }

    /// The adjustments for an asset's lines, without ids. Reversals of obsolete lines come first.
    fn adjustments(
        &self,
        deal: &Allocation,
        asset: AssetNum,
        epoch: Epoch,
        part: Part,
        valid: &[u32],
    ) -> Result<Vec<Adjustment>, String> {
        let account = self.account(asset, epoch);
        let [upstream_from, upstream_to] = self.upstreams(asset, epoch);
        let mut should = Lines::default();
        if part == Part::All {
            for (line, has) in account.lines.iter() {
                let Subject::Metered(_) = line.subject else {
                    continue;
                };
                // Where its upstream is no longer that of the epoch, it moves.
                let [from, to] = match line.from == asset {
                    true => [asset, upstream_to],
                    false => [upstream_from, asset],
                };
                should.add(Line { from, to, ..*line }, *has);
            }
            let closed = account.figures(asset).close();
            let residuals = [
                (asset, upstream_from, true, closed.net_out),
                (asset, upstream_to, false, closed.end_out),
                (upstream_to, asset, true, closed.net_in),
                (upstream_from, asset, false, closed.end_in),
            ];
            for (from, to, net, mix) in residuals.into_iter().filter(|(.., mix)| mix.energy != 0) {
                let subject = Subject::Residual { net };
                should.add(Line { from, to, subject }, mix);
            }
        }
        for age in valid.iter().copied() {
            let dealt = deal.get(age);
            if dealt.energy == 0 {
                continue;
            }
            let owned = self.terms.contract(age);
            let [trade, counter] = match owned.contract.terms.direction {
                Direction::To => [(asset, owned.partner), (upstream_to, asset)],
                Direction::From => [(owned.partner, asset), (asset, upstream_from)],
            };
            for ((from, to), subject, co2) in [
                (trade, Subject::Contract(age), dealt.co2),
                (counter, Subject::Counter(age), dealt.counter_co2),
            ] {
                should.add(Line { from, to, subject }, EnergyCo2::new(dealt.energy, co2));
            }
        }
        let looked_at =
            |subject| part == Part::All || matches!(subject, Subject::Contract(_) | Subject::Counter(_));
        let gone = account.lines.iter().map(|(line, _)| *line);
        let gone = gone.filter(|line| looked_at(line.subject) && should.has(line).is_none());
        let gone = gone.map(|line| (line, EnergyCo2::default()));
        let mut made = Vec::new();
        for (line, should) in gone.chain(should.iter().copied()) {
            let has = account.lines.has(&line).unwrap_or_default();
            made.extend(self.adjustment(asset, epoch, &line, has, should)?);
        }
        Ok(made)
    }

    /// The adjusting statement (target minus booked), or `None` if they are equal.
    fn adjustment(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        line: &Line,
        has: EnergyCo2,
        should: EnergyCo2,
    ) -> Result<Option<Adjustment>, String> {
        let more = should - has;
        if more == EnergyCo2::default() {
            return Ok(None);
        }
        let mut made = self.made(asset, epoch, line, more)?;
        if let (Kind::Contract { value: worth, .. }, Subject::Contract(age)) =
            (&mut made.statement.kind, line.subject)
        {
            let terms = &self.terms.contract(age).contract.terms;
            let more = value(terms, should.energy) - value(terms, has.energy);
            *worth = MicroCurrency::new(more).map_err(|error| error.to_string())?;
        }
        Ok(Some(made))
    }

    /// A statement of one of `asset`'s lines, without id and value: one that takes back where the energy is less than nothing.
    fn made(&self, asset: AssetNum, epoch: Epoch, line: &Line, mix: EnergyCo2) -> Result<Adjustment, String> {
        let change = Change {
            line: *line,
            by: asset,
            mix,
        };
        let back = mix.energy < 0;
        let (from, to, mix) = match back {
            true => (line.to, line.from, -mix),
            false => (line.from, line.to, mix),
        };
        let by = if from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };
        let contract = |age: u32| self.terms.contract(age).contract.terms.id.clone();
        let kind = match line.subject {
            Subject::Metered(label) => {
                let book = self.books.get(&epoch);
                let label = book.map(|book| book.label_of(label).clone());
                Kind::Metered {
                    meter: by,
                    label: label.ok_or("the epoch has no statements")?,
                }
            }
            Subject::Residual { net } => Kind::Closing { by, net },
            Subject::Contract(age) => Kind::Contract {
                contract: contract(age),
                value: MicroCurrency::ZERO,
            },
            Subject::Counter(age) => Kind::Counter {
                contract: contract(age),
            },
        };
        let statement = Statement {
            id: StatementId {
                index: 0,
                position: 0,
            },
            from: self.names.name(from).clone(),
            to: self.names.name(to).clone(),
            epoch,
            energy: Wh::new(mix.energy).map_err(|error| error.to_string())?,
            co2eq: GramsCo2::new(mix.co2).map_err(|error| error.to_string())?,
            kind,
            back,
        };
        Ok(Adjustment { statement, change })
    }
}

/// Why a contract delivers nothing.
fn reason(delivered: &Delivered) -> Option<Reason> {
    delivered.reason.map(|why| match why {
        Why::Fulfilled => Reason::Fulfilled,
        Why::Exhausted => Reason::Exhausted,
        Why::BelowLoadMin => Reason::BelowLoadMin,
    })
}
