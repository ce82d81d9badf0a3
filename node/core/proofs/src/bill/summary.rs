//! The bill: everything that is shown, computed from a proof. Figures are exact decimal strings.

use std::collections::BTreeMap;

use causes::Command;
use formatting::{counted, decimal};
use ledger::Envelope;
use ledger::crypto::jws::base64url;
use ledger::query::trust::Trust;
use schemars::JsonSchema;
use serde::Serialize;

use super::acceptance::Reservations;
use super::caveats::is_of_community;
use super::check::Checked;
use super::coverage::{self, Remark, Span};
use super::details::{Days, Signers};
use super::figures::{Figures, amount};
use super::proof::{ContractProof, Encoded, EpochProof, Proof};

/// A bill. Amounts are what the asset pays; negative ones it receives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Bill {
    pub(super) asset_id: String,
    pub(super) cluster: String,
    pub(super) generation: u32,
    pub(super) period: Part,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Corrections")]
    pub(super) corrections: Option<Corrections>,
    /// The period's amount plus corrections; if the earlier bill has the same period, the corrections alone.
    /// Missing for a study's asset.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) due: String,
    /// The amount due, rounded to two decimals.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) due_rounded: String,
    /// Whether no epoch awaits a seal or a certificate. The remarks name those that do.
    #[serde(rename = "final", skip_serializing_if = "Option::is_none")]
    pub(super) is_final: Option<bool>,
    #[serde(flatten)]
    pub(super) reservations: Reservations,
    /// Partners that can't be sealed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) held_partners: Vec<String>,
    /// The first 16 meters that lack a value for an epoch with fills.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) missing_meters: Vec<String>,
    /// Set if the asset certifies a study, whose prices its contracts lack.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) study: bool,
    // Set if the proof has caveats or fills, which no bill of release 0.2.0 had.
    #[serde(skip)]
    pub(super) must_show_finality: bool,
    #[serde(skip)]
    pub(super) days: Days,
    /// Whether a quorum of voters confirmed the terms, and that no seal is missing or outdated.
    pub(super) confirmed: bool,
    /// A block whose signers can't be linked to the genesis. Such a bill doesn't verify.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unlinked_block: Option<u64>,
    /// The signers of each contract.
    pub(super) signatures: Vec<ContractSigners>,
}

/// The figures of a period, or their changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "BillPart")]
pub(super) struct Part {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) zone: String,
    pub(super) epochs: u64,
    /// The number of epochs with a certified seal and nothing pending.
    pub(super) covered: usize,
    /// The index of the block as of which the seals are the newest.
    pub(super) as_of_block: u64,
    /// The digest that the voters confirm.
    pub(super) reference: String,
    pub(super) metered: Vec<Metered>,
    pub(super) drawn_kwh: String,
    pub(super) fed_in_kwh: String,
    pub(super) contracts: Vec<Traded>,
    /// Fills and imbalance; missing without fills.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) markets: Vec<MarketTrade>,
    #[serde(skip)]
    pub(super) contracts_amount: String,
    #[serde(skip)]
    pub(super) markets_amount: String,
    pub(super) amount: String,
    pub(super) remarks: Vec<Span>,
    #[serde(skip)]
    pub(super) figures: Figures,
    #[serde(skip)]
    pub(super) signers: Signers,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct Corrections {
    pub(super) earlier_reference: String,
    pub(super) earlier_block: u64,
    pub(super) earlier_amount: String,
    pub(super) earlier_confirmed: bool,
    pub(super) same_period: bool,
    pub(super) changes: Part,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct Metered {
    pub(super) meter_id: String,
    pub(super) label: String,
    pub(super) drawn_kwh: String,
    pub(super) fed_in_kwh: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct Traded {
    pub(super) contract_id: String,
    /// `bought` or `sold`.
    pub(super) direction: &'static str,
    pub(super) counterparty: String,
    pub(super) energy_kwh: String,
    pub(super) price_per_kwh: String,
    pub(super) amount: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct MarketTrade {
    pub(super) market_id: String,
    /// `fills` or `imbalance`.
    pub(super) kind: &'static str,
    /// `bought` or `sold`.
    pub(super) direction: &'static str,
    /// The market; on the market's own bill, a member.
    pub(super) counterparty: String,
    pub(super) energy_kwh: String,
    /// The amount divided by the energy, rounded; null without energy.
    pub(super) mean_price_per_kwh: Option<String>,
    pub(super) amount: String,
}

/// The keys that proposed and confirmed a contract. Both are absent if a single key created it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct ContractSigners {
    pub(super) contract_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) proposed_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) confirmed_by: Option<String>,
}

