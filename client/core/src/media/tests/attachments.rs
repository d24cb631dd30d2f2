//! Tests of attachments: messages and file names from other users.

use serde_json::{Value, json};

use crate::media::{Attachment, MediaError, Pack};

fn body() -> Value {
    json!({
        "id": "abcdefghijklmnopqrstuvwxyz234567",
        "key": "Saxd4hntrmL5_e6g_D869I_YMvIvrFCCCsERdNbgaL0",
        "sha256": "94b8f13456bedfdc52a0f973d8c140bddd24df36d11f067d0a34537d43ced920",
        "size": 28,
        "type": "text/plain",
    })
}

fn with(field: &str, value: Value) -> Result<Attachment, MediaError> {
    let mut body = body();
    body[field] = value;
    Attachment::parse(&body.to_string())
}

#[test]
fn a_message_keeps_all_known_fields() {
    let file = with("pack", json!("gzip")).unwrap();
    assert_eq!((file.size, file.pack), (28, Some(Pack::Gzip)));
    let again: Value = serde_json::from_str(&file.body()).unwrap();
    let mut expected = body();
    expected["pack"] = json!("gzip");
    assert_eq!(again, expected);
    assert_eq!(with("later", json!([1])).unwrap(), Attachment::parse(&body().to_string()).unwrap());
}

#[test]
fn an_invalid_message_is_refused() {
    for (field, value) in [
        ("id", json!("../../../../etc/passwd")),
        ("id", json!("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")),
        ("key", json!("c2hvcnQ")),
        ("sha256", json!("94")),
        ("size", json!(-1)),
        ("size", json!(u64::MAX)),
        ("pack", json!("zip")),
        ("type", Value::Null),
    ] {
        let error = with(field, value.clone()).unwrap_err();
        assert!(matches!(error, MediaError::Unreadable(_)), "{field} {value}");
    }
    assert!(Attachment::parse("a text").is_err());
}

#[test]
fn a_file_name_stays_in_its_folder() {
    let name = |name: &str| with("name", json!(name)).unwrap().file_name();
    for (sent, safe) in [
        ("Nest im März.jpg", "Nest im März.jpg"),
        ("../../.ssh/authorized_keys", "authorized_keys"),
        ("C:\\Windows\\win.ini", "win.ini"),
        (".bashrc", "bashrc"),
        ("..", "file.txt"),
        ("a/", "file.txt"),
        (" \u{7}\n ", "file.txt"),
        ("photo\u{202e}gpj.exe", "photogpj.exe"),
        ("a:b?.png", "a_b_.png"),
        ("NUL.txt", "_NUL.txt"),
        ("com1", "_com1"),
        ("comma.txt", "comma.txt"),
        ("\u{1b}[2Jx", "[2Jx"),
    ] {
        assert_eq!(name(sent), safe, "{sent:?}");
    }
    let long = name(&format!("{}.tar", "ö".repeat(500)));
    assert!(long.len() <= 150 && long.ends_with("ö.tar"), "{long}");
    assert_eq!(Attachment::parse(&body().to_string()).unwrap().file_name(), "file.txt");
}
