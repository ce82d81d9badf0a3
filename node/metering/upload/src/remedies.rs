//! Turns the running command into those that get past the causes about its values.

use std::collections::BTreeSet;

use causes::{Cause as _, Command, Remedy};
use import::{Cause, Files};
use meters::{Flow, Fuse};

/// The remedies of one import.
pub(crate) struct Remedies<'a> {
    causes: &'a [Cause],
    files: &'a Files<'a>,
    import: &'a Command,
}

impl<'a> Remedies<'a> {
    /// `causes` are all that it has, and `import` is the running command.
    pub(crate) fn new(causes: &'a [Cause], files: &'a Files<'a>, import: &'a Command) -> Self {
        Remedies {
            causes,
            files,
            import,
        }
    }

    /// Lets the files' values win. The same values may have several causes, and the remedy must pass all.
    pub(crate) fn correction(&self, advice: &str) -> Remedy {
        let mut names = BTreeSet::new();
        for cause in self.causes {
            if let Cause::CoarserValues { .. }
            | Cause::OverwrittenMeter { .. }
            | Cause::UndoneCorrection { .. } = cause
            {
                names.insert(cause.name());
            }
        }

        let accept = |command: Command, name| command.option("accept", name);
        Remedy::new(advice).run(names.into_iter().fold(self.import.clone(), accept))
    }

    /// Books a file in addition to what its meter has.
    pub(crate) fn further_device(&self, file: &str) -> Remedy {
        const ADVICE: &str = "If it is of a further device, such as a second inverter";
        if self.is_community() {
            return Remedy::new(format!("{ADVICE}, give the member another meter for it"));
        }

        let number = self.files.conflicts.device.unwrap_or(1).saturating_add(1);
        let command = with_option(&self.only(file), "device", number);
        Remedy::new(format!("{ADVICE}, add its energy{}", self.other_files())).run(command)
    }

    /// States a fuse that carries every value.
    pub(crate) fn larger_fuse(&self) -> Remedy {
        let mut peak_wh = 0;
        for cause in self.causes {
            if let Cause::ImpossibleValue { largest, .. } = cause {
                peak_wh = peak_wh.max(largest.drawn.unsigned_abs());
            }
        }

        let command = with_option(self.import, "fuse", Fuse::carrying(peak_wh).amperes);
        Remedy::new("Only if the connection really carries that much, state its fuse").run(command)
    }

    /// Books a file in the other direction than `wrong`.
    pub(crate) fn other_direction(&self, file: &str, wrong: Flow) -> Remedy {
        let has_flag = without_option(self.import, "flow") != *self.import;
        if !has_flag || self.is_community() {
            return Remedy::new(
                "Check that it is this meter's file, and correct its signs or the `flow` in its layout",
            );
        }

        let flow = match wrong {
            Flow::Drawn => "fed-in",
            Flow::FedIn => "drawn",
        };
        let command = with_option(&self.only(file), "flow", flow);
        Remedy::new(format!(
            "If --flow was a slip, give the file the other direction{}",
            self.other_files()
        ))
        .run(command)
    }

    fn is_community(&self) -> bool {
        self.files.assets.is_some()
    }

    /// The running command with only one of its files.
    fn only(&self, file: &str) -> Command {
        let is_other_file = |argument: &str| {
            argument != file && self.files.paths.iter().any(|path| path.as_os_str() == argument)
        };
        let arguments = self.import.arguments().iter();
        arguments
            .filter(|argument| !is_other_file(argument))
            .cloned()
            .collect()
    }

    /// The end of an advice whose command has [only](Self::only) one file.
    fn other_files(&self) -> &'static str {
        if self.files.paths.len() > 1 {
            ", and import the other files separately"
        } else {
            ""
        }
    }
}

fn with_option(command: &Command, name: &str, value: impl std::fmt::Display) -> Command {
    without_option(command, name).option(name, value)
}

fn without_option(command: &Command, name: &str) -> Command {
    let flag = format!("--{name}");
    let (options, operands) = command.arguments().split_at(command.leading_arguments().len());

    let mut kept = Vec::new();
    let mut options = options.iter();
    while let Some(argument) = options.next() {
        if *argument == flag {
            options.next();
        } else if argument.split_once('=').is_none_or(|(given, _)| given != flag) {
            kept.push(argument);
        }
    }
    kept.into_iter().chain(operands).cloned().collect()
}
