import { isAbsolute, join } from 'node:path'
import { StateFile } from '../../lib/common/disk/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { parseBytes, parseDurationMs, RoostError, shape } from '../../overlay/index.ts'
import { SharedFileSystems, type GpuSettings } from '../execution/index.ts'
import {
  KEEP_MS,
  KILL_AFTER_MS,
  readSiteMappings,
  REPLICAS_COUNT_MAX,
  REPLICATED_STATEMENT_BYTES_MAX,
  STATEMENT_BYTES_MAX,
  type Capacity,
  type JobOptions,
  type SiteMappings,
} from '../protocol/index.ts'
import { readGpuSettings } from './gpus.ts'
import { resultSettingsOf } from './results/index.ts'

/**
 * Limits for the lease. With a shorter one, a few slow replies would stop units. Jobs that need more than a week should
 * use `on-node-loss: wait`.
 */
const CONFIGURED_LEASE_MS_MIN = 5_000
const CONFIGURED_LEASE_MS_MAX = 7 * 24 * 3_600_000
const CONFIGURED_FROZEN_MS_MAX = 365 * 24 * 3_600_000
/** Minimum retention time. With less, output could be deleted before a waiting client has read it. */
const CONFIGURED_KEEP_MS_MIN = 60_000
/** Default number of job log replicas. Tolerates the loss of any one. */
const COPIES_COUNT = 3

type Config = Host['config']

/** The settings under `plugins.aem`. Those for isolation, which commands can override, are in `isolation/`. */
export interface JobSettings {
  readonly scheduler: JobOptions & { readonly statementBytesMax: number }
  readonly backEnd: LocalSettings | { readonly kind: 'batch'; readonly batch: unknown }
  readonly copiesCount: number
  readonly cores: number | undefined
  readonly memoryBytes: number | undefined
  readonly gpus: GpuSettings
  readonly preempts: boolean
  readonly graceMsMax: number
  readonly keepMs: number
  readonly sandboxBytesMax: number | undefined
  readonly checkpointBytesMax: number
  readonly folders: { readonly bytesMax: number; readonly shared: SharedFileSystems }
  readonly results: ReturnType<typeof resultSettingsOf>
  readonly ledger: string | false | undefined
  readonly mappings: SiteMappings
  readonly mailCommand: string | undefined
}

/** The settings that apply only if units run as local processes. */
interface LocalSettings {
  readonly kind: 'local'
  readonly isDedicated: boolean
  readonly allowsMounts: boolean
  readonly images: string | undefined
  readonly environmentBytesMax: number | undefined
  readonly cacheBytesMax: number | undefined
  readonly unusedGpuMs: number | undefined
}

/** Reads the defaults that a migration has recorded for this node. The configuration overrides them. */
export function readDefaults(dataDir: string): Config | undefined {
  return new StateFile({
    path: join(dataDir, 'defaults.json'),
    parse: (value) => shape.record({ hideGpus: shape.boolean })(value, 'defaults'),
    onDamage: { type: 'refuse', remedy: 'delete it, and set `plugins.aem.hideGpus` if you need it' },
  }).read()
}

/** Reads the plugin's settings. Throws `CONFIG_MALFORMED`. */
export function readSettings(config: Config): JobSettings {
  const { batch } = config
  const copiesCount = copiesOf(config)
  // Apply the replicated size limit even while this node is alone, because its jobs move to a replicated log later.
  const statementBytesMax = copiesCount > 1 ? REPLICATED_STATEMENT_BYTES_MAX : STATEMENT_BYTES_MAX
  return {
    scheduler: { ...leaseOf(config), ...freezeOf(config), statementBytesMax },
    backEnd: batch === undefined ? localSettingsOf(config) : { kind: 'batch', batch },
    copiesCount,
    cores: capacityOf(config, 'cores'),
    memoryBytes: capacityOf(config, 'memoryBytes'),
    gpus: readGpuSettings(config, process.env),
    preempts: preemptsOf(config),
    graceMsMax: graceLimitOf(config),
    keepMs: keepOf(config),
    sandboxBytesMax: diskOf(config),
    checkpointBytesMax: checkpointBytesOf(config) ?? CHECKPOINTS_BYTES_MAX,
    folders: { bytesMax: folderBytesOf(config), shared: new SharedFileSystems(config['shared']) },
    results: resultSettingsOf({ config }),
    ledger: ledgerSettingOf(config),
    mappings: readSiteMappings(config),
    mailCommand: mailCommandOf(config),
  }
}

function localSettingsOf(config: Config): LocalSettings {
  return {
    kind: 'local',
    isDedicated: isDedicated(config),
    allowsMounts: allowsMounts(config),
    images: imagesOf(config),
    environmentBytesMax: cacheBytesOf(config, 'environments'),
    cacheBytesMax: cacheBytesOf(config, 'caches'),
    unusedGpuMs: unusedGpuOf(config),
  }
}

