//! Commands that are not there everywhere: those that only bash has, where `sh` may be another shell, and programs that the
//! image of a container lacks.

use super::call::Call;
use super::interpreter::{Interpreter, Touched};
use super::state::{State, Status};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Command, Redirect, RedirectKind};
use crate::shell::text::Text;

/// Builtins of bash that dash lacks. busybox has some of them.
const OF_BASH: [&str; 17] = [
    "builtin",
    "caller",
    "compgen",
    "complete",
    "declare",
    "dirs",
    "disown",
    "enable",
    "history",
    "let",
    "mapfile",
    "popd",
    "pushd",
    "readarray",
    "shopt",
    "source",
    "typeset",
];

/// Programs whose work is known and that small images lack.
const OFTEN_MISSING: [&str; 4] = ["bash", "envsubst", "gawk", "sudo"];

impl Interpreter<'_> {
    /// Whether the shell may have no builtin of this name that bash has.
    pub(super) fn may_lack_builtin(&self, name: &str) -> bool {
        self.dialect == Dialect::Posix && OF_BASH.contains(&name)
    }

    /// Whether a program is that of busybox, which knows few long options.
    pub(super) fn may_refuse_options(&self, call: &Call, state: &State) -> bool {
        call.arguments().iter().any(is_long_option) && self.lacks_program("bash", state)
    }

    /// Whether the image is known to lack a program, and nothing has installed it.
    pub(super) fn lacks_program(&self, name: &str, state: &State) -> bool {
        OFTEN_MISSING.contains(&name)
            && matches!(state.files.look(&format!("/usr/bin/{name}"), self.world), AtPath::Missing)
    }

    /// Runs a command that may not be there: then it fails, and what is behind it runs.
    pub(super) fn run_or_fail(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let failed = State { status: Status::Failure, ..self.fork(&state) };
        let end = run(self, state);
        self.join(end, Some(failed))
    }

    /// Runs a script that another shell would end at, somewhere in it: what it writes is there or not.
    pub(super) fn run_or_end_midway(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let needs = Needs::thing("a start script that `sh` reads to its end")
            .because("`sh` does not read the start script to its end");
        let mut failed = State { status: Status::Failure, ..self.fork(&state) };
        let (end, touched) = self.run_noting_files(state, run);
        if touched.any {
            failed.files.forget_all(&needs);
        }
        for path in &touched.written {
            failed.files.forget(path, &needs, self.world);
        }
        self.print_unknown(&needs, &mut failed);
        self.join(end, Some(failed))
    }

    /// Runs `COMMAND &> FILE`, which for dash is `COMMAND & > FILE`: a job in the background, whose output goes where that of the
    /// shell does, and a file that is emptied.
    pub(super) fn run_both_redirected(
        &mut self,
        command: &Command,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        if self.dialect == Dialect::Bash || !command.redirects.iter().any(takes_both) {
            return run(self, state);
        }
        let needs = Needs::thing("a command that runs beside another");
        // With `!` before it, or in a list, it is not this that ends with the status.
        let mut behind = State { status: Status::Unknown, ..self.fork(&state) };
        let (end, touched) = self.run_noting_files(state, run);
        if touched.any {
            behind.files.spoil_all(&needs);
        }
        for path in &touched.written {
            behind.files.spoil(path, &needs, self.world);
        }
        self.print_unknown(&needs, &mut behind);
        self.join(end, Some(behind))
    }

    /// Runs something; beside its end, the files that it touched.
    fn run_noting_files(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> (Option<State>, Touched) {
        let before = std::mem::take(&mut self.touched);
        let end = run(self, state);
        let touched = std::mem::replace(&mut self.touched, before);
        self.touched.any |= touched.any;
        self.touched.read.extend(touched.read.iter().cloned());
        self.touched.written.extend(touched.written.iter().cloned());
        (end, touched)
    }
}

fn is_long_option(word: &Text) -> bool {
    word.known_start().starts_with("--") && word.known() != Some("--")
}

fn takes_both(redirect: &Redirect) -> bool {
    matches!(redirect.kind, RedirectKind::WriteBoth(_) | RedirectKind::AppendBoth(_))
}
