//! Figures: measured values with their medians and goals.

/// Goal of a figure.
#[derive(Clone, Copy)]
pub(crate) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Goal {
    pub(crate) fn is_met(self, value: f64) -> bool {
        match self {
            Self::AtLeast(least) => value >= least,
            Self::AtMost(most) => value <= most,
        }
    }
}

/// Figure with the values of repeated measurements.
pub(crate) struct Figure {
    pub(crate) what: String,
    pub(crate) unit: &'static str,
    pub(crate) values: Vec<f64>,
    pub(crate) goal: Option<Goal>,
}

impl Figure {
    pub(crate) fn new(what: impl Into<String>, unit: &'static str, values: Vec<f64>) -> Self {
        Self { what: what.into(), unit, values, goal: None }
    }

    pub(crate) fn goal(self, goal: Goal) -> Self {
        Self { goal: Some(goal), ..self }
    }

    /// Returns the ratios to the values of the same runs in another figure.
    pub(crate) fn against(&self, other: &Self, what: String) -> Self {
        let ratios = self.values.iter().zip(&other.values).map(|(own, other)| own / other);
        Self::new(what, "×", ratios.collect())
    }

    pub(crate) fn median(&self) -> f64 {
        median(&self.values)
    }
}

/// Returns the median. For an even number of values, this is the mean of the two middle ones.
pub(crate) fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    match (sorted.len() / 2, sorted.len() % 2) {
        (0, 0) => f64::NAN,
        (middle, 1) => sorted[middle],
        (middle, _) => f64::midpoint(sorted[middle - 1], sorted[middle]),
    }
}

/// Line of a chart.
pub(crate) struct Series {
    pub(crate) name: String,
    pub(crate) points: Vec<(f64, f64)>,
}

/// Scale of an axis.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Scale {
    Linear,
    /// Logarithmic. Only values above 0 are visible.
    Log,
}

/// Line chart.
pub(crate) struct Chart {
    /// File name without extension.
    pub(crate) file: &'static str,
    pub(crate) title: String,
    pub(crate) x: (&'static str, Scale),
    pub(crate) y: (&'static str, Scale),
    pub(crate) series: Vec<Series>,
}

/// Results of one part.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) figures: Vec<Figure>,
    /// Header and rows of each table.
    pub(crate) tables: Vec<(Vec<&'static str>, Vec<Vec<String>>)>,
    pub(crate) charts: Vec<Chart>,
    pub(crate) notes: Vec<String>,
}

/// Results of repeated measurements with several values each, stored as columns.
#[derive(Default)]
pub(crate) struct Columns(Vec<Vec<f64>>);

impl Columns {
    pub(crate) fn push(&mut self, row: &[f64]) {
        self.0.resize(row.len(), Vec::new());
        for (column, value) in self.0.iter_mut().zip(row) {
            column.push(*value);
        }
    }

    pub(crate) fn take(&mut self, at: usize) -> Vec<f64> {
        self.0.get_mut(at).map(std::mem::take).unwrap_or_default()
    }

    pub(crate) fn medians(&self) -> Vec<f64> {
        self.0.iter().map(|column| median(column)).collect()
    }
}

/// Returns a number as text, with about three digits and with thousands separators.
pub(crate) fn short(value: f64) -> String {
    if !value.is_finite() {
        return "–".to_owned();
    }
    let digits = match value.abs() {
        whole if whole.fract() == 0.0 => 0,
        below if below < 1.0 => 3,
        below if below < 10.0 => 2,
        below if below < 100.0 => 1,
        _ => 0,
    };
    // Adding 0 removes the sign of a negative zero.
    let text = format!("{:.digits$}", value + 0.0);
    let (whole, rest) = text.split_once('.').unwrap_or((&text, ""));
    let mut out = String::new();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) && digit.is_ascii_digit() {
            out.push(',');
        }
        out.push(digit);
    }
    if !rest.is_empty() {
        out.push('.');
        out.push_str(rest);
    }
    out.replace("-,", "-")
}