impl Bill {
    /// Whether a quorum of voters confirmed the terms, and that no seal is missing or outdated.
    pub fn is_confirmed(&self) -> bool {
        self.confirmed
    }

    /// Whether no epoch awaits a seal, a check or a certificate. A final bill may have empty or estimated
    /// epochs. Values and changes that arrive later can still correct a final bill.
    pub fn is_final(&self) -> bool {
        self.unfinished().is_empty()
    }

    /// Whether it isn't for payment, because a draft was asked for or a cause isn't accepted. A draft can be
    /// final and confirmed.
    pub fn is_draft(&self) -> bool {
        self.reservations.draft
    }

    /// The lines in which it says that it is a draft, and names its causes and others' estimates.
    pub fn notices(&self) -> Vec<String> {
        self.reservations.notices()
    }

    /// The reason why the bill is not final; `None` if it is.
    pub fn why_not_final(&self) -> Option<String> {
        let reason =
            |(remark, count): (Remark, u64)| format!("{} ({})", remark.reason(), counted(count, "epoch"));
        let mut reasons: Vec<String> = self.unfinished().into_iter().map(reason).collect();
        if reasons.is_empty() {
            return None;
        }

        for (what, ids) in [
            ("held partners", &self.held_partners),
            ("missing meters", &self.missing_meters),
        ] {
            if !ids.is_empty() {
                let quoted: Vec<String> = ids.iter().map(|id| serde_json::json!(id).to_string()).collect();
                reasons.push(format!("{what}: {}", quoted.join(", ")));
            }
        }
        Some(reasons.join("; "))
    }

    /// How many epochs the node had no time to check, if nothing else keeps the bill from being final. It
    /// continues with the next request.
    pub fn only_unchecked(&self) -> Option<u64> {
        let unfinished = self.unfinished();
        if unfinished.len() > 1 {
            return None;
        }
        unfinished.get(&Remark::Unchecked).copied()
    }

    /// Whether a seal of the period lacks the signatures of a quorum.
    #[doc(hidden)]
    pub fn awaits_signatures(&self) -> bool {
        self.unfinished().into_keys().any(Remark::is_uncertified)
    }

    /// Whether an epoch of the period that isn't held has to be sealed, or sealed again.
    #[doc(hidden)]
    pub fn awaits_seals(&self) -> bool {
        self.unfinished().into_keys().any(Remark::awaits_seal)
    }

    /// The number of epochs with each remark that keeps it from being final.
    fn unfinished(&self) -> BTreeMap<Remark, u64> {
        let corrected = self
            .corrections
            .iter()
            .flat_map(|corrections| &corrections.changes.remarks);
        let mut counts = BTreeMap::new();
        for span in self.period.remarks.iter().chain(corrected) {
            if span.remark.prevents_finality() {
                *counts.entry(span.remark).or_default() += span.epoch_count();
            }
        }
        counts
    }

    /// The reason why the bill has no amount due; `None` if it has one.
    pub fn why_no_amount(&self) -> Option<&'static str> {
        if !self.study {
            return None;
        }
        if is_of_community(&self.asset_id) {
            return Some(
                "this asset belongs to a community, whose prices its contracts lack; `gridseal community bill` makes its invoice",
            );
        }
        Some(
            "this asset certifies the energy of a study, and its contracts lack the study's prices; the amounts are in the study's \
             certified_bills.csv",
        )
    }

    /// The bill as release 0.2.0 wrote it, which didn't say whether it is final; `None` if that release can't
    /// have made its proof.
    pub fn without_finality(&self) -> Option<Bill> {
        if self.must_show_finality {
            return None;
        }
        Some(Bill {
            is_final: None,
            ..self.clone()
        })
    }

    /// Why the proof would fail a verification, or be unconfirmed, in the fixed words of the text, CSV and
    /// HTML.
    pub fn warning(&self) -> Option<String> {
        if let Some(block) = self.unlinked_block {
            return Some(unlinked(block));
        }
        if self.confirmed {
            return None;
        }

        let warning = if self.corrects_unconfirmed() {
            "no quorum of voters confirmed the earlier bill; the corrections are right only if its reference is that of the \
             bill you received"
        } else {
            "no quorum of voters confirmed this bill, so its terms are not bound and seals may be missing or outdated; make it again \
             when more nodes run this release, and after a change of members or keys run `gridseal member endorse` first"
        };
        Some(warning.to_owned())
    }

    /// Whether the bill corrects an earlier one that no quorum confirmed.
    pub(super) fn corrects_unconfirmed(&self) -> bool {
        self.corrections
            .as_ref()
            .is_some_and(|corrections| !corrections.earlier_confirmed)
    }
}

