//! A path with too small an MTU, which drops large packets without telling their sender.
//!
//! TCP retransmits such a segment in vain, and delivers nothing that follows it. The other direction of the
//! connection, and all other connections, go on working.

use std::net::IpAddr;

use super::{NetState, Packet, PacketKind, SimNet};
use crate::faults::LineProperty;

/// A larger write leaves as several packets of this size, so a higher limit loses nothing.
const FULL_PACKET_BYTES: u64 = 1_500;

/// Identifies a small MTU by the machines behind it, and its size in bytes.
pub(super) type Limit = (Vec<IpAddr>, u64);

/// A path with a small MTU between two groups of nodes.
pub(crate) struct Tunnel {
    pub(crate) near: Vec<IpAddr>,
    pub(crate) far: Vec<IpAddr>,
    pub(crate) mtu_bytes: u64,
}

impl Tunnel {
    fn drops(&self, ends: [IpAddr; 2], bytes: u64) -> bool {
        let has_end = |side: &[IpAddr]| ends.iter().any(|end| side.contains(end));
        bytes > self.mtu_bytes && has_end(&self.near) && has_end(&self.far)
    }

    fn smaller_side(&self) -> &[IpAddr] {
        if self.near.len() <= self.far.len() {
            &self.near
        } else {
            &self.far
        }
    }
}

impl SimNet {
    /// Whether large packets between this machine and other nodes are lost.
    pub(crate) fn loses_large_packets(&self, machine: IpAddr) -> bool {
        let has_own_limit = self.0.lock().mtu(machine).is_some();
        has_own_limit || self.is_behind_tunnel(machine)
    }

    /// A tunnel counts as a fault of its smaller side, because the nodes of the other can work without it.
    pub(crate) fn is_behind_tunnel(&self, machine: IpAddr) -> bool {
        let state = self.0.lock();
        let is_behind = |tunnel: &Tunnel| tunnel.smaller_side().contains(&machine);
        state.tunnels.iter().any(is_behind)
    }

    /// How many packets were too large for this MTU of a machine, or of the tunnel to these machines.
    pub(crate) fn mtu_drops(&self, machines: Vec<IpAddr>, mtu_bytes: u64) -> u64 {
        self.0
            .lock()
            .mtu_drops
            .get(&(machines, mtu_bytes))
            .copied()
            .unwrap_or(0)
    }

    /// Replaces all tunnels.
    pub(crate) fn set_tunnels(&self, tunnels: Vec<Tunnel>) {
        self.with(|state| {
            state.tunnels = tunnels;
            state.retry_oversized();
        });
    }
}

impl NetState {
    fn mtu(&self, machine: IpAddr) -> Option<u64> {
        let limit = self.lines.values.get(&(machine, LineProperty::Mtu)).copied();
        limit.filter(|limit| (1..FULL_PACKET_BYTES).contains(limit))
    }

    fn exceeded_limits(&self, ends: [IpAddr; 2], bytes: u64) -> Vec<Limit> {
        let tunnels = self.tunnels.iter().filter(|tunnel| tunnel.drops(ends, bytes));
        let mut limits = Vec::from_iter(tunnels.map(|tunnel| (tunnel.near.clone(), tunnel.mtu_bytes)));

        if ends.iter().all(|end| self.lines.nodes.contains(end)) {
            for end in ends {
                if let Some(mtu) = self.mtu(end).filter(|mtu| bytes > *mtu) {
                    limits.push((vec![end], mtu));
                }
            }
        }
        limits
    }

    /// Returns a packet that has reached its destination, unless it is too large or follows one that is.
    pub(super) fn pass_mtu(&mut self, packet: Packet) -> Option<Packet> {
        let key = (packet.conn, packet.to);
        let conn = self.conns.get(&packet.conn)?;
        let is_stuck = match &packet.kind {
            // Acknowledgements and resets don't wait for earlier data.
            PacketKind::Credit(_) | PacketKind::Reset(_) => false,
            _ if self.oversized.contains_key(&key) => true,
            PacketKind::Data(bytes) => {
                let ends = conn.ends.each_ref().map(|end| end.addr.ip());
                let exceeded = self.exceeded_limits(ends, bytes.len() as u64);
                for limit in &exceeded {
                    *self.mtu_drops.entry(limit.clone()).or_default() += 1;
                }
                !exceeded.is_empty()
            }
            _ => false,
        };
        if !is_stuck {
            return Some(packet);
        }
        self.oversized.entry(key).or_default().push(packet);
        None
    }

    /// Delivers the stuck packets that fit after a change of the lines or tunnels.
    pub(super) fn retry_oversized(&mut self) {
        for packet in std::mem::take(&mut self.oversized).into_values().flatten() {
            self.deliver(packet);
        }
    }
}
