//! Describes, for an alarm, how a recomputed result differs from the ledger's.

use ledger::Statement;
use serde::Serialize;
use serde_json::Value;

/// The fields in which two results differ.
pub fn between(own: &impl Serialize, claimed: &impl Serialize) -> String {
    let fields = |result| match result {
        Ok(Value::Object(fields)) => fields,
        _ => serde_json::Map::new(),
    };
    let own = fields(serde_json::to_value(own));
    let claimed = fields(serde_json::to_value(claimed));
    let differ = own
        .iter()
        .filter(|(name, value)| claimed.get(*name) != Some(value));
    let said = differ.map(|(name, value)| {
        let theirs = claimed.get(name).unwrap_or(&Value::Null);
        format!("{name} is {value} as recomputed, and {theirs} in the ledger")
    });
    said.collect::<Vec<_>>().join("; ")
}

/// Formats statements briefly.
pub(crate) fn list<'a>(statements: impl IntoIterator<Item = &'a Statement>) -> String {
    let said = statements.into_iter().map(|statement| {
        let Statement {
            id,
            from,
            to,
            energy,
            co2eq,
            ..
        } = statement;
        format!("{from} → {to} {energy} Wh and {co2eq} g CO2 ({id})")
    });
    let all = said.collect::<Vec<_>>().join(", ");
    if all.is_empty() { "nothing".to_owned() } else { all }
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Only, phrase};
    use serde_json::json;

    #[test]
    fn the_message_lists_only_the_fields_that_differ() {
        let (own, claimed) = (
            json!({ "asset": "pv", "energy_in": 0, "standing": 5 }),
            json!({ "asset": "pv", "energy_in": 1 }),
        );
        assert_eq!(
            between(&own, &claimed),
            Only(phrase!(
                "energy_in is 0 as recomputed, and 1 in the ledger; standing is 5 as recomputed, and null in the ledger"
            ))
        );
    }
}
