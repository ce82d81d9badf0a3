//! The actions that the parties and the admins submit.

use std::collections::BTreeMap;

use ledger::model::balancing_rule::Rule;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Change, Delivery, Direction, LAST_PRIORITY, Terms};
use ledger::{Action, AssetId, Epoch, GramsCo2, Grant, MicroCurrency, Role, SealPolicy, Settlement, Wh};
use serde_json::Value;

use super::client::Client;
use super::directory::{ASSETS, Holder, PARTIES, Signer, asset, id};
use crate::clients::workload::Trader;
use crate::clients::workload::genesis::public;
use crate::clients::workload::http::items;

/// The correction window, in epochs.
const CORRECTION_EPOCHS: u64 = 3;

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).unwrap_or_default()
}

fn wh(energy: u64) -> Wh {
    Wh::new(energy.cast_signed()).unwrap_or_default()
}

pub(super) fn policy(auto: bool, grace_epochs: u64) -> Action {
    Action::SetSealPolicy {
        policy: SealPolicy {
            auto,
            grace_epochs,
            correction_epochs: CORRECTION_EPOCHS,
        },
    }
}

impl Client {
    fn grant(&self, holder: Holder, role: Role, scope: &str) -> Grant {
        Grant {
            key: public(&self.signer(holder).key),
            role,
            scope: id(scope),
        }
    }

    /// The admins appoint a party's operator and metering, and the operator creates its assets.
    pub(super) async fn set_up_party(mut self, party: usize) -> Result<(), String> {
        let operator = Holder::Operator(party);
        let scope = format!("{}/", PARTIES[party]);
        for (holder, role) in [
            (operator, Role::Operator),
            (Holder::Metering(party), Role::Metering),
        ] {
            let grant = self.grant(holder, role, &scope);
            self.submit_as_admins(&Action::Grant { grant }).await?;
        }

        let group = Some(asset(party, ASSETS[0]));
        for (name, from, to) in [("roof", None, group.clone()), ("home", group, None)] {
            let upsert = Action::UpsertAsset {
                asset: asset(party, name),
                kind: None,
                rule: Some(Rule { from, to }),
                metadata: BTreeMap::new(),
            };
            self.submit_until_accepted(operator, &upsert).await?;
        }
        Ok(())
    }

    /// The admins set the policy, and give [`Holder::Grid`] its roles.
    pub(super) async fn set_up_grid(mut self) -> Result<(), String> {
        for (role, scope) in [(Role::Metering, "grid/"), (Role::Auditor, "*")] {
            let grant = self.grant(Holder::Grid, role, scope);
            self.submit_as_admins(&Action::Grant { grant }).await?;
        }

        let grace_epochs = self.rng.below(3);
        self.submit_as_admins(&policy(true, grace_epochs)).await
    }

    /// The admins give [`Holder::Trader`] its roles.
    pub(super) async fn appoint_trader(mut self) -> Result<(), String> {
        for role in [Role::Operator, Role::Metering] {
            let grant = self.grant(Holder::Trader, role, Trader::SCOPE);
            self.submit_as_admins(&Action::Grant { grant }).await?;
        }
        Ok(())
    }

    /// Reports values that must all be accepted.
    pub(super) async fn meter_steadily(mut self) -> Result<(), String> {
        while self.time.now_ms() < self.load.until_ms {
            let value = self.value(id("grid/meter"), 0);
            self.submit_until_accepted(Holder::Grid, &value).await?;
            self.pause(300..=900).await;
        }
        Ok(())
    }

    pub(super) async fn work(mut self) {
        while self.time.now_ms() < self.load.busy_until_ms() {
            let party = self.party();
            match self.rng.below(100) {
                0..20 => self.meter(party).await,
                20..52 => self.read(party).await,
                52..58 => self.propose(party).await,
                58..65 => self.change_contract().await,
                65..85 => self.cosign().await,
                85..88 => self.seal(party).await,
                88..94 => self.invite(party).await,
                _ => self.govern(party).await,
            }
            self.pause(50..=450).await;
        }
    }

