import { expect, onTestFinished, test } from 'vitest'
import { MachineGpus, type GpuOptions } from '../../../node/measure/gpus.ts'
import { temporaryDirectory } from '../../aem/execution/fixture.ts'
import { CARDS, GIB, LOADS, nvidiaSmi, PROCESSES, VERSIONS, writeTree } from '../../support/gpus.ts'
import { SLOW } from '../../support/long-test.ts'

/** The outputs and files in these tests are stand-ins. None was recorded from a real GPU. */
async function detect(
  files: Record<string, string>,
  options: Partial<GpuOptions> = {},
): Promise<{ gpus: MachineGpus; root: string }> {
  const root = temporaryDirectory()
  writeTree(root, files)
  const gpus = new MachineGpus({ root, path: root, waitMs: 60_000, ...options })
  onTestFinished(() => gpus.stop())
  await gpus.detect()
  return { gpus, root }
}

const MIXED = { [CARDS]: '0, GPU-a, NVIDIA T400, 2048\n1, GPU-b, NVIDIA A100, 40960' }
const DRIVER = {
  'dev/nvidia-uvm': '',
  'proc/driver/nvidia/gpus/0000:01:00.0/information': 'Model: \t NVIDIA T400\nGPU UUID: \t GPU-a\nDevice Minor: \t 3',
  'proc/driver/nvidia/gpus/0000:02:00.0/information': 'Model: \t NVIDIA A100\nGPU UUID: \t GPU-b\nDevice Minor: \t 2',
}

test('a machine without GPUs has no problem', async () => {
  const { gpus } = await detect({})
  expect([gpus.attributes(), gpus.problem]).toEqual([{ Gpus: 0 }, undefined])
})

test.each(['nvidia-smi', 'usr/lib/wsl/lib/nvidia-smi'])('describes mixed cards from %s alone', async (path) => {
  const { gpus } = await detect({ [path]: nvidiaSmi(MIXED) })
  expect(gpus.attributes()).toEqual({
    Gpus: 2,
    GpuModel: 'NVIDIA A100',
    GpuMemory: 40 * GIB,
    GpuDevices: ['1 x NVIDIA T400 (2048 MiB)', '1 x NVIDIA A100 (40960 MiB)'],
    GpuVendors: ['nvidia'],
  })
})

test.each([
  [{ 'nvidia-smi': nvidiaSmi({ ...MIXED, [VERSIONS]: '0, 550.54.14, 7.5\n1, 550.54.14, 8.0' }) }, '550.54.14', 8],
  [{ 'nvidia-smi': nvidiaSmi({ ...MIXED, [VERSIONS]: '0, [N/A], 7.5\n1, [N/A], [N/A]' }) }, undefined, 7.5],
  [{ 'nvidia-smi': nvidiaSmi({ ...MIXED, '--query-gpu=index,driver_version': '0, 470.82\n1, 470.82' }) }, '470.82'],
  [
    { ...DRIVER, 'proc/driver/nvidia/version': 'NVRM version: NVIDIA UNIX x86_64 Kernel Module  535.54.03  Tue' },
    '535.54.03',
  ],
])(
  'advertises the driver, and the compute capability of the largest card (%#)',
  async (files, driver, capability?: number) => {
    const { GpuDriver, GpuCapability } = (await detect(files)).gpus.attributes()
    expect([GpuDriver, GpuCapability]).toEqual([driver, capability])
  },
)

test.each([
  ['works', nvidiaSmi(MIXED), {}],
  ['fails', nvidiaSmi({}), {}],
  ['hangs', '#!/bin/sh\nexec sleep 600', { timeoutMs: 10 }],
])('takes device files from the kernel driver if nvidia-smi %s', async (_how, script, options) => {
  const { gpus } = await detect({ ...DRIVER, 'nvidia-smi': script }, options)
  expect(gpus.devices.flatMap(({ files }) => files)).toEqual(['/dev/nvidia3', '/dev/nvidia2'])
})

test.each([
  [nvidiaSmi({ [CARDS]: 'WARNING: infoROM is corrupted\r\n0, [N/A], Card, [N/A]\r' }), '1 x Card'],
  [nvidiaSmi({ '--query-gpu=name,memory.total': 'Card, 1024 MiB' }), '1 x Card (1024 MiB)'],
  [nvidiaSmi({ '-L': 'GPU 0: Card (UUID: GPU-a)\nGPU 1: Card (UUID: GPU-b)' }), '2 x Card'],
  ['#!/bin/sh\necho Card, 1024', '1 x Card (1024 MiB)'],
])('reads incomplete output (%#)', async (script, entry) => {
  const { gpus } = await detect({ 'nvidia-smi': script })
  expect(gpus.attributes()['GpuDevices']).toEqual([entry])
})

test('finds cards once nvidia-smi works, and advertises none while it fails', async () => {
  const { gpus, root } = await detect({ 'nvidia-smi': nvidiaSmi({}) }, { retryMs: 10 })
  writeTree(root, { 'nvidia-smi': nvidiaSmi(MIXED) })
  await new Promise<void>((resolve) => gpus.watch(resolve))
  await gpus.detect()
  writeTree(root, { 'nvidia-smi': nvidiaSmi({}) })
  await gpus.sample()
  expect([gpus.devices.length, gpus.problem]).toEqual([2, 'nvidia-smi fails: not a valid field to query'])
  expect(gpus.attributes()).toEqual({ Gpus: 0 })
})

