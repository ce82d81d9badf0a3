//! What the commands that found and join a cluster share: cards, the fingerprint, and the key of a node that
//! has no id yet.

use std::fs;
use std::io::Read as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use config::identity::card::{Card, SignedCard};
use config::identity::host_certificate::{HostCertificate, host_of};
use config::{Member, identity};
use ledger::{Genesis, NodeId};
use server::base::seams::{Clock as _, SystemClock};

use crate::error::{Error, at};
use crate::local_nodes::ids as local_ids;

/// The maximum number of bytes read from a card's file. Valid cards are much shorter.
const MAX_BYTES: u64 = 16 << 10;

/// Reads a card, and checks its signatures.
pub fn read(path: &Path) -> Result<SignedCard, Error> {
    let mut text = String::new();
    let read = fs::File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_string(&mut text));
    read.map_err(at(path))?;
    Card::parse(&text).map_err(|why| Error::InvalidCard {
        path: path.to_owned(),
        why,
    })
}

/// Whether the card has a certificate that is no longer valid.
pub fn has_expired(signed: &SignedCard) -> bool {
    let certificate = signed.certificate.as_ref();
    certificate.is_some_and(|certificate| certificate.expires() < SystemClock.now())
}

/// Where a party keeps a copy of its own card, if that names a host.
pub fn own_card_path(data: &Path) -> PathBuf {
    data.join("card.json")
}

/// Refuses a party's own card if its certificate has been replaced since.
pub fn check_own_certificate(data: &Path, own: &SignedCard) -> Result<(), Error> {
    if own.certificate.is_none()
        || HostCertificate::load(data, &own.card.api).map_err(|why| Error::UnreadableCertificate { why })?
            == own.certificate
    {
        return Ok(());
    }
    Err(Error::ReplacedCertificate {
        data: data.to_owned(),
        newest_card: own_card_path(data),
    })
}

/// The cluster's id in groups that can be read aloud.
pub fn fingerprint(genesis: &Genesis) -> String {
    Vec::from_iter(genesis.cluster().0.chunks(4).map(hex::encode)).join(" ")
}

/// A warning for each of a node's addresses that only a listener can use, such as 0.0.0.0.
pub fn unspecified(whose: &str, api: &str, peer: &str) -> Vec<String> {
    let addresses = [("api", api), ("peer", peer)].into_iter();
    addresses
        .filter(|(_, address)| host_of(address).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()))
        .map(|(key, address)| {
            format!(
                "{whose} advertises {address}, which other hosts can't connect to. Advertise the host's name or its own address; to \
                 listen on all interfaces, set bind_{key} in the cluster file"
            )
        })
        .collect()
}

/// Warnings if a card's addresses can't work, or if its certificate vouches for the host of one of the
/// `others`.
pub fn address_warnings<'a>(
    signed: &SignedCard,
    others: impl IntoIterator<Item = &'a Member>,
) -> Vec<String> {
    let Card { name, api, peer, .. } = &signed.card;
    let mut warnings = unspecified(&format!("the card of {name:?}"), api, peer);

    let shares_host =
        |other: &&Member| other.api != *api && host_of(&other.api).eq_ignore_ascii_case(host_of(api));
    if let Some(other) = others
        .into_iter()
        .find(shares_host)
        .filter(|_| signed.certificate.is_some())
    {
        warnings.push(format!(
            "the card of {name:?} names the host of node {}, so its certificate also counts for that node",
            other.id
        ));
    }
    warnings
}

/// Where the node's key is stored until the node has an id.
pub fn unnumbered_key_path(data: &Path) -> PathBuf {
    data.join("node.key")
}

/// The node key in a data directory: a new one, or one that has been moved to `node-<id>/`.
pub fn node_key(data: &Path) -> Option<PathBuf> {
    let numbered = || Some(identity::node_key_path(data, *local_ids(data).first()?));
    Some(unnumbered_key_path(data))
        .filter(|path| path.is_file())
        .or_else(numbered)
}

/// Durably moves the node's key, and any permit to found a cluster, to the directory of its id.
pub fn number_key(data: &Path, path: &Path, id: NodeId) -> Result<(), Error> {
    let numbered = identity::node_key_path(data, id);
    if numbered.exists() && identity::read_key(&numbered)? != identity::read_key(path)? {
        return Err(Error::OtherNodeKey {
            path: numbered,
            key_of_card: path.to_owned(),
        });
    }
    identity::create_private_dir(&identity::node_dir(data, id)).map_err(at(data))?;
    let permit = identity::permit_path(path);
    if permit.exists() {
        fs::rename(&permit, identity::permit_path(&numbered)).map_err(at(&permit))?;
    }
    fs::rename(path, &numbered).map_err(at(path))?;
    fs::File::open(identity::node_dir(data, id))
        .and_then(|dir| dir.sync_all())
        // Undo the rename, so that a retry repeats it. After a failed fsync, a second one may succeed without
        // writing anything.
        .inspect_err(|_| drop(fs::rename(&numbered, path)))
        .map_err(at(data))
}
