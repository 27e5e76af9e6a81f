import { cpuMsOf, mostOf, type UnitUsage } from '../../protocol/index.ts'
import type { CgroupUsage } from '../cgroup/index.ts'
import { readTraffic, usedSince } from './meter.ts'

/**
 * What the shim writes down when its unit is over, from what it inherited of all processes that were waited for: the times of the shell's builtin
 * `times` (POSIX), in whose second line are those of its children; /proc/pid/io; and the seconds since the machine began, before and after.
 * Behind it stands what the shim had inherited of units before this one, if it had any.
 */
export function parseAccount(text: string): UnitUsage {
  return usedSince(parseInherited(text.slice(0, ACCOUNT_CHARS)), parseEarlier(text))
}

/** What is not this unit's of that; it stands there before the shim says who it is. */
export function parseEarlier(text: string): UnitUsage {
  const { wallMs: _wallMs, ...inherited } = parseInherited(text.slice(ACCOUNT_CHARS))
  return inherited
}

function parseInherited(text: string): UnitUsage {
  const lines = text.split('\n')
  const [userMs, systemMs] = [...(lines[1] ?? '').matchAll(/(\d+)m(\d+(?:[.,]\d+)?)s/g)].map(([, minutes, seconds]) =>
    Math.round(60_000 * Number(minutes) + 1_000 * Number(seconds!.replace(',', '.'))),
  )
  const [, fromS, untilS] = /^uptime (\d+\.\d+) (\d+\.\d+)$/m.exec(text) ?? []
  return {
    ...(userMs !== undefined && { userMs }),
    ...(systemMs !== undefined && { systemMs }),
    ...(untilS !== undefined && { wallMs: Math.round(1_000 * (Number(untilS) - Number(fromS))) }),
    ...(text.includes('read_bytes') && readTraffic(text)),
  }
}

/** More than any account has. */
export const ACCOUNT_CHARS = 512
/** What stands there until then. */
export const ACCOUNT_BLANK = `${' '.repeat(ACCOUNT_CHARS - 1)}\n`.repeat(2)

/**
 * What a unit that is over has used. Processes that nobody waited for are missing in what the shim inherited; a control group has counted them, too.
 * The memory of one holds the kernel's cache of its files, and stands in only where nobody looked at the unit.
 */
export function usedBy(account: UnitUsage, seen: UnitUsage = {}, group: CgroupUsage = {}): UnitUsage {
  const used = mostOf(account, seen)
  const { cpuMs = 0, memoryPeakBytes } = group
  const missingMs = Math.round(cpuMs) - (cpuMsOf(used) ?? 0)
  return {
    ...used,
    ...(missingMs > 0 && { userMs: (used.userMs ?? 0) + missingMs }),
    ...(used.memoryBytes === undefined && memoryPeakBytes !== undefined && { memoryBytes: memoryPeakBytes }),
  }
}
