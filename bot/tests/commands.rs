//! Commands: mistakes that need no server get a quick refusal with a remedy.
//!
//! `web/tests/bots` has the tests with real nodes and clients.

#![allow(clippy::unwrap_used, reason = "a failed test panics")]

use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

#[track_caller]
fn check_refusal(folder: &Path, arguments: &[&str], remedy: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rookery-bot"));
    command.env("ROOKERY_BOT_DIR", folder).args(arguments).stdin(Stdio::null());
    let output = command.output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains(remedy), "{said}");
}

#[test]
fn commands_before_join_name_it() {
    let folder = tempfile::tempdir().unwrap();
    for arguments in [&["send", "Family", "hi"][..], &["serve"], &["chats"], &["trust", "@ann"]] {
        check_refusal(folder.path(), arguments, "rookery-bot join LINK");
    }
    check_refusal(folder.path(), &["send", "Family", "--file", "/"], "no regular file");
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

#[test]
fn a_failed_join_leaves_no_bot_and_takes_no_foreign_folder() {
    let folder = tempfile::tempdir().unwrap();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let link = format!("http://{}/chat/#bot/cron.X/write", server.local_addr().unwrap());
    std::thread::spawn(move || server.incoming().for_each(drop));
    let inner = folder.path().join("bot");
    check_refusal(&inner, &["join", "https://chat.example/chat/#invite/X"], "no link for a bot");
    check_refusal(&inner, &["join", &link], "--server");
    check_refusal(&inner, &["send", "Family", "hi"], "rookery-bot join LINK");
    check_refusal(folder.path(), &["join", &link], "has other files");
}

#[test]
fn serve_listens_on_loopback_by_default() {
    let help = Command::new(env!("CARGO_BIN_EXE_rookery-bot")).args(["serve", "--help"]).output();
    assert!(String::from_utf8(help.unwrap().stdout).unwrap().contains("127.0.0.1:8790]"));
}
