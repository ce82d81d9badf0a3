//! Finds the passage that has taken a phrase's place, from a diff of the product.
//!
//! A successor may lack only words that the diff removes, and gain only words that the diff shows. It thus
//! keeps the phrase's numbers and names, so that a wrong result still fails, and takes in no port or time.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

/// Where in a text a phrase must stand.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    Anywhere,
    Start,
    End,
    Whole,
}

impl Place {
    pub(crate) fn has(self, text: &str, phrase: &str) -> bool {
        match self {
            Place::Anywhere => text.contains(phrase),
            Place::Start => text.starts_with(phrase),
            Place::End => text.ends_with(phrase),
            Place::Whole => text == phrase,
        }
    }
}

/// A change of the product's source.
pub(crate) struct Rewording {
    hunks: Vec<Hunk>,
}

impl Rewording {
    /// Reads the output of `git diff`.
    pub(crate) fn from_diff(diff: &str) -> Self {
        let hunks = diff.split("\n@@").skip(1);
        // The phrases that an earlier run has rewritten are no change of the product.
        let of_product = hunks.filter(|hunk| !hunk.contains("phrase!("));
        Self {
            hunks: of_product.map(Hunk::read).collect(),
        }
    }

    /// The passage of `text` that says what `phrase` said before the change.
    pub(crate) fn successor(&self, phrase: &str, text: &str, place: Place) -> Option<String> {
        let passages = self.hunks.iter().flat_map(|hunk| hunk.passages(phrase, text));
        best(passages.filter(|passage| place.has(text, passage.text)))
    }

    /// The successor of a phrase that no text shows, taken from the changed source itself.
    pub(crate) fn successor_in_source(&self, phrase: &str) -> Option<String> {
        let removes = |hunk: &&Hunk| hunk.old.text.contains(phrase) && !hunk.new.text.contains(phrase);
        let hunks = self.hunks.iter().filter(removes);
        let literal_parts = hunks.flat_map(|hunk| {
            let parts = hunk.new.text.split(['"', '{', '}']);
            parts.flat_map(|part| hunk.passages(phrase, part))
        });
        best(literal_parts)
    }
}

/// A candidate for a phrase's successor.
struct Passage<'a> {
    text: &'a str,
    score: i32,
}

fn best<'a>(passages: impl Iterator<Item = Passage<'a>>) -> Option<String> {
    let best = passages.min_by_key(|passage| (Reverse(passage.score), passage.text.len()))?;
    Some(best.text.to_owned())
}

/// What each token of a passage adds to its score. The best passage has what is left of the phrase and what is
/// new, and little else.
const KEPT_SCORE: i32 = 2;
const ADDED_SCORE: i32 = 1;
const UNCHANGED_SCORE: i32 = -1;

/// Some neighbouring lines of the source, before and after the change.
struct Hunk {
    old: Side,
    new: Side,
}

impl Hunk {
    fn read(hunk: &str) -> Self {
        let side = |sign: char| {
            let lines = hunk.lines().skip(1).take_while(|line| !line.starts_with("diff "));
            let lines = lines.filter_map(|line| line.strip_prefix([' ', sign]));
            // A string's continued lines become one, without its escapes.
            let lines = lines.map(|line| line.trim_end_matches('\\').trim());
            Side::new(
                Vec::from_iter(lines)
                    .join(" ")
                    .replace("\\n", " ")
                    .replace('\\', ""),
            )
        };
        Self {
            old: side('-'),
            new: side('+'),
        }
    }

    fn removes(&self, term: &str) -> bool {
        self.old.terms.contains(term) && !self.new.terms.contains(term)
    }

    fn adds(&self, term: &str) -> bool {
        self.new.terms.contains(term) && !self.old.terms.contains(term)
    }

