//! A GridSeal client with signing, failover, safe retries and typed calls.
