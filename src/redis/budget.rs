//! Limits the work of reading one Redis configuration. Without a limit, reading a few tiny files that include each
//! other twice would never finish.

use super::loaded::Problem;

/// The maximum total size of all files of one configuration. A ConfigMap is limited to 1 MiB.
const MAX_BYTES: usize = 2 << 20;
/// The maximum number of file reads for one configuration. A file counts each time it is included.
const MAX_FILES: usize = 256;
/// The maximum number of problems that are kept for one Redis configuration. Further problems are mostly repetitions.
const MAX_PROBLEMS: usize = 100;
/// The depth at which nested `include` directives are reported as a cycle. A real server overflows its stack only at a
/// much greater depth.
pub(super) const MAX_INCLUDE_DEPTH: usize = 64;

/// The number of bytes and files that may still be read for one configuration.
#[derive(Debug)]
pub(super) struct ConfigReadBudget {
    remaining_bytes: usize,
    remaining_files: usize,
}

impl Default for ConfigReadBudget {
    fn default() -> Self {
        Self { remaining_bytes: MAX_BYTES, remaining_files: MAX_FILES }
    }
}

/// The error for a configuration file that exceeds the limit on the number or the total size of the files read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BudgetExceeded {
    /// The file being read is the first to exceed the limit on the number or total size of configuration files.
    FirstTime,
    /// An earlier configuration file already exceeded the read budget, and that was reported then.
    Again,
}

impl ConfigReadBudget {
    /// Subtracts a file of `file_size_bytes` bytes from the budget.
    ///
    /// # Errors
    /// Fails if the file exceeds the budget, and for every file after that.
    pub(super) fn charge_file(&mut self, file_size_bytes: usize) -> Result<(), BudgetExceeded> {
        if self.remaining_files == 0 {
            return Err(BudgetExceeded::Again);
        }
        if file_size_bytes > self.remaining_bytes || self.remaining_files == 1 {
            self.remaining_files = 0;
            return Err(BudgetExceeded::FirstTime);
        }
        self.remaining_files -= 1;
        self.remaining_bytes -= file_size_bytes;
        Ok(())
    }
}

/// Appends `problem` unless the list has `MAX_PROBLEMS` entries. The first certain problem, which every possible
/// version of the server has, is appended even to a full list.
pub(super) fn push_problem_if_below_limit_or_first_certain(problems: &mut Vec<Problem>, problem: Problem) {
    let is_first_certain = problem.certain && !problems.iter().any(|problem| problem.certain);
    if problems.len() < MAX_PROBLEMS || is_first_certain {
        problems.push(problem);
    }
}

#[cfg(test)]
mod tests {
    use crate::redis::{FileSeen, Files, Loaded, Server, Start, UnseenPart, load};

    use super::*;

    /// A file system in which every path has the same content.
    struct Everywhere(String);

    impl Files for Everywhere {
        fn read(&self, _: &str) -> FileSeen {
            FileSeen::Text(self.0.as_bytes().to_vec())
        }

        fn list(&self, _: &str) -> Option<Vec<String>> {
            None
        }
    }

    fn load_with(content: &str) -> Loaded {
        let (server, files) = (Server::of_image("redis:7.2.4"), Everywhere(content.to_owned()));
        let args = [b"a".to_vec()];
        load(&Start {
            server: &server,
            argv0: "redis-server",
            args: &args,
            working_dir: "/c",
            stdin: None,
            files: &files,
        })
    }

    #[test]
    fn stops_at_exponential_includes_and_reports_them_once() {
        let loaded = load_with("include a\ninclude b\n");
        assert!(loaded.files.len() <= MAX_FILES);
        let unseen: Vec<UnseenPart> = loaded.unseen.iter().map(|unseen| unseen.what).collect();
        assert_eq!(unseen, [UnseenPart::MoreFiles]);
    }

    #[test]
    fn a_large_file_counts_once_more_for_each_include() {
        let loaded = load_with(&format!("#{}\ninclude a\n", "x".repeat(1 << 20)));
        assert_eq!((loaded.files.len(), loaded.unseen.len()), (1, 1));
    }

    #[test]
    fn keeps_the_first_problems_and_one_certain_problem() {
        let loaded = load_with(&format!("{}port none\n", "no-such-name 1\n".repeat(1000)));
        assert!(loaded.problems.len() <= MAX_PROBLEMS + 1);
        assert!(loaded.problems.iter().any(|problem| problem.certain));
    }
}
