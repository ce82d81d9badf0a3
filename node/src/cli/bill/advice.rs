//! Says why a bill can't be sent yet, and what the user can do about it.

use causes::{Command, Message, Remedy, Report, message};
use ledger::NodeId;
use proofs::bill::{Bill, Proof, Unconfirmed};
use proofs::epoch_text;
use protocol::id_text::quoted_id;
use protocol::request::{audit, cluster};
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use serde::Serialize;
use session::Session;
use session::{certificate, held, seal_right};
use terminal::text;

use super::{swapped_parties, wrong_direction};
use crate::cli::printed_commands::Printed as _;

const SEND_VALUES: &str = "The market's fills also wait for meter values, so send those. For a meter that is gone, send 0, or repeat its last register reading with a later time";

/// The maximum number of notes that are printed.
const MAX_NOTES: usize = 20;

/// The cause of a bill that no quorum has confirmed.
#[derive(Serialize)]
pub(super) struct TooFewSigners {}

impl causes::Cause for TooFewSigners {
    const NAMES: &'static [&'static str] = &[UNCONFIRMED];

    fn name(&self) -> &'static str {
        UNCONFIRMED
    }
}

const UNCONFIRMED: &str = "unconfirmed";

pub(super) fn print_notes(notes: &[String]) {
    for note in notes.iter().take(MAX_NOTES) {
        text::note(&format!("note: {note}"));
    }
    if notes.len() > MAX_NOTES {
        text::note(&format!("note: there are {} more notes", notes.len() - MAX_NOTES));
    }
}

/// Replaces the node's remedies where exact commands can be had from the PPA's history or the meter's values.
pub(super) async fn sharpen_remedies(client: &Session, proof: &Proof, reports: &mut [Report]) {
    swapped_parties::add_commands(client, proof, reports).await;
    wrong_direction::add_commands(client, proof, reports).await;
}

/// What keeps the bill from being final and confirmed, each with its remedies.
pub(super) async fn obstacles(client: &Session, proof: &Proof, bill: &Bill) -> Vec<String> {
    let obstacles = [
        not_final(client, proof, bill).await,
        unconfirmed(client, bill)
            .await
            .map(|report| report.in_one_line().printed()),
    ];
    obstacles.into_iter().flatten().collect()
}

/// Says that waiting alone won't bring the seals that the bill lacks, if that is so.
pub(super) async fn manual_sealing(client: &Session, bill: &Bill) -> Option<&'static str> {
    if !bill.awaits_seals() {
        return None;
    }

    // Without a policy, each node has its own setting, and one that seals is enough.
    let responses = client.fetch_local_all(&cluster::Status::new()).await.ok()?;
    let statuses = Vec::from_iter(responses.into_iter().flatten());
    let is_off = |status: &Status| !status.seal.auto;
    (!statuses.is_empty() && statuses.iter().all(is_off))
        .then_some("Automatic sealing is off, so this bill waits until somebody seals its period.")
}

/// Why the bill isn't final, with the remedies; `None` if it is.
pub(super) async fn not_final(client: &Session, proof: &Proof, bill: &Bill) -> Option<String> {
    let mut sentences = vec![format!("the bill is not final: {}", bill.why_not_final()?)];
    let epoch_ms = proof.genesis.epoch_ms;
    if bill.awaits_signatures() {
        let statuses = certificate::statuses_after_signing(client)
            .await
            .unwrap_or_default();
        // The nodes may not respond, or may have signed in the meantime.
        let awaited = certificate::awaited(&statuses).map_or_else(
            || "A seal waits for the signatures of more nodes".to_owned(),
            certificate::sentence,
        );
        sentences.extend([awaited, get_signatures().printed()]);
    }
    if let Some((epoch, asset)) = bill.first_hold() {
        sentences.push(lift_hold(client, asset, epoch, epoch_ms).await);
    }
    if bill.awaits_seals() {
        sentences.push(how_to_seal(bill, seal_right::may_seal(client).await, epoch_ms));
    }
    if proof.awaits_values() {
        sentences.push(SEND_VALUES.to_owned());
    }
    Some(sentences.join(". "))
}

