//! A list of objects with its indexes, which the reviews of all workloads of a namespace share instead of copying.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

/// The objects of one list, and the indexes that its readers have built so far.
#[derive(Debug)]
pub struct SharedList {
    objects: Vec<Arc<Value>>,
    indexes: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

impl SharedList {
    pub(crate) fn new(objects: Vec<Arc<Value>>) -> Arc<Self> {
        Arc::new(Self { objects, indexes: Mutex::default() })
    }

    pub(crate) fn objects(&self) -> &[Arc<Value>] {
        &self.objects
    }

    /// Returns the list's index of type `T`. Only the first call runs `build`, which must read nothing but the objects.
    pub(crate) fn index<T: Any + Send + Sync>(&self, build: impl FnOnce(&[Arc<Value>]) -> T) -> Arc<T> {
        let mut indexes = self.indexes.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = indexes.iter().find_map(|index| Arc::clone(index).downcast::<T>().ok()) {
            return index;
        }
        let index = Arc::new(build(self.objects()));
        indexes.push(Arc::<T>::clone(&index));
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_one_index_of_each_type() {
        let list = SharedList::new(Vec::new());
        assert_eq!((*list.index(|_| 1_u8), *list.index(|_| 2_u16), *list.index(|_| 3_u8)), (1, 2, 1));
    }
}
