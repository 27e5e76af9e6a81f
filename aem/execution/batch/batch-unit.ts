import { existsSync, readFileSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { newUnit, type Unit } from '../unit.ts'
import type { BatchRequest } from './batch-system.ts'
import { Wishes } from './control-requests.ts'

/** What its batch job runs (script.ts). */
export const SCRIPT = 'batch-script'
/** Where the little goes that this script itself prints. */
export const OUTPUT = 'batch-output'

/** A unit that a batch system runs, or is to run. `preparing` it is until its process is there. */
export interface BatchUnit extends Unit {
  /** Settles when its process runs, or surely never will. */
  readonly begun: PromiseWithResolvers<void>
  /** Of its batch job (`labelOf`), by which it is found again. */
  label: string
  /** A listing that was asked for later has it. */
  submittedMs: number
  submissionsCount: number
  /** Listings in a row that did not have it any more. */
  missedCount: number
  /** Whether somebody here wanted it to end. */
  isToldToEnd: boolean
  wishes: Wishes | undefined
}

export function newBatchUnit(order: UnitOrder): BatchUnit {
  const begun = Promise.withResolvers<void>()
  // Nobody may wait for it: after a restart, the log of the unit knows more.
  begun.promise.catch(() => undefined)
  return Object.assign(newUnit(order, 'preparing'), {
    begun,
    label: nameOf(order),
    submittedMs: Infinity,
    submissionsCount: 0,
    missedCount: 0,
    isToldToEnd: false,
    wishes: undefined,
  })
}

export function wishesOf(unit: BatchUnit): Wishes {
  return (unit.wishes ??= new Wishes(unit.directory!))
}

/** How its batch job is called where it has one for itself. */
export function nameOf({ unitId }: UnitOrder): string {
  return `roost-${unitId}`
}

/** Keeps the label where a later life of the daemon finds it, before anybody is told. */
export async function relabel(unit: BatchUnit, label: string): Promise<void> {
  if (unit.label === label) return
  await replace(unit.directory!, 'label', label)
  unit.label = label
}

export function readLabel(unit: BatchUnit): void {
  const file = join(unit.directory!.path, 'label')
  if (existsSync(file)) unit.label = readFileSync(file, 'utf8')
}

/** Written when all else is prepared: what has it may have been submitted. */
export async function writeScript(directory: UnitDirectory, text: string): Promise<void> {
  await replace(directory, SCRIPT, text)
}

export function hasScript({ path }: UnitDirectory): boolean {
  return existsSync(join(path, SCRIPT))
}

export function requestOf(unit: BatchUnit): Omit<BatchRequest, 'isSpread'> {
  const { path } = unit.directory!
  const { cores, limits, memoryBytes = 0 } = unit.order
  const memory = Math.max(memoryBytes, limits.memoryBytes ?? 0)
  return {
    name: nameOf(unit.order),
    script: join(path, SCRIPT),
    directory: path,
    output: join(path, OUTPUT),
    cores,
    ...(memory > 0 && { memoryBytes: memory }),
    ...(limits.timeMs !== undefined && { timeMs: limits.timeMs }),
  }
}

async function replace({ path }: UnitDirectory, name: string, text: string): Promise<void> {
  const file = join(path, name)
  await writeFile(`${file}.new`, text, { mode: 0o700 })
  await rename(`${file}.new`, file)
}
