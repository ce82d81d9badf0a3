//! The option `--zone`, which every command reads as the meter reader does, and its default.

use causes::Failure;
use clap::Args;
use jiff::tz::TimeZone;
use session::Session;
use session::zone::parse;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct ZoneOption {
    /// The time zone of dates and times, such as Europe/Berlin, or UTC+1 for one without summer time. By
    /// default the cluster's.
    #[arg(long, visible_alias = "time-zone", value_name = "ZONE")]
    #[arg(allow_hyphen_values = true, value_parser = parse)]
    zone: Option<TimeZone>,
}

impl ZoneOption {
    pub(in crate::cli) fn given(&self) -> Option<&TimeZone> {
        self.zone.as_ref()
    }

    /// The session with the given zone, if there is one.
    pub(in crate::cli) fn apply(&self, session: Session) -> Session {
        session.with_zone(self.zone.clone())
    }

    /// Takes this zone, unless one is given.
    pub(in crate::cli) fn default_to(&mut self, zone: TimeZone) {
        self.zone.get_or_insert(zone);
    }

    /// The zone, once it has a [default](Self::default_to).
    pub(in crate::cli) fn get(&self) -> &TimeZone {
        static UTC: TimeZone = TimeZone::UTC;
        self.zone.as_ref().unwrap_or(&UTC)
    }

    /// The name that a proof gets. Released verifiers know only IANA zones.
    pub(in crate::cli) fn name_for_proof(&self) -> Result<&str, Failure> {
        self.get().iana_name().ok_or_else(|| {
            Failure::usage(
                "--zone: a bill's proof can't have this offset; expected a zone such as Asia/Kolkata, or whole hours such as UTC+1"
                    .to_owned(),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn every_offset_keeps_its_sign_and_only_whole_hours_fit_a_proof() {
        for minutes in (-12 * 60..=14 * 60_i32).step_by(15) {
            let sign = if minutes < 0 { '-' } else { '+' };
            let text = format!("UTC{sign}{}:{:02}", minutes.abs() / 60, minutes.abs() % 60);
            let zone = parse(&text).expect(&text);

            assert_eq!(zone.to_offset(Timestamp::UNIX_EPOCH).seconds(), minutes * 60);
            assert_eq!(
                ZoneOption { zone: Some(zone) }.name_for_proof().is_ok(),
                minutes % 60 == 0
            );
        }
        for text in ["", "--dry-run", "Berlin", "UTC+15", "Etc/Unknown"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
