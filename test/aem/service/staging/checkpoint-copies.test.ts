import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { CheckpointFiles } from '../../../../aem/data/store/index.ts'
import type { JobView } from '../../../../aem/protocol/index.ts'
import { checkpointRoutes } from '../../../../aem/service/routes/checkpoints.ts'
import { Checkpoints } from '../../../../aem/service/staging/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { folderWith } from '../../data/folders/fixture.ts'

const IDS = ['A', 'B', 'C', 'D', 'E'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const [LOST, KEEPER, LEADER, NEWCOMER, OUTSIDER] = IDS as [string, string, string, string, string]
const jobId = 'a'.repeat(26)
const kept = [{ number: 2, attempt: 1, unitsCount: 2, keepers: [LOST, KEEPER] }]
const job = { id: jobId, controller: LOST, units: [], checkpoints: { kept } } as unknown as JobView

/** Connects the nodes, of which only `KEEPER` has the checkpoint and `OUTSIDER` is no replica. */
async function start() {
  const ask = async (from: string, to: string, path: string, init?: RequestInit): Promise<Response> => {
    if (to === LOST) throw new RoostError('PEER_UNREACHABLE', 'it is down')
    const router = checkpointRoutes(nodes.get(to) as never).onError((error) => Promise.reject(error))
    return router.fetch(new Request(`http://peer${path}`, init), { caller: { via: 'peer', peer: from } })
  }
  const nodes = new Map(
    IDS.map((self) => {
      const files = new CheckpointFiles(folderWith({}))
      const controllers = { ask: (to: string, path: string, init: RequestInit) => ask(self, to, path, init) }
      const dependencies = { self, files, controllers, view: () => job, replicasOf: () => IDS.slice(0, -1) }
      return [self, { files, checkpoints: new Checkpoints(dependencies as never) }]
    }),
  )
  for (const place of [0, 1]) {
    const bytes = Buffer.from(`unit ${place}`)
    const file = { bytes: bytes.length, sha256: sha256Of(bytes) }
    await nodes.get(KEEPER)!.files.keep({ jobId, checkpoint: 2, place }, file, (path) => writeFile(path, bytes))
  }
  return { ask, nodes }
}

test('a leader that lacks a checkpoint fetches it, and passes it on to a new replica', async () => {
  const { nodes } = await start()
  await nodes.get(LEADER)!.checkpoints.copyAgain(job, [NEWCOMER])
  for (const node of [LEADER, NEWCOMER])
    for (const place of [0, 1]) {
      const { path } = await nodes.get(node)!.files.find({ jobId, checkpoint: 2, place })
      expect(readFileSync(path, 'utf8')).toBe(`unit ${place}`)
    }
})

test('only a replica may read or pass on a checkpoint, and only one that the log names', async () => {
  const { ask, nodes } = await start()
  const offer = (from: string, checkpoint: number, place: number): Promise<Response> => {
    const saved = { unitId: `${jobId}.1.0`, checkpoint, place, bytes: 6, sha256: '0'.repeat(64), isLogged: true }
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(saved) }
    return ask(from, NEWCOMER, `/jobs/${jobId}/checkpoints`, init)
  }
  const denied = { code: 'DENIED' }
  await expect(offer(OUTSIDER, 2, 0)).rejects.toMatchObject(denied)
  await expect(offer(KEEPER, 3, 0)).rejects.toMatchObject(denied)
  await expect(offer(KEEPER, 2, 2)).rejects.toMatchObject(denied)
  await expect(ask(OUTSIDER, KEEPER, `/jobs/${jobId}/checkpoints/2/0`)).rejects.toMatchObject(denied)
  expect(await nodes.get(NEWCOMER)!.files.jobs()).toEqual([])
})
