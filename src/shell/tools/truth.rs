//! The result of a shell condition, and the logical operators on such results.

/// The result of a shell condition such as `test` or `[[`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConditionResult {
    /// The condition is true, and the exit status is 0.
    True,
    /// The condition is false, and the exit status is 1. For `[[`, the status may be any value except 0.
    False,
    /// The condition is malformed, and the exit status is 2, which `if` treats as false.
    Error,
    Unknown,
}

impl From<bool> for ConditionResult {
    fn from(is_true: bool) -> Self {
        if is_true { Self::True } else { Self::False }
    }
}

impl From<Option<bool>> for ConditionResult {
    fn from(is_true: Option<bool>) -> Self {
        is_true.map_or(Self::Unknown, Self::from)
    }
}

impl ConditionResult {
    /// Returns `Some(true)` if the exit status is 0; `None` if the status is unknown.
    pub(crate) fn is_success(self) -> Option<bool> {
        match self {
            Self::True => Some(true),
            Self::False | Self::Error => Some(false),
            Self::Unknown => None,
        }
    }

    /// Negates the result, like `!` in `test`. An error or an unknown result stays unchanged.
    pub(crate) fn not(self) -> Self {
        match self {
            Self::True => Self::False,
            Self::False => Self::True,
            other => other,
        }
    }

    /// Combines two results like `-a` in `test`, which evaluates both sides.
    pub(crate) fn and(self, other: Self) -> Self {
        match (self, other) {
            // Shells differ in how much of the expression they evaluate once the result is certain.
            (Self::Error, _) | (_, Self::Error) => Self::Unknown,
            (Self::False, _) | (_, Self::False) => Self::False,
            (Self::True, Self::True) => Self::True,
            _ => Self::Unknown,
        }
    }

    /// Combines two results like `-o` in `test`, which evaluates both sides.
    pub(crate) fn or(self, other: Self) -> Self {
        self.not().and(other.not()).not()
    }
}
