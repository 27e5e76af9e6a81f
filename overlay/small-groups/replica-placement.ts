import { Absences, type Nodes } from '../discovery/index.ts'
import { shuffle, type PeerId, type Runtime } from '../env/index.ts'
import type { GroupAsker, Groups, GroupState } from '../replica/index.ts'

export const REPLICAS_COUNT = 3
const ASK = { timeoutMs: 20_000 } as const
/** How long a replica may be down before it is replaced. The state is small, so a replacement is cheap. */
const REPLACE_MS = 60_000
const CANDIDATES_COUNT = 8

export interface PlacementPorts {
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'rng'>
  readonly groups: Pick<Groups, 'recovery'>
  readonly nodes: Pick<Nodes, 'get' | 'list'>
  /** Returns whether a node answers and runs this plugin. Never rejects. */
  canHost(node: PeerId, name: string): Promise<boolean>
}

/** Keeps each group of a kind on three live nodes. */
export class ReplicaPlacement {
  readonly #kind: string
  readonly #ports: PlacementPorts
  readonly #absences: Absences

  constructor(kind: string, ports: PlacementPorts) {
    this.#kind = kind
    this.#ports = ports
    this.#absences = new Absences(ports)
  }

  /** Chooses the nodes that complete a group. A single replica gets two or none, because two fail twice as often as one. */
  async choose(name: string, voters: readonly PeerId[]): Promise<PeerId[]> {
    const { nodes, groups, runtime, canHost } = this.#ports
    const missingCount = REPLICAS_COUNT - voters.filter((node) => !this.#isGone(node)).length
    const neededCount = voters.length === 1 && missingCount === 2 ? 2 : 1
    if (missingCount <= 0) return []
    const eligible = nodes
      .list()
      .filter(({ id, state }) => state === 'alive' && !voters.includes(id) && !this.#isGone(id))
      .filter(({ id }) => groups.recovery?.mayHost(this.#kind, name, id) !== false)
    if (eligible.length < neededCount) return []
    const probes = shuffle(eligible, runtime.rng)
      .slice(0, CANDIDATES_COUNT)
      .map(async ({ id }) => ((await canHost(id, name)) ? [id] : []))
    const spares = (await Promise.all(probes)).flat()
    return spares.length < neededCount ? [] : spares.slice(0, missingCount)
  }

  /** Takes one step for a group that this node leads. A replacement joins before the replica that it replaces leaves. */
  async step(
    { name, configuration }: GroupState,
    group: Pick<GroupAsker<never, never, never>, 'change'>,
  ): Promise<void> {
    const { runtime, groups } = this.#ports
    const [voters, { learners }] = [configuration.voters.map(({ peer }) => peer), configuration]
    const surplus = voters.length > REPLICAS_COUNT ? voters : []
    const leaving =
      [...learners, ...surplus].find((node) => this.#isGone(node)) ?? surplus.find((node) => node !== runtime.self)
    if (leaving !== undefined)
      return group.change('remove', leaving, { ...ASK, votersCountMin: Math.min(voters.length, REPLICAS_COUNT) })
    if (learners.length > 0) return
    const joining = await this.choose(name, voters)
    await Promise.all(joining.map((node) => group.change('add', node, ASK)))
    const retiring = voters.find((node) => groups.recovery?.retiring.has(node))
    const upCount = voters.filter((node) => node !== retiring && this.#absences.awayMs(node) === 0).length
    if (retiring !== undefined && joining.length === 0 && 2 * upCount > voters.length - 1)
      await group.change('remove', retiring, ASK)
  }

  #isGone(node: PeerId): boolean {
    return this.#ports.groups.recovery?.retiring.has(node) === true || this.#absences.awayMs(node) > REPLACE_MS
  }
}
