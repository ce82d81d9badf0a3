//! Ties a mechanism's trades to what it saw, by the checksum in the column `made_for`.
//!
//! The checksum detects edits, not forgery. It is a sum over quarter-hours, so threads compute it while they
//! trade. Saved studies contain it, so it must not change.

use super::quarter::Quarter;
use crate::digest::Hasher;
use crate::input::community::Community;
use crate::trade::outcome::Outcome;

/// One round of a multiplicative hash. The factor is 2^64 divided by the golden ratio.
fn mix(state: u64, value: i64) -> u64 {
    let product = (state ^ value.cast_unsigned()).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    product ^ (product >> 32)
}

/// Returns the checksum of the positions and prices that a [`crate::TradingRound`] shows.
pub(super) fn checksum(quarter: &Quarter) -> u64 {
    let members = quarter.members.iter().enumerate();
    members.fold(quarter.epoch, |state, (index, member)| {
        let own = quarter.prices(index);
        let seen = [own.buy, own.sell, own.within, member.pooled(member.open())];
        mix(state, seen.into_iter().fold(1, mix).cast_signed())
    })
}

/// Records the inputs of a mechanism that has just run, or compares those of saved trades with the variant's.
/// Returns whether the saved trades were made for other inputs.
pub(crate) fn record_or_check(community: &mut Community, outcome: &mut Outcome) -> bool {
    let Some(block) = &mut community.trades else {
        return false;
    };

    let mut hasher = Hasher::default();
    hasher.add(&outcome.mechanism_inputs.to_le_bytes());
    for member in &community.member {
        hasher.add(member.name.as_bytes());
        // No UTF-8 text contains this byte, so it separates the names.
        hasher.add(&[0xff]);
    }

    // The letter keeps spreadsheets from reading it as a number.
    let inputs = format!("x{:.12}", hasher.finish());
    if block.file.is_none() {
        block.made_for = Some(inputs);
        return false;
    }

    if block.made_for.is_none() && block.mechanism.is_some() && !block.rows.is_empty() {
        let note = "The saved trades don't record their inputs; they are the mechanism's only if the study is unchanged";
        outcome.notes.push(note.to_owned());
    }
    block.made_for.as_ref().is_some_and(|saved| *saved != inputs)
}
