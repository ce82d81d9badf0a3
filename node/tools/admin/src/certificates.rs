//! Decides which nodes get a certificate, and changes the cluster file to match.

use std::path::{Path, PathBuf};

use config::identity::host_certificate::{HostCertificate, NewCertificate, https_files};
use config::identity::{create_private_dir, node_dir};
use config::{Cluster, Member, PeerTlsMode};
use gridseal_client::address::split_scheme;
use ledger::{NodeId, Timestamp};

use crate::error::{Error, at};
use crate::member_files::{MemberFiles, https_api, is_for};
use crate::plain_text;

/// A certificate is renewed this long before it expires, which is well before `gridseal status` warns.
const RENEW_WITHIN_MS: u64 = 60 * 86_400_000;

/// Whether the nodes may be running without TLS between hosts, so that the change needs `peers = "preferred"`.
fn needs_rollout(files: &MemberFiles) -> Result<bool, Error> {
    // Where plain text is accepted, the mode is the operator's choice, and nothing would end `preferred`.
    let cluster = files.cluster()?;
    if cluster.remote_peer().is_none() || cluster.accepts_plain_text() {
        return Ok(false);
    }

    let tls = files.tls()?;
    if let Some(mode) = tls.peers {
        return Ok(mode == PeerTlsMode::Off);
    }

    // Without a mode, nodes require TLS. But none of them starts with a file in which all serve plain HTTP.
    let serves_plain_http = |node: &Member| {
        let has_https = split_scheme(&node.api).0 || tls.https.contains_key(&node.id);
        !has_https && plain_text::needs_https(&cluster, node)
    };
    Ok(!files.has_node_certificates()? && cluster.nodes.iter().all(serves_plain_http))
}

/// The changes to a cluster's files. Nothing is stored before [`Plan::write`].
pub struct Plan {
    /// The cluster file and its bundle, as they will be written.
    pub files: MemberFiles,
    /// The nodes that serve a generated certificate.
    pub nodes: Vec<Certified>,
    /// Whether `tls.peers` becomes `preferred`.
    pub begins_rollout: bool,
}

/// A node that has or gets a certificate.
pub struct Certified {
    /// The node's section, as it was before the plan.
    pub node: Member,
    /// When its certificate ends.
    pub expires: Timestamp,
    /// Whether the bundle lacked the certificate, so that the node has yet to get it.
    pub is_new: bool,
    directory: PathBuf,
    unsaved: Option<NewCertificate>,
}

impl Certified {
    /// The file with the certificate and its private key.
    pub fn key_path(&self) -> PathBuf {
        https_files(&self.directory).key
    }

    /// Whether the node's address gains its `https://`.
    pub fn was_plain(&self) -> bool {
        !split_scheme(&self.node.api).0
    }
}

impl Plan {
    /// The plan for a cluster that is being founded; `None` if no node needs a certificate. The file may then
    /// be in a form that can't be updated.
    pub fn of_new_cluster(files: MemberFiles, data: &Path, now: Timestamp) -> Result<Option<Plan>, Error> {
        let cluster = files.cluster()?;
        let own_certificates = files.tls()?.https;
        let mut others = cluster
            .nodes
            .iter()
            .filter(|node| !own_certificates.contains_key(&node.id));
        if !others.any(|node| needs_certificate(&cluster, node)) {
            return Ok(None);
        }

        // The bundle may be left from an earlier founding, whose keys are not in this directory.
        let lacks_key = |id: &NodeId| !https_files(&node_dir(data, *id)).key.exists();
        let keyless = Vec::from_iter(cluster.nodes.iter().map(|node| node.id).filter(lacks_key));
        Plan::new(files, data, &keyless, now).map(Some)
    }

