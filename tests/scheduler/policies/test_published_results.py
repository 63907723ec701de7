"""The script that reproduces published results, on tiny traces: the real ones are not shipped."""

import runpy
from pathlib import Path

SCRIPT = Path(__file__).parents[3] / "examples" / "published_results.py"


def test_it_filters_the_traces_and_reports_a_miss(tmp_path, monkeypatch, capsys):
    kth, muri = tmp_path / "kth.swf", tmp_path / "trace3.csv"
    kth.write_text("; comment\n1 0 0 500 1 -1 -1 100 100\n2 0 0 0 1 -1 -1 1 60\n3 50 0 10 1 -1 -1 1 60\n")
    muri.write_text("num_gpu,submit_time,duration\n64,0,1000000\n1,1000,200000\n")
    monkeypatch.setattr("sys.argv", ["script", str(kth), str(muri)])

    assert runpy.run_path(str(SCRIPT))["main"]() == 1
    assert [line.split()[2] for line in capsys.readouterr().out.splitlines()[1:]] == ["3.5"] * 6 + ["710.5"]
