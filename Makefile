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
DEMO_ARGS ?=
PYTEST_ARGS ?=
TORTURE_ARGS ?=
MEASURE_ARGS ?=
STUDY_ARGS ?=
ADVICE_ARGS ?=
COVERAGE_ARGS ?=
BENCH_ARGS ?=
ACCURACY_ARGS ?=

# Some containers set this, which makes every test subprocess recompile fieldcam.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo test lint test-integration test-export test-browser test-runtime test-kernel test-windows bench accuracy cameras fuzz torture soak measure sweep-calibrations advice coverage-sizes growth-speed study reference screenshots docs clean

demo: $(VENV)/.demo-ready
	$(BIN)/fieldcam demo $(DEMO_ARGS)

test: lint
	$(PYTEST) $(PYTEST_ARGS)

test-integration: $(VENV)/.test-ready
	$(PYTEST) -m 'integration and not slow' $(PYTEST_ARGS)

lint: $(VENV)/.test-ready
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/codespell
	$(BIN)/mypy --num-workers 2
	$(BIN)/lint-imports

test-export: $(VENV)/.export-ready
	$(BIN)/mypy export $(wildcard tests/export/*.py)
	$(BIN)/python -m pytest -m export $(PYTEST_ARGS)

test-browser: $(VENV)/.test-ready
	$(BIN)/python -m pytest -m browser $(PYTEST_ARGS)

reference: $(VENV)/.demo-ready
	$(BIN)/python -P -m fieldcam.cli.reference > docs/reference/cli.md

screenshots: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m screenshots

docs: $(VENV)/.docs-ready
	$(BIN)/mkdocs build

test-runtime: $(VENV)/.test-ready
	$(BIN)/python -m pytest -m runtime $(PYTEST_ARGS)

test-kernel: $(VENV)/.test-ready
	$(BIN)/python -m pytest -m kernel $(PYTEST_ARGS)

test-windows: $(VENV)/.test-ready
	$(BIN)/python -m pytest -m windows --timeout 3600 $(PYTEST_ARGS)

bench: $(VENV)/.export-ready
	$(BIN)/python -m export benchmark $(BENCH_ARGS)
	PYTHONPATH=tests $(BIN)/python -m benchmarks.uvc_walk

accuracy: $(VENV)/.demo-ready
	$(BIN)/python -m export evaluate-accuracy --out docs/explanation/accuracy.md $(ACCURACY_ARGS)

cameras: $(VENV)/.demo-ready
	$(BIN)/python -m export evaluate-cameras

fuzz: $(VENV)/.test-ready
	HYPOTHESIS_PROFILE=fuzz $(BIN)/python -m pytest -m 'slow or not slow' -k fuzz --ignore tests/export $(PYTEST_ARGS)

torture: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m torture $(TORTURE_ARGS)

soak: $(VENV)/.test-ready
	$(BIN)/python -m pytest -m slow tests/camera/test_rig_soak.py $(PYTEST_ARGS)

measure: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks $(MEASURE_ARGS)

sweep-calibrations: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.sweep_calibrations

study: $(VENV)/.test-ready
	$(BIN)/python -m export capture-study $(STUDY_ARGS)
	$(BIN)/python -m export evaluate-study $(STUDY_ARGS)

advice: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.advice $(ADVICE_ARGS)

coverage-sizes: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.size_coverage $(COVERAGE_ARGS)

growth-speed: $(VENV)/.test-ready
	PYTHONPATH=tests $(BIN)/python -m benchmarks.growth_speed

clean:
	rm -rf $(VENV) build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis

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

$(VENV)/.docs-ready: pyproject.toml constraints.txt | $(VENV)/.created
	$(INSTALL) '.[docs]'
	touch $@

$(VENV)/.export-ready: pyproject.toml constraints.txt | $(VENV)/.created
	@echo "Installing the export extra, which includes PyTorch (about 5 GB)." >&2
	$(INSTALL) '.[cluster,mirror,s3,test,export]'
	touch $@ $(VENV)/.test-ready $(VENV)/.demo-ready
