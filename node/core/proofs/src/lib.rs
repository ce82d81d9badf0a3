//! GridSeal's bills and invoices, and their verification without a node.
//!
//! A verifier trusts only its own copy of the cluster's [`genesis`]. [`bill`] checks a proof against it and
//! renders the result. [`bill::invoice`] does the same for a community's invoices.
//! [`jwt`] and [`jwks`] check the token in which a single node attests a seal. The crate does no I/O and
//! reads no clock.
//!
//! ```
//! use gridseal_proofs::bill::{Bill, Format, Proof};
//!
//! let genesis = gridseal_proofs::genesis::parse(include_str!("../testdata/genesis.json"))?;
//! let mut proof = Proof::parse(include_str!("../testdata/bill.proof.json"))?;
//!
//! let bill = Bill::verify(&proof, &genesis)?;
//! assert!(bill.is_confirmed() && bill.is_final());
//! assert!(bill.render(Format::Text).contains("Amount due: 9.00"));
//!
//! // The proof doesn't hold for any other asset.
//! proof.asset = "coop/roof".try_into()?;
//! assert!(Bill::verify(&proof, &genesis).is_err());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod bill;
#[doc(hidden)]
pub mod epoch_text;
pub mod genesis;
pub mod jwks;
pub mod jwt;
pub mod keys;
#[doc(hidden)]
pub mod table;
