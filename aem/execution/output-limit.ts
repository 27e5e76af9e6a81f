import { stat } from 'node:fs/promises'
import { OUTPUT_STREAMS } from '../protocol/index.ts'
import { rotate } from './output-rotation.ts'
import { signalGroup } from './system/index.ts'
import type { Unit } from './unit.ts'

/**
 * A job's output is a result, so all of it is kept or the job fails. Beyond `outputBytesMax`, a stream counts against the
 * unit's disk limit, and may not grow into the disk's reserve. A service prints for ever, so it keeps only its newest output.
 */
export interface OutputLimit {
  readonly outputBytesMax: number
  readonly graceMs: number
  /** Returns whether less than the disk's reserve is free. */
  readonly isDiskShort: () => boolean
}

/** Stops a running unit whose output cannot be kept, with SIGXFSZ and, after the grace period, KILL. */
export async function limitOutput(unit: Unit, limit: OutputLimit): Promise<void> {
  const directory = unit.directory!
  if (unit.outputStoppedAtMs !== undefined) {
    const isOverdue = performance.now() - unit.outputStoppedAtMs >= limit.graceMs
    if (isOverdue && directory.group) signalGroup(directory.group, 'SIGKILL')
    return
  }
  const reason = await (unit.order.service ? rotateService(unit, limit) : checkGrowth(unit, limit))
  if (reason === undefined || unit.state !== 'running') return
  unit.outputStoppedAtMs = performance.now()
  directory.markKilled({ kind: 'signalled', reason })
  if (directory.group) signalGroup(directory.group, 'SIGXFSZ')
}

/** Returns by how much a job's streams exceed `bytesMax` each. */
export async function excessOutputBytes({ order, directory }: Unit, bytesMax: number): Promise<number> {
  let bytes = 0
  for (const name of order.service ? [] : OUTPUT_STREAMS) {
    // The unit may have been removed meanwhile.
    const { size } = await stat(directory!.stream(name)).catch(() => ({ size: 0 }))
    bytes += Math.max(0, size - bytesMax)
  }
  return bytes
}

/** Returns why a job must stop, if its long output is still growing although the disk is nearly full. */
async function checkGrowth(unit: Unit, { outputBytesMax, isDiskShort }: OutputLimit): Promise<string | undefined> {
  const before = unit.excessOutputBytes ?? 0
  unit.excessOutputBytes = await excessOutputBytes(unit, outputBytesMax)
  return unit.excessOutputBytes > before && isDiskShort() ? 'its node has no disk space for more output' : undefined
}

/** Returns why a service must stop, if its output cannot be rotated. */
async function rotateService({ directory }: Unit, { outputBytesMax }: OutputLimit): Promise<string | undefined> {
  for (const name of OUTPUT_STREAMS)
    if (!(await rotate(directory!.stream(name), outputBytesMax)))
      return `${name} exceeds ${outputBytesMax} bytes and cannot be rotated on this node`
  return undefined
}
