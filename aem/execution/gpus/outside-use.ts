import type { GpuLoad, GpuProcess } from '../../../overlay/contract/index.ts'
import { readProcessFile } from '../metering/index.ts'

/** The memory that a desktop may use without making a GPU busy. On a small card, half of its memory is the limit. */
const DESKTOP_BYTES_MAX = 3 * 1024 ** 3
/** The utilization at which a GPU is busy. Compositing and video playback stay below it. */
const BUSY_PERCENT = 50
/** The memory below which a compute process is ignored. A CUDA context alone takes more. */
const PROCESS_BYTES_MIN = 100 * 1024 ** 2
/** Desktop programs and system services that keep a compute context open. */
const DESKTOP_PROGRAM =
  /(^|\/)(Xorg|Xwayland|gnome-[\w-]+|kwin_\w+|plasmashell|firefox(-\w+)?|chrome|chromium|nvidia-cuda-mps-server)( |$)|--type=gpu-process/
/** How many ancestors of a process are searched for its unit. */
const ANCESTORS_COUNT_MAX = 32

/**
 * Returns whether a program without an allocation is working on a GPU. `allocatedBytes` is the memory that units may use
 * there. If there are such units, only the load that cannot be theirs counts.
 */
export function isUsedOutside(
  { usedBytes = 0, utilizationPercent = 0, processes }: GpuLoad,
  { memoryBytes = Infinity, allocatedBytes }: { readonly memoryBytes?: number; readonly allocatedBytes: number },
): boolean {
  if (usedBytes - allocatedBytes > Math.min(DESKTOP_BYTES_MAX, memoryBytes / 2)) return true
  const computing = processes.filter(isComputing)
  if (allocatedBytes > 0) return computing.some(({ pid }) => isOutsideUnits(pid))
  return computing.length > 0 || utilizationPercent >= BUSY_PERCENT
}

function isComputing({ name, usedBytes = Infinity }: GpuProcess): boolean {
  return usedBytes >= PROCESS_BYTES_MIN && !DESKTOP_PROGRAM.test(name)
}

/** Returns whether a process is known not to descend from a unit. */
function isOutsideUnits(pid: number): boolean {
  for (let count = 0, current = pid; count < ANCESTORS_COUNT_MAX; count++) {
    const parent = /^PPid:\s*(\d+)/m.exec(readProcessFile(current, 'status') ?? '')?.[1]
    if (parent === undefined || readProcessFile(current, 'environ')?.includes('ROOST_SANDBOX=')) return false
    current = Number(parent)
    if (current <= 1) return true
  }
  return false
}
