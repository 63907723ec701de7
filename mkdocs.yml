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
- docs/tutorial.md
- examples/README.md
- Ask about a cluster: [docs/inputs.md, docs/jobs.md, docs/why.md, docs/claims.md, docs/builder.md, docs/cluster.md]
- Replay traces: [docs/replay.md, docs/studies.md, docs/traces.md, docs/history.md, docs/compare.md]
- Choose a policy: [docs/policies.md, docs/volcano.md, docs/kueue.md, docs/fairshare.md, docs/gpu-sharing.md, docs/choices.md]
- Embed and extend: [docs/embedding.md, docs/checkpoints.md, docs/plugins.md, docs/volcano-plugins.md]
- Benchmark: [docs/benchmarking.md, docs/performance.md]
- Reference:
  - docs/api.md
  - Engine and replay: reference/gangsched.md
  - Results: reference/results.md
  - Answers of why: reference/gangsched.why.model.md
  - Plugin contract: reference/gangsched_framework.api.md
  - Plugin declarations: reference/gangsched_framework.declarations.md
  - Session contract: reference/gangsched_framework.volcano.md
  - Builders and fakes: reference/gangsched_framework.testing.md
  - docs/limits.md
  - CHANGELOG.md
- Contribute: [CONTRIBUTING.md, docs/design.md, docs/accelerators.md, docs/testing.md]
not_in_nav: "README.md"     # of each source folder
