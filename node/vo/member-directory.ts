import { RoostError, type PeerId, type Roster, type RosterView, type NamedQueue } from '../../overlay/index.ts'
import type { Member, MemberProfile, Members } from '../../overlay/contract/index.ts'

/** The shortest prefix or suffix that selects an id. */
const ID_PART_CHARS_MIN = 6

/** Looks up members' names, roles and groups in the roster. */
export class MemberDirectory implements Members {
  readonly #roster: Pick<Roster, 'view' | 'watch'>
  #index: { readonly view: RosterView; readonly groups: ReadonlyMap<PeerId, readonly string[]> } | undefined

  constructor(roster: Pick<Roster, 'view' | 'watch'>) {
    this.#roster = roster
  }

  get(id: string): MemberProfile | undefined {
    const member = this.#roster.view.members.get(id)
    return member && this.profileOf(member)
  }

  list(): MemberProfile[] {
    return [...this.#roster.view.members.values()].map((member) => this.profileOf(member))
  }

  ownersOf(node: PeerId): string[] {
    return [...(this.#roster.view.nodes.get(node)?.owners ?? [])].filter((owner) => owner !== undefined)
  }

  usesNode(member: string, node: PeerId): boolean {
    const { view } = this.#roster
    return (
      this.ownersOf(node).includes(member) ||
      view.keyHoldersOf(member).some(({ act, logout }) => act?.type === 'login' && act.node === node && !logout) ||
      [...view.valid].some(({ act }) => act?.type === 'admit' && act.node === node && act.user?.id === member)
    )
  }

  sponsorOf(node: PeerId): string | undefined {
    const { owners = [], invitedBy = [] } = this.#roster.view.nodes.get(node) ?? {}
    return [...owners, ...invitedBy].find((member) => member !== undefined)
  }

  nodes(): { id: PeerId; name: string }[] {
    const { view } = this.#roster
    return [...view.nodes.values()]
      .filter(({ id, isClient, hasLeft }) => !isClient && !hasLeft && view.standingOf('node', id) === 'active')
      .map(({ id, name = id }) => ({ id, name }))
  }

  queues(): NamedQueue[] {
    return this.#roster.view.queues
  }

  /** Finds a member by id, part of an id, name, or `NAME@MACHINE`. */
  resolve(nameOrId: string): MemberProfile {
    const { view } = this.#roster
    const all = this.list()
    const matching = matchesOf(nameOrId, all)
    const machinesOf = (id: PeerId): string[] =>
      [...view.nodes.values()].flatMap(({ name, owners }) => (name && owners.has(id) ? [name] : []))
    const onMachine = all.filter(
      ({ id, name }) => nameOrId.startsWith(`${name}@`) && machinesOf(id).includes(nameOrId.slice(name.length + 1)),
    )
    return requireOne(nameOrId, [...new Set([...matching, ...onMachine])], 'member', ({ id, name }) => {
      const [machine] = machinesOf(id)
      return `${id} (${name}${machine ? `@${machine}` : ''}${view.revocations.has(id) ? ', revoked' : ''})`
    })
  }

  /** Like `resolve`, but a name that revoked members share with exactly one other member means that member. */
  resolveCurrent(nameOrId: string): MemberProfile {
    const [only, other] = matchesOf(nameOrId, this.list()).filter(({ id }) => !this.#roster.view.revocations.has(id))
    return only && !other && !nameOrId.includes('@') ? only : this.resolve(nameOrId)
  }

  /** Finds a member or one of `nodes`. A name that a member shares only with their own machines means the member. */
  resolveWithNodes(nameOrId: string, nodes: readonly Member[]): Member {
    const { view } = this.#roster
    const people = matchesOf(nameOrId, this.list())
    const machines = matchesOf(nameOrId, nodes).filter(
      ({ id }) => !people.some((one) => view.nodes.get(id)?.owners.has(one.id)),
    )
    if (machines.length === 0 && (people.length > 0 || nameOrId.includes('@'))) return this.resolveCurrent(nameOrId)
    const active = machines.filter(({ id }) => view.standingOf('node', id) !== 'revoked')
    const matching: Member[] = [...people, ...(active.length > 0 ? active : machines)]
    return requireOne(
      nameOrId,
      matching,
      'member or node',
      (one) => `${one.id} (${machines.includes(one) ? 'node' : 'member'})`,
    )
  }

  watch(listener: () => void): () => void {
    return this.#roster.watch(() => listener())
  }

  /** Adds the role and groups, which the roster can hold even for a key that it does not list as a member. */
  profileOf({ id, name }: Member): MemberProfile {
    const { view } = this.#roster
    if (this.#index?.view !== view) this.#index = { view, groups: groupsByMember(view) }
    return { id, name, role: view.roleOf(id), groups: this.#index.groups.get(id) ?? [] }
  }
}

function groupsByMember(view: RosterView): Map<PeerId, string[]> {
  const groups = new Map<PeerId, string[]>()
  for (const [group, members] of view.groups)
    for (const member of members) groups.set(member, [...(groups.get(member) ?? []), group].sort())
  return groups
}

/** Finds exactly one member or node by id, name or part of an id. People and nodes choose their own names. */
export function resolveName<Named extends Member>(text: string, candidates: readonly Named[], kind: string): Named {
  return requireOne(text, matchesOf(text, candidates), kind, ({ id }) => id)
}

function matchesOf<Named extends Member>(text: string, candidates: readonly Named[]): Named[] {
  const hasPart = (id: PeerId): boolean =>
    text.length >= ID_PART_CHARS_MIN && (id.startsWith(text) || id.endsWith(text))
  const exact = candidates.find(({ id }) => id === text)
  return exact ? [exact] : candidates.filter(({ id, name }) => name === text || hasPart(id))
}

function requireOne<Named extends Member>(
  text: string,
  matching: readonly Named[],
  kind: string,
  describe: (one: Named) => string,
): Named {
  if (matching.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `"${text}" matches more than one ${kind}`, {
      hint: `use one of ${matching.slice(0, 8).map(describe).join(', ')}; an admin can change a member's name with \`roost vo rename\``,
      data: { ids: matching.map(({ id }) => id) },
    })
  if (!matching[0]) throw new RoostError('MEMBER_NOT_FOUND', `no ${kind} has the name or id "${text}"`)
  return matching[0]
}
