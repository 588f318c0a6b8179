# The commands a person types. `make help` lists them.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:

CACHE := $(or $(QUORATE_CACHE),$(if $(XDG_CACHE_HOME),$(XDG_CACHE_HOME)/quorate),$(HOME)/.cache/quorate)
TARGET := $(or $(CARGO_TARGET_DIR),$(CURDIR)/target)
DEBIAN_PACKAGES := build-essential clang libclang-dev python3-venv pkg-config ca-certificates curl
TEST_PACKAGES := chromium git iproute2 jq openssl procps tzdata
CARGO_DENY_VERSION := 0.22.3
CARGO_DENY := $(CACHE)/cargo-deny-$(CARGO_DENY_VERSION)/bin/cargo-deny
CARGO_FUZZ_VERSION := 0.13.2
CARGO_FUZZ := $(CACHE)/cargo-fuzz-$(CARGO_FUZZ_VERSION)/bin/cargo-fuzz
PYTEST_ARGS ?=
# Tests against real processes wait more than they work. Workers have networks of their own, which root alone can make.
WORKERS ?= $(if $(filter 0,$(shell id -u)),3,0)

# Lint, tests and both simulators share one build configuration, so the gate compiles everything once.
# The cluster simulator needs the flag to seed Tokio's random numbers.
GATE_CARGO = RUSTFLAGS="--cfg tokio_unstable" cargo
GATE_FLAGS := --profile gate --workspace
GATE_BIN := $(TARGET)/gate
# In both simulators, the seeds from here on have child keys and defaults.
DELEGATION_SEEDS := 1000000000000

# The campaign's clusters, real and simulated, share one optimised build that keeps its assertions.
CAMPAIGN_BIN := $(TARGET)/simulation
CAMPAIGN_ENV := QUORATE_BIN=$(CAMPAIGN_BIN)/quorate QUORATE_FAKE_PROVIDER_BIN=$(CAMPAIGN_BIN)/quorate-fake-provider

INSTALL := bash cluster/package/setup.sh
# Tests use the pinned Node.js.
export PATH := $(CURDIR)/.node/bin:$(PATH)

.PHONY: help
help: ## list these commands
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## /\1\t/' | expand -t 24

.PHONY: setup
setup: ## install what building needs (Debian packages, and Rust if there is none)
	@$(INSTALL) --rust $(DEBIAN_PACKAGES)

# For older scripts. Cargo builds RocksDB.
.PHONY: rocksdb
rocksdb: setup

.PHONY: build
build: setup ## build the optimised binary: target/release/quorate
	cargo build --locked --release --package quorate-cli
	@echo "built $(TARGET)/release/quorate"

.PHONY: run
run: build ## build, and run three nodes with a fake provider until Ctrl-C
	@echo 'to get the command `quorate` in another shell: export PATH="$(abspath $(TARGET))/release:$$PATH"'
	@exec "$(TARGET)/release/quorate" dev --nodes 3

.PHONY: package
package: dist-binary ## a tarball, a .deb, an SBOM and their checksums, in dist/ (PGO=off compiles once instead of twice)
	rm -rf dist
	python3 cluster/package/build.py $(TARGET)/dist/quorate dist

PGO ?= on

.PHONY: dist-binary
dist-binary: setup
	@$(INSTALL) openssl
	bash cluster/package/compile.sh $(abspath $(TARGET)) $(PGO)

.PHONY: binaries
binaries: setup
	cargo build --package quorate-cli --package quorate-fake-provider

.PHONY: demo
demo: build ## a three-node cluster, a budget spent to the last request, the leader killed on the way
	QUORATE_BIN=$(TARGET)/release/quorate python3 tests/demo.py

.PHONY: demo-stop
demo-stop: ## stop the cluster that the demo left running
	@python3 tests/demo.py stop

# Installs the tools of the list $< into the cache, once per content of the list, and links $(@D) to them.
# $(1) is the command that installs into $$tools. $(2) is anything else that the installation depends on.
define cached_tools
tools="$(CACHE)/tools/$(patsubst .%,%,$(@D))-$$({ cat $<; echo "$(2)"; } | sha256sum | cut -c1-12)"; \
mkdir -p "$(CACHE)/tools"; exec 9>"$$tools.lock"; flock 9; \
if [ ! -e "$$tools/ready" ]; then echo "setup: installing $<"; rm -rf "$$tools"; $(1); fi; \
touch "$$tools/ready"; rm -rf $(@D); ln -s "$$tools" $(@D)
endef

