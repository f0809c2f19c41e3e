use proptest::prelude::*;

use super::sed::arbitrary_regex;
use super::{
    PartialTextWithRealValue, arbitrary_known_text, arbitrary_sample, assert_prediction_allows_real_output,
    assert_prediction_allows_real_status, check_samples_and_assert_enough_results_known, partial_texts, real_values,
    run_real_tool, run_system_and_busybox_tool,
};
use crate::left_out::left_out;
use crate::shell::text::PartialText;
use crate::shell::tools::filters;

const LINES: &[&str] = &[
    "a", "b", "c", "x", " ", "  ", "1", "-", ".", ":", ",", "#", "/", "port", "ab", "\n", "\n", "\t", "[", "\\", "A",
    "12", "é",
];

fn assert_real_tools_agree_and_report_if_known(
    program: &str,
    arguments: &[PartialTextWithRealValue],
    input: &PartialTextWithRealValue,
) -> Option<bool> {
    let filtered = filters::run_filter(program, &partial_texts(arguments), &input.text)?;
    for real in run_system_and_busybox_tool(program, &real_values(arguments), &input.real) {
        assert_prediction_allows_real_output(&filtered.output, &real, &(program, arguments, input));
        assert_prediction_allows_real_status(filtered.status, &real, &(program, arguments, input));
    }
    let is_known = input.is_known() && arguments.iter().all(PartialTextWithRealValue::is_known);
    is_known.then(|| filtered.output.as_known_str().is_some())
}

fn assert_literal_call_agrees_and_report_if_known(
    program: &str,
    words: &[&str],
    input: &PartialTextWithRealValue,
) -> Option<bool> {
    let arguments: Vec<PartialTextWithRealValue> =
        words.iter().map(|word| PartialTextWithRealValue::from_known(word)).collect();
    assert_real_tools_agree_and_report_if_known(program, &arguments, input)
}

#[test]
fn grep_agrees_with_real_tools() {
    let flags = prop::sample::select(&["-v", "-i", "-q", "-c", "-x", "-n", "-vc", "-m1", "-s", "-h", "-e", "--"][..]);
    let patterns = any::<bool>().prop_flat_map(|is_extended| (Just(is_extended), arbitrary_regex(is_extended)));
    check_samples_and_assert_enough_results_known(
        (prop::option::of(flags), patterns, arbitrary_sample(LINES, 12)),
        75,
        |(flag, (is_extended, regex), input)| {
            let mut words = if is_extended { vec!["-E"] } else { Vec::new() };
            words.extend(flag);
            words.push(&regex);
            assert_literal_call_agrees_and_report_if_known("grep", &words, &input)
        },
    );
    check_samples_and_assert_enough_results_known(
        (arbitrary_known_text(LINES, 3), arbitrary_sample(LINES, 12)),
        60,
        |(literal, input)| {
            assert_literal_call_agrees_and_report_if_known("grep", &["-F", "--", &literal], &input)?;
            assert_literal_call_agrees_and_report_if_known("fgrep", &["-ix", "-e", &literal], &input)
        },
    );
}

#[test]
fn grep_only_matching_agrees_with_real_tools() {
    check_samples_and_assert_enough_results_known(
        (arbitrary_regex(true), arbitrary_sample(LINES, 12)),
        50,
        |(regex, input)| assert_literal_call_agrees_and_report_if_known("grep", &["-oE", &regex], &input),
    );
}

const COMMON_OF_TR: &[&[&str]] = &[
    &["a-z", "A-Z"],
    &["-d", "\\n"],
    &["-d", "\\r\\n "],
    &["-s", " "],
    &[",", "\\n"],
    &["-cd", "[:alnum:]"],
    &["[:lower:]", "[:upper:]"],
    &["-s", " ", "\\n"],
    &[":", " "],
];

#[test]
fn tr_agrees_with_real_tools() {
    let pieces = &[
        "a",
        "b",
        "c",
        "a-c",
        "A-C",
        "0-9",
        "[:alpha:]",
        "[:digit:]",
        "[:space:]",
        "[:upper:]",
        "[:lower:]",
        "\\n",
        "\\t",
        " ",
        ":",
        "/",
        "-",
        "\\\\",
        "[",
        "]",
        "\\012",
        "c-a",
        "é",
        ".",
        "_",
        "[a*3]",
        "[=a=]",
        "\\q",
    ];
    let flags = prop::sample::select(&["", "", "-d", "-s", "-c", "-cd", "-ds", "-C", "-cs"][..]);
    check_samples_and_assert_enough_results_known(
        (
            flags,
            arbitrary_known_text(pieces, 3),
            prop::option::of(arbitrary_known_text(pieces, 3)),
            arbitrary_sample(LINES, 10),
        ),
        4,
        |(flag, first_set, second_set, input)| {
            let mut words = if flag.is_empty() { Vec::new() } else { vec![flag] };
            words.push(&first_set);
            words.extend(second_set.as_deref());
            assert_literal_call_agrees_and_report_if_known("tr", &words, &input)
        },
    );
    let common = prop::sample::select(COMMON_OF_TR);
    check_samples_and_assert_enough_results_known((common, arbitrary_sample(LINES, 10)), 100, |(words, input)| {
        assert_literal_call_agrees_and_report_if_known("tr", words, &input)
    });
}

