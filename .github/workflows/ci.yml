name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      all:
        description: Run every test, as before a release
        type: boolean

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: node:20-bookworm
      # The tests create namespaces, cgroups and mounts, and need a process 1 that reaps orphans.
      # An overlay cannot be written to another one, so /tmp is a volume.
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          # The paths that changed in the last day decide which daemon tests run. Without such a base, all paths count.
          fetch-depth: 200
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the runner
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          # Ubuntu denies ordinary users the namespaces that isolate jobs.
          echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - name: Run the checks
        run: .ci/run ${{ inputs.all && '--all' || '' }}
        env:
          ROOST_CI_BASE: ${{ github.event_name == 'pull_request' && 'HEAD^' || '' }}
