"""Guesses from a key or a text whether it may hold a secret, and cuts logs out of messages."""

from __future__ import annotations

import re
from functools import lru_cache

_SECRET_STEMS = (
    "passw|passphrase|(?:db|pg)pass|pwd|secret|token(?!iz)|credential|bearer|cookie|webhook"
    "|(?:api|access|account|auth|licen[cs]e|private|ssh)[_-]?key"
)
_SECRET_KEY = re.compile(
    rf"{_SECRET_STEMS}|\b(pass|pw|pin|pat|sas|jwt|dsn|salt|creds?|o?auth|authorization|signature|(?<!topology )keys?)\b"
)
_BETWEEN_WORDS = re.compile(r"[\W_]+|(?<=[a-z0-9])(?=[A-Z])")
_NUMBER = re.compile(r"\d+(\.\d+)?[a-zA-Z]{0,2}")

_TOKEN = (
    r"\b(?:hf_|gh[pousr]_|github_pat_|glpat-|sk-|xox.-|AKIA|eyJ)[\w.-]{16,}"  # the formats of well-known services
    r"|(?=[a-zA-Z]*\d)(?=\d*[a-zA-Z])[a-zA-Z\d]{20,}"  # a long run of letters and digits
)
_HAS_TOKEN = re.compile(_TOKEN)
_LONGEST_PLAIN = 63
_PLAIN_ITEM = r"(?:[\w.+%-]|(?<=\d):(?=\d))*"
_PLAIN = re.compile(rf"{_PLAIN_ITEM}(?:/{_PLAIN_ITEM})?")
"""A name, ``namespace/name``, a number or a time."""

_LONGEST_SETTING = 253
_NO_SETTING = re.compile(
    r"\n|://|^\s*[{\[]"  # a script, a URL or JSON
    r"|:\S*@|\s--?[a-z]"  # user:password@host, or a command with options
    rf"|(?:{_SECRET_STEMS}|key)\w*[\"']?[\s=:]",
    re.IGNORECASE,
)

_CUT = "[dropped]"
_START_OF_LOG = re.compile(
    r"\b(?:logs?|stdout|stderr|output):(?!\S)|last available logs[^:]*:?|spark-submit[^:]*:"
    r"|\blifecycle hook\b|(?=Traceback \(most recent call last\))|(?=Exception in thread )",
    re.IGNORECASE,
)
"""A log begins where this ends. Ray, Spark and the kubelet introduce one in these ways."""
_REFUSAL_BY_WEBHOOK = "denied the request"
_SECRET_NAME = rf"(?:{_SECRET_STEMS}|\bpass\b)"
_CREDENTIALS_IN_TEXT = (
    re.compile(r"(://)[^\s/]+(?=@)"),  # the user and password of a URL
    re.compile(r"([?&][\w-]*(?:sig|signature|key|code|auth)=)[^\s&\"]+", re.IGNORECASE),  # a signed URL
    re.compile(r"(\s)[^\s:]+:\S+(?=@tcp\()"),  # the user and password of a MySQL address
    re.compile(rf"""({_SECRET_NAME}\w*=|\bBearer |Authorization: Basic )(?:\\?".*?"|'.*?'|[^\s,&"]+)""", re.IGNORECASE),
    re.compile(rf"(\s--[\w-]*{_SECRET_NAME}[\w-]* )\S+", re.IGNORECASE),  # an option of a command
    re.compile(rf'({_SECRET_NAME}[\w-]*\\?": ?\\?")(?:\\[^"]|[^"\\])+', re.IGNORECASE),  # a field of JSON
    re.compile(rf"([\[{{ ]\w*{_SECRET_NAME}\w*:)[^\s\]}}]+", re.IGNORECASE),  # a field as Go prints it
    re.compile(r"(Invalid value: )[\w.*&\[\]]*\{.*"),  # the API server quotes a whole spec, with its environment
    re.compile(r'(invalid environment variable \\?"\w*=).*'),
    re.compile(r'(\bexec: \\?")[^"\s]*\s[^"]*'),  # a whole command line, which the runtime took for a program's name
)


@lru_cache(maxsize=4096)
def _suggests_secret(key: str) -> bool:
    return bool(_SECRET_KEY.search(_BETWEEN_WORDS.sub(" ", key).lower()))


def is_named_as_secret(key: str, value: object) -> bool:
    """Return whether the key's name, such as ``password``, suggests that the value is a secret.

    The values ``true`` and ``false`` never count as secrets. Neither does a number under a key such as ``max_tokens``.
    """
    if not _suggests_secret(key) or value in ("true", "false"):
        return False
    return not ("tokens" in key.lower() and is_number(value))


def is_number(value: object) -> bool:
    """Whether the value is a number or a quantity, such as ``80Gi``."""
    return isinstance(value, int | float) or (isinstance(value, str) and bool(_NUMBER.fullmatch(value)))


def is_plain(text: str) -> bool:
    """Return whether the text is a short name, number or time, or a short comma-separated list of such values."""
    if len(text) > _LONGEST_PLAIN or _HAS_TOKEN.search(text):
        return False
    return all(_PLAIN.fullmatch(item.strip(" ")) for item in text.split(","))


def is_setting(text: str) -> bool:
    """Return whether the text is one short line that does not look like a URL, JSON, a command or a credential.

    This check accepts more texts than ``is_plain`` does, because the spec of a custom resource may hold harmless paths,
    expressions and schedules.
    """
    return len(text) <= _LONGEST_SETTING and not _NO_SETTING.search(text) and not _HAS_TOKEN.search(text)


def without_log(message: str) -> str:
    """Return a status message without any program log at its end, and without recognizable credentials.

    Each removed part is replaced by ``[dropped]``. Everything after the first line counts as a log, because controllers
    append a program's output on further lines. An admission webhook's denial keeps its further lines, because those
    lines name the violated policy.
    """
    kept = message = message.rstrip("\n")
    if _REFUSAL_BY_WEBHOOK not in message:
        kept = kept.partition("\n")[0]
    if start := _START_OF_LOG.search(kept):
        kept = kept[: start.end()]
    is_cut = kept != message
    for credential in _CREDENTIALS_IN_TEXT:
        kept = credential.sub(rf"\1{_CUT}", kept)
    return f"{kept.rstrip()} {_CUT}" if is_cut else kept
