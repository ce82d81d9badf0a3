//! `DATA/time-zone`: the zone in which commands read and show dates, unless they are given another.
//!
//! The ledger knows only epochs, so the zone is no part of the genesis. Nor is it in the cluster file, which a
//! local cluster may lack, and in which older builds would refuse it.

use std::path::{Path, PathBuf};
use std::{fs, io};

use jiff::tz::TimeZone;

use super::IdentityError;
use super::key_file::replace;

/// The path `DATA/time-zone`.
#[must_use]
pub fn time_zone_path(data: &Path) -> PathBuf {
    data.join("time-zone")
}

/// The IANA name of the cluster's zone; `None` if it was founded without one.
///
/// # Errors
/// The file can't be read, or names no zone.
pub fn load_time_zone(data: &Path) -> Result<Option<String>, IdentityError> {
    let path = time_zone_path(data);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(IdentityError::file(&path, error)),
    };

    let zone = TimeZone::get(text.trim()).ok();
    match zone.as_ref().and_then(TimeZone::iana_name) {
        Some(name) => Ok(Some(name.to_owned())),
        None => Err(IdentityError::file(
            &path,
            format!(
                "expected the name of a time zone, such as Europe/Berlin, found {:?}",
                text.trim()
            ),
        )),
    }
}

/// Stores the IANA name of the cluster's zone.
///
/// # Errors
/// The file can't be written.
pub fn write_time_zone(data: &Path, name: &str) -> Result<(), IdentityError> {
    let path = time_zone_path(data);
    replace(
        &path,
        &path.with_extension("next"),
        format!("{name}\n").as_bytes(),
        0o644,
    )
}
