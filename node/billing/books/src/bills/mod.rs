//! The bills in one folder add up to what one bill for the whole time would charge.
//!
//! [`Sent`] reads the folder, and chooses the bill that a new one continues. [`Reconciliation`] compares each
//! earlier period with what it costs today. Both return [causes](Cause), and [`save`] writes a bill that has
//! none left.

mod amounts;
mod cause;
mod chain;
mod head;
mod reconcile;
mod saving;
mod sent;

pub use amounts::Amounts;
pub use cause::Cause;
pub(crate) use chain::Version;
pub use reconcile::{Findings, Reconciliation};
pub use saving::{SaveError, SaveOptions, Saved, folder_for, is_saved_in, name_of, save, unused_name};
pub(crate) use sent::proofs_up_to;
pub use sent::{Continuation, Earlier, NewBill, Sent, SentError, Source, read_proof};
