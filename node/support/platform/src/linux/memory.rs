//! The memory that this process can still get, from `/proc/meminfo` and its control groups.

use std::path::Path;

use super::number_after;
use crate::Capacity;

/// For cgroup v2 and v1: the controller in `/proc/self/cgroup`, the files with the limit and the usage, and
/// the prefix in `memory.stat`.
const LIMITS: [[&str; 4]; 3] = [
    // systemd's `MemoryHigh=`, above which the kernel throttles the process almost to a halt.
    ["", "memory.high", "memory.current", ""],
    ["", "memory.max", "memory.current", ""],
    [
        "memory",
        "memory.limit_in_bytes",
        "memory.usage_in_bytes",
        "total_",
    ],
];

/// The memory of the machine or of an enclosing control group, whichever has the least left. The page cache
/// counts as free.
#[must_use]
pub fn memory() -> Option<Capacity> {
    tightest(|path| std::fs::read_to_string(path).ok())
}

fn tightest(read: impl Fn(&Path) -> Option<String>) -> Option<Capacity> {
    let machine = read(Path::new("/proc/meminfo"))?;
    let mut all = vec![Capacity {
        free: number_after(&machine, "MemAvailable:")? * 1024,
        total: number_after(&machine, "MemTotal:")? * 1024,
    }];
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    for [controller, limit, usage, prefix] in LIMITS {
        let marker = format!(":{controller}:/");
        let own = groups.lines().find_map(|line| line.split_once(&marker));
        let enclosing = own
            .into_iter()
            .flat_map(|(_, group)| Path::new(group).ancestors());
        all.extend(enclosing.filter_map(|group| {
            let file = |name| {
                read(
                    &Path::new("/sys/fs/cgroup")
                        .join(controller)
                        .join(group)
                        .join(name),
                )
            };
            let total = number_after(&file(limit)?, "")?;
            let stat = file("memory.stat")?;
            let cached = |list| number_after(&stat, &format!("{prefix}{list}_file "));
            let used =
                number_after(&file(usage)?, "")?.saturating_sub(cached("active")? + cached("inactive")?);
            let free = total.saturating_sub(used);
            Some(Capacity { free, total })
        }));
    }
    all.into_iter().min_by_key(|capacity| capacity.free)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_enclosing_limit_counts_without_the_page_cache() {
        let memory = |groups: &str| {
            let read = |path: &Path| match path.to_str()?.trim_start_matches("/sys/fs/cgroup/") {
                "/proc/meminfo" => Some("MemTotal: 8 kB\nMemAvailable: 4 kB\n"),
                "/proc/self/cgroup" => Some(groups),
                "a/b/memory.max" | "a/memory.high" => Some("max\n"),
                "c/memory.high" => Some("700\n"),
                "a/memory.max" | "c/memory.max" | "memory/memory.limit_in_bytes" => Some("1000\n"),
                "a/memory.current" | "c/memory.current" | "memory/memory.usage_in_bytes" => Some("900\n"),
                "a/memory.stat" | "c/memory.stat" => Some("inactive_file 200\nactive_file 30\n"),
                "memory/memory.stat" => Some("active_file 1\ntotal_inactive_file 7\ntotal_active_file 2\n"),
                _ => None,
            };
            tightest(|path| read(path).map(str::to_owned)).map(|memory| (memory.free, memory.total))
        };
        assert_eq!(memory("0::/other\n"), Some((4096, 8192)));
        assert_eq!(memory("0::/a/b\n"), Some((330, 1000)));
        assert_eq!(memory("0::/c/d\n"), Some((30, 700)));
        assert_eq!(memory("4:memory:/container\n0::/\n"), Some((109, 1000)));
    }
}
