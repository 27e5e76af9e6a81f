import { CAPABILITY_MS, CLOCKS_APART_MS, signCapability, type Capability } from '../../xfs/protocol/index.ts'
import { digestOf } from './object-disk.ts'
import type { FileDaemon } from './file-machine.ts'
import type { FilesGrid } from './files-grid.ts'

/** By when all stores know of a new epoch, and of other keepers. */
const HEARD_MS = 70_000
const OVER = 'that is over'
/** It is a good one from who keeps the catalog. */
const OWN = 'that its holder has signed'

/**
 * Puts an object at a store with what gives no right to that: the word that another node was given, one that was for reading, one that was changed, one
 * that is over, and the thief's own word. Gives the first that was taken, in words.
 */
export async function forge(
  { thief, other, store }: Readonly<Record<'thief' | 'other' | 'store', FileDaemon>>,
  grid: Pick<FilesGrid, 'hasKept'>,
): Promise<string | undefined> {
  const { id } = await thief.volume.known()
  const [foreign, reading] = await Promise.all([other.volume.capability('write'), thief.volume.capability('read')])
  const { self, crypto } = other.runtime
  const overMs = Math.floor(store.runtime.wallMs) - CLOCKS_APART_MS - 1_000
  const grant = { volume: id, right: 'write', holder: thief.self, untilMs: overMs } as const
  const tried: Readonly<Record<string, Capability>> = {
    'of another node': foreign,
    'for reading': reading,
    'that was changed': { ...foreign, holder: thief.self },
    [OVER]: signCapability(grant, { self, crypto }),
    [OWN]: signCapability({ ...grant, untilMs: overMs + CAPABILITY_MS }, thief.runtime),
  }
  for (const [what, capability] of Object.entries(tried)) {
    if (!(await isTaken(capability, thief, store))) continue
    if (what === OWN && grid.hasKept(thief.self)) continue
    // Its clock may have been set back meanwhile.
    if (what !== OVER || store.runtime.wallMs > overMs + CLOCKS_APART_MS)
      return `${store.self} took an object by a capability ${what}`
  }
  return undefined
}

/**
 * The same with what once gave a right, some time after it has ended: a capability that the owner of the volume has revoked, and the own word of each
 * who does not keep the catalog, be it no more. Nothing else is to go wrong meanwhile.
 */
export async function forgeFormer(daemons: readonly FileDaemon[]): Promise<string | undefined> {
  const [owner, holder] = daemons as [FileDaemon, FileDaemon]
  const keepers = (): string[] =>
    daemons
      .flatMap(({ groups }) => groups.list())
      .flatMap(({ role, configuration }) => (role === 'leader' ? configuration.voters.map(({ peer }) => peer) : []))
  const revoked = await holder.volume.capability('write')
  await owner.volume.execute('done', { type: 'revoke' })
  const before = keepers()
  await owner.sleep(HEARD_MS)
  if (await isTaken(revoked, holder, owner)) return `${owner.self} took an object by a capability that was revoked`
  const { id, epoch = 0 } = await owner.volume.query('volume', { type: 'volume' })
  for (const thief of daemons.filter(({ self }) => ![...before, ...keepers()].includes(self))) {
    const untilMs = Math.floor(thief.runtime.wallMs) + CAPABILITY_MS
    const own = signCapability({ volume: id, right: 'write', holder: thief.self, untilMs, epoch }, thief.runtime)
    for (const store of daemons)
      if (store !== thief && (await isTaken(own, thief, store)))
        return `${store.self} took an object by the word of ${thief.self}, who does not keep the catalog now`
  }
  return undefined
}

/** False also where the store was not reached. */
function isTaken(capability: Capability, thief: FileDaemon, store: FileDaemon): Promise<boolean> {
  const bytes = Uint8Array.of(1)
  return thief.objects
    .put(store.self, { volume: capability.volume, hash: digestOf(bytes) }, bytes, { capability })
    .then(
      () => true,
      () => false,
    )
}
