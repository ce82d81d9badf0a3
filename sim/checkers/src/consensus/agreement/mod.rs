//! Agreement: all honest nodes have the same states, blocks and seals.

mod chains;
mod responses;
mod states;

pub use self::chains::Chains;
pub use self::responses::check;
pub use self::states::States;
