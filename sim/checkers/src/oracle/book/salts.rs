//! The salts of a block's leaves under rules 6 (docs/internals/rules.md, "Salts").

use super::Book;
use crate::oracle::digest::{self, Hash};
use crate::oracle::model::Rules;

impl Book {
    /// Ends an entry whose envelopes have these signatures, one after the other.
    pub(super) fn advance_secret(&mut self, signatures: &[u8]) {
        if self.oracle.in_force >= Rules::Six {
            self.secret = digest::digest("secret", &[&self.secret, signatures].concat());
        }
    }

    /// The root of a new block at this index.
    pub(super) fn block_root(&self, index: u64, leaves: &[Hash]) -> Hash {
        if self.oracle.in_force < Rules::Six {
            return digest::root(leaves);
        }

        let key = digest::digest("block-key", &[&self.secret[..], &index.to_be_bytes()].concat());
        let mut salted = Vec::new();
        for (leaf, position) in leaves.iter().zip(0u32..) {
            let salt = digest::salt("salt", &[&key[..], &position.to_be_bytes()].concat());
            salted.push([&leaf[..], &salt].concat());
        }
        digest::root(&salted)
    }
}
