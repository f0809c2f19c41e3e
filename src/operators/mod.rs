//! Translates an operator's custom resource into the workloads that the operator makes from it.
//!
//! [`expand_into_components`] is the entry point. A [`Component`] is an ordinary StatefulSet or Deployment that starts
//! with all the directives which the operator later sets on the running servers, so the model and the rules read it
//! unchanged. Its places map back to the resource's fields. Each [`ResourceOperator`] has a folder and a line in
//! `table`. This module contains no rules.
//!
//! `docs/operators.md` lists each operator's behaviour, and the operator version that it was taken from.

mod component;
mod draft;
mod dragonfly;
mod expansion;
mod field;
mod field_map;
mod live_config;
mod made;
mod meaning;
mod note;
mod operator;
mod opstree;
mod resource;
mod spotahome;
mod switch;
mod table;
mod valkey;

pub(crate) use self::component::{CONTAINER, Component};
pub(crate) use self::expansion::Expansion;
pub(crate) use self::field::Field;
pub(crate) use self::field_map::field_name;
pub(crate) use self::made::WithMade;
pub(crate) use self::meaning::same_meaning;
pub(crate) use self::note::{Note, NoteKind};
pub(crate) use self::operator::{Operator, choose_field};
pub(crate) use self::switch::{Feature, Switch};
pub(crate) use self::table::{expand, expand_with_twins, operator_of, resource_of};
