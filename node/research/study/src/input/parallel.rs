//! Runs independent jobs on several threads, with the result that one thread would have.

use std::sync::atomic::{AtomicUsize, Ordering};

/// Returns the results of `job` for `0..count` in order, or the error of the lowest index. No job is started
/// after an error.
pub(super) fn try_map<T: Send, E: Send>(
    count: usize,
    max_threads: usize,
    job: impl Fn(usize) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    let next = AtomicUsize::new(0);
    let work = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let run = |index| {
            (
                index,
                job(index).inspect_err(|_| next.store(count, Ordering::Relaxed)),
            )
        };
        indexes
            .take_while(|index| *index < count)
            .map(run)
            .collect::<Vec<_>>()
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut results = std::thread::scope(|scope| {
        let helpers: Vec<_> = (1..cores.min(max_threads).min(count))
            .map(|_| scope.spawn(work))
            .collect();
        let mut results = work();
        for helper in helpers {
            results.extend(helper.join().expect("a reading thread panicked"));
        }
        results
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_and_the_first_error_do_not_depend_on_the_threads() {
        for threads in [1, 4] {
            let all = try_map(10_000, threads, Ok::<_, ()>);
            assert_eq!(all, Ok((0..10_000).collect()));
            for first in (0..10_000).step_by(500) {
                let job = |index| if index < first { Ok(()) } else { Err(index) };
                assert_eq!(try_map(10_000, threads, job), Err(first));
            }
        }
    }
}
