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
      - how-to/set-up-a-camera.md
      - how-to/build-a-flash-rig.md
      - how-to/walk-a-block.md
      - how-to/import-videos.md
      - how-to/run-a-thinning-trial.md
      - how-to/sync.md
      - how-to/run-unattended.md
      - how-to/train-networks.md
  - Reference:
      - reference/cli.md
      - reference/python-api.md
      - reference/file-formats.md
      - reference/glossary.md
  - Explanation:
      - explanation/method.md
      - explanation/accuracy.md
      - explanation/model-card.md
  - Development:
      - development/architecture.md
      - development/developer-guide.md
