//! Draws conclusions from a survey.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::contract::Delivery;
use ledger::model::merit_order::cap;
use ledger::{AssetId, Epoch};

use super::case::{Case, Survey};
use super::deal::Deal;
use super::party::Flaws;

/// Some epochs, which needn't be consecutive.
#[derive(Clone, Copy)]
pub(super) struct Epochs {
    pub(super) count: usize,
    pub(super) first: u64,
    pub(super) last: u64,
}

impl Epochs {
    pub(super) fn of(ascending: impl IntoIterator<Item = u64>) -> Option<Epochs> {
        let all = Vec::from_iter(ascending);
        Some(Epochs {
            count: all.len(),
            first: *all.first()?,
            last: *all.last()?,
        })
    }
}

/// A partner or rival, and the epochs in which its values are missing or estimated.
pub(super) struct Flawed<'a> {
    pub(super) asset: &'a AssetId,
    pub(super) is_rival: bool,
    pub(super) epochs: Epochs,
}

/// What was found for one PPA.
#[derive(Default)]
pub(super) struct Findings<'a> {
    pub(super) missing: Vec<Flawed<'a>>,
    pub(super) estimated: Vec<Flawed<'a>>,
    /// The numbers of epochs with energy before and after it that no PPA of its parties covers.
    pub(super) before_start: usize,
    pub(super) after_end: usize,
    /// The epochs in which it is firm, but which nothing causes to be sealed.
    pub(super) unsealed: Option<Epochs>,
    /// The epochs in which a cap that now has room may have limited it.
    pub(super) capped: Vec<Epoch>,
}

struct Evidence<'c, 'a> {
    case: &'c Case<'a>,
    survey: &'c Survey<'a>,
    flaws: BTreeMap<&'a AssetId, Flaws>,
    /// The epochs of the period in which the asset's meters show energy.
    with_energy: BTreeSet<u64>,
    /// Those in which anything was booked to it.
    with_journal: BTreeSet<u64>,
    /// Those for which the bill itself awaits a firm contract's seal.
    awaited: BTreeSet<Epoch>,
    /// The first epoch that hasn't ended.
    current: u64,
}

/// The findings for each of the case's PPAs, in order.
pub(super) fn of<'a>(case: &Case<'a>, survey: &Survey<'a>, epoch_ms: u64, current: u64) -> Vec<Findings<'a>> {
    let Case {
        ledger,
        asset,
        period,
        ..
    } = case;
    let parties = survey.parties.iter();
    let journals = ledger.epochs_of(asset, Epoch::new(period.end).ok(), period.clone().count());
    let evidence = Evidence {
        case,
        survey,
        flaws: parties
            .map(|(asset, party)| (*asset, party.flaws(&survey.observations, epoch_ms)))
            .collect(),
        with_energy: survey.own.epochs_with_energy(&survey.observations),
        with_journal: journals.into_iter().map(Epoch::get).collect(),
        awaited: ledger.firm_epochs(period.clone(), Some(asset)).collect(),
        current,
    };

    let mut all = Vec::new();
    for deal in &case.deals {
        let capped = deal
            .ppa
            .versions()
            .flat_map(|version| survey.observations.capped_epochs(&version.id));
        all.push(Findings {
            missing: evidence.flawed(deal, |flaws| &flaws.missing),
            estimated: evidence.flawed(deal, |flaws| &flaws.estimated),
            unsealed: evidence.unsealed(deal),
            capped: capped.collect(),
            ..Findings::default()
        });
    }
    evidence.count_uncovered(&mut all);
    all
}

impl<'a> Evidence<'_, 'a> {
    /// Whether other values of a partner or rival could change what the PPA delivers in this epoch.
    fn could_deliver(&self, deal: &Deal<'_>, epoch: u64) -> bool {
        if !self.case.period.contains(&epoch) || !deal.is_active_in(epoch) {
            return false;
        }

        let has_meter = self.survey.own.has_reported || !self.with_energy.is_empty();
        let takes_everything = !deal.depends_on(self.case.asset);
        if has_meter && !takes_everything {
            return self.with_energy.contains(&epoch);
        }
        if !has_meter && takes_everything && epoch < self.current {
            return true;
        }
        self.with_journal.contains(&epoch)
    }

    fn flawed(&self, deal: &Deal<'a>, kind: fn(&Flaws) -> &BTreeSet<u64>) -> Vec<Flawed<'a>> {
        let Some(partner) = self.case.deciding_partner(deal) else {
            return Vec::new();
        };
        let relevant = |asset: &AssetId| {
            let epochs = kind(&self.flaws[asset]).range(deal.span()).copied();
            Vec::from_iter(epochs.filter(|epoch| self.could_deliver(deal, *epoch)))
        };

        let mut found = Vec::new();
        if let Some(epochs) = Epochs::of(relevant(partner)) {
            found.push(Flawed {
                asset: partner,
                is_rival: false,
                epochs,
            });
        }

        let mut rivals = BTreeMap::<_, Vec<_>>::new();
        for (rival, other) in self.case.rivals(deal) {
            rivals.entry(rival).or_default().push(other);
        }
        for (asset, others) in rivals {
            let mut epochs = relevant(asset);
            epochs.retain(|epoch| others.iter().any(|other| other.precedes(deal, *epoch)));
            if let Some(epochs) = Epochs::of(epochs) {
                found.push(Flawed {
                    asset,
                    is_rival: true,
                    epochs,
                });
            }
        }
        found
    }

    /// A firm PPA that began long before the founding causes no seals, and a bill is final without them.
    fn unsealed(&self, deal: &Deal<'_>) -> Option<Epochs> {
        // Without a start it is valid since 1970, which nobody means.
        if deal.terms.delivery != Delivery::Firm || deal.span().start == 0 || self.case.ledger.rules() < 2 {
            return None;
        }

        let ended = self.case.period.start..self.case.period.end.min(self.current);
        let is_forgotten = |epoch: &Epoch| {
            let terms = deal.ppa.terms_in(*epoch);
            let delivers = cap(terms, 0, deal.delivered) >= terms.load_min.wide().max(1);
            delivers && !self.survey.observations.is_booked(*epoch) && !self.awaited.contains(epoch)
        };
        Epochs::of(
            deal.active_epochs(&ended)
                .flat_map(Epoch::new)
                .filter(is_forgotten)
                .map(Epoch::get),
        )
    }

    /// Attributes each uncovered epoch to the parties' next PPA, or else to their last one.
    fn count_uncovered(&self, all: &mut [Findings<'a>]) {
        let mut by_parties = BTreeMap::<_, Vec<_>>::new();
        for (place, deal) in self.case.deals.iter().enumerate() {
            by_parties
                .entry((deal.seller, deal.buyer))
                .or_default()
                .push((deal.span(), place));
        }

        for mut spans in by_parties.into_values() {
            spans.sort_by_key(|(span, _)| span.start);
            let mut covered_until = 0;
            let mut ends_last = 0;
            for (span, place) in spans {
                if covered_until < span.start {
                    all[place].before_start = self.with_energy.range(covered_until..span.start).count();
                }
                if covered_until < span.end {
                    covered_until = span.end;
                    ends_last = place;
                }
            }
            all[ends_last].after_end = self.with_energy.range(covered_until..).count();
        }
    }
}