    /// All passages of a text into which this hunk may have turned the phrase.
    fn passages<'a>(&self, phrase: &str, text: &'a str) -> Vec<Passage<'a>> {
        let phrase = Tokens::of(phrase);
        let mut passages = Vec::new();
        if !phrase.words().any(|word| self.old.terms.contains(word)) {
            return passages;
        }

        let tokens = Tokens::of(text);
        for first in 0..tokens.len() {
            let mut unmatched = Vec::from_iter(phrase.all());
            let mut score = 0;
            for last in first..tokens.len() {
                let Some(token_score) = self.score(&tokens, last, &mut unmatched) else {
                    break;
                };
                score += token_score;

                let text = tokens.passage(first..last + 1, phrase.text);
                if self.explains(&phrase, &Tokens::of(text)) {
                    passages.push(Passage { text, score });
                }
            }
        }
        passages
    }

    /// What a text's token adds to a passage, or `None` if it may vary from run to run. A token of the phrase
    /// is taken off those that are `unmatched`.
    fn score(&self, text: &Tokens<'_>, index: usize, unmatched: &mut Vec<&str>) -> Option<i32> {
        let token = text.get(index);
        if let Some(position) = unmatched.iter().position(|other| *other == token) {
            unmatched.swap_remove(position);
            return Some(KEPT_SCORE);
        }
        // Which lines follow each other may depend on a race.
        if token == "\n" {
            return None;
        }
        if is_punctuation(token) {
            return Some(0);
        }

        let terms = text.terms_at(index);
        if terms.iter().any(|term| self.adds(term)) {
            return Some(ADDED_SCORE);
        }
        let is_in_source = terms.iter().any(|term| self.new.terms.contains(term));
        is_in_source.then_some(UNCHANGED_SCORE)
    }

    /// Whether this hunk accounts for all that the passage lacks of the phrase, and for their difference.
    fn explains(&self, phrase: &Tokens<'_>, passage: &Tokens<'_>) -> bool {
        let is_accounted_for = |index: usize| {
            let token = phrase.get(index);
            (is_punctuation(token) && token != "\n")
                || passage.all().any(|other| other == token)
                || phrase.terms_at(index).iter().any(|term| self.removes(term))
        };
        if !(0..phrase.len()).all(is_accounted_for) || !phrase.numbers().eq(passage.numbers()) {
            return false;
        }

        // A line break at either end of a phrase stands for that end of a line.
        let line_ends = |text: &str| [text.starts_with('\n'), text.ends_with('\n')];
        if line_ends(phrase.text) != line_ends(passage.text) {
            return false;
        }

        // A phrase gets shorter only with its message. Otherwise a common word or two could pass for it.
        let words = passage.words().count();
        let dropped_words = self.old.words.saturating_sub(self.new.words);
        if words == 0 || words + dropped_words < phrase.words().count() {
            return false;
        }

        let before = phrase.terms();
        let after = passage.terms();
        let has_gained = after.difference(&before).any(|term| self.adds(term));
        let has_lost = before.difference(&after).any(|term| self.removes(term));
        let kept_words = passage.words().filter(|word| before.contains(*word)).count();
        has_gained || (has_lost && kept_words > 1)
    }
}

/// A hunk's lines either before or after the change.
struct Side {
    text: String,
    terms: BTreeSet<String>,
    words: usize,
}

impl Side {
    fn new(text: String) -> Self {
        let tokens = Tokens::of(&text);
        Self {
            terms: tokens.terms(),
            words: tokens.words().count(),
            text,
        }
    }
}

/// A text as its runs of letters and digits, its single marks of punctuation, and its line breaks.
struct Tokens<'a> {
    text: &'a str,
    spans: Vec<Range<usize>>,
}

impl<'a> Tokens<'a> {
    fn of(text: &'a str) -> Self {
        let mut spans: Vec<Range<usize>> = Vec::new();
        for (start, character) in text.char_indices() {
            let end = start + character.len_utf8();
            let continues = character.is_alphanumeric() && text[..start].ends_with(char::is_alphanumeric);
            if continues && let Some(span) = spans.last_mut() {
                span.end = end;
            } else if character == '\n' || !character.is_whitespace() {
                spans.push(start..end);
            }
        }
        Self { text, spans }
    }

    fn len(&self) -> usize {
        self.spans.len()
    }

    fn get(&self, index: usize) -> &'a str {
        &self.text[self.spans[index].clone()]
    }

    fn all(&self) -> impl Iterator<Item = &'a str> {
        (0..self.len()).map(|index| self.get(index))
    }

    fn words(&self) -> impl Iterator<Item = &'a str> {
        self.all().filter(|token| token.chars().all(char::is_alphabetic))
    }

    fn numbers(&self) -> impl Iterator<Item = &'a str> {
        self.all().filter(|token| token.contains(char::is_numeric))
    }

    /// The terms by which texts are compared: a token, and its pairs with its neighbours. A pair shows a change
    /// of a common word, or of the order. Mere punctuation is no term, since all code has it.
    fn terms_at(&self, index: usize) -> Vec<String> {
        let token = self.get(index);
        let mut terms = vec![token.to_owned()];
        if index > 0 {
            terms.push(format!("{} {token}", self.get(index - 1)));
        }
        if index + 1 < self.len() {
            terms.push(format!("{token} {}", self.get(index + 1)));
        }

        terms.retain(|term| !is_punctuation(term));
        terms
    }

    fn terms(&self) -> BTreeSet<String> {
        (0..self.len()).flat_map(|index| self.terms_at(index)).collect()
    }

    /// The text of these tokens, with a space at each end at which `phrase` has one to mark a word's end.
    fn passage(&self, tokens: Range<usize>, phrase: &str) -> &'a str {
        let mut start = self.spans[tokens.start].start;
        let mut end = self.spans[tokens.end - 1].end;
        if phrase.starts_with(' ') && self.text[..start].ends_with(' ') {
            start -= 1;
        }
        if phrase.ends_with(' ') && self.text[end..].starts_with(' ') {
            end += 1;
        }
        &self.text[start..end]
    }
}

fn is_punctuation(text: &str) -> bool {
    !text.contains(char::is_alphanumeric)
}