    /// A settlement for the epoch `ago` epochs back, labelled with the name of the next operation.
    pub(super) fn value(&mut self, meter: AssetId, ago: u64) -> Action {
        Action::Settle {
            settlements: vec![Settlement {
                meter,
                epoch: epoch(self.directory.borrow().epoch() - ago),
                consumption: wh(self.rng.within(1..=900)),
                label: id(&self.next_name()),
                co2eq: GramsCo2::default(),
                autoseal: None,
            }],
        }
    }

    /// Submits an action. If it is pending, queues it with the holders whose signatures can complete it.
    async fn submit_and_track(&mut self, signer: &Signer, action: Action) {
        let Some(body) = self.submit(signer, &action).await else {
            return;
        };

        let mut holders = self.draw_cosigners(&body["missing"], signer.holder);
        if holders.is_empty() {
            return;
        }

        // Those who may not read the values consent by their alias, and the signer then sends them again.
        let waiting = &mut self.directory.borrow_mut().waiting;
        if let Some(name) = body["pending"].as_str().and_then(ledger::Digest::parse)
            && action.has_values()
            && name != action.digest()
        {
            waiting.push((Action::Cosign { action: name }, holders.clone()));
            holders.push(signer.holder);
        }
        waiting.push((action, holders));
    }

    /// Those who are asked for the signatures that are `missing` after that of `signer`: either the operators
    /// of the parties concerned, or the other admins.
    fn draw_cosigners(&mut self, missing: &Value, signer: Holder) -> Vec<Holder> {
        let operator = |asset: &Value| {
            let asset = asset.as_str()?;
            let party = PARTIES.iter().position(|party| asset.starts_with(party))?;
            Some(Holder::Operator(party))
        };
        let operators: Vec<Holder> = items(&missing["parties"]).iter().filter_map(operator).collect();
        if missing["admins"].as_u64().unwrap_or(0) == 0 {
            return operators;
        }

        if operators.is_empty() || matches!(signer, Holder::Admin(_)) || self.chance(30) {
            let admins = (0..3).map(Holder::Admin);
            return admins.filter(|admin| *admin != signer).collect();
        }
        operators
    }

    async fn cosign(&mut self) {
        let waiting = self.directory.borrow().waiting.len();
        if waiting == 0 {
            return;
        }

        let position = self.rng.index(waiting);
        let (action, holders) = self.directory.borrow_mut().waiting.remove(position);
        let holder = *self.rng.pick(&holders);
        let signer = self.usual_signer(holder);
        if signer.holder != holder {
            // The wrong key is unlikely to complete the action, so it keeps waiting.
            let mut directory = self.directory.borrow_mut();
            directory.waiting.push((action.clone(), holders));
        }
        self.submit_and_track(&signer, action).await;
    }

    async fn meter(&mut self, party: usize) {
        let meter = *self.rng.pick(&ASSETS[1..]);
        let ages = [0, 0, 0, 0, 1, 2, CORRECTION_EPOCHS, CORRECTION_EPOCHS + 1];
        let ago = *self.rng.pick(&ages);
        let signer = self.usual_signer(Holder::Metering(party));
        let value = self.value(asset(party, meter), ago);
        self.submit_and_track(&signer, value).await;
    }

    /// The party offers its roof's energy to another party, which may confirm later.
    async fn propose(&mut self, party: usize) {
        let other = (party + 1 + self.rng.index(PARTIES.len() - 1)) % PARTIES.len();
        let notice = self.rng.below(3);
        let mut terms = self.draw_terms(party, other);
        let proposal = Action::ProposeContract {
            terms: terms.clone(),
            priority: *self.rng.pick(&[1, LAST_PRIORITY]),
            notice,
        };
        let signer = self.usual_signer(Holder::Operator(party));
        let Some(stored) = self.submit(&signer, &proposal).await else {
            return;
        };

        terms.valid_from = stored["valid_from"].as_u64().map(epoch);
        // Under rules 6 the node shows an alias, and the plain digest confirms too.
        let shown = stored["terms"].as_str().and_then(ledger::Digest::parse);
        let confirmation = Action::ConfirmContract {
            contract: terms.id.clone(),
            terms: shown.filter(|_| notice > 0).unwrap_or(terms.digest(notice)),
        };
        let mut directory = self.directory.borrow_mut();
        directory.contracts.push((terms.id, [party, other]));
        directory
            .waiting
            .push((confirmation, vec![Holder::Operator(other)]));
    }

