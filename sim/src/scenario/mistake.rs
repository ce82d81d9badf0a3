//! The errors of scenario files, with or without a community. Validation finds a [`Mistake`] at a byte
//! offset, and the user gets a [`CaseError`] with the file and the line.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use study::CommunityError;
use toml::Spanned;

/// An error in a case file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaseError {
    /// The file's name.
    pub file: String,
    /// The line number, starting at 1, or 0 if the error concerns the whole file.
    pub line: usize,
    /// What is wrong, and what was expected instead.
    pub what: String,
    /// The error of the community file that `what` quotes, if any.
    of_community: Option<Box<CommunityError>>,
}

impl CaseError {
    /// For each file that its text names: the words for that file and its line.
    pub(crate) fn places(&self) -> BTreeMap<String, String> {
        let mut places = BTreeMap::from([(self.file.clone(), self.place())]);
        if let Some(error) = &self.of_community {
            places.insert(error.file().display().to_string(), error.place());
        }
        places
    }

    fn place(&self) -> String {
        match self.line {
            0 => format!("{}: ", self.file),
            line => format!("{}:{line}: ", self.file),
        }
    }
}

impl fmt::Display for CaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.place(), self.what)
    }
}

impl std::error::Error for CaseError {}

pub(crate) fn read_file(path: &Path) -> Result<String, CaseError> {
    gridseal_table::toml_file::read(path).map_err(|error| CaseError {
        file: path.display().to_string(),
        line: 0,
        what: format!("can't read the file: {error}"),
        of_community: None,
    })
}

/// A mistake in a scenario file.
#[derive(Debug)]
pub(crate) struct Mistake {
    /// The byte offset of the entry that has it.
    pub(crate) offset: usize,
    pub(crate) what: String,
    of_community: Option<Box<CommunityError>>,
}

impl Mistake {
    pub(crate) fn at_offset(offset: usize, what: impl ToString) -> Self {
        Mistake {
            offset,
            what: what.to_string(),
            of_community: None,
        }
    }

    pub(crate) fn at<T>(entry: &Spanned<T>, what: impl ToString) -> Self {
        Mistake::at_offset(entry.span().start, what)
    }

    /// The error of the study that this entry names.
    pub(crate) fn of_study<T>(entry: &Spanned<T>, error: study::Error) -> Self {
        let mut mistake = Mistake::at(entry, &error);
        if let study::Error::Community(error) = error {
            mistake.of_community = Some(Box::new(error));
        }
        mistake
    }

    /// A mistake that is in no single entry, such as an option that doesn't fit the file.
    pub(crate) fn at_start(what: impl ToString) -> Self {
        Mistake::at_offset(0, what)
    }

    pub(crate) fn in_file(self, file: impl ToString, text: &str) -> CaseError {
        let before = text.bytes().take(self.offset);
        CaseError {
            file: file.to_string(),
            line: 1 + before.filter(|byte| *byte == b'\n').count(),
            what: self.what,
            of_community: self.of_community,
        }
    }
}

impl From<toml::de::Error> for Mistake {
    fn from(error: toml::de::Error) -> Self {
        Mistake::at_offset(error.span().map_or(0, |span| span.start), error.message())
    }
}

#[cfg(test)]
mod tests {
    use study::{Source, Supplied};

    use super::*;

    #[test]
    fn an_error_lists_the_places_of_the_scenario_and_of_its_community() {
        let source = Source {
            text: "name = 'Street'\n[sharing".to_owned(),
            file: "c.toml".into(),
            folder: ".".into(),
            meters: None,
        };
        let Err(of_study) = source.prepare(&Supplied::default()) else {
            panic!("the text is no TOML");
        };
        let error = Mistake::of_study(&Spanned::new(2..3, ()), of_study).in_file("s.toml", "\n\nfile");

        let places = error.places();
        assert_eq!(places["s.toml"], "s.toml:3: ");
        assert_eq!(places["c.toml"], "c.toml: line 2: ");
        assert!(error.to_string().starts_with("s.toml:3: c.toml: line 2: "));
    }
}
