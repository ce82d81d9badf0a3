//! Lists of numbers, one for each key, in one column.

/// For each key from 0 its members, in the order in which they were given.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    begins: Vec<u32>,
    members: Vec<u32>,
}

impl Groups {
    pub(crate) fn new(keys: usize, members: impl Iterator<Item = (u32, u32)>) -> Groups {
        let mut members: Vec<(u32, u32)> = members.collect();
        // Stable, so members keep their order.
        members.sort_by_key(|(key, _)| *key);
        let mut begins = vec![0; keys + 1];
        for (key, _) in &members {
            begins[*key as usize + 1] += 1;
        }
        for key in 0..keys {
            begins[key + 1] += begins[key];
        }
        Groups {
            begins,
            members: members.into_iter().map(|(_, member)| member).collect(),
        }
    }

    pub(crate) fn of(&self, key: u32) -> &[u32] {
        let key = key as usize;
        &self.members[self.begins[key] as usize..self.begins[key + 1] as usize]
    }

    /// The keys that have members.
    pub(crate) fn keys(&self) -> impl Iterator<Item = u32> {
        (0..)
            .zip(self.begins.windows(2))
            .filter(|(_, ends)| ends[0] < ends[1])
            .map(|(key, _)| key)
    }
}
