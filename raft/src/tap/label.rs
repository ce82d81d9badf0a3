//! The vocabulary of the tap's events, which the application and the simulator share.

/// Declares an enum whose variants have names in the log, and can be read back from them.
macro_rules! named_enum {
    ($(#[$doc:meta])* $enum:ident { $($(#[$variant_doc:meta])* $variant:ident = $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $enum {
            $($(#[$variant_doc])* $variant,)*
        }

        impl $enum {
            /// The value of the event's field.
            pub fn name(self) -> &'static str {
                match self {
                    $($enum::$variant => $name,)*
                }
            }

            /// The inverse of [`Self::name`].
            pub fn from_name(name: &str) -> Option<$enum> {
                match name {
                    $($name => Some($enum::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

named_enum! {
    /// What an event reports.
    Step {
        /// A connection is ready for messages.
        Opened = "opened",
        /// A message is queued on its connection.
        Sent = "sent",
        /// A message has arrived in full.
        Read = "read",
        /// A request was given up, because the peer couldn't be reached.
        NoConnection = "no-connection",
    }
}

named_enum! {
    /// What a message is.
    MessageKind {
        /// Asks whether the receiver would grant a vote.
        PreVote = "pre-vote",
        /// Asks for a vote.
        Vote = "vote",
        /// Grants a vote or a pre-vote.
        Granted = "granted",
        /// Refuses a vote, a pre-vote or a snapshot.
        Refused = "refused",
        /// Hands the leadership over.
        Transfer = "transfer",
        /// Carries entries.
        Append = "append",
        /// An append without entries.
        Heartbeat = "heartbeat",
        /// Accepts an append or a heartbeat.
        Accepted = "accepted",
        /// Rejects an append, because the entry before it is missing or different.
        Conflict = "conflict",
        /// Rejects an append, because its sender is no longer the leader.
        Outdated = "outdated",
        /// Begins the transfer of a snapshot.
        Snapshot = "snapshot",
        /// A later step in the transfer of a snapshot or a file.
        Chunk = "chunk",
        /// Asks a peer that can't be dialled to open a connection.
        CallBack = "call-back",
        /// Passes clients' requests on to the leader.
        Forward = "forward",
        /// Passes signatures of blocks on to the leader.
        Signature = "signature",
        /// Any other request, such as a probe.
        Query = "query",
        /// Any other response.
        Answer = "answer",
        /// Shows that a connection still works.
        KeepAlive = "keep-alive",
        /// A frame that this build can't decode.
        Malformed = "malformed",
    }
}

/// Describes a message, without the content of any entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Label {
    /// What the message is.
    pub kind: MessageKind,
    /// What else there is to say, for people.
    pub detail: String,
    /// The ids of the clients' requests that the message carries.
    pub requests: Vec<u64>,
    pub(crate) term: Option<u64>,
    /// The index of the first entry of an append.
    pub(crate) first: Option<u64>,
    /// The index of the last entry of an append or a snapshot.
    pub(crate) last: Option<u64>,
    /// The number of the request that the message answers.
    pub(crate) answers: Option<u64>,
}

impl Label {
    /// Describes a message that carries no client's request.
    pub fn new(kind: MessageKind, detail: impl Into<String>) -> Label {
        Label {
            kind,
            detail: detail.into(),
            requests: Vec::new(),
            term: None,
            first: None,
            last: None,
            answers: None,
        }
    }

    /// The ids of the requests, in hexadecimal and separated by spaces.
    pub(crate) fn request_ids(&self) -> Option<String> {
        if self.requests.is_empty() {
            return None;
        }

        let ids = Vec::from_iter(self.requests.iter().map(|id| format!("{id:016x}")));
        Some(ids.join(" "))
    }
}

/// One of the two messages of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallPart {
    /// The caller's message.
    Request,
    /// The service's message.
    Response,
}

/// Describes a call's message, whose encoding only the application knows.
pub type CallLabeller = fn(CallPart, &[u8]) -> Label;
