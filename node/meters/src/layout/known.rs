//! Layouts of known portals. Each is a file in `layouts/`, in the format that users write, with a sample and its result beside it.

use std::sync::LazyLock;

use crate::options::Options;

/// A portal's layout. It applies to a table whose heading its `columns` describe.
pub(crate) struct KnownLayout {
    pub(crate) name: &'static str,
    layout: Options,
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
    let known = |(name, text): (&'static str, &str)| KnownLayout {
        name,
        layout: Options::from_toml(text).expect("the tests read every known layout"),
    };
    files.into_iter().map(known).collect()
});

/// The first known layout that describes these headings.
pub(crate) fn find(headings: &[String]) -> Option<&'static KnownLayout> {
    KNOWN.iter().find(|known| known.layout.fits(headings))
}

impl KnownLayout {
    /// The user's options, completed by this layout.
    pub(crate) fn complete(&self, options: &Options) -> Options {
        let mut layout = self.layout.clone();
        for column in layout.columns.values_mut() {
            // What the user says of all columns overrides what is known of one.
            if let crate::options::Column::Values(values) = column {
                values.unit = values.unit.filter(|_| options.unit.is_none());
                values.counter = values.counter.filter(|_| options.counter.is_none());
            }
        }
        options.clone().or(layout)
    }
}
