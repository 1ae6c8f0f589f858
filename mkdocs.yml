site_name: fieldcam
site_description: Size apple fruitlets with a stereo camera and predict fruit set
site_dir: build/docs
use_directory_urls: false # so that the pages also work without a web server
strict: true

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: readthedocs
  highlightjs: false # it loads from a CDN, and field laptops are often offline
extra_css:
  - style.css

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          options:
            filters: ["!^_"]
            members_order: source
            separate_signature: true
            show_root_heading: true
            show_source: false

nav:
  - Home: index.md
  - season-guide.md
  - tutorial.md
  - field-card.md
  - How-to guides:
      - how-to/use-a-phone.md
      - how-to/choose-a-camera.md
      - how-to/build-a-flash-rig.md
      - how-to/connect-a-camera.md
      - how-to/calibrate.md
      - how-to/set-up-a-block.md
      - how-to/walk-a-block.md
      - how-to/film-a-row.md
      - how-to/use-calipers.md
      - how-to/compare-with-calipers.md
      - how-to/run-a-thinning-trial.md
      - how-to/sync.md
      - how-to/back-up-and-recover.md
      - how-to/run-an-office.md
      - how-to/run-unattended.md
      - how-to/import-and-reprocess.md
      - how-to/import-networks.md
      - how-to/fine-tune-segmentation.md
      - how-to/train-networks.md
      - how-to/reproduce-results.md
  - Reference:
      - reference/screens.md
      - reference/cli.md
      - reference/python-api.md
      - reference/sql.md
      - reference/file-formats.md
      - reference/configuration.md
      - reference/data-sets.md
      - reference/glossary.md
  - Explanation:
      - explanation/method.md
      - explanation/paper.md
      - explanation/accuracy.md
      - explanation/sizing-errors.md
      - explanation/model-card.md
      - explanation/forecast-accuracy.md
      - explanation/durability.md
  - Development:
      - development/architecture.md
      - development/developer-guide.md
      - development/emulated-camera.md
      - development/torture-tests.md
