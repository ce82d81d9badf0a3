//! Says what the proofs of seals and clearings prove, by whom, and what they don't.

use books::verify::Verified;
use books::verify::clearing::Cleared;
use books::verify::seals::Several;
use ledger::query::certificate::Proof;

use super::conflicts;

pub(in crate::cli) fn seal(proof: &Proof, verified: &Verified) -> String {
    let verdict = &verified.verdict;
    let lineage = &verified.lineage;
    let keys = whose_keys(verified.is_endorsed);
    let seal = &proof.seal;
    let contracts = &seal.contracts;
    let served = contracts.iter().filter(|contract| contract.energy.get() > 0);
    let served = match contracts.len() {
        0 => String::new(),
        all => format!("; {} of its own {all} contracts delivered", served.count()),
    };

    let signers = conflicts::nodes(&verdict.signers);
    let generation = match lineage.number() {
        0 => String::new(),
        number => format!(", generation {number}"),
    };
    let statements = match seal.watermark {
        1 => "1 statement".to_owned(),
        count => format!("{count} statements"),
    };
    let quorums: Vec<String> = verdict
        .quorums
        .iter()
        .map(|(voters, needed)| format!("{needed} of {voters} are needed"))
        .collect();
    let signed_block = match verdict.distance {
        0 => format!("block {}", proof.header.index),
        1 => format!(
            "the next block, which contains the hash of block {},",
            proof.header.index
        ),
        steps => format!(
            "a later block, whose chain of {steps} hashes leads back to block {},",
            proof.header.index
        ),
    };

    format!(
        "VALID: version {} of the seal of {} for epoch {} is final.\n\
         It covers {statements}: {} Wh in, {} Wh out{served}.\n\
         Its hash {} is recorded in block {} of cluster {}{generation}.\n\
         {signers} signed {signed_block} with {keys}; {}.\n\
         Proved: these nodes computed exactly this seal from the same log. Not proved: that the meters told the truth.",
        seal.version,
        seal.asset,
        seal.epoch,
        seal.energy_in,
        seal.energy_out,
        verdict.digest,
        proof.header.index,
        proof.header.cluster,
        quorums.join("; "),
    )
}

pub(in crate::cli) fn seals(count: usize, several: &Several) -> String {
    format!(
        "VALID: all {count} seals are final, of {} assets in {} epochs.\n\
         Proved: enough nodes with {} computed exactly these seals from the same log. Not proved: that the meters told the truth.\n\
         Only the given seals were checked. To check that none of a study's is missing, verify its folder of results.",
        several.assets.len(),
        several.epochs.len(),
        whose_keys(several.is_endorsed)
    )
}

pub(in crate::cli) fn clearing(cleared: &Cleared) -> String {
    let Cleared {
        proof,
        summary: proved,
        verified,
    } = cleared;
    let result = match proved.price {
        Some(price) => format!("{} Wh at {} per kWh", proved.volume, amount(price)),
        None => "no trade".to_owned(),
    };
    let mut lines = vec![format!(
        "VALID: {} cleared epoch {} with {result}.",
        proved.market, proved.epoch
    )];
    if let Some(fill) = proof.member.as_ref().map(|member| &member.fill) {
        let traded = match (fill.bought, fill.sold) {
            (0, 0) => "traded nothing".to_owned(),
            (bought, 0) => format!("bought {bought} Wh for {}", amount(fill.payment)),
            (_, sold) => format!("sold {sold} Wh for {}", amount(fill.payment.saturating_neg())),
        };
        lines.push(format!("{} {traded}.", fill.asset));
    }
    lines.push(format!(
        "{} certified block {} of cluster {}, generation {}, with {}.",
        conflicts::nodes(&verified.verdict.signers),
        proved.block,
        proof.header.cluster,
        verified.lineage.number(),
        whose_keys(verified.is_endorsed)
    ));
    lines.push("Not proved: what was delivered. A bill shows that.".to_owned());
    lines.join("\n")
}

/// Formats millionths with six decimals.
fn amount(millionths: i64) -> String {
    formatting::decimal(millionths.into(), 6)
}

/// Why the signers' keys count.
fn whose_keys(is_endorsed: bool) -> &'static str {
    if is_endorsed {
        "keys that can be traced to your genesis file"
    } else {
        "keys on your list"
    }
}