test.each([
  ['keeps the cards while nvidia-smi is slow', '', 600_000, 40 * GIB],
  ['keeps the details that a slow query omits', '[ $1 = -L ] && exec echo "GPU 0: T400 (UUID: GPU-a)"', 0, 40 * GIB],
  ['withholds the cards of a driver that stays hung', '', 0, undefined],
])('%s', SLOW, async (_name, answer, hungMs, memoryBytes) => {
  const { gpus, root } = await detect({ 'nvidia-smi': nvidiaSmi(MIXED) }, { timeoutMs: 500, hungMs })
  while (gpus.problem) await gpus.detect()
  writeTree(root, { 'nvidia-smi': `#!/bin/sh\n${answer}\nexec sleep 600` })
  await gpus.detect()
  expect([gpus.attributes()['GpuMemory'], gpus.problem]).toEqual([memoryBytes, 'nvidia-smi timed out after 0.5 s'])
})

test('lists MIG instances instead of their card', async () => {
  const listing = `GPU 0: NVIDIA T400 (UUID: GPU-a)
GPU 1: NVIDIA A100 (UUID: GPU-b)
  MIG 3g.20gb     Device  0: (UUID: MIG-x)
  MIG 1g.5gb      Device  1: (UUID: MIG-y)`
  const { gpus } = await detect({
    ...DRIVER,
    'nvidia-smi': nvidiaSmi({ ...MIXED, '-L': listing, '': '|  1    9   0   1  |     12MiB /  4864MiB | 14  0 |' }),
    'proc/driver/nvidia-caps/mig-minors': 'gpu2/gi9/access 354\ngpu2/gi9/ci0/access 355\ngpu2/gi9/ci1/access 356',
  })
  const files = ['/dev/nvidia2', '/dev/nvidia-caps/nvidia-cap354', '/dev/nvidia-caps/nvidia-cap355']
  expect(gpus.devices).toMatchObject([
    { id: '0', selector: 'GPU-a' },
    { id: '1.0', selector: 'MIG-x', model: 'NVIDIA A100 MIG 3g.20gb', memoryBytes: 20 * GIB },
    { id: '1.1', selector: 'MIG-y', memoryBytes: 4.75 * GIB, files },
  ])
})

test('samples memory, utilization and processes', async () => {
  const answers = { ...MIXED, [LOADS]: '0, [N/A], [N/A]\n1, 1024, 80', [PROCESSES]: 'GPU-b, 7, [N/A], a,b' }
  const { gpus } = await detect({ 'nvidia-smi': nvidiaSmi(answers) })
  expect(Object.fromEntries(await gpus.sample())).toMatchObject({
    0: { usedBytes: undefined, processes: [] },
    1: { usedBytes: GIB, utilizationPercent: 80, processes: [{ pid: 7, name: 'a,b' }] },
  })
})

test('skips integrated AMD graphics, and numbers the other cards as ROCm does', async () => {
  const { gpus, root } = await detect({ 'usr/share/libdrm/amdgpu.ids': '744C,\tC8,\tAMD Radeon RX 7900 XTX\n' })
  const cards = [
    { mem_info_vram_total: `${24 * GIB}`, mem_info_vram_used: '5', device: '0x744c', revision: '0xc8' },
    { mem_info_vram_total: `${GIB / 2}` },
    { mem_info_vram_total: `${16 * GIB}`, 'hwmon/hwmon4/in1_label': 'vddnb' },
  ]
  for (const [index, files] of cards.entries()) {
    writeTree(`${root}/sys/class/drm/card${index}/device`, {
      vendor: '0x1002\n',
      [`drm/renderD${128 + index}`]: '',
      ...files,
    })
    writeTree(`${root}/sys/class/kfd/kfd/topology/nodes/${3 - index}`, {
      properties: `drm_render_minor ${128 + index}`,
    })
  }
  await gpus.detect()
  expect(gpus.devices).toMatchObject([
    { selector: '2', model: 'AMD Radeon RX 7900 XTX', files: ['/dev/dri/renderD128'] },
  ])
  expect((await gpus.sample()).get('amd2')?.usedBytes).toBe(5)
})

test("lists an MI300's partitions, each with its part of the memory", async () => {
  const nodes = [128, 129, 136].map((minor, index) => [
    `sys/class/kfd/kfd/topology/nodes/${index + 1}/properties`,
    `location_id ${minor + 1024}\ndomain 0\ndrm_render_minor ${minor}`,
  ])
  const { gpus, root } = await detect(Object.fromEntries(nodes))
  const card = { vendor: '0x1002', product_name: 'MI300X', mem_info_vram_total: `${192 * GIB}` }
  for (const [index, files] of [
    [0, card],
    [1, {}],
    [2, {}],
    [8, card],
  ] as const)
    writeTree(`${root}/sys/class/drm/card${index}/device`, { ...files, [`drm/renderD${128 + index}`]: '' })
  await gpus.detect()
  expect(gpus.devices.map(({ selector, memoryBytes, files }) => [selector, memoryBytes, ...files])).toEqual([
    ['0', 96 * GIB, '/dev/dri/renderD128'],
    ['1', 96 * GIB, '/dev/dri/renderD129'],
    ['2', 192 * GIB, '/dev/dri/renderD136'],
  ])
})
