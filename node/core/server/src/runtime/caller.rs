//! Who is at the other end of a connection to a development cluster that serves only its owner.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::seams::LocalUsers;

/// In a request's extensions. It is absent if the node serves everybody who can reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// A program on this host that isn't known to be a stranger's.
    Owner,
    OtherUser,
    OtherHost,
}

/// Tells the owner from other callers. It is asked once for each connection.
pub(crate) struct Owner {
    /// `None` if the host's users can't be told apart.
    pub(crate) users: Option<Arc<dyn LocalUsers>>,
}

impl Owner {
    /// Who has connected from the address `client` to the listener at `server`.
    pub(crate) fn identify(&self, client: &str, server: &str) -> Caller {
        let (Ok(client), Ok(server)) = (client.parse::<SocketAddr>(), server.parse()) else {
            return Caller::OtherHost;
        };
        if !client.ip().to_canonical().is_loopback() {
            return Caller::OtherHost;
        }

        match &self.users {
            Some(users) if users.is_stranger(client, server) => Caller::OtherUser,
            _ => Caller::Owner,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct StrangerAt(u16);

    impl LocalUsers for StrangerAt {
        fn is_stranger(&self, client: SocketAddr, _server: SocketAddr) -> bool {
            client.port() == self.0
        }
    }

    #[test]
    fn the_owner_is_on_loopback_and_is_no_stranger() {
        let owner = Owner {
            users: Some(Arc::new(StrangerAt(6))),
        };
        for (client, expected) in [
            ("127.0.0.1:5", Caller::Owner),
            ("[::1]:5", Caller::Owner),
            ("[::ffff:127.0.0.1]:5", Caller::Owner),
            ("127.0.0.1:6", Caller::OtherUser),
            ("192.0.2.7:5", Caller::OtherHost),
            ("", Caller::OtherHost),
        ] {
            assert_eq!(owner.identify(client, "127.0.0.1:3000"), expected, "{client}");
        }
    }
}
