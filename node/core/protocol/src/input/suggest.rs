//! "Did you mean …?" suggestions for misspelled names.

/// The name with the smallest edit distance, if that distance is within the given limit and less than half
/// the length.
pub fn nearest(given: &str, names: impl Iterator<Item = &'static str>, max: usize) -> Option<&'static str> {
    // No name is this long, so skip the costly comparison.
    if given.len() > 64 {
        return None;
    }
    let plain = |name: &str| name.to_lowercase().replace(['_', '-'], "");
    let given = plain(given);
    let (distance, name) = names
        .map(|name| (strsim::levenshtein(&given, &plain(name)), name))
        .min_by_key(|(distance, _)| *distance)?;
    (distance <= max && 2 * distance < name.len()).then_some(name)
}
