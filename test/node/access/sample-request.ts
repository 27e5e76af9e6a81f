/** Builds well-formed requests from a daemon's OpenAPI document. */

export interface Sample {
  readonly method: string
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array<ArrayBuffer>
}

/** Returns a request for a route such as `GET /jobs/{id}`. `known` supplies parameters and fields by name. */
export function sampleRequest(route: string, document: any, known: Readonly<Record<string, unknown>>): Sample {
  const [method = '', template = ''] = route.split(' ')
  const operation = document.paths[template]?.[method.toLowerCase()]
  const parameters: any[] = operation?.parameters ?? []
  const valueOf = (schema: any, name = ''): unknown => {
    if (name in known) return known[name]
    if (schema.$ref) return valueOf(document.components.schemas[schema.$ref.split('/').at(-1)])
    const [choice] = schema.oneOf ?? schema.anyOf ?? schema.allOf ?? []
    if (choice) return valueOf(choice)
    if (schema.enum) return schema.enum[0]
    if (schema.type === 'object')
      return Object.fromEntries(
        (schema.required ?? []).map((key: string) => [key, valueOf(schema.properties[key], key)]),
      )
    if (schema.type === 'array') return Array.from({ length: schema.minItems ?? 0 }, () => valueOf(schema.items))
    if (schema.type === 'boolean') return false
    if (schema.format === 'uuid') return '00000000-0000-4000-8000-000000000000'
    return /integer|number/.test(schema.type) ? Math.max(1, schema.minimum ?? 1) : 'x'
  }
  const textOf = (name: string): string =>
    encodeURIComponent(String(valueOf(parameters.find((one) => one.name === name)?.schema ?? {}, name)))
  const query = parameters
    .filter((one) => one.in === 'query' && one.required)
    .map(({ name }) => `${name}=${textOf(name)}`)
  const path =
    template.replaceAll(/\{(\w+)\}/g, (_, name) => textOf(name)) + (query.length > 0 ? `?${query.join('&')}` : '')
  const schema = operation?.requestBody?.content['application/json']?.schema
  if (!schema) return { method, path, headers: {} }
  return { method, path, headers: { 'content-type': 'application/json' }, body: JSON.stringify(valueOf(schema)) }
}
