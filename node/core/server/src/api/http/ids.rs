//! Normalizes ids, so that two strings that look the same don't become two meters.
//!
//! `"pv1 "` and `"pv1"` look the same, and so do a precomposed and a decomposed `ä`. So a *new* id is normalized to Unicode NFC,
//! trimmed, and stripped of invisible characters.
//!
//! An id that the ledger already has in another form, from before this rule or from a node without it, is used as sent. An
//! action that can't be changed, because it is signed or named by its digest, is refused if it would create an unnormalized id.

use ledger::{Action, AssetId, Ledger, Settlement};
use unicode_normalization::UnicodeNormalization as _;

use super::error::ApiError;
use super::json::Json;
use super::params::Params;
use super::spec::Access;
use crate::backend::Backend;
use crate::base::id_text::{is_invisible, is_shaping};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Asset,
    Contract,
    /// An asset id or any other search text.
    Search,
}

impl Kind {
    /// The kind of id that a parameter holds, if any.
    fn of(parameter: &str) -> Option<Kind> {
        match parameter {
            "assetId" | "partnerId" | "meterId" | "under" | "balancerule" | "scope" | "community"
            | "member" | "marketId" | "assets" => Some(Kind::Asset),
            "contractId" | "mol" => Some(Kind::Contract),
            "q" => Some(Kind::Search),
            _ => None,
        }
    }

    fn has(self, ledger: &Ledger, id: &str) -> bool {
        match self {
            Kind::Asset | Kind::Search => id.parse().is_ok_and(|id: AssetId| ledger.asset(&id).is_some()),
            Kind::Contract => id.parse().is_ok_and(|id| ledger.contract(&id).is_some()),
        }
    }
}

/// Whether a parameter contains ids that this module normalizes.
#[cfg(test)]
pub(crate) fn has_ids(parameter: &str) -> bool {
    Kind::of(parameter).is_some()
}

/// The normalized form of an id; `None` if it already has it.
#[must_use]
pub fn normalized(id: &str) -> Option<String> {
    // Nearly all ids are of this kind, and each settlement has one.
    if let [first, .., last] = id.as_bytes()
        && first.is_ascii_graphic()
        && last.is_ascii_graphic()
        && id.is_ascii()
    {
        return None;
    }
    let tidy = |text: String| -> String { text.trim().nfc().collect() };
    let visible = tidy(id.replace(is_invisible, ""));
    let plain = tidy(visible.replace(is_shaping, ""));
    Some(if plain.is_ascii() { plain } else { visible }).filter(|form| form != id)
}

/// The replacement for an id that the ledger doesn't have in the form in which it was sent.
fn replacement(ledger: &Ledger, kind: Kind, id: &str) -> Option<String> {
    let normalized = normalized(id).filter(|_| !kind.has(ledger, id))?;
    // What is sought may be no id at all.
    (kind != Kind::Search || kind.has(ledger, &normalized)).then_some(normalized)
}

/// Calls `each` with every id in a parameter.
fn in_json(kind: Kind, json: &mut Json, each: &mut dyn FnMut(Kind, &mut String)) {
    match json {
        Json::Text(text) => each(kind, text),
        Json::List(items) => items.iter_mut().for_each(|item| in_json(kind, item, each)),
        // The other texts of a query are no ids.
        Json::Object(fields) if kind != Kind::Search => {
            fields.values_mut().for_each(|field| in_json(kind, field, each));
        }
        _ => {}
    }
}

/// Calls `each` with every id in a request's parameters and in the items of its batch.
pub(crate) fn each_id(params: &mut Params, batch: &mut [Params], each: &mut dyn FnMut(Kind, &mut String)) {
    for params in std::iter::once(params).chain(batch) {
        for (name, value) in params.declared_mut() {
            if let Some(kind) = Kind::of(name) {
                in_json(kind, value, each);
            }
        }
    }
}

/// Normalizes every id in a request's parameters and in the items of its batch.
pub(crate) async fn normalize_params(
    backend: &dyn Backend,
    params: &mut Params,
    batch: &mut [Params],
    access: Access,
) -> Result<(), ApiError> {
    let mut any = false;
    each_id(params, batch, &mut |_, id| any |= normalized(id).is_some());
    if !any {
        return Ok(());
    }
    // The id may have been created through another node. A read has passed the barrier already.
    if access == Access::Write {
        backend.barrier().await?;
    }
    let ledger = backend.query();
    each_id(params, batch, &mut |kind, id| {
        if let Some(normalized) = replacement(&ledger, kind, id) {
            *id = normalized;
        }
    });
    Ok(())
}

