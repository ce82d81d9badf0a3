//! Reads dates without an offset in the cluster's time zone, as other commands do. The API would take them for
//! UTC. No I/O.

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use protocol::spec::{Param, Unit};
use protocol::{request, schema};

/// The parameters for which a day means its end.
const LAST_OF_DAY: [&str; 2] = ["valid_until", "to"];

enum Local {
    Day(Date),
    Time(DateTime),
}

/// Whether the meaning of any of these `key=value` depends on a time zone.
pub(in crate::cli::call) fn need_zone(action: &str, parameters: &[String]) -> bool {
    lacks_zone(action, parameters)
        || parameters
            .iter()
            .any(|parameter| local(action, parameter).is_some())
}

/// Makes the parameters mean in the API what they mean in this zone.
pub(in crate::cli::call) fn localize(
    action: &str,
    parameters: &mut Vec<String>,
    zone: &TimeZone,
) -> Result<(), String> {
    if *zone == TimeZone::UTC {
        return Ok(());
    }
    if lacks_zone(action, parameters) {
        parameters.extend(zone.iana_name().map(|name| format!("zone={name}")));
    }

    for parameter in parameters {
        let Some((param, local)) = local(action, parameter) else {
            continue;
        };
        let moment = moment(local, LAST_OF_DAY.contains(&param.name), zone)
            .map_err(|_| format!("{parameter:?}: the clocks of the cluster's time zone skip or repeat this time; add its UTC offset"))?;
        *parameter = format!("{}={moment}", param.name);
    }
    Ok(())
}

/// Whether the action takes a zone for its period, and gets none. A file of parameters is sent unchanged.
fn lacks_zone(action: &str, parameters: &[String]) -> bool {
    let takes_zone =
        request::find(action).is_some_and(|spec| spec.params.iter().any(|param| param.name == "zone"));
    let is_other = |parameter: &String| {
        parameter
            .split_once('=')
            .is_some_and(|(name, _)| name.trim_end_matches(':') != "zone")
    };
    takes_zone && !parameters.is_empty() && parameters.iter().all(is_other)
}

fn local(action: &str, parameter: &str) -> Option<(&'static Param, Local)> {
    let (name, text) = parameter.split_once('=')?;
    let param = request::find(action)?
        .params
        .iter()
        .find(|param| param.name == name)?;
    let takes_days = [schema::DATED, schema::TIME].contains(&param.schema);
    let takes_times = takes_days || (param.unit == Some(Unit::Epoch) && param.schema != schema::PERIOD_EDGE);

    let text = text.trim();
    if !takes_times || text.parse::<Timestamp>().is_ok() {
        return None;
    }
    if text.contains(':') {
        return Some((param, Local::Time(text.parse().ok()?)));
    }
    if takes_days && text.contains('-') {
        return Some((param, Local::Day(text.parse().ok()?)));
    }
    None
}

fn moment(local: Local, is_end: bool, zone: &TimeZone) -> Result<Timestamp, jiff::Error> {
    match local {
        Local::Time(time) => zone.to_ambiguous_timestamp(time).unambiguous(),
        Local::Day(day) if is_end => {
            let next = zone.to_timestamp(day.tomorrow()?.into())?;
            next.checked_sub(SignedDuration::from_millis(1))
        }
        Local::Day(day) => zone.to_timestamp(day.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_auckland(line: &str) -> Result<String, String> {
        let (action, parameters) = line.split_once(' ').expect("an action");
        let given = Vec::from_iter(parameters.split(' ').map(str::to_owned));
        let mut sent = given.clone();
        localize(
            action,
            &mut sent,
            &TimeZone::get("Pacific/Auckland").expect("a zone"),
        )?;

        assert_eq!(need_zone(action, &given), sent != given, "{line}");
        Ok(sent.join(" "))
    }

    #[test]
    fn only_dates_without_an_offset_are_moved() {
        for (line, sent) in [
            (
                "contract.add valid_from=2025-07-01",
                "valid_from=2025-06-30T12:00:00Z",
            ),
            (
                "contract.add valid_until=2025-07-01",
                "valid_until=2025-07-01T11:59:59.999Z",
            ),
            (
                "balancing.setSettlement epoch=2025-07-01T12:00",
                "epoch=2025-07-01T00:00:00Z",
            ),
            (
                "metering.updateReading time=2025-01-01",
                "time=2024-12-31T11:00:00Z",
            ),
            (
                "balancing.bill month=2025-07",
                "month=2025-07 zone=Pacific/Auckland",
            ),
            (
                "balancing.bill from=2025-07-01T06:00 zone=UTC",
                "from=2025-07-01T06:00 zone=UTC",
            ),
            (
                "contract.add valid_from=2025-07-01T00:00+02:00",
                "valid_from=2025-07-01T00:00+02:00",
            ),
            (
                "contract.add valid_from=20250701 assetId=2025-07-01",
                "valid_from=20250701 assetId=2025-07-01",
            ),
        ] {
            assert_eq!(in_auckland(line).as_deref(), Ok(sent));
        }
        assert!(in_auckland("contract.add valid_from=2025-04-06T02:30").is_err());
    }
}
