//! Profile: the costs of a program by function, from the files of Callgrind and of `preload.c`.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::Context;

/// Entry points of mimalloc and of the C library's allocator.
const ALLOCATORS: [&str; 6] =
    ["mi_malloc_aligned", "mi_zalloc_aligned", "mi_realloc_aligned", "malloc", "calloc", "realloc"];
/// Number of callers that Callgrind records for an allocation.
const CALLERS: usize = 8;
/// Beginnings of the names of functions that allocate only for their callers.
const CONTAINERS: [&str; 5] = ["__rust", "alloc::", "core::", "hashbrown::", "bytes::"];

/// Amounts by function.
#[derive(Default)]
pub(super) struct Tally(BTreeMap<String, u64>);

/// Costs of all processes that were added.
#[derive(Default)]
pub(super) struct Profile {
    pub(super) instructions: Tally,
    /// Misses of the first caches, for instructions and for data.
    pub(super) near_misses: Tally,
    /// Misses of the second cache.
    pub(super) far_misses: Tally,
    pub(super) allocations: Tally,
    pub(super) copied_bytes: Tally,
    /// Instructions of each function and of all that it calls, by caller.
    callers: BTreeMap<String, Tally>,
}

impl Tally {
    pub(super) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Returns the functions with their amounts, the highest first.
    pub(super) fn ranked(&self) -> Vec<(&str, u64)> {
        let mut all: Vec<_> = self.0.iter().map(|(name, amount)| (&name[..], *amount)).collect();
        all.sort_by_key(|(_, amount)| std::cmp::Reverse(*amount));
        all
    }

    fn add(&mut self, function: &str, amount: u64) {
        *self.0.entry(function.to_owned()).or_default() += amount;
    }
}

impl Profile {
    /// Returns the options of Valgrind that `add_callgrind` relies on.
    pub(super) fn options() -> Vec<String> {
        // The sizes of the caches are fixed, so that all machines count alike.
        let fixed = "--quiet --tool=callgrind --cache-sim=yes --I1=32768,8,64 --D1=32768,8,64 \
                     --LL=1048576,16,64 --compress-strings=no --compress-pos=no";
        let callers = ALLOCATORS.map(|name| format!("--separate-callers{CALLERS}={name}"));
        fixed.split(' ').map(str::to_owned).chain(callers).collect()
    }

    /// Adds a file in the [format](https://valgrind.org/docs/manual/cl-format.html) of Callgrind.
    pub(super) fn add_callgrind(&mut self, text: &str) {
        let (mut object, mut function, mut callee, mut calls) = ("", "", "", None);
        for line in text.lines() {
            match line.split_once('=') {
                Some(("ob", name)) => object = name,
                Some(("fn", name)) => function = name,
                Some(("cfn", name)) => callee = name,
                Some(("calls", numbers)) => calls = numbers_of(numbers).next(),
                None if line.starts_with(|first: char| first.is_ascii_digit()) => {
                    // The first number is a line of the source.
                    let costs: Vec<u64> = numbers_of(line).skip(1).collect();
                    match calls.take() {
                        Some(count) => self.add_calls(function, callee, count, &costs),
                        None if object.ends_with("/preload.so") => {}
                        None => self.add_own(function, &costs),
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds the file of `write_copies` in `preload.c`.
    pub(super) fn add_copies(&mut self, text: &str, program: &Path) -> anyhow::Result<()> {
        let (places, bytes): (Vec<_>, Vec<_>) =
            text.lines().filter_map(|line| line.split_once(' ')).unzip();
        let mut lookup = Command::new("addr2line");
        lookup.args(["--functions", "--demangle", "--exe"]).arg(program).args(places);
        let found = lookup.output().context("cannot run addr2line: install binutils")?;
        anyhow::ensure!(found.status.success(), "addr2line cannot read {}", program.display());
        // Each name is followed by a line with the source file.
        for (function, bytes) in
            String::from_utf8_lossy(&found.stdout).lines().step_by(2).zip(bytes)
        {
            self.copied_bytes.add(function, bytes.parse()?);
        }
        Ok(())
    }

    /// Returns the caller for which a function does the most work.
    pub(super) fn main_caller(&self, function: &str) -> Option<&str> {
        Some(self.callers.get(function)?.ranked().first()?.0)
    }

    /// `costs` has the events `Ir Dr Dw I1mr D1mr D1mw ILmr DLmr DLmw`, without zeros at the end.
    fn add_own(&mut self, function: &str, costs: &[u64]) {
        let sum = |first, count| costs.iter().skip(first).take(count).sum();
        self.instructions.add(name_of(function), sum(0, 1));
        self.near_misses.add(name_of(function), sum(3, 3));
        self.far_misses.add(name_of(function), sum(6, 3));
    }

    fn add_calls(&mut self, caller: &str, callee: &str, count: u64, costs: &[u64]) {
        let callers = self.callers.entry(name_of(callee).to_owned()).or_default();
        callers.add(name_of(caller), costs.first().copied().unwrap_or_default());
        if ALLOCATORS.contains(&name_of(callee)) {
            let is_container = |name: &&str| {
                CONTAINERS.iter().any(|it| name.trim_start_matches('<').starts_with(it))
            };
            let owner = callee.split('\'').skip(1).find(|name| !is_container(name));
            self.allocations.add(owner.unwrap_or(caller), count);
        }
    }
}

/// Returns a function's name without the callers or the depth that Callgrind appends.
fn name_of(function: &str) -> &str {
    function.split('\'').next().unwrap_or(function)
}

fn numbers_of(line: &str) -> impl Iterator<Item = u64> {
    line.split(' ').filter_map(|number| number.parse().ok())
}
