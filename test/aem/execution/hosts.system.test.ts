import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { SCRIPTS } from '../../../aem/execution/scripts/index.ts'
import { CARDS, LOADS, nvidiaSmi, writeTree } from '../../support/gpus.ts'
import { Machine, until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid } from '../../support/owners.ts'
import { temporaryDirectory } from './fixture.ts'
import { makeMinimalRoot } from './minimal-root.ts'

/** A stand-in for libcuda. It works only in isolation with one GPU, and fails on the second while a file exists. */
const DRIVER = `#include <unistd.h>
static int has(const char *path) { return access(path, R_OK) == 0; }
static void *const CONTEXT = (void *)0x123456789a, *current;
int cuInit(unsigned flags) { return has("/dev/nvidiactl") && has("/dev/nvidia0") != has("/dev/nvidia1") ? 0 : 100; }
int cuDeviceGet(int *device, int ordinal) { *device = 7; return 0; }
int cuDevicePrimaryCtxRetain(void **context, int device) { *context = CONTEXT; return device == 7 ? 0 : 101; }
int cuCtxSetCurrent(void *context) { current = context; return 0; }
int cuMemAlloc_v2(void **memory, size_t bytes) {
  return current != CONTEXT ? 201 : has("/dev/nvidia1") && has("/state/broken") ? 46 : 0;
}`

/** Runs a command without a network, and with the devices, tools and settings in the directory $0. */
const ON_HOST = `set -e
ip link set lo up
mkdir -p "$0/dev"
mount -t tmpfs -o mode=755 none "$0/dev"
for name in null zero full random urandom tty; do touch "$0/dev/$name"; mount --bind "/dev/$name" "$0/dev/$name"; done
for name in nvidia0 nvidia1 nvidiactl; do mknod -m "$1" "$0/dev/$name" c 1 3; chgrp video "$0/dev/$name"; done
ln -s /proc/self/fd "$0/dev/fd"
mount --rbind "$0/dev" /dev
mount --bind "$0/run" /run
mount --bind "$0/bin" /usr/local/bin
mount --bind "$0/hosts" /etc/hosts
shift
exec "$@"`

/** Returns a stand-in for a program that fails if an argument matches a pattern. */
const refusing = (name: string, pattern: string): string =>
  `#!/bin/sh\nfor word; do case $word in ${pattern}) echo "${name}: refused $word" >&2; exit 1 ;; esac; done\nexec /usr/bin/${name} "$@"`

const RHEL_8 = { 'bin/env': refusing('env', '--*-signal*'), 'bin/bwrap': refusing('bwrap', '--perms') }
const UBUNTU_25 = { 'bin/bwrap': refusing('bwrap', 'CAP_SYS_CHROOT') }
const VENDOR_FILE = '/etc/roost-test-vulkan/nvidia_icd.json'

function makeHost(tools: Record<string, string>): string {
  const host = temporaryDirectory()
  chmodSync(host, 0o755)
  writeTree(host, {
    ...tools,
    'bin/nvidia-smi': nvidiaSmi({ [CARDS]: '0, GPU-a, A10, 1024\n1, GPU-b, A100, 1024', [LOADS]: '0, 0, 0\n1, 0, 0' }),
    hosts: '127.0.0.1 localhost lab.test\n',
    'state/broken': '',
    'icd.json': 'vendor\n',
    'run/cdi/nvidia.yaml': `cdiVersion: 0.5.0
kind: nvidia.com/gpu
devices:
  - { name: "0", containerEdits: { deviceNodes: [path: /dev/nvidia0] } }
  - { name: "1", containerEdits: { deviceNodes: [path: /dev/nvidia1] } }
containerEdits:
  env: [FROM_CDI=yes]
  deviceNodes: [path: /dev/nvidiactl]
  mounts:
    - { hostPath: ${host}/libcuda.so.550.1, containerPath: /usr/lib64/libcuda.so.550.1 }
    - { hostPath: ${host}/icd.json, containerPath: ${VENDOR_FILE} }
    - { hostPath: ${host}/state, containerPath: /state }`,
  })
  execFileSync('gcc', ['-shared', '-fPIC', '-xc', '-o', join(host, 'libcuda.so.550.1'), '-'], { input: DRIVER })
  symlinkSync('libcuda.so.550.1', join(host, 'libcuda.so.1'))
  makeMinimalRoot(join(host, 'images/little'))
  return host
}

