//! The marks that say which folder booked a total.
//!
//! A mark is a total of 0 that follows the value, with a label such as `measured#1 forwarder 5c0ffee1 drawn`.
//! To bills, that says that a value labelled `forwarder 5c0ffee1 drawn` is no estimate, and there is no such
//! value. The total *carries* the mark until its value changes. Marks are numbered because the ledger books a
//! 0 only once per label, and the number 0 has another meaning.

/// The number of a label's characters that fit into its mark.
const KEPT: usize = 90;

/// A folder's mark on a total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FolderMark<'a> {
    folder: &'a str,
    label: &'a str,
}

impl<'a> FolderMark<'a> {
    /// Reads a statement with this label and energy, if it is such a mark.
    pub fn parse(label: &'a str, drawn: i64) -> Option<Self> {
        let (number, text) = label.strip_prefix("measured#")?.split_once(' ')?;
        let (folder, label) = text.strip_prefix("forwarder ")?.split_once(' ')?;
        (drawn == 0 && number.parse::<u32>().is_ok() && is_folder_id(folder))
            .then_some(FolderMark { folder, label })
    }

    /// Whether it belongs to the total with this label.
    pub fn is_of(&self, label: &str) -> bool {
        self.label == shortened(label)
    }
}

/// Whether a text has the form of a folder's id.
pub fn is_folder_id(text: &str) -> bool {
    text.len() == 8 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// The id in the marks of the folder with this name, which may be its client id and so isn't published.
pub(crate) fn folder_id(name: &str) -> String {
    format!("{:08x}", crc32c::crc32c(name.as_bytes()))
}

/// The folder whose mark the total under a label carries. `statements` are the meter's own in one epoch, in
/// booking order.
pub(crate) fn owner<'a>(statements: &'a [(String, i64)], label: &str) -> Option<&'a str> {
    let mut since = 0_i128;
    for (other, drawn) in statements.iter().rev() {
        if let Some(mark) = FolderMark::parse(other, *drawn).filter(|mark| mark.is_of(label)) {
            return (since == 0).then_some(mark.folder);
        } else if other == label {
            since += i128::from(*drawn);
        }
    }
    None
}

/// The label of a new mark.
pub(crate) fn next(statements: &[(String, i64)], label: &str, folder: &str) -> String {
    let marks = statements
        .iter()
        .filter_map(|(other, drawn)| FolderMark::parse(other, *drawn));
    let number = 1 + marks.filter(|mark| mark.is_of(label)).count();
    format!("measured#{number} forwarder {folder} {}", shortened(label))
}

fn shortened(label: &str) -> &str {
    let end = label.char_indices().nth(KEPT).map_or(label.len(), |(end, _)| end);
    label[..end].trim_end()
}
