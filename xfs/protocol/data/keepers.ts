import { shuffle, type Absences, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { zoneByZone } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { leavingAmong } from './leaving.ts'
import { zoneOf, type Stores } from './stores.ts'
import type { Volume } from './volumes.ts'

/** Nodes that keep a catalog: any one of them may die. */
export const KEEPERS_COUNT = 3
/** How long one may be away until another takes its place: longer than a restart and a night's update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25

type Runtime = Pick<DataHost, 'self' | 'nodes' | 'groups' | 'runtime'>

/** Who is to keep a new catalog with this node: two others, of other zones where there are some; or nobody, since of two either would stop both. */
export function chooseKeepers(
  host: Runtime,
  except: ReadonlySet<PeerId> = new Set([host.self]),
  among: readonly { readonly id: PeerId }[] = host.nodes.list(),
): PeerId[] {
  const spares = among.filter(({ id }) => host.nodes.get(id)?.state === 'alive' && !except.has(id))
  const wantedCount = KEEPERS_COUNT - except.size
  if (except.size === 1 && spares.length < wantedCount) return []
  const drawn = shuffle(spares, host.runtime.rng).map(({ id }) => ({ id, zone: zoneOf(host, id) }))
  return zoneByZone(
    drawn,
    Array.from(except, (id) => zoneOf(host, id)),
  ).slice(0, wantedCount)
}

/** Resolves once all count who were named, or after so long. */
export async function joined(
  { groups, runtime, sleep }: Pick<DataHost, 'groups' | 'runtime' | 'sleep'>,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  timeoutMs: number,
): Promise<void> {
  const untilMs = runtime.nowMs + timeoutMs
  const isComplete = (): boolean => {
    const group = groups.list().find((one) => one.kind === kind && one.name === name)
    return group === undefined || group.configuration.learners.length === 0
  }
  while (!isComplete() && runtime.nowMs < untilMs) await sleep(POLL_MS)
}

export interface KeepersCare {
  readonly host: Runtime & Pick<DataHost, 'log'>
  readonly absences: Absences
  readonly stores: Stores
}

interface Change {
  readonly fresh: readonly PeerId[]
  readonly going?: PeerId | undefined
}
const NO_CHANGE: Change = { fresh: [] }

/**
 * Brings a catalog that this node leads to as many keepers as there can be, and finds another for one that is away for long, or leaves. One change at
 * a time: true where it has made one.
 */
export async function tendKeepers(
  care: KeepersCare,
  volume: Pick<Volume, 'name' | 'group' | 'change'>,
): Promise<boolean> {
  const { host } = care
  const { group, name } = volume
  if (group?.role !== 'leader') return false
  const { fresh, going } = await nextChange(care, group)
  if (fresh.length === 0 && going === undefined) return false
  await Promise.all(fresh.map((peer) => volume.change('add', peer)))
  // One hands on to one; a catalog that has had three is never left with fewer.
  const leftCountMin = group.configuration.voters.length < KEEPERS_COUNT ? 1 : KEEPERS_COUNT
  if (going !== undefined) await volume.change('remove', going, leftCountMin)
  host.log.info({ volume: name, fresh, going }, 'the catalog of a volume has other keepers')
  return true
}

async function nextChange(
  { host, absences, stores }: KeepersCare,
  { configuration: { voters, learners } }: GroupState,
): Promise<Change> {
  const isGone = (peer: PeerId): boolean => absences.awayMs(peer) > REPLACE_MS
  // Somebody is coming in already, unless he has died on the way.
  if (learners.length > 0) return { fresh: [], going: learners.find(isGone) }
  const keepers = new Set(voters.map(({ peer }) => peer))
  const gone = [...keepers].find(isGone)
  const more = gone === undefined && keepers.size < KEEPERS_COUNT ? chooseKeepers(host, keepers) : []
  if (more.length > 0) return { fresh: more }
  const [going] = gone === undefined ? await leavingAmong(host, keepers) : [gone]
  // Of four no more may be away than of three.
  if (keepers.size > KEEPERS_COUNT)
    return { fresh: [], going: going ?? [...keepers].find((peer) => peer !== host.self) }
  if (going === undefined) return NO_CHANGE
  // For one that is gone anybody is better; for one that leaves only who has room, and so stays.
  const among = going === gone ? host.nodes.list() : await stores.renew().then(() => stores.offers())
  const staying = new Set([...keepers].filter((peer) => peer !== going))
  const [spare] = chooseKeepers(
    host,
    staying,
    among.filter(({ id }) => id !== going),
  )
  if (spare !== undefined) return { fresh: [spare], going }
  // Of two either would stop both.
  return keepers.size === 2 ? { fresh: [], going } : NO_CHANGE
}
