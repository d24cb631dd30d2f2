//! Recording: the accounts in recorded data, and its copy in the source tree.

use std::fs;
use std::path::Path;

use serde_json::json;
use testkit::client::web;
use testkit::cluster::disks::copy_directory;

const PASSWORD: &str = "correct horse";

pub(super) async fn register(url: &str, users: &[&str]) {
    for user in users {
        let account = json!({"user": user, "password": PASSWORD});
        assert_eq!(web::post(&format!("{url}/v1/register"), &account).await.unwrap().status, 201);
    }
}

pub(super) async fn login(url: &str, user: &str) -> String {
    let account = json!({"user": user, "password": PASSWORD});
    let login = web::post(&format!("{url}/v1/login"), &account).await.unwrap();
    assert_eq!(login.status, 200, "{}", login.body);
    login.body["token"].as_str().unwrap().to_owned()
}

/// Copies the data directory of a stopped node into the source tree.
pub(super) fn record(data: &Path, recorded: &Path) {
    copy_directory(data, recorded).unwrap();
    // The journal reserves space, which is all zeros.
    let journal = recorded.join("journal/0000000000000001.raftlog");
    let mut bytes = fs::read(&journal).unwrap();
    bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    fs::write(journal, bytes).unwrap();
    for lock in ["LOCK", "journal/LOCK"] {
        fs::remove_file(recorded.join(lock)).unwrap();
    }
}
