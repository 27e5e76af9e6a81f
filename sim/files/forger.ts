import { CAPABILITY_MS, CLOCKS_APART_MS, signCapability, type Capability } from '../../xfs/protocol/index.ts'
import { digestOf } from './object-disk.ts'
import type { FileDaemon } from './file-machine.ts'
import type { FilesGrid } from './files-grid.ts'

/** The time for all stores to learn of a new epoch or new catalog replicas. */
const PROPAGATION_MS = 70_000
const EXPIRED = 'that has expired'
/** A self-signed capability, which is valid if its holder is a catalog replica. */
const OWN = 'that its holder has signed'

/**
 * Tries to store an object with invalid capabilities: another node's, a read-only one, an altered one, an expired one
 * and a self-signed one. Describes the first that the store accepts, if any.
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
    [EXPIRED]: signCapability(grant, { self, crypto }),
    [OWN]: signCapability({ ...grant, untilMs: overMs + CAPABILITY_MS }, thief.runtime),
  }
  const isExpired = (): boolean => store.runtime.wallMs > overMs + CLOCKS_APART_MS
  for (const [what, capability] of Object.entries(tried)) {
    const wasExpired = isExpired()
    if (!(await isTaken(capability, thief, store))) continue
    if (what === OWN && grid.hasKept(thief.self)) continue
    // The store's clock may have been set back for part of the request, which makes the expired capability valid again.
    if (what !== EXPIRED || (wasExpired && isExpired()))
      return `${store.self} accepted an object with a capability ${what}`
  }
  return undefined
}

/**
 * Tries to store an object with lapsed rights: a revoked capability, and one self-signed by each node that is not (or
 * no longer) a catalog replica. Describes the first that is accepted. No faults may be injected meanwhile.
 */
export async function forgeFormer(daemons: readonly FileDaemon[]): Promise<string | undefined> {
  const [owner, holder] = daemons as [FileDaemon, FileDaemon]
  const replicas = (): string[] =>
    daemons
      .flatMap(({ groups }) => groups.list())
      .flatMap(({ role, configuration }) => (role === 'leader' ? configuration.voters.map(({ peer }) => peer) : []))
  const revoked = await holder.volume.capability('write')
  await owner.volume.execute('done', { type: 'revoke' })
  const before = replicas()
  await owner.sleep(PROPAGATION_MS)
  if (await isTaken(revoked, holder, owner))
    return `${owner.self} accepted an object with a capability that was revoked`
  const { id, epoch = 0 } = await owner.volume.query('volume', { type: 'volume' })
  for (const thief of daemons.filter(({ self }) => ![...before, ...replicas()].includes(self))) {
    const untilMs = Math.floor(thief.runtime.wallMs) + CAPABILITY_MS
    const own = signCapability({ volume: id, right: 'write', holder: thief.self, untilMs, epoch }, thief.runtime)
    for (const store of daemons)
      if (store !== thief && (await isTaken(own, thief, store)))
        return `${store.self} accepted a capability signed by ${thief.self}, which is not a catalog replica`
  }
  return undefined
}

/** Reports whether a store accepts a put with this capability. An unreachable store counts as a refusal. */
function isTaken(capability: Capability, thief: FileDaemon, store: FileDaemon): Promise<boolean> {
  const bytes = Uint8Array.of(1)
  return thief.objects
    .put(store.self, { volume: capability.volume, hash: digestOf(bytes) }, bytes, { capability })
    .then(
      () => true,
      () => false,
    )
}
