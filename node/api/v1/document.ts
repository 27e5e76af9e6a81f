import type { PlainRoutes, RouteRules, RouteSigning, RouteTable } from '../../../overlay/contract/index.ts'
import type { RouteAccess } from '../../../overlay/index.ts'
import { PLAIN_PREFIX } from '../index.ts'

interface Parameter {
  readonly name: string
  readonly schema?: { readonly type?: unknown; readonly default?: unknown }
}

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>
}

interface Operation {
  readonly requestBody?: { readonly content?: Readonly<Record<string, { readonly schema?: Schema }>> }
  readonly operationId?: string
  readonly description?: string | undefined
  readonly parameters?: readonly Parameter[] | undefined
  readonly responses?: object
  readonly 'x-roost-access'?: RouteAccess
}

type Paths = Record<string, Record<string, Operation>>

export interface OpenApiDocument {
  readonly openapi: string
  readonly info: object
  readonly paths: Paths
  readonly components: { readonly schemas: object }
}

/** Matches a sentence that tells the caller how to sign. */
const ABOUT_SIGNING = /CBOR|(?:who|one|a) signed|Without the header|^Sign for|must also have used/
const FAILURE = {
  description: 'An error',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
}

/** Describes the plain API: the plugins' plain routes, and the daemon's routes as a local program calls them. */
export function plainDocument(
  daemon: OpenApiDocument,
  routes: readonly PlainRoutes[],
  rules: RouteTable,
  origin: string,
): object {
  const described = routes.map((one) => one.describe())
  const paths: Paths = {}
  for (const [path, item] of [daemon, ...described].flatMap((one) => Object.entries(one.paths as Paths)))
    for (const [method, operation] of Object.entries(item)) {
      const key = `${method.toUpperCase()} ${path}`
      const isReplaced = routes.some(({ app }) => app.routes.some((one) => `${one.method} ${one.path}` === key))
      const plain = plainOperation(method, path, operation, { ...rules[key], isReplaced })
      if (plain) paths[path] = { ...paths[path], [method]: plain }
    }
  return {
    openapi: daemon.openapi,
    info: { ...daemon.info, description: 'The JSON API for local programs. Requests are signed for your member.' },
    servers: [{ url: origin + PLAIN_PREFIX }],
    security: [{ token: [] }],
    paths,
    components: {
      schemas: Object.assign({}, daemon.components.schemas, ...described.map(({ schemas }) => schemas)) as object,
      securitySchemes: {
        token: {
          type: 'http',
          scheme: 'bearer',
          description: 'From `roost serve api token create`. A Unix socket needs none.',
        },
      },
    },
  }
}

/** Returns undefined for a route that a program cannot use. A plain route that replaces it does its own signing. */
function plainOperation(
  method: string,
  path: string,
  operation: Operation,
  { signing, isInternal, isReplaced }: Partial<RouteRules> & { readonly isReplaced: boolean },
): object | undefined {
  const { 'x-roost-access': access, description, parameters, responses } = operation
  const schema = signing && unsignedBodyOf(signing, operation)
  if (isInternal || access?.callers.every((kind) => kind === 'peer')) return undefined
  if (access?.signed && !isReplaced && signing?.in !== 'header' && !schema) return undefined
  const sentences = description?.split(/(?<=\.) (?=[A-Z`])/).filter((sentence) => !ABOUT_SIGNING.test(sentence))
  return {
    operationId: operationIdOf(method, path),
    tags: [path.split(/[/.]/)[1]],
    ...operation,
    description: sentences?.join(' ') || undefined,
    parameters: parameters?.filter(({ name }) => name !== 'roost-statement').map(withFlagType),
    ...(schema && { requestBody: { required: true, content: { 'application/json': { schema } } } }),
    responses: { ...responses, default: FAILURE },
  }
}

/** Returns the schema of the body inside a signed request, if the route declares or describes it. */
function unsignedBodyOf(signing: RouteSigning, { requestBody }: Operation): object | undefined {
  if (signing.schema) return { ...signing.schema().toJSONSchema({ io: 'input' }), $schema: undefined }
  const signed = requestBody?.content?.['application/cbor']?.schema
  return signed?.properties?.['statement']?.properties?.['body']
}

/** Corrects the type of a flag. zod describes it as the text that it parses, which contradicts its default. */
function withFlagType(parameter: Parameter): Parameter {
  const { schema } = parameter
  return typeof schema?.default === 'boolean' ? { ...parameter, schema: { ...schema, type: 'boolean' } } : parameter
}

/** Returns a name such as `getNodesById`. Only a last parameter is needed to tell routes apart. */
function operationIdOf(method: string, path: string): string {
  const words = path.replace(/\{(\w+)\}$/, 'by/$1').replaceAll(/\{\w+\}/g, '')
  return method + words.replaceAll(/\W+(\w?)/g, (_, first: string) => first.toUpperCase())
}
