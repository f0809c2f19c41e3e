use proptest::prelude::*;

use super::{
    PartialTextWithRealValue, arbitrary_sample, assert_prediction_allows_real_output,
    assert_prediction_allows_real_status, check_samples_and_assert_enough_results_known, partial_texts, real_values,
    run_in_real_shells,
};
use crate::shell::dialect::Dialect;
use crate::shell::tools::echo::simulate_echo;
use crate::shell::tools::printf::evaluate_printf;

const DIALECTS: [Dialect; 2] = [Dialect::Posix, Dialect::Bash];

const ECHOED: &[&str] = &[
    "-n", "-e", "-E", "-ne", "-eE", "-", "--", "a", "b c", "0", "7", "\\n", "\\t", "\\\\", "\\c", "\\0101", "\\101",
    "\\x41", "\\e", "\\", "\\q", "\\.", "\\\"", "é", "%s", "\\u0041", "x", "n", "\n",
];

const FORMATS: &[&str] = &[
    "%s", "%s\\n", "%d", "%i", "%5d", "%-5d|", "%05d", "%+d", "% d", "%.3d", "%x", "%X", "%o", "%u", "%c", "%b", "%5s",
    "%-5s|", "%.2s", "%5.1s", "%%", "%q", "%(x)T", "%", "%5", "%z", "\\n", "\\t", "\\101", "\\0101", "\\\\", "\\\"",
    "\\'", "\\e", "\\x41", "\\c", "\\q", "\\", "\\%", "a", "port ", "é", "-", "--", "-v", "%*d", "%#x", "%.0d", "%e",
    "%ld", "1",
];

const PRINTED: &[&str] = &[
    "",
    "a",
    "abc",
    "5",
    "-5",
    "0",
    "010",
    "0x1f",
    "08",
    "12",
    "'a",
    " 5",
    "5 ",
    "+5",
    "\\n",
    "\\c",
    "\\0101",
    "é",
    "-n",
    "9223372036854775807",
    "99999999999999999999",
    "1e3",
];

/// Asserts that the simulated `echo` agrees with the real shells, and returns true if its output is known. Returns
/// `None` for a sample with unknown pieces. One with a backslash in such a piece is not compared, because the
/// simulation assumes that there is none.
fn assert_real_echo_agrees_and_report_if_known(words: &[PartialTextWithRealValue], dialect: Dialect) -> Option<bool> {
    if words.iter().any(PartialTextWithRealValue::has_backslash_in_unknown_piece) {
        return None;
    }
    let output = simulate_echo(&partial_texts(words), dialect);
    for real in run_in_real_shells(dialect, "echo \"$@\"", &real_values(words)) {
        assert_prediction_allows_real_output(&output, &real, &words);
    }
    words.iter().all(PartialTextWithRealValue::is_known).then(|| output.as_known_str().is_some())
}

#[test]
fn echo_agrees_with_the_shells() {
    for dialect in DIALECTS {
        check_samples_and_assert_enough_results_known(
            prop::collection::vec(arbitrary_sample(ECHOED, 3), 0..4),
            25,
            |words| assert_real_echo_agrees_and_report_if_known(&words, dialect),
        );
    }
}

#[test]
fn echo_output_is_known_for_common_words() {
    let words = &["maxmemory", "1gb", "port 6379", "-x", "a=b", "# redis", "\"\"", "/data", "\n"];
    for dialect in DIALECTS {
        check_samples_and_assert_enough_results_known(
            prop::collection::vec(arbitrary_sample(words, 3), 0..4),
            100,
            |words| assert_real_echo_agrees_and_report_if_known(&words, dialect),
        );
    }
}

fn assert_real_printf_agrees_and_report_if_known(words: &[PartialTextWithRealValue], dialect: Dialect) -> Option<bool> {
    let printed = evaluate_printf(&partial_texts(words), dialect);
    for real in run_in_real_shells(dialect, "printf \"$@\"", &real_values(words)) {
        assert_prediction_allows_real_output(&printed.output, &real, &words);
        assert_prediction_allows_real_status(printed.status, &real, &words);
    }
    words.iter().all(PartialTextWithRealValue::is_known).then(|| printed.output.as_known_str().is_some())
}

#[test]
fn printf_agrees_with_the_shells() {
    for dialect in DIALECTS {
        let arguments = prop::collection::vec(arbitrary_sample(PRINTED, 1), 0..4);
        check_samples_and_assert_enough_results_known(
            (arbitrary_sample(FORMATS, 4), arguments),
            15,
            |(format, arguments)| {
                let mut words = vec![format];
                words.extend(arguments);
                assert_real_printf_agrees_and_report_if_known(&words, dialect)
            },
        );
    }
}

#[test]
fn printf_output_is_known_for_common_formats() {
    let formats = &["%s", "%s\\n", "maxmemory %s\\n", "%d", "%5d", "%x", "\\t", "%%", "a b", "%-4s", "%.2s", "%b"];
    for dialect in DIALECTS {
        let arguments = prop::collection::vec(arbitrary_sample(&["5", "12", "010", "-3"], 1), 1..4);
        check_samples_and_assert_enough_results_known(
            (arbitrary_sample(formats, 4), arguments),
            70,
            |(format, arguments)| {
                let mut words = vec![format];
                words.extend(arguments);
                assert_real_printf_agrees_and_report_if_known(&words, dialect)
            },
        );
    }
}
