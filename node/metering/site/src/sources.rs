//! Notices edits of the registers' sources, so that no edit bills energy that didn't flow or was billed
//! before.

use std::collections::{BTreeMap, BTreeSet};

use crate::definition::{Origin, Source};
use crate::register::Register;

/// How a register's source differs from the last run's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// It had this other source, so its next reading is a new baseline.
    Changed(Source),
    /// It was missing from a run in which another register may have read its source, so its next reading is a
    /// new baseline.
    Resumed,
    /// It is new, and its source belonged to the register at this position. It ignores the time that the
    /// other has counted.
    TakenFrom(usize),
}

/// What to note about one register.
pub(crate) struct Update {
    pub(crate) register: usize,
    pub(crate) origin: Origin,
    /// The time up to which another register has counted the source's energy.
    pub(crate) not_before_ms: i64,
    pub(crate) edit: Option<Edit>,
}

/// Compares the sources of all configured registers with the remembered ones.
pub(crate) fn updates(registers: &[Register], sources: &[(usize, Source)]) -> Vec<Update> {
    let mut readers = BTreeMap::new();
    for (register, state) in registers.iter().enumerate() {
        if let Origin::Reads(source) = state.origin() {
            readers.insert(source.place(), register);
        }
    }
    let mut updates = Vec::new();
    let mut displaced = BTreeSet::new();
    for (register, source) in sources {
        let former = readers
            .get(&source.place())
            .copied()
            .filter(|former| former != register);
        displaced.extend(former);
        let counted_ms = former.map_or(0, |former| registers[former].counted_ms());
        let edit = match registers[*register].origin() {
            Origin::Reads(known) if known == source => continue,
            _ if registers[*register].newest_ms().is_none() => {
                former.filter(|_| counted_ms > 0).map(Edit::TakenFrom)
            }
            Origin::Reads(known) => Some(Edit::Changed(known.clone())),
            Origin::Lost => Some(Edit::Resumed),
            Origin::Unknown => None,
        };
        updates.push(Update {
            register: *register,
            origin: Origin::Reads(source.clone()),
            not_before_ms: counted_ms,
            edit,
        });
    }
    let configured: BTreeSet<usize> = sources.iter().map(|(register, _)| *register).collect();
    let is_lost = |register: &usize| {
        !configured.contains(register)
            && (displaced.contains(register) || *registers[*register].origin() == Origin::Unknown)
    };
    updates.extend((0..registers.len()).filter(is_lost).map(|register| Update {
        register,
        origin: Origin::Lost,
        not_before_ms: 0,
        edit: None,
    }));
    updates
}
