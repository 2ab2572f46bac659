# Zensical's settings. build_site.py copies this file to build/docs and adds the navigation, so paths start there.
site_name: yr
docs_dir: pages
site_dir: site
extra_css: [site.css]
extra_javascript: [redirects.js] # build_site.py writes it
extra:
  generator: false
  polyfills: [no-iframe-worker.js] # this name keeps the offline plugin from loading iframe-worker from the internet
theme:
  font: false # fonts would come from the internet
  features: [navigation.tabs, navigation.footer, content.code.copy, toc.follow]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the anchors of GitHub
plugins:
  - search
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [../../sdk/python]
          options:
            extensions: [../../scripts/docs/docstrings.py]
            docstring_options: {warnings: false, returns_multiple_items: false, returns_named_value: false}
            docstring_section_style: list
            inherited_members: true
            heading_level: 3
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_overloads: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            line_length: 80
