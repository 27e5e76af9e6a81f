import { expect, test } from 'vitest'
import { batchGpusOf, mostPerHost } from '../../../../aem/execution/batch/cluster-gpus.ts'
import { BATCH_SYSTEMS } from '../../../../aem/execution/index.ts'
import { GIB } from '../../../support/gpus.ts'

const REQUEST = { name: 'n', script: 's', directory: 'd', output: 'o', cores: 4, isSpread: false, isExclusive: true }

/** For each system: a listing of a host with two GPUs, written for this test, and the options that request both. */
const CASES: Record<string, readonly [listing: string, ...options: string[]]> = {
  slurm: [
    'main gpu:a100_40gb:2(S:0,1),mps:9\nmain gpu:a100_40gb:1\nmain (null)\nbig gpu:8',
    '--gres=gpu:a100_40gb:2',
    '--exclusive',
  ],
  gridengine: ['hostname c1\ncomplex_values  slots=8, \\\n   gpu=2\n', 'gpu=2', 'exclusive=true'],
  pbs: [
    'c1\n     resources_available.ngpus = 2\n\nc2\n     state = free\n',
    'select=1:ncpus=4:ngpus=2',
    'place=exclhost',
  ],
  torque: ['c1\n     gpus = 2\n', 'nodes=1:ppn=4:gpus=2', '-n'],
  htcondor: [
    '[{ "TotalGPUs": 2, "GPUs_DeviceName": "NVIDIA A100" }, {}]',
    'request_gpus=2',
    'require_gpus=DeviceName == "NVIDIA A100" && GlobalMemoryMb >= 8192',
    'request_cpus=max({4, int(TARGET.TotalCpus)})',
  ],
  lsf: [
    'HOST_NAME gpu_id gpu_model\nc1  0 NVIDIAA100_PCIE\n    1 NVIDIAA100_PCIE\nc2  - -\n',
    'num=2:j_exclusive=yes:gmodel=NVIDIAA100_PCIE:gmem=8192M',
    '-x',
  ],
  loadleveler: ['c1  ConsumableCpus(4,8) gpu(1,2)\n', 'node_resources = gpu(2)', 'node_usage = not_shared'],
}

test.each(Object.values(BATCH_SYSTEMS))('$name lists GPUs, and requests them and a whole host', (system) => {
  const [listing, ...options] = CASES[system.name]!
  const cluster = mostPerHost(system.gpus.read(listing, 'main'))
  expect(cluster).toMatchObject([{ count: 2 }])
  const gpus = batchGpusOf({ gpus: { count: 2, model: 'a100', memoryBytes: 8 * GIB } }, cluster)!
  expect(system.submit({ ...REQUEST, gpus }, { options: [] }).arguments).toEqual(expect.arrayContaining(options))
})

test.each([
  ['slurm', '--gpus=2'],
  ['pbs', 'select=1:ncpus=1:ngpus=2+3:ncpus=1'],
])('%s does not multiply the GPUs of a unit that spans hosts', (name, option) => {
  const request = { ...REQUEST, isSpread: true, gpus: { count: 2 } }
  expect(BATCH_SYSTEMS[name]!.submit(request, { options: [] }).arguments).toContain(option)
})

test('a job that only selects GPU nodes gets one GPU, if the cluster has any', () => {
  expect([[{ count: 4 }], []].map((cluster) => batchGpusOf({ seesGpus: true }, cluster))).toEqual([
    { count: 1 },
    undefined,
  ])
})