    /// The plan for a cluster whose nodes may be running. Those in `renewed` get a new certificate in any
    /// case.
    pub fn of_running_cluster(
        files: MemberFiles,
        data: &Path,
        renewed: &[NodeId],
        now: Timestamp,
    ) -> Result<Plan, Error> {
        let begins_rollout = needs_rollout(&files)?;

        let mut plan = Plan::new(files, data, renewed, now)?;
        if begins_rollout {
            plan.files.prefer_peer_tls()?;
            plan.files.check_changes()?;
            plan.begins_rollout = true;
        }
        Ok(plan)
    }

    fn new(mut files: MemberFiles, data: &Path, renewed: &[NodeId], now: Timestamp) -> Result<Plan, Error> {
        let cluster = files.cluster()?;
        let own_certificates = files.tls()?.https;
        let mut nodes = Vec::new();

        for node in cluster
            .nodes
            .iter()
            .filter(|node| !own_certificates.contains_key(&node.id))
        {
            let trusted = files.trusted_certificate(node.id);
            if trusted.is_none() && !needs_certificate(&cluster, node) {
                continue;
            }

            let directory = node_dir(data, node.id);
            let mut unsaved = None;
            let certificate = match newest(node, trusted.clone(), &directory)? {
                Some(kept) if !renewed.contains(&node.id) && kept.expires() > now.plus(RENEW_WITHIN_MS) => {
                    kept
                }
                _ => {
                    let made = HostCertificate::generate(&https_api(node), now);
                    let made = made.map_err(|why| Error::NoCertificateMade { node: node.id, why })?;
                    unsaved.insert(made).certificate.clone()
                }
            };

            files.serve_https(node, &certificate, now)?;
            nodes.push(Certified {
                node: node.clone(),
                expires: certificate.expires(),
                is_new: trusted != Some(certificate),
                directory,
                unsaved,
            });
        }

        files.check_changes()?;
        files.drop_unused_certificates(now)?;
        Ok(Plan {
            files,
            nodes,
            begins_rollout: false,
        })
    }

    /// Stores the keys, and then the files that refer to them. Repeating an interrupted command completes it.
    pub fn write(&self) -> Result<(), Error> {
        for certified in &self.nodes {
            if let Some(certificate) = &certified.unsaved {
                create_private_dir(&certified.directory).map_err(at(&certified.directory))?;
                certificate.store(&certified.directory)?;
            }
        }
        self.files.write()
    }
}

/// Whether the node must serve HTTPS itself. With another listening address, a proxy may do that.
fn needs_certificate(cluster: &Cluster, node: &Member) -> bool {
    let (is_https, authority) = split_scheme(&node.api);
    plain_text::needs_https(cluster, node) || (is_https && authority == node.bind_api)
}

