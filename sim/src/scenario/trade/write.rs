//! Writes a trade as the keys of a scenario file.

use formatting::short_decimal;
use serde_json::json;
use toml::Value;

use super::{Change, ChangeKind, Meter, Ppa, Trade, Values};
use crate::faults::duration::duration;

impl Trade {
    pub(crate) fn to_toml(&self) -> String {
        let mut keys = Vec::new();
        if self.start_ms > 0 {
            keys.push(format!("trade_from = \"{}\"", duration(self.start_ms)));
        }
        if let Some(test_writes) = self.test_writes {
            keys.push(format!("test_writes = {test_writes}"));
        }

        keys.push(list("meter", self.meters.iter().map(meter_fields)));
        keys.push(list("ppa", self.ppas.iter().map(ppa_fields)));
        keys.push(list(
            "change",
            self.changes.iter().map(|change| self.change_fields(change)),
        ));
        keys.join("\n")
    }

    fn change_fields(&self, change: &Change) -> String {
        let id = |ppa: &usize| quoted(&self.ppas[*ppa].id);
        let mut fields = vec![
            format!("at = \"{}\"", duration(change.at_ms)),
            format!("node = {}", change.node),
            format!("from_epoch = {}", change.from_epoch),
        ];

        match &change.kind {
            ChangeKind::Terms {
                ppa,
                price,
                energy_wh,
            } => {
                fields.push(format!("ppa = {}", id(ppa)));
                fields.extend(price.map(price_field));
                fields.extend(energy_wh.map(energy_field));
            }
            ChangeKind::End { ppa } => fields.push(format!("ppa = {}, end = true", id(ppa))),
            ChangeKind::Order(first) => fields.push(format!(
                "order = {}",
                Value::Array(first.iter().map(id).collect())
            )),
        }
        fields.join(", ")
    }
}

fn list(key: &str, entries: impl Iterator<Item = String>) -> String {
    let lines = String::from_iter(entries.map(|fields| format!("    {{ {fields} }},\n")));
    format!("{key} = [\n{lines}]")
}

/// Lists even equal values, so that the number of epochs doesn't depend on the file's `duration`.
fn meter_fields(meter: &Meter) -> String {
    let mut fields = vec![format!("name = {}", quoted(&meter.name))];
    if let Some(upstream) = &meter.upstream {
        fields.push(format!("upstream = {}", quoted(upstream)));
    }
    if let Some(Values { node, wh }) = &meter.values {
        fields.push(format!("node = {node}, wh = {wh:?}"));
    }
    fields.join(", ")
}

fn ppa_fields(ppa: &Ppa) -> String {
    let mut fields = format!(
        "id = {}, seller = {}, buyer = {}, {}, {}, delivery = {}",
        quoted(&ppa.id),
        quoted(&ppa.seller),
        quoted(&ppa.buyer),
        energy_field(ppa.energy_wh),
        price_field(ppa.price),
        json!(ppa.delivery)
    );
    if let Some(total_wh) = ppa.total_wh {
        fields += &format!(", energy_total = \"{total_wh}Wh\"");
    }
    if let Some(share) = ppa.share {
        fields += &format!(", share = \"{}%\"", short_decimal(share, 4, 0));
    }
    fields
}

fn energy_field(wh: i64) -> String {
    format!("energy = \"{wh}Wh\"")
}

fn price_field(price: i64) -> String {
    format!("price = \"{}ct\"", short_decimal(price, 4, 0))
}

fn quoted(text: &str) -> Value {
    Value::String(text.to_owned())
}
