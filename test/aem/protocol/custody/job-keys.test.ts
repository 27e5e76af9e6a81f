import { expect, test } from 'vitest'
import { JobKeys } from '../../../../aem/protocol/custody/index.ts'
import { jobIdOf, wholeBodyOf, type KeyWrap } from '../../../../aem/protocol/index.ts'
import { sealBody, sealCipherOf } from '../../../../aem/secrets/index.ts'
import { createRuntime, generateKey, pairSecretsOf } from '../../../../node/keys/index.ts'
import type { PeerId, Plain } from '../../../../overlay/index.ts'

const OWNER = generateKey().id

/** Node 0 is the submit node, 1 a replica outside the job's `where`, and the others match it. */
function gridOf(count: number) {
  const identities = Array.from({ length: count }, generateKey)
  const ids = identities.map(({ id }) => id)
  const down = new Set<PeerId>()
  const list = () =>
    ids.map((id, index) => ({
      id,
      state: down.has(id) ? 'dead' : 'alive',
      attributes: { JobFormat: 7, JobCores: 1, Cores: 1, Site: index < 2 ? 'office' : 'lab' },
    }))
  const ciphers = identities.map((key) => sealCipherOf(key.id, pairSecretsOf(key)))
  const nodes: JobKeys[] = identities.map((key, index) => {
    const context = {
      runtime: createRuntime(key),
      nameOf: (id: PeerId) => `n${ids.indexOf(id)}`,
      ask: (to: PeerId, request: never) => nodes[ids.indexOf(to)]!.answer(request),
    }
    const ports = {
      sealCipher: ciphers[index],
      check: ({ signer, statement }: any) => ({ owner: signer, body: statement.body }),
      ownersOf: () => [],
      heirOf: () => undefined,
      nodes: { list, get: (id: PeerId) => list()[ids.indexOf(id)], find: async () => ({ candidates: [] }) },
    }
    return new JobKeys(context as never, ports as never)
  })
  const sign = (body: Plain, signer = OWNER, atMs = Date.now()) => ({ signer, statement: { body, atMs } })
  const { body, key } = sealBody({
    controller: ids[0],
    description: { run: 'true', where: 'Site == "lab"' },
    inputs: [],
  })
  const job = { owner: OWNER, body, statement: sign(body) }
  const jobId = jobIdOf(job.statement, createRuntime(identities[0]!).crypto)
  const opens = (index: number, wrap?: KeyWrap): boolean => wholeBodyOf(job, [wrap!], ciphers[index]) !== undefined
  const share = async (...replicas: number[]) => ({
    ...job,
    wraps: await nodes[0]!.share(
      job,
      key,
      replicas.map((index) => ids[index]!),
    ),
  })
  return { ids, nodes, down, sign, jobId, opens, share }
}

test('the key goes to permitted replicas, and to 16 further nodes only if a replica is not permitted', async () => {
  const { ids, down, share } = gridOf(21)
  const readers = async (...replicas: number[]) => (await share(...replicas)).wraps.map(({ to }) => ids.indexOf(to))
  expect(await readers(0, 2, 3)).toEqual([0, 2, 3])
  down.add(ids[3]!)
  expect(await readers(0, 1, 2)).toEqual([0, 2, ...Array.from({ length: 16 }, (_, index) => 4 + index)])
})

test('a controller without the key gets it only for a node that may read the job', async () => {
  const { ids, nodes, down, sign, jobId, opens, share } = gridOf(4)
  const [job, bystander] = [await share(0, 2), nodes[1]!]
  const wrap = await bystander.wrapFor(job, ids[3]!)
  expect([opens(3, wrap), opens(1, wrap)]).toEqual([true, false])
  await expect(bystander.wrapFor(job, ids[1]!)).rejects.toThrow('n1 may not read the job')

  const reading = { jobId, via: ids[1] }
  for (const invalid of [sign(reading, ids[1]), sign({ ...reading, via: ids[3] }), sign(reading, OWNER, 0)])
    await expect(bystander.wrapFor(job, ids[1]!, invalid)).rejects.toThrow('n1 may not read the job')
  expect(opens(1, await bystander.wrapFor(job, ids[1]!, sign(reading)))).toBe(true)

  down.add(ids[0]!).add(ids[2]!)
  await expect(bystander.wrapFor(job, ids[1]!)).rejects.toThrow('no machine that has it answers; start n0 or n2')
  down.delete(ids[2]!)
  const update = sign({ jobId, revision: 1, changes: { where: 'true' } })
  expect(opens(1, await bystander.wrapFor({ ...job, update }, ids[1]!))).toBe(true)
})
