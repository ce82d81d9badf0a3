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
        .map(|name| (levenshtein(&given, &plain(name)), name))
        .min_by_key(|(distance, _)| *distance)?;
    (distance <= max && 2 * distance < name.len()).then_some(name)
}

fn levenshtein(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.iter().enumerate() {
            let change = diagonal + usize::from(x != *y);
            diagonal = row[j + 1];
            row[j + 1] = change.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edit_distance_counts_insertions_deletions_and_substitutions() {
        for (a, b, d) in [
            ("", "", 0),
            ("a", "", 1),
            ("kitten", "sitting", 3),
            ("abc", "abc", 0),
        ] {
            assert_eq!(levenshtein(a, b), d);
        }
    }
}
