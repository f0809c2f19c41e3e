use crate::needs::Needs;
use proptest::prelude::*;

use super::{
    PartialTextWithRealValue, RealToolResult, arbitrary_sample, assert_prediction_allows_real_output,
    check_samples_and_assert_enough_results_known, run_real_tool, run_system_and_busybox_tool,
};
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools::sed::SedCall;

/// Generates a basic or an extended regular expression.
pub(super) fn arbitrary_regex(is_extended: bool) -> impl Strategy<Value = String> {
    let operator = move |operator: &str| if is_extended { operator.to_owned() } else { format!("\\{operator}") };
    let atoms = &[
        "a",
        "b",
        "c",
        "x",
        " ",
        ".",
        "[ab]",
        "[^a]",
        "[[:digit:]]",
        "[a-c1]",
        "\\.",
        "#",
        "1",
        "-",
        "port",
        "\\s",
    ][..];
    let atom = prop::sample::select(atoms).prop_map(str::to_owned);
    let times = move || {
        prop_oneof![
            6 => Just(String::new()),
            2 => Just("*".to_owned()),
            1 => Just(operator("+")),
            1 => Just(operator("?")),
            1 => Just(format!("{}1,2{}", operator("{"), operator("}"))),
        ]
    };
    let body = atom.prop_recursive(3, 12, 3, move |inner| {
        let part = (inner.clone(), times()).prop_map(|(inner, times)| format!("{inner}{times}"));
        let row = prop::collection::vec(part, 1..4).prop_map(|parts| parts.concat());
        prop_oneof![
            3 => row,
            1 => (inner.clone(), times()).prop_map(move |(inner, times)| format!("{}{inner}{}{times}", operator("("), operator(")"))),
            1 => (inner.clone(), inner).prop_map(move |(first, second)| format!("{}{first}{}{second}{}", operator("("), operator("|"), operator(")"))),
        ]
    });
    (prop::sample::select(&["", "", "^"][..]), body, prop::sample::select(&["", "", "$"][..]))
        .prop_map(|(start, body, end)| format!("{start}{body}{end}"))
}

fn arbitrary_address(is_extended: bool) -> impl Strategy<Value = String> {
    let single = || {
        prop_oneof![
            3 => arbitrary_regex(is_extended).prop_map(|regex| format!("/{regex}/")),
            1 => prop::sample::select(&["1", "2", "3", "$"][..]).prop_map(str::to_owned),
        ]
    };
    prop_oneof![
        3 => Just(String::new()),
        3 => single(),
        1 => (single(), single()).prop_map(|(first, last)| format!("{first},{last}")),
        1 => single().prop_map(|address| format!("{address}!")),
    ]
}

fn arbitrary_command(is_extended: bool) -> impl Strategy<Value = String> {
    let with =
        prop::sample::select(&["", "x", "[&]", "\\1", "b\\1-", "port 1", "\\n", "\\&", "\\\\", "<\\2>", "\\/"][..]);
    let flags = prop::sample::select(&["", "", "g", "2", "p", "I", "gI"][..]);
    let function = prop_oneof![
        4 => (arbitrary_regex(is_extended), with, flags).prop_map(|(regex, with, flags)| format!("s/{regex}/{with}/{flags}")),
        1 => prop::sample::select(&["d", "p", "q", "a more", "i\\\nmore", "c other", "s,a,b,;s|b|c|"][..]).prop_map(str::to_owned),
    ];
    prop_oneof![
        8 => (arbitrary_address(is_extended), function).prop_map(|(address, function)| format!("{address}{function}")),
        1 => (arbitrary_regex(is_extended), arbitrary_regex(is_extended)).prop_map(|(first, second)| format!("/{first}/{{s/{second}/y/;s/a/b/}}")),
    ]
}

const LINES: &[&str] =
    &["a", "b", "c", "x", " ", "1", "-", ".", "#", "port", "ab", "\n", "\n", "aab", "[", "\\", "&", "A"];

/// A test case for `sed`: true for `-E`, true for `-n`, the commands, and the input.
type SedFlagsCommandsAndInput = (bool, bool, Vec<String>, PartialTextWithRealValue);

fn arbitrary_sed_test_case(lines: &'static [&'static str]) -> impl Strategy<Value = SedFlagsCommandsAndInput> {
    any::<bool>().prop_flat_map(move |is_extended| {
        let commands = prop::collection::vec(arbitrary_command(is_extended), 1..3);
        let is_quiet = prop::bool::weighted(0.2);
        (Just(is_extended), is_quiet, commands, arbitrary_sample(lines, 12))
    })
}

