//! Demonstration: two invented accounts with a few conversations, for the first visit of the chat.

mod picture;
mod stories;
mod voice_message;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use rookery::client::media::{self, Attachment, Media, MediaError};
use rookery::client::{Client, Credential, Event, Fault, Letter, Options, http};
use rookery::config::DemoAccount;
use serde_json::{Value, json};
use tokio::sync::mpsc;

/// People of the demonstration: user name, display name and description. The page offers the first
/// two.
const PEOPLE: [(&str, &str, &str); 4] = [
    ("mia-keller", "Mia Keller", "Usually outside"),
    ("leo-brandt", "Leo Brandt", "At the workshop until six"),
    ("ana-ruiz", "Ana Ruiz", "Coffee first"),
    ("tom-berger", "Tom Berger", ""),
];
const MIA: usize = 0;
const LEO: usize = 1;
const ANA: usize = 2;
const TOM: usize = 3;

/// Password of all these people. `web/chat/demo/demo.js` has it too, with the first two user names: their
/// devices need no approval.
const PASSWORD: &str = "look around";

/// Device that writes the conversations. It is removed at the end.
const DEVICE: &str = "demonstration";

/// Title and members of the groups. The first member creates the group.
const GROUPS: [(&str, &[usize]); 2] =
    [("Lake weekend", &[ANA, MIA, LEO, TOM]), ("Keller & Brandt bikes", &[LEO, MIA])];

/// Place of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    With(usize),
    Group(usize),
}
use Place::{Group, With};