/// The sentence on the epochs that await a seal. There must be some.
pub(super) fn how_to_seal(bill: &Bill, may_seal: bool, epoch_ms: u64) -> String {
    let ranges = bill.epochs_awaiting_seals().into_iter();
    let remedies = ranges
        .map(|epochs| seal_right::how_to_seal(may_seal, *epochs.start(), *epochs.end(), epoch_ms).printed());
    format!(
        "If the nodes don't seal automatically, {}",
        Vec::from_iter(remedies).join(", and ")
    )
}

/// A proof lacks the cause of a hold, which may lie below the asset, or with a partner that this key can't
/// read.
async fn lift_hold(client: &Session, asset: Option<&str>, epoch: u64, epoch_ms: u64) -> String {
    let seal = if seal_right::may_seal(client).await {
        format!("`{}`", epoch_text::seal_command(epoch, epoch, epoch_ms).printed())
    } else {
        format!(
            "Sealing the epoch at {}, which {} can do,",
            epoch_text::start(epoch, epoch_ms),
            seal_right::SEALING_PARTY
        )
    };

    if let Some(asset) = asset
        && let Ok(approval) = client
            .fetch(0, &audit::RequestApproval::new().asset_id(asset).epoch(epoch))
            .await
        && !approval.success
    {
        let name = quoted_id(asset);
        let remedy = held::approve(asset, epoch, epoch_ms).printed();
        return format!(
            "Each seal of {name} needs approval: {remedy}. {seal} then seals it, or names what else holds it"
        );
    }
    format!(
        "{seal} names the held asset and the cause. If it lacks approval, its auditors call audit.approve; otherwise {}",
        held::CORRECT
    )
}

/// Why `gridseal verify` would refuse the bill, with the remedy; `None` if it wouldn't.
pub(super) async fn unconfirmed(client: &Session, bill: &Bill) -> Option<Report> {
    let (finding, remedy) = match bill.why_unconfirmed()? {
        Unconfirmed::Unlinked => (
            "the signers' keys can't be traced to the genesis file".to_owned(),
            endorse(),
        ),
        Unconfirmed::Earlier => (
            "too few nodes confirmed the earlier bill".to_owned(),
            "Waiting won't change that. Unless you sent that bill, give --since a confirmed proof".into(),
        ),
        Unconfirmed::TooFew(signers) => {
            let responses = client
                .fetch_local_all(&cluster::Status::new())
                .await
                .unwrap_or_default();
            let cause = why_too_few(
                signers,
                &Vec::from_iter(responses.into_iter().flatten()),
                client.len(),
            );
            (
                format!("too few nodes have signed ({} did)", named(signers)),
                cause,
            )
        }
    };

    let message = message!("{finding}, so `{verify}` refuses this bill"; verify = Command::new("verify"));
    Some(Report::of(&TooFewSigners {}, message).remedy(Remedy::new(remedy)))
}

fn get_signatures() -> Message {
    message!(
        "If that lasts, `{status}` shows which nodes are stopped, cut off or have an alarm";
        status = Command::new("status")
    )
}

fn endorse() -> Message {
    message!(
        "Nodes or keys have changed, so the admins have to run `{endorse}`";
        endorse = Command::new("member endorse")
    )
}

/// Explains missing signatures by the statuses of those that responded, out of `asked` nodes.
fn why_too_few(signers: &[NodeId], statuses: &[Status], asked: usize) -> Message {
    // The client may know only one node, so rely on a signer's view of the others.
    let Some(view) = statuses
        .iter()
        .max_by_key(|status| (signers.contains(&status.node), status.applied))
    else {
        return get_signatures();
    };
    let missing = Vec::from_iter(view.voters.iter().copied().filter(|node| !signers.contains(node)));
    if missing.is_empty() {
        return endorse();
    }
    let is_down = |node: &NodeId| {
        // The members notice a stopped node only with their next probe.
        let is_silent = asked >= view.voters.len() && statuses.iter().all(|status| status.node != *node);
        is_silent
            || view
                .member(*node)
                .is_some_and(|member| member.unreachable.is_some())
    };
    match &Vec::from_iter(missing.iter().copied().filter(is_down))[..] {
        [] => message!("No signature came from {}. {advice}", named(&missing); advice = get_signatures()),
        down => message!(
            "Start or reconnect {}, which {} down or cut off; `{status}` has the details",
            named(down),
            if down.len() == 1 { "is" } else { "are" };
            status = Command::new("status")
        ),
    }
}
