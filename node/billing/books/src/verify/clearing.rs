//! Verifies a response of `market.clearing`.

use ledger::query::certificate::{ClearingProof, verify_clearing};
use protocol::response::books::market::Summary;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::conflicts;
use super::trust::{Additions, TrustedKeys, Verified, broken, whose_keys};
use crate::cli::{Failure, text};

/// Selects the field `proof`. Parsing an untrusted file as `ProvedClearing` would buffer all its unknown
/// fields, at many times their size.
#[derive(Deserialize)]
struct Response<T> {
    proof: T,
}

fn parse<T: DeserializeOwned>(json: &str) -> Result<T, Failure> {
    serde_json::from_str(json)
        .map_err(|error| Failure::Refused(format!("not a single response of market.clearing: {error}")))
}

/// Whether a file begins with a clearing's proof.
pub(super) fn is_proof(json: &str) -> bool {
    #[derive(Deserialize)]
    struct Leaf {
        clearing: Option<IgnoredAny>,
    }
    Response::<Leaf>::deserialize(&mut serde_json::Deserializer::from_str(json))
        .is_ok_and(|response| response.proof.clearing.is_some())
}

/// What the response proves, in words.
pub(super) fn check(json: &str, trusted: &TrustedKeys) -> Result<String, Failure> {
    let proof = parse::<Response<ClearingProof>>(json)?.proof;
    let additions = parse::<Response<Additions>>(json)?.proof;
    let verified = trusted.verify(&proof.header, &proof.voters, additions, |keys| {
        verify_clearing(&proof, keys)
    })?;

    let clearing = &proof.clearing;
    // No signature covers the figures beside the proof, so compare them with it.
    let claimed: Summary = parse(json)?;
    let proved = Summary {
        market: clearing.market.to_string(),
        epoch: clearing.epoch.get(),
        price: clearing.price,
        volume: clearing.volume,
        surplus: clearing.surplus,
        members: clearing.members,
        gate_at: clearing.gate_at.get(),
        cleared_at: clearing.cleared_at.get(),
        block: proof.header.index,
        certified: claimed.certified,
    };
    if claimed != proved {
        return Err(broken(
            &"the figures beside `proof` differ from the certified ones in it",
        ));
    }

    Ok(words(&proof, &proved, &verified))
}

fn words(proof: &ClearingProof, proved: &Summary, verified: &Verified) -> String {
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

    let lines: Vec<_> = lines.iter().map(|line| text::printable(line)).collect();
    lines.join("\n")
}

/// Formats millionths with six decimals.
fn amount(millionths: i64) -> String {
    formatting::decimal(millionths.into(), 6)
}