# A virtual environment with what a list names. $(1) are further options for pip.
# The system's Python comes first, because one that pyenv has built takes half as long again.
define make_venv
python=/usr/bin/python3; $$python -c 'import ensurepip, tomllib' 2>/dev/null || python=python3; \
$(call cached_tools,$$python -m venv "$$tools"; \
  "$$tools/bin/pip" install --quiet --disable-pip-version-check $(1) -r $<,$$($$python -c 'import sys; print(sys.executable + sys.version)'))
endef

# A conda environment with what a list names.
define make_conda
$(call cached_tools,micromamba create --quiet --yes --prefix "$$tools" --override-channels --channel conda-forge --file $<)
endef

# The packages of a lock file of npm.
define make_npm
$(call cached_tools,mkdir "$$tools"; cp $< $(<D)/package.json "$$tools"; \
  (cd "$$tools"; npm ci --engine-strict --no-audit --no-fund --ignore-scripts --loglevel=error))
endef

.venv/ready: tests/requirements.txt | setup
	@$(make_venv)

.venv-lint/ready: tests/lint-requirements.txt | setup
	@$(make_venv)

# Apart from the other: whoever only runs the tests needs no 100 MB of tools that check charts and containers.
.venv-cluster/ready: cluster/checks/requirements.txt | setup
	@$(make_venv)

# Helm and Docker Compose, which Debian 12 lacks or has too old. Without micromamba those on the PATH are taken; without
# them their tests are skipped, but fail on the build machine.
.conda-cluster/ready: cluster/checks/conda.txt
	@if command -v micromamba >/dev/null; then $(make_conda); \
	else echo "##### setup: no micromamba: HELM AND DOCKER COMPOSE ARE NOT INSTALLED #####"; fi

