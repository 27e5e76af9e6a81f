where: Gpus > 0

labels:
  queue: training

packages:
  nvtop: present

settings:
  plugins:
    aem:
      keep: 2d

actions:
  clean-scratch:
    command: find /scratch -xdev -type f -atime +14 -delete
    timeout: 10m

rules:
  disk-full:
    when: FreeDisk < 5GiB
    run: clean-scratch
    cooldown: 1h
    dryRun: true
