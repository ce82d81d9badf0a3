//! The plain-text tables of bills and of the command line.

/// Pads each column to its widest cell, without a final line break. `right` says which columns are
/// right-aligned.
pub fn render(head: &[&str], right: &[bool], rows: &[Vec<String>]) -> String {
    let head: Vec<String> = head.iter().map(|&cell| cell.to_owned()).collect();
    let lines = || std::iter::once(&head).chain(rows);
    let width = |column: usize| {
        let cells = lines().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max()
    };
    let widths: Vec<usize> = (0..).map_while(width).collect();
    let pad = |(column, cell): (usize, &String)| {
        let gap = " ".repeat(widths[column] - cell.chars().count());
        match right.get(column) {
            Some(true) => gap + cell,
            _ => cell.clone() + &gap,
        }
    };
    let lines = lines().map(|row| {
        let cells: Vec<String> = row.iter().enumerate().map(pad).collect();
        cells.join("  ").trim_end().to_owned()
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up() {
        let rows = vec![
            vec!["a".to_owned(), "7".to_owned()],
            vec!["long".to_owned(), "1234".to_owned()],
        ];
        assert_eq!(
            render(&["who", "n"], &[false, true], &rows),
            "who      n\na        7\nlong  1234"
        );
    }
}
