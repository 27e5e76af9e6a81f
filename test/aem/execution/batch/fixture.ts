import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { BATCH_SYSTEMS, BatchLauncher, BatchQueue, type BatchDependencies } from '../../../../aem/execution/index.ts'
import type { UnitExit, UnitOrder } from '../../../../aem/protocol/index.ts'
import { NODE, quiet, temporaryDirectory } from '../fixture.ts'

export interface StartedBatch {
  readonly launcher: BatchLauncher
  readonly root: string
  /** Resolves with the unit's exit status. */
  exitOf(unitId: string): Promise<UnitExit>
}

/** Starts a launcher for a local batch system, polling 10 times as often as the default. */
export async function startBatchLauncher(
  system: string,
  {
    root = join(temporaryDirectory(), 'units'),
    partition,
    pollMs = 1_000,
    ...changes
  }: Partial<BatchDependencies> & { readonly partition?: string; readonly pollMs?: number } = {},
): Promise<StartedBatch> {
  const exits = new Map<string, PromiseWithResolvers<UnitExit>>()
  const exitFor = (unitId: string): PromiseWithResolvers<UnitExit> => {
    const known = exits.get(unitId) ?? Promise.withResolvers<UnitExit>()
    exits.set(unitId, known)
    return known
  }
  const launcher = new BatchLauncher(
    {
      self: NODE,
      root,
      log: quiet,
      queue: new BatchQueue(BATCH_SYSTEMS[system]!, { partition, options: [] }),
      fetchInput: () => Promise.reject(new Error('no inputs here')),
      onExit: (unitId, exit) => exitFor(unitId).resolve(exit),
      ...changes,
    },
    { pollMs, graceMs: 300, stuckCountMax: 3 },
  )
  await launcher.ready()
  onTestFinished(() => launcher.close())
  return { launcher, root, exitOf: (unitId) => exitFor(unitId).promise }
}

/** Starts a unit and waits for it to exit. */
export async function runInBatch(started: StartedBatch, order: UnitOrder): Promise<UnitExit> {
  await started.launcher.start(order)
  return started.exitOf(order.unitId)
}

/** Puts shell scripts first on the PATH for the current test. Returns their directory, in which they also run. */
export function providePrograms(programs: Readonly<Record<string, string>>): string {
  const directory = temporaryDirectory()
  for (const [name, text] of Object.entries(programs))
    writeFileSync(join(directory, name), `#!/bin/sh\ncd ${directory} || exit\n${text}\n`, { mode: 0o755 })
  const { PATH } = process.env
  process.env['PATH'] = `${directory}:${PATH}`
  onTestFinished(() => void (process.env['PATH'] = PATH))
  return directory
}

/** A mock Slurm that rejects arrays and never starts a job. */
export const FULL_SLURM = {
  sbatch:
    'case $* in *--test-only*) exit ;; *--array*) echo "Invalid job array specification" >&2; exit 1 ;; esac; echo "$*" >>submitted',
  squeue: `[ -e submitted ] && grep -o 'job-name=[^ ]*' submitted | sed 's/.*=/1 PENDING /; s/$/ N\\/A Priority/'; true`,
  sinfo: `echo 'main* 0/8/0/8 1000 0'`,
}
