//! Runs scripts in a small fake container, and checks the server starts that the interpreter predicts.

use crate::needs::Needs;
use std::collections::BTreeMap;

use crate::budget::Meter;
use crate::shell::run::call::ExpandedCommand;
use crate::shell::run::content::FileContent;
use crate::shell::run::interpreter::Interpreter;
use crate::shell::run::shared::CopyOnWrite;
use crate::shell::run::start::{AfterServerStart, ScriptOutcome};
use crate::shell::run::state::ShellState;
use crate::shell::run::world::{ContainerAtStartup, ImageCommandBehaviour, PathEntry};
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};

mod allowed;
mod generate;
mod generated;

/// A fake container with a read-only directory `/cfg`, a directory `/data` of unknown content, and environment
/// variables.
#[derive(Default)]
struct FakeContainer {
    /// The path prefix of `/cfg` and `/data`, so that a real shell can run the same script in a temporary directory.
    root: String,
    files: BTreeMap<String, String>,
    variables: BTreeMap<String, String>,
    meter: Meter,
}

impl ContainerAtStartup for FakeContainer {
    fn budget_meter(&self) -> &Meter {
        &self.meter
    }

    fn look_up_path(&self, path: &str) -> PathEntry {
        let inner = path.strip_prefix(&self.root).unwrap_or(path);
        match self.files.get(inner) {
            Some(text) => PathEntry::File(FileContent::from_mounted_file(path, text.as_str().into())),
            None if inner.starts_with("/cfg/") || inner.starts_with("/none") => PathEntry::Missing,
            None if ["/", "/cfg", "/data", "/tmp"].contains(&inner) => PathEntry::Folder,
            None => PathEntry::Unknown(Needs::thing("{} of the image").with(path)),
        }
    }

    fn list_folder_if_known_and_unchangeable(&self, folder: &str) -> Option<Vec<String>> {
        let inner = folder.strip_prefix(&self.root).unwrap_or(folder);
        let mut names = Vec::new();
        for path in self.files.keys() {
            names.extend(path.strip_prefix("/cfg/").map(str::to_owned));
        }
        (inner == "/cfg").then_some(names)
    }

    fn is_in_read_only_mount(&self, path: &str) -> bool {
        path.strip_prefix(&self.root).unwrap_or(path).starts_with("/cfg")
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        let inner = path.strip_prefix(&self.root).unwrap_or(path);
        (!inner.starts_with("/image")).then_some(!self.is_in_read_only_mount(path))
    }

    fn is_executable(&self, path: &str) -> bool {
        !path.ends_with("plain.sh")
    }

    fn to_volume_qualified_path(&self, path: &str) -> String {
        path.to_owned()
    }

    fn look_up_volume_qualified_path(&self, location: &str) -> PathEntry {
        self.look_up_path(location)
    }

    fn environment_variable(&self, name: &str) -> PartialText {
        let shape = if name == "HOSTNAME" { TextShape::Word } else { TextShape::Any };
        let unknown = || UnknownPiece::new(shape, Needs::variable(name)).into();
        self.variables.get(name).map_or_else(unknown, |value| PartialText::from(value.as_str()))
    }

    fn is_variable_certainly_unset(&self, name: &str) -> bool {
        name == "NONE"
    }

    fn shape_implied_by_variable_name(&self, name: &str) -> TextShape {
        if name.ends_with("_HOST") { TextShape::Word } else { TextShape::Any }
    }

    fn find_known_image_command(&self, name: &str, _arguments: &[PartialText]) -> Option<ImageCommandBehaviour> {
        (name == "replace_in_file").then_some(ImageCommandBehaviour::ReplacesInFile)
    }
}

impl FakeContainer {
    fn with_root(root: &str) -> Self {
        let mut world = Self { root: root.to_owned(), ..Self::default() };
        world.files.insert("/cfg/redis.conf".to_owned(), "maxmemory 1gb\nport 6379\n".to_owned());
        world.files.insert("/cfg/words.sh".to_owned(), "W=words\nf() { echo f $1; }\n".to_owned());
        world.variables.insert("PORT".to_owned(), "6380".to_owned());
        world
    }

    fn run_script(&self, shell: &str, script: &str) -> ScriptOutcome {
        self.run_script_with_interpreter(Interpreter::new(self), shell, script)
    }

