import importlib
import importlib.resources
import multiprocessing
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import CancelledError, wait
from pathlib import Path

import pytest
from own_module import PickyError, Point, divide, double, until, wait_for_file

import roost
from roost._worker.channel import SERVICE, authenticate
from roost.executor._launch import Launcher


def test_maps_a_closure_in_order_and_reuses_processes(pool):
    offset = 7
    sums, pids = zip(*pool.map(lambda a, b: (a + b + offset, os.getpid()), range(100), range(100)))
    assert sums == tuple(range(7, 207, 2))
    assert len(set(pids)) <= 2


def test_sends_the_functions_and_classes_of_a_local_module(pool):
    assert pool.submit(double, point=Point(2)).result() == Point(4)


def test_sends_a_package_that_only_the_call_imports(pool, tmp_path, monkeypatch):
    (tmp_path / "late/space").mkdir(parents=True)
    (tmp_path / "late/__init__.py").write_text("from .space.deep import WORD")
    (tmp_path / "late/space/deep.py").write_bytes(b"# coding: latin-1\nWORD = '\xe9'")
    monkeypatch.syspath_prepend(tmp_path)
    assert pool.submit(lambda: importlib.import_module("late").WORD).result() == "é"
    assert "late" not in sys.modules


@pytest.mark.parametrize("method", ["spawn", "forkserver", "fork"])
def test_child_processes_get_local_modules_and_the_functions_of_the_script(pool, tmp_path, monkeypatch, method):
    (tmp_path / f"only_{method}.py").write_text("WORD = 'child'")
    monkeypatch.syspath_prepend(tmp_path)

    def in_script():
        return importlib.import_module(f"only_{method}").WORD

    def work():
        with multiprocessing.get_context(method).Pool(1) as children:
            return children.apply_async(double, [Point(2)]).get(60), children.apply_async(in_script).get(60)

    in_script.__module__ = "__main__"
    assert pool.submit(work).result() == (Point(4), "child")


def test_sends_the_data_files_of_a_package_except_hidden_ones(pool, tmp_path, monkeypatch):
    (tmp_path / "tables/data").mkdir(parents=True)
    for name in ("__init__.py", ".env", "data/a.csv"):
        (tmp_path / "tables" / name).write_text("1")
    monkeypatch.syspath_prepend(tmp_path)

    def read():
        root = importlib.resources.files("tables")
        return (root / "data/a.csv").read_text(), (root / ".env").is_file()

    assert pool.submit(read).result() == ("1", False)


def test_keeps_the_credentials_in_a_package_behind(pool, tmp_path, monkeypatch, caplog):
    (tmp_path / "loader").mkdir()
    key = "-----BEGIN PRIVATE KEY-----\nbWFkZSB1cA==\n"
    for name, text in {"__init__.py": "", "a.csv": "1", "kaggle.json": "{}", "server": key}.items():
        (tmp_path / "loader" / name).write_text(text)
    monkeypatch.syspath_prepend(tmp_path)

    def present():
        root = importlib.resources.files("loader")
        return [name for name in ("a.csv", "kaggle.json", "server") if (root / name).is_file()]

    assert pool.submit(present).result() == ["a.csv"]
    assert "loader/kaggle.json" in caplog.text


def test_carries_large_values(pool):
    data = os.urandom(3 << 20)
    assert pool.submit(lambda given: given[::-1], data).result() == data[::-1]


def test_raises_an_exception_with_its_remote_traceback(pool):
    with pytest.raises(ZeroDivisionError) as raised:
        list(pool.map(divide, [1, 0]))
    assert "return 1 / number" in str(raised.value.__cause__)
    assert f"-pc, job {pool.jobs[0].id}" in str(raised.value.__cause__)
    assert "env_from" in str(pool.submit(importlib.import_module, "not_installed").exception().__cause__)
    assert pool.submit(sys.exit, 4).exception().code == 4


def test_reports_what_cannot_be_pickled(pool):
    def fail():
        raise PickyError("this", "that")

    with pytest.raises(roost.RemoteError, match="PickyError: this and that"):
        pool.submit(fail).result()
    with pytest.raises(TypeError, match="second"):
        pool.submit(PickyError, 1, 2).result()
    with pytest.raises(TypeError, match="cannot pickle"):
        pool.submit(threading.Lock).result()
    with pytest.raises(TypeError, match="cannot pickle"):
        pool.submit(id, threading.Lock())


def test_gives_up_on_a_call_that_kills_its_process_and_finishes_the_others(pool):
    def run(number):
        if number == 50:
            print("crashing")
            os.kill(os.getpid(), signal.SIGKILL)
        return number

    futures = [pool.submit(run, number) for number in range(100)]
    with pytest.raises(roost.WorkerLostError, match=r"attempt 3.*signal 9"):
        futures.pop(50).result()
    assert [future.result() for future in futures] == [*range(50), *range(51, 100)]
    until(lambda: pool.jobs[0].logs().count("crashing") == 3)


