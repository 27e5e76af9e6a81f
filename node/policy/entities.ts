import type { CedarValueJson, EntityJson, StatefulAuthorizationCall, TypeAndId } from '@cedar-policy/cedar-wasm/nodejs'
import type { MemberProfile } from '../../overlay/contract/index.ts'
import { attributeOf, knownAttribute, type Attributes, type PeerId, type PolicyRequest } from '../../overlay/index.ts'
import type { Vocabulary } from './vocabulary.ts'

/** A request, with everything that rules can ask about it. */
export interface Question {
  readonly request: PolicyRequest
  readonly profileOf: (member: PeerId) => MemberProfile
  /** The machine that the request would use. Without it, the rules that depend on one are skipped. */
  readonly node?: NodeProfile | undefined
}

export interface NodeProfile {
  readonly name: string
  readonly owners: readonly PeerId[]
  readonly attributes: Attributes
}

/**
 * Translates a question for Cedar. It drops the attributes and renumbers the ids that the rules do not mention, so
 * similar requests by different members on different nodes share one cached decision.
 */
export function cedarCallOf(
  { request, profileOf, node }: Question,
  { terms, ids, labels }: Vocabulary,
): StatefulAuthorizationCall {
  const entities: EntityJson[] = []
  const members = new Map<PeerId, TypeAndId>()
  const uidOf = (type: string, id: string): TypeAndId => ({ type, id: ids.has(id) ? id : `\0${entities.length}` })
  const addMember = (id: PeerId): TypeAndId => {
    const known = members.get(id)
    if (known) return known
    const uid = uidOf('Member', id)
    const { role, groups } = profileOf(id)
    const parents = [{ type: 'Role', id: role }, ...groups.map((group) => ({ type: 'Group', id: group }))]
    entities.push({ uid, attrs: {}, parents: parents.filter((parent) => ids.has(parent.id)) })
    members.set(id, uid)
    return uid
  }
  const add = (type: string, id: string, attrs: Record<string, CedarValueJson>): TypeAndId => {
    if (type === 'Member') return addMember(id)
    const uid = uidOf(type, id)
    entities.push({ uid, attrs, parents: [] })
    return uid
  }
  const principal = addMember(request.member)
  const attrs: Record<string, CedarValueJson> = {}
  for (const [name, value] of Object.entries(request.resource.attributes)) {
    if (!terms.has(name)) continue
    if (typeof value !== 'object') attrs[name] = value
    else if ('member' in value) attrs[name] = { __entity: addMember(value.member) }
    else attrs[name] = value.map((label) => [...labels].find((known) => isSameLabel(known, label)) ?? label)
  }
  const resource = add(request.resource.type, request.resource.id, attrs)
  const context: Record<string, CedarValueJson> = {}
  if (node && terms.has('context'))
    context['node'] = {
      __entity: add('Node', node.name, {
        name: terms.has('name') ? node.name : '',
        owners: terms.has('owners') ? node.owners.map((owner) => ({ __entity: addMember(owner) })) : [],
        labels: [...labels].filter((label) => hasLabel(node.attributes, label)),
      }),
    }
  const action = { type: 'Action', id: request.action }
  return { principal, action, resource, context, entities, preparsedPolicySetId: request.action }
}

/** Splits `NAME=VALUE`. Both parts are in lower case, because `--where` also ignores case. */
function partsOf(label: string): [name: string, value: string] {
  const [name = '', ...rest] = label.toLowerCase().split('=')
  return [name, rest.join('=')]
}

function isSameLabel(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase()
}

/** Returns whether a node has a label. Measurements do not count, since a controller and a worker would disagree. */
export function hasLabel(attributes: Attributes, label: string): boolean {
  const has = (name: string, wanted: string): boolean =>
    [attributeOf(attributes, name) ?? []].flat().some((value) => String(value).toLowerCase() === wanted)
  const [name, value] = partsOf(label)
  return has(name, value) && !knownAttribute(name)?.dynamic && !has('Dynamic', name)
}
