//! Extracts plotly.js from the `plotly` crate, which bundles it with the unneeded MathJax, and compresses it.

use std::fs::File;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let scripts = plotly::Plot::offline_js_sources();
    let script = scripts
        .split("</script>")
        .filter_map(|script| script.split_once("<script type=\"text/javascript\">"))
        .map(|(_, script)| script)
        .find(|script| script.contains("plotly.js v"))
        .expect("the plotly crate bundles plotly.js");
    let folder = std::env::var_os("OUT_DIR").expect("cargo sets it");
    let mut packed = GzEncoder::new(
        File::create(Path::new(&folder).join("plotly.js.gz"))?,
        Compression::best(),
    );
    std::io::Write::write_all(&mut packed, script.as_bytes())?;
    packed.finish()?.sync_all()
}
