import errno
import os
import uuid
from random import Random

import fsspec
import pandas
import pytest
from fsspec.callbacks import Callback

from roost._http import Api


@pytest.fixture
def fs():
    return fsspec.filesystem("roost")


@pytest.fixture
def root():
    return f"home/{uuid.uuid4().hex}"


def test_pandas_writes_and_reads_urls_here_and_in_a_worker(fs, pool):
    frame = pandas.DataFrame({"a": [1, 2], "é": ["x", "y"]})
    frame.to_csv("roost://home/a.csv", index=False)
    assert pandas.read_csv("roost://home/a.csv").equals(frame)
    assert pool.submit(pandas.read_csv, "roost://home/a.csv").result().equals(frame)
    pool.submit(fs.pipe_file, "home/from/worker", b"written").result()
    assert fs.cat_file("home/from/worker") == b"written"


def test_writes_atomically_and_reads_ranges_of_one_version(fs, root):
    path, data = f"{root}/a b%20#?.bin", os.urandom(10_000)
    with fs.open(path, "wb", block_size=1_000) as file:
        file.write(data)
        assert not fs.exists(path)
    for start, end in [(5, 9), (-4, None), (None, -9_990), (9_999, 20_000), (20_000, None), (9, 5)]:
        assert fs.cat_file(path, start, end) == data[start:end]
    with fs.open(path, block_size=100) as reader:
        assert reader.read(10) == data[:10]
        with fs.open(path, "ab") as file:
            file.write(b"more")
        with pytest.raises(OSError) as raised:
            reader.read()
    assert raised.value.errno == errno.ESTALE
    assert fs.cat_file(path) == data + b"more"


@pytest.mark.parametrize(("mode", "compression"), [("wb", None), ("ab", None), ("w", None), ("w", "gzip")])
def test_a_failed_block_leaves_the_file_unchanged(fs, root, mode, compression):
    fs.write_text(f"{root}/a", "kept")
    for opener in fs.open, fsspec.open:
        with pytest.raises(KeyError), opener(f"roost://{root}/a", mode, compression=compression) as file:
            file.write(b"partial" if "b" in mode else "partial")
            raise KeyError
    with fs.transaction, pytest.raises(KeyError), fs.open(f"{root}/a", mode):
        raise KeyError
    assert fs.read_text(f"{root}/a") == "kept"


def test_a_handler_and_a_clean_exit_still_save_files(fs, root):
    log = fs.open(f"{root}/log", "w")
    try:
        raise KeyError
    except KeyError:
        log.write("saved")
        log.close()
        fs.write_text(f"{root}/report", "saved")
    with pytest.raises(SystemExit), fs.open(f"{root}/result", "w") as file:
        file.write("saved")
        raise SystemExit(0)
    assert [fs.read_text(f"{root}/{name}") for name in ("log", "report", "result")] == ["saved"] * 3


def test_a_failed_transaction_writes_nothing(fs, root):
    with fs.transaction:
        fs.write_text(f"{root}/a", "kept")
    with pytest.raises(KeyError), fs.transaction:
        fs.write_text(f"{root}/a", "discarded")
        fs.pipe_file(f"{root}/a", b"discarded")
        raise KeyError
    assert fs.read_text(f"{root}/a") == "kept"


def test_moves_within_and_between_volumes(grid, fs, root):
    grid.api.post("/volumes", name="secret", isEncrypted=True)
    fs.pipe_file(f"{root}/d/a", b"moved")
    fs.mv(f"{root}/d", f"{root}/e", recursive=True)
    fs.mv(f"{root}/e/a", "secret/b")
    assert fs.find(root, withdirs=True) == [root, f"{root}/e"]
    assert fs.cat_file("roost://secret/b") == b"moved"
    assert "home" in fs.ls("roost://", detail=False)


def test_copies_keep_private_files_and_directories_private(grid, fs, root, tmp_path):
    volume = f"v{uuid.uuid4().hex[:8]}"
    grid.api.post("/volumes", name=volume)
    (tmp_path / "closed").mkdir(mode=0o700)
    (tmp_path / "closed/key").touch(mode=0o600)
    (tmp_path / "closed/key").write_text("secret")
    fs.put(str(tmp_path / "closed"), f"{root}/put", recursive=True)
    fs.cp(f"{root}/put", f"{root}/copy", recursive=True)
    fs.mv(f"{root}/copy", f"{volume}/moved", recursive=True)
    for top in (f"{root}/put", f"{volume}/moved"):
        assert [fs.info(path)["mode"] for path in (top, f"{top}/key")] == [0o700, 0o600]
    assert not fs.exists(f"{root}/copy")
    fs.get(f"{root}/put", str(tmp_path / "got"), recursive=True)
    assert [(tmp_path / name).stat().st_mode & 0o777 for name in ("got", "got/key")] == [0o700, 0o600]


