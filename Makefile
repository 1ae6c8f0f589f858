# `make demo` walks the simulated orchard, `make test` lints and tests the code.
# Both set up .venv on their own; nothing else has to be installed first.

VENV := .venv
BIN := $(VENV)/bin
PIP := $(BIN)/python -m pip --disable-pip-version-check
SUPPORTED := import sys; sys.exit(not (3, 11) <= sys.version_info[:2] < (3, 14))
PYTHON ?= $(shell for p in python3.13 python3.12 python3.11 python3; do \
	$$p -c '$(SUPPORTED)' >/dev/null 2>&1 && { echo $$p; break; }; done)
INSTALL := $(PIP) install --quiet --constraint constraints.txt --editable
# One more worker than there are cores, because tests also wait for I/O.
WORKERS ?= $(shell expr $$(nproc) + 1)
PYTEST = $(BIN)/python -m pytest --numprocesses $(WORKERS) --dist worksteal --ignore tests/export

# Some containers set this, which makes every test subprocess recompile fieldcam.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo test lint test-integration test-export test-marked fuzz coverage mutants torture \
	bench measure accuracy cameras study advice reference screenshots docs

demo: $(VENV)/.demo-ready
	$(BIN)/fieldcam demo $(DEMO_ARGS)

test: lint
	$(PYTEST) $(PYTEST_ARGS)

lint: $(VENV)/.test-ready
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/codespell
	$(BIN)/mypy --num-workers 2
	$(BIN)/lint-imports

test-integration: $(VENV)/.test-ready
	$(PYTEST) -m 'integration and not workflow and not slow' $(PYTEST_ARGS)

test-export: $(VENV)/.export-ready
	$(BIN)/mypy export $(wildcard tests/export/*.py)
	$(BIN)/python -m pytest -m export $(PYTEST_ARGS)

# pyproject.toml lists the markers.
test-marked: $(VENV)/.test-ready
	$(BIN)/python -m pytest --ignore tests/export --timeout 3600 -m '$(or $(MARK),slow)' $(PYTEST_ARGS)

fuzz: $(VENV)/.test-ready
	HYPOTHESIS_PROFILE=fuzz $(BIN)/python -m pytest -m 'slow or not slow' -k fuzz --ignore tests/export $(PYTEST_ARGS)

coverage: $(VENV)/.audit-ready
	$(BIN)/coverage erase
	$(BIN)/coverage run $(PYTEST:$(BIN)/python=) -m 'not (slow or export or browser or runtime or kernel or windows)' $(PYTEST_ARGS)
	$(BIN)/coverage combine --quiet
	PYTHONPATH=tests $(BIN)/python -m benchmarks.branches

mutants: $(VENV)/.audit-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.mutants $(MUTANTS_ARGS)

torture: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m torture $(TORTURE_ARGS)

bench: $(VENV)/.export-ready
	$(BIN)/python -m export benchmark $(BENCH_ARGS)
	PYTHONPATH=tests $(BIN)/python -m benchmarks.uvc_walk
	PYTHONPATH=tests $(BIN)/python -m benchmarks.hand_walk
	PYTHONPATH=tests $(BIN)/python -m benchmarks.hand_walk --sloppy

# SCRIPT names a module of tests/benchmarks.
measure: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks$(SCRIPT:%=.%) $(MEASURE_ARGS)

accuracy: $(VENV)/.demo-ready
	$(BIN)/python -m export evaluate-accuracy --out docs/explanation/accuracy.md $(ACCURACY_ARGS)

cameras: $(VENV)/.demo-ready
	$(BIN)/python -m export evaluate-cameras

study: $(VENV)/.test-ready
	$(BIN)/python -m export capture-study $(STUDY_ARGS)
	$(BIN)/python -m export evaluate-study $(STUDY_ARGS)

advice: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.advice $(ADVICE_ARGS)

reference: $(VENV)/.demo-ready
	$(BIN)/python -P -m fieldcam.cli.reference > docs/reference/cli.md

screenshots: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m screenshots

docs: $(VENV)/.docs-ready
	$(BIN)/mkdocs build

# An interrupted setup leaves no marker file, so it is repeated.
$(VENV)/.created:
	@test -n "$(PYTHON)" || { echo "fieldcam needs Python 3.11, 3.12 or 3.13, and none of them is on the PATH (set PYTHON=/path/to/python3)." >&2; exit 2; }
	@$(PYTHON) -c 'import ensurepip, venv' 2>/dev/null || { echo "$(PYTHON) cannot create a virtual environment: install the package python3-venv (on Debian and Ubuntu: sudo apt install python3-venv)." >&2; exit 2; }
	@echo "Setting up $(VENV) with $$($(PYTHON) --version); this takes a minute or two the first time." >&2
	$(PYTHON) -m venv --clear $(VENV)
	touch $@

$(VENV)/.demo-ready: pyproject.toml constraints.txt | $(VENV)/.created
	$(INSTALL) .
	touch $@

$(VENV)/.test-ready: pyproject.toml constraints.txt | $(VENV)/.created
	$(INSTALL) '.[cluster,mirror,s3,test]'
	touch $@ $(VENV)/.demo-ready

$(VENV)/.audit-ready: $(VENV)/.test-ready
	$(INSTALL) '.[audit]'
	touch $@

$(VENV)/.docs-ready: pyproject.toml constraints.txt | $(VENV)/.created
	$(INSTALL) '.[docs]'
	touch $@

$(VENV)/.export-ready: pyproject.toml constraints.txt | $(VENV)/.created
	@echo "Installing the export extra, which includes PyTorch (about 5 GB)." >&2
	$(INSTALL) '.[cluster,mirror,s3,test,export]'
	touch $@ $(VENV)/.test-ready $(VENV)/.demo-ready