#[test]
fn cut_agrees_with_real_tools() {
    let lists = || prop::sample::select(&["1", "2", "1,3", "2-", "-2", "3,1", "2-3", "0", "-", "1-1,2", "3-2", ""][..]);
    let delimiters = prop::sample::select(&[":", ",", " ", "a", "::", "-", ""][..]);
    check_samples_and_assert_enough_results_known(
        (lists(), delimiters, any::<bool>(), arbitrary_sample(LINES, 12)),
        30,
        |(list, delimiter, is_strict, input)| {
            let mut words = vec!["-d", delimiter, "-f", list];
            if is_strict {
                words.push("-s");
            }
            assert_literal_call_agrees_and_report_if_known("cut", &words, &input)
        },
    );
    check_samples_and_assert_enough_results_known(
        (lists(), prop::sample::select(&["-c", "-b", "-f"][..]), arbitrary_sample(LINES, 12)),
        30,
        |(list, flag, input)| assert_literal_call_agrees_and_report_if_known("cut", &[flag, list], &input),
    );
}

const ENDS: &[&[&str]] = &[
    &["-1"],
    &["-n", "2"],
    &["-n2"],
    &["-n", "-1"],
    &["-n", "+2"],
    &["-c", "3"],
    &["-c", "+2"],
    &["-c", "-2"],
    &["-n", "0"],
    &[],
    &["-q"],
    &["-3"],
    &["-n", "1k"],
    &["-n+1"],
    &["-n", "+0"],
    &["-n", "x"],
];

#[test]
fn head_and_tail_agree_with_real_tools() {
    let words = prop::sample::select(ENDS);
    check_samples_and_assert_enough_results_known(
        (words, prop::sample::select(&["head", "tail"][..]), arbitrary_sample(LINES, 14)),
        50,
        |(words, name, input)| assert_literal_call_agrees_and_report_if_known(name, words, &input),
    );
}

const COUNTS: &[&[&str]] = &[&["-l"], &["-c"], &["-w"], &[], &["-lw"], &["-m"]];

#[test]
fn wc_agrees_with_real_tools() {
    let words = prop::sample::select(COUNTS);
    check_samples_and_assert_enough_results_known((words, arbitrary_sample(LINES, 14)), 40, |(words, input)| {
        assert_literal_call_agrees_and_report_if_known("wc", words, &input)
    });
}

#[test]
fn basename_and_dirname_agree_with_real_tools() {
    let pieces = &["/", "/", "a", "b.conf", "etc", ".", "-", "//", "redis.conf", " "];
    let names = prop::sample::select(&["basename", "dirname"][..]);
    check_samples_and_assert_enough_results_known(
        (
            names,
            arbitrary_sample(pieces, 5),
            prop::option::weighted(0.3, arbitrary_sample(&[".conf", "a", "conf", "/", "-"], 1)),
        ),
        70,
        |(name, path, suffix)| {
            let mut arguments = vec![path];
            arguments.extend(suffix);
            assert_real_tools_agree_and_report_if_known(name, &arguments, &PartialTextWithRealValue::default())
        },
    );
}

#[test]
fn seq_agrees_with_real_tools() {
    let pieces = &["1", "2", "3", "10", "0", "-1", "-2", "05", "1.5", "x", "", "-s,", "-w", "7"];
    check_samples_and_assert_enough_results_known((1..30_i32, 1..9_i32, 0..60_i32), 100, |(first, step, last)| {
        let (first, step, last) = (first.to_string(), step.to_string(), last.to_string());
        assert_literal_call_agrees_and_report_if_known("seq", &[&last], &PartialTextWithRealValue::default())?;
        assert_literal_call_agrees_and_report_if_known(
            "seq",
            &[&last, &format!("-{step}"), &first],
            &PartialTextWithRealValue::default(),
        )?;
        assert_literal_call_agrees_and_report_if_known(
            "seq",
            &["-s,", &first, &step, &last],
            &PartialTextWithRealValue::default(),
        )
    });
    check_samples_and_assert_enough_results_known(
        prop::collection::vec(arbitrary_known_text(pieces, 1), 0..4),
        2,
        |words| {
            let arguments: Vec<PartialTextWithRealValue> =
                words.iter().map(|word| PartialTextWithRealValue::from_known(word)).collect();
            assert_real_tools_agree_and_report_if_known("seq", &arguments, &PartialTextWithRealValue::default())
        },
    );
}

