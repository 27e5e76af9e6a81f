import { join } from 'node:path'
import { expect, test } from 'vitest'
import { collectEnvironmentFiles } from '../../../aem/environment-files/index.ts'
import { findMisfit, gpuConditionsFor, readDescription } from '../../../aem/protocol/index.ts'
import { seededRng, type Attributes } from '../../../overlay/index.ts'
import { writeTree } from '../../support/gpus.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

/** Returns the limits of the environment in the first file: the vendor, the driver and the range of capabilities. */
async function limitsOf(files: Record<string, string>): Promise<string> {
  const directory = temporaryDirectory()
  writeTree(directory, files)
  const { gpuBuild } = await collectEnvironmentFiles(join(directory, Object.keys(files)[0]!))
  if (!gpuBuild?.limits) return gpuBuild ? 'cpu' : 'unknown'
  const { vendor, driverMin = '', capabilityMin = '', capabilityBelow = '' } = gpuBuild.limits
  return `${vendor} ${driverMin} ${capabilityMin}..${capabilityBelow}`
}

const INDEX = 'https://download.pytorch.org/whl'

test.each([
  ['numpy', 'unknown'],
  ['torch==2.5.1+cu124', 'nvidia 525 5..10'],
  ['Torch == 2.0.1 --hash=sha256:00', 'nvidia 450 ..9'],
  ['torch>=2.1,<2.8', 'nvidia 525 5..10'],
  ['torch==2.8.*', 'nvidia 525 7..'],
  ['torch==2.11.0', 'nvidia 580 7.5..'],
  ['torch>=2', 'nvidia 580 7.5..'],
  ['torch<3\ntorchvision==0.15.2', 'unknown'],
  ['torch==2.6.0a0+git1234', 'unknown'],
  ['torch==2.5.1+rocm6.2', 'amd  ..'],
  ['torch==2.5.1+cpu', 'cpu'],
  ['torch==2.5.1+cpu\njax[cuda12]', 'nvidia 525 5..'],
  ['torch\ncupy-cuda11x', 'nvidia 450 ..'],
  [`-i ${INDEX}/cu118\ntorch`, 'nvidia 450 ..10'],
  [`--extra-index-url ${INDEX}/cu118\ntorch==2.8.0`, 'nvidia 450 ..'],
  [`-f ${INDEX}/torch_stable.html\ntorch==2.0.1`, 'unknown'],
  [`torch @ ${INDEX}/cu121/torch-2.1.0%2Bcu121-cp311-cp311-linux_x86_64.whl`, 'nvidia 525 5..10'],
  ['torch==2.2.1+cu118; sys_platform == "linux"\ntorch==2.11; sys_platform == "darwin"', 'nvidia 450 ..10'],
])('the requirements %j need %s', async (text, limits) => {
  expect(await limitsOf({ 'requirements.txt': text })).toBe(limits)
})

const PROJECT = { 'pyproject.toml': '[project]\nname = "study"\ndependencies = ["torch"]' }
const UV_LOCK = `
[[package]]
name = "study"
source = { editable = "." }
dependencies = [{ name = "trainer" }]
optional-dependencies = { new = [{ name = "torch", version = "2.11.0" }] }
[[package]]
name = "trainer"
dependencies = [{ name = "torch", version = "2.0.1" }]
[[package]]
name = "torch"
version = "2.0.1"
[[package]]
name = "torch"
version = "2.11.0"`

test.each([
  [PROJECT, 'nvidia 580 7.5..'],
  [{ ...PROJECT, '.python-version': '3.9.18' }, 'unknown'],
  [{ ...PROJECT, 'uv.toml': 'pip.torch-backend = "auto"' }, 'unknown'],
  [{ ...PROJECT, 'uv.lock': UV_LOCK }, 'nvidia 450 ..9'],
  [{ ...PROJECT, 'poetry.lock': '[[package]]\nname = "torch"\nversion = "2.4.1"' }, 'nvidia 525 5..10'],
  [{ 'env.yml': 'dependencies: [pytorch=2.5, "pytorch::pytorch-cuda=12.4"]' }, 'nvidia 525 5..'],
  [{ 'env.yml': 'dependencies: [cudatoolkit 11.3.*, pip: [torch==2.7.1]]' }, 'nvidia 525 5..10'],
])('other files name their build too (%#)', async (files, limits) => {
  expect(await limitsOf(files)).toBe(limits)
})

const CU124 = { vendor: 'nvidia', driverMin: 525, capabilityMin: 5, capabilityBelow: 10 } as const

test.each<[Attributes, string | undefined]>([
  [{}, undefined],
  [{ GpuVendors: ['amd', 'nvidia'], GpuDriver: '1000.1', GpuCapability: 9 }, undefined],
  [{ GpuDriver: '470.82' }, 'no node has NVIDIA driver 525 or newer (for the job\'s software); found "470.82"'],
  [{ GpuCapability: 3.7 }, "no node has compute capability 5 or higher (for the job's software); found 3.7"],
  [{ GpuCapability: 12 }, "no node has compute capability below 10 (for the job's software); found 12"],
  [{ GpuVendors: ['amd'] }, expect.stringMatching(/^no node has an NVIDIA GPU .*amd/)],
])('a build for CUDA 12.4 on a machine with %j: %s', (attributes, misfit) => {
  const conditions = gpuConditionsFor(CU124, 'true').map(({ expression }) => expression)
  const description = readDescription({ run: 'true', where: conditions.join(' && ') })
  expect(findMisfit(description, [{ id: 'n', name: '', attributes }], { wallMs: 0, rng: seededRng(1) })).toEqual(misfit)
})

test("a job's own condition on an attribute takes the place of the derived one", () => {
  expect(gpuConditionsFor(CU124, 'gpucapability > 3').map(({ name }) => name)).toEqual(['GpuVendors', 'GpuDriver'])
})
