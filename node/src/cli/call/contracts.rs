//! Shows the notes on writes to contracts. A node sees only the action of a signed request, so the rest of it
//! is reviewed here.

use causes::{Command, Message};
use gridseal_client::ApiRequest;
use protocol::Call as _;
use protocol::input::{Json, parse};
use protocol::request::{contract, meritorder};
use protocol::response::books::contract::Contract;
use protocol::review::{SentContracts, boundary_note};
use serde::Deserialize as _;
use session::ppas;
use session::{Response, Session};

use super::write_notes::{fetch_clock, items};
use crate::cli::printed_commands::{Printed as _, complete};

/// A merit order may have a note on each of thousands of contracts.
const MAX_NOTES: usize = 10;

/// The notes on the items of a signed merit order that were sent with another status, price or energy.
async fn ignored_edits(client: &Session, request: &ApiRequest, order: &[Contract]) -> Vec<String> {
    let Some(Ok(Json::Object(fields))) = request.body.as_deref().map(Json::parse) else {
        return Vec::new();
    };
    let sent = fields.get("mol").map(SentContracts::of).unwrap_or_default();
    let mut notes: Vec<String> = order
        .iter()
        .filter_map(|item| sent.status_note(item))
        .map(|note| note.printed())
        .collect();

    if !sent.is_empty()
        && let Some(Ok(asset)) = fields.get("assetId").map(parse::asset)
    {
        match ppas::of(client, Some(asset.as_str())).await {
            Ok(ppas) => notes.extend(
                ppas.iter()
                    .filter_map(|ppa| sent.terms_note(ppa))
                    .map(|note| note.printed()),
            ),
            // The order is signed already, so a failed read mustn't fail the command.
            Err(_) => notes.push(
                "the terms in `mol` are ignored, and couldn't be compared with the contracts".to_owned(),
            ),
        }
    }
    notes
}

pub(super) async fn notes(client: &Session, request: &ApiRequest, answer: &Response) -> Vec<String> {
    let mut notes = Vec::new();
    let action = request.action.as_str();
    if action == meritorder::Set::NAME {
        let order = answer.decode::<Vec<Contract>>().unwrap_or_default();
        if answer.is_ok() && client.signer().is_some() {
            notes = ignored_edits(client, request, &order).await;
        }
        notes.extend(
            order
                .iter()
                .filter_map(|item| Some(complete(item.note.as_deref()?, &item.mentions))),
        );
    } else if action.starts_with("contract.") {
        let mentions = Vec::<Command>::deserialize(&answer.body["mentions"]).unwrap_or_default();
        notes.extend(answer.body["note"].as_str().map(|note| complete(note, &mentions)));
    }
    let creates = [
        contract::Add::NAME,
        contract::AddMany::NAME,
        contract::Propose::NAME,
    ]
    .contains(&action);
    if creates && answer.is_ok() && client.signer().is_some() {
        notes.extend(
            ends_on_boundary(client, request, answer)
                .await
                .map(|note| note.printed()),
        );
    }
    if notes.len() > MAX_NOTES {
        let more = notes.drain(MAX_NOTES..).count();
        notes.push(format!("{more} more notes are left out"));
    }
    notes.iter().map(|note| format!("note: {note}")).collect()
}

async fn ends_on_boundary(client: &Session, request: &ApiRequest, answer: &Response) -> Option<Message> {
    let items = items(request.body.as_deref()?);
    items.iter().find(|item| item["valid_until"].is_string())?;
    let epoch_ms = fetch_clock(client, answer).await?.epoch_ms.cast_signed();
    items.iter().enumerate().find_map(|(position, item)| {
        let ids = [
            &answer.body["contractId"],
            &answer.body["contractIds"][position],
            &item["contractId"],
        ];
        boundary_note(
            ids.into_iter().find_map(|id| id.as_str())?,
            item["valid_until"].as_str()?,
            epoch_ms,
        )
    })
}
