import { AsyncLocalStorage } from 'node:async_hooks'
import type { Caller } from '../../overlay/contract/index.ts'
import {
  asciiJson,
  AUDIT_ARGS_CHARS_MAX,
  BoundedMap,
  COMMAND_HEADER,
  CONSOLE_HEADER,
  isRefusal,
  SINGLE_COPY_HEADER,
} from '../../overlay/index.ts'
import type { AuditEvent, RequestEvent, RouteAccess, RouteAudit } from '../../overlay/index.ts'

/** The path parameters that name an object. Others can be credentials, such as the id of a session. */
const OBJECT_PARAMETERS = ['volume', 'path', 'id', 'unitId', 'name', 'node', 'transfer']
/** The largest body from which fields are recorded. */
const BODY_BYTES_MAX = 16_384
/** How many recent results of CLI commands are remembered, so that each is recorded once. */
const COMMANDS_COUNT_MAX = 1_024

/** The route that a request has matched. `key` and `path` are relative to `prefix`. */
export interface MatchedRoute {
  readonly key: string
  readonly prefix: string
  readonly path: string
  readonly access: RouteAccess | undefined
  readonly audit: RouteAudit | undefined
}

/** Sockets and timers inherit the context of the request that created them, so it is emptied when the request ends. */
const context = new AsyncLocalStorage<{ request: AuditedRequest | undefined }>()

/** Returns the HTTP request on whose behalf the calling code runs, if any. */
export function currentRequest(): AuditedRequest | undefined {
  return context.getStore()?.request
}

/** Wraps a request handler so that each action is recorded before its response is sent. */
export function audited<Rest extends unknown[]>(
  handle: (request: Request, caller: Caller, ...rest: Rest) => Promise<Response>,
  audit: { record(event: RequestEvent): void },
): typeof handle {
  const recorded = new BoundedMap<string, true>(COMMANDS_COUNT_MAX)
  return async (request, caller, ...rest) => {
    const current = new AuditedRequest(request, caller)
    const store: { request: AuditedRequest | undefined } = { request: current }
    const response = await context.run(store, () => handle(request, caller, ...rest))
    store.request = undefined
    if (current.hasSingleCopy && response.ok) response.headers.set(SINGLE_COPY_HEADER, 'true')
    const result = response.status < 400 ? 'ok' : (current.errorCode ?? `HTTP_${response.status}`)
    const when = isRefusal(result) ? 'always' : current.when
    if (when === 'refused') return response
    if (when === 'command') {
      const command = request.headers.get(COMMAND_HEADER)?.slice(0, 8)
      const key = `${command} ${result}`
      if (command === undefined || recorded.use(key)) return response
      recorded.renew(key, true)
    }
    for (const event of await current.events(result)) audit.record(event)
    return response
  }
}

/** Collects what the router, the handler and the roster learn about one request. */
export class AuditedRequest {
  errorCode: string | undefined
  hasSingleCopy = false
  when: NonNullable<RouteAudit['when']> = 'refused'
  readonly #request: Request
  readonly #caller: Caller
  readonly #effects: AuditEvent[] = []
  #route: MatchedRoute | undefined
  #details: Partial<AuditEvent> = {}
  #copy: Request | undefined

  constructor(request: Request, caller: Caller) {
    this.#request = request
    this.#caller = caller
  }

  matched(route: MatchedRoute): void {
    const { access, audit } = (this.#route = route)
    const { method, headers } = this.#request
    const isMachine = this.#caller.via === 'peer' || this.#caller.via === 'job'
    const isInternal = isMachine && !(access?.signed && access.callers.includes('owner'))
    if (audit) this.when = audit.when ?? 'always'
    else this.when = method === 'GET' || method === 'HEAD' || isInternal ? 'refused' : 'always'
    const isShort = Number(headers.get('content-length') ?? Infinity) <= BODY_BYTES_MAX
    // A peer could withhold its body, and so delay the record of its refusal.
    if ((audit?.fields || audit?.object) && isShort && this.#caller.via !== 'peer') this.#copy = this.#request.clone()
  }

  /** Notes that a change was stored on one machine only. That does not concern a reader. */
  noteSingleCopy(): void {
    this.hasSingleCopy = this.#request.method !== 'GET'
  }

  /** Implements `Audit.describe`. The first value of each field counts, since later checks may be for other jobs. */
  describe(signed: string, details: Partial<AuditEvent>): void {
    if (signed === this.#route?.access?.signed) this.#details = { ...details, ...this.#details }
  }

  /** Notes an event that describes this request better than its route does, if its caller is the event's member. */
  caused(event: AuditEvent): void {
    if (event.member !== undefined && event.member === this.#caller.member?.id) this.#effects.push(event)
  }

  async events(result: string): Promise<RequestEvent[]> {
    const { via, peer, member, job } = this.#caller
    const isConsole = via !== 'job' && this.#request.headers.has(CONSOLE_HEADER)
    const source = via === 'peer' ? { from: peer } : { via: isConsole ? 'console' : via, ...commandOf(this.#request) }
    const effects = this.#effects.map((effect) => ({ ...source, ...effect }))
    if (result === 'ok' && effects.length > 0) return effects
    const route = this.#route
    const { action, object, fields = [] } = route?.audit ?? {}
    const body = (await this.#copy?.json().catch(() => undefined)) as object | undefined
    const parameters = route ? parametersOf(route) : {}
    const values: Record<string, unknown> = { ...body, ...parameters, job: job?.id }
    const event: RequestEvent = {
      action: action ?? route?.access?.signed ?? route?.key.replace(' ', ` ${route.prefix}`) ?? 'api.unknown',
      member: member?.id,
      object: object
        ? valueText(values[object])
        : OBJECT_PARAMETERS.flatMap((name) => parameters[name] ?? []).join(':/'),
      detail: fieldsText(values, [...(fields === 'all' ? Object.keys(body ?? {}) : fields), 'job']),
      ...this.#details,
      ...source,
      result,
    }
    return [...effects, event]
  }
}

/** Formats some fields as `name=value`, leaving out the empty ones. */
export function fieldsText(values: Readonly<Record<string, unknown>>, names: readonly string[]): string {
  return names.flatMap((name) => (valueText(values[name]) ? `${name}=${valueText(values[name])}` : [])).join(' ')
}

function valueText(value: unknown, depth = 0): string {
  if (typeof value !== 'object' || value === null) return value === undefined ? '' : String(value)
  if (depth > 2) return '...'
  const parts = Object.entries(value).map(
    ([key, one]) => (Array.isArray(value) ? '' : `${key}:`) + valueText(one, depth + 1),
  )
  return parts.join(',')
}

function parametersOf({ key, path }: MatchedRoute): Record<string, string | undefined> {
  const parts = path.split('/')
  const entries = key.split('/').flatMap((pattern, at) => {
    const name = /^\{(\w+)\}/.exec(pattern)?.[1]
    return name === undefined ? [] : [[name, name === 'path' ? parts.slice(at).join('/') : parts[at]] as const]
  })
  return Object.fromEntries(entries)
}

/** Parses `COMMAND_HEADER`. Whatever it contains, the request is still recorded. */
function commandOf({ headers }: Request): Pick<RequestEvent, 'command' | 'args'> {
  const [, command, text] = /^([\da-f]{8})(?: (\[.*\]))?$/.exec(headers.get(COMMAND_HEADER) ?? '') ?? []
  try {
    const args = text === undefined ? undefined : (JSON.parse(text) as unknown[]).map(String)
    return args && asciiJson(args).length <= AUDIT_ARGS_CHARS_MAX ? { command, args } : { command }
  } catch {
    return { command }
  }
}
