import { checkConcurrency, checkStorage } from '../checks.ts'
import { isOk, type Operation } from '../history.ts'
import { insist } from '../patience.ts'
import { unless } from '../versions.ts'
import type { Context, Workload } from '../workload.ts'

const CORES_COUNT = 2
const FILE_BYTES = 40 * 1_024
/** The number of files that fit into the storage quota. */
const FILES_COUNT = 2
const OWN_FILES = '/xfs/files/own'

/** One member keeps running into a storage quota and making room again. Their jobs must stay within a quota of cores. */
export async function quotas({ grid, history }: Context): Promise<Workload> {
  const { admin, limited: member, members, marks } = grid
  const user = `user${members.length}`
  const storage = `${((FILES_COUNT + 0.5) * FILE_BYTES) / 1_024}KiB`
  await admin.roost('vo', 'quota', 'set', user, '--cores', String(CORES_COUNT), '--storage', storage)
  // A limit binds a machine only once it has arrived there.
  for (const each of members)
    await insist(async () => {
      const known = String(await each.request('GET', '/vo/quotas'))
      if (!known.includes(user)) throw new Error(`${each.name} does not know the quota: ${known}`)
    })
  await member.call('POST', '/volumes', { name: 'own' })

  const write = (key: string): Promise<Operation> =>
    history.record(member, { kind: 'quota.write', key }, async () => {
      await member.request('PUT', `${OWN_FILES}/${key}`, Buffer.alloc(FILE_BYTES, key))
    })

  async function makeRoom(): Promise<void> {
    const listing = await history.record(member, { kind: 'quota.list', key: '/' }, () =>
      member.call('GET', '/xfs/volumes/own/names?path=/'),
    )
    for (const key of listing.result?.names ?? [])
      await history.record(member, { kind: 'quota.remove', key }, async () => {
        await unless(['ENOENT'], member.request('DELETE', `${OWN_FILES}/${key}`))
      })
  }

  async function step(turn: number): Promise<boolean> {
    const written = await write(`file-${turn}`)
    if (written.code === 'EDQUOT') await makeRoom()
    return isOk(written)
  }

  return {
    clients: [{ member, pauseMs: 3_000, step }],
    *check() {
      yield* checkStorage(history.all('quota.write'), history.all('quota.remove'), FILES_COUNT)
      yield* checkConcurrency(marks.read(`job-${member.name}-`), CORES_COUNT)
    },
    async plant() {
      await admin.roost('vo', 'quota', 'set', user, '--storage', '1GiB')
      for (let count = 0; count <= FILES_COUNT; count++)
        await insist(async () => {
          const written = await write(`planted-${count}`)
          if (!isOk(written)) throw new Error(written.message)
        })
    },
  }
}
