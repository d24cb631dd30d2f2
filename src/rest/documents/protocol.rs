//! Protocol page: the protocol's manual as HTML for browsers and as Markdown for text clients.

mod source;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use axum::http::header::{ACCEPT, CONTENT_SECURITY_POLICY, CONTENT_TYPE, VARY};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::{IntoResponse, Response};
use pulldown_cmark::{CowStr, Event, Options, Parser, Tag, TagEnd, html};

/// Text of the page, in Markdown.
static SOURCE: LazyLock<String> = LazyLock::new(source::markdown);
/// HTML around the text.
const TEMPLATE: &str = include_str!("protocol.html");
/// Style sheet of the page, served as `/v1/docs/protocol.css`.
pub(super) const STYLE: &str = include_str!("protocol.css");
/// Content security policy of the page: only the style sheet, and no scripts.
const POLICY: HeaderValue =
    HeaderValue::from_static("default-src 'none'; style-src 'self'; img-src data:");

/// The page as HTML, rendered at first use.
static PAGE: LazyLock<String> = LazyLock::new(|| TEMPLATE.replace("{content}", &render(&SOURCE)));

/// Explains the WebSocket protocol: an HTML page, or Markdown for text clients.
///
/// Send `Accept: text/markdown` or `Accept: text/plain` to get the Markdown source.
#[utoipa::path(
    get,
    path = "/v1/docs/protocol",
    operation_id = "get_protocol_page",
    tag = "documents",
    responses((
        status = 200,
        description = "Description of the WebSocket protocol.",
        content(
            (String = "text/html"),
            (String = "text/markdown"),
            (String = "text/plain"),
        ),
    )),
    security(()),
)]
pub(super) async fn page(headers: HeaderMap) -> Response {
    let (kind, text) = match preferred(&headers) {
        "text/markdown" => ("text/markdown; charset=utf-8", SOURCE.as_str()),
        "text/plain" => ("text/plain; charset=utf-8", SOURCE.as_str()),
        _ => ("text/html; charset=utf-8", PAGE.as_str()),
    };
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static(kind)),
        (CONTENT_SECURITY_POLICY, POLICY),
        (VARY, HeaderValue::from_static("accept")),
    ];
    (headers, text).into_response()
}

/// Returns the first media type in the `Accept` header that the page is available in. Quality
/// values are ignored. The default is HTML.
fn preferred(headers: &HeaderMap) -> &str {
    let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut kinds =
        accepted.split(',').map(|kind| kind.split(';').next().unwrap_or_default().trim());
    kinds
        .find(|kind| ["text/html", "text/markdown", "text/plain"].contains(kind))
        .unwrap_or("text/html")
}

/// Converts Markdown to HTML. Headings get ids for links, and tables a scrollable box.
fn render(markdown: &str) -> String {
    let mut events: Vec<Event<'_>> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let mut used = BTreeMap::new();
    for at in 0..events.len() {
        if matches!(events[at], Event::Start(Tag::Heading { .. })) {
            let name = anchor(&events[at..], &mut used);
            if let Event::Start(Tag::Heading { id, .. }) = &mut events[at] {
                *id = Some(name.into());
            }
        }
    }
    let mut content = String::with_capacity(markdown.len() * 2);
    html::push_html(&mut content, events.into_iter().flat_map(boxed));
    content
}

/// Returns the id of the heading at the start of `events`, as GitHub forms the ids: lower case,
/// hyphens for spaces, no punctuation, and a number after a repeated id.
fn anchor(events: &[Event<'_>], used: &mut BTreeMap<String, u32>) -> String {
    let parts = events.iter().take_while(|event| !matches!(event, Event::End(TagEnd::Heading(_))));
    let text = parts.filter_map(|event| match event {
        Event::Text(text) | Event::Code(text) => Some(text.to_lowercase()),
        _ => None,
    });
    let keep = |c: char| match c {
        ' ' => Some('-'),
        c => (c.is_alphanumeric() || c == '-' || c == '_').then_some(c),
    };
    let name: String = text.collect::<String>().chars().filter_map(keep).collect();
    let earlier = used.entry(name.clone()).or_default();
    *earlier += 1;
    if *earlier == 1 { name } else { format!("{name}-{}", *earlier - 1) }
}

/// Puts a table into an element that scrolls on narrow screens.
fn boxed(event: Event<'_>) -> impl Iterator<Item = Event<'_>> {
    let tag = |html| Some(Event::Html(CowStr::Borrowed(html)));
    let (before, after) = match event {
        Event::Start(Tag::Table(_)) => (tag("<div class=\"table\">"), None),
        Event::End(TagEnd::Table) => (None, tag("</div>\n")),
        _ => (None, None),
    };
    before.into_iter().chain([event]).chain(after)
}

#[cfg(test)]
mod tests {
    use super::{SOURCE, render};

    #[test]
    fn each_link_of_the_page_leads_to_one_of_its_headings() {
        let html = render(&SOURCE);
        let targets = html.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
        let is_heading = |id: &str| html.contains(&format!(" id=\"{id}\""));
        let (found, broken): (Vec<&str>, Vec<&str>) =
            targets.partition(|target| target.strip_prefix('#').is_some_and(is_heading));
        assert!(found.len() > 100 && broken.is_empty(), "{broken:?}");
    }

    #[test]
    fn headings_get_the_ids_that_links_use() {
        let html = render("## Frames & `ack`\n\n## Errors\n\n## Errors\n\n[up](#errors-1)");
        for part in ["<h2 id=\"frames--ack\">", "<h2 id=\"errors\">", "<h2 id=\"errors-1\">"] {
            assert!(html.contains(part), "{part}: {html}");
        }
    }

    #[test]
    fn tables_get_a_scrollable_box() {
        let html = render("| a |\n|---|\n| b |\n");
        assert!(html.starts_with("<div class=\"table\"><table>"), "{html}");
        assert!(html.trim_end().ends_with("</table>\n</div>"), "{html}");
    }
}
