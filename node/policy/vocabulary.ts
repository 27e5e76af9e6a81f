import type { PolicyJson, TypeAndId } from '@cedar-policy/cedar-wasm/nodejs'

/** Everything that some rules mention. Nothing else about a request can affect their decision. */
export interface Vocabulary {
  /** Variables, attributes, entity types and actions. */
  readonly terms: Set<string>
  /** The ids of entities of any type. */
  readonly ids: Set<string>
  /** The strings of the form `NAME=VALUE`, which may be labels. */
  readonly labels: Set<string>
}

export function vocabularyOf(rules: readonly PolicyJson[]): Vocabulary {
  const [terms, ids, labels] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const visit = (key: string, value: unknown): void => {
    if (Array.isArray(value)) for (const item of value) visit(key, item)
    else if (typeof value === 'string') {
      if (key === 'attr' || key === 'Var' || key === 'entity_type') terms.add(value)
      if (key === 'Value' && value.includes('=')) labels.add(value)
    } else if (isEntity(value)) {
      terms.add(value.type === 'Action' ? value.id : value.type)
      ids.add(value.id)
    } else for (const entry of Object.entries(value ?? {})) visit(...entry)
  }
  for (const { principal, action, resource, conditions } of rules) visit('', [principal, action, resource, conditions])
  return { terms, ids, labels }
}

function isEntity(value: unknown): value is TypeAndId {
  const { type, id } = (value ?? {}) as Partial<TypeAndId>
  return typeof type === 'string' && typeof id === 'string'
}
