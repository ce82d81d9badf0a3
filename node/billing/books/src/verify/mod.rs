//! Checks proofs and their documents offline, against trusted keys.
//!
//! | files | module | what is proved |
//! | --- | --- | --- |
//! | a bill's proof and its documents | [`bill`] | the sealed energy, the terms and the amounts |
//! | a seller's invoice with such a proof | [`bill`] | that it charges the same PPAs as the proof |
//! | a community's invoices | [`community`] | that a quorum signed them, and that they add up |
//! | proofs of seals | [`seals`] | that a quorum signed them, and that they don't conflict |
//! | a clearing | [`clearing`] | that a quorum signed its price, its volume and a member's fill |
//!
//! None of this proves that the meters told the truth. For a bill, [`proofs::bill`] has the whole argument,
//! and its limits.

mod advice;
pub mod bill;
pub mod clearing;
pub mod community;
mod error;
mod ppa_invoice;
mod recoveries;
pub mod seals;
mod trust;

pub use error::Error;
pub use ppa_invoice::ComparedInvoice;
pub use recoveries::Recoveries;
pub use trust::{TrustedKeys, Verified};
