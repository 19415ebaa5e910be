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
  features: [navigation.prune]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
plugins:
  - offline
  - search:
      separator: '[\s\-,:;!?=\[\]()"/]+|\.(?!\d)'
      pipeline: [stopWordFilter]
markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
