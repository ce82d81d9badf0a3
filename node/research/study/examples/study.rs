//! Runs a study: `cargo run --release -p gridseal-study --example study --
//! node/research/study/example/community.toml [FOLDER]`.

use std::path::PathBuf;

use study::Study;
use study::indicators::sum;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let file = arguments.next().ok_or("usage: study COMMUNITY_FILE [FOLDER]")?;
    let study = Study::run(&file)?;
    for note in &study.values.notes {
        eprintln!("{note}");
    }
    let assessment = study.assess()?;
    for (index, (variant, outcome)) in study.variants.iter().enumerate() {
        let all = sum(&outcome.accounts);
        let saved: i64 = study.savings(outcome).iter().sum();
        println!(
            "{:24} traded {:7.1} kWh   self-sufficient {:5.1} %   saved {:8.2} {}",
            variant.name,
            all.bought as f64 / 1e3,
            assessment.total(index).self_sufficiency().unwrap_or(0.0) * 100.0,
            saved as f64 / 1e6,
            variant.community.currency
        );
    }
    if let Some(folder) = arguments.next() {
        assessment.write(&folder)?;
        println!("wrote the tables and report.html to {}", folder.display());
    }
    Ok(())
}
