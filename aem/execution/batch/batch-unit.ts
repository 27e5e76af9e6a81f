import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import type { GpuGroup } from '../../../overlay/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { newUnit, type Unit } from '../unit.ts'
import type { BatchRequest } from './batch-system.ts'
import { batchGpusOf } from './cluster-gpus.ts'
import { ControlRequests } from './control-requests.ts'

/** The file name of a unit's wrapper script (script.ts). */
export const SCRIPT = 'batch-script'
/** The file name of the wrapper script's own output. */
export const OUTPUT = 'batch-output'

/** A unit that runs in a batch system. Its state is `preparing` until its process starts. */
export interface BatchUnit extends Unit {
  /** Resolves when the unit's process starts; rejects if it never will. */
  readonly begun: PromiseWithResolvers<void>
  /** Identifies the unit's batch job in listings (see `labelOf`). */
  label: string
  /** Listings requested after this time should include the job. */
  submittedMs: number
  submissionsCount: number
  /** The number of consecutive listings that lacked the job. */
  missedCount: number
  /** The number of consecutive listings that said that the queued job cannot start. */
  stuckCount: number
  /** True if this daemon sent the unit TERM or KILL. */
  isStopRequested: boolean
  controlRequests: ControlRequests | undefined
}

export function newBatchUnit(order: UnitOrder): BatchUnit {
  const begun = Promise.withResolvers<void>()
  // After a restart nothing may await this promise, because the unit's log already has the outcome.
  begun.promise.catch(() => undefined)
  return Object.assign(newUnit(order, 'preparing'), {
    begun,
    label: nameOf(order),
    submittedMs: Infinity,
    submissionsCount: 0,
    missedCount: 0,
    stuckCount: 0,
    isStopRequested: false,
    controlRequests: undefined,
  })
}

export function controlRequestsOf(unit: BatchUnit): ControlRequests {
  return (unit.controlRequests ??= new ControlRequests(unit.directory!))
}

/** Returns the batch job name of a unit that is not submitted in an array. */
export function nameOf({ unitId }: UnitOrder): string {
  return `roost-${unitId}`
}

/** Persists the label. Call it before submitting, so that a restarted daemon can find the job. */
export async function relabel(unit: BatchUnit, label: string): Promise<void> {
  if (unit.label === label) return
  await replace(unit.directory!, 'label', label)
  unit.label = label
}

export function readLabel(unit: BatchUnit): void {
  const file = join(unit.directory!.path, 'label')
  if (existsSync(file)) unit.label = readFileSync(file, 'utf8')
}

/** Writes the wrapper script, as the last step of preparation. A unit that has one may have been submitted. */
export async function writeScript(directory: UnitDirectory, text: string): Promise<void> {
  await replace(directory, SCRIPT, text)
}

export function hasScript({ path }: UnitDirectory): boolean {
  return existsSync(join(path, SCRIPT))
}

/** Checks whether the batch system sent TERM to the unit's shim. */
export function wasInterrupted({ path }: UnitDirectory): boolean {
  return existsSync(join(path, 'interrupted'))
}

export function requestOf(unit: BatchUnit, clusterGpus: readonly GpuGroup[]): Omit<BatchRequest, 'isSpread'> {
  const { path } = unit.directory!
  const { cores, limits, memoryBytes = 0 } = unit.order
  const gpus = batchGpusOf(unit.order, clusterGpus)
  const memory = Math.max(memoryBytes, limits.memoryBytes ?? 0)
  return {
    name: nameOf(unit.order),
    script: join(path, SCRIPT),
    directory: path,
    output: join(path, OUTPUT),
    cores,
    ...(gpus && { gpus }),
    ...(unit.order.exclusive && { isExclusive: true }),
    ...(memory > 0 && { memoryBytes: memory }),
    ...(limits.timeMs !== undefined && { timeMs: limits.timeMs }),
  }
}

async function replace({ path }: UnitDirectory, name: string, text: string): Promise<void> {
  await writeFileAtomic(join(path, name), text, { mode: 0o700, sync: false })
}
