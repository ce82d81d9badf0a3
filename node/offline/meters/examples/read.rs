//! Prints what a file of metered values says:
//! `cargo run -p gridseal-meters --example read -- FILE [LAYOUT.toml]`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let path = arguments.next().ok_or("which file?")?;
    let options = match arguments.next() {
        Some(layout) => meters::Options::from_toml(&std::fs::read_to_string(layout)?)?,
        None => meters::Options::default(),
    };
    let mut print = |value: meters::Value| println!("{value:?}");
    let summary = meters::read_report(&path, std::fs::File::open(&path)?, &options, &mut print)?;
    println!("{summary:#?}");
    Ok(())
}
