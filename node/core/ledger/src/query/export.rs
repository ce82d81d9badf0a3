//! Exports: the state as a stream of events, from which the actors rebuild their shadow ledger.
//!
//! Actors that start from an export have the same state as actors that saw every event. An export shares its
//! data with the ledger and yields events lazily, because the events of ten million open statements would
//! take gigabytes.

use crate::base::chunks::Chunks;
use crate::base::shared::Shared;
use crate::base::units::Epoch;
use crate::log::event::{Event, JournalImage};
use crate::model::asset::{self, AssetId, Handle, Links, ROOT_HANDLE};
use crate::model::balancing_rule::Rule;
use crate::model::by_epoch::ByEpoch;
use crate::model::contract;
use crate::model::reading::MeterDirection;
use crate::model::roster::RosterId;
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use crate::state::markets::Markets;
use crate::state::rules_version::{InForce, Rules};
use crate::state::symbols::SymbolTable;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A point-in-time export of the state.
#[derive(Debug)]
pub struct Export {
    assets: Chunks<asset::Record>,
    contracts: Chunks<contract::Record>,
    /// The PPAs' contract numbers, by age.
    firsts: Chunks<u32>,
    rosters: Vec<(RosterId, Arc<[AssetId]>)>,
    books: Vec<(Epoch, Arc<Book>)>,
    in_force: InForce,
    /// The upstreams that differ between epochs.
    dated: BTreeMap<Handle, ByEpoch<Links>>,
    directions: BTreeMap<Handle, MeterDirection>,
    /// The markets, and the length of an epoch.
    markets: Option<(Shared<Markets>, u64)>,
    /// Whether the export omits all that doesn't belong to the epochs of its books.
    is_partial: bool,
}

impl Ledger {
    /// Exports the state needed to rebuild the shadow ledger.
    pub fn export(&self) -> Export {
        let rosters = self.rosters.iter();
        let books = self.epochs.iter();
        Export {
            rosters: rosters
                .map(|(id, roster)| (*id, Arc::clone(&roster.meters)))
                .collect(),
            books: books.map(|(epoch, book)| (*epoch, Arc::clone(book))).collect(),
            dated: self.assets.dated().clone(),
            directions: self.safeguards.directions.clone(),
            markets: self.epoch_ms().map(|ms| (self.markets.clone(), ms)),
            is_partial: false,
            ..self.export_epochs(&[])
        }
    }

    /// Exports some epochs for the shadow ledger: contract bookings, journals and approvals. Like every
    /// export, it has the tables that resolve the numbers in statements, and the rules in force.
    pub fn export_epochs(&self, epochs: &[Epoch]) -> Export {
        let book = |epoch: &Epoch| Some((*epoch, Arc::clone(self.epochs.get(epoch)?)));
        Export {
            assets: self.assets.records().clone(),
            contracts: self.contracts.records().clone(),
            firsts: self.contracts.firsts().clone(),
            rosters: Vec::new(),
            books: epochs.iter().filter_map(book).collect(),
            in_force: self.in_force.clone(),
            dated: BTreeMap::new(),
            directions: BTreeMap::new(),
            markets: None,
            is_partial: true,
        }
    }
}

impl Export {
    /// Moves each epoch that has seals into an export of its own, like that of [`Ledger::export_epochs`], so
    /// that it can be read on demand.
    pub fn split_off_sealed(&mut self) -> Vec<(Epoch, Export)> {
        let sealed = self.books.extract_if(.., |(_, book)| book.sealed > 0);
        let export = |(epoch, book)| {
            let export = Export {
                assets: self.assets.clone(),
                contracts: self.contracts.clone(),
                firsts: self.firsts.clone(),
                rosters: Vec::new(),
                books: vec![(epoch, book)],
                in_force: self.in_force.clone(),
                dated: BTreeMap::new(),
                directions: BTreeMap::new(),
                markets: None,
                is_partial: true,
            };
            (epoch, export)
        };
        sealed.map(export).collect()
    }