    /// Runs `script` and keeps the execution paths of its branches separate instead of joining them.
    fn run_script_with_separate_paths(&self, shell: &str, script: &str) -> ScriptOutcome {
        self.run_script_with_interpreter(Interpreter::with_separate_execution_paths(self), shell, script)
    }

    fn run_script_with_interpreter(&self, mut runner: Interpreter, shell: &str, script: &str) -> ScriptOutcome {
        let words = [shell, "-c", script].map(PartialText::from).to_vec();
        let state = ShellState::new(Some(format!("{}/data", self.root)), CopyOnWrite::default());
        let end = runner.run_container_command(ExpandedCommand::from_container_command_and_args(words), state);
        runner.into_outcome(end)
    }
}

fn run_in_fake_container(shell: &str, script: &str) -> ScriptOutcome {
    FakeContainer::with_root("").run_script(shell, script)
}

/// Formats `text` with its shape, such as `<Word>`, in place of each unknown piece.
fn format_text(text: &PartialText) -> String {
    let mut shown = String::new();
    for piece in text.pieces() {
        match piece {
            TextPiece::Known(known) => shown.push_str(known),
            TextPiece::Unknown(unknown) => shown.extend(["<", &format!("{:?}", unknown.shape), ">"]),
        }
    }
    shown
}

/// Asserts the command line of each predicted server start, followed by `?` and each missing input.
#[track_caller]
fn assert_starts(shell: &str, script: &str, expected: &[&str]) {
    assert_eq!(format_starts(&run_in_fake_container(shell, script)), expected, "{script}");
}

fn format_starts(outcome: &ScriptOutcome) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for start in &outcome.starts {
        let mut words: Vec<String> = start.words.iter().map(format_text).collect();
        words.extend(start.unknown_tail.as_ref().map(|_| "…".to_owned()));
        lines.push(words.join(" "));
    }
    lines.extend(outcome.unfollowed.iter().map(|needs| format!("?{needs}")));
    lines
}

/// Asserts the content of the file at `path` when a server starts after `script`. Optional parts are in parentheses.
#[track_caller]
fn assert_file(shell: &str, script: &str, path: &str, expected: &str) {
    let outcome = run_in_fake_container(shell, &format!("{script}\nexec redis-server {path}"));
    let [start] = outcome.starts.as_slice() else { panic!("{:?}", outcome.starts) };
    let actual = match start.files.look_up_path(path, &FakeContainer::default()) {
        PathEntry::File(content) => {
            let part = |part: &super::content::FileSegment| {
                if part.is_certain { format_text(&part.text) } else { format!("({})", format_text(&part.text)) }
            };
            content.segments().iter().map(part).collect()
        }
        PathEntry::Missing => "missing".to_owned(),
        PathEntry::Folder => "folder".to_owned(),
        PathEntry::Unknown(needs) => format!("?{needs}"),
    };
    assert_eq!(actual, expected, "{script}");
}

#[test]
fn predicts_the_arguments_of_a_script_without_branches() {
    assert_starts(
        "sh",
        "exec redis-server /cfg/redis.conf --port $PORT",
        &["redis-server /cfg/redis.conf --port 6380"],
    );
    assert_starts("sh", "A=x; A=$A.y; f() { exec redis-server \"$1\" $A; }; f \"a b\"", &["redis-server a b x.y"]);
    assert_starts(
        "bash",
        "A=(--port 1); A+=(--bind \"*\"); redis-server \"${A[@]}\"",
        &["redis-server --port 1 --bind *"],
    );
}

#[test]
fn branches_are_joined() {
    assert_starts(
        "sh",
        "if [ \"$X\" = 1 ]; then P=1; else P=2; fi; exec redis-server --port $P",
        &["redis-server --port <Word>"],
    );
    assert_starts(
        "sh",
        "[ \"$X\" ] && exec redis-server a\nexec redis-server b",
        &["redis-server a", "redis-server b"],
    );
    assert_file(
        "sh",
        "cp /cfg/redis.conf /data/r.conf; [ \"$X\" ] && echo 'appendonly yes' >> /data/r.conf",
        "/data/r.conf",
        "maxmemory 1gb\nport 6379(\nappendonly yes)\n",
    );
}

