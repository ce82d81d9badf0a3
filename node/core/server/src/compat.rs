//! Public names of release 0.1.0 that have since moved or changed. New code doesn't use them.

#![allow(missing_docs, reason = "hidden aliases")]

use crate::fault_injection::ParentChannel;
use crate::gateway::Gateway;

pub use crate::base::{config, output as say, seams, stream_protocol as stream};
pub use crate::cluster::recovery;
pub use crate::keys::{identity, jwks, jwt};
pub use crate::runtime::{admin_command as order, alarm, events, status as glance};
pub use crate::{byzantine as falsify, errln as note, fault_injection as breaking, outln as say};

pub(crate) mod output_names {
    pub use crate::base::output::{eprint_line as aside, print_line as words, print_text as text};
}

pub(crate) mod status_names {
    pub use crate::runtime::status::{BlockSummary as Summary, LedgerStatus as Glance};
}

pub(crate) mod events_names {
    pub use crate::runtime::events::{
        NodeEvent as Happened, Subscription as Listener, SubscriptionItem as Heard,
    };
}

pub(crate) mod admin_command_names {
    pub use crate::runtime::admin_command::{
        AdminCommand as Order, AdminError as NotDone, AdminOutcome as Done, AdminTask as Task,
    };
}

pub(crate) mod backend_names {
    pub use crate::backend::RequestError as Unanswered;
}

pub(crate) mod byzantine_names {
    pub use crate::byzantine::{ByzantineConfig as Falsify, Misbehaviour as Wrong};
}

pub(crate) mod fault_injection_names {
    pub use crate::fault_injection::{
        ActiveFaults as Suffered, FaultCommand as Order, FaultKind as Harm, FaultState as Broken,
        ParentChannel as Parent, ParentMessage as Reply, json_line as written,
    };
}

pub(crate) mod client_names {
    pub use gridseal_client::{ApiRequest as Ask, ApiResponse as Answer, RawResponse as Reply};
}

impl Gateway {
    #[doc(hidden)]
    pub fn let_break(&self, parent: ParentChannel) {
        self.enable_fault_injection(parent);
    }

    #[doc(hidden)]
    pub fn room_taken(&self) -> usize {
        self.archive_shares_taken()
    }
}
