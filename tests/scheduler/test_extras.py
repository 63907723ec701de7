"""The hint for a missing extra is a command that needs no checkout."""

import shlex
import sys

from gangsched.extras import missing_extra


def test_the_hint_installs_the_packages_of_the_extra_into_this_python():
    sentence, _, command = str(missing_extra("the builder", "builder")).partition(": ")
    assert sentence == 'the builder needs the "builder" extra. Install it with'
    assert shlex.split(command) == [sys.executable, "-m", "pip", "install", "starlette>=0.40", "uvicorn>=0.30"]