/// One step of a conversation.
enum Step {
    Text(usize, Place, &'static str),
    /// Answers the message that is this number of messages back in the script.
    Reply(usize, Place, usize, &'static str),
    /// Reacts to the newest message.
    React(usize, Place, &'static str),
    Poll(usize, Place, &'static str, &'static [&'static str]),
    /// Sends the photo of the lake with a caption.
    Photo(usize, Place, &'static str),
    /// Sends the voice message.
    Voice(usize, Place),
    /// Votes in the newest poll.
    Vote(usize, Place, usize),
    /// Reads everything that the others have written.
    Read(usize, Place),
}
use Step::{Photo, Poll, React, Read, Reply, Text, Voice, Vote};

const STEPS: &[Step] = &[
    Text(TOM, With(LEO), "Did the parcel with the brake pads arrive?"),
    Text(LEO, With(TOM), "Yes, this morning. Wrong size, of course 🙃"),
    Read(TOM, With(LEO)),
    Text(TOM, With(LEO), "I have a pair at home that should fit. I can bring them on Saturday."),
    React(LEO, With(TOM), "🙏"),
    Read(LEO, With(TOM)),
    Text(LEO, Group(1), "The green one is ready. New chain, new pads, and it no longer squeaks."),
    Text(MIA, Group(1), "You are a magician!"),
    React(LEO, Group(1), "😄"),
    Text(MIA, Group(1), "The owner comes at five. I told her 45 for everything."),
    Read(LEO, Group(1)),
    Read(MIA, Group(1)),
    Text(ANA, Group(0), "The hut is ours from Friday to Sunday 🎉"),
    React(MIA, Group(0), "🎉"),
    React(TOM, Group(0), "❤️"),
    Text(TOM, Group(0), "How do we get there? I have four seats, and a roof rack for the boat."),
    Poll(ANA, Group(0), "When do we leave?", &["Friday, 3 pm", "Friday, 6 pm", "Saturday morning"]),
    Vote(ANA, Group(0), 1),
    Vote(TOM, Group(0), 1),
    Vote(MIA, Group(0), 0),
    Reply(MIA, Group(0), 2, "Perfect. Leo and I take the train and meet you at the lake."),
    Read(MIA, Group(0)),
    Text(LEO, Group(0), "I bring the big pan and make breakfast."),
    React(ANA, Group(0), "🥞"),
    Photo(ANA, Group(0), "Our hut, seen from the boat last summer"),
    React(MIA, Group(0), "😍"),
    Text(TOM, Group(0), "I am practising for the campfire 🎸"),
    Voice(TOM, Group(0)),
    Read(MIA, Group(0)),
    Read(LEO, Group(0)),
    Read(ANA, Group(0)),
    Text(MIA, With(LEO), "Are you still at the workshop?"),
    Text(LEO, With(MIA), "Another half hour. Shall I bring something for dinner?"),
    Text(MIA, With(LEO), "We have tomatoes and basil, so only bread and a lemon 🍋"),
    React(LEO, With(MIA), "👍"),
    Reply(LEO, With(MIA), 2, "And ice cream. That was not a question."),
    React(MIA, With(LEO), "😂"),
    Read(MIA, With(LEO)),
    Read(LEO, With(MIA)),
    Text(MIA, With(LEO), "See you at seven!"),
    Text(ANA, With(MIA), "Mia, do you still have my blue sleeping bag?"),
    Text(ANA, With(MIA), "No hurry, I only need it for the lake."),
    Text(TOM, Group(0), "The forecast says 27 degrees and no cloud ☀️"),
];

/// Returns the accounts that the sign-in page offers.
pub(super) fn accounts() -> Vec<DemoAccount> {
    let account = |(user, name, _): &(&str, &str, &str)| DemoAccount {
        user: (*user).to_owned(),
        name: (*name).to_owned(),
        password: PASSWORD.to_owned(),
    };
    PEOPLE.iter().take(2).map(account).collect()
}

/// Reason why the conversations are missing or incomplete.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotWritten {
    #[error(transparent)]
    Call(#[from] http::Failed),
    #[error("{0}")]
    Refused(#[from] Fault),
    #[error("cannot upload a file: {0}")]
    Upload(#[from] MediaError),
}

struct Person {
    token: String,
    client: Client,
}

/// Message of the script, as the cluster has stored it.
struct StoredMessage {
    by: usize,
    place: Place,
    mid: String,
    seq: u64,
    is_poll: bool,
}

/// Creates the people and their conversations unless they exist, and renews their stories.
pub(super) async fn write(urls: &[String]) -> Result<(), NotWritten> {
    let Some(url) = urls.first() else { return Ok(()) };
    write_conversations(url, urls).await?;
    stories::renew(url).await
}

/// Creates the people and their conversations. Does nothing if they exist.
async fn write_conversations(url: &str, urls: &[String]) -> Result<(), NotWritten> {
    let mut people = Vec::new();
    for (user, name, about) in PEOPLE {
        let pass = match http::register_on(url, user, PASSWORD, DEVICE, None).await {
            Ok(pass) => pass,
            Err(http::Failed::Refused(fault)) if fault.code == "conflict" => return Ok(()),
            Err(failed) => return Err(failed.into()),
        };
        let profile = json!({"name": name, "about": about});
        let token = Some(pass.token.as_str());
        let _profile: Value =
            http::call(url, Method::PATCH, "/v1/profile", token, Some(&profile)).await?;
        let credential = Credential::Token(pass.token.clone());
        let mut options = Options::new(urls, user, credential);
        options.device = DEVICE.to_owned();
        let (client, events) = Client::connect(options);
        tokio::spawn(drain(events));
        people.push(Person { token: pass.token, client });
    }
    make_contacts(url, &people).await?;
    let mut groups = Vec::new();
    for (number, (title, members)) in GROUPS.iter().enumerate() {
        let others: Vec<&str> = members[1..].iter().map(|who| PEOPLE[*who].0).collect();
        let d = json!({"title": title, "members": others, "cid": format!("demo-group-{number}")});
        let created = people[members[0]].client.ask("group.create", d).await?;
        groups.push(format!("g:{}", created["group"].as_str().unwrap_or_default()));
    }
    Script { people: &people, groups, written: Vec::new() }.play().await?;
    for person in &people {
        http::remove_device(url, &person.token, DEVICE).await?;
        person.client.close();
    }
    Ok(())
}

/// Makes all people contacts of each other, so that no conversation is a message request.
async fn make_contacts(url: &str, people: &[Person]) -> Result<(), http::Failed> {
    for (person, (own, ..)) in people.iter().zip(PEOPLE) {
        for (other, ..) in PEOPLE.iter().filter(|(other, ..)| *other != own) {
            let path = format!("/v1/contacts/{other}");
            http::call::<()>(url, Method::PUT, &path, Some(&person.token), None).await?;
        }
    }
    Ok(())
}

async fn upload_picture(media: &Media, scene: &picture::Scene) -> Result<Attachment, MediaError> {
    Ok(Attachment {
        media_type: "image/png".to_owned(),
        name: Some("lake.png".to_owned()),
        w: Some(scene.width.into()),
        h: Some(scene.height.into()),
        ..media.upload(scene.png()).finish().await?
    })
}

async fn upload_tune(media: &Media) -> Result<Attachment, MediaError> {
    let tune = voice_message::Tune::play();
    Ok(Attachment {
        media_type: "audio/wav".to_owned(),
        ms: Some(tune.length_ms()),
        wave: Some(URL_SAFE_NO_PAD.encode(tune.loudness())),
        ..media.upload(tune.wav()).finish().await?
    })
}

/// Acknowledges all events, so that the messages count as delivered.
async fn drain(mut events: mpsc::Receiver<Event>) {
    while events.recv().await.is_some() {}
}

struct Script<'a> {
    people: &'a [Person],
    groups: Vec<String>,
    written: Vec<StoredMessage>,
}

impl Script<'_> {
    async fn play(&mut self) -> Result<(), NotWritten> {
        for step in STEPS {
            match *step {
                Text(by, place, text) => self.send(by, place, "text", text, None).await?,
                Reply(by, place, back, text) => {
                    let answered = self.written.len().checked_sub(back);
                    self.send(by, place, "text", text, answered).await?;
                }
                React(by, place, emoji) => {
                    let newest = self.written.len().checked_sub(1);
                    self.send(by, place, ".reaction", emoji, newest).await?;
                }
                Poll(by, place, question, options) => {
                    let body = json!({"question": question, "options": options, "many": false});
                    self.send(by, place, "poll", &body.to_string(), None).await?;
                }
                Photo(by, place, caption) => {
                    let media = self.people[by].client.media();
                    let mut file = upload_picture(&media, &picture::EVENING).await?;
                    file.text = Some(caption.to_owned());
                    self.send(by, place, media::KIND, &file.body(), None).await?;
                }
                Voice(by, place) => {
                    let file = upload_tune(&self.people[by].client.media()).await?;
                    self.send(by, place, media::KIND, &file.body(), None).await?;
                }
                Vote(by, place, option) => {
                    let poll = self.written.iter().rposition(|written| written.is_poll);
                    self.send(by, place, ".vote", &json!([option]).to_string(), poll).await?;
                }
                Read(by, place) => self.read(by, place),
            }
        }
        Ok(())
    }

    /// Sends a message that refers to the written message with the index `about`.
    async fn send(
        &mut self,
        by: usize,
        place: Place,
        kind: &str,
        body: &str,
        about: Option<usize>,
    ) -> Result<(), Fault> {
        let cid = format!("demo-{by}-{}-{kind}-{body}", self.written.len());
        let cid = format!("demo-{:016x}", xxhash_rust::xxh3::xxh3_64(cid.as_bytes()));
        let letter = Letter {
            kind: kind.to_owned(),
            reply_to: about.and_then(|at| self.written.get(at)).map(|about| about.mid.clone()),
            ..Letter::text(&self.conversation(place), cid, body)
        };
        let accepted = self.people[by].client.send_letter(letter).await?;
        // Reactions and votes refer to messages, but nothing refers to them.
        if !kind.starts_with('.') {
            let (mid, seq, is_poll) = (accepted.mid, accepted.seq, kind == "poll");
            self.written.push(StoredMessage { by, place, mid, seq, is_poll });
        }
        Ok(())
    }

    fn read(&self, by: usize, place: Place) {
        let is_theirs = |written: &&StoredMessage| match place {
            Group(_) => written.place == place,
            With(other) => written.by == other && written.place == With(by),
        };
        if let Some(newest) = self.written.iter().rfind(is_theirs) {
            self.people[by].client.read(&self.conversation(place), newest.seq);
        }
    }

    fn conversation(&self, place: Place) -> String {
        match place {
            With(other) => format!("u:{}", PEOPLE[other].0),
            Group(group) => self.groups[group].clone(),
        }
    }
}