def test_does_not_blame_a_call_for_another_that_kills_the_whole_worker(grid):
    def kill_worker():
        os.kill(os.getppid(), signal.SIGKILL)
        signal.pause()

    with grid.executor(1, cores=2, retries=1) as pool:
        innocent, guilty = pool.submit(time.sleep, 1), pool.submit(kill_worker)
    assert innocent.exception() is None
    assert isinstance(guilty.exception(), roost.WorkerLostError)


def test_moves_calls_that_are_stuck_behind_a_slow_one_and_stops_at_ctrl_c(grid):
    with pytest.raises(KeyboardInterrupt), grid.executor(2) as pool:
        # Short calls, one at a time, open the prefetch window of a single worker.
        [first] = {pool.submit(wait_for_file, "").result() for _ in range(20)}
        slow = pool.submit(wait_for_file, "never")
        assert first not in set(pool.map(wait_for_file, [""] * 5))
        jobs = pool.jobs
        raise KeyboardInterrupt
    with pytest.raises(CancelledError):
        slow.result()
    assert [job.wait().state for job in jobs] == ["done", "done"]
    with pytest.raises(RuntimeError, match="after shutdown"):
        pool.submit(int)


def test_releases_an_idle_worker_and_starts_another_in_the_folder(grid, tmp_path):
    (tmp_path / "data.txt").write_text("sent")
    with grid.executor(idle_timeout=0.2, here=True, directory=tmp_path) as pool:
        grid.job(pool.submit(wait_for_file, "").result()).wait()
        assert pool.submit(Path("data.txt").read_text).result() == "sent"


def test_workers_exit_if_the_client_is_killed(grid):
    script = """if True:
        import os, sys, roost
        pool = roost.connect().executor()
        job = pool.submit(os.getenv, "ROOST_JOB").result()
        pool.submit(sum, range(10**18))  # Never releases the GIL.
        if os.fork():
            print(job, flush=True)
        sys.stdin.read()
    """
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        job = grid.job(client.stdout.readline().decode().strip())
        client.kill()
        assert job.wait().state == "done"


def test_a_worker_refuses_the_wrong_key_and_still_accepts_its_client(grid):
    launcher = Launcher(grid.api, {}, None, None)
    job, key = launcher.submit()
    next(event for event in job.events() if event["type"] == "sent")
    tunnel = roost.Tunnel(grid.api, f"/applications/{SERVICE}.{job.id}/tunnel")
    with tunnel, socket.create_connection(("127.0.0.1", tunnel.port)) as sock:
        with pytest.raises(PermissionError):
            authenticate(sock, "another key", "client")
        assert sock.recv(1) == b""
    assert key not in str(job.status().details)
    launcher.connect(job, key, print).close()
    assert job.wait().state == "done"


def test_says_why_no_node_can_run_a_worker(grid):
    with grid.executor(where="Gpus >= 64") as pool, pytest.raises(roost.PlacementError, match="Gpus >= 64"):
        pool.submit(int).result()


def test_says_why_it_waits_and_cancels_its_queued_job(grid, pool, caplog):
    pool.submit(int).result()
    [busy] = [node for node in grid.find() if node.id == pool.jobs[0].status().details["units"][0]["node"]]
    waiting = grid.executor(exclusive=True, where=f'Name == "{busy.name}"', labels={"kind": "waiting"})
    future = waiting.submit(int)
    until(lambda: "waiting for a worker" in caplog.text)
    assert "busy" in caplog.text
    [job] = grid.list_jobs(labels={"kind": "waiting"})
    waiting.shutdown(cancel_futures=True)
    assert wait([future]).done.pop().cancelled()
    assert grid.job(job.id).wait(check=False).state == "cancelled"


def test_explains_a_mismatch_of_python_versions_after_trying_each_node(grid):
    with grid.executor(python="/usr/bin/python3") as pool, pytest.raises(roost.PlacementError) as raised:
        pool.submit(int).result()
    for node in grid.find():
        assert f"{node.name}: no Python 3.{sys.version_info.minor}: /usr/bin/python3 is Python 3." in str(raised.value)
    assert "env_from" in raised.value.hint


def test_rejects_bad_options(grid):
    with pytest.raises(TypeError, match="max_workers"):
        grid.executor(nodes=4)
    with pytest.raises(ValueError, match="max_workers"):
        grid.executor(0)
    with grid.executor(memory="lots") as pool, pytest.raises(roost.RoostError, match="JOB_MALFORMED"):
        pool.submit(int).result()
