//! SVG elements: parts of the charts of chaos runs and benchmarks.

pub const INK: &str = "#222222";
pub const GREY: &str = "#dddddd";

/// Starts a white picture with a title. The caller adds the end tag `</svg>`.
pub fn sheet((width, height): (f64, f64), title: &str) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" font-family=\"sans-serif\">\n\
         <title>{title}</title>\n\
         <rect width=\"{width}\" height=\"{height}\" fill=\"#ffffff\"/>\n",
        title = escape(title)
    )
}

/// Draws a straight line.
pub fn line((x1, y1): (f64, f64), (x2, y2): (f64, f64), color: &str) -> String {
    format!(
        "<line x1=\"{x1:.1}\" y1=\"{y1:.1}\" x2=\"{x2:.1}\" y2=\"{y2:.1}\" stroke=\"{color}\"/>\n"
    )
}

/// Draws text that starts, ends or is centred at this position.
pub fn text((x, y): (f64, f64), anchor: &str, size: u32, text: &str) -> String {
    format!(
        "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"{anchor}\" font-size=\"{size}\" \
         fill=\"{INK}\">{}</text>\n",
        escape(text)
    )
}

/// Draws a horizontal grid line with its label on the left.
pub fn tick_of_height((left, right): (f64, f64), y: f64, label: &str) -> String {
    line((left, y), (right, y), GREY) + &text((left - 6.0, y + 4.0), "end", 11, label)
}

/// Draws a tick below the horizontal axis, with its label.
pub fn tick_of_foot(x: f64, foot: f64, label: &str) -> String {
    line((x, foot), (x, foot + 5.0), INK) + &text((x, foot + 18.0), "middle", 11, label)
}

/// Draws the horizontal and the vertical axis.
pub fn axes((left, right): (f64, f64), (top, foot): (f64, f64)) -> String {
    line((left, foot), (right, foot), INK) + &line((left, top), (left, foot), INK)
}

/// Escapes text for an element.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            char if char.is_control() || matches!(char, '\u{fffe}' | '\u{ffff}') => out.push(' '),
            char => out.push(char),
        }
    }
    out
}
