//! The `sim` command.

/// A run makes millions of small allocations. No trace depends on their addresses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    sim::main()
}
