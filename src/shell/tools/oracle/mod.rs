//! Compares the simulated commands with the real tools: dash, busybox, bash, coreutils, GNU sed and grep, and mawk.
//!
//! Each sample is a text that may have unknown pieces, together with a real value for it. The real tool's output for
//! the real value must be among the outputs that the simulation allows. A tool that is not installed is skipped.

mod arithmetic;
mod bounds;
mod condition;
mod filters;
mod output;
mod pattern;
mod read_fields;
mod sed;
mod split;
mod test;

use crate::needs::Needs;
use std::fmt::Debug;
use std::io::{Read, Write};
use std::process::{Child, Stdio};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use crate::left_out::left_out;
use crate::shell::dialect::Dialect;
use crate::shell::testing::command_for_installed_program;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};

/// The number of samples that a test draws. The variables `ORACLE_CASES` and `ORACLE_SEED` override the number and the
/// seed.
const CASES: u32 = 48;

/// A text that may have unknown pieces, with a concrete value that the real tool receives.
#[derive(Debug, Clone, Default)]
pub(super) struct PartialTextWithRealValue {
    pub(super) text: PartialText,
    pub(super) real: String,
}

impl PartialTextWithRealValue {
    pub(super) fn is_known(&self) -> bool {
        self.text.as_known_str().is_some()
    }

    /// Returns true if the real value has a backslash inside an unknown piece.
    pub(super) fn has_backslash_in_unknown_piece(&self) -> bool {
        let count = |text: &str| text.matches('\\').count();
        let known_count: usize = self
            .text
            .pieces()
            .iter()
            .map(|piece| if let TextPiece::Known(known) = piece { count(known) } else { 0 })
            .sum();
        count(&self.real) > known_count
    }

    pub(super) fn from_known(text: &str) -> Self {
        Self { text: text.into(), real: text.to_owned() }
    }

    pub(super) fn push(&mut self, more: &Self) {
        self.text.push_text(&more.text);
        self.real.push_str(&more.real);
    }
}

pub(super) fn partial_texts(samples: &[PartialTextWithRealValue]) -> Vec<PartialText> {
    samples.iter().map(|sample| sample.text.clone()).collect()
}

pub(super) fn real_values(samples: &[PartialTextWithRealValue]) -> Vec<&str> {
    samples.iter().map(|sample| sample.real.as_str()).collect()
}

/// Generates a concatenation of up to `max_pieces` pieces, each either taken from `pieces` or unknown.
pub(super) fn arbitrary_sample(
    pieces: &'static [&'static str],
    max_pieces: usize,
) -> impl Strategy<Value = PartialTextWithRealValue> {
    let known = prop::sample::select(pieces).prop_map(PartialTextWithRealValue::from_known);
    let piece = prop_oneof![12 => known, 1 => arbitrary_unknown_piece()];
    prop::collection::vec(piece, 0..=max_pieces).prop_map(|pieces| {
        let mut sample = PartialTextWithRealValue::default();
        for piece in &pieces {
            sample.push(piece);
        }
        sample
    })
}

/// Generates a fully known concatenation of up to `max_pieces` of `pieces`.
pub(super) fn arbitrary_known_text(
    pieces: &'static [&'static str],
    max_pieces: usize,
) -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(pieces), 0..=max_pieces).prop_map(|pieces| pieces.concat())
}

/// Generates one unknown piece, with a real value that fits its shape.
pub(super) fn arbitrary_unknown_piece() -> impl Strategy<Value = PartialTextWithRealValue> {
    let shaped = |shape: TextShape| {
        move |real: &str| PartialTextWithRealValue {
            text: UnknownPiece::new(shape, Needs::Budget).into(),
            real: real.to_owned(),
        }
    };
    prop_oneof![
        prop::sample::select(&["a", "6379", "redis-0", "a.b", "10.0.0.1:6379", "/data", "n", "c", "0", "ab", "/"][..])
            .prop_map(shaped(TextShape::Word)),
        prop::sample::select(&["", "a", "-n", "*", "a,b", "&", "\\", "x=1", "(", "!", "é", "/"][..])
            .prop_map(shaped(TextShape::Field)),
        prop::sample::select(&["", "a b", "-e", "a\\nb", "$x", " ", "a/b", "[", "b|c", "# a"][..])
            .prop_map(shaped(TextShape::Line)),
        prop::sample::select(&["", "a", "a\nb", "\n", "a\n", "\na b\n", "-n"][..]).prop_map(shaped(TextShape::Any)),
    ]
}

/// The output and the exit status of a real tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RealToolResult {
    /// The standard output; `None` if it is not UTF-8, contains a NUL or never ends.
    pub(super) output: Option<String>,
    pub(super) status: Option<i32>,
}

