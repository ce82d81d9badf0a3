//! A path with too small an MTU, which drops large packets without telling their sender.
//!
//! TCP retransmits such a segment in vain, and delivers nothing that follows it. The other direction of the connection, and all other
//! connections, go on working.

use std::net::IpAddr;

use super::{NetState, Packet, PacketKind, SimNet};
use crate::faults::LineProperty;

/// A larger write leaves as several packets of this size, so a higher limit loses nothing.
const FULL_PACKET_BYTES: u64 = 1_500;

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

    /// Returns a packet that has reached its destination, unless it is too large or follows one that is.
    pub(super) fn pass_mtu(&mut self, packet: Packet) -> Option<Packet> {
        let (key, conn) = ((packet.conn, packet.to), self.conns.get(&packet.conn)?);
        let is_stuck = match &packet.kind {
            // Acknowledgements and resets don't wait for earlier data.
            PacketKind::Credit(_) | PacketKind::Reset(_) => false,
            _ if self.oversized.contains_key(&key) => true,
            PacketKind::Data(bytes) => {
                let ends = conn.ends.each_ref().map(|end| end.addr.ip());
                let exceeds = |end: &IpAddr| self.mtu(*end).is_some_and(|mtu| bytes.len() as u64 > mtu);
                let is_between_nodes = ends.iter().all(|end| self.lines.nodes.contains(end));
                let drops = |tunnel: &Tunnel| tunnel.drops(ends, bytes.len() as u64);
                (is_between_nodes && ends.iter().any(exceeds)) || self.tunnels.iter().any(drops)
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
