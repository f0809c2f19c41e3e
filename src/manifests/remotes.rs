//! The names of a checkout's git remotes, which show whether an address means this repository.
//!
//! An address may hold a credential, so only its last segment is kept. Forks and mirrors usually share that segment.

use std::fs;
use std::io;
use std::path::Path;

use super::read_bounded::read_file_unless_too_large;

#[derive(Debug, Default)]
pub(crate) struct RemoteNames(Vec<String>);

impl RemoteNames {
    /// Reads the remotes of the repository at `root`; none if its configuration can't be read.
    pub(crate) fn read(root: &Path) -> Self {
        let mut git = root.join(".git");
        // In a linked worktree or a submodule, `.git` is a file that names the real folder.
        if let Some(folder) = read_regular_file(&git).strip_prefix("gitdir:") {
            git = root.join(folder.trim());
            git.push(read_regular_file(&git.join("commondir")).trim());
        }
        Self::parse(&read_regular_file(&git.join("config")))
    }

    fn parse(config: &str) -> Self {
        let (mut names, mut is_in_remote) = (Vec::new(), false);
        for line in config.lines().map(str::trim) {
            if line.starts_with('[') {
                is_in_remote = line.starts_with("[remote ");
            } else if is_in_remote
                && let Some((key, address)) = line.split_once('=')
                && key.trim() == "url"
            {
                names.extend(parse_repository_name(address.trim().trim_matches('"')));
            }
        }
        Self(names)
    }

    /// Gives the same names to a copy of the files, whose `.git` is an empty folder.
    pub(crate) fn write_into_copy(&self, root: &Path) -> io::Result<()> {
        let remotes: Vec<String> =
            self.0.iter().map(|name| format!("[remote \"copy\"]\nurl = copy:{name}\n")).collect();
        fs::write(root.join(".git/config"), remotes.concat())
    }

    /// Returns true if the checkout has remotes, and `address` names none of them.
    pub(super) fn rule_out(&self, address: &str) -> bool {
        !self.0.is_empty() && parse_repository_name(address).is_some_and(|name| !self.0.contains(&name))
    }
}

fn read_regular_file(path: &Path) -> String {
    let bytes = if path.is_file() { read_file_unless_too_large(path).unwrap_or_default() } else { Vec::new() };
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns `shop` for `git@example.com:team/shop.git`; `None` for a local path, or a name that is filled in later.
fn parse_repository_name(address: &str) -> Option<String> {
    let (_, name) = address.trim_end_matches('/').rsplit_once(['/', ':'])?;
    let is_remote = address.contains(':') && !address.starts_with("file:");
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
    (is_remote && is_plain).then(|| name.trim_end_matches(".git").to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_out_only_an_address_with_another_name() {
        let remotes = RemoteNames::parse(
            "[remote \"origin\"]\n\turl = git@example.com:fork/Shop.git\n[submodule \"a\"]\n\turl = https://example.com/wiki",
        );
        for address in ["https://git.example.com/team/shop/", "ssh://git@example.com:22/shop.git", "${REPOSITORY}", ""]
        {
            assert!(!remotes.rule_out(address), "{address}");
        }
        assert!(remotes.rule_out("https://example.com/wiki.git"));
        let local_clone = RemoteNames::parse("[remote \"origin\"]\n\turl = /tmp/clone");
        assert!(!local_clone.rule_out("https://example.com/wiki.git"));
    }
}