/// Runs a real tool with only `PATH` in its environment; `None` if the tool is not installed and may be skipped.
pub(super) fn run_real_tool(words: &[&str], input: &str) -> Option<RealToolResult> {
    let (program, arguments) = words.split_first()?;
    let path = std::env::var("PATH").unwrap_or_default();
    let mut command = command_for_installed_program(program);
    command.args(arguments).env_clear().env("PATH", path);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    match command.spawn() {
        Ok(child) => Some(feed_input_and_wait(child, input)),
        Err(error) => {
            left_out("the comparison with real tools", &format!("{program} does not start: {error}"));
            None
        }
    }
}

fn feed_input_and_wait(mut child: Child, input: &str) -> RealToolResult {
    // A tool may exit without reading its input, so a write error is ignored.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    // Some tools, such as `seq`, may print without end, so the output is capped.
    let max_bytes = 1 << 21;
    let mut bytes = Vec::new();
    child.stdout.take().unwrap().take(max_bytes).read_to_end(&mut bytes).unwrap();
    let is_endless = bytes.len() as u64 == max_bytes;
    if is_endless {
        let _ = child.kill();
    }
    let status = child.wait().unwrap().code();
    let output = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0') && !is_endless);
    RealToolResult { output, status }
}

/// Returns the command lines of the real shells that implement `dialect`.
pub(super) fn list_real_shells(dialect: Dialect) -> &'static [&'static [&'static str]] {
    match dialect {
        Dialect::Posix => &[&["dash"], &["busybox", "sh"], &["bash"], &["bash", "--posix"]],
        Dialect::Bash => &[&["bash"]],
    }
}

/// Runs `script` with `arguments` in each real shell of `dialect`.
pub(super) fn run_in_real_shells(dialect: Dialect, script: &str, arguments: &[&str]) -> Vec<RealToolResult> {
    let mut results = Vec::new();
    for shell in list_real_shells(dialect) {
        let mut words = shell.to_vec();
        words.extend(["-c", script, "sh"]);
        words.extend(arguments);
        results.extend(run_real_tool(&words, ""));
    }
    results
}

/// Runs both the system's version and the busybox version of the tool `name`.
pub(super) fn run_system_and_busybox_tool(name: &str, arguments: &[&str], input: &str) -> Vec<RealToolResult> {
    let mut results = Vec::new();
    for tool in [&[name][..], &["busybox", name]] {
        let mut words = tool.to_vec();
        words.extend(arguments);
        results.extend(run_real_tool(&words, input));
    }
    results
}

/// Asserts that the real tool's output is a possible value of the predicted `output`.
#[track_caller]
pub(super) fn assert_prediction_allows_real_output(output: &PartialText, real: &RealToolResult, test_case: &dyn Debug) {
    match &real.output {
        Some(text) => assert!(output.may_equal(text), "{test_case:?}\n  gives {output:?}\n  but is {text:?}"),
        // A `PartialText` can't represent the real output, so the prediction must be unknown.
        None => assert!(output.as_known_str().is_none(), "{test_case:?}\n  gives {output:?}\n  but is no text"),
    }
}

/// Asserts that the predicted exit `status`, if it is known, agrees with the real tool's.
#[track_caller]
pub(super) fn assert_prediction_allows_real_status(status: Option<bool>, real: &RealToolResult, test_case: &dyn Debug) {
    if let Some(status) = status {
        assert_eq!(Some(status), real.status.map(|code| code == 0), "{test_case:?}\n  {real:?}");
    }
}

/// Draws samples from `strategy` and runs `check` on each. `check` returns true if the simulated result was known, or
/// `None` if the sample does not count. At least `min_known_percent` of the counted results must be known.
pub(super) fn check_samples_and_assert_enough_results_known<T: Debug>(
    strategy: impl Strategy<Value = T>,
    min_known_percent: u32,
    check: impl Fn(T) -> Option<bool>,
) {
    let number = |name: &str| std::env::var(name).ok().and_then(|value| value.parse().ok());
    let cases = number("ORACLE_CASES").map_or(CASES, |cases: u64| u32::try_from(cases).unwrap());
    let seed = RngSeed::Fixed(number("ORACLE_SEED").unwrap_or(7));
    let config =
        Config { cases, rng_seed: seed, failure_persistence: None, max_shrink_iters: 400, ..Config::default() };
    let (known, counted) = (std::cell::Cell::new(0), std::cell::Cell::new(0));
    let result = TestRunner::new(config).run(&strategy, |sample| {
        if let Some(is_known) = check(sample) {
            counted.set(counted.get() + 1);
            known.set(known.get() + u32::from(is_known));
        }
        Ok(())
    });
    if let Err(error) = result {
        panic!("{error}");
    }
    let (known, counted): (u32, u32) = (known.get(), counted.get());
    assert!(known * 100 >= min_known_percent * counted, "only {known} of {counted} are known");
}
