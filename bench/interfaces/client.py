"""The work of ../interfaces.ts through the Python SDK and fsspec."""

import sys

import roost

verb, *args = sys.argv[1:]
if verb == "run":
    roost.connect().run(args[0], here=True, array=args[1] if args[1:] else None).wait()
elif verb == "ps":
    print(*(job.id for job in roost.connect().list_jobs()), sep="\n")
else:
    from roost.fsspec import RoostFileSystem

    fs, remote = RoostFileSystem(), f"bench/{args[0]}"
    if verb == "put":
        fs.put(args[0], remote, recursive=True)
    elif verb == "get":
        fs.get(remote, "copy", recursive=True)
    elif verb == "list":
        print(*fs.find(remote), sep="\n")
    else:
        fs.rm(remote, recursive=True)
