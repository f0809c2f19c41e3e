//! Each encoding, byte order mark and invalid byte, through `check`, `fix` and `fix -`.

use std::fs;
use std::io::Write as _;

use assert_cmd::Command;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::values::{CHART, DEFAULTS, TEMPLATE};
use super::{CACHE, EDIT_ONLY, fixed};
use crate::support::command::{piped, root};
use crate::support::repository::{REDIS, Repository};
use crate::support::settings::NEWEST_RULESET;

const SERVICE: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\n---\n";

type Encode = fn(&str) -> Vec<u8>;

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    // `¤` stands for half of a surrogate pair.
    text.encode_utf16().map(|unit| if unit == 0xA4 { 0xD800 } else { unit }).flat_map(to_bytes).collect()
}

fn marked_utf16(text: &str) -> Vec<u8> {
    utf16(&format!("\u{FEFF}{text}"), u16::to_le_bytes)
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|letter| u8::try_from(letter).unwrap()).collect()
}

/// Returns the rule and place of each finding of `check`, and its standard error.
fn check(bytes: &[u8]) -> (Vec<Value>, String) {
    let answer = piped(&["check", "-", "-o", "json"], bytes);
    let report = answer.json();
    let findings = report["findings"].as_array().unwrap();
    assert!(!findings.is_empty(), "{}", answer.err);
    (findings.iter().map(|found| json!([found["rule"], found["line"], found["column"]])).collect(), answer.err)
}

/// Runs `fix` on a file and `fix -` on a stream. Returns the exit code, the resulting bytes and standard error of each.
fn fix_file_and_stream(bytes: &[u8]) -> [(i32, Vec<u8>, String); 2] {
    let repository = Repository::new(&[]);
    let file = repository.root().join("cache.yaml");
    fs::write(&file, bytes).unwrap();
    let answer = repository.plimsoll(&format!("fix cache.yaml {}", EDIT_ONLY.join(" ")));
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.current_dir(root()).env_clear().args(["fix", "-", "--ruleset", NEWEST_RULESET]).args(EDIT_ONLY);
    let stream = command.write_stdin(bytes).output().unwrap();
    [
        (answer.code, fs::read(&file).unwrap(), answer.err),
        (stream.status.code().unwrap(), stream.stdout, String::from_utf8(stream.stderr).unwrap()),
    ]
}

#[test]
fn each_encoding_has_the_same_findings_and_is_kept() {
    let encodings: [Encode; 4] = [
        |text| text.as_bytes().to_vec(),
        |text| format!("\u{FEFF}{text}").into_bytes(),
        marked_utf16,
        |text| utf16(&format!("\u{FEFF}{text}"), u16::to_be_bytes),
    ];
    // A U+FFFD that the file really has is no invalid byte.
    let text = format!("# \u{FFFD} \u{1F600}\n{CACHE}").replace('\n', "\r\n");
    let plain = check(text.as_bytes());
    for encode in encodings {
        assert_eq!(check(&encode(&text)), plain);
        for (code, bytes, err) in fix_file_and_stream(&encode(&text)) {
            assert_eq!((code, bytes), (0, encode(&fixed(&text))), "{err}");
        }
    }
}

#[test]
fn invalid_bytes_are_checked_as_kubectl_reads_them_and_never_edited() {
    let encodings: [(Encode, &str); 3] = [
        (latin1, "UTF-8"),
        (|text| [b"\xEF\xBB\xBF".to_vec(), latin1(text)].concat(), "UTF-8"),
        (marked_utf16, "UTF-16"),
    ];
    let sound = CACHE.replace('é', "e");
    let in_comment = sound.replace("cafe", "caf¤");
    let in_value = sound.replace("shop}", "shop, annotations: {team: caf¤}}");
    let (findings, _) = check(sound.as_bytes());
    for (encode, name) in encodings {
        for (text, line, has_note) in [(&in_comment, 12, false), (&in_value, 3, true)] {
            let bytes = encode(text);
            let (found, err) = check(&bytes);
            assert_eq!((&found, err.contains("so kubectl replaces it")), (&findings, has_note), "{err}");
            let [file, stream] = fix_file_and_stream(&bytes);
            assert_eq!((file.0, &file.1, stream.0), (1, &bytes, 1), "{}{}", file.2, stream.2);
            assert!(file.2.contains(&format!("not fixed: line {line} has bytes that are not {name}")), "{}", file.2);
            assert!(stream.1.is_empty() || stream.1 == bytes, "{}", stream.2);
            for err in [file.2, stream.2] {
                assert!(err.contains(&format!("line {line}")) && err.contains("as UTF-8"), "{err}");
            }
        }
    }
}

