//! The actions that create and update assets.

use std::collections::BTreeMap;

use ledger::{Action, AssetUpsert};
use serde_json::Value;

use crate::input::suggest::nearest;
use crate::input::{Input, InputError, Params, parse};

/// The action of `asset.upsert`.
pub fn upsert(input: &Input) -> Result<Action, InputError> {
    Ok(read_upsert(&input.params)?.into())
}

/// The action of `asset.upsertMany`.
pub fn upsert_many(input: &Input) -> Result<Action, InputError> {
    let assets = input.items("assets", |_, params| read_upsert(params))?;
    Ok(Action::UpsertAssets { assets })
}

fn read_upsert(params: &Params) -> Result<AssetUpsert, InputError> {
    let mut metadata = BTreeMap::new();
    for (name, value) in params.others() {
        // A misspelled parameter would silently become metadata.
        if nearest(name, ["balancerule", "valid_from"].into_iter(), 2).is_some() {
            return Err(InputError::Unknown {
                field: params.name(name),
                known: vec!["assetId", "type", "balancerule", "valid_from"],
            });
        }
        let text = value.to_string();
        // Responses include the metadata, so refuse numbers such as 1e999, which clients can't parse.
        if serde_json::from_str::<Value>(&text).is_err() {
            let field = params.name(name);
            let got = value.excerpt();
            return Err(InputError::invalid(
                field,
                got,
                "JSON whose numbers fit into a double",
            ));
        }
        metadata.insert(name.clone(), text);
    }
    Ok(AssetUpsert {
        asset: params.required("assetId", parse::asset)?,
        kind: params.optional("type", parse::text)?,
        rule: params.optional("balancerule", parse::rule)?,
        metadata,
        valid_from: params.valid_from()?,
    })
}