def test_a_move_removes_only_what_it_has_moved(fs, root):
    def names():
        return [name.removeprefix(f"{root}/") for name in fs.find(root)]

    fs.pipe({f"{root}/{name}": name.encode() for name in ("a", "b", "deep/a")})
    fs.mv(f"{root}/?", f"{root}/")
    with pytest.raises(FileExistsError):
        fs.mv([f"{root}/a", f"{root}/deep/a"], f"{root}/flat/")
    assert names() == ["a", "b", "deep/a"]
    fs.mv(f"{root}/*", f"{root}/old/", recursive=True)
    assert fs.ls(root, detail=False) == [f"{root}/old"]
    assert names() == ["old/a", "old/b", "old/deep/a"]
    with pytest.raises(OSError, match="into itself"):
        fs.mv(f"{root}/old/*", f"{root}/old/deep/more/", recursive=True)
    fs.mv(f"{root}/old", f"{root}/new", recursive=True, maxdepth=1)
    assert names() == ["new/a", "new/b", "old/deep/a"]


def test_removes_a_link_but_not_its_target(grid, fs, root):
    fs.pipe_file(f"{root}/d/a", b"kept")
    grid.api.post("/xfs/volumes/home/changes", type="make-link", path=f"{root[4:]}/link", target="d")
    assert fs.cat_file(f"{root}/link/a") == b"kept"
    fs.rm(f"{root}/link", recursive=True)
    assert fs.find(root) == [f"{root}/d/a"]


def test_raises_the_usual_errors(fs, root):
    fs.mkdir(root)
    for error, action in [
        (FileNotFoundError, lambda: fs.open(f"{root}/missing")),
        (FileNotFoundError, lambda: fs.ls("no-such-volume")),
        (FileExistsError, lambda: fs.mkdir(root)),
        (IsADirectoryError, lambda: fs.open(root)),
        (IsADirectoryError, lambda: fs.pipe_file(root, bytes(4 << 20))),
        (PermissionError, lambda: fs.rm("home", recursive=True)),
    ]:
        with pytest.raises(error):
            action()


@pytest.fixture
def requests(monkeypatch):
    """The routes of all requests so far."""
    routes, request = [], Api.request

    def record(api, method, route, **options):
        routes.append(route)
        return request(api, method, route, **options)

    monkeypatch.setattr(Api, "request", record)
    return routes


def test_many_files_take_few_requests(fs, root, tmp_path, requests):
    random = Random(1)
    files = {f"{at % 2}/{at} é": random.randbytes(1 + at) for at in range(300)}
    files |= {"0/empty": b"", "0/medium": random.randbytes(20_000), "1/large": random.randbytes(200_000)}
    for name, data in files.items():
        (tmp_path / "sent" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "sent" / name).write_bytes(data)
    sent, got = Callback(), Callback()
    fs.put(str(tmp_path / "sent"), f"{root}/put", recursive=True, callback=sent)
    fs.get(f"{root}/put", str(tmp_path / "got"), recursive=True, callback=got)
    assert {name: (tmp_path / "got" / name).read_bytes() for name in files} == files
    assert [sent.size, sent.value, got.size, got.value] == [len(files) + 3] * 4
    piped = {f"{root}/piped/{name}": data for name, data in files.items()}
    fs.pipe(piped)
    assert fs.cat(f"{root}/piped/*/*") == piped
    assert fs.du(f"{root}/piped") == sum(map(len, files.values()))
    fs.rm(f"{root}/piped/*/*")
    assert fs.find(f"{root}/piped") == []
    fs.rm(root, recursive=True)
    assert not fs.exists(root)
    assert len(requests) < len(files) / 2


def test_one_of_many_files_fails_as_it_would_alone(fs, root, tmp_path):
    fs.mkdir(f"{root}/directory")
    with pytest.raises(IsADirectoryError) as raised:
        fs.pipe({f"{root}/a": b"a", f"{root}/directory": b"d"})
    assert raised.value.filename == f"{root}/directory"
    with pytest.raises(FileExistsError):
        fs.pipe({f"{root}/a": b"replaced", f"{root}/b": b"b"}, mode="create")
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe({f"{root}/a": b"replaced", f"{root}/b": b"b"})
        raise KeyError
    found = fs.cat(f"{root}/*", on_error="return")
    assert [found[f"{root}/a"], type(found[f"{root}/directory"]), len(found)] == [b"a", IsADirectoryError, 2]
    with pytest.raises(FileNotFoundError):
        fs.get([f"{root}/a", f"{root}/missing"], [str(tmp_path / "a"), str(tmp_path / "missing")])
    with pytest.raises(FileNotFoundError):
        fs.put([str(tmp_path / "a"), str(tmp_path / "missing")], [f"{root}/z", f"{root}/missing"])
    with pytest.raises(FileNotFoundError) as raised:
        fs.rm([f"{root}/a", f"{root}/missing", f"{root}/z"])
    assert (raised.value.filename, fs.find(root)) == (f"{root}/missing", [f"{root}/a"])


def test_the_last_of_several_sources_for_one_name_wins(fs, root, tmp_path):
    sources = [tmp_path / "large", tmp_path / "small"]
    sources[0].write_bytes(b"x" * 200_000)
    sources[1].write_bytes(b"last")
    fs.put(list(map(str, sources)), [f"{root}/a", f"roost://{root}/a"])
    assert fs.cat(f"{root}/a") == b"last"
