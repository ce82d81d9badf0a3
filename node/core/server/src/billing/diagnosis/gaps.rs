//! Decides in which epochs one meter lacks a value.
//!
//! A label with energy needs a value in every epoch, from itself or from a stand-in. Any other label of its
//! direction stands in, unless the two are separate registers. So new headings, merged phases and tariffs
//! without rows of 0 are complete. What a label means is never interpreted.

use std::collections::BTreeSet;
use std::ops::Range;

use ledger::Label;
use nights::is_night;

use super::case::Time;
use crate::archive::meter_history::{MeterHistory, Series};
use crate::archive::meter_shape::MeterShape;
use crate::base::epoch_set::EpochSet;

/// Two tariffs both have energy in the row in which one follows the other, and a file's row lasts up to this
/// long.
const MAX_HANDOVER_MS: u64 = 3_600_000;
/// The number of a direction's labels that are compared in pairs.
const MAX_COMPARED: usize = 64;

/// Too many labels share epochs to tell which are separate registers.
#[derive(Debug)]
pub(super) struct TooManyLabels;

/// Some epochs of a meter, and the labels that they concern.
#[derive(Default)]
pub(super) struct Gaps<'a> {
    pub(super) epochs: EpochSet,
    /// Empty if they concern the whole meter.
    pub(super) labels: BTreeSet<&'a Label>,
}

/// Some labels, and the epochs in which they or their stand-ins have a value.
struct Register<'a> {
    labels: Vec<&'a Label>,
    present: EpochSet,
}

/// The needed epochs that lack a value. The history may begin before the period.
pub(super) fn missing<'a>(
    history: &'a MeterHistory,
    shape: &MeterShape,
    needed: &EpochSet,
    period: &Range<u64>,
    time: Time,
) -> Result<Gaps<'a>, TooManyLabels> {
    let with_any_value = EpochSet::union(history.labels.values().map(|series| &series.epochs));
    let drawn = registers(history, |series| series.draws, period, time)?;
    let fed_in = registers(history, |series| series.feeds_in, period, time)?;

    let mut gaps = Gaps::default();
    // A meter without any energy has no registers, so any of its values will do.
    if drawn.is_empty() && fed_in.is_empty() {
        gaps.epochs = needed.without(&with_any_value);
    }

    let mut add = |register: Register<'a>, absent: EpochSet| {
        // Name the labels only if the meter has other values there. Otherwise the whole meter is missing.
        if !absent.intersection(&with_any_value).is_empty() {
            gaps.labels.extend(register.labels);
        }
        gaps.epochs.include(&absent);
    };
    for register in drawn {
        let absent = needed.without(&register.present);
        add(register, absent);
    }
    for register in fed_in {
        let absent = needed.without(&register.present);
        let by_day = absent
            .ranges()
            .iter()
            .filter(|gap| !is_night(shape, gap, time.epoch_ms));
        add(register, by_day.cloned().collect());
    }
    Ok(gaps)
}

/// The registers of one direction. All labels that aren't separate from any other have the same stand-ins,
/// and so form one.
fn registers<'a>(
    history: &'a MeterHistory,
    belongs: fn(&Series) -> bool,
    period: &Range<u64>,
    time: Time,
) -> Result<Vec<Register<'a>>, TooManyLabels> {
    let own = Vec::from_iter(history.labels.iter().filter(|(_, series)| belongs(series)));
    let compared = Vec::from_iter(own.iter().filter(|(_, series)| series.shares_epochs));
    if compared.len() > MAX_COMPARED {
        return Err(TooManyLabels);
    }

    // Zeros have no direction. If they run beside this one's values, they are another register.
    let present = EpochSet::union(own.iter().map(|(_, series)| &series.epochs));
    let zeros = history
        .labels
        .values()
        .filter(|series| !series.draws && !series.feeds_in);
    let fillers = zeros
        .map(|series| &series.epochs)
        .filter(|epochs| epochs.intersection(&present).is_empty());
    let filled = EpochSet::union(fillers);

    let mut registers = Vec::new();
    let mut interchangeable = Vec::new();
    for &(label, series) in &own {
        let mut separate = BTreeSet::new();
        for &&(other_label, other) in &compared {
            if series.shares_epochs && other_label != label && are_separate(series, other, period, time) {
                separate.insert(other_label);
            }
        }
        if separate.is_empty() {
            interchangeable.push(label);
            continue;
        }

        let stand_ins = own.iter().filter(|(other, _)| !separate.contains(other));
        registers.push(Register {
            labels: vec![label],
            present: EpochSet::union(stand_ins.map(|(_, other)| &other.epochs).chain([&filled])),
        });
    }

    if !interchangeable.is_empty() {
        registers.push(Register {
            labels: interchangeable,
            present: EpochSet::union([&present, &filled]),
        });
    }
    Ok(registers)
}