/// Returns the error for the first unnormalized id that an action would create. `item` is the action's position in a batch.
fn first_unnormalized(
    action: &Action,
    item: Option<usize>,
    has: &dyn Fn(Kind, &str) -> bool,
) -> Option<ApiError> {
    let check = |kind: Kind, id: &str, field: &dyn Fn() -> String| {
        let normalized = normalized(id).filter(|_| !has(kind, id))?;
        Some(ApiError::invalid(
            field(),
            Json::Text(id.to_owned()).excerpt(),
            format!(
                "{normalized:?}: new ids must be in Unicode NFC, without leading or trailing spaces or invisible characters"
            ),
        ))
    };
    let name = |field: &str| item.map_or_else(|| field.to_owned(), |item| format!("[{item}].{field}"));
    let asset = |id: &AssetId, field: &str| check(Kind::Asset, id.as_str(), &|| name(field));
    match action {
        Action::UpsertAssets { .. } | Action::AddContracts { .. } => {
            let mut items = action.items().enumerate();
            items.find_map(|(position, item)| first_unnormalized(&item, Some(position), has))
        }
        Action::UpsertAsset { asset: id, rule, .. } | Action::UpsertAssetFrom { asset: id, rule, .. } => {
            asset(id, "assetId")
                .or_else(|| asset(rule.as_ref()?.from.as_ref()?, "balancerule.from"))
                .or_else(|| asset(rule.as_ref()?.to.as_ref()?, "balancerule.to"))
        }
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
            check(Kind::Contract, terms.id.as_str(), &|| name("contractId"))
                .or_else(|| asset(&terms.asset, "assetId"))
                .or_else(|| asset(&terms.partner, "partnerId"))
        }
        Action::Settle { settlements } | Action::SetTotals { totals: settlements } => {
            settlements.iter().enumerate().find_map(|(row, settlement)| {
                let field = || format!("[{row}].meterId");
                check(Kind::Asset, settlement.meter.as_str(), &field)
            })
        }
        Action::Grant { grant } => check(Kind::Asset, &grant.scope.to_string(), &|| name("scope")),
        Action::OpenMarket { market, .. } => asset(market, "marketId"),
        Action::UpdateReading { meter, .. } => asset(meter, "meterId"),
        Action::AddRoster { meters } => meters.iter().enumerate().find_map(|(place, meter)| {
            let field = || format!("meters[{place}]");
            check(Kind::Asset, meter.as_str(), &field)
        }),
        _ => None,
    }
}

/// Refuses an action that can't be rewritten and would create an id that is not normalized.
pub(crate) async fn check(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    // The common case, which needs no barrier.
    if first_unnormalized(action, None, &|_, _| false).is_none() {
        return Ok(());
    }
    // The id may have been created through another node.
    backend.barrier().await?;
    let ledger = backend.query();
    first_unnormalized(action, None, &|kind, id| kind.has(&ledger, id)).map_or(Ok(()), Err)
}

/// Normalizes the meter ids of unsigned settlements.
pub(crate) async fn normalize_meters(
    backend: &dyn Backend,
    settlements: &mut [Settlement],
) -> Result<(), ApiError> {
    if settlements
        .iter()
        .all(|settlement| normalized(settlement.meter.as_str()).is_none())
    {
        return Ok(());
    }
    backend.barrier().await?;
    let ledger = backend.query();
    for settlement in settlements {
        let normalized = replacement(&ledger, Kind::Asset, settlement.meter.as_str());
        if let Some(meter) = normalized.and_then(|id| id.parse().ok()) {
            settlement.meter = meter;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn what_looks_the_same_has_one_form() {
        for (sent, form) in [
            ("pv1", None),
            ("Zähler 1", None),
            (" pv1", Some("pv1")),
            ("pv1\u{a0}\r\n", Some("pv1")),
            ("Za\u{308}hler", Some("Zähler")),
            ("\u{212b}", Some("Å")),
            (" ", Some("")),
            ("sun\u{200b}", Some("sun")),
            ("s\u{200d}un \u{feff}", Some("sun")),
            ("\u{647}\u{200c}\u{647}", None),
        ] {
            assert_eq!(normalized(sent).as_deref(), form, "{sent:?}");
        }
    }

    proptest! {
        #[test]
        fn a_tidy_id_stays_as_it_is(id in "[ \u{a0}a-cäÅ\u{300}-\u{345}\u{1100}-\u{11ff}\u{2000}-\u{2fff}]{0,12}|\\PC{0,20}") {
            let form = normalized(&id).unwrap_or(id);
            prop_assert_eq!(normalized(&form), None);
        }
    }
}
