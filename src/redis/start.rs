//! Finds the problems on which a server exits after it has parsed its whole configuration.

use super::acl;
use super::conflict::{DirectiveConflict, effective_first_argument_or_empty, find_directive_conflict};
use super::loaded::{Applied, FileSeen, Files, Loaded, Mode, Problem, ProblemKind, Stage};

/// Adds to `loaded.problems` the errors on which the server exits after parsing. A Sentinel is not checked.
pub(crate) fn add_post_parse_startup_problems_unless_sentinel(loaded: &mut Loaded, files: &dyn Files) {
    let problems: Vec<Problem> = if loaded.mode == Mode::Server {
        [
            find_problem_of_conflicting_directives(loaded),
            find_comment_or_option_in_bind_addresses(loaded),
            find_missing_module_file_or_loadmodule_line(loaded, files),
            find_invalid_user_line_or_acl_file(loaded, files),
        ]
        .into_iter()
        .flatten()
        .collect()
    } else {
        Vec::new()
    };
    loaded.problems.extend(problems);
}

fn new_uncertain_startup_problem(applied: Option<&Applied>, message: String) -> Problem {
    Problem {
        stage: Stage::Start,
        kind: ProblemKind::Conflict,
        origin: applied.map(|applied| applied.origin.clone()),
        line: None,
        column: None,
        directive: applied.map(|applied| applied.name.to_string()),
        message,
        certain: false,
        placeholder: false,
    }
}

fn find_problem_of_conflicting_directives(loaded: &Loaded) -> Option<Problem> {
    let DirectiveConflict { line, reason, .. } = find_directive_conflict(loaded)?;
    Some(new_uncertain_startup_problem(Some(line), format!("{}: it {reason}", line.name)))
}

/// Returns a problem if `bind` has a comment or an option among its addresses; `None` otherwise. In `bind 127.0.0.1 #
/// local`, the server reads the `#` as an address.
fn find_comment_or_option_in_bind_addresses(loaded: &Loaded) -> Option<Problem> {
    let bind = loaded.last("bind")?;
    let bad_address = bind
        .words
        .iter()
        .find(|word| word.unredacted_bytes().first() == Some(&b'#') || word.unredacted_bytes().starts_with(b"--"))?;
    Some(new_uncertain_startup_problem(
        Some(bind),
        format!("bind: `{bad_address}` is not an address; a comment needs a line of its own"),
    ))
}

fn find_missing_module_file_or_loadmodule_line(loaded: &Loaded, files: &dyn Files) -> Option<Problem> {
    if let Some(dotted) = loaded.applied.iter().find(|applied| applied.name.contains('.'))
        && loaded.last("loadmodule").is_none()
    {
        return Some(new_uncertain_startup_problem(
            Some(dotted),
            format!("{}: no module is loaded that could know it", dotted.name),
        ));
    }
    let mut loading = loaded.applied.iter().filter(|applied| applied.name == "loadmodule");
    let applied = loading.find(|applied| first_argument_is_nonexistent_absolute_path(applied, files))?;
    Some(new_uncertain_startup_problem(Some(applied), "loadmodule: there is no such file".to_owned()))
}

fn first_argument_is_nonexistent_absolute_path(applied: &Applied, files: &dyn Files) -> bool {
    let path = applied.words.first().and_then(|word| word.text()).unwrap_or_default();
    path.starts_with('/') && files.read(path) == FileSeen::Missing
}

fn find_invalid_user_line_or_acl_file(loaded: &Loaded, files: &dyn Files) -> Option<Problem> {
    for applied in loaded.all("user") {
        let words: Vec<&[u8]> = applied.words.iter().map(super::word::Word::unredacted_bytes).collect();
        if words.first().is_some_and(|name| name.iter().any(u8::is_ascii_whitespace)) {
            return Some(new_uncertain_startup_problem(Some(applied), "user: a name has no blanks".to_owned()));
        }
        if words.iter().skip(1).any(|rule| acl::names_acl_category_unknown_to_redis_7_0(rule)) {
            return Some(new_uncertain_startup_problem(
                Some(applied),
                "user: a category that redis-server 7.0 does not have".to_owned(),
            ));
        }
    }
    if effective_first_argument_or_empty(loaded, "aclfile").is_empty() {
        return None;
    }
    let aclfile = loaded.last("aclfile")?;
    let path = aclfile.words.first()?.text()?;
    match files.read(path) {
        FileSeen::Text(text) if files.take_room(4 * text.len()) => {
            let message = acl::validate_acl_file(&text).err()?;
            Some(new_uncertain_startup_problem(Some(aclfile), format!("aclfile: {message}")))
        }
        FileSeen::Missing => {
            Some(new_uncertain_startup_problem(Some(aclfile), "aclfile: there is no such file".to_owned()))
        }
        FileSeen::Text(_) | FileSeen::Folder | FileSeen::Unknown => None,
    }
}
