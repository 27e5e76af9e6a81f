import { askRaw, socketOf } from '../support/raw-http.ts'
import type { GridNode } from './grid.ts'
import { fieldsOfSchema, type Schema } from './json-fields.ts'

interface Body {
  readonly content?: Record<string, { readonly schema?: Schema }>
}

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly schema?: Schema }[]
  readonly requestBody?: Body
  readonly responses: Record<string, Body>
}

/** Lists every route in a daemon's OpenAPI document, with its parameters and the fields of its bodies. */
export async function listRoutes(node: GridNode): Promise<string[]> {
  const document: { paths: Record<string, Record<string, Operation>> } = await node.ask('/openapi.json')
  const fieldsOfBody = ({ content = {} }: Body, path: string): string[] =>
    Object.entries(content).flatMap(([type, { schema = {} }]) =>
      fieldsOfSchema(schema, type === 'application/json' ? `${path} $` : `${path} ${type} $`, document),
    )
  return Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, { parameters = [], requestBody = {}, responses }]) => {
      const route = `${method.toUpperCase()} ${path}`
      return [
        route,
        ...parameters.flatMap((one) => fieldsOfSchema(one.schema ?? {}, `${route} ${one.in} ${one.name}`, document)),
        ...fieldsOfBody(requestBody, `${route} request`),
        ...Object.entries(responses).flatMap(([status, body]) => fieldsOfBody(body, `${route} ${status}`)),
      ]
    }),
  )
}

/** Lists the name and type of each metric that a daemon exposes. */
export async function listMetrics(node: GridNode): Promise<string[]> {
  const { text } = await askRaw(socketOf(node.dataDir), '/metrics')
  return [...text.matchAll(/^# TYPE (.+)$/gm)].map(([, metric]) => metric!)
}
