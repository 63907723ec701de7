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
- Start:
  - docs/tutorial.md
  - docs/concepts.md
  - docs/guides/embedding.md
  - docs/guides/replay.md
  - docs/guides/benchmarking.md
  - docs/guides/plugins.md
  - examples/README.md
- Embed:
  - docs/guides/engine-recipes.md
  - docs/reference/engine.md
  - docs/reference/objects.md
  - docs/reference/inputs.md
  - docs/reference/durations.md
  - docs/reference/jobs.md
  - docs/guides/tree-plugins.md
  - docs/reference/plugins.md
  - docs/reference/controllers.md
- Replay:
  - docs/reference/traces.md
  - docs/reference/replay.md
  - docs/reference/outputs.md
  - docs/guides/compare.md
  - docs/reference/comparisons.md
- Benchmark:
  - docs/reference/performance.md
- For every use:
  - docs/reference/policies.md
  - docs/guides/sharing.md
  - docs/reference/fair-sharing.md
  - docs/reference/reclaim.md
  - docs/reference/configuration.md
  - docs/reference/why.md
  - docs/reference/commands.md
  - Flags of each command: reference/commands.md
  - docs/reference/limits.md
  - docs/reference/validation.md
  - SECURITY.md
  - CHANGELOG.md
  - docs/reference/compatibility.md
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
- Contribute: [CONTRIBUTING.md, docs/contribute/design.md, docs/contribute/accelerators.md, docs/contribute/testing.md]
- Real clusters and other schedulers:
  - docs/guides/cluster.md
  - docs/reference/connection.md
  - docs/reference/whatif.md
  - docs/guides/history.md
  - docs/reference/histories.md
  - docs/guides/capacity.md
  - docs/guides/studies.md
  - docs/reference/pools.md
  - docs/guides/schedulers.md
  - docs/reference/volcano.md
  - docs/reference/session-plugins.md
  - docs/reference/kueue.md
  - docs/reference/kinds.md
  - docs/reference/builder.md
  - docs/reference/schedule.md
not_in_nav: |               # the README of each source folder, and the steps that the changelog links to
  README.md
  UPGRADING.md
  docs/upgrading-from-1.md
