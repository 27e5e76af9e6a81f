import { appendFile } from 'node:fs/promises'
import { OUTPUT_STREAMS } from '../protocol/index.ts'
import { rotate } from './output-rotation.ts'
import { signalGroup } from './system/index.ts'
import type { Unit } from './unit.ts'

interface OutputLimit {
  readonly outputBytesMax: number
  readonly graceMs: number
}

/** Rotates a running unit's output at the limit. Stops the unit if the disk cannot rotate it. */
export async function limitOutput(unit: Unit, { outputBytesMax, graceMs }: OutputLimit): Promise<void> {
  const directory = unit.directory!
  const nowMs = performance.now()
  if (unit.outputStoppedAtMs !== undefined) {
    if (nowMs - unit.outputStoppedAtMs >= graceMs && directory.group) signalGroup(directory.group, 'SIGKILL')
    return
  }
  for (const name of OUTPUT_STREAMS) {
    if (unit.outputStoppedAtMs !== undefined || (await rotate(directory.stream(name), outputBytesMax))) continue
    unit.outputStoppedAtMs = nowMs
    const line = `roost: ${name} exceeds ${outputBytesMax} bytes and cannot be rotated on this node; stopping the unit\n`
    await appendFile(directory.stream('stderr'), line).catch(() => {})
    if (directory.group) signalGroup(directory.group, 'SIGXFSZ')
  }
}
