//! The deal: what an epoch's contracts deliver, worked out for the epoch as a whole from its values and terms alone.
//!
//! Numbers go in and numbers come out: [`Terms`] say who stands below whom and who trades with whom, [`Values`] what was metered, and
//! [`deal`] answers what each contract [`Delivered`]. There are no names, bookings or seals here, no clock and no I/O.
//!
//! Owners of contracts take turns ([`turns`]). In his turn an owner serves his contracts one after the other ([`dealing`]); what each
//! asset has at that moment is kept up to date by differences ([`flows`]). So a deal costs what its contracts and the assets above their
//! parties count, however many trade with one of them.

mod community;
mod dealing;
mod demand;
pub mod figures;
mod flows;
mod groups;
mod network;
mod parts;
mod rivals;
mod share;
mod turns;

pub use community::{Contract, Delivered, Delivery, Direction, Flow, ROOT, Reason, Terms, Values};
pub use network::{Fault, Network};
pub use parts::Parts;
pub use share::apportion;
pub use turns::splitmix64;

/// What each contract of the network delivers with these values.
///
/// # Errors
/// [`Fault::Length`] if a column of the values has not one figure for each asset, or for each contract.
pub fn deal(network: &Network, values: &Values) -> Result<Vec<Delivered>, Fault> {
    let (assets, contracts) = (network.order.len(), network.trades.len());
    if [values.made.len(), values.used.len()] != [assets; 2] || values.caps.len() != contracts {
        return Err(Fault::Length);
    }
    Ok(dealing::Dealing::new(network, values).run())
}
