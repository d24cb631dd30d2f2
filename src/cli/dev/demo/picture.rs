//! Pictures of the demonstration: a mountain lake, computed and encoded as PNG.
//!
//! Lengths are fractions of the picture's shorter side. `x` grows to the right from the middle, and
//! `up` grows from the shore to the sky.

use std::io::Write;

use flate2::write::ZlibEncoder;
use flate2::{Compression, Crc};

/// Red, green and blue, each 0 to 255.
type Colour = [f32; 3];

/// Size and light of a picture.
pub(super) struct Scene {
    /// Width in pixels.
    pub(super) width: u16,
    /// Height in pixels.
    pub(super) height: u16,
    /// Colours of the sky: at the horizon, in the middle and at the top.
    sky: [Colour; 3],
    /// Colour of the nearest mountains and of deep water.
    shade: Colour,
    /// Position of the sun: `x` and `up`.
    sun: (f32, f32),
}

/// Sunset, as a photo in a conversation.
pub(super) const EVENING: Scene = Scene {
    width: 960,
    height: 640,
    sky: [[255.0, 205.0, 130.0], [240.0, 135.0, 125.0], [70.0, 75.0, 150.0]],
    shade: [30.0, 32.0, 72.0],
    sun: (0.17, 0.27),
};

/// Sunrise, upright for a story.
pub(super) const MORNING: Scene = Scene {
    width: 540,
    height: 960,
    sky: [[255.0, 228.0, 180.0], [165.0, 210.0, 225.0], [60.0, 130.0, 200.0]],
    shade: [16.0, 62.0, 80.0],
    sun: (0.15, 0.33),
};

const SUNLIGHT: Colour = [255.0, 248.0, 220.0];
const SUN_RADIUS: f32 = 0.045;
const HUT: Colour = [150.0, 58.0, 50.0];
const LAMP: Colour = [255.0, 214.0, 120.0];
/// Position `x` of the hut.
const HUT_AT: f32 = -0.24;
/// Part of the picture above the shore.
const LAND: f32 = 0.6;
/// Mountain ranges, the farthest first: mean height, and share of `shade` in the colour.
const RANGES: [(f32, f32); 3] = [(0.25, 0.3), (0.17, 0.52), (0.09, 0.75)];
/// Distance between two trees.
const TREE_SPACING: f32 = 0.017;

impl Scene {
    /// Computes the picture.
    pub(super) fn png(&self) -> Vec<u8> {
        let shore = (f32::from(self.height) * LAND) as usize;
        let columns: Vec<Column> = (0..self.width).map(|at| self.column(at)).collect();
        let mut rows: Vec<Vec<Colour>> = (0..shore)
            .map(|row| (shore - row) as f32 * self.pixel())
            .map(|up| columns.iter().map(|column| self.land(column, up)).collect())
            .collect();
        for below in 0..usize::from(self.height) - shore {
            rows.push(self.water(&rows[..shore], below));
        }
        encode(self.width, self.height, &rows)
    }

    /// Returns the length of a pixel.
    fn pixel(&self) -> f32 {
        1.0 / f32::from(self.width.min(self.height))
    }

    fn column(&self, at: u16) -> Column {
        let x = (f32::from(at) - f32::from(self.width) / 2.0) * self.pixel();
        // A valley keeps the sun in sight.
        let valley = 1.0 - 0.4 * (-((x - self.sun.0) / 0.2).powi(2)).exp();
        let ranges = RANGES.map(|(height, _)| height * valley * (1.0 + ridge(x, height * 53.0)));
        Column { x, ranges, forest: forest(x) }
    }

    /// Returns the colour of a point above the shore.
    fn land(&self, column: &Column, up: f32) -> Colour {
        let cover = |inside: f32| (inside / self.pixel() + 0.5).clamp(0.0, 1.0);
        let [horizon, middle, top] = self.sky;
        let altitude = up / (f32::from(self.height) * LAND * self.pixel());
        let sky = mix(mix(horizon, middle, altitude * 2.5 - 0.5), top, altitude * 2.0 - 1.0);
        let from_sun = (column.x - self.sun.0).hypot(up - self.sun.1);
        let glow = 0.75 * (-from_sun * 8.0).exp();
        let mut colour = mix(sky, SUNLIGHT, glow.max(cover(SUN_RADIUS - from_sun)));
        for (height, (_, depth)) in column.ranges.iter().zip(RANGES) {
            if up < height + self.pixel() {
                let rock = mix(mix(middle, top, 0.4), self.shade, depth);
                let mist = 0.3 * (1.0 - up / height) * (1.0 - depth) + 0.5 * glow;
                colour = mix(colour, mix(rock, horizon, mist), cover(height - up));
            }
        }
        colour = mix(colour, self.shade, cover(column.forest - up));
        let aside = (column.x - HUT_AT).abs();
        if aside < 0.07 {
            let roof = (0.082 - aside * 0.75 - up).min(up - 0.04);
            let windows = (0.007 - (aside - 0.018).abs()).min(0.008 - (up - 0.024).abs());
            colour = mix(colour, HUT, cover((0.042 - aside).min(0.042 - up).min(up - 0.005)));
            colour = mix(colour, mix(self.shade, HUT, 0.35), cover(roof));
            colour = mix(colour, LAMP, cover(windows));
        }
        colour
    }

