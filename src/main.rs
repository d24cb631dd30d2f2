//! Main: entry point of the program `rookery`.

mod cli;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Debian gives transparent huge pages to every process, which doubles the memory of a small node.
    #[cfg(target_os = "linux")]
    let _only_costs_memory = rustix::thread::disable_transparent_huge_pages(true);
    cli::main()
}
