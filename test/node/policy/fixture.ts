import { GridPolicy } from '../../../node/policy/index.ts'
import { resolveName } from '../../../node/vo/index.ts'
import type { Member, MemberProfile } from '../../../overlay/contract/index.ts'
import type { PolicyRequest } from '../../../overlay/index.ts'
import { requestOf, subjectOf } from '../../../aem/protocol/policy/index.ts'
import { readDescription } from '../../../aem/protocol/index.ts'
import { FILES_POLICY_SCHEMA } from '../../../xfs/protocol/index.ts'

export const idOf = (name: string): string => `12D3KooWJ2sZ9LSRm3Hnk${name}`.padEnd(52, '1')
export const [ADA, BOB, EVE] = [idOf('ada'), idOf('bob'), idOf('eve')]

export function jobRequest(owner: string, fields: object = {}, node = {}): PolicyRequest {
  return requestOf(subjectOf({ owner, description: readDescription({ run: 'true', ...fields }) }), node)
}

/** Returns a `GridPolicy` over an in-memory roster. `stored` is a policy that release 0.1 left. */
export function policyFixture(stored?: string) {
  const people: MemberProfile[] = [
    { id: ADA, name: 'ada', role: 'admin', groups: [] },
    { id: BOB, name: 'bob', role: 'member', groups: ['students'] },
    { id: EVE, name: 'eve', role: 'member', groups: ['ml'] },
  ]
  const members = {
    get: (id: string) => people.find((one) => one.id === id),
    list: () => people,
    resolve: (name: string) => resolveName(name, people, 'member'),
    profileOf: (member: Member) =>
      people.find(({ id }) => id === member.id) ?? { ...member, role: 'member', groups: [] },
  }
  const listeners = new Set<() => void>()
  const view = { policy: (stored && { edition: 1, text: stored }) as unknown, members: new Map(), nodes: new Map() }
  const roster = { view, watch: (listener: () => void) => (listeners.add(listener), () => listeners.delete(listener)) }
  const setPolicy = async (policy: unknown): Promise<void> => {
    view.policy = policy
    for (const listener of listeners) listener()
  }
  const ignore = (): void => {}
  const grid = new GridPolicy({
    vo: { joins: {}, members, roster, admin: { setPolicy }, requireAccess: ignore },
    network: { runtime: { wallMs: 0 } },
    log: { info: ignore },
  } as never)
  grid.declare(FILES_POLICY_SCHEMA)
  return { grid, people, members, trust: { user: ADA }, roster: roster as never }
}
