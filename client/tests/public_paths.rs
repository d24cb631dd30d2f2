//! Public paths: applications depend on these names and signatures.

#![allow(clippy::type_complexity, reason = "the types repeat public signatures")]

use std::time::Duration;

use rookery_client::frames::{self, Unreadable};
use rookery_client::http::{self, Failed, Pass, Receipted};
use rookery_client::media::{Attachment, Content, Media, MediaError, Transfer};
use rookery_client::said::{self, Entry, Frame, Reply, Request, Signal};
use rookery_client::{Accepted, Change, Device, Fault, Group, LastSeen, Letter, Listed, Member};
use rookery_client::{Acks, After, Backoff, Client, Connection, Credential, Effect, Event, Format};
use rookery_client::{GroupRefused, Happened, Keeper, Marks, Observer, Options, Rules, Seen};
use rookery_client::{News, Presence, Profile, Progress, Resume, Role, SendTicket, Settings};
use rookery_client::{Update, Why, after};
use serde_json::Value;
use tokio::sync::mpsc::Receiver;

/// Compiles only if all items exist with these types.
#[test]
fn public_items_keep_their_names_and_types() {
    let _: fn(Option<u16>) -> After = after;
    let _: (fn(usize) -> Backoff, fn(&mut Backoff, f64) -> Duration) =
        (Backoff::over, Backoff::next);
    let _: fn(&Request, Format) -> Vec<u8> = frames::encode;
    let _: fn(&[u8], Format) -> Result<Frame, Unreadable> = frames::decode;
    let _: fn(&[u8], Format) -> Result<Value, Unreadable> = frames::decode_ok::<Value>;
    let _: fn(&str) -> Result<String, Failed> = http::address;
    let _: fn(&str) -> Option<&str> = http::host_of;
    let _: fn(&[String], &str, Credential) -> Options = Options::new;
    let _: fn(&str, String, &str) -> Letter = Letter::text;
    let _: fn(&str, &str, bool) -> Fault = Fault::here;
    let _: fn(&Event) -> Option<u64> = Event::n;
    let _: fn(Settings, Option<Resume>) -> Rules = Rules::new;
    let _: fn(&mut Rules, Frame, Duration, f64, &mut Vec<Effect>) = Rules::arrived;
    let _: fn(&Rules, &str) -> Marks = Rules::marks;
    let _: fn(Options) -> Connection = Connection::new;
    let _: fn(&mut Connection, bool) -> Option<Happened> = Connection::take;
    let _: fn(&mut Connection, Letter) -> Result<u64, Fault> = Connection::send;
    let _: fn(&mut Connection, &str, Value) -> Result<u64, Fault> = Connection::insist;
    let _: fn(Options) -> (Client, Receiver<Event>) = Client::connect;
    let _: fn(&Client, &str, &str) -> SendTicket = Client::send;
    let _: Option<(Acks, Keeper, Observer, Seen<'_>, Why)> = None;
    let _: Option<(said::Message, said::Sent, said::Receipt, said::Expired, said::Typing)> = None;
    let _: Option<(said::Hello, said::Welcome, Entry, Reply, Signal, Change, News)> = None;
    let _: fn(&[String], &str) -> Media = Media::new;
    let _: fn(&str) -> Result<Attachment, MediaError> = Attachment::parse;
    let _: fn(&Client, &str, &Attachment) -> SendTicket = Client::send_attachment;
    let _ = (requests, http_calls, files);
}

/// `.ci/run` compiles this with clippy.
#[cfg(feature = "encryption")]
#[test]
fn the_feature_adds_the_encryption() {
    use rookery_client::encryption::{Approval, Encryption, Next, Notice, Protection};

    let _: Option<(Approval, Encryption, Next, Notice, Protection)> = None;
    let _: fn(&Client, &str, &str, &str) -> Letter = Client::letter;
}

async fn requests(client: Client) -> Result<(), GroupRefused> {
    let _: Result<Accepted, Fault> = client.send_with("u:bob", "cid", "text", "hi").await;
    let _: Result<Value, Fault> = client.ask("device.list", Value::Null).await;
    let _: Result<Vec<Presence>, Fault> = client.watch(&["bob"]).await;
    let _: Result<(), Fault> = client.unwatch(&["bob"]).await;
    let _: Result<Vec<Device>, Fault> = client.devices().await;
    let _: Result<(), Fault> = client.remove_device("phone").await;
    let _: Option<Resume> = client.position().await;
    let _: Result<(), Fault> = client.block("bob").await;
    let _: Result<(), Fault> = client.unblock("bob").await;
    let _: Result<Vec<String>, Fault> = client.blocked().await;
    let _: Result<LastSeen, Fault> = client.last_seen_is_shown_to().await;
    let _: Result<LastSeen, Fault> = client.show_last_seen_to(LastSeen::Contacts).await;
    let _: Result<Profile, Fault> = client.describe(&client.profile().await?).await;
    let group: String = client.create_group("title", &["bob"]).await?;
    let _: String = client.create_group_with("cid", "title", &["bob"]).await?;
    let Group { members, .. } = client.group(&group).await?;
    let _: Vec<Member> = members;
    let _: Vec<Listed> = client.groups().await?;
    client.update_group(&group, &Update::default()).await?;
    client.add_to_group(&group, &["carol"]).await?;
    client.remove_from_group(&group, &["carol"]).await?;
    client.set_role(&group, "bob", Role::Admin).await?;
    let _: Vec<Progress> = client.receipts("g:group").await?;
    client.leave_group(&group).await
}

async fn files(client: Client, content: Content) -> Result<u64, MediaError> {
    let media = client.media();
    let upload: Transfer<Attachment> = media.upload(content);
    let file = upload.finish().await?;
    let _: Vec<u8> = media.download(&file, Vec::new()).finish().await?;
    media.keep(&file).await
}

async fn http_calls(url: &str, letter: &Letter) -> Result<Receipted, Failed> {
    let Pass { token, .. } = http::register(url, "alice", "password").await?;
    let _: Pass = http::login(url, "alice", "password").await?;
    let _: Value = http::call(url, hyper::Method::GET, "/v1/groups", Some(&token), None).await?;
    http::send(url, &token, letter).await
}
