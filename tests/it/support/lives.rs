//! The law that a bounded server stays bounded, over seeded lives. `laws::lasting` lives them in memory, and
//! `cluster::lives` through a real API server.

use serde_json::{Value, json};

use super::random::Random;
use super::statefulset::{config_map, headless_service, statefulset};

pub(crate) const NAME: &str = "cart";
const STEPS: usize = 7;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    Apply,
    ServerSide,
    Replace,
    Helm3,
    Helm4,
}

/// One namespace with the workload [`NAME`]. Each change returns the message of a refusal.
pub(crate) trait Site {
    /// Until then, no webhook is asked.
    fn enforce(&mut self);
    /// A server-side apply takes over other managers' fields only if `is_forced`.
    fn deploy(&mut self, objects: &[Value], tool: Tool, is_forced: bool) -> Result<(), String>;
    /// Goes back one revision, by Helm if that is the `tool`, and otherwise by `kubectl rollout undo`.
    fn roll_back(&mut self, tool: Tool) -> Result<(), String>;
    fn restart(&mut self) -> Result<(), String>;
    /// Waits until the controller has rolled out, or with `is_stuck` until it has a Pod that is not ready.
    fn settle(&mut self, is_stuck: bool);
    /// Deletes the Pod, and returns the next one.
    fn replace_pod(&mut self) -> Value;
    fn template(&self) -> Value;
    /// Returns the stored redis.conf.
    fn configuration(&self) -> String;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Arguments,
    ConfigMap,
    Script,
}

/// What the owner writes. Sizes are in MiB.
#[derive(Debug, Clone, Copy)]
struct Manifest {
    is_deployment: bool,
    has_claim: bool,
    place: Place,
    /// True if a change of the ConfigMap rolls the workload out.
    has_checksum: bool,
    limit: Option<u64>,
    request: Option<u64>,
    maxmemory: Option<u64>,
    patch_release: u32,
}

impl Manifest {
    fn build(self) -> Vec<Value> {
        let mut resources = json!({});
        for (field, mib) in [("limits", self.limit), ("requests", self.request)] {
            if let Some(mib) = mib {
                resources[field] = json!({"memory": format!("{mib}Mi")});
            }
        }
        let mut set = statefulset(NAME).image(&format!("redis:7.4.{}", 11 + self.patch_release));
        set = set.container("resources", resources);
        let own = self.maxmemory.map(|mib| format!("{mib}mb"));
        let line = own.as_ref().filter(|_| self.place != Place::Arguments).map(|own| format!("maxmemory {own}\n"));
        let mut files = config_map(NAME, &format!("hz 20\n{}", line.unwrap_or_default()));
        set = match (self.place, &own) {
            (Place::Arguments, None) => set.args(&["--hz", "20"]),
            (Place::Arguments, Some(own)) => set.args(&["--hz", "20", "--maxmemory", own]),
            (Place::ConfigMap, _) => set.args(&["/conf/redis.conf"]),
            (Place::Script, _) => {
                files["data"]["start.sh"] = "exec redis-server /conf/redis.conf\n".into();
                set.args(&["sh", "/conf/start.sh"])
            }
        };
        if self.place != Place::Arguments {
            set = set.volume("conf", "/conf", json!({"configMap": {"name": NAME}}));
        }
        let mut workload = match (self.is_deployment, self.has_claim) {
            (true, _) => set.build_as("Deployment"),
            (false, true) => set.claim("data", "/data", "8Gi").build(),
            (false, false) => set.build(),
        };
        if self.has_checksum {
            workload["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/conf": own.unwrap_or_default()});
        }
        vec![files, headless_service(NAME), workload]
    }

    /// Changes one thing. 600mb fits only the highest limit, and 2000mb none.
    fn edit(self, random: &mut Random) -> Self {
        let maxmemory = random.pick(&[None, None, None, Some(100), Some(150), Some(600), Some(2000)]);
        let limit = random.pick(&[None, None, Some(256), Some(1024)]);
        match random.below(7) {
            0 | 1 => Self { maxmemory, ..self },
            2 | 3 => Self { limit, ..self },
            4 => Self { limit: Some(1024), request: Some(1024), maxmemory: Some(150), ..self },
            5 => Self { limit: None, request: None, maxmemory: None, ..self },
            _ => Self { patch_release: self.patch_release + 1, ..self },
        }
        .with_valid_request()
    }

    fn with_valid_request(self) -> Self {
        Self { request: self.request.map(|request| request.min(self.limit.unwrap_or(request))), ..self }
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Edit,
    /// An earlier manifest is deployed again.
    Revert,
    RollBack,
    Restart,
    /// A deploy never gets ready, and is undone.
    Stuck,
}

