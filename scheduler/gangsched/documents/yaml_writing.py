"""Writes YAML that kubectl and our reader both read back unchanged."""

from __future__ import annotations

import re
from typing import Any

import yaml


class _Dumper(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True

    def represent_str(self, data: str) -> yaml.ScalarNode:
        # PyYAML leaves 1e3, 08 and n unquoted, but kubectl does not read them as text.
        style = '"' if re.match(r"[-+.\d]|[yYnN]\Z", data) else None
        return self.represent_scalar("tag:yaml.org,2002:str", data, style)


_Dumper.add_representer(str, _Dumper.represent_str)


def as_yaml(*documents: object, allow_unicode: bool = False, width: int | None = None) -> str:
    return yaml.dump_all(documents, Dumper=_Dumper, sort_keys=False, allow_unicode=allow_unicode, width=width)
