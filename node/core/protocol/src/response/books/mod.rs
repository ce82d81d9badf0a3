//! Responses about assets, contracts, balances, markets and communities.
