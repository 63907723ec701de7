"""What people share holds no credential from a table's columns or a plugin's error, and loses nothing else."""

import csv
import json
from pathlib import Path

import pytest

from gangsched import compare, replay_trace, sweep
from gangsched.redaction.cells import replacements
from gangsched.redaction.plugin_arguments import ArgumentFilter
from gangsched_framework.api import unresolvable
from tests.scheduler.cli.command import gangsched

KEY = "madeUp0Key4711"
HASH = "4f2a9c0e" * 5
UUID = "123e4567-e89b-12d3-a456-426614174000"

NAMED = [
    *((column, "swordfish") for column in ("password", "db_pw", "hf_token", "wandb_api_key", "clientSecret")),
    ("password", "123456"),
    ("wandb_key", HASH),
    ("github_pat", HASH),
    ("hf_token_prod", UUID),
    ("key", KEY),
    ("aws_secret_access_key", "/adeUp0Key4711abcd/efGH"),
]
WITHIN_TEXT = {
    "https://[dropped]@git.example.com/a.git": ["ci:swordfish", "ci:sword/fish", ":swordfish", HASH],
    "psql [dropped]@db.example.com:5432/jobs": ["ci:swordfish"],
    f"git checkout {HASH}; train --token=[dropped] -p gpu": ["swordfish", KEY],
    "train --api-key [dropped] --lr 0.1": ["abc123"],
    "train --key [dropped]": [KEY],
    '["train","--token",[dropped],"--fast"]': ['"swordfish"'],
    "['train', '--api-key', [dropped]]": ["'swordfish'"],
    "train --token \\\n    [dropped] --fast": ["swordfish"],
    "train --token  [dropped]": ["swordfish"],
    "https://a.example/x?key=[dropped]&part=2": [HASH],
    "psql [dropped]@10.0.0.7": ["user:sw0rdfish"],
    "psql [dropped]@db:5432": ["user:sw0rdfish"],
    "psql [dropped]@db": ["user:Sw0rdfish", "user:sw0rd!fish", f"root:{HASH}", f"root:{UUID}"],
    "psql [dropped]@postgres": ["app:my_s3cret_pass_2024", "admin:correct-horse-battery-9"],
    "sqlplus [dropped]@localhost": ["user:sw0rdfish"],
    "git clone [dropped]@git-host:team/repo": ["ci:sw0rdfish"],
    "WANDB_API_KEY=[dropped] train": [HASH],
    "PGPASSWORD=[dropped] psql": ["'sword fish'"],
    '{"lr": 0.1, "secret": [dropped]}': ['"swordfish"'],
    "İİİİİİİİİİİİ [dropped]": ["hf_" + KEY * 3, "ghp_" + KEY * 3, "sk-" + HASH, "AKIA" + "MADEUP0123456789"],
    "https://a.example/x?X-Amz-Signature=[dropped]&part=2": [HASH],
    "https://a.example/x?code=[dropped]": [HASH],
    "https://hooks.slack.com/[dropped]": ["services/T0/B0/abc"],
    "curl -H 'Authorization: Bearer [dropped]' a.example": ["swordfish"],
    "curl -u ci:[dropped] a.example": ["swordfish"],
    "docker login -u ci -p [dropped] a.example": ["swordfish"],
    "mysql -uci -p[dropped] jobs": ["swordfish"],
    "wandb login [dropped] && train": [HASH],
    "echo [dropped]": ["-----BEGIN RSA PRIVATE KEY-----\nabc"],
}
HARMLESS = {
    "tokens": ["123456789"],
    "time_to_first_token": ["1234.5", "18000", "2.5e-3", "120 ms", "1m30s"],
    "input_token": ["1e6"],
    "eos_token": ["</s>"],
    "tokenizer": ["wordpiece", "Llama3Instruct70B"],
    "project_key": ["VISION"],
    "cache_key": [HASH, KEY],
    "trial_key": [HASH, UUID],
    "api_key_id": [KEY],
    "secret_name": ["db-login"],
    "api_key": ["", "none", "false", "$KEY", "[dropped 2]"],
    "pwd": ["/home/ann/train", "C:\\Users\\ann", "/home/ann/my runs", "/scratch/ResNet50Run2024"],
    "pass": ["first"],
    "checkpoint": ["llama3:70b-instruct-q4_0@gpu0", "pytorch:2.1.0-cuda12.1-runtime@prod"],
    "id": [
        HASH,
        UUID,
        KEY * 2,
        "01ARZ3NDEKTSV4RRFFQ69G5FAV",
        "hf_llama_3_8b_instruct_finetune",
        "sk-learn-baseline-run-3",
        "hf_meta-llama_Meta-Llama-3.1-70B-Instruct_lora_r16_alpha32_lr2e-4_ep3",
        "metric:nDCG@10",
        "train:resnet50@a100",
        "qwen2.5:14b@gpu0",
    ],
    "owner": ["ann@example.com", "owner:ann@example.com", "user:Ann.Lee2@example.com"],
    "source": [
        "ssh://git@git.example.com/a.git",
        "git@git.example.com:team/a.git",
        "git+https://git.example.com:8443/a.git@main",
        f"https://git.example.com/commit/{HASH}?country_code=US&key=loss",
        "abfss://data@store.dfs.core.windows.net/a",
        f"docker://python:3.15@sha256:{HASH}",
        "model:v2@prod",
        "llama3:70b@main",
        "gs://asia-southeast1-training-data/ImageNetLargeScaleVisualRecognition",
    ],
    "command": [
        f"git checkout {HASH} && mkdir -p out && srun -p gpu python -u train.py",
        "docker run -u 1000:1000 -p 80:80 token:1.2",
        "train --max_tokens=512 --num_key_value_heads 8 --sort-key=length --pin_memory=True --pad_token '[PAD]'",
        "train --token=$HF_TOKEN --password ${PW} --use_auth_token --fast --token-file /run/token",
        "GOOGLE_APPLICATION_CREDENTIALS=/etc/gcp.json train --secret-name db",
        "train --image_token <image> --placeholder_token='<cat-toy>'",
        '["train", "--use_auth_token", "--fast", "--max_tokens", "512", "token", "bucket"]',
        "fix the password reset and the token bucket",
    ],
}


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_cell_is_dropped_whole_if_its_column_names_a_credential():
    assert [(column, cell) for column, cell in NAMED if replacements(column, [cell]) != {cell: "[dropped]"}] == []