    /// Yields the rules version, assets, rosters, balancing and audit rules, contracts with their bookings,
    /// and markets. Then, for each epoch, it yields the journal images and approvals by asset, and the open
    /// statements in booking order. Under rules 1, sealed statements are omitted, because a journal's image
    /// carries their balance and frontier. The root's journals are omitted too, because the root is never
    /// sealed and is never a contract partner.
    pub fn events(&self) -> impl Iterator<Item = Event> + '_ {
        let rules = self.in_force.rules.number();
        let adopted = (rules > 1 && !self.is_partial).then_some(Event::RulesAdopted { rules });
        let added = self.named().map(|record| Event::AssetAdded {
            asset: record.asset.id.clone(),
        });
        let rosters = self.rosters.iter().map(|(roster, meters)| Event::RosterAdded {
            roster: *roster,
            meters: Arc::clone(meters),
        });
        let contracts = self.exported_contracts().flat_map(|record| self.contract(record));
        let markets = self
            .markets
            .iter()
            .flat_map(|(markets, epoch_ms)| markets.events(*epoch_ms));
        let books = self
            .books
            .iter()
            .flat_map(|(epoch, book)| self.book(*epoch, book));

        adopted
            .into_iter()
            .chain(added)
            .chain(rosters)
            .chain(self.asset_settings())
            .chain(contracts)
            .chain(markets)
            .chain(books)
    }

    /// The assets' balancing rules, their meters' directions and their audit rules.
    fn asset_settings(&self) -> impl Iterator<Item = Event> + '_ {
        let ruled = self
            .named()
            .filter(|record| record.asset.rule != Default::default());
        let rules = ruled.map(|record| Event::RuleSet {
            asset: record.asset.id.clone(),
            rule: record.asset.rule.clone(),
        });
        let dated_rules = self
            .dated
            .iter()
            .flat_map(|(asset, dated)| self.dated_rules(*asset, dated));

        let directions = self
            .directions
            .iter()
            .map(|(meter, direction)| Event::DirectionSet {
                meter: self.assets.at(*meter as usize).asset.id.clone(),
                direction: *direction,
                by_rule_of: None,
            });

        let audited = self
            .named()
            .filter(|record| record.asset.audit != Default::default());
        let audits = audited.map(|record| Event::AuditRuleSet {
            asset: record.asset.id.clone(),
            rule: record.asset.audit.clone(),
        });

        rules.chain(dated_rules).chain(directions).chain(audits)
    }

    /// All versions of all contracts. A partial export has only the PPAs' first versions, because it has
    /// only bookings, which later versions don't keep.
    fn exported_contracts(&self) -> impl Iterator<Item = &contract::Record> {
        let (all, firsts) = if self.is_partial {
            (None, Some(self.firsts.iter()))
        } else {
            (Some(self.contracts.iter()), None)
        };
        let firsts = firsts
            .into_iter()
            .flatten()
            .map(|number| self.contracts.at(*number as usize));
        all.into_iter().flatten().chain(firsts)
    }

    /// All assets except the root, which comes first. A partial export announces none.
    fn named(&self) -> impl Iterator<Item = &asset::Record> {
        let count = if self.is_partial { 1 } else { self.assets.len() };
        self.assets.iter().take(count).skip(1)
    }

    /// An asset's rules, each with its first epoch, starting at epoch 0.
    fn dated_rules<'a>(
        &'a self,
        asset: Handle,
        dated: &'a ByEpoch<Links>,
    ) -> impl Iterator<Item = Event> + 'a {
        let id = |handle: Handle| self.assets.at(handle as usize).asset.id.clone();
        dated.iter().map(move |(valid_from, links)| Event::RuleSetFrom {
            asset: id(asset),
            rule: Rule {
                from: links.from().map(id),
                to: links.to().map(id),
            },
            valid_from,
        })
    }

    fn contract(&self, record: &contract::Record) -> impl Iterator<Item = Event> + use<> {
        let mut terms = None;
        let mut history = None;
        let mut cap_use = None;
        if !self.is_partial {
            cap_use = record.cap_use.as_ref().map(|cap_use| Event::CapUseRestored {
                contract: record.contract.terms.id.clone(),
                booked: cap_use.bookings(),
            });
            terms = Some(self.contract_terms(record));
            history = record.history.as_ref().map(|history| Event::CourseRestored {
                contract: record.contract.terms.id.clone(),
                status: history.status.clone(),
                end: history.end,
                priority: history.priority.clone(),
            });
        }

        // A whole year may be in memory, so a partial export looks up its epochs.
        let booked: Vec<(Epoch, i128)> = if self.is_partial {
            let booked_in = |(epoch, _): &(Epoch, _)| Some((*epoch, record.booked.get(*epoch)?));
            self.books.iter().filter_map(booked_in).collect()
        } else {
            record.booked.iter().collect()
        };
        let restored = (!booked.is_empty()).then(|| Event::ContractRestored {
            contract: record.contract.terms.id.clone(),
            booked,
        });
        terms.into_iter().chain(history).chain(cap_use).chain(restored)
    }

    /// The event that creates a contract: as a PPA's first version, or as a replacement.
    fn contract_terms(&self, record: &contract::Record) -> Event {
        let first = self.contracts.at(*self.firsts.at(record.age as usize) as usize);
        if std::ptr::eq(first, record) {
            Event::ContractSet {
                contract: record.contract.clone(),
            }
        } else {
            Event::ContractReplaced {
                ppa: first.contract.terms.id.clone(),
                terms: record.contract.terms.clone(),
            }
        }
    }

    fn book<'a>(&'a self, epoch: Epoch, book: &'a Book) -> impl Iterator<Item = Event> + 'a {
        let symbols = SymbolTable {
            assets: &self.assets,
            contracts: &self.contracts,
            labels: book.labels.all(),
        };

        let own = book.journals.iter().filter(|(asset, _)| *asset != ROOT_HANDLE);
        let images = own.filter_map(move |(asset, journal)| {
            let newest = journal.seals().last()?;
            Some(Event::JournalRestored(Box::new(JournalImage {
                asset: symbols.asset(asset).clone(),
                epoch,
                newest: (Arc::clone(&newest.seal), newest.digest),
                sealed: book.sealed_balance(asset, journal),
                frontier: journal.frontier(),
            })))
        });

        let approvals = book.approvals.iter().flat_map(move |(asset, auditors)| {
            auditors.iter().map(move |auditor| Event::Approved {
                asset: symbols.asset(*asset).clone(),
                epoch,
                auditor: *auditor,
            })
        });

        let looks_back = book.rules.is_some_and(Rules::looks_back);
        // Skip the statements of a fully sealed epoch, unless its rules need the sealed ones.
        let count = if book.open.is_empty() && !looks_back {
            0
        } else {
            book.statements.len()
        };
        let statements = (0..).zip(book.statements.iter().take(count));
        let open = statements.filter_map(move |(number, stored)| {
            let open = [stored.from, stored.to].map(|asset| is_open(book, asset, number));
            (looks_back || open.contains(&true)).then(|| Event::OpenRestored {
                statement: symbols.statement(epoch, &stored),
                open,
            })
        });

        let rules = self.in_force.of_epoch(epoch, book.rules);
        let rules = (book.sealed > 0 && rules >= Rules::Three).then(|| Event::EpochRulesRestored {
            epoch,
            rules: rules.number(),
        });

        let clearings = book.clearings.values();
        let clearings = clearings.map(|record| Event::ClearingRestored(Arc::clone(&record.cleared)));

        images.chain(rules).chain(approvals).chain(open).chain(clearings)
    }
}

/// Whether a statement of an asset's journal is past its watermark.
fn is_open(book: &Book, asset: Handle, number: u32) -> bool {
    // Statement numbers ascend in booking order, so comparing with the first unsealed one is enough.
    let first = || book.journals.get(asset)?.open_entries().first();
    asset != ROOT_HANDLE && book.open.contains(asset) && first().is_some_and(|first| *first <= number)
}
