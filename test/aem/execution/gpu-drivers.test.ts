import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { findCachedCuda } from '../../../aem/execution/gpu-drivers/driver-files.ts'
import { cdiFilesOf, planGpuAccess, readCdiSpecs } from '../../../aem/execution/gpu-drivers/index.ts'
import { gpu, writeTree } from '../../support/gpus.ts'
import { temporaryDirectory } from './fixture.ts'

const CARD = { ...gpu(0), files: ['/dev/nvidia1'] }
const entry = (name: string, ...paths: string[]): object => ({
  name,
  containerEdits: { deviceNodes: paths.map((path) => ({ path })) },
})
const specOf = (fields: object): string => JSON.stringify({ kind: 'nvidia.com/gpu', devices: [entry('0')], ...fields })

function read(text: string): ReturnType<typeof readCdiSpecs> {
  const directory = temporaryDirectory()
  writeTree(directory, { 'gpu.json': text, 'other.yaml': 'kind: example.org/fpga' })
  return readCdiSpecs([directory])
}

test.each([
  [
    'renumbered cards',
    [entry('all', '/dev/nvidia0', '/dev/nvidia1'), entry('0', '/dev/nvidia0'), entry('1', '/dev/nvidia1')],
    ['/dev/nvidia1'],
  ],
  ['another card only', [entry('0', '/dev/nvidia0')], undefined],
  ['WSL2', [entry('all', '/dev/dxg')], ['/dev/dxg']],
  ['a Jetson', [entry('0', '/dev/nvmap'), entry('all', '/dev/nvmap')], ['/dev/nvmap']],
])('a CDI specification for %s gives a unit no other GPU', (_, devices, paths) => {
  expect(cdiFilesOf(read(specOf({ devices })).specs, CARD)?.devices.map(({ path }) => path)).toEqual(paths)
})

test.each([
  ['{ "kind": ', 'line 1'],
  ['', 'no `kind`'],
  [specOf({ devices: [entry('0', 'nvidia0')] }), 'deviceNodes.0.path: expected an absolute path'],
  [
    specOf({ containerEdits: { mounts: [{ hostPath: '/old/libcuda.so.1', containerPath: '/lib/libcuda.so.1' }] } }),
    'does not exist',
  ],
])('ignores and reports a damaged or outdated specification (%#)', (text, cause) => {
  expect(read(text)).toEqual({ specs: [], problems: [expect.stringContaining(cause)] })
})

test("a container gets a hook's links without running it, keeps its own links, and gets no display", () => {
  const host = temporaryDirectory()
  writeTree(host, { 'libcuda.so.5.1': '', 'image/usr/lib/libc.so': '', hook: `#!/bin/sh\ntouch ${host}/ran` })
  symlinkSync('usr/lib', join(host, 'image/lib'))
  const args = [
    'hook',
    'create-symlinks',
    '--link',
    'libcuda.so.1::/lib/libcuda.so',
    '--link',
    'libcuda.so.5.1::/lib/libcuda.so.1',
  ]
  const containerEdits = {
    mounts: [{ hostPath: `${host}/libcuda.so.5.1`, containerPath: '/lib/libcuda.so.5.1' }],
    deviceNodes: ['/dev/dri/card0', '/dev/dri/renderD128'].map((path) => ({ path, hostPath: '/dev/null' })),
    hooks: [{ hookName: 'createContainer', path: `${host}/hook`, args }],
    additionalGids: [0, 44],
  }
  const { mounts, groups } = planGpuAccess([CARD], `${host}/image`, read(specOf({ containerEdits })).specs)
  expect(mounts.map(({ path }) => path).filter((path) => /libcuda|dri\//.test(path))).toEqual([
    '/dev/dri/renderD128',
    ...['.5.1', '.1', ''].map((version) => `/run/gpu-driver/lib/libcuda.so${version}`),
  ])
  expect([groups, existsSync(`${host}/ran`)]).toEqual([[44], false])
})

test('without a specification, a container gets the graphics libraries next to libcuda', () => {
  const host = temporaryDirectory()
  const names = ['libEGL_nvidia.so.0', 'libGLX_nvidia.so.0', 'libcuda.so.1']
  writeTree(host, Object.fromEntries([...names, 'libEGL.so.1'].map((name) => [name, ''])))
  vi.stubEnv('LD_LIBRARY_PATH', host)
  onTestFinished(() => void vi.unstubAllEnvs())
  const { mounts } = planGpuAccess([CARD], temporaryDirectory(), [])
  expect(mounts.flatMap(({ path }) => path.split('/run/gpu-driver/lib/')[1] ?? []).sort()).toEqual(names)
})

test("finds the 64-bit libcuda in the loader's cache, and none if ldconfig fails", () => {
  const host = temporaryDirectory()
  const listing = `3 libs found in cache
\tlibcuda.so.1 (libc6) => ${host}/lib/libcuda.so.1
\tlibcuda.so.1 (libc6,x86-64) => ${host}/removed/libcuda.so.1
\tlibcuda.so.1 (libc6,x86-64) => ${host}/lib64/libcuda.so.1`
  writeTree(host, { 'lib/libcuda.so.1': '', 'lib64/libcuda.so.1': '', ldconfig: `#!/bin/sh\necho '${listing}'` })
  expect(findCachedCuda(`${host}/ldconfig`)).toBe(`${host}/lib64/libcuda.so.1`)
  expect(findCachedCuda(`${host}/missing`)).toBeUndefined()
})
