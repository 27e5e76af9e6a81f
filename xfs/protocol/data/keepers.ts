import { shuffle, type Absences, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { zoneByZone } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { zoneOf } from './stores.ts'

/** Nodes that keep a catalog: any one of them may die. */
export const KEEPERS_COUNT = 3
/** How long one may be away until another takes its place: longer than a restart and a night's update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25

type Surroundings = Pick<DataHost, 'self' | 'nodes' | 'groups' | 'surroundings'>

/** Who is to keep a new catalog with this node: two others, of other zones where there are some; or nobody, since of two either would stop both. */
export function chooseKeepers(host: Surroundings, except: ReadonlySet<PeerId> = new Set([host.self])): PeerId[] {
  const spares = host.nodes.list().filter(({ id, state }) => state === 'alive' && !except.has(id))
  const wantedCount = KEEPERS_COUNT - except.size
  if (except.size === 1 && spares.length < wantedCount) return []
  const drawn = shuffle(spares, host.surroundings.rng).map(({ id }) => ({ id, zone: zoneOf(host, id) }))
  return zoneByZone(
    drawn,
    Array.from(except, (id) => zoneOf(host, id)),
  ).slice(0, wantedCount)
}

/** Resolves once all count who were named, or after so long. */
export async function joined(
  { groups, surroundings, sleep }: Pick<DataHost, 'groups' | 'surroundings' | 'sleep'>,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  timeoutMs: number,
): Promise<void> {
  const untilMs = surroundings.nowMs + timeoutMs
  const isWhole = (): boolean => {
    const group = groups.list().find((one) => one.kind === kind && one.name === name)
    return group === undefined || group.configuration.learners.length === 0
  }
  while (!isWhole() && surroundings.nowMs < untilMs) await sleep(POLL_MS)
}

/**
 * Brings a catalog that this node leads to as many keepers as there can be, and finds another for one that is away for long. One change at
 * a time.
 */
export async function tendKeepers(
  host: Surroundings & Pick<DataHost, 'log'>,
  absences: Absences,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  change: (action: 'add' | 'remove', peer: PeerId) => Promise<void>,
): Promise<void> {
  const group = host.groups.list().find((one) => one.kind === kind && one.name === name)
  if (group?.role !== 'leader') return
  const { fresh, leaving } = nextChange(host, group, (peer) => absences.awayMs(peer) > REPLACE_MS)
  if (fresh.length === 0 && leaving === undefined) return
  await Promise.all(fresh.map((peer) => change('add', peer)))
  if (leaving !== undefined) await change('remove', leaving)
  host.log.info({ volume: name, fresh, leaving }, 'the catalog of a volume has other keepers')
}

function nextChange(
  host: Surroundings,
  { configuration: { voters, learners } }: GroupState,
  isGone: (peer: PeerId) => boolean,
): { readonly fresh: readonly PeerId[]; readonly leaving?: PeerId | undefined } {
  // Somebody is coming in already, unless he has died on the way.
  if (learners.length > 0) return { fresh: [], leaving: learners.find((peer) => isGone(peer)) }
  const keepers = new Set(voters.map(({ peer }) => peer))
  const gone = [...keepers].find((peer) => isGone(peer))
  // Of four no more may be away than of three.
  if (keepers.size > KEEPERS_COUNT)
    return { fresh: [], leaving: gone ?? [...keepers].find((peer) => peer !== host.self) }
  if (gone === undefined) return { fresh: keepers.size < KEEPERS_COUNT ? chooseKeepers(host, keepers) : [] }
  const [spare] = chooseKeepers(host, new Set([...keepers].filter((peer) => peer !== gone)))
  return spare === undefined || spare === gone ? { fresh: [] } : { fresh: [spare], leaving: gone }
}
