//! Why a change of members fails, in words and with its remedies.

use std::path::PathBuf;

use causes::{Command, Explain, Failure, Message, at, message};
use formatting::printable;
use gridseal_client::with_own_advice;
use ledger::NodeId;
use server::backend::ChangeRefusal;

/// Why a join, a change of members or an order to a node has failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Shared(crate::error::Error),

    Refused(ChangeRefusal),
    CardOfOtherNode {
        card: PathBuf,
        node: NodeId,
    },
    RemovedId {
        node: NodeId,
    },
    Incomplete {
        node: NodeId,
    },
    MalformedKey {
        why: String,
    },
    NoAgreedVoters {
        node_count: usize,
        last_error: Option<session::Error>,
    },

    NotElected {
        node: NodeId,
    },
    UnlinkedSuccessor {
        successor: NodeId,
        voter: NodeId,
    },
    OnlyDialsOut {
        node: NodeId,
    },
    NotFound {
        node: NodeId,
    },
    Silent {
        node: NodeId,
        why: String,
    },

    MalformedFingerprint {
        found: String,
    },
    OtherGenesis {
        path: PathBuf,
    },
    NoNodeKey {
        data: PathBuf,
    },
    NoOwnCard,
    NoOtherCards,
    NoReachableCard,
    NoFoundersCard,
    UnusableCertificates {
        why: String,
    },
    NoGenesisSent {
        reasons: Vec<Message>,
    },
    OtherFingerprint,
    NotJoint,
    NoFounderIsLed,
    Electing,
    Recovered {
        generation_file: PathBuf,
    },
    NotAMember {
        card: PathBuf,
    },
    UnregisteredCard {
        card: PathBuf,
    },
    MovedNode {
        card: PathBuf,
        node: NodeId,
        registered: String,
        on_card: String,
    },
    TwoCards {
        card: PathBuf,
        node: NodeId,
    },
    OlderCard {
        cluster_file: PathBuf,
        node: NodeId,
    },
    OtherClusterFile {
        path: PathBuf,
    },
}

impl<E> From<E> for Error
where
    crate::error::Error: From<E>,
{
    fn from(error: E) -> Error {
        Error::Shared(error.into())
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Shared(error) => error.explain(),

            Error::Refused(refusal) => Failure::refused(refusal.to_string()),
            Error::CardOfOtherNode { card, node } => {
                Failure::refused(format!("{}: this is the card of node {node}", card.display()))
            }
            Error::RemovedId { node } => Failure::refused(format!(
                "node {node} was removed; give a new node an id that was never used"
            )),
            Error::Incomplete { node } => Failure::unavailable(format!(
                "node {node}: the change is committed, but not complete yet: a node becomes a voter once it is running and has caught up, \
                 and the voters change when a majority of the new ones responds"
            )),
            Error::MalformedKey { why } => Failure::broken(why),
            Error::NoAgreedVoters {
                node_count,
                last_error,
            } => {
                let why = last_error
                    .as_ref()
                    .map(|error| message!(" ({why})"; why = error.message()));
                Failure::unavailable(message!(
                    "more than half of the {node_count} nodes must report the same voters{why}; try again, or name the nodes you trust with --node";
                    why = why.unwrap_or_default()
                ))
            }

            Error::NotElected { node } => Failure::refused(format!(
                "node {node} did not win the election, or lost leadership at once"
            )),
            Error::UnlinkedSuccessor { successor, voter } => Failure::refused(format!(
                "nodes {successor} and {voter} only dial out, so they have no link with each other; choose a node that accepts connections"
            )),
            Error::OnlyDialsOut { node } => Failure::usage(format!(
                "this command must reach node {node}, which only dials out; run it on that node's host"
            )),
            Error::NotFound { node } => Failure::unavailable(format!("node {node} did not respond")),
            Error::Silent { node, why } => {
                Failure::unavailable(with_own_advice(format!("node {node}: {why}")))
            }

            Error::MalformedFingerprint { found } => Failure::usage(message!(
                "--fingerprint: expected 64 hexadecimal digits, as `{show}` prints them, found {found:?}";
                show = Command::new("keys show")
            )),
            Error::OtherGenesis { path } => {
                at(path)("exists and has another fingerprint; check --fingerprint and --data")
            }
            Error::NoNodeKey { data } => Failure::usage(message!(
                "{}: has no node's key; first run `{card}`", data.display();
                card = Command::new("keys card")
            )),
            Error::NoOwnCard => Failure::usage("--join: include your own card"),
            Error::NoOtherCards => Failure::usage("--join needs the other members' cards"),
            Error::NoReachableCard => Failure::usage(
                "--join: the nodes of these cards only dial out; include the card of a node that accepts connections",
            ),
            Error::NoFoundersCard => Failure::refused(
                "none of these cards is signed with a key of the genesis, so the fingerprint doesn't vouch for them; include a founder's card \
                 whose node accepts connections",
            ),
            Error::UnusableCertificates { why } => Failure::usage(why),
            Error::NoGenesisSent { reasons } => Failure::unavailable(Message::join(reasons, "; "))
                .reworded(|reasons| format!("no node sent its genesis: {}", printable(reasons))),
            // The nodes' own fingerprint isn't shown, because copying it from here would defeat the check.
            Error::OtherFingerprint => Failure::refused(
                "the nodes of these cards belong to a cluster with another fingerprint; check --fingerprint and the cards with a member",
            ),
            Error::NotJoint => Failure::usage("--join is only for a jointly founded cluster"),
            Error::NoFounderIsLed => Failure::unavailable(
                "no founder's node among these cards has a leader; check that its node runs and is still a member, and try again",
            ),
            Error::Electing => Failure::unavailable("the cluster is electing a leader; try again"),
            Error::Recovered { generation_file } => at(generation_file)(
                "the cluster has been recovered, so copy this file from a member, and try again",
            ),
            Error::NotAMember { card } => Failure::refused(message!(
                "{}: your node is not a member. A majority of the admins must first run `{add}` with this card. A node that \
                 was removed needs a new card from a new directory",
                card.display();
                add = Command::new("member add")
            )),
            Error::UnregisteredCard { card } => Failure::refused(format!(
                "{}: its node key is not registered, so the node was removed, has a new key, or never joined. Leave the card out, or get \
                 its party's current one",
                card.display()
            )),
            Error::MovedNode {
                card,
                node,
                registered,
                on_card,
            } => Failure::refused(format!(
                "{}: node {node} is registered at {}, and not at the card's {}; use its current card",
                card.display(),
                printable(registered),
                printable(on_card)
            )),
            Error::TwoCards { card, node } => Failure::refused(format!(
                "{}: there is another card of node {node}; give only the current one",
                card.display()
            )),
            Error::OlderCard { cluster_file, node } => at(cluster_file)(format!(
                "has a newer card of node {node} than the one given; use its party's current card"
            )),
            Error::OtherClusterFile { path } => at(path)(
                "exists and describes another cluster; move it away, or name a new file with --cluster",
            ),
        }
    }
}
