# `make try` builds Plimsoll and shows the webhook at work.
# `make test` is the quick suite and `make test-slow` the other (tests/suites.txt); .ci/run runs both, and the linters.
# `make test-all` is the long suite, which goes on where it stopped. `make test-dist` tests the image of a release.
# `make bless` writes all that is generated or expected; read its diff as you would read a change of the code.
# `make bench` measures; docs/development/performance.md says what the rows mean.
# `make image` and `make dist` write the container image and the release tarball into target/dist.

.PHONY: try image dist
.PHONY: test test-slow test-all test-dist bless bless-cluster bench bench-hostile bench-cluster bench-nodes bench-audit bench-check bench-report bench-soak bench-survival fuzz
.PHONY: programs control-plane kubernetes-from-source debian-packages servers newest-servers kustomize krew terraform coredns argocd prometheus sarif-schema nothing-left-out

# A test or script that this machine can't run adds a line to this file instead of failing; `make test` prints them last.
# .ci/run names a file of its own.
LEFT_OUT := $(abspath $(or $(CARGO_TARGET_DIR),target)/left-out.txt)
export PLIMSOLL_LEFT_OUT ?= $(LEFT_OUT)

# With `--examples` the dependencies get the features that the tests give them, so `make test` compiles none of this again.
try:
	@cargo build --bins --examples
	@$(or $(CARGO_TARGET_DIR),target)/debug/plimsoll try

# Many tests wait for a server, so even two processors have room for four, or for six of the slow suite.
test test-all: LEAST_THREADS := 4
test-slow: LEAST_THREADS := 6
test test-slow test-all: export RUST_TEST_THREADS ?= $(shell n=$$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN); echo $$((n < $(LEAST_THREADS) ? $(LEAST_THREADS) : n)))
# The API servers and kubectl spend much of their time collecting garbage.
test test-slow test-all: export GOGC ?= 400
test: control-plane newest-servers kustomize
	@command -v python3 >/dev/null || { echo "make test needs Python 3.9 or later: install python3" >&2; exit 1; }
	@tests/suite.py quick

test-slow: programs
	@tests/suite.py slow

test-all: programs argocd
	@. .ci/build.sh && tests/suite.py long $(STAGES)

test-dist: programs
	@. .ci/build.sh && tests/suite.py long dist

# Needs no control plane. The console blocks of README.md and docs/, docs/rules, deploy/crds, the webhook configurations,
# the expectations and all snapshots but those of tests/it/cluster.
# The example of a running server in docs/audit.md needs redis-server.
# Snapshots that are written inline in a test are edited by hand.
bless:
	PLIMSOLL_BLESS=1 cargo test --lib policy::profiles
	PLIMSOLL_BLESS=1 INSTA_UPDATE=always cargo test --test it -- \
		cli::check cli::formats cli::impact cli::inspect cli::outputs cli::policy cli::recorded_values cli::trial \
		docs:: laws::lasting::bound_in live::page registration:: released::answers released::post_renderer rules::

# The snapshots of what a real API server stores and kubectl prints, and docs/tutorial.md; tests/fixtures/lives/operations.md from a real node.
bless-cluster: control-plane debian-packages
	KUBEBUILDER_ASSETS=$$(tests/programs/install.sh kubernetes-newest) \
		PLIMSOLL_BLESS=1 INSTA_UPDATE=always cargo test --test it -- --include-ignored cluster:: chart::tutorial node::lives::lifecycle_results

DIST := $(or $(CARGO_TARGET_DIR),target)/dist

image: PROFILE := release
image:
	@binary=$$(PROFILE=$(PROFILE) deploy/dist/static.sh) && deploy/dist/image.py "$$binary" "$(DIST)/plimsoll-image.tar"

dist:
	@binary=$$(deploy/dist/static.sh) && deploy/dist/tarball.py "$$binary" "$(DIST)"

# `PROFILE=release` measures the build of `cargo install`. `BASELINE=BINARY` measures another build in turn with this one.
# `ONLY=growth` and the like choose a part: CONTRIBUTING.md.
PROFILE := dist

bench:
	cargo bench --profile $(PROFILE) --bench review --bench policies

# What the worst objects of a tenant cost: docs/development/performance.md.
bench-hostile:
	cargo bench --profile $(PROFILE) --bench hostile

bench-cluster: control-plane
	cargo bench --profile $(PROFILE) --bench cluster $(if $(ONLY),,--bench audit) -- $(ONLY)

# The webhook's memory beside 5,000 nodes, through a restart of the API server.
bench-nodes: control-plane
	cargo bench --profile $(PROFILE) --bench cluster -- nodes

bench-audit: control-plane
	cargo bench --profile $(PROFILE) --bench audit -- $(ONLY)

bench-check:
	cargo bench --profile $(PROFILE) --bench check -- $(ONLY)

bench-report:
	cargo bench --profile $(PROFILE) --bench report

# Two replicas under steady writes, policy changes, a renewal, a restart and kills. It takes an hour, or `MINUTES=3`.
bench-soak: control-plane
	cargo bench --profile $(PROFILE) --bench soak

# Real servers in memory cgroups, with the arguments that `fix` writes: docs/reference/memory.md. Needs the right to make a cgroup.
bench-survival: servers debian-packages
	cargo build
	benches/survival/table.py $(or $(CARGO_TARGET_DIR),target)/debug/plimsoll $(if $(CGROUP),--cgroup $(CGROUP))
	benches/survival/applications.py $(or $(CARGO_TARGET_DIR),target)/debug/plimsoll $(if $(CGROUP),--cgroup $(CGROUP))

# Looks for inputs that panic, take too long or get a wrong answer: SECONDS for each target.
fuzz:
	fuzz/run.sh $(or $(SECONDS),900)

# All that the tests run, installed once into ~/.cache/plimsoll (or $XDG_CACHE_HOME/plimsoll). A plain `cargo test` finds it there.
# Only debian-packages installs into the system, and only as root.
programs: control-plane servers kustomize krew terraform coredns debian-packages prometheus sarif-schema

control-plane: | nothing-left-out
	@tests/programs/install.sh kubernetes

# For a machine without micromamba. It needs Go, and takes about 20 minutes.
kubernetes-from-source: | nothing-left-out
	@tests/programs/install.sh kubernetes-newest

servers newest-servers kustomize krew terraform coredns argocd prometheus: | nothing-left-out
	@tests/programs/install.sh $@

debian-packages: | nothing-left-out
	@tests/debian-packages.sh

# Tests read the schema out of the sources of this crate, which is never built. Without a network they say that it is not there.
sarif-schema:
	@cd / && cargo info --quiet serde-sarif@0.8.0 > /dev/null || true

nothing-left-out:
	@mkdir -p "$$(dirname "$(LEFT_OUT)")" && : > "$(LEFT_OUT)" && touch "$$PLIMSOLL_LEFT_OUT"
