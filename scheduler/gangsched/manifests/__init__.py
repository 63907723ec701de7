"""Reads Kubernetes manifests, in YAML or JSON, into the framework's objects, and validates them."""

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.context import Defaults
from gangsched.manifests.decoder import Decoder
from gangsched.manifests.files import Loaded, read_files
from gangsched_framework.errors import InputError

__all__ = ["Decoder", "Defaults", "InputError", "Loaded", "apply_merge_patch", "read_files"]
