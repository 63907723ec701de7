"""AppWrapper, which wraps other workloads so that Kueue admits them as one, as a plugin.

    gangsched why -f examples/app-wrapper.yaml --nodes 1x8gpu --plugin examples/app_wrapper.py:AppWrapper

The rules are those of project-codeflare/appwrapper 1.2.1 and of Kueue's integration for it.
"""

from gangsched.kinds import Reaction, WorkloadKind

RETRY_LIMIT = "workload.codeflare.dev.appwrapper/retryLimit"
DEFAULT_RETRY_LIMIT = 3


class AppWrapper(WorkloadKind):
    api, kind = "workload.codeflare.dev/v1beta2", "AppWrapper"
    short_names = ("aw",)
    needs_all_pods = True
    new_template = "is refused"  # its webhook forbids a change of the components
    kueue_quota = "whole"  # Kueue's integration reports no reclaimable pods

    def expand(self, workload):
        objects = []
        for index, component in enumerate(workload.spec.get("components") or ()):
            objects += workload.wrapped(component.get("template"), "spec", "components", index, "template")
        return objects

    def on_lost_pod(self, loss):
        """The controller resets a workload that has too few running pods, and fails it after its last retry."""
        annotations = loss.manifest["metadata"].get("annotations") or {}
        written = annotations.get(RETRY_LIMIT, "")
        limit = int(written) if written.isdecimal() else DEFAULT_RETRY_LIMIT
        resets = (loss.manifest.get("status") or {}).get("resettingCount", 0) + loss.used["resets"]
        return Reaction(
            rule="retryLimit",
            text=f"An AppWrapper creates all its components again, at most {limit} times.",
            restarts=loss.pods(),
            fails=resets >= limit,
            recreates_group=True,
            uses=("resets",),
            caveat="it is not reset if the wrapped controller's new pod runs before the AppWrapper's next check",
        )