describe.skipIf(NO_OWNERS)('roost doctor --jobs', () => {
  let grid: OwnersGrid
  beforeAll(() => void (grid = new OwnersGrid()))
  afterAll(() => grid.end())

  async function startOn(host: string, user: string): Promise<Machine> {
    const through = ['unshare', '--mount', '--net', 'sh', '-c', ON_HOST, host, user === 'root' ? '660' : '666']
    const machine =
      user === 'root'
        ? new Machine({ PATH: `/usr/local/bin:${process.env['PATH']}` }, through)
        : await grid.user(user, { through })
    if (user === 'root') onTestFinished(() => machine.end())
    machine.configure(`plugins: { aem: { copies: 1, images: ${host}/images } }`)
    await machine.up()
    return machine
  }

  async function doctor(machine: Machine): Promise<Record<string, unknown>> {
    const { stdout, stderr, status } = await machine.run('doctor', '--jobs', '--resolve', 'lab.test', '--json')
    expect(stdout, stderr).toContain('checks')
    const checks = JSON.parse(stdout).checks.map(({ name, state, detail }: any) => [name, `${state}: ${detail}`])
    return { status, ...Object.fromEntries(checks) }
  }

  test.each([
    ['root', 'RHEL 8', RHEL_8],
    ['ann', 'Ubuntu 25.04', UBUNTU_25],
  ])("tests jobs and withholds a faulty GPU under %s's daemon, with tools like those of %s", async (user, _, tools) => {
    const host = makeHost(tools)
    const machine = await startOn(host, user)
    const offers = (count: number): Promise<void> =>
      until(
        `${count} GPUs are offered`,
        async () => (await machine.ask('/find', { where: `Gpus == ${count}`, count: 1 })).nodes.length > 0,
      )
    await offers(1)
    expect(await doctor(machine)).toMatchObject({
      status: 1,
      'job rights': expect.stringContaining('isolated with bubblewrap'),
      'job user name': expect.stringMatching(user === 'root' ? /^ok: roost \(uid 19/ : /^ok: ann /),
      'job DNS': 'ok: lab.test resolves to 127.0.0.1',
      'job limits': expect.stringMatching(/^ok/),
      'job shared memory': expect.stringMatching(/^ok/),
      'GPU 0': 'ok: A10: a job started CUDA and allocated memory',
      'GPU 1': 'failed: cuMemAlloc_v2 returned error 46 (the device is unavailable)',
    })
    rmSync(join(host, 'state/broken'))
    await machine.ask('/aem/isolation/test', {})
    await offers(2)

    const look = `echo /dev/nvidia* $FROM_CDI; cat ${VENDOR_FILE} /dev/nvidia1; ls $LD_LIBRARY_PATH`
    const { stdout, stderr } = await machine.run('run', '--container', 'little', '--gpu-model', 'a100', '--', look)
    expect(stdout, stderr).toBe('/dev/nvidia1 /dev/nvidiactl yes\nvendor\nlibcuda.so.1\nlibcuda.so.550.1\n')
    expect(existsSync(VENDOR_FILE)).toBe(false)
    const signals = await machine.run('run', '--isolate', '--', 'grep SigIgn /proc/self/status')
    expect(signals.stdout).toMatch(/0{7}\n/)
  })

  test('quotes the tools if they cannot isolate', async () => {
    const host = makeHost({ 'bin/bwrap': refusing('bwrap', '--proc'), 'bin/unshare': refusing('unshare', '--pid') })
    expect((await doctor(await startOn(host, 'bob')))['test job']).toMatch(
      /^failed: .*bwrap: refused --proc.*unshare: refused --pid/,
    )
  })
})

test('the test of an AMD GPU calls HIP', () => {
  const host = temporaryDirectory()
  const input = 'int hipInit(unsigned flags) { return 0; } int hipMalloc(void **memory, long bytes) { return 2; }'
  execFileSync('gcc', ['-shared', '-fPIC', '-xc', '-o', join(host, 'libamdhip64.so.6'), '-'], { input })
  const words = ['-e', SCRIPTS['check-gpu.cjs'], 'koffi', 'amd', '/dev/null']
  expect(String(execFileSync(process.execPath, words, { env: { LD_LIBRARY_PATH: host } }))).toContain(
    'failed hipMalloc returned error 2',
  )
})
