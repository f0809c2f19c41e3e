//! One way in which a container starts its server: the command line, and the files as they are then.

use std::sync::Arc;

use super::container::ContainerWorld;
use crate::kubernetes::text;
use crate::needs::Needs;
use crate::redis::{self, FileSeen, UnseenPart};
use crate::shell::{After, AtPath, Content, Files, Piece, Shape, Shared, Start, Text, World};

/// Work of a directive of a configuration file.
const WORK_OF_DIRECTIVE: usize = 800;

/// One way in which a container starts its server.
#[derive(Debug, Clone, Default)]
pub(crate) struct StartCommand {
    /// The program and its words, or the words for the image's own program or start script; what is not known of one reads
    /// `${…}`.
    pub(crate) argv: Vec<String>,
    /// Why more words may follow.
    pub(crate) hidden: Option<Needs>,
    /// The files as scripts left them.
    pub(crate) files: Shared<Files>,
    /// Files that something else writes at the same time, and what: `the postStart hook`.
    pub(crate) spoiled: Vec<(String, String)>,
    /// The working directory, where it is known.
    pub(crate) directory: Option<String>,
    /// Its standard input, if known.
    pub(crate) input: Option<String>,
    /// What the script does after it.
    pub(crate) after: After,
    /// What it takes to know which file its first argument names, where that is not known.
    pub(crate) unknown_file: Option<Needs>,
    /// Whether a start script of the image makes the command line.
    pub(crate) is_of_image: bool,
}

impl StartCommand {
    /// The way of an image's own entrypoint with these words.
    pub(super) fn of_image(words: &[Text], files: Shared<Files>, directory: Option<String>) -> Self {
        let (argv, hidden) = render_arguments(words, &[], true);
        Self { argv, hidden, files, directory, ..Self::default() }
    }

    /// The way of a server that a script starts.
    pub(super) fn of_start(start: &Start) -> Self {
        let words = start.words.get(usize::from(start.is_of_image)..).unwrap_or_default();
        let (argv, hidden) = render_arguments(words, &start.optional, start.is_of_image);
        Self {
            argv,
            is_of_image: start.is_of_image,
            hidden: hidden.or_else(|| start.rest.clone()),
            files: start.files.clone(),
            spoiled: Vec::new(),
            directory: start.directory.clone(),
            input: start.input.as_ref().and_then(Text::known).map(str::to_owned),
            after: start.after,
            unknown_file: words.get(usize::from(!start.is_of_image)).and_then(Text::unknown).map(|it| it.needs.clone()),
        }
    }

    /// Whether it starts a Sentinel.
    pub(crate) fn is_sentinel(&self) -> bool {
        let is_program = self.argv.first().is_some_and(|program| program.ends_with("-sentinel"));
        is_program || self.argv.iter().any(|word| word == "--sentinel")
    }
}

/// The words as far as it is certain what each of them is, and why those behind are not known. An unknown word is a value
/// where it follows an option; anywhere else it could be an option itself.
fn render_arguments(
    words: &[Text],
    optional: &[(usize, Arc<[Text]>)],
    is_without_program: bool,
) -> (Vec<String>, Option<Needs>) {
    let mut argv: Vec<String> = Vec::new();
    for at in 0..=words.len() {
        let word = words.get(at);
        for (_, run) in optional.iter().filter(|(before, _)| *before == at) {
            if let Some(value) = missing_value(run, word, &argv) {
                argv.push(shown(value));
            } else if !add_optional(run, word, &mut argv) {
                let needs = run.iter().find_map(Text::unknown).map(|unknown| unknown.needs.clone());
                return (argv, Some(needs.unwrap_or(Needs::branch("adds words"))));
            }
        }
        let Some(word) = word else { break };
        let Some(unknown) = word.unknown() else {
            argv.push(word.known().unwrap_or_default().to_owned());
            continue;
        };
        let is_file = at == usize::from(!is_without_program);
        let is_value = argv.last().is_some_and(|last| last.starts_with("--") && last.len() > 2 && !last.contains(' '));
        let starts_known = !word.known_start().is_empty() && !word.known_start().starts_with('-');
        let is_one_word = word.shape() <= Shape::Field
            && words.get(at + 1).is_none_or(|next| next.known_start().starts_with("--"))
            && argv.iter().any(|word| word.starts_with("--"));
        if !(word.shape() == Shape::Word || is_file || is_value || starts_known || is_one_word) {
            return (argv, Some(unknown.needs.clone()));
        }
        argv.push(shown(word));
    }
    (argv, None)
}

