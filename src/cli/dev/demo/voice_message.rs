//! Voice message of the demonstration: a few plucked chords, computed and encoded as WAV.

use std::f32::consts::TAU;

/// Samples in a second.
const RATE: usize = 16_000;
/// Samples from one note to the next.
const STEP: usize = RATE * 27 / 100;
/// Samples for which a note sounds.
const RING: usize = RATE * 2;
/// Samples between the strings of the last chord.
const STRUM: usize = RATE / 25;
/// Parts of the recording whose loudness a message has.
const PARTS: usize = 64;

/// Notes of G major, E minor, C major and D major, as MIDI numbers. They are plucked one by one.
const PLUCKED: [[u8; 6]; 4] = [
    [55, 62, 67, 71, 74, 71],
    [52, 59, 64, 67, 71, 67],
    [48, 60, 64, 67, 72, 76],
    [50, 57, 62, 66, 69, 74],
];
/// Notes of the last chord.
const STRUMMED: [u8; 5] = [43, 55, 62, 67, 71];

/// Recording with one channel. Its samples are between -1 and 1.
pub(super) struct Tune(Vec<f32>);

impl Tune {
    /// Computes the recording.
    pub(super) fn play() -> Self {
        let plucked = PLUCKED.as_flattened();
        let last_chord = plucked.len() * STEP;
        let mut samples = vec![0.0; last_chord + STRUMMED.len() * STRUM + RING];
        for (index, note) in plucked.iter().enumerate() {
            let force = if index % PLUCKED[0].len() == 0 { 1.0 } else { 0.6 };
            pluck(&mut samples[index * STEP..][..RING], *note, force);
        }
        for (index, note) in STRUMMED.iter().enumerate() {
            pluck(&mut samples[last_chord + index * STRUM..][..RING], *note, 0.55);
        }
        let gain = 0.7 / peak(&samples);
        Self(samples.iter().map(|sample| sample * gain).collect())
    }

    /// Returns the length in milliseconds.
    pub(super) fn length_ms(&self) -> u64 {
        (self.0.len() * 1_000 / RATE) as u64
    }

    /// Returns the loudness of equal parts, 0 to 255 each.
    pub(super) fn loudness(&self) -> Vec<u8> {
        let parts = self.0.chunks(self.0.len().div_ceil(PARTS));
        parts.map(|part| (peak(part) * 255.0) as u8).collect()
    }

    /// Encodes the recording as WAV with 16 bits for each sample.
    pub(super) fn wav(&self) -> Vec<u8> {
        let (length, rate) = (self.0.len() as u32 * 2, RATE as u32);
        let mut wav = [
            &b"RIFF"[..],
            &(36 + length).to_le_bytes(),
            b"WAVEfmt ",
            // Length of the format, PCM, one channel.
            &[16, 0, 0, 0, 1, 0, 1, 0],
            &rate.to_le_bytes(),
            &(rate * 2).to_le_bytes(),
            // Bytes and bits of a sample.
            &[2, 0, 16, 0],
            b"data",
            &length.to_le_bytes(),
        ]
        .concat();
        let whole = |sample: &f32| ((sample * f32::from(i16::MAX)) as i16).to_le_bytes();
        wav.extend(self.0.iter().flat_map(whole));
        wav
    }
}

/// Adds the sound of a string: a tone with overtones, of which the higher ones fade sooner.
fn pluck(samples: &mut [f32], note: u8, force: f32) {
    let pitch = 440.0 * ((f32::from(note) - 69.0) / 12.0).exp2();
    let length = samples.len() as f32 / RATE as f32;
    for (index, sample) in samples.iter_mut().enumerate() {
        let time = index as f32 / RATE as f32;
        // A sudden start or end would click.
        let edges = (time / 0.004).min((length - time) / 0.3).min(1.0);
        for (overtone, share) in [(1.0, 1.0), (2.0, 0.45), (3.0, 0.22), (4.0, 0.1)] {
            let fading = (-time * (1.0 + 1.2 * overtone)).exp();
            *sample += force * edges * share * fading * (TAU * pitch * overtone * time).sin();
        }
    }
}

fn peak(samples: &[f32]) -> f32 {
    samples.iter().fold(0.0, |peak, sample| sample.abs().max(peak))
}
