import { readFileSync } from 'node:fs'

/** The share of the last 10 s in which tasks waited for memory. systemd-oomd kills at 50% or 60%, after 20 s or more. */
const STALLED_PERCENT_MIN = 10
/** With more available than this, a stall comes from some cgroup's own limit, and no other program gains if a job leaves. */
const AVAILABLE_SHARE_MAX = 0.15
/** With less available than this, memory counts as short on a kernel that does not report stalls. */
const EXHAUSTED_SHARE = 0.02

/** Checks whether the machine is short of memory. Returns false without /proc. */
export function isMemoryShort(read: (path: string) => string = readOrEmpty): boolean {
  const info = read('/proc/meminfo')
  const kibOf = (name: string): number => Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(info)?.[1])
  const availableShare = kibOf('MemAvailable') / kibOf('MemTotal')
  const stalledPercent = Number(/^some avg10=([\d.]+)/.exec(read('/proc/pressure/memory'))?.[1])
  if (Number.isNaN(stalledPercent)) return availableShare < EXHAUSTED_SHARE
  return availableShare < AVAILABLE_SHARE_MAX && stalledPercent >= STALLED_PERCENT_MIN
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    // Pressure stall information needs Linux 4.20, and some distributions turn it off.
    return ''
  }
}
