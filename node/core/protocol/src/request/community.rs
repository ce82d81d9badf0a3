//! The `community` service: an energy community's records and billing runs.

use super::common::{MONTH, OFFSET};
use crate::response::books::{community, run, write};

shared! {
    RECORD = ("record", STRING, "the canonical bytes of a record, in base64url");
    COMMUNITY = ("community", ID, "the community's asset, such as `street/community`");
    MEMBER = ("member", ID, "the member's asset, or its id within the community");
}

request! {
    /// A community's rules, contracts, terms and prices over all time, for `gridseal community plan`. It need
    /// not exist yet. The reader needs a role on its whole prefix.
    Layout = "community.layout" [Read] -> community::CommunityLayout;
    required {
        community: String = ("community", ID, "the community's asset, `NAME/community`"),
    }
}

request! {
    /// Adds a version of a community's terms or prices, or the `record` of a final `community.run`. A version
    /// that applies to a billed month also needs the admins.
    Record = "community.record" [Write] -> write::Written;
    required {
        community: String = COMMUNITY,
        record: String = RECORD,
    }
}

request! {
    /// The communities of which the reader may read all or some members.
    List = "community.list" [Read] -> community::Communities;
}

request! {
    /// All versions of a community's terms and price series, oldest first. It needs a role on the whole
    /// community.
    Records = "community.records" [Read] -> community::Documents;
    required {
        community: String = COMMUNITY,
    }
    optional {
        content: bool = ("content", FLAG, "include the content of each document's newest version"),
    }
}

request! {
    /// The recorded billing runs that have an invoice for `member`, or for any member that the reader may
    /// read.
    Runs = "community.runs" [Read] -> community::RecordedRuns;
    required {
        community: String = COMMUNITY,
    }
    optional {
        member: String = MEMBER,
    }
}

request! {
    /// What a month lacks at present: values by meter and day, seals and prices. A member sees only its own
    /// meters. Repeat the request until it is `done`.
    Completeness = "community.completeness" [ReadSealed] -> run::Polled<run::Checked>;
    required {
        community: String = COMMUNITY,
        month: String = MONTH,
    }
}

request! {
    /// All invoices of a month: those of its recorded run, or else a draft. It changes nothing, and needs a
    /// role on the whole community. Repeat the request until it is `done`.
    Run = "community.run" [ReadSealed] -> run::Polled<run::BillingRun>;
    required {
        community: String = COMMUNITY,
        month: String = MONTH,
    }
    optional {
        is_final: bool = ("final", FLAG, "have a quorum compute and sign it, for `community.record`"),
        allow_missing: bool = ("allow_missing", FLAG, "with `final`: even if meter values are missing"),
        accept: Vec<String> = ("accept", CAUSES, "with `final`: the names of the causes to accept"),
    }
}

request! {
    /// A member's invoice for a billed month with its proof, or its draft so far. Repeat the request until it
    /// is `done`.
    Invoice = "community.invoice" [ReadSealed] -> run::Polled<run::MemberInvoice>;
    required {
        community: String = COMMUNITY,
        month: String = MONTH,
        member: String = MEMBER,
    }
    optional {
        format: String = ("format", INVOICE_FORMAT,
            "once it is done, respond with only the `proof`, or with the invoice as a page"),
    }
}

request! {
    /// The proofs of `community.run`, each with its invoice; a draft's are unsigned. Repeat the request until
    /// it is `done`.
    Proofs = "community.proofs" [ReadSealed] -> run::Polled<run::Proofs>;
    required {
        community: String = COMMUNITY,
        month: String = MONTH,
    }
    optional {
        limit: usize = ("limit", LIMIT, "maximum number of proofs; at most and by default 100"),
        offset: usize = OFFSET,
    }
}
