//! A node's random source, derived from the seed, the node id and its boot count.

use parking_lot::Mutex;

use crate::support::rng::Rng;

/// A node's randomness.
#[derive(Debug)]
pub(crate) struct SimEntropy(Mutex<Rng>);

impl SimEntropy {
    /// Creates a source that draws from `rng`.
    pub(crate) fn new(rng: Rng) -> Self {
        SimEntropy(Mutex::new(rng))
    }
}

impl server::base::seams::Entropy for SimEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        self.0.lock().fill(bytes);
    }
}
