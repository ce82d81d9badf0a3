//! GridSeal's bills and invoices, and their verification without a node.
