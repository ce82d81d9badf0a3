//! The `balancing` service: settlements, seals, journals, balances and bills.

use super::common::{
    ASSET, BEFORE, EPOCH, LIMIT, LIMIT_DEFAULT_100, LIMIT_DEFAULT_1000, MONTH, NEW_OR_KNOWN_METER, OFFSET,
    TERMS_EPOCH,
};
use crate::response::books::{asset, balance, bill, diagnosis, epoch, proof, seal, statement, write};

shared! {
    METERED_EPOCH = ("epoch", EPOCH in Epoch, "the market time unit it was measured in");
    LABEL = ("label", ID, "the tariff or channel; labels that start with a dot are reserved for the ledger");
}

request! {
    /// The newest sealed balance, or the open one if there is none.
    Balance = "balancing.balance" [ReadSealed] -> balance::AnyBalance;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}

request! {
    /// The open balance of an epoch that isn't sealed.
    UnsealedBalance = "balancing.unsealedBalance" [ReadSealed] -> balance::OpenBalance;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}

request! {
    /// All versions of the seal, the newest first; none if it isn't sealed.
    SealedBalance = "balancing.sealedBalance" [ReadSealed] -> Vec<balance::Sealed>;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
    optional {
        offset: usize = OFFSET,
        limit: usize = LIMIT,
        brief: bool = ("brief", FLAG, "omit `transactions` and `peers`; `omitted` says how many statements there are"),
    }
}

request! {
    /// Whether there is a seal.
    IsSealed = "balancing.isSealed" [ReadSealed] -> bool;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}

request! {
    /// The balances of `n` consecutive epochs, newest first, each with the `time` at which its epoch begins:
    /// back from the newest in which the asset has a statement and that isn't in the future, or is before
    /// `before`. If a balance covers more than 1000 statements, `transactions` and `peers` are empty and
    /// `omitted` has the count; balancing.balance returns them.
    LatestBalances = "balancing.latestBalances" [ReadSealed] -> Vec<balance::AnyBalance>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        n: usize = ("n", LIMIT, "how many; default 1, at most 100"),
        before: u64 = ("before", EPOCH in Epoch, "only epochs before this one, including future ones"),
    }
}

request! {
    /// An asset's bill: metered energy, contracts' deliveries, fills and imbalance, with a proof that
    /// `gridseal verify` checks against the genesis. The period is a `month`, or `from` and `to`: at most
    /// 36,000 epochs and 300,000 statements. A final bill whose amount may be wrong is refused with its
    /// `causes`, unless the request accepts them or asks for a draft.
    Bill = "balancing.bill" [ReadSealed] -> bill::BillWithProof;
    required {
        asset_id: String = ASSET,
    }
    optional {
        month: String = MONTH,
        from: String = ("from", PERIOD_EDGE in Epoch, "the first day or epoch, or the time at which the period begins"),
        to: String = ("to", PERIOD_EDGE in Epoch, "the last day or epoch, or the time at which the period ends"),
        zone: String = ("zone", STRING, "an IANA time zone; UTC if not given"),
        format: String = ("format", BILL_FORMAT,
            "`json` (the default) has the bill and its proof, `proof` only the proof; `invoice` is the page to send, and \
             `invoice_with_proof` has the texts of both files as `invoice` and `proof`; `proof_with_causes` has the `proof`, its \
             `causes` with remedies, and `notes`; the others are the bill in that media type"),
        draft: bool = ("draft", FLAG, "return the bill whatever its causes, marked as a draft that isn't for payment"),
        accept: Vec<String> = ("accept", CAUSES, "the causes despite which the bill is made, such as `missing-values`; the bill names them"),
    }
}

request! {
    /// Why an asset's PPAs may have delivered another amount than expected in the period of a bill: missing
    /// or estimated values of others, their dates, or their caps. It lists the PPAs that are active in the
    /// period or have such a cause, oldest first.
    Diagnosis = "balancing.diagnosis" [ReadSealed] -> Vec<diagnosis::Diagnosis>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        month: String = MONTH,
        from: String = ("from", PERIOD_EDGE in Epoch, "the first day or epoch, or the time at which the period begins"),
        to: String = ("to", PERIOD_EDGE in Epoch, "the last day or epoch, or the time at which the period ends"),
        zone: String = ("zone", STRING, "an IANA time zone; UTC if not given"),
    }
}

