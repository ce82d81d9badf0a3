//! User-supplied names can't inject spreadsheet formulas or scripts into the results.

use crate::folder::{self, column, community, meters};

#[test]
fn no_cell_is_a_formula_and_no_name_ends_the_script() {
    let text = community(&[], "buy = '24 ct'")
        + "[[member]]\nname = '=1+1'\nmeters = ['A']\n[[member]]\nname = ' @SUM(A1)'\nmeters = ['B']\n\
           [[variant]]\nname = '-10 % </script><!-- plotly -->'\nsharing = { key = 'dynamic', price = '-1 ct' }\n";
    let values = meters(&[("A", &[(0, 500); 2]), ("B", &[(250, 0); 2])]);
    let (study, folder) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");
    assert_eq!(column(&study, "members", "member")[..2], ["'=1+1", "' @SUM(A1)"]);
    assert_eq!(column(&study, "flows", "from")[0], "'=1+1");
    for table in ["variants", "members", "quarters", "flows"] {
        let last = column(&study, table, "variant").pop();
        assert_eq!(last.as_deref(), Some("'-10 % </script><!-- plotly -->"));
    }
    assert_eq!(
        column(&study, "members", "saving")[2],
        "-0.005000",
        "numbers stay numbers"
    );
    study.write(folder.path()).expect("written");
    let report = std::fs::read_to_string(folder.path().join("report.html")).expect("the report");
    assert!(report.contains("-10 % \\u003c/script>\\u003c!-- plotly -->"));
}
