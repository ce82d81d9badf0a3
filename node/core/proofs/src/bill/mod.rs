//! Bills and their proofs, without any I/O. `docs/guides/bills.md` describes both.
//!
//! ```text
//! journals ─ Draft ─ Proof ─ check ─ Figures ─ Bill ─ text, CSV, HTML, JSON, invoice
//! ```
//!
//! A [`Bill`] can only be computed from a [`Proof`], so a node, `gridseal bill` and `gridseal verify` show
//! the same figures.
//!
//! # What `gridseal verify` proves
//!
//! The verifier trusts its own copy of the genesis, and that no quorum of the cluster's voters, present or
//! former, signs what is false. It also trusts the present and former admins, who can endorse other voters:
//! a majority of them in a jointly founded cluster, and otherwise any one. It doesn't trust the sender, and
//! contacts no node. [`Bill::verify`], in `verify.rs`, establishes the following:
//!
//! 1. **The signers are the cluster's voters.** Their keys are in the genesis, or the proof's endorsements
//!    and recoveries lead to them from there ([`ledger::query::trust`]).
//! 2. **The energy is what the cluster sealed.** A seal holds the Merkle root of the asset's statements in
//!    one epoch, and a clearing holds the root of a market's fills. Every seal and clearing is in a block
//!    that a quorum certified ([`check`]).
//! 3. **The amounts follow from it.** Each is the contract's price times the energy ([`figures`]), or follows
//!    from a clearing ([`market`]). Where a proof has the parties' signatures, they are of the same terms.
//!    A proof has no totals, so all sums are computed here.
//!
//! That still lets a sender leave out an epoch, or use a seal that has since been replaced. Nor do seals
//! contain the contracts' terms. So each voter assembles the proof from its own ledger ([`draft`]), and signs
//! its [reference](Proof::reference). If a quorum did, the bill [is confirmed](Bill::is_confirmed):
//!
//! 4. **Nothing is missing or outdated** as of the block that the bill names, and the terms are the ledger's.
//!    Whatever the voters' diagnosis finds against the amount is among the proof's [`causes`].
//!
//! [`Bill::verify`] also returns a bill that is unconfirmed, or not [final](Bill::is_final) because an epoch
//! still awaits a seal, a check or a certificate. Empty and estimated epochs don't keep a bill from being
//! final ([`coverage`]). The command refuses the first unless it is given `--accept unconfirmed`, and always
//! refuses the second and a [draft](Bill::is_draft). It also adds a last step:
//!
//! 5. **Each document is this bill.** The bill is rendered again, and compared apart from line endings.
//!
//! # What it doesn't prove
//!
//! - That the meters told the truth. Release 0.12.0 and earlier ones didn't check that all of them reported
//!   either, and counted a missing value as 0 ([`gaps`]).
//! - That no later correction exists. Even a final bill can be corrected, and a sender can make a bill as of
//!   an older block.
//! - That a contract's signers had the right to sign it, or that the energy was allocated by the rules. The
//!   voters vouch for both, and `gridseal audit` checks them by replaying the log.
//! - That corrections start from the bill that the recipient received, unless `--since` names its proof.
//! - What a seller adds to its invoice, such as VAT, a fee and a bank account ([`ppa_invoice`]).

mod acceptance;
mod causes;
mod caveats;
mod check;
mod coverage;
mod deliveries;
mod details;
mod draft;
mod figures;
mod gaps;
pub mod invoice;
mod market;
mod obstacles;
mod period;
#[doc(hidden)]
pub mod ppa_invoice;
mod proof;
mod render;
mod summary;
mod sums;
#[cfg(test)]
mod tests;
mod verify;

pub use self::causes::{Cause, Epochs, Estimate, Findings, IdleContract, Kind};
#[doc(hidden)]
pub use caveats::{Caveats, Reason, is_of_community};
pub use check::Invalid;
#[doc(hidden)]
pub use deliveries::Account;
pub use draft::TooLarge;
#[doc(hidden)]
pub use draft::{Draft, Journal, Query, Trade};
#[doc(hidden)]
pub use obstacles::Unconfirmed;
#[doc(hidden)]
pub use period::{Clock, MOST_EPOCHS};
pub use period::{Period, PeriodError};
pub use proof::{FORMAT, Proof, Since};
#[doc(hidden)]
pub use proof::{Signed, confirmation_bytes};
pub use render::Format;
pub use summary::{Bill, mentions};