/// What the lives have met, so that a law can't pass by meeting nothing.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) bounded_pods: usize,
    pub(crate) refusals: usize,
    pub(crate) unchanged_deploys: usize,
}

struct Life<'a> {
    site: &'a mut dyn Site,
    tool: Tool,
    /// The manifests that were admitted, the oldest first.
    manifests: Vec<Manifest>,
    /// True if the workload has only what the last of them says.
    is_in_sync: bool,
    is_bounded: bool,
    story: String,
    counts: &'a mut Counts,
}

/// Lives one life. It panics with its story if a bounded server's new Pod is unbounded, or an unchanged deploy is felt.
pub(crate) fn live(site: &mut dyn Site, random: &mut Random, counts: &mut Counts) {
    let is_older_than_webhook = random.below(2) == 0;
    let first = Manifest {
        is_deployment: random.below(2) == 0,
        has_claim: random.below(2) == 0,
        place: random.pick(&[Place::Arguments, Place::ConfigMap, Place::Script]),
        has_checksum: random.below(2) == 0,
        limit: random.pick(&[None, Some(256), Some(1024)]),
        request: random.pick(&[None, Some(128)]),
        maxmemory: random.pick(&[None, None, Some(100), Some(if is_older_than_webhook { 2000 } else { 150 })]),
        patch_release: 0,
    };
    let tool = random.pick(&[Tool::Apply, Tool::ServerSide, Tool::Replace, Tool::Helm3, Tool::Helm4]);
    let story = format!("{tool:?}, older than the webhook: {is_older_than_webhook}, {first:?}");
    if !is_older_than_webhook {
        site.enforce();
    }
    let created = site.deploy(&first.build(), if tool == Tool::Replace { Tool::Apply } else { tool }, false);
    assert_eq!(created, Ok(()), "{story}");
    site.settle(false);
    if is_older_than_webhook {
        site.enforce();
    }
    let mut life = Life {
        site,
        tool,
        manifests: vec![first],
        is_in_sync: true,
        is_bounded: !is_older_than_webhook,
        story,
        counts,
    };
    // Of a ConfigMap, Plimsoll knows only what it saw at a rollout.
    life.check_next_pod(first.place == Place::Arguments);
    for _ in 0..STEPS {
        let steps = [
            Step::Edit,
            Step::Edit,
            Step::Edit,
            Step::Revert,
            Step::Revert,
            Step::RollBack,
            Step::Restart,
            Step::Stuck,
        ];
        life.take(random.pick(&steps), random);
    }
}

/// A server from before the webhook gets its owner's values, loses and regains its limit, and then gets its first manifest.
pub(crate) fn return_to_first_manifest(site: &mut dyn Site) {
    let first = Manifest {
        is_deployment: true,
        has_claim: true,
        place: Place::Script,
        has_checksum: false,
        limit: Some(1024),
        request: Some(128),
        maxmemory: None,
        patch_release: 0,
    };
    assert_eq!(site.deploy(&first.build(), Tool::ServerSide, false), Ok(()));
    site.settle(false);
    site.enforce();
    let written = Manifest { request: Some(1024), maxmemory: Some(150), ..first };
    for manifest in [written, Manifest { limit: None, ..written }, written, first] {
        for is_forced in [true, false] {
            assert_eq!(site.deploy(&manifest.build(), Tool::ServerSide, is_forced), Ok(()), "{manifest:?}");
        }
        site.settle(false);
        assert_eq!(read_maxmemory(&site.replace_pod(), &site.configuration()).map(|mib| mib >= 150), Some(true));
    }
}

