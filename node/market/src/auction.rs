//! The double auction.
