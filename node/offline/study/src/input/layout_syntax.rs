//! Rewrites the `gridseal import` options in the meter reader's messages to `layout` syntax: `--stamp end` becomes `stamp =
//! "end"`.

use meters::{Assumption, Report};

/// A reader's error, with its options in the syntax of a layout.
pub(crate) fn error(error: &meters::Error) -> String {
    match error {
        meters::Error::Ask { question, flag } => {
            format!("{question}: set in the file's `layout` {}", options(flag))
        }
        other => other.to_string(),
    }
}

/// What the reader skipped and assumed, with its options in the syntax of a layout.
pub(crate) fn notes(summary: &Report) -> Vec<String> {
    let mut translated = Report::default();
    translated.skipped.clone_from(&summary.skipped);
    translated.assumed.clone_from(&summary.assumed);
    for assumption in &mut translated.assumed {
        assumption.option = format!("`layout` with {}", options(&assumption.option));
    }
    translated.notes()
}

/// What the reader assumed about a file, a sentence each.
pub(crate) fn assumptions<'a>(file: &str, all: impl Iterator<Item = &'a Assumption>) -> Vec<String> {
    all.map(|one| {
        format!(
            "{file}: assumed that {}; `layout` with {} changes that",
            one.with_stake(),
            options(&one.option)
        )
    })
    .collect()
}

fn options(flags: &str) -> String {
    if flags == "--layout FILE" {
        return "`columns`".to_owned();
    }
    // Columns are given in the layout itself, with headings that may look like options.
    let (flags, columns) = flags.split_once("--layout FILE with ").unwrap_or((flags, ""));
    let mut translated = Vec::new();
    let mut words = flags.split(' ').peekable();
    while let Some(word) = words.next() {
        let Some(option) = word.strip_prefix("--") else {
            translated.push(word.to_owned());
            continue;
        };
        let (option, comma) = without_comma(option);
        let key = option.replace('-', "_");
        let is_switch = key == "counter";
        let value = words.next_if(|word| comma.is_empty() && (!is_switch || is_bool(word)));
        translated.push(match value.map(without_comma) {
            Some((value, comma)) if is_bool(value) || key == "step_minutes" => {
                format!("{key} = {value}{comma}")
            }
            Some((value, comma)) => format!("{key} = {value:?}{comma}"),
            None if is_switch => format!("{key} = true{comma}"),
            None => format!("{key}{comma}"),
        });
    }
    translated.join(" ") + columns
}

fn is_bool(word: &str) -> bool {
    matches!(without_comma(word).0, "true" | "false")
}

fn without_comma(word: &str) -> (&str, &str) {
    word.split_at(word.trim_end_matches([',', ';']).len())
}

#[cfg(test)]
mod tests {
    use super::options;

    #[test]
    fn options_become_valid_toml() {
        assert_eq!(options("--layout FILE"), "`columns`");
        assert_eq!(
            options("--stamp start or --stamp end"),
            "stamp = \"start\" or stamp = \"end\""
        );
        assert_eq!(
            options("--step-minutes 15, or --counter"),
            "step_minutes = 15, or counter = true"
        );
        assert_eq!(
            options("--peak-kw, as in --peak-kw 3.5"),
            "peak_kw, as in peak_kw = \"3.5\""
        );
        assert_eq!(
            options("--counter if they are readings"),
            "counter = true if they are readings"
        );
    }
}
