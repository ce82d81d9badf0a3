//! `gridseal member add CARD`: signs a node's registration and promotion, and enters the node in this party's
//! files.
//!
//! If no leader answers, perhaps because all certificates are new, a known node's card still updates the
//! files.

use std::path::Path;
use std::time::Duration;

use admin::member_files::MemberFiles;
use admin::members::TIMEOUT;
use admin::members::admission::{check_members, is_admin, missing_admins};
use admin::{cards, dial_out, local_nodes, reachability, signing};
use causes::{Command, Failure, Kind, at};
use config::identity::card::{Card, SignedCard};
use config::identity::{self, key_x};
use gridseal_client::Connector;
use ledger::{Action, Genesis, NodeId};
use protocol::response::node::status::Status;
use serde_json::json;
use session::Session;
use session::leader;
use terminal::{errln, outln};

use crate::cli::printed_commands::{Printed as _, printed};
use crate::cli::support::admin_options::AdminOptions;
use crate::cli::support::client;
use crate::cli::support::client::keyless;

/// How long to wait for a leader if the card can be accepted without one. It allows for an election.
const KNOWN_CARD_TIMEOUT: Duration = Duration::from_secs(15);

/// A card that is to be added as node `id`.
struct Addition<'a> {
    options: &'a AdminOptions,
    path: &'a Path,
    id: NodeId,
    allow_older: bool,
    signed: SignedCard,
    genesis: Genesis,
}

pub(super) async fn add(
    options: &AdminOptions,
    path: &Path,
    id: NodeId,
    allow_older: bool,
    connector: &Connector,
) -> Result<(), Failure> {
    let nodes = options.nodes(connector)?;
    let signed = cards::read(path)?;
    let genesis = identity::load_genesis(&options.data())?;
    if !genesis.is_joint() {
        return Err(at(path)(
            "cards are for jointly founded clusters; in this one, give --peer and --key instead",
        ));
    }
    if cards::has_expired(&signed) {
        return Err(at(path)(format!(
            "its certificate has expired; its party repeats `{}` with --renew",
            printed("keys card")
        )));
    }

    let files = MemberFiles::read(&options.cluster_file())?;
    let is_known =
        files.cluster()?.node(id).is_some() && files.has_accepted_keys(id, &signed.card, &genesis)?;
    let timeout = if is_known { KNOWN_CARD_TIMEOUT } else { TIMEOUT };
    let addition = Addition {
        options,
        path,
        id,
        allow_older,
        signed,
        genesis,
    };
    match ask_leader(nodes, timeout).await {
        Ok((session, status)) => add_with_cluster(&addition, &session, &status).await,
        Err(why) if is_known => add_to_files_only(&addition, &why),
        Err(why) => Err(Failure::unavailable(format!(
            "{}.\nNothing was changed: only the cluster can confirm {}, because your files don't list node {id} with its node key and \
             its admin key. Check --id. If the nodes have new certificates, first add another member's card. A customer can also \
             get cluster.toml and certificates.pem from a member",
            why.message.printed(),
            path.display()
        ))),
    }
}

async fn ask_leader(nodes: reachability::Nodes, timeout: Duration) -> Result<(Session, Status), Failure> {
    reachability::check_listening(&nodes).await?;
    let session = keyless(nodes.client(TIMEOUT));
    let view = leader::require_within(&session, timeout).await?;
    Ok((session, view.status))
}

fn add_to_files_only(addition: &Addition<'_>, why: &Failure) -> Result<(), Failure> {
    let Addition {
        options, id, signed, ..
    } = addition;
    let mut files = MemberFiles::read(&options.cluster_file())?;
    enter(addition, &mut files)?;
    files.write()?;

    // The message of a refused certificate advises this very command.
    let cause = match why.kind {
        Kind::Usage => "no node could be reached with the certificates that you had".to_owned(),
        _ => why.message.printed(),
    };
    errln!("No leader answered: {}.", formatting::printable(&cause));
    errln!(
        "Nothing was checked with the cluster or signed. The card has the keys that you last accepted for node {id}, so your files were \
         updated. If that node has moved, a majority of the admins must repeat this command once there is a leader, also after a recovery."
    );
    if options.json {
        return client::print(
            &json!({"node": id, "checked": false, "missing_admins": null}),
            false,
        );
    }
    print_entry(options, &signed.card, *id);
    Ok(())
}