/// The commands in [`Bill::why_no_amount`], in [`Bill::warning`] and in the errors of a verification. Documents
/// have those words too, so they are spelled out and never change.
#[doc(hidden)]
pub fn mentions() -> Vec<Command> {
    vec![Command::new("community bill"), Command::new("member endorse")]
}

/// The message for a block whose signers aren't trusted.
pub(super) fn unlinked(block: u64) -> String {
    format!(
        "the signers of block {block} are no quorum of voters that can be linked to the genesis; after a change of members or keys, \
         the admins run `gridseal member endorse`, and then the bill is made again"
    )
}

impl Part {
    /// Formats `figures`, which are those of the checked proof, or their changes since an earlier one.
    pub(super) fn of(proof: &Proof, trust: &Trust, checked: &Checked, figures: &Figures) -> Part {
        let kwh = |wh: i128| decimal(wh, 3);
        let metered = figures.meters.iter().map(|((meter, label), energy)| Metered {
            meter_id: meter.to_string(),
            label: label.to_string(),
            drawn_kwh: kwh(energy.drawn_wh),
            fed_in_kwh: kwh(energy.fed_in_wh),
        });
        let contracts = figures.contracts.iter().map(|(line, charge)| Traded {
            contract_id: line.contract.to_string(),
            direction: if line.buys { "bought" } else { "sold" },
            counterparty: line.counterparty.to_string(),
            energy_kwh: kwh(charge.energy_wh),
            price_per_kwh: decimal(line.price.wide(), 6),
            amount: decimal(charge.amount_micro, 6),
        });
        let markets = figures.markets.iter().map(|(line, charge)| MarketTrade {
            market_id: line.market.to_string(),
            kind: line.kind(),
            direction: if line.buys { "bought" } else { "sold" },
            counterparty: line.counterparty.to_string(),
            energy_kwh: kwh(charge.energy_wh),
            mean_price_per_kwh: line.mean_price(*charge).map(|price| decimal(price, 6)),
            amount: decimal(charge.amount_micro, 6),
        });

        // An epoch with fills may rightly have no seal, but only the voters' confirmation shows that.
        let is_covered = |entry: &&EpochProof| {
            entry.pending.is_none()
                && !proof.caveats.contains(entry.epoch)
                && (entry.sealed.is_some() || checked.is_confirmed)
        };

        Part {
            from: checked.clock.show(proof.period.first.get()),
            to: checked.clock.show(proof.period.last.get() + 1),
            zone: proof.period.zone.clone(),
            epochs: proof.period.epochs(),
            covered: proof.epochs.iter().filter(is_covered).count(),
            as_of_block: proof.as_of,
            reference: checked.reference.to_string(),
            metered: metered.collect(),
            drawn_kwh: kwh(figures.meters.values().map(|energy| energy.drawn_wh).sum()),
            fed_in_kwh: kwh(figures.meters.values().map(|energy| energy.fed_in_wh).sum()),
            contracts: contracts.collect(),
            markets: markets.collect(),
            contracts_amount: decimal(amount(&figures.contracts), 6),
            markets_amount: decimal(amount(&figures.markets), 6),
            amount: decimal(figures.amount(), 6),
            remarks: coverage::remarks(proof, checked),
            figures: figures.clone(),
            signers: Signers::of(proof, trust),
        }
    }
}

impl ContractSigners {
    pub(super) fn of(contract: &ContractProof) -> ContractSigners {
        let signer = |Encoded(envelope): &Encoded<Envelope>| base64url(&envelope.signer.0);
        ContractSigners {
            contract_id: contract.terms().id.to_string(),
            proposed_by: contract.proposal.as_ref().map(signer),
            confirmed_by: contract.confirmation.as_ref().map(signer),
        }
    }
}
