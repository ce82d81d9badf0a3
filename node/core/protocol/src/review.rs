//! Checks the parts of a request that its action doesn't keep. A node does that for an unsigned request, and
//! `gridseal call` for one that it signs.

use std::collections::BTreeMap;
use std::ops::Range;

use causes::{Command, Message, message};
use ledger::ContractId;

use crate::id_text::quoted_id;
use crate::input::{Json, epochs, parse};
use crate::response::books::contract::Contract;
use crate::response::books::ppa::{Ppa, Version};

/// The warning for a new contract whose `valid_until` is the time at which an epoch begins.
pub fn boundary_note(id: &str, valid_until: &str, epoch_ms: i64) -> Option<Message> {
    let epoch = epochs::beginning_at(valid_until, epoch_ms)?;
    let cancel = Command::new("call contract.cancel")
        .parameter("contractId", id)
        .parameter("valid_from", valid_until);
    Some(message!(
        "`valid_until` includes the whole epoch that begins at that time, so {} also delivers in epoch {epoch}. To end it at that time, \
         run `{cancel}`",
        quoted_id(id);
        cancel = cancel
    ))
}

/// The epochs within two years of this one. If they include neither today nor a booked epoch, its number was
/// probably meant as a date.
pub fn years_around(epoch: u64, epoch_ms: u64) -> Range<u64> {
    const TWO_YEARS_MS: u64 = 2 * 365 * 86_400_000;
    let distance = TWO_YEARS_MS / epoch_ms.max(1);
    epoch.saturating_sub(distance)..epoch.saturating_add(distance + 1)
}

/// The items of a merit order that were sent as contracts, not as ids.
#[derive(Debug, Default)]
pub struct SentContracts(BTreeMap<ContractId, BTreeMap<String, Json>>);

impl SentContracts {
    /// Reads the parameter `mol`. The action's parser refuses invalid items.
    pub fn of(mol: &Json) -> SentContracts {
        let items = mol.items().unwrap_or_default().into_iter();
        let contracts = items.filter_map(|item| match item {
            Json::Object(fields) if fields.len() > 1 => {
                Some((parse::contract(fields.get("contractId")?).ok()?, fields.clone()))
            }
            _ => None,
        });
        SentContracts(contracts.collect())
    }

    /// Whether only ids were sent.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The warning for a PPA that was sent with a price and an energy which none of its versions has.
    pub fn terms_note(&self, ppa: &Ppa) -> Option<Message> {
        let sent = ppa
            .versions
            .iter()
            .find_map(|version| self.0.get(version.id.as_str()))?;
        if ppa.versions.iter().any(|version| has_figures_of(sent, version)) {
            return None;
        }

        Some(message!(
            "a merit order ignores `price` and `energy`, so {} keeps its own. `contract.replace` (`{change}`) sets new ones",
            quoted_id(ppa.id());
            change = Command::new("ppa change")
        ))
    }

    /// The warning for a contract of the new order that was sent with another status.
    pub fn status_note(&self, contract: &Contract) -> Option<Message> {
        let id = &contract.fields.id;
        let status = &contract.fields.status;
        let mut ids = std::iter::once(id).chain(&contract.version_id);
        let sent = ids.find_map(|id| self.0.get(id.as_str()))?;
        let action = match sent.get("status")?.as_text().filter(|sent| sent != status)? {
            "active" if status == "proposed" => "confirm",
            "active" => "activate",
            "cancelled" => "cancel",
            _ => "suspend",
        };
        let change = Command::new("call")
            .operand(format_args!("contract.{action}"))
            .parameter("contractId", id)
            .parameter("valid_from", "EPOCH");
        Some(message!(
            "a merit order ignores `status`, so {} stays {status}. To change that, run `{change}`",
            quoted_id(id);
            change = change
        ))
    }
}

/// Whether `contract.add` would read the item's price and energy, where it has them, as those of this
/// version.
fn has_figures_of(sent: &BTreeMap<String, Json>, version: &Version) -> bool {
    // EAF's clients send a missing value as the text `undefined`.
    let is_given = |value: &&Json| **value != Json::Null && value.as_text() != Some("undefined");
    let is_price = |value: &Json| parse::money(value).is_ok_and(|price| price.get() == version.price);
    let is_energy = |value: &Json| parse::energy(value).is_ok_and(|energy| energy.get() == version.energy);

    sent.get("price").filter(is_given).is_none_or(is_price)
        && sent.get("energy").filter(is_given).is_none_or(is_energy)
}
