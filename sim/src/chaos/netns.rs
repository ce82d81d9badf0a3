//! Puts each node in its own network namespace on one bridge, and injects cuts and packet loss with nftables.
//!
//! A cut drops frames from one node's bridge port to another's, so it is one-way and takes effect between two
//! packets. The clients are outside the namespaces and aren't affected by cuts.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use parking_lot::Mutex;

use super::cleanup::Cleanup;
use super::command::{require_root, run};

/// The namespaces of one run. Their names contain the process id, so that concurrent runs don't collide.
#[derive(Clone, Debug)]
pub(super) struct Namespaces {
    run: u32,
    /// For each link, the number of active cuts that include it.
    cuts: Arc<Mutex<BTreeMap<(u64, u64), u32>>>,
}

impl Namespaces {
    /// Creates the bridge, the nftables rules and one namespace per node, and registers their removal with
    /// `cleanup`.
    pub(super) async fn make(ids: &[u64], cleanup: &mut Cleanup) -> io::Result<Self> {
        require_root()?;
        let namespaces = Namespaces {
            run: std::process::id(),
            cuts: Arc::default(),
        };
        let bridge = namespaces.bridge();
        let table = namespaces.table();
        cleanup.run(&["ip", "link", "del", &bridge]);
        run(&["ip", "link", "add", &bridge, "type", "bridge"]).await?;
        run(&[
            "ip",
            "addr",
            "add",
            &format!("{}/24", namespaces.outside()),
            "dev",
            &bridge,
        ])
        .await?;
        run(&["ip", "link", "set", &bridge, "up"]).await?;

        cleanup.run(&["nft", "delete", "table", "bridge", &table]);
        run(&["nft", "add", "table", "bridge", &table]).await?;
        for rule in [
            format!("add set bridge {table} cuts {{ type ifname . ifname ; }}"),
            format!("add chain bridge {table} forward {{ type filter hook forward priority 0 ; }}"),
            format!("add rule bridge {table} forward meta iifname . meta oifname @cuts drop"),
        ] {
            run(&["nft", &rule]).await?;
        }

        for &id in ids {
            let name = namespaces.name(id);
            let port = namespaces.port(id);
            cleanup.run(&["ip", "netns", "del", &name]);
            run(&["ip", "netns", "add", &name]).await?;
            // A deleted namespace takes a moment to release its end of the veth pair, so delete the pair
            // explicitly.
            cleanup.run(&["ip", "link", "del", &port]);
            run(&[
                "ip", "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &name,
            ])
            .await?;
            run(&["ip", "link", "set", &port, "master", &bridge, "up"]).await?;
            run(&[
                "ip",
                "-n",
                &name,
                "addr",
                "add",
                &format!("{}/24", namespaces.ip(id)),
                "dev",
                "eth0",
            ])
            .await?;
            run(&["ip", "-n", &name, "link", "set", "eth0", "up"]).await?;
            run(&["ip", "-n", &name, "link", "set", "lo", "up"]).await?;
            namespaces.nft_in_namespace(id, "add table inet loss").await?;
            namespaces
                .nft_in_namespace(
                    id,
                    "add chain inet loss arriving { type filter hook input priority 0 ; }",
                )
                .await?;
        }

        // A kernel may lack the module that draws random numbers.
        namespaces.set_packet_loss(1, 1).await?;
        namespaces.set_packet_loss(1, 0).await?;
        Ok(namespaces)
    }

    /// Returns the `nsenter` option that enters only a node's network namespace.
    pub(super) fn nsenter_option(&self, id: u64) -> String {
        format!("--net=/run/netns/{}", self.name(id))
    }

    /// Returns the name of a node's namespace.
    fn name(&self, id: u64) -> String {
        format!("gsc{}n{id}", self.run)
    }

    /// A node's address.
    pub(super) fn ip(&self, id: u64) -> IpAddr {
        self.address(u8::try_from(id).unwrap_or(u8::MAX))
    }

    /// Returns the host's address on the bridge, outside all namespaces.
    pub(super) fn outside(&self) -> IpAddr {
        self.address(254)
    }

    fn address(&self, last: u8) -> IpAddr {
        let third = u8::try_from(self.run % 250).unwrap_or(0);
        IpAddr::V4(Ipv4Addr::new(10, 213, third, last))
    }

    fn bridge(&self) -> String {
        format!("gsb{}", self.run)
    }

    fn table(&self) -> String {
        format!("gsc{}", self.run)
    }

    fn port(&self, id: u64) -> String {
        format!("gs{}v{id}", self.run)
    }

    async fn nft_in_namespace(&self, id: u64, rule: &str) -> io::Result<()> {
        run(&["nsenter", &self.nsenter_option(id), "nft", rule])
            .await
            .map(drop)
    }

    /// Cuts these one-way links. Cuts are counted: a link stays down until [`Namespaces::mend`] has been
    /// called as often for it.
    pub(super) async fn cut(&self, links: &[(u64, u64)]) -> io::Result<()> {
        let newly_cut: Vec<_> = {
            let mut cuts = self.cuts.lock();
            let mut cut = |link: &&(u64, u64)| {
                let count = cuts.entry(**link).or_default();
                *count += 1;
                *count == 1
            };
            links.iter().filter(|link| cut(link)).copied().collect()
        };
        self.change("add", &newly_cut).await
    }

    /// Removes one cut from each of these links.
    pub(super) async fn mend(&self, links: &[(u64, u64)]) -> io::Result<()> {
        let healed: Vec<_> = {
            let mut cuts = self.cuts.lock();
            let mut mend = |link: &&(u64, u64)| {
                let count = cuts.entry(**link).or_default();
                let last = *count == 1;
                *count = count.saturating_sub(1);
                last
            };
            links.iter().filter(|link| mend(link)).copied().collect()
        };
        self.change("delete", &healed).await
    }

    /// Adds links to the set of cuts, or deletes them from it, in one atomic nftables transaction.
    async fn change(&self, operation: &str, links: &[(u64, u64)]) -> io::Result<()> {
        if links.is_empty() {
            return Ok(());
        }
        let pair = |(from, to): &(u64, u64)| format!("\"{}\" . \"{}\"", self.port(*from), self.port(*to));
        let pairs: Vec<String> = links.iter().map(pair).collect();
        let rule = format!(
            "{operation} element bridge {} cuts {{ {} }}",
            self.table(),
            pairs.join(", ")
        );
        run(&["nft", &rule]).await.map(drop)
    }

    /// Drops `percent` percent of the packets that arrive at a node. 0 ends the loss.
    pub(super) async fn set_packet_loss(&self, id: u64, percent: u64) -> io::Result<()> {
        self.nft_in_namespace(id, "flush chain inet loss arriving")
            .await?;
        if percent == 0 {
            return Ok(());
        }
        self.nft_in_namespace(
            id,
            &format!("add rule inet loss arriving numgen random mod 100 < {percent} drop"),
        )
        .await
    }
}
