//! The forwarder's laws, on random series of readings.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;
use crate::readings::WINDOW_MS;

type Series = Vec<(i64, i64)>;

/// A sound register at up to 6 kW, read at intervals from a second to hours, for up to several days.
fn sound() -> impl Strategy<Value = Series> {
    let interval =
        prop_oneof![4 => 1_000..MINUTE, 6 => MINUTE..EPOCH, 1 => Just(EPOCH), 1 => EPOCH..24 * EPOCH];
    let watts = prop_oneof![1 => Just(0), 4 => 0..6_000_i64];
    (5_000_000..9_000_000_i64, vec((interval, watts), 8..160)).prop_map(|(first, steps)| {
        let advance = |last: &mut (i64, i64), (ms, watts): (i64, i64)| {
            *last = (last.0 + ms, last.1 + watts * ms / (60 * MINUTE));
            Some(*last)
        };
        steps.into_iter().scan((0, first), advance).collect()
    })
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    FalseZero,
    Spike,
    /// The register loses this much for good.
    StepBack(i64),
    Restart,
    /// The register gains an implausible amount for good.
    Jump,
}

impl Fault {
    /// Applies it at the start of the readings. A passing fault lasts for `length` of them.
    fn apply(self, readings: &mut [(i64, i64)], length: usize) {
        let first = readings[0].1;
        for (place, (_, wh)) in readings.iter_mut().enumerate() {
            *wh = match self {
                Fault::FalseZero | Fault::Spike if place >= length => *wh,
                Fault::FalseZero => 0,
                Fault::Spike | Fault::Jump => *wh + 900_000_000,
                Fault::StepBack(lost) => *wh - lost.min(first),
                Fault::Restart => *wh - first,
            };
        }
    }
}

/// A sound series, and the same with a lasting fault and some passing ones.
fn faulty() -> impl Strategy<Value = (Series, Series)> {
    let lasting = prop_oneof![
        (0..20_000_i64).prop_map(Fault::StepBack),
        Just(Fault::Restart),
        Just(Fault::Jump)
    ];
    let passing = prop_oneof![Just(Fault::FalseZero), Just(Fault::Spike)];
    (
        sound(),
        lasting,
        any::<Index>(),
        vec((passing, any::<Index>(), 1..20_usize), 0..4),
    )
        .prop_map(|(sound, lasting, at, passing)| {
            let mut shown = sound.clone();
            for (fault, at, length) in [(lasting, at, 0)].into_iter().chain(passing) {
                fault.apply(&mut shown[at.index(sound.len())..], length);
            }
            (sound, shown)
        })
}

fn advance(series: &[(i64, i64)]) -> i64 {
    series[series.len() - 1].1 - series[0].1
}

