//! Loses the call-backs of some machines.
//!
//! A node of release 0.9.0 doesn't call back, so a link with it may work for only one of its ends. Handovers
//! must still cope with that, and nothing else brings it about among nodes of one build.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::version_skew::{HEADER_LEN, MAGIC};
use super::{ConnId, DIALER, NetState, SimNet};

/// Where a hello has its lane, after two versions of two bytes. A call-back begins like a hello with lane 0.
const LANE_AT: usize = MAGIC.len() + 4;

impl SimNet {
    pub(crate) fn set_without_call_backs(&self, machines: BTreeSet<IpAddr>) {
        self.0.lock().without_call_backs = machines;
    }

    pub(crate) fn calls_back(&self, machine: IpAddr) -> bool {
        !self.0.lock().without_call_backs.contains(&machine)
    }
}

impl NetState {
    /// Loses a connection if `data` begins a call-back of such a machine. That frame is always sent in a
    /// single write.
    pub(super) fn lose_call_back(&mut self, conn: ConnId, side: usize, data: &[u8]) {
        let body = data.get(HEADER_LEN..).unwrap_or_default();
        if side != DIALER || !body.starts_with(MAGIC) || body.get(LANE_AT) != Some(&0) {
            return;
        }

        if let Some(conn) = self.conns.get_mut(&conn) {
            conn.lost |= self.without_call_backs.contains(&conn.ends[DIALER].addr.ip());
        }
    }
}