impl Life<'_> {
    fn take(&mut self, step: Step, random: &mut Random) {
        self.story = format!("{}\n{step:?}", self.story);
        let (before, last) = (self.site.template(), *self.manifests.last().unwrap());
        let answer = match step {
            Step::Edit => self.deploy(last.edit(random)),
            Step::Revert => self.deploy(random.pick(&self.manifests)),
            Step::RollBack => {
                self.is_in_sync = false;
                self.site.roll_back(random.pick(&[self.tool, Tool::Apply]))
            }
            Step::Restart => {
                self.is_in_sync = false;
                self.site.restart()
            }
            Step::Stuck => return self.undo_stuck_rollout(last, random),
        };
        if let Err(refusal) = answer {
            // A rollback can bring a request of the owner's that no later apply removes, with or without a webhook.
            let has_owners_request = !self.is_in_sync && refusal.contains(r#"requests: Invalid value: "4Gi""#);
            assert!(refusal.contains("Plimsoll refused") || has_owners_request, "{}: {refusal}", self.story);
            // Each of these servers has a place for the value that is gone.
            let mut reasons = refusal.lines().filter(|line| !line.starts_with("Warning: "));
            assert!(!(self.is_bounded && reasons.any(|line| line.contains("-missing: "))), "{}: {refusal}", self.story);
            self.story.push_str(" (refused)");
            self.counts.refusals += 1;
            self.is_in_sync = false;
        }
        self.site.settle(false);
        self.check_next_pod(self.site.template() != before);
    }

    /// Deploys a manifest, and then the same once more.
    fn deploy(&mut self, manifest: Manifest) -> Result<(), String> {
        let Manifest { limit, request, maxmemory, patch_release, .. } = manifest;
        self.story = format!("{} to {limit:?} {request:?} {maxmemory:?} {patch_release}", self.story);
        self.site.deploy(&manifest.build(), self.tool, true)?;
        self.manifests.push(manifest);
        let template = self.site.template();
        let is_all_in_manifest = self.is_in_sync && self.tool == Tool::ServerSide && self.manifests.len() == 2;
        let again = if is_all_in_manifest { &[Tool::Replace, Tool::ServerSide][..] } else { &[self.tool] };
        for tool in again {
            let answer = self.site.deploy(&manifest.build(), *tool, false);
            assert_eq!(answer, Ok(()), "{}, and unchanged by {tool:?}", self.story);
            assert_eq!(self.site.template(), template, "{}, and unchanged by {tool:?}", self.story);
            self.counts.unchanged_deploys += 1;
        }
        Ok(())
    }

    /// The way back must bring the Pod template of before, or the Pod that survived would be replaced.
    fn undo_stuck_rollout(&mut self, last: Manifest, random: &mut Random) {
        if !self.is_in_sync || self.manifests.len() > 1 && last.place != Place::Arguments {
            return;
        }
        let before = self.site.template();
        let larger = Manifest { limit: Some(4096), request: Some(4096), ..last };
        assert_eq!(self.site.deploy(&larger.build(), self.tool, true), Ok(()), "{}", self.story);
        self.site.settle(true);
        let answer = if random.below(2) == 0 {
            self.story.push_str(", reverted");
            self.site.deploy(&last.build(), self.tool, true)
        } else {
            self.is_in_sync = false;
            self.site.roll_back(self.tool)
        };
        assert_eq!((answer, self.site.template()), (Ok(()), before), "{}", self.story);
        self.site.settle(false);
        self.check_next_pod(false);
    }

    /// A server counts as bounded from the first rollout after which its Pod is.
    fn check_next_pod(&mut self, has_rolled_out: bool) {
        let pod = self.site.replace_pod();
        let limit = pod["spec"]["containers"][0]["resources"]["limits"]["memory"].as_str().map(parse_mib);
        let maxmemory = read_maxmemory(&pod, &self.site.configuration());
        self.story = format!("{} => {limit:?} {maxmemory:?}", self.story);
        let fits = limit.zip(maxmemory).is_some_and(|(limit, maxmemory)| maxmemory * 4 <= limit * 3);
        // A ConfigMap's value below the limit stays.
        let stays = limit > maxmemory
            && maxmemory.is_some()
            && maxmemory == read_maxmemory(&Value::Null, &self.site.configuration());
        assert!(fits || stays || !self.is_bounded, "{}\n{pod}", self.story);
        self.counts.bounded_pods += usize::from(self.is_bounded);
        self.is_bounded |= fits && has_rolled_out;
    }
}

/// Reads the value in MiB as the server does: the last of its file, an overlay and its arguments wins.
fn read_maxmemory(pod: &Value, configuration: &str) -> Option<u64> {
    let server = &pod["spec"]["containers"][0];
    let mut words: Vec<&str> = configuration.split_whitespace().collect();
    let mut mounts = server["volumeMounts"].as_array().into_iter().flatten();
    if mounts.any(|mount| mount["mountPath"] == "/conf" && mount["name"] != "conf") {
        let annotations = pod["metadata"]["annotations"].as_object().into_iter().flatten();
        let overlays =
            annotations.filter_map(|(_, text)| text.as_str()).filter(|text| text.starts_with("include /conf/"));
        words.extend(overlays.flat_map(str::split_whitespace));
    }
    words.extend(server["args"].as_array().into_iter().flatten().filter_map(Value::as_str));
    let pair = words.windows(2).rfind(|pair| pair[0].trim_start_matches("--") == "maxmemory")?;
    Some(parse_mib(pair[1]))
}

fn parse_mib(text: &str) -> u64 {
    let number: u64 = text.trim_end_matches(char::is_alphabetic).parse().unwrap();
    if text.ends_with("Gi") || text.ends_with("gb") { number * 1024 } else { number }
}