request! {
    /// The progress of the latest epochs, newest first: the numbers of statements, seals and open assets. An
    /// archived epoch, which is sealed and certified, is listed without these numbers, and so is every epoch
    /// for a reader without a role on `*`.
    Epochs = "balancing.epochs" [ReadSealed] -> Vec<epoch::EpochSummary>;
    optional {
        before: u64 = BEFORE,
        limit: usize = LIMIT_DEFAULT_100,
        empty: bool = ("empty", FLAG, "list consecutive epochs, even those in which nothing is booked"),
    }
}

request! {
    /// The next ended epochs that need a seal because of a lifetime cap: up to 64 consecutive ones. Their cap
    /// has changed since their seal, or they await a seal on which a period's caps may depend. Seal them, and
    /// ask again with `after`, until none is left.
    DueForCaps = "balancing.dueForCaps" [ReadSealed] -> Vec<u64>;
    optional {
        asset_id: String = ("assetId", ID, "only the caps that can affect this asset"),
        after: u64 = ("after", EPOCH in Epoch, "only epochs after this one"),
        first: u64 = ("first", EPOCH in Epoch, "the first epoch of a period; needs `last`"),
        last: u64 = ("last", EPOCH in Epoch, "the last epoch of that period; needs `first`"),
    }
}

request! {
    /// An epoch's energy flows among an asset and those directly below it, each including its own downstream;
    /// the contracts' deliveries; and the open assets, with the reason. The largest parties are named and the
    /// rest combined.
    Epoch = "balancing.epoch" [ReadSealed] -> epoch::EpochFlows;
    required {
        epoch: u64 = EPOCH,
    }
    optional {
        asset_id: String = ("assetId", ID, "the group; if not given the outermost one that has more than one part"),
        limit: usize = ("limit", LIMIT, "maximum number of named items; default 20, at most 100"),
    }
}

request! {
    /// The energy that an asset, including its downstream, received from and delivered to others in its
    /// latest epochs, newest first, netted per counterparty. The newest 48 archived epochs are read; older
    /// ones are listed without figures, as are all for the role `metering`.
    Course = "balancing.course" [ReadSealed] -> Vec<epoch::Exchanged>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        before: u64 = BEFORE,
        limit: usize = ("limit", LIMIT, "maximum number of items; default 48, at most 1000"),
    }
}

request! {
    /// The statements of an asset's epoch in booking order, and how many of them the newest seal covers. The
    /// role `metering` gets only the asset's own metered statements.
    Journal = "balancing.journal" [ReadSealed] -> statement::Journal;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
    optional {
        offset: usize = OFFSET,
        limit: usize = LIMIT,
    }
}

request! {
    /// The metered statements of several meters in several epochs. The response may cover only the first
    /// epochs: send the rest again. It is empty if the first alone is too large; then name fewer meters, or
    /// page through balancing.journal.
    Metered = "balancing.metered" [ReadSealed] -> Vec<statement::MeteredEpoch>;
    required {
        assets: Vec<String> = ("assets", ASSETS, "the meters, at most 1000; an unknown one has no statements"),
        epochs: Vec<u64> = ("epochs", EPOCHS in Epoch, "the epochs, in ascending order"),
    }
}

request! {
    /// The statements past a seal's watermark, each with the asset for which it is late.
    Late = "balancing.late" [ReadSealed] -> Vec<statement::Booking>;
    optional {
        asset_id: String = ("assetId", ID, "only for this asset"),
        epoch: u64 = ("epoch", EPOCH in Epoch, "only in this epoch"),
        offset: usize = OFFSET,
        limit: usize = LIMIT_DEFAULT_1000,
    }
}

request! {
    /// An asset's statements as EAF shows them: with `sealed`, the `time` of the epoch, and whether the other
    /// side is its upstream. Without an epoch: the newest 50, newest first.
    Statements = "balancing.statements" [ReadSealed] -> Vec<statement::Booking>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        epoch: u64 = EPOCH,
        offset: usize = OFFSET,
        limit: usize = LIMIT,
    }
}

request! {
    /// The newest 50 open statements, newest first, of the most recently booked assets or of those that match
    /// `q`.
    Assets = "balancing.assets" [ReadSealed] -> Vec<statement::Booking>;
    optional {
        q: String = ("q", STRING, "an asset's exact id, or a regular expression"),
    }
}

request! {
    /// Everything needed to verify a seal offline, except the node keys: content, Merkle path, block header,
    /// signatures (a JWS), voters; and the headers between, where a later block carries the signatures. Right
    /// after sealing it waits a few seconds for the signatures; retry if there are still too few.
    Proof = "balancing.proof" [ReadSealed] -> proof::SealProof;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
    optional {
        version: u32 = ("version", COUNT, "the newest if not given"),
    }
}

