//! An energy community's money, as a pure function of its [`Terms`] and the [`Quantities`] that the ledger
//! has sealed.
//!
//! A [`Run`] bills each member what is due to date less what was [`Billed`] to date, and gives it an
//! [`Invoice`] with a [`Proof`]. `docs/reference/community-billing.md` has the rules. Studies use the same
//! arithmetic, in [`money`].
//! [`Proof::verify`] says what a member can check offline.
//!
//! ```text
//! statements ─ layout::Reader ─ Quantities ─ QuarterHour ─ MonthRun ─ Run ─ Invoice, Proof
//! ```
//!
//! Energy is in watt-hours and prices are in millionths of the currency per kWh. Amounts are in millionths
//! too, except on invoices, where they are in its minor unit, such as cents. A positive amount is one that
//! the member pays.

mod billed;
mod calendar;
mod entries;
mod error;
mod invoice;
mod invoicing;
pub mod layout;
pub mod money;
mod month_run;
mod proof;
mod quantities;
mod quarter_hour;
mod run;
mod schedule;
mod stored;
mod terms;
mod version_1;

pub use billed::Billed;
pub use calendar::{ALWAYS, Calendar, Month, Span};
pub use error::Error;
pub use formatting::currency;
pub use invoice::{
    Account, Amounts, Correction, Day, Details, Energy, Entry, Gap, Invoice, Item, Line, Row, Trade, Vat,
};
pub use invoicing::Invoicing;
pub use money::PriceRule;
pub use month_run::MonthRun;
pub use proof::{Certificate, Head, Proof};
pub use quantities::{MemberQuantities, Quantities};
pub use run::{Run, RunResult};
pub use schedule::{Rate, Schedule, Series, SeriesSet, When};
pub use stored::Stored;
pub use terms::{Agreement, Delivery, Difference, Direction, Member, Meter, Share, Sharing, Tariff, Terms};
