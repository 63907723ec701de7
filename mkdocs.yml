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
- docs/tutorial.md
- examples/README.md
- Guides:
  - Embed the engine:
    - docs/guides/embedding.md
    - docs/guides/checkpoints.md
    - docs/guides/operator-tests.md
    - docs/guides/follow-a-cluster.md
    - docs/guides/agent.md
  - Extend it:
    - docs/guides/plugins.md
    - docs/guides/preemption.md
    - docs/guides/permit.md
    - docs/guides/volcano-plugins.md
    - docs/guides/kinds.md
    - docs/guides/controllers.md
  - Replay traces:
    - docs/guides/event-traces.md
    - docs/guides/replay.md
    - docs/guides/history.md
    - docs/guides/study-a-plugin.md
  - Benchmark:
    - docs/guides/benchmarking.md
  - Ask about a cluster:
    - docs/guides/dump.md
    - docs/guides/why.md
    - docs/guides/what-happened.md
    - docs/guides/whatif.md
    - docs/guides/json.md
    - docs/guides/builder.md
  - Compare settings:
    - docs/guides/compare.md
    - docs/guides/judge-a-change.md
    - docs/guides/judge-volcano.md
    - docs/guides/purchase.md
    - docs/guides/maintenance.md
    - docs/guides/studies.md
  - Schedule real pods:
    - docs/guides/schedule.md
- Concepts:
  - docs/concepts/jobs.md
  - docs/concepts/schedulers.md
  - docs/concepts/policies.md
  - docs/concepts/fairshare.md
  - docs/concepts/gpu-sharing.md
- Reference:
  - Overview: docs/reference/README.md
  - docs/reference/commands.md
  - Inputs:
    - docs/reference/inputs.md
    - docs/reference/claims.md
    - docs/reference/traces.md
    - docs/reference/histories.md
    - docs/reference/connection.md
  - Answers about a cluster:
    - docs/reference/why.md
    - docs/reference/losses.md
    - docs/reference/autoscalers.md
    - docs/reference/whatif.md
    - docs/reference/run.md
    - docs/reference/builder.md
  - Replays:
    - docs/reference/replay.md
    - docs/reference/outputs.md
    - docs/reference/causes.md
    - docs/reference/comparisons.md
    - docs/reference/queue-check.md
    - docs/reference/sweeps.md
    - docs/reference/fleet.md
  - The model:
    - docs/reference/jobs.md
    - docs/reference/policies.md
    - docs/reference/choices.md
    - docs/reference/volcano.md
    - docs/reference/kueue.md
    - docs/reference/kueue-topology.md
    - docs/reference/pools.md
    - docs/reference/scheduler-plugins.md
  - docs/reference/schedule.md
  - Python:
    - docs/reference/api.md
    - docs/reference/engine.md
    - docs/reference/plugins.md
    - docs/reference/session-plugins.md
    - docs/reference/kinds.md
    - docs/reference/controllers.md
    - docs/reference/benchmarks.md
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
  - docs/reference/performance.md
  - SECURITY.md
  - CHANGELOG.md
- Contribute: [CONTRIBUTING.md, docs/contribute/design.md, docs/contribute/accelerators.md, docs/contribute/testing.md]
not_in_nav: "README.md"     # of each source folder
