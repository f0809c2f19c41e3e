//! Parses the text of a manifest file into objects, one YAML document at a time.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::document::{DocumentSource, ListItem, ManifestDocument, upgrade_removed_api_version};
use super::large_lists::find_list_item_ranges_if_document_is_large;
use super::parallel::map_in_parallel_batches;
use super::read_result::{FILES_AT_ONCE, Manifests, ObjectNote, ObjectRetention, RetentionChooser};
use super::signs;
use super::slips::{LocatedTypo, UnlocatedTypos, report_objects_without_separator};
use super::typos::{self, TypoEffect};
use super::unjudged::{UnjudgedObject, UnjudgedReason};
use crate::kubernetes::{
    ClientFacts, Kind, ObjectRef, has_redis_keyword, has_redis_or_dragonfly_keyword, hash_each_label, json,
};
use crate::yaml::{
    self, Diagnostic, DocumentRange, Position, ScannedList, Span, find_namespace_in_helm_release_header,
    parse_document, split_documents, try_parse_only_identity_and_container_fields,
};

/// The size in bytes above which a document is parsed only if it looks like a manifest. A parsed document takes up to
/// 70 times the memory of its text.
const MAX_NON_MANIFEST_SIZE: usize = 64 << 10;

/// The number of List items that a thread takes at once.
const ITEMS_AT_ONCE: usize = 128;

/// Returns true if the text of a document shows more of Redis than its parsed object may: a duplicated key can hide a
/// server, and an object of an unknown kind can deploy one.
fn may_notes_concern_redis(text: &str, names: &[(yaml::Path, ObjectRef)]) -> bool {
    let [(_, name)] = names else { return false };
    let is_telling = |line: &str| line.contains("image") || line.contains(".conf") || line.contains("plimsol");
    let is_known = Kind::of(name).is_some() || name.group() == "batch";
    text.lines().any(|line| has_redis_keyword(line.as_bytes()) && (!is_known || is_telling(line)))
}

/// Parses all objects in a UTF-8 text.
pub(super) fn parse_manifest_text(
    file_name: &str,
    source: Arc<DocumentSource>,
    bytes: &[u8],
    choose_retention: Option<RetentionChooser>,
) -> Manifests {
    let mut reader = ManifestFileParser::new(Arc::from(file_name), source, bytes, choose_retention);
    let mut end = 0;
    for part in split_documents(bytes) {
        let skipped = bytes.get(end..part.start).filter(|skipped| !skipped.is_empty());
        reader.release_namespace = skipped.and_then(find_namespace_in_helm_release_header).or(reader.release_namespace);
        reader.parse_yaml_document_and_add_its_objects(part);
        end = part.end;
    }
    reader.classify_parse_errors_into_manifests()
}

/// Parses Lists item by item; `None` if an item can't be parsed separately from the rest of its List.
pub(super) fn parse_lists_item_by_item(
    file: &Arc<str>,
    file_source: &Arc<DocumentSource>,
    lists: &[ScannedList],
    choose_retention: RetentionChooser,
) -> Option<Manifests> {
    let mut manifests = Manifests::default();
    manifests.documents.reserve(lists.iter().map(|list| list.items.len()).sum());
    for list in lists {
        let mentions_redis = list.items.iter().any(|range| has_redis_keyword(&file_source.read_list_item(*range)));
        let read_list_item = |&index: &usize| {
            let item = ListItem {
                list_source: Arc::clone(file_source),
                range: *list.items.get(index)?,
                list_line: list.line,
                index,
            };
            let bytes = file_source.read_list_item(item.range);
            let source = Arc::new(DocumentSource::Item(Box::new(item)));
            ManifestFileParser::new(Arc::clone(file), source, &bytes, Some(choose_retention))
                .parse_as_list_item(list, mentions_redis)
        };
        let indices: Vec<usize> = (0..list.items.len()).collect();
        for chunk in indices.chunks(FILES_AT_ONCE) {
            for read in map_in_parallel_batches(chunk, ITEMS_AT_ONCE, read_list_item) {
                manifests.append(read?);
            }
        }
    }
    Some(manifests)
}

