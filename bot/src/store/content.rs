//! Content: the parts of a message, and their form for clients.

use std::collections::BTreeMap;

use rookery_client::media::{self, Attachment, SizedAttachment};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::buttons::Buttons;
use crate::text::Text;

pub(crate) const POLL: &str = "poll";
/// Kind of the silent message that closes a poll.
pub(crate) const CLOSE_POLL: &str = ".close-poll";
/// Beginning of a text that clients show as a location.
const MAP: &str = "📍 https://www.openstreetmap.org/?mlat=";
/// Loudness of a voice message that the bot does not decode: the same in all parts.
const EVEN_WAVE: &str = "YGBgYGBgYGBgYGBgYGBgYGBgYGBgYGBgYGBgYGBgYGBg";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Content {
    /// Text, or caption of the file.
    pub(crate) text: Text,
    pub(crate) buttons: Buttons,
    /// Whether the press of a button counts as a message with its label.
    pub(crate) is_keyboard: bool,
    pub(crate) file: Option<File>,
    pub(crate) poll: Option<Poll>,
    pub(crate) marks: Marks,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct File {
    /// Number in the `file_id`. 0 until the store has taken the file.
    #[serde(default)]
    pub(crate) id: u64,
    /// Id of the message of a person with which the file ends. `None` for an upload of the bot.
    #[serde(default)]
    pub(crate) source: Option<u64>,
    /// Length of the file in the spool, in bytes.
    #[serde(default)]
    pub(crate) spooled_size: Option<u64>,
    pub(crate) name: String,
    /// Media type of a photo.
    pub(crate) photo: Option<String>,
    #[serde(default)]
    pub(crate) playable: Option<Playable>,
    pub(crate) place: Place,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Place {
    /// Name in the spool.
    Spool(String),
    Cluster(Box<SizedAttachment>),
}

/// Description of a file that clients play.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Playable {
    pub(crate) form: Form,
    pub(crate) ms: Option<u64>,
    pub(crate) width: Option<u32>,
    pub(crate) height: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Form {
    Video,
    Animation,
    Audio,
    Voice,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Poll {
    pub(crate) question: String,
    pub(crate) options: Vec<String>,
    pub(crate) many: bool,
    /// Right option of a quiz.
    pub(crate) solution: Option<usize>,
    /// Chosen options of each user.
    pub(crate) votes: BTreeMap<String, Vec<usize>>,
    /// Whether its author or an admin has closed the poll.
    pub(crate) is_closed: bool,
}

/// Circumstances of a message of the bot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Marks {
    /// Whether the notification has no sound.
    pub(crate) is_quiet: bool,
    /// Name of the album, and the place in it.
    pub(crate) album: Option<(String, usize)>,
    /// Id of the record of which this is a copy.
    pub(crate) source: Option<u64>,
    /// Author and time of the original, if the copy shows that it is forwarded.
    pub(crate) forwarded: Option<(String, u64)>,
}

impl From<Text> for Content {
    fn from(text: Text) -> Self {
        Self { text, ..Self::default() }
    }
}

impl Content {
    pub(crate) fn of_location(latitude: f64, longitude: f64) -> Self {
        Text::plain(&format!("{MAP}{latitude:.5}&mlon={longitude:.5}&zoom=16")).into()
    }

    /// Returns latitude and longitude, if the whole text is a location.
    pub(crate) fn location(&self) -> Option<(f64, f64)> {
        let (latitude, rest) = self.text.body.strip_prefix(MAP)?.split_once("&mlon=")?;
        let (longitude, rest) = rest.split_once("&zoom=16")?;
        let accuracy = rest.strip_prefix(" (±").and_then(|it| it.strip_suffix(" m)"));
        let is_whole = rest.is_empty() || accuracy.is_some_and(|it| it.parse::<u64>().is_ok());
        let place = (latitude.parse().ok()?, longitude.parse().ok()?);
        (is_whole && self.file.is_none() && is_on_earth(place)).then_some(place)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.text.is_blank() && self.file.is_none() && self.poll.is_none()
    }

    /// Takes the parts that each edit replaces.
    pub(crate) fn edit(&mut self, new: &Self) {
        (self.text, self.buttons) = (new.text.clone(), new.buttons.clone());
        self.is_keyboard = new.is_keyboard;
    }

    /// Returns the kind of the message in the cluster.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self { poll: Some(_), .. } => POLL,
            Self { file: Some(_), .. } => media::KIND,
            _ => "text",
        }
    }

    /// Returns the body of the message in the cluster. A file must be uploaded.
    pub(crate) fn body(&self) -> String {
        if let Some(Poll { question, options, many, .. }) = &self.poll {
            return json!({"question": question, "options": options, "many": many}).to_string();
        }
        let text = self.text.for_people().body;
        let Some(mut file) = self.file.as_ref().and_then(File::attachment) else { return text };
        file.attachment.text = Some(text).filter(|it| !it.is_empty());
        file.body()
    }
}

impl File {
    /// Returns a file without an id.
    pub(crate) const fn new(name: String, photo: Option<String>, place: Place) -> Self {
        Self { id: 0, source: None, spooled_size: None, name, photo, playable: None, place }
    }

    /// Returns the description for clients, after the upload. They choose a player by its fields.
    pub(crate) fn attachment(&self) -> Option<SizedAttachment> {
        let Place::Cluster(stored) = &self.place else { return None };
        let mut file = SizedAttachment::clone(stored);
        let Some(Playable { form, ms, width, height }) = self.playable else { return Some(file) };
        let it = &mut file.attachment;
        let (family, usual) = match form {
            Form::Animation if self.photo.is_some() => ("image/", "image/gif"),
            Form::Video | Form::Animation => ("video/", "video/mp4"),
            Form::Audio => ("audio/", "audio/mpeg"),
            Form::Voice => ("audio/", "audio/ogg"),
        };
        if !it.media_type.starts_with(family) {
            usual.clone_into(&mut it.media_type);
        }
        it.wave = (form == Form::Voice).then(|| it.wave.take().unwrap_or(EVEN_WAVE.to_owned()));
        (it.ms, it.w, it.h) = (ms.or(it.ms), width.or(it.w), height.or(it.h));
        Some(file)
    }

    /// Returns the length of the content after unpacking in bytes, if it is known.
    pub(crate) fn size(&self) -> Option<u64> {
        match &self.place {
            Place::Cluster(stored) => stored.content_size(),
            Place::Spool(_) => self.spooled_size,
        }
    }
}

impl Playable {
    /// Describes a received file.
    pub(crate) fn of(attachment: &Attachment) -> Option<Self> {
        let form = match attachment.media_type.split('/').next()? {
            "video" => Form::Video,
            "audio" if attachment.wave.is_some() => Form::Voice,
            "audio" => Form::Audio,
            _ => return None,
        };
        Some(Self { form, ms: attachment.ms, width: attachment.w, height: attachment.h })
    }
}

impl Marks {
    /// Returns the field `client` of the message.
    pub(crate) fn for_clients(&self) -> Option<Value> {
        let mut fields = Map::new();
        for (name, is_set) in [("quiet", self.is_quiet), ("forwarded", self.forwarded.is_some())] {
            fields.extend(is_set.then(|| (name.to_owned(), true.into())));
        }
        if let Some((album, place)) = &self.album {
            fields.extend([("album".to_owned(), json!(album)), ("place".to_owned(), json!(place))]);
        }
        (!fields.is_empty()).then(|| fields.into())
    }
}

pub(crate) fn is_on_earth((latitude, longitude): (f64, f64)) -> bool {
    latitude.abs() <= 90.0 && longitude.abs() <= 180.0
}
