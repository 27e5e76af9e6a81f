import { z } from 'zod'
import { isAttributeName, knownAttribute } from '../../../../overlay/index.ts'
import { command, duration, size, sourceFields, table, withShorthand } from './fields.ts'

const LABELS_COUNT_MAX = 32
const SENSORS_COUNT_MAX = 16
const CONTENT_CHARS_MAX = 65_536

const presence = z.enum(['present', 'absent'], 'expected present or absent').optional()
/** A word for another program, which must not take it for an option. */
const argument = z.string().regex(/^[^-\s][^\0\n]{0,255}$/, 'expected up to 256 characters, and no leading hyphen')

const packageName = z.string().regex(/^[a-z\d][\w.+-]{0,99}(?<!-)$/i, 'expected a package name, such as libfftw3-dev')
const packageEntry = z.strictObject({
  state: presence,
  version: z
    .string('expected a version in quotes, such as "3.10"')
    .regex(/^\w[\w.+:~^-]{0,63}\*?$/, 'expected a version such as "2.1-3" or "2.*"')
    .optional(),
  ...sourceFields,
  bin: z
    .string()
    .regex(/^(?!.*\.\.)[\w.+-][\w.+/-]*$/, 'expected a directory inside the archive')
    .optional(),
  conda: z.array(argument).min(1).max(256).optional(),
  channels: z.array(argument).min(1).max(16).optional(),
})

const filePath = z
  .string()
  .max(1_024)
  .regex(/^~?(\/(?!\.\.?(\/|$))[^/\p{Cc}]+)+$/u, 'expected the path of a file, starting with / or ~/ and without ..')
const account = z.string().regex(/^\w[\w.@-]{0,63}$/, 'expected a name, or a number in quotes')
const MODE_PROBLEM = 'expected an octal mode in quotes, such as "0644"'
const fileEntry = z.strictObject({
  state: presence,
  content: z.string().max(CONTENT_CHARS_MAX, 'too long; put it in a volume, and use `from`').optional(),
  ...sourceFields,
  link: argument.optional(),
  mode: z
    .string(MODE_PROBLEM)
    .regex(/^[0-7]{3,4}$/, MODE_PROBLEM)
    .optional(),
  owner: account.optional(),
  group: account.optional(),
})

const serviceName = z.string().regex(/^\w[\w.@:\\-]{0,127}$/, 'expected a service name, such as nfs-server')
const serviceEntry = z.strictObject({
  state: z.enum(['running', 'stopped'], 'expected running or stopped').optional(),
  scope: z.enum(['system', 'user']).optional(),
  enabled: z.boolean().optional(),
  start: command.optional(),
  stop: command.optional(),
  status: command.optional(),
  restart: command.optional(),
  watch: z.array(z.string()).max(64).optional(),
  timeout: duration('1s', '1h').optional(),
})

const attributeName = z
  .string()
  .refine(isAttributeName, 'a name may contain only letters, digits, `_` and `.`')
  .refine((name) => !knownAttribute(name) || /^(site|zone|country)$/i.test(name), 'roost sets this attribute itself')
const labelText = z.string().max(256)
const label = z.union(
  [z.number(), labelText, z.boolean(), z.array(labelText).max(128)],
  'expected a number, text, true, false or a list of texts',
)
const sensor = z.strictObject({
  run: z.union([command, z.array(command).min(1).max(64)], 'expected a command').optional(),
  module: z.string().startsWith('/', 'expected an absolute path').optional(),
  every: duration('1s', '24d').optional(),
  timeout: duration('100ms', '24d').optional(),
})

const sizeOrOff = z.union([z.literal(false), size], 'expected a size such as 10GiB, or false')
const jobSettings = z.strictObject({
  caches: sizeOrOff,
  checkpoints: size,
  copies: z.int().min(1).max(7),
  cores: z.number().min(0),
  dedicated: z.boolean(),
  disk: size,
  environments: sizeOrOff,
  folders: size,
  gpus: z.union([z.boolean(), z.array(z.int().min(0))], 'expected true, false or a list of GPU numbers'),
  grace: duration('5s', '36500d'),
  hideGpus: z.boolean(),
  keep: duration('1m', '36500d'),
  lease: duration('5s', '7d'),
  memoryBytes: z.int().positive(),
  mounts: z.boolean(),
  preempt: z.boolean(),
  resultBackup: size,
  resultStore: size,
})

/** Leaves out every setting that runs a command, weakens isolation or could cut the machine off from the grid. */
const settings = z.strictObject({
  'log-level': z.enum(['debug', 'info', 'warn', 'error']),
  'log-size': size,
  'log-files': z.int().min(0).max(100),
  plugins: z
    .strictObject({
      aem: jobSettings.partial(),
      xfs: z.strictObject({ store: size }).partial(),
      monitor: z.strictObject({ history: sizeOrOff, interval: z.enum(['1s', '5s', '10s', '30s', '1m']) }).partial(),
    })
    .partial(),
})

/** The sections of a profile that describe a machine's state. Every field is optional, so they also fit one layer. */
export const resourceSections = {
  settings: settings.partial(),
  labels: table(attributeName, label, LABELS_COUNT_MAX),
  sensors: table(attributeName, sensor, SENSORS_COUNT_MAX),
  packages: table(packageName, withShorthand(packageEntry)),
  files: table(filePath, withShorthand(fileEntry)),
  services: table(serviceName, withShorthand(serviceEntry)),
}

/** Picks these sections from a merged profile, and expands their shorthands. */
export const resourcesSchema = z.object(resourceSections).partial()

export type Resources = z.output<typeof resourcesSchema>
export type PackageEntry = z.output<typeof packageEntry>
export type FileEntry = z.output<typeof fileEntry>
export type ServiceEntry = z.output<typeof serviceEntry>