struct ManifestFileParser<'a> {
    file: Arc<str>,
    source: Arc<DocumentSource>,
    bytes: &'a [u8],
    choose_retention: Option<RetentionChooser>,
    /// The namespace from the header that Helm printed above the documents.
    release_namespace: Option<&'a str>,
    /// The error and text of each YAML document that could not be parsed. These errors count as broken manifests only
    /// if some document of the file is or looks like a manifest.
    broken_documents: Vec<(Diagnostic, &'a str)>,
    manifests: Manifests,
}

/// The facts that all objects in one YAML document share. They are computed once, because a List may have thousands of
/// objects.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
struct YamlDocumentFacts {
    part: DocumentRange,
    first_line: usize,
    has_single_object: bool,
    mentions_redis: bool,
    /// True if the object's own text mentions Redis. In a Kubernetes `List` that is not parsed item by item, the text
    /// of the whole `List` counts.
    object_mentions_redis: bool,
    mentions_plimsoll: bool,
    /// The amount of the object to keep in memory, if a quick scan already decided that; `None` if it is decided after
    /// the full parse.
    chosen_retention: Option<ObjectRetention>,
}

impl<'a> ManifestFileParser<'a> {
    fn new(
        file: Arc<str>,
        source: Arc<DocumentSource>,
        bytes: &'a [u8],
        choose_retention: Option<RetentionChooser>,
    ) -> Self {
        let manifests = Manifests::default();
        Self { file, source, bytes, choose_retention, release_namespace: None, broken_documents: Vec::new(), manifests }
    }

    /// Parses the text as one item of a Kubernetes `List`. Returns `None` on a parser error or warning, so that the
    /// caller parses the whole `List` and reports the problem.
    fn parse_as_list_item(mut self, list: &ScannedList, mentions_redis: bool) -> Option<Manifests> {
        let part = DocumentRange { start: 0, end: self.bytes.len(), line: 1 };
        let mut read = parse_document(&self.file, self.bytes, part);
        let item = read.items.pop()?;
        if item.path != list.item_path || !read.items.is_empty() || !read.notes.is_empty() {
            return None;
        }
        let facts = YamlDocumentFacts {
            part,
            first_line: list.first_line,
            has_single_object: true,
            mentions_redis,
            object_mentions_redis: has_redis_or_dragonfly_keyword(self.bytes),
            mentions_plimsoll: memchr::memmem::find(self.bytes, b"plimsol").is_some(),
            chosen_retention: None,
        };
        let mut typos = UnlocatedTypos::default();
        self.check_typos_and_add_object(&mut typos, item.path, item.value, facts);
        self.report_typos(typos, part);
        Some(self.manifests)
    }

    fn parse_yaml_document_and_add_its_objects(&mut self, part: DocumentRange) {
        let text = std::str::from_utf8(part.slice_of_file(self.bytes)).unwrap_or_default();
        if text.len() > MAX_NON_MANIFEST_SIZE && !signs::looks_like_manifest(text) {
            return;
        }
        if let (Some(choose), None) = (self.choose_retention, self.release_namespace)
            && let Some(lists) = find_list_item_ranges_if_document_is_large(text, part.start_position())
            && let Some(read) = parse_lists_item_by_item(&self.file, &self.source, &lists, choose)
        {
            return self.manifests.append(read);
        }
        if let Some((object, keep)) = self.scan_essential_fields_if_full_parse_is_needless(text) {
            let first_line = part.first_content_line(self.bytes);
            let facts = YamlDocumentFacts {
                part,
                first_line,
                has_single_object: true,
                mentions_redis: false,
                object_mentions_redis: false,
                mentions_plimsoll: false,
                chosen_retention: Some(keep),
            };
            return self.add_object_keeping_as_much_as_chosen(
                ObjectRef::of(&object),
                yaml::Path::default(),
                object,
                facts,
            );
        }
        let read = parse_document(&self.file, self.bytes, part);
        if let Some(error) = read.errors.into_iter().next() {
            return self.broken_documents.push((error, text));
        }
        let mentions_redis = has_redis_keyword(text.as_bytes());
        let facts = YamlDocumentFacts {
            part,
            first_line: part.first_content_line(self.bytes),
            has_single_object: read.items.len() == 1,
            mentions_redis,
            object_mentions_redis: mentions_redis,
            mentions_plimsoll: mentions_redis && text.contains("plimsol"),
            chosen_retention: None,
        };
        let (before, mut typos) = (self.manifests.object_count, UnlocatedTypos::default());
        let first_note = self.manifests.notes.len();
        let names: Vec<_> = read.items.iter().map(|item| (item.path.clone(), ObjectRef::of(&item.value))).collect();
        for item in read.items {
            self.check_typos_and_add_object(&mut typos, item.path, item.value, facts);
        }
        if let Some(lost) = report_objects_without_separator(&read.notes) {
            self.broken_documents.push((lost, text));
        } else if self.manifests.object_count > before {
            self.manifests.notes.extend(read.notes);
        } else if typos.is_empty() && mentions_redis && before > 0 && signs::is_lower_half_of_split_workload(text) {
            let message = "containers outside any object; is the `---` above them meant to be there?";
            let start = Span::empty_at(Position { line: facts.first_line, ..part.start_position() });
            self.broken_documents
                .push((Diagnostic::of_file(&self.file, message).with_location(&self.file, start), text));
        }
        self.report_typos(typos, part);
        self.tie_notes_to_objects(first_note, text, &names);
    }

