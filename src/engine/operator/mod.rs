//! Admission of operators' resources. The rules run on the workloads that the operator would make; their fixes are written to
//! the resource.
//!
//! | file | job |
//! |---|---|
//! | `part` | a component with its model |
//! | `state` | what runs already, and what has to be looked up |
//! | `found`, `survey` | the findings on all components, each with the fields that fix it |
//! | `live`, `quota` | the bounds on fields that reach running servers, and on memory that components share |
//! | `carry`, `rollout`, `keep` | the patch: owned values stay, and components that restart anyway get fixes |
//! | `mutate`, `validate` | the two verdicts |
//! | `judge` | the same for manifests and stored resources |
//! | `fixable` | the fixes for a manifest, without a mark |

mod carry;
pub(super) mod fixable;
mod found;
pub(super) mod judge;
mod keep;
mod live;
mod mutate;
pub(super) mod part;
mod quota;
pub(super) mod review;
mod rollout;
mod state;
mod survey;
mod validate;
