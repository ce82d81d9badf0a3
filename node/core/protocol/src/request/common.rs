//! The parameters that several services share.

shared! {
    ASSET = ("assetId", ID, "the asset");
    VALID_FROM = ("valid_from", DATED in Epoch,
        "the first epoch that it applies to, or a date in it; by default the one after what was booked (see Concepts)");
    TERMS_EPOCH = ("epoch", DATED in Epoch,
        "the terms of this epoch, or of a date in it; by default those of the current one");
    OFFSET = ("offset", COUNT, "number of items to skip; see the header GridSeal-Next");
    EPOCH = ("epoch", EPOCH in Epoch, "the epoch");
    LIMIT = ("limit", LIMIT, "maximum number of items; all by default");
    MONTH = ("month", STRING, "a calendar month, such as 2026-11");
    BEFORE = ("before", EPOCH in Epoch, "only epochs before this one");
    LIMIT_DEFAULT_100 = ("limit", LIMIT, "maximum number of items; default 100, at most 1000");
    LIMIT_DEFAULT_1000 = ("limit", LIMIT, "maximum number of items; default 1000, at most 10000");
    NEW_OR_KNOWN_METER = ("meterId", ID, "the meter; created if it is new");
    METER = ("meterId", ID, "the meter");
}
