//! Knows where in the tests' source each phrase stands, and rewrites it there.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::{env, fs, ptr};

use crate::rewording::Rewording;
use crate::source::{Position, Source};

/// The names and values of a phrase's variables.
type Variables = Vec<(&'static str, String)>;

/// A run of the tests by `.ci/rephrase`.
struct Update {
    /// The change of the product that the phrases are to follow.
    rewording: Rewording,
    /// The workspace's folder, to which the compiler's paths are relative.
    root: PathBuf,
    uses: Vec<Use>,
    sources: BTreeMap<&'static str, Source>,
}

/// One evaluation of `phrase!`.
struct Use {
    file: &'static str,
    position: Position,
    variables: Variables,
    /// The string that the test got. Its address identifies this use.
    phrase: &'static str,
}

/// The update, of which an ordinary run has none.
fn update() -> Option<MutexGuard<'static, Update>> {
    static UPDATE: LazyLock<Option<Mutex<Update>>> = LazyLock::new(|| {
        let diff = fs::read(env::var_os("REPHRASE_DIFF")?).expect("REPHRASE_DIFF names a file");
        Some(Mutex::new(Update {
            rewording: Rewording::from_diff(&String::from_utf8_lossy(&diff)),
            root: env::var_os("REPHRASE_ROOT").expect("REPHRASE_ROOT is set").into(),
            uses: Vec::new(),
            sources: BTreeMap::new(),
        }))
    });

    // One test's panic must not fail the others.
    Some(UPDATE.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns a phrase, by which [`follow`] can find its place in the source again.
pub fn track(file: &'static str, position: Position, template: &str, variables: Variables) -> &'static str {
    let phrase: &'static str = fill(template, &variables).leak();
    if let Some(mut update) = update() {
        update.uses.push(Use {
            file,
            position,
            variables,
            phrase,
        });
    }
    phrase
}

/// Rewrites a phrase to the successor that `find` finds, and returns that. An ordinary run finds none.
pub(crate) fn follow(phrase: &str, find: impl FnOnce(&Rewording) -> Option<String>) -> Option<String> {
    let update = &mut *update()?;
    let used = update.uses.iter().rfind(|used| ptr::eq(used.phrase, phrase))?;

    let position = used.position;
    let path = update.root.join(used.file);
    let read = || Source::new(fs::read_to_string(&path).expect("the test's source"));
    let source = update.sources.entry(used.file).or_insert_with(read);

    // A phrase in a loop or a helper meets several texts. All must have the successor that the first one gave.
    if source.replacement(position).is_none() {
        let successor = find(&update.rewording)?;
        source.replace(position, template(&successor, &used.variables)?);
        fs::write(&path, source.text()).expect("the test's source can be written");
    }
    Some(fill(source.replacement(position)?, &used.variables))
}

fn fill(template: &str, variables: &Variables) -> String {
    let mut phrase = template.to_owned();
    for (name, value) in variables {
        phrase = phrase.replace(&format!("{{{name}}}"), value);
    }
    phrase
}

/// Puts the variables back into a phrase, unless the place of one is in doubt.
pub(crate) fn template(phrase: &str, variables: &Variables) -> Option<String> {
    let mut template = phrase.to_owned();
    for (name, value) in variables {
        if template.matches(value.as_str()).count() != 1 {
            return None;
        }
        template = template.replace(value.as_str(), &format!("{{{name}}}"));
    }
    Some(template)
}
