//! Reads the source lines of findings. A location may be in a file that contains no manifest, such as a chart's values.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

use crate::kubernetes::Place;
use crate::manifests::{ManifestWorkload, STDIN, map_in_parallel, read_file_unless_too_large};
use crate::report::{ExcerptRequest, Excerpts, extract_source_excerpts};
use crate::yaml::{Location, decode_file};

/// The source lines to read, grouped by file, so that each file is read once.
#[derive(Default)]
pub(super) struct ExcerptReader<'a> {
    files: BTreeMap<&'a str, ExcerptSourceFile<'a>>,
}

struct ExcerptSourceFile<'a> {
    name: &'a str,
    /// Any workload and place in this file. They give access to the file's text if it is not on disk.
    place: (&'a ManifestWorkload<'a>, &'a Place),
    wanted: Vec<ExcerptRequest<'a>>,
}

impl<'a> ExcerptReader<'a> {
    /// Requests the source line at `location`, which `read_all_excerpts` reads later.
    pub(super) fn request_excerpt(
        &mut self,
        place: (&'a ManifestWorkload<'a>, &'a Place),
        location: &'a Location,
        quoted: Option<&'a str>,
    ) {
        let name = &*location.file;
        let file = self.files.entry(name).or_insert_with(|| ExcerptSourceFile { name, place, wanted: Vec::new() });
        file.wanted.push(ExcerptRequest { location, quoted });
    }

    /// Reads the requested source lines from all files. A file that can't be read again gives no excerpts.
    pub(super) fn read_all_excerpts(self) -> Excerpts {
        let files: Vec<ExcerptSourceFile> = self.files.into_values().collect();
        let excerpts = map_in_parallel(&files, |file| Some(extract_source_excerpts(&file.read_text()?, &file.wanted)));
        excerpts.into_iter().flatten().flatten().collect()
    }
}

impl<'a> ExcerptSourceFile<'a> {
    fn read_text(&self) -> Option<Cow<'a, str>> {
        let (workload, place) = self.place;
        let path = Path::new(self.name);
        if self.name != STDIN && path.is_file() {
            return Some(decode_file(&read_file_unless_too_large(path).ok()?).text.into_owned().into());
        }
        // Standard input and pipes can be read only once, so the text that was kept in memory is used.
        workload.file_text_of_place_if_in_memory(place).map(Cow::Borrowed)
    }
}
