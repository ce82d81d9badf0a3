//! Bills and their proofs, without any I/O. `docs/guides/bills.md` describes both.
//!
//! ```text
//! journals ─ Draft ─ Proof ─ check ─ Figures ─ Bill ─ text, CSV, HTML, JSON, invoice
//! ```
//!
//! A [`Bill`] can only be computed from a [`Proof`], so a node, `gridseal bill` and `gridseal verify` show the same figures.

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
#[cfg(test)]
mod tests;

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
pub use period::MOST_EPOCHS;
pub use period::{Period, PeriodError};
pub use proof::{FORMAT, Proof, Since};
#[doc(hidden)]
pub use proof::{Signed, confirmation_bytes};
pub use render::Format;
pub use summary::Bill;
