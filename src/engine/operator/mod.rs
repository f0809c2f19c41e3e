//! The differences of an operator's resource: fixes go into its fields, which components may share, and which may reach
//! running servers without a rollout. All knowledge of one operator is behind [`Operator`](crate::operators::Operator).
//!
//! | file | job |
//! |---|---|
//! | `fields` | the fields that carry out a fix |
//! | `live`, `quota` | the bounds on fields that reach running servers, and on memory that components share |
//! | `wording` | findings and fixes in the terms of the resource |
//! | `annotations` | keeps Plimsoll's annotations out of Pod templates |
//! | `carry`, `rollout`, `keep` | the patch: owned values stay, and components that restart anyway get fixes |

mod annotations;
pub(super) mod carry;
pub(super) mod fields;
mod keep;
mod live;
mod quota;
pub(super) mod rollout;
pub(super) mod wording;
