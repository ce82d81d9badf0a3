//! Responses about nodes, the cluster and access to it.
