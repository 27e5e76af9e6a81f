import type { ChildProcess } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CARDS, LOADS, nvidiaSmi, VERSIONS, writeTree } from '../../support/gpus.ts'
import { Machine, until } from '../../support/machine.ts'

const machine = new Machine()
let daemon: ChildProcess

/** Sets the memory in use on the second card. The first drives a desktop. */
function setLoad(mebibytes: number): void {
  const cards = '0, GPU-a, NVIDIA GeForce RTX 3090, 24576\n1, GPU-b, NVIDIA A100-PCIE-40GB, 40960'
  const versions = '0, 535.183.01, 8.6\n1, 535.183.01, 8.0'
  const answers = { [CARDS]: cards, [VERSIONS]: versions, [LOADS]: `0, 900, 7\n1, ${mebibytes}, 0` }
  writeTree(machine.home, { 'bin/nvidia-smi': nvidiaSmi(answers), 'bin/uv': '#!/bin/sh\n' })
}

beforeAll(async () => {
  setLoad(0)
  writeTree(machine.home, { 'job.yaml': 'run: sleep 300\n', 'modules.yaml': 'run: "true"\nmodules: [absent]' })
  machine.env['PATH'] = `${machine.home}/bin:${machine.env['PATH']}`
  machine.configure(
    'plugins: { aem: { cores: 6, copies: 1, unusedGpu: 2s } }\nsensors: { modules: { run: "echo Modules=[gcc]" } }',
  )
  daemon = await machine.up()
})

afterAll(() => machine.end())

const print = async (...words: string[]): Promise<string> => (await machine.run(...words)).stdout

function reaches(id: string, state: string): Promise<void> {
  return until(`the job is ${state}`, async () => (await machine.ask(`/aem/jobs/${id}`)).state === state)
}

async function submit(state: string, ...options: string[]): Promise<string> {
  const { id } = await machine.json('submit', ...options, 'job.yaml')
  await reaches(id, state)
  return id
}

async function cancel(id: string): Promise<void> {
  await machine.json('cancel', id)
  await reaches(id, 'cancelled')
}

test.each([
  [['--gpus', 'a100:1'], '1 [1]'],
  [['--exclusive'], '6 [0,1]'],
  [['--cores', '6'], '6 []'],
  [['--where', 'Gpus >= 1'], '1 [all]'],
])('run %j gets the cores and GPUs %s', async (options, seen) => {
  const { stdout, stderr } = await machine.run(
    'run',
    ...options,
    '--',
    'echo "$ROOST_CORES [${CUDA_VISIBLE_DEVICES-all}]"',
  )
  expect(stdout).toBe(`${seen}\n`)
  expect(stderr).not.toContain('cannot start')
})

test('a job waits for GPUs that are allocated, even after a restart, or busy outside roost', async () => {
  const first = await submit('running', '--gpu-memory', '20GiB', '--gpu-model', 'rtx_3090')
  await machine.kill(daemon)
  setLoad(30_000)
  daemon = await machine.up()
  await until('the load is sampled', async () => (await machine.ask('/aem/room')).devices[1].isBusy)
  const second = await submit('queued', '--gpu-memory', '8GiB')
  expect(await print('why', second)).toContain('1 GPU requested, 0 free, 1 busy outside roost')
  expect(await print('top')).toMatch(/RTX 3090 .*\(20.*\n.*A100.*busy outside roost/)
  expect(await print('show', first)).toContain('1 GPU of model rtx_3090 with 20GiB')
  setLoad(0)
  await reaches(second, 'running')
  await cancel(first)
  await cancel(second)
  await until('usage has GPU time', async () => /gpu time/i.test(await print('usage', '--job', first)))
})

test('a job in a reservation gets the reserved GPU', async () => {
  const { id } = await machine.json('reserve', 'create', '--for', '1h', '--gpu-model', 'a100')
  expect(await print('run', '--reservation', id, '--gpus', '1', '--', 'echo $CUDA_VISIBLE_DEVICES')).toBe('1\n')
  await machine.json('reserve', 'cancel', id)
})

test('a job that can never fit gets a warning, and the cause as its reason', async () => {
  const cause = 'no node has cores: 7; the largest has 6'
  const { stdout, stderr } = await machine.run('submit', '--cores', '7', 'job.yaml')
  expect(stderr).toContain(`the job cannot start until the grid changes: ${cause}`)
  await reaches(stdout.trim(), 'queued')
  expect(await print('ps')).toContain(cause)
  const ran = await machine.run('run', '--gpu-model', 'a10', '--queue-timeout', '1s', '--', 'true')
  expect(ran.stderr).toContain('the grid changes: no node has 1 GPU of model a10; found "1 x NVIDIA GeForce RTX 3090')
})

test('the warning names a missing module, although descriptors do not list modules', async () => {
  await until(
    'the node has a module',
    async () => (await machine.ask('/find', { where: 'isList(Modules)', count: 1 })).nodes.length > 0,
  )
  expect((await machine.json('submit', 'modules.yaml')).lacks).toMatch(
    /: no node satisfies `modules: absent`\n.*--ignore-modules$/,
  )
})

test('a job waits for a driver that its environment can use, unless it has its own condition', async () => {
  writeTree(machine.home, { 'new.txt': 'torch==2.9.0+cu130\n', 'old.txt': 'torch==2.5.1+cu124\n' })
  const run = ['run', '-d', '--gpus', '1', '--env-from']
  const cause = 'no node has NVIDIA driver 580 or newer (for the job\'s software); found "535.183.01"'
  const { stdout, stderr } = await machine.run(...run, 'new.txt', '--', 'true')
  expect(stderr).toContain('torch==2.9.0+cu130 needs an NVIDIA GPU, NVIDIA driver 580 or newer and compute capability')
  expect(stderr).toContain(cause)
  expect(await print('why', stdout.trim())).toContain(cause)
  await cancel(stdout.trim())
  for (const words of [['old.txt'], ['new.txt', '--where', 'GpuDriver =!= undefined']])
    await reaches((await print(...run, ...words, '--', 'true')).trim(), 'done')
})

test('a job that leaves its GPU unused gets a warning, which a later use withdraws', async () => {
  const warning = "no use of the job's GPU was seen"
  const start = async (): Promise<string> => {
    const command = `until [ -e ${machine.home}/go ]; do sleep 0.1; done; rm ${machine.home}/go`
    const id = (await print('run', '-d', '--gpu-model', 'a100', '--', command)).trim()
    await reaches(id, 'running')
    await until('it is warned', async () => (await machine.run('logs', id)).stderr.includes(warning))
    return id
  }
  const finish = async (id: string): Promise<string> => {
    writeTree(machine.home, { go: '' })
    await reaches(id, 'done')
    return print('show', id)
  }
  expect(await finish(await start())).toContain(warning)
  const late = await start()
  setLoad(500)
  await until('the load is sampled', async () => (await print('top')).includes('500'))
  expect(await finish(late)).not.toContain(warning)
})
