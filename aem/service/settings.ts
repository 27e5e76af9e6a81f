import type { Host } from '../../overlay/contract/index.ts'
import { parseBytes, parseDurationMs, RoostError } from '../../overlay/index.ts'
import type { BackEnd } from '../execution/index.ts'
import { KILL_AFTER_MS, REPLICAS_COUNT_MAX, type Capacity } from '../protocol/index.ts'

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

/** Reads `plugins.aem.copies`, the number of log replicas for jobs submitted at this node. */
export function copiesOf({ config: { copies = COPIES_COUNT } }: Host): number {
  if (Number.isSafeInteger(copies) && (copies as number) >= 1 && (copies as number) <= REPLICAS_COUNT_MAX)
    return copies as number
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.copies must be a whole number from 1 to ${REPLICAS_COUNT_MAX}`)
}

/** Reads `plugins.aem.lease`, the time for which units keep running without contact with their controller. */
export function leaseOf({ config: { lease } }: Host): { readonly leaseMs?: number } {
  if (lease === undefined) return {}
  const leaseMs = parseDurationMs(lease)
  if (leaseMs !== undefined && leaseMs >= CONFIGURED_LEASE_MS_MIN && leaseMs <= CONFIGURED_LEASE_MS_MAX)
    return { leaseMs }
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.lease must be a duration from 5s to 7d')
}

/** Reads `plugins.aem.freeze`, the time for which a unit stays frozen on this node after its lease has expired. */
export function freezeOf({ config: { freeze } }: Pick<Host, 'config'>): { readonly frozenMsMax?: number } {
  if (freeze === undefined) return {}
  const frozenMsMax = /^(0[smhd]?|false)$/.test(String(freeze)) ? 0 : parseDurationMs(freeze)
  if (frozenMsMax === 0 || (frozenMsMax && frozenMsMax >= 1_000 && frozenMsMax <= CONFIGURED_FROZEN_MS_MAX))
    return { frozenMsMax }
  throw new RoostError(
    'CONFIG_MALFORMED',
    'plugins.aem.freeze must be a duration from 1s to 365d, or 0 to kill units instead',
  )
}

/** Reads `plugins.aem.keep`, the retention time for the sandboxes and output of finished units. */
export function keepOf({ config: { keep } }: Host): { readonly keepMs?: number } {
  if (keep === undefined) return {}
  const keepMs = parseDurationMs(keep)
  if (keepMs !== undefined && keepMs >= CONFIGURED_KEEP_MS_MIN) return { keepMs }
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.keep must be a duration of at least 1m, such as 7d')
}

/** Reads `plugins.aem.grace`, the longest grace period that a unit gets when the owner takes the machine back. */
export function graceLimitOf({ config: { grace = '2m' } }: Pick<Host, 'config'>): number {
  const graceMs = parseDurationMs(grace)
  if (graceMs !== undefined && graceMs >= KILL_AFTER_MS) return graceMs
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.grace must be a duration of at least 5s, such as 2m')
}

/** Reads `plugins.aem.dedicated` or `ROOST_DEDICATED`, with which other members' units have the normal priority. */
export function isDedicated({ config: { dedicated = false } }: Pick<Host, 'config'>): boolean {
  const variable = process.env['ROOST_DEDICATED']
  const value = variable || String(dedicated)
  if (value === 'true' || value === 'false') return value === 'true'
  throw new RoostError(
    'CONFIG_MALFORMED',
    `${variable ? 'ROOST_DEDICATED' : 'plugins.aem.dedicated'} must be true or false`,
  )
}

/** Reads `plugins.aem.preempt`, which lets higher-priority units preempt others on this node. */
export function preemptsOf({ config: { preempt = false } }: Host): boolean {
  if (typeof preempt === 'boolean') return preempt
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.preempt must be true or false')
}

/** Reads `plugins.aem.checkpoints`, the size limit for the checkpoints stored on this node. */
export function checkpointBytesOf({ config: { checkpoints } }: Host): number | undefined {
  const bytes = checkpoints === undefined ? undefined : parseBytes(checkpoints)
  if (checkpoints !== undefined && bytes === undefined)
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.checkpoints must be a size such as 100GiB')
  return bytes
}

/** Reads `plugins.aem.mail`, the command that sends mail for the jobs that this node controls. */
export function mailCommandOf({ config: { mail } }: Host): string | undefined {
  if (mail === undefined || typeof mail === 'string') return mail
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.mail must be a shell command, such as `sendmail -t`')
}

/** Returns the allocatable capacity: the configured values, or else the back end's, which change if a cluster grows. */
export function capacityOf({ config }: Host, launcher: BackEnd): Capacity {
  const configured = (name: keyof Capacity): number | undefined => {
    const value = config[name]
    if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0))
      return value as number | undefined
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a whole number of at least 0`)
  }
  const [cores, memoryBytes] = [configured('cores'), configured('memoryBytes')]
  return {
    get cores() {
      return cores ?? launcher.capacity.cores
    },
    get memoryBytes() {
      return memoryBytes ?? launcher.capacity.memoryBytes
    },
  }
}

/** Reads `plugins.aem.disk`, the size limit for every sandbox. */
export function diskOf({ config: { disk } }: Host): number | undefined {
  const bytes = disk === undefined ? undefined : parseBytes(disk)
  if (disk === undefined || bytes) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.disk must be a size such as 20GiB')
}
