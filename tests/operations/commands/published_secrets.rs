//! Promise: no node that other machines can reach runs with a secret of the example, and new secrets
//! cost no data.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use rookery::config::PUBLISHED_SECRETS;
use serde_json::json;
use testkit::client::files::{File, copies, download, upload};
use testkit::client::socket::Socket;
use testkit::client::web::{self, PASSWORD};
use testkit::cluster::commands::answers;
use testkit::cluster::config_edit::edited;
use testkit::cluster::{Cluster, User};

use crate::ROOKERY;

#[tokio::test]
async fn published_secrets_are_refused_and_replaced_without_a_loss() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    let (file, [cookie, token_secret, admin, push, turn, _]) =
        (cluster.config_file(), PUBLISHED_SECRETS);
    let example = format!(
        "cluster = {{ shards = 4, cookie = '{cookie}' }}\nauth.token_secret = '{token_secret}'\n\
         admin.token = '{admin}'\nturn = {{ urls = ['turn:localhost:3478'], secret = '{turn}' }}\n\
         push = {{ url = '{}/push', secret = '{push}' }}",
        cluster.url("a")
    );
    fs::write(&file, edited(&cluster, &example)).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let (ann, bob, photo) =
        (cluster.user("ann").await, cluster.user("bob").await, File::new(1_000));
    let id = upload(&cluster.media_url("a"), &ann, &photo).await;
    let mut phone = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    phone.send(&bob.conv(), "c1", "before").await;
    cluster.kill9_all();

    fs::write(&file, edited(&cluster, "node.c.url = 'https://chat.example.test'")).unwrap();
    cluster.start_node("a");
    assert_eq!(cluster.exit("a").await.code(), Some(2));
    assert_eq!(cluster.log("a").matches("is a published secret").count(), 5);

    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    assert!(ROOKERY.command().arg("secrets").arg(&file).output().unwrap().status.success());
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o640);
    fs::write(&file, edited(&cluster, &format!("node.c.url = '{}'", cluster.url("c")))).unwrap();
    assert!(!fs::read_to_string(&file).unwrap().contains("change-me"));
    // The id of the file is from the old cookie. The nodes must still copy it.
    fs::remove_file(&copies(&cluster, &id)[0]).unwrap();
    cluster.start_all();
    cluster.ready().await;
    answers(&cluster, "status", 0, "1 file, 1 on 2 nodes").await;
    assert_eq!(download(&cluster.media_url("a"), &bob, &id).await.status, 401);
    let login = json!({"user": bob.name, "password": PASSWORD});
    let login = web::post(&format!("{}/v1/login", cluster.url("b")), &login).await.unwrap();
    let bob = User { token: login.body["token"].as_str().unwrap().to_owned(), ..bob };
    assert_eq!(download(&cluster.media_url("a"), &bob, &id).await.bytes, photo.bytes);
    let mut phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    assert_eq!(phone.event("message").await["d"]["body"], "before");
}
