"""Runs, lists and cancels tasks with py-tes. Arguments: URL, token, image, directory."""

import sys
from pathlib import Path

import tes

url, token, image, directory = sys.argv[1:]
client = tes.HTTPClient(url, user="anyone", password=token, timeout=60)
assert client.get_service_info().name == "roost"

result = Path(directory, "py-tes.txt")
first = client.create_task(
    tes.Task(
        name="py-tes",
        inputs=[tes.Input(path="/data/in", content="hello")],
        outputs=[tes.Output(path="/data/out", url=result.as_uri())],
        executors=[tes.Executor(image=image, command=["cat", "/data/in"], stdout="/data/out")],
    )
)
assert client.wait(first).state == "COMPLETE"
assert result.read_text() == "hello"
(log,) = client.get_task(first, "FULL").logs
assert (log.logs[0].exit_code, log.logs[0].stdout, log.outputs[0].size_bytes) == (0, "hello", 5)

second = client.create_task(tes.Task(executors=[tes.Executor(image=image, command=["sleep", "600"])]))
client.cancel_task(second)
assert client.wait(second).state == "CANCELED"

page = client.list_tasks(view="BASIC", page_size=1)
assert [task.id for task in page.tasks] == [second]
assert client.list_tasks(page_token=page.next_page_token).tasks[0].id == first
print("ok")
