//! Compares what an invoice states with the proof of its seller or its buyer.

use std::collections::{BTreeMap, BTreeSet};

use community::money::CENT;
use formatting::short_decimal;

use super::supply::{Part, Sum, Supply};
use crate::bill::check::Invalid;
use crate::bill::invoice::kwh;
use crate::bill::period::Period;
use crate::bill::proof::Proof;

/// The first point on which an invoice and a proof disagree.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Difference {
    #[error("it belongs to cluster {0}, and the proof to another")]
    Cluster(String),
    #[error("it is from {seller} to {buyer}, but the proof is a bill of {asset}")]
    Parties {
        seller: String,
        buyer: String,
        asset: String,
    },
    #[error("the proof doesn't have its period, {when}; make a bill with {options}")]
    Period { when: String, options: String },
    #[error(
        "for PPA {contract} at {price} per kWh in {when}, it has {stated}, but the proof has {proved}. {blocks}"
    )]
    Line {
        contract: String,
        price: String,
        when: String,
        stated: String,
        proved: String,
        /// Whether a correction can explain it.
        blocks: String,
    },
    #[error("an amount in its correction of PPA {0} is not the price times the energy")]
    Arithmetic(String),
    #[error("the proof is invalid: {0}")]
    Proof(#[from] Invalid),
}

/// What remains open about an invoice that agrees with a proof.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The corrected period, if the proof doesn't have it.
    pub uncompared: Option<Period>,
    pub other_correction: Option<OtherCorrection>,
}

/// A period whose change since the proof's earlier bill isn't what the invoice charges for it. That need not
/// be a fault, since the parties' earlier bills can differ.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct OtherCorrection {
    pub period: Period,
    /// What the invoice charges, in millionths of the currency.
    pub charged: i128,
    /// The change that the proof shows, in millionths of the currency.
    pub changed: i128,
}

impl Supply {
    /// Compares the supply of a valid page with a verified proof.
    pub fn compare(&self, proof: &Proof) -> Result<Comparison, Box<Difference>> {
        let proved = Supply::between(proof, &self.seller, &self.buyer).map_err(Difference::from)?;
        if (&self.cluster, self.epoch_ms) != (&proved.cluster, proved.epoch_ms) {
            return Err(Difference::Cluster(self.cluster.clone()).into());
        }
        let asset = proof.asset.to_string();
        if self.seller == self.buyer || (asset != self.seller && asset != self.buyer) {
            return Err(Box::new(Difference::Parties {
                seller: self.seller.clone(),
                buyer: self.buyer.clone(),
                asset,
            }));
        }

        let mut comparison = Comparison::default();
        for (place, part) in self.parts().enumerate() {
            let is_own_period = place == 0;
            match proved.part_like(part) {
                Some(proved) => self.compare_lines(part, proved)?,
                None if is_own_period => return Err(self.lacking(part).into()),
                None => comparison.uncompared = Some(part.period.clone()),
            }
        }
        if let Some(part) = &self.corrected {
            check_arithmetic(part)?;
        }

        comparison.other_correction = self.other_corrections(&proved);
        Ok(comparison)
    }

    fn part_like(&self, other: &Part) -> Option<&Part> {
        self.parts()
            .find(|part| part.period.range() == other.period.range())
    }

    fn lacking(&self, part: &Part) -> Difference {
        let period = &part.period;
        let epochs = crate::epoch_text::period_options(period.first.get(), period.last.get(), self.epoch_ms);
        Difference::Period {
            when: self.when(part),
            options: format!("{epochs} --zone {}", period.zone),
        }
    }

    fn compare_lines(&self, stated: &Part, proved: &Part) -> Result<(), Box<Difference>> {
        let stated_sums = current_sums(stated);
        let proved_sums = current_sums(proved);
        let keys = BTreeSet::from_iter(stated_sums.keys().chain(proved_sums.keys()));
        let Some(key @ (contract, price)) = keys
            .into_iter()
            .find(|key| stated_sums.get(key) != proved_sums.get(key))
        else {
            return Ok(());
        };

        let describe = |sum: Option<&Sum>| match sum {
            Some(sum) => format!("{} kWh for {}", kwh(sum.energy), short_decimal(sum.amount, 6, 2)),
            None => "nothing".to_owned(),
        };
        Err(Box::new(Difference::Line {
            contract: (*contract).to_owned(),
            price: short_decimal(*price, 6, 2),
            when: self.when(stated),
            stated: describe(stated_sums.get(key)),
            proved: describe(proved_sums.get(key)),
            blocks: blocks(stated, proved),
        }))
    }

    fn other_corrections(&self, proved: &Supply) -> Option<OtherCorrection> {
        let corrected = proved.corrected.as_ref()?;

        // The next period's proof repeats this one. Unless it has changed, the invoice is just what the
        // earlier bill showed.
        let is_first_invoice = self
            .billed
            .as_ref()
            .is_some_and(|part| part.period.range() == corrected.period.range());
        if is_first_invoice && proved.billed.is_some() && !corrected.has_changes() {
            return None;
        }

        let charged = self.part_like(corrected).map_or(0, Part::due);
        let changed = corrected.due();
        (charged != changed).then(|| OtherCorrection {
            period: corrected.period.clone(),
            charged,
            changed,
        })
    }
}

/// What each line has delivered after all corrections, if anything.
fn current_sums(part: &Part) -> BTreeMap<(&str, i64), Sum> {
    let delivering = part.lines.iter().filter(|line| line.after != Sum::default());
    delivering.map(|line| (line.key(), line.after)).collect()
}

fn blocks(stated: &Part, proved: &Part) -> String {
    if stated.generation != proved.generation {
        return format!(
            "The invoice is of generation {} and the proof of generation {}, so a recovery and its corrections may lie between them",
            stated.generation, proved.generation
        );
    }
    if stated.block == proved.block {
        return format!(
            "Both are as of block {}, so no correction lies between them",
            stated.block
        );
    }

    let advice = if stated.block < proved.block {
        "Use a proof from the time of the invoice, and ask the seller for the correction unless a later invoice has it"
    } else {
        "Make a new proof"
    };
    format!(
        "The invoice is as of block {} and the proof as of block {}, so a correction may lie between them. {advice}",
        stated.block, proved.block
    )
}

/// No proof covers what was charged before, and the page shows it only as energy. So each amount must at
/// least fit its energy.
fn check_arithmetic(part: &Part) -> Result<(), Box<Difference>> {
    // The ledger rounds each epoch to a millionth, and under rules 1 each delivery.
    let tolerance = i128::from(CENT / 2) + i128::from(part.period.epochs());

    for line in &part.lines {
        for sum in [line.before, line.after] {
            let value = i128::from(sum.energy) * i128::from(line.price) / 1000;
            if (value - i128::from(sum.amount)).abs() > tolerance {
                return Err(Difference::Arithmetic(line.contract.clone()).into());
            }
        }
    }
    Ok(())
}
