import { expect, test } from 'vitest'
import { findMisfit, readDescription } from '../../../../aem/protocol/index.ts'
import { gpuAttributes, groupGpus, seededRng } from '../../../../overlay/index.ts'
import { GIB, gpu } from '../../../support/gpus.ts'

const NODES = [
  { Cores: 2, JobCores: 8, Memory: 8 * GIB, Gpus: 0, Site: 'lyon', Dynamic: ['licences'] },
  { Cores: 16, JobCores: 4, Memory: 64 * GIB, Site: 'lyon', ...gpuAttributes(groupGpus([gpu(0), gpu(1, 'A100', 40)])) },
  { Cores: 128, JobCores: 0 },
].map((attributes, index) => ({ id: `n${index}`, name: '', attributes }))

function misfitOf(fields: object): string | undefined {
  return findMisfit(readDescription({ run: 'true', ...fields }), NODES, { wallMs: 0, rng: seededRng(1) })
}

test.each([
  {},
  { cores: 8 },
  { nodes: 2, exclusive: true },
  { gpus: { model: 'a10' } },
  { where: 'Load < 0.1 && licences > 0' },
])('%j can run at some time', (fields) => {
  expect(misfitOf(fields)).toBeUndefined()
})

test.each([
  [{ cores: 9 }, 'no node has cores: 9; the largest has 8'],
  [{ memory: '1TiB' }, 'no node has memory: 1TiB; the largest has 64GiB'],
  [{ gpus: 3 }, 'no node has 3 GPUs; the largest has 2'],
  [{ gpus: { count: 2, model: 'a100' } }, 'no node has 2 GPUs of model a100; found "no GPU" and "1 x NVIDIA A10'],
  [{ gpus: { model: 'a10', memory: '30GiB' } }, 'no node has 1 GPU of model a10 with 30GiB'],
  [{ nodes: 3 }, '3 nodes requested, 2 nodes match'],
  [{ nodes: 2, gpus: 1 }, '1 node matches; enough would match without `1 GPU`'],
  [{ cores: 8, gpus: 1 }, 'no node meets them all'],
  [{ where: 'Siet == "lyon"' }, 'did you mean Site?'],
  [{ isolate: true }, 'no node satisfies `isolate`'],
  [{ nodes: 2, spread: { by: 'Site', min: 2 } }, 'Site'],
])('%j can never run: %s', (fields, cause) => {
  expect(misfitOf(fields)).toContain(cause)
})
