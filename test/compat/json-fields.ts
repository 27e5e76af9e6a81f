/** Matches object keys that are data rather than field names: numbers, node ids and user ids. */
const DATA_KEY = /^(\d+|12D3Koo\w+)$/

/** Lists the path and type of every field in a JSON value. A `null` has only a path. */
export function fieldsOfValue(value: unknown, path: string): string[] {
  if (value === null) return [path]
  if (Array.isArray(value))
    return [path, `${path}: array`, ...value.flatMap((item) => fieldsOfValue(item, `${path}[]`))]
  if (typeof value !== 'object') return [path, `${path}: ${typeof value}`]
  const nested = Object.entries(value).flatMap(([key, field]) =>
    fieldsOfValue(field, `${path}.${key.replace(DATA_KEY, '*')}`),
  )
  return [path, ...nested]
}

/** The parts of JSON Schema that name fields and values. */
export interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | boolean
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
  readonly oneOf?: readonly Schema[]
  readonly allOf?: readonly Schema[]
}

/** Lists the fields, types and enumerated values that a schema allows. References are resolved in `document`. */
export function fieldsOfSchema(root: Schema, rootPath: string, document: object = root): string[] {
  function* walk(schema: Schema, path: string, references: readonly string[]): Generator<string> {
    const { $ref, type = [], properties = {}, additionalProperties, items, anyOf = [], oneOf = [], allOf = [] } = schema
    yield path
    if ($ref !== undefined && !references.includes($ref)) {
      const target = $ref
        .split('/')
        .slice(1)
        .reduce<object>((parent, key) => Reflect.get(parent, key), document)
      yield* walk(target, path, [...references, $ref])
    }
    for (const name of [type].flat()) yield `${path}: ${name}`
    for (const value of schema.enum ?? ('const' in schema ? [schema.const] : []))
      yield `${path}: ${JSON.stringify(value)}`
    for (const [name, field] of Object.entries(properties)) yield* walk(field, `${path}.${name}`, references)
    if (typeof additionalProperties === 'object') yield* walk(additionalProperties, `${path}.*`, references)
    if (items) yield* walk(items, `${path}[]`, references)
    for (const variant of [...anyOf, ...oneOf, ...allOf]) yield* walk(variant, path, references)
  }
  return [...walk(root, rootPath, [])]
}

/** Drops each bare path that is also listed with a type, which halves a recording without weakening it. */
export function withoutImpliedPaths(fields: readonly string[]): string[] {
  const typed = new Set(fields.filter((field) => field.includes(': ')).map((field) => field.split(': ')[0]))
  return fields.filter((field) => !typed.has(field))
}
