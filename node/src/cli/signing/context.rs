//! What a person needs besides the signed terms to decide: dates, what a proposal discloses, and the sums of old values.
//!
//! All of it is the node's word. No digest covers it.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::cli::Failure;
use crate::cli::table::thousands;
use server::api::quoted_id;
use server::client::{ApiRequest, Client};

/// Turns a cluster's epochs into dates.
#[derive(Clone, Copy)]
pub(super) struct Calendar {
    epoch_ms: u64,
}

impl Calendar {
    pub(super) async fn of(client: &Client) -> Result<Calendar, Failure> {
        let ask = ApiRequest::new("cluster.genesis", &json!({}));
        let genesis = client.call(0, &ask).await?.ok(&ask.action)?;
        Ok(Calendar {
            epoch_ms: genesis["epoch_ms"].as_u64().unwrap_or_default(),
        })
    }

    fn start(self, epoch: u64) -> String {
        let ms = epoch
            .checked_mul(self.epoch_ms)
            .and_then(|ms| i64::try_from(ms).ok());
        match ms.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok()) {
            Some(time) => time.strftime("%Y-%m-%d %H:%M UTC").to_string(),
            None => "a time after the year 9999".to_owned(),
        }
    }

    /// The dates of the epochs that a sentence names outside its quoted ids.
    fn dates(self, sentence: &str) -> Option<String> {
        let mentions = sentence
            .split('`')
            .step_by(2)
            .flat_map(|text| text.split("epoch ").skip(1));
        let epochs: BTreeSet<u64> = mentions
            .filter_map(|rest| rest.split([' ', ',', '.']).next()?.parse().ok())
            .collect();
        let dates = Vec::from_iter(
            epochs
                .iter()
                .map(|epoch| format!("Epoch {epoch} begins at {}.", self.start(*epoch))),
        );
        (!dates.is_empty()).then(|| dates.join(" "))
    }

    /// The lines that follow the sentence about an item of `access.pending` or `contract.get`.
    pub(super) fn explain(self, sentence: &str, shown: &Value) -> Vec<String> {
        let mut lines = Vec::from_iter(self.dates(sentence));
        lines.extend(shown["about"].as_str().map(str::to_owned));
        if let Some(epoch) = shown["deferredUntil"].as_u64() {
            lines.push(format!(
                "It can change what a confirmed contract delivers. It applies from the next epoch once all have signed, and otherwise from {}.",
                self.start(epoch)
            ));
        }
        lines.extend(self.disclosed(&shown["disclosure"]));
        lines.extend(
            shown["values"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|meter| self.sums(meter)),
        );
        lines.iter().map(|line| format!("  {line}")).collect()
    }

    fn disclosed(self, disclosure: &Value) -> Vec<String> {
        if disclosure.is_null() {
            return Vec::new();
        }
        let mut lines = vec![match &disclosure["ahead"] {
            ahead if *ahead == 0 => "None of the proposer's contracts ranks ahead of it.".to_owned(),
            ahead => format!(
                "Up to {ahead} Wh per epoch of the proposer's contracts rank ahead of it or level with it."
            ),
        }];
        let firm = &disclosure["firmSupply"];
        lines.extend((*firm != 0).then(|| format!("The seller's supply includes firm purchases of {firm} Wh per epoch, which no meter needs to back.")));
        let change = disclosure["rulesChange"].as_u64();
        lines.extend(change.map(|epoch| {
            format!(
                "A balancing rule on the proposer's side changes at {}.",
                self.start(epoch)
            )
        }));
        lines
    }

    fn sums(self, meter: &Value) -> String {
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let [drawn, fed_in] = ["drawn", "fedIn"].map(|flow| {
            let [old, new] = ["old", "new"].map(|age| thousands(number(&meter[age][flow]).into()));
            format!("old {old} Wh, new {new} Wh")
        });
        format!(
            "{}, {} values from {} to {}. Drawn: {drawn}. Fed in: {fed_in}.{}",
            quoted_id(meter["meterId"].as_str().unwrap_or_default()),
            number(&meter["count"]),
            self.start(number(&meter["first"])),
            self.start(number(&meter["last"]).saturating_add(1)),
            if meter["declared"] == true {
                " The old sums are the metering party's."
            } else {
                ""
            }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_epochs_of_the_terms_get_a_date() {
        let dates = Calendar { epoch_ms: 900_000 }
            .dates("`epoch 7` buys 5 Wh per epoch from epoch 96, through epoch 1099511627775.");
        let expected = "Epoch 96 begins at 1970-01-02 00:00 UTC. Epoch 1099511627775 begins at a time after the year 9999.";
        assert_eq!(dates.as_deref(), Some(expected));
    }
}
