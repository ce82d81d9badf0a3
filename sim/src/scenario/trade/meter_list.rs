//! Validates the list `meter`: names, upstreams, and values that are typed or come from a file.

use std::path::Path;

use serde::Deserialize;
use toml::{Spanned, Value};

use super::day::{self, Day};
use super::meter_file::MeterFile;
use super::{FINAL_CHECKS_METER, MAX_WH, Meter, Trade, Values, names};
use crate::scenario::mistake::Mistake;

/// The final checks' meter, and the root of all balancing groups.
const RESERVED: [&str; 2] = [FINAL_CHECKS_METER, "eaf_generic_balancegroup"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MeterEntry {
    name: String,
    upstream: Option<String>,
    node: Option<u64>,
    /// A number, a list of them, or the path of a meter file.
    wh: Option<Value>,
    series: Option<String>,
    layout: Option<Value>,
}

impl MeterEntry {
    pub(super) fn listed_epochs(&self) -> Option<u64> {
        Some(self.wh.as_ref()?.as_array()?.len() as u64)
    }
}

pub(super) struct MeterList<'a> {
    /// There is at least one.
    pub(super) entries: &'a [Spanned<MeterEntry>],
    pub(super) day: Option<&'a Day>,
    pub(super) folder: &'a Path,
    pub(super) nodes: u64,
}

impl MeterList<'_> {
    pub(super) fn add_to(&self, trade: &mut Trade) -> Result<(), Mistake> {
        for entry in self.entries {
            let meter = self.read_meter(entry.get_ref(), trade);
            trade.meters.push(meter.map_err(|what| Mistake::at(entry, what))?);
        }

        // An upstream may come later in the list.
        for (entry, meter) in self.entries.iter().zip(&trade.meters) {
            check_upstream(meter, trade).map_err(|what| Mistake::at(entry, what))?;
        }
        if trade.meters.iter().all(|meter| meter.values.is_none()) {
            return Err(Mistake::at(
                &self.entries[0],
                "no meter has values; give one a `node` and `wh`",
            ));
        }
        Ok(())
    }

    fn read_meter(&self, entry: &MeterEntry, trade: &mut Trade) -> Result<Meter, String> {
        let name = entry.name.clone();
        names::check(&name)?;
        if RESERVED.contains(&name.as_str()) || trade.find_meter(&name).is_ok() {
            return Err(format!("the name {name:?} is taken; choose another"));
        }

        let has_file = entry.wh.as_ref().is_some_and(Value::is_str);
        if !has_file && (entry.series.is_some() || entry.layout.is_some()) {
            return Err("`series` and `layout` describe a meter file; expected its path as `wh`".to_owned());
        }

        let values = match (entry.node, &entry.wh) {
            (None, None) => None,
            (Some(node), Some(wh)) => Some(Values {
                node: read_node(node, self.nodes)?,
                wh: self.read_values(entry, wh, trade)?,
            }),
            (Some(_), None) => {
                return Err(
                    "`wh` is missing; add it, or remove `node` for an asset without values".to_owned(),
                );
            }
            (None, Some(_)) => {
                return Err("`node` is missing; expected the node that the meter reports to".to_owned());
            }
        };
        Ok(Meter {
            name,
            upstream: entry.upstream.clone(),
            values,
        })
    }

    fn read_values(&self, entry: &MeterEntry, wh: &Value, trade: &mut Trade) -> Result<Vec<i64>, String> {
        let epochs = trade.epochs as usize;
        match wh {
            Value::String(path) => self.read_file(entry, path, trade),
            Value::Array(values) if values.len() == epochs => values.iter().map(read_value).collect(),
            Value::Array(values) => Err(format!(
                "`wh` is a list of {}, but {} has {epochs}; expected as many values, or one number without brackets",
                values.len(),
                if self.day.is_some() {
                    "the day"
                } else {
                    "an earlier meter"
                }
            )),
            value => Ok(vec![read_value(value)?; epochs]),
        }
    }

    fn read_file(&self, entry: &MeterEntry, path: &str, trade: &mut Trade) -> Result<Vec<i64>, String> {
        if super::amounts::read_energy(path.trim_start_matches('-')).is_ok() || path.parse::<i64>().is_ok() {
            return Err(format!(
                "`wh` is {path:?}; expected whole watt-hours without quotes or a unit, or a meter file"
            ));
        }

        let day = day::required(self.day, &format!("the meter file {path:?}"))?;
        let file = MeterFile {
            folder: self.folder,
            path,
            series: entry.series.as_deref(),
            layout: entry.layout.as_ref(),
        };
        let values = file
            .read(day, &mut trade.sources)
            .map_err(|error| format!("{path}: {error}"))?;

        let mut timed = day.quarters.clone().zip(&values);
        if let Some((quarter, wh)) = timed.find(|(_, wh)| !(-MAX_WH..=MAX_WH).contains(*wh)) {
            let time = day.local.moment(quarter);
            return Err(format!(
                "{path}: {wh} Wh at {time}; expected at most 1 GWh, so check the unit"
            ));
        }
        Ok(values)
    }
}

pub(super) fn read_node(node: u64, nodes: u64) -> Result<u64, String> {
    if !(1..=nodes).contains(&node) {
        return Err(format!("`node` is {node}; expected one from 1 to {nodes}"));
    }
    Ok(node)
}

fn read_value(value: &Value) -> Result<i64, String> {
    let wh = value.as_integer().filter(|wh| (-MAX_WH..=MAX_WH).contains(wh));
    wh.ok_or_else(|| {
        format!("`wh` has {value}; expected whole watt-hours up to 1 GWh, such as 700, or -400 for feed-in")
    })
}

fn check_upstream(meter: &Meter, trade: &Trade) -> Result<(), String> {
    let Some(upstream) = &meter.upstream else {
        return Ok(());
    };
    trade
        .find_meter(upstream)
        .map_err(|what| format!("`upstream`: {what} (a group needs an entry with only its `name`)"))?;

    let mut above = trade.chain(upstream).take(trade.meters.len());
    if above.any(|name| name == meter.name) {
        return Err(format!(
            "{:?} is its own upstream, directly or through others; remove one `upstream`",
            meter.name
        ));
    }
    Ok(())
}
