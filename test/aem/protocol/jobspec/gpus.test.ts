import { expect, test } from 'vitest'
import { isSuitableGpu, readDescription, requirementOf } from '../../../../aem/protocol/index.ts'
import { evaluate, gpuAttributes, parseExpression, scopeOf } from '../../../../overlay/index.ts'

test.each([
  ['a100', 'NVIDIA A100-SXM4-40GB', true],
  ['a10', 'NVIDIA A100-SXM4-40GB', false],
  ['a10', 'NVIDIA A10G', false],
  ['a100', 'NVIDIA RTX A1000', false],
  ['A100_80GB', 'NVIDIA A100-SXM4-80GB', true],
  ['a100-80gb', 'NVIDIA A100-SXM4-40GB', false],
  ['rtx_3090', 'NVIDIA GeForce RTX 3090', true],
  ['rtx2080ti', 'NVIDIA GeForce RTX 2080 Ti', true],
  [3090, 'rtx3090', true],
  ['rtx 6000', 'NVIDIA RTX A6000', false],
  ['rtxa6000', 'NVIDIA RTX A6000', true],
  ['Tesla V100', 'v100', true],
  ['v100', 'TeslaV100_PCIE_32GB', true],
  ['l4, h100', 'NVIDIA H100 80GB HBM3', true],
  ['l4', 'NVIDIA L40S', false],
  ['1g.5gb', 'NVIDIA A100-SXM4-40GB MIG 1g.5gb', true],
  ['amd', 'AMD Instinct MI210', true],
  ['a100"(', 'NVIDIA A100', true],
])('whether the model %s matches %s is %s, in searches and on the node', (model, name, isMatch) => {
  const description = readDescription({ run: 'true', gpus: { model } })
  const groups = [
    { count: 1, model: 'other' },
    { count: 1, model: name },
  ]
  const my = scopeOf(gpuAttributes(groups))
  expect(isSuitableGpu(description.gpus!, { model: name })).toBe(isMatch)
  expect(evaluate(parseExpression(requirementOf(description)), { my })).toBe(isMatch)
})

test.each([
  [{ gpus: 0.5 }, 'gpus: expected a whole number'],
  [{ gpus: true }, 'gpus: expected a number, or'],
  [{ gpus: { memory: 16 } }, 'gpus.memory: expected a size of at least 1MiB'],
  [{ gpus: { model: 'a100,' } }, 'gpus.model: expected a model'],
  [{ gpus: { count: 0, model: 'a100' } }, 'needs at least 1 GPU'],
  [{ gpus: { type: 'a100' } }, 'gpus.type: no such field'],
  [{ exclusive: 'user' }, 'exclusive: expected true or false'],
])('refuses %j', (fields, message) => {
  expect(() => readDescription({ run: 'true', ...fields })).toThrow(message)
})

test.each([
  [{ count: 1 }, true],
  [{ count: 2 }, false],
  [{ count: 2, model: 'a100' }, false],
  [{ count: 2, model: '1g.5gb' }, true],
])('a MIG instance suits %j: %s', (request, suits) => {
  expect(isSuitableGpu(request, { model: 'NVIDIA A100 MIG 1g.5gb' })).toBe(suits)
})
