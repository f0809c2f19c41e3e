//! The normalised text of a Pod's commands and scripts, which rules search for keywords.

/// A Pod's commands and scripts as one text: in lower case, without comments and quotes, with one space between words.
pub(crate) struct ScriptText {
    pub(super) text: String,
    /// False if the Pod also runs a script or a helper program whose contents can't be read.
    pub(crate) is_complete: bool,
}

impl ScriptText {
    /// Returns true if the scripts contain `phrase`, which must be in lower case.
    pub(crate) fn contains_phrase(&self, phrase: &str) -> bool {
        self.text.contains(phrase)
    }

    /// Returns true if all scripts could be read and they contain none of `phrases`.
    pub(crate) fn certainly_lacks_all(&self, phrases: &[&str]) -> bool {
        self.is_complete && !phrases.iter().any(|phrase| self.contains_phrase(phrase))
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = &str> {
        self.text.lines()
    }

    /// Lists the numbers that follow `word` in the scripts, after a space or `=`.
    pub(crate) fn list_numbers_after_word(&self, word: &str) -> impl Iterator<Item = u64> {
        self.text.split(word).skip(1).filter_map(|rest| {
            rest.strip_prefix([' ', '='])?.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
        })
    }

    /// Returns the number of replicas per master with which the scripts create a Redis Cluster.
    pub(crate) fn cluster_replicas_per_master(&self) -> Option<u64> {
        self.list_numbers_after_word("--cluster-replicas")
            .chain(self.list_numbers_after_word("_cluster_replicas"))
            .next()
    }

    pub(super) fn append_normalized_script(&mut self, script: &str) {
        let start = self.text.len();
        self.text.reserve(script.len());
        for line in script.lines().filter(|line| !line.trim_start().starts_with('#')) {
            for word in line.split_whitespace() {
                self.text.extend(word.split(['"', '\'']));
                self.text.push(' ');
            }
            self.text.push('\n');
        }
        self.text[start..].make_ascii_lowercase();
    }
}
