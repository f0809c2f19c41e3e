//! The results of the test cases of policies.

/// The results of all policy test cases in a folder.
#[derive(Debug)]
pub struct CaseResults {
    /// The result of each case, sorted by name.
    pub cases: Vec<CaseResult>,
}

/// The result of one policy test case.
#[derive(Debug)]
pub struct CaseResult {
    /// The name of the case's folder.
    pub name: String,
    /// One line for each difference between the expected and the actual result.
    pub wrong: Vec<String>,
    /// Notes on things that the author of the case may not have intended. They don't fail the case.
    pub notes: Vec<String>,
}

impl CaseResults {
    /// Returns the number of cases whose result differs from the expected result.
    #[must_use]
    pub fn failed(&self) -> usize {
        self.cases.iter().filter(|case| !case.wrong.is_empty()).count()
    }
}
