//! Adds, updates and removes a node in a party's cluster file and in its bundle of certificates. Everything
//! else in them stays as it is.

mod accepted;
mod listening;
mod operator;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use config::identity::card::SignedCard;
use config::identity::host_certificate::HostCertificate;
use config::{Cluster, Tls};
use gridseal_client::certificate::Scope;
use ledger::NodeId;
use serde::Deserialize;
use toml::{Spanned, Value};

use crate::drafts;
use crate::error::{Error, at};

pub use self::listening::{all_addresses, has_dns_name};
pub use self::operator::{https_api, is_for};

/// The name of the bundle, unless the cluster file names another as `tls.ca`.
const BUNDLE: &str = "certificates.pem";
/// The line above a certificate that doesn't come from a card.
const CA_LABEL: &str = "# from --ca\n";
/// What follows `# node ID` above a certificate that has been renewed, but that the node may still serve.
const EARLIER: &str = ", earlier";
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// A table of the cluster file, with the positions of its header and its values.
type Table = Spanned<BTreeMap<String, Spanned<Value>>>;

#[derive(Deserialize)]
struct Layout {
    #[serde(default)]
    node: Vec<Table>,
    tls: Option<Table>,
}

impl Layout {
    fn node(&self, id: NodeId) -> Option<&Table> {
        let has_id = |table: &&Table| {
            let found = table.get_ref().get("id").and_then(|id| id.get_ref().as_integer());
            found == i64::try_from(id).ok()
        };
        self.node.iter().find(has_id)
    }

    fn ca(&self) -> Option<&Spanned<Value>> {
        self.tls.as_ref()?.get_ref().get("ca")
    }
}

/// The texts of both files. Changes are checked at once, and stored by [`MemberFiles::write`].
pub struct MemberFiles {
    path: PathBuf,
    text: String,
    /// The bundle's path and text, once it has been changed.
    bundle: Option<(PathBuf, String)>,
    /// Whether the cluster file is written first. Either way, repeating an interrupted command completes it.
    shrinks: bool,
}

/// The files that a command may write for this cluster file.
pub fn paths(cluster_file: &Path) -> Vec<PathBuf> {
    let named = Tls::read(cluster_file).ok().and_then(|tls| tls.ca);
    vec![
        cluster_file.to_owned(),
        named.unwrap_or_else(|| cluster_file.with_file_name(BUNDLE)),
    ]
}

impl MemberFiles {
    /// The files of a cluster file that is yet to be written.
    pub fn new(path: &Path, text: String) -> Self {
        MemberFiles {
            path: path.to_owned(),
            text,
            bundle: None,
            shrinks: false,
        }
    }

    /// Reads the cluster file at this path.
    pub fn read(path: &Path) -> Result<Self, Error> {
        Ok(Self::new(
            path,
            gridseal_table::toml_file::read(path).map_err(at(path))?,
        ))
    }

    /// Parses the cluster file as it is now.
    pub fn cluster(&self) -> Result<Cluster, Error> {
        Ok(Cluster::parse(&self.path.display().to_string(), &self.text)?)
    }

    /// Gives node `id` the addresses and the certificate of a card, and records the card as accepted. A new
    /// section also gets the lines `options`.
    pub fn put(&mut self, id: NodeId, signed: &SignedCard, options: &str) -> Result<(), Error> {
        let card = &signed.card;
        if self.layout()?.node(id).is_none() {
            self.append(&(card.section(id) + options));
        }
        self.follow_card(id, card)?;
        self.set_option(id, "api", &card.api)?;
        self.set_option(id, "peer", &card.peer)?;
        self.record_card(id, card)?;
        let pem = signed.certificate.as_ref().map(|certificate| certificate.pem());
        self.set_certificate(id, pem.as_deref())?;
        self.cluster().map(drop)
    }

    /// Changes an option of a node, if its section has that option.
    fn set_option(&mut self, id: NodeId, key: &str, value: &str) -> Result<(), Error> {
        let layout = self.layout()?;
        if let Some(old) = layout.node(id).and_then(|table| table.get_ref().get(key)) {
            self.text
                .replace_range(old.span(), &Value::from(value).to_string());
        }
        Ok(())
    }

    /// The certificate from the node's card, as the bundle on disk has it. If the node has moved, it may be
    /// for another host than the cluster file names.
    pub fn stored_certificate(&self, id: NodeId) -> Option<HostCertificate> {
        let (path, _) = self.read_bundle().ok()?;
        let bundle = fs::read_to_string(&path).ok()?;
        let all = gridseal_client::https::certificates(&path).ok()?;
        all.iter()
            .filter_map(|der| host_certificate(der))
            .find(|certificate| bundle.contains(&format!("# node {id}\n{}", certificate.pem())))
    }