/// Puts the card into the files, which are not written yet.
fn enter(addition: &Addition<'_>, files: &mut MemberFiles) -> Result<(), Failure> {
    let Addition {
        options,
        path,
        signed,
        genesis,
        ..
    } = addition;
    let id = addition.id;
    let card = &signed.card;
    if !addition.allow_older && files.has_newer_card(id, signed)? {
        return Err(Failure::refused(format!(
            "{}: your files have a newer card of node {id}, so nothing was changed. Get its party's current card, or pass --allow-older if \
             the node really uses this one",
            path.display()
        )));
    }

    let listed = files.cluster()?;
    let others = || listed.nodes.iter().filter(|node| node.id != id);
    if let Some(other) = others().find(|node| node.api == card.api || node.peer == card.peer) {
        return Err(at(&options.cluster_file())(format!(
            "node {} has this card's address; to replace it, first run `{}`",
            other.id,
            Command::new("member remove").option("id", other.id).printed()
        )));
    }
    let is_founder = genesis.nodes.iter().any(|(founder, _)| *founder == id);
    let lines = if is_founder { "" } else { "genesis = false\n" };
    if local_nodes::ids(&options.data()).contains(&id) {
        files.put_own(id, signed, lines)?;
    } else {
        files.put(id, signed, lines)?;
    }
    dial_out::check_change(&listed, &files.cluster()?)?;

    for warning in cards::address_warnings(signed, others()) {
        errln!("warning: {warning}.");
    }
    Ok(())
}

async fn add_with_cluster(
    addition: &Addition<'_>,
    session: &Session,
    status: &Status,
) -> Result<(), Failure> {
    let Addition {
        options,
        path,
        signed,
        genesis,
        ..
    } = addition;
    let id = addition.id;
    let card = &signed.card;
    let data = options.data();
    let member = status.member(id);
    check_members(path, card, id, status)?;

    let mut files = MemberFiles::read(&options.cluster_file())?;
    let listed = files.cluster()?;
    enter(addition, &mut files)?;

    // A founder's first address isn't in the log, and this party's file can't show that the others have the
    // same one. So an admin signs it even if only the certificate seems to be new.
    let is_registered = member.is_some_and(|member| member.peer.as_ref() == Some(&card.peer));
    let seems_unmoved = member.is_some_and(|member| member.peer.is_none())
        && listed.node(id).is_some_and(|node| node.peer == card.peer);
    let is_admin = is_admin(session, &data).await?;
    let mut responses = Vec::new();
    if !is_admin && !is_registered && !seems_unmoved {
        return Err(Failure::refused(format!(
            "{} is not an admin's key, so this command only updates your files; repeat it once the admins have added node {id}",
            identity::admin_key_path(&data).display()
        )));
    }
    if is_admin && !is_registered {
        let key = card.node_key;
        let peer = Some(card.peer.clone());
        responses.push(signing::submit(session, &data, Action::RegisterNode { node: id, key, peer }).await?);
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
        let promoted = signing::submit(session, &data, Action::PromoteNode { node: id }).await;
        responses.push(promoted.map_err(Failure::from).map_err(|failure| match failure.kind {
            Kind::Refused => failure.reworded(|why| format!(
                "the registration of node {id} is signed, but its promotion was refused: {why}. Repeat this command once the node runs"
            )),
            _ => failure,
        })?);
    }

    let missing = missing_admins(&responses)?;
    if options.json {
        return client::print(
            &json!({"node": id, "checked": true, "missing_admins": missing}),
            false,
        );
    }
    let fingerprint = cards::fingerprint(genesis);
    print_entry(options, card, id);
    let next = match missing {
        0 if responses.is_empty() => return Ok(()),
        0 if is_voter => format!("Node {id} is registered at {}.", card.peer),
        _ if is_voter => format!(
            "Its address is signed, but not registered yet: {missing} more admin(s) must run the same command."
        ),
        0 => format!(
            "Node {id} is a member, and votes once it runs and has caught up. Its party starts it with the members' cards:\n  {}",
            join_command(&fingerprint).printed()
        ),
        _ => format!("Signed, but not in force yet: {missing} more admin(s) must run the same command."),
    };
    outln!("{next}");
    Ok(())
}

fn print_entry(options: &AdminOptions, card: &Card, id: NodeId) {
    outln!(
        "{} lists {:?} as node {id}. Its admin key is {}.",
        options.cluster_file().display(),
        card.name,
        key_x(&card.admin_key)
    );
}

/// Each group of the fingerprint is an argument of its own, so that the line needs no quotes.
fn join_command(fingerprint: &str) -> Command {
    let groups = Vec::from_iter(fingerprint.split(' '));
    Command::new("node --join CARD... --fingerprint").operands(&groups)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_to_join_with_has_no_quotes() {
        assert_eq!(
            join_command("c6dd7cdb 2242f962").to_string(),
            "gridseal node --join CARD... --fingerprint c6dd7cdb 2242f962"
        );
    }
}
