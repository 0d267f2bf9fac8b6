# The front door. The build itself is Meson's (meson.build); everything here is one short command.
.DEFAULT_GOAL := build
.PHONY: build install deb up scale logs members demo down check test test-all test-asan sim-search bed-search fuzz soak bench \
    mutate release image manifests chart format lint clean help

# Debian's own come first: another Python in the PATH lacks the modules.
MESON := $(or $(wildcard /usr/bin/meson),meson)
PYTHON := $(or $(wildcard /usr/bin/python3),python3)
N ?= 5
T ?= 60
ARCH ?= native
c_files = $(shell git ls-files '*.c' '*.h')

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' Makefile

build: ## the binary for development, build/serf (also plain `make`)
	@tools/install-packages build
	@mkdir -p build 2>/dev/null && test -w build || { echo "make: build/ can't be written here;" \
	    "copy the source, or run: meson setup DIRECTORY && ninja -C DIRECTORY product" >&2; exit 1; }
	@grep -qs '"source": "$(CURDIR)"' build/meson-info/meson-info.json || \
	    $(MESON) setup $(if $(wildcard build/build.ninja),--wipe) build
	@ninja -C build product

install: build ## install below PREFIX (/usr/local), staged in DESTDIR
	@PREFIX="$(PREFIX)" SYSCONFDIR="$(SYSCONFDIR)" DESTDIR="$(DESTDIR)" tools/install-built

deb: ## the Debian packages, in dist/
	@tools/install-packages build package
	@tools/build-deb

up: ## a local cluster of five replicas behind one service address
	@tools/install-packages cluster
	@$(MAKE) --no-print-directory build
	@tools/cluster up

scale: ## grow or shrink the local cluster: make scale N=8
	@tools/cluster scale $(N)

logs: ## the replicas' logs (followed when on a terminal)
	@tools/cluster logs

members: ## the members, as a replica sees them
	@tools/cluster members

demo: ## a tour on the local cluster: a member joins, an event, a crash, a partition
	@tools/install-packages cluster
	@$(MAKE) --no-print-directory build
	@tools/cluster demo

down: ## stop the local cluster
	@tools/cluster down

check: ## the tests that need no cluster and no root: about a minute
	@tools/install-packages build
	@$(PYTHON) tools/run-tests unit sim

test: ## the tests, under sanitizers, in a quarter of an hour; ends with a count
	@tools/install-packages build package cluster test fuzz
	@$(PYTHON) tools/run-tests

test-all: ## everything there is, in up to 90 minutes: also packages, images, a real Kubernetes, the last release
	@tools/install-packages build package cluster test fuzz lint container cross
	@tools/install-kubernetes-tools
	@tools/install-kubernetes
	@TEST_ALL=1 $(PYTHON) tools/run-tests all

test-asan: ## only the unit tests under AddressSanitizer and UndefinedBehaviorSanitizer
	@tools/install-packages build cluster
	@$(PYTHON) tools/run-tests asan

sim-search: ## simulate random scenarios for T seconds, 600 by default: make sim-search T=3600
	@$(MAKE) --no-print-directory build
	@build/serf-sim --seed $$(date +%s) --search $(if $(filter command line,$(origin T)),$(T),600)s --jobs $$(nproc)

bed-search: ## start 5 and 20 pods at once on the test bed, N times a flavour: make bed-search N=50
	@tools/install-packages build cluster test
	@$(MAKE) --no-print-directory build
	@tests/kubernetes/testcluster/search.py --starts $(N)

fuzz: ## each fuzzer for T seconds: make fuzz T=3600
	@tools/install-packages build fuzz
	@tools/run-fuzzers $(T)

mutate: ## break a room in one place at a time, and list what no test notices: make mutate ROOM=swim T=600
	@tools/install-packages build
	@tools/mutate --seconds $(if $(filter command line,$(origin T)),$(T),600) --seed $(or $(SEED),1) $(or $(ROOM),swim)

.PHONY: proof
proof: ## measure the failure detector again, and write the tables of its pages: make proof ONLY=--scale
	@$(MAKE) --no-print-directory build
	@for page in $$(grep -l -e '<!-- build/serf-sim.*$(ONLY)' docs/failure-detection.md bench/failure-detection.md); do \
	    tools/write-tables $$page $(or $(ONLY),build/) || exit 1; done

.PHONY: release-check
release-check: ## what has to change since the last release; then its tests, with today's program
	@tools/release-check
	@$(PYTHON) tools/run-tests released

soak: ## random clients, reloads, crashes and key changes for T seconds: make soak T=3600 SEED=7
	@tools/install-packages build cluster test
	@SOAK_SECONDS=$(or $(T),60) SOAK_SEED=$(or $(SEED),$$(date +%s)) $(PYTHON) tools/run-tests soak

bench: ## measure against the reference, 20 minutes at most: make bench ROW=packets QUICK=1
	@tools/install-packages build cluster test
	@bench/run $(if $(QUICK),--quick) $(if $(OUTPUT),--output $(OUTPUT)) $(ROW)

release: ## the static, stripped binary, dist/serf; dist/serf-arm64 with ARCH=arm64
	@tools/install-packages build $(if $(filter-out native,$(ARCH)),cross)
	@tools/build-release $(ARCH)

image: ## the container images, by podman without a registry; as root; also ARCH=arm64
	@tools/install-packages container
	@tools/build-image $(ARCH)

manifests: ## dist/serf.yaml for `kubectl apply -f`: make manifests IMAGE=registry.example/cserf:1.0
	@command -v kubectl >/dev/null || tools/install-kubernetes-tools
	@tools/build-manifests manifests "$(or $(IMAGE),cserf)" "$(OVERLAY)"

chart: ## the Helm chart, packed, in dist/; also with IMAGE=
	@tools/build-manifests chart "$(or $(IMAGE),cserf)"

format: ## lay out the C files with clang-format
	@tools/install-packages lint
	@clang-format -i $(c_files)

lint: build ## formatting, the usual linters and the project's own rules
	@tools/install-packages lint test
	@$(PYTHON) -m pytest -q tests/lint/test_source_rules.py tests/lint/test_linters.py

clean: ## stop the cluster and remove what was built
	@if command -v python3 >/dev/null; then tools/cluster down; fi
	@rm -rf build build-asan build-fuzz build-release build-release-arm64 build-deb dist