#[test]
fn predicts_a_start_for_each_separate_execution_path() {
    let apart =
        |script: &str| format_starts(&FakeContainer::with_root("").run_script_with_separate_paths("sh", script));
    let both = ["redis-server --port 1 --appendonly yes", "redis-server --port 1"];
    for branch in [
        "if [ $X = 1 ]; then E='--appendonly yes'; fi",
        "[ $X = 1 ] && E='--appendonly yes'",
        "case $X in 1) E='--appendonly yes' ;; esac",
        "if [ $X ]; then if [ $Y ]; then E='--appendonly yes'; else echo none; fi; fi",
        "{ [ $X ] || [ $Y ]; } && E='--appendonly yes'",
    ] {
        assert_eq!(apart(&format!("E=; {branch}; exec redis-server --port 1 $E")), both, "{branch}");
    }
    assert_eq!(apart("[ $X ] && A=1; exec redis-server a"), ["redis-server a"], "the same start counts once");
    let many = "for i in 1 2 3 4 5 6; do [ $X ] && A=$A$i; done; exec redis-server $A";
    assert_eq!(apart(many), ["redis-server …"], "rounds are joined");
    let many = "[ $X ] && A=1; [ $X ] && B=1; [ $X ] && C=1; [ $X ] && D='1 2'; exec redis-server a $D";
    assert_eq!(apart(many), ["redis-server a …"], "beyond a bound they are joined");
}

#[test]
fn positional_parameters_after_an_unknown_expansion_are_unknown() {
    assert_starts("sh", "set -- $X 'b c'; exec redis-server --port \"$1\"", &["redis-server --port <Line>"]);
    assert_starts(
        "sh",
        "f() { A=$1; }; f $X 1 'b c'; exec redis-server --port \"$A\"",
        &["redis-server --port <Line>"],
    );
    assert_starts(
        "sh",
        "set -- 'b c' $X; set -- a \"$@\"; exec redis-server \"$2\" \"$3\"",
        &["redis-server b c <Field>"],
    );
}

#[test]
fn a_subshell_that_loses_its_redirections_is_not_followed() {
    let script = "{ (echo a) > /data/a; } >> /data/b; exec redis-server /data/a";
    let hidden = "?to know where `sh` sends the output of `{ (…) > FILE; } > FILE`";
    assert_starts("sh", script, &["redis-server /data/a", hidden]);
    assert_starts("bash", script, &["redis-server /data/a"]);
    assert_starts("sh", "{ (echo a) > /data/a; :; } >> /data/b; exec redis-server /data/a", &["redis-server /data/a"]);
}

#[test]
fn busybox_continues_after_a_compound_command_with_a_failed_redirection() {
    let script = "set -e; while read V; do :; done < /none/x; exec redis-server a";
    assert_starts("sh", script, &["redis-server a"]);
    assert_starts("bash", script, &[]);
    assert_starts("sh", "set -e; cat < /none/x; exec redis-server a", &[]);
}

#[test]
fn set_e_ignores_a_failed_and_list_in_a_compound_command() {
    for shell in ["sh", "bash"] {
        for passes in ["if true; then false && true; fi", "case a in a) false && true; esac", "{ false && true; }"] {
            assert_starts(shell, &format!("set -e; {passes}; exec redis-server a"), &["redis-server a"]);
        }
        for ends in ["if true; then false; fi", "(false && true)", "f() { false && true; }; f"] {
            assert_starts(shell, &format!("set -e; {ends}; exec redis-server a"), &[]);
        }
    }
}

#[test]
fn copying_or_moving_a_folder_may_succeed_or_fail() {
    assert_starts("sh", "mv /data/ /data/a; exec redis-server $?", &["redis-server <Word>"]);
    assert_starts("sh", "set -e; cp -r /cfg /tmp/a; exec redis-server a", &["redis-server a"]);
}

#[test]
fn replace_in_file_replaces_matching_lines() {
    let script = "f() { local value=\"$2\"; value=\"${value//\\\\/\\\\\\\\}\"; value=\"${value//&/\\\\&}\"; replace_in_file /data/r.conf \"^#*\\s*$1 .*\" \"$1 $value\" false; }\nM_HOST=$(cat /x)\ncp /cfg/redis.conf /data/r.conf\nf port \"a \"$M_HOST\" 2\"";
    assert_file("bash", script, "/data/r.conf", "maxmemory 1gb\nport a <Word> 2\n");
}

