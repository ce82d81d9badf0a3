//! Describes the machine, using `/proc`.

use std::path::Path;

use super::number_after;
use crate::Machine;

/// Reads the hardware and the load, and the file system of `dir`.
#[must_use]
pub fn describe_machine(dir: &Path) -> Machine {
    let read = |path: &str| std::fs::read_to_string(path).ok();
    Machine {
        cpu: read("/proc/cpuinfo").and_then(|text| {
            let mut lines = text.lines();
            lines.find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1.to_owned()))
        }),
        memory_bytes: read("/proc/meminfo").and_then(|text| Some(number_after(&text, "MemTotal:")? * 1024)),
        kernel: read("/proc/sys/kernel/osrelease").map(|text| text.trim().to_owned()),
        disk: read("/proc/self/mounts").and_then(|text| mount(&text, dir)),
        load: read("/proc/loadavg").and_then(|text| text.split(' ').next()?.parse().ok()),
    }
}

/// The file system and device of a directory: those of the longest mount point that contains it.
fn mount(mounts: &str, dir: &Path) -> Option<String> {
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    mounts
        .lines()
        .filter_map(|line| {
            let mut fields = line.split(' ');
            let device = fields.next()?;
            let point = fields.next()?;
            let kind = fields.next()?;
            dir.starts_with(point).then_some((point.len(), device, kind))
        })
        .max_by_key(|&(length, ..)| length)
        .map(|(_, device, kind)| format!("{kind} on {device}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_mount_counts() {
        let mounts = "/dev/a / ext4 rw 0 0\nproc /proc proc rw 0 0\n/dev/b /proc/self xfs rw 0 0\n";
        assert_eq!(mount(mounts, Path::new("/")).as_deref(), Some("ext4 on /dev/a"));
        assert_eq!(
            mount(mounts, Path::new("/nowhere")).as_deref(),
            Some("ext4 on /dev/a")
        );
        assert_eq!(mount("", Path::new("/")), None);
    }
}
