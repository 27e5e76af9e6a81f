import { expect, test } from 'vitest'
import { mentionsGpusOnly, readDescription } from '../../../aem/protocol/index.ts'

test.each([
  [{ where: 'Gpus > 0' }, 1, false],
  [{ where: 'Cores >= 4 && TARGET.Gpus >= 2 && GpuMemory >= 16GiB' }, 2, false],
  [{ where: 'GpuModel == "A100"' }, 1, false],
  [{ where: 'gpu.driver >= 550' }, 1, false],
  [{ where: 'Gpus >= 4', gpus: 0 }, 0, false],
  [{ where: 'Gpus >= 4', exclusive: true }, undefined, false],
  [{ where: 'Cores >= 4' }, undefined, false],
  [{ where: 'Gpus == 0' }, undefined, true],
  [{ where: 'GpuModel =?= undefined' }, undefined, true],
  [{ where: 'Cores >= 64 || Gpus > 0' }, undefined, true],
  [{ where: 'Name == "gpu-1"' }, undefined, true],
  [{ rank: 'Gpus' }, undefined, true],
])('a job with %j requests %s GPUs (warning: %s)', (fields, count, warns) => {
  const description = readDescription({ run: 'fit', ...fields })
  expect([description.gpus?.count, mentionsGpusOnly(description)]).toEqual([count, warns])
})