fn assert_real_sed_agrees_and_report_if_known(
    (is_extended, is_quiet, commands, input): SedFlagsCommandsAndInput,
) -> Option<bool> {
    let script = commands.join("\n");
    let mut words = Vec::new();
    if is_extended {
        words.push("-E");
    }
    if is_quiet {
        words.push("-n");
    }
    words.push(&script);
    let arguments: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
    let program = SedCall::parse_arguments(&arguments)?.program;
    let output = program.map(|program| program.apply_to_text(&input.text));
    for real in run_system_and_busybox_tool("sed", &words, &input.real) {
        if let Some(output) = &output {
            assert_eq!(real.status, Some(0), "{words:?}");
            assert_prediction_allows_real_output(output, &real, &(&words, &input));
        }
    }
    input.is_known().then(|| output.is_some_and(|output| output.as_known_str().is_some()))
}

#[test]
fn sed_output_agrees_with_real_tools() {
    check_samples_and_assert_enough_results_known(
        arbitrary_sed_test_case(LINES),
        40,
        assert_real_sed_agrees_and_report_if_known,
    );
}

/// Uses random sequences of `sed` syntax as the script, which may be invalid.
#[test]
fn sed_parsing_agrees_with_real_tools() {
    let pieces = &[
        "s", "/", "/", "/", "a", "b", "\\", "&", "g", "p", "d", ";", "{", "}", "1", "$", ",", "!", "^", "*", "[", "]",
        "\\(", "\\)", "(", ")", "|", "\n", " ", "s/a/b/", "/a/", "q", "#", "\\1", "\\n", "+", "?", "i", "c", "n", "=",
        "~", "0", "2", "I",
    ];
    check_samples_and_assert_enough_results_known(
        (arbitrary_sample(pieces, 7), any::<bool>()),
        0,
        |(script, is_extended)| {
            let script = script.text.as_known_str().map(str::to_owned)?;
            assert_real_sed_agrees_and_report_if_known((
                is_extended,
                false,
                vec![script],
                PartialTextWithRealValue::from_known("ab\nb/a\n\nc\n"),
            ))
        },
    );
}

/// Runs a real `sed` on a temporary file that contains `content`, and returns the file's content afterwards; `None` if
/// the tool is not installed or the file can't be used.
fn edit_with_real_sed(tool: &[&str], words: &[&str], content: &str) -> Option<String> {
    let folder =
        std::env::temp_dir().join(format!("sed-oracle-{}-{:?}", std::process::id(), std::thread::current().id()));
    std::fs::create_dir_all(&folder).ok()?;
    let file = folder.join("file");
    std::fs::write(&file, content).ok()?;
    let mut command_line = tool.to_vec();
    command_line.extend(words);
    let path = file.to_str()?;
    command_line.push(path);
    run_real_tool(&command_line, "")?;
    let edited = std::fs::read_to_string(&file).ok();
    std::fs::remove_dir_all(&folder).ok()?;
    edited
}

#[test]
fn sed_in_place_agrees_with_real_tools() {
    check_samples_and_assert_enough_results_known(arbitrary_sed_test_case(LINES), 40, |(_, _, commands, input)| {
        let script = commands.join("\n");
        let words = ["-i", "-E", &script];
        let arguments: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
        let program = SedCall::parse_arguments(&arguments)?.program;
        let output = program.map(|program| program.apply_to_text(&input.text));
        for tool in [&["sed"][..], &["busybox", "sed"]] {
            let (Some(output), Some(edited)) = (&output, edit_with_real_sed(tool, &words, &input.real)) else { break };
            assert_prediction_allows_real_output(
                output,
                &RealToolResult { output: Some(edited), status: None },
                &(&words, &input),
            );
        }
        input.is_known().then(|| output.is_some_and(|output| output.as_known_str().is_some()))
    });
}

#[test]
fn sed_substitutes_unknown_words() {
    let words = prop::sample::select(&["a", "/data", "a/g", "a/p/b", "a/w/nonexistent/x", "b/e", "a:b", "a|b"][..]);
    let delimiters = prop::sample::select(&["/", "|", ",", ":"][..]);
    let flags = prop::sample::select(&["", "g"][..]);
    check_samples_and_assert_enough_results_known(
        (arbitrary_regex(false), words, delimiters, flags, arbitrary_sample(LINES, 8)),
        0,
        |(regex, word, delimiter, flags, input)| {
            if regex.contains(delimiter) || word.contains('|') {
                return None;
            }
            let real = format!("s{delimiter}{regex}{delimiter}x{word}{delimiter}{flags}");
            let mut script = PartialText::from(format!("s{delimiter}{regex}{delimiter}x"));
            script.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
            script.push_str(delimiter);
            script.push_str(flags);
            let program = SedCall::parse_arguments(&["-i".into(), script])?.program;
            let output = program.map(|program| program.apply_to_text(&input.text));
            for tool in [&["sed"][..], &["busybox", "sed"]] {
                let (Some(output), Some(edited)) = (&output, edit_with_real_sed(tool, &["-i", &real], &input.real))
                else {
                    break;
                };
                assert_prediction_allows_real_output(
                    output,
                    &RealToolResult { output: Some(edited), status: None },
                    &(&real, &input),
                );
            }
            None
        },
    );
}
