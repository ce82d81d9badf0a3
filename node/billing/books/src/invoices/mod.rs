//! A seller's invoices to one buyer add up to what its bills charge that buyer.
//!
//! [`prepare`] reads the pages beside the proof, and works out the next invoice. It finds the pages with which
//! that [conflicts](Conflict), and the [causes](Cause) that can make its amount wrong. [`save`] writes it.

mod cause;
mod customers;
mod differences;
mod draft;
mod error;
mod fees;
mod fitness;
mod history;
mod omissions;
mod pages;
mod preparation;
mod vat;

pub use cause::Cause;
pub use differences::Outdated;
pub use draft::{Conflict, Reason};
pub use error::Error;
pub use history::Page;
pub use pages::save;
pub use preparation::{Note, Prepared, Request, prepare};
pub use vat::unmarked;