#[test]
fn expr_agrees_with_real_tools() {
    let pieces = &[
        "1",
        "2",
        "3",
        "0",
        "-1",
        "05",
        "a",
        "abc",
        "",
        "+",
        "-",
        "*",
        "/",
        "%",
        "=",
        "!=",
        "<",
        ">",
        "<=",
        ">=",
        "|",
        "&",
        "(",
        ")",
        ":",
        "a.*",
        "\\(a\\)",
        "length",
        "match",
        "x*",
        "b",
        "a\\(b*\\)",
        "00",
        "9223372036854775807",
    ];
    check_samples_and_assert_enough_results_known(
        prop::collection::vec(arbitrary_known_text(pieces, 1), 0..6),
        5,
        |words| {
            let arguments: Vec<PartialTextWithRealValue> =
                words.iter().map(|word| PartialTextWithRealValue::from_known(word)).collect();
            assert_real_tools_agree_and_report_if_known("expr", &arguments, &PartialTextWithRealValue::default())
        },
    );
}

#[test]
fn expr_computes_and_matches_as_real_tools_do() {
    let numbers = || prop::sample::select(&["1", "2", "10", "0", "-3", "64"][..]);
    let operators = || prop::sample::select(&["+", "-", "*", "/", "%", "=", "<", ">=", "|", "&", "!="][..]);
    check_samples_and_assert_enough_results_known(
        (numbers(), operators(), numbers(), operators(), numbers()),
        80,
        |(first, first_operator, second, second_operator, third)| {
            assert_literal_call_agrees_and_report_if_known(
                "expr",
                &[first, first_operator, second, second_operator, third],
                &PartialTextWithRealValue::default(),
            )
        },
    );
    check_samples_and_assert_enough_results_known(
        (arbitrary_known_text(&["a", "b", "1", "redis-"], 4), arbitrary_regex(false)),
        70,
        |(string, regex)| {
            assert_literal_call_agrees_and_report_if_known(
                "expr",
                &[&format!("x{string}"), ":", &format!("x{regex}")],
                &PartialTextWithRealValue::default(),
            )
        },
    );
}

#[test]
fn awk_agrees_with_real_tools() {
    let guards = prop_oneof![
        3 => Just(String::new()),
        2 => arbitrary_regex(true).prop_map(|regex| format!("/{regex}/")),
        1 => arbitrary_regex(true).prop_map(|regex| format!("!/{regex}/ ")),
        1 => prop::sample::select(&["NR==2", "NR == 1 ", "NR>1"][..]).prop_map(str::to_owned),
    ];
    let actions = prop::sample::select(
        &[
            "{print $1}",
            "{ print $2 }",
            "{print}",
            "{print $NF}",
            "{print $1, $2}",
            "{print $1\":\"$2}",
            "{print $0; exit}",
            "",
            "{print $3 \"x\" ;}",
            "{print NR}",
            "{print $(1)}",
            "{print $1 $2}",
        ][..],
    );
    let separators = prop::sample::select(&["", "", ":", ",", " ", "|", ".", "-", "/", "\\t", "ab", "x"][..]);
    check_samples_and_assert_enough_results_known(
        (guards, actions, separators, arbitrary_sample(LINES, 12)),
        40,
        |(guard, action, separator, input)| {
            let program = format!("{guard}{action}");
            if program.is_empty() {
                return None;
            }
            let mut words = if separator.is_empty() { Vec::new() } else { vec!["-F", separator] };
            words.push(&program);
            assert_literal_call_agrees_and_report_if_known("awk", &words, &input)
        },
    );
}

#[test]
fn envsubst_agrees_with_the_real_tool() {
    let pieces =
        &["$", "$PORT", "${PORT}", "${", "}", "PORT", "$UNSET", "a", " ", "\n", "$5", "\\", "${PORT", "_", "é"];
    check_samples_and_assert_enough_results_known(
        (arbitrary_sample(pieces, 6), prop::option::of(arbitrary_known_text(pieces, 2))),
        95,
        |(input, format)| {
            let arguments: Vec<PartialText> = format.iter().map(|format| format.as_str().into()).collect();
            let variables = |name: &str| (name == "PORT").then(|| "6379".into());
            let filtered = filters::simulate_envsubst(&arguments, &input.text, &variables);
            let mut words = vec!["env", "PORT=6379", "envsubst"];
            words.extend(format.as_deref());
            match run_real_tool(&words, &input.real) {
                Some(real) if real.status != Some(127) => {
                    assert_prediction_allows_real_output(&filtered.output, &real, &(&words, &input));
                }
                _ => left_out("the comparison with envsubst", "envsubst is not installed; it is part of gettext"),
            }
            input.is_known().then(|| filtered.output.as_known_str().is_some())
        },
    );
}
