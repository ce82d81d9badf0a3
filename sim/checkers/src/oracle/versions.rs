//! The versions of a PPA (docs/internals/rules.md, "Versions of a contract").

use super::model::{Contract, Oracle, Refused, Terms, refuse_if};

/// The request for a PPA's next version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement {
    pub(crate) contract: String,
    pub(crate) new_id: String,
    pub(crate) price: i64,
    pub(crate) energy: i64,
    pub(crate) valid_from: Option<u64>,
    pub(crate) drop_later: bool,
}

impl Contract {
    /// All versions, in order of creation.
    pub(super) fn versions(&self) -> impl Iterator<Item = &Terms> {
        std::iter::once(&self.terms).chain(&self.later)
    }

    pub(super) fn version(&self, id: &str) -> Option<&Terms> {
        self.versions().find(|terms| terms.id == id)
    }

    /// The version in force in an epoch: the most recently created one that has begun. Earlier epochs count
    /// as the PPA's first.
    pub(crate) fn terms_in(&self, epoch: u64) -> &Terms {
        let epoch = self.terms.valid_from.max(Some(epoch));
        self.later
            .iter()
            .rfind(|terms| terms.valid_from <= epoch)
            .unwrap_or(&self.terms)
    }

    /// The versions in force in this epoch or a later one, some of them repeatedly.
    pub(super) fn terms_since(&self, epoch: u64) -> impl Iterator<Item = &Terms> {
        self.versions()
            .map(move |terms| self.terms_in(epoch.max(terms.first_epoch())))
    }

    /// The terms with which it counts for the bounds on contracts, from an epoch on.
    pub(super) fn largest_since(&self, epoch: u64) -> Terms {
        let greatest = |figure: fn(&Terms) -> i64| self.terms_since(epoch).map(figure).max().unwrap_or(0);
        Terms {
            energy: greatest(|terms| terms.energy),
            price: greatest(|terms| terms.price.abs()),
            ..self.terms.clone()
        }
    }
}

impl Oracle {
    /// The PPA that has a version with this id.
    pub fn ppa(&self, id: &str) -> Option<&Contract> {
        self.contracts
            .get(id)
            .or_else(|| self.contracts.values().find(|ppa| ppa.version(id).is_some()))
    }

    /// The id of a version's PPA. An unknown id stands for itself.
    pub(super) fn ppa_id(&self, id: &str) -> String {
        self.ppa(id).map_or(id, |ppa| &ppa.terms.id).to_owned()
    }

    /// The PPA that a replacement changes, and the version that it would create now.
    pub(super) fn next_version(&self, new: &Replacement) -> Result<(&Contract, Terms), Refused> {
        let ppa = self.ppa(&new.contract).ok_or("unknown_contract")?;
        let newest = ppa.later.last().unwrap_or(&ppa.terms);
        refuse_if(newest.id != new.contract, "contract_changed")?;

        let requested = new.valid_from.unwrap_or(self.next_epoch());
        let from = requested.max(ppa.terms.first_epoch());
        let has_ended = ppa.status(from) == "cancelled" || ppa.terms.last_epoch() < from;
        refuse_if(ppa.was_never_confirmed() || has_ended, "contract_status")?;
        let has_later_version = ppa.terms_since(from).any(|terms| terms.first_epoch() > from);
        refuse_if(has_later_version && !new.drop_later, "later_change")?;
        refuse_if(self.ppa(&new.new_id).is_some(), "contract_exists")?;
        refuse_if(new.energy < 0, "out_of_range")?;

        let version = Terms {
            id: new.new_id.clone(),
            price: new.price,
            energy: new.energy,
            valid_from: Some(from),
            ..ppa.terms.clone()
        };
        Ok((ppa, version))
    }

    /// Adds a PPA's next version, and returns its first epoch.
    pub(super) fn replace_contract(&mut self, new: &Replacement) -> Result<u64, Refused> {
        let (ppa, version) = self.next_version(new)?;
        let id = ppa.terms.id.clone();
        let from = version.first_epoch();
        self.created.push(version.id.clone());
        self.contracts.entry(id).and_modify(|ppa| ppa.later.push(version));
        Ok(from)
    }

    /// Whether a new version concerns only the two sides ("Versions and consent"). A price moves energy only
    /// in resale, which takes a side that both buys and sells.
    pub(super) fn is_only_a_price(&self, ppa: &Contract, version: &Terms) -> bool {
        let from = version.first_epoch();
        let trades = || {
            let valid = self.contracts.values().filter(|other| other.is_valid_since(from));
            valid.chain([ppa]).map(Contract::seller_and_buyer)
        };
        let resells = |side: &String| {
            trades().any(|[seller, _]| seller == side) && trades().any(|[_, buyer]| buyer == side)
        };

        ppa.terms_since(from).all(|terms| terms.energy == version.energy)
            && !ppa.terms.sides().into_iter().any(resells)
    }
}
