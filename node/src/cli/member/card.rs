//! `gridseal member add CARD`: signs a node's registration and promotion, and enters the node in this party's files.

use std::path::Path;

use gridseal_client::{ApiResponse, Client};
use ledger::{Action, NodeId};
use serde_json::json;

use crate::cli::Failure;
use crate::cli::support::admin::{self, AdminOptions};
use crate::cli::support::local_nodes::at;
use crate::cli::support::member_files::MemberFiles;
use crate::cli::support::program_name::as_called;
use crate::cli::support::{cards, client, leader};
use protocol::request::cluster;
use protocol::response::books::write::Pending;
use server::backend::ChangeRefusal;
use server::base::seams::{Clock as _, SystemClock};
use server::keys::identity::{self, key_x};
use server::{errln, outln};

pub(super) async fn add(
    client: &Client,
    options: &AdminOptions,
    path: &Path,
    id: NodeId,
) -> Result<(), Failure> {
    let (signed, data, file) = (cards::read(path)?, options.data(), options.cluster_file());
    let (card, genesis) = (&signed.card, identity::load_genesis(&data)?);
    if !genesis.is_joint() {
        return Err(at(path)(
            "cards are for jointly founded clusters; in this one, give --peer and --key instead",
        ));
    }
    if signed
        .certificate
        .as_ref()
        .is_some_and(|certificate| certificate.expires() < SystemClock.now())
    {
        return Err(at(path)(
            "its certificate has expired; its party repeats `gridseal keys card` with --renew",
        ));
    }
    let status = leader::wait(client).await?.status;
    let key = key_x(&card.node_key);
    let member = status.member(id);
    if let Some(same) = status
        .members
        .iter()
        .flatten()
        .find(|other| other.key == key && other.node != id)
    {
        return Err(Failure::Refused(format!(
            "{}: this is the card of node {}",
            path.display(),
            same.node
        )));
    } else if member.is_some_and(|member| member.key != key) {
        return Err(Failure::Refused(
            ChangeRefusal::NodeExists { node: id }.to_string(),
        ));
    } else if status.former_members.contains(&id) {
        return Err(Failure::Refused(format!(
            "node {id} was removed; give a new node an id that was never used"
        )));
    }

    let mut files = MemberFiles::read(&file)?;
    let listed = files.cluster()?;
    let others = || listed.nodes.iter().filter(|node| node.id != id);
    if let Some(other) = others().find(|node| node.api == card.api || node.peer == card.peer) {
        return Err(at(&file)(format!(
            "node {0} has this card's address; to replace it, first run `gridseal member remove --id {0}`",
            other.id
        )));
    }
    let is_founder = genesis.nodes.iter().any(|(founder, _)| *founder == id);
    files.put(id, &signed, if is_founder { "" } else { "genesis = false\n" })?;
    cards::warn_of_addresses(&signed, others());

    // A founder's first address isn't in the log, and this party's file can't show that the others have the same one. So an admin
    // signs it even if only the certificate seems to be new.
    let is_registered = member.is_some_and(|member| member.peer.as_ref() == Some(&card.peer));
    let seems_unmoved = member.is_some_and(|member| member.peer.is_none())
        && listed.node(id).is_some_and(|node| node.peer == card.peer);
    let (is_admin, mut responses) = (is_admin(client, &data).await?, Vec::new());
    if !is_admin && !is_registered && !seems_unmoved {
        return Err(Failure::Refused(format!(
            "{} is not an admin's key, so this command only updates your files; repeat it once the admins have added node {id}",
            identity::admin_key_path(&data).display()
        )));
    }
    if is_admin && !is_registered {
        let (key, peer) = (card.node_key, Some(card.peer.clone()));
        responses.push(admin::submit(client, &data, Action::RegisterNode { node: id, key, peer }).await?);
    }
    files.write()?;
    if !is_admin && !is_registered {
        errln!(
            "Nothing was signed, because {} is not an admin's key. If node {id} has moved, a majority of the admins must run this command.",
            identity::admin_key_path(&data).display()
        );
    }
    let is_voter = status.voters.contains(&id);
    if is_admin && !is_voter {
        let promoted = admin::submit(client, &data, Action::PromoteNode { node: id }).await;
        responses.push(promoted.map_err(|failure| match failure {
            Failure::Refused(why) => Failure::Refused(format!(
                "the registration of node {id} is signed, but its promotion was refused: {why}. Repeat this command once the node runs"
            )),
            failure => failure,
        })?);
    }

    let missing = missing_admins(&responses)?;
    if options.json {
        return client::print(&json!({"node": id, "missing_admins": missing}), false);
    }
    let fingerprint = cards::fingerprint(&genesis);
    outln!(
        "{} lists {:?} as node {id}. Its admin key is {}.",
        file.display(),
        card.name,
        key_x(&card.admin_key)
    );
    let next = match missing {
        0 if responses.is_empty() => return Ok(()),
        0 if is_voter => format!("Node {id} is registered at {}.", card.peer),
        _ if is_voter => format!(
            "Its address is signed, but not registered yet: {missing} more admin(s) must run the same command."
        ),
        0 => format!(
            "Node {id} is a member, and votes once it runs and has caught up. Its party starts it with the members' cards:\n  gridseal node \
             --join CARD... --fingerprint {fingerprint}"
        ),
        _ => format!("Signed, but not in force yet: {missing} more admin(s) must run the same command."),
    };
    outln!("{}", as_called(&next));
    Ok(())
}

/// Whether this host has the key of an admin in force. A party that has joined may not be one, or keep its key elsewhere.
async fn is_admin(client: &Client, data: &Path) -> Result<bool, Failure> {
    let path = identity::admin_key_path(data);
    if !path.exists() {
        return Ok(false);
    }
    let key = identity::public(&identity::read_key(&path)?);
    // This request also lists the admins, and unlike `access.list` it needs no token.
    Ok(client
        .fetch(0, &cluster::Unlinked::new())
        .await?
        .admins
        .contains(&key))
}

/// The number of admins who have yet to sign one of the actions.
fn missing_admins(responses: &[ApiResponse]) -> Result<u32, Failure> {
    let mut pending = responses.iter().filter(|response| response.pending().is_some());
    pending.try_fold(0, |most, response| {
        Ok(response.decode::<Pending>()?.missing.admins.max(most))
    })
}
