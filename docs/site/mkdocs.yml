# The site that `./dev docs --site` builds. hooks.py selects its files and its navigation.
# The theme is maintained until May 2027. Its successor is Zensical.
site_name: gd2raft
docs_dir: ..
site_dir: ../../dist/site
strict: true
hooks: [hooks.py]
validation:
  anchors: warn
  omitted_files: ignore  # Pages that the index does not list are reached through links.
  unrecognized_links: ignore  # These are links to directories, which the tests check.
theme:
  name: material
  font: false  # The theme would load its fonts from the internet.
  features: [navigation.prune, content.code.copy]
  palette:  # The switch cycles through these. The first follows the system's setting.
    - media: "(prefers-color-scheme)"
      toggle: {icon: material/brightness-auto, name: Switch to light colours}
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/brightness-7, name: Switch to dark colours}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/brightness-4, name: Follow the system's colours}
plugins:
  - offline
  - search:
      separator: '[\s\-,:;!?=\[\]()"/]+|\.(?!\d)'
      pipeline: [stopWordFilter]
markdown_extensions:
  - attr_list
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
