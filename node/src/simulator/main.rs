//! `gridseal-sim`: the simulator as a second program of this package, so that one `cargo install` gives both.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[cfg(tokio_unstable)]
fn main() -> ExitCode {
    sim::main()
}

#[cfg(not(tokio_unstable))]
fn main() -> ExitCode {
    eprintln!(
        "gridseal-sim: built without the simulator, which needs a flag to seed its scheduler. \
         Install again with RUSTFLAGS='--cfg tokio_unstable' and --force"
    );
    ExitCode::from(2)
}
