//! The numbers that an import reports, and the energy that it books.

use serde::Deserialize;

/// How many of the imported values were new, changed and known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Counts {
    pub(super) new: u64,
    pub(super) changed: u64,
    pub(super) known: u64,
}

impl Counts {
    pub(super) const NONE: Counts = Counts {
        new: 0,
        changed: 0,
        known: 0,
    };

    pub(super) fn only_new(new: u64) -> Counts {
        Counts { new, ..Counts::NONE }
    }

    pub(super) fn only_changed(changed: u64) -> Counts {
        Counts {
            changed,
            ..Counts::NONE
        }
    }

    pub(super) fn only_known(known: u64) -> Counts {
        Counts {
            known,
            ..Counts::NONE
        }
    }
}

/// How many values of an import with `--seal` were new, changed and late, and how many epochs it sealed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SealCounts {
    pub(super) new: u64,
    pub(super) changed: u64,
    pub(super) late: u64,
    pub(super) sealed_epochs: u64,
}

impl SealCounts {
    pub(super) fn only_sealed(sealed_epochs: u64) -> SealCounts {
        SealCounts {
            new: 0,
            changed: 0,
            late: 0,
            sealed_epochs,
        }
    }
}

/// What a meter drew and fed in during a quarter-hour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Metered {
    pub(super) drawn_wh: i64,
    pub(super) fed_in_wh: i64,
}

impl Metered {
    pub(super) fn only_drawn(drawn_wh: i64) -> Metered {
        Metered {
            drawn_wh,
            fed_in_wh: 0,
        }
    }
}
