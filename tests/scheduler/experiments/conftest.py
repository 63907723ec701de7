import pytest

JOBS = """name,submit,duration,gpus,queue
first,0,100,4,red
large,1,50,8,blue
small,2,200,4,red
huge,3,10,16,blue
"""


@pytest.fixture(autouse=True)
def jobs_csv(tmp_path, monkeypatch):
    """On one node of 8 GPUs, fifo lets small pass large, strict-fifo does not, and huge never fits."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text(JOBS)
