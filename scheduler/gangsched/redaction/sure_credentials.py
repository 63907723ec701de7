"""Cuts out of a text only what is surely a credential, and finds the texts that have one among very many.

``without_credentials`` would not do for a user's own data. It also cuts whatever looks random, and so would take the
commit out of ``git checkout 4f2a…``, and the partition out of ``srun -p gpu``.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, batched

from gangsched.redaction.secrets import (
    CUT,
    HEADERS_WITH_CREDENTIALS,
    KNOWN_TOKEN,
    PRIVATE_KEY,
    TOKEN_PREFIXES,
    WEBHOOK_OF_CHAT,
    has_token_format,
    is_number,
    is_quantity,
    is_random,
    is_short_number,
    names_credential,
    suggests_secret,
    without_named_values,
    words_of,
)

_SHORT_FOR_CREDENTIAL = re.compile(
    r"\b(pw|psk|(wandb|comet|neptune|openai|anthropic|hf|aws|ssh|master|signing|encryption) ?key)[ \d]*$"
)
_NAMES_NO_CREDENTIAL = re.compile(
    r"\b(id|name|hash|sha\d*|path|file|dir|(bos|eos|pad|unk|sep|cls|mask|stop) token"
    r"|(cache|config|dataset|dedup|experiment|idempotency|job|model|object|partition|primary|project|public|run|s3"
    r"|sort) key)s?$"
)
_MAY_NAME_HASH = ("key", "keys", "signature", "salt")
_NO_VALUE = re.compile(r"|(?i:true|false|yes|no|none|null|nan|n/a|-)|\[dropped.*|--.*|\$[{(].*|\$[A-Z_][A-Z\d_]*|<.*>")
"""Also the next option after a switch, a variable of the shell, and a model's token such as ``<image>``."""
_PATH = re.compile(r"(?:~|\.{0,2}|[A-Z]:)(?:[/\\][\w.-]+)+/?")
_HEX = re.compile(r"[\da-f-]{32,}", re.IGNORECASE)
_LONG_RUN = re.compile(r"[a-zA-Z\d]{12,}")
_NAME_OF_MODEL = re.compile(r"hf_(?:[a-zA-Z\d]{1,19}+(?:[_.-]++|$))+")
"""A job may have such a name at any length, whereas a token of Hugging Face is unbroken."""

_BEFORE_HOST = r"(?=@(?!sha\d+:))"
_ADDRESS_WITH_ROLE = r"(?:user|group|owner|serviceAccount|mailto):[\w.+-]++@(?:[\w-]++\.)+[a-z]++(?![\w./(-]|:\d)"
_REVISION = r"@(?:\d++|main|latest)(?![\w.:/(-])"
_LONG_TAG = r"(?=v?\d)(?![\da-f-]{32})(?:[a-z\d]{1,15}+(?:[._+-]++|(?=@))){1,12}+"
"""A size or a version and then short words, as in ``70b-instruct-q4_0``. A hash or a UUID is none."""
_TAG_AT_WORD = rf"(?:[a-z\d._+-]{{1,15}}+|{_LONG_TAG})@(?!localhost\b)[\w-]++(?![./(]|:\S)"
"""The end of a name such as ``llama:7b@fp16``. Nothing marks its last word as a host."""
_FORMS = (
    PRIVATE_KEY,
    WEBHOOK_OF_CHAT,
    *HEADERS_WITH_CREDENTIALS,
    re.compile(rf'(://)[^\s/:]*+:(?!\d+[/?,])[^\s"]{{1,200}}{_BEFORE_HOST}'),  # a login, unlike ssh://git@host
    re.compile(r"(https?://)\w{20,}(?=@)"),  # a token in place of a login
    re.compile(  # a login without a scheme, unlike owner:ann@example.com, model:v2@prod and metric:nDCG@10
        rf"""(^|[\s"'=])(?!{_ADDRESS_WITH_ROLE})"""
        rf"""[\w.-]++:(?!{_TAG_AT_WORD})"""
        r"""(?![a-z._+-]+@[\w.-]++(?![/(]|:\d)|v?[\d.]{1,5}@)"""
        rf"""[^\s"/]{{1,200}}(?!{_REVISION}){_BEFORE_HOST}"""
    ),
    re.compile(r"""([?&](?:(?:[\w-]+-)?sig(?:nature)?=|code=(?=[^\s&]{20})))[^\s&"']+""", re.IGNORECASE),
    re.compile(r"([?&]key=)[a-zA-Z\d]{20}[\w-]*"),
    re.compile(r"(\bcurl [^;|]{0,200}?(?<= )(?:-u|--user)[ =]?[^\s:]+:)(?!\$)\S+"),
    re.compile(r"(\b(?:(?:docker|podman|registry|az|oc) login|sshpass) [^;&|]{0,200}?(?<= )-p ?)(?![\"']?\$)\S+"),
    re.compile(r"(\bmysql\w* [^;&|]{0,200}?(?<= )-p)(?![\"']?\$)\S+"),
    re.compile(r"(\bwandb login (?:--\S+ )*+)[\w-]{20,}"),
)