    /// The line of the cluster file that begins with `label`.
    fn labelled_line(&self, label: &str) -> Option<Range<usize>> {
        self.text
            .match_indices(label)
            .map(|(start, _)| whole_lines(&self.text, start..start))
            .find(|line| self.text[line.clone()].trim_start().starts_with(label))
    }

    /// Removes a node whose certificate came from a card, and returns whether there was one. Other nodes are
    /// the operator's to remove.
    pub fn remove(&mut self, id: NodeId) -> Result<bool, Error> {
        self.set_certificate(id, None)?;
        if self.bundle.is_none() {
            return Ok(false);
        }
        if let Some(table) = self.layout()?.node(id) {
            let ends = table.get_ref().values().map(|value| value.span().end);
            let lines = whole_lines(
                &self.text,
                table.span().start..ends.max().unwrap_or(table.span().end),
            );
            // The comment above the section names its party.
            let start = ["#", "\n"].into_iter().fold(lines.start, |start, first| {
                let previous =
                    whole_lines(&self.text, start.saturating_sub(1)..start.saturating_sub(1)).start;
                if self.text[previous..start].starts_with(first) {
                    previous
                } else {
                    start
                }
            });
            self.text.replace_range(start..lines.end, "");
        }
        self.shrinks = true;
        self.cluster().map(|_| true)
    }

    /// Adds the certificates of a PEM file to the bundle, without any private key that it holds. Those of
    /// cards are left out, because they must not outlast their nodes.
    pub fn trust(&mut self, pem_file: &str) -> Result<(), Error> {
        for (above, pem) in certificate_blocks(pem_file) {
            if !is_node_label(above) && !self.read_bundle()?.1.contains(pem) {
                self.edit_bundle(None, &format!("{CA_LABEL}{pem}\n"))?;
            }
        }
        Ok(())
    }

    /// Replaces or drops the certificate that follows the line `# node ID` in the bundle.
    fn set_certificate(&mut self, id: NodeId, pem: Option<&str>) -> Result<(), Error> {
        let (_, bundle) = self.read_bundle()?;
        let label = format!("# node {id}\n");
        let old = format!("\n{bundle}").find(&format!("\n{label}"));
        let old = old.and_then(|start| Some(whole_lines(&bundle, start..start + bundle[start..].find(END)?)));
        if old.is_none() && pem.is_none() {
            return Ok(());
        }
        self.edit_bundle(old, &pem.map(|pem| label + pem).unwrap_or_default())
    }

    /// The bundle's path and text, with the changes so far.
    fn read_bundle(&self) -> Result<(PathBuf, String), Error> {
        let layout = self.layout()?;
        let named = layout.ca().and_then(|ca| ca.get_ref().as_str());
        let path = self.path.with_file_name(named.unwrap_or(BUNDLE));
        let text = match (&self.bundle, named) {
            (Some((_, text)), _) => text.clone(),
            (None, Some(_)) => fs::read_to_string(&path).map_err(at(&path))?,
            (None, None) => String::new(),
        };
        Ok((path, text))
    }

    /// Puts an entry in the place of `old`, or else at the end, and keeps `tls.ca` in step.
    fn edit_bundle(&mut self, old: Option<Range<usize>>, entry: &str) -> Result<(), Error> {
        let layout = self.layout()?;
        let (path, mut bundle) = self.read_bundle()?;
        let named = layout.ca().and_then(|ca| ca.get_ref().as_str());
        if named.is_some_and(|name| Path::new(name).is_absolute()) {
            return Err(Error::SharedBundle {
                path: self.path.clone(),
                bundle: path,
            });
        }
        // A bundle that an earlier attempt left behind is replaced.
        let is_ours = |found: &[u8]| {
            found.is_empty() || found.starts_with(b"# node ") || found.starts_with(CA_LABEL.as_bytes())
        };
        if named.is_none() && fs::read(&path).is_ok_and(|found| !is_ours(&found)) {
            return Err(Error::ForeignBundle { path });
        }
        if !bundle.is_empty() && !bundle.ends_with('\n') {
            bundle.push('\n');
        }
        bundle.replace_range(old.unwrap_or(bundle.len()..bundle.len()), entry);

        let line = format!("ca = \"{BUNDLE}\"\n");
        match (&layout.tls, layout.ca()) {
            // Clients refuse a bundle without certificates.
            (_, Some(ca)) if !bundle.contains(END) => {
                self.text.replace_range(whole_lines(&self.text, ca.span()), "")
            }
            (_, Some(_)) => {}
            (Some(tls), None) => {
                self.append("");
                let header = whole_lines(&self.text, tls.span().start..tls.span().start);
                self.text.insert_str(header.end, &line);
            }
            (None, None) => self.append(&format!(
                "\n# The nodes' certificates, which clients trust.\n[tls]\n{line}"
            )),
        }
        self.bundle = Some((path, bundle));
        Ok(())
    }