/// The later one of the trusted certificate and that in the node's directory, which an interrupted command
/// may have left. One for the node's former host doesn't count.
fn newest(
    node: &Member,
    trusted: Option<HostCertificate>,
    directory: &Path,
) -> Result<Option<HostCertificate>, Error> {
    let local = HostCertificate::load(directory, &https_api(node))
        .map_err(|why| Error::UnreadableCertificate { why })?;
    let candidates = [trusted, local].into_iter().flatten();
    let usable = candidates.filter(|certificate| is_for(certificate, node));
    Ok(usable.max_by_key(HostCertificate::expires))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use config::Tls;
    use tempfile::TempDir;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    fn section(id: NodeId, host: &str) -> String {
        format!("[[node]]\nid = {id}\napi = '{host}:3000'\npeer = '{host}:4000'\n")
    }

    /// The admin's folder.
    struct Admin(TempDir);

    impl Admin {
        fn with(text: &str) -> Admin {
            let admin = Admin(tempfile::tempdir().expect("a directory"));
            fs::write(admin.file(), text).expect("written");
            admin
        }

        fn file(&self) -> PathBuf {
            self.0.path().join("cluster.toml")
        }

        fn edit(&self, change: impl FnOnce(String) -> String) {
            let text = fs::read_to_string(self.file()).expect("the cluster file");
            fs::write(self.file(), change(text)).expect("written");
        }

        fn plan(&self, day: u64, renewed: &[NodeId]) -> Result<Plan, Error> {
            let now = Timestamp::ZERO.plus((20_000 + day) * DAY_MS);
            Plan::of_running_cluster(MemberFiles::read(&self.file())?, self.0.path(), renewed, now)
        }

        /// Runs the command on this day, and returns the nodes that have a new certificate.
        fn run(&self, day: u64, renewed: &[NodeId]) -> Vec<NodeId> {
            let plan = self.plan(day, renewed).expect("a plan");
            plan.write().expect("written");
            let new = plan.nodes.iter().filter(|certified| certified.is_new);
            new.map(|certified| certified.node.id).collect()
        }

        /// The labels in the bundle, in alphabetical order.
        fn trusted(&self) -> Vec<String> {
            let bundle = fs::read_to_string(self.0.path().join("certificates.pem")).expect("the bundle");
            let labels = bundle.lines().filter_map(|line| line.strip_prefix("# node "));
            let mut labels = Vec::from_iter(labels.map(str::to_owned));
            labels.sort();
            labels
        }

        fn peers(&self) -> Option<PeerTlsMode> {
            Tls::read(&self.file()).expect("valid").peers
        }
    }

    #[test]
    fn a_node_gets_a_certificate_unless_something_else_protects_its_api() {
        for (top, host, options, expected) in [
            ("", "a.example", "", true),
            ("", "[2001:db8::1]", "", true),
            ("", "127.0.0.1", "bind_api = '0.0.0.0:3000'", true),
            ("", "127.0.0.1", "", false),
            ("", "a.example", "bind_api = '127.0.0.1:3000'", false),
            (
                "",
                "a.example",
                "https_cert = 'a.pem'\nhttps_key = 'a.key'",
                false,
            ),
            ("accept = ['plain-text']\n", "a.example", "", false),
        ] {
            let admin = Admin::with(&format!("{top}{}{options}", section(1, host)));
            assert_eq!(admin.run(0, &[]) == [1], expected, "{top} {host} {options}");

            let cluster = Cluster::read(&admin.file()).expect("valid");
            assert_eq!(split_scheme(&cluster.nodes[0].api).0, expected);
            assert_eq!(https_files(&node_dir(admin.0.path(), 1)).key.exists(), expected);
        }
    }

    #[test]
    fn only_nodes_that_may_run_without_tls_get_preferred() {
        for (host, table, expected) in [
            ("a.example", "", Some(PeerTlsMode::Preferred)),
            ("a.example", "[tls]", Some(PeerTlsMode::Preferred)),
            (
                "a.example",
                "[tls]\npeers = 'off' # as printed\n",
                Some(PeerTlsMode::Preferred),
            ),
            (
                "a.example",
                "[tls]\npeers = 'required'\n",
                Some(PeerTlsMode::Required),
            ),
            ("127.0.0.1", "", None),
        ] {
            let admin = Admin::with(&(section(1, host) + table));
            admin.run(0, &[]);
            assert_eq!(admin.peers(), expected, "{host} {table}");

            // Once the change is over, no renewal begins it again.
            admin.edit(|text| text.replace("peers = ", "# peers = "));
            admin.run(1, &[1]);
            assert_eq!(admin.peers(), None, "{host} {table}");
        }
    }

    #[test]
    fn a_proxy_or_own_certificates_do_not_weaken_required_tls() {
        let node = "[[node]]\nid = 1\napi = 'https://a.example:443'\npeer = 'a.example:4000'\n";
        let behind_proxy = format!("{node}bind_api = '127.0.0.1:3000'\n");
        let with_own = format!("{node}https_cert = 'a.pem'\nhttps_key = 'a.key'\n");
        let with_added_node = with_own.clone() + &section(2, "b.example");

        for text in [behind_proxy, with_own, with_added_node] {
            let admin = Admin::with(&text);
            admin.run(0, &[]);
            assert_eq!(admin.peers(), None, "{text}");
        }
    }

    #[test]
    fn a_file_that_accepts_plain_text_keeps_its_mode() {
        for (table, expected) in [("", None), ("[tls]\npeers = 'off'\n", Some(PeerTlsMode::Off))] {
            let admin = Admin::with(&format!(
                "accept = ['plain-text']\n{}{table}",
                section(1, "a.example")
            ));
            admin.run(0, &[]);
            assert_eq!(admin.peers(), expected, "{table}");
        }
    }

    #[test]
    fn a_second_founding_beside_an_earlier_bundle_gets_its_own_keys() {
        let admin = Admin::with(&section(1, "a.example"));
        let now = Timestamp::ZERO.plus(20_000 * DAY_MS);

        for folder in ["first", "second"] {
            let data = admin.0.path().join(folder);
            let files = MemberFiles::read(&admin.file()).expect("valid");
            let plan = Plan::of_new_cluster(files, &data, now).expect("valid");
            plan.expect("a plan").write().expect("written");

            let served =
                HostCertificate::load(&node_dir(&data, 1), "https://a.example:3000").expect("readable");
            let files = MemberFiles::read(&admin.file()).expect("valid");
            assert!(
                served.is_some() && served == files.trusted_certificate(1),
                "{folder}"
            );
        }
    }

    #[test]
    fn the_bundle_follows_nodes_that_are_added_moved_and_removed() {
        let admin = Admin::with(&(section(1, "a.example") + &section(2, "b.example")));
        assert_eq!(admin.run(0, &[]), [1, 2]);
        assert!(admin.run(1, &[]).is_empty());

        admin.edit(|text| text + &section(3, "c.example"));
        assert_eq!(admin.run(2, &[]), [3]);
        assert_eq!(admin.run(3, &[2, 3]), [2, 3]);
        assert_eq!(admin.trusted(), ["1", "2", "2, earlier", "3", "3, earlier"]);

        admin.edit(|text| text.replace("b.example", "moved.example"));
        assert_eq!(admin.run(4, &[]), [2]);
        admin.edit(|text| text.split("[[node]]\nid = 3").next().expect("a text").to_owned());
        assert!(admin.run(5, &[]).is_empty());
        assert_eq!(admin.trusted(), ["1", "2"]);
    }

    #[test]
    fn a_certificate_is_renewed_before_or_after_its_expiry_and_trusted_until_then() {
        let admin = Admin::with(&section(1, "a.example"));
        admin.run(0, &[]);

        for (day, renewed, trusted) in [
            (669, &[][..], &["1"][..]),
            (716, &[1], &["1", "1, earlier"]),
            (731, &[], &["1"]),
            (2_000, &[1], &["1"]),
        ] {
            assert_eq!(admin.run(day, &[]), renewed, "day {day}");
            assert_eq!(admin.trusted(), trusted, "day {day}");
        }
    }

    #[test]
    fn a_key_that_an_interrupted_command_has_stored_is_kept() {
        let admin = Admin::with(&section(1, "a.example"));
        admin.run(0, &[]);
        let key = || fs::read(https_files(&node_dir(admin.0.path(), 1)).key).expect("the key");
        let before = key();

        fs::write(admin.file(), section(1, "a.example")).expect("written");
        assert_eq!(admin.run(0, &[]), [1]);
        assert_eq!(key(), before);
        assert!(Tls::read(&admin.file()).expect("valid").ca.is_some());
        assert_eq!(admin.trusted(), ["1"]);
    }

    #[test]
    fn a_file_that_cannot_be_updated_gives_no_plan() {
        let admin = Admin::with(&format!("tls = {{ peers = 'off' }}\n{}", section(1, "a.example")));
        assert!(matches!(admin.plan(0, &[]), Err(Error::UneditableLayout { .. })));
    }
}
