//! Stored data: the recorded data directories and archives of earlier releases open whole.
mod formats;
mod recording;
mod releases;