_CLUES = (
    *("pass(?![eik])", "pw(?:d|(?![a-z]))", "psk", "secret", "cred(?!it)", "bearer", "cookie", "jwt", "hooks[./]"),
    *(
        "token(?!iz|s)",
        "api.?key",
        "access.?key",
        "auth(?!or(?!iz))",
        r"key(?=[\w.-]{0,40}+\W{1,5}\S{12})",
        "pat(?![a-z])",
    ),
    *("private key", "sig(?:nature)?=", "code=", "curl ", "login ", "mysql"),
    rf':(?=//\w{{20,}}@|(?!//)[^\s"]{{1,200}}{_BEFORE_HOST})',
)
"""A text with a credential has one of these in lower case, or one of ``_CLUES_OF_TOKENS`` as it is.

Each begins with plain letters, which ``re`` finds many times faster than any of the forms, or than all clues at once.
"""
_CLUES_OF_TOKENS = tuple(rf"{prefix}(?<![a-zA-Z\d-]{prefix})(?=[\w.-]{{16}})" for prefix in TOKEN_PREFIXES)
_WITHOUT_HEX = str.maketrans("", "", "0123456789abcdef")
_BATCH = 2000
"""So many texts are searched together. A whole column would need several times its own memory."""


@lru_cache(maxsize=4096)
def may_name_credential(name: str) -> bool:
    """Whether ``is_credential`` holds for any value under this name."""
    words = words_of(name)
    return bool(suggests_secret(name) or _SHORT_FOR_CREDENTIAL.search(words)) and not _NAMES_NO_CREDENTIAL.search(words)


def names_only_credential(name: str) -> bool:
    """Whether even a plain word under this name is a credential."""
    return names_credential(name) or bool(_SHORT_FOR_CREDENTIAL.search(words_of(name)))


def is_credential(name: str, value: str) -> bool:
    """Whether the name of a column, an option or a variable shows that this value is a credential.

    Under ``api_key``, nearly any value is one. Under a name that only may mean one, the value must look generated.
    """
    value = value.strip("\\\"' ")
    if not may_name_credential(name) or _NO_VALUE.fullmatch(value) or is_short_number(value):
        return False
    words = words_of(name)
    is_generated = any(map(_is_generated, _LONG_RUN.findall(value)))
    if _PATH.fullmatch(value) and not is_generated:  # as under GOOGLE_APPLICATION_CREDENTIALS
        return False
    if words == "pwd" and value.startswith(("/", "~/")):  # a working directory may have any name
        return False
    if words.endswith("token") and _is_measure(value):  # as under time_to_first_token
        return False
    if names_only_credential(name):
        return True
    return is_generated or (bool(_HEX.fullmatch(value)) and not words.endswith(_MAY_NAME_HASH))


def _is_generated(run: str) -> bool:
    """Whether it mixes digits and both cases, which neither a word nor a hash does."""
    return is_random(run) and not run.islower() and not run.isupper()


def _is_measure(value: str) -> bool:
    return is_quantity(value) or (is_number(value) and ("." in value or len(value) < 16))


@lru_cache(maxsize=4096)
def without_sure_credentials(text: str) -> str:
    """Return the text with ``[dropped]`` for each credential that its form or its name leaves beyond doubt."""
    text = KNOWN_TOKEN.sub(lambda found: CUT if _is_token(found[0]) else found[0], text)
    for form in _FORMS:
        text = form.sub(rf"\1{CUT}", text)
    return without_named_values(text, is_credential)


def _is_token(text: str) -> bool:
    """A text that begins like a token and is in lower case counts if a long part of it is no word."""
    if _NAME_OF_MODEL.fullmatch(text):
        return False
    return has_token_format(text) or any(is_random(run) for run in _LONG_RUN.findall(text) if len(run) >= 20)


def suspects(texts: Sequence[str]) -> set[str]:
    """Return the texts that ``without_sure_credentials`` may change. It would take too long over a large table."""
    return set().union(*map(_suspects_among, batched(texts, _BATCH, strict=False)))


def _suspects_among(texts: Sequence[str]) -> set[str]:
    lines = "\n".join(texts)
    lowered = lines.encode(errors="surrogatepass").lower().decode(errors="surrogatepass")  # str.lower may lengthen it
    # Most cells of a column differ only in numbers and hashes. What is left without those rules out most clues at once.
    outlines = "\n".join(set(lowered.translate(_WITHOUT_HEX).split("\n")))
    starts = [*_starts_of(_CLUES, lowered, outlines), *_starts_of(_CLUES_OF_TOKENS, lines, outlines)]
    if not starts:
        return set()
    ends = list(accumulate(len(text) + 1 for text in texts))
    return {texts[bisect_right(ends, start)] for start in starts}


def _starts_of(clues: Iterable[str], lines: str, outlines: str) -> Iterator[int]:
    for clue in clues:
        plain_start = re.split(r"[.(\[\\]", clue)[0]
        if plain_start.lower().translate(_WITHOUT_HEX) in outlines:
            yield from (found.start() for found in re.finditer(clue, lines))
