import { cpuMsOf, mostOf, type UnitUsage } from '../../protocol/index.ts'
import type { CgroupUsage } from '../cgroup/index.ts'
import { readTraffic, usedSince } from './meter.ts'

/**
 * Parses the usage record that the shim writes at exit, which covers all reaped processes. It holds the output of the
 * shell's `times` (children on line 2), /proc/PID/io, and the uptime at start and end. A second record with the totals
 * of the shim's earlier units is subtracted.
 */
export function parseAccount(text: string): UnitUsage {
  return usedSince(parseInherited(text.slice(0, ACCOUNT_CHARS)), parseEarlier(text))
}

/** Parses the usage of a reused shim's earlier units. The shim writes it before its `shim` file. */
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

/** The space reserved for one usage record. */
export const ACCOUNT_CHARS = 512
/** The initial contents of the usage file, which reserve its disk space. */
export const ACCOUNT_BLANK = `${' '.repeat(ACCOUNT_CHARS - 1)}\n`.repeat(2)

/**
 * Combines a finished unit's usage from the shim, the samples and the cgroup. Only the cgroup counts the CPU time of
 * unreaped processes. Its memory peak includes the page cache, so it is used only if the unit was never sampled.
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
