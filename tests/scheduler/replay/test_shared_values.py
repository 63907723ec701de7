"""One table of names and values, judged as a cell, as a plugin's argument and as a label. All values are made up."""

import pytest

from gangsched.redaction.cells import replacements
from gangsched.redaction.file_filter import FileFilter
from gangsched.redaction.plugin_arguments import ArgumentFilter
from tests.scheduler.why.manifests import node

KEY = "madeUp0Key4711"
HASH = "4f2a9c0e" * 5
UUID = "123e4567-e89b-12d3-a456-426614174000"
PREFIXES = "hf_ ghs_ github_pat_ glpat- sk_live_ rk_test_ xoxb- ASIA AIza ya29. eyJ npm_ pypi-Ag nvapi- dckr_pat_"

TABLE = [
    # The reason to drop them, names, and the values that each of those names is tried with.
    ("name", "password db_pw hf_token wandb_api_key clientSecret example.com/API_KEY", ["swordfish", "123456", HASH]),
    ("name", "encryption-key signing-key masterKey password-prod ssh-key authorization jwt", ["swordfish"]),
    ("name", "tokenProd APITokenProd passphraseProd dbPassProd apiKeys tokensByTeam githubPat", ["blue-horse"]),
    ("name", "decryptionKey adminKey tls_key passCode pinCode hmacKey requirepass basicAuth", ["blue-horse", "4711"]),
    ("name", "wandb_key aws.credentials password/prod", [HASH, "swordfish"]),
    ("name", "key partnerKey cache_key", [KEY, UUID, "swordfish-123", "blue.horse.staple", "ZqxTpLmvKdQwErTy"]),
    ("name", "secret-store tokenPolicy secretName", ["vault"]),
    ("form", "note", [prefix + KEY * 2 for prefix in (*PREFIXES.split(), "hvs.", "SG.", "sk-")]),
    ("form", "repo", [f"https://{login}@git.example.com/a.git" for login in ("ci:swordfish", "ci:sword/fish", HASH)]),
    ("form", "url", [f"https://a.example/x?{name}={HASH}" for name in ("key", "code", "X-Amz-Signature")]),
    ("form", "notify", ["https://hooks.slack.com/services/T0/B0/abc", "Bearer swordfish"]),
    ("form", "note", ["psql user:sw0rdfish@db:5432", "-----BEGIN RSA PRIVATE KEY-----\nabc", "[dropped] --token=abc"]),
    ("form", "command", ["train --api-key abc123", "mysql -uci -pswordfish jobs", f"WANDB_API_KEY={HASH} train"]),
    ("not plain", "command", [f"train.py --wandb {HASH}", "redis-cli -a swordfish", f"mc alias set s3 ci {KEY * 2}"]),
    ("not plain", "command", ["train --lr 0.1", "cpu=4,mem=8G", '{"lr": 0.1}', "say 'it'", "two\nlines", "a:b@c"]),
    ("not plain", "source", [f"https://git.example.com/commit/{HASH}"]),
    ("generated", "id subscription", [HASH, KEY * 2, "01ARZ3NDEKTSV4RRFFQ69G5FAV", f"{KEY}{KEY}/+a"]),
    ("", "password api_key has-token", ["", "true", "False", "0", "999", "2.5e-3"]),
    ("", "tokens max_tokens max-tokens time_to_first_token tokenCost token-limit", ["18000", "1234.5", "128k"]),
    ("", "key tenantKey project_key", ["oldest", "gpuHours", "wait_p90", "VISION", "example.com/rack"]),
    ("", "topologyKey groupKey labelKey jobset.sigs.k8s.io/job-key", ["rack-7", "team.name"]),
    ("", "workload.sas.com/class token.example.com/zone tokenizer", ["compute"]),
    ("", "user", ["ann@example.com", "O'Brien", "Zoë Müller", "王芳", "CANCELLED by 1042", UUID]),
    ("", "model", ["meta-llama/Llama-3.1-70B-Instruct", "hf_llama_3_8b_instruct_finetune", "sk-learn-baseline-run-3"]),
    ("", "source", ["s3://lab-data/imagenet/train", "C:\\Users\\ann", "2026-03-01T12:00:00Z", "-1.5"]),
]
GOES_FROM = {
    "name": {"cell", "job's name or --by", "argument", "label"},
    "form": {"cell", "job's name or --by", "argument", "label"},
    "not plain": {"cell", "argument"},
    "generated": {"argument"},
    "": set(),
}
ROWS = [(reason, name, value) for reason, names, values in TABLE for name in names.split() for value in values]


