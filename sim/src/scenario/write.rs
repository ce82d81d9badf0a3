//! Serializes a case to TOML that [`RunSpec::parse`] reads back unchanged.

use std::path::Path;

use serde_json::json;
use server::byzantine::{ByzantineConfig, Misbehaviour};

use super::{Drawn, RunSpec};
use crate::faults::duration::duration;
use crate::faults::schedule;
use crate::faults::syntax::{self, TimedStep};

impl RunSpec {
    /// Returns the case as the text of a TOML file that works anywhere on this machine.
    pub fn to_toml(&self) -> String {
        self.to_toml_in(None)
    }

    /// Returns the text to be saved as `file`, which names the programs' folders relative to its own.
    pub(crate) fn to_toml_for(&self, file: &Path) -> String {
        let file = std::path::absolute(file).ok();
        self.to_toml_in(file.as_deref().and_then(Path::parent))
    }

    /// In TOML, the plain keys must come before the first table.
    fn to_toml_in(&self, folder: Option<&Path>) -> String {
        let mut lines = self.single_values();
        lines.extend(self.lists());

        if self.trade.is_none() {
            lines.push("\n[workload]".to_owned());
            for (name, weight) in self.mix.weights() {
                lines.push(format!("{name} = {weight}"));
            }
        }
        for program in &self.programs {
            lines.push(format!("\n{}", program.to_toml(folder)));
        }
        for fault in self.listed_faults() {
            lines.push(format!("\n[[fault]]\n{}", fault.to_toml().trim_end()));
        }
        lines.join("\n") + "\n"
    }

    /// Ends each fault with `for`, so that a reader can delete faults one by one. If that gave other steps, the
    /// run could differ, so the ending steps then stay entries of their own.
    fn listed_faults(&self) -> Vec<TimedStep> {
        let paired = schedule::faults(&self.steps);
        if syntax::steps(&paired) == self.steps {
            return paired;
        }

        let single = self.steps.iter().map(|(at_ms, step)| TimedStep {
            at_ms: *at_ms,
            step: step.clone(),
            until_ms: None,
        });
        single.collect()
    }

    fn single_values(&self) -> Vec<String> {
        let mut lines = vec![format!("title = {}", quoted(&self.title))];
        if !self.about.is_empty() {
            lines.push(format!("about = {}", quoted(&self.about)));
        }
        lines.push(format!("seed = {}", self.seed));
        lines.push(format!("nodes = {}", self.nodes));
        lines.push(format!("clients = {}", self.clients));
        lines.push(format!("rules = {}", self.rules));
        lines.push(format!("duration = \"{}\"", duration(self.duration_ms)));
        lines.push(format!("settings = {}", json!(self.settings)));
        if let Some(timing) = self.timing {
            lines.push(format!("timing = {timing}"));
        }

        // Shrinking may have ended the case before its probes begin.
        if let Some(from_ms) = self.mix.probes_from_ms
            && from_ms < self.duration_ms
        {
            lines.push(format!("probes_from = \"{}\"", duration(from_ms)));
        }

        for (name, is_set) in [
            ("rough", self.rough),
            ("drawn", self.drawn == Drawn::Anything),
            ("lying_disks", self.lying_disks),
            ("parties", self.parties),
            ("generated_logs", self.mix.generated_logs),
            ("thorough", self.mix.thorough),
            ("adopts_newest", self.mix.adopts_newest),
        ] {
            if is_set {
                lines.push(format!("{name} = true"));
            }
        }
        lines
    }

    fn lists(&self) -> Vec<String> {
        let mut lines = Vec::new();

        if let Drawn::Kinds(kinds) = &self.drawn {
            lines.push(format!("drawn = {}", json!(kinds)));
        }

        // The fault `wrong` implies its node's entry.
        let corrupt = Vec::from_iter(self.corrupt_from_start().into_iter().map(corrupt_entry));
        if !corrupt.is_empty() {
            lines.push(format!("corrupt = [{}]", corrupt.join(", ")));
        }
        if !self.mute.is_empty() {
            let keys: Vec<String> = self.mute.iter().map(|key| quoted(key)).collect();
            lines.push(format!("mute = [{}]", keys.join(", ")));
        }
        if let Some(trade) = &self.trade {
            lines.push(trade.to_toml());
        }

        if !self.expect.is_empty() {
            lines.push("expect = [".to_owned());
            for mut expect in &self.expect {
                // A saved trade has no day, and so no clock.
                if self.trade.is_some() {
                    expect = expect.in_virtual_time();
                }
                lines.push(format!("    {},", quoted(&expect.to_string())));
            }
            lines.push("]".to_owned());
        }
        lines
    }
}

fn corrupt_entry((node, ByzantineConfig { from, what }): (u64, ByzantineConfig)) -> String {
    match what {
        Misbehaviour::Books => format!("{{ node = {node}, from_entry = {from} }}"),
        _ => format!("{{ node = {node}, from_entry = {from}, what = {} }}", json!(what)),
    }
}

/// Formats `text` as a TOML string.
fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}
