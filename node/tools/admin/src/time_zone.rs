//! Chooses a cluster's time zone when it is founded.

use std::path::Path;

use config::identity;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use session::zone;

use crate::error::Error;

/// The one name of UTC that clusters use.
pub const UTC: &str = "UTC";

/// Stores the zone of a founded cluster, unless it has one. Another zone would shift its days and months.
/// Returns whether it had none.
pub fn set_once(data: &Path, zone: &str) -> Result<bool, Error> {
    match identity::load_time_zone(data)? {
        Some(stored) if stored == zone => Ok(false),
        Some(stored) => Err(Error::OtherZone {
            asked: zone.to_owned(),
            stored,
            path: identity::time_zone_path(data),
        }),
        None => {
            identity::write_time_zone(data, zone)?;
            Ok(true)
        }
    }
}

/// What the founder of a cluster is told about its zone.
pub fn notice(zone: &str) -> String {
    format!("The cluster's time zone is {zone}. Commands read dates in it, unless you give --zone.")
}

/// Reads a zone that bills can name, and returns its IANA name.
pub fn parse_name(text: &str) -> Result<String, Error> {
    let zone = zone::parse(text).map_err(|why| Error::InvalidZone { why })?;
    name_of(&zone).ok_or(Error::UnnamedZone)
}

/// The name of this machine's zone; `None` if it has only rules.
pub fn of_machine() -> Option<String> {
    if let Some(variable) = std::env::var_os("TZ") {
        return of_variable(variable.to_str()?);
    }
    if let Some(zone) = iana_time_zone::get_timezone()
        .ok()
        .and_then(|name| TimeZone::get(&name).ok())
    {
        return name_of(&zone);
    }
    of_file("/etc/localtime")
}

/// Reads the variable `TZ` as the C library does, for which `UTC+3` is behind UTC.
fn of_variable(text: &str) -> Option<String> {
    let text = text.strip_prefix(':').unwrap_or(text);
    if text.is_empty() {
        return Some(UTC.to_owned());
    }

    // A path such as /etc/localtime is usually a link into the database.
    let target = std::fs::read_link(text).ok();
    let path = target.as_deref().and_then(Path::to_str).unwrap_or(text);
    let name = path.rsplit_once("zoneinfo/").map_or(path, |(_, name)| name);
    match TimeZone::get(name).or_else(|_| TimeZone::posix(name)) {
        Ok(zone) => name_of(&zone),
        Err(_) if text.starts_with('/') => of_file(text),
        Err(_) => None,
    }
}

/// A copied file of rules has no name, but may be UTC. So is a machine without one.
fn of_file(path: &str) -> Option<String> {
    let Ok(rules) = std::fs::read(path) else {
        return Some(UTC.to_owned());
    };
    is_utc(&TimeZone::tzif(path, &rules).ok()?).then(|| UTC.to_owned())
}

/// UTC has many names, of which all parties must use the same.
fn name_of(zone: &TimeZone) -> Option<String> {
    if is_utc(zone) {
        return Some(UTC.to_owned());
    }
    zone.iana_name().map(str::to_owned)
}

fn is_utc(zone: &TimeZone) -> bool {
    zone.to_offset(Timestamp::UNIX_EPOCH).seconds() == 0
        && zone.following(Timestamp::UNIX_EPOCH).next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_names_a_zone_or_none_but_never_a_wrong_one() {
        for (text, expected) in [
            ("Pacific/Auckland", Some("Pacific/Auckland")),
            (":Europe/London", Some("Europe/London")),
            ("/nowhere/zoneinfo/Asia/Kolkata", Some("Asia/Kolkata")),
            ("", Some(UTC)),
            ("Etc/UTC", Some(UTC)),
            ("UTC0", Some(UTC)),
            ("UTC+3", None),
            ("CET-1CEST,M3.5.0,M10.5.0/3", None),
            ("Berlin", None),
        ] {
            assert_eq!(of_variable(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_clusters_zone_has_one_name_that_fits_a_proof() {
        assert_eq!(parse_name("europe/berlin").ok().as_deref(), Some("Europe/Berlin"));
        assert_eq!(parse_name("UTC+0").ok().as_deref(), Some(UTC));
        assert!(matches!(parse_name("UTC+5:30"), Err(Error::UnnamedZone)));
        assert!(matches!(
            parse_name("Berlin time"),
            Err(Error::InvalidZone { .. })
        ));
    }

    #[test]
    fn a_clusters_zone_is_stored_once() {
        let data = tempfile::tempdir().expect("a directory");
        let set = |zone| set_once(data.path(), zone);

        assert!(matches!(set("Europe/Berlin"), Ok(true)));
        assert!(matches!(set("Europe/Berlin"), Ok(false)));
        assert!(matches!(set(UTC), Err(Error::OtherZone { stored, .. }) if stored == "Europe/Berlin"));
    }
}