/// Whether two labels count different energy. Either it adds up for longer than a change of tariff takes, or
/// on some day both have energy, and values in exactly the same epochs. A correction under another heading
/// does neither, since it sets the old value to 0.
fn are_separate(one: &Series, other: &Series, period: &Range<u64>, time: Time) -> bool {
    let handover_epochs = (MAX_HANDOVER_MS / time.epoch_ms).max(1);
    let adding = one.adding.intersection(&other.adding);
    if adding
        .ranges()
        .iter()
        .any(|run| run.end - run.start > handover_epochs)
    {
        return true;
    }

    let days = time.days_of(period);
    let with_energy = one.days_with_energy.intersection(&other.days_with_energy);
    with_energy
        .epochs()
        .any(|day| one.epochs.within(days.epochs(day)) == other.epochs.within(days.epochs(day)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::meter_history::Booking;
    use crate::billing::diagnosis::case::DAY_MS;

    /// The places of some signs in a text whose words are days of six epochs.
    fn epochs(days: &str, signs: &str) -> EpochSet {
        let all = (0_u64..).zip(days.chars().filter(|sign| *sign != ' '));
        all.filter(|(_, sign)| signs.contains(*sign))
            .map(|(epoch, _)| epoch)
            .collect()
    }

    const TIME: Time = Time {
        epoch_ms: DAY_MS / 6,
        current_epoch: u64::MAX,
    };

    /// Each text is a label, named after its place: `+` draws, `-` feeds in, and `0` is zero.
    fn history(labels: &[&str]) -> (MeterHistory, MeterShape) {
        let mut history = MeterHistory::default();
        let mut shape = MeterShape::new(TIME.days_of(&(0..18)));
        for epoch in 0..18 {
            let mut bookings = Vec::new();
            for (order, days) in labels.iter().enumerate() {
                for (sign, drawn) in [("+", 1), ("-", -1), ("0", 0)] {
                    if epochs(days, sign).contains(epoch) {
                        bookings.push(Booking {
                            meter: 0,
                            order,
                            label: format!("label {order}").parse().expect("a label"),
                            drawn,
                        });
                    }
                }
            }
            shape.add(epoch, &bookings);
            history.add(epoch, TIME.days_of(&(0..18)), &mut bookings);
        }
        (history, shape)
    }

    /// In the first label, `?` doesn't count, and `!` must be reported. The period begins with this epoch.
    /// Returns the named labels.
    #[track_caller]
    fn check_from(start: u64, labels: &[&str]) -> Vec<String> {
        let (history, shape) = history(labels);
        let needed = epochs(labels[0], "+-0.!").within(start..18);
        let gaps = missing(&history, &shape, &needed, &(start..18), TIME).expect("few labels");

        assert_eq!(gaps.epochs, epochs(labels[0], "!"));
        gaps.labels.iter().map(ToString::to_string).collect()
    }

    #[track_caller]
    fn check(labels: &[&str]) {
        check_from(0, labels);
    }

    #[test]
    fn a_separate_register_needs_its_own_values() {
        assert_eq!(check_from(0, &["+0000+ !!!!!!", "0++++0 0++++0"]), ["label 0"]);
        assert_eq!(check_from(0, &["+++!!!", "++++++"]), ["label 0"]);
        assert!(check_from(0, &["++++++ !!!!!!", "++++++"]).is_empty());
        check(&["..--.. ..--!! !!!!!!", "..--.. ..--.. ..--.."]);
    }

    #[test]
    fn new_headings_merged_phases_corrections_and_tariffs_without_zeros_stand_in() {
        check(&["++++++ +++...", "++++++ +++...", "...... ...+++"]);
        check(&["000000 ++++++", "00++++ ......"]);
        check(&["+++0++ ++++++", "...+.. ......"]);
        check(&["++..++ ++..++", ".++++. .++++."]);
    }

    #[test]
    fn a_register_with_energy_before_the_period_is_needed_until_it_has_only_zeros() {
        assert_eq!(check_from(6, &["++++++ !!!!!!", "00--00 00--00"]), ["label 0"]);
        check_from(6, &["++++++ 000000", "00--00 00--00"]);
        check_from(6, &["000000 ......", "00--00 00--00"]);
        check_from(6, &["00--00 ..--.. ..--.."]);
    }

    #[test]
    fn too_many_labels_side_by_side_are_not_passed_unchecked() {
        let needed = EpochSet::from(0..1);
        let (history, shape) = history(&["+"; MAX_COMPARED + 1]);
        assert!(missing(&history, &shape, &needed, &(0..1), TIME).is_err());
    }

    #[test]
    fn only_short_gaps_of_feed_in_at_a_time_without_energy_are_nights() {
        check(&["..--.. ..--.. ..--.."]);
        check(&["..--.. ..--.. ..-!!!"]);
        check(&["!!--!!"]);
        check(&["!!--!! !!00!! !!00!!"]);
        check(&["!!!!!! !!!!!!"]);
        check(&[".----. .-!--."]);
        check(&["-----! !-----"]);
        check(&["..--!! !!!-.."]);
        check(&["..--.. ..--!! !!!!!!"]);
        check(&["..--.. ..--.. ??????"]);
        check(&["!!++!! !!++!!"]);
        check(&["!!00!! !!00!!"]);
        check(&["!!+-!! !!--!!"]);
    }

    #[test]
    fn zeros_for_a_day_without_energy_make_no_night_a_gap() {
        check(&["..--.. 000000 ..--.."]);
        check(&["..--.. ...... ..--..", "...... 000000 ......"]);
        check(&["..--.. 000000 ..--..", "++++++ ++++++ ++++++"]);
        check(&[".----. 000000 .-!--."]);
        check(&["000000 --!!-- 000000"]);
        check(&["..--.. 00-000 ..--.."]);
    }

    #[test]
    fn labels_complement_each_other_only_within_a_direction() {
        check(&["+++..!", "...++."]);
        check(&["---!!!", "++++++"]);
        check(&["+++!!!", "------"]);
        check(&["+-0+-0"]);
        check(&["+++..!", "...00."]);
        check(&["+++!!!", "000000"]);
        check(&["---...", "++++++", "...000"]);
    }
}
