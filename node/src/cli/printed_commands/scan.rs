//! Finds the end of a command in a message, and its words, as a shell would.

/// What follows the program's name in a message.
pub(super) struct Printed<'a> {
    /// The command up to a `--`, where more options can go.
    pub(super) before_operands: &'a str,
    /// The words of that part, with their quotes.
    pub(super) words: Vec<&'a str>,
    /// The rest of the command from the space before its `--`; empty if it has none.
    pub(super) operands: &'a str,
    /// The message after the command.
    pub(super) following: &'a str,
}

impl<'a> Printed<'a> {
    /// `preceding` is the message before the program's name. Returns `None` if nothing marks the command's
    /// end.
    pub(super) fn read(preceding: &str, text: &'a str) -> Option<Self> {
        let line_so_far = preceding.rsplit('\n').next().unwrap_or_default();
        let in_backticks = line_so_far.ends_with('`');
        if !in_backticks && !line_so_far.ends_with(": ") && !line_so_far.trim().is_empty() {
            return None;
        }

        let line = text.lines().next()?;
        let mut words = split(line, in_backticks)?;
        let end = length(&words);

        let options = words.iter().position(|word| *word == "--");
        words.truncate(options.unwrap_or(words.len()));
        let options_end = length(&words);

        Some(Printed {
            before_operands: &text[..options_end],
            words,
            operands: &text[options_end..end],
            following: &text[end..],
        })
    }
}

/// Splits a line at each unquoted space, up to its end or the closing backtick. Returns `None` if a quotation
/// isn't closed.
fn split(line: &str, in_backticks: bool) -> Option<Vec<&str>> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut characters = line.char_indices();
    while let Some((place, character)) = characters.next() {
        match character {
            '\'' => {
                characters.find(|(_, quoted)| *quoted == '\'')?;
            }
            '\\' => {
                characters.next()?;
            }
            ' ' => {
                words.push(&line[start..place]);
                start = place + 1;
            }
            '`' => {
                words.push(&line[start..place]);
                return in_backticks.then_some(words);
            }
            _ => {}
        }
    }

    words.push(&line[start..]);
    (!in_backticks).then_some(words)
}

/// The length of the words with a space between them.
fn length(words: &[&str]) -> usize {
    let with_spaces: usize = words.iter().map(|word| word.len() + 1).sum();
    with_spaces.saturating_sub(1)
}
