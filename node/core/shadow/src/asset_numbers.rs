//! Interns asset ids in order of first use. The table only grows and is unrelated to the ledger's handles.

use ledger::base::chunks::Chunks;
use ledger::{AssetId, ROOT};

/// The number assigned to an asset id.
pub(crate) type AssetNum = u32;
/// The root's asset number.
pub(crate) const ROOT_NUM: AssetNum = 0;

/// A two-way map between asset ids and numbers.
#[derive(Clone, Debug)]
pub(crate) struct AssetNumbers {
    names: Chunks<AssetId>,
    #[expect(
        clippy::disallowed_types,
        reason = "it is only asked for single names, so its order can't leak"
    )]
    numbers: std::collections::HashMap<AssetId, AssetNum>,
    /// The number after the one that was looked up last. Values and seals mostly come in the same order every
    /// time.
    expected: AssetNum,
}

impl Default for AssetNumbers {
    fn default() -> Self {
        let mut names = AssetNumbers {
            names: Chunks::default(),
            numbers: Default::default(),
            expected: 0,
        };
        let root = names.number(&ROOT);
        debug_assert_eq!(root, ROOT_NUM, "the root is the first");
        names
    }
}

impl AssetNumbers {
    /// Returns the number of an asset id, assigning one if necessary.
    pub(crate) fn number(&mut self, name: &AssetId) -> AssetNum {
        let is_expected = (self.expected as usize) < self.names.len() && self.name(self.expected) == name;
        let number = if is_expected {
            self.expected
        } else if !self.names.is_empty() && self.name(ROOT_NUM) == name {
            // Leave `expected` unchanged: in restored statements the root alternates with the meters, which
            // come in order.
            return ROOT_NUM;
        } else {
            self.look_up(name)
        };
        self.expected = number.wrapping_add(1);
        number
    }

    fn look_up(&mut self, name: &AssetId) -> AssetNum {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }

        // Names of 2^32 assets would not fit into memory.
        let next = AssetNum::try_from(self.names.len()).expect("less than 2^32 names");
        self.names.push(name.clone());
        self.numbers.insert(name.clone(), next);
        next
    }

    /// The asset id for a number that this map assigned.
    pub(crate) fn name(&self, number: AssetNum) -> &AssetId {
        self.names.at(number as usize)
    }

    /// All names, by number.
    pub(crate) fn all(&self) -> &Chunks<AssetId> {
        &self.names
    }
}