    /// Stores both files.
    pub fn write(&self) -> Result<(), Error> {
        let mut files = Vec::from_iter(self.bundle.iter().map(|(path, text)| (path, text)));
        files.insert(
            if self.shrinks { 0 } else { files.len() },
            (&self.path, &self.text),
        );
        files
            .into_iter()
            .try_for_each(|(path, text)| replace(path, text).map_err(at(path)))
    }

    /// Adds lines to the end of the cluster file.
    pub fn append(&mut self, lines: &str) {
        if !self.text.ends_with('\n') {
            self.text.push('\n');
        }
        self.text.push_str(lines);
    }

    fn layout(&self) -> Result<Layout, Error> {
        toml::from_str(&self.text).map_err(|error: toml::de::Error| Error::UneditableLayout {
            path: self.path.clone(),
            why: Some(error.message().trim().to_owned()),
        })
    }
}

/// Reads a certificate in DER as that of a card, for whichever host it names.
fn host_certificate(der: &[u8]) -> Option<HostCertificate> {
    let host = Scope::of(der)?.hosts.pop().flatten()?;
    let api = format!("https://{}:443", host.to_str());
    HostCertificate::new(der.to_vec(), &api).ok()
}

/// The certificates of a PEM file, each after the line above it.
fn certificate_blocks(pem_file: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = pem_file.split_inclusive(END).filter(|block| block.ends_with(END));
    blocks.filter_map(|block| {
        let (before, pem) = block.split_at(block.rfind(BEGIN)?);
        Some((before.trim().lines().next_back().unwrap_or_default(), pem))
    })
}

fn is_node_label(line: &str) -> bool {
    let line = line.strip_suffix(EARLIER).unwrap_or(line);
    line.strip_prefix("# node ")
        .is_some_and(|id| id.parse::<NodeId>().is_ok())
}

/// The certificates of a PEM file with their labels, and without anything else, such as a private key.
pub fn public_part(pem_file: &str) -> String {
    let mut public = String::new();
    for (above, pem) in certificate_blocks(pem_file) {
        if is_node_label(above) || above == CA_LABEL.trim_end() {
            public += &format!("{above}\n");
        }
        public += &format!("{pem}\n");
    }
    public
}

/// Widens a range of a text to the lines that it touches, with their line ends.
fn whole_lines(text: &str, range: Range<usize>) -> Range<usize> {
    let start = text[..range.start].rfind('\n').map_or(0, |newline| newline + 1);
    let end = text[range.end..]
        .find('\n')
        .map_or(text.len(), |newline| range.end + newline + 1);
    start..end
}

/// Gives a file this text, atomically and durably. It keeps its permissions, and a symbolic link keeps
/// pointing to it.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
    let draft = path.with_added_extension("draft");
    // A draft that a crash left behind was never used. Creating a new one also never follows a link.
    let _ = fs::remove_file(&draft);
    let mut file = fs::File::create_new(&draft)?;
    if let Ok(old) = fs::metadata(&path) {
        file.set_permissions(old.permissions())?;
    }
    file.write_all(text.as_bytes())?;
    drafts::commit(&file, &draft, &path)
}

#[cfg(test)]
mod tests {
    use config::identity::card::Card;
    use ledger::Timestamp;
    use phrases::{Says as _, phrase};

    use super::*;

    const ONE: &str = "# mine\n[[node]]\nid = 1 # first\napi = 'a:1'\npeer = 'a:2'\nbind_api = '0.0.0.0:1'\n";

    fn card(host: &str) -> SignedCard {
        let [node, admin] = [1, 2].map(|seed| ed25519_dalek::SigningKey::from_bytes(&[seed; 32]));
        let (api, peer, now) = (format!("https://{host}:1"), format!("{host}:2"), Timestamp::ZERO);
        let new = HostCertificate::generate(&api, now).expect("a certificate");
        let text = Card::issue(
            host,
            (&api, &peer),
            now,
            [&node, &admin],
            3,
            Some(&new.certificate),
        );
        Card::parse(&text.expect("a card")).expect("valid")
    }

    /// Applies a change to the files in a directory, and returns their texts.
    fn change(
        file: &Path,
        edit: impl FnOnce(&mut MemberFiles) -> Result<(), Error>,
    ) -> Result<[String; 2], Error> {
        let mut files = MemberFiles::read(file)?;
        edit(&mut files)?;
        files.write()?;
        let paths = paths(file);
        Ok([0, 1].map(|place| fs::read_to_string(&paths[place]).unwrap_or_default()))
    }

