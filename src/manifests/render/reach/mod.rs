//! Determines which inputs and workloads the changed files affect, for `--changed` and `--before`. In case of doubt, an
//! input counts as affected.
//!
//! | file | job |
//! |---|---|
//! | `files` | determines which files and charts have changed |
//! | `trail` | records for each input whether it reads a changed file, and the identity by which it is compared |
//! | `overlays`, `jobs`, `unread` | find the affected objects of an overlay, Helm releases, and files of other tools |
//! | `deployers` | identifies the GitOps objects that deploy a release, which are part of the release's identity |
//! | `neighbours` | finds the unchanged releases that the rules need in addition to the affected releases |
//! | `workloads` | selects the workloads and findings that `--changed` reports |

pub(super) mod deployers;
pub(super) mod files;
pub(super) mod jobs;
pub(super) mod neighbours;
pub(super) mod overlays;
pub(super) mod trail;
pub(super) mod unread;
pub(super) mod workloads;
