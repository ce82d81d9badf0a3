//! Validates a community: names, agreements and sharing.

use std::collections::BTreeSet;

use super::{Community, Delivery};
use crate::CommunityError;

impl Community {
    /// Checks what the types can't, such as unknown and duplicate names.
    pub(crate) fn check(&self) -> Result<(), CommunityError> {
        let invalid = |word: &str, message: String| Err(CommunityError::about(word, message));
        let mut names = BTreeSet::new();
        for member in &self.member {
            if !names.insert(&member.name) {
                return invalid(
                    &member.name,
                    format!("duplicate member {:?}: names must be unique", member.name),
                );
            }
            if let Some(tariff) = &member.tariff
                && !self.tariffs.iter().any(|known| known.name == *tariff)
            {
                let names: Vec<&str> = self.tariffs.iter().map(|tariff| tariff.name.as_str()).collect();
                return invalid(
                    tariff,
                    format!("unknown tariff {tariff:?}; expected one of {}", names.join(", ")),
                );
            }
        }
        if self.member.is_empty() || self.tariffs.is_empty() {
            return invalid(
                "",
                "a community needs at least one [[member]] and one [[tariff]]".to_owned(),
            );
        }
        let sharing = self
            .sharing
            .iter()
            .flat_map(|sharing| sharing.shares.keys().chain(sharing.first.iter().flatten()));
        let dated = self.key_changes().iter().flat_map(|(_, change)| {
            let shares = change.shares.iter().flat_map(|shares| shares.keys());
            shares.chain(change.first.iter().flatten().flatten())
        });
        let parties = self.ppa.iter().flat_map(|ppa| [&ppa.seller, &ppa.buyer]);
        if let Some(name) = parties
            .chain(sharing)
            .chain(dated)
            .find(|name| !names.contains(name))
        {
            return invalid(
                name,
                format!("unknown member {name:?}{}", suggestion(name, &names)),
            );
        }
        if let Some(ppa) = self.ppa.iter().find(|ppa| ppa.seller == ppa.buyer) {
            return invalid(
                &ppa.seller,
                format!("{} is both seller and buyer of an agreement", ppa.seller),
            );
        }
        if let Some(ppa) = self
            .ppa
            .iter()
            .find(|ppa| ppa.delivery == Delivery::Firm && ppa.at_most.is_none() && ppa.share.is_none())
        {
            return invalid(
                &ppa.seller,
                format!(
                    "the firm agreement of {} with {} needs `at_most`, the amount to deliver per quarter-hour, or a `share`",
                    ppa.seller, ppa.buyer
                ),
            );
        }
        self.check_terms()?;
        self.check_meters()?;
        self.check_keys()
    }
}

/// The most members that an error lists.
const NAMED: usize = 8;

fn suggestion(name: &str, names: &BTreeSet<&String>) -> String {
    let plain = |text: &str| text.to_lowercase().replace([' ', '-', '_'], "");
    let found = names
        .iter()
        .find(|known| plain(known).contains(&plain(name)) || plain(name).contains(&plain(known)));
    found.map_or_else(
        || {
            let some: Vec<&str> = names.iter().take(NAMED).map(|name| name.as_str()).collect();
            let others = if names.len() > NAMED { ", …" } else { "" };
            format!("; expected one of {}{others}", some.join(", "))
        },
        |known| format!("; did you mean {known:?}?"),
    )
}
