//! Says why a bill's period doesn't continue that of an earlier bill. It does no I/O.

use crate::cli::printed_commands::shell_option;
use server::bill::Period;

/// `None` unless the zones differ, and the periods leave a gap.
pub(super) fn zone_warning(earlier: &Period, new: &Period, epoch_ms: u64) -> Option<String> {
    let old_epochs = earlier.range();
    let new_epochs = new.range();
    let has_gap = old_epochs.end < new_epochs.start || new_epochs.end < old_epochs.start;
    if earlier.zone == new.zone || !has_gap {
        return None;
    }

    Some(format!(
        "the previous bill runs {} and has another time zone, so it doesn't meet this one, which runs {}. To continue it, {}. If you \
         have saved this bill, also add --force",
        times(earlier, epoch_ms),
        times(new, epoch_ms),
        use_zone_of(earlier)
    ))
}

/// The refusal of a period that overlaps an earlier bill's without being the same.
pub(super) fn describe_overlap(earlier: &Period, new: &Period, epoch_ms: u64) -> String {
    let finding = format!(
        "that bill runs {}, and this one {}; expected the same period, or one that doesn't overlap",
        times(earlier, epoch_ms),
        times(new, epoch_ms)
    );
    if earlier.zone == new.zone {
        return finding;
    }

    format!(
        "{finding}. That bill has another time zone. To continue it, {}. If it is a draft with the wrong zone, replace it first",
        use_zone_of(earlier)
    )
}

fn use_zone_of(period: &Period) -> String {
    format!("bill with {}", shell_option("zone", &period.zone))
}

fn times(period: &Period, epoch_ms: u64) -> String {
    let epochs = period.range();
    let show = |epoch| period.clock(epoch_ms).map(|clock| clock.show(epoch));
    format!(
        "from {} to {}",
        show(epochs.start).unwrap_or_default(),
        show(epochs.end).unwrap_or_default()
    )
}
