//! Says what lifts the hold of an asset that can't be sealed.

use causes::{Command, Message, message};
use proofs::epoch_text;
use protocol::id_text::quoted_id;
use protocol::response::books::seal::Held;

/// The maximum number of assets that a message names.
const NAMED: usize = 5;

/// The remedy for `out_of_range`.
pub const CORRECT: &str =
    "correct the oversized meter value, or cancel the oversized contract from that epoch on";

/// The remedy for `approval_missing`.
pub fn approve(asset: &str, epoch: u64, epoch_ms: u64) -> Message {
    let approve = Command::new("call audit.approve")
        .parameter("assetId", asset)
        .parameter("epoch", epoch_text::start(epoch, epoch_ms))
        .option("key", "FILE");
    message!("its auditors run `{approve}`, or an admin changes its rule with audit.setRule"; approve = approve)
}

/// An epoch's held assets, each with its code and its remedy.
pub fn describe(held: &[Held], epoch: u64, epoch_ms: u64) -> Message {
    let mut held = Vec::from_iter(held);
    // Causes come before the upstreams that only wait for them.
    held.sort_by_key(|held| held.code == "downstream_open");
    let sentence = |Held { asset_id, code }: &Held| {
        let remedy = match code.as_str() {
            "approval_missing" => approve(asset_id, epoch, epoch_ms),
            "out_of_range" => CORRECT.into(),
            "downstream_open" => "it waits for an asset below it".into(),
            _ => "balancing.seal gives the details".into(),
        };
        message!("{} is held ({code}): {remedy}. ", quoted_id(asset_id); remedy = remedy)
    };
    let mut text = Message::join(held.iter().copied().take(NAMED).map(sentence), "");
    if held.len() > NAMED {
        text += &format!("So are {} more. ", held.len() - NAMED);
    }
    text += "Then repeat this command";
    text
}
