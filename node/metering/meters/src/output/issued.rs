//! When the values of a file were issued, in the formats that say so.

use std::collections::BTreeMap;

use crate::base::energy::EPOCH_SECONDS;

/// By start: the end of consecutive readings, and when they were issued. All in Unix seconds.
type Runs = BTreeMap<i64, (i64, i64)>;

/// The runs by meter and label.
#[derive(Clone, Debug, Default)]
pub(crate) struct Issued(BTreeMap<String, BTreeMap<String, Runs>>);

impl Issued {
    pub(crate) fn add(&mut self, meter: &str, label: &str, (start, end): (i64, i64), issued: i64) {
        let labels = self.0.entry(meter.to_owned()).or_default();
        labels
            .entry(label.to_owned())
            .or_default()
            .insert(start, (end, issued));
    }

    /// The latest time at which a part of this quarter-hour was issued.
    pub(crate) fn of(&self, meter: &str, label: &str, epoch: u64) -> Option<i64> {
        let start = i64::from(u32::try_from(epoch).ok()?) * EPOCH_SECONDS;
        let earlier = self
            .0
            .get(meter)?
            .get(label)?
            .range(..start + EPOCH_SECONDS)
            .rev();
        earlier
            .map_while(|(_, (end, issued))| (*end > start).then_some(*issued))
            .max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarter_hour_has_the_time_of_its_latest_part() {
        let mut issued = Issued::default();
        issued.add("m", "E1", (900, 2100), 9);
        issued.add("m", "E1", (2100, 3600), 7);
        let times = [0, 1, 2, 3, 4].map(|epoch| issued.of("m", "E1", epoch));
        assert_eq!(times, [None, Some(9), Some(9), Some(7), None]);
        assert_eq!(issued.of("m", "B1", 1), None);
    }
}