request! {
    /// Decodes a seal's token. `verified` is true if one of the cluster's nodes (`node`) signed it.
    DecodeSeal = "balancing.decodeSeal" [Read] -> proof::DecodedSeal;
    required {
        seal: String = ("seal", STRING, "the token: a compact JWT"),
    }
}

request! {
    /// Seals an asset's epoch: closes its balance, serves its contracts, fixes the watermark.
    Seal = "balancing.seal" [Write] -> balance::Sealed;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}

request! {
    /// Creates the next version of a seal, which covers the late statements.
    Correct = "balancing.correct" [Write] -> balance::Sealed;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}

request! {
    /// Seals and corrects everything that is open in an epoch, in one action.
    SealEpoch = "balancing.sealEpoch" [Write] -> seal::EpochSealed;
    required {
        epoch: u64 = EPOCH,
    }
    optional {
        under: String = ("under", ID, "only this asset and everything downstream of it"),
        brief: bool = ("brief", FLAG, "return only each seal's name and digest; for epochs with many assets"),
    }
}

request! {
    /// Seals several epochs, each as by sealEpoch, and returns a summary of each. The response may cover only
    /// the first of them: send the rest again, with the same Idempotency-Key.
    SealEpochs = "balancing.sealEpochs" [Write] -> Vec<seal::EpochResult>;
    required {
        epochs: Vec<u64> = ("epochs", EPOCHS in Epoch, "the epochs, in ascending order"),
    }
}

request! {
    /// Books a metered amount.
    AddSettlement = "balancing.addSettlement" [Write] -> write::Settled;
    required {
        meter_id: String = NEW_OR_KNOWN_METER,
        epoch: u64 = METERED_EPOCH,
        consumption: i64 = ("consumption", SETTLED in Energy, "in Wh; negative swaps the sides; a fraction is rounded"),
        label: String = LABEL,
    }
    optional {
        co2eq: i64 = ("co2eq", SETTLED in Co2, "grams of CO2 equivalent; default 0"),
        autoseal: u64 = ("autoseal", COUNT in Epochs,
            "after booking, seal this meter's epoch that is this many epochs earlier"),
    }
}

batch! {
    /// Books metered amounts in the order given, all or none. Packed (`application/vnd.gridseal.batch`):
    /// roster (32 bytes), epoch (8), label (length in 2 bytes, UTF-8), number of rows (4), then 20 bytes a
    /// row: the meter's place in the roster from 0 (4), consumption in Wh (8), co2eq in g (8), big-endian.
    AddSettlements(AddSettlement) = "balancing.addSettlements" [Batch] -> write::Accepted;
}

request! {
    /// Sets the total that a meter drew in an epoch under a label. The difference from the booked total is
    /// booked, so a repeated value changes nothing and a new one corrects it.
    SetSettlement = "balancing.setSettlement" [Write] -> write::Set;
    required {
        meter_id: String = NEW_OR_KNOWN_METER,
        epoch: u64 = METERED_EPOCH,
        drawn: i64 = ("drawn", SETTLED in Energy,
            "what the meter drew in the epoch under this label, in Wh; negative: what it fed in"),
        label: String = LABEL,
    }
    optional {
        co2eq: i64 = ("co2eq", SETTLED in Co2, "grams of CO2 equivalent of the amount given; default 0"),
        flow: String = ("flow", FLOW,
            "marks the total as the meter's own flow in this direction, which register readings then can't book again; needs rules 5"),
    }
}

batch! {
    /// Sets many totals, all or none: `booked` of them changed something, `late` of those came after a seal.
    /// Packed as for addSettlements, with `drawn` in place of the consumption.
    SetSettlements(SetSettlement) = "balancing.setSettlements" [Batch] -> write::SetMany;
}

request! {
    /// Registers an immutable list of meters, so that packed batches can refer to each by its position. The
    /// roster's name is the digest of the list; sending a list again changes nothing.
    AddRoster = "balancing.addRoster" [Write] -> write::Roster;
    required {
        meters: Vec<String> = ("meters", METERS, "the meters, in the order in which batches count them from 0"),
    }
}

request! {
    /// The assets whose rule names this one: its direct downstream.
    Peers = "balancing.peers" [Read] -> Vec<asset::Asset>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        offset: usize = OFFSET,
        limit: usize = LIMIT,
    }
}

request! {
    /// The upstream of an asset: the asset that it draws a deficit from or delivers a surplus to.
    GetUpstream = "balancing.getUpstream" [Read] -> String;
    required {
        asset_id: String = ASSET,
    }
    optional {
        energy: i64 = ("energy", SIGNED in Energy, "negative or not given: a deficit; otherwise a surplus"),
        epoch: u64 = TERMS_EPOCH,
    }
}
