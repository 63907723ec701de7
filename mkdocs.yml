site_name: gangsched
strict: true
use_directory_urls: false   # so that the site also opens from disk
hooks: [docs/site_hooks.py]  # lays the site out like the repository, and adds the reference pages
theme:
  name: readthedocs
  highlightjs: false        # it would be loaded from another host
extra_css: [docs/site.css]
markdown_extensions:
- pymdownx.superfences
- toc: {permalink: true, toc_depth: 2}
validation:
  omitted_files: warn
  anchors: warn
plugins:
- search
- mkdocstrings:
    handlers:
      python:
        paths: [scheduler, framework]
        options:
          preload_modules: [gangsched_framework]
          inherited_members: true
          members_order: source
          merge_init_into_class: true
          separate_signature: true
          line_length: 96
          show_bases: false
          show_if_no_docstring: true
          show_labels: false
          show_root_toc_entry: false
          show_signature_annotations: true
          show_source: false
          show_attribute_values: false
          docstring_options: {warnings: false}
nav:
- Home: README.md
- docs/index.md
- docs/tutorial.md
- docs/concepts.md
- examples/README.md
- Guides:
  - docs/guides/embedding.md
  - docs/guides/engine-recipes.md
  - docs/guides/plugins.md
  - docs/guides/tree-plugins.md
  - docs/guides/replay.md
  - docs/guides/sharing.md
  - docs/guides/benchmarking.md
  - docs/guides/cluster.md
  - docs/guides/compare.md
  - docs/guides/capacity.md
  - docs/guides/studies.md
- Reference:
  - docs/reference/commands.md
  - Flags of each command: reference/commands.md
  - Python:
    - docs/reference/engine.md
    - docs/reference/objects.md
    - docs/reference/plugins.md
    - docs/reference/session-plugins.md
    - docs/reference/kinds.md
    - docs/reference/controllers.md
  - The model:
    - docs/reference/configuration.md
    - docs/reference/policies.md
    - docs/reference/fair-sharing.md
    - docs/reference/reclaim.md
    - docs/reference/jobs.md
    - docs/reference/durations.md
    - docs/reference/volcano.md
    - docs/reference/kueue.md
    - docs/reference/pools.md
  - Inputs:
    - docs/reference/inputs.md
    - docs/reference/traces.md
    - docs/reference/histories.md
    - docs/reference/connection.md
  - Replays:
    - docs/reference/replay.md
    - docs/reference/outputs.md
    - docs/reference/comparisons.md
  - Tools:
    - docs/reference/why.md
    - docs/reference/whatif.md
    - docs/reference/builder.md
    - docs/reference/schedule.md
  - Classes and functions:
    - Engine and replay: reference/gangsched.md
    - Results: reference/results.md
    - Answers of why: reference/gangsched.why.model.md
    - Workload kinds: reference/gangsched.kinds.md
    - Controllers: reference/gangsched.controllers.md
    - Plugin contract: reference/gangsched_framework.api.md
    - Plugin declarations: reference/gangsched_framework.declarations.md
    - Session contract: reference/gangsched_framework.volcano.md
    - Builders and fakes: reference/gangsched_framework.testing.md
  - docs/reference/limits.md
  - docs/reference/validation.md
  - docs/reference/compatibility.md
  - docs/reference/performance.md
  - SECURITY.md
  - CHANGELOG.md
- Contribute: [CONTRIBUTING.md, docs/contribute/design.md, docs/contribute/accelerators.md, docs/contribute/testing.md]
not_in_nav: |               # the README of each source folder, and the steps that the changelog links to
  README.md
  UPGRADING.md
