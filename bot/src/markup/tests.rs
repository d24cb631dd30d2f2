//! Tests: examples of each markup, and laws that hold for all texts.

use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::text::{Span, Style, Text, units};

type Parse = fn(&str) -> Result<Text, Refusal>;

/// Returns the text for people, and each styled part as `style:part`.
fn shown(text: &Text) -> (String, Vec<String>) {
    let text = text.for_people();
    let all: Vec<u16> = text.body.encode_utf16().collect();
    let part = |Span(start, length, style): &Span| {
        format!("{style:?}:{}", String::from_utf16(&all[*start..start + length]).unwrap())
    };
    (text.body.clone(), text.spans.iter().map(part).collect())
}

#[test]
fn each_markup_gives_text_with_styles() {
    let cases: [(Parse, &str, &str, &[&str]); 12] = [
        (html, "😀 <B>a<i>b</i></b>c", "😀 abc", &["Italic:b", "Bold:ab"]),
        (html, "&lt;b&gt; &amp;lt; &#128512;&#x41; a&b &nbsp;", "<b> &lt; 😀A a&b &nbsp;", &[]),
        (html, "<a href='http://a/?b&amp;c>'>see</a>", "see (http://a/?b&c>)", &[]),
        (
            html,
            "<a href=http://a>http://a</a> <a href=\"tg://user?id=1\">Al</a>",
            "http://a Al",
            &[],
        ),
        (html, "<pre><code class=\"language-c\">x</code></pre>", "x", &["Pre:x"]),
        (
            html,
            "<blockquote expandable>q</blockquote><tg-spoiler>s</tg-spoiler>",
            "qs",
            &["Quote:q"],
        ),
        (
            markdown,
            "*a_b* _c_ `*d*` \\_1.5!",
            "a_b c *d* _1.5!",
            &["Bold:a_b", "Italic:c", "Code:*d*"],
        ),
        (markdown, "[see](http://a_b) ```c\nx\n```", "see (http://a_b) x", &["Pre:x"]),
        (
            markdown_v2,
            "*a _b_* __c__ ~d~ ||e|| 1\\.5",
            "a b c d e 1.5",
            &["Italic:b", "Bold:a b", "Underline:c", "Strike:d"],
        ),
        (
            markdown_v2,
            "[*see*](http://a/\\)) `\\`.`",
            "see (http://a/)) `.",
            &["Bold:see", "Code:`."],
        ),
        (markdown_v2, ">a\n>b\nc\n**>d||", "a\nb\nc\nd", &["Quote:a\nb", "Quote:d"]),
        (markdown_v2, "___a_\r__ ![👍](tg://emoji?id=1)", "a 👍", &["Italic:a", "Underline:a"]),
    ];
    for (parse, source, body, styled) in cases {
        let (text, parts) = shown(&parse(source).unwrap());
        assert_eq!(
            (text.as_str(), parts),
            (body, styled.iter().map(|it| it.to_string()).collect())
        );
    }
}

#[test]
fn the_program_gets_text_and_entities_as_from_telegram() {
    let at = |name: &str, offset: u32, length: u32, more: &[(&str, serde_json::Value)]| {
        let mut entity = json!({"type": name, "offset": offset, "length": length});
        more.iter().for_each(|(field, value)| entity[*field] = value.clone());
        entity
    };
    let expected = [
        at("expandable_blockquote", 0, 6, &[]),
        at("text_link", 3, 3, &[("url", json!("http://a/"))]),
        at("bold", 3, 1, &[]),
        at("spoiler", 7, 1, &[]),
        at("text_mention", 9, 2, &[("user", json!({"id": 7}))]),
        at("pre", 12, 3, &[("language", json!("c"))]),
    ];
    let body = "😀 see\ns Al /go";
    let in_html = html(
        "\r\n <blockquote expandable>😀 <a href='http://a/'><b>s</b>ee</a></blockquote>\n\
         <span class=tg-spoiler>s</span> <a href='tg://user?id=7'>Al</a> \
         <pre><code class=language-c>/go</code></pre> ",
    );
    let in_markdown =
        markdown_v2("**>😀 [*s*ee](http://a/)||\n||s|| [Al](tg://user?id=7) ```c\n/go\n```");
    for text in [in_html.unwrap(), in_markdown.unwrap(), entities(body, &expected)] {
        let text = text.trimmed();
        assert_eq!((&*text.body, &entities_of(&text)[..]), (body, &expected[..]));
        let (for_people, styled) = shown(&text);
        assert_eq!(for_people, "😀 see (http://a/)\ns Al /go");
        assert_eq!(styled, ["Bold:s", "Quote:😀 see (http://a/)", "Pre:/go"]);
    }
    let block = markdown("```\na\n```\n*b*").unwrap();
    assert_eq!(block.body, "a\n\nb");
    assert_eq!(shown(&block), ("a\nb".to_owned(), vec!["Pre:a".to_owned(), "Bold:b".to_owned()]));
    let bare = html("a <a href=http://a></a>").unwrap().trimmed();
    assert_eq!((shown(&bare).0, entities_of(&bare)), ("a http://a".to_owned(), Vec::new()));
}