    /// Moves the latest notes to the objects that they point into, unless they may concern a Redis.
    fn tie_notes_to_objects(&mut self, first_note: usize, text: &str, names: &[(yaml::Path, ObjectRef)]) {
        if self.manifests.notes.len() <= first_note || may_notes_concern_redis(text, names) {
            return;
        }
        for note in self.manifests.notes.split_off(first_note) {
            match names.iter().find(|(path, _)| note.path.strip_prefix(path).is_some()) {
                Some((_, name)) => self.manifests.object_notes.push(ObjectNote { note, objects: vec![name.clone()] }),
                None => self.manifests.notes.push(note),
            }
        }
    }

    /// Scans a few fields of an object that is unrelated to Redis, and returns them with the amount of the object to
    /// keep in memory. Returns `None` if the object needs a full parse.
    fn scan_essential_fields_if_full_parse_is_needless(&self, text: &str) -> Option<(Value, ObjectRetention)> {
        let choose = self.choose_retention?;
        if !signs::is_clearly_unrelated_to_redis(text) {
            return None;
        }
        let object = try_parse_only_identity_and_container_fields(text)?;
        let name = ObjectRef::of(&object);
        if Kind::of(&name)?.api_version != name.api_version {
            return None;
        }
        match choose(&name, &object, false) {
            ObjectRetention::WholeObject => None,
            keep => Some((object, keep)),
        }
    }

    fn check_typos_and_add_object(
        &mut self,
        typos: &mut UnlocatedTypos,
        path: yaml::Path,
        value: Value,
        facts: YamlDocumentFacts,
    ) {
        if let Some(typo) = typos::find_api_version_or_kind_typo(&value, facts.mentions_redis) {
            return typos.add_object_typos(vec![typo], &path, &value);
        }
        if !typos::has_api_version_and_kind(&value) {
            return;
        }
        let name = ObjectRef::of(&value);
        if facts.mentions_redis
            && let Some(kind) = Kind::of(&name)
        {
            let mut object_typos = typos::find_typos(&value, kind);
            if facts.mentions_plimsoll {
                object_typos.extend(typos::find_ineffective_ignore_annotations(&value, &name, kind));
            }
            for typo in &mut object_typos {
                typo.message = format!("{}: {}", name.to_string().trim_end(), typo.message);
            }
            typos.add_object_typos(object_typos, &path, &value);
        }
        self.add_object_keeping_as_much_as_chosen(name, path, value, facts);
    }

