//! The rules and contracts that express a community's terms.
//!
//! docs/internals/formats.md, "The layout in the ledger", lists the assets and what each is for.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::units::EPOCHS;
use ledger::model::contract::{self, Direction};
use ledger::{AssetId, ContractId, Epoch, MicroCurrency, ROOT, Wh};

use super::ids::Ids;
use crate::calendar::{ALWAYS, Span};
use crate::error::Error;
use crate::terms::{Delivery, Member, Terms};

/// An open end. A cancellation can't be undone, but it can be moved here.
pub(super) const NEVER: u64 = EPOCHS - 1;
/// Watt-hours per quarter-hour. No member of a study has more, and 2^18 such contracts are within the
/// ledger's bounds.
const UNLIMITED: i64 = 1 << 32;
/// The ledger's bound on the sum of an operator's firm contracts.
const MAX_FIRM: i64 = 1 << 40;
/// Sharing is served after all agreements.
const SHARING_PRIORITY: i64 = 1_000_000;

/// The upstreams `from` and `to`.
pub(super) type Rule = [Option<AssetId>; 2];
/// An asset's rules, each with its first epoch, from epoch 0 on. Neighbours differ.
pub(super) type History = Vec<(u64, Rule)>;

pub(super) fn epoch(number: u64) -> Epoch {
    Epoch::new(number.min(NEVER)).unwrap_or_default()
}

/// The common epochs, which may be none. An open end becomes [`NEVER`].
pub(super) fn overlap(one: &Span, other: &Span) -> Span {
    one.start.max(other.start)..one.end.min(other.end).min(NEVER)
}

/// A contract without its id.
pub(super) struct Contract {
    /// `None` for a part of the pool.
    pub(super) agreement: Option<String>,
    seller: AssetId,
    pub(super) buyer: AssetId,
    delivery: contract::Delivery,
    energy: Wh,
    pub(super) priority: i64,
    pub(super) span: Span,
}

impl Contract {
    pub(super) fn has_fixed_share(&self) -> bool {
        matches!(self.delivery, contract::Delivery::Shared { share: Some(_) })
    }

    /// Its terms have no end, which could never move. A cancellation ends it instead.
    pub(super) fn terms(&self, id: ContractId) -> contract::Terms {
        contract::Terms {
            id,
            asset: self.seller.clone(),
            partner: self.buyer.clone(),
            direction: Direction::To,
            delivery: self.delivery,
            energy: self.energy,
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from: Some(epoch(self.span.start)),
            valid_until: None,
            price: MicroCurrency::ZERO,
        }
    }
}

#[derive(Default)]
pub(super) struct Wanted {
    /// Of two rules for one epoch, the later one applies.
    rules: BTreeMap<AssetId, Vec<(Span, Rule)>>,
    /// Those of a pool are sorted by their start. Their ages must ascend, since they break its ties.
    pub(super) contracts: Vec<Contract>,
}

impl Wanted {
    pub(super) fn new(ids: &Ids, terms: &Terms) -> Result<Wanted, Error> {
        let mut wanted = Wanted::default();
        wanted.rules.entry(ids.community()).or_default();
        for member in &terms.members {
            let asset = ids.member(&member.id)?;
            wanted.link(&asset, ALWAYS, &ROOT, Some(&ids.community()));
            for meter in &member.meters {
                wanted.link(
                    &ids.meter(&meter.id)?,
                    overlap(&meter.span, &member.span),
                    &asset,
                    None,
                );
            }
        }
        wanted.add_agreements(ids, terms)?;
        wanted.add_shares(ids, terms)?;
        Ok(wanted)
    }

    /// Gives an asset these upstreams in a span: `from` for its need, and `to` for its surplus.
    fn link(&mut self, asset: &AssetId, span: Span, from: &AssetId, to: Option<&AssetId>) {
        let rule = [Some(from.clone()), to.cloned()];
        self.rules.entry(asset.clone()).or_default().push((span, rule));
    }