#[test]
fn invalid_bytes_are_no_error_where_nothing_needs_a_fix() {
    let input = latin1(&fixed(CACHE));
    for (code, bytes, err) in fix_file_and_stream(&input) {
        assert_eq!((code, &bytes), (0, &input), "{err}");
    }
}

#[test]
fn a_redis_that_is_not_text_fails_the_run_and_stays_as_it_is() {
    let marked = format!("\u{FEFF}{CACHE}");
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(CACHE.as_bytes()).unwrap();
    let inputs: [Vec<u8>; 5] = [
        utf16(CACHE, u16::to_le_bytes),
        utf16(CACHE, u16::to_be_bytes),
        marked.chars().flat_map(|letter| u32::from(letter).to_le_bytes()).collect(),
        marked.chars().flat_map(|letter| u32::from(letter).to_be_bytes()).collect(),
        gzip.finish().unwrap(),
    ];
    for input in inputs {
        let repository = Repository::new(&[("sound.yaml", REDIS)]);
        fs::write(repository.root().join("cache.yaml"), &input).unwrap();
        let checked = repository.check(". -o json");
        assert_eq!(checked.json()["unreadRedis"], 1, "{}", checked.err);
        let [file, stream] = fix_file_and_stream(&input);
        assert_eq!((file.0, file.1, stream.0, stream.1), (1, input, 1, Vec::new()), "{}{}", file.2, stream.2);
        for err in [checked.err, file.2, stream.2] {
            assert!(err.contains("is not UTF-8 text on line") && err.contains("save it as UTF-8"), "{err}");
        }
    }
}

#[test]
fn a_redis_that_was_appended_in_another_encoding_fails_the_run() {
    for input in [
        [SERVICE.as_bytes().to_vec(), utf16(CACHE, u16::to_le_bytes)].concat(),
        // Of these two, the one with an even length is valid UTF-16.
        [marked_utf16(SERVICE), CACHE.as_bytes().to_vec()].concat(),
        [marked_utf16(SERVICE), format!("{CACHE}\n").into_bytes()].concat(),
    ] {
        for (code, bytes, err) in fix_file_and_stream(&input) {
            assert!(code == 1 && err.contains("save it as UTF-8"), "{err}");
            assert!(bytes.is_empty() || bytes == input);
        }
        let answer = piped(&["check", "-"], input);
        assert!(answer.code == 1 && answer.err.contains("save it as UTF-8"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn helm_values_keep_their_encoding_or_are_left_with_the_cause() {
    let release = "# café\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata:\n  name: redis\nspec:\n  \
                   chart:\n    spec: {chart: redis, version: 20.3.0, sourceRef: {kind: HelmRepository, name: charts}}\n";
    let store = [
        ("store/redis/Chart.yaml", CHART),
        ("store/redis/values.yaml", DEFAULTS),
        ("store/redis/templates/all.yaml", TEMPLATE),
    ];
    let Some(repository) = Repository::with_tools("fix::encodings::helm_values", &store) else { return };
    let file = repository.root().join("redis.yaml");
    let [plain, wide, invalid] = [release.as_bytes().to_vec(), marked_utf16(release), latin1(release)].map(|bytes| {
        fs::write(&file, bytes).unwrap();
        let answer = repository.plimsoll(&format!("fix . --charts store {}", EDIT_ONLY.join(" ")));
        (fs::read(&file).unwrap(), answer.out)
    });
    let edited = String::from_utf8(plain.0).unwrap();
    assert!(edited.contains("maxmemory 144mb"), "{}", plain.1);
    assert_eq!(wide.0, marked_utf16(&edited), "{}", wide.1);
    assert_eq!(invalid.0, latin1(release));
    let words: Vec<&str> = invalid.1.split_whitespace().collect();
    assert!(words.join(" ").contains("line 1 has bytes that are not UTF-8"), "{}", invalid.1);
}
