//! `rookery-bot`: sends and receives end-to-end encrypted messages for other programs.

fn main() -> std::process::ExitCode {
    rookery_bot::cli::main()
}
