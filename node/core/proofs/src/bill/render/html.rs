//! A bill as one printable page, without scripts or other files.

use super::layout::{Block, Table};
use super::visible;

pub(in crate::bill) const HEAD: &str = r#"<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
body { font: 10.5pt/1.45 system-ui, sans-serif; color: #111; max-width: 52em; margin: 2em auto; padding: 0 1em; }
h1, p, td { overflow-wrap: anywhere; }
p { margin: .3em 0; }
p.strong { font-size: 1.15em; font-weight: bold; border: 1.5pt solid; padding: .5em .7em; margin: 1em 0; }
table { border-collapse: collapse; width: 100%; margin: 1.2em 0; }
th, td { text-align: left; padding: .25em .5em; border-bottom: .5pt solid #bbb; unicode-bidi: isolate; }
th { border-bottom: 1pt solid; }
.number { text-align: right; white-space: nowrap; font-variant-numeric: tabular-nums; }
.sums tbody tr:last-child { font-weight: bold; }
tr, p.strong { break-inside: avoid; }
h2 { break-after: avoid; }
@page { margin: 18mm; }
@media print { body { margin: 0; padding: 0; max-width: none; } }
</style>
"#;

/// The CSS that invoices append to a plain bill's.
pub(in crate::bill) const INVOICE_STYLE: &str = "<style>
@page { size: A4; margin: 13mm 18mm; }
body { font-size: 9pt; line-height: 1.3; }
header { display: flex; flex-direction: row-reverse; justify-content: space-between; gap: 3em; margin-bottom: 1.5em; }
header div:first-child { text-align: right; }
header div:last-child { padding-top: 2.5em; }
header p { margin: 0; }
header p:first-child { font-weight: bold; }
h1 { font-size: 1.7em; margin: 0 0 .2em; }
h2 { font-size: 1.2em; margin: 1.2em 0 0; }
table, p.strong { margin: .6em 0; }
th, td { padding: .15em .5em; }
svg { display: block; width: 100%; margin: .8em 0; font-size: 11px; break-inside: avoid; }
footer { margin-top: 1.5em; border-top: .5pt solid #bbb; font-size: 7pt; color: #555; break-inside: avoid; }
</style>
";

pub(in crate::bill) fn escape(text: &str) -> String {
    visible(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

pub(super) fn write(blocks: &[Block]) -> String {
    format!("{HEAD}{}</html>\n", elements(blocks))
}

pub(in crate::bill) fn elements(blocks: &[Block]) -> String {
    let block = |block: &Block| match block {
        Block::Title(text) => format!("<title>{0}</title>\n<h1>{0}</h1>\n", escape(text)),
        Block::Heading(text) => format!("<h2>{}</h2>\n", escape(text)),
        Block::Paragraph(text) => format!("<p>{}</p>\n", escape(text)),
        Block::Strong(text) => format!("<p class=\"strong\">{}</p>\n", escape(text)),
        Block::Table(rows) => table(rows),
    };
    blocks.iter().map(block).collect()
}

fn table(table: &Table) -> String {
    let row = |tag: &str, cells: Vec<&str>| {
        let cell = |(column, text): (usize, &str)| {
            let class = if column < table.numbers_from {
                ""
            } else {
                " class=\"number\""
            };
            format!("<{tag}{class}>{}</{tag}>", escape(text))
        };
        format!(
            "<tr>{}</tr>\n",
            cells.into_iter().enumerate().map(cell).collect::<String>()
        )
    };

    let rows = table.rows.iter();
    let rows: String = rows
        .map(|cells| row("td", cells.iter().map(String::as_str).collect()))
        .collect();
    let class = if table.numbers_from < table.head.len() {
        " class=\"sums\""
    } else {
        ""
    };
    let head = row("th", table.head.to_vec());
    format!("<table{class}>\n<thead>{head}</thead>\n<tbody>\n{rows}</tbody>\n</table>\n")
}
