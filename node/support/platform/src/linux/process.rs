//! The CPU time, memory and state of processes, read from `/proc`, and a thread's priority.

use std::io;

use super::number_after;

/// Clock ticks per second in `/proc/PID/stat`: fixed by Linux's interface to programs.
const TICKS: f64 = 100.0;

/// A process's user and system time so far, in seconds.
pub fn cpu_seconds(pid: u32) -> io::Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    parse(&stat).ok_or_else(|| io::Error::other(format!("/proc/{pid}/stat has an unexpected format")))
}

/// The most memory that a process ever had resident, in bytes.
pub fn peak_rss(pid: u32) -> io::Result<u64> {
    status_kib(pid, "VmHWM:").map(|kib| kib * 1024)
}

/// Makes [`peak_rss`] count from now on.
pub fn reset_peak_rss(pid: u32) -> io::Result<()> {
    std::fs::write(format!("/proc/{pid}/clear_refs"), "5")
}

/// The memory that a process has resident now, in bytes.
pub fn rss(pid: u32) -> io::Result<u64> {
    status_kib(pid, "VmRSS:").map(|kib| kib * 1024)
}

fn status_kib(pid: u32, field: &str) -> io::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    number_after(&status, field).ok_or_else(|| io::Error::other(format!("/proc/{pid}/status has no {field}")))
}

fn parse(stat: &str) -> Option<f64> {
    // The second field is the name in brackets, which may hold anything; user and system time are the 14th
    // and 15th.
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_ascii_whitespace().skip(11);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS)
}

/// The calling thread's CPU time so far, in seconds, with a finer resolution than [`cpu_seconds`].
pub fn thread_cpu_seconds() -> io::Result<f64> {
    // The kernel updates the counter when the thread is scheduled.
    std::thread::yield_now();
    let schedstat = std::fs::read_to_string("/proc/thread-self/schedstat")?;
    let nanoseconds = schedstat.split(' ').next().unwrap_or_default().parse::<f64>();
    Ok(nanoseconds.map_err(io::Error::other)? / 1e9)
}

/// Whether all threads of a process are stopped or have exited.
#[must_use]
pub fn is_stopped(pid: u32) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else {
        return true;
    };
    threads.flatten().all(|thread| {
        let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        // The format is "pid (name) state …". A thread that has just exited reads as empty.
        stat.rsplit_once(')')
            .is_none_or(|(_, rest)| rest.trim_start().starts_with(['T', 't', 'Z', 'X']))
    })
}

/// Sets the nice value of the calling thread alone. A failure is ignored, since the thread works at any
/// priority.
pub fn lower_thread_priority(niceness: i32) {
    let _ = rustix::process::setpriority_process(None, niceness);
}

/// Has this process sent SIGCONT when its parent dies, so that it isn't left suspended.
pub fn continue_when_parent_dies() {
    // Only an invalid signal makes this fail.
    let _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::CONT));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_found_after_any_process_name() {
        let stat = "42 (a) b) S 1 42 42 0 -1 4194560 7 0 0 0 250 50 0 0 20 0 3 0 11 22 33";
        let seconds = parse(stat).expect("it is well-formed");
        assert!((seconds - 3.0).abs() < 1e-9, "{seconds}");
        assert_eq!(parse("42 (a) S 1"), None);
        assert_eq!(number_after("VmHWM:\t  12 kB\n", "VmHWM:"), Some(12));
    }

    #[test]
    fn this_process_can_be_measured() {
        assert!(peak_rss(std::process::id()).expect("Linux") > 0);
        cpu_seconds(std::process::id()).expect("Linux");
        assert!(!is_stopped(std::process::id()));
    }

    #[test]
    fn only_the_calling_thread_gets_the_lower_priority() {
        let niceness = || rustix::process::getpriority_process(None).expect("a priority");
        let before = niceness();
        let lowered = std::thread::spawn(move || {
            lower_thread_priority(19);
            niceness()
        });
        assert_eq!((lowered.join().expect("no panic"), niceness()), (19, before));
    }
}