    /// Returns a row of the lake: the reflection of the land, moved by waves.
    fn water(&self, land: &[Vec<Colour>], below: usize) -> Vec<Colour> {
        let down = below as f32 * self.pixel();
        let mirrored = &land[land.len().saturating_sub(below + 1)];
        // Waves near the viewer look larger.
        let phase = 150.0 * (down + 0.01).sqrt();
        let colour = |at: usize| {
            let x = at as f32 * self.pixel();
            let wave = (phase + 1.5 * (x * 7.0).sin()).sin() + 0.6 * (phase * 2.3 + x * 11.0).sin();
            let source = at as f32 + wave * (0.001 + down * 0.035) / self.pixel();
            let reflected = mirrored[(source as usize).min(mirrored.len() - 1)];
            mix(reflected, self.shade, 0.16 + down * 0.55 + wave * 0.025)
        };
        (0..mirrored.len()).map(colour).collect()
    }
}

/// Heights of the landscape in one column of pixels.
struct Column {
    x: f32,
    ranges: [f32; 3],
    forest: f32,
}

/// Returns the relative deviation of a mountain range from its mean height.
fn ridge(x: f32, seed: f32) -> f32 {
    [(3.1, 0.5), (7.3, 0.26), (17.0, 0.1), (41.0, 0.04), (97.0, 0.015)]
        .iter()
        .map(|(rate, size)| size * (0.6 - (x * rate + seed * rate).sin().abs()))
        .sum()
}

/// Returns the height of the trees on the shore. They are tallest around the hut.
fn forest(x: f32) -> f32 {
    let nearest = (x / TREE_SPACING).round();
    let tree = |number: f32| {
        let trunk = number * TREE_SPACING;
        let grove = 0.025 + 0.075 * (-((trunk - HUT_AT + 0.08) / 0.22).powi(2)).exp();
        grove * (1.0 + 0.3 * (number * number * 1.7).sin()) - 4.0 * (x - trunk).abs()
    };
    [nearest - 1.0, nearest, nearest + 1.0].map(tree).into_iter().fold(0.008, f32::max)
}

/// Blends two colours. `share` of the second one is limited to 0 to 1.
fn mix(from: Colour, to: Colour, share: f32) -> Colour {
    let share = share.clamp(0.0, 1.0);
    [
        from[0] + (to[0] - from[0]) * share,
        from[1] + (to[1] - from[1]) * share,
        from[2] + (to[2] - from[2]) * share,
    ]
}

/// Encodes rows of pixels as PNG with 8 bits for each of red, green and blue.
fn encode(width: u16, height: u16, rows: &[Vec<Colour>]) -> Vec<u8> {
    /// Filter that stores each byte as its difference from the pixel to its left.
    const SUB: u8 = 1;
    let mut filtered = Vec::new();
    for row in rows {
        filtered.push(SUB);
        let mut left = [0_u8; 3];
        for colour in row {
            for (left, value) in left.iter_mut().zip(colour) {
                filtered.push((*value as u8).wrapping_sub(*left));
                *left = *value as u8;
            }
        }
    }
    let mut packer = ZlibEncoder::new(Vec::new(), Compression::fast());
    let packed = packer.write_all(&filtered).and_then(|()| packer.finish());
    let packed = packed.expect("writing into a vector cannot fail");
    let [width, height] = [width, height].map(|side| u32::from(side).to_be_bytes());
    let header = [&width[..], &height, &[8, 2, 0, 0, 0]].concat();
    let mut png = b"\x89PNG\r\n\x1a\n".to_vec();
    for (name, data) in [(b"IHDR", header), (b"IDAT", packed), (b"IEND", Vec::new())] {
        let mut sum = Crc::new();
        sum.update(name);
        sum.update(&data);
        let length = (data.len() as u32).to_be_bytes();
        png.extend([&length[..], name, &data, &sum.sum().to_be_bytes()].concat());
    }
    png
}
