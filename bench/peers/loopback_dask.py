"""Runs Dask's `scheduler` or `worker` on loopback. Dask would take its address from the route to a public host."""

import importlib
import sys

import distributed.utils

distributed.utils.get_ip.__defaults__ = ("127.0.0.1", 80)
distributed.utils.get_ipv6.__defaults__ = ("::1", 80)

if __name__ == "__main__":
    importlib.import_module("distributed.cli.dask_" + sys.argv.pop(1)).main()