    fn draw_terms(&mut self, seller: usize, buyer: usize) -> Terms {
        let current = self.directory.borrow().epoch();
        let deliveries = [Delivery::Matched, Delivery::AsAvailable, Delivery::Firm];
        let mut terms = Terms {
            id: id(&self.next_name()),
            asset: asset(seller, "roof"),
            partner: asset(buyer, "home"),
            direction: Direction::To,
            delivery: *self.rng.pick(&deliveries),
            energy: wh(self.rng.within(50..=400)),
            load_min: wh(0),
            load_max: None,
            energy_total: None,
            valid_from: self.chance(40).then(|| epoch(current - 1)),
            valid_until: self.chance(30).then(|| epoch(current + 8)),
            price: MicroCurrency::new(120_000).unwrap_or_default(),
        };

        // After a clock jump, a firm contract without an end would be sealed in thousands of epochs.
        if terms.delivery == Delivery::Firm {
            terms.valid_until.get_or_insert(epoch(current + 60));
        }
        terms
    }

    async fn change_contract(&mut self) {
        let contracts = self.directory.borrow().contracts.clone();
        if contracts.is_empty() {
            return;
        }

        let (contract, parties) = self.rng.pick(&contracts).clone();
        let change = *self.rng.pick(&[
            Change::Suspend,
            Change::Suspend,
            Change::Activate,
            Change::Activate,
            Change::Cancel,
            Change::Confirm,
        ]);
        let action = if self.chance(35) {
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from: epoch(self.recent_epoch()),
            }
        } else if self.chance(40) {
            let previous = self.directory.borrow().epoch() - 1;
            let replacement = Replacement {
                new_id: id(&format!("{contract}@2")),
                contract,
                price: MicroCurrency::new(135_000).unwrap_or_default(),
                energy: wh(self.rng.within(50..=400)),
                valid_from: self.chance(50).then(|| epoch(previous)),
                drop_later: false,
            };
            Action::ReplaceContract { replacement }
        } else {
            Action::ChangeContract { contract, change }
        };

        let party = *self.rng.pick(&parties);
        let signer = self.usual_signer(Holder::Operator(party));
        self.submit_and_track(&signer, action).await;
    }

    async fn seal(&mut self, party: usize) {
        let seal = Action::SealEpoch {
            epoch: epoch(self.recent_epoch()),
            under: Some(asset(party, ASSETS[0])),
        };
        let signer = self.usual_signer(Holder::Operator(party));
        self.submit_and_track(&signer, seal).await;
    }

    /// The operator grants or revokes its guest's read access.
    async fn invite(&mut self, party: usize) {
        let scope = format!("{}/{}", PARTIES[party], self.rng.pick(&["", "", "roof"]));
        let grant = self.grant(Holder::Guest(party), Role::Reader, &scope);
        let action = if self.chance(55) {
            Action::Grant { grant }
        } else {
            Action::Revoke { grant }
        };
        let signer = self.usual_signer(Holder::Operator(party));
        self.submit_and_track(&signer, action).await;
    }

    /// An admin proposes to replace a key, or to revoke or restore a party's metering role.
    async fn govern(&mut self, party: usize) {
        let scope = format!("{}/", PARTIES[party]);
        let grant = self.grant(Holder::Metering(party), Role::Metering, &scope);
        let holders = [
            Holder::Admin(2),
            Holder::Operator(party),
            Holder::Metering(party),
            Holder::Guest(party),
        ];
        let holder = *self.rng.pick(&holders);

        let action = match self.rng.below(10) {
            0..2 => Action::Revoke { grant },
            2..5 => Action::Grant { grant },
            _ => {
                let directory = self.directory.borrow();
                Action::ReplaceKey {
                    old: public(&directory.key(holder)),
                    new: Some(public(&directory.next_key(holder))),
                }
            }
        };

        let admin = Holder::Admin(self.rng.below(3));
        let signer = self.usual_signer(admin);
        self.submit_and_track(&signer, action).await;
    }
}
