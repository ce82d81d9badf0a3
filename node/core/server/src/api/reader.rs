//! Who is reading, and which assets and contracts its grants let it see.
//!
//! A [`Reader`] with roles is only a key. Every question takes the ledger, so that the grants of that moment
//! decide.

use std::collections::BTreeSet;

use ledger::model::asset::Asset;
use ledger::model::contract::Terms;
use ledger::{AssetId, Epoch, Ledger, PublicKey, ROOT, Role, Scope, Statement};

/// On whose behalf a response is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    /// Any client of a cluster whose reads are not private, and the admin and the gateways of a cluster that
    /// one operator founded.
    Unrestricted,
    /// A client of a private cluster that has not been identified. It sees no asset.
    Anonymous,
    /// The key that signed the request's token or envelope.
    Key(PublicKey),
}

/// How much of an asset is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// Everything: its journals, seals and contracts.
    Whole,
    /// The asset's description and its own meter's values.
    Values,
}

impl Part {
    fn roles(self) -> &'static [Role] {
        match self {
            Part::Whole => &[Role::Operator, Role::Reader, Role::Auditor],
            Part::Values => Role::READING_VALUES,
        }
    }
}

impl Reader {
    /// The holder of a key, where reads are private.
    pub(crate) fn of(ledger: &Ledger, key: PublicKey) -> Reader {
        if ledger.access().is_unrestricted(&key) && !is_revoked(ledger, &key) {
            return Reader::Unrestricted;
        }
        Reader::Key(key)
    }

    /// The key, if its roles decide what the client reads.
    pub(crate) fn key(self) -> Option<PublicKey> {
        match self {
            Reader::Key(key) => Some(key),
            Reader::Unrestricted | Reader::Anonymous => None,
        }
    }

    /// Whether its key passes a test. A revoked key passes none, even if an audit rule still lists it.
    pub(crate) fn passes(self, ledger: &Ledger, test: impl FnOnce(&PublicKey) -> bool) -> bool {
        match self {
            Reader::Unrestricted => true,
            Reader::Anonymous => false,
            Reader::Key(key) => !is_revoked(ledger, &key) && test(&key),
        }
    }

    /// Whether the reader has one of these roles on `*`.
    pub(crate) fn has_everywhere(self, ledger: &Ledger, roles: &[Role]) -> bool {
        self.passes(ledger, |key| {
            let holds = |role: &Role| ledger.access().holds_on(key, *role, &Scope::All {});
            roles.iter().any(holds)
        })
    }

    /// Whether the reader may read the whole of every asset.
    pub(crate) fn reads_all(self, ledger: &Ledger) -> bool {
        self.has_everywhere(ledger, Part::Whole.roles())
    }

    /// Whether the reader may read this part of an asset, which need not exist.
    pub(crate) fn reads(self, ledger: &Ledger, part: Part, asset: &AssetId) -> bool {
        // The root's journal has everybody's values, so a prefix that happens to match its id must not open
        // it.
        if *asset == *ROOT {
            return self.reads_all(ledger);
        }
        self.passes(ledger, |key| {
            let holds = |role: &Role| ledger.access().holds(key, *role, asset);
            part.roles().iter().any(holds) || ledger.audits(key, asset)
        })
    }

    /// Whether the reader reads an asset only as a customer does: by the role `reader`, and not on `*`.
    pub(crate) fn is_customer_of(self, ledger: &Ledger, asset: &AssetId) -> bool {
        self.key().is_some_and(|key| {
            let holds = |role| ledger.access().holds(&key, role, asset);
            let reads_more = holds(Role::Operator) || holds(Role::Auditor) || ledger.audits(&key, asset);
            holds(Role::Reader) && !reads_more && !self.reads_all(ledger)
        })
    }

