//! The functions that Plimsoll adds to CEL's standard library. None of them does I/O, reads the clock, or takes a
//! regular expression, which would have to be compiled at every evaluation.

use cel::common::types::{CelInt, CelString, INT_TYPE, STRING_TYPE};
use cel::common::value::CowVal;
use cel::{Env, ExecutionError};

/// The name of the CEL function that parses a Kubernetes quantity to whole units, rounded up: `quantity('1Gi')`.
pub(crate) const QUANTITY: &str = "quantity";
/// The name of the CEL function that formats a number as a Kubernetes quantity: `formatQuantity(1073741824)`.
pub(crate) const FORMAT_QUANTITY: &str = "formatQuantity";

/// The conversion between quantities, such as `512Mi`, and whole numbers.
pub(crate) trait QuantityFormat: 'static {
    /// Parses a quantity such as `512Mi` to whole units; `None` if the text is not a quantity.
    fn parse(text: &str) -> Option<i64>;
    /// Formats a number of units as a Kubernetes quantity, such as `512Mi`; `None` if the number can't be formatted.
    fn format(units: i64) -> Option<String>;
}

/// Builds the CEL environment: the standard library, `quantity` and `formatQuantity`.
pub(crate) fn build_cel_environment<A: QuantityFormat>() -> Env {
    let mut env = Env::stdlib().with_optional_support(false);
    // `add_overload` fails only if the name is already taken, which the tests would reveal, so its result is ignored.
    let _ = env.add_overload(QUANTITY, "string_to_quantity", vec![STRING_TYPE], evaluate_cel_quantity_function::<A>);
    let _ = env.add_overload(
        FORMAT_QUANTITY,
        "int_to_quantity_text",
        vec![INT_TYPE],
        evaluate_cel_format_quantity_function::<A>,
    );
    env
}

#[expect(clippy::needless_pass_by_value, reason = "what an overload is")]
fn evaluate_cel_quantity_function<'b, 'v, A: QuantityFormat>(
    arguments: Vec<CowVal<'b, 'v>>,
) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let text = arguments.first().and_then(|value| value.downcast_ref::<CelString>());
    match text.and_then(|text| A::parse(text.inner())) {
        Some(units) => Ok(CowVal::owned(CelInt::from(units))),
        None => Err(ExecutionError::function_error(QUANTITY, "not an amount such as 512Mi")),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "what an overload is")]
fn evaluate_cel_format_quantity_function<'b, 'v, A: QuantityFormat>(
    arguments: Vec<CowVal<'b, 'v>>,
) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let units = arguments.first().and_then(|value| value.downcast_ref::<CelInt>()).map(|units| *units.inner());
    match units.and_then(A::format) {
        Some(text) => Ok(CowVal::owned(CelString::from(text))),
        None => Err(ExecutionError::function_error(FORMAT_QUANTITY, "not a whole number")),
    }
}
