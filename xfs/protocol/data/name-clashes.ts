import { asRoostError, backoffMs, RoostError, runTask, splitGroupId, type PeerId } from '../../../overlay/index.ts'
import { catalogReply, type CatalogCommand, type CatalogQuery, type CatalogReply } from '../catalog/index.ts'
import { derivedNameOf, volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import { FIND_MS, VOLUMES_KIND, type Route } from './volume-client.ts'

/**
 * Machines that cannot reach each other can each create a catalog with the same name. Once both are in the directory,
 * every node gives the name to the older volume, and serves each volume under a name derived from its id. Nothing is
 * stored, because all nodes decide alike from what the catalogs record.
 *
 * A node that has a replica of a younger one refuses the name. Its programs have meant that volume until now, and a
 * catalog that merely claims to be older must not get their writes.
 */

/** The range of intervals between searches. They start again from the shortest when a node returns. */
const SEARCH_MS_MIN = 3_000
const SEARCH_MS_MAX = 600_000
/** The longest interval while two volumes have one name, and so how late the removal of one is noticed. */
const CLASH_MS = 10_000

/** One of the catalogs that share a name. */
interface Rival {
  readonly group: string
  readonly current?: { readonly id: VolumeId; readonly owner: PeerId; readonly createdMs: number } | undefined
  /** The ids of its trashed and current volumes, oldest first. */
  readonly ids: readonly VolumeId[]
}

export interface NameClash {
  readonly name: string
  /** The volumes under their derived names. The first has the shared name too. */
  readonly volumes: readonly { readonly name: string; readonly owner: PeerId }[]
}

/** Finds the names that several catalogs have, and decides which catalog each name leads to. */
export class NameClashes {
  readonly #host: Pick<DataHost, 'groups' | 'nodes' | 'runtime' | 'log' | 'sleep'>
  /** The catalogs of each shared name, with the one that has the name first. */
  #rivals: ReadonlyMap<string, readonly Rival[]> = new Map()
  #routes: ReadonlyMap<string, Route> = new Map()
  #searching: Promise<void> | undefined

  constructor(host: Pick<DataHost, 'groups' | 'nodes' | 'runtime' | 'log' | 'sleep'>) {
    this.#host = host
  }

  /** Searches now and then, for as long as the node runs and `isNeeded` says that it uses volumes. */
  async run(isNeeded: () => boolean): Promise<void> {
    const { nodes, runtime } = this.#host
    const alive = new Set<PeerId>()
    let [searchesCount, searchedMs] = [0, -Infinity]
    const unwatch = nodes.watch(({ id, state }) => {
      if (state === 'alive' && !alive.has(id)) searchesCount = 0
      if (state === 'alive') alive.add(id)
      else alive.delete(id)
    })
    await runTask(this.#host, { name: 'volume name check', intervalMs: SEARCH_MS_MIN }, async () => {
      const restMs = backoffMs(searchesCount, SEARCH_MS_MIN, this.list().length > 0 ? CLASH_MS : SEARCH_MS_MAX)
      if (runtime.nowMs < searchedMs + restMs || !isNeeded()) return 'idle'
      searchesCount++
      searchedMs = runtime.nowMs
      return this.search()
    })
    unwatch()
  }

  /** Reads the directory, and asks the catalogs of shared names what they hold. */
  search(): Promise<void> {
    return (this.#searching ??= this.#search().finally(() => (this.#searching = undefined)))
  }

  /** Lists the names that several current volumes have. */
  list(): NameClash[] {
    return [...this.#rivals].flatMap(([name, rivals]) => {
      const current = rivals.flatMap((rival) => rival.current ?? [])
      const volumes = current.map(({ id, owner }) => ({ name: derivedNameOf(id), owner }))
      return volumes.length > 1 ? { name, volumes } : []
    })
  }

  /** Returns where a name leads, if it is shared or derived. */
  routeOf(name: string): Route | undefined {
    return this.#routes.get(name)
  }

  /** Returns a name that leads to a volume's catalog. */
  nameOf(id: VolumeId): string {
    const name = volumeNameOf(id)
    const rival = this.#rivals.get(name)?.find(({ ids }) => ids.includes(id))
    return rival && !this.#leadsTo(name, rival.group) ? derivedNameOf(id) : name
  }

  /** Returns a name that leads to this node's replica of a catalog. */
  localNameOf(name: string): string {
    const rival = this.#rivals.get(name)?.find(({ group }) => group === this.#localGroupOf(name))
    return rival && !this.#leadsTo(name, rival.group) ? derivedNamesOf(rival).at(-1)! : name
  }

  /** Lists one derived name for each catalog that does not have its own name. */
  derivedNames(): string[] {
    return [...this.#rivals].flatMap(([name, rivals]) =>
      rivals.flatMap((rival) => (this.#leadsTo(name, rival.group) ? [] : derivedNamesOf(rival).slice(-1))),
    )
  }

  #leadsTo(name: string, group: string): boolean {
    const route = this.#routes.get(name)
    return route?.group === group && !route.refusal
  }

  #localGroupOf(name: string): string | undefined {
    return this.#host.groups.list().find((group) => group.kind === VOLUMES_KIND && group.name === name)?.id
  }

  async #search(): Promise<void> {
    const { groups } = this.#host
    // A catalog that is away keeps its place, so that a name does not change its meaning with every outage.
    const shared = new Map([...this.#rivals].map(([name, rivals]) => [name, rivals.map(({ group }) => group)]))
    const onShared = (name: string, ids: readonly string[]): void =>
      void shared.set(name, [...new Set([...(shared.get(name) ?? []), ...ids])])
    const taken = await groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS, onShared })
    const found = await Promise.all(
      [...shared].map(async ([name, ids]) => [name, await this.#rank(name, ids)] as const),
    )
    this.#rivals = new Map(found.filter(([, rivals]) => rivals.length > 1))
    const routes = new Map<string, Route>()
    for (const [name, rivals] of this.#rivals) {
      for (const rival of rivals)
        for (const derived of derivedNamesOf(rival))
          if (!taken.includes(derived)) routes.set(derived, { name, group: rival.group })
      const displaced = rivals.slice(1).find(({ group, current }) => current && group === this.#localGroupOf(name))
      routes.set(name, {
        name,
        group: rivals[0]!.group,
        ...(displaced && { refusal: ambiguous(name, displaced, rivals) }),
      })
    }
    this.#routes = routes
  }

  /** Sorts catalogs by the age of their volumes. Those without one come last. */
  async #rank(name: string, ids: readonly string[]): Promise<Rival[]> {
    // A recovery has chosen one catalog for good, and its generations are no rivals.
    if (this.#host.groups.recovery?.rebuildOf(`${VOLUMES_KIND}.${name}`)) return []
    if (ids.some((id) => splitGroupId(id).isRebuilt)) return []
    const rivals = await Promise.all(ids.toSorted().map((id) => this.#ask(name, id)))
    const createdMs = ({ current }: Rival): number => current?.createdMs ?? Number.MAX_SAFE_INTEGER
    return rivals.flatMap((rival) => rival ?? []).sort((one, other) => createdMs(one) - createdMs(other))
  }

  async #ask(name: string, group: string): Promise<Rival | undefined> {
    const { groups, log } = this.#host
    const client = groups.client<CatalogCommand, CatalogReply, CatalogQuery>(VOLUMES_KIND, name, catalogReply, {
      id: group,
    })
    try {
      const reply = await client.read({ type: 'trashed-volumes' }, { timeoutMs: FIND_MS })
      if (reply.type !== 'trashed-volumes') return undefined
      const { volumes, current } = reply
      const ids = [...volumes, ...(current ? [current] : [])].map(({ id }) => id)
      return ids.every((id) => volumeNameOf(id) === name) ? { group, current, ids } : undefined
    } catch (thrown) {
      const error = asRoostError(thrown)
      log.debug({ group, error }, 'a catalog with a shared name did not answer')
      return error.code === 'GROUP_DISSOLVED' ? undefined : this.#rivals.get(name)?.find((one) => one.group === group)
    }
  }
}

/** A catalog without volumes needs a name too, to be dissolved. */
function derivedNamesOf({ group, ids }: Rival): string[] {
  return (ids.length > 0 ? ids : [`${splitGroupId(group).name}-${group.slice(-12)}`]).map(derivedNameOf)
}

function ambiguous(name: string, own: Rival, [first]: readonly Rival[]): RoostError {
  const [here, there] = [own, first!].map((rival) => derivedNamesOf(rival).at(-1))
  return new RoostError('CONFLICT', `two volumes have the name ${name}, and this machine has used the younger one`, {
    hint: `call that ${here} and the other ${there}; once one is removed, ${name} means the remaining one`,
  })
}
