# `make demo` plays a recorded walk, `make test` lints and tests the code.
# Both set up .venv on their own; nothing else has to be installed first.

VENV := .venv
BIN := $(VENV)/bin
PIP := $(BIN)/python -m pip --disable-pip-version-check
PYTHON_VERSION := $(shell cat .python-version)
PYTHON ?= python$(PYTHON_VERSION)
IS_SUPPORTED := import platform, sys; sys.exit(not platform.python_version().startswith("$(PYTHON_VERSION)."))
INSTALL := $(PIP) install --quiet --constraint constraints.txt --editable
WORKERS ?= $(shell nproc)
PYTEST = $(BIN)/python -m pytest --numprocesses $(WORKERS) --dist worksteal --ignore tests/export
# docs/explanation/model-card.md describes this folder.
REAL ?= ../shared/real
# The last release, 0.13.0.
BASE ?= 65e45627

# Some containers set this, which makes every test subprocess recompile fieldcam.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: $(shell awk -F: '/^[a-z-]+:/ {print $$1}' Makefile)

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "make %-19s %s\n", $$1, $$2}' Makefile

demo: $(VENV)/.demo-ready ## Play a recorded walk in the app
	$(BIN)/fieldcam demo $(DEMO_ARGS)

test: lint ## Lint the code, then run the fast tests
	$(PYTEST) $(PYTEST_ARGS)

lint: $(VENV)/.test-ready ## Check style, spelling, types and imports
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/rumdl check .
	$(BIN)/codespell
	$(BIN)/mypy --num-workers 2
	$(BIN)/lint-imports

format: $(VENV)/.test-ready ## Format the code and wrap the Markdown
	$(BIN)/ruff format .
	$(BIN)/rumdl fmt .

# One more worker than there are cores, because these tests also wait for other programs.
test-integration: WORKERS = $(shell expr $$(nproc) + 1)
test-integration: $(VENV)/.test-ready ## Run the slower tests
	$(PYTEST) -m 'integration and not workflow and not slow' $(PYTEST_ARGS)

test-export: $(VENV)/.export-ready ## Test the training code (installs PyTorch, 5 GB)
	$(BIN)/mypy export
	$(BIN)/python -m pytest -m export $(PYTEST_ARGS)

# pyproject.toml lists the markers.
test-marked: $(VENV)/.test-ready ## Run the tests with a marker, such as MARK=windows
	$(BIN)/python -m pytest --ignore tests/export --timeout 3600 -m '$(or $(MARK),slow)' $(PYTEST_ARGS)

simulate: $(VENV)/.test-ready ## Check whole seasons against their truth, such as SEEDS=0:300
	OMP_NUM_THREADS=1 PYTHONPATH=tests $(BIN)/python -m seasons $(or $(SEEDS),0:50)

test-torture: $(VENV)/.test-ready ## Check that kills and full disks lose no data
	PYTHONPATH=tests $(BIN)/python -m torture $(TORTURE_ARGS)

bench: $(VENV)/.test-ready ## Compare the speed with that of BASE=COMMIT, and check the limits
	PYTHONPATH=tests $(BIN)/python -m benchmarks.regression $(BASE) $(BENCH_ARGS)

train: $(VENV)/.export-ready ## Train the bundled networks again, on the data sets in REAL=DIR
	$(BIN)/python -m export train $(REAL) $(TRAIN_ARGS)

measure-accuracy: $(VENV)/.test-ready ## Measure the networks on renders and on the photos in REAL=DIR
	$(BIN)/python -m export evaluate-accuracy $(REAL) $(ACCURACY_ARGS)

measure-advice: $(VENV)/.test-ready ## Count wrong advice on blocks with unlike trees, messy tables or faulty lists
	PYTHONPATH=tests $(BIN)/python -m benchmarks.sampling $(SAMPLING_ARGS)
	PYTHONPATH=tests $(BIN)/python -m benchmarks.advice $(ADVICE_ARGS)
	PYTHONPATH=tests $(BIN)/python -m benchmarks.list_errors $(MISSES_ARGS)

record-demo: $(VENV)/.render-ready ## Render the demo's videos again (20 minutes; needs ffmpeg)
	$(BIN)/python -m export record-walk fieldcam/ui/demo/recording --seed 1 --clusters 21,0 --crf 24

update-reference: $(VENV)/.demo-ready ## Regenerate the command reference
	$(BIN)/python -P -m fieldcam.ui.cli.reference > docs/reference/cli.md

update-screenshots: $(VENV)/.test-ready ## Regenerate the screenshots and the README's recording
	PYTHONPATH=tests $(BIN)/python -m screenshots

docs: $(VENV)/.docs-ready ## Build the documentation in build/docs
	$(BIN)/mkdocs build

# An interrupted setup leaves no marker file, so it is repeated.
$(VENV)/.created: .python-version
	@echo "Setting up $(VENV) with Python $(PYTHON_VERSION); this takes a minute or two the first time." >&2
	@{ $(PYTHON) -c '$(IS_SUPPORTED)' && $(PYTHON) -m venv --clear $(VENV); } >/dev/null 2>&1 \
		|| { $(MAKE) --silent build/uv/bin/uv && build/uv/bin/uv venv --clear --seed $(VENV); } \
		|| { echo "Cannot set up Python $(PYTHON_VERSION). Install it with its venv module, or name it with PYTHON=/path/to/python." >&2; exit 2; }
	touch $@

# uv downloads the Python of .python-version on a computer that has only another one.
build/uv/bin/uv:
	python3 -m venv --clear build/uv
	build/uv/bin/python -m pip --disable-pip-version-check install --quiet --constraint constraints.txt uv

$(VENV)/.demo-ready: pyproject.toml constraints.txt $(VENV)/.created
	$(INSTALL) .
	touch $@

$(VENV)/.render-ready: pyproject.toml constraints.txt $(VENV)/.created
	$(INSTALL) '.[render]'
	touch $@ $(VENV)/.demo-ready

$(VENV)/.test-ready: pyproject.toml constraints.txt $(VENV)/.created
	$(INSTALL) '.[cluster,mirror,s3,test]'
	touch $@ $(VENV)/.render-ready $(VENV)/.demo-ready

$(VENV)/.docs-ready: pyproject.toml constraints.txt $(VENV)/.created
	$(INSTALL) '.[docs]'
	touch $@

$(VENV)/.export-ready: pyproject.toml constraints.txt $(VENV)/.created
	@echo "Installing the export extra, which includes PyTorch (about 5 GB)." >&2
	$(INSTALL) '.[cluster,mirror,s3,test,export]'
	touch $@ $(VENV)/.render-ready $(VENV)/.test-ready $(VENV)/.demo-ready