    /// Each agreement ranks behind the earlier ones of its seller and of its buyer, so no tie is left to the
    /// contracts' ages.
    fn add_agreements(&mut self, ids: &Ids, terms: &Terms) -> Result<(), Error> {
        let mut last_sale_priority = vec![0_i64; terms.members.len()];
        let mut last_purchase_priority = vec![0; terms.members.len()];
        let mut firm_wh = 0_i64;
        for agreement in &terms.agreements {
            let seller = &terms.members[agreement.seller];
            let buyer = &terms.members[agreement.buyer];
            let span = overlap(&agreement.span, &overlap(&seller.span, &buyer.span));
            // A contract for difference delivers nothing, so the ledger has no contract for it.
            if span.is_empty() || agreement.difference.is_some() {
                continue;
            }

            let at_most = agreement.at_most.unwrap_or(UNLIMITED);
            let (delivery, energy) = match agreement.delivery {
                Delivery::Matched => (contract::Delivery::Matched, at_most.min(UNLIMITED)),
                Delivery::AsAvailable => (contract::Delivery::AsAvailable, at_most.min(UNLIMITED)),
                Delivery::Firm => (contract::Delivery::Firm, at_most),
            };
            let sales = self.separate_sales(ids, seller, &span)?;
            if delivery == contract::Delivery::Firm {
                firm_wh = firm_wh.saturating_add(energy);
                // What a firm seller lacks must come from the grid, not from the pool.
                let surplus = ids.asset("surplus", &seller.id)?;
                self.link(&surplus, ALWAYS, &ROOT, Some(&ids.community()));
                self.link(&sales, span.clone(), &ROOT, Some(&surplus));
                self.link(&ids.member(&seller.id)?, span.clone(), &ROOT, Some(&surplus));
            }
            let energy = match Wh::new(energy) {
                Ok(energy) if firm_wh <= MAX_FIRM => energy,
                _ => {
                    return Err(Error::Layout(format!(
                        "with `{}`, the firm agreements exceed {MAX_FIRM} Wh per quarter-hour; lower its `at_most`",
                        agreement.id
                    )));
                }
            };

            let priority =
                last_sale_priority[agreement.seller].max(last_purchase_priority[agreement.buyer]) + 1;
            last_sale_priority[agreement.seller] = priority;
            last_purchase_priority[agreement.buyer] = priority;
            self.contracts.push(Contract {
                agreement: Some(agreement.id.clone()),
                seller: sales,
                buyer: ids.member(&buyer.id)?,
                delivery,
                energy,
                priority,
                span,
            });
        }
        Ok(())
    }

    /// Gives a seller's surplus an asset of its own, which it returns. With one asset, the member would
    /// resell what it buys.
    fn separate_sales(&mut self, ids: &Ids, seller: &Member, span: &Span) -> Result<AssetId, Error> {
        let house = ids.asset("house", &seller.id)?;
        let sales = ids.asset("sales", &seller.id)?;
        if !self.rules.contains_key(&sales) {
            self.link(&house, ALWAYS, &ids.member(&seller.id)?, Some(&sales));
            self.link(&sales, ALWAYS, &ROOT, Some(&ids.community()));
        }
        for meter in &seller.meters {
            self.link(&ids.meter(&meter.id)?, overlap(&meter.span, span), &house, None);
        }
        Ok(sales)
    }

    /// A pool is ordered by the date of joining, so that a new member only appends a contract.
    fn add_shares(&mut self, ids: &Ids, terms: &Terms) -> Result<(), Error> {
        let mut shares = Vec::new();
        for member in &terms.members {
            let spans = member
                .shares
                .iter()
                .map(|share| (overlap(&share.span, &member.span), member, share));
            shares.extend(spans.filter(|(span, _, share)| !span.is_empty() && share.share != Some(0)));
        }
        shares.sort_by_key(|(span, member, _)| (span.start, member.span.start));

        for (span, member, share) in shares {
            self.contracts.push(Contract {
                agreement: None,
                seller: ids.community(),
                buyer: ids.member(&member.id)?,
                delivery: contract::Delivery::Shared { share: share.share },
                energy: Wh::new(UNLIMITED).unwrap_or_default(),
                priority: SHARING_PRIORITY + i64::from(share.group),
                span,
            });
        }
        Ok(())
    }

    pub(super) fn assets(&self) -> impl Iterator<Item = &AssetId> {
        self.rules.keys()
    }

    /// An asset that the terms don't have is below the root.
    pub(super) fn history(&self, asset: &AssetId) -> History {
        let rules = self.rules.get(asset).map_or(&[][..], Vec::as_slice);
        let edges = rules.iter().flat_map(|(span, _)| [span.start, span.end]);
        let edges: BTreeSet<u64> = edges.chain([0]).filter(|edge| *edge < NEVER).collect();
        let rule_from = |edge: u64| {
            let rule = rules.iter().rfind(|(span, _)| span.contains(&edge));
            (edge, rule.map(|(_, rule)| rule.clone()).unwrap_or_default())
        };
        let mut history: History = edges.into_iter().map(rule_from).collect();
        history.dedup_by(|(_, next), (_, last)| next == last);
        history
    }
}
