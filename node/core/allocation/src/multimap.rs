//! An immutable multimap from dense indexes to indexes, in compressed sparse row layout.

/// Maps each key in `0..keys` to its members, in insertion order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Multimap {
    offsets: Vec<u32>,
    members: Vec<u32>,
}

impl Multimap {
    pub(crate) fn new(keys: usize, members: impl Iterator<Item = (u32, u32)>) -> Multimap {
        let pairs: Vec<(u32, u32)> = members.collect();

        // A counting sort: each offset starts at its key's end, and the members are placed from the last to
        // the first.
        let mut offsets = vec![0; keys + 1];
        for (key, _) in &pairs {
            offsets[*key as usize] += 1;
        }
        for key in 0..keys {
            offsets[key + 1] += offsets[key];
        }

        let mut members = vec![0; pairs.len()];
        for (key, member) in pairs.into_iter().rev() {
            offsets[key as usize] -= 1;
            members[offsets[key as usize] as usize] = member;
        }
        Multimap { offsets, members }
    }

    pub(crate) fn of(&self, key: u32) -> &[u32] {
        &self.members[self.range(key)]
    }

    /// The positions of a key's members in [`Self::members`].
    pub(crate) fn range(&self, key: u32) -> std::ops::Range<usize> {
        let key = key as usize;
        self.offsets[key] as usize..self.offsets[key + 1] as usize
    }

    /// All members, by key.
    pub(crate) fn members(&self) -> &[u32] {
        &self.members
    }

    /// Every key with each of its members.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (u32, u32)> {
        self.keys()
            .flat_map(|key| self.of(key).iter().map(move |member| (key, *member)))
    }

    /// The keys that have members.
    pub(crate) fn keys(&self) -> impl Iterator<Item = u32> {
        (0..)
            .zip(self.offsets.windows(2))
            .filter(|(_, ends)| ends[0] < ends[1])
            .map(|(key, _)| key)
    }
}
