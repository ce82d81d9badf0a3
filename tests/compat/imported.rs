//! The fixture's writes by `gridseal import` and `gridseal study --certify`.

use crate::common::{Cluster, Output, gridseal};

/// The first epoch of [`METERS`].
const FIRST: u64 = 1_978_120;

const METERS: &str = "\
start,House_1_load_Wh,House_1_pv_Wh,House_2_load_Wh
1780308000,20,300,500
1780308900,25,370,140
";

const COMMUNITY: &str = r#"
name = "Two houses"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv" }]
tariff = [{ name = "standard", buy = "20 ct", sell = "6 ct" }]
member = [{ name = "House_1" }, { name = "House_2" }]
sharing = { key = "dynamic", price = "12 ct" }
"#;

/// Imports and seals the meters' file, and has the study of the same file certified. Needs rules 2.
pub(crate) fn go_on(cluster: &Cluster) {
    let [meters, community] = [("meters.csv", METERS), ("community.toml", COMMUNITY)].map(|(name, text)| {
        std::fs::write(cluster.path(name), text).expect("the file is written");
        cluster.path(name).display().to_string()
    });
    for arguments in [
        &["import", "--seal", &meters, "--node", &cluster.api(1)][..],
        &["study", &community, "--certify", &cluster.file()],
    ] {
        let Output { code, stdout, stderr } = gridseal(arguments);
        assert_eq!(code, 0, "{arguments:?}: {stdout}{stderr}");
    }
}

/// The epochs that they book.
pub(crate) fn epochs() -> [u64; 2] {
    [FIRST, FIRST + 1]
}
