"""The resources that count GPUs and parts of a GPU."""

from collections.abc import Mapping
from typing import Final

GPU: Final = "nvidia.com/gpu"
"""The resource name ``nvidia.com/gpu``."""

GPU_MILLI: Final = "gangsched.dev/gpu-milli"
"""Thousandths of one GPU. A node that shares its GPUs offers ``WHOLE_GPU`` of this resource for each."""

WHOLE_GPU: Final = 1000

GPU_MODEL: Final = "nvidia.com/gpu.product"
"""The label that holds the model of a node's GPUs."""

NO_GPU: Final = "cpu"
"""In speeds and prices, this model stands for the nodes without GPUs."""
UNNAMED_GPU: Final = "gpu"
"""In speeds and prices, this model stands for the nodes that have GPUs but no label for their model."""


def milli_gpus_in(requests: Mapping[str, int]) -> int:
    """The thousandths of a GPU, of any vendor, among the amounts of some extended resources."""
    milli_gpus = requests.get(GPU_MILLI, 0)
    for name, amount in requests.items():
        if name.endswith("/gpu"):
            milli_gpus += amount * WHOLE_GPU
    return milli_gpus