def test_a_text_loses_only_its_credential():
    expected = {shared.replace("[dropped]", each): shared for shared, own in WITHIN_TEXT.items() for each in own}
    found = {cell: replacements("note", ["İ" * 30, "two\nlines", cell, "last"]).get(cell) for cell in expected}
    assert found == expected


def test_the_search_of_a_column_misses_no_kind_of_token():
    prefixes = "hf_ ghs_ github_pat_ glpat- sk_live_ rk_test_ xoxb- ASIA AIza ya29. eyJ npm_ pypi-Ag nvapi- dckr_pat_"
    tokens = [prefix + KEY * 2 for prefix in (*prefixes.split(), "hvs.", "SG.", "sk-")]
    names = "passphrase pwd pw psk secret credentials bearer cookie jwt token apiKey access_key auth private_key pat"
    options = [f"--{name}={KEY}" for name in names.split()]
    assert [cell for cell in (*tokens, *options) if not replacements("note", [cell])] == []


def test_harmless_cells_stay_whole():
    assert {column: lost for column, cells in HARMLESS.items() if (lost := replacements(column, cells))} == {}


def test_cells_that_differ_only_in_their_credentials_keep_apart_in_any_order():
    expected = {"a --token=x1": "a --token=[dropped]", "a --token=x2": "a --token=[dropped 2]"}
    expected["b --token=x2"] = "b --token=[dropped]"
    assert replacements("command", expected) == replacements("command", reversed(expected)) == expected


def table():
    """On one node, the jobs of the second key wait for 0 and 200 s, and that of the first for 100 s."""
    rows = [
        dict(name=f"curl -u ci:{KEY}", submit=0, duration=100, gpus=gpus, api_key=f"{KEY}{number}", commit=HASH)
        | dict(repo=f"https://ci:{KEY}@git.example.com/a.git")
        for number, gpus in ((2, 8), (1, 8), (2, 8), (3, 16))
    ]
    with open("jobs.csv", "w", newline="") as file:
        writer = csv.DictWriter(file, list(rows[0]))
        writer.writeheader()
        writer.writerows(rows)
    return "jobs.csv"


def files_with_key(folder):
    files = [file for file in Path(folder).rglob("*") if file.is_file()]
    assert files
    return [file.name for file in files if KEY.lower() in file.read_text(encoding="utf-8").lower()]