    fn add_object_keeping_as_much_as_chosen(
        &mut self,
        mut name: ObjectRef,
        path: yaml::Path,
        mut object: Value,
        facts: YamlDocumentFacts,
    ) {
        self.manifests.object_count += 1;
        let (file, line, part) = (Arc::clone(&self.file), facts.first_line, facts.part);
        if let Some(reason) = UnjudgedReason::for_object(&name, &object) {
            self.manifests.unjudged.push(UnjudgedObject { file: Arc::clone(&file), line, name: name.clone(), reason });
        }
        let is_served = Kind::successor(&name.api_version, &name.kind).is_none();
        if !is_served {
            upgrade_removed_api_version(&mut object);
            name = ObjectRef::of(&object);
        }
        let is_named = json::at(&object, "/metadata/name").is_some();
        let keep = match (facts.chosen_retention, self.choose_retention) {
            (Some(keep), _) => keep,
            (None, Some(choose)) => choose(&name, &object, facts.object_mentions_redis),
            (None, None) => ObjectRetention::WholeObject,
        };
        let mut client = None;
        if keep == ObjectRetention::NameOnly
            && facts.has_single_object
            && Kind::of(&name).is_some_and(Kind::has_pod_template_or_is_cron_job)
        {
            client = Some(Box::new(ClientFacts::from_workload_unless_suspended_or_helm_test(&name, &object)));
        }
        let (value, selector) = match keep {
            ObjectRetention::Nothing => return,
            // Only an object that is alone in its document is dropped, because rereading one item would parse its whole
            // List again.
            ObjectRetention::NameOnly if facts.has_single_object && name.kind == "Service" => {
                (OnceLock::new(), hash_each_label(&object, "/spec/selector"))
            }
            ObjectRetention::NameOnly if facts.has_single_object => (OnceLock::new(), Box::default()),
            ObjectRetention::NameOnly | ObjectRetention::WholeObject => {
                (OnceLock::from(Arc::new(object)), Box::default())
            }
        };
        let source = Arc::clone(&self.source);
        let mut document = ManifestDocument {
            is_affected_by_change: false,
            file,
            line,
            name,
            is_named,
            is_served,
            value,
            selector_hashes: selector,
            client,
            source,
            part,
            path,
        };
        if let Some(namespace) = self.release_namespace {
            document.set_namespace_if_missing(namespace);
        }
        self.manifests.documents.push(document);
    }

    fn report_typos(&mut self, typos: UnlocatedTypos, part: DocumentRange) {
        for LocatedTypo { mut diagnostic, effect, hides_redis } in typos.locate_in_file(&self.file, self.bytes, part) {
            diagnostic.span =
                diagnostic.span.map(|span| span.excerpt_to_file_span(self.source.start_position_in_file()));
            match effect {
                TypoEffect::Unused => self.manifests.notes.push(diagnostic),
                TypoEffect::Refused | TypoEffect::PreventsJudging => {
                    self.manifests.add_read_error(diagnostic, hides_redis);
                }
            }
        }
    }

    /// Classifies the documents that failed to parse as a Helm template, broken manifests or unrelated data, and
    /// returns the result.
    fn classify_parse_errors_into_manifests(self) -> Manifests {
        let Self { file, bytes, broken_documents: broken, mut manifests, .. } = self;
        manifests.documents.shrink_to_fit();
        if broken.is_empty() && manifests.diagnostics.is_empty() {
            return manifests;
        }
        if signs::is_chart_template(&file, std::str::from_utf8(bytes).unwrap_or_default()) {
            let errors = broken.into_iter().map(|(error, _)| error).chain(std::mem::take(&mut manifests.diagnostics));
            let remarks = if has_redis_keyword(bytes) { &mut manifests.notes } else { &mut manifests.skipped };
            remarks.extend(errors.take(1));
            return Manifests { unread_redis_count: 0, ..manifests };
        }
        let has_manifests =
            manifests.object_count > 0 || broken.iter().any(|(_, text)| signs::looks_like_manifest(text));
        for (mut error, text) in broken {
            if Path::new(&*file).extension().is_some_and(|ending| ending == "jsonnet" || ending == "libsonnet") {
                error = error.with_help("render Jsonnet first: `jsonnet FILE | plimsoll check -`");
            }
            if has_manifests {
                manifests.add_read_error(error, signs::mentions_redis_or_is_truncated_workload(text));
            } else {
                manifests.skipped.push(error);
            }
        }
        manifests
    }
}
