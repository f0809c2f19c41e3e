//! The results of the test cases of policies.

/// The results of all policy test cases in a folder.
#[derive(Debug)]
pub(crate) struct CaseResults {
    /// The result of each case, sorted by name.
    pub(crate) cases: Vec<CaseResult>,
}

/// The result of one policy test case.
#[derive(Debug)]
pub(crate) struct CaseResult {
    /// The name of the case's folder.
    pub(crate) name: String,
    /// One line for each difference between the expected and the actual result.
    pub(crate) wrong: Vec<String>,
    /// Notes on things that the author of the case may not have intended. They don't fail the case.
    pub(crate) notes: Vec<String>,
}

impl CaseResults {
    /// Returns the number of cases whose result differs from the expected result.
    #[must_use]
    pub(crate) fn failed(&self) -> usize {
        self.cases.iter().filter(|case| !case.wrong.is_empty()).count()
    }
}
