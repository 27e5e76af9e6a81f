import { shuffle, type Absences, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { zoneByZone } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { isLeaving } from './leaving.ts'
import { zoneOf } from './stores.ts'

/** Nodes that keep a catalog: any one of them may die. */
export const KEEPERS_COUNT = 3
/** How long one may be away until another takes its place: longer than a restart and a night's update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25

type Surroundings = Pick<DataHost, 'self' | 'nodes' | 'groups' | 'surroundings'>

/**
 * Who is to keep a new catalog with this node: two others, of other zones where there are some, and such as leave only where there are no others; or nobody, since
 * of two either would stop both.
 */
export function chooseKeepers(host: Surroundings, except: ReadonlySet<PeerId> = new Set([host.self])): PeerId[] {
  const spares = host.nodes.list().filter(({ id, state }) => state === 'alive' && !except.has(id))
  const wantedCount = KEEPERS_COUNT - except.size
  if (except.size === 1 && spares.length < wantedCount) return []
  const drawn = shuffle(spares, host.surroundings.rng).map(({ id }) => ({ id, zone: zoneOf(host, id) }))
  const zones = Array.from(except, (id) => zoneOf(host, id))
  const inOrder = (areLeaving: boolean): PeerId[] =>
    zoneByZone(
      drawn.filter(({ id }) => isLeaving(host, id) === areLeaving),
      zones,
    )
  return [...inOrder(false), ...inOrder(true)].slice(0, wantedCount)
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
 * Brings a catalog that this node leads to as many keepers as there can be, and finds another for one that is away for long, or leaves. One change at
 * a time: true where it has made one.
 */
export async function tendKeepers(
  host: Surroundings & Pick<DataHost, 'log'>,
  absences: Absences,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  change: (action: 'add' | 'remove', peer: PeerId) => Promise<void>,
): Promise<boolean> {
  const group = host.groups.list().find((one) => one.kind === kind && one.name === name)
  if (group?.role !== 'leader') return false
  const { fresh, leaving } = nextChange(host, group, (peer) => absences.awayMs(peer) > REPLACE_MS)
  if (fresh.length === 0 && leaving === undefined) return false
  await Promise.all(fresh.map((peer) => change('add', peer)))
  if (leaving !== undefined) await change('remove', leaving)
  host.log.info({ volume: name, fresh, leaving }, 'the catalog of a volume has other keepers')
  return true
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
  const going = gone ?? [...keepers].find((peer) => isLeaving(host, peer))
  // Of four no more may be away than of three.
  if (keepers.size > KEEPERS_COUNT)
    return { fresh: [], leaving: going ?? [...keepers].find((peer) => peer !== host.self) }
  if (gone === undefined && keepers.size < KEEPERS_COUNT) return { fresh: chooseKeepers(host, keepers) }
  if (going === undefined) return { fresh: [] }
  const [spare] = chooseKeepers(host, new Set([...keepers].filter((peer) => peer !== going)))
  const isBetter = spare !== undefined && spare !== going && (going === gone || !isLeaving(host, spare))
  return isBetter ? { fresh: [spare], leaving: going } : { fresh: [] }
}
