import { expect, test } from 'vitest'
import { parseJobTexts } from '../../../../aem/description/index.ts'
import {
  applyQueue,
  readDescription,
  requirementOf,
  requireWithinQueue,
  type JobDescription,
  type JobFields,
} from '../../../../aem/protocol/index.ts'
import type { NamedQueue } from '../../../../overlay/index.ts'

const GIB = 2 ** 30
const QUEUE: NamedQueue = {
  name: 'gpu',
  where: 'Gpus > 0 || Big',
  rank: 'Gpus',
  priority: 5,
  allow: ['group:ml'],
  defaultCores: 2,
  defaultGpus: 1,
  defaultMemoryBytes: GIB,
  maxTimeMs: 60_000,
  maxCores: 4,
  maxMemoryBytes: 2 * GIB,
  maxGpus: 2,
  maxNodes: 2,
}
const ports = { namedQueues: () => [QUEUE], groupsOf: (member: string) => (member === 'ann' ? ['ml'] : []) }

function jobOf(fields: JobFields = {}): JobDescription {
  return readDescription(applyQueue({ run: 'true', ...fields }, QUEUE))
}

test('a queue fills in only what a job leaves open, and its condition holds beside `where`', () => {
  expect(jobOf()).toMatchObject({
    rank: 'Gpus',
    priority: 5,
    cores: 2,
    gpus: { count: 1 },
    memoryBytes: GIB,
    limits: { timeMs: 60_000, memoryBytes: 2 * GIB },
  })
  const own = jobOf({ rank: 'Cores', priority: 0, cores: 1, gpus: 0, where: 'A || B', limits: { time: 5 } })
  expect(own).toMatchObject({ rank: 'Cores', priority: 0, cores: 1, limits: { timeMs: 5_000 } })
  expect(requirementOf(own).replaceAll('\n', '')).toBe('(Gpus > 0 || Big) && (A || B)')
  expect(() => requireWithinQueue(ports, 'ann', own)).not.toThrow()
})

test.each<[JobFields, string]>([
  [{ limits: { time: 61 } }, 'time to 60 s, but the job asks for 61 s'],
  [{ nodes: 3 }, 'nodes to 2'],
  [{ cores: 5 }, 'cores to 4'],
  [{ exclusive: true }, 'cores to 4'],
  [{ memory: '3GiB' }, 'memory to 2GiB'],
  [{ memory: '1GiB', limits: { memory: '3GiB' } }, 'memory to 2GiB'],
  [{ gpus: 3 }, 'GPUs to 2'],
  [{ priority: 6 }, 'priority to 5'],
])('a queue refuses %j', (fields, message) => {
  expect(() => requireWithinQueue(ports, 'ann', jobOf(fields))).toThrow(message)
})

test('a queue refuses other members, and a job without its condition or limits', () => {
  expect(() => requireWithinQueue(ports, 'bob', jobOf())).toThrow('may not use')
  expect(() => requireWithinQueue(ports, 'ann', { ...jobOf(), queue: { name: 'gpu' } })).toThrow('condition')
  expect(() => requireWithinQueue(ports, 'ann', { ...jobOf(), limits: {} })).toThrow('limits time')
})

test('a change is checked only for what it raises', () => {
  const before = jobOf({ cores: 8, limits: { time: 5 } })
  expect(() => requireWithinQueue(ports, 'ann', jobOf({ cores: 6 }), before)).not.toThrow()
  expect(() => requireWithinQueue(ports, 'ann', jobOf({ cores: 9 }), before)).toThrow('cores')
  expect(() =>
    requireWithinQueue({ ...ports, namedQueues: () => [] }, 'ann', { ...before, cores: 1 }, before),
  ).not.toThrow()
})

function scriptOf(directive: string) {
  return parseJobTexts(`#!/bin/sh\n${directive}\ntrue\n`, 'job.sh', undefined, { queues: () => [QUEUE] })[0]!
}

test.each(['#SBATCH -p', '#PBS -q', '#BSUB -q', '#$ -q'])('`%s` selects a queue only if it is defined', (option) => {
  const [defined, other] = [scriptOf(`${option} gpu`), scriptOf(`${option} long`)]
  expect(defined.description.queue).toEqual({ name: 'gpu' })
  expect(other.description.queue).toBeUndefined()
  expect(other.notes).toHaveLength(defined.notes.length + 1)
})

test.each([
  ['', { cores: 2, priority: 5 }],
  ['-c 1 --nice=5', { cores: 1, priority: 0 }],
  ['-N 1 -n 3 --priority=top', { cores: 3, priority: 5 }],
])('a script with `-p gpu %s` gets %j', (options, expected) => {
  expect(jobOf(scriptOf(`#SBATCH -p gpu ${options}`).raw as JobFields)).toMatchObject(expected)
})
