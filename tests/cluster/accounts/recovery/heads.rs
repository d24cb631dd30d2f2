//! Promise: each stored head of a backup is complete, and a thief cannot wipe the earlier ones.

use serde_json::{Value, json};
use testkit::client::backup_owner::{Owner, SPARE};
use testkit::client::files::{File, upload};
use testkit::client::web::{ok, refused};

use crate::shared;

#[tokio::test]
async fn a_head_needs_a_signature_its_files_and_room() {
    let cluster = shared().await;
    let ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
    let (id, gone) = (upload(&ann.url, &ann.user, &File::new(100)).await, "a".repeat(32));
    for (lines, refusal) in [
        (format!("file {gone} 1\n"), "400 head missing"),
        (format!("list {gone}\n"), "400 head missing"),
        (format!("file {id} 99\n"), "400 head missing"),
        (format!("list {id}\n"), "400 head"),
        (format!("media {id} {}\n", 2_u64 << 30), "413"),
        (format!("media {id} {}\n", u64::MAX), "413"),
    ] {
        refused(ann.write(1, &lines).await, refusal);
    }
    let lines = format!("file {id} 100\nmedia {gone} 5\n");
    for signer in [SPARE, "stranger"] {
        refused(ann.put(&ann.head(1, &lines, signer).await).await, "400 head");
    }
    let head = ann.head(1, &lines, "phone").await;
    let bob = Owner::new(cluster.url("b"), cluster.user("bob").await).await;
    refused(bob.put(&head).await, "400 head");
    refused(ann.write(2, &lines).await, "409");
    assert_eq!(ok(ann.put(&head).await)["bytes"], 105 + lines.len());
    ok(ann.put(&head).await);
    assert_eq!(bob.get("/v1/backup").await["head"], Value::Null);

    let laptop = Owner { url: cluster.url("c"), user: ann.user.clone() };
    let other = format!("file {id} 100\n");
    let heads = [ann.head(2, &lines, "phone").await, laptop.head(2, &other, "phone").await];
    let (one, two) = tokio::join!(ann.put(&heads[0]), laptop.put(&heads[1]));
    assert!(matches!((one.status, two.status), (200, 409) | (409, 200)), "{one:?} {two:?}");
    assert_eq!(ann.get("/v1/backup").await["head"], heads[usize::from(two.status == 200)]);
}

#[tokio::test]
async fn a_new_chain_and_a_deletion_leave_the_last_head_readable() {
    let cluster = shared().await;
    for begins_anew in [true, false] {
        let ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
        ok(ann.write(1, &format!("media {} 1\n", "b".repeat(32))).await);
        let (backup, chain) = (ann.get("/v1/backup").await, ann.chain().await);
        let anew = json!({"entry": ann.first_entry("tv").await, "spares": true});
        let (request, body, kept) = if begins_anew {
            ("POST /v1/devices", anew, json!(chain))
        } else {
            ("DELETE /v1/backup", Value::Null, Value::Null)
        };
        ok(ann.send(request, body).await);
        let (now, earlier) = (ann.get("/v1/backup").await, ann.get("/v1/backup/earlier").await);
        assert_eq!((&now["n"], &now["head"]), (&json!(1), &Value::Null));
        assert_eq!(earlier["heads"][0]["head"], backup["head"]);
        assert_eq!(earlier["chains"][0]["entries"], kept);
    }
}

#[tokio::test]
async fn spare_keys_and_the_head_are_exported_and_end_with_the_account() {
    let cluster = shared().await;
    let mut ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
    ok(ann.write(1, &format!("media {} 1\n", "c".repeat(32))).await);
    let export = ann.send("GET /v1/export", Value::Null).await.text;
    assert!(export.contains("rookery spare 1") && export.contains("rookery backup 1"), "{export}");
    ok(ann.send(&format!("DELETE /v1/account?confirm={}", ann.user.name), Value::Null).await);
    refused(ann.recover().await, "401");
}
