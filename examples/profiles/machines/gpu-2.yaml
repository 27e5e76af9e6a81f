# The file's name selects the machine gpu-2.
labels:
  queue: interactive

packages:
  htop:
    version: 3.*
  nvtop: null # not managed on this machine
