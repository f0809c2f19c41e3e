//! Patches an operator's custom resource. Unlike in a plain workload, fixes are written to the resource's fields.
//! Several components may share a field, and the operator may apply a field to running servers without a rollout (a
//! live field). All operator-specific code is behind [`ResourceOperator`](crate::operators::ResourceOperator).
//!
//! | file | job |
//! |---|---|
//! | `fields` | chooses the fields that implement a fix |
//! | `live`, `quota` | restrict fixes to live fields, and to memory that components share |
//! | `messages` | formats findings and fixes in terms of the resource |
//! | `annotations` | keeps Plimsoll's annotations out of Pod templates |
//! | `preserve`, `rollout`, `keep` | build the patch: preserve owned values, and fix components that restart anyway |

mod annotations;
mod children;
pub(super) mod fields;
mod keep;
mod live;
pub(super) mod messages;
pub(super) mod preserve;
mod quota;
pub(super) mod rollout;
