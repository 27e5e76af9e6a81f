import os
import pickle
import socket
import sys
import time
from pathlib import Path

import pytest

import roost


def test_finds_machines(grid):
    [node] = grid.find("Gpus >= 1")
    assert (node.name, node.attributes["Gpus"]) == ("alice-pc", 1)
    assert grid.find("Gpus > 1") == []


def test_runs_a_job_and_reads_its_output_and_files(grid, tmp_path):
    job = grid.run(
        'echo "é $A ${#TOKEN}"; echo warned >&2; mkdir d; cp in "d/a b#?.bin"',
        env={"A": "x"},
        secrets={"TOKEN": "abc"},
        files={"in": b"\0\xff"},
        outputs=["d/*"],
        time="1h",
    )
    assert "".join(job.follow("stdout")) == "é x 3\n"
    assert job.wait().exit_code == 0
    assert grid.job("@last").id == job.id
    assert grid.job(job.id[:12]).logs("stderr") == "warned\n"
    assert [(file.name, file.size) for file in job.files()] == [("d/a b#?.bin", 2)]
    assert job.read("d/a b#?.bin") == b"\0\xff"
    job.download(tmp_path)
    assert (tmp_path / "d/a b#?.bin").read_bytes() == b"\0\xff"


def test_fetches_compares_and_traces_runs(grid, tmp_path):
    (tmp_path / "in").write_text("a\n")
    first = grid.run("cp in copy", here=True, directory=tmp_path, env={"SEED": "1"})
    first.wait(download=False)
    [found] = [job for job in grid.unfetched() if job.id == first.id]
    found.download()
    assert first.id not in [job.id for job in grid.unfetched()]
    assert grid.list_jobs(all=True, runs=True)[0].details["run"]["command"] == "cp in copy"
    (tmp_path / "in").write_text("b\n")
    changed = [roost.FileChange("in", "changed", None)]
    origin = grid.origin(tmp_path / "copy")
    assert (origin.job_id, origin.is_current, origin.changed_inputs) == (first.id, False, changed)
    assert first.diff(directory=tmp_path).inputs == changed
    second = grid.run("cp in copy", here=True, directory=tmp_path, env={"SEED": "2"})
    second.download(wait=True)
    assert (tmp_path / "copy").read_text() == "b\n"
    comparison = first.diff(second, patch=True)
    assert comparison.variables == [roost.SettingChange("SEED", "1", "2")]
    assert "+b" in comparison.results[0].patch


def test_puts_the_results_of_each_item_in_a_directory(grid, tmp_path):
    grid.run("echo {} >log", items=["x", "y"], results="out", directory=tmp_path).wait()
    assert [(tmp_path / "out" / item / "log").read_text() for item in "xy"] == ["x\n", "y\n"]


def test_wait_quotes_the_stderr_of_a_failed_job(grid):
    job = grid.run("echo out of cheese >&2; exit 3")
    with pytest.raises(roost.JobFailedError, match="out of cheese") as raised:
        job.wait()
    assert pickle.loads(pickle.dumps(raised.value)).data["exit_code"] == 3
    assert job.wait(check=False).state == "failed"


def test_lists_and_cancels_a_waiting_job(grid):
    first = grid.run("true", hold=True, labels={"kind": "a,b"})
    second = grid.run("true", after=first, array=range(0, 5, 2))
    with pytest.raises(TimeoutError, match="still"):
        first.wait(0.05)
    assert "held" in first.why()
    assert (first.start_estimate().at, first.start_estimate().basis) == (None, "it is held")
    first.update(time="2h", priority=3)
    assert first.status().details["changes"] == {"timeMs": 7_200_000, "priority": 3}
    assert [job.id for job in grid.list_jobs(labels={"kind": "a,b"})] == [first.id]
    assert first.status().status == "held"
    first.cancel(force=True)
    assert first.status().details["cancelling"]["isForced"]
    status = second.wait(check=False)
    assert (status.state, status.details["array"]["count"]) == ("cancelled", 3)


def test_extends_a_service_within_its_queue(grid):
    job = grid.run("sleep 600", queue="short", service={"name": "idle", "health": {"command": "true"}})
    while job.status().details["units"][0].get("health") != "healthy":
        time.sleep(0.2)
    with pytest.raises(roost.RoostError, match="queue short limits time"):
        job.update(time="2h")
    job.update(time="+5m")
    details = job.status().details
    assert details["expiresAtMs"] - details["startedAtMs"] == 900_000
    job.cancel()


def test_tunnels_to_a_job_and_signals_it(grid):
    script = "import socket\ns = socket.create_server(('localhost', 8000)); print(flush=True)\n"
    job = grid.run([sys.executable, "-c", script + "while True: s.accept()[0].sendall(b'!')"])
    next(job.follow())
    with job.tunnel(8000) as tunnel, socket.create_connection(("127.0.0.1", tunnel.port)) as sock:
        assert sock.recv(1) == b"!"
    job.signal("USR1")
    assert job.wait(check=False).state == "failed"


def test_explains_mistakes(grid, tmp_path):
    with pytest.raises(TypeError, match="did you mean 'gpus'"):
        grid.run("true", gpu=1)
    with pytest.raises(roost.RoostError, match=r"memory.*JOB_MALFORMED"):
        grid.run("true", memory="lots")
    with pytest.raises(roost.RoostError, match="EXPRESSION_MALFORMED"):
        grid.find("Gpus >=")
    with pytest.raises(roost.RoostError, match="CONTEXT_NOT_FOUND"):
        roost.connect(context="nowhere")
    with pytest.raises(roost.RoostError, match="roost up"):
        roost.connect(data_dir=tmp_path).find()


def test_a_found_job_warns_of_its_results_and_fetches_them_on_request(grid, tmp_path, caplog):
    (tmp_path / "input").write_text("a")
    job = grid.job(grid.run("cp input copy", here=True, directory=tmp_path).id)
    job.wait()
    assert "were not fetched" in caplog.text
    assert not (tmp_path / "copy").exists()
    job.download()
    assert (tmp_path / "copy").read_text() == "a"


def test_a_scoped_token_limits_the_client(grid):
    token = grid.api.post("/node/tokens", scopes=["read"])["token"]
    reader = roost.connect(url=grid.api.get("/status")["api"] + "/v1", token=token)
    assert reader.find()
    with pytest.raises(roost.RoostError, match="needs the scope jobs"):
        reader.run("true")


def test_uses_the_loopback_port_and_never_pickles_its_token(grid):
    url = grid.api.get("/status")["api"] + "/v1"
    token = Path(os.environ["ROOST_DATA"], "api.token").read_text().strip()
    by_port = roost.connect(url=url, token=token)
    assert by_port.find("Gpus >= 1") == grid.find("Gpus >= 1")
    assert token.encode() not in pickle.dumps(by_port)
    with pytest.raises(roost.RoostError):
        roost.connect(url=url, token="wrong").find()


def test_runs_once_per_row_and_lists_the_job_by_machine(grid, tmp_path):
    rows = [{"out": "a b", "seed": 2**63 + 1}, {"out": "c", "seed": 1.0}]
    job = grid.run("printf %s {seed} >{out}", rows=rows, directory=tmp_path, where="Gpus >= 1")
    assert job.wait().exit_code == 0
    assert [(tmp_path / name).read_text() for name in ("a b", "c")] == ["9223372036854775809", "1.0"]
    assert job.id in [one.id for one in grid.list_jobs(all=True, node="alice-pc")]


def test_reads_the_upgrade_offer(grid):
    assert grid.upgrade_offer()["state"] == "none"
