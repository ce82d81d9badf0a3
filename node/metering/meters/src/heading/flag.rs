//! Words of quality flags, in lower case and without accents.

use crate::base::number::is_present;
use crate::base::text::words;

const ESTIMATED: &str = "e est l2 l3 ersatzwert ersatz prognose";
const ESTIMATED_STEMS: &str = "estim geschat schatzung schatzwert interpol substitu stimat arvioi beraknad uppskatt anslaet beregnet szacow odhad \
    vorlaufig provisional voorlopig";
const MEASURED: &str = "a r m w l1 ok act actual real reale reel reelle measured metered read valid validated good gemessen messwert \
    wahrer gultig gemeten uitgelezen gevalideerd valide mesure medido medida misurato effettivo mitattu malt uppmatt avlest";
const NEGATIONS: &str = "not no non nicht kein niet ikke ej ei";

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// Whether a text has a word for an estimate, and whether it has one for a measurement.
pub(crate) fn mentions(text: &str) -> (bool, bool) {
    let words = words(text);
    let is_estimate =
        |word: &String| has(ESTIMATED, word) || ESTIMATED_STEMS.split(' ').any(|stem| word.starts_with(stem));
    (
        words.iter().any(is_estimate),
        words.iter().any(|word| has(MEASURED, word)),
    )
}

/// Whether a flag marks an estimate; `None` if it is unknown.
pub(crate) fn is_estimate(flag: &str) -> Option<bool> {
    let mut words = words(flag);
    words.retain(|word| word != "an");
    let is_negated = words.len() == 2 && has(NEGATIONS, &words[0]);
    let is_unavailable = words.windows(2).any(|pair| pair == ["n", "a"]) || is_placeholder(flag);
    match mentions(flag) {
        (true, _) => Some(!is_negated),
        (false, true) if !is_negated && !is_unavailable => Some(false),
        _ => None,
    }
}

/// Whether a flag says that the quality is not known: `N/A`, `unknown`, `?`. A dash, `NULL` or `none` is like
/// an empty cell.
pub(crate) fn is_placeholder(flag: &str) -> bool {
    !is_present(flag)
        && flag.contains(|c: char| c.is_alphabetic() || c == '?')
        && !has("none nil null nan", &flag.trim().to_lowercase())
}

/// Whether a text has a flag as a whole word. `E` may be electricity or a part of `E.ON`, and `L2` a phase.
pub(crate) fn is_spelled_out(text: &str) -> bool {
    let is_flag = |word: &String| word.len() > 3 && is_estimate(word).is_some();
    text.len() > 5 && words(text).iter().any(is_flag)
}

/// `true`, `nein`, `1`
pub(crate) fn boolean(flag: &str) -> Option<bool> {
    let word = flag.trim().to_lowercase();
    let is_true = has("true t yes y 1 x * ja j wahr oui si s\u{ed} sim", &word);
    (is_true || has("false f no n 0 nein nee nej falsch non n\u{e3}o", &word)).then_some(is_true)
}