/// The booked energy, together with that of the epochs which got no total because of the step to the reading
/// `at`. No other epoch may lack its total.
fn sum_with_incomplete(rig: &mut Rig, series: &[(i64, i64)], at: usize) -> i64 {
    let booked = rig.totals();
    let at_step = [series[at - 1].0 / EPOCH, (series[at].0 - 1) / EPOCH];
    let is_incomplete = |epoch: i64| at_step.contains(&epoch) && booked.iter().all(|total| total.0 != epoch);

    let stretches = [&series[..at], &series[at..]].map(|stretch| Rig::with(stretch).totals());
    let left_out = stretches.iter().flatten().filter(|total| is_incomplete(total.0));
    booked.iter().chain(left_out).map(|total| total.1).sum()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_size::quick_or_full(24, 256), rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    /// Each epoch has its true energy, whether the register is read at its start, and the label under which a
    /// file has booked it.
    #[test]
    fn imported_and_forwarded_totals_add_up_to_the_advance(
        epochs in vec(
            (prop_oneof![0..2_i64, 0..900_i64], prop::bool::weighted(0.2), prop::sample::select(vec![None, None, Some(LABEL), Some("logger")])),
            2..200,
        ),
        stops in vec(any::<Index>(), 0..4),
    ) {
        let (mut rig, mut wh, mut end) = (Rig::new(), 0, 0);
        for &(energy, is_read, label) in &epochs {
            if is_read || end == 0 {
                rig.read((end * EPOCH, 5_000_000 + wh));
            }
            if let Some(label) = label {
                rig.set(START / EPOCH + end, label, energy);
            }
            (wh, end) = (wh + energy, end + 1);
        }
        rig.read((end * EPOCH, 5_000_000 + wh));
        for stop in stops {
            let requests = rig.send(LATER);
            for request in &requests[..stop.index(requests.len() + 1)] {
                rig.book(request);
                rig.site.progress(&request.0, Progress::Booked, LATER);
            }
            rig.save();
            rig.restart();
        }
        prop_assert_eq!(rig.sum(), wh);
        for (total, (energy, _, label)) in rig.totals().into_iter().zip(epochs) {
            prop_assert!(total.1 == energy || label.is_none() && total.2 && total.1 >= 0);
        }
    }

    #[test]
    fn totals_add_up_to_the_advance_of_each_stretch(mut series in sound(), at: Index, restarts: bool) {
        let mut rig = Rig::with(&series);
        prop_assert_eq!((rig.sum(), rig.events()), (advance(&series), vec![]));

        let at = 1 + at.index(series.len() - 1);
        let (fault, event) = if restarts { (Fault::Restart, Event::Restarted) } else { (Fault::Jump, Event::Jumped) };
        fault.apply(&mut series[at..], 0);
        let mut rig = Rig::with(&series);
        let sum = sum_with_incomplete(&mut rig, &series, at);
        prop_assert_eq!((sum, rig.events()), (advance(&series[..at]) + advance(&series[at..]), vec![event]));
    }

    #[test]
    fn a_false_zero_is_retracted_and_loses_nothing(mut series in sound(), at: Index, length: Index) {
        let at = 1 + at.index(series.len() - 2);
        let length = 1 + length.index(series.len() - at - 1);
        Fault::FalseZero.apply(&mut series[at..], length);
        let mut rig = Rig::with(&series[..at + length]);
        prop_assert_eq!(sum_with_incomplete(&mut rig, &series[..at + length], at), advance(&series[..at]));
        series[at + length..].iter().for_each(|reading| rig.read(*reading));
        prop_assert_eq!((rig.sum(), rig.events()), (advance(&series), vec![Event::Restarted, Event::Returned]));
    }

    #[test]
    fn passing_glitches_lose_no_energy(series in sound(), glitches in vec((any::<bool>(), any::<Index>(), 1..4_usize), 1..12)) {
        let (mut shown, end) = (series.clone(), series.len() - 1);
        for (is_zero, at, length) in glitches {
            let fault = if is_zero { Fault::FalseZero } else { Fault::Spike };
            fault.apply(&mut shown[1 + at.index(end - 1)..end], length);
        }
        prop_assert_eq!(Rig::with(&shown).sum(), advance(&series));
    }

    #[test]
    fn faults_add_no_energy_and_are_reported((sound, shown) in faulty()) {
        let mut rig = Rig::with(&shown);
        prop_assert!(rig.sum() <= advance(&sound), "{} Wh of {}", rig.sum(), advance(&sound));
        prop_assert!(rig.totals().iter().all(|total| total.1 >= 0));
        let is_regular = shown.windows(2).all(|pair| (0..1_000_000).contains(&advance(pair)));
        prop_assert!(is_regular || !rig.events().is_empty());
    }

    #[test]
    fn order_duplicates_outages_and_restarts_change_nothing(
        (_, series) in faulty(),
        chaos in vec((0..WINDOW_MS, 0..40, any::<Index>()), 160),
    ) {
        let mut arrivals: Vec<_> = series.iter().copied().zip(chaos).collect();
        arrivals.sort_by_key(|(reading, (delay, ..))| reading.0 + delay);
        let (mut rig, mut delayed) = (Rig::new(), Vec::new());
        for (place, (reading, (_, action, earlier))) in arrivals.iter().enumerate() {
            rig.read(*reading);
            match action {
                0 => rig.restart(),
                1 | 2 => rig.deliver(LATER),
                // A request times out, and takes effect after later ones.
                3 => delayed.extend(rig.send(LATER)),
                4 => delayed.drain(..).for_each(|request| rig.book(&request)),
                5..15 => rig.read(arrivals[earlier.index(place + 1)].0),
                _ => {}
            }
        }
        // The ledger can't delete a total, so a retracted one remains as an estimate of 0, and one that was
        // sent before its epoch proved incomplete as an estimate of the rest.
        let [mut disturbed, calm] = [rig, Rig::with(&series)].map(|mut rig| {
            rig.totals().into_iter().filter(|total| total.1 != 0 || !total.2).collect::<Vec<_>>()
        });
        let is_at_step = |epoch: i64| series.windows(2).any(|pair| {
            let is_irregular = !(0..1_000_000).contains(&advance(pair));
            is_irregular && (pair[0].0 / EPOCH..=pair[1].0 / EPOCH).contains(&epoch)
        });
        disturbed.retain(|total| !total.2 || !is_at_step(total.0) || calm.iter().any(|other| other.0 == total.0));
        prop_assert_eq!(disturbed, calm);
    }

    #[test]
    fn a_power_cut_loses_no_saved_reading(series in sound(), saved: Index, torn: Index, is_zeroed: bool) {
        let (saved, unsaved) = series.split_at(saved.index(series.len()));
        let mut rig = Rig::with(saved);
        for (time_ms, wh) in unsaved {
            rig.site.record(0, *wh, When::At(START + time_ms), LATER);
        }
        let mut frame = rig.site.take_unsaved().unwrap();
        let torn = torn.index(frame.len());
        if is_zeroed { frame[..torn.max(4)].fill(0) } else { frame.truncate(torn) }
        rig.file.extend(frame);
        rig.restart();
        prop_assert_eq!(rig.totals(), Rig::with(saved).totals());
    }

    #[test]
    fn damage_before_the_last_frame_is_noticed(series in sound(), at: Index, flipped in 1..=255_u8) {
        let mut rig = Rig::with(&series);
        let at = at.index(rig.file.len());
        rig.read((0, 0));
        rig.file[at] ^= flipped;
        prop_assert!(Site::restore(&rig.file).is_err());
    }

    #[test]
    fn a_gap_is_estimated_until_its_readings_arrive(
        amounts in vec(1..900_i64, 60),
        late in Just((13..48).collect::<Vec<usize>>()).prop_shuffle(),
    ) {
        let series: Series = (0..=60).map(|n| (n * 5 * MINUTE, amounts.iter().take(n.unsigned_abs() as usize).sum())).collect();
        let mut rig = Rig::with(&[&series[..13], &series[48..]].concat());
        prop_assert!(rig.totals().iter().all(|total| total.2 == (4..16).contains(&total.0)));
        prop_assert_eq!(rig.sum(), advance(&series));
        late.iter().for_each(|place| rig.read(series[*place]));
        let measured: Vec<_> = (0..).zip(amounts.chunks(3)).map(|(epoch, parts)| (epoch, parts.iter().sum(), false)).collect();
        prop_assert_eq!(rig.totals(), measured);
    }

    #[test]
    fn queued_messages_without_a_time_keep_the_sum_and_change_only_estimates(
        series in sound(), from: Index, length: Index, repeated: Index, kept: Index,
    ) {
        let from = 1 + from.index(series.len() - 2);
        let until = from + 1 + length.index(series.len() - from - 1);
        // The broker repeats some messages that it had delivered, and drops the end of its queue.
        let queue = &series[repeated.index(from + 1)..=from + kept.index(until - from)];
        let mut rig = Rig::new();
        series[..from].iter().for_each(|(ms, wh)| rig.site.record(0, *wh, When::Now, START + ms));
        queue.iter().for_each(|(_, wh)| rig.site.record(0, *wh, When::Earlier, START + series[until].0 - 500));
        series[until..].iter().for_each(|(ms, wh)| rig.site.record(0, *wh, When::Now, START + ms));
        prop_assert_eq!(rig.sum(), advance(&series));
        let calm = Rig::with(&series).totals();
        for (total, calm) in rig.totals().into_iter().zip(calm) {
            prop_assert!(total.2 || total.1 == calm.1, "{total:?} {calm:?}");
        }
    }
}
