//! `plimsoll fix`: the bytes that it writes, the files that it refuses, its laws, and Helm.

mod advice;
mod caution_law;
mod chart_commands;
mod command;
mod commands_law;
mod deployed;
mod deployed_law;
mod diffs;
mod encodings;
mod files;
mod hashes;
mod held;
mod helm;
mod installs;
mod large_steps;
mod laws;
mod layouts;
mod losses;
mod memory;
mod namesakes;
mod one_restart;
mod opstree;
mod overlays;
mod own_file;
mod owners_values;
mod printed;
mod repository;
mod restarts;
mod sealed;
mod sizes_law;
mod stand_ins;
mod suggested;
mod templates;
mod unseen_readers;
mod values;

use std::fs;

use crate::support::command::{Answer, fix_stream, root};
use crate::support::repository::{Repository, answer};

/// A Deployment whose request is below its limit, and that has no maxmemory.
const CACHE: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: shop}
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [--save, \"\"]
          resources:
            requests: {memory: 512Mi} # café
            limits: {memory: 1Gi}
";

/// The options of the tests of how text is edited: nothing is held back, and `baseline` writes the fewest values.
const EDIT_ONLY: [&str; 2] = ["--new", "--profile=baseline"];

/// Returns a text in which [`CACHE`] is fixed.
fn fixed(text: &str) -> String {
    text.replace("512Mi", "1Gi").replace("\"\"]", "\"\", --maxmemory, 768mb]")
}

/// Returns the text before and after the edits that are marked in it as `«old¦new»`.
fn split_marks(marked: &str) -> [String; 2] {
    let mut pieces = marked.split('«');
    let start = pieces.next().unwrap();
    let [mut before, mut after] = [start.to_owned(), start.to_owned()];
    for piece in pieces {
        let (edit, rest) = piece.split_once('»').unwrap();
        let (old, new) = edit.split_once('¦').unwrap();
        before.extend([old, rest]);
        after.extend([new, rest]);
    }
    [before, after]
}

/// Runs `fix` twice in a repository whose files mark every byte that is to change. Returns the first answer.
#[track_caller]
fn fixes_marked(test: &str, arguments: &str, files: &[(&str, &str)]) -> Option<Answer> {
    let repository = Repository::with_tools(test, &[])?;
    for (name, marked) in files {
        repository.write(name, &split_marks(marked)[0]);
    }
    let mut first = None;
    for _ in 0..2 {
        let mut command = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        let answer = answer(command.arg("fix").args(arguments.split_whitespace()));
        for (name, marked) in files {
            let text = fs::read_to_string(repository.root().join(name)).unwrap();
            assert_eq!(text, split_marks(marked)[1], "{name}\n{}{}", answer.out, answer.err);
        }
        first.get_or_insert(answer);
    }
    first
}

/// Like [`fixes_marked`], with [`EDIT_ONLY`].
#[track_caller]
fn edits_marked(test: &str, arguments: &str, files: &[(&str, &str)]) -> Option<Answer> {
    fixes_marked(test, &format!("{arguments} {}", EDIT_ONLY.join(" ")), files)
}

fn edit_stream(options: &[&str], manifests: impl Into<Vec<u8>>) -> Answer {
    fix_stream(&[options, &EDIT_ONLY].concat(), manifests)
}

/// Each file of `tests/fixtures/fix` begins with a line of options, and marks every byte that is to change.
#[test]
fn fix_changes_exactly_the_bytes_marked_in_each_fixture() {
    let entries: Vec<_> = fs::read_dir(root().join("tests/fixtures/fix")).unwrap().collect();
    assert!(entries.len() > 10);
    for entry in entries {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let (command, marked) = text.split_once('\n').unwrap();
        let options: Vec<&str> = command.split(' ').skip(1).collect();
        for newline in ["\n", "\r\n"] {
            let [before, after] = split_marks(&marked.replace('\n', newline));
            for input in [&before, &after] {
                let answer = edit_stream(&options, input.as_str());
                assert_eq!((answer.code, &answer.out), (0, &after), "{}: {}", path.display(), answer.err);
            }
        }
    }
}
