//! A bill for a terminal.

use super::layout::{Block, Table};
use super::visible;

/// Paragraphs are wrapped at this column.
const WIDTH: usize = 100;

pub(in crate::bill) fn write(blocks: &[Block]) -> String {
    let mut out = String::new();
    let mut after_table = false;
    for block in blocks {
        let stands_apart = !matches!(block, Block::Paragraph(_) | Block::Title(_));
        if stands_apart || after_table {
            out.push('\n');
        }
        after_table = matches!(block, Block::Table(_) | Block::Strong(_));
        match block {
            Block::Title(text) | Block::Heading(text) => out += &(visible(text) + "\n"),
            Block::Paragraph(text) | Block::Strong(text) => wrap(text, &mut out),
            Block::Table(rows) => table(rows, &mut out),
        }
    }
    out
}

fn wrap(text: &str, out: &mut String) {
    let mut column = 0;
    for word in text.split(' ') {
        if column > 0 {
            if column + word.len() <= WIDTH {
                out.push(' ');
            } else {
                out.push('\n');
                column = 0;
            }
        }
        out.push_str(word);
        column += word.len() + 1;
    }
    out.push('\n');
}

fn table(table: &Table, out: &mut String) {
    let head: Vec<String> = table.head.iter().copied().map(visible).collect();
    let head: Vec<&str> = head.iter().map(String::as_str).collect();
    let is_right_aligned: Vec<bool> = (0..head.len())
        .map(|column| column >= table.numbers_from)
        .collect();
    let rows: Vec<Vec<String>> = table
        .rows
        .iter()
        .map(|row| row.iter().map(|cell| visible(cell)).collect())
        .collect();
    out.push_str(&crate::table::render(&head, &is_right_aligned, &rows));
    out.push('\n');
}
