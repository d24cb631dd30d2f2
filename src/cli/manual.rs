//! `rookery manual`: writes the manual pages and the completions of shells, for packages.

use std::fs;
use std::io;
use std::path::Path;

use clap::{Command, CommandFactory};
use clap_complete::{Shell, generate_to};
use clap_mangen::Man;

use super::{Arguments, Failure, Outcome};

/// Footer of each page.
const SOURCE: &str = concat!("rookery ", env!("CARGO_PKG_VERSION"));

/// Shells with the folder for their completions.
const SHELLS: [(Shell, &str); 3] = [
    (Shell::Bash, "bash-completion/completions"),
    (Shell::Zsh, "zsh/vendor-completions"),
    (Shell::Fish, "fish/vendor_completions.d"),
];

/// Writes all files below `share`, such as `/usr/share`.
pub(crate) fn run(share: &Path) -> Outcome {
    write(share).map_err(|error| Failure::new(format!("{}: {error}", share.display())))
}

fn write(share: &Path) -> io::Result<()> {
    let manual = share.join("man/man1");
    fs::create_dir_all(&manual)?;
    let mut command = Arguments::command();
    let mut documented = command.clone().disable_help_subcommand(true);
    documented.build();
    write_pages(&documented, &manual)?;
    for (shell, folder) in SHELLS {
        let folder = share.join(folder);
        fs::create_dir_all(&folder)?;
        generate_to(shell, &mut command, "rookery", &folder)?;
    }
    // The name that bash looks for.
    let bash = share.join(SHELLS[0].1);
    fs::rename(bash.join("rookery.bash"), bash.join("rookery"))
}

/// Writes the pages of a command and its subcommands, each with the version of the program.
fn write_pages(command: &Command, manual: &Path) -> io::Result<()> {
    // The synopsis of `Man` lists options without their values. The usage of `--help` is right.
    let usage = command.clone().render_usage().to_string();
    let page = command.clone().override_usage(usage.trim_start_matches("Usage:").to_owned());
    Man::new(page).source(SOURCE).generate_to(manual)?;
    let mut shown = command.get_subcommands().filter(|command| !command.is_hide_set());
    shown.try_for_each(|command| write_pages(command, manual))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_a_page() {
        let share = tempfile::tempdir().unwrap();
        write(share.path()).unwrap();
        let read = |path: &str| fs::read_to_string(share.path().join(path)).unwrap();
        assert!(read("man/man1/rookery-user-add.1").contains("Create an account"));
        assert!(read("man/man1/rookery-user-add.1").contains(env!("CARGO_PKG_VERSION")));
        assert!(read("man/man1/rookery.1").contains("rookery\\-drain(1)"));
        assert!(read("man/man1/rookery-nodes-replace.1").contains(r"<NODES>... \-\-by <NODE>..."));
        assert!(!share.path().join("man/man1/rookery-manual.1").exists());
        for file in ["bash-completion/completions/rookery", "zsh/vendor-completions/_rookery"] {
            assert!(read(file).contains("safe-to-stop"), "{file}");
        }
    }
}
