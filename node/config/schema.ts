import { isIP } from 'node:net'
import { z } from 'zod'
import { AVAILABILITY_SETTINGS, isAttributeName, parseBytes } from '../../overlay/index.ts'
import { parseUnitDurationMs } from '../../lib/terminal/index.ts'
import { parseAnnounceAddress } from './announce.ts'

const port = z.int('expected a whole number').min(0, 'must be at least 0').max(65_535, 'must be at most 65535')
const path = z.string().startsWith('/', 'expected an absolute path')
const ipAddress = z.string().refine((address) => isIP(address) !== 0, 'expected an IP address')
const labelName = z.string().refine(isAttributeName, 'a name may contain only letters, digits, `_` and `.`')

const duration = (min: string): z.ZodType<number, string> =>
  z.string().transform((text, context) => {
    const ms = parseUnitDurationMs(text)
    if (ms !== undefined && ms >= parseUnitDurationMs(min)!) return ms
    context.addIssue(`expected a duration of at least ${min}, such as 30s or 5m`)
    return z.NEVER
  })

/** The upper limit bounds the time for which a rotation blocks the daemon. */
const logSize = z.union([z.string(), z.number()]).transform((value, context) => {
  const bytes = typeof value === 'string' ? parseBytes(value) : value
  if (typeof bytes === 'number' && bytes >= 1_000 && bytes <= 256 * 1024 ** 2) return bytes
  context.addIssue('expected a size from 1kB to 256MiB, such as 10MiB')
  return z.NEVER
})

const announceAddress = z.string().transform((text, context) => {
  const address = parseAnnounceAddress(text)
  if (address !== undefined) return address
  context.addIssue(
    `expected a public HOST:PORT such as grid.example.org:7667 or [2001:db8::7]:7667, or a short URL such as wss://grid.example.org/roost, got "${text}"`,
  )
  return z.NEVER
})

/**
 * The maximum number of `announce` addresses: half of the 8 addresses in a ticket or descriptor, which leaves room for
 * relayed and interface addresses.
 */
const ANNOUNCE_COUNT_MAX = 4

const connectAddress = z.string().transform((text, context) => {
  const address = parseAnnounceAddress(text)
  if (address !== undefined) return address
  context.addIssue(`expected HOST:PORT such as localhost:7000 or [2001:db8::7]:7667, or a wss:// URL, got "${text}"`)
  return z.NEVER
})

/** The maximum number of `connect` addresses. A join tries them one after another. */
const CONNECT_COUNT_MAX = 4

const asList = (value: unknown): unknown => (typeof value === 'string' ? [value] : value)

const command = z.string().min(1).max(4096)

const sensor = z
  .strictObject({
    run: z.union([command, z.array(command).min(1).max(64)]).optional(),
    module: path.optional(),
    every: duration('1s').default(60_000),
    timeout: duration('100ms').default(10_000),
  })
  .refine(({ run, module }) => (run === undefined) !== (module === undefined), 'expected either `run` or `module`')

/** The maximum number of sensors. Each sensor runs a process periodically and enlarges every query response. */
const SENSORS_COUNT_MAX = 32

/** The schema of one source of settings: a file, the environment or the flags. All keys are optional. */
export const layerSchema = z.strictObject({
  data: path.optional(),
  user: path.optional(),
  'user-name': z.string().min(1).max(64).optional(),
  name: z.string().min(1).max(64).optional(),
  listen: z.preprocess(asList, z.array(ipAddress).min(1).max(16)).optional(),
  port: port.optional(),
  announce: z
    .preprocess(asList, z.array(announceAddress).max(ANNOUNCE_COUNT_MAX, `at most ${ANNOUNCE_COUNT_MAX} addresses`))
    .optional(),
  connect: z
    .preprocess(asList, z.array(connectAddress).max(CONNECT_COUNT_MAX, `at most ${CONNECT_COUNT_MAX} addresses`))
    .optional(),
  mdns: z.boolean('expected true or false').optional(),
  availability: z.enum(AVAILABILITY_SETTINGS, 'expected always, sometimes or auto').optional(),
  ephemeral: z.boolean('expected true or false').optional(),
  resume: z.boolean('expected true or false').optional(),
  'api-port': port.optional(),
  ui: z
    .strictObject({ listen: ipAddress, port, url: z.string(), 'tls-cert': path, 'tls-key': path })
    .partial()
    .optional(),
  plugins: z.record(z.string(), z.union([z.record(z.string(), z.unknown()), z.literal(false), z.null()])).optional(),
  labels: z
    .record(labelName, z.union([z.number(), z.string().max(1024), z.boolean(), z.array(z.string()).max(1024)]))
    .optional(),
  sensors: z
    .record(labelName, sensor)
    .refine(
      (sensors) => Object.keys(sensors).length <= SENSORS_COUNT_MAX,
      `at most ${SENSORS_COUNT_MAX} sensors are allowed`,
    )
    .optional(),
  software: z.array(z.string().min(1).max(256)).max(1024).optional(),
  'idle-connections': z
    .int('expected a whole number')
    .min(6, 'must be at least 6')
    .max(1000, 'must be at most 1000')
    .optional(),
  discovery: z
    .strictObject({
      'cell-size': z.int('expected a whole number').min(8, 'must be at least 8').max(512, 'must be at most 512'),
      'layout-interval': duration('20s'),
      fallbacks: z.boolean('expected true or false'),
      'fan-out': z.int('expected a whole number').min(1, 'must be at least 1').max(256, 'must be at most 256'),
    })
    .partial()
    .optional(),
  'log-level': z.enum(['debug', 'info', 'warn', 'error']).optional(),
  'log-size': logSize.optional(),
  'log-files': z.int('expected a whole number').min(0, 'must be at least 0').max(100, 'must be at most 100').optional(),
})

export type Layer = z.infer<typeof layerSchema>
