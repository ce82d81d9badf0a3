//! Describes the machine that the benchmark runs on.

use std::path::Path;

use causes::Failure;
use serde_json::{Value, json};

/// The machine and its state at the start.
#[derive(Debug, Clone)]
pub(super) struct Machine {
    cpu: String,
    cores: usize,
    memory_bytes: u64,
    kernel: String,
    disk: String,
    /// False if the directory is in memory, where syncs cost nothing.
    pub(super) is_durable: bool,
    /// The one-minute load average, which shows whether the machine was idle.
    load: f64,
}

impl Machine {
    /// Reads the hardware and load; `dir` is where the nodes will write.
    ///
    /// # Errors
    /// `Usage` if the directory can't be examined.
    pub(super) fn inspect(dir: &Path) -> Result<Self, Failure> {
        let is_durable = !platform::is_in_memory(dir)
            .map_err(|error| Failure::usage(format!("{}: {error}", dir.display())))?;
        let machine = platform::describe_machine(dir);
        Ok(Self {
            cpu: machine.cpu.unwrap_or_else(|| std::env::consts::ARCH.to_owned()),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: machine.memory_bytes.unwrap_or(0),
            kernel: machine.kernel.unwrap_or_default(),
            disk: machine.disk.unwrap_or_else(|| "unknown file system".to_owned()),
            is_durable,
            load: machine.load.unwrap_or(0.0),
        })
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "cpu": self.cpu,
            "cores": self.cores,
            "memory_bytes": self.memory_bytes,
            "kernel": self.kernel,
            "disk": self.disk,
            "durable": self.is_durable,
            "load_1m": self.load,
            "version": env!("CARGO_PKG_VERSION"),
            "optimised": !cfg!(debug_assertions),
        })
    }

    /// Formats the description for the terminal.
    pub(super) fn line(&self) -> String {
        format!(
            "{} × {}, {} GiB, Linux {}, {}; load {:.1} at the start",
            self.cores,
            self.cpu,
            self.memory_bytes >> 30,
            self.kernel,
            self.disk,
            self.load,
        )
    }
}