    #[test]
    fn a_node_is_added_moved_and_removed_and_nothing_else_changes() {
        let own = card("own").certificate.expect("a certificate").pem();
        for (rest, bundle) in [
            ("", ""),
            ("[seal]\nauto = true", ""),
            ("[tls]", ""),
            ("[tls] # ours\npeers = 'required'\n", ""),
            ("[tls]\nca = 'ca.pem'\n", own.trim_end()),
        ] {
            let dir = tempfile::tempdir().expect("a directory");
            let (file, before) = (dir.path().join("c.toml"), format!("{ONE}{rest}"));
            fs::write(&file, &before).expect("written");
            fs::write(dir.path().join("ca.pem"), bundle).expect("written");
            let (mill, moved, dairy) = (card("mill"), card("moved"), card("dairy"));
            let pem = |card: &SignedCard| card.certificate.as_ref().expect("a certificate").pem();
            let put = |id, card| change(&file, |files| files.put(id, card, "genesis = false\n"));

            put(41, &dairy).expect("added");
            let added = put(4, &mill).expect("added");
            assert_eq!(put(4, &mill).expect("repeated"), added);
            assert!(put(5, &mill).is_err(), "its addresses are taken");
            let [_, trusted] = put(4, &moved).expect("moved");
            assert!(
                trusted.contains(&pem(&moved)) && !trusted.contains(&pem(&mill)) && trusted.contains(bundle)
            );
            let node = Cluster::read(&file).expect("valid").nodes[1].clone();
            assert_eq!(
                (node.id, &*node.api, &*node.peer, node.genesis),
                (4, "https://moved:1", "moved:2", false)
            );

            let remove = |id, is_found| {
                change(&file, |files| {
                    files.remove(id).map(|found| assert_eq!(found, is_found))
                })
            };
            remove(1, false).expect("left alone");
            let [text, trusted] = remove(4, true).expect("removed");
            assert!(
                !text.contains("mill") && trusted.contains(&pem(&dairy)) && !trusted.contains(&pem(&moved))
            );
            let [text, trusted] = remove(41, true).expect("removed");
            assert!(text.starts_with(&before), "{text}");
            assert_eq!(trusted.trim_end(), bundle);
            assert_eq!(Cluster::read(&file).expect("valid").nodes.len(), 1);
            assert_eq!(Tls::read(&file).expect("valid").ca.is_some(), !bundle.is_empty());
        }
    }

    #[test]
    fn an_own_nodes_listeners_follow_its_card_to_dialling_out_and_back() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("c.toml");
        fs::write(&file, ONE).expect("written");

        for (host, bind_api, bind_peer) in [
            ("a.dial-out.localhost", "127.0.0.1:1", "127.0.0.1:2"),
            ("a.dial-out.localhost", "127.0.0.1:1", "127.0.0.1:2"),
            ("a.example", "[::]:1", "[::]:2"),
            ("a.dial-out.localhost", "127.0.0.1:1", "127.0.0.1:2"),
            ("192.0.2.1", "192.0.2.1:1", "192.0.2.1:2"),
        ] {
            let [text, _] =
                change(&file, |files| files.put_own(1, &card(host), "").map(drop)).expect("renewed");
            let node = Cluster::read(&file).expect("valid").nodes.remove(0);
            assert_eq!([node.bind_api, node.bind_peer], [bind_api, bind_peer], "{text}");
            assert_eq!(
                text.says(phrase!("Direct listeners")),
                host == "a.example",
                "{text}"
            );
        }
    }

    #[test]
    fn a_ca_is_kept_once_without_its_key_or_the_certificates_of_cards() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("c.toml");
        fs::write(&file, ONE).expect("written");
        let [ca, mill] = ["ca", "mill"].map(|host| card(host).certificate.expect("a certificate").pem());
        let given = format!("a private key\n{ca}# node 4\n{mill}{ca}another key\n");
        let [_, trusted] = change(&file, |files| files.trust(&given)).expect("added");
        assert_eq!(trusted, format!("{CA_LABEL}{ca}"));
        assert_eq!(Tls::read(&file).expect("valid").ca, Some(dir.path().join(BUNDLE)));
    }

    #[test]
    fn files_that_are_not_ours_to_edit_stay_as_they_are() {
        let dir = tempfile::tempdir().expect("a directory");
        let (file, foreign) = (dir.path().join("c.toml"), dir.path().join(BUNDLE));
        fs::write(&foreign, "another program's").expect("written");
        for text in [
            ONE.to_owned(),
            format!("{ONE}[tls]\nca = {foreign:?}\n"),
            "node = [{id = 1, api = 'a:1', peer = 'a:2'}]\n".to_owned(),
        ] {
            fs::write(&file, &text).expect("written");
            assert!(
                change(&file, |files| files.put(4, &card("mill"), "")).is_err(),
                "{text}"
            );
            assert_eq!(fs::read_to_string(&file).expect("there"), text);
            assert_eq!(fs::read_to_string(&foreign).expect("there"), "another program's");
        }
    }
}