/** Reads `plugins.aem.copies`, the number of log replicas for jobs submitted at this node. */
function copiesOf({ copies = COPIES_COUNT }: Config): number {
  if (Number.isSafeInteger(copies) && (copies as number) >= 1 && (copies as number) <= REPLICAS_COUNT_MAX)
    return copies as number
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.copies must be a whole number from 1 to ${REPLICAS_COUNT_MAX}`)
}

/** Reads `plugins.aem.lease`, the time for which units keep running without contact with their controller. */
function leaseOf({ lease }: Config): { readonly leaseMs?: number } {
  if (lease === undefined) return {}
  const leaseMs = parseDurationMs(lease)
  if (leaseMs !== undefined && leaseMs >= CONFIGURED_LEASE_MS_MIN && leaseMs <= CONFIGURED_LEASE_MS_MAX)
    return { leaseMs }
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.lease must be a duration from 5s to 7d')
}

/** Reads `plugins.aem.freeze`, the time for which a unit stays frozen on this node after its lease has expired. */
function freezeOf({ freeze }: Config): { readonly frozenMsMax?: number } {
  if (freeze === undefined) return {}
  const frozenMsMax = /^(0[smhd]?|false)$/.test(String(freeze)) ? 0 : parseDurationMs(freeze)
  if (frozenMsMax === 0 || (frozenMsMax && frozenMsMax >= 1_000 && frozenMsMax <= CONFIGURED_FROZEN_MS_MAX))
    return { frozenMsMax }
  throw new RoostError(
    'CONFIG_MALFORMED',
    'plugins.aem.freeze must be a duration from 1s to 365d, or 0 to kill units instead',
  )
}

/** Reads `plugins.aem.unusedGpu`, the time after which a unit that does not use its GPU is warned. */
function unusedGpuOf({ unusedGpu }: Config): number | undefined {
  if (unusedGpu === undefined) return undefined
  const unusedMs = /^(0[smhd]?|false)$/.test(String(unusedGpu)) ? 0 : parseDurationMs(unusedGpu)
  if (unusedMs !== undefined) return unusedMs
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.unusedGpu must be a duration such as 10m, or 0 for no warning')
}

/** Reads `plugins.aem.keep`, the retention time for the sandboxes and output of finished units. */
function keepOf({ keep }: Config): number {
  if (keep === undefined) return KEEP_MS
  const keepMs = parseDurationMs(keep)
  if (keepMs !== undefined && keepMs >= CONFIGURED_KEEP_MS_MIN) return keepMs
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.keep must be a duration of at least 1m, such as 7d')
}

/** Reads `plugins.aem.grace`, the longest grace period that a unit gets when the owner takes the machine back. */
function graceLimitOf({ grace = '2m' }: Config): number {
  const graceMs = parseDurationMs(grace)
  if (graceMs !== undefined && graceMs >= KILL_AFTER_MS) return graceMs
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.grace must be a duration of at least 5s, such as 2m')
}

/** Reads `plugins.aem.dedicated` or `ROOST_DEDICATED`, with which other members' units have the normal priority. */
function isDedicated({ dedicated = false }: Config): boolean {
  const variable = process.env['ROOST_DEDICATED']
  const value = variable || String(dedicated)
  if (value === 'true' || value === 'false') return value === 'true'
  throw new RoostError(
    'CONFIG_MALFORMED',
    `${variable ? 'ROOST_DEDICATED' : 'plugins.aem.dedicated'} must be true or false`,
  )
}

/** Reads `plugins.aem.preempt`, which lets higher-priority units preempt others on this node. */
function preemptsOf({ preempt = false }: Config): boolean {
  if (typeof preempt === 'boolean') return preempt
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.preempt must be true or false')
}

const CHECKPOINTS_BYTES_MAX = 256 * 1024 ** 3

/** Reads `plugins.aem.checkpoints`, the size limit for the checkpoints stored on this node. */
function checkpointBytesOf({ checkpoints }: Config): number | undefined {
  const bytes = checkpoints === undefined ? undefined : parseBytes(checkpoints)
  if (checkpoints !== undefined && bytes === undefined)
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.checkpoints must be a size such as 100GiB')
  return bytes
}

/** Reads `plugins.aem.folders`, the size limit for the folder snapshots stored on this node. */
function folderBytesOf({ folders }: Config): number {
  const bytes = parseBytes(folders ?? '20GiB')
  if (bytes !== undefined) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.folders must be a size such as 20GiB')
}

/** Reads `plugins.aem.mail`, the command that sends mail for the jobs that this node controls. */
function mailCommandOf({ mail }: Config): string | undefined {
  if (mail === undefined || typeof mail === 'string') return mail
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.mail must be a shell command, such as `sendmail -t`')
}

/** Reads `plugins.aem.cores` or `plugins.aem.memoryBytes`, which replace what the back end measures. */
function capacityOf(config: Config, name: keyof Capacity): number | undefined {
  const value = config[name]
  if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0)) return value as number | undefined
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a whole number of at least 0`)
}

/** Reads `plugins.aem.disk`, the size limit for every sandbox. */
function diskOf({ disk }: Config): number | undefined {
  const bytes = disk === undefined ? undefined : parseBytes(disk)
  if (disk === undefined || bytes) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.disk must be a size such as 20GiB')
}

/** Reads the size of the cache of built environments, or of members' cache directories. 0 turns them off. */
function cacheBytesOf(config: Config, name: 'environments' | 'caches'): number | undefined {
  const bytes = config[name] === false ? 0 : parseBytes(config[name])
  if (config[name] === undefined || bytes !== undefined) return bytes
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a size such as 50GiB, or false`)
}

/** Reads `plugins.aem.mounts`. */
function allowsMounts({ mounts = true }: Config): boolean {
  if (typeof mounts === 'boolean') return mounts
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.mounts must be true or false')
}

function imagesOf({ images }: Config): string | undefined {
  if (images === undefined || (typeof images === 'string' && isAbsolute(images))) return images
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.images must be the absolute path of a directory')
}

function ledgerSettingOf({ ledger }: Config): string | false | undefined {
  if (ledger === undefined || ledger === false || (typeof ledger === 'string' && isAbsolute(ledger))) return ledger
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.ledger must be the absolute path of a directory, or false')
}
