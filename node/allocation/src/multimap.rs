//! An immutable multimap from dense indexes to indexes, in compressed sparse row layout.

/// Maps each key in `0..keys` to its members, in insertion order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Multimap {
    offsets: Vec<u32>,
    members: Vec<u32>,
}

impl Multimap {
    pub(crate) fn new(keys: usize, members: impl Iterator<Item = (u32, u32)>) -> Multimap {
        let mut members: Vec<(u32, u32)> = members.collect();
        // Stable, so members keep their order.
        members.sort_by_key(|(key, _)| *key);
        let mut offsets = vec![0; keys + 1];
        for (key, _) in &members {
            offsets[*key as usize + 1] += 1;
        }
        for key in 0..keys {
            offsets[key + 1] += offsets[key];
        }
        Multimap {
            offsets,
            members: members.into_iter().map(|(_, member)| member).collect(),
        }
    }

    pub(crate) fn of(&self, key: u32) -> &[u32] {
        let key = key as usize;
        &self.members[self.offsets[key] as usize..self.offsets[key + 1] as usize]
    }

    /// The keys that have members.
    pub(crate) fn keys(&self) -> impl Iterator<Item = u32> {
        (0..)
            .zip(self.offsets.windows(2))
            .filter(|(_, ends)| ends[0] < ends[1])
            .map(|(key, _)| key)
    }
}
