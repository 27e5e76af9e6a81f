import { APPLICATION_NAME_PATTERN, parseDurationMs, shape } from '../../../overlay/index.ts'
import { FieldReader, malformedJob } from './fields/index.ts'

/** The most copies of a service. One log event holds the state of all of them. */
export const COPIES_MAX = 32
export const PORT_MAX = 65_535
export const HEALTH_RETRIES_MAX = 1_000
const NAME_CHARS_MAX = 64
const CHECK_CHARS_MAX = 4_096
const DAY_MS = 86_400_000

/** The fields that assume that a job ends, or that its units restart together. */
const CONFLICTS = 'array each tasks reserve attach interactive checkpoint resume retry reservation children'.split(' ')

/** Checks a copy by running `command`, by requesting `path` over HTTP, or else by connecting to its port. */
export interface HealthCheck {
  readonly path?: string
  readonly command?: string
  readonly intervalMs: number
  readonly timeoutMs: number
  /** How many checks in a row must fail before the copy is replaced. */
  readonly retries: number
  /** How long a new copy may take to pass its first check. */
  readonly startPeriodMs: number
}

/** Makes a job's units copies of a server, which are replaced separately and published under one name. */
export interface ServiceDescription {
  readonly name: string
  /** The port on which the program listens. Default: a free one, which the worker chooses. */
  readonly port?: number
  /** Whether only one copy runs its command at a time. */
  readonly standby?: boolean
  readonly health: HealthCheck
}

export const serviceShape: shape.Shape<ServiceDescription> = shape.record({
  name: shape.text(NAME_CHARS_MAX),
  port: shape.optional(shape.integer(1, PORT_MAX)),
  standby: shape.optional(shape.boolean),
  health: shape.record({
    path: shape.optional(shape.text(CHECK_CHARS_MAX)),
    command: shape.optional(shape.text(CHECK_CHARS_MAX)),
    intervalMs: shape.integer(1),
    timeoutMs: shape.integer(1),
    retries: shape.integer(1),
    startPeriodMs: shape.integer(1),
  }),
})

/** Parses `service`, which is a name or a mapping. */
export function readService(job: FieldReader, { nodes }: { readonly nodes: number }): ServiceDescription | undefined {
  const value = job.take('service')
  if (value === undefined) return undefined
  const fields = FieldReader.of(
    typeof value === 'string' ? { name: value } : value,
    ['service'],
    'expected a name or a mapping',
  )
  const name = fields.text('name', NAME_CHARS_MAX)
  const port = fields.count('port', PORT_MAX)
  const standby = fields.flag('standby')
  const health = readHealthCheck(fields)
  fields.refuseOthers({})
  if (name === undefined) throw fields.fault([], 'a service needs a name; set `name`, or use --service NAME')
  if (!APPLICATION_NAME_PATTERN.test(name))
    throw fields.fault(['name'], 'expected only a-z, 0-9, ".", "_" and "-", with a letter or digit at both ends')
  const conflict = job.names().find((key) => CONFLICTS.includes(key) && job.take(key))
  if (conflict) throw malformedJob([conflict], `\`service\` and \`${conflict}\` cannot be combined`)
  if (job.take('on-node-loss') === 'wait')
    throw malformedJob(['on-node-loss'], 'a service always replaces the copies on a lost node; remove this field')
  if (nodes > COPIES_MAX) throw malformedJob(['nodes'], `a service can have at most ${COPIES_MAX} copies`)
  return { name, ...(port !== undefined && { port }), ...(standby && { standby }), health }
}

function readHealthCheck(service: FieldReader): HealthCheck {
  const expected = 'expected a mapping, such as `{ path: /health }` or `{ command: ./check }`'
  const fields = FieldReader.of(service.take('health') ?? {}, ['service', 'health'], expected)
  const duration = (name: string): number | undefined =>
    fields.quantity(name, parseInterval, 'a duration from 1s to 24h, such as `10s`')
  const path = fields.text('path', CHECK_CHARS_MAX)
  const command = fields.text('command', CHECK_CHARS_MAX)
  if (path !== undefined && command !== undefined) throw fields.fault([], '`path` and `command` cannot be combined')
  if (path !== undefined && !/^\/[!-~]*$/.test(path))
    throw fields.fault(['path'], 'expected a percent-encoded URL path, such as /health')
  if (command?.trim() === '') throw fields.fault(['command'], 'expected a shell command')
  const check = {
    ...(path !== undefined && { path }),
    ...(command !== undefined && { command }),
    intervalMs: duration('interval') ?? 5_000,
    timeoutMs: duration('timeout') ?? 10_000,
    retries: fields.count('retries', HEALTH_RETRIES_MAX) ?? 3,
    startPeriodMs: duration('start-period') ?? 120_000,
  }
  fields.refuseOthers({})
  return check
}

function parseInterval(value: unknown): number | undefined {
  const ms = parseDurationMs(value)
  return ms !== undefined && ms >= 1_000 && ms <= DAY_MS ? Math.round(ms) : undefined
}
