import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import {
  ExecSession,
  onceIsolated,
  LocalLauncher,
  type BackEnd,
  type LauncherDependencies,
  type LauncherOptions,
} from '../../../aem/execution/index.ts'
import type { UnitExit, UnitOrder } from '../../../aem/protocol/index.ts'
import { orderOf } from '../../../bench/support/order.ts'
import { until } from './processes.ts'

export const NODE = '12D3KooWFakeNodeNodeNodeNodeNodeNodeNodeNodeNodeNode'

export const quiet = { debug() {}, info() {}, warn() {}, error() {} }

let unitsCount = 0

/** Returns an order with a unique unit id. */
export function orderFor(run: UnitOrder['run'], changes: Partial<UnitOrder> = {}): UnitOrder {
  return orderOf(++unitsCount, run, { name: 'test', controller: NODE, owner: NODE, peers: [NODE], ...changes })
}

/** Creates a directory that is removed when the test ends. */
export function temporaryDirectory(parent = tmpdir()): string {
  const path = mkdtempSync(join(parent, 'roost-aem-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true, maxRetries: 5 }))
  return path
}

export interface Started {
  readonly launcher: LocalLauncher
  readonly root: string
  /** Resolves with the unit's exit status. */
  exitOf(unitId: string): Promise<UnitExit>
}

export function startLauncher(
  changes: Partial<LauncherDependencies> = {},
  options: Partial<LauncherOptions> = {},
): Started {
  const root = changes.root ?? join(temporaryDirectory(), 'units')
  const exits = new Map<string, PromiseWithResolvers<UnitExit>>()
  const exitFor = (unitId: string): PromiseWithResolvers<UnitExit> => {
    const known = exits.get(unitId) ?? Promise.withResolvers<UnitExit>()
    exits.set(unitId, known)
    return known
  }
  const launcher = new LocalLauncher(
    {
      self: NODE,
      root,
      log: quiet,
      fetchInput: () => Promise.reject(new Error('no inputs here')),
      onExit: (unitId, exit) => exitFor(unitId).resolve(exit),
      ...changes,
    },
    { graceMs: 300, outputBytesMax: 1024 * 1024, ...options },
  )
  onTestFinished(() => launcher.close())
  return { launcher, root, exitOf: (unitId) => exitFor(unitId).promise }
}

/** Starts a unit and waits for it to exit. */
export async function run(started: Started, order: UnitOrder): Promise<UnitExit> {
  await started.launcher.start(order)
  return started.exitOf(order.unitId)
}

/** Returns a unit's output so far. */
export function text({ launcher }: Started, unitId: string, stream: 'stdout' | 'stderr' = 'stdout'): string {
  return readFileSync(launcher.directoryOf(unitId).stream(stream), 'utf8')
}

/** Starts a unit that prints continuously, and checks that it stops while suspended. */
export async function expectToPause(started: Started, order: UnitOrder): Promise<void> {
  const { launcher } = started
  const stdout = (): string => text(started, order.unitId)
  await launcher.start(order)
  await until(() => stdout() !== '')
  await launcher.suspend(order.unitId)
  const before = stdout()
  await new Promise((resolve) => setTimeout(resolve, 200))
  expect(stdout()).toBe(before)
  await launcher.resume(order.unitId)
  await until(() => stdout().length > before.length)
}

/** Runs a shell command inside a unit and returns its output and exit code. */
export async function execIn(
  { launcher }: { readonly launcher: Pick<BackEnd, 'runningUnit'> },
  { unitId }: UnitOrder,
  text: string,
  terminal?: ConstructorParameters<typeof ExecSession>[2],
): Promise<{ stdout: string; stderr: string; code: number }> {
  const heard = { stdout: '', stderr: '', code: -1 }
  const session = await onceIsolated(
    () => launcher.runningUnit(unitId),
    (unit) => new ExecSession(unit, ['sh', '-c', text], terminal),
  )
  for await (const output of session.output()) {
    if ('stdout' in output) heard.stdout += Buffer.from(output.stdout).toString()
    else if ('stderr' in output) heard.stderr += Buffer.from(output.stderr).toString()
    else heard.code = output.exitCode
  }
  return heard
}
