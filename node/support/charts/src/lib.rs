//! [plotly.js](https://plotly.com/javascript/), embedded so that pages with charts work offline.
//!
//! It is stored compressed, at a third of its size.

use std::io::Read as _;

/// The gzip-compressed script.
pub const PACKED: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/plotly.js.gz"));

/// Returns the decompressed script.
pub fn script() -> String {
    let mut script = String::new();
    flate2::read::GzDecoder::new(PACKED)
        .read_to_string(&mut script)
        .expect("build.rs wrote valid gzip");
    script
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_is_complete_and_excludes_mathjax() {
        let script = script();
        assert!(script.contains("plotly.js v") && script.len() > 3_000_000);
        assert!(
            !script.contains("MathJax.loader"),
            "the script for formulas is left out"
        );
        assert!(PACKED.len() < script.len() / 3 + 100_000);
    }
}
