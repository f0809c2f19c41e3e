//! Translates an operator's custom resource into the workloads that the operator makes from it.
//!
//! [`expand_into_components`] is the entry point. A [`Component`] is an ordinary StatefulSet or Deployment that starts
//! with all the directives which the operator later sets on the running servers, so the model and the rules read it
//! unchanged. Its places map back to the resource's fields. Each [`ResourceOperator`] has a folder and a line in
//! `table`. This module contains no rules.
//!
//! `docs/operators.md` lists each operator's behaviour, and the operator version that it was taken from.

mod buffer_key;
mod component;
mod draft;
mod dragonfly;
mod expansion;
mod field;
mod field_map;
mod late_delivery;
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
pub(crate) use self::field::ResourceField;
pub(crate) use self::field_map::format_field_path;
pub(crate) use self::late_delivery::{LateDelivery, StartFile};
pub(crate) use self::made::ComponentInventory;
pub(crate) use self::meaning::are_equal_ignoring_quantity_format_and_zero_values;
pub(crate) use self::note::{FieldNote, NoteKind};
pub(crate) use self::operator::{ResourceOperator, choose_last_field_that_is_set_or_else_first};
pub(crate) use self::switch::{FeatureSwitch, OperatorFeature};
pub(crate) use self::table::{
    expand_including_identical_workloads, expand_into_components, find_operator_of_resource,
    find_owning_operator_resource,
};