/// The word that may not be there, where the option before it has too few values without it: no server starts then.
fn missing_value<'t>(run: &'t [Text], next: Option<&Text>, argv: &[String]) -> Option<&'t Text> {
    let [word] = run else { return None };
    let at = argv.iter().rposition(|word| word.starts_with("--"))?;
    let values = argv.len() - 1 - at;
    let takes_two = matches!(argv.get(at).map(String::as_str), Some("--replicaof" | "--slaveof"));
    let is_last = next.is_none_or(|next| next.known_start().starts_with("--"));
    let is_missing = if takes_two { values < 2 } else { values == 0 && is_last };
    (is_missing && word.known().is_none() && word.shape() <= Shape::Field).then_some(word)
}

/// Adds whole options that may be there or not: each is named, its value is not known. Not where one could be the value of
/// an option, or have what comes behind for its own.
fn add_optional(run: &[Text], next: Option<&Text>, argv: &mut Vec<String>) -> bool {
    let is_option = |word: &Text| word.known().is_some_and(|word| word.starts_with("--") && !word.contains(' '));
    let awaits_value = argv.last().is_some_and(|last| last.starts_with("--"));
    if awaits_value || !run.first().is_some_and(is_option) || !next.is_none_or(is_option) {
        return false;
    }
    for word in run.iter().filter(|word| is_option(word)) {
        argv.push(word.known().unwrap_or_default().to_owned());
        argv.push("${unknown}".to_owned());
    }
    true
}

/// A text with `${…}` for what is not known of it.
pub(crate) fn shown(text: &Text) -> String {
    let mut shown = String::new();
    for piece in text.pieces() {
        match piece {
            Piece::Known(known) => shown.push_str(known),
            Piece::Unknown(unknown) => {
                let name = if let Needs::Variable(name) = &unknown.needs { name } else { "unknown" };
                shown.extend(["${", name, "}"]);
            }
        }
    }
    shown
}

/// The files of a server, as it finds them when it starts.
pub(crate) struct WayFiles<'w, 's, 'a> {
    pub(crate) world: &'w ContainerWorld<'s, 'a>,
    pub(crate) way: &'w StartCommand,
}

impl WayFiles<'_, '_, '_> {
    /// What is at a path.
    pub(crate) fn look(&self, path: &str) -> AtPath {
        if redis::has_placeholder(path.as_bytes()) && path.contains("${") {
            let is_first = self.way.argv.get(usize::from(!self.way.is_of_image)).is_some_and(|first| first == path);
            let needs = self.way.unknown_file.clone().filter(|needs| is_first && matches!(needs, Needs::Branch(_)));
            return AtPath::Unknown(needs.unwrap_or_else(|| Needs::thing("the file {}").with(path)));
        }
        if let Some((_, who)) = self.way.spoiled.iter().find(|(spoiled, _)| spoiled == path) {
            return AtPath::Unknown(Needs::thing("the text of {}, which {} writes").with(path).with(who));
        }
        self.way.files.look(path, self.world)
    }

    /// The text of a file as the grammar reads it; the error says what it would take.
    fn read_text(&self, path: &str) -> Result<FileSeen, Needs> {
        match self.look(path) {
            // It is copied once more where it is joined with others.
            AtPath::File(content) if !self.world.meter().lend(2 * content.size()) => Err(Needs::Budget),
            AtPath::File(content) => Ok(FileSeen::Text(render_content(&content, self.world)?.into_bytes())),
            AtPath::Missing => Ok(FileSeen::Missing),
            AtPath::Folder => Ok(FileSeen::Folder),
            AtPath::Unknown(needs) => self.read_image_file(path).ok_or(needs),
        }
    }

    /// A known file of the image, unless a mount hides it or a script has touched it. Scripts never see this summary.
    fn read_image_file(&self, path: &str) -> Option<FileSeen> {
        let ContainerWorld { images, mounts, .. } = self.world;
        let directives = images.directives_of_file(text(mounts.container, "/image"), path)?;
        let is_untouched = mounts.mount(path).is_none() && self.look(path) == self.world.look(path);
        is_untouched.then(|| FileSeen::Text(directives.as_bytes().to_vec()))
    }

    /// Whether branches of the script are why nothing is certain of its options, or of its configuration file.
    pub(crate) fn is_blurred(&self) -> bool {
        let file = self.way.argv.get(1).filter(|word| word.starts_with('/'));
        matches!(self.way.hidden, Some(Needs::Branch(_))) || file.is_some_and(|path| self.is_blurred_file(path))
    }

    /// Returns true if branches of the script are why a configuration file can't be read.
    pub(super) fn is_blurred_file(&self, path: &str) -> bool {
        matches!(self.read_text(path), Err(Needs::Branch(_)))
    }

    /// What it would take to read what the grammar could not.
    pub(crate) fn needs(&self, unseen: &redis::Unseen) -> Needs {
        match unseen.what {
            UnseenPart::File => self.read_text(&unseen.path).err().unwrap_or(Needs::Budget),
            UnseenPart::Input => Needs::answer("what is on standard input"),
            UnseenPart::Names => Needs::thing("the files of {}").with(&unseen.path),
            UnseenPart::Include => Needs::thing("the final text of this include"),
            UnseenPart::MoreFiles => Needs::thing("fewer or smaller configuration files")
                .because("the configuration files are too many or too large"),
            UnseenPart::MoreLines => Needs::thing("a configuration that takes less to read")
                .because("the configuration is too large to analyse"),
        }
    }

    /// Whether there is a file at a path. What an object mounts and is not seen is there all the same.
    pub(crate) fn has_file(&self, path: &str) -> bool {
        match self.look(path) {
            AtPath::File(_) => true,
            AtPath::Unknown(_) => self.world.is_given(path),
            AtPath::Missing | AtPath::Folder => false,
        }
    }
}

