use std::fs::{File, metadata, symlink_metadata};

use proptest::prelude::*;

use super::{
    PartialTextWithRealValue, arbitrary_sample, check_samples_and_assert_enough_results_known, partial_texts,
    real_values, run_in_real_shells,
};
use crate::shell::dialect::Dialect;
use crate::shell::tools::test::{ConditionResult, FileTests, evaluate_test};

/// Answers the file operators of `test` from this machine's real file system.
pub(super) struct RealFiles;

impl FileTests for RealFiles {
    fn exists(&self, path: &str) -> Option<bool> {
        Some(metadata(path).is_ok())
    }
    fn is_file(&self, path: &str) -> Option<bool> {
        Some(metadata(path).is_ok_and(|file| file.is_file()))
    }
    fn is_folder(&self, path: &str) -> Option<bool> {
        Some(metadata(path).is_ok_and(|file| file.is_dir()))
    }
    fn is_non_empty_file(&self, path: &str) -> Option<bool> {
        Some(metadata(path).is_ok_and(|file| file.len() > 0))
    }
    fn is_readable(&self, path: &str) -> Option<bool> {
        Some(File::open(path).is_ok())
    }
    fn is_writable(&self, _: &str) -> Option<bool> {
        None
    }
    fn is_executable(&self, _: &str) -> Option<bool> {
        None
    }
    fn is_symlink(&self, path: &str) -> Option<bool> {
        Some(symlink_metadata(path).is_ok_and(|file| file.is_symlink()))
    }
}

const WORDS: &[&str] = &[
    "=",
    "!=",
    "==",
    "-eq",
    "-ne",
    "-lt",
    "-gt",
    "-ge",
    "-le",
    "-a",
    "-o",
    "!",
    "(",
    ")",
    "-z",
    "-n",
    "-f",
    "-d",
    "-e",
    "-s",
    "-L",
    "-r",
    "-w",
    "-x",
    "<",
    ">",
    "-nt",
    "-t",
    "-v",
    "-ef",
    "=~",
    "a",
    "b",
    "",
    "5",
    "-5",
    "+5",
    "05",
    " 5",
    "5x",
    "0x5",
    "99999999999999999999",
    "/etc/passwd",
    "/etc",
    "/dev/null",
    "/nonexistent",
    "]",
    "-",
    "--",
    "-Q",
    "-ff",
];

fn compare_with_shells(name: &str, words: &[PartialTextWithRealValue], dialect: Dialect) -> Option<bool> {
    let truth = evaluate_test(name, &partial_texts(words), dialect, &RealFiles);
    let expected = match truth {
        ConditionResult::True => Some(0),
        ConditionResult::False => Some(1),
        ConditionResult::Error => Some(2),
        ConditionResult::Unknown => None,
    };
    for real in run_in_real_shells(dialect, &format!("{name} \"$@\""), &real_values(words)) {
        assert!(expected.is_none() || expected == real.status, "{words:?} gives {truth:?} but is {real:?}");
    }
    words.iter().all(PartialTextWithRealValue::is_known).then_some(truth != ConditionResult::Unknown)
}

fn arbitrary_words(max_words: usize) -> impl Strategy<Value = Vec<PartialTextWithRealValue>> {
    prop::collection::vec(arbitrary_sample(WORDS, 1), 0..=max_words)
}

/// Generates the arguments of a valid unary or binary `test`, which may be negated.
fn arbitrary_comparison() -> impl Strategy<Value = Vec<PartialTextWithRealValue>> {
    let operand = || arbitrary_sample(&["a", "b", "ab", "5", "6", "", "/etc"], 2);
    let binary = prop::sample::select(&["=", "!=", "-eq", "-ne", "-lt", "-gt", "-le", "-ge"][..])
        .prop_map(PartialTextWithRealValue::from_known);
    let unary = prop::sample::select(&["-z", "-n", "-f", "-d", "-e", "-s", "-h"][..])
        .prop_map(PartialTextWithRealValue::from_known);
    let plain = prop_oneof![
        (operand(), binary, operand()).prop_map(|(lhs, operator, rhs)| vec![lhs, operator, rhs]),
        (unary, operand()).prop_map(|(operator, word)| vec![operator, word]),
    ];
    (any::<bool>(), plain).prop_map(|(is_negated, mut words)| {
        if is_negated {
            words.insert(0, PartialTextWithRealValue::from_known("!"));
        }
        words
    })
}

#[test]
fn test_agrees_with_the_shells_on_any_words() {
    for dialect in [Dialect::Posix, Dialect::Bash] {
        check_samples_and_assert_enough_results_known(arbitrary_words(3), 70, |words| {
            compare_with_shells("test", &words, dialect)
        });
        check_samples_and_assert_enough_results_known(arbitrary_words(6), 30, |words| {
            compare_with_shells("test", &words, dialect)
        });
    }
}

#[test]
fn brackets_must_be_closed() {
    check_samples_and_assert_enough_results_known(arbitrary_words(3), 40, |words| {
        compare_with_shells("[", &words, Dialect::Posix)
    });
}

#[test]
fn test_agrees_with_the_shells_on_comparisons() {
    check_samples_and_assert_enough_results_known(arbitrary_comparison(), 97, |words| {
        compare_with_shells("test", &words, Dialect::Posix)
    });
    let connector = prop::sample::select(&["-a", "-o"][..]).prop_map(PartialTextWithRealValue::from_known);
    let more = prop::collection::vec((connector, arbitrary_comparison()), 1..3);
    check_samples_and_assert_enough_results_known((arbitrary_comparison(), more), 25, |(mut words, more)| {
        for (connector, comparison) in more {
            words.push(connector);
            words.extend(comparison);
        }
        compare_with_shells("test", &words, Dialect::Posix)
    });
}
