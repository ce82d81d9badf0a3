//! The zip container of archives and workbooks.

use std::io::Cursor;

use crate::base::error::Error;
use crate::base::limits;

pub(crate) type Archive = zip::ZipArchive<Cursor<Vec<u8>>>;

pub(crate) fn damaged(error: zip::result::ZipError) -> Error {
    Error::Unreadable(format!(
        "the zip archive or workbook is damaged, truncated or encrypted: {error}"
    ))
}

/// Checks the declared sizes. The zip library refuses to unpack more than a file declares.
pub(crate) fn open(bytes: Vec<u8>) -> Result<Archive, Error> {
    let archive = Archive::new(Cursor::new(bytes)).map_err(damaged)?;
    limits::MEMBERS.check(archive.len())?;
    let mut size = 0_u64;
    for index in 0..archive.len() {
        size = size.saturating_add(archive.by_index_data(index).map_err(damaged)?.size());
    }
    limits::UNPACKED.check(size)?;
    if archive.has_duplicate_names() {
        return Err(Error::Unreadable(
            "the zip archive has two files of the same name".to_owned(),
        ));
    }
    Ok(archive)
}
