//! Layouts of known portals. Each is a file in `layouts/`, in the format that users write, with a sample and
//! its result beside it.

use std::sync::LazyLock;

use crate::options::Options;

/// A portal's layout. It applies to a table whose heading its `columns` describe.
pub(crate) struct KnownLayout {
    pub(crate) name: &'static str,
    pub(super) layout: Options,
}

macro_rules! layouts {
    ($($name:literal),* $(,)?) => {
        [$(($name, include_str!(concat!("../../layouts/", $name, ".toml")))),*]
    };
}

static KNOWN: LazyLock<Vec<KnownLayout>> = LazyLock::new(|| {
    let files = layouts![
        "ausgrid-solar-homes",
        "austrian-load-profile",
        "dsmr-reader",
        "e-distribuzione",
        "e-redes",
        "eda-community-report",
        "engie-nl",
        "esb-networks",
        "finnish-hourly-report",
        "homewizard-kwh-meter",
        "homewizard-p1",
        "load-profile-generator",
        "moj-elektro",
        "open-power-system-data",
        "pvgis",
        "sbfspot",
        "sce-solar",
        "sma-webui",
        "victron-vrm-kwh",
    ];
    files.into_iter().map(parse).collect()
});

static PRICES: LazyLock<Vec<KnownLayout>> = LazyLock::new(|| {
    let files = layouts![
        "prices/aemo",
        "prices/energy-charts",
        "prices/entso-e",
        "prices/nord-pool",
        "prices/nord-pool-elspot",
        "prices/octopus-agile",
        "prices/smard"
    ];
    files.into_iter().map(parse).collect()
});

fn parse((name, text): (&'static str, &str)) -> KnownLayout {
    KnownLayout {
        name: name.trim_start_matches("prices/"),
        layout: toml::from_str(text).expect("the tests read every known layout"),
    }
}

/// The first known layout that describes these headings.
pub(crate) fn find(headings: &[String]) -> Option<&'static KnownLayout> {
    KNOWN.iter().find(|known| known.layout.fits(headings))
}

/// The same for exports of prices.
pub(super) fn find_prices(headings: &[String]) -> Option<&'static KnownLayout> {
    PRICES.iter().find(|known| known.layout.fits(headings))
}