def rows_of(file):
    return list(csv.DictReader(Path(file).read_text().splitlines()))


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_run_folder_has_no_credential_but_a_plugin_and_the_result_do(full_engine):
    class ByKey:
        def sort_key(self, job):
            return job.columns["api_key"] != f"{KEY}1", job.arrival

    replay = replay_trace(table(), "1x8gpu", plugins=[ByKey], out="run", full_engine=full_engine, quiet=True)
    assert [job["wait"] for job in replay.whole_jobs] == [100, 0, 200, None]
    assert replay.whole_jobs[0]["api_key"] == f"{KEY}2"
    assert files_with_key("run") == []
    for rows in map(rows_of, ("run/groups.csv", "run/whole_jobs.csv")):
        assert [row["api_key"] for row in rows] == ["[dropped 2]", "[dropped]", "[dropped 2]", "[dropped 3]"]
        assert {(row["repo"], row["commit"]) for row in rows} == {("https://[dropped]@git.example.com/a.git", HASH)}


def annotated_pod():
    metadata = {"name": "p", "annotations": {"column.gangsched.dev/hf_token": KEY, "gangsched.dev/duration": "1m"}}
    spec = {"containers": [{"name": "main", "image": "train"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    return [{"gangsched_trace": 1}, {"t": 0, "add": pod}]


def test_an_annotation_is_a_column_too():
    replay_trace(annotated_pod(), "1x8gpu", out="run", quiet=True)
    assert files_with_key("run") == []
    assert rows_of("run/whole_jobs.csv")[0]["hf_token"] == "[dropped]"


def test_a_skipped_row_is_quoted_without_its_credential():
    Path("jobs.csv").write_text(f"submit,duration,gpus\n0,60,8\n0,--token={KEY},8\n")
    replay_trace("jobs.csv", "1x8gpu", out="run", lenient=True, quiet=True)
    assert files_with_key("run") == []
    assert "--token=[dropped]" in Path("run/summary.json").read_text()


def test_a_comparison_matches_the_values_of_a_folder_with_those_of_a_replay():
    replay_trace(table(), "1x8gpu", policy="fifo", out="run", quiet=True)
    compared = compare("jobs.csv", "1x8gpu", policies=["fifo"], runs=["run"], by="api_key", quiet=True)
    longest = [(row["value"], row["wait_max"]) for row in compared.by if row["value"] != "[dropped 3]"]
    assert longest == [("[dropped 2]", 200)] * 2 + [("[dropped]", 100)] * 2


@pytest.mark.slow
@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("command", ["compare", "sweep"])
def test_no_report_or_output_has_a_credential(command):
    options = ["--policy=fifo", "--policy=sjf", "--by=api_key", "--require=wait_max<=150s", "--processes=1"]
    result = gangsched(command, table(), "--nodes=1x8gpu", *options, "--report=out/report.html", "-ojson")
    assert result.exit_code == 1, result.stderr
    assert "[dropped 2]" in result.stdout
    assert (KEY in result.stdout, files_with_key("out")) == (False, [])


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("by, reused", [("commit", 1), ("api_key", 0)])
def test_a_sweep_caches_no_credential(by, reused):
    for _ in range(2):
        swept = sweep(table(), "1x8gpu", policies="fifo", by=by, require="wait_max<=150s", cache="cache", quiet=True)
    assert swept.reused == reused
    assert KEY not in json.dumps(swept.settings) + "".join(file.read_text() for file in Path("cache").iterdir())


@pytest.mark.parametrize("trace", [table, annotated_pod])
def test_a_status_that_quotes_a_cell_reaches_no_run_folder(trace):
    class Refuses:
        def filter(self, state, pod, node):
            cells = (text for key, text in pod.annotations.items() if key.endswith(("api_key", "hf_token")))
            return unresolvable(f"{next(cells)} has no budget")

    replay_trace(trace(), "1x8gpu", policy="fifo", plugins=[Refuses], out="run", quiet=True)
    assert files_with_key("run") == []
    assert "[dropped] has no budget" in rows_of("run/whole_jobs.csv")[0]["why"]


QUOTES_CELLS = """
class Quotes:
    def filter(self, state, pod, node):
        raise OSError(f"refused {sorted(pod.annotations.values())}")
"""


@pytest.mark.parametrize("trace", [table, annotated_pod])
def test_the_error_of_a_swept_run_quotes_no_cell(trace):
    Path("quotes.py").write_text(QUOTES_CELLS)
    (run,) = sweep(trace(), "1x8gpu", policies="fifo", plugins=["quotes.py:Quotes"], quiet=True).runs
    assert ("[dropped]" in run["error"], KEY in run["error"]) == (True, False)


@pytest.mark.parametrize("options", [[], ["--full-engine", "--report=report.html"]])
def test_the_error_of_a_replay_quotes_no_cell(options):
    Path("parses.py").write_text("class Parses:\n  def sort_key(self, job): return int(job.columns['api_key'])")
    result = gangsched("replay", table(), "--nodes=1x8gpu", "--plugin=parses.py:Parses", *options)
    assert (result.exit_code, KEY in result.stderr) == (2, False)
    assert "with base 10: '[dropped]'" in result.stderr


RAISES = """
class Raises:
    def __init__(self, args, handle):
        self.problem = OSError(f"{args['token']} is refused in {args['region']}")
        if args.get("early"):
            raise self.problem

    def filter(self, state, pod, node):
        raise self.problem
"""


@pytest.mark.parametrize(
    "command, exit_code",
    [
        (["run", "-f", "pod.json", "--nodes=1x8gpu"], 2),
        (["replay", "jobs.csv", "--nodes=1x8gpu"], 2),
        (["compare", "jobs.csv", "--nodes=1x8gpu", "--policy=fifo", "--processes=1"], 2),
        (["config", "view", "--plugin-arg=Raises.early=true"], 0),
    ],
)
def test_no_command_prints_the_credential_that_a_plugins_exception_quotes(command, exit_code):
    table()
    Path("pod.json").write_text(json.dumps(annotated_pod()[1]["add"]))
    Path("raises.py").write_text(RAISES)
    profile = {"pluginConfig": [{"name": "Raises", "args": {"token": "swordfish", "region": "north"}}]}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile],
    }
    Path("config.json").write_text(json.dumps(config))
    result = gangsched(*command, "--plugin=raises.py:Raises", "-c", "config.json")
    assert result.exit_code == exit_code
    assert "[dropped] is refused in north" in result.stderr
    assert "swordfish" not in result.stdout + result.stderr
    assert ("token=[dropped]" in result.stdout) == (exit_code == 0)


def test_a_plain_word_is_dropped_wherever_the_name_speaks_of_a_credential():
    with_suffix = "tokenProd api_token_staging APITokenProd token2Prod passphraseProd dbPassProd signingKeyProd jwtProd"
    plurals = "apiKeys apiTokens privateKeys tokensByTeam"
    ending_like_a_choice = "accessKeyForBucket tokenByScope apiKeyTestMode secretForEnv"
    in_everyday_words = "decryptionKey signKey adminKey tls_key passCode pass_word redisPassProd pinCode hmacKey"
    names = f"{with_suffix} {plurals} {ending_like_a_choice} {in_everyday_words} requirepass githubPat".split()
    assert [name for name in names if ArgumentFilter().value("By", name, "blue-horse") != "[dropped]"] == []


def test_a_plain_word_stays_in_an_argument_unless_it_may_be_a_password():
    words = {"key": "oldest", "groupKey": "user_id", "tenantKey": "gpuHours", "keys": ["team", "p90"], "auth": "none"}
    words |= {"tokenRefill": "30m", "tokenCost": 1500, "tokenBucket": {"size": 100, "refill": "1h"}}
    words |= {"secretName": "prod", "credentialSource": "env", "tokenPolicy": "fair", "token_unit": "gpuHours"}
    words |= {"designKey": "team", "passOrder": "oldest"}
    words |= {"tokenizer": "wordpiece", "tokenColumn": "usage", "pinTo": "rack", "apiKeySecretName": "prod"}
    secrets = dict.fromkeys(("password", "apiKey", "token", "pw", "db_pass", "passwordProd"), "swordfish")
    secrets |= dict.fromkeys(("signingKey", "encryption_key", "masterKey", "jwt"), "changeme")
    secrets |= {"key": KEY, "myKey": "ZqxTpLmvKdQwErTy", "pinCode": 4711, "auth": {"phrase": "swordfish"}}
    secrets |= dict.fromkeys(("apiKeyProd", "sharedKey", "secretString", "credentialsJson", "basicAuth"), "blue-horse")
    secrets |= {"partnerKey": "blue.horse.staple", "authHeader": "swordfish-123"}
    assert {name: ArgumentFilter().value("By", name, value) for name, value in words.items()} == words
    assert {ArgumentFilter().value("By", name, value) for name, value in secrets.items()} == {"[dropped]"}
    pair = {"name": "DB_PASSWORD", "value": "swordfish"}
    assert ArgumentFilter().value("By", "env", pair) == pair | {"value": "[dropped]"}
