import { createRoute, OpenAPIHono, type RouteConfig, type z } from '@hono/zod-openapi'
import type { RouteBindings, RouteRules, Routes, RouteTable } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

type Operation = Omit<RouteConfig, 'method' | 'path'>

export interface Declared {
  readonly method: string
  readonly path: string
  readonly rules: RouteRules
}

/**
 * Declares a route such as `GET /jobs/{id}`: its OpenAPI operation and its rules. Pass the result to a router's
 * `openapi`. The route is denied to everyone unless it is in a `routeTable`.
 */
export function route<
  Method extends 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  Path extends string,
  Config extends Operation & RouteRules,
>(
  key: `${Method} ${Path}`,
  { access, audit, signing, isInternal, ...operation }: Config,
): Omit<Config, keyof RouteRules> & { method: Lowercase<Method>; path: Path; rules: RouteRules } {
  const [method = '', path] = key.split(' ')
  const config = createRoute({ ...operation, method: method.toLowerCase(), path } as RouteConfig)
  // An enumerable property would end up in the OpenAPI document.
  return Object.defineProperty(config, 'rules', { value: { access, audit, signing, isInternal } }) as never
}

/** Collects the rules of groups of routes. */
export function routeTable(...groups: readonly Readonly<Record<string, Declared>>[]): RouteTable {
  const routes = groups.flatMap((group) => Object.values(group))
  return Object.fromEntries(routes.map(({ method, path, rules }) => [`${method.toUpperCase()} ${path}`, rules]))
}

/** Returns the rules that the daemon enforces, in the form of the plugin contract. */
export function rulesOf(table: RouteTable): Required<Pick<Routes, 'access' | 'audit'>> {
  const entries = Object.entries(table)
  return {
    access: Object.fromEntries(entries.map(([key, { access }]) => [key, access])),
    audit: Object.fromEntries(entries.flatMap(([key, { audit }]) => (audit ? [[key, audit]] : []))),
  }
}

/** Implements `Routes.describe` for a router. */
export function describeRoutes(app: Pick<OpenAPIHono, 'getOpenAPI31Document'>): ReturnType<Routes['describe']> {
  const { paths = {}, components } = app.getOpenAPI31Document({ openapi: '3.1.0', info: { title: '', version: '' } })
  return { paths, schemas: components?.schemas ?? {} }
}

/** Creates a router that rejects an invalid request with a `USAGE` error that names the field. */
export function createRouter(): OpenAPIHono<RouteBindings> {
  return new OpenAPIHono<RouteBindings>({
    defaultHook(result) {
      if (!result.success) throw invalidRequest(result.error, result.target)
    },
  })
}

/** Returns the `USAGE` error for the first invalid field of `target`. */
export function invalidRequest({ issues: [issue] }: z.ZodError, target: string): RoostError {
  const where = [target, ...(issue?.path ?? []).map(String)].join('.')
  return new RoostError('USAGE', `${where}: ${issue?.message ?? 'not valid'}`, {
    hint: 'see GET /openapi.json for the parameters of each route',
    ...(issue && issue.path.length > 0 && { data: { requestField: issue.path.join('.'), problem: issue.message } }),
  })
}