    /// Whether an asset's epoch is withheld from its customer, because a backdated move gave values in it to
    /// somebody else. A journal forgets nothing, so a former tenant would read the next one's consumption. An
    /// epoch that isn't loaded counts as withheld.
    pub(crate) fn is_withheld(self, ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> bool {
        /// The number of statements read at once.
        const PAGE: usize = 1_000;
        if !self.is_customer_of(ledger, asset) {
            return false;
        }
        let is_foreign = |statement: &Statement| self.is_foreign(ledger, asset, statement);
        let offsets = (0..ledger.journal_len(asset, epoch)).step_by(PAGE);
        let mut pages = offsets.filter_map(|offset| ledger.journal_page(asset, epoch, offset, PAGE));
        ledger.uncached_files(epoch).is_some() || pages.any(|page| page.statements.iter().any(is_foreign))
    }

    /// Whether a statement in an asset's journal is of a meter or group that it may not read, and that is no
    /// longer below the asset in that epoch. This also looks through one group in between, as a community
    /// puts between a seller and its meters.
    pub(crate) fn is_foreign(self, ledger: &Ledger, asset: &AssetId, statement: &Statement) -> bool {
        let epoch = statement.epoch;
        let is_hidden = |owner: &AssetId| !self.reads(ledger, Part::Values, owner);
        let leads_here =
            |above: &AssetId| above == asset || ledger.upstreams_in(above, epoch).contains(asset);
        let has_left =
            |owner: &AssetId| !ledger.upstreams_in(owner, epoch).iter().any(leads_here) && is_hidden(owner);
        let group = statement.closing().filter(|group| is_hidden(group));
        statement.meter().or(group).is_some_and(has_left)
            || group
                .and_then(|group| ledger.journal(group, epoch))
                .is_some_and(|journal| {
                    journal
                        .statements
                        .iter()
                        .filter_map(Statement::meter)
                        .any(has_left)
                })
    }

    /// Whether the reader may read either side of a contract.
    pub(crate) fn reads_contract(self, ledger: &Ledger, terms: &Terms) -> bool {
        self.reads(ledger, Part::Whole, &terms.asset) || self.reads(ledger, Part::Whole, &terms.partner)
    }

    /// [`Reader::reads`] for all assets at once, so that a long list can be filtered without holding the
    /// ledger.
    pub(crate) fn readable(self, ledger: &Ledger, part: Part) -> Readable {
        let mut readable = Readable {
            all: self.reads_all(ledger),
            ..Readable::default()
        };
        let Some(key) = self.key().filter(|key| !readable.all && !is_revoked(ledger, key)) else {
            return readable;
        };
        let roles = part.roles().iter();
        for scope in roles.flat_map(|role| ledger.access().scopes(&key, *role)) {
            match scope {
                Scope::Asset { asset } => drop(readable.assets.insert(asset.clone())),
                wide => readable.wide.push(wide.clone()),
            }
        }
        let audited = audited(ledger, &key).map(|asset| asset.id.clone());
        readable.assets.extend(audited);
        readable
    }
}

/// The assets that a reader could read at some moment.
#[derive(Debug, Default)]
pub(crate) struct Readable {
    all: bool,
    wide: Vec<Scope>,
    assets: BTreeSet<AssetId>,
}

impl Readable {
    pub(crate) fn has(&self, asset: &AssetId) -> bool {
        let is_listed = || self.assets.contains(asset) || self.wide.iter().any(|scope| scope.contains(asset));
        self.all || (*asset != *ROOT && is_listed())
    }
}

pub(crate) fn is_revoked(ledger: &Ledger, key: &PublicKey) -> bool {
    ledger.access().revoked().contains(key) || ledger.revoked_keys().contains(key)
}

/// Whether the key is an admin's, a gateway's or a node's, has a grant, or is in an audit rule.
pub(crate) fn is_known(ledger: &Ledger, key: &PublicKey) -> bool {
    let access = ledger.access();
    access.has_grants(key)
        || access.admins().contains(key)
        || access.gateways().contains(key)
        || ledger.is_node(key)
        || audited(ledger, key).next().is_some()
}

/// The assets whose audit rules list the key.
fn audited<'a>(ledger: &'a Ledger, key: &'a PublicKey) -> impl Iterator<Item = &'a Asset> {
    ledger.assets().filter(|asset| asset.audit.auditors.contains(key))
}