#[test]
fn a_command_has_only_the_characters_that_telegram_permits() {
    for (me, text, converted) in [
        ("door-bell", "/ring@Door-Bell now\n/a@door-bell.", "/ring now\n/a."),
        ("door.", "/ring@door. /ring@door", "/ring /ring@door"),
        ("door", "/a@door /a@door-bell a@b-c /x/y@a-b", "/a@door /a@door_bell a@b-c /x/y@a-b"),
        ("door_bell", "/ring@door-bell", "/ring@door_bell_"),
    ] {
        assert_eq!(with_telegram_commands(text, me), converted);
    }
}

#[test]
fn a_mistake_is_refused_with_its_place() {
    let cases: [(Parse, &str, usize); 9] = [
        (html, "ä <script>", 3),
        (html, "1 < 2", 2),
        (html, "<b><i></b>", 6),
        (html, "a<b>", 1),
        (html, "<a href=\"x>", 0),
        (markdown, "snake_case", 5),
        (markdown_v2, "1.5", 1),
        (markdown_v2, "a *b", 2),
        (markdown_v2, "[a](b", 3),
    ];
    for (parse, source, offset) in cases {
        let why = parse(source).unwrap_err().to_string();
        assert!(why.starts_with("can't parse entities: "), "{why}");
        assert!(why.ends_with(&format!("offset {offset}")), "{source}: {why}");
    }
}

#[test]
fn entities_count_utf16_units() {
    let list = json!([
        {"type": "text_link", "offset": 3, "length": 3, "url": "http://a"},
        {"type": "bold", "offset": 7, "length": 99},
    ]);
    let text = entities("😀 see it", list.as_array().unwrap());
    assert_eq!(shown(&text), ("😀 see (http://a) it".to_owned(), vec!["Bold:it".to_owned()]));
    let commands = entities_of(&Text::plain("/go@my.bot 😀 /home/ann /b, /"));
    let command =
        |offset, length| json!({"type": "bot_command", "offset": offset, "length": length});
    assert_eq!(commands, [command(0, 10), command(24, 2)]);
}

#[test]
fn addresses_and_mentions_have_entities_without_their_punctuation() {
    let text = "😀 @ann.b, (https://a.example/x). a@b.example http:// www.a.example/b_(c)";
    let units: Vec<u16> = text.encode_utf16().collect();
    let shown = |entity: &serde_json::Value| {
        let [start, length]: [usize; 2] =
            ["offset", "length"].map(|it| crate::loose::number(&entity[it]).unwrap());
        let part = String::from_utf16_lossy(&units[start..start + length]);
        format!("{} {part}", entity["type"].as_str().unwrap())
    };
    let found: Vec<String> = entities_of(&Text::plain(text)).iter().map(shown).collect();
    assert_eq!(found, ["mention @ann.b", "url https://a.example/x", "url www.a.example/b_(c)"]);
}

proptest! {
    #[test]
    fn escaped_text_stays_as_it_is(text in "[ -~\nä😀]{0,40}") {
        let escape = |special: &str| -> String {
            text.chars().flat_map(|c| special.contains(c).then_some('\\').into_iter().chain([c])).collect()
        };
        let bold = |text: &str| Text {
            spans: (!text.is_empty()).then(|| Span(0, units(text), Style::Bold)).into_iter().collect(),
            ..Text::plain(text)
        };
        let references = text.replace('&', "&amp;").replace('<', "&lt;");
        prop_assert_eq!(html(&format!("<b>{references}</b>")), Ok(bold(&text)));
        prop_assert_eq!(markdown_v2(&escape("\\_*[]()~`>#+-=|{}.!")), Ok(Text::plain(&text)));
        prop_assert_eq!(markdown(&escape("_*`[")), Ok(Text::plain(&text)));
    }

    #[test]
    fn styles_lie_within_any_parsed_text(
        source in r#"(<b>|</b>|<a href="ä">|</a>|&#x1F600;|\[a\]\(b\)|```\na\n```|[<>&"*_~|`\[\]()\\\n a😀]|```){0,12}"#,
    ) {
        crate::fuzzing::markup(source.as_bytes());
    }
}
