//! Tells the files that a node writes into `archive/` from those that somebody else put there.

use super::format::TABLES;

/// Whether this is the name of a table of an epoch or a group, or of a chunk of the kept log. Only such files
/// are ever deleted.
pub fn is_own_file(name: &str) -> bool {
    let is_number = |text: &str, width| text.len() >= width && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_digest = |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_table =
        |epoch, table, digest| is_number(epoch, 13) && TABLES.contains(&table) && is_digest(digest);
    let (stem, extension) = name.split_once('.').unwrap_or_default();
    match (&stem.split('-').collect::<Vec<_>>()[..], extension) {
        (&["log", number, digest], "gz") => is_number(number, 8) && is_digest(digest),
        (&[epoch, table, digest] | &[epoch, "late", table, digest], "parquet") => {
            is_table(epoch, table, digest)
        }
        (&[first, last, table, digest], "parquet") => is_number(first, 13) && is_table(last, table, digest),
        _ => false,
    }
}