def shared(name, value, keep=False):
    """The value as each route shares it."""
    kept, kept_argument = ([name], [f"By.{name}"]) if keep else ([], [])
    labels = FileFilter(kept).filtered(node("n", labels={name: value}))["metadata"]["labels"]
    return {
        "cell": replacements(name, [value], kept).get(value, value),
        "job's name or --by": replacements(name, [value], kept, is_asked_for=True).get(value, value),
        "argument": ArgumentFilter(kept_argument).value("By", name, value),
        "label": labels[name],
    }


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("reason", GOES_FROM)
def test_a_value_stays_whole_or_goes_whole(reason):
    wrong = []
    for name, value in (row[1:] for row in ROWS if row[0] == reason):
        marks = {"label": "999000001" if value.isdecimal() else "dropped-1"}
        for route, text in shared(name, value).items():
            if reason == "not plain" and route not in GOES_FROM[reason]:
                continue  # no label has such a form, and some of these texts also have a known one
            if text != (marks.get(route, "[dropped]") if route in GOES_FROM[reason] else value):
                wrong.append((route, name, value, text))
    assert wrong == []


def test_keep_brings_every_value_back():
    assert [(name, value) for _, name, value in ROWS if {*shared(name, value, keep=True).values()} != {value}] == []


def test_a_name_and_the_values_of_by_need_not_be_plain():
    texts = ["train --lr 0.1", "lr=0.1,bs=8", "llama:7b@fp16", f"run {HASH}"]
    assert replacements("name", texts) == replacements("command", texts, is_asked_for=True) == {}
    assert replacements("command", texts).keys() == {*texts}


def test_different_cells_keep_apart_in_any_order_and_from_earlier_marks():
    expected = {"a --x 1": "[dropped]", "a --x 2": "[dropped 2]", "b --x 2": "[dropped 3]"}
    assert replacements("command", expected) == replacements("command", reversed(expected)) == expected
    assert replacements("password", ["[dropped]", "swordfish"]) == {"swordfish": "[dropped 2]"}


def test_keep_takes_a_pattern_or_a_name_that_looks_like_one():
    assert [replacements("cmd[0]", ["a --b"], [keep]) for keep in ("cmd*", "cmd[0]")] == [{}, {}]
    assert replacements("cmd[0]", ["a --b"], ["cmd"]) == {"a --b": "[dropped]"}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "value",
    [["-a", "swordfish"], {"name": "DB_PASSWORD", "value": "swordfish"}, {"db": {"auth": {"phrase": "swordfish"}}}],
)
def test_a_list_or_a_mapping_goes_whole_and_no_message_quotes_a_part(value):
    for_sharing = ArgumentFilter()
    assert for_sharing.value("By", "settings", value) == "[dropped]"
    assert for_sharing.message("swordfish is refused by its name") == "[dropped] is refused by its name"


def test_only_the_arguments_in_a_command_line_are_judged():
    others = ["--slowdown", "topology.kubernetes.io/rack=1.5,zone=2", "--price=nvidia.com/gpu=2,cpu=0.1"]
    given = ["--policy", "fifo+By.token=abc", "--policy=By.token=def", "--plugin-arg", "By.token=abc+def"]
    expected = ["--policy", "fifo+By.token=[dropped]", "--policy=By.token=[dropped 2]", "--plugin-arg"]
    assert ArgumentFilter().command([*others, *given]) == [*others, *expected, "By.token=[dropped 3]"]
