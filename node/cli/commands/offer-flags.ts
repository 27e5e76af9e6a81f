import { availableParallelism } from 'node:os'
import { parseBytes, RoostError } from '../../../overlay/index.ts'
import {
  futureMs,
  parseCount,
  parseLongDurationMs,
  timeOfDayMinutes,
  unitDurationFlagMs,
} from '../../../lib/terminal/index.ts'
import type { LendingReport, OfferChange } from '../../lending/index.ts'
import type { Flags } from '../action.ts'
import { withSource } from '../expression.ts'

/** The flags that `up` and `join` share with `node offer`. */
export const OFFER_FLAGS = ['cores', 'memory', 'gpus', 'disk', 'when'] as const

const COUNT_MAX = 1_000_000
/** A smaller size is almost certainly a number whose unit was forgotten. */
const SIZE_BYTES_MIN = 1_000_000

type FetchReport = () => Promise<Pick<LendingReport, 'resources'>>

/**
 * Returns the change that the flags ask for, or undefined if there is none. Throws if one is invalid. A percentage
 * refers to the total that a running daemon reports, or else to the hardware.
 */
export async function readOfferFlags(flags: Flags, fetchReport?: FetchReport): Promise<OfferChange | undefined> {
  const { cores, memory, gpus, disk, when, whenFor, moveAfter, resumeAfter, reset } = flags
  const change: OfferChange = {
    ...(typeof cores === 'string' && {
      cores: cores.includes('%') ? await readShare(cores, 'cores', fetchReport) : readCount(cores, '--cores'),
    }),
    ...(typeof memory === 'string' && {
      memoryBytes: memory.includes('%') ? await readShare(memory, 'memory', fetchReport) : readSize(memory, '--memory'),
    }),
    ...(typeof gpus === 'string' && { gpus: readCount(gpus, '--gpus') }),
    ...(typeof disk === 'string' && { diskBytes: readSize(disk, '--disk') }),
    ...(typeof when === 'string' && { when: await readCondition(when) }),
    ...(typeof whenFor === 'string' && { exemptsOwner: whenFor === 'others' || null }),
    ...(typeof moveAfter === 'string' && { moveAfterMs: readDelayMs(moveAfter, '--move-after') }),
    ...(typeof resumeAfter === 'string' && { resumeAfterMs: readDelayMs(resumeAfter, '--resume-after') }),
    ...(reset === true && { reset }),
  }
  return Object.keys(change).length > 0 ? change : undefined
}

/** Parses a duration that may be 0. */
export function readDelayMs(text: string, flag: string): number {
  return parseLongDurationMs(text) === 0 ? 0 : unitDurationFlagMs(flag, text)
}

/** Parses `--until` into Unix milliseconds. Times are local by default, and a time of day means its next occurrence. */
export function readUntilMs(text: string, nowMs: number): number {
  if (!/^[\d:]{0,5}$/.test(text)) {
    const untilMs = futureMs('--until', text)
    if (untilMs > nowMs) return untilMs
    throw new RoostError('USAGE', `--until: ${text} is in the past`, { hint: 'give a later time, or use --for' })
  }
  const minutes = timeOfDayMinutes('--until', text)
  const todayMs = new Date(nowMs).setHours(0, minutes, 0, 0)
  return todayMs > nowMs ? todayMs : new Date(nowMs).setHours(24, minutes, 0, 0)
}

/** Converts a percentage to an amount. It rounds down, but only 0% lends nothing. */
async function readShare(text: string, resource: 'cores' | 'memory', fetchReport?: FetchReport): Promise<number> {
  const percent = Number(/^(\d+(?:\.\d+)?) ?%$/.exec(text)?.[1])
  if (!(percent <= 100))
    throw new RoostError('USAGE', `--${resource}: "${text}" is not a percentage from 0% to 100%`, {
      hint: `for example, --${resource} 50%`,
    })
  const { measureTotalMemory } = await import('../../../lib/common/index.ts')
  const reported = (await fetchReport?.())?.resources[resource]?.total
  const total = reported ?? (resource === 'cores' ? availableParallelism() : measureTotalMemory())
  return percent === 0 ? 0 : Math.max(1, Math.floor((total * percent) / 100))
}

function readCount(text: string, flag: string): number | null {
  return text === 'all' ? null : parseCount(text, flag, { min: 0, max: COUNT_MAX })
}

function readSize(text: string, flag: string): number | null {
  if (text === 'all') return null
  const bytes = parseBytes(text)
  if (bytes !== undefined && (bytes === 0 || bytes >= SIZE_BYTES_MIN)) return bytes
  throw new RoostError('USAGE', `${flag}: "${text}" is ${bytes === undefined ? 'not a size' : `only ${bytes} bytes`}`, {
    hint: 'write a size with its unit, such as 512MiB or 4GiB, or `all`',
  })
}

async function readCondition(text: string): Promise<string | null> {
  if (text === 'always') return null
  const { expandHours, parseCondition } = await import('../../lending/index.ts')
  const expression = expandHours(text)
  withSource(expression, () => parseCondition(expression))
  return expression
}
