//! A bill as a page to send, in the style of a community's invoices. It shows nothing that the proof doesn't
//! contain.

mod amounts;
mod chart;
mod status;
pub(in crate::bill) mod times;

use super::html::{HEAD, INVOICE_STYLE, elements, escape};
use super::layout::{self, Block};
use crate::bill::summary::{Bill, Part};

const STYLE: &str = "<style>
td { min-width: 4em; }
.amount p.strong { font-size: 1.5em; margin: .9em 0 .5em; }
.notices p.strong { font-size: 1em; color: #a11212; }
.check { break-inside: avoid; }
pre { margin: .5em 0; padding: .5em .7em; border: .5pt solid #bbb; white-space: pre-wrap; }
svg { overflow: visible; }
footer { break-before: avoid; }
footer p { margin: .1em 0; }
@media screen { body { font-size: 10.5pt; } }
@media screen and (max-width: 36em) { table { display: block; overflow-x: auto; } td { white-space: nowrap; } }
</style>
";

const VERIFY: &str = "<p>You don't have to trust the sender. With the proof that comes with this page, and your own copy of the cluster's \
     genesis file, this command recomputes every figure and checks the signatures offline:</p>\n\
     <pre>gridseal verify NAME.proof.json NAME.invoice.html --genesis genesis.json</pre>\n";

const UNITS: &str = "Amounts are in the currency that the parties agreed on, and a ct is a hundredth of it. They include no taxes, grid \
     fees or energy from the grid. Totals are rounded from exact sums.";

/// How a page names a zone that is a fixed offset.
#[derive(Clone, Copy)]
pub(super) enum Offsets {
    /// Such as `UTC+1`.
    Plain,
    /// Such as `Etc/GMT-1`, as pages did up to release 0.12.0.
    Iana,
}

impl Offsets {
    fn name(self, zone: &str) -> String {
        match (self, times::offset_name(zone)) {
            (Offsets::Plain, Some(offset)) => offset,
            _ => zone.to_owned(),
        }
    }
}

pub(super) fn write(bill: &Bill, offsets: Offsets) -> String {
    let title = escape(&format!("Electricity bill for {}", bill.asset_id));
    let period = &bill.period;
    let status = status::word(bill);
    let facts = format!(
        "Period: {} ({}) · Status: {status}",
        times::range(&period.from, &period.to),
        offsets.name(&period.zone)
    );
    let section =
        |class: &str, content: String| format!("<section class=\"{class}\">\n{content}</section>\n");
    [
        format!("{HEAD}{INVOICE_STYLE}{STYLE}<meta name=\"status\" content=\"{status}\">\n<title>{title}</title>\n<h1>{title}</h1>\n"),
        elements(&[Block::Paragraph(facts)]),
        section("notices", elements(&status::notices(bill))),
        section("amount", elements(&amounts::due(bill))),
        elements(&amounts::trades(bill)),
        chart::svg(&bill.days),
        elements(&headed("Meters", layout::meters(period))),
        elements(&headed("Notes", status::notes(period))),
        elements(&corrections(bill, offsets)),
        section("check", elements(&headed("How to check this bill", status::signatures(bill))) + VERIFY),
        format!("<footer>\n{}</footer>\n</html>\n", elements(&footer(bill))),
    ]
    .concat()
}

/// The blocks under a heading, or nothing if there are none.
fn headed(heading: &str, blocks: impl IntoIterator<Item = Block>) -> Vec<Block> {
    let mut blocks = Vec::from_iter(blocks);
    if !blocks.is_empty() {
        blocks.insert(0, Block::Heading(heading.to_owned()));
    }
    blocks
}

fn corrections(bill: &Bill, offsets: Offsets) -> Vec<Block> {
    let Some(corrections) = &bill.corrections else {
        return Vec::new();
    };
    let changes = &corrections.changes;
    let mut blocks = vec![Block::Paragraph(format!(
        "These are the changes since the earlier bill for {} ({}).",
        times::range(&changes.from, &changes.to),
        offsets.name(&changes.zone)
    ))];
    blocks.extend(amounts::changes(bill, changes));
    blocks.extend(layout::meters(changes));
    blocks.extend(status::notes(changes));
    headed("Corrections", blocks)
}

fn footer(bill: &Bill) -> Vec<Block> {
    let Part {
        from,
        to,
        as_of_block,
        reference,
        ..
    } = &bill.period;
    let mut lines = vec![
        UNITS.to_owned(),
        format!("The bill covers {from} to {to}, as of block {as_of_block}."),
        format!("Reference {reference}."),
    ];
    lines.extend(
        bill.corrections
            .iter()
            .map(|corrections| format!("Earlier bill's reference {}.", corrections.earlier_reference)),
    );
    lines.push(format!(
        "Cluster {}, generation {}.",
        bill.cluster, bill.generation
    ));
    lines.into_iter().map(Block::Paragraph).collect()
}
