//! Prints what a file of metered values says:
//! `cargo run -p gridseal-meters --example read -- FILE [LAYOUT.toml]`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let path = arguments.next().ok_or("which file?")?;
    let layout = match arguments.next() {
        Some(layout) => meters::Layout::from_toml(&std::fs::read_to_string(layout)?)?,
        None => meters::Layout::default(),
    };
    let mut print = |value: &meters::Value| println!("{value:?}");
    let report = layout.read(&path, std::fs::File::open(&path)?, &mut print)?;
    println!("{report:#?}");
    Ok(())
}
