import { createHash } from 'node:crypto'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { InputReplication } from '../../../../aem/service/staging/input-replication.ts'
import { waitForHolders, type Waiter } from '../../../../aem/execution/index.ts'
import { AbsentHolders } from '../../../../aem/service/peers/index.ts'
import { InputFiles } from '../../../../aem/data/store/index.ts'
import { SECRETS_INPUT, type JobView } from '../../../../aem/protocol/index.ts'
import { JobApi } from '../../../../aem/service/api/jobs.ts'
import { DiskCipher } from '../../../../lib/common/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const REPLICAS = ['origin', 'second', 'third']
const bytes = Buffer.from('TOKEN=1')
const input = { name: SECRETS_INPUT, bytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') }
const form = { statement: {}, files: new Map([[input.sha256, bytes]]) }
const job = {
  id: '0123456789abcdefghjkmnpqrs',
  controller: 'origin',
  inputs: [input],
  units: [{ node: 'worker' }],
} as unknown as JobView

const order = { jobId: job.id, controller: 'origin', holders: REPLICAS, inputs: [], secrets: input }

/** Returns each node's replication. The nodes have real stores, and the test may change `states`. */
function nodesWith(
  states: Record<string, 'asleep' | 'breaks' | 'down' | 'removed' | 'up'>,
): (self: string) => InputReplication {
  const [root, cipher] = [temporaryDirectory(), new DiskCipher(createRuntime(generateKey()).crypto)]
  const storeOf = (node: string): InputFiles => new InputFiles(`${root}/${node}`, cipher)
  const replicasOf = (): string[] => REPLICAS
  return (self) => {
    const ask = async (node: string, path: string): Promise<Response> => {
      if (states[node] === 'asleep') await new Promise(() => {})
      if (states[node] === 'down' || states[node] === 'removed')
        throw new RoostError('PEER_UNREACHABLE', `${node} is down`)
      if (states[node] === 'breaks')
        return new Response(new ReadableStream({ pull: (stream) => stream.error(new Error('reset')) }))
      const inputs = storeOf(node)
      if (path === '/copies')
        return inputs.write(job.id, job.inputs, new Map([[input.name, bytes]])).then(() => new Response())
      const api = new JobApi(
        { inputs, agent: { placedView: () => job }, logGroups: { replicasOf } } as never,
        {} as never,
      )
      return new Response(await api.input(job.id, input.name, { caller: { via: 'peer', peer: self } } as never))
    }
    return new InputReplication({
      self,
      inputs: storeOf(self),
      controllers: { ask },
      holders: new AbsentHolders({
        nodes: new Map(),
        trust: { isNodeRemoved: (node: string) => states[node] === 'removed' },
      } as never),
      controllerOf: () => 'third',
      replicasOf,
    })
  }
}

test('inputs do not wait for a sleeping replica, and are found after it takes over', async () => {
  const states = { third: 'asleep' } as const
  const at = nodesWith(states)
  await at('origin').copy(form, REPLICAS)
  Object.assign(states, { third: 'up', origin: 'down' })
  expect(await text(await at('worker').fetch(order as never, input.name, new AbortController().signal))).toBe('TOKEN=1')
  expect(await text(await at('third').read(job, job.inputs[0]!))).toBe('TOKEN=1')
  await expect(at('outsider').read(job, job.inputs[0]!)).rejects.toMatchObject({ code: 'DENIED' })
})

test('a replica that passes on inputs which it has missed keeps them too', async () => {
  const states = { third: 'asleep' } as const
  const at = nodesWith(states)
  await at('origin').copy(form, REPLICAS)
  Object.assign(states, { third: 'up', origin: 'down' })
  await at('third').copyAgain(job, {}, ['third'])
  Object.assign(states, { second: 'down' })
  expect(await text(await at('third').read(job, job.inputs[0]!))).toBe('TOKEN=1')
})

/** Starts a fetch of a file that only the origin has, and resolves once the unit waits for that machine. */
async function fetchWithoutOrigin(origin: 'breaks' | 'down', signal = new AbortController().signal) {
  const states: Parameters<typeof nodesWith>[0] = {}
  const at = nodesWith(states)
  await at('second').copy(form, ['second', 'origin'])
  states['origin'] = origin
  const unit: Waiter = {}
  const fetching = waitForHolders(unit, signal, async () =>
    text(await at('worker').fetch(order as never, input.name, signal)),
  )
  await expect.poll(() => unit.activity).toBe("waiting for origin to come back with the job's secrets")
  return { fetching, states, unit }
}

test.each(['down', 'breaks'] as const)('a unit waits for the only machine that has its input (%s)', async (origin) => {
  const { fetching, states, unit } = await fetchWithoutOrigin(origin)
  states['origin'] = 'up'
  expect([await fetching, unit.activity]).toEqual(['TOKEN=1', undefined])
})

test('a unit stops waiting for its input when it is cancelled, or the machine is removed', async () => {
  const cancel = new AbortController()
  const cancelled = await fetchWithoutOrigin('down', cancel.signal)
  cancel.abort()
  await expect(cancelled.fetching).rejects.toMatchObject({ code: 'CANCELLED' })

  const { fetching, states } = await fetchWithoutOrigin('down')
  states['origin'] = 'removed'
  await expect(fetching).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})

test('a unit does not wait for an input that every replica says it lacks', async () => {
  const fetching = nodesWith({})('worker').fetch(order as never, input.name, new AbortController().signal)
  await expect(fetching).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})

test.each([2, 3, 4])('a copy to %i replicas fails as soon as half of them have', async (count) => {
  const at = nodesWith({ second: 'down', third: 'down', fourth: 'asleep' })
  await expect(at('origin').copy(form, [...REPLICAS, 'fourth'].slice(0, count))).rejects.toMatchObject({
    code: 'GROUP_UNREACHABLE',
    certain: true,
  })
})
