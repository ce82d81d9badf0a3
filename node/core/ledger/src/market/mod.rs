//! Markets (docs/internals/rules.md, "Markets"): terms, orders, and the clearing of one book as a pure
//! function.
//!
//! Energy is in watt-hours, prices are in millionths of the currency per kWh, and payments in millionths,
//! positive if the member pays.

mod clearing;
mod orders;
mod refusal;
mod terms;

pub use clearing::{
    BookState, Cleared, Clearing, ClearingRecord, ClearingSummary, ClosedBook, ENTRY_WEIGHT, FillProof,
    Position,
};
pub use orders::{Fill, Order, OrderList, Placed, Side};
pub use refusal::MarketRefusal;
pub use terms::{MAX_HORIZON, MAX_MEMBERS, MarketKind, MarketTerms, PriceRule};