#[test]
fn concurrent_writes_and_links_make_files_unknown() {
    assert_file(
        "sh",
        "(sleep 1; echo port 1 >> /data/r.conf) & cp /cfg/redis.conf /data/r.conf",
        "/data/r.conf",
        "?a command that runs at the same time",
    );
    assert_file(
        "sh",
        "trap 'rm /data/r.conf' TERM; cp /cfg/redis.conf /data/r.conf",
        "/data/r.conf",
        "maxmemory 1gb\nport 6379\n",
    );
    assert_file("sh", "ln -s /data/a /data/b; cp /cfg/redis.conf /data/r.conf", "/data/r.conf", "?a link");
    let outcome = run_in_fake_container("sh", "redis-server /data/r.conf & cp /cfg/redis.conf /data/r.conf; wait");
    let seen = outcome.starts[0].files.look_up_path("/data/r.conf", &FakeContainer::default());
    assert!(matches!(seen, PathEntry::Unknown(_)), "{seen:?}");
}

#[test]
fn a_child_process_does_not_change_the_shell_state() {
    assert_starts(
        "sh",
        "A=1; env A=2 true; nice cd /; exec redis-server --port $A r.conf",
        &["redis-server --port 1 r.conf"],
    );
    assert_starts(
        "bash",
        "set -e; sh -c 'false; true'; printf -v P '%s' 1; exec redis-server --port $P",
        &["redis-server --port 1"],
    );
    assert_starts("sh", "redis-server --version; exec redis-server -v x", &[]);
}

#[test]
fn a_loop_body_or_case_arm_sees_the_previous_exit_status() {
    assert_starts("sh", "false; for V in a; do exec redis-server $?; done", &["redis-server <Word>"]);
    assert_starts("sh", "false; case a in a) exec redis-server $?; esac", &["redis-server <Word>"]);
    assert_starts("bash", "false; for V in a$(true); do exec redis-server $?; done", &["redis-server 0"]);
    assert_starts("bash", "false; case $(true) in *) exec redis-server $?; esac", &["redis-server 0"]);
    assert_starts(
        "bash",
        "for V in $(echo a b); do true | grep x; done; exec redis-server $?",
        &["redis-server <Word>"],
    );
    for nothing in ["for V in; do :; done", "case a in b) :;; esac", "case a in a) ;; esac"] {
        assert_starts("sh", &format!("false; {nothing}; exec redis-server $?"), &["redis-server 0"]);
    }
}

#[test]
fn passes_variables_and_arguments_to_child_programs() {
    assert_starts("sh", "env -u PORT sh -c 'exec redis-server --port ${PORT:-1}'", &["redis-server --port 1"]);
    assert_starts(
        "sh",
        "f() { exec redis-server a; }; . /data/unseen; f; exec redis-server b",
        &["redis-server b", "?the body of function f"],
    );
    assert_starts("sh", "set -- a ${Y-'r s'}; exec redis-server \"$2\"", &["redis-server <Any>"]);
    assert_starts("sh", "set -- a ${Y-r}; exec redis-server \"$2\"", &["redis-server <Field>"]);
    assert_starts("bash", "export -n PORT; sh -c 'exec redis-server --port ${PORT:-1}'", &["redis-server --port 1"]);
    assert_starts("sh", "env -i sh -c 'exec redis-server --port ${PORT:-1}'", &["redis-server --port …"]);
    assert_starts("sh", "A=1; A=2 :; exec redis-server --port \"$A\"", &["redis-server --port <Any>"]);
    assert_starts("sh", "sh -s -- --port 1 <<E\nexec redis-server \"\\$@\"\nE", &["redis-server --port 1"]);
}

#[test]
fn predicts_later_starts_after_a_server_exits() {
    assert_starts("sh", "redis-server a || exec redis-server b", &["redis-server a", "redis-server b"]);
    assert_starts("sh", "redis-server a; exec redis-server b", &["redis-server a", "redis-server b"]);
    let outcome = run_in_fake_container("sh", "redis-server a; sleep 1");
    assert_eq!(outcome.starts[0].after, AfterServerStart::ContinuesAfterExit);
    assert_starts("sh", "while :; do redis-server a; sleep 1; done", &["redis-server a"]);
    assert_starts("sh", "redis-server --check-system; exec redis-server b", &["redis-server b"]);
}

