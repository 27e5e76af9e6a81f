import { attributeOf, type Attributes } from '../../../overlay/index.ts'

/** Returns a text such as `paused by its owner` if a node advertises a pause, which is a kind of maintenance. */
export function pauseOf(attributes: Attributes): string | undefined {
  const reason = attributeOf(attributes, 'Maintenance')
  return typeof reason === 'string' && /^paused (by|outside|until|because) its /.test(reason) ? reason : undefined
}

/** Returns why a node accepts no jobs, as a phrase that can follow "is", if it advertises a reason. */
export function closureOf(attributes: Attributes): string | undefined {
  const reason = attributeOf(attributes, 'Maintenance')
  return reason === undefined ? undefined : (pauseOf(attributes) ?? `not accepting jobs (${String(reason)})`)
}

interface PlacedJob {
  readonly owner?: string
  readonly units: readonly { readonly state: string; readonly node?: string | undefined }[]
  readonly reserved?: unknown
  readonly silences?: readonly unknown[] | undefined
  readonly description?: { readonly attached?: unknown } | undefined
}

/** Explains that a job is suspended, if one of its units is on a paused node. */
export function describePause(
  { owner, units, reserved, silences, description }: PlacedJob,
  nodeOf: (id: string) => { readonly name: string; readonly attributes: Attributes } | undefined,
): string | undefined {
  if (reserved || silences?.length || description?.attached) return undefined
  for (const { state, node: id } of units) {
    const node = state === 'running' && id !== undefined ? nodeOf(id) : undefined
    const pause = node && (pauseOf(node.attributes) ?? pauseOfGuest(node.attributes, owner))
    if (pause) return `it is suspended because ${node.name} is ${pause}; it will resume there or be moved`
  }
  return undefined
}

function pauseOfGuest(
  { PausedForOthers: reason, OwnerOnly }: Attributes,
  member: string | undefined,
): string | undefined {
  return typeof reason === 'string' && OwnerOnly !== member ? reason : undefined
}