# Only `node` and `npm` are in its bin/, because that is first on the PATH. Without micromamba they are the machine's.
.node/ready: tests/js/conda.txt | setup
	@rm -rf $(@D); if command -v micromamba >/dev/null; then $(call cached_tools,mkdir -p "$$tools/bin"; \
	  micromamba create --quiet --yes --prefix "$$tools/node" --override-channels --channel conda-forge --file $<; \
	  ln -s ../node/bin/node "$$tools/bin/node"; \
	  ln -s ../node/lib/node_modules/npm/bin/npm-cli.js "$$tools/bin/npm"; chmod +x "$$tools"/bin/*); \
	elif [ "$$(node -p 'parseInt(process.versions.node) >= 26' 2>/dev/null)" = true ]; then mkdir -p $(@D)/bin; ln -s $$(command -v node npm) $(@D)/bin; touch $@; \
	else echo "setup: Node.js 26 is missing: install micromamba, or see https://nodejs.org" >&2; exit 1; fi

# The SDKs for JavaScript.
tests/js/node_modules/ready: tests/js/package-lock.json | .node/ready
	@cd tests/js && npm ci --engine-strict --no-audit --no-fund --ignore-scripts --loglevel=error && touch node_modules/ready

# The coding agents of tests/agents.
.npm-agents/ready: tests/agents/package-lock.json | .node/ready
	@$(make_npm)

# For tests/access: an identity provider, the console's linters and type generator, and two conformance testers.
.npm-access/ready: tests/access/package-lock.json | .node/ready
	@$(make_npm)

.npm-mcp/ready: tests/mcp_gateway/package-lock.json | .node/ready
	@$(make_npm)

.venv-access/ready: tests/access/requirements.txt | setup
	@$(make_venv)

# The model server of tests/llama, and its model.
.conda-llama/ready: tests/llama/conda.txt
	@if command -v micromamba >/dev/null; then $(make_conda); \
	else echo "##### setup: no micromamba: LLAMA-SERVER WILL NOT BE TESTED #####"; fi

.venv-llama/ready: tests/llama/requirements.txt | setup
	@$(make_venv)

# Some mirrors recommend a timeout of decades, which overflows in the hub's HTTP client.
CONVERT_MODEL = HF_HUB_DISABLE_TELEMETRY=1 HF_HUB_ETAG_TIMEOUT=600 .venv-llama/bin/python $< "$$tools/model.gguf"

.model-llama/ready: tests/llama/to_gguf.py | .venv-llama/ready
	@$(call cached_tools,mkdir "$$tools"; $(CONVERT_MODEL))

.model-embedder/ready: tests/llama/embedder_to_gguf.py | .venv-llama/ready
	@$(call cached_tools,mkdir "$$tools"; $(CONVERT_MODEL))

# Presidio and its language model, for tests/content.
.venv-presidio/ready: tests/content/requirements.txt | setup
	@$(make_venv)

.conda-presidio/ready: tests/content/conda.txt
	@if command -v micromamba >/dev/null; then $(call cached_tools,micromamba create --quiet --yes --no-deps \
	  --prefix "$$tools" --override-channels --channel conda-forge --file $<); \
	else echo "##### setup: no micromamba: PRESIDIO WILL NOT BE TESTED #####"; fi

# The export targets of tests/records: ClickHouse's engine, Phoenix and an S3 server.
.venv-exporters/ready: tests/records/requirements.txt | setup
	@$(make_venv)

.venv-phoenix/ready: tests/records/phoenix-requirements.txt | setup
	@$(make_venv)

.conda-exporters/ready: tests/records/conda.txt
	@if command -v micromamba >/dev/null; then $(make_conda); \
	else echo "##### setup: no micromamba: THE S3 EXPORTER WILL NOT BE TESTED #####"; fi

# The real LiteLLM and the database of its tables, for tests/setup.
.venv-litellm/ready: tests/setup/requirements.txt | setup
	@$(call make_venv,--no-deps)

.conda-litellm/ready: tests/setup/conda.txt
	@$(make_conda)

# Redis and Portkey's gateway, for tests/compare.
.conda-compare/ready: tests/compare/conda.txt
	@$(make_conda)

.npm-compare/ready: tests/compare/package-lock.json | .node/ready
	@$(make_npm)

# The published price files, for tests/vendors.
.venv-prices/ready: crates/prices/sources.txt | setup
	@$(call make_venv,--no-deps --no-compile)

# The Python frameworks of tests/frameworks.
.venv-frameworks/ready: tests/frameworks/requirements.txt | setup
	@$(call make_venv,--no-deps)

# Kubernetes, and the Debian roots with Docker and systemd, for tests/deploy.
.conda-deploy/ready: tests/deploy/conda.txt
	@$(make_conda)

.roots-deploy/ready: tests/deploy/make-roots.sh
	@$(INSTALL) debootstrap debian-archive-keyring dpkg-dev iproute2
	@$(call cached_tools,mkdir "$$tools"; $< "$$tools")

# The program of the commit in $<, built from git history with that commit's profile $(1) and today's compiler.
define make_released
$(call cached_tools,mkdir -p "$$tools/source"; git archive "$$(cat $<)" | tar -x -C "$$tools/source"; \
  cp rust-toolchain.toml "$$tools/source"; \
  (cd "$$tools/source"; CARGO_INCREMENTAL=0 cargo build --locked --profile $(1) --package quorate-cli --target-dir target); \
  mv "$$tools/source/target/$(1)/quorate" "$$tools"; rm -rf "$$tools/source",$$(rustc --version))
endef

# The last release: for the rolling upgrade of tests/released, and the benchmark.
.released/ready: tests/released/cff7d396/commit | setup
	@$(call make_released,release)

# Release 0.2.0, for the tests that upgrade from format level 3. Nothing measures it, so it is not optimised.
.released-level-3/ready: tests/released/1dc1ea0a/commit | setup
	@$(call make_released,gate)

.PHONY: test
test: test-tools test-rust test-simulation test-end-to-end ## the quick, deterministic tests: Rust, simulations, real processes (docs/testing.md)

# The same feature set as `cargo test --workspace`, so that neither rebuilds what the other has built.
# crates/xtask/src/mutants/mutant_build_workspaces.rs names the same profile and flags, to reuse this build.
.PHONY: gate-binaries
gate-binaries: setup
	$(GATE_CARGO) build $(GATE_FLAGS) --bins --tests

.PHONY: test-rust
test-rust: gate-binaries
	$(GATE_CARGO) test $(GATE_FLAGS) --tests --quiet --no-fail-fast

# Every promise is checked in every seed. Only the campaign runs enough seeds to require that each rare state is reached.
.PHONY: test-simulation
test-simulation: gate-binaries
	$(GATE_BIN)/quorate-simulator --seeds 500 --any-coverage
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 617 --any-coverage # one entry refills and lowers a rate limit
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 20267830 --any-coverage # a direct grant commits after a crash
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 4808 --any-coverage # an overspending request outlives its session
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 1799160477 --any-coverage # one entry grants, writes off and grants again
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 48428 --any-coverage # one entry writes off a grant and skips a last call
	$(GATE_BIN)/quorate-simulator --seeds 30 --start $(DELEGATION_SEEDS) --any-coverage
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 1000000001434 --any-coverage # a watermark is written after its window is dropped
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 1000000004949 --any-coverage # a crash while an ended window holds a lost grant
	$(GATE_BIN)/quorate-simulator --seeds 1 --start 1001799152600 --any-coverage # a write-off is restored after an overrun
	$(GATE_BIN)/quorate-cluster-simulator --seeds 8 --any-coverage
	$(GATE_BIN)/quorate-cluster-simulator --seeds 1 --start 982 --any-coverage # a restored disk erases overrun
	$(GATE_BIN)/quorate-cluster-simulator --seeds 1 --start 1000000000007 --any-coverage # a child key expires before its commit
	$(GATE_BIN)/quorate-cluster-simulator --seeds 1 --start 1001799148844 --any-coverage # all disks stall during an election
	$(GATE_BIN)/quorate-cluster-simulator --seeds 1 --start 1799433789 --any-coverage # only an unfit node has the latest entries
	$(GATE_BIN)/quorate-cluster-simulator --seeds 1 --start 1799546328 --any-coverage # reserved requests wait for a lease

PYTEST = .venv/bin/python -m pytest tests -n $(WORKERS) --dist loadfile --durations 10

# What the Python tests need installed. Tools that only campaign tests need belong to `campaign-tools`.
.PHONY: test-tools
test-tools: test-machine .venv/ready .venv-access/ready tests/js/node_modules/ready .npm-agents/ready .npm-access/ready .npm-mcp/ready

.PHONY: test-machine
test-machine:
	@$(INSTALL) --rust $(DEBIAN_PACKAGES) $(TEST_PACKAGES)
	@if [ $(WORKERS) = 0 ]; then \
	  echo "setup: the tests of real agents, the browser and the manual are SKIPPED: they need root and WORKERS of 1 or more"; \
	elif ! unshare --net true; then \
	  echo "setup: test workers need network namespaces, and so CAP_SYS_ADMIN; WORKERS=0 skips the tests that need them" >&2; exit 1; fi

.PHONY: test-end-to-end
test-end-to-end: test-tools gate-binaries ## only the quick tests against real processes (PYTEST_ARGS="-k budget")
	QUORATE_BIN=$(GATE_BIN)/quorate QUORATE_FAKE_PROVIDER_BIN=$(GATE_BIN)/quorate-fake-provider \
	  $(PYTEST) -m "not campaign" $(PYTEST_ARGS)

# tests/campaign/parts.py lists the parts, which are targets of this file.
.PHONY: campaign
campaign: setup ## the long, random and timing-sensitive tests that have not passed yet; needs root and a quiet machine (hours)
	@cd tests; CAMPAIGN_PARTS="$(CAMPAIGN_PARTS)" exec python3 -m campaign "$(CURDIR)" "$(abspath $(CACHE))/campaign"

# The first is for a part that is run by itself. It is not exported, so the campaign keeps its last seed.
ifndef CAMPAIGN_SEED
CAMPAIGN_SEED := $(shell date +%s)
else ifeq ($(CAMPAIGN_SEED),new)
override export CAMPAIGN_SEED := $(shell date +%s)
endif

.PHONY: campaign-binaries
campaign-binaries: setup
	RUSTFLAGS="--cfg tokio_unstable" cargo build --profile simulation \
	  $(addprefix --package quorate-,cli fake-provider cluster-simulator jepsen)

# Property tests with a new seed, the tests that the gate ignores, and the ledger's model at its full bounds.
.PHONY: campaign-rust
campaign-rust: gate-binaries
	PROPTEST_RNG_SEED=$(CAMPAIGN_SEED) $(GATE_CARGO) test $(GATE_FLAGS) --tests --quiet --no-fail-fast -- --include-ignored
	cargo test --quiet --release --package quorate-ledger --test main all_lives

.PHONY: campaign-simulation campaign-end-to-end campaign-jepsen
campaign-simulation campaign-end-to-end campaign-jepsen:
	@$(MAKE) --no-print-directory campaign CAMPAIGN_PARTS=$@

.PHONY: campaign-tools
campaign-tools: test-tools .released/ready .conda-llama/ready .model-llama/ready .venv-exporters/ready .conda-exporters/ready \
  .model-embedder/ready .venv-presidio/ready .conda-presidio/ready .venv-litellm/ready .conda-litellm/ready .venv-phoenix/ready \
  .venv-frameworks/ready .venv-prices/ready .released-level-3/ready
	@$(INSTALL) haproxy prometheus strace systemd

.PHONY: campaign-parallel
campaign-parallel: campaign-tools campaign-binaries
	$(CAMPAIGN_ENV) $(PYTEST) -m "campaign and not timing" --ignore tests/deploy $(PYTEST_ARGS)

.PHONY: campaign-timing
campaign-timing: campaign-tools campaign-binaries
	$(CAMPAIGN_ENV) $(PYTEST) -n $(if $(filter 0,$(WORKERS)),0,1) -m timing $(PYTEST_ARGS)

# Without root or micromamba nothing is installed, and the tests are skipped with that reason.
.PHONY: deploy-test
deploy-test: campaign-binaries .venv/ready ## the .deb, the Compose file and the chart under real systemd, Docker and Kubernetes; needs root
	@if [ "$$(id -u)" = 0 ] && command -v micromamba >/dev/null; then \
	  $(MAKE) --no-print-directory .conda-deploy/ready .roots-deploy/ready .released/ready .released-level-3/ready; fi
	$(CAMPAIGN_ENV) .venv/bin/python -m pytest tests/deploy --durations 20 $(PYTEST_ARGS)

# The demo checks what it shows, and leaves its cluster running.
.PHONY: campaign-demo
campaign-demo: campaign-binaries
	@trap 'python3 tests/demo.py stop' EXIT; $(CAMPAIGN_ENV) python3 tests/demo.py

TABLE ?= --nodes 3,10,30,100

.PHONY: quotas-table
quotas-table: ## measure what the quota protocol costs; writes table and figure of docs/quotas.md (TABLE="--nodes 3" takes a minute)
	@cargo run --quiet --release --package quorate-simulator -- --table $(TABLE) --figure docs/quotas.svg > $(TARGET)/quotas-table.md
	@sed -i -e '/^<!-- table -->/,/^<!-- end of table -->/{/^<!--/!d}' -e '/^<!-- table -->/r $(TARGET)/quotas-table.md' docs/quotas.md

.PHONY: crash-table
crash-table: campaign-binaries .venv/ready ## measure what a machine crash wastes after mixed request sizes; writes that table of docs/quotas.md
	@$(CAMPAIGN_ENV) .venv/bin/python tests/crash_waste.py > $(TARGET)/crash-table.md
	@sed -i -e '/^<!-- crash table -->/,/^<!-- end of crash table -->/{/^<!--/!d}' -e '/^<!-- crash table -->/r $(TARGET)/crash-table.md' docs/quotas.md

SEEDS ?= 20000
START ?= 0
CLUSTER_SEEDS = $(if $(filter file,$(origin SEEDS)),1000,$(SEEDS))

.PHONY: sim
sim: ## simulate the quota protocol over seeds (SEEDS=20000 START=0); a failing seed is replayed by its number
	cargo run --quiet --release --package quorate-simulator -- --seeds $(SEEDS) --start $(START)
	cargo run --quiet --release --package quorate-simulator -- --seeds $$(($(SEEDS) / 4)) \
	  --start $$(($(DELEGATION_SEEDS) + $(START))) --any-coverage

.PHONY: sim-cluster
sim-cluster: campaign-binaries ## simulate whole clusters of the real node code over seeds (SEEDS=1000 START=0)
	$(CAMPAIGN_BIN)/quorate-cluster-simulator --seeds $(CLUSTER_SEEDS) --start $(START)
	$(CAMPAIGN_BIN)/quorate-cluster-simulator --seeds $$(($(CLUSTER_SEEDS) / 4)) \
	  --start $$(($(DELEGATION_SEEDS) + $(START))) --any-coverage

.PHONY: golden
golden: ## write anew what the golden cases of dialects expect; read what changed before you commit it
	UPDATE_EXPECT=1 cargo test --quiet --package quorate-dialect
	git diff --stat crates/dialect/tests/golden

.PHONY: references
references: gate-binaries .venv/ready .npm-access/ready ## generate the console's types, the configuration's schema, and the references for it, the CLI, the admin API and metrics
	$(GATE_BIN)/quorate config schema > docs/config.schema.json
	UPDATE_EXPECT=1 QUORATE_BIN=$(GATE_BIN)/quorate QUORATE_FAKE_PROVIDER_BIN=$(GATE_BIN)/quorate-fake-provider \
	  .venv/bin/python -m pytest --quiet tests/manual/test_reference.py tests/access/test_console_types.py -k generated

.PHONY: fuzz
fuzz: ## put mistakes into the golden cases, ever new ones (SECONDS=600); prints what breaks as a case
	QUORATE_FUZZ_SECONDS=$(or $(SECONDS),60) cargo test --profile simulation --package quorate-dialect --test main golden::mutated

$(CARGO_FUZZ):
	cargo install --locked --debug cargo-fuzz --version $(CARGO_FUZZ_VERSION) \
	  --root $(CACHE)/cargo-fuzz-$(CARGO_FUZZ_VERSION) --target-dir $(CACHE)/cargo-fuzz-build
	@rm -rf $(CACHE)/cargo-fuzz-build

# The crate has no unsafe code, so it needs no sanitizer and no nightly compiler. The corpus is kept between runs.
.PHONY: fuzz-scanner
fuzz-scanner: $(CARGO_FUZZ) ## fuzz the JSON scanner and the splices with libFuzzer (SECONDS=120)
	@mkdir -p $(TARGET)/fuzz/corpus
	$(CARGO_FUZZ) run --fuzz-dir crates/dialect/fuzz --target-dir $(TARGET)/fuzz --sanitizer none --codegen-units 16 scanner \
	  $(TARGET)/fuzz/corpus crates/dialect/fuzz/seeds -- -dict=crates/dialect/fuzz/json.dict -max_len=2048 -verbosity=0 \
	  -print_final_stats=1 -max_total_time=$(or $(SECONDS),120) -artifact_prefix=$(TARGET)/fuzz/

.PHONY: mutants
mutants: ## put one mistake after the other into the quota protocol; the simulation must find each (long)
	cargo xtask mutants

.PHONY: mutants-cluster
mutants-cluster: gate-binaries ## the same with mistakes in the nodes, for the simulation of whole clusters (long)
	cargo xtask mutants --cluster

.PHONY: verify
verify: checks test campaign ## the gate (`checks` and `test`), then the campaign

# The quickest first.
.PHONY: checks
checks: fmt python-lint console-lint layers shapes tidy clippy docs deny cluster-checks ## lint: formatting, Ruff, mypy, Biome, clippy, docs, licences, deployment files

# ruff.toml lists the files that are exempt. Of the others, mypy reads those that are not tests.
.PHONY: python-lint
python-lint: .venv-lint/ready ## Ruff and mypy
	.venv-lint/bin/ruff check --no-cache
	@files=$$(.venv-lint/bin/ruff check --no-cache --show-files | sed 's|^$(CURDIR)/||' \
	  | awk '/\.py$$/ && !/(^|\/)tests\/|^cluster\/checks\// || /^tests\/(campaign|compare)\// && !/\/test_|plugin/'); \
	if [ -n "$$files" ]; then .venv-lint/bin/mypy --cache-dir $(CACHE)/mypy $$files; fi

# The package `typescript` is the older release that openapi-typescript needs as a library.
.PHONY: console-lint
console-lint: .npm-access/ready ## Biome, and TypeScript's check of the console's JSDoc types
	.npm-access/node_modules/.bin/biome ci --error-on-warnings
	.npm-access/node_modules/typescript-native/bin/tsc --project crates/console

.PHONY: screenshots
screenshots: gate-binaries test-tools ## every console page into target/screenshots, and the manual's into docs/pictures; needs root
	@$(INSTALL) fonts-inter pngquant
	QUORATE_BIN=$(GATE_BIN)/quorate QUORATE_FAKE_PROVIDER_BIN=$(GATE_BIN)/quorate-fake-provider \
	  PYTHONPATH=tests .venv/bin/python tests/access/screenshots.py docs/pictures $(TARGET)/screenshots

.PHONY: fmt
fmt:
	cargo fmt --all --check

.PHONY: clippy
clippy: setup
	$(GATE_CARGO) clippy $(GATE_FLAGS) --all-targets -- -D warnings

.PHONY: layers
layers:
	@cargo xtask layers

.PHONY: shapes
shapes:
	@cargo xtask shapes

.PHONY: tidy
tidy:
	@cargo xtask tidy

.PHONY: docs
docs: setup
	RUSTDOCFLAGS="-D warnings" $(GATE_CARGO) doc $(GATE_FLAGS) --no-deps --quiet

# Built without optimisation: it runs for seconds.
$(CARGO_DENY):
	@echo "deny: building cargo-deny $(CARGO_DENY_VERSION) (once per machine)"
	cargo install --locked --debug cargo-deny --version $(CARGO_DENY_VERSION) \
	  --root $(CACHE)/cargo-deny-$(CARGO_DENY_VERSION) --target-dir $(CACHE)/cargo-deny-build
	@rm -rf $(CACHE)/cargo-deny-build

.PHONY: deny
deny: $(CARGO_DENY)
	@if $(CARGO_DENY) fetch db >/dev/null 2>&1; then checks="advisories bans licenses sources"; else \
	  echo "##### deny: the advisory database cannot be fetched: KNOWN VULNERABILITIES ARE NOT CHECKED #####"; \
	  checks="bans licenses sources"; fi; \
	$(CARGO_DENY) --log-level error check --hide-inclusion-graph $$checks

.PHONY: cluster-checks
cluster-checks: .venv-cluster/ready .conda-cluster/ready ## hold the files of cluster/ against systemd, Docker, Helm, Kubernetes and Prometheus
	@$(INSTALL) systemd shellcheck prometheus
	PATH="$(CURDIR)/.conda-cluster/bin:$$PATH" .venv-cluster/bin/python -m pytest --quiet cluster/checks

.PHONY: cooling
cooling: campaign-binaries .venv/ready ## ask one node for a pause again and again; fails if p99 until the others keep it, too, is over 100 ms
	$(CAMPAIGN_ENV) .venv/bin/python tests/cooling.py

.PHONY: failover
failover: campaign-binaries .venv/ready ## kill the leader again and again (KILLS=100); fails if p99 until the next write is over 1 s, or 3 s far apart
	$(CAMPAIGN_ENV) .venv/bin/python tests/failover.py --profile default --kills $(or $(KILLS),100)
	$(CAMPAIGN_ENV) .venv/bin/python tests/failover.py --profile wide-area --kills $(or $(KILLS),100)

JEPSEN = $(CAMPAIGN_BIN)/quorate-jepsen
JEPSEN_HOW = --out $(TARGET)/jepsen --side-by-side $(or $(SIDE_BY_SIDE),2) -- --quorate $(CAMPAIGN_BIN)/quorate
SEED ?= 1
HOURS ?= 2

.PHONY: jepsen-ready jepsen-tools
jepsen-ready: campaign-binaries jepsen-tools
jepsen-tools:
	@$(INSTALL) iproute2 e2fsprogs util-linux python3

.PHONY: jepsen
jepsen: jepsen-ready ## break real clusters on machines of their own, and judge what came of it; needs root (SEED=1, a few minutes)
	$(JEPSEN) round --seed $(SEED) --seconds 12 $(JEPSEN_HOW)

.PHONY: jepsen-soak
jepsen-soak: jepsen-ready ## the same for HOURS=2, each workload with each nemesis, on from where the last soak ended; writes docs/jepsen-results.md
	code=0; $(JEPSEN) soak --hours $(HOURS) --runs jepsen/runs.jsonl $(JEPSEN_HOW) || code=$$?; \
	if [ -f $(TARGET)/jepsen/table.md ]; then \
	  sed -i -e '/^<!-- table -->/,/^<!-- end of table -->/{/^<!--/!d}' -e '/^<!-- table -->/r $(TARGET)/jepsen/table.md' docs/jepsen-results.md; fi; exit $$code

.PHONY: jepsen-planted
jepsen-planted: gate-binaries jepsen-tools ## plant one mistake after the other into the program; a run must find each (long; docs/jepsen.md names them)
	cargo xtask planted

# `dist` is the build of the packages, and the only one whose figures are published.
PROFILE := release
BENCH_BIN = $(TARGET)/$(PROFILE)
BASELINE ?= .released/quorate
BENCH_FULL_SIZE := --keys-max 1000000
BENCH_ARGS ?= --rounds 5 --seconds 1 $(BENCH_FULL_SIZE)
# Another build or a partial run only prints its tables.
BENCH_ONLY_PRINTS = $(filter-out dist,$(PROFILE))$(filter --only --body --keys-max,$(subst $(BENCH_FULL_SIZE),,$(BENCH_ARGS)))
# LiteLLM is measured if `make .venv-litellm/ready` has installed it. It gets a network of its own, which needs root.
LITELLM ?= $(if $(filter 0,$(shell id -u)),$(wildcard $(CURDIR)/.venv-litellm/bin/litellm))
LOOPBACK_ONLY := unshare --net sh -c 'ip link set lo up && exec "$$@"' sh

.PHONY: bench-binaries
bench-binaries: setup $(if $(filter dist,$(PROFILE)),dist-binary)
	cargo build --release --package quorate-cli --package quorate-bench

.PHONY: bench
bench: bench-binaries ## measure against nginx, a bare proxy, LiteLLM and the last release (BASELINE=other/quorate); PROFILE=dist writes docs/performance-results.md
	@$(INSTALL) nginx-light iproute2
	@$(if $(filter .released/%,$(BASELINE)),$(MAKE) --no-print-directory .released/ready)
	ulimit -n hard; $(if $(LITELLM),$(LOOPBACK_ONLY)) $(TARGET)/release/quorate-bench --quorate $(BENCH_BIN)/quorate \
	  $(if $(BASELINE),--baseline $(abspath $(BASELINE))) $(if $(LITELLM),--litellm $(LITELLM)) \
	  $(if $(BENCH_ONLY_PRINTS),,--report $(TARGET)/bench.md --plots docs) $(BENCH_ARGS)
	@$(if $(BENCH_ONLY_PRINTS),,\
	  sed -i -e '5r $(TARGET)/bench.md' -e '6,$$d' docs/performance-results.md)

.PHONY: soak
soak: bench-binaries ## three nodes serve new end users and must level off (MINUTES=120 BINARY=other/quorate); PROFILE=dist plots into docs/
	$(TARGET)/release/quorate-bench --quorate $(or $(BINARY),$(BENCH_BIN)/quorate) --soak $(or $(MINUTES),120) \
	  --plots $(or $(PLOTS),$(if $(MINUTES)$(BINARY)$(filter-out dist,$(PROFILE)),$(TARGET),docs))

COMPARE_ARGS ?=
COMPARE_ONLY_PRINTS = $(filter-out dist,$(PROFILE))$(COMPARE_ARGS)

.PHONY: compare
compare: $(if $(BINARY),,bench-binaries) .venv-litellm/ready .conda-compare/ready .npm-compare/ready ## judge Quorate, LiteLLM and Portkey by the provider's bill; needs root (BINARY=other/quorate COMPARE_ARGS="--only hangs"); PROFILE=dist writes docs/comparison.md
	@$(INSTALL) iproute2
	@mkdir -p $(TARGET)
	PYTHONPATH=tests $(LOOPBACK_ONLY) python3 -m compare --quorate $(or $(BINARY),$(BENCH_BIN)/quorate) $(COMPARE_ARGS) | tee $(TARGET)/comparison.md
	@$(if $(COMPARE_ONLY_PRINTS),,\
	  sed -i -e '/^<!-- table -->/,/^<!-- end of table -->/{/^<!--/!d}' -e '/^<!-- table -->/r $(TARGET)/comparison.md' docs/comparison.md)

.PHONY: instructions
instructions: bench-binaries ## count a node's instructions per request with callgrind; fails at 5 % over tests/bench/instructions.json
	@$(INSTALL) valgrind
	$(TARGET)/release/quorate-bench --quorate $(BENCH_BIN)/quorate --instructions tests/bench/instructions.json

.PHONY: quality-routing
quality-routing: bench-binaries .venv/ready ## only the accuracy of learned routing (DATA=folder)
	$(TARGET)/release/quorate-bench quality routing $(DATA)
	QUORATE_BIN=$(BENCH_BIN)/quorate ROUTING_EXAMPLES=$(DATA)/routing/mmlu.jsonl.gz \
	  .venv/bin/python -m pytest -rP --maxfail=99 tests/learning

.PHONY: quality-budgets
quality-budgets: bench-binaries .venv/ready ## only what small budgets buy in a simulated working day (SEED=1, a few minutes)
	QUORATE_BIN=$(BENCH_BIN)/quorate PYTHONPATH=tests:tests/money .venv/bin/python -m working_day --seed $(SEED)

.applications/ready: tests/bench/src/quality/applications.txt | .node/ready
	@$(call cached_tools,apt-get update -qq; tests/bench/unpack-applications.sh $< "$$tools")

.PHONY: quality
# The guardrails' false findings are counted in the sources of these packages, and of Cargo's.
quality: .applications/ready tests/js/node_modules/ready $(patsubst %,.npm-%/ready,access agents mcp)
quality: $(patsubst %,.venv-%/ready,access cluster exporters frameworks lint litellm llama phoenix presidio)
quality: setup .venv/ready .conda-llama/ready .model-embedder/ready quality-routing ## accuracy of the semantic cache, guardrails, learned routing and budgets (DATA=folder; tests/bench/README.md); needs root
	cargo fetch --locked
	PYTHONPATH=tests .venv/bin/python tests/content/embed_questions.py $(DATA)/banking77/train.csv $(TARGET)/banking77.jsonl
	$(TARGET)/release/quorate-bench quality $(DATA) $(TARGET)/banking77.jsonl
	@$(MAKE) --no-print-directory quality-budgets