#[test]
fn options_of_a_shell_that_change_words_leave_them_unknown() {
    assert_starts("bash", "shopt -s nullglob; exec redis-server /cfg/*.none", &["redis-server …"]);
    assert_starts(
        "bash",
        "shopt -s lastpipe; exec redis-server a",
        &["redis-server a", "?to know what `shopt` changes"],
    );
    assert_starts(
        "sh",
        "alias s=redis-server; exec redis-server a",
        &["redis-server a", "?to know what an alias expands to"],
    );
    assert_file("sh", "echo a > /data/r; set -C; echo b > /data/r", "/data/r", "?the text of /data/r after `set -C`");
}

#[test]
fn a_failed_write_leaves_files_unchanged() {
    assert_starts("sh", "echo a > /none/r || exec redis-server b; exec redis-server a", &["redis-server b"]);
    assert_starts("sh", ": > /none/r; exec redis-server a", &[]);
    assert_starts("bash", ": > /none/r; exec redis-server a", &["redis-server a"]);
    assert_starts("bash", "exec > /none/r; exec redis-server a", &["redis-server a"]);
    assert_starts("sh", "mkdir -p /none/a/b; echo a > /none/a/r && exec redis-server a", &["redis-server a"]);
    assert_file("sh", "echo a > /image/r", "/image/r", "?to know whether /image/r can be written");
    assert_starts("sh", "rm -f /data/ && exec redis-server b; exec redis-server a", &["redis-server a"]);
    assert_starts(
        "sh",
        "rm -rf /data; echo a > /data/r || exec redis-server b; exec redis-server a",
        &["redis-server a"],
    );
    assert_starts("sh", "echo a | tee /data/ /data/r && exec redis-server b; exec redis-server a", &["redis-server a"]);
    assert_file("sh", "echo a | tee /data/ /data/r", "/data/r", "a\n");
    assert_file("sh", "echo a > /data/r; rm /data; echo b | tee /data", "/data/r", "a\n");
    assert_starts("sh", "rm -r /data/sub; cp /cfg/redis.conf /data/sub/r || exec redis-server b", &["redis-server b"]);
    // An unknown program may have created the missing directory.
    assert_file("sh", "make-it; echo a > /none/x", "/none/x", "?to know whether /none/x can be written");
    assert_file("sh", "mkdir -p /data/sub; make-it; echo a > /data/sub/x", "/data/sub/x", "a\n");
    assert_starts("sh", "make-it; A=a; cd /none || A=b; exec redis-server $A", &["redis-server <Word>"]);
    assert_starts("sh", "make-it; A=a; { A=b; } > /none/x; exec redis-server $A", &["redis-server <Word>"]);
}

#[test]
fn set_e_ends_the_script_whether_its_paths_are_joined_or_apart() {
    let world = FakeContainer::with_root("");
    let script = "[ \"$A\" = a ] && B=b\nset -e\nfalse\nexec redis-server";
    for outcome in [world.run_script("sh", script), world.run_script_with_separate_paths("sh", script)] {
        assert!(outcome.starts.is_empty(), "{:?}", outcome.starts);
    }
}

#[test]
fn restores_shadowed_variables_on_each_execution_path() {
    let world = FakeContainer::with_root("");
    let outcome = world
        .run_script_with_separate_paths("bash", "A=x; f() { [ $X ] && A=y; local A=1; }; f; exec redis-server \"$A\"");
    assert_eq!(format_starts(&outcome), ["redis-server <Word>"]);
}

/// dash runs the lines before an array assignment, and bash behaves differently when it is invoked as `sh`.
#[test]
fn an_array_does_not_switch_sh_to_the_bash_dialect() {
    assert_starts("sh", "A=1; A+=2; exec redis-server \"$A\"\nL=(a)", &["redis-server <Any>"]);
    assert_starts("sh", "L=(a); A='b c'; echo > /data/$A && exec redis-server \"${L[@]}\"", &["redis-server a"]);
}
