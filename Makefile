# make try    see an answer: installs into .venv and asks why a pod of a bundled example is Pending
# make test   install with the development tools; run the quick tests
# make test-rest  run the other tests of CI; make test-all runs both, with all cases of the laws
# make durations  measure the tests again; their times decide which ones make test runs
# make lint   style, types, layers, the rules of the layout, and links in the docs
# make differences BASE=COMMIT  list the answers and screens that differ from that commit's; ONLY=words asks fewer questions,
#             and INPUTS=FOLDER also asks about the dumps, git repositories and upgrades of charts in that folder
# make bench  measure time and memory for work of many sizes, and write docs/benchmarks.md
# make lock   choose the newest versions of all dependencies that pyproject.toml allows
# make generated  write anew what is made from the code: schemas, golden files, tables in docs; lower the ceilings of work
# make picture  take the picture in docs/rollouts.md anew; needs Chromium
# make dist   build everything that a release uploads into dist/; PLATFORMS=linux-amd64 builds less
# make clean  remove what these made
#
# Needs Python 3.15 or newer with its venv module, and nothing else. Another interpreter or
# another place for it: make test PYTHON=python3.15 VENV=.venv-other

PYTHON ?= python3
VENV ?= .venv
BASE ?= HEAD
EXAMPLE ?= example:idle
TRY ?= why deploy/checkout -n shop -f $(EXAMPLE)

export PIP_DISABLE_PIP_VERSION_CHECK = 1
# Many tests start the command anew: compile it only once.
unexport PYTHONDONTWRITEBYTECODE

# A stamp per interpreter: another PYTHON makes the environment anew.
made := $(VENV)/.made-by-$(subst /,_,$(PYTHON))
packaging := pyproject.toml requirements.txt requirements-dev.txt kschedx/__init__.py $(wildcard completions/*)

.PHONY: try test test-rest test-all durations lint differences bench lock generated picture dist clean
.DELETE_ON_ERROR:

try: $(VENV)/.installed
	@echo '$$ kschedx $(TRY)'
	@$(VENV)/bin/kschedx $(TRY)

test: PART = quick
test-rest: PART = rest
test-all: PART = all
test test-rest test-all: $(VENV)/.installed-dev
	$(VENV)/bin/python -m pytest -n auto --dist worksteal --part $(PART) --ignore tests/lint $(PYTEST_ARGS)

# The second run measures the tests that now compute what a slow test had shared with them.
durations:
	$(MAKE) test PART=ci PYTEST_ARGS='--record-durations $(PYTEST_ARGS)'
	$(MAKE) test PYTEST_ARGS='--record-durations $(PYTEST_ARGS)'

lint: $(VENV)/.installed-dev
	$(VENV)/bin/ruff check .
	$(VENV)/bin/ruff format --check .
	$(VENV)/bin/mypy
	$(VENV)/bin/lint-imports
	$(VENV)/bin/python -m pytest -q tests/lint

differences: $(VENV)/.installed-dev
	$(VENV)/bin/python -m tests.differences $(BASE) $(ONLY) $(if $(INPUTS),--inputs '$(INPUTS)')

bench: $(VENV)/.installed-dev
	$(VENV)/bin/python -m benchmarks $(BENCH_ARGS)

# hatchling and editables install kschedx itself, without a build environment of their own.
lock:
	@$(PYTHON) -m venv --clear .lock
	@.lock/bin/python -m pip install --quiet uv
	@for extra in '' dev; do \
	  printf 'hatchling\neditables\n' | .lock/bin/uv pip compile --quiet --upgrade --universal \
	    --python-version 3.15 --generate-hashes --no-annotate --custom-compile-command 'make lock' \
	    $${extra:+--extra $$extra} --output-file requirements$${extra:+-$$extra}.txt pyproject.toml - \
	    || exit 1; \
	done
	@echo 'twine>=7,<8' | .lock/bin/uv pip compile --quiet --upgrade --universal --python-version 3.15 \
	  --generate-hashes --no-annotate --custom-compile-command 'make lock' --output-file release/twine.txt -
	@rm -rf .lock

generated: $(VENV)/.installed-dev
	$(VENV)/bin/python -m tests.output.render.test_schema
	$(VENV)/bin/python -m tests.output.render.test_screens
	$(VENV)/bin/python -m tests.output.render.test_schedulers_page
	$(VENV)/bin/python -m tests.findings.test_rule_table
	$(VENV)/bin/python -m tests.advice.test_fixes_page
	$(VENV)/bin/python -m tests.diagnosis.test_diagnosis_table
	$(VENV)/bin/python -m tests.output.render.test_options_page
	$(VENV)/bin/python -m tests.test_transcripts
	$(VENV)/bin/python -m tests.input.repository.test_example
	$(VENV)/bin/python -m tests.work.test_ceilings
	$(VENV)/bin/python -m pytest -q tests/output/render tests/cases tests/replay/simulate tests/compatibility --update-goldens

picture: $(VENV)/.installed
	@mkdir -p build
	$(VENV)/bin/kschedx simulate-upgrade sts/db -f example:upgrade --quiet -o html > build/page.html || [ $$? = 1 ]
	chromium --headless --disable-gpu --disable-background-networking --disable-sync --hide-scrollbars \
	  $(if $(filter 0,$(shell id -u)),--no-sandbox) --user-data-dir=build/chromium \
	  --window-size=1100,1640 --screenshot=docs/page.png file://$(CURDIR)/build/page.html
	$(VENV)/bin/kschedx capacity -f example:capacity --quiet -o html > build/capacity.html
	chromium --headless --disable-gpu --disable-background-networking --disable-sync --hide-scrollbars \
	  $(if $(filter 0,$(shell id -u)),--no-sandbox) --user-data-dir=build/chromium \
	  --window-size=1280,1510 --screenshot=docs/capacity.png file://$(CURDIR)/build/capacity.html

# twine has an environment of its own: only a release needs it.
dist: $(VENV)/.installed-dev
	$(VENV)/bin/python -m release.build $(PLATFORMS)
	@$(PYTHON) -m venv --clear build/twine
	@build/twine/bin/python -m pip install --quiet --require-hashes --no-deps -r release/twine.txt
	build/twine/bin/twine check --strict dist/pypi/*

clean:
	rm -rf $(VENV) build dist .pytest_cache .mypy_cache .ruff_cache .import_linter_cache .hypothesis
	find kschedx tests -name __pycache__ -type d -prune -exec rm -rf {} +

$(made):
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15))' \
	  || { echo 'kschedx needs Python 3.15 or newer: make PYTHON=/path/to/python3.15 ...' >&2; exit 1; }
	@$(PYTHON) -m venv --clear $(VENV)
	@touch $@

$(VENV)/.installed: $(made) $(packaging)
	@echo 'installing kschedx into $(VENV) ...'
	@$(VENV)/bin/python -m pip install --quiet --no-compile --require-hashes --no-deps -r requirements.txt
	@$(VENV)/bin/python -m pip install --quiet --no-deps --no-build-isolation --editable .
	@touch $@

$(VENV)/.installed-dev: $(made) $(packaging)
	@echo 'installing kschedx and its development tools into $(VENV) ...'
	@$(VENV)/bin/python -m pip install --quiet --no-compile --require-hashes --no-deps -r requirements-dev.txt
	@$(VENV)/bin/python -m pip install --quiet --no-deps --no-build-isolation --editable .
	@touch $@ $(VENV)/.installed
