import type { EntityUidJson, Expr, PolicyJson, TypeAndId } from '@cedar-policy/cedar-wasm/nodejs'
import type { MemberProfile } from '../../overlay/contract/index.ts'
import { POLICY_CHARS_MAX } from '../../overlay/index.ts'
import type { RuleSet } from './rule-set.ts'
import { isLaterTerm } from './schema.ts'
import { vocabularyOf } from './vocabulary.ts'

const TOO_LONG =
  '@reason("the policy is too long for this version of roost; upgrade it") forbid (principal, action, resource);'

/**
 * Translates a policy for daemons of the first release, which know members only by key. It omits the rules that do not
 * cover files, and replaces groups and roles by lists of members.
 */
export function legacyTextOf({ rules, source, cedar }: RuleSet, members: readonly MemberProfile[]): string {
  if (rules.every(({ isLegacy }) => isLegacy)) return source.text
  const text = rules
    .filter(({ actions }) => !actions || ![...actions].every(isLaterTerm))
    .map(({ json, resolved }) => {
      const { terms } = vocabularyOf([json])
      return terms.has('Group') || terms.has('Role') ? cedar.formatRule(withMemberLists(json, members)) : resolved
    })
    .join('\n\n')
  return text.length <= POLICY_CHARS_MAX ? text : TOO_LONG
}

function withMemberLists(rule: PolicyJson, members: readonly MemberProfile[]): PolicyJson {
  const { principal, conditions } = rule
  const scope = principal.op === 'is' ? principal.in : principal.op === 'in' ? principal : undefined
  const expanded: PolicyJson['conditions'] = JSON.parse(JSON.stringify(conditions), (_key, value) => {
    if (value?.in?.right) return membershipOf(value.in.left, value.in.right, members)
    if (!value?.is?.in) return value
    const { in: right, ...is } = value.is
    return { '&&': { left: { is }, right: membershipOf(is.left, right, members) } }
  })
  if (!scope || !('entity' in scope)) return { ...rule, conditions: expanded }
  const body = membershipOf({ Var: 'principal' }, literalOf(scope.entity), members)
  return { ...rule, principal: { op: 'All' }, conditions: [{ kind: 'when', body }, ...expanded] }
}

/** The forms of the right side of `in` that can hold a group or a role. */
interface Container {
  readonly Set?: readonly Expr[]
  readonly Value?: { readonly __entity?: TypeAndId }
  readonly 'if-then-else'?: Readonly<Record<'if' | 'then' | 'else', Expr>>
}

/** Rewrites `left in right` without groups and roles. */
function membershipOf(left: Expr, right: Expr, members: readonly MemberProfile[]): Expr {
  const { Set: items, Value: value, 'if-then-else': choice } = right as Container
  if (choice) {
    const parts = Object.entries(choice).map(([key, part]) => [
      key,
      key === 'if' ? part : membershipOf(left, part, members),
    ])
    return { 'if-then-else': Object.fromEntries(parts) }
  }
  if (items) {
    const tests = items.map((item) => membershipOf(left, item, members))
    return { contains: { left: { Set: tests }, right: { Value: true } } }
  }
  const isAmong = (isListed: (member: MemberProfile) => boolean): Expr => {
    const ids = members.filter(isListed).map((member) => member.id)
    return { in: { left, right: { Set: ids.sort().map((id) => literalOf({ type: 'Member', id })) } } }
  }
  const { type, id = '' } = value?.__entity ?? {}
  if (type === 'Group') return isAmong(({ groups }) => groups.includes(id))
  if (type !== 'Role') return { in: { left, right } }
  // The roster may not list the users of released daemons yet. Their role is `member`.
  return id === 'member' ? { '!': { arg: isAmong(({ role }) => role !== id) } } : isAmong(({ role }) => role === id)
}

function literalOf(entity: EntityUidJson): Expr {
  return { Value: '__entity' in entity ? entity : { __entity: entity } }
}