impl redis::Files for WayFiles<'_, '_, '_> {
    fn read(&self, path: &str) -> FileSeen {
        self.read_text(path).unwrap_or(FileSeen::Unknown)
    }

    fn list(&self, folder: &str) -> Option<Vec<String>> {
        self.world.list(folder)
    }

    fn take_room(&self, bytes: usize) -> bool {
        self.world.meter().work(WORK_OF_DIRECTIVE) && self.world.meter().keep(bytes)
    }
}

/// A file as the grammar reads it: a value that is not known reads `${…}`, and so does that of a line which may not be
/// there. The error says what it takes where it is not certain which directives it holds.
fn render_content(content: &Content, world: &ContainerWorld) -> Result<String, Needs> {
    const NEEDS: Needs = Needs::branch("writes a line");
    let mut text = String::new();
    let mut is_behind_uncertain = false;
    for (at, part) in content.parts().iter().enumerate() {
        // What begins in the middle of a line is a part of it, or of another one.
        let begins_line = at == 0 || part.text.known_start().starts_with('\n');
        if !begins_line && (is_behind_uncertain || !part.is_certain) {
            return Err(NEEDS);
        }
        is_behind_uncertain = !part.is_certain;
        if part.is_certain {
            render_part(&part.text, &mut text, world)?;
            continue;
        }
        for line in part.text.lines().ok_or(NEEDS)? {
            render_uncertain(&line, &mut text).ok_or(NEEDS)?;
        }
    }
    Ok(text)
}

fn render_part(part: &Text, text: &mut String, world: &ContainerWorld) -> Result<(), Needs> {
    for piece in part.pieces() {
        match piece {
            Piece::Known(known) => text.push_str(known),
            Piece::Unknown(unknown) => {
                let line = text.rsplit('\n').next().unwrap_or_default();
                let names_directive = line.trim_start().contains([' ', '\t']);
                if !names_directive || (unknown.shape.may_break() && !world.assumes_one_line(line)) {
                    return Err(unknown.needs.clone());
                }
                text.push_str(&shown(&unknown.clone().into()));
            }
        }
    }
    Ok(())
}

/// A line that may not be there: its directive is named, its value is not known. Nothing where it does more than set one.
fn render_uncertain(line: &Text, text: &mut String) -> Option<()> {
    let start = line.known_start().trim_start();
    if (start.is_empty() && line.known().is_some()) || start.starts_with('#') {
        return Some(());
    }
    let mut words = start.split([' ', '\t', '\n']);
    let name = words.next()?;
    // A name is complete where something follows it.
    if name.len() == start.len() && line.unknown().is_some() {
        return None;
    }
    let second = words.next().unwrap_or_default();
    match name.to_ascii_lowercase().as_str() {
        "include" | "loadmodule" => None,
        "sentinel" if second.eq_ignore_ascii_case("monitor") || second.is_empty() => None,
        "sentinel" => {
            text.extend(["\nsentinel ", second, " ${unknown}"]);
            Some(())
        }
        "replicaof" | "slaveof" => {
            text.extend(["\n", name, " ${unknown} 6379"]);
            Some(())
        }
        _ => {
            text.extend(["\n", name, " ${unknown}"]);
            Some(())
        }
    }
}
