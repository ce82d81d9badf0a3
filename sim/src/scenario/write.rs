//! Serializes a case to TOML that [`super::parse`] reads back unchanged.

use std::fmt::Write as _;
use std::path::Path;

use server::byzantine::{ByzantineConfig, Misbehaviour};

use super::RunSpec;
use crate::faults::duration::duration;
use crate::scenario::Mix;

impl RunSpec {
    /// Returns the case as the text of a TOML file that works anywhere on this machine.
    pub(crate) fn to_toml(&self) -> String {
        self.to_toml_in(None)
    }

    /// Returns the text to be saved as `file`, which names the programs' folders relative to its own.
    pub(crate) fn to_toml_for(&self, file: &Path) -> String {
        let file = std::path::absolute(file).ok();
        self.to_toml_in(file.as_deref().and_then(Path::parent))
    }

    fn to_toml_in(&self, folder: Option<&Path>) -> String {
        let mut out = String::new();
        let mut line = |args: std::fmt::Arguments<'_>| {
            // Writing to a string can't fail.
            let _ = writeln!(out, "{args}");
        };
        line(format_args!("title = {}", quoted(&self.title)));
        if !self.about.is_empty() {
            line(format_args!("about = {}", quoted(&self.about)));
        }
        line(format_args!(
            "seed = {}\nnodes = {}\nclients = {}",
            self.seed, self.nodes, self.clients
        ));
        if let Some(rules) = self.rules {
            line(format_args!("rules = {rules}"));
        }
        line(format_args!("duration = \"{}\"", duration(self.duration_ms)));
        line(format_args!("settings = {}", serde_json::json!(self.settings)));
        if let Some(timing) = self.timing {
            line(format_args!("timing = {timing}"));
        }
        // Shrinking may have ended the case before its probes begin.
        if let Some(from_ms) = self.mix.probes_from_ms.filter(|ms| *ms < self.duration_ms) {
            line(format_args!("probes_from = \"{}\"", duration(from_ms)));
        }
        for (name, set) in [
            ("rough", self.rough),
            ("drawn", self.drawn),
            ("lying_disks", self.lying_disks),
            ("parties", self.parties),
            ("generated_logs", self.mix.generated_logs),
            ("thorough", self.mix.thorough),
        ] {
            if set {
                line(format_args!("{name} = true"));
            }
        }
        // The fault `wrong` implies its node's entry.
        let corrupt = self
            .corrupt_from_start()
            .into_iter()
            .map(|(node, ByzantineConfig { from, what })| {
                let what = match what {
                    Misbehaviour::Books => String::new(),
                    other => format!(", what = {}", serde_json::json!(other)),
                };
                format!("{{ node = {node}, from_entry = {from}{what} }}")
            });
        let corrupt: Vec<String> = corrupt.collect();
        if !corrupt.is_empty() {
            line(format_args!("corrupt = [{}]", corrupt.join(", ")));
        }
        if !self.mute.is_empty() {
            let keys: Vec<String> = self.mute.iter().map(|key| quoted(key)).collect();
            line(format_args!("mute = [{}]", keys.join(", ")));
        }
        if let Some(trade) = &self.trade {
            line(format_args!("{}", trade.to_toml()));
        }
        if !self.expect.is_empty() {
            line(format_args!("expect = ["));
            for expect in &self.expect {
                // A saved trade has no day, and so no clock.
                let written = if self.trade.is_some() {
                    expect.in_virtual_time()
                } else {
                    expect
                };
                line(format_args!("    {},", quoted(&written.to_string())));
            }
            line(format_args!("]"));
        }
        // A file with `rules` has another default workload.
        if self.trade.is_none() && (self.mix != Mix::default() || self.rules.is_some()) {
            line(format_args!("\n[workload]"));
            for (name, weight) in self.mix.weights() {
                line(format_args!("{name} = {weight}"));
            }
        }
        for program in &self.programs {
            line(format_args!("\n{}", program.to_toml(folder)));
        }
        for (at, fault) in &self.steps {
            line(format_args!("\n[[fault]]\n{}", fault.to_step(*at).trim_end()));
        }
        out
    }
}

/// Formats `text` as a TOML string.
fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}
